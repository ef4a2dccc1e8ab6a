//! Checks the locks of share groups: a record has one lock holder at a time, its acknowledgement is final, and it is
//! redelivered until it is acknowledged.

use retrial_history::{
    Event, EventId, GroupChange, Outcome, PositionReason, Settlement, TrialEvent,
};
use retrial_model::{A_MINUTE, Hold, Model, ShareGroup};
use retrial_plan::{Cause, Exemption, RecordAt};
use retrial_types::TopicPartition;

use super::finding::Findings;
use crate::exemptions::of_lag;
use crate::replicas::Replicas;
use crate::violation::{Evidence, Violation, at};

pub(super) fn of_locks(model: &Model<'_>, findings: &mut Findings) {
    for (group, queue) in &model.shares {
        let mut records: Vec<_> = queue.holds.iter().collect();
        records.sort_unstable_by_key(|(place, _)| **place);
        for (&(partition, offset), holds) in records {
            let place = at(partition, offset);
            locked_twice(group, queue.limit, &place, holds, findings);
            let mut finals = queue.finals.get(&(partition, offset)).into_iter().flatten();
            if let Some((told, ..)) = finals.find(|(.., outcome)| **outcome == Outcome::Ok) {
                delivered_again(model, group, (&place, told), holds, findings);
            }
        }
    }
}

fn locked(place: &RecordAt, hold: &Hold<'_>) -> Evidence {
    let Hold { acquired, client, delivery, .. } = hold;
    Evidence::new(
        acquired.id,
        format!("{} locked {place} for {client}, delivery {delivery}", acquired.node),
    )
}

fn locked_twice(
    group: &str,
    limit: i16,
    place: &RecordAt,
    holds: &[Hold<'_>],
    findings: &mut Findings,
) {
    for (number, hold) in holds.iter().enumerate() {
        let load = hold.load.map(|it| it.id);
        let earlier = holds[..number].iter().rfind(|it| it.load.map(|it| it.id) == load);
        if earlier.is_some_and(|it| it.end.is_none()) || hold.delivery > limit {
            let what = format!("{place} was locked when it was not available");
            let violation = Violation::new("double-lock", what, Cause::WrongShareState)
                .with(earlier.into_iter().chain([hold]).map(|it| locked(place, it)))
                .of([place.clone()]);
            findings.add(Some(group), violation).since(earlier.unwrap_or(hold).acquired.id);
        }
    }
}

fn delivered_again(
    model: &Model<'_>,
    group: &str,
    (place, told): (&RecordAt, &Event),
    holds: &[Hold<'_>],
    findings: &mut Findings,
) {
    let Some(again) = holds.iter().find(|it| it.acquired.id > told.id) else { return };
    let mut loads = holds.iter().filter_map(|it| it.load);
    let is_deposed =
        loads.any(|it| it.id < told.id && again.load.is_some_and(|own| own.id < it.id));
    // An operator's client retries for a minute.
    let steps = &model.history.setup.groups[group].deleted_by;
    let mut before =
        model.steps.iter().filter(|step| again.load.is_some_and(|load| step.id < load.id));
    let is_reset = before.any(|event| {
        matches!(event.kind.trial(), Some(TrialEvent::Step { step, .. }) if steps.contains(step))
            && event.at + A_MINUTE > told.at
    });
    let what = format!("{group} got {place} again after its acknowledgement");
    let violation = Violation::new("redelivery", what, Cause::WrongShareState)
        .because(told.id, format!("{} acknowledged {place}", told.node))
        .with([locked(place, again)])
        .of([place.clone()]);
    findings
        .add(Some(group), violation)
        .since(told.id)
        .unless(is_reset, Exemption::OffsetsRemoved)
        .unless(is_deposed, Exemption::DeposedLeader);
}

/// Checks that each committed record was processed, acknowledged or archived, and that a group that stalled has finished all.
pub(super) fn at_end(model: &Model<'_>, replicas: &Replicas<'_>, findings: &mut Findings) {
    for (group, queue) in model.shares.iter().filter(|_| model.no_end().is_none()) {
        let topics = model.topics_of(group);
        for (partition, log) in model.logs.iter().filter(|(it, _)| topics.contains(&it.topic.0)) {
            let mut acked = model.acked.iter().filter(|it| it.partition == *partition);
            let skipped = acked.find(|acked| {
                let entry = model.ledgers.entry(group, partition, acked.offset, Some(acked.record));
                entry.is_none_or(|entry| entry.processed.is_empty())
                    && model.is_in_log(acked)
                    && model.fates.counts(partition, acked.offset)
                    && !model.is_superseded(acked)
                    && !is_settled(model, group, queue, &at(partition, acked.offset))
            });
            let skipped = skipped.map(|acked| at(partition, acked.offset));
            let open = unfinished(model, group, partition).filter(|_| model.stood_still.is_some());
            for (place, since) in [(skipped, EventId::default()), (open, log.event)] {
                let Some(place) = place else { continue };
                let exemptions = of_lag(model, replicas, group, &place);
                let what = format!("{group} has not finished {place}");
                let violation = Violation::new("lag", what, Cause::WrongShareState)
                    .because(log.event, format!("{partition} ends at {}", log.end))
                    .of([place]);
                findings
                    .add(Some(group), violation)
                    .since(since)
                    .if_simulated(model, group)
                    .except(exemptions);
            }
        }
    }
}

/// Returns the first record of the partition that the group can read and has not finished.
pub(super) fn unfinished(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<RecordAt> {
    let log = model.logs.get(partition)?;
    let start = model.shares.get(group)?.starts.get(partition).copied().unwrap_or_default();
    let mut open = log.between(start, log.end).iter().map(|record| record.offset);
    open.find(|offset| model.may_read(group, partition, *offset)).map(|it| at(partition, it))
}

/// True if a member accepted or rejected the record, it reached the delivery limit, or the group began after it.
fn is_settled(model: &Model<'_>, group: &str, queue: &ShareGroup<'_>, place: &RecordAt) -> bool {
    let RecordAt { partition, offset } = place;
    let has_ended = queue.holds_of(partition, *offset).iter().any(|hold| {
        hold.is_given_up
            || matches!(hold.end, Some((_, Settlement::Accepted | Settlement::Rejected)))
    });
    let mut loads = model.share_loads.get(&(group, partition)).into_iter().flatten();
    has_ended
        || queue.finals.contains_key(&(partition, *offset))
        || loads.any(|load| {
            matches!(load.kind.group(), Some((_, GroupChange::ShareLoaded { start, why, .. }))
                if start > offset && matches!(why, PositionReason::ResetToLatest | PositionReason::Seek))
        })
}
