//! The quorum's requests and responses. `wire` converts them to and from Kafka's messages.
//!
//! There is only one partition, `__cluster_metadata-0`, so the schemas' lists of topics and partitions are omitted. So
//! are node addresses, which only the shell needs.

use super::{OffsetAndEpoch, ReplicaKey};
use crate::prelude::*;

/// A request from one replica of the metadata log to another.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Request {
    Vote(VoteRequest),
    BeginQuorumEpoch(BeginQuorumEpochRequest),
    EndQuorumEpoch(EndQuorumEpochRequest),
    Fetch(FetchRequest),
    FetchSnapshot(FetchSnapshotRequest),
}

/// Whether a vote is binding (KIP-996).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ballot {
    /// A non-binding vote. The voter does not persist it.
    PreVote,
    Vote,
}

/// Requests a vote or a pre-vote (KIP-996).
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct VoteRequest {
    pub cluster_id: Option<String>,
    /// The receiver; requests before KIP-853 do not name it.
    pub voter: Option<ReplicaKey>,
    pub replica: ReplicaKey,
    /// The epoch to lead; in a pre-vote the replica's current epoch.
    pub epoch: LeaderEpoch,
    /// The end of the replica's log.
    pub last: OffsetAndEpoch,
    pub ballot: Ballot,
}

/// Announces the elected leader to a voter.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct BeginQuorumEpochRequest {
    pub cluster_id: Option<String>,
    pub voter: Option<ReplicaKey>,
    pub leader: BrokerId,
    pub epoch: LeaderEpoch,
}

/// Notifies a voter that the leader is resigning, and lists its preferred successors.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct EndQuorumEpochRequest {
    pub cluster_id: Option<String>,
    pub leader: BrokerId,
    pub epoch: LeaderEpoch,
    /// Successors, best first.
    pub preferred_candidates: Vec<ReplicaKey>,
}

/// Requests records from the leader. The fetch offset also reports the replica's progress.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct FetchRequest {
    pub cluster_id: Option<String>,
    /// Id -1 is a client that is not a replica.
    pub replica: ReplicaKey,
    /// The replica's current epoch.
    pub epoch: LeaderEpoch,
    pub last_fetched_epoch: LeaderEpoch,
    /// The end of the replica's log; a voter has synced all records before it.
    pub offset: Offset,
    pub max_wait: Duration,
    pub max_bytes: i32,
    /// The high watermark that the replica knows (KIP-1166), -1 for none; the leader responds immediately if its own is
    /// higher. `i64::MAX` in versions without this field.
    pub high_watermark: Offset,
}

/// Requests a chunk of a snapshot from the leader.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct FetchSnapshotRequest {
    pub cluster_id: Option<String>,
    pub replica: ReplicaKey,
    pub epoch: LeaderEpoch,
    pub snapshot: OffsetAndEpoch,
    /// Byte position in the snapshot: how much the replica has already received.
    pub position: u64,
    pub max_bytes: i32,
}

/// The responder's error code, epoch and known leader, which nearly every response carries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ResponseStatus {
    pub error: Option<ResponseError>,
    pub epoch: LeaderEpoch,
    pub leader: Option<BrokerId>,
}

/// The response to a [`Request`].
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Response {
    /// A top-level error: the whole request was rejected.
    Rejected(ResponseError),
    Vote {
        status: ResponseStatus,
        granted: bool,
    },
    BeginQuorumEpoch(ResponseStatus),
    EndQuorumEpoch(ResponseStatus),
    Fetch(FetchResponse),
    FetchSnapshot(FetchSnapshotResponse),
}

/// The response to a [`FetchRequest`].
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct FetchResponse {
    pub status: ResponseStatus,
    /// `None` until the leader has committed a record of its epoch.
    pub high_watermark: Option<Offset>,
    pub log_start: Offset,
    pub outcome: FetchOutcome,
}

/// The records for a fetch, or what the replica must do first.
#[derive(Clone, PartialEq, Debug)]
pub enum FetchOutcome {
    /// Complete batches. Empty if there are none, or if the response has an error.
    Records(Bytes),
    /// The replica's log agrees with the leader's at most up to here.
    Diverging(OffsetAndEpoch),
    /// The replica has to fetch this snapshot.
    Snapshot(OffsetAndEpoch),
}

/// The response to a [`FetchSnapshotRequest`].
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct FetchSnapshotResponse {
    pub status: ResponseStatus,
    /// `None` if the response has an error.
    pub part: Option<SnapshotPart>,
}

/// A chunk of a snapshot file.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct SnapshotPart {
    pub snapshot: OffsetAndEpoch,
    /// Size of the whole snapshot in bytes.
    pub size: u64,
    pub position: u64,
    /// Not aligned to batch boundaries.
    pub bytes: Bytes,
}
