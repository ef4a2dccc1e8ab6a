//! Indexes a history in one pass, so that every checker finds what it needs by look-up.

use std::{cell::OnceCell, sync::Arc};

use retrial_history::{
    ClientEvent, CommitKind, Delivery, Event, EventId, EventKind, Fates, FaultKind, FinalEvent,
    GroupChange, History, Ledgers, LogChange, LoggedRecord, Loss, MachineEvent, NodeName,
    OffsetReach, Outcome, PartitionChange, Phase, ProgramEvent, RecordId, TrialEvent,
};
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::{FxBuildHasher, FxHashMap as HashMap, FxHashSet as HashSet};

use super::incarnations::{Incarnation, Incarnations};
use super::loads::Loads;
use super::{
    causes::Tenures, faults::FaultModel, mistakes::Checked, replicas::ReplicaModel,
    transactions::Transactions,
};

/// In nanoseconds. A trial stands still for at least so long before it goes on.
pub(crate) const A_MINUTE: u64 = 60_000_000_000;

/// A send that was acknowledged.
#[derive(Clone, Debug)]
pub(super) struct Acked<'a> {
    pub record: &'a RecordId,
    pub partition: &'a TopicPartition,
    /// -1 if the broker's answer has no offset.
    pub offset: Offset,
    pub event: EventId,
}

/// A partition's log as read back at the end.
#[derive(Clone, Copy, Debug)]
pub(super) struct FinalLog<'a> {
    pub start: Offset,
    pub end: Offset,
    /// In offset order.
    pub records: &'a [LoggedRecord],
    pub event: EventId,
    /// Number of offsets that hold the end of a transaction instead of a record.
    markers: i64,
}

impl<'a> FinalLog<'a> {
    pub(crate) fn at(&self, offset: Offset) -> Option<&'a LoggedRecord> {
        let index = self.records.binary_search_by_key(&offset, |record| record.offset).ok()?;
        Some(&self.records[index])
    }

    /// True if the log still holds every record that it ever got, as far as its ends show.
    pub(crate) fn is_whole(&self) -> bool {
        self.start == Offset(0) && self.records.len() as i64 + self.markers == self.end.0
    }

    /// Returns the workload's records from `from` up to `to`, without the latter.
    pub(crate) fn between(&self, from: Offset, to: Offset) -> &'a [LoggedRecord] {
        let first = self.records.partition_point(|record| record.offset < from);
        let last = self.records.partition_point(|record| record.offset < to);
        &self.records[first..last.max(first)]
    }
}

/// A commit that is in force.
#[derive(Clone, Copy, Debug)]
pub(super) struct Commit<'a> {
    pub event: EventId,
    /// The member that made it.
    pub member: &'a str,
    pub upto: Offset,
    /// True if `close()` made it.
    pub closing: bool,
}

/// The actions of one consumer's program, in order.
#[derive(Clone, Debug, Default)]
pub(super) struct Doings {
    pub polls: Vec<EventId>,
    /// Records the handler began.
    pub begun: Vec<EventId>,
    /// Records the handler failed on.
    pub failures: Vec<EventId>,
    /// The kind of its last commit.
    committing: Option<CommitKind>,
}

/// Returns the first of these ascending events after `from`.
pub(super) fn first_after(events: &[EventId], from: EventId) -> Option<EventId> {
    events.get(events.partition_point(|id| *id <= from)).copied()
}

/// The history and the tables that all checkers use.
pub struct Index<'a> {
    /// The history that the tables are about.
    pub history: &'a History,
    pub(super) ledgers: Ledgers,
    pub(super) acked: Vec<Acked<'a>>,
    pub(super) logs: SortedMap<&'a TopicPartition, FinalLog<'a>>,
    /// Partitions without a leader at the end, whose logs could not be read.
    leaderless: Vec<&'a TopicPartition>,
    /// The event by which each attempt at a record was sent.
    pub(super) sent: HashMap<&'a RecordId, EventId>,
    /// The event by which each attempt's outcome was known.
    ended: HashMap<&'a RecordId, EventId>,
    /// Batches sent again, by machine, in order.
    pub(super) retries: SortedMap<&'a NodeName, Vec<&'a Event>>,
    /// Stops of machines, by machine, in order.
    pub(super) stops: SortedMap<&'a NodeName, Vec<(EventId, Loss)>>,
    pub(super) tenures: Tenures<'a>,
    /// Positions set by the members of a group, by group and partition, in order.
    pub(super) positions: SortedMap<(&'a str, &'a TopicPartition), Vec<&'a Event>>,
    /// The leaders that read the state of a share group, by group and partition, in order.
    pub(super) share_loads: SortedMap<(&'a str, &'a TopicPartition), Vec<&'a Event>>,
    /// Commits of a group by partition, in order: as its coordinator accepted them, and as its members got the answer.
    pub(super) commits: SortedMap<(&'a str, &'a TopicPartition), Vec<Commit<'a>>>,
    loads: Loads<'a>,
    /// Events that a coordinator reported after another had loaded the group. Such commits are older than all that the
    /// other accepted, and in force if it accepted none.
    pub(super) overtaken: HashSet<EventId>,
    pub(super) fault_model: FaultModel,
    /// Faults on links, disks, clocks and handlers, and pauses of machines, in order.
    pub(super) faults: Vec<&'a Event>,
    /// Recoveries by partition, in order: the event and where the log then ended.
    pub(super) recoveries: SortedMap<&'a TopicPartition, Vec<(EventId, Offset)>>,
    /// Actions of consumers, by machine.
    pub(super) doings: HashMap<&'a str, Doings>,
    /// The first time that a record was given to a worker, by group.
    pub(super) handed_off: HashMap<(&'a str, &'a TopicPartition, Offset), EventId>,
    /// The last time that the handler failed on a record, by group.
    pub(super) failed: HashMap<(&'a str, &'a TopicPartition, Offset), EventId>,
    /// Compactions of logs, in order.
    pub(super) cleanings: Vec<&'a Event>,
    /// Damage to logs on their disks, in order.
    pub(super) damages: Vec<&'a Event>,
    group_of: SortedMap<&'a str, &'a str>,
    pub(super) incarnations: Incarnations<'a>,
    /// The last record of each key that counts, in partitions of compacted topics.
    last_of_key: HashMap<(&'a TopicPartition, &'a str), (EventId, Offset)>,
    /// The replicas and the quorum.
    pub(super) replicas: ReplicaModel<'a>,
    pub(super) transactions: Transactions<'a>,
    /// How transactions ended in the logs.
    pub(super) fates: Fates<'a>,
    /// The end of each partition, by the batches that were appended since it was created last.
    appended: HashMap<&'a TopicPartition, Offset>,
    /// Records whose acknowledgement came when their topic was deleted and made again, with an event before that.
    late: HashMap<&'a RecordId, EventId>,
    /// The event from which on the logs were read back. If a trial stands still, its programs are busy even then.
    pub(super) read_back: EventId,
    /// The bound or bug that ended the trial early.
    pub(super) cut_short: Option<&'a Event>,
    /// The last time that the trial stood still.
    pub(super) stood_still: Option<EventId>,
    /// The mistakes that show in single events, and those that only the end shows. Each are searched when first needed.
    pub(super) mistakes: OnceCell<Checked>,
    pub(super) remains: OnceCell<Checked>,
}

impl<'a> Index<'a> {
    /// Builds all tables.
    pub fn of(history: &'a History) -> Self {
        let members = history.setup.groups.iter();
        let group_of = members
            .flat_map(|(name, group)| group.members.iter().map(move |m| (&**m, &**name)))
            .collect();
        let programs = history.events.iter().filter_map(|event| event.kind.program());
        let sends = programs.filter(|event| matches!(event, ProgramEvent::Sent { .. })).count();
        let mut index = Index {
            history,
            ledgers: Ledgers::of(history),
            acked: Vec::new(),
            logs: SortedMap::new(),
            leaderless: Vec::new(),
            sent: HashMap::with_capacity_and_hasher(sends, FxBuildHasher),
            ended: HashMap::with_capacity_and_hasher(sends, FxBuildHasher),
            retries: SortedMap::new(),
            stops: SortedMap::new(),
            tenures: Tenures::default(),
            positions: SortedMap::new(),
            share_loads: SortedMap::new(),
            commits: SortedMap::new(),
            loads: Loads::default(),
            overtaken: HashSet::default(),
            fault_model: FaultModel::of(history),
            faults: Vec::new(),
            recoveries: SortedMap::new(),
            doings: HashMap::default(),
            handed_off: HashMap::default(),
            failed: HashMap::default(),
            cleanings: Vec::new(),
            damages: Vec::new(),
            group_of,
            incarnations: Incarnations::default(),
            last_of_key: HashMap::default(),
            replicas: ReplicaModel::of(history),
            transactions: Transactions::of(history),
            fates: Fates::of(history),
            appended: HashMap::default(),
            late: HashMap::default(),
            read_back: EventId(u32::MAX),
            cut_short: None,
            stood_still: None,
            mistakes: OnceCell::new(),
            remains: OnceCell::new(),
        };
        history.events.iter().for_each(|event| index.take(event));
        index
    }

    fn take(&mut self, event: &'a Event) {
        self.incarnations.take(event);
        self.loads.take(event);
        self.take_tenure(event);
        match &event.kind {
            EventKind::Program(ProgramEvent::Sent { record, .. }) => {
                self.sent.insert(record, event.id);
            }
            EventKind::Program(ProgramEvent::SendEnded { record, outcome, partition, offset }) => {
                self.ended.insert(record, event.id);
                if let (Outcome::Ok, Some(partition)) = (outcome, partition)
                    && !self.is_late(event, record, partition, *offset)
                {
                    let acked = Acked { record, partition, offset: *offset, event: event.id };
                    self.take_key(&acked);
                    self.acked.push(acked);
                }
            }
            EventKind::Partition { partition, change: PartitionChange::Created { .. } } => {
                self.appended.insert(partition, Offset(0));
            }
            EventKind::Log { partition, change } => self.take_log(event, partition, change),
            EventKind::Client(ClientEvent::BatchRetried { .. }) => {
                self.retries.entry(&event.node).or_default().push(event);
            }
            EventKind::Machine(MachineEvent::Stopped { loss }) => {
                self.stops.entry(&event.node).or_default().push((event.id, *loss));
            }
            EventKind::Client(ClientEvent::PositionSet { partition, .. }) => {
                if let Some(group) = self.group_of(&event.node) {
                    self.positions.entry((group, partition)).or_default().push(event);
                }
            }
            EventKind::Client(ClientEvent::CommitEnded {
                outcome: Outcome::Ok, offsets, ..
            }) => {
                if let Some(group) = self.group_of(&event.node) {
                    self.take_commit(event, group, &event.node, offsets);
                }
            }
            EventKind::Group { group, change: GroupChange::ShareLoaded { partition, .. } } => {
                self.share_loads.entry((group, partition)).or_default().push(event);
            }
            EventKind::Group { group, change: GroupChange::Loaded { .. } } => {
                if self.loads.is_overtaken(group, &event.node) {
                    self.overtaken.insert(event.id);
                }
            }
            EventKind::Group {
                group,
                change: GroupChange::OffsetsCommitted { client, offsets },
            } => {
                if self.loads.is_overtaken(group, &event.node) {
                    self.overtaken.insert(event.id);
                }
                self.take_commit(event, group, client, offsets);
            }
            EventKind::Machine(MachineEvent::Fault { .. } | MachineEvent::Paused) => {
                self.faults.push(event)
            }
            EventKind::Trial(TrialEvent::Phase { phase: Phase::Check }) => {
                self.read_back = event.id
            }
            EventKind::Final(FinalEvent::Log { partition, start, end, records }) => {
                let markers = self.fates.markers(partition);
                let log = FinalLog { start: *start, end: *end, records, event: event.id, markers };
                self.logs.insert(partition, log);
                self.take_keys(partition, records, event.id);
            }
            EventKind::Trial(TrialEvent::StoodStill { .. }) => self.stood_still = Some(event.id),
            EventKind::Final(FinalEvent::Leaderless { partition }) => {
                self.leaderless.push(partition)
            }
            EventKind::Trial(TrialEvent::NoProgress { .. })
            | EventKind::Machine(MachineEvent::Crashed { .. }) => {
                self.cut_short.get_or_insert(event);
            }
            _ => self.take_doing(event),
        }
    }

    fn take_log(&mut self, event: &'a Event, partition: &'a TopicPartition, change: &LogChange) {
        match change {
            LogChange::Appended { base_offset, records, .. } => {
                let end = self.appended.entry(partition).or_default();
                *end = (*end).max(*base_offset + i64::from(*records));
            }
            LogChange::Recovered { end, .. } => {
                self.recoveries.entry(partition).or_default().push((event.id, *end))
            }
            LogChange::Cleaned { .. } => self.cleanings.push(event),
            LogChange::Damaged { .. } => self.damages.push(event),
            _ => {}
        }
    }

    /// True if the acknowledged record was in a topic of the same name that is deleted.
    fn is_late(
        &mut self,
        event: &Event,
        record: &'a RecordId,
        partition: &TopicPartition,
        offset: Offset,
    ) -> bool {
        let incarnation = self.incarnations.at(partition, event.id);
        let created = incarnation.created();
        let is_late = self.incarnations.is_again(partition, incarnation)
            && self.sent.get(record).is_some_and(|sent| *sent < created)
            && self.appended.get(partition).is_some_and(|end| offset >= *end);
        if is_late {
            self.late.insert(record, EventId(created.0 - 1));
        }
        is_late
    }

    fn take_tenure(&mut self, event: &'a Event) {
        use GroupChange::{Generation, MemberJoined, MemberLeft, RebalanceStarted, Reconciling};
        let group = match event.kind.group() {
            Some((
                group,
                MemberJoined { .. }
                | MemberLeft { .. }
                | RebalanceStarted { .. }
                | Generation { .. }
                | Reconciling { .. },
            )) => {
                // A coordinator that another one has replaced may not know it yet.
                if self.loads.is_overtaken(group, &event.node) {
                    self.overtaken.insert(event.id);
                    return;
                }
                Some(&**group)
            }
            _ => self.group_of(&event.node),
        };
        if let Some(group) = group {
            self.tenures.take(event, group);
        }
    }

    fn take_key(&mut self, acked: &Acked<'a>) {
        // An aborted record replaces nothing.
        if self.is_compacted(acked.partition)
            && !self.transactions.may_be_aborted(acked.record)
            && let Some(key) = self.key_of(acked.record)
        {
            self.note_key(acked.partition, key, acked.offset, acked.event);
        }
    }

    /// Takes the keys of a log at the end. It may have records whose producers never learnt of them.
    fn take_keys(
        &mut self,
        partition: &'a TopicPartition,
        records: &'a [LoggedRecord],
        event: EventId,
    ) {
        if !self.is_compacted(partition) {
            return;
        }
        for record in records {
            if let Some(key) =
                record.key.as_deref().filter(|_| self.fates.counts(partition, record.offset))
            {
                self.note_key(partition, key, record.offset, event);
            }
        }
    }

    pub(super) fn is_compacted(&self, partition: &TopicPartition) -> bool {
        self.history.setup.topics.get(&partition.topic.0).is_some_and(|topic| topic.compacted)
    }

    fn note_key(
        &mut self,
        partition: &'a TopicPartition,
        key: &'a str,
        offset: Offset,
        event: EventId,
    ) {
        let last = self.last_of_key.entry((partition, key)).or_default();
        // A topic that was created again begins at 0.
        let is_other = !self.incarnations.at(partition, event).has(last.0);
        if is_other || last.1 <= offset {
            *last = (event, offset);
        }
    }

    pub(super) fn key_of(&self, record: &RecordId) -> Option<&'a str> {
        match &self.history.event(self.sent(record)?).kind {
            EventKind::Program(ProgramEvent::Sent { key, .. }) => key.as_deref(),
            _ => None,
        }
    }

    fn take_doing(&mut self, event: &'a Event) {
        if let Some(ClientEvent::CommitInvoked { kind, .. }) = event.kind.client() {
            self.doings.entry(&event.node).or_default().committing = Some(*kind);
        }
        match event.kind.program() {
            Some(ProgramEvent::Polled { .. }) => {
                self.doings.entry(&event.node).or_default().polls.push(event.id);
            }
            Some(ProgramEvent::Processing { .. }) => {
                self.doings.entry(&event.node).or_default().begun.push(event.id);
            }
            Some(ProgramEvent::ProcessingFailed { partition, offset, .. }) => {
                self.doings.entry(&event.node).or_default().failures.push(event.id);
                if let Some(group) = self.group_of(&event.node) {
                    self.failed.insert((group, partition, *offset), event.id);
                }
            }
            Some(ProgramEvent::HandedOff { partition, offset }) => {
                if let Some(group) = self.group_of(&event.node) {
                    self.handed_off.entry((group, partition, *offset)).or_insert(event.id);
                }
            }
            _ => {}
        }
    }

    fn take_commit(
        &mut self,
        event: &'a Event,
        group: &'a str,
        member: &'a str,
        offsets: &'a [OffsetReach],
    ) {
        let closing =
            self.doings.get(member).and_then(|it| it.committing) == Some(CommitKind::Close);
        for OffsetReach { partition, offset } in offsets {
            let commit = Commit { event: event.id, member, upto: *offset, closing };
            self.commits.entry((group, partition)).or_default().push(commit);
        }
    }

    /// Returns what the event says about the group, unless it is of a coordinator that another one has replaced.
    pub(super) fn decided<'e>(&self, event: &'e Event, group: &str) -> Option<&'e GroupChange> {
        let (of, change) = event.kind.group()?;
        (**of == *group && !self.overtaken.contains(&event.id)).then_some(change)
    }

    /// Returns the group, or reader, whose member runs on the machine.
    pub(super) fn group_of(&self, node: &str) -> Option<&'a str> {
        self.group_of.get(node).copied()
    }

    /// Returns the workload's records that polls returned to the group, each with its poll.
    pub(super) fn delivered_to(
        &self,
        group: &str,
    ) -> impl Iterator<Item = (&'a Event, &'a Delivery, &'a RecordId)> {
        let polls = self.history.events.iter().filter_map(|event| match event.kind.program() {
            Some(ProgramEvent::Polled { records }) => Some((event, records)),
            _ => None,
        });
        let of_group = polls.filter(move |(event, _)| self.group_of(&event.node) == Some(group));
        of_group.flat_map(|(event, records)| {
            records.iter().filter_map(move |it| Some((event, it, it.record.as_ref()?)))
        })
    }

    /// Returns the event by which the record was sent; `None` if the workload did not send it.
    pub(super) fn sent(&self, record: &RecordId) -> Option<EventId> {
        self.sent.get(record).copied()
    }

    /// Returns the event by which the client gave up the record.
    pub(super) fn given_up(&self, record: &RecordId) -> Option<EventId> {
        self.ended.get(record).copied().filter(|ended| {
            let program = self.history.event(*ended).kind.program();
            !matches!(program, Some(ProgramEvent::SendEnded { outcome: Outcome::Ok, .. }))
        })
    }

    pub(super) fn has_ended(&self, record: &RecordId) -> bool {
        self.ended.contains_key(record)
    }

    pub(super) fn ack_of(&self, record: &RecordId) -> Option<Acked<'a>> {
        let event = *self.ended.get(record)?;
        match self.history.event(event).kind.program()? {
            ProgramEvent::SendEnded { record, outcome: Outcome::Ok, partition, offset } => {
                Some(Acked { record, partition: partition.as_ref()?, offset: *offset, event })
            }
            _ => None,
        }
    }

    /// Returns since when a record was there that a client got by this event. The client may have held it back.
    pub(super) fn there_since(&self, record: &RecordId, event: EventId) -> EventId {
        let late = self.late.get(record).copied();
        late.unwrap_or_else(|| self.ack_of(record).map_or(event, |acked| acked.event.min(event)))
    }

    /// True if the group's consumers can get the record: all of them, or only those that count.
    pub(super) fn may_read(&self, group: &str, partition: &TopicPartition, offset: Offset) -> bool {
        let committed = self.history.setup.groups.get(group).is_some_and(|it| it.read_committed);
        !committed || self.fates.counts(partition, offset)
    }

    /// Returns the first batch that the record's producer sent to the partition again, between the record's send and
    /// its outcome.
    pub(super) fn retry_of(&self, id: &RecordId, partition: &TopicPartition) -> Option<&'a Event> {
        let sent = self.sent(id)?;
        let retries = self.retries.get(&id.producer)?;
        let later = &retries[retries.partition_point(|event| event.id <= sent)..];
        let ended = self.ended.get(id).copied().unwrap_or(EventId(u32::MAX));
        later.iter().copied().take_while(|event| event.id < ended).find(|event| {
            matches!(event.kind.client(), Some(ClientEvent::BatchRetried { partition: at, .. })
                if at == partition)
        })
    }

    /// Returns the first stop of the machine after the event.
    pub(super) fn stop_after(&self, node: &str, from: EventId) -> Option<EventId> {
        let stops = self.stops.get(&NodeName::from(node))?;
        stops.get(stops.partition_point(|(id, _)| *id <= from)).map(|(id, _)| *id)
    }

    pub(super) fn has_fault(&self, wanted: FaultKind) -> bool {
        self.faults.iter().any(|event| {
            matches!(event.kind.machine(), Some(MachineEvent::Fault { fault, .. }) if *fault == wanted)
        })
    }

    /// True if no member of the group is running at the end.
    pub(super) fn has_no_member(&self, group: &str) -> bool {
        let group = self.history.setup.groups.get(group);
        group.is_some_and(|group| !group.members.iter().any(|member| self.is_running(member)))
    }

    /// True if the machine's program is running at the end. A fault may strike the links of a program that has ended.
    pub(super) fn is_running(&self, node: &str) -> bool {
        let mut own = self.history.events.iter().rev().filter(|event| *event.node == *node);
        let last = own.find(|event| {
            !matches!(
                event.kind.machine(),
                Some(MachineEvent::Fault { .. } | MachineEvent::Healed { .. })
            )
        });
        last.is_some_and(|last| !last.kind.is_stop())
    }

    /// True if the client is one of the group's own, and not an operator or another program.
    pub(super) fn is_member(&self, group: &str, client: &str) -> bool {
        let group = self.history.setup.groups.get(group);
        group.is_some_and(|group| group.members.iter().any(|member| **member == *client))
    }

    /// True if the log still holds the record at the end.
    pub(super) fn is_in_log(&self, acked: &Acked<'_>) -> bool {
        let log = self.logs.get(acked.partition);
        let there = log.and_then(|log| log.at(acked.offset)).and_then(|it| it.id.as_ref());
        there == Some(acked.record)
    }

    /// True if the topic is compacted and a later record has the same key.
    pub(super) fn is_superseded(&self, acked: &Acked<'a>) -> bool {
        // Most trials have no compacted topic and need no look-up per record.
        if self.last_of_key.is_empty() {
            return false;
        }
        let last =
            self.key_of(acked.record).and_then(|key| self.last_of_key.get(&(acked.partition, key)));
        last.is_some_and(|(event, offset)| {
            *offset > acked.offset && self.incarnations.at(acked.partition, acked.event).has(*event)
        })
    }

    /// Returns the positions that members of the group set in this incarnation of the partition, in order.
    pub(super) fn positions_in<'i>(
        &'i self,
        group: &'i str,
        partition: &'i TopicPartition,
        incarnation: &'i Incarnation,
    ) -> impl Iterator<Item = &'a Event> + use<'i, 'a> {
        let all = self.positions.get(&(group, partition)).into_iter().flatten().copied();
        all.filter(|event| incarnation.has(event.id))
    }

    /// Returns the first position that a member of the group set in this incarnation of the partition.
    pub(super) fn first_position(
        &self,
        group: &str,
        partition: &TopicPartition,
        incarnation: &Incarnation,
    ) -> Option<Offset> {
        match &self.positions_in(group, partition, incarnation).next()?.kind {
            EventKind::Client(ClientEvent::PositionSet { offset, .. }) => Some(*offset),
            _ => None,
        }
    }

    /// Returns the commits that came into force in this incarnation of the partition, in order.
    pub(super) fn commits_in<'i>(
        &'i self,
        group: &'i str,
        partition: &'i TopicPartition,
        incarnation: &'i Incarnation,
    ) -> impl Iterator<Item = &'i Commit<'a>> + use<'i, 'a> {
        let all = self.commits.get(&(group, partition)).into_iter().flatten();
        all.filter(|commit| incarnation.has(commit.event))
    }

    pub(super) fn topics_of(&self, group: &str) -> &'a [Arc<str>] {
        self.history.setup.groups.get(group).map_or(&[], |group| &group.topics)
    }

    /// True if `of` names the partition or its topic. It builds no text, because it is called for every record.
    pub(super) fn is_of(partition: &TopicPartition, of: &str) -> bool {
        let Some(rest) = of.strip_prefix(partition.topic.as_str()) else { return false };
        rest.is_empty()
            || rest.strip_prefix('-').is_some_and(|it| it.parse() == Ok(partition.partition))
    }

    /// Says why the history does not show on which records a group, or a member, has worked; `None` if it does.
    pub(super) fn hidden_work(&self, of: &str) -> Option<String> {
        let name = self.group_of(of).unwrap_or(of);
        let group = self.history.setup.groups.get(name)?;
        if !group.shows_work {
            return Some(format!(
                "the program of {name} does not show its work. Say with `effect` how to see it"
            ));
        }
        group.program.then(|| crate::untraced::why(self.history, name, group))?
    }

    /// Returns a partition of this topic, producer or group that had no leader at the end.
    pub(super) fn leaderless(&self, of: &str) -> Option<&'a TopicPartition> {
        let setup = &self.history.setup;
        let topic = setup.producers.get(of).map(|producer| &producer.topic);
        let topics = topic.into_iter().chain(self.topics_of(of));
        let mut all = topics.map(|topic| &**topic).chain([of]);
        all.find_map(|of| {
            self.leaderless.iter().copied().find(|partition| Self::is_of(partition, of))
        })
    }

    pub(super) fn is_leaderless(&self, partition: &TopicPartition) -> bool {
        self.leaderless.contains(&partition)
    }

    /// Returns why guarantees that need the end of the trial cannot be judged.
    pub(super) fn no_end(&self) -> Option<Arc<str>> {
        match self.cut_short {
            Some(Event { kind: EventKind::Trial(TrialEvent::NoProgress { what }), .. }) => {
                Some(format!("the trial did not come to its end: {what}").into())
            }
            Some(_) => Some("the trial crashed".into()),
            None if self.logs.is_empty()
                && self.leaderless.is_empty()
                && !self.incarnations.are_all_deleted() =>
            {
                Some("the logs were not read back".into())
            }
            None => None,
        }
    }
}
