//! Effects: the actions that the core requests from the shell.

use super::{ElectionState, FetchResponse, OffsetAndEpoch, Request, Response, ResponseStatus};
use crate::prelude::*;

/// Identifies a received request, which must get exactly one response.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestToken(pub u64);

/// Correlation id that matches a response to a request sent by this replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Correlation(pub u64);

/// Identifies a requested sync of the log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SyncToken(pub u64);

/// An action for the shell. Effects are performed in order, and those after an [`Effect::Persist`] must wait until it
/// is durable.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Effect {
    /// Replace `quorum-state` ([`ElectionState::to_json`]): write a temporary file, sync and rename it, and sync the
    /// directory. If that fails the node stops.
    Persist(ElectionState),
    /// Send a request to the voter `to`. Pass the response to `handle_response`, or a failure to
    /// `handle_request_failed`.
    Send {
        to: BrokerId,
        correlation: Correlation,
        request: Request,
    },
    Respond {
        request: RequestToken,
        response: Response,
    },
    /// Respond to a Fetch with the records from `from` on, committed or not, in place of those in `response`. Send
    /// about `max_bytes` of complete batches, and at least one batch if any exists.
    RespondWithRecords {
        request: RequestToken,
        from: Offset,
        max_bytes: i32,
        response: FetchResponse,
    },
    /// Respond to a FetchSnapshot with the snapshot's bytes from `position` on.
    RespondWithSnapshot {
        request: RequestToken,
        status: ResponseStatus,
        snapshot: OffsetAndEpoch,
        size: u64,
        position: u64,
        max_bytes: i32,
    },
    /// Append the leader's records with their epochs. Then call `handle_log_changed`, even if the records were invalid
    /// and nothing was appended.
    AppendFetched {
        records: Bytes,
    },
    /// Append a LeaderChange control record under `epoch`. Then call `handle_log_changed`.
    AppendLeaderChange {
        epoch: LeaderEpoch,
        leader: BrokerId,
        voters: Vec<BrokerId>,
        granting: Vec<BrokerId>,
    },
    /// Remove everything from `to` on. Then call `handle_log_changed`.
    TruncateLog {
        to: Offset,
    },
    /// Start to sync the log, and call `handle_log_synced` when it is durable. If it fails the node stops.
    SyncLog(SyncToken),
    /// Write this chunk of a snapshot that is being fetched. Position 0 restarts the file.
    WriteSnapshot {
        snapshot: OffsetAndEpoch,
        position: u64,
        bytes: Bytes,
    },
    /// The snapshot is complete: make it durable if it is not, and empty the log, which then starts and ends at the
    /// snapshot's end. Then call `handle_log_changed`.
    InstallSnapshot {
        snapshot: OffsetAndEpoch,
    },
    /// All records before this offset are committed and readable. It never decreases while the process runs.
    HighWatermarkMoved(Offset),
    /// The known leader of the quorum changed.
    LeaderChanged {
        epoch: LeaderEpoch,
        leader: Option<BrokerId>,
    },
    /// This replica leads, and the first record of its epoch is committed. The controller may act and append under
    /// `epoch`. Follows the [`Effect::HighWatermarkMoved`] of that commit.
    BecameLeader {
        epoch: LeaderEpoch,
    },
    /// Ends the leadership of [`Effect::BecameLeader`]: the controller must not append any more.
    LostLeadership {
        epoch: LeaderEpoch,
    },
    /// Stop the node after a fatal inconsistency. Kafka throws, and its fault handler terminates the process.
    Halt(Fault),
}

/// A response from the leader that contradicts committed state. The node halts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Fault {
    #[error("leader asks to truncate to {to}, below the high watermark {high_watermark}")]
    CommittedTruncated { to: Offset, high_watermark: Offset },
    #[error("leader's high watermark {reported} is below the known {known}")]
    HighWatermarkDecreased { reported: Offset, known: Offset },
}
