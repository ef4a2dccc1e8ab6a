//! Periodic tasks: abort timed-out transactions, and remove unused transactional ids.

use super::{
    coordinator::{Change, Deadline, TransactionCoordinator},
    effect::Effect,
    policy::{TransactionTimeoutAbort, TransactionVersion},
};
use crate::{interface::Now, prelude::*};

/// Maximum size in bytes of the transactional ids in one append, so that the batch stays below `max.message.bytes`.
/// Each tombstone takes [`OVERHEAD`] more.
const BATCH: usize = 500_000;
const OVERHEAD: usize = 32;

impl TransactionCoordinator {
    /// Aborts transactions that have been open for longer than their timeout. If one needs a new producer id and none
    /// is available, the next check tries again.
    pub(super) fn abort_timed_out(&mut self, now: Now, effects: &mut Vec<Effect>) {
        self.deadlines.set(Deadline::Timeouts, now.instant + self.config.abort_interval);
        let mut changes = Vec::new();
        for (id, transaction) in &self.transactions {
            let metadata = &transaction.metadata;
            if transaction.is_busy() || !metadata.has_timed_out(now.timestamp()) {
                continue;
            }
            reached!("transactions: aborts a transaction that has timed out");
            let next = match self.policy.transaction_timeout_abort {
                TransactionTimeoutAbort::NewEpoch => self.fence(now, metadata),
                TransactionTimeoutAbort::SameEpoch => {
                    let version = TransactionVersion::V0;
                    self.prepare(now, metadata, TransactionResult::Abort, version)
                }
            };
            changes.extend(next.ok().map(|next| Change {
                id: id.clone(),
                next,
                reason: DecisionReason::Timeout,
                reply: None,
            }));
        }
        for change in changes {
            self.append(now, change, effects);
        }
    }

    /// Removes ids that were not used for `transactional.id.expiration.ms`.
    pub(super) fn remove_expired(&mut self, now: Now, effects: &mut Vec<Effect>) {
        self.deadlines.set(Deadline::Expiration, now.instant + self.config.expiration_interval);
        let expired = self.transactions.iter().filter(|(_, transaction)| {
            let expiration = self.config.id_expiration;
            !transaction.is_busy() && transaction.metadata.has_expired(now.timestamp(), expiration)
        });
        let mut batches = Vec::new();
        let mut room = 0_usize;
        for (id, _) in expired {
            let size = id.as_str().len() + OVERHEAD;
            if size > room || batches.is_empty() {
                batches.push(Vec::new());
                room = BATCH;
            }
            room = room.saturating_sub(size);
            batches.last_mut().expect("one was added").push(id.clone());
        }
        for ids in batches {
            self.append_tombstones(ids, effects);
        }
    }
}
