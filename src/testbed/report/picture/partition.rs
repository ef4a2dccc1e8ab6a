//! The table of a partition after any event: a row for each replica, and for each group that reads it.

use retrial_history::{EventId, EventKind, GroupChange, NodeName, RecordId};
use retrial_model::{END, Model, PartitionTimeline, ReplicaLog, Timeline};
use retrial_plan::Guarantee;
use retrial_types::{Offset, SortedMap};

use super::super::records::{Reader, Records, Times, Transaction, named, passed};
use super::super::{Report, text};
use super::tables::{Row, RowHead, Scene, Table};
use super::{cells::Cell, columns::columns, stories};

pub(super) struct PartitionTable<'a> {
    pub table: Table,
    model: &'a Model<'a>,
    records: &'a Records<'a>,
    /// The keys of the records, if they are relevant.
    keys: Option<SortedMap<Offset, String>>,
    /// Offsets at which replicas differ, with the event that made them differ.
    differing: SortedMap<Offset, EventId>,
    /// The number of rows of acknowledged records: none without a loss, and else one for each use of an offset.
    acked_rows: usize,
    /// For the acknowledgement of each lost record, the event since which the leader's log has lacked it.
    lost_since: SortedMap<EventId, EventId>,
    work: Vec<Work<'a>>,
    /// The events that may change the other rows, in order.
    log_events: Vec<EventId>,
    /// The events at which a group changes its own row, in order, each with the index of that row in `work`.
    group_events: Vec<(EventId, usize)>,
}

/// How far the rows of a table have been computed.
#[derive(Default)]
pub(super) struct Cursor<'a> {
    /// The first of `group_events` that the rows do not show yet.
    next_of_groups: usize,
    /// The same for `log_events`.
    next_of_log: usize,
    /// The highest log end offset.
    end: Offset,
    /// What the rows of all groups depend on: the number of columns below that end, and the record in each column. It is `None`
    /// while the partition does not exist.
    log: Option<(usize, Vec<Option<&'a RecordId>>)>,
}

/// Returns the items from `next` on that are due, and moves `next` past them.
fn take_until<'i, T>(items: &'i [T], next: &mut usize, is_due: impl Fn(&T) -> bool) -> &'i [T] {
    let first = *next;
    *next += items[first..].iter().take_while(|item| is_due(item)).count();
    &items[first..*next]
}

/// A row that counts how often a group processed each record, or applied its effects.
struct Work<'a> {
    reader: &'a Reader<'a>,
    what: &'static str,
    times: &'a Times,
    /// Records that the group should have handled and never did, with the event after which it no longer could.
    missed: SortedMap<Offset, EventId>,
    /// The events at which the coordinator has deleted the group's committed offset.
    removals: Vec<EventId>,
}

impl Work<'_> {
    /// Returns the events at which the group does something that the row shows in these columns.
    fn events(
        &self,
        model: &Model<'_>,
        records: &Records<'_>,
        columns: &[Option<i64>],
    ) -> Vec<EventId> {
        let (name, partition) = (self.reader.group, &records.partition);
        let mut events = self.removals.clone();
        for offset in columns.iter().flatten().map(|offset| Offset(*offset)) {
            let times = [self.times, &self.reader.delivered].map(|times| times.get(&offset));
            events.extend(times.into_iter().flatten().flatten().chain(self.missed.get(&offset)));
            let logs = model.stored.logs(partition).iter();
            for copy in logs.flat_map(|log| log.between(offset, offset + 1)) {
                if let Some(entry) = model.consumption.entry(name, partition, offset, Some(copy.id))
                {
                    events.extend(
                        [&entry.delivered, &entry.processed, &entry.effects].into_iter().flatten(),
                    );
                }
            }
        }
        if let Some(group) = model.groups.get(name) {
            let commits = group.commits.get(partition).into_iter().flat_map(Timeline::changes);
            events.extend(commits.map(|(event, _)| event));
            events.extend(group.assignments.changes().iter().map(|(event, _)| event));
        }
        let machines = self.reader.setup.members.iter().filter_map(|it| model.machines.get(it));
        events.extend(machines.flat_map(Timeline::changes).map(|(event, _)| event));
        events
    }
}

/// Returns an offset of a replica's log after an event.
fn offset_at(
    log: Option<&ReplicaLog>,
    of: fn(&ReplicaLog) -> &Timeline<Offset>,
    event: EventId,
) -> Offset {
    log.and_then(|log| of(log).at(event)).copied().unwrap_or_default()
}

/// Returns the end of the leader's log after an event.
fn leader_end(state: &PartitionTimeline, event: EventId) -> Option<Offset> {
    Some(offset_at(state.logs.get(state.leader_at(event)?), |log| &log.end, event))
}

/// Returns the ends of the logs of the assigned replicas after an event.
fn ends(state: &PartitionTimeline, event: EventId) -> impl Iterator<Item = Offset> {
    let replicas = state.assigned.at(event).into_iter().flatten();
    replicas.filter_map(move |node| state.logs.get(node)?.end.at(event).copied())
}

impl<'a> PartitionTable<'a> {
    pub(super) fn new(
        report: &Report,
        model: &'a Model<'a>,
        records: &'a Records<'a>,
        scenes: &[Scene],
    ) -> Self {
        let partition = &records.partition;
        let last = model.last_event().map_or(END, |event| event.id);
        let work = work(report, model, records, last);
        // The log end offsets in the scenes are always shown.
        let scenes = scenes.iter().map(|scene| scene.event);
        let points = scenes.flat_map(|event| ends(model.partitions.at(partition, event), event));
        let points: Vec<i64> = points.map(|end| end.0).collect();
        let columns = columns(records.end, &points, |it| appearance(records, &work, Offset(it)));
        let mut rows: Vec<RowHead> =
            records.nodes.iter().map(|node| RowHead::new(node, "log")).collect();
        let keys = keys(report, model, records).inspect(|keys| {
            let texts = columns.iter().map(|column| keys.get(&Offset((*column)?)));
            let texts = texts.map(|text| text.cloned().unwrap_or_default()).collect();
            rows.push(RowHead { texts, ..RowHead::new("", "key") });
        });
        let uses = records.acked.values().map(Vec::len).max();
        let acked_rows = uses.filter(|_| !records.lost.is_empty()).unwrap_or(0);
        rows.extend(vec![RowHead::new("", "acknowledged"); acked_rows]);
        rows.extend(work.iter().map(|row| RowHead::new(row.reader.group, row.what)));
        let lost_since = records.acked.iter().flat_map(|(offset, all)| {
            all.iter().filter(|acked| acked.is_lost).map(|acked| {
                let state = model.partitions.at(partition, acked.event);
                (acked.event, loss(state, *offset, acked.event).unwrap_or(last))
            })
        });
        let group_events = work.iter().enumerate().flat_map(|(row, work)| {
            work.events(model, records, &columns).into_iter().map(move |event| (event, row))
        });
        let mut group_events: Vec<_> = group_events.collect();
        group_events.sort_unstable();
        let (differing, lost_since): (_, SortedMap<_, _>) =
            (differing(report, records), lost_since.collect());
        let of_log = model.history.events.iter().filter(|event| match event.kind {
            EventKind::Machine(_) | EventKind::Cluster(_) => true,
            EventKind::Program(_) | EventKind::Client(_) | EventKind::Group { .. } => false,
            _ => event.kind.partition() == Some(partition),
        });
        let acked = records.acked.values().flatten().map(|it| &it.event).filter(|_| acked_rows > 0);
        let marked = differing.values().chain(lost_since.values()).chain(acked).copied();
        let mut log_events: Vec<_> = of_log.map(|event| event.id).chain(marked).collect();
        log_events.sort_unstable();
        PartitionTable {
            log_events,
            group_events,
            table: Table { name: partition.to_string(), columns, rows },
            differing,
            acked_rows,
            lost_since,
            model,
            records,
            keys,
            work,
        }
    }

    /// Returns the rows that may have changed since the last call, each with its index. The table's note has the index 0.
    ///
    /// The events grow with the groups, so computing the row of each group after each event would take quadratic time.
    pub(super) fn rows(&self, event: EventId, cursor: &mut Cursor<'a>) -> Vec<(usize, Row)> {
        let mut rows = Vec::new();
        let mut groups = Vec::from_iter(
            take_until(&self.group_events, &mut cursor.next_of_groups, |it| it.0 <= event)
                .iter()
                .map(|it| it.1),
        );
        let has_changed =
            !take_until(&self.log_events, &mut cursor.next_of_log, |it| *it <= event).is_empty();
        let state = self.model.partitions.at(&self.records.partition, event);
        let leader = state.leader_at(event);
        if has_changed {
            let exists = state.deleted_before(EventId(event.0 + 1)).is_none();
            let Some(replicas) = state.assigned.at(event).filter(|_| exists) else {
                cursor.log = None;
                return (0..=self.table.rows.len()).map(|index| (index, Row::default())).collect();
            };
            rows.extend(self.rows_of_log(event, state, replicas).into_iter().enumerate());
            let end = ends(state, event).max().unwrap_or_default();
            let offsets = self.table.columns.iter().flatten();
            let records = offsets.map(|it| self.record(leader, Offset(*it), event)).collect();
            // The groups' rows show only which of the columns are below the end.
            let shown = self.table.columns.iter().flatten().filter(|it| Offset(**it) < end).count();
            let log = Some((shown, records));
            cursor.end = end;
            if cursor.log != log {
                cursor.log = log;
                groups = (0..self.work.len()).collect();
            }
        }
        if cursor.log.is_some() {
            groups.sort_unstable();
            groups.dedup();
            let first = self.table.rows.len() + 1 - self.work.len();
            let group = |row: usize| self.group(event, leader, cursor.end, &self.work[row]);
            rows.extend(groups.into_iter().map(|row| (first + row, group(row))));
        }
        rows
    }

    /// Returns the table's note, followed by the rows before those of the groups.
    fn rows_of_log(
        &self,
        event: EventId,
        state: &PartitionTimeline,
        replicas: &[NodeName],
    ) -> Vec<Row> {
        let note = match state.leaders.at(event).map(|it| (&it.leader, it.epoch)) {
            // With a single replica the leader is obvious.
            Some((Some(_), _)) if replicas.len() == 1 => String::new(),
            Some((Some(leader), epoch)) => format!("led by {leader}, epoch {epoch}"),
            _ => "no leader".to_owned(),
        };
        let mut rows = vec![Row { note, is_up: true, ..Row::default() }];
        rows.extend(self.records.nodes.iter().map(|node| match replicas.contains(node) {
            true => self.replica(event, state, node, replicas.len() == 1),
            false => Row::default(),
        }));
        if let Some(keys) = &self.keys {
            let end = leader_end(state, event).unwrap_or_default();
            rows.push(self.row(|offset| match offset < end && keys.contains_key(&offset) {
                true => (Cell::Key, None),
                false => (Cell::Empty, None),
            }));
        }
        for row in 0..self.acked_rows {
            rows.push(self.row(|offset| self.acknowledged(event, offset, row)));
        }
        rows
    }

    fn row<'r>(&self, cell: impl Fn(Offset) -> (Cell, Option<&'r RecordId>)) -> Row {
        self.table.row(|offset| cell(Offset(offset)))
    }

    fn acknowledged(&self, event: EventId, at: Offset, row: usize) -> (Cell, Option<&'a RecordId>) {
        let acked = self.records.acked.get(&at).and_then(|all| all.get(row));
        let Some(acked) = acked.filter(|acked| acked.event <= event) else {
            return (Cell::Empty, None);
        };
        let is_lost = self.lost_since.get(&acked.event).is_some_and(|since| *since <= event);
        (if is_lost { Cell::Lost } else { Cell::Acked }, Some(acked.record))
    }

    /// Returns the record that a replica has at an offset after an event, or else the last one that any replica had there.
    fn record(
        &self,
        node: Option<&NodeName>,
        offset: Offset,
        event: EventId,
    ) -> Option<&'a RecordId> {
        stories::held(self.model, node, (&self.records.partition, offset), event)
            .map(|copy| copy.id)
    }

    /// False if the final log has another record at the offset.
    fn is_final(&self, offset: Offset, record: Option<&RecordId>) -> bool {
        let last = self.records.at(offset).and_then(|logged| logged.id.as_ref());
        last.zip(record).is_none_or(|(last, record)| last == record)
    }

    fn replica(
        &self,
        event: EventId,
        state: &PartitionTimeline,
        node: &NodeName,
        is_alone: bool,
    ) -> Row {
        let log = state.logs.get(node);
        let start = offset_at(log, |log| &log.start, event);
        let end = offset_at(log, |log| &log.end, event);
        let cleaned = offset_at(log, |log| &log.cleaned, event);
        // A leader without followers reports no high watermark.
        let high_watermark =
            if is_alone { end } else { offset_at(log, |it| &it.high_watermark, event) };
        let cell = |offset, record| match self.records.transactions.get(&offset) {
            _ if offset >= end => Cell::Empty,
            _ if offset < start || offset < cleaned && self.records.is_compacted(offset) => {
                Cell::Deleted
            }
            _ if self.differing.get(&offset).is_some_and(|since| *since <= event) => {
                Cell::Differing
            }
            Some((Transaction::Marker(result), _)) => Cell::Marker(*result),
            Some((_, marker)) if *marker >= end => Cell::Open,
            Some((Transaction::Aborted, _)) => Cell::Aborted,
            _ if self.records.late.contains(&offset) && self.is_final(offset, record) => {
                if self.records.is_duplicate(offset) { Cell::Duplicate } else { Cell::Late }
            }
            _ if offset < high_watermark => Cell::Replicated,
            _ => Cell::Written,
        };
        let row = self.row(|offset| {
            let record = (offset < end).then(|| self.record(Some(node), offset, event)).flatten();
            (cell(offset, record), record)
        });
        let machine = self.model.machines.get(node).and_then(|states| states.at(event));
        let machine = machine.map_or("down", |state| text::state(*state));
        let role = if state.leader_at(event) == Some(node) {
            "leader"
        } else if state.isr.at(event).is_some_and(|isr| isr.contains(node)) {
            "in sync"
        } else {
            "out of sync"
        };
        let note = match (machine, is_alone) {
            ("up", true) => String::new(),
            ("up", false) => role.to_owned(),
            (machine, true) => machine.to_owned(),
            (machine, false) => format!("{role}, {machine}"),
        };
        Row { note, is_up: machine == "up", ..row }
    }

    /// Returns the row of a group. `end` is the highest log end offset among the replicas.
    fn group(
        &self,
        event: EventId,
        leader: Option<&NodeName>,
        end: Offset,
        work: &Work<'_>,
    ) -> Row {
        let Work { reader, times, missed, .. } = work;
        let is_first = work.what == "processed";
        let row = self.row(|offset| {
            let record = self.record(leader, offset, event);
            let is_final = self.is_final(offset, record);
            // `work` is about the record that the offset has in the end.
            let entry =
                self.model.consumption.entry(reader.group, &self.records.partition, offset, record);
            let (times, delivered) = match entry {
                _ if is_final => (times.get(&offset), reader.delivered.get(&offset)),
                Some(entry) => (
                    Some(if is_first { &entry.processed } else { &entry.effects }),
                    Some(&entry.delivered),
                ),
                None => (None, None),
            };
            let [times, delivered] = [times, delivered]
                .map(|events| events.into_iter().flatten().filter(|at| **at <= event).count());
            let cell = match times {
                1.. if self.records.is_aborted(offset) && !reader.setup.read_committed => {
                    Cell::Unwanted
                }
                1.. => Cell::Times(u8::try_from(times).unwrap_or(u8::MAX)),
                _ if is_final && missed.get(&offset).is_some_and(|since| *since <= event) => {
                    Cell::Missed
                }
                _ if offset >= end => Cell::Empty,
                _ if !self.records.is_for(reader, offset) => Cell::Other,
                _ if is_first && delivered > 0 => Cell::Delivered,
                _ => Cell::Empty,
            };
            (cell, record)
        });
        let partition = &self.records.partition;
        let group = self.model.groups.get(reader.group);
        let commits =
            group.and_then(|it| it.commits.get(partition)).map_or(&[][..], Timeline::changes);
        let commit = commits[..commits.partition_point(|(at, _)| *at <= event)].last();
        let commit =
            commit.filter(|(at, _)| !work.removals.iter().any(|it| (*at..=event).contains(it)));
        let committed = commit.map(|(_, commit)| commit.offset.0);
        let assignment = group.and_then(|group| group.assignments.at(event));
        let mut owners = assignment.into_iter().flat_map(|it| it.revoking.iter().chain(&it.owners));
        let sole = reader.setup.members.first().filter(|_| reader.setup.members.len() == 1);
        let owner = owners.find(|(it, _)| it == partition).map(|(_, owner)| owner).or(sole);
        let state = owner.and_then(|owner| self.model.machines.get(owner)?.at(event));
        let fault = state.map(|it| text::state(*it)).filter(|it| ["down", "paused"].contains(it));
        let owner = owner.and_then(|owner| match fault {
            Some(fault) => Some(format!("{owner} is {fault}")),
            // The name of a sole member adds nothing to the name of its group.
            None => sole.is_none().then(|| owner.to_string()),
        });
        let notes =
            owner.into_iter().chain(committed.map(|offset| format!("committed offset {offset}")));
        let notes: Vec<String> = notes.filter(|_| is_first && !reader.setup.reader).collect();
        Row { note: notes.join(", "), committed, is_up: fault.is_none(), ..row }
    }
}

/// Returns the rows of the groups that read the partition. `last` is the trial's last event.
fn work<'a>(
    report: &Report,
    model: &Model<'_>,
    records: &'a Records<'a>,
    last: EventId,
) -> Vec<Work<'a>> {
    let mut rows = Vec::new();
    for reader in &records.readers {
        // A reader may stop anywhere, so it misses only the records that a violation names.
        let named = named(report, &records.partition, |entry| entry.of == reader.group);
        let expected =
            if reader.is_certain && !reader.setup.reader { &reader.expected } else { &named };
        let removals = model.events_of_group(reader.group, ..).filter(|event| {
            matches!(&event.kind, EventKind::Group { change: GroupChange::OffsetsRemoved { partitions, .. }, .. } if partitions.contains(&records.partition))
        });
        let removals = Vec::from_iter(removals.map(|event| event.id));
        for (what, times) in
            [("processed", Some(&reader.processed)), ("effects", reader.effects.as_ref())]
        {
            let Some(times) = times else { continue };
            let missed =
                expected.iter().filter(|offset| times.get(offset).is_none_or(Vec::is_empty));
            let missed = missed.filter(|_| reader.setup.shows_work);
            let missed = missed
                .map(|it| (*it, passed(model, reader.group, &records.partition, *it).min(last)));
            rows.push(Work {
                reader,
                what,
                times,
                missed: missed.collect(),
                removals: removals.clone(),
            });
        }
    }
    rows
}

/// Returns what distinguishes an offset at the end of the trial. Transaction markers take the look of the preceding
/// record, because they are too frequent to count as changes.
fn appearance(
    records: &Records<'_>,
    work: &[Work<'_>],
    mut offset: Offset,
) -> impl PartialEq + use<> {
    while offset.0 > 0 && records.is_marker(offset) {
        offset = offset + -1;
    }
    let groups = work.iter();
    let groups = groups
        .map(|it| (it.times.get(&offset).map_or(0, Vec::len), it.missed.contains_key(&offset)));
    (records.lost.contains(&offset), records.is_aborted(offset), groups.collect::<Vec<_>>())
}

/// Returns the first event, from a record's acknowledgement on, after which the leader's log ends before the record.
fn loss(state: &PartitionTimeline, offset: Offset, acked: EventId) -> Option<EventId> {
    let elections = state.leaders.changes().iter().map(|(event, _)| *event);
    let ends = state.logs.values().flat_map(|log| log.end.changes());
    let cuts = ends.filter(|(_, end)| *end <= offset).map(|(event, _)| *event);
    let events = elections.chain(cuts).filter(|event| *event > acked).chain([acked]);
    events.filter(|event| leader_end(state, *event).is_some_and(|end| end <= offset)).min()
}

/// Returns the offsets at which two replicas hold different records, each with the event that made them differ.
fn differing(report: &Report, records: &Records<'_>) -> SortedMap<Offset, EventId> {
    let mut found = SortedMap::new();
    for (_, violation) in
        report.violations().filter(|(it, _)| it.guarantee == Guarantee::ReplicasAgree)
    {
        let mut events = violation.why.iter().map(|link| link.event);
        let since = events.rfind(|event| *report.trial.history.event(*event).node != *"trial");
        let here = violation.records.iter().filter(|it| it.partition == records.partition);
        found.extend(here.map(|record| (record.offset, since.unwrap_or_default())));
    }
    found
}

/// Returns the key of each record, if the topic is compacted or the order of a key is violated.
fn keys(
    report: &Report,
    model: &Model<'_>,
    records: &Records<'_>,
) -> Option<SortedMap<Offset, String>> {
    // A reordering within a partition shows in the numbers, although it also violates the order of each key.
    let is_of_keys = records.late.is_empty()
        && report.violations().any(|(entry, _)| entry.guarantee == Guarantee::KeyOrder);
    let stored = model.stored.logs(&records.partition).last()?.records.iter();
    let keys = stored.filter_map(|record| {
        let mark = if record.is_tombstone { "=∅" } else { "" };
        Some((record.offset, format!("{}{mark}", record.key?)))
    });
    (is_of_keys || model.is_compacted(&records.partition)).then(|| keys.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{records::partitions, tests::lesson_with_log};

    #[test]
    fn a_row_that_is_left_out_has_not_changed() {
        let report = Report::new(lesson_with_log());
        let model = Model::of(&report.trial.history);
        let records = partitions(&report, &model);
        let table = PartitionTable::new(&report, &model, &records[0], &[]);
        let (mut cursor, mut shown, mut left_out) = (Cursor::default(), SortedMap::new(), 0);
        for event in &report.trial.history.events {
            let changed = table.rows(event.id, &mut cursor);
            let all = table.rows(event.id, &mut Cursor::default());
            left_out += all.len() - changed.len();
            shown.extend(changed);
            assert_eq!(shown, SortedMap::from_iter(all), "{event:?}");
        }
        assert!(left_out > 0);
    }
}
