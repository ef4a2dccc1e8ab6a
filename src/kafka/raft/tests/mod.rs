//! Tests of the quorum: transcripts of a few replicas on a small network, and a simulation with random faults.

mod fetch_responses;
mod invariants;
mod memory_log;
mod observers;
mod quorum_state;
mod show;
mod simulation;
mod transcripts;
mod votes;
mod wire;
mod world;

// Imports shared by the test modules.
use bytes::BytesMut;

use self::{
    memory_log::{Entry, MemoryLog, index},
    world::{World, key},
};
use crate::prelude::*;
use crate::{
    Ballot, BeginQuorumEpochRequest, Correlation, Effect, ElectionState, Fault, FetchOutcome,
    FetchRequest, FetchResponse, FetchSnapshotResponse, Jitter, Now, OffsetAndEpoch, PreVote,
    Quorum, QuorumConfig, QuorumFlush, QuorumLog, QuorumPolicies, ReplicaKey, Request,
    RequestToken, Response, ResponseStatus, RoleName, SnapshotPart, VoteRequest,
};
