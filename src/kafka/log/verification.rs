//! Verification of a transaction before its first append to a partition (KIP-890).
//!
//! The leader checks with the transaction coordinator that the producer's transaction is ongoing and includes this
//! partition. The response may arrive after the transaction's marker, and appending the batch then would start a
//! hanging transaction. The leader therefore takes a guard before it sends the request, and a marker invalidates the
//! guard.

use crate::prelude::*;

/// Identifies one verification of one transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VerificationGuard(u64);

/// A verification that no append has used yet: `VerificationStateEntry`.
#[derive(Debug)]
pub(super) struct Verification {
    guard: VerificationGuard,
    epoch: ProducerEpoch,
    /// Batches with a higher sequence are rejected. Otherwise a batch that is retried after a failed verification would
    /// be permanently out of order.
    pub lowest_sequence: Sequence,
    /// True if the client begins a new epoch with each transaction (`transaction.version` 2).
    pub supports_epoch_bump: bool,
    started: WallTime,
}

#[derive(Debug, Default)]
pub(super) struct Verifications {
    in_progress: SortedMap<ProducerId, Verification>,
    last_guard: u64,
}

impl Verifications {
    /// Starts a verification, or joins the one in progress.
    pub(crate) fn start(
        &mut self,
        producer: ProducerIdAndEpoch,
        first: Sequence,
        supports_epoch_bump: bool,
        now: WallTime,
    ) -> VerificationGuard {
        let last_guard = &mut self.last_guard;
        let verification = self.in_progress.entry(producer.id).or_insert_with(|| {
            *last_guard += 1;
            Verification {
                guard: VerificationGuard(*last_guard),
                epoch: producer.epoch,
                lowest_sequence: first,
                supports_epoch_bump,
                started: now,
            }
        });
        if producer.epoch > verification.epoch {
            verification.epoch = producer.epoch;
            verification.lowest_sequence = first;
        } else if producer.epoch == verification.epoch {
            verification.lowest_sequence = verification.lowest_sequence.min(first);
        }
        verification.guard
    }

    pub(crate) fn get(&self, producer: ProducerId) -> Option<&Verification> {
        self.in_progress.get(&producer)
    }

    /// True if the guard belongs to the producer's current verification.
    pub(crate) fn is_valid(&self, producer: ProducerId, guard: Option<VerificationGuard>) -> bool {
        guard.is_some_and(|guard| self.get(producer).is_some_and(|known| known.guard == guard))
    }

    /// Ends the producer's verification, because a transactional batch or a marker of it was appended.
    pub(crate) fn on_append(&mut self, batch: &BatchHeader) {
        // The producer's next transaction has the epoch of the marker, and may be under verification already.
        let is_of_next = self.get(batch.producer_id).is_some_and(|known| {
            known.supports_epoch_bump
                && batch.attributes.is_control()
                && batch.producer_epoch == known.epoch
        });
        if !is_of_next {
            self.in_progress.remove(&batch.producer_id);
        }
    }

    pub(crate) fn remove_expired(&mut self, now: WallTime, expiration: Duration) {
        self.in_progress.retain(|_, known| {
            let age = i128::from(now.0) - i128::from(known.started.0);
            age < expiration.as_millis() as i128
        });
    }
}
