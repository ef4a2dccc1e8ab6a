//! Checks that each offset shows the same record to all clients.

use retrial_history::{Event, EventId, EventKind, FinalEvent, Outcome, ProgramEvent, RecordId};
use retrial_plan::RecordAt;
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::causes::{Reason, why_vanished};
use super::index::Index;
use super::positions::commits_forgotten;
use super::verdict::{Breaches, Verdict, Violation, at};

/// Checks that acks, deliveries and the final log agree on what each offset of the topic holds. Each group's committed
/// offset at the end must be the last one that its coordinator accepted.
pub(super) fn offsets_agree(index: &Index<'_>, of: &str) -> Verdict {
    let mut examined = 0;
    let mut breaches = Breaches::new();
    // If a topic is deleted and created again, its offsets hold new records.
    let mut shown: HashMap<(&TopicPartition, EventId, Offset), (&RecordId, EventId)> =
        HashMap::default();
    for event in &index.history.events {
        for (partition, offset, record) in shown_by(event) {
            if !Index::is_of(partition, of) || offset < Offset(0) {
                continue;
            }
            examined += 1;
            let there = index.there_since(record, event.id);
            let created = index.incarnations.at(partition, there).created();
            let place = (partition, created, offset);
            let (first, since) = *shown.entry(place).or_insert((record, there));
            if first != record {
                let reason = why_vanished(index, partition, offset, since);
                breaches.add((partition, reason.cause), at(partition, offset), || {
                    replaced(&at(partition, offset), first, since, record, event.id, reason)
                });
            }
        }
    }
    let mut violations = breaches.into_violations();
    violations.extend(commits_forgotten(index, of));
    Verdict::of(index, examined, violations, "no offset was shown to anybody")
}

/// Returns the records that a client received or had acknowledged by this event, or that a log had at the end.
fn shown_by(event: &Event) -> Vec<(&TopicPartition, Offset, &RecordId)> {
    match &event.kind {
        EventKind::Program(ProgramEvent::Polled { records }) => records
            .iter()
            .filter_map(|it| Some((&it.partition, it.offset, it.record.as_ref()?)))
            .collect(),
        EventKind::Program(ProgramEvent::SendEnded {
            record,
            outcome: Outcome::Ok,
            partition: Some(partition),
            offset,
        }) => vec![(partition, *offset, record)],
        EventKind::Final(FinalEvent::Log { partition, records, .. }) => {
            records.iter().filter_map(|it| Some((partition, it.offset, it.id.as_ref()?))).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the violation for an offset that showed two records.
fn replaced(
    place: &RecordAt,
    first: &RecordId,
    since: EventId,
    second: &RecordId,
    then: EventId,
    reason: Reason,
) -> Violation {
    let what = format!("{place} was {first}, then {second}");
    Violation::new("inconsistent-offsets", what, reason)
        .of([place.clone()])
        .because(since, format!("{place} is {first}"))
        .because(then, format!("{place} is {second}"))
}
