//! The invariants, checked against everything the replicas do.

use super::*;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Violation {
    TwoLeaders { epoch: LeaderEpoch, leaders: [BrokerId; 2] },
    EpochFell { node: BrokerId, from: LeaderEpoch, to: LeaderEpoch },
    TwoVotes { node: BrokerId, epoch: LeaderEpoch, votes: [ReplicaKey; 2] },
    CommittedChanged { node: BrokerId, offset: usize },
    LeaderLacksCommitted { node: BrokerId, epoch: LeaderEpoch },
    NotDurable { committed: usize, synced_by: usize },
    Halted { node: BrokerId, fault: Fault },
}

/// Whether durability is checked. A policy without syncs violates it immediately, but its test is about the
/// consequences.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Durability {
    Checked,
    Ignored,
}

#[derive(Debug)]
pub struct InvariantChecker {
    pub committed: Vec<Entry>,
    /// For each committed record, the epoch of the node that first reported it as committed.
    committed_in: Vec<LeaderEpoch>,
    /// How many leaders got their votes only after a later epoch had committed records.
    pub overtaken_leaders: usize,
    leaders: SortedMap<LeaderEpoch, BrokerId>,
    votes: SortedMap<(BrokerId, LeaderEpoch), ReplicaKey>,
    epochs: SortedMap<BrokerId, LeaderEpoch>,
    /// Offset up to which a node's log was compared with the committed records.
    verified: SortedMap<BrokerId, usize>,
    durability: Durability,
    pub violation: Option<Violation>,
}

impl InvariantChecker {
    pub fn new(durability: Durability) -> Self {
        InvariantChecker {
            committed: Vec::new(),
            committed_in: Vec::new(),
            overtaken_leaders: 0,
            leaders: SortedMap::new(),
            votes: SortedMap::new(),
            epochs: SortedMap::new(),
            verified: SortedMap::new(),
            durability,
            violation: None,
        }
    }

    fn violated(&mut self, violation: Violation) {
        self.violation.get_or_insert(violation);
    }

    pub fn leaders(&self) -> usize {
        self.leaders.len()
    }

    pub fn halted(&mut self, node: BrokerId, fault: Fault) {
        self.violated(Violation::Halted { node, fault });
    }

    /// Records a durable state.
    pub fn persisted(&mut self, node: BrokerId, state: ElectionState) {
        let before = self.epochs.insert(node, state.epoch).unwrap_or_default();
        if state.epoch < before {
            self.violated(Violation::EpochFell { node, from: before, to: state.epoch });
        }
        if let Some(voted) = state.voted {
            self.voted(node, state.epoch, voted);
        }
    }

    pub fn voted(&mut self, node: BrokerId, epoch: LeaderEpoch, voted: ReplicaKey) {
        let first = *self.votes.entry((node, epoch)).or_insert(voted);
        if first != voted {
            self.violated(Violation::TwoVotes { node, epoch, votes: [first, voted] });
        }
    }

    pub fn leads(&mut self, node: BrokerId, epoch: LeaderEpoch, log: &MemoryLog) {
        let known = self.leaders.get(&epoch).copied();
        if let Some(other) = known.filter(|other| *other != node) {
            self.violated(Violation::TwoLeaders { epoch, leaders: [other, node] });
        }
        if known.is_none() {
            self.leaders.insert(epoch, node);
            // Raft guarantees that a leader has all records committed in earlier epochs. Delayed votes may elect a
            // leader whose epoch is already over.
            let last = self.committed_in.iter().rposition(|it| *it <= epoch).map_or(0, |at| at + 1);
            self.overtaken_leaders += usize::from(last < self.committed.len());
            if log.entries.get(..last) != Some(&self.committed[..last]) {
                self.violated(Violation::LeaderLacksCommitted { node, epoch });
            }
        }
    }

    /// Records that a node reports everything before `to` as committed.
    pub fn committed(&mut self, node: BrokerId, to: Offset, log: &MemoryLog) {
        let to = index(to);
        let from = self.verified.insert(node, to).unwrap_or(0).min(to);
        for (offset, &entry) in (from..to).zip(&log.entries[from..to]) {
            match self.committed.get(offset) {
                None => {
                    self.committed.push(entry);
                    self.committed_in.push(self.epochs.get(&node).copied().unwrap_or_default());
                }
                Some(committed) if *committed == entry => {}
                Some(_) => return self.violated(Violation::CommittedChanged { node, offset }),
            }
        }
    }

    /// Records that a node removes everything from `to` on.
    pub fn truncated(&mut self, node: BrokerId, to: usize) {
        if let Some(verified) = self.verified.get_mut(&node) {
            *verified = to.min(*verified);
        }
    }

    pub fn crashed(&mut self, node: BrokerId) {
        self.verified.remove(&node);
    }

    /// Checks at each step that a majority has synced all committed records.
    pub fn check_durable<'a>(
        &mut self,
        majority: usize,
        voters: impl Iterator<Item = &'a MemoryLog>,
    ) {
        let end = self.committed.len();
        let Some(last) = self.committed.last().filter(|_| self.durability == Durability::Checked)
        else {
            return;
        };
        let has = |log: &&MemoryLog| log.synced >= end && log.entries[end - 1] == *last;
        let synced_by = voters.filter(has).count();
        if synced_by < majority {
            self.violated(Violation::NotDurable { committed: end, synced_by });
        }
    }
}
