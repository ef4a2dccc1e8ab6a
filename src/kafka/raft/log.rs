//! The state machine's read-only view of the metadata log, and the checks built on it (Kafka's `ReplicatedLog`).

use super::OffsetAndEpoch;
use crate::prelude::*;

/// The state of the log at the time of a call.
pub trait QuorumLog {
    /// Returns 0, or the end offset of the snapshot that replaced the older records.
    fn start_offset(&self) -> Offset;

    /// Returns the offset of the next record.
    fn end_offset(&self) -> Offset;

    /// Returns the epoch of the last record; of the snapshot if the log has no records; 0 if there is neither.
    fn last_epoch(&self) -> LeaderEpoch;

    /// Returns the largest epoch in the log that is not above `epoch`, and where it ends. If `epoch` is before all of
    /// the log's, returns the snapshot at its start, or offset 0 if there is none.
    fn end_of_epoch(&self, epoch: LeaderEpoch) -> OffsetAndEpoch;

    /// Returns the snapshot at the log's start, if that is not 0.
    fn earliest_snapshot(&self) -> Option<OffsetAndEpoch>;

    /// Returns where the newest snapshot ends.
    fn latest_snapshot(&self) -> Option<OffsetAndEpoch>;

    /// Returns the size of a complete snapshot in bytes; `None` if there is no such snapshot.
    fn snapshot_size(&self, snapshot: OffsetAndEpoch) -> Option<u64>;
}

/// The snapshot that `kafka-storage format` may leave; it is never replicated.
pub(crate) const BOOTSTRAP_SNAPSHOT: OffsetAndEpoch =
    OffsetAndEpoch::new(Offset(0), LeaderEpoch(0));

/// Result of validating a replica's fetch position (`ValidOffsetAndEpoch`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Position {
    /// The logs agree up to the replica's position.
    Valid,
    /// The logs agree at most up to here.
    Diverging(OffsetAndEpoch),
    /// Only this snapshot has the records that the replica needs next.
    Snapshot(OffsetAndEpoch),
}

/// Compares a replica's position with the log, as `ReplicatedLog.validateOffsetAndEpoch` does. An empty replica gets a
/// snapshot.
pub(super) fn validate(log: &dyn QuorumLog, offset: Offset, epoch: LeaderEpoch) -> Position {
    let latest = log.latest_snapshot().filter(|snapshot| *snapshot != BOOTSTRAP_SNAPSHOT);
    if let (Offset(0), Some(snapshot)) = (offset, latest) {
        return Position::Snapshot(snapshot);
    }
    if offset == Offset(0) && log.start_offset() == Offset(0) {
        return Position::Valid;
    }
    if let (Some(earliest), Some(latest)) = (log.earliest_snapshot(), latest) {
        let start = log.start_offset();
        let before = offset < start || (offset == start && epoch != earliest.epoch);
        if before || epoch < earliest.epoch {
            return Position::Snapshot(latest);
        }
    }
    let end = log.end_of_epoch(epoch);
    if end.epoch != epoch || end.offset < offset {
        Position::Diverging(end)
    } else {
        Position::Valid
    }
}

/// Returns where a follower truncates its log, given that it agrees with the leader's at most up to `diverging`
/// (`ReplicatedLog.truncateToEndOffset`).
pub(super) fn truncation_point(log: &dyn QuorumLog, diverging: OffsetAndEpoch) -> Offset {
    if diverging.epoch == LeaderEpoch(0) {
        return diverging.offset.min(log.end_offset());
    }
    let local = log.end_of_epoch(diverging.epoch);
    if local.epoch == diverging.epoch { local.offset.min(diverging.offset) } else { local.offset }
}

/// Returns the end of the log, as votes report it.
pub(super) fn log_end(log: &dyn QuorumLog) -> OffsetAndEpoch {
    OffsetAndEpoch::new(log.end_offset(), log.last_epoch())
}
