//! Transitions between roles (`QuorumState`). Only this file persists changes of epoch, leader or vote.

use super::{
    Effect, ElectionState, Now, PreVote, Quorum, QuorumLog, ReplicaKey, candidate::Candidate,
    follower::Follower, leader::Leader, log, prospective::Prospective, quorum::Role,
    resigned::Resigned, unattached::Unattached, votes::Tally,
};
use crate::prelude::*;

/// A message names a different leader than the one known for that epoch: a bug, or a sender that is not a voter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct InconsistentLeader;

impl Quorum {
    /// Enters the first role after a start, according to `quorum-state` (`QuorumState.initialize`).
    pub(super) fn resume(&mut self, now: Now, log: &dyn QuorumLog, effects: &mut Vec<Effect>) {
        let local = self.config.local;
        let stored = self.election;
        reached!(
            stored.leader.is_none() && stored.voted.is_some_and(|it| it != local),
            "quorum: a voter restarts with a vote and without a leader"
        );
        let deadline = self.election_deadline(now);
        if stored.epoch < log.last_epoch() {
            // `quorum-state` was lost or is older than the log. No second vote is possible in an epoch with records.
            let election = ElectionState { epoch: log.last_epoch(), leader: None, voted: None };
            self.enter(
                Role::Unattached(Unattached { election_deadline: deadline }),
                election,
                effects,
            );
        } else if stored.leader == Some(local.id) {
            // A restarted leader must not continue to lead, because it may have lost records that it had already
            // replicated. It must not vote for another candidate in this epoch either.
            let resigned = Resigned::new(self.config.others(), deadline, Vec::new());
            self.enter(Role::Resigned(resigned), stored, effects);
        } else if stored.voted == Some(local) && self.is_voter() {
            // Another candidate may have won. This one finds out when it requests votes.
            let election = ElectionState { leader: None, ..stored };
            let candidate = Candidate::new(Tally::new(&self.config), 1, deadline);
            self.enter(Role::Candidate(candidate), election, effects);
        } else if let Some(leader) = stored.leader.filter(|id| self.config.voters.contains_key(id))
        {
            let follower = Follower::new(leader, now.instant + self.config.fetch_timeout);
            self.enter(Role::Follower(follower), stored, effects);
        } else {
            let election = ElectionState { leader: None, ..stored };
            self.enter(
                Role::Unattached(Unattached { election_deadline: deadline }),
                election,
                effects,
            );
        }
        if self.config.voters.len() == 1
            && self.is_voter()
            && !matches!(self.role, Role::Candidate(_))
        {
            self.start_election(now, effects);
        }
    }

    /// Returns a randomised election deadline, or the far future for an observer.
    pub(super) fn election_deadline(&self, now: Now) -> Instant {
        if self.is_voter() {
            let base = self.config.election_timeout;
            now.instant + base + now.jitter.of(base)
        } else {
            Instant::FAR_FUTURE
        }
    }

    /// Switches to the role, and persists epoch, leader and vote before any later effect.
    fn enter(&mut self, role: Role, election: ElectionState, effects: &mut Vec<Effect>) {
        if let Role::Leader(leader) = &self.role
            && leader.announced
        {
            effects.push(Effect::LostLeadership { epoch: self.election.epoch });
        }
        let left = std::mem::replace(&mut self.role, role);
        let before = self.election;
        self.election.check_next(election);
        self.election = election;
        self.persist(election, effects);
        if before.epoch != election.epoch || before.leader != election.leader {
            effects.push(Effect::LeaderChanged { epoch: election.epoch, leader: election.leader });
        }
        if let Role::Leader(leader) = left {
            self.fail_parked(leader, effects);
        }
    }

    /// Persists the state if it changed. A call that both enters an epoch and votes in it writes only once, which is
    /// safe because nothing is sent in between.
    fn persist(&mut self, election: ElectionState, effects: &mut Vec<Effect>) {
        if self.persisted == election {
            return;
        }
        self.persisted = election;
        let last = effects.iter().rposition(|it| !matches!(it, Effect::LeaderChanged { .. }));
        if let Some(last) = last
            && matches!(effects[last], Effect::Persist(_))
        {
            effects.remove(last);
        }
        effects.push(Effect::Persist(election));
    }

    /// Enters `epoch` without a known leader: a new epoch, or the same one after a lost pre-vote.
    pub(super) fn become_unattached(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        effects: &mut Vec<Effect>,
    ) {
        let election_deadline = match &self.role {
            // Keep the deadline, so that a stream of new epochs cannot stop this replica from ever starting an
            // election.
            Role::Unattached(unattached) => unattached.election_deadline,
            Role::Candidate(candidate) => candidate.election_deadline,
            Role::Prospective(prospective) if !prospective.tally.is_lost() => {
                prospective.election_deadline
            }
            Role::Resigned(resigned) => resigned.election_deadline,
            _ => self.election_deadline(now),
        };
        let voted = if epoch == self.election.epoch { self.election.voted } else { None };
        let election = ElectionState { epoch, leader: None, voted };
        self.enter(Role::Unattached(Unattached { election_deadline }), election, effects);
        self.peers.reset();
    }

    /// Casts this epoch's only vote. Unattached and prospective replicas can vote and keep their role. They get a new
    /// election timeout, because the candidate may win.
    pub(super) fn vote_for(&mut self, now: Now, candidate: ReplicaKey, effects: &mut Vec<Effect>) {
        let election = ElectionState { voted: Some(candidate), ..self.election };
        let election_deadline = self.election_deadline(now);
        let role = match &self.role {
            Role::Prospective(prospective) => Role::Prospective(Prospective::new(
                Tally::new(&self.config),
                prospective.retries,
                election_deadline,
            )),
            _ => Role::Unattached(Unattached { election_deadline }),
        };
        self.enter(role, election, effects);
    }

    pub(super) fn become_follower(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        leader: BrokerId,
        effects: &mut Vec<Effect>,
    ) {
        let voted = if epoch == self.election.epoch { self.election.voted } else { None };
        let election = ElectionState { epoch, leader: Some(leader), voted };
        let follower = Follower::new(leader, now.instant + self.config.fetch_timeout);
        self.enter(Role::Follower(follower), election, effects);
        self.peers.reset();
    }

    /// Starts an election, after a timeout without a leader or after losing one.
    pub(super) fn start_election(&mut self, now: Now, effects: &mut Vec<Effect>) {
        match self.config.policies.pre_vote {
            PreVote::On => self.become_prospective(now, effects),
            PreVote::Off => self.become_candidate(now, effects),
        }
    }

    fn next_retries(&self) -> u32 {
        match &self.role {
            Role::Candidate(candidate) => candidate.retries + 1,
            Role::Prospective(prospective) => prospective.retries,
            _ => 1,
        }
    }

    fn become_prospective(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let tally = Tally::new(&self.config);
        let prospective = Prospective::new(tally, self.next_retries(), self.election_deadline(now));
        self.enter(Role::Prospective(prospective), self.election, effects);
        self.peers.reset();
    }

    pub(super) fn become_candidate(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let tally = Tally::new(&self.config);
        let candidate = Candidate::new(tally, self.next_retries(), self.election_deadline(now));
        let election = ElectionState {
            epoch: LeaderEpoch(self.election.epoch.0.saturating_add(1)),
            leader: None,
            voted: Some(self.config.local),
        };
        self.enter(Role::Candidate(candidate), election, effects);
        self.peers.reset();
    }

    /// Becomes leader after winning the vote, and appends the epoch's first record. Nothing can be committed until that
    /// record is.
    pub(super) fn become_leader(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        granting: Vec<BrokerId>,
        effects: &mut Vec<Effect>,
    ) {
        let epoch = self.election.epoch;
        let id = self.config.local.id;
        let leader = Leader::new(now.instant, &self.config, log::log_end(log).offset);
        let election = ElectionState { epoch, leader: Some(id), voted: None };
        self.enter(Role::Leader(leader), election, effects);
        self.peers.reset();
        self.log_change_pending = true;
        let voters = self.config.voters.keys().copied().collect();
        effects.push(Effect::AppendLeaderChange { epoch, leader: id, voters, granting });
    }

    /// Resigns. The replica still reports itself as the epoch's leader, but no longer acts as one.
    pub(super) fn become_resigned(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let successors = match &self.role {
            Role::Leader(leader) => leader.successors(self.config.local.id),
            _ => Vec::new(),
        };
        let deadline = self.election_deadline(now);
        let resigned = Resigned::new(self.config.others(), deadline, successors);
        self.enter(Role::Resigned(resigned), self.election, effects);
        self.peers.reset();
    }

    /// Updates epoch and leader from a request or response (`maybeTransition`).
    pub(super) fn maybe_transition(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        leader: Option<BrokerId>,
        effects: &mut Vec<Effect>,
    ) -> Result<(), InconsistentLeader> {
        let known = self.election;
        let local = self.config.local.id;
        if epoch < known.epoch {
            return Ok(());
        }
        if let Some(leader) = leader {
            let contradicts = epoch == known.epoch && known.leader.is_some_and(|it| it != leader);
            let wrongly_names_us =
                leader == local && (epoch > known.epoch || known.leader != Some(local));
            if contradicts || wrongly_names_us || !self.config.voters.contains_key(&leader) {
                return Err(InconsistentLeader);
            }
            if epoch > known.epoch || known.leader.is_none() {
                self.become_follower(now, epoch, leader, effects);
            }
        } else if epoch > known.epoch {
            self.become_unattached(now, epoch, effects);
        }
        Ok(())
    }

    /// Returns how long a candidate waits after a lost election; the maximum doubles each time.
    pub(super) fn election_backoff(&self, now: Now, retries: u32) -> Duration {
        // `RETRY_BACKOFF_BASE_MS`, and a limit on the exponent against overflow, as in `KafkaRaftClient`.
        const BASE: Duration = Duration::from_millis(100);
        let steps = 2u64 << retries.saturating_sub(1).min(20);
        let chosen = u32::try_from(now.jitter.below(steps)).expect("below 2^22");
        (BASE * chosen).min(self.config.election_backoff_max)
    }
}
