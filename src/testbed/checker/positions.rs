//! Checks that every position of a group is its last accepted commit, and that only members commit.
//!
//! Without this check, a lost or rewound commit shows only if no later commit replaces it before the trial ends.

use retrial_history::{
    ClientEvent, ClusterEvent, Event, EventId, EventKind, FinalEvent, GroupChange, MachineEvent,
    NodeName, OUT_OF_RANGE, OffsetReach, Outcome, PositionReason, ProgramEvent, TransactionResult,
};
use retrial_plan::Cause;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use super::verdict::{Verdict, Violation, at};
use super::{causes::why_commit_lost, index::Index};

/// Judges each start of reading and each accepted commit. Another guarantee judges groups that were reset because their
/// offset was out of range.
pub(super) fn follow_commits(index: &Index<'_>, group: &str) -> Verdict {
    let account = Account::of(index, group);
    let nothing = "the group took up no position and committed nothing";
    Verdict::of(index, account.examined, account.violations, nothing)
}

/// The commits that a group's coordinators accepted for one partition.
#[derive(Default)]
struct Commits {
    accepted: Vec<(EventId, Offset)>,
    /// Offsets that are being committed.
    open: SortedSet<Offset>,
    /// Offsets whose commit was not answered, or was reported by a replaced coordinator: each may be in force.
    unanswered: SortedSet<Offset>,
    /// Offsets of transactions that their programs committed. Each may be in force before the coordinator reports it, or
    /// another one has read it from the log.
    of_transactions: SortedSet<Offset>,
}

impl Commits {
    /// True if the offset may be in force, although no coordinator has reported that.
    fn may_have(&self, offset: Offset) -> bool {
        [&self.open, &self.unanswered, &self.of_transactions].iter().any(|it| it.contains(&offset))
    }
}

struct Account<'a> {
    index: &'a Index<'a>,
    group: &'a str,
    commits: SortedMap<&'a TopicPartition, Commits>,
    /// The event by which each consumer got its partitions. It asks for committed offsets then or later.
    joined: SortedMap<&'a NodeName, EventId>,
    /// Consumers with a position that was out of range.
    out_of_range: SortedSet<&'a NodeName>,
    /// Clients with offsets in a transaction. They were members when the coordinator accepted these, and may have left
    /// when the transaction ends.
    pending: SortedSet<&'a str>,
    /// The offsets in the open transaction of each member.
    sent: SortedMap<&'a str, Vec<&'a OffsetReach>>,
    /// The members whose open transaction will be aborted, whatever they ask for.
    doomed: SortedSet<&'a str>,
    /// Client ids of the members that each coordinator knows.
    members: SortedMap<&'a NodeName, SortedSet<&'a str>>,
    examined: u64,
    violations: Vec<Violation>,
}

impl<'a> Account<'a> {
    fn of(index: &'a Index<'a>, group: &'a str) -> Self {
        let mut account = Account {
            index,
            group,
            commits: SortedMap::new(),
            joined: SortedMap::new(),
            out_of_range: SortedSet::new(),
            pending: SortedSet::new(),
            sent: SortedMap::new(),
            doomed: SortedSet::new(),
            members: SortedMap::new(),
            examined: 0,
            violations: Vec::new(),
        };
        index.history.events.iter().for_each(|event| account.take(event));
        account
    }

    fn take(&mut self, event: &'a Event) {
        match &event.kind {
            EventKind::Group { group, change } if **group == *self.group => {
                self.take_of_group(event, change)
            }
            EventKind::Cluster(ClusterEvent::TopicDeleted { topic }) => {
                self.commits.retain(|partition, _| *partition.topic.0 != **topic);
            }
            _ if self.index.group_of(&event.node) == Some(self.group) => self.take_of_member(event),
            _ => {}
        }
    }

    fn take_of_group(&mut self, event: &'a Event, change: &'a GroupChange) {
        match change {
            GroupChange::Loaded { members, .. }
            | GroupChange::Generation { members, .. }
            | GroupChange::Reconciling { members, .. } => {
                self.members.insert(&event.node, members.iter().map(|member| &**member).collect());
            }
            // A coordinator may learn of a deletion when the topic is there again.
            GroupChange::OffsetsRemoved { partitions } => {
                let incarnations = &self.index.incarnations;
                self.commits.retain(|partition, _| {
                    let is_again =
                        incarnations.is_again(partition, incarnations.at(partition, event.id));
                    !(is_again && partitions.contains(partition))
                });
            }
            GroupChange::OffsetsPending { client, producer_id, .. } => {
                if self.index.transactions.are_offsets_aborted(*producer_id, event.id) {
                    self.doomed.insert(client);
                }
                self.check_member(event, client);
                self.pending.insert(client);
            }
            GroupChange::OffsetsCommitted { client, offsets } => {
                if !self.pending.remove(&**client) {
                    self.check_member(event, client);
                }
                for OffsetReach { partition, offset } in offsets {
                    let commits = self.commits.entry(partition).or_default();
                    // The coordinator deletes such an offset as soon as it learns of the deletion.
                    let is_doomed = self
                        .index
                        .incarnations
                        .at(partition, event.id)
                        .deleted_before(event.id)
                        .is_some();
                    if is_doomed || self.index.is_stale(event.id) {
                        commits.unanswered.insert(*offset);
                    } else {
                        commits.accepted.push((event.id, *offset));
                        commits.of_transactions.retain(|sent| sent > offset);
                    }
                }
            }
            _ => {}
        }
    }

    fn take_of_member(&mut self, event: &'a Event) {
        match &event.kind {
            EventKind::Client(ClientEvent::CommitInvoked { offsets, .. }) => {
                for OffsetReach { partition, offset } in offsets {
                    self.commits.entry(partition).or_default().open.insert(*offset);
                }
            }
            EventKind::Client(ClientEvent::CommitEnded { offsets, outcome, .. }) => {
                for OffsetReach { partition, offset } in offsets {
                    let commits = self.commits.entry(partition).or_default();
                    commits.open.remove(offset);
                    if matches!(outcome, Outcome::Unknown { .. }) {
                        commits.unanswered.insert(*offset);
                    }
                }
            }
            EventKind::Program(ProgramEvent::TransactionBegun) => {
                self.sent.insert(&*event.node, Vec::new());
                self.doomed.remove(&*event.node);
            }
            EventKind::Program(ProgramEvent::OffsetsSent { offsets, .. }) => {
                self.sent.entry(&*event.node).or_default().extend(offsets);
            }
            EventKind::Program(ProgramEvent::TransactionEnding {
                result: TransactionResult::Commit,
            }) if !self.doomed.contains(&*event.node) => {
                for OffsetReach { partition, offset } in
                    self.sent.get(&*event.node).into_iter().flatten()
                {
                    self.commits.entry(partition).or_default().of_transactions.insert(*offset);
                }
            }
            EventKind::Client(ClientEvent::Joined { .. })
            | EventKind::Machine(MachineEvent::Started { .. }) => {
                self.joined.insert(&event.node, event.id);
                self.out_of_range.remove(&event.node);
            }
            EventKind::Client(ClientEvent::Error { name, .. }) if &**name == OUT_OF_RANGE => {
                self.out_of_range.insert(&event.node);
            }
            EventKind::Client(ClientEvent::PositionSet { partition, offset, why }) => {
                self.check_position(event, partition, *offset, *why);
            }
            _ => {}
        }
    }

    fn check_member(&mut self, event: &'a Event, client: &str) {
        self.examined += 1;
        let Some(members) = self.members.get(&event.node) else { return };
        // A group without members accepts any client's commits, because tools and `assign()` need it.
        if members.is_empty() || members.contains(client) {
            return;
        }
        let group = self.group;
        let what = format!("{group} accepted a commit of {client}, which is not a member");
        let violation = Violation::new("foreign-commit", what, Cause::UnfencedCommit);
        self.violations.push(violation.because(event.id, format!("{} accepted it", event.node)));
    }

    fn check_position(
        &mut self,
        event: &'a Event,
        partition: &'a TopicPartition,
        offset: Offset,
        why: PositionReason,
    ) {
        let was_out_of_range = self.out_of_range.contains(&event.node);
        use PositionReason::{LogTruncated, Seek, Unhandled};
        if matches!(why, Seek | LogTruncated | Unhandled) || (why.is_reset() && was_out_of_range) {
            return;
        }
        self.examined += 1;
        let Some(commits) = self.commits.get(partition) else { return };
        let asked = self.joined.get(&event.node).copied().unwrap_or_default();
        let before = commits.accepted.partition_point(|(id, _)| *id <= asked);
        // The last commit before the consumer asked, or one between that and its answer.
        let current = &commits.accepted[before.saturating_sub(1)..];
        let Some((since, last)) = current.last().copied() else { return };
        let is_current = current.iter().any(|(_, upto)| *upto == offset);
        if why == PositionReason::Committed && (is_current || commits.may_have(offset)) {
            return;
        }
        // The group's first commit was accepted after the consumer had asked.
        if why.is_reset() && before == 0 {
            return;
        }
        let node = &event.node;
        let group = self.group;
        let what = format!(
            "{group} committed offset {last} of {partition}, but {node} started at {offset}"
        );
        let reason = why_commit_lost(self.index, group, partition, since, event.id);
        let violation = Violation::new("lost-commit", what, reason)
            .of([at(partition, last)])
            .because(since, format!("{group}'s commit of offset {last} was accepted"))
            .because(event.id, format!("{node} started {partition} at offset {offset} ({why})"));
        self.violations.push(violation);
    }
}

/// Returns violations for committed offsets that are not the last ones accepted. A commit that failed for its member
/// may still stand, because its coordinator may have appended it and been replaced before it could answer. So may the offsets of
/// the last transaction, although no coordinator has reported its end.
pub(super) fn commits_forgotten(index: &Index<'_>, of: &str) -> Vec<Violation> {
    let mut accepted: SortedMap<(&str, &TopicPartition), (Offset, EventId)> = SortedMap::new();
    let mut open: SortedSet<(&str, &TopicPartition, Offset)> = SortedSet::new();
    // The offset of the last transaction that is not aborted.
    let mut pending: SortedMap<(&str, &TopicPartition), Offset> = SortedMap::new();
    let mut violations = Vec::new();
    for event in &index.history.events {
        match event.kind.client() {
            Some(ClientEvent::CommitInvoked { offsets, .. }) => {
                let group = index.group_of(&event.node).unwrap_or_default();
                open.extend(offsets.iter().map(|it| (group, &it.partition, it.offset)));
            }
            Some(ClientEvent::CommitEnded { offsets, outcome: Outcome::Ok, .. }) => {
                let group = index.group_of(&event.node).unwrap_or_default();
                for OffsetReach { partition, offset } in offsets {
                    open.remove(&(group, partition, *offset));
                }
            }
            _ => {}
        }
        match event.kind.group() {
            Some((group, GroupChange::OffsetsCommitted { offsets, .. }))
                if index.is_stale(event.id) =>
            {
                open.extend(offsets.iter().map(|it| (&**group, &it.partition, it.offset)));
            }
            Some((group, GroupChange::OffsetsCommitted { offsets, .. })) => {
                for OffsetReach { partition, offset } in offsets {
                    accepted.insert((group, partition), (*offset, event.id));
                    pending.retain(|key, later| *key != (&**group, partition) || *later > *offset);
                }
            }
            Some((group, GroupChange::OffsetsPending { producer_id, offsets, .. }))
                if !index.transactions.are_offsets_aborted(*producer_id, event.id) =>
            {
                pending.extend(offsets.iter().map(|it| ((&**group, &it.partition), it.offset)));
            }
            _ => {}
        }
        if let Some(FinalEvent::Committed { group, partition, offset }) = event.kind.final_event() {
            let Some((last, since)) = accepted.get(&(&**group, partition)) else { continue };
            let is_open = offset.is_some_and(|it| {
                open.contains(&(&**group, partition, it))
                    || pending.get(&(&**group, partition)) == Some(&it)
            });
            if !Index::is_of(partition, of) || *offset == Some(*last) || is_open {
                continue;
            }
            let now = offset.map_or_else(|| "nothing".into(), |offset| offset.to_string());
            let what = format!("{group} committed offset {last} of {partition}, but {now} is left");
            let reason = why_commit_lost(index, group, partition, *since, event.id);
            let violation = Violation::new("lost-commit", what, reason)
                .of([at(partition, *last)])
                .because(*since, format!("{group}'s commit of offset {last} was accepted"))
                .because(event.id, format!("the coordinator answers {now}"));
            violations.push(violation);
        }
    }
    violations
}
