//! Groups of the new protocol (KIP-848, `group.protocol=consumer`).
//!
//! Members send only heartbeats. Each says what the member reads and which partitions it has; each answer says what the
//! member shall have. The coordinator assigns the partitions itself.
//!
//! A group has an epoch, which rises with each change of its members, subscriptions or topics. From that the coordinator
//! makes a target assignment, and brings each member there on its own: the member first gives up what it shall not have
//! any more, and gets its new partitions when their owners have given them up.
//!
//! **Durability.** A heartbeat makes a `draft` of the group. The draft becomes the group once its records are
//! committed. Until then all other inputs of the group wait (`change`), so that each sees the outcome of the one
//! before. Heartbeats that change nothing are answered at once.
//!
//! Read in this order: `group` and `draft`, `heartbeat`, `epoch`, `reconcile`, `leave`, `patterns`, `change`,
//! `inputs`. `classic` and `migration` are about groups with members of both protocols.

mod answer;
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
mod search;

pub use answer::HeartbeatAnswer;
pub use answer::Refusal;
pub(super) use assignor::Assignor;
pub(super) use change::{Changes, Input};
pub(super) use commit::Committer;
pub(super) use draft::{Change, Metadata};
pub(super) use group::{ConsumerGroup, hash_of_topics};
pub(super) use inputs::REMOVAL_BACKOFF;
pub use observed::LoggedGroups;
pub use search::{FoundTopics, find_topics};
