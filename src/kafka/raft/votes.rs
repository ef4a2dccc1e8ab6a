//! Votes and pre-votes: requests, responses and counting (`EpochElection`, KIP-996).

use super::{
    Ballot, Effect, Now, Quorum, QuorumConfig, QuorumLog, ReplicaKey, Request, RequestToken,
    Response, VoteRequest, log::log_end, quorum::Role,
};
use crate::prelude::*;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum VoteState {
    Granted,
    Rejected,
}

/// The votes of one election, as its candidate counts them.
#[derive(Debug)]
pub(super) struct Tally {
    voters: SortedMap<BrokerId, Option<VoteState>>,
    majority: usize,
}

impl Tally {
    /// Creates the tally with the replica's own vote granted.
    pub(crate) fn new(config: &QuorumConfig) -> Self {
        let mut voters = SortedMap::new();
        for id in config.voters.keys() {
            voters.insert(*id, (*id == config.local.id).then_some(VoteState::Granted));
        }
        Tally { voters, majority: config.majority() }
    }

    /// Records a vote. Only a voter's first response counts.
    fn record(&mut self, voter: BrokerId, granted: bool) {
        if let Some(state @ None) = self.voters.get_mut(&voter) {
            *state = Some(if granted { VoteState::Granted } else { VoteState::Rejected });
        }
    }

    fn count(&self, state: Option<VoteState>) -> usize {
        self.voters.values().filter(|it| **it == state).count()
    }

    pub(crate) fn is_won(&self) -> bool {
        self.count(Some(VoteState::Granted)) >= self.majority
    }

    /// True if a majority is no longer possible.
    pub(crate) fn is_lost(&self) -> bool {
        self.voters.len() - self.count(Some(VoteState::Rejected)) < self.majority
    }

    fn with(&self, state: Option<VoteState>) -> Vec<BrokerId> {
        self.voters.iter().filter(|(_, it)| **it == state).map(|(id, _)| *id).collect()
    }

    pub(crate) fn unrecorded(&self) -> Vec<BrokerId> {
        self.with(None)
    }

    pub(crate) fn granting(&self) -> Vec<BrokerId> {
        self.with(Some(VoteState::Granted))
    }
}

impl Quorum {
    /// Requests votes from all of `voters` that are ready, once the reported log is durable. Otherwise a candidate
    /// could lose records and still win, because a voter that granted its vote grants it again without comparing logs.
    pub(super) fn request_votes(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        voters: &[BrokerId],
        ballot: Ballot,
        effects: &mut Vec<Effect>,
    ) {
        if !self.is_log_reportable() {
            return;
        }
        for &voter in voters {
            let request = VoteRequest {
                cluster_id: Some(self.config.cluster_id.clone()),
                voter: Some(self.voter_key(voter)),
                replica: self.config.local,
                epoch: self.election.epoch,
                last: log_end(log),
                ballot,
            };
            self.send_if_ready(now, voter, || Request::Vote(request), effects);
        }
    }

    /// Returns when the next request can go to a voter that has not responded. While the log is being synced this is
    /// never, because the end of the sync triggers a poll.
    pub(super) fn voters_ready_at(&self, tally: &Tally) -> Instant {
        if !self.is_log_reportable() {
            return Instant::FAR_FUTURE;
        }
        let waiting = tally.voters.iter().filter(|(_, state)| state.is_none());
        let ready = waiting.map(|(voter, _)| self.peers.ready_at(*voter));
        ready.min().unwrap_or(Instant::FAR_FUTURE)
    }

    pub(super) fn on_vote_request(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        token: RequestToken,
        request: &VoteRequest,
        effects: &mut Vec<Effect>,
    ) {
        let response = match self.decide_vote(now, log, request, effects) {
            Err(Rejection::TopLevel(error)) => Response::Rejected(error),
            Err(Rejection::Partition(error)) => {
                Response::Vote { status: self.status(Some(error)), granted: false }
            }
            Ok(granted) => Response::Vote { status: self.status(None), granted },
        };
        effects.push(Effect::Respond { request: token, response });
    }

    fn decide_vote(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        request: &VoteRequest,
        effects: &mut Vec<Effect>,
    ) -> Result<bool, Rejection> {
        self.check_cluster(request.cluster_id.as_deref())?;
        let last = request.last;
        let too_new = match request.ballot {
            Ballot::PreVote => last.epoch > request.epoch,
            Ballot::Vote => last.epoch >= request.epoch,
        };
        if last.offset < Offset(0) || last.epoch < LeaderEpoch(0) || too_new {
            return Err(Rejection::Partition(ResponseError::InvalidRequest));
        }
        self.check_voter_request(request.replica.id, request.epoch)?;
        if request.epoch > self.election.epoch {
            self.become_unattached(now, request.epoch, effects);
        }
        self.check_voter_key(request.voter)?;
        reached!(
            last < log_end(log) && last.offset >= log.end_offset(),
            "quorum: a voter refuses a longer log of an older epoch"
        );
        let granted = self.can_grant(request.replica, last >= log_end(log), request.ballot);
        reached!(
            request.ballot == Ballot::Vote && self.election.voted.is_some() && !granted,
            "quorum: a voter refuses a second candidate of one epoch"
        );
        if granted && request.ballot == Ballot::Vote && self.election.voted.is_none() {
            self.vote_for(now, request.replica, effects);
        }
        Ok(granted)
    }

    /// True if the vote is granted. Departure from Kafka: an observer never votes, because voters are configured.
    /// Kafka's observer does, because it may have become a voter without knowing it (KIP-853).
    fn can_grant(&self, replica: ReplicaKey, up_to_date: bool, ballot: Ballot) -> bool {
        if !self.is_voter() {
            return false;
        }
        let pre_vote = ballot == Ballot::PreVote;
        match &self.role {
            Role::Unattached(_) | Role::Prospective(_) => match (ballot, self.election.voted) {
                (Ballot::PreVote, _) => up_to_date,
                (Ballot::Vote, Some(voted)) => voted.matches(replica),
                (Ballot::Vote, None) => self.election.leader.is_none() && up_to_date,
            },
            // A follower that reaches its leader rejects pre-votes.
            Role::Follower(follower) => pre_vote && up_to_date && !follower.has_fetched,
            Role::Candidate(_) | Role::Resigned(_) => pre_vote && up_to_date,
            Role::Leader(_) => false,
        }
    }

    /// Records a vote; the role's next poll evaluates it.
    pub(super) fn on_vote_response(&mut self, from: BrokerId, granted: bool) {
        match &mut self.role {
            Role::Prospective(prospective) => prospective.tally.record(from, granted),
            Role::Candidate(candidate) => candidate.tally.record(from, granted),
            _ => {}
        }
    }
}

/// Why a request is rejected: a top-level or a partition-level error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Rejection {
    TopLevel(ResponseError),
    Partition(ResponseError),
}
