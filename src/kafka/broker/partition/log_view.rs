//! Adapts a log to the interface of the replica state machine.

use retrial_replica::LogView;

use crate::prelude::*;

/// A read-only view of a log, for its replica.
pub struct ReplicaLog<'a>(pub &'a Log);

impl LogView for ReplicaLog<'_> {
    fn start_offset(&self) -> Offset {
        self.0.start_offset()
    }

    fn end_offset(&self) -> Offset {
        self.0.end_offset()
    }

    fn high_watermark(&self) -> Offset {
        self.0.high_watermark()
    }

    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.0.latest_epoch().map(|latest| latest.epoch)
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.0.end_offset_for_epoch(epoch)
    }

    fn min_insync_replicas(&self) -> usize {
        // The settings table guarantees at least 1.
        usize::try_from(self.0.config().min_insync_replicas).unwrap_or(1)
    }

    fn acknowledged_end(&self) -> Offset {
        self.0.acknowledged_end()
    }
}
