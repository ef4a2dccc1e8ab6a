//! Settings that a broker reads for transactions.

use std::time::Duration;

use super::super::settings::Settings;

/// `transaction.*` and `transactional.id.*`
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct TransactionConfig {
    /// The maximum transaction timeout that a producer may request.
    pub max_timeout: Duration,
    /// The time after which an unused transactional id is removed.
    pub id_expiration: Duration,
    /// How often timed-out transactions are aborted.
    pub abort_interval: Duration,
    /// How often expired transactional ids are removed.
    pub expiration_interval: Duration,
    /// True if a producer may have transactions without a timeout (KIP-939).
    pub two_phase_commit: bool,
    /// True if a leader verifies with the coordinator that a partition is part of a transaction before the first write
    /// to it (KIP-890).
    pub partition_verification: bool,
    /// How long a leader keeps retrying AddPartitionsToTxn while the producer's previous transaction is completing.
    pub add_partitions_timeout: Duration,
    /// The backoff between those retries.
    pub add_partitions_backoff: Duration,
    pub topic_partitions: i32,
    pub topic_replication_factor: i16,
    pub topic_segment_bytes: u32,
    pub topic_min_insync_replicas: i32,
    pub load_buffer_bytes: usize,
}

impl TransactionConfig {
    pub(super) fn of(settings: &Settings) -> Self {
        TransactionConfig {
            max_timeout: settings.millis("transaction.max.timeout.ms"),
            id_expiration: settings.millis("transactional.id.expiration.ms"),
            abort_interval: settings
                .millis("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
            expiration_interval: settings
                .millis("transaction.remove.expired.transaction.cleanup.interval.ms"),
            two_phase_commit: settings.boolean("transaction.two.phase.commit.enable"),
            partition_verification: settings.boolean("transaction.partition.verification.enable"),
            add_partitions_timeout: settings.millis("add.partitions.to.txn.retry.backoff.max.ms"),
            add_partitions_backoff: settings.millis("add.partitions.to.txn.retry.backoff.ms"),
            topic_partitions: settings.int("transaction.state.log.num.partitions") as i32,
            topic_replication_factor: settings.int("transaction.state.log.replication.factor")
                as i16,
            topic_segment_bytes: settings.int("transaction.state.log.segment.bytes") as u32,
            topic_min_insync_replicas: settings.int("transaction.state.log.min.isr") as i32,
            load_buffer_bytes: settings.usize("transaction.state.log.load.buffer.size"),
        }
    }
}
