//! Settings that a broker reads.

use std::time::Duration;

use retrial_types::SortedMap;

use super::super::{
    error::{ConfigError, conflict},
    settings::Settings,
};
use super::{
    consumer_groups::ConsumerGroupSettings, metadata_log::MetadataLogConfig,
    replication::ReplicationConfig, topic::TopicConfig, transaction::TransactionConfig,
};

/// `server.properties`, as far as the broker models it.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct BrokerConfig {
    /// The raw settings, for DescribeConfigs.
    pub settings: Settings,
    pub num_partitions: i32,
    pub default_replication_factor: i16,
    pub auto_create_topics: bool,
    pub delete_topics: bool,
    pub offsets_topic_partitions: i32,
    pub offsets_topic_replication_factor: i16,
    pub offsets_topic_segment_bytes: u32,
    /// Codec id for batches of the offsets topic.
    pub offsets_topic_compression: i16,
    pub offsets_load_buffer_bytes: usize,
    pub offset_metadata_max_bytes: usize,
    /// How long a coordinator waits until its own records are committed.
    pub offsets_commit_timeout: Duration,
    pub offsets_retention: Duration,
    pub offsets_retention_check_interval: Duration,
    pub group_min_session_timeout: Duration,
    pub group_max_session_timeout: Duration,
    pub group_initial_rebalance_delay: Duration,
    pub group_max_size: usize,
    pub consumer_groups: ConsumerGroupSettings,
    pub transactions: TransactionConfig,
    pub share: super::ShareConfig,
    /// `message.max.bytes` and the other log defaults that topics may override.
    pub topic_defaults: TopicConfig,
    /// The broker's `fetch.max.bytes`, which caps the value in a request.
    pub fetch_max_bytes: usize,
    /// `max.incremental.fetch.session.cache.slots`.
    pub max_fetch_sessions: usize,
    pub socket_request_max_bytes: usize,
    pub max_connections: usize,
    /// The number of connections that the file descriptor limit allows. It caps `max.connections`.
    pub connection_files: usize,
    /// New connections per second; `None` for no limit.
    pub max_connection_rate: Option<u32>,
    /// The maximum number of partitions in one DescribeTopicPartitions response.
    pub max_request_partitions: usize,
    pub max_connections_per_ip: usize,
    /// Connection limits by IP address.
    pub max_connections_per_ip_overrides: SortedMap<String, usize>,
    /// `None` for no limit.
    pub queued_max_request_bytes: Option<usize>,
    pub connections_max_idle: Duration,
    pub producer_id_expiration: Duration,
    /// How often logs remove expired producer state.
    pub producer_id_expiration_check_interval: Duration,
    pub cleaner_enabled: bool,
    /// How long the log cleaner sleeps if no log needs compaction.
    pub cleaner_backoff: Duration,
    /// The size in bytes of the cleaner's offset map, and its maximum load factor.
    pub cleaner_dedupe_bytes: u64,
    pub cleaner_load_factor: f64,
    pub cleaner_io_bytes: u64,
    /// The cleaner's I/O limit, in bytes per second.
    pub cleaner_rate: f64,
    /// The delay after startup before periodic log tasks first run.
    pub log_initial_task_delay: Duration,
    /// How often retention is applied.
    pub log_retention_check_interval: Duration,
    /// How often logs are checked against `flush.ms`; never by default.
    pub flush_check_interval: Duration,
    /// How often recovery points and high watermarks are written.
    pub flush_offset_checkpoint_interval: Duration,
    /// How often log start offsets are written.
    pub flush_start_offset_checkpoint_interval: Duration,
    /// How long a leader may delay its response to a follower's fetch (`replica.fetch.wait.max.ms`).
    pub replica_fetch_wait: Duration,
    pub replication: ReplicationConfig,
    pub quorum: QuorumTimes,
    pub metadata_log: MetadataLogConfig,
    /// How often preferred leader elections run; `None` if they are disabled.
    pub leader_balance_interval: Option<Duration>,
    /// How often the broker sends a heartbeat to the controller.
    pub broker_heartbeat_interval: Duration,
    /// The time without a heartbeat after which the controller fences a broker.
    pub broker_session_timeout: Duration,
    /// How long a starting broker tries to register with the controller before it exits.
    pub initial_registration_timeout: Duration,
    /// True if a broker moves its leaderships to other brokers before it stops.
    pub controlled_shutdown: bool,
    /// How long to wait for another broker's response.
    pub request_timeout: Duration,
}

/// `controller.quorum.*`
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QuorumTimes {
    pub election_timeout: Duration,
    pub election_backoff_max: Duration,
    pub fetch_timeout: Duration,
    pub request_timeout: Duration,
    pub retry_backoff: Duration,
}

impl QuorumTimes {
    fn of(settings: &Settings) -> Self {
        QuorumTimes {
            election_timeout: settings.millis("controller.quorum.election.timeout.ms"),
            election_backoff_max: settings.millis("controller.quorum.election.backoff.max.ms"),
            fetch_timeout: settings.millis("controller.quorum.fetch.timeout.ms"),
            request_timeout: settings.millis("controller.quorum.request.timeout.ms"),
            retry_backoff: settings.millis("controller.quorum.retry.backoff.ms"),
        }
    }
}

impl BrokerConfig {
    /// Builds the view.
    ///
    /// # Errors
    /// For the settings with which Kafka's broker would not start.
    pub fn from_settings(settings: &Settings) -> Result<Self, Vec<ConfigError>> {
        check(settings)?;
        let topic_defaults = TopicConfig::of_broker(settings);
        let balance_seconds = settings.int("leader.imbalance.check.interval.seconds").max(0);
        Ok(BrokerConfig {
            settings: settings.clone(),
            num_partitions: settings.int("num.partitions") as i32,
            default_replication_factor: settings.int("default.replication.factor") as i16,
            auto_create_topics: settings.boolean("auto.create.topics.enable"),
            delete_topics: settings.boolean("delete.topic.enable"),
            offsets_topic_partitions: settings.int("offsets.topic.num.partitions") as i32,
            offsets_topic_replication_factor: settings.int("offsets.topic.replication.factor")
                as i16,
            offsets_topic_segment_bytes: settings.int("offsets.topic.segment.bytes") as u32,
            offsets_topic_compression: settings.int("offsets.topic.compression.codec") as i16,
            offsets_load_buffer_bytes: settings.usize("offsets.load.buffer.size"),
            offset_metadata_max_bytes: settings.usize("offset.metadata.max.bytes"),
            offsets_commit_timeout: settings.millis("offsets.commit.timeout.ms"),
            offsets_retention: Duration::from_secs(
                settings.usize("offsets.retention.minutes") as u64 * 60,
            ),
            offsets_retention_check_interval: settings
                .millis("offsets.retention.check.interval.ms"),
            group_min_session_timeout: settings.millis("group.min.session.timeout.ms"),
            group_max_session_timeout: settings.millis("group.max.session.timeout.ms"),
            group_initial_rebalance_delay: settings.millis("group.initial.rebalance.delay.ms"),
            group_max_size: settings.usize("group.max.size"),
            consumer_groups: ConsumerGroupSettings::of(settings),
            transactions: TransactionConfig::of(settings),
            share: super::ShareConfig::of(settings),
            topic_defaults,
            fetch_max_bytes: settings.usize("fetch.max.bytes"),
            max_fetch_sessions: settings.usize("max.incremental.fetch.session.cache.slots"),
            socket_request_max_bytes: settings.usize("socket.request.max.bytes"),
            max_connections: settings.usize("max.connections"),
            connection_files: usize::MAX,
            max_connection_rate: u32::try_from(settings.int("max.connection.creation.rate"))
                .ok()
                .filter(|rate| *rate != i32::MAX.cast_unsigned()),
            max_request_partitions: settings.usize("max.request.partition.size.limit"),
            max_connections_per_ip: settings.usize("max.connections.per.ip"),
            max_connections_per_ip_overrides: overrides(settings)?,
            queued_max_request_bytes: queued_max_request_bytes(settings)?,
            connections_max_idle: settings.millis("connections.max.idle.ms"),
            producer_id_expiration: settings.millis("producer.id.expiration.ms"),
            producer_id_expiration_check_interval: settings
                .millis("producer.id.expiration.check.interval.ms"),
            cleaner_enabled: settings.boolean("log.cleaner.enable"),
            cleaner_backoff: settings.millis("log.cleaner.backoff.ms"),
            cleaner_dedupe_bytes: settings.int("log.cleaner.dedupe.buffer.size") as u64,
            cleaner_load_factor: settings.double("log.cleaner.io.buffer.load.factor"),
            cleaner_io_bytes: settings.int("log.cleaner.io.buffer.size") as u64,
            cleaner_rate: settings.double("log.cleaner.io.max.bytes.per.second"),
            log_initial_task_delay: settings.millis("log.initial.task.delay.ms"),
            log_retention_check_interval: settings.millis("log.retention.check.interval.ms"),
            flush_check_interval: settings.millis("log.flush.scheduler.interval.ms"),
            flush_offset_checkpoint_interval: settings
                .millis("log.flush.offset.checkpoint.interval.ms"),
            flush_start_offset_checkpoint_interval: settings
                .millis("log.flush.start.offset.checkpoint.interval.ms"),
            replica_fetch_wait: settings.millis("replica.fetch.wait.max.ms"),
            replication: ReplicationConfig::from_settings(settings)?,
            quorum: QuorumTimes::of(settings),
            metadata_log: MetadataLogConfig::of(settings)?,
            leader_balance_interval: settings
                .boolean("auto.leader.rebalance.enable")
                .then(|| Duration::from_secs(balance_seconds.cast_unsigned())),
            broker_heartbeat_interval: settings.millis("broker.heartbeat.interval.ms"),
            broker_session_timeout: settings.millis("broker.session.timeout.ms"),
            initial_registration_timeout: settings.millis("initial.broker.registration.timeout.ms"),
            controlled_shutdown: settings.boolean("controlled.shutdown.enable"),
            request_timeout: settings.millis("request.timeout.ms"),
        })
    }
}

/// Rejects settings that contradict each other.
fn check(settings: &Settings) -> Result<(), Vec<ConfigError>> {
    let min = "group.min.session.timeout.ms";
    let max = "group.max.session.timeout.ms";
    if settings.int(min) > settings.int(max) {
        return conflict(&[min, max], format!("{max} must be greater than or equal to {min}"));
    }
    let wait = "replica.fetch.wait.max.ms";
    for (longer, problem) in [
        (
            "replica.socket.timeout.ms",
            "replica.socket.timeout.ms should always be at least replica.fetch.wait.max.ms to prevent unnecessary socket \
             timeouts",
        ),
        (
            "replica.lag.time.max.ms",
            "replica.fetch.wait.max.ms should always be less than or equal to replica.lag.time.max.ms to prevent frequent \
             changes in ISR",
        ),
    ] {
        if settings.int(longer) < settings.int(wait) {
            return conflict(&[wait, longer], problem);
        }
    }
    let dedupe = "log.cleaner.dedupe.buffer.size";
    if settings.int(dedupe) <= 1 << 20 {
        return conflict(&[dedupe], format!("{dedupe} must be at least 1MB per cleaner thread."));
    }
    Ok(())
}

/// Returns `max.connections.per.ip.overrides`. Kafka does not start if the limit is 0 for every address.
fn overrides(settings: &Settings) -> Result<SortedMap<String, usize>, Vec<ConfigError>> {
    const NAME: &str = "max.connections.per.ip.overrides";
    let entries = settings.list(NAME).into_iter().map(|part| {
        let (address, count) = part.rsplit_once(':')?;
        Some((address.trim().to_owned(), count.trim().parse().ok()?))
    });
    let Some(overrides) = entries.collect::<Option<SortedMap<String, usize>>>() else {
        return Err(vec![ConfigError::Invalid {
            name: NAME.into(),
            value: settings.text(NAME).into(),
            reason: "expected `address:count`, comma-separated".into(),
        }]);
    };
    let limit = "max.connections.per.ip";
    if settings.int(limit) == 0 && overrides.is_empty() {
        let reason = format!("{limit} can be set to zero only if {NAME} property is set.");
        return conflict(&[limit, NAME], reason);
    }
    Ok(overrides)
}

fn queued_max_request_bytes(settings: &Settings) -> Result<Option<usize>, Vec<ConfigError>> {
    let queued = "queued.max.request.bytes";
    let largest = "socket.request.max.bytes";
    let bytes = settings.int(queued);
    if bytes > 0 && bytes < settings.int(largest) {
        let reason = format!("{queued} must be larger or equal to {largest}");
        return conflict(&[queued, largest], reason);
    }
    Ok(usize::try_from(bytes).ok().filter(|bytes| *bytes > 0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Side;

    fn config(pairs: &[(&str, &str)]) -> BrokerConfig {
        let settings = Settings::from_pairs(Side::Broker, pairs.iter().copied()).unwrap();
        BrokerConfig::from_settings(&settings).unwrap()
    }

    #[test]
    fn defaults_are_kafkas() {
        let config = config(&[]);
        let topic = &config.topic_defaults;
        assert_eq!(topic.segment_bytes, 1 << 30);
        assert_eq!((topic.flush_messages, topic.flush_interval), (None, None));
        assert_eq!(topic.retention, Some(Duration::from_secs(7 * 24 * 3600)));
        assert_eq!((config.num_partitions, config.offsets_topic_partitions), (1, 50));
    }

    #[test]
    fn settings_that_contradict_each_other_are_rejected_as_by_kafka() {
        let given = config(&[("max.connections.per.ip.overrides", "::1:5, 10.0.0.1:7")]);
        let expected = [("10.0.0.1".to_owned(), 7), ("::1".to_owned(), 5)];
        assert!(given.max_connections_per_ip_overrides.into_iter().eq(expected));
        assert_eq!(config(&[]).queued_max_request_bytes, None);
        for bad in [
            ("max.connections.per.ip.overrides", "10.0.0.1"),
            ("max.connections.per.ip", "0"),
            ("queued.max.request.bytes", "1000"),
            ("replica.lag.time.max.ms", "499"),
            ("replica.socket.timeout.ms", "499"),
        ] {
            let settings = Settings::from_pairs(Side::Broker, [bad]).unwrap();
            assert!(BrokerConfig::from_settings(&settings).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn topic_settings_override_the_brokers_and_finer_units_the_coarser() {
        let config = config(&[("log.retention.ms", "5"), ("log.segment.bytes", "4096")]);
        assert_eq!(config.topic_defaults.retention, Some(Duration::from_millis(5)));
        let topic = Settings::from_pairs(Side::Topic, [("segment.bytes", "100")]).unwrap();
        let topic = config.topic_defaults.with_overrides(&topic).unwrap();
        assert_eq!((topic.segment_bytes, topic.retention), (100, Some(Duration::from_millis(5))));
    }
}
