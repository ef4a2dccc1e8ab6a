//! The candidate role: a voter that has bumped the epoch and voted for itself (`CandidateState`).

use super::{
    Ballot, Effect, Now, Quorum, QuorumLog,
    quorum::{Polled, Role},
    votes::Tally,
};
use crate::prelude::*;

#[derive(Debug)]
pub(super) struct Candidate {
    pub tally: Tally,
    /// Number of consecutive elections, including this one.
    pub retries: u32,
    pub election_deadline: Instant,
    /// Once the election is lost, the time at which the next one starts.
    pub backing_off: Option<Instant>,
}

impl Candidate {
    pub(crate) fn new(tally: Tally, retries: u32, election_deadline: Instant) -> Self {
        Candidate { tally, retries, election_deadline, backing_off: None }
    }
}

impl Quorum {
    pub(super) fn poll_candidate(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        effects: &mut Vec<Effect>,
    ) -> Polled {
        let Role::Candidate(candidate) = &self.role else { return Polled::Settled };
        if candidate.tally.is_won() {
            // The epoch starts at the log's end, so the candidate waits until pending appends are done.
            if self.log_change_pending {
                return Polled::Settled;
            }
            let granting = candidate.tally.granting();
            self.become_leader(now, log, granting, effects);
            return Polled::Changed;
        }
        if candidate.tally.is_lost() && candidate.backing_off.is_none() {
            // After a split vote, back off briefly instead of waiting for the full election timeout.
            let until = now.instant + self.election_backoff(now, candidate.retries);
            if let Role::Candidate(candidate) = &mut self.role {
                candidate.backing_off = Some(until);
            }
            return Polled::Changed;
        }
        let due = candidate.backing_off.unwrap_or(candidate.election_deadline);
        if now.instant >= due {
            self.start_election(now, effects);
            return Polled::Changed;
        }
        if candidate.backing_off.is_none() {
            let voters = candidate.tally.unrecorded();
            self.request_votes(now, log, &voters, Ballot::Vote, effects);
        }
        Polled::Settled
    }

    pub(super) fn candidate_deadline(&self, candidate: &Candidate) -> Instant {
        match candidate.backing_off {
            Some(until) => until,
            None => candidate.election_deadline.min(self.voters_ready_at(&candidate.tally)),
        }
    }
}
