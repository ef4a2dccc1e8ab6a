//! BeginQuorumEpoch and EndQuorumEpoch, with which a leader announces itself or resigns, and the validation shared by
//! all requests.

use super::{
    BeginQuorumEpochRequest, Effect, EndQuorumEpochRequest, Now, Quorum, ReplicaKey, RequestToken,
    Response, ResponseStatus, quorum::Role, votes::Rejection,
};
use crate::prelude::*;

impl Quorum {
    pub(super) fn on_begin_quorum_epoch(
        &mut self,
        now: Now,
        token: RequestToken,
        request: &BeginQuorumEpochRequest,
        effects: &mut Vec<Effect>,
    ) {
        let result = self.begin(now, request, effects);
        let response = self.to_response(result, Response::BeginQuorumEpoch);
        effects.push(Effect::Respond { request: token, response });
    }

    fn begin(
        &mut self,
        now: Now,
        request: &BeginQuorumEpochRequest,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        self.check_cluster(request.cluster_id.as_deref())?;
        self.check_voter_request(request.leader, request.epoch)?;
        self.transition_from_request(now, request.epoch, request.leader, effects)?;
        self.check_voter_key(request.voter)
    }

    pub(super) fn on_end_quorum_epoch(
        &mut self,
        now: Now,
        token: RequestToken,
        request: &EndQuorumEpochRequest,
        effects: &mut Vec<Effect>,
    ) {
        let result = self.end(now, request, effects);
        let response = self.to_response(result, Response::EndQuorumEpoch);
        effects.push(Effect::Respond { request: token, response });
    }

    /// Handles the leader's resignation by shortening the fetch timeout. The first preferred successor starts an
    /// election immediately, and the others after increasing delays.
    fn end(
        &mut self,
        now: Now,
        request: &EndQuorumEpochRequest,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        self.check_cluster(request.cluster_id.as_deref())?;
        self.check_voter_request(request.leader, request.epoch)?;
        self.transition_from_request(now, request.epoch, request.leader, effects)?;
        let wait = self.succession_wait(&request.preferred_candidates);
        if let Role::Follower(follower) = &mut self.role
            && follower.leader == request.leader
        {
            follower.fetch_deadline = now.instant + wait;
        }
        Ok(())
    }

    /// Returns the wait before an election (`strictExponentialElectionBackoffMs`): zero for the first candidate, the
    /// longest for a replica that is not in the list.
    fn succession_wait(&self, candidates: &[ReplicaKey]) -> Duration {
        let max = self.config.election_backoff_max;
        let local = self.config.local;
        let position = candidates.iter().position(|candidate| candidate.matches(local));
        // A restarted leader sends an empty list, so that no voter waits.
        match position.unwrap_or(candidates.len()) {
            0 => Duration::ZERO,
            position if position >= candidates.len() => max,
            position => {
                let halvings = u32::try_from(candidates.len() - position).unwrap_or(u32::MAX);
                max / 2u32.checked_pow(halvings).unwrap_or(u32::MAX)
            }
        }
    }

    /// Updates epoch and leader from a request. Two leaders in one epoch mean a bug, or a sender that is not a voter.
    /// As in Kafka, the sender then gets UNKNOWN_SERVER_ERROR.
    fn transition_from_request(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        leader: BrokerId,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        self.maybe_transition(now, epoch, Some(leader), effects)
            .map_err(|_| Rejection::Partition(ResponseError::UnknownServerError))
    }

    fn to_response(
        &self,
        result: Result<(), Rejection>,
        wrap: fn(ResponseStatus) -> Response,
    ) -> Response {
        match result {
            Ok(()) => wrap(self.status(None)),
            Err(Rejection::Partition(error)) => wrap(self.status(Some(error))),
            Err(Rejection::TopLevel(error)) => Response::Rejected(error),
        }
    }

    pub(super) fn status(&self, error: Option<ResponseError>) -> ResponseStatus {
        ResponseStatus { error, epoch: self.election.epoch, leader: self.election.leader }
    }

    /// Rejects requests with a different cluster id.
    pub(super) fn check_cluster(&self, cluster_id: Option<&str>) -> Result<(), Rejection> {
        match cluster_id {
            Some(id) if id != self.config.cluster_id => {
                Err(Rejection::TopLevel(ResponseError::InconsistentClusterId))
            }
            _ => Ok(()),
        }
    }

    /// Checks a request from a voter, as `validateVoterOnlyRequest` does. Also rejects the maximum epoch, after which
    /// no election is possible.
    pub(super) fn check_voter_request(
        &self,
        remote: BrokerId,
        epoch: LeaderEpoch,
    ) -> Result<(), Rejection> {
        if epoch < self.election.epoch {
            Err(Rejection::Partition(ResponseError::FencedLeaderEpoch))
        } else if remote.0 < 0 || epoch.0 == i32::MAX {
            Err(Rejection::Partition(ResponseError::InvalidRequest))
        } else {
            Ok(())
        }
    }

    /// Checks that the request is addressed to this replica, as `isValidVoterKey` does. This fails if the address used
    /// to belong to another node, or if this node's disk was replaced.
    pub(super) fn check_voter_key(&self, voter: Option<ReplicaKey>) -> Result<(), Rejection> {
        match voter {
            Some(voter) if !voter.matches(self.config.local) => {
                Err(Rejection::Partition(ResponseError::InvalidVoterKey))
            }
            _ => Ok(()),
        }
    }
}
