//! Consumer groups over time: assignments and commits at the coordinator, memberships and positions at the consumers.

use std::sync::Arc;

use retrial_env::Instant;
use retrial_history::{
    ClientEvent, Event, EventId, EventKind, GroupChange, NodeName, Outcome, PartitionOffset,
    ProgramEvent, TransactionResult,
};
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::Timeline;

/// The members of a group and their partitions.
#[derive(Clone, PartialEq, Debug)]
pub struct Assignment {
    /// The generation, or the group epoch with KIP-848.
    pub generation: i32,
    /// The clients that are members.
    pub members: Vec<Arc<str>>,
    /// The client to which each partition is assigned.
    pub owners: Vec<(TopicPartition, Arc<str>)>,
    /// The partitions that members have yet to revoke (KIP-848).
    pub revoking: Vec<(TopicPartition, Arc<str>)>,
    /// False while members of KIP-848 are still reconciling.
    pub is_complete: bool,
}

/// An offset commit that a coordinator accepted.
#[derive(Clone, PartialEq, Debug)]
pub struct AcceptedCommit {
    /// The offset of the next record to read.
    pub offset: Offset,
    /// The client that sent it.
    pub client: Arc<str>,
}

/// One join of a client under a member id.
#[derive(Clone, PartialEq, Debug)]
pub struct Membership {
    /// The member id.
    pub id: Arc<str>,
    /// The client that has it.
    pub client: Arc<str>,
    /// The event at which a coordinator added the member.
    pub joined: EventId,
    /// The event at which one removed it. There is none if a coordinator loaded the group without the member.
    pub left: Option<EventId>,
}

/// A group as its coordinators see it. Of the events of a replaced coordinator, only commits and memberships are applied.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct GroupTimeline {
    /// The broker that loaded the group last, or decided on its members.
    pub coordinator: Timeline<NodeName>,
    /// The members that have joined, in order.
    pub memberships: Vec<Membership>,
    /// Each assignment that a coordinator made.
    pub assignments: Timeline<Assignment>,
    /// True from the start of a rebalance until the next complete assignment, or the next load.
    pub is_rebalancing: Timeline<bool>,
    /// The accepted commits of each partition, by its name: they outlive the deletion of a topic.
    pub commits: SortedMap<TopicPartition, Timeline<AcceptedCommit>>,
    /// The offsets that committed transactions put into effect, also by partition name.
    pub transaction_commits: SortedMap<TopicPartition, Timeline<Offset>>,
    /// Each generation that a coordinator completed or loaded, with its number of members.
    pub generations: Timeline<(i32, usize)>,
    /// For a share group: the first unfinished offset of each partition, as its leader reported it.
    pub share_starts: SortedMap<TopicPartition, Timeline<Offset>>,
}

impl GroupTimeline {
    pub(super) fn apply(&mut self, event: &Event, change: &GroupChange, is_stale: bool) {
        match change {
            GroupChange::OffsetsCommitted { client, offsets } => {
                for PartitionOffset { partition, offset } in offsets {
                    let commit = AcceptedCommit { offset: *offset, client: Arc::clone(client) };
                    self.commits.entry(partition.clone()).or_default().set(event.id, commit);
                }
            }
            GroupChange::TransactionEnded {
                result: TransactionResult::Commit, offsets, ..
            } => {
                for PartitionOffset { partition, offset } in offsets {
                    let commits = self.transaction_commits.entry(partition.clone()).or_default();
                    commits.set(event.id, *offset);
                }
            }
            GroupChange::ShareLoaded { partition, start, .. }
            | GroupChange::ShareAdvanced { partition, start } => {
                self.share_starts.entry(partition.clone()).or_default().set(event.id, *start);
            }
            GroupChange::MemberJoined { member, client } => {
                let (id, client) = (Arc::clone(member), Arc::clone(client));
                self.memberships.push(Membership { id, client, joined: event.id, left: None });
                if !is_stale {
                    self.coordinator.set(event.id, event.node.clone());
                }
            }
            GroupChange::MemberLeft { member, .. } => {
                for membership in self.memberships.iter_mut().filter(|it| it.id == *member) {
                    membership.left.get_or_insert(event.id);
                }
            }
            _ if is_stale => {}
            GroupChange::RebalanceStarted { .. } => self.is_rebalancing.set(event.id, true),
            GroupChange::Loaded { generation, members, .. } => {
                self.generations.set(event.id, (*generation, members.len()));
                self.coordinator.set(event.id, event.node.clone());
                self.is_rebalancing.set(event.id, false);
            }
            GroupChange::Generation { generation, members, owners } => {
                self.generations.set(event.id, (*generation, members.len()));
                self.coordinator.set(event.id, event.node.clone());
                self.assign(event, *generation, members, owners, None);
            }
            GroupChange::Reconciling { epoch, members, owners, revoking, .. } => {
                self.assign(event, *epoch, members, owners, Some(revoking));
            }
            _ => {}
        }
    }

    /// Returns the latest offset that was committed for the partition, with or without a transaction, and its event.
    pub fn last_committed(&self, partition: &TopicPartition) -> Option<(EventId, Offset)> {
        let plain = self.commits.get(partition).and_then(|it| it.changes().last());
        let transactional =
            self.transaction_commits.get(partition).and_then(|it| it.changes().last());
        plain.map(|(event, commit)| (*event, commit.offset)).max(transactional.copied())
    }

    /// Returns the latest state by Kafka's name; `None` if no coordinator has reported one.
    pub fn state(&self) -> Option<&'static str> {
        let (since, is_rebalancing) = self.is_rebalancing.changes().last()?;
        let reconciles = self.assignments.changes().last().is_some_and(|(event, _)| event == since);
        Some(match (is_rebalancing, self.generations.now()) {
            (true, _) if reconciles => "Reconciling",
            (true, _) => "PreparingRebalance",
            (false, None | Some((_, 0))) => "Empty",
            (false, Some(_)) => "Stable",
        })
    }

    fn assign(
        &mut self,
        event: &Event,
        generation: i32,
        members: &[Arc<str>],
        owners: &[(TopicPartition, Arc<str>)],
        revoking: Option<&[(TopicPartition, Arc<str>)]>,
    ) {
        self.is_rebalancing.set(event.id, revoking.is_some());
        let assignment = Assignment {
            generation,
            members: members.to_vec(),
            owners: owners.to_vec(),
            revoking: revoking.unwrap_or_default().to_vec(),
            is_complete: revoking.is_none(),
        };
        self.assignments.set(event.id, assignment);
    }
}

/// A consumer, as it sees itself. One that its coordinator has removed keeps its positions until it notices.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ConsumerTimeline {
    /// The generation that its process has joined; `None` while it is not a member.
    pub generation: Timeline<Option<i32>>,
    /// Its position in each partition; `None` while it does not consume the partition.
    pub positions: SortedMap<TopicPartition, Timeline<Option<Offset>>>,
    /// Its last poll with records of each partition, and the offset after them.
    pub(super) received: SortedMap<TopicPartition, (EventId, Offset)>,
    /// True if the last poll of its process returned records.
    is_busy: bool,
    /// The number of records that its process has given to workers, and that they have not finished.
    handed_off: u64,
    /// When it last invoked a commit.
    commit_invoked: Option<Instant>,
    /// When it invoked the last commit that has succeeded.
    pub(super) commit_confirmed: Option<Instant>,
}

impl ConsumerTimeline {
    /// Returns the latest position of each partition that it reads.
    pub fn reading(&self) -> impl Iterator<Item = (&TopicPartition, Offset)> {
        self.positions.iter().filter_map(|(partition, it)| Some((partition, (*it.now()?)?)))
    }

    /// True if a simulated application may still be processing records. The fetches of a real program do not show that.
    pub fn has_records_in_hand(&self) -> bool {
        self.is_busy || self.handed_off > 0
    }

    /// True if its last position in the partition comes from a poll, and not from a seek or an assignment.
    pub fn has_polled_since_seek(&self, partition: &TopicPartition) -> bool {
        let changes = self.positions.get(partition).map_or(&[][..], Timeline::changes);
        let last = changes.iter().rfind(|(_, position)| position.is_some());
        last.zip(self.received.get(partition)).is_some_and(|((set, _), (poll, _))| set == poll)
    }

    /// True for the events that show that a client is a consumer.
    pub(super) fn is_begun_by(kind: &EventKind) -> bool {
        use ClientEvent::{Joined, LeftGroup, Lost, PositionSet, Revoked, WentSilent};
        matches!(
            kind,
            EventKind::Program(ProgramEvent::Polled { .. })
                | EventKind::Client(Joined { .. } | LeftGroup { .. } | WentSilent { .. })
                | EventKind::Client(PositionSet { .. } | Revoked { .. } | Lost { .. })
        )
    }

    pub(super) fn apply(&mut self, event: &Event) {
        match &event.kind {
            EventKind::Client(ClientEvent::Joined { generation, .. }) => {
                self.generation.set(event.id, Some(*generation));
            }
            EventKind::Client(ClientEvent::LeftGroup { .. } | ClientEvent::WentSilent { .. }) => {
                self.generation.set(event.id, None);
            }
            EventKind::Client(ClientEvent::PositionSet { partition, offset, .. }) => {
                self.positions.entry(partition.clone()).or_default().set(event.id, Some(*offset));
            }
            EventKind::Client(
                ClientEvent::Revoked { partitions } | ClientEvent::Lost { partitions },
            ) => {
                let own = self.positions.iter_mut().filter(|(it, _)| partitions.contains(it));
                own.for_each(|(_, position)| position.set(event.id, None));
            }
            EventKind::Program(ProgramEvent::Polled { records }) => {
                self.is_busy = !records.is_empty();
                for run in records.chunk_by(|one, next| one.partition == next.partition) {
                    let last = &run[run.len() - 1];
                    let position = self.positions.entry(last.partition.clone()).or_default();
                    position.set(event.id, Some(last.offset + 1));
                    self.received.insert(last.partition.clone(), (event.id, last.offset + 1));
                }
            }
            EventKind::Client(ClientEvent::CommitInvoked { .. }) => {
                self.commit_invoked = Some(Instant::from_nanos(event.at));
            }
            EventKind::Client(ClientEvent::CommitEnded { outcome: Outcome::Ok, .. }) => {
                self.commit_confirmed = self.commit_invoked;
            }
            EventKind::Program(ProgramEvent::HandedOff { .. }) => self.handed_off += 1,
            EventKind::Program(
                ProgramEvent::Processed { .. } | ProgramEvent::ProcessingFailed { .. },
            ) => self.handed_off = self.handed_off.saturating_sub(1),
            kind if kind.is_stop() => {
                (self.is_busy, self.handed_off) = (false, 0);
                self.generation.set(event.id, None);
                self.positions.values_mut().for_each(|position| position.set(event.id, None));
            }
            _ => {}
        }
    }
}
