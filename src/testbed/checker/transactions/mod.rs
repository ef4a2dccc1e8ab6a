//! Judges transactions: whole or not at all, read only when committed, in order, and never left open.
//!
//! A transaction is what a program did between `beginTransaction()` and the end of its call to commit or abort. The logs
//! at the end say how it ended.

mod atomic;
mod cycles;
mod isolation;
mod open;
mod order;
mod reached;
mod uncommitted;

pub(super) use atomic::whole_or_not_at_all;
pub(super) use cycles::{no_read_cycle, no_write_cycle};
pub(super) use isolation::only_committed;
pub(super) use open::{last_stable_offset_advances, none_left_open, why_unreadable};
pub(super) use order::one_after_the_other;
pub(super) use reached::reached;
pub(super) use retrial_model::{Promise, Transaction};
pub(super) use uncommitted::uncommitted;

/// Returns the beginning of a transaction, and its end as its program knows it.
pub(crate) fn evidence(transaction: &Transaction<'_>) -> impl Iterator<Item = crate::Evidence> {
    use crate::Evidence;
    let began = Evidence::new(transaction.begun, format!("{} began", transaction.name()));
    let told = transaction.told;
    let told = told.map(|(end, it)| Evidence::new(end, format!("its program was told: {it}")));
    [began].into_iter().chain(told)
}
