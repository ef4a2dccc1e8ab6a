//! The group coordinator's part of a broker's configuration.

use retrial_config::{BrokerConfig, MigrationPolicy, ShareConfig};

use super::{consumer::Assignor, policy::GroupPolicy};
use crate::prelude::*;

/// The broker's `group.*` and `offsets.*` settings.
#[derive(Clone, PartialEq, Debug)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`
    pub min_session_timeout: Duration,
    /// `group.max.session.timeout.ms`
    pub max_session_timeout: Duration,
    /// `group.initial.rebalance.delay.ms`
    pub initial_rebalance_delay: Duration,
    /// `group.max.size`
    pub max_size: usize,
    /// `offset.metadata.max.bytes`
    pub offset_metadata_max_bytes: usize,
    /// `offsets.commit.timeout.ms`
    pub commit_timeout: Duration,
    /// `offsets.retention.minutes`
    pub offsets_retention: Duration,
    /// `offsets.retention.check.interval.ms`
    pub retention_check_interval: Duration,
    /// For consumer groups (KIP-848).
    pub consumer: ConsumerGroupConfig,
    /// For share groups (KIP-932).
    pub share: ShareConfig,
    /// Switches for historical bugs.
    pub policy: GroupPolicy,
}

/// The settings of consumer groups (KIP-848).
#[derive(Clone, PartialEq, Debug)]
pub struct ConsumerGroupConfig {
    /// `group.consumer.assignors`; the first is the default.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.assignment.interval.ms`
    pub assignment_interval: Duration,
    /// `group.consumer.heartbeat.interval.ms`
    pub heartbeat_interval: Duration,
    /// `group.consumer.session.timeout.ms`
    pub session_timeout: Duration,
    /// `group.consumer.max.size`
    pub max_size: usize,
    /// `group.consumer.regex.refresh.interval.ms`
    pub pattern_refresh_interval: Duration,
    /// `group.consumer.migration.policy`
    pub migration: MigrationPolicy,
}

impl ConsumerGroupConfig {
    pub fn default_assignor(&self) -> Assignor {
        self.assignors.first().copied().unwrap_or(Assignor::Uniform)
    }
}

impl From<&BrokerConfig> for GroupConfig {
    fn from(config: &BrokerConfig) -> Self {
        let groups = &config.consumer_groups;
        GroupConfig {
            min_session_timeout: config.group_min_session_timeout,
            max_session_timeout: config.group_max_session_timeout,
            initial_rebalance_delay: config.group_initial_rebalance_delay,
            max_size: config.group_max_size,
            offset_metadata_max_bytes: config.offset_metadata_max_bytes,
            commit_timeout: config.offsets_commit_timeout,
            offsets_retention: config.offsets_retention,
            retention_check_interval: config.offsets_retention_check_interval,
            share: config.share.clone(),
            consumer: ConsumerGroupConfig {
                assignors: groups.assignors.iter().filter_map(|it| Assignor::named(it)).collect(),
                assignment_interval: groups.assignment_interval,
                heartbeat_interval: groups.heartbeat_interval,
                session_timeout: groups.session_timeout,
                max_size: groups.max_size,
                pattern_refresh_interval: groups.regex_refresh_interval,
                migration: groups.migration,
            },
            policy: GroupPolicy::default(),
        }
    }
}
