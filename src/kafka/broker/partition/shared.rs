//! The parts that all partitions of a broker share.

use retrial_replica::Brokers;

use crate::prelude::*;
use crate::{
    context::Context,
    partition::{isr_changes::IsrChanges, log_view::ReplicaLog},
    quotas::replication::ReplicationQuotas,
};

/// The parts of the broker that every partition needs.
pub struct Shared {
    pub context: Context,
    pub brokers: Arc<dyn Brokers + Send + Sync>,
    pub truncations: Arc<dyn Truncations>,
    pub isr_changes: Arc<IsrChanges>,
    pub quotas: Arc<ReplicationQuotas>,
}

impl Shared {
    /// Returns what a replica decides by, as it is now.
    pub(crate) fn replica_context<'a>(&'a self, log: &'a ReplicaLog<'_>) -> ReplicaContext<'a> {
        ReplicaContext { now: self.context.now(), log, brokers: &*self.brokers }
    }
}

/// Corrects the checkpoint files after a log was truncated, so that the next start trusts nothing that was cut off.
pub trait Truncations: Send + Sync {
    /// Notes where the log ends now.
    fn truncated(&self, id: &TopicPartition, end: Offset);

    /// Stores how far logs are cleaned, if the file says more than is true of a truncated log.
    fn correct_cleaned(&self) -> BoxFuture<'_, ()>;

    /// Stores the recovery points of all logs.
    fn correct_recovery_points(&self) -> BoxFuture<'_, Result<(), LogError>>;
}
