//! Settings of share groups (KIP-932), of their coordinator and of their consumers.

use std::time::Duration;

use retrial_types::SortedMap;

use super::{
    super::{settings::Settings, values::by_duration},
    consumer::IsolationLevel,
};

const RESET: &str = "share.auto.offset.reset";
/// The group settings that the broker limits, without their `share.` prefix.
const BOUNDED: [&str; 6] = [
    "assignment.interval.ms",
    "delivery.count.limit",
    "heartbeat.interval.ms",
    "partition.max.record.locks",
    "record.lock.duration.ms",
    "session.timeout.ms",
];

/// `group.share.*` and `share.coordinator.*`
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ShareConfig {
    /// The defaults for groups.
    pub group: ShareGroupConfig,
    /// The minimum and maximum that a group may set, in the order of [`BOUNDED`].
    bounds: [[i64; 2]; 6],
    pub max_size: usize,
    pub max_sessions: usize,
    /// At least `offsets.commit.timeout.ms` (`GroupCoordinatorConfig`).
    pub initialize_retry_interval: Duration,
    pub write_timeout: Duration,
    pub updates_per_snapshot: usize,
    pub prune_interval: Duration,
    pub load_buffer_bytes: usize,
    pub topic_compression: i16,
    pub topic_partitions: i32,
    pub topic_replication_factor: i16,
    pub topic_segment_bytes: u32,
    pub topic_min_insync_replicas: i32,
}

/// The settings of one share group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ShareGroupConfig {
    pub session_timeout: Duration,
    pub heartbeat_interval: Duration,
    pub assignment_interval: Duration,
    pub lock_duration: Duration,
    /// The maximum number of delivery attempts per record.
    pub delivery_limit: i16,
    /// The maximum number of in-flight records per partition, counted from the share-partition start offset.
    pub max_locks: i64,
    pub may_renew: bool,
    pub isolation: IsolationLevel,
    pub reset: ShareReset,
}

/// `share.auto.offset.reset`
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum ShareReset {
    Earliest,
    Latest,
    /// The first record that is at most this old.
    ByDuration(Duration),
}

/// The settings that only a share consumer reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShareConsumerConfig {
    /// `share.acknowledgement.mode=explicit`
    pub is_explicit: bool,
    /// `share.acquire.mode=record_limit`
    pub limits_records: bool,
}

impl ShareConfig {
    pub(super) fn of(settings: &Settings) -> Self {
        ShareConfig {
            group: ShareGroupConfig {
                session_timeout: settings.millis("group.share.session.timeout.ms"),
                heartbeat_interval: settings.millis("group.share.heartbeat.interval.ms"),
                assignment_interval: settings.millis("group.share.assignment.interval.ms"),
                lock_duration: settings.millis("group.share.record.lock.duration.ms"),
                delivery_limit: settings.int("group.share.delivery.count.limit") as i16,
                max_locks: settings.int("group.share.partition.max.record.locks"),
                may_renew: true,
                isolation: IsolationLevel::ReadUncommitted,
                reset: ShareReset::Latest,
            },
            bounds: BOUNDED.map(|name| {
                ["min", "max"].map(|end| settings.int(&format!("group.share.{end}.{name}")))
            }),
            max_size: settings.usize("group.share.max.size"),
            max_sessions: settings.usize("group.share.max.share.sessions"),
            initialize_retry_interval: settings
                .millis("group.share.initialize.retry.interval.ms")
                .max(settings.millis("offsets.commit.timeout.ms")),
            write_timeout: settings.millis("share.coordinator.write.timeout.ms"),
            updates_per_snapshot: settings
                .usize("share.coordinator.snapshot.update.records.per.snapshot"),
            prune_interval: settings.millis("share.coordinator.state.topic.prune.interval.ms"),
            load_buffer_bytes: settings.usize("share.coordinator.load.buffer.size"),
            topic_compression: settings.int("share.coordinator.state.topic.compression.codec")
                as i16,
            topic_partitions: settings.int("share.coordinator.state.topic.num.partitions") as i32,
            topic_replication_factor: settings
                .int("share.coordinator.state.topic.replication.factor")
                as i16,
            topic_segment_bytes: settings.int("share.coordinator.state.topic.segment.bytes") as u32,
            topic_min_insync_replicas: settings.int("share.coordinator.state.topic.min.isr") as i32,
        }
    }

    /// Checks a group's own settings against the broker's limits.
    ///
    /// # Errors
    /// The name of the invalid setting, and Kafka's message.
    pub fn check_group(&self, own: &Settings) -> Result<(), (String, String)> {
        for (short, [min, max]) in BOUNDED.into_iter().zip(self.bounds) {
            let name = format!("share.{short}");
            if own.is_set(&name) && !(min..=max).contains(&own.int(&name)) {
                let message = format!("{name} must be in the range {min} to {max} inclusive.");
                return Err((name, message));
            }
        }
        let reset = own.text(RESET);
        if ShareReset::parse(reset).is_some() {
            return Ok(());
        }
        let message = format!(
            "Invalid value {reset} for configuration {RESET}: Invalid value `{reset}` for configuration {RESET}. \
             The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'."
        );
        Err((RESET.to_owned(), message))
    }
}

impl ShareGroupConfig {
    /// Applies a group's overrides to these settings.
    #[must_use]
    pub fn with(mut self, own: Option<&SortedMap<String, String>>) -> Self {
        for (name, text) in own.into_iter().flatten() {
            let text = text.trim();
            let number = text.parse::<u32>().unwrap_or_default();
            let time = Duration::from_millis(number.into());
            match name.as_str() {
                "share.session.timeout.ms" => self.session_timeout = time,
                "share.heartbeat.interval.ms" => self.heartbeat_interval = time,
                "share.assignment.interval.ms" => self.assignment_interval = time,
                "share.record.lock.duration.ms" => self.lock_duration = time,
                "share.delivery.count.limit" => self.delivery_limit = number as i16,
                "share.partition.max.record.locks" => self.max_locks = number.into(),
                "share.renew.acknowledge.enable" => {
                    self.may_renew = text.eq_ignore_ascii_case("true");
                }
                "share.isolation.level" if text == "read_committed" => {
                    self.isolation = IsolationLevel::ReadCommitted;
                }
                RESET => self.reset = ShareReset::parse(text).unwrap_or(self.reset),
                _ => {}
            }
        }
        self
    }
}

impl ShareReset {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "earliest" => Some(ShareReset::Earliest),
            "latest" => Some(ShareReset::Latest),
            _ => by_duration(text).map(ShareReset::ByDuration),
        }
    }
}

impl ShareConsumerConfig {
    pub(super) fn of(settings: &Settings) -> Self {
        ShareConsumerConfig {
            is_explicit: settings.text("share.acknowledgement.mode") == "explicit",
            limits_records: settings.text("share.acquire.mode") == "record_limit",
        }
    }
}
