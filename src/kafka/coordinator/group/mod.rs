//! The group coordinator, as a sans-io state machine.
//!
//! A [`GroupCoordinator`] holds the groups and committed offsets of one partition of `__consumer_offsets`. It follows
//! Kafka 4.0's `GroupMetadataManager` and `OffsetMetadataManager` for the classic protocol (join, sync, heartbeat).
//! [`consumer`] implements consumer groups (KIP-848), and [`share`] share groups (KIP-932).
//!
//! A classic group goes `Empty` -> `PreparingRebalance` (members join) -> `CompletingRebalance` (the leader computes
//! the assignment) -> `Stable`, and back to `PreparingRebalance` when its membership changes. Kafka's `Dead` state
//! corresponds to a missing group, or to a coordinator that has resigned.
//!
//! **Durability.** Durable changes are first appended to the log (`Effect::Append`), and take effect when the shell
//! reports the append as committed (`handle_append_done`). Only then do fetches see the offsets, and clients get the
//! replies that depend on the append. Kafka instead applies records as it writes them, reads at the high watermark, and
//! rolls back after a failed write; clients see the same result. Classic membership is kept only in memory, and the log
//! stores completed generations.
//!
//! | module | contents |
//! |---|---|
//! | `coordinator`, `effect`, `load` | the state, its outputs, and loading it from the log |
//! | `group_state`, `member`, `subscription` | one classic group, its members, and their embedded consumer protocol |
//! | `join`, `rebalance`, `sync`, `heartbeat`, `leave` | the classic protocol |
//! | `context`, `writes` | the context of one input; appends in flight |
//! | `offsets`, `commit`, `transaction`, `fetch`, `expiry` | committed offsets |
//! | `admin` | listing, describing and deleting groups |
//! | `config` | settings |

mod admin;
mod commit;
mod config;
pub mod consumer;
mod context;
mod coordinator;
mod effect;
mod expiry;
mod fetch;
mod group_state;
mod heartbeat;
mod join;
mod leave;
mod load;
mod member;
mod offsets;
mod rebalance;
pub mod share;
mod subscription;
mod sync;
mod transaction;
mod writes;

#[cfg(test)]
mod tests;

#[cfg(test)]
use crate::interface::Caller;
use crate::interface::{AppendToken, Now, Request, RequestToken};
use retrial_historical_bugs::group as policy;

pub use config::GroupConfig;
pub use coordinator::GroupCoordinator;
pub use effect::{Effect, GroupResponse, OffsetsVisible};
pub(crate) use group_state::GroupState;
pub use policy::GroupPolicy;
pub use subscription::assigned_partitions;
