//! Derives events from the state changes of a transactional id.

use super::{effect::Effect, metadata::TransactionMetadata, state::TransactionState};
use crate::prelude::*;

pub(super) fn observe(id: &TransactionalId, change: TransactionChange) -> Effect {
    Effect::Observe(Event::Transaction { transactional_id: id.0.clone(), change })
}

/// Returns the events of a committed change. `reason` matters only if it ends a transaction.
pub(super) fn of_change(
    before: &TransactionMetadata,
    after: &TransactionMetadata,
    reason: DecisionReason,
) -> Vec<TransactionChange> {
    let producer = after.producer;
    if let Some(result) = after.state.prepared() {
        return vec![TransactionChange::Decided { result, reason }];
    }
    if let Some(result) = after.state.completed() {
        return vec![TransactionChange::Completed { result }];
    }
    if after.state == TransactionState::Empty {
        return vec![TransactionChange::ProducerSet { producer }];
    }
    let mut changes = Vec::with_capacity(2);
    if !before.is_ongoing() {
        changes.push(TransactionChange::Begun { producer });
    }
    let partitions = after.partitions.difference(&before.partitions).cloned().collect();
    changes.push(TransactionChange::PartitionsAdded { partitions });
    changes
}
