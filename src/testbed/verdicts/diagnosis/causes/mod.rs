//! Finds the cause of an anomaly.
//!
//! | anomaly | module |
//! |---|---|
//! | a group completed a record twice | `repeated` |
//! | a group skipped a record, or never completed it | `unprocessed` |
//! | a group makes no progress | `stalled`, `members` |
//! | a real program dropped, repeated or reordered work, or hangs | `programs` |
//! | a send failed, or never left the client | `failed_sends`, `delays` |
//! | a log lost a record, or a coordinator a commit | `lost` |
//! | a transaction's outcome differs from the one reported to its program | `transactions` |
//! | records are duplicated, or not in send order | `order` |
//! | a share group completed a record twice, or never | `shares` |
//!
//! `evidence` formats events as evidence.
//!
//! Of all events that could have led to the anomaly, the earliest is the cause, because the others followed from it.
//! For example, a slow member loses its partition, its commit is rejected, and its program exits with that error: the
//! cause is the slowness, not the exit. A problem that ended before it did any harm is ignored.

mod delays;
mod evidence;
mod failed_sends;
mod lost;
mod members;
mod order;
mod programs;
mod quorum;
mod repeated;
mod shares;
mod stalled;
mod transactions;
mod unprocessed;

pub(crate) use evidence::{
    describe_end, describe_event, describe_instance, describe_stopped, evidence_of,
};
pub(crate) use failed_sends::{
    failed_sends, why_never_sent, why_not_started, why_send_failed, why_uncommitted,
};
pub(crate) use lost::{Loss, or_earlier_loss, why_commit_lost, why_lost, why_vanished, wiped};
pub(crate) use members::why_hung;
pub(crate) use order::{why_duplicated, why_out_of_order};
pub(crate) use programs::{
    or_overtaking, stored_as_pending, stored_work, why_acked_in_vain, why_committed,
    why_copies_done, why_done_late, why_dropped_by_program, why_not_logged, why_output_differs,
    why_output_missing, why_row_missing, why_value_recurs,
};
pub(crate) use repeated::{Completion, Repetition, RepetitionCause, why_repeated_work};
pub(crate) use shares::ShareCase;
pub(crate) use stalled::{failed_record, failures_on, why_stalled, why_unsettled};
pub(crate) use transactions::{why_aborted_despite_commit, why_open, why_visible};
pub(crate) use unprocessed::{
    Missed, why_lost_first, why_sought_past, why_started_past, why_stayed_past, why_unprocessed,
};
