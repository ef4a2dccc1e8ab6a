//! Settings that a consumer reads.

use std::time::Duration;

use super::super::{
    error::{ConfigError, conflict},
    library::ClientLibrary,
    settings::Settings,
    values::{by_duration, is_topic_name},
};
use super::consumer_policy::ConsumerPolicy;

/// `auto.offset.reset`: where a consumer begins without a valid position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum OffsetReset {
    Earliest,
    Latest,
    None,
    /// At the first record that is at most this old (KIP-1106).
    ByDuration(Duration),
}

/// An entry of `partition.assignment.strategy`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum AssignorKind {
    Range,
    RoundRobin,
    Sticky,
    CooperativeSticky,
}

/// `group.protocol`: how a member gets its partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GroupProtocol {
    /// All members join each generation, and one of them assigns the partitions.
    Classic,
    /// The coordinator computes the assignment and delivers it in heartbeat responses (KIP-848).
    Consumer,
}

impl GroupProtocol {
    /// Reads the value of `group.protocol`.
    pub fn named(name: &str) -> Self {
        match name.trim().eq_ignore_ascii_case("consumer") {
            true => GroupProtocol::Consumer,
            false => GroupProtocol::Classic,
        }
    }

    /// Returns the settings that belong to the other protocol.
    pub fn foreign_settings(self) -> &'static [&'static str] {
        match self {
            GroupProtocol::Classic => &["group.remote.assignor"],
            GroupProtocol::Consumer => {
                &["partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"]
            }
        }
    }
}

/// The records that a consumer returns (`IsolationLevel`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IsolationLevel {
    /// All records below the high watermark.
    ReadUncommitted,
    /// No records of open or aborted transactions.
    ReadCommitted,
}

impl IsolationLevel {
    /// Converts from the wire value.
    pub fn of_id(id: i8) -> Self {
        if id == 1 { IsolationLevel::ReadCommitted } else { IsolationLevel::ReadUncommitted }
    }

    /// Returns the wire value.
    pub fn id(self) -> i8 {
        match self {
            IsolationLevel::ReadUncommitted => 0,
            IsolationLevel::ReadCommitted => 1,
        }
    }
}

/// `consumer.properties`, as far as the consumer models it.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct ConsumerConfig {
    pub group_id: Option<String>,
    pub group_instance_id: Option<String>,
    pub group_protocol: GroupProtocol,
    /// `group.remote.assignor`: the server-side assignor that a KIP-848 member requests.
    pub remote_assignor: Option<String>,
    pub client_rack: String,
    pub enable_auto_commit: bool,
    /// [`Duration::MAX`] if the client commits only in a rebalance and when it closes.
    pub auto_commit_interval: Duration,
    /// The number of handled records after which kafkajs commits within a batch.
    pub auto_commit_threshold: Option<usize>,
    /// True if librdkafka stores the offset of each record that it returns. It commits only stored offsets.
    pub stores_offsets: bool,
    pub auto_offset_reset: OffsetReset,
    pub max_poll_records: usize,
    pub max_poll_interval: Duration,
    pub session_timeout: Duration,
    pub heartbeat_interval: Duration,
    pub assignors: Vec<AssignorKind>,
    pub fetch_min_bytes: usize,
    pub fetch_max_bytes: usize,
    pub fetch_max_wait: Duration,
    pub max_partition_fetch_bytes: usize,
    pub check_crcs: bool,
    pub isolation_level: IsolationLevel,
    pub common: super::CommonClientConfig,
    pub default_api_timeout: Duration,
    pub allow_auto_create_topics: bool,
    pub share: super::ShareConsumerConfig,
    pub library: ClientLibrary,
    pub policy: ConsumerPolicy,
}

impl ConsumerConfig {
    /// True with `isolation.level=read_committed`.
    pub fn reads_committed(&self) -> bool {
        self.isolation_level == IsolationLevel::ReadCommitted
    }

    /// True if members keep partitions during a rebalance (`RebalanceProtocol.COOPERATIVE`). In a classic group all
    /// assignors must support that.
    pub fn is_cooperative(&self) -> bool {
        self.group_protocol == GroupProtocol::Consumer
            || self.assignors.iter().all(|kind| *kind == AssignorKind::CooperativeSticky)
    }

    /// Builds the view.
    ///
    /// # Errors
    /// For the settings that the client library's constructor rejects, as with Java's `ConfigException`.
    pub fn from_settings(settings: &Settings) -> Result<Self, Vec<ConfigError>> {
        let group_protocol = protocol(settings)?;
        let heartbeat = "heartbeat.interval.ms";
        let session = "session.timeout.ms";
        let group_id = settings.optional_text("group.id");
        // librdkafka does not compare the two, and its member then loses its session.
        if group_id.is_some()
            && settings.library() != ClientLibrary::Librdkafka
            && settings.int(heartbeat) >= settings.int(session)
        {
            let reason = "Heartbeat must be set lower than the session timeout";
            return conflict(&[heartbeat, session], reason);
        }
        of_library(settings, group_protocol)?;
        let auto_commit = "enable.auto.commit";
        if group_id.is_none() && settings.is_set(auto_commit) && settings.boolean(auto_commit) {
            let reason =
                "enable.auto.commit cannot be set to true when default group id (null) is used.";
            return conflict(&[auto_commit, "group.id"], reason);
        }
        Ok(ConsumerConfig {
            enable_auto_commit: group_id.is_some() && settings.boolean(auto_commit),
            group_id,
            group_instance_id: settings.optional_text("group.instance.id"),
            group_protocol,
            remote_assignor: settings.optional_text("group.remote.assignor"),
            client_rack: settings.text("client.rack").into(),
            auto_commit_interval: match settings.millis("auto.commit.interval.ms") {
                Duration::ZERO if settings.library() == ClientLibrary::Librdkafka => Duration::MAX,
                interval => interval,
            },
            auto_commit_threshold: Some(settings.usize("auto.commit.threshold"))
                .filter(|records| *records > 0),
            stores_offsets: settings.boolean("enable.auto.offset.store"),
            auto_offset_reset: offset_reset(settings)?,
            max_poll_records: match settings.library() {
                // In librdkafka the setting is for share consumers: a call returns one record.
                ClientLibrary::Librdkafka => 1,
                // A batch of kafkajs has all records that a fetch returned for one partition.
                ClientLibrary::Kafkajs => usize::MAX,
                ClientLibrary::Java | ClientLibrary::KafkaPython => {
                    settings.usize("max.poll.records")
                }
            },
            max_poll_interval: settings.millis("max.poll.interval.ms"),
            session_timeout: settings.millis(session),
            heartbeat_interval: settings.millis(heartbeat),
            assignors: assignors(settings)?,
            fetch_min_bytes: settings.usize("fetch.min.bytes"),
            fetch_max_bytes: settings.usize("fetch.max.bytes"),
            fetch_max_wait: settings.millis("fetch.max.wait.ms"),
            max_partition_fetch_bytes: settings.usize("max.partition.fetch.bytes"),
            share: super::ShareConsumerConfig::of(settings),
            check_crcs: settings.boolean("check.crcs"),
            isolation_level: match settings.text("isolation.level") {
                "read_committed" => IsolationLevel::ReadCommitted,
                _ => IsolationLevel::ReadUncommitted,
            },
            common: super::CommonClientConfig::of(settings)?,
            default_api_timeout: match settings.library() {
                // A commit waits for the coordinator as long as a session lasts (`rd_kafka_cgrp_defer_offset_commit`).
                ClientLibrary::Librdkafka if !settings.is_set("default.api.timeout.ms") => {
                    settings.millis(session)
                }
                _ => settings.millis("default.api.timeout.ms"),
            },
            allow_auto_create_topics: settings.boolean("allow.auto.create.topics"),
            library: settings.library(),
            policy: ConsumerPolicy::default(),
        })
    }
}

fn offset_reset(settings: &Settings) -> Result<OffsetReset, Vec<ConfigError>> {
    const NAME: &str = "auto.offset.reset";
    let text = settings.text(NAME);
    Ok(match (text, by_duration(text)) {
        (_, Some(age)) if settings.library() == ClientLibrary::Java => OffsetReset::ByDuration(age),
        (_, Some(_)) => return conflict(&[NAME], "only the Java client has by_duration"),
        ("earliest", _) => OffsetReset::Earliest,
        ("none", _) => OffsetReset::None,
        _ => OffsetReset::Latest,
    })
}

/// Returns the group protocol. Rejects the settings of the other one (`checkUnsupportedConfigsPostProcess`).
fn protocol(settings: &Settings) -> Result<GroupProtocol, Vec<ConfigError>> {
    const NAME: &str = "group.protocol";
    let protocol = GroupProtocol::named(settings.text(NAME));
    match (settings.library(), protocol) {
        (
            library @ (ClientLibrary::KafkaPython | ClientLibrary::Kafkajs),
            GroupProtocol::Consumer,
        ) => {
            return conflict(&[NAME], format!("{} has only the classic protocol", library.name()));
        }
        // It ignores `group.remote.assignor`.
        (ClientLibrary::Librdkafka, GroupProtocol::Classic) => return Ok(protocol),
        _ => {}
    }
    let mut names = protocol.foreign_settings().to_vec();
    names.retain(|name| settings.is_set(name) && !settings.text(name).is_empty());
    if names.is_empty() {
        return Ok(protocol);
    }
    let reason = format!("{} cannot be set when {NAME}={}", names.join(", "), settings.text(NAME));
    names.push(NAME);
    conflict(&names, reason)
}

/// Applies library-specific validation.
fn of_library(settings: &Settings, protocol: GroupProtocol) -> Result<(), Vec<ConfigError>> {
    let library = settings.library();
    let has_group = !settings.text("group.id").is_empty();
    match library {
        ClientLibrary::Librdkafka if !has_group => {
            conflict(&["group.id"], "a librdkafka consumer requires group.id")
        }
        ClientLibrary::Kafkajs if !has_group => {
            conflict(&["group.id"], "a kafkajs consumer requires groupId")
        }
        // `rd_kafka_conf_finalize`
        ClientLibrary::Librdkafka
            if protocol == GroupProtocol::Classic
                && settings.int("max.poll.interval.ms") < settings.int("session.timeout.ms") =>
        {
            conflict(
                &["max.poll.interval.ms", "session.timeout.ms"],
                "librdkafka requires max.poll.interval.ms to be at least session.timeout.ms",
            )
        }
        ClientLibrary::Librdkafka => librdkafka_fetch_sizes(settings),
        ClientLibrary::Java => java_instance_id(settings),
        _ => Ok(()),
    }
}

/// Checks that `group.instance.id` could be a topic's name (`JoinGroupRequest.validateGroupInstanceId`).
fn java_instance_id(settings: &Settings) -> Result<(), Vec<ConfigError>> {
    const NAME: &str = "group.instance.id";
    let id = settings.text(NAME);
    if id.is_empty() || is_topic_name(id) {
        return Ok(());
    }
    conflict(&[NAME], format!("{NAME} may have up to 249 letters, digits, `.`, `_` and `-`"))
}

/// Checks the sizes of fetches as `rd_kafka_conf_finalize` does.
fn librdkafka_fetch_sizes(settings: &Settings) -> Result<(), Vec<ConfigError>> {
    let (min, max, record) = ("fetch.min.bytes", "fetch.max.bytes", "message.max.bytes");
    if !(1..=100_000_000).contains(&settings.int(min)) {
        return conflict(&[min], format!("librdkafka requires {min} to be from 1 to 100000000"));
    }
    let least = settings.int(record);
    if settings.is_set(max) && settings.int(max) < least {
        let reason = format!("librdkafka requires {max} to be at least {record}, which is {least}");
        return conflict(&[max, record], reason);
    }
    Ok(())
}

/// Returns the assignors, given by short name or by the class name in Kafka's documentation.
fn assignors(settings: &Settings) -> Result<Vec<AssignorKind>, Vec<ConfigError>> {
    const NAME: &str = "partition.assignment.strategy";
    let mut kinds = Vec::new();
    for name in settings.list(NAME) {
        kinds.push(match name.rsplit('.').next().unwrap_or_default() {
            "range" | "RangeAssignor" => AssignorKind::Range,
            "roundrobin" | "RoundRobinAssignor" => AssignorKind::RoundRobin,
            "sticky" | "StickyAssignor" => AssignorKind::Sticky,
            "cooperative-sticky" | "CooperativeStickyAssignor" => AssignorKind::CooperativeSticky,
            _ => continue,
        });
    }
    let library = settings.library();
    if kinds.contains(&AssignorKind::Sticky)
        && matches!(library, ClientLibrary::Librdkafka | ClientLibrary::Kafkajs)
    {
        return conflict(&[NAME], format!("{} has no assignor `sticky`", library.name()));
    }
    let cooperative = kinds.iter().filter(|kind| **kind == AssignorKind::CooperativeSticky).count();
    if library == ClientLibrary::Librdkafka && (1..kinds.len()).contains(&cooperative) {
        return conflict(
            &[NAME],
            "librdkafka cannot combine `cooperative-sticky` with another assignor",
        );
    }
    Ok(kinds)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Side;

    fn config(pairs: &[(&str, &str)]) -> Result<ConsumerConfig, Vec<ConfigError>> {
        ConsumerConfig::from_settings(&Settings::from_pairs(Side::Consumer, pairs.iter().copied())?)
    }

    #[test]
    fn defaults_are_those_of_kafka_4_1() {
        let config = config(&[("group.id", "billing")]).unwrap();
        assert_eq!(
            (config.auto_offset_reset, config.enable_auto_commit),
            (OffsetReset::Latest, true)
        );
        assert_eq!(config.assignors, [AssignorKind::Range, AssignorKind::CooperativeSticky]);
        assert_eq!(config.max_poll_records, 500);
    }

    #[test]
    fn without_a_group_there_is_nothing_to_commit_to() {
        assert!(!config(&[]).unwrap().enable_auto_commit);
        assert!(config(&[("enable.auto.commit", "true")]).is_err());
    }

    #[test]
    fn librdkafka_rejects_what_java_accepts() {
        let with = |pairs: &[(&str, &str)]| {
            let settings = Settings::of_library(Side::Consumer, ClientLibrary::Librdkafka);
            ConsumerConfig::from_settings(&settings.with(pairs.iter().copied())?)
        };
        assert!(with(&[]).is_err());
        assert!(with(&[("group.id", "billing")]).is_ok());
        assert!(with(&[("group.id", "billing"), ("max.poll.interval.ms", "10000")]).is_err());
        assert!(config(&[("group.id", "billing"), ("max.poll.interval.ms", "10000")]).is_ok());
        assert!(config(&[("enable.auto.offset.store", "false")]).is_err());
    }

    #[test]
    fn each_protocol_rejects_the_settings_of_the_other() {
        let new = ("group.protocol", "consumer");
        let assignor = ("group.remote.assignor", "range");
        assert_eq!(config(&[new, assignor]).unwrap().group_protocol, GroupProtocol::Consumer);
        assert!(config(&[assignor]).is_err());
        let rejected = config(&[new, ("session.timeout.ms", "6000")]).unwrap_err();
        let reason = "session.timeout.ms cannot be set when group.protocol=consumer";
        assert_eq!(rejected[0].to_string(), reason);
    }

    #[test]
    fn a_heartbeat_must_fit_into_the_session() {
        assert!(config(&[("group.id", "billing"), ("session.timeout.ms", "3000")]).is_err());
    }
}
