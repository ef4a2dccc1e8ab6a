//! Transactional producers over time, as their programs see them.

use std::sync::Arc;

use retrial_history::{EventId, Outcome, ProgramEvent};

use super::Timeline;

/// A client that uses transactions.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ProducerTimeline {
    /// The `transactional.id` each time that `initTransactions()` returned, with any outcome.
    pub transactional_id: Timeline<Arc<str>>,
    /// True from `beginTransaction()` until a commit or abort succeeds. The end of the process does not reset it.
    pub(super) in_transaction: Timeline<bool>,
}

impl ProducerTimeline {
    pub(super) fn is_changed_by(act: &ProgramEvent) -> bool {
        use ProgramEvent::{TransactionBegun, TransactionEnded, TransactionsInitialised};
        matches!(act, TransactionsInitialised { .. } | TransactionBegun | TransactionEnded { .. })
    }

    pub(super) fn apply(&mut self, event: EventId, act: &ProgramEvent) {
        match act {
            ProgramEvent::TransactionsInitialised { transactional_id, .. } => {
                self.transactional_id.set(event, Arc::clone(transactional_id));
            }
            ProgramEvent::TransactionBegun => self.in_transaction.set(event, true),
            ProgramEvent::TransactionEnded { outcome: Outcome::Ok, .. } => {
                self.in_transaction.set(event, false);
            }
            _ => {}
        }
    }
}
