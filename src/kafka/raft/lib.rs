//! The metadata quorum (KRaft) as a sans-io state machine: elections, commits and truncation.
//!
//! A [`Quorum`] is one replica of `__cluster_metadata-0`, either a voter or an observer. It follows Kafka 4.x's
//! `KafkaRaftClient` and `QuorumState`: KIP-595 (pull-based Raft), KIP-630 (snapshots), KIP-853 (replicas are
//! identified by node id and directory id) and KIP-996 (pre-vote). The voter set is static, so UpdateRaftVoter is not
//! implemented.
//!
//! # Roles
//!
//! - `Unattached`: knows the epoch, but not the leader.
//! - `Prospective`: holds a pre-vote to find out whether it could win an election.
//! - `Candidate`: has bumped the epoch and requests votes.
//! - `Leader`, later `Resigned`; or `Follower` of the elected leader.
//!
//! Observers are only ever unattached or followers, and never vote.
//!
//! # Contract with the shell
//!
//! The shell is the broker task that does the I/O for a replica. It feeds in one input at a time, and performs all of a
//! call's [`Effect`]s in order before the next call. A vote is thus durable before the response is sent, because
//! [`Effect::Persist`] precedes [`Effect::Respond`]. Responses and completed log syncs come back as inputs. Whenever the
//! log's start or end changes, through an effect or an append by the controller, the next input must be
//! `handle_log_changed`.
//!
//! # Modules, in reading order
//!
//! | module | contents |
//! |---|---|
//! | `quorum`, `effect` | the state, its inputs and its outputs |
//! | `config`, `log` | settings and historical bugs; the read-only view of the log |
//! | `transitions`, `election_state` | role changes; the `quorum-state` file |
//! | `unattached`, `prospective`, `candidate`, `leader`, `follower`, `resigned` | one role each |
//! | `votes`, `epochs`, `fetches`, `snapshots` | Vote; BeginQuorumEpoch and EndQuorumEpoch; Fetch; FetchSnapshot |
//! | `responses`, `peers` | common response handling; in-flight requests and backoff |
//! | `messages`, `replica_key`, [`wire`] | message types, and their conversion to and from Kafka's |

mod candidate;
mod config;
mod effect;
mod election_state;
mod epochs;
mod fetches;
mod follower;
mod leader;
mod log;
mod messages;
mod peers;
mod prelude;
mod prospective;
mod quorum;
mod replica_key;
mod resigned;
mod responses;
mod snapshots;
mod transitions;
mod unattached;
mod votes;
pub mod wire;

#[cfg(test)]
mod tests;

#[cfg(test)]
pub(crate) use config::CommitRule;
pub(crate) use config::PreVote;
#[cfg(test)]
pub(crate) use config::QuorumFlush;
pub use config::{QuorumConfig, QuorumPolicies};
pub(crate) use effect::Fault;
pub use effect::{Correlation, Effect, RequestToken, SyncToken};
pub use election_state::{ElectionState, ElectionStateError, QUORUM_STATE_FILE};
pub use log::QuorumLog;
pub(crate) use messages::{Ballot, ResponseStatus};
pub use messages::{
    BeginQuorumEpochRequest, EndQuorumEpochRequest, FetchOutcome, FetchRequest, FetchResponse,
    FetchSnapshotRequest, FetchSnapshotResponse, Request, Response, SnapshotPart, VoteRequest,
};
pub use quorum::{Jitter, Now, Quorum, ReplicaProgress, RoleName};
pub use replica_key::{OffsetAndEpoch, ReplicaKey};
