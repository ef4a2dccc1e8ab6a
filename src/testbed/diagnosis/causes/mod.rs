//! Finds the cause of an anomaly.
//!
//! | anomaly | module |
//! |---|---|
//! | a group completed a record twice | `again` |
//! | a group skipped a record, or never completed it | `never` |
//! | a group makes no progress | `behind`, `members` |
//! | a real program dropped, repeated or reordered work, or hangs | `programs` |
//! | a send failed, or never left the client | `refused`, `delays` |
//! | a log lost a record, or a coordinator a commit | `lost` |
//! | a transaction's outcome differs from the one reported to its program | `transactions` |
//! | records are duplicated, or not in send order | `order` |
//! | a share group completed a record twice, or never | `shares` |
//!
//! `words` formats events as evidence.
//!
//! Of all events that could have led to the anomaly, the earliest is the cause, because the others followed from it.
//! For example, a slow member loses its partition, its commit is rejected, and its program exits with that error: the
//! cause is the slowness, not the exit. A problem that ended before it did any harm is ignored.

mod again;
mod behind;
mod delays;
mod lost;
mod members;
mod never;
mod order;
mod programs;
mod refused;
mod shares;
mod transactions;
mod words;

pub(crate) use again::{Again, Doing, Repetition, why_again};
pub(crate) use behind::{why_behind, why_unsettled};
pub(crate) use lost::{Loss, or_earlier_loss, why_commit_lost, why_lost, why_vanished, wiped};
pub(crate) use never::{Missed, why_begun_behind, why_lost_first, why_never};
pub(crate) use order::{why_doubled, why_out_of_order};
pub(crate) use programs::{
    why_committed, why_copies_done, why_done_late, why_dropped_by_program, why_output_missing,
};
pub(crate) use refused::{
    each_given_up, why_given_up, why_never_sent, why_not_started, why_uncommitted,
};
pub(crate) use shares::Queue;
pub(crate) use transactions::{why_it_counts, why_it_is_aborted, why_open};
pub(crate) use words::{said, said_end, said_instance, said_stopped, shown};
