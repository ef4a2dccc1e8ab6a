//! The leader: each voter's progress, the high watermark, and the check that a majority still fetches (`LeaderState`).

use retrial_types::SortedSet;

use super::{
    BeginQuorumEpochRequest, Effect, FetchRequest, Now, Quorum, QuorumConfig, QuorumLog,
    ReplicaKey, ReplicaProgress, Request, RequestToken,
    config::CommitRule,
    quorum::{Polled, Role},
};
use crate::prelude::*;

/// `OBSERVER_SESSION_TIMEOUT_MS`: an observer that has not fetched for this long is dropped.
const OBSERVER_SESSION: Duration = Duration::from_secs(300);

#[derive(Debug)]
struct Progress {
    key: ReplicaKey,
    /// The key from the latest Fetch. It includes the directory id, which the configured key may lack.
    seen: ReplicaKey,
    /// All records before it are in the replica's log, and synced if it is a voter.
    end: Option<Offset>,
    last_fetch: Option<Instant>,
    last_caught_up: Option<Instant>,
    /// The leader's end offset at the replica's last Fetch.
    leader_end: Offset,
}

impl Progress {
    fn new(key: ReplicaKey) -> Self {
        Progress {
            key,
            seen: key,
            end: None,
            last_fetch: None,
            last_caught_up: None,
            leader_end: Offset(-1),
        }
    }

    fn on_fetch(&mut self, now: Instant, offset: Offset, leader_end: Offset) {
        if offset >= leader_end {
            self.last_caught_up = Some(now);
        } else if self.leader_end > Offset(0) && offset >= self.leader_end {
            self.last_caught_up = self.last_caught_up.max(self.last_fetch);
        }
        self.leader_end = leader_end;
        self.last_fetch = Some(now);
        self.end = Some(offset);
    }
}

/// A Fetch that is waiting (long polling) for records or for a higher high watermark.
#[derive(Debug)]
pub(super) struct Parked {
    pub token: RequestToken,
    pub request: FetchRequest,
    pub until: Instant,
}

#[derive(Debug)]
pub(super) struct Leader {
    /// Offset of the first record of its epoch.
    pub epoch_start: Offset,
    /// `None` until a record of its own epoch is committed.
    pub high_watermark: Option<Offset>,
    /// True once the controller knows that this replica leads.
    pub announced: bool,
    voters: SortedMap<BrokerId, Progress>,
    observers: SortedMap<ReplicaKey, Progress>,
    /// Other voters that fetched since the check-quorum timeout was last reset.
    fetched_voters: SortedSet<BrokerId>,
    check_quorum_deadline: Instant,
    /// When the next BeginQuorumEpoch is due for each voter. A Fetch from that voter postpones it.
    begin_due: SortedMap<BrokerId, Instant>,
    pub parked: Vec<Parked>,
}

impl Leader {
    pub(crate) fn new(now: Instant, config: &QuorumConfig, epoch_start: Offset) -> Self {
        let voters = config
            .voters
            .iter()
            .map(|(&id, &directory)| (id, Progress::new(ReplicaKey::new(id, directory))));
        Leader {
            epoch_start,
            high_watermark: None,
            announced: false,
            voters: voters.collect(),
            observers: SortedMap::new(),
            fetched_voters: SortedSet::new(),
            check_quorum_deadline: now + check_quorum_timeout(config),
            begin_due: config.others().map(|voter| (voter.id, now)).collect(),
            parked: Vec::new(),
        }
    }

    /// Returns the other voters, those with the longest logs first.
    pub(crate) fn successors(&self, local: BrokerId) -> Vec<ReplicaKey> {
        let mut others: Vec<&Progress> =
            self.voters.values().filter(|voter| voter.key.id != local).collect();
        others.sort_by_key(|voter| (std::cmp::Reverse(voter.end), voter.key));
        others.into_iter().map(|voter| voter.key).collect()
    }

    /// Returns the offset that a majority of the voters has reached.
    fn replicated(&self) -> Option<Offset> {
        let mut ends: Vec<Option<Offset>> = self.voters.values().map(|voter| voter.end).collect();
        ends.sort_unstable_by_key(|end| std::cmp::Reverse(*end));
        ends.get(ends.len() / 2).copied().flatten()
    }

    fn may_commit(&self, replicated: Offset, rule: CommitRule) -> bool {
        match rule {
            CommitRule::OwnEpochRecord => replicated > self.epoch_start,
            CommitRule::EpochStart => replicated >= self.epoch_start,
            CommitRule::AnyEpoch => true,
        }
    }

    fn is_check_due(&self, now: Instant) -> bool {
        self.voters.len() > 1 && now >= self.check_quorum_deadline
    }
}

/// Returns how long the leader waits for fetches from a majority before it resigns. This is longer than the followers'
/// fetch timeout, to allow for latency (`CHECK_QUORUM_TIMEOUT_FACTOR`).
fn check_quorum_timeout(config: &QuorumConfig) -> Duration {
    config.fetch_timeout * 3 / 2
}

impl Quorum {
    pub(super) fn poll_leader(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        effects: &mut Vec<Effect>,
    ) -> Polled {
        let Role::Leader(leader) = &mut self.role else { return Polled::Settled };
        if leader.is_check_due(now.instant) {
            self.become_resigned(now, effects);
            return Polled::Changed;
        }
        if leader.parked.iter().any(|parked| parked.until <= now.instant) {
            let parked = std::mem::take(&mut leader.parked);
            let (due, waiting) = parked.into_iter().partition(|parked| parked.until <= now.instant);
            leader.parked = waiting;
            self.serve_parked(log, due, effects);
        }
        self.begin_epoch(now, effects);
        Polled::Settled
    }

    pub(super) fn leader_deadline(&self, leader: &Leader) -> Instant {
        let begin = leader.begin_due.iter().map(|(id, due)| (*due).max(self.peers.ready_at(*id)));
        let parked = leader.parked.iter().map(|parked| parked.until);
        let check = (leader.voters.len() > 1).then_some(leader.check_quorum_deadline);
        begin.chain(parked).chain(check).min().unwrap_or(Instant::FAR_FUTURE)
    }

    /// Sends BeginQuorumEpoch to the voters that are not fetching, which initially is all of them.
    fn begin_epoch(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let Role::Leader(leader) = &self.role else { return };
        let due = leader.begin_due.iter().filter(|(_, due)| **due <= now.instant);
        for voter in due.map(|(id, _)| *id).collect::<Vec<_>>() {
            if !self.peers.is_ready(voter, now.instant) {
                continue;
            }
            let request = BeginQuorumEpochRequest {
                cluster_id: Some(self.config.cluster_id.clone()),
                voter: Some(self.voter_key(voter)),
                leader: self.config.local.id,
                epoch: self.election.epoch,
            };
            self.send_if_ready(now, voter, || Request::BeginQuorumEpoch(request), effects);
            self.postpone_begin_epoch(now, voter);
        }
    }

    /// Postpones a voter's BeginQuorumEpoch by half a fetch timeout, so that it still arrives before the voter times
    /// out.
    fn postpone_begin_epoch(&mut self, now: Now, voter: BrokerId) {
        let due = now.instant + self.config.fetch_timeout / 2;
        if let Role::Leader(leader) = &mut self.role
            && let Some(begin) = leader.begin_due.get_mut(&voter)
        {
            *begin = due;
        }
    }

    /// Records a replica's Fetch: its log agrees with the leader's up to `offset`.
    pub(super) fn record_fetch(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        replica: ReplicaKey,
        offset: Offset,
        effects: &mut Vec<Effect>,
    ) {
        let Role::Leader(leader) = &mut self.role else { return };
        if replica.id.0 < 0 {
            return;
        }
        let end = log.end_offset();
        if !self.config.is_voter(replica) {
            let progress =
                leader.observers.entry(replica).or_insert_with(|| Progress::new(replica));
            progress.on_fetch(now.instant, offset, end);
            leader.observers.retain(|_, it| {
                it.last_fetch.is_some_and(|last| now.instant - last < OBSERVER_SESSION)
            });
            return;
        }
        if let Some(progress) = leader.voters.get_mut(&replica.id) {
            progress.seen = replica;
            progress.on_fetch(now.instant, offset, end);
        }
        self.record_voter_alive(now, replica);
        self.advance_leader(log, effects);
    }

    /// Records that a voter is alive. Once a majority is, the check-quorum timeout starts again.
    pub(super) fn record_voter_alive(&mut self, now: Now, replica: ReplicaKey) {
        if !self.config.is_voter(replica) {
            return;
        }
        let Role::Leader(leader) = &mut self.role else { return };
        leader.fetched_voters.insert(replica.id);
        // The leader counts as one of the majority.
        if leader.fetched_voters.len() + 1 >= self.config.majority() {
            leader.fetched_voters.clear();
            leader.check_quorum_deadline = now.instant + check_quorum_timeout(&self.config);
        }
        self.postpone_begin_epoch(now, replica.id);
    }

    /// Moves the high watermark after the leader's or a voter's log has grown, and completes parked Fetches.
    pub(super) fn advance_leader(&mut self, log: &dyn QuorumLog, effects: &mut Vec<Effect>) {
        let own = self.acknowledged(log);
        let rule = self.config.policies.commit_rule;
        let local = self.config.local.id;
        let Role::Leader(leader) = &mut self.role else { return };
        if let Some(progress) = leader.voters.get_mut(&local) {
            progress.end = Some(own);
        }
        if let Some(replicated) = leader.replicated()
            && leader.may_commit(replicated, rule)
            && leader.high_watermark.is_none_or(|known| replicated > known)
        {
            leader.high_watermark = Some(replicated);
            // Under every commit rule, the controller starts after its epoch's first record is committed
            // (KafkaRaftClient.ListenerContext.maybeFireLeaderChange).
            let announce = !leader.announced && replicated > leader.epoch_start;
            leader.announced |= announce;
            self.raise_high_watermark(replicated, effects);
            if announce {
                effects.push(Effect::BecameLeader { epoch: self.election.epoch });
            }
        }
        self.serve_ready(log, effects);
    }

    pub(super) fn raise_high_watermark(&mut self, offset: Offset, effects: &mut Vec<Effect>) {
        if self.high_watermark.is_none_or(|known| offset > known) {
            self.high_watermark = Some(offset);
            effects.push(Effect::HighWatermarkMoved(offset));
        }
    }

    /// Returns the progress of voters and observers for DescribeQuorum; empty unless this replica leads.
    pub fn progress(&self) -> (Vec<ReplicaProgress>, Vec<ReplicaProgress>) {
        let Role::Leader(leader) = &self.role else { return (Vec::new(), Vec::new()) };
        let voters = leader.voters.values().map(|it| self.describe(it));
        let observers = leader.observers.values().map(|it| self.describe(it));
        (voters.collect(), observers.collect())
    }

    fn describe(&self, progress: &Progress) -> ReplicaProgress {
        let local = self.config.local;
        ReplicaProgress {
            replica: if progress.key.id == local.id { local } else { progress.seen },
            end: progress.end,
            last_fetch: progress.last_fetch,
            last_caught_up: progress.last_caught_up,
        }
    }
}
