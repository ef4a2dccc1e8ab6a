//! Names the reasons of events where a checker needs them.

use std::{
    fmt,
    hash::{Hash, Hasher},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

/// The reason why a consumer reads on from an offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PositionReason {
    /// It is the group's committed offset.
    Committed,
    /// There was no usable offset: `auto.offset.reset = earliest`.
    ResetToEarliest,
    /// There was no usable offset: `auto.offset.reset = latest`.
    ResetToLatest,
    /// The application called `seek()`.
    Seek,
    /// The log was truncated below the position: this is the first offset that may have another record now.
    LogTruncated,
    /// The records from here on were fetched and not handled, so kafkajs fetches them again.
    Unhandled,
}

impl PositionReason {
    /// True if `auto.offset.reset` chose the position.
    pub fn is_reset(self) -> bool {
        matches!(self, PositionReason::ResetToEarliest | PositionReason::ResetToLatest)
    }
}

/// Writes the name: `reset-to-earliest`.
impl fmt::Display for PositionReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The reason why a consumer left its group by itself.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum LeaveReason {
    Closed,
    Unsubscribed,
    /// The application did not poll within `max.poll.interval.ms`.
    PollTimeout,
    /// The coordinator no longer knows the member; the name is the Java client's exception.
    Fenced(Arc<str>),
    /// The coordinator did not answer within `session.timeout.ms`.
    SessionTimeout,
}

impl fmt::Display for LeaveReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LeaveReason::Closed => "closed",
            LeaveReason::Unsubscribed => "unsubscribed",
            LeaveReason::PollTimeout => "max.poll.interval.ms passed",
            LeaveReason::Fenced(error) => return write!(f, "fenced: {error}"),
            LeaveReason::SessionTimeout => "the coordinator did not answer for session.timeout.ms",
        })
    }
}

/// The reason why a coordinator removed a member from its group.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum RemovalReason {
    /// The member asked for it, with its own reason if it gave one.
    Left(Option<Arc<str>>),
    SessionTimeout,
    /// The member did not rejoin in time.
    RebalanceTimeout,
    /// The member did not ask for its assignment in time.
    SyncTimeout,
    GroupFull,
    /// The log of Apache Kafka has the removal, and no reason.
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

/// The reason why a coordinator ended a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DecisionReason {
    /// The producer asked for it.
    Asked,
    /// The transaction took longer than `transaction.timeout.ms`.
    Timeout,
    /// Another producer started with the same `transactional.id`.
    Replaced,
}

impl fmt::Display for DecisionReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DecisionReason::Asked => "its producer asked for it",
            DecisionReason::Timeout => "transaction.timeout.ms passed",
            DecisionReason::Replaced => "a new producer has its transactional.id",
        })
    }
}

/// Hashes reasons by their text, so that a new reason changes no digest.
macro_rules! hash_by_words {
    ($($reason:ty),*) => {$(
        impl Hash for $reason {
            fn hash<H: Hasher>(&self, state: &mut H) {
                self.to_string().hash(state);
            }
        }
    )*};
}

hash_by_words!(PositionReason, LeaveReason, RemovalReason, DecisionReason);
