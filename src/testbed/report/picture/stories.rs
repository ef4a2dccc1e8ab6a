//! Follows one record from its send to the commits past it.

use retrial_history::{
    EventId, EventKind, NodeName, RecordId, TransactionChange, TransactionOutcome,
};
use retrial_model::{END, Fate, Model, PartitionTimeline, StoredRecord, Transaction};
use retrial_types::{Offset, TopicPartition};

use super::causes::{Causes, describe};
use super::episode::Episode;

/// Returns the events at which a replica's log grew past an offset.
fn writes(timeline: &PartitionTimeline, node: &NodeName, offset: Offset) -> Vec<EventId> {
    let ends = timeline.logs.get(node).map_or(&[][..], |log| log.end.changes());
    let runs = ends.chunk_by(|(_, one), (_, next)| (*one > offset) == (*next > offset));
    runs.map(|run| run[0]).filter(|(_, end)| *end > offset).map(|(event, _)| event).collect()
}

/// Returns the record that a replica had at a place after an event. If it had none, that is the last one that was appended there.
pub(super) fn held<'m, 'a>(
    model: &'m Model<'a>,
    node: Option<&NodeName>,
    (partition, offset): (&TopicPartition, Offset),
    event: EventId,
) -> Option<&'m StoredRecord<'a>> {
    let log = model.stored.logs(partition).iter().rfind(|log| log.created <= event)?;
    let copies = log.between(offset, offset + 1);
    if let [only] = copies {
        return Some(only).filter(|only| only.since <= event);
    }
    let timeline = model.partitions.at(partition, event);
    let holder = node.filter(|node| {
        timeline.logs.get(*node).is_some_and(|log| log.end.at(event) > Some(&offset))
    });
    let writes = holder.map(|node| writes(timeline, node, offset)).unwrap_or_default();
    let written = writes.into_iter().rfind(|write| *write <= event).unwrap_or(event);
    // A deposed leader may have appended later than the one from which the replica has fetched.
    copies.iter().filter(|copy| copy.since <= written).max_by_key(|copy| {
        let is_of_leader =
            Some(&model.history.event(copy.since).node) == timeline.leader_at(written);
        (copy.since == written, is_of_leader, copy.since)
    })
}

/// Returns what happened to a record, in order.
pub(crate) fn story(model: &Model<'_>, causes: &Causes<'_>, record: &RecordId) -> Vec<Episode> {
    let sent = model.sent(record);
    let mut all = Vec::from_iter(sent.map(|sent| match model.key_of(record) {
        Some(key) => Episode::new(sent, "{0} sends it, with the key {1}").with(key),
        None => Episode::new(sent, "{0} sends it"),
    }));
    // With acks=0 there is no response, and so no offset.
    all.extend(model.ack_of(record).map(|acked| match acked.offset >= Offset(0) {
        true => Episode::new(acked.event, "{0} gets the acknowledgement"),
        false => Episode::new(acked.event, "{0} takes it as sent, without an acknowledgement"),
    }));
    let failure = model.send_failure(record);
    all.extend(failure.map(|failure| Episode::new(failure, "{0} gives up, and reports an error")));
    let producer = sent.map(|sent| &model.history.event(sent).node);
    for (index, copy) in model.stored.copies(record).enumerate() {
        let text =
            if index == 0 { "{0} appends it at {1}" } else { "{0} appends it again, at {1}" };
        let place = format!("{}@{}", copy.partition, copy.offset);
        all.push(Episode::new(copy.since, text).with(place).arriving(producer));
        add_replicas(model, copy, &mut all);
        add_groups(model, copy, &mut all);
    }
    all.extend(causes.of(record, &all));
    all.sort_by_key(|episode| (episode.event, !episode.is_cause));
    all.dedup();
    all
}

fn add_replicas(model: &Model<'_>, copy: &StoredRecord<'_>, all: &mut Vec<Episode>) {
    let timeline = model.partitions.at(copy.partition, copy.since);
    for node in timeline.logs.keys() {
        let fetches = writes(timeline, node, copy.offset).into_iter().filter(|write| {
            let own = held(model, Some(node), copy.place(), *write);
            *write > copy.since && own.is_some_and(|own| own.since == copy.since)
        });
        all.extend(fetches.map(|fetch| {
            Episode::new(fetch, "{0} replicates it").arriving(timeline.leader_at(fetch))
        }));
    }
    let mut marks = timeline.committed.during(copy.since..copy.fate.loss().unwrap_or(END)).iter();
    let passed = marks.find(|(_, high_watermark)| *high_watermark > copy.offset);
    all.extend(passed.map(|(event, _)| Episode::new(*event, "the high watermark passes it")));
    let transaction = model.transactions.of_record(copy.id);
    // If its process has died, that is why the transaction is aborted later.
    let is_aborted = copy.outcome == Some(TransactionOutcome::Aborted);
    let last = transaction.filter(|_| is_aborted).map(|own| model.history.event(own.last_event));
    all.extend(last.and_then(describe));
    let end = transaction.map(|own| decision(model, own).unwrap_or(own.last_event));
    all.extend(match (end, copy.outcome) {
        (Some(end), Some(TransactionOutcome::Committed)) => {
            Some(Episode::new(end, "its transaction is committed"))
        }
        (Some(end), Some(TransactionOutcome::Aborted)) => {
            Some(Episode::new(end, "its transaction is aborted"))
        }
        _ => None,
    });
    all.extend(match copy.fate {
        Fate::Present | Fate::Unread => None,
        Fate::Deleted(event) => Some(Episode::new(event, "it is deleted")),
        Fate::Compacted(cleaning) => Some(Episode::new(cleaning.event, "compaction removes it")),
        Fate::Truncated(event) => {
            Some(Episode::new(event, "it is lost: the leader's log does not have it"))
        }
        Fate::Destroyed(event) => Some(Episode::new(event, "it is lost: it is corrupted")),
    });
}

/// Returns the event at which the coordinator has decided the transaction.
fn decision(model: &Model<'_>, transaction: &Transaction<'_>) -> Option<EventId> {
    let mut later = model.history.events[transaction.begun.0 as usize..].iter();
    let decided = later.find(|event| match &event.kind {
        EventKind::Transaction { transactional_id, change: TransactionChange::Decided { .. } } => {
            **transactional_id == *transaction.transactional_id
        }
        _ => false,
    });
    decided.map(|event| event.id)
}

fn add_groups(model: &Model<'_>, copy: &StoredRecord<'_>, all: &mut Vec<Episode>) {
    let timeline = model.partitions.at(copy.partition, copy.since);
    for group in model.history.setup.groups.keys() {
        let entry = model.consumption.entry(group, copy.partition, copy.offset, Some(copy.id));
        for (index, poll) in entry.iter().flat_map(|entry| &entry.delivered).enumerate() {
            let text = if index == 0 { "{0} receives it" } else { "{0} receives it again" };
            all.push(Episode::new(*poll, text).arriving(timeline.leader_at(*poll)));
        }
        for (index, done) in entry.iter().flat_map(|entry| &entry.processed).enumerate() {
            let text = if index == 0 { "{0} processes it" } else { "{0} processes it again" };
            all.push(Episode::new(*done, text));
        }
        // After a loss, a commit past its offset is for the record that has replaced it.
        let end = copy.fate.loss().filter(|_| entry.is_none()).unwrap_or(END);
        let mut commits = model.commits_in(group, copy.partition, timeline);
        let commit = commits
            .find(|commit| commit.upto > copy.offset && (copy.since..end).contains(&commit.event));
        all.extend(commit.map(|commit| {
            Episode::new(commit.event, "the committed offset of {1} moves past it").with(group)
        }));
    }
}
