//! Both sides of Fetch. The leader sends records from the replica's position, and the replica appends them, truncates,
//! or switches to fetching a snapshot.

use super::{
    Effect, Fault, FetchOutcome, FetchRequest, FetchResponse, Now, OffsetAndEpoch, Quorum,
    QuorumLog, RequestToken, Response, ResponseStatus,
    follower::SnapshotFetch,
    leader::Parked,
    log::{self, Position},
    quorum::Role,
    responses::Outcome,
};
use crate::prelude::*;

/// `KafkaRaftClient.MAX_FETCH_WAIT_MS`
pub(super) const FETCH_MAX_WAIT: Duration = Duration::from_millis(500);

impl Quorum {
    pub(super) fn on_fetch_request(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        token: RequestToken,
        request: FetchRequest,
        effects: &mut Vec<Effect>,
    ) {
        if self.check_cluster(request.cluster_id.as_deref()).is_err() {
            let response = Response::Rejected(ResponseError::InconsistentClusterId);
            effects.push(Effect::Respond { request: token, response });
            return;
        }
        let is_invalid = request.offset < Offset(0)
            || request.last_fetched_epoch < LeaderEpoch(0)
            || request.last_fetched_epoch > request.epoch
            || request.replica.id == self.config.local.id;
        if is_invalid {
            let error = Some(ResponseError::InvalidRequest);
            self.respond_empty(log, token, self.status(error), effects);
            return;
        }
        if let Err(error) = self.check_leader_request(request.epoch) {
            self.respond_empty(log, token, self.status(Some(error)), effects);
            return;
        }
        let position = log::validate(log, request.offset, request.last_fetched_epoch);
        if position == Position::Valid {
            // If this advances the high watermark, parked Fetches are completed before this one.
            self.record_fetch(now, log, request.replica, request.offset, effects);
        }
        if !self.can_complete_fetch(log, &request, position) && request.max_wait > Duration::ZERO {
            let until = now.instant + request.max_wait;
            if let Role::Leader(leader) = &mut self.role {
                leader.parked.push(Parked { token, request, until });
            }
            return;
        }
        self.serve(log, token, &request, position, effects);
    }

    /// Validates a request that only the leader serves, as `validateLeaderOnlyRequest` does.
    pub(super) fn check_leader_request(&self, epoch: LeaderEpoch) -> Result<(), ResponseError> {
        if epoch < self.election.epoch {
            Err(ResponseError::FencedLeaderEpoch)
        } else if epoch > self.election.epoch {
            Err(ResponseError::UnknownLeaderEpoch)
        } else if matches!(self.role, Role::Leader(_)) {
            Ok(())
        } else {
            // Replicas discover the leader by sending Fetch to any voter, so this is expected.
            Err(ResponseError::NotLeaderOrFollower)
        }
    }

    fn can_complete_fetch(
        &self,
        log: &dyn QuorumLog,
        request: &FetchRequest,
        position: Position,
    ) -> bool {
        let Role::Leader(leader) = &self.role else { return true };
        position != Position::Valid
            || log.end_offset() > request.offset
            || leader.high_watermark.is_some_and(|known| known > request.high_watermark)
    }

    fn serve(
        &self,
        log: &dyn QuorumLog,
        token: RequestToken,
        request: &FetchRequest,
        position: Position,
        effects: &mut Vec<Effect>,
    ) {
        let Role::Leader(leader) = &self.role else { return };
        let outcome = match position {
            Position::Valid => FetchOutcome::Records(Bytes::new()),
            Position::Diverging(end) => FetchOutcome::Diverging(end),
            Position::Snapshot(snapshot) => FetchOutcome::Snapshot(snapshot),
        };
        let response = FetchResponse {
            status: self.status(None),
            high_watermark: leader.high_watermark,
            log_start: log.start_offset(),
            outcome,
        };
        effects.push(if position == Position::Valid && log.end_offset() > request.offset {
            Effect::RespondWithRecords {
                request: token,
                from: request.offset,
                max_bytes: request.max_bytes,
                response,
            }
        } else {
            Effect::Respond { request: token, response: Response::Fetch(response) }
        });
    }

    /// Completes parked Fetches from the current state of the log. Kafka (up to 4.0) sends the response that it
    /// computed when the Fetch arrived.
    ///
    /// Only the arrival of a Fetch counts as proof that a voter is alive. Kafka also counts completing a parked Fetch
    /// with new records.
    pub(super) fn serve_parked(
        &self,
        log: &dyn QuorumLog,
        parked: Vec<Parked>,
        effects: &mut Vec<Effect>,
    ) {
        for Parked { token, request, .. } in parked {
            let position = log::validate(log, request.offset, request.last_fetched_epoch);
            self.serve(log, token, &request, position, effects);
        }
    }

    /// Completes the parked Fetches that now have something to return.
    pub(super) fn serve_ready(&mut self, log: &dyn QuorumLog, effects: &mut Vec<Effect>) {
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.parked.is_empty() || self.log_change_pending {
            return;
        }
        let parked = std::mem::take(&mut leader.parked);
        let (ready, waiting): (Vec<_>, Vec<_>) = parked.into_iter().partition(|parked| {
            let request = &parked.request;
            let position = log::validate(log, request.offset, request.last_fetched_epoch);
            self.can_complete_fetch(log, request, position)
        });
        if let Role::Leader(leader) = &mut self.role {
            leader.parked = waiting;
        }
        self.serve_parked(log, ready, effects);
    }

    /// Fails all parked Fetches with NOT_LEADER_OR_FOLLOWER when the leader steps down.
    pub(super) fn fail_parked(&self, leader: super::leader::Leader, effects: &mut Vec<Effect>) {
        for parked in leader.parked {
            let response = FetchResponse {
                status: self.status(Some(ResponseError::NotLeaderOrFollower)),
                high_watermark: None,
                log_start: Offset(-1),
                outcome: FetchOutcome::Records(Bytes::new()),
            };
            let response = Response::Fetch(response);
            effects.push(Effect::Respond { request: parked.token, response });
        }
    }

    fn respond_empty(
        &self,
        log: &dyn QuorumLog,
        token: RequestToken,
        status: ResponseStatus,
        effects: &mut Vec<Effect>,
    ) {
        let response = Response::Fetch(FetchResponse {
            status,
            high_watermark: None,
            log_start: log.start_offset(),
            outcome: FetchOutcome::Records(Bytes::new()),
        });
        effects.push(Effect::Respond { request: token, response });
    }

    /// Handles a successful Fetch response from the leader.
    pub(super) fn on_fetch_response(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        response: FetchResponse,
        effects: &mut Vec<Effect>,
    ) -> Outcome {
        match response.outcome {
            FetchOutcome::Diverging(end) => self.truncate(log, end, effects),
            FetchOutcome::Snapshot(snapshot) => self.start_snapshot_fetch(log, snapshot, effects),
            FetchOutcome::Records(records) => {
                if !records.is_empty() {
                    self.log_change_pending = true;
                    effects.push(Effect::AppendFetched { records });
                }
                self.on_leader_high_watermark(log, response.high_watermark, effects);
            }
        }
        self.reset_fetch_timeout(now);
        Outcome::Done
    }

    fn truncate(&mut self, log: &dyn QuorumLog, end: OffsetAndEpoch, effects: &mut Vec<Effect>) {
        let to = log::truncation_point(log, end);
        if let Some(high_watermark) = self.high_watermark.filter(|known| to < *known) {
            let fault = Fault::CommittedTruncated { to, high_watermark };
            effects.push(Effect::Halt(fault));
            return;
        }
        if to < log.end_offset() {
            self.log_change_pending = true;
            reached!("quorum: a replica truncates its log");
            self.synced = self.synced.min(to);
            self.syncing = None;
            effects.push(Effect::TruncateLog { to });
        }
    }

    /// Starts fetching a snapshot. If a complete copy exists already, because a power loss interrupted its
    /// installation, it is installed immediately (`createNewSnapshotUnchecked`). In that situation Kafka retries
    /// forever if its log has a later epoch than the snapshot.
    fn start_snapshot_fetch(
        &mut self,
        log: &dyn QuorumLog,
        snapshot: OffsetAndEpoch,
        effects: &mut Vec<Effect>,
    ) {
        let Role::Follower(follower) = &mut self.role else { return };
        if log.snapshot_size(snapshot).is_none() {
            follower.fetching = Some(SnapshotFetch { snapshot, position: 0 });
        } else {
            self.install(snapshot, effects);
        }
    }
}
