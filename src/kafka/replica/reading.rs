//! Requests that both leaders and followers serve: Fetch, ListOffsets and OffsetForLeaderEpoch.

use super::{
    Effect, FetchResult, FollowerFetch, LogView, Replica, ReplicaContext, context::diverging,
    role::Role,
};
use crate::prelude::*;

/// Which replicas may serve a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadFrom {
    /// Only the leader.
    Leader,
    /// A Fetch of version 11 or later may read from a follower (KIP-392).
    AnyReplica,
}

/// The part of the log that a request may read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Visibility {
    /// A replica or a tool: up to the end.
    LogEnd,
    /// `read_uncommitted`: up to the high watermark.
    HighWatermark,
    /// `read_committed`: up to the last stable offset, which the shell knows.
    LastStable(Offset),
}

/// Result of checking a client's fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum ReadPosition {
    /// The client may read from its offset up to this one, exclusive; there is nothing to read if this is not larger.
    UpTo(Offset),
    /// The client's last epoch ended here.
    Diverging { epoch: LeaderEpoch, end: Offset },
}

/// The bounds for a ListOffsets response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct OffsetBound {
    /// The result for `latest`, and the limit for an offset found by timestamp.
    ///
    /// A new leader does not know it until its high watermark has reached the start of its epoch (KIP-207). Until then
    /// the response is OFFSET_NOT_AVAILABLE, for `latest` and for timestamps found at or above `last_fetchable`.
    pub latest: Result<Offset, ResponseError>,
    pub last_fetchable: Offset,
    pub leader_epoch: LeaderEpoch,
}

impl Replica {
    /// Handles a follower's fetch. The fetch offset is its log end offset, so this may expand the ISR and advance the
    /// high watermark.
    pub fn handle_fetch(
        &mut self,
        context: ReplicaContext<'_>,
        fetch: &FollowerFetch,
        effects: &mut Vec<Effect>,
    ) -> Result<FetchResult, ResponseError> {
        check_epoch(self.leader_epoch(), fetch.current_leader_epoch)?;
        let response = self.leader_mut()?.handle_fetch(context, fetch, effects);
        self.check_invariants();
        response
    }

    /// Fast path for a follower's fetch that is identical to its last one: records only the time. Returns false if the
    /// fetch needs full handling; then call [`Self::handle_fetch`].
    pub fn handle_repeated_fetch(
        &mut self,
        context: ReplicaContext<'_>,
        fetch: &FollowerFetch,
    ) -> bool {
        check_epoch(self.leader_epoch(), fetch.current_leader_epoch).is_ok()
            && self.leader_mut().is_ok_and(|leader| leader.handle_repeated_fetch(context, fetch))
    }

    /// Checks a follower's fetch without recording its progress; for a parked fetch that is read again.
    pub fn check_fetch(
        &self,
        log: &dyn LogView,
        fetch: &FollowerFetch,
    ) -> Result<FetchResult, ResponseError> {
        check_epoch(self.leader_epoch(), fetch.current_leader_epoch)?;
        self.leader().ok_or(ResponseError::NotLeaderOrFollower)?.check_fetch(log, fetch)
    }

    /// Validates a client's fetch at `offset`.
    ///
    /// # Errors
    ///
    /// FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH if the leader epochs differ, NOT_LEADER_OR_FOLLOWER if this replica
    /// may not serve the fetch, and OFFSET_OUT_OF_RANGE if `offset` is outside the log.
    pub fn check_read(
        &self,
        log: &dyn LogView,
        from: ReadFrom,
        current_leader_epoch: Option<LeaderEpoch>,
        offset: Offset,
        last_fetched_epoch: Option<LeaderEpoch>,
        visibility: Visibility,
    ) -> Result<ReadPosition, ResponseError> {
        self.check_role(from, current_leader_epoch)?;
        if let Some((epoch, end)) = diverging(log, last_fetched_epoch, offset)? {
            return Ok(ReadPosition::Diverging { epoch, end });
        }
        reached!(
            offset > log.end_offset(),
            "replica: finds that its log ends below a consumer's position"
        );
        if offset < log.start_offset() || offset > log.end_offset() {
            return Err(ResponseError::OffsetOutOfRange);
        }
        reached!(
            offset > log.high_watermark(),
            "replica: lets a consumer wait above its high watermark"
        );
        Ok(ReadPosition::UpTo(bound(log, visibility)))
    }

    /// Serves OffsetForLeaderEpoch: the largest epoch up to `epoch` and where it ended; `None` if unknown.
    pub fn epoch_end(
        &self,
        log: &dyn LogView,
        from: ReadFrom,
        current_leader_epoch: Option<LeaderEpoch>,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, ResponseError> {
        self.check_role(from, current_leader_epoch)?;
        Ok(log.end_offset_for_epoch(epoch))
    }

    /// Returns the bounds within which ListOffsets may return an offset.
    pub fn offset_bound(
        &self,
        context: ReplicaContext<'_>,
        from: ReadFrom,
        current_leader_epoch: Option<LeaderEpoch>,
        visibility: Visibility,
    ) -> Result<OffsetBound, ResponseError> {
        self.check_role(from, current_leader_epoch)?;
        let last_fetchable = bound(context.log, visibility);
        let latest = match self.leader() {
            Some(leader)
                if visibility != Visibility::LogEnd
                    && leader.epoch_start() > context.log.high_watermark() =>
            {
                reached!("leader: withholds the latest offset until its high watermark is sure");
                Err(ResponseError::OffsetNotAvailable)
            }
            _ => Ok(last_fetchable),
        };
        Ok(OffsetBound { latest, last_fetchable, leader_epoch: self.leader_epoch() })
    }

    fn check_role(
        &self,
        from: ReadFrom,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<(), ResponseError> {
        check_epoch(self.leader_epoch(), current_leader_epoch)?;
        match (&self.role, from) {
            (Role::Idle, _) | (Role::Follower(_), ReadFrom::Leader) => {
                Err(ResponseError::NotLeaderOrFollower)
            }
            (Role::Leader(_), _) | (Role::Follower(_), ReadFrom::AnyReplica) => Ok(()),
        }
    }
}

fn bound(log: &dyn LogView, visibility: Visibility) -> Offset {
    match visibility {
        Visibility::LogEnd => log.end_offset(),
        Visibility::HighWatermark => log.high_watermark(),
        Visibility::LastStable(offset) => offset,
    }
}

/// Checks that both sides have the same leader epoch (KIP-320). A request without an epoch passes.
pub(super) fn check_epoch(
    own: LeaderEpoch,
    theirs: Option<LeaderEpoch>,
) -> Result<(), ResponseError> {
    match theirs {
        Some(theirs) if theirs < own => Err(ResponseError::FencedLeaderEpoch),
        Some(theirs) if theirs > own => Err(ResponseError::UnknownLeaderEpoch),
        Some(_) | None => Ok(()),
    }
}
