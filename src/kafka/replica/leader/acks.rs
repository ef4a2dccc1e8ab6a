//! Produce requests: whether the ISR is large enough for a write, and when the write is acknowledged.

use super::{
    super::{Effect, LogView, ReplicaContext},
    Leader,
};
use crate::prelude::*;

/// `acks`, as far as it matters to the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequiredAcks {
    /// `acks` 0 or 1.
    Leader,
    /// The whole ISR must have the batch.
    All,
}

/// The state of a write with `acks=all`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AcksState {
    /// The write waits for the high watermark, or for the end of this leadership.
    Waiting,
    /// The required replicas have the batch.
    Satisfied,
    /// The write is committed, but the ISR is smaller than `min.insync.replicas`: NOT_ENOUGH_REPLICAS_AFTER_APPEND.
    TooFewReplicas,
}

impl Leader {
    /// Checks that records may be appended, and returns the leader epoch to stamp them with.
    ///
    /// # Errors
    ///
    /// NOT_ENOUGH_REPLICAS if `acks=all` and the ISR is smaller than `min.insync.replicas`.
    pub fn check_append(
        &self,
        log: &dyn LogView,
        acks: RequiredAcks,
    ) -> Result<LeaderEpoch, ResponseError> {
        let too_few = self.isr.members().len() < self.effective_min_isr(log);
        if acks == RequiredAcks::All && too_few {
            return Err(ResponseError::NotEnoughReplicas);
        }
        Ok(self.epoch)
    }

    /// Handles an append, or a change of the log's acknowledged end.
    pub fn handle_appended(&mut self, context: ReplicaContext<'_>, effects: &mut Vec<Effect>) {
        self.maybe_increment_high_watermark(context, effects);
    }

    /// Checks if all in-sync replicas have the log up to `required`, the offset after the write's last record. Call it
    /// after the append and after each move of the high watermark; the caller handles the timeout.
    pub fn check_acks(&self, log: &dyn LogView, required: Offset) -> AcksState {
        if log.high_watermark() < required {
            AcksState::Waiting
        } else if self.effective_min_isr(log) <= self.isr.maximal_size() {
            AcksState::Satisfied
        } else {
            AcksState::TooFewReplicas
        }
    }

    pub(super) fn is_under_min_isr(&self, context: ReplicaContext<'_>) -> bool {
        self.isr.members().len() < self.effective_min_isr(context.log)
    }

    /// Returns `min.insync.replicas`, or the number of replicas if that is smaller.
    fn effective_min_isr(&self, log: &dyn LogView) -> usize {
        log.min_insync_replicas().min(self.remotes.len() + 1)
    }
}
