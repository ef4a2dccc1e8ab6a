//! A voter or observer that fetches from a known leader (`FollowerState`).

use super::{
    Effect, Fault, FetchRequest, FetchSnapshotRequest, Now, OffsetAndEpoch, Quorum, QuorumLog,
    Request,
    fetches::FETCH_MAX_WAIT,
    log::log_end,
    quorum::{Polled, Role},
};
use crate::prelude::*;

/// A snapshot being fetched. The replica fetches no records meanwhile.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SnapshotFetch {
    pub snapshot: OffsetAndEpoch,
    pub position: u64,
}

#[derive(Debug)]
pub(super) struct Follower {
    pub leader: BrokerId,
    /// When the fetch timeout expires: a voter then starts an election, and an observer looks for another leader.
    pub fetch_deadline: Instant,
    /// True once this leader has responded. The replica then knows that it is alive, and rejects pre-votes.
    pub has_fetched: bool,
    pub fetching: Option<SnapshotFetch>,
    /// The leader's high watermark, which may be beyond this replica's end.
    pub leader_high_watermark: Option<Offset>,
}

impl Follower {
    pub(crate) fn new(leader: BrokerId, fetch_deadline: Instant) -> Self {
        Follower {
            leader,
            fetch_deadline,
            has_fetched: false,
            fetching: None,
            leader_high_watermark: None,
        }
    }
}

impl Quorum {
    pub(super) fn poll_follower(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        effects: &mut Vec<Effect>,
    ) -> Polled {
        let Role::Follower(follower) = &self.role else { return Polled::Settled };
        let timed_out = now.instant >= follower.fetch_deadline;
        if timed_out && self.is_voter() {
            self.start_election(now, effects);
            return Polled::Changed;
        }
        // An unresponsive leader may have been replaced, and any other voter may know the new one.
        if timed_out || self.peers.is_failing(follower.leader, now.instant) {
            self.fetch_from_any_voter(now, log, effects);
        } else if self.is_log_reportable() && !self.peers.is_any_in_flight(now.instant) {
            let request = match follower.fetching {
                Some(fetching) => Request::FetchSnapshot(self.snapshot_request(fetching)),
                None => Request::Fetch(self.fetch_request(log)),
            };
            self.send_if_ready(now, follower.leader, || request, effects);
        }
        Polled::Settled
    }

    pub(super) fn follower_deadline(&self, follower: &Follower) -> Instant {
        if self.is_voter() {
            follower.fetch_deadline.min(self.any_voter_ready_at())
        } else {
            // After its fetch timeout an observer just keeps fetching from random voters, so only their readiness
            // matters.
            self.any_voter_ready_at()
        }
    }

    /// Sends a Fetch to a random voter that is ready, unless another request is in flight.
    pub(super) fn fetch_from_any_voter(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        effects: &mut Vec<Effect>,
    ) {
        if !self.is_log_reportable() || self.peers.is_any_in_flight(now.instant) {
            return;
        }
        let others: Vec<BrokerId> = self.config.others().map(|voter| voter.id).collect();
        let first = usize::try_from(now.jitter.below(others.len() as u64)).unwrap_or(0);
        let rotated = others.iter().cycle().skip(first).take(others.len());
        let ready = rotated.copied().find(|voter| self.peers.is_ready(*voter, now.instant));
        if let Some(voter) = ready {
            let request = self.fetch_request(log);
            self.send_if_ready(now, voter, || Request::Fetch(request), effects);
        }
    }

    /// Returns when a Fetch can next be sent to some voter. While the log is being synced this is never, because the
    /// end of the sync triggers a poll.
    pub(super) fn any_voter_ready_at(&self) -> Instant {
        if !self.is_log_reportable() {
            return Instant::FAR_FUTURE;
        }
        if let Some(until) = self.peers.latest_in_flight() {
            return until;
        }
        let ready = self.config.others().map(|voter| self.peers.ready_at(voter.id));
        ready.min().unwrap_or(Instant::FAR_FUTURE)
    }

    fn fetch_request(&self, log: &dyn QuorumLog) -> FetchRequest {
        let end = log_end(log);
        FetchRequest {
            cluster_id: Some(self.config.cluster_id.clone()),
            replica: self.config.local,
            epoch: self.election.epoch,
            last_fetched_epoch: end.epoch,
            offset: end.offset,
            max_wait: FETCH_MAX_WAIT,
            max_bytes: self.config.fetch_max_bytes,
            high_watermark: self.high_watermark.unwrap_or(Offset(-1)),
        }
    }

    fn snapshot_request(&self, fetching: SnapshotFetch) -> FetchSnapshotRequest {
        FetchSnapshotRequest {
            cluster_id: Some(self.config.cluster_id.clone()),
            replica: self.config.local,
            epoch: self.election.epoch,
            snapshot: fetching.snapshot,
            position: fetching.position,
            max_bytes: self.config.fetch_snapshot_max_bytes,
        }
    }

    /// Restarts the fetch timeout after a valid response from the leader.
    pub(super) fn reset_fetch_timeout(&mut self, now: Now) {
        let deadline = now.instant + self.config.fetch_timeout;
        if let Role::Follower(follower) = &mut self.role {
            follower.has_fetched = true;
            follower.fetch_deadline = deadline;
        }
    }

    /// Records the leader's high watermark. If an append is in progress, it takes effect when the append completes.
    pub(super) fn on_leader_high_watermark(
        &mut self,
        log: &dyn QuorumLog,
        reported: Option<Offset>,
        effects: &mut Vec<Effect>,
    ) {
        let (Some(reported), Role::Follower(follower)) = (reported, &mut self.role) else { return };
        follower.leader_high_watermark = Some(reported);
        match self.high_watermark {
            Some(known) if reported < known => {
                effects.push(Effect::Halt(Fault::HighWatermarkDecreased { reported, known }));
            }
            _ if !self.log_change_pending => self.follow_high_watermark(log, effects),
            _ => {}
        }
    }

    /// Raises the high watermark to the leader's, capped at the local log end offset.
    pub(super) fn follow_high_watermark(&mut self, log: &dyn QuorumLog, effects: &mut Vec<Effect>) {
        if let Role::Follower(follower) = &self.role
            && let Some(reported) = follower.leader_high_watermark
        {
            self.raise_high_watermark(reported.min(log.end_offset()), effects);
        }
    }
}
