//! Votes and pre-votes: requests, responses and counting (`EpochElection`, KIP-996).

use super::{
    Ballot, Effect, Now, Quorum, QuorumConfig, QuorumLog, ReplicaKey, Request, RequestToken,
    Response, VoteRequest, log::reach, quorum::Role,
};
use crate::prelude::*;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Answer {
    Granted,
    Rejected,
}

/// The votes of one election, as its candidate counts them.
#[derive(Debug)]
pub(super) struct Tally {
    voters: SortedMap<BrokerId, Option<Answer>>,
    majority: usize,
}

impl Tally {
    /// Creates the tally with the replica's own vote granted.
    pub(crate) fn new(config: &QuorumConfig) -> Self {
        let mut voters = SortedMap::new();
        for id in config.voters.keys() {
            voters.insert(*id, (*id == config.local.id).then_some(Answer::Granted));
        }
        Tally { voters, majority: config.majority() }
    }

    /// Records a vote. Only a voter's first response counts.
    fn record(&mut self, voter: BrokerId, granted: bool) {
        if let Some(answer @ None) = self.voters.get_mut(&voter) {
            *answer = Some(if granted { Answer::Granted } else { Answer::Rejected });
        }
    }

    fn count(&self, answer: Option<Answer>) -> usize {
        self.voters.values().filter(|it| **it == answer).count()
    }

    pub(crate) fn is_won(&self) -> bool {
        self.count(Some(Answer::Granted)) >= self.majority
    }

    /// True if a majority is no longer possible.
    pub(crate) fn is_lost(&self) -> bool {
        self.voters.len() - self.count(Some(Answer::Rejected)) < self.majority
    }

    fn with(&self, answer: Option<Answer>) -> Vec<BrokerId> {
        self.voters.iter().filter(|(_, it)| **it == answer).map(|(id, _)| *id).collect()
    }

    pub(crate) fn unheard(&self) -> Vec<BrokerId> {
        self.with(None)
    }

    pub(crate) fn granting(&self) -> Vec<BrokerId> {
        self.with(Some(Answer::Granted))
    }
}

impl Quorum {
    /// Requests votes from all of `voters` that are ready, once the reported log is durable. Otherwise a candidate
    /// could lose records and still win, because a voter that granted its vote grants it again without comparing logs.
    pub(super) fn ask_for_votes(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        voters: &[BrokerId],
        ballot: Ballot,
        effects: &mut Vec<Effect>,
    ) {
        if !self.may_show_log() {
            return;
        }
        for &voter in voters {
            let request = VoteRequest {
                cluster_id: Some(self.config.cluster_id.clone()),
                voter: Some(self.voter_key(voter)),
                replica: self.config.local,
                epoch: self.election.epoch,
                last: reach(log),
                ballot,
            };
            self.send_if_ready(now, voter, || Request::Vote(request), effects);
        }
    }

    /// Returns when the next request can go to a voter that has not responded. While the log is being synced this is
    /// never, because the end of the sync triggers a poll.
    pub(super) fn voters_ready_at(&self, tally: &Tally) -> Instant {
        if !self.may_show_log() {
            return Instant::FAR_FUTURE;
        }
        let waiting = tally.voters.iter().filter(|(_, answer)| answer.is_none());
        let ready = waiting.map(|(voter, _)| self.peers.ready_at(*voter));
        ready.min().unwrap_or(Instant::FAR_FUTURE)
    }

    pub(super) fn vote_requested(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        token: RequestToken,
        request: &VoteRequest,
        effects: &mut Vec<Effect>,
    ) {
        let response = match self.consider(now, log, request, effects) {
            Err(Refusal::Whole(error)) => Response::Refused(error),
            Err(Refusal::Partition(error)) => {
                Response::Vote { standing: self.standing(Some(error)), granted: false }
            }
            Ok(granted) => Response::Vote { standing: self.standing(None), granted },
        };
        effects.push(Effect::Answer { request: token, response });
    }

    fn consider(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        request: &VoteRequest,
        effects: &mut Vec<Effect>,
    ) -> Result<bool, Refusal> {
        self.check_cluster(request.cluster_id.as_deref())?;
        let last = request.last;
        let too_new = match request.ballot {
            Ballot::PreVote => last.epoch > request.epoch,
            Ballot::Vote => last.epoch >= request.epoch,
        };
        if last.offset < Offset(0) || last.epoch < LeaderEpoch(0) || too_new {
            return Err(Refusal::Partition(ResponseError::InvalidRequest));
        }
        self.check_voter_request(request.replica.id, request.epoch)?;
        if request.epoch > self.election.epoch {
            self.become_unattached(now, request.epoch, effects);
        }
        self.check_meant_for_us(request.voter)?;
        reached!(
            last < reach(log) && last.offset >= log.end_offset(),
            "quorum: a voter refuses a longer log of an older epoch"
        );
        let granted = self.can_grant(request.replica, last >= reach(log), request.ballot);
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
                (Ballot::Vote, Some(voted)) => voted.admits(replica),
                (Ballot::Vote, None) => self.election.leader.is_none() && up_to_date,
            },
            // A follower that reaches its leader rejects pre-votes.
            Role::Follower(follower) => pre_vote && up_to_date && !follower.has_fetched,
            Role::Candidate(_) | Role::Resigned(_) => pre_vote && up_to_date,
            Role::Leader(_) => false,
        }
    }

    /// Records a vote; the role's next poll evaluates it.
    pub(super) fn vote_answered(&mut self, from: BrokerId, granted: bool) {
        match &mut self.role {
            Role::Prospective(prospective) => prospective.tally.record(from, granted),
            Role::Candidate(candidate) => candidate.tally.record(from, granted),
            _ => {}
        }
    }
}

/// Why a request is rejected: a top-level or a partition-level error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Refusal {
    Whole(ResponseError),
    Partition(ResponseError),
}
