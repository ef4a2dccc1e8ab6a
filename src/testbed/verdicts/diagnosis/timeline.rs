//! Lists what a real program did with the record or the requests of a violation.
//!
//! A cause selects the events that support it, and may be wrong or unknown. The timeline is the same for any cause.

use retrial_history::{Event, EventId, ProgramEvent};
use retrial_invariants::{Evidence, Violation};
use retrial_plan::RecordAt;

use crate::diagnosis::{case::Case, causes::evidence_of};

/// A longer timeline loses its middle, which in a crash loop only repeats itself.
const MAX_EVENTS: usize = 12;

/// Returns the timeline of a violation of the group or caller `of`.
pub(crate) fn timeline_of(case: &Case<'_>, of: &str, violation: &Violation) -> Vec<Evidence> {
    let mut all = match violation.records.first() {
        Some(record) => of_record(case, of, record).unwrap_or_default(),
        None => of_requests(case, of, violation),
    };
    all.sort_by_key(|evidence| evidence.event);
    all.dedup_by_key(|evidence| evidence.event);
    if all.len() > MAX_EVENTS {
        all.drain(MAX_EVENTS / 2..all.len() - MAX_EVENTS / 2);
    }
    all
}

/// Returns each delivery of a record, each write and failure for it or its copy in a retry topic, and the commit past it.
fn of_record(case: &Case<'_>, group: &str, record: &RecordAt) -> Option<Vec<Evidence>> {
    use ProgramEvent::{Differed, Diverted, Forwarded, Observed, ProcessingFailed, Retracted};
    let RecordAt { partition, offset } = record;
    let entry = case.consumption.group(group)?.get(partition)?.get(offset)?.last()?;
    let first = *entry.delivered.first()?;
    let polls = entry.delivered.iter().map(|poll| {
        Evidence::new(*poll, format!("{} received {record}", case.history.event(*poll).node))
    });
    let work =
        case.events_of_members(group, first..).filter_map(|event| match event.kind.program()? {
            Observed { of, .. }
            | Differed { of, .. }
            | Diverted { of, .. }
            | Forwarded { of, .. }
            | Retracted { of, .. } => {
                let of = case.consumption.original_delivery(group, of);
                (of.partition == *partition && of.offset == *offset)
                    .then(|| write_of(case, event))?
            }
            ProcessingFailed { partition: own, offset: failed, .. } => {
                (own == partition && failed == offset).then(|| evidence_of(case, event))
            }
            _ => None,
        });
    let mut commits = case.commits_in(group, partition, case.partitions.at(partition, first));
    let commit = commits.find(|commit| commit.event > first && commit.upto > *offset);
    let commit = commit.map(|commit| {
        Evidence::new(commit.event, format!("{} committed past {record}", commit.member))
    });
    Some(polls.chain(work).chain(commit).collect())
}

/// Returns each attempt, response and write of the requests that the evidence is about.
fn of_requests(case: &Case<'_>, caller: &str, violation: &Violation) -> Vec<Evidence> {
    use ProgramEvent::{Reached, Requested, Responded, Withdrawn};
    let is_shown = |event: EventId| violation.why.iter().any(|evidence| evidence.event == event);
    let shown = case.requests.of(caller).filter(|request| {
        let writes = request.traces.iter().map(|trace| trace.event);
        writes.chain(request.accepted).any(is_shown)
    });
    let shown = Vec::from_iter(shown.map(|request| request.number));
    let events = case.events_on(caller, ..).filter_map(|event| {
        let says = match event.kind.program()? {
            Requested { request, line, .. } if shown.contains(request) => {
                format!("{caller} sent request {request}: {line}")
            }
            Responded { request, status, .. } if shown.contains(request) => match status {
                Ok(status) => format!("request {request} got {status}"),
                Err(why) => format!("request {request} got no response: {why}"),
            },
            Reached { request, .. } | Withdrawn { request, .. } if shown.contains(request) => {
                return write_of(case, event);
            }
            _ => return None,
        };
        Some(Evidence::new(event.id, says))
    });
    events.collect()
}

/// Returns the write from which an event was inferred.
fn write_of(case: &Case<'_>, inferred: &Event) -> Option<Evidence> {
    let write = case.history.event(inferred.cause?);
    let output = write.kind.output()?;
    let says = match output.record {
        // It may never have reached a log.
        Some(_) => format!("{} sent to {}: {}", output.by, output.destination, output.content),
        None => output.to_string(),
    };
    Some(Evidence::new(write.id, says))
}
