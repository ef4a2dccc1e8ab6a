//! Typed reasons for the events whose cause the checker needs.

use std::{
    fmt,
    hash::{Hash, Hasher},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

/// Where a consumer's new position came from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PositionReason {
    /// The group's committed offset.
    Committed,
    /// There was no usable offset: `auto.offset.reset = earliest`.
    ResetToEarliest,
    /// There was no usable offset: `auto.offset.reset = latest`.
    ResetToLatest,
    /// The application called `seek()`.
    Seek,
    /// The log was truncated below the old position. This is the first offset at which the records may differ.
    LogTruncated,
    /// The first record that was fetched but not processed, which kafkajs fetches again.
    Unhandled,
    /// There was no usable offset: `auto.offset.reset = by_duration:...`.
    ResetByDuration,
}

impl PositionReason {
    /// True if `auto.offset.reset` chose the position.
    pub fn is_reset(self) -> bool {
        self == PositionReason::ResetToEarliest || self.is_skipping_reset()
    }

    /// True if `auto.offset.reset` chose a position that may be past records in the log.
    pub fn is_skipping_reset(self) -> bool {
        matches!(self, PositionReason::ResetToLatest | PositionReason::ResetByDuration)
    }
}

/// Formats the serialised name, such as `reset-to-earliest`.
impl fmt::Display for PositionReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Why a consumer left its group.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum LeaveReason {
    Closed,
    Unsubscribed,
    /// The application did not poll within `max.poll.interval.ms`.
    PollTimeout,
    /// The coordinator no longer recognises the member. Carries the name of the Java client's exception.
    Fenced(Arc<str>),
    /// The coordinator did not respond within `session.timeout.ms`.
    SessionTimeout,
    /// The request of a real client has no reason. librdkafka sends the same one on `close()` and after `max.poll.interval.ms`.
    Unstated,
}

impl fmt::Display for LeaveReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LeaveReason::Closed => "closed",
            LeaveReason::Unstated => "its client gave no reason",
            LeaveReason::Unsubscribed => "unsubscribed",
            LeaveReason::PollTimeout => "max.poll.interval.ms passed",
            LeaveReason::Fenced(error) => return write!(f, "fenced: {error}"),
            LeaveReason::SessionTimeout => "the coordinator did not answer for session.timeout.ms",
        })
    }
}

/// Why a coordinator removed a member from its group.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum RemovalReason {
    /// The member left, with the reason that it gave, if any.
    Left(Option<Arc<str>>),
    SessionTimeout,
    /// The member did not rejoin within the rebalance timeout.
    RebalanceTimeout,
    /// The member did not send SyncGroup within the rebalance timeout.
    SyncTimeout,
    GroupFull,
    /// Apache Kafka's log shows the removal but not the reason.
    Unknown,
}

impl fmt::Display for RemovalReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RemovalReason::Left(None) => "it left the group",
            RemovalReason::Left(Some(said)) => return write!(f, "it left the group: {said}"),
            RemovalReason::SessionTimeout => "no heartbeat within session.timeout.ms",
            RemovalReason::RebalanceTimeout => "it did not rejoin within the rebalance timeout",
            RemovalReason::SyncTimeout => "it did not sync within the rebalance timeout",
            RemovalReason::GroupFull => "the group is larger than group.max.size",
            RemovalReason::Unknown => "the reason is unknown",
        })
    }
}

/// Why a coordinator ended a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DecisionReason {
    /// The producer committed or aborted it.
    Requested,
    /// The transaction took longer than `transaction.timeout.ms`.
    Timeout,
    /// Another producer started with the same `transactional.id`.
    Replaced,
}

impl fmt::Display for DecisionReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DecisionReason::Requested => "its producer asked for it",
            DecisionReason::Timeout => "transaction.timeout.ms passed",
            DecisionReason::Replaced => "a new producer has its transactional.id",
        })
    }
}

/// Hashes reasons by their `Display` text, so that adding a variant changes no digest. Changing a text does.
macro_rules! hash_by_display {
    ($($reason:ty),*) => {$(
        impl Hash for $reason {
            fn hash<H: Hasher>(&self, state: &mut H) {
                self.to_string().hash(state);
            }
        }
    )*};
}

hash_by_display!(PositionReason, LeaveReason, RemovalReason, DecisionReason);
