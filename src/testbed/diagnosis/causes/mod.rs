//! Finds the cause of an anomaly.
//!
//! | the anomaly | module |
//! |---|---|
//! | a group did a record again | `again` |
//! | a group never did a record, or passed it over | `never` |
//! | a group does not go on | `behind` |
//! | a real program dropped, repeated or reordered work, or hangs | `programs` |
//! | Kafka did not accept a record, or it never got one | `refused` |
//! | a log lost a record, or a coordinator a commit | `lost` |
//! | a transaction did not end as its program was told | `transactions` |
//! | records are duplicated, or not in the order in which they were sent | `order` |
//! | a share group did a record again, or never | `shares` |
//!
//! The order of events decides. Of all that could have led to the anomaly, the first is the cause, because the rest followed
//! from it. A member that is too slow loses its partition, then its commit is refused, and then its program dies of that
//! error: its slowness is the cause, and not its death. What was over before it did any harm does not count.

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
