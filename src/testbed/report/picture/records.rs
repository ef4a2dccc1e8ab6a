//! Finds out what became of each record of a partition, from the whole history.

use std::sync::Arc;

use retrial_checker::Trial;
use retrial_history::{
    ClientEvent, EventId, EventKind, Fate, Fates, FinalEvent, GroupSetup, LogChange, LoggedRecord,
    NodeName, Outcome, PartitionChange, ProgramEvent, TransactionResult,
};
use retrial_model::{Entry, Model};
use retrial_plan::{EffectKind, Guarantee};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use super::super::ledger::{beginnings, late};
use super::scenes::Claim;

/// The records of a partition, and what groups did with them.
pub(super) struct Records {
    pub partition: TopicPartition,
    /// The highest end that a copy of the log had.
    pub end: i64,
    /// Every broker that had a copy.
    pub nodes: Vec<NodeName>,
    /// How the transaction of an offset ended, and where its marker is. A marker is at its own place.
    pub transactions: SortedMap<Offset, (Transaction, Offset)>,
    /// Records that compaction removed.
    pub compacted: SortedSet<Offset>,
    /// Acknowledged records that are not there at the end.
    pub lost: SortedSet<Offset>,
    /// The first acknowledgement at each offset, if any record is lost.
    pub acked: SortedMap<Offset, EventId>,
    /// Records that are not the same in all copies, with the event that made them differ.
    pub differing: SortedMap<Offset, EventId>,
    /// The names of the records, if their order is in question.
    pub names: Option<Names>,
    pub readers: Vec<Reader>,
}

/// Numbers or keys of records, by offset.
pub(super) struct Names {
    /// `record`, `key`
    pub what: &'static str,
    pub texts: SortedMap<Offset, String>,
    /// Records that are there twice, or after a later one of their producer.
    pub late: SortedSet<Offset>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Transaction {
    Committed,
    /// Aborted, or open at the end.
    Aborted,
    Marker(TransactionResult),
}

/// A group's work on the records: how often it processed them, or their effects.
pub(super) struct Reader {
    pub group: Arc<str>,
    /// `processed`, or `effects` if they differ from the processing.
    pub what: &'static str,
    pub read_committed: bool,
    /// The first offset that the group had to read.
    pub began: Offset,
    pub delivered: SortedMap<Offset, EventId>,
    pub times: SortedMap<Offset, Vec<EventId>>,
    /// Records that the group had to process and never did, with the event after which it could not any more.
    pub missed: SortedMap<Offset, EventId>,
}

/// Completes the records of at most so many partitions. Of more partitions, those that a broken guarantee names come
/// first.
pub(super) fn records(
    trial: &Trial,
    claims: &[Claim],
    mut all: Vec<Records>,
    most: usize,
) -> Vec<Records> {
    let history = &trial.history;
    let fates = Fates::of(history);
    let ledgers = Model::of(history).ledgers;
    let lost = retrial_guarantees::lost_records(&Model::of(history));
    let began = beginnings(history);
    if all.len() > most {
        let named = claims.iter().flat_map(|claim| &claim.violation.records);
        let named: SortedSet<&TopicPartition> = named.map(|record| &record.partition).collect();
        all.sort_by_key(|records| !named.contains(&records.partition));
        all.truncate(most);
    }
    let last = history.events.last().map_or(EventId(0), |event| event.id);
    for records in &mut all {
        let partition = records.partition.clone();
        records.transactions = transactions(&fates, &partition);
        records.differing = differing(trial, claims, &partition);
        let logged = logged(trial, &partition);
        if let Some(logged) = &logged {
            records.compacted = offsets(trial, &partition)
                .filter(|offset| !logged.contains_key(offset))
                .filter(|offset| !records.transactions.contains_key(offset))
                .collect();
            records.names = names(logged, claims);
        }
        if let Some(lost) = lost.get(&partition) {
            records.acked = acknowledged(trial, &partition);
            records.lost.clone_from(lost);
        }
        for (name, group) in &history.setup.groups {
            if !group.topics.iter().any(|topic| **topic == *partition.topic.as_str()) {
                continue;
            }
            let all = ledgers.group(name).and_then(|group| group.get(&partition));
            let mut entries: SortedMap<Offset, Entry> = SortedMap::new();
            for (offset, here) in all.into_iter().flatten() {
                let id = logged.as_ref().and_then(|logged| logged.get(offset)?.id.as_ref());
                let same = here.iter().find(|entry| entry.record.as_ref() == id && id.is_some());
                entries.extend(same.or(here.last()).map(|entry| (*offset, entry.clone())));
            }
            let began = began.get(&(&**name, &partition)).copied().unwrap_or_default();
            let mut reader = reader(name, group, &entries, began);
            let of_group = claims.iter().filter(|claim| claim.of == **name);
            let named = of_group.flat_map(|claim| &claim.violation.records);
            let named = named.filter(|record| record.partition == partition);
            let named: SortedSet<Offset> = named.map(|record| record.offset).collect();
            for offset in (0..records.end).map(Offset) {
                let is_processed = reader.times.get(&offset).is_some_and(|times| !times.is_empty());
                let is_for_it = !records.is_other(&reader, offset) && offset >= began;
                let is_there = logged.as_ref().is_some_and(|logged| logged.contains_key(&offset));
                if !is_processed
                    && (named.contains(&offset) || is_there && is_for_it && !group.reader)
                {
                    reader.missed.insert(offset, last);
                }
            }
            passed(trial, group, &partition, &mut reader.missed);
            let effects = effects(&reader, group, &entries);
            records.readers.push(reader);
            records.readers.extend(effects);
        }
    }
    all
}

impl Records {
    pub(crate) fn is_aborted(&self, offset: Offset) -> bool {
        matches!(self.transactions.get(&offset), Some((Transaction::Aborted, _)))
    }

    /// True if the offset is not for the group: a marker, or a record of an aborted transaction.
    pub(crate) fn is_other(&self, reader: &Reader, offset: Offset) -> bool {
        match self.transactions.get(&offset) {
            Some((Transaction::Marker(_), _)) => true,
            Some((Transaction::Aborted, _)) => reader.read_committed,
            _ => false,
        }
    }
}

/// Returns each partition with its end and its brokers, without those of Kafka's own topics.
pub(super) fn logs(trial: &Trial) -> Vec<Records> {
    use LogChange::{Appended, Replicated};
    use PartitionChange::{Created, ReplicasChanged};
    let mut found: SortedMap<TopicPartition, (i64, Vec<NodeName>)> = SortedMap::new();
    for event in &trial.history.events {
        match &event.kind {
            EventKind::Partition {
                partition,
                change: Created { replicas, .. } | ReplicasChanged { replicas },
            } => {
                let (_, nodes) = found.entry(partition.clone()).or_default();
                let new = replicas.iter().filter(|node| !nodes.contains(node));
                nodes.extend(new.cloned().collect::<Vec<_>>());
            }
            EventKind::Log { partition, change: Appended { .. } | Replicated { .. } } => {
                let (end, _) = found.entry(partition.clone()).or_default();
                *end = event.kind.log_end().map_or(*end, |(_, new)| new.0.max(*end));
            }
            _ => {}
        }
    }
    found.retain(|partition, _| !partition.topic.as_str().starts_with("__"));
    let mut shown: Vec<_> = found.into_iter().collect();
    // Topics are in the order of the file, which is that of the records' way.
    shown.sort_by_key(|(partition, _)| {
        trial.plan.topics.get_index_of(partition.topic.as_str()).unwrap_or(usize::MAX)
    });
    let all = shown.into_iter().map(|(partition, (end, nodes))| Records {
        partition,
        end,
        nodes,
        transactions: SortedMap::new(),
        compacted: SortedSet::new(),
        lost: SortedSet::new(),
        acked: SortedMap::new(),
        differing: SortedMap::new(),
        names: None,
        readers: Vec::new(),
    });
    all.collect()
}

/// Returns the records that two replicas have in different forms.
fn differing(trial: &Trial, claims: &[Claim], of: &TopicPartition) -> SortedMap<Offset, EventId> {
    let mut found = SortedMap::new();
    for Claim { guarantee, violation, .. } in claims {
        if *guarantee != Guarantee::ReplicasAgree {
            continue;
        }
        let mut events = violation.why.iter().map(|link| link.event);
        let since = events.rfind(|event| *trial.history.event(*event).node != *"trial");
        let since = since.unwrap_or_default();
        let records = violation.records.iter().filter(|record| record.partition == *of);
        found.extend(records.map(|record| (record.offset, since)));
    }
    found
}

/// Returns the fate of each offset that belongs to a transaction.
fn transactions(
    fates: &Fates<'_>,
    partition: &TopicPartition,
) -> SortedMap<Offset, (Transaction, Offset)> {
    let batches = fates.batches(partition);
    let mut found = SortedMap::new();
    for (index, (batch, fate)) in batches.iter().enumerate() {
        let mut markers =
            batches[index..].iter().map(|(it, _)| it).filter(|it| it.marker.is_some());
        let marker = markers.find(|it| it.producer_id == batch.producer_id).map(|it| it.base);
        let kind = match (batch.marker, fate) {
            (Some(result), _) => Transaction::Marker(result),
            (None, Fate::Committed) => Transaction::Committed,
            (None, Fate::Aborted | Fate::Open) => Transaction::Aborted,
        };
        for offset in batch.base.0..=batch.last.0 {
            found.insert(Offset(offset), (kind, marker.unwrap_or(Offset(i64::MAX))));
        }
    }
    found
}

/// Returns the records of the log at the end, if it was read back.
fn logged<'a>(
    trial: &'a Trial,
    of: &TopicPartition,
) -> Option<SortedMap<Offset, &'a LoggedRecord>> {
    trial.history.events.iter().rev().find_map(|event| match event.kind.final_event() {
        Some(FinalEvent::Log { partition, records, .. }) if partition == of => {
            Some(records.iter().map(|record| (record.offset, record)).collect())
        }
        _ => None,
    })
}

/// Returns the names of records if their order is broken, or is what the scenario is about.
fn names(logged: &SortedMap<Offset, &LoggedRecord>, claims: &[Claim]) -> Option<Names> {
    let all: Vec<LoggedRecord> = logged.values().map(|record| (*record).clone()).collect();
    let late = late(&all);
    let is_of_keys = claims.iter().any(|claim| claim.guarantee == Guarantee::KeyOrder);
    use Guarantee::{NoDuplicateAppend, PartitionOrder, TopicOrder};
    let is_of_order = claims
        .iter()
        .any(|it| matches!(it.guarantee, PartitionOrder | TopicOrder | NoDuplicateAppend));
    if late.is_empty() && !is_of_keys && !is_of_order {
        return None;
    }
    let mut texts = SortedMap::new();
    for record in &all {
        let text = match &record.key {
            Some(key) if is_of_keys => Some(key.to_string()),
            _ => record.id.as_ref().map(|id| id.number.to_string()),
        };
        texts.extend(text.map(|text| (record.offset, text)));
    }
    Some(Names { what: if is_of_keys { "key" } else { "record" }, texts, late })
}

/// Returns the offsets of the log at the end.
fn offsets(trial: &Trial, of: &TopicPartition) -> impl Iterator<Item = Offset> + use<> {
    let bounds =
        trial.history.events.iter().rev().find_map(|event| match event.kind.final_event() {
            Some(FinalEvent::Log { partition, start, end, .. }) if partition == of => {
                Some((start.0, end.0))
            }
            _ => None,
        });
    let (start, end) = bounds.unwrap_or_default();
    (start..end).map(Offset)
}

/// Returns the first acknowledgement at each offset.
fn acknowledged(trial: &Trial, of: &TopicPartition) -> SortedMap<Offset, EventId> {
    let mut found = SortedMap::new();
    for event in &trial.history.events {
        if let Some(ProgramEvent::SendEnded { outcome, offset, .. }) = event.kind.program()
            && *outcome == Outcome::Ok
            && event.kind.partition() == Some(of)
        {
            found.entry(*offset).or_insert(event.id);
        }
    }
    found
}

fn reader(
    name: &Arc<str>,
    group: &GroupSetup,
    entries: &SortedMap<Offset, Entry>,
    began: Offset,
) -> Reader {
    Reader {
        group: Arc::clone(name),
        what: "processed",
        read_committed: group.read_committed,
        began,
        delivered: entries
            .iter()
            .filter_map(|(offset, entry)| Some((*offset, *entry.delivered.first()?)))
            .collect(),
        times: entries.iter().map(|(offset, entry)| (*offset, entry.processed.clone())).collect(),
        missed: SortedMap::new(),
    }
}

/// Returns a row for the effects, if they differ from the processing.
fn effects(
    reader: &Reader,
    group: &GroupSetup,
    entries: &SortedMap<Offset, Entry>,
) -> Option<Reader> {
    let is_same = entries.values().all(|entry| entry.effects.len() == entry.processed.len());
    if group.effect == EffectKind::None || is_same {
        return None;
    }
    Some(Reader {
        group: Arc::clone(&reader.group),
        what: "effects",
        read_committed: reader.read_committed,
        began: reader.began,
        delivered: SortedMap::new(),
        times: entries.iter().map(|(offset, entry)| (*offset, entry.effects.clone())).collect(),
        missed: reader.missed.clone(),
    })
}

/// Finds the event after which a group could not process its missed records any more: a member began to read behind
/// them, or they were deleted.
fn passed(
    trial: &Trial,
    group: &GroupSetup,
    of: &TopicPartition,
    missed: &mut SortedMap<Offset, EventId>,
) {
    if missed.is_empty() {
        return;
    }
    for event in &trial.history.events {
        if event.kind.partition() != Some(of) {
            continue;
        }
        let upto = match (event.kind.client(), event.kind.log()) {
            (Some(ClientEvent::PositionSet { offset, .. }), _)
                if group.members.contains(&event.node) =>
            {
                *offset
            }
            (_, Some((_, LogChange::StartMoved { offset }))) => *offset,
            _ => continue,
        };
        for (offset, since) in missed.iter_mut() {
            if *offset < upto {
                *since = (*since).min(event.id);
            }
        }
    }
}
