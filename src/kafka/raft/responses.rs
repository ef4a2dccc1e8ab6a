//! Responses to this replica's requests: the common handling (`maybeHandleCommonResponse`), and dispatch by type.

use super::{
    Effect, Now, Quorum, QuorumLog, ReplicaKey, Request, Response, ResponseStatus, quorum::Role,
};
use crate::prelude::*;

/// Result of handling a response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Outcome {
    /// The next request can go out at once.
    Done,
    /// The next request waits for the retry backoff.
    Failed,
}

impl Quorum {
    pub(super) fn on_response(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        from: BrokerId,
        response: Response,
        effects: &mut Vec<Effect>,
    ) {
        let outcome = match response {
            Response::Rejected(_) => Outcome::Failed,
            Response::Vote { status, granted } => {
                self.handle_common_response(now, status, effects).unwrap_or_else(|| {
                    self.without_error(status, |it| it.on_vote_response(from, granted))
                })
            }
            // Nothing more to do: the voter's Fetch will show that it knows the leader.
            Response::BeginQuorumEpoch(status) => self
                .handle_common_response(now, status, effects)
                .unwrap_or_else(|| self.without_error(status, |_| ())),
            Response::EndQuorumEpoch(status) => {
                self.handle_common_response(now, status, effects).unwrap_or_else(|| {
                    self.without_error(status, |it| it.on_end_quorum_epoch_response(from))
                })
            }
            Response::Fetch(response) => {
                let status = response.status;
                match self.handle_common_response(now, status, effects) {
                    Some(outcome) => outcome,
                    None if status.error.is_some() => Outcome::Failed,
                    // Only the current leader's records count.
                    None if self.is_follower_of(from) => {
                        self.on_fetch_response(now, log, response, effects)
                    }
                    None => Outcome::Failed,
                }
            }
            Response::FetchSnapshot(response) => self
                .handle_common_response(now, response.status, effects)
                .unwrap_or_else(|| self.on_fetch_snapshot_response(now, response, effects)),
        };
        if outcome == Outcome::Failed {
            self.peers.back_off(from, now.instant);
        }
    }

    fn is_follower_of(&self, leader: BrokerId) -> bool {
        matches!(&self.role, Role::Follower(follower) if follower.leader == leader)
    }

    fn without_error(&mut self, status: ResponseStatus, take: impl FnOnce(&mut Self)) -> Outcome {
        if status.error.is_some() {
            return Outcome::Failed;
        }
        take(self);
        Outcome::Done
    }

    fn on_end_quorum_epoch_response(&mut self, from: BrokerId) {
        if let Role::Resigned(resigned) = &mut self.role {
            resigned.unacknowledged.remove(&from);
        }
    }

    /// Updates epoch and leader from a response. Returns `None` if the caller must handle the rest of it.
    ///
    /// Departure from Kafka: an error that carries no new information causes a backoff. Kafka treats most such errors
    /// as handled and retries immediately, so the follower of a resigned leader retries in a tight loop.
    fn handle_common_response(
        &mut self,
        now: Now,
        status: ResponseStatus,
        effects: &mut Vec<Effect>,
    ) -> Option<Outcome> {
        let ResponseStatus { error, epoch, leader } = status;
        let known = self.election;
        if epoch < known.epoch || error == Some(ResponseError::UnknownLeaderEpoch) {
            // The responder has a stale epoch, and will learn the current one from others.
            return Some(Outcome::Failed);
        }
        let newer = epoch > known.epoch;
        let elsewhere = matches!(
            error,
            Some(ResponseError::FencedLeaderEpoch | ResponseError::NotLeaderOrFollower)
        );
        if newer || elsewhere || (leader.is_some() && known.leader.is_none()) {
            let transition = self.maybe_transition(now, epoch, leader, effects);
            let moved = self.election != known;
            if transition.is_err() || !moved {
                return Some(Outcome::Failed);
            }
            // A replica that was searching for the leader may have reached it directly, and the response then has
            // records.
            return (newer || error.is_some()).then_some(Outcome::Done);
        }
        None
    }

    pub(super) fn voter_key(&self, voter: BrokerId) -> ReplicaKey {
        let directory = self.config.voters.get(&voter).copied().unwrap_or_default();
        ReplicaKey::new(voter, directory)
    }

    /// Sends a request, unless one to `to` is still in flight or `to` is in backoff.
    pub(super) fn send_if_ready(
        &mut self,
        now: Now,
        to: BrokerId,
        request: impl FnOnce() -> Request,
        effects: &mut Vec<Effect>,
    ) {
        if self.peers.is_ready(to, now.instant) {
            let correlation = self.peers.on_sent(to, now.instant);
            effects.push(Effect::Send { to, correlation, request: request() });
        }
    }
}
