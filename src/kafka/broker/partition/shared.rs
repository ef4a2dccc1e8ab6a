//! The components that all partitions of a broker share.

use retrial_replica::Brokers;

use crate::prelude::*;
use crate::{
    context::Context,
    partition::{isr_changes::IsrChanges, log_view::ReplicaLog},
    quotas::replication::ReplicationQuotas,
};

/// The components that every partition uses.
pub struct Shared {
    pub context: Context,
    pub brokers: Arc<dyn Brokers + Send + Sync>,
    pub truncations: Arc<dyn Truncations>,
    pub isr_changes: Arc<IsrChanges>,
    pub quotas: Arc<ReplicationQuotas>,
}

impl Shared {
    /// Returns a replica's current inputs: time, log and brokers.
    pub(crate) fn replica_context<'a>(&'a self, log: &'a ReplicaLog<'_>) -> ReplicaContext<'a> {
        ReplicaContext { now: self.context.now(), log, brokers: &*self.brokers }
    }
}

/// Corrects the checkpoint files after a truncation, so that the next start does not rely on removed offsets.
pub trait Truncations: Send + Sync {
    /// Records the log's new end offset.
    fn on_truncated(&self, id: &TopicPartition, end: Offset);

    /// Rewrites the cleaner checkpoint if it is past the end of a truncated log.
    fn correct_cleaned(&self) -> BoxFuture<'_, ()>;

    /// Checkpoints the recovery points of all logs.
    fn correct_recovery_points(&self) -> BoxFuture<'_, Result<(), LogError>>;
}
