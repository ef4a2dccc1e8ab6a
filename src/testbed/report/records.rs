//! Collects from the model what happened to each record of a partition. Both `log_table` and `picture` display this.

use retrial_history::{
    ClientEvent, EventId, GroupSetup, LoggedRecord, NodeName, PositionReason, RecordId,
    TransactionOutcome, TransactionResult,
};
use retrial_model::{END, FinalLog, Model, SeenRecord, StoredRecord};
use retrial_plan::{EffectKind, Guarantee};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use super::selection::{Report, ReportedVerdict};

/// Events by the offset of their record, each list in order.
pub(super) type Times = SortedMap<Offset, Vec<EventId>>;

/// The records of a partition, and what groups did with them.
pub(super) struct Records<'a> {
    pub partition: TopicPartition,
    /// The highest log end offset that any replica reached.
    pub end: i64,
    /// Every broker that was ever a replica.
    pub nodes: Vec<NodeName>,
    /// The log at the end, if it was read back.
    pub log: Option<FinalLog<'a>>,
    /// For each transactional offset: the outcome of its transaction, and the offset of the marker (its own, for a
    /// marker).
    pub transactions: SortedMap<Offset, (Transaction, Offset)>,
    /// The acknowledgements at each offset, in order. After a loss an offset is used again.
    pub acked: SortedMap<Offset, Vec<Acknowledgement<'a>>>,
    /// The offsets of acknowledged records that are missing at the end.
    pub lost: SortedSet<Offset>,
    /// Records that are duplicates, or follow a later record of the same producer.
    pub late: SortedSet<Offset>,
    /// Records named by a violation, other than a premature commit, which by itself loses nothing.
    pub named: SortedSet<Offset>,
    pub readers: Vec<Reader<'a>>,
}

/// What a producer was told about one record.
#[derive(Clone, Copy)]
pub(super) struct Acknowledgement<'a> {
    pub event: EventId,
    pub record: &'a RecordId,
    pub is_lost: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Transaction {
    Committed,
    /// Aborted, or open at the end.
    Aborted,
    Marker(TransactionResult),
}

/// A group's work on the records of a partition.
pub(super) struct Reader<'a> {
    pub group: &'a str,
    pub setup: &'a GroupSetup,
    /// The first offset that the group was expected to read.
    pub began: Offset,
    /// The records that it was expected to process.
    pub expected: SortedSet<Offset>,
    /// False if it may have done more than the history shows, or if the trial stopped waiting for it.
    pub is_certain: bool,
    pub delivered: Times,
    pub processed: Times,
    /// When the effects of each record were applied, if their counts differ from those of processing.
    pub effects: Option<Times>,
}

/// Returns the partitions of user topics in the order of the scenario file, which usually follows the flow of data.
pub(super) fn partitions<'a>(report: &Report, model: &Model<'a>) -> Vec<Records<'a>> {
    let all = model.partitions.all().map(|(partition, _)| partition);
    let all: SortedSet<&TopicPartition> = all.chain(model.logs.keys().copied()).collect();
    let own = all.into_iter().filter(|partition| !partition.topic.as_str().starts_with("__"));
    let mut all = Vec::from_iter(own.map(|partition| Records::new(report, model, partition)));
    let topics = &report.trial.plan.topics;
    all.sort_by_key(|it| topics.get_index_of(it.partition.topic.as_str()).unwrap_or(usize::MAX));
    for (group, setup) in &model.history.setup.groups {
        let forwarded = forwarded(model, group);
        for records in all.iter_mut().filter(|it| setup.topics.contains(&it.partition.topic.0)) {
            let mut reader = Reader::new(model, (group, setup), records, &forwarded);
            reader.expected = named(report, &records.partition, |entry| entry.of == **group);
            let logged = records.logged().iter().map(|record| record.offset);
            let expected: Vec<Offset> = logged.filter(|it| records.is_for(&reader, *it)).collect();
            reader.expected.extend(expected);
            records.readers.push(reader);
        }
    }
    all
}

/// Returns the offsets in the partition that are named by violations of the verdicts for which `counts` is true.
pub(super) fn named(
    report: &Report,
    partition: &TopicPartition,
    counts: impl Fn(&ReportedVerdict) -> bool,
) -> SortedSet<Offset> {
    let violations = report.violations().filter(|(entry, _)| counts(entry));
    let records = violations.flat_map(|(_, violation)| &violation.records);
    records.filter(|record| record.partition == *partition).map(|record| record.offset).collect()
}

impl<'a> Records<'a> {
    fn new(report: &Report, model: &Model<'a>, partition: &TopicPartition) -> Self {
        let log = model.logs.get(partition).copied();
        let mut end = log.map_or(0, |log| log.end.0);
        let mut nodes: Vec<NodeName> = Vec::new();
        for (_, incarnation) in model.partitions.all().filter(|(it, _)| *it == partition) {
            let ends = incarnation.logs.values().flat_map(|log| log.end.changes());
            end = ends.fold(end, |end, (_, offset)| end.max(offset.0));
            for node in incarnation.assigned.changes().iter().flat_map(|(_, nodes)| nodes) {
                if !nodes.contains(node) {
                    nodes.push(node.clone());
                }
            }
        }
        let (mut acked, mut lost) = (SortedMap::<_, Vec<_>>::new(), SortedSet::new());
        for ack in
            model.acked.iter().filter(|it| it.partition == partition && it.offset >= Offset(0))
        {
            let is_lost = model.stored.of(ack).is_some_and(StoredRecord::is_lost);
            let own = Acknowledgement { event: ack.event, record: ack.record, is_lost };
            acked.entry(ack.offset).or_default().push(own);
            lost.extend(is_lost.then_some(ack.offset));
        }
        Records {
            partition: partition.clone(),
            end,
            nodes,
            log,
            transactions: transactions(model, partition),
            acked,
            lost,
            late: late(log.map_or(&[], |log| log.records)),
            named: named(report, partition, |it| {
                it.guarantee != Guarantee::NoCommitPassesUnprocessed
            }),
            readers: Vec::new(),
        }
    }

    /// Returns the acknowledged records that were lost at this offset.
    pub(crate) fn lost_at(&self, offset: Offset) -> impl Iterator<Item = &'a RecordId> {
        self.acked.get(&offset).into_iter().flatten().filter(|it| it.is_lost).map(|it| it.record)
    }

    /// Returns the records of the log at the end.
    pub(crate) fn logged(&self) -> &'a [LoggedRecord] {
        self.log.map_or(&[], |log| log.records)
    }

    /// Returns the record that the log holds at the offset in the end.
    pub(crate) fn at(&self, offset: Offset) -> Option<&'a LoggedRecord> {
        self.log?.at(offset)
    }

    pub(crate) fn transaction(&self, offset: Offset) -> Option<Transaction> {
        self.transactions.get(&offset).map(|(transaction, _)| *transaction)
    }

    pub(crate) fn is_aborted(&self, offset: Offset) -> bool {
        self.transaction(offset) == Some(Transaction::Aborted)
    }

    pub(crate) fn is_marker(&self, offset: Offset) -> bool {
        matches!(self.transaction(offset), Some(Transaction::Marker(_)))
    }

    /// True if the log at the end has the record at this offset at an earlier one too.
    pub(crate) fn is_duplicate(&self, offset: Offset) -> bool {
        let name =
            |record: &'a LoggedRecord| record.id.as_ref().map(|id| (&id.producer, id.number));
        let mut earlier = self.logged().iter().take_while(|record| record.offset < offset);
        self.at(offset).is_some_and(|own| earlier.any(|record| name(record) == name(own)))
    }

    /// True if compaction has left a gap here in the log at the end.
    pub(crate) fn is_compacted(&self, offset: Offset) -> bool {
        self.log
            .is_some_and(|log| (log.start..log.end).contains(&offset) && log.at(offset).is_none())
            && self.transaction(offset).is_none()
    }

    /// True if the group is expected to read the offset: not a marker, not hidden by `read_committed`, and not before
    /// its start.
    pub(crate) fn is_for(&self, reader: &Reader, offset: Offset) -> bool {
        let is_hidden = self.is_aborted(offset) && reader.setup.read_committed;
        offset >= reader.began && !is_hidden && !self.is_marker(offset)
    }
}

/// Returns the transaction outcome and the marker's offset for each transactional offset.
fn transactions(
    model: &Model<'_>,
    partition: &TopicPartition,
) -> SortedMap<Offset, (Transaction, Offset)> {
    let batches = model.transaction_outcomes.batches(partition);
    let mut found = SortedMap::new();
    for (index, (batch, outcome)) in batches.iter().enumerate() {
        let mut markers =
            batches[index..].iter().map(|(it, _)| it).filter(|it| it.marker.is_some());
        let marker = markers.find(|it| it.producer_id == batch.producer_id).map(|it| it.base);
        let kind = match (batch.marker, outcome) {
            (Some(result), _) => Transaction::Marker(result),
            (None, TransactionOutcome::Committed) => Transaction::Committed,
            (None, TransactionOutcome::Aborted | TransactionOutcome::Open) => Transaction::Aborted,
        };
        for offset in batch.base.0..=batch.last.0 {
            found.insert(Offset(offset), (kind, marker.unwrap_or(Offset(i64::MAX))));
        }
    }
    found
}

/// Returns the offsets of records that are duplicates, or follow a later record of the same producer.
fn late(records: &[LoggedRecord]) -> SortedSet<Offset> {
    let mut highest: SortedMap<&str, u64> = SortedMap::new();
    let mut late = SortedSet::new();
    for record in records {
        let Some(id) = &record.id else { continue };
        if highest.get(&*id.producer).is_some_and(|highest| *highest >= id.number) {
            late.insert(record.offset);
        } else {
            highest.insert(&id.producer, id.number);
        }
    }
    late
}

/// For each offset of a record that went through a retry topic: everything that the group did with it and its copies.
type Forwarded<'m> = SortedMap<(&'m TopicPartition, Offset), Vec<SeenRecord<'m>>>;

fn forwarded<'m>(model: &'m Model<'_>, group: &str) -> Forwarded<'m> {
    let mut places = SortedMap::new();
    for work in model.consumption.works(group).into_values() {
        let mut records = work.iter().filter_map(|seen| seen.entry.record.as_ref());
        if records.any(|record| model.consumption.original(group, record) != record) {
            places.extend(work.iter().map(|seen| ((seen.partition, seen.offset), work.clone())));
        }
    }
    places
}

impl<'a> Reader<'a> {
    fn new(
        model: &Model<'a>,
        (group, setup): (&'a str, &'a GroupSetup),
        records: &Records<'a>,
        forwarded: &Forwarded<'_>,
    ) -> Self {
        let partition = &records.partition;
        let [mut delivered, mut processed, mut effects] = [(); 3].map(|()| Times::new());
        let mut has_own_effects = false;
        let entries = model.consumption.group(group).and_then(|group| group.get(partition));
        for (offset, here) in entries.into_iter().flatten() {
            // After a truncation an offset may have held several records. Use the one in the final log, or else the
            // last one.
            let entry = match records.at(*offset) {
                Some(logged) => {
                    here.iter().find(|it| it.record.is_none() || it.record == logged.id)
                }
                None => here.last(),
            };
            let Some(entry) = entry else { continue };
            let work = match forwarded.get(&(partition, *offset)) {
                Some(work) => work.iter().map(|seen| seen.entry).collect(),
                None => vec![entry],
            };
            delivered.insert(*offset, entry.delivered.clone());
            processed.insert(*offset, sorted(work.iter().flat_map(|it| &it.processed)));
            let shown = sorted(work.iter().flat_map(|it| &it.effects));
            // An output that is judged by its total or final value belongs to no single record.
            let record = (partition, entry.record.as_ref());
            has_own_effects |=
                !shown.is_empty() || !model.missing_effects(group, record, &[]).is_empty();
            effects.insert(*offset, completions(model, group, setup, shown));
        }
        let differ = effects.values().map(Vec::len).ne(processed.values().map(Vec::len));
        Reader {
            group,
            setup,
            began: beginning(model, group, setup, partition),
            expected: SortedSet::new(),
            is_certain: model.hidden_work(group).is_none() && model.cut_off(group).is_none(),
            delivered,
            processed,
            effects: (setup.effect != EffectKind::None && has_own_effects && differ)
                .then_some(effects),
        }
    }
}

fn sorted<'e>(events: impl Iterator<Item = &'e EventId>) -> Vec<EventId> {
    let mut events: Vec<EventId> = events.copied().collect();
    events.sort_unstable();
    events
}

/// Returns one event for each time that these effects complete a record; a group may require several effects per
/// record.
fn completions(
    model: &Model<'_>,
    group: &str,
    setup: &GroupSetup,
    effects: Vec<EventId>,
) -> Vec<EventId> {
    if setup.effects.len() < 2 {
        return effects;
    }
    match model.repeated_effect(group, &effects) {
        Some(twice) => twice.to_vec(),
        None => effects
            .last()
            .copied()
            .filter(|_| model.completes(group, &effects))
            .into_iter()
            .collect(),
    }
}

/// Returns the positions that the members of a group set in a partition: the event, the offset and the reason.
fn positions<'m>(
    model: &'m Model<'_>,
    group: &'m str,
    partition: &'m TopicPartition,
) -> impl Iterator<Item = (EventId, Offset, PositionReason)> {
    let events = model.positions.get(&(group, partition)).into_iter().flatten();
    events.filter_map(|event| match event.kind.client()? {
        ClientEvent::PositionSet { offset, why, .. } => Some((event.id, *offset, *why)),
        _ => None,
    })
}

/// Returns the offset from which a group was expected to read. For a consumer group, a reset to the latest offset does
/// not excuse the earlier records; a reader chooses its own start.
fn beginning(model: &Model<'_>, group: &str, setup: &GroupSetup, of: &TopicPartition) -> Offset {
    let starts = positions(model, group, of).map(|(_, offset, why)| match why {
        _ if why.is_skipping_reset() && !setup.reader => Offset(0),
        _ => offset,
    });
    starts.min().unwrap_or_default()
}

/// Returns the event after which a group could no longer process a record, because a member started past it or it was
/// deleted. Returns [`END`] if there is none.
pub(super) fn passed(
    model: &Model<'_>,
    group: &str,
    of: &TopicPartition,
    record: Offset,
) -> EventId {
    let skip = positions(model, group, of).find(|(_, offset, _)| *offset > record);
    let expiry = model.partitions.last(of).expiry_of(record);
    skip.map_or(END, |(event, ..)| event).min(expiry.unwrap_or(END))
}
