//! Consumer groups: the rebalance protocol of KIP-848 (`group.protocol=consumer`).
//!
//! Members send only heartbeats. A request carries the member's subscription and the partitions that it owns, and the
//! response carries its assignment. The coordinator runs the assignor itself.
//!
//! The group epoch is bumped by every change of members, subscriptions or topic metadata. For each epoch the
//! coordinator computes a target assignment, and reconciles each member towards it independently: the member first
//! revokes the partitions that it loses, and gets new ones once their previous owners have revoked them.
//!
//! **Durability.** A heartbeat modifies a `draft` of the group, which replaces the group once its records are
//! committed. Until then all other inputs of the group are queued (`change`), so that each sees the outcome of the
//! previous one. Heartbeats that change nothing need no append.
//!
//! | module | contents |
//! |---|---|
//! | `group`, `draft` | the state, and its working copy |
//! | `request`, `heartbeat`, `leave`, `response` | validating and handling ConsumerGroupHeartbeat |
//! | `epoch`, `assignor`, `reconcile` | the target assignment, and each member's steps towards it |
//! | `patterns`, `search` | subscriptions by regular expression |
//! | `inputs`, `change` | dispatch, appends and queued inputs |
//! | `classic`, `migration` | groups with members of both protocols |
//! | `commit`, `describe`, `observed` | offset validation; ConsumerGroupDescribe; events |

mod assignor;
mod change;
mod classic;
mod commit;
mod describe;
mod draft;
mod epoch;
mod group;
mod heartbeat;
mod inputs;
mod leave;
mod migration;
mod observed;
mod patterns;
mod reconcile;
mod request;
mod response;
mod search;

pub(super) use assignor::Assignor;
pub(super) use change::{Changes, Input};
pub(super) use commit::Committer;
pub(super) use draft::{Change, Metadata};
pub(super) use group::{ConsumerGroup, hash_of_topics};
pub(super) use inputs::REMOVAL_BACKOFF;
pub use observed::LoggedGroups;
pub use response::HeartbeatResult;
pub use response::Rejection;
pub use search::{FoundTopics, find_topics};
