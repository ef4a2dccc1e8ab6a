//! Broker settings for KIP-848 consumer groups (`group.consumer.*`).

use std::time::Duration;

use super::super::settings::Settings;

/// `group.consumer.migration.policy`: how a group with members may change its protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum MigrationPolicy {
    Bidirectional,
    Upgrade,
    Downgrade,
    Disabled,
}

impl MigrationPolicy {
    /// True if a classic group may be converted to the consumer protocol.
    pub fn allows_upgrade(self) -> bool {
        matches!(self, MigrationPolicy::Bidirectional | MigrationPolicy::Upgrade)
    }

    /// True if a consumer protocol group may be converted to a classic one.
    pub fn allows_downgrade(self) -> bool {
        matches!(self, MigrationPolicy::Bidirectional | MigrationPolicy::Downgrade)
    }

    /// True if classic members may join a consumer protocol group.
    pub fn allows_mixing(self) -> bool {
        self != MigrationPolicy::Disabled
    }
}

/// The broker's values for groups of KIP-848.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ConsumerGroupSettings {
    /// The names of the assignors; the first is the default.
    pub assignors: Vec<String>,
    pub assignment_interval: Duration,
    pub heartbeat_interval: Duration,
    pub session_timeout: Duration,
    pub max_size: usize,
    pub regex_refresh_interval: Duration,
    pub migration: MigrationPolicy,
}

impl ConsumerGroupSettings {
    /// Checks a group's `own` settings against the limits of its `broker`.
    ///
    /// # Errors
    /// Kafka's message for the first value that is out of range.
    pub fn check(own: &Settings, broker: &Settings) -> Result<(), String> {
        for time in ["assignment.interval.ms", "heartbeat.interval.ms", "session.timeout.ms"] {
            let name = format!("consumer.{time}");
            let min = broker.int(&format!("group.consumer.min.{time}"));
            let max = broker.int(&format!("group.consumer.max.{time}"));
            if own.is_set(&name) && !(min..=max).contains(&own.int(&name)) {
                return Err(format!("{name} must be in the range {min} to {max} inclusive."));
            }
        }
        Ok(())
    }

    pub(super) fn of(settings: &Settings) -> Self {
        let assignors = settings.list("group.consumer.assignors");
        ConsumerGroupSettings {
            assignors: assignors.into_iter().map(str::to_owned).collect(),
            assignment_interval: settings.millis("group.consumer.assignment.interval.ms"),
            heartbeat_interval: settings.millis("group.consumer.heartbeat.interval.ms"),
            session_timeout: settings.millis("group.consumer.session.timeout.ms"),
            max_size: settings.usize("group.consumer.max.size"),
            regex_refresh_interval: settings.millis("group.consumer.regex.refresh.interval.ms"),
            migration: match settings.text("group.consumer.migration.policy") {
                "upgrade" => MigrationPolicy::Upgrade,
                "downgrade" => MigrationPolicy::Downgrade,
                "disabled" => MigrationPolicy::Disabled,
                _ => MigrationPolicy::Bidirectional,
            },
        }
    }
}
