//! Describes anomalies of share groups.

use retrial_guarantees::{
    Anomalies, DoneOutOfOrder, Lagging, LockedTwice, Redelivered, Repeated, Unprocessed,
};
use retrial_history::EventId;
use retrial_invariants::{Reason, Violation, at, ranges};
use retrial_model::{A_MINUTE, RecordLock};
use retrial_plan::Cause;
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::delivery::verb;
use crate::diagnosis::causes::ShareCase;

/// A partition, a cause, and the events that show it.
type Chain<'a> = (&'a TopicPartition, Cause, Vec<EventId>);

/// Records that violate a guarantee. Those of one partition with the same chain of events share a violation.
#[derive(Default)]
struct GroupedRecords<'a>(SortedMap<Chain<'a>, (Reason, Vec<Offset>)>);

impl<'a> GroupedRecords<'a> {
    fn add(&mut self, partition: &'a TopicPartition, offset: Offset, reason: Reason) {
        let key = (partition, reason.cause, reason.why.iter().map(|it| it.event).collect());
        self.0.entry(key).or_insert((reason, Vec::new())).1.push(offset);
    }

    /// `what` gets the records as `orders-0@2..4`.
    fn violations(self, anomaly: &str, what: impl Fn(String) -> String) -> Vec<Violation> {
        let all = self.0.into_iter().map(|((partition, ..), (reason, mut offsets))| {
            offsets.sort_unstable();
            let what = what(format!("{partition}@{}", ranges(offsets.iter().map(|it| it.0))));
            Violation::new(anomaly, what, reason)
                .of(offsets.into_iter().map(|it| at(partition, it)))
        });
        all.collect()
    }
}

/// Returns `None` for anomalies that are described in the same way as for other groups.
pub(super) fn describe<'a>(
    share: &ShareCase<'_, 'a>,
    anomalies: &'a Anomalies<'a>,
) -> Option<Vec<Violation>> {
    let group = share.group;
    let mut found = GroupedRecords::default();
    Some(match anomalies {
        Anomalies::Repeated(all) => {
            all.iter().for_each(|it| {
                found.add(it.record.partition, it.record.offset, why_repeated(share, it))
            });
            found.violations("duplicate", |it| {
                format!("{group} {} {it} more than once", verb(all[0].measure))
            })
        }
        Anomalies::Unprocessed(all) => {
            for Unprocessed { record, .. } in all {
                found.add(
                    record.acked.partition,
                    record.acked.offset,
                    share.why_unprocessed(*record),
                );
            }
            found.violations("unseen", |it| format!("{group} never {} {it}", verb(all[0].measure)))
        }
        Anomalies::Lagging(all) => all.iter().map(|it| lagging(share, it)).collect(),
        Anomalies::LockedTwice(all) => {
            for &LockedTwice { place, earlier, hold } in all {
                let events = earlier.into_iter().chain([hold]).map(|it| it.acquired);
                found.add(place.0, place.1, share.reason(Cause::Unexplained, events));
            }
            found.violations("double-lock", |it| {
                format!("{it} was locked when it was not available")
            })
        }
        Anomalies::Redelivered(all) => {
            all.iter().for_each(|it| found.add(it.place.0, it.place.1, why_redelivered(share, it)));
            found.violations("redelivery", |it| {
                format!("{group} got {it} again after its acknowledgement")
            })
        }
        Anomalies::DoneOutOfOrder(all) => {
            all.iter().for_each(|it| {
                found.add(it.late.0.partition, it.late.0.offset, why_late(share, it))
            });
            found.violations("reordering", |it| {
                format!("{group} processed {it} after a later record")
            })
        }
        _ => return None,
    })
}

fn why_repeated(share: &ShareCase<'_, '_>, Repeated { record, done, .. }: &Repeated<'_>) -> Reason {
    let history = share.case.history;
    let polls = done.iter().filter_map(|event| {
        let mut polls = record.entry.delivered.iter().copied();
        polls.rfind(|poll| poll < event && history.event(*poll).node == history.event(*event).node)
    });
    let why =
        polls.min().map(|poll| share.why_repeated_work(record.partition, record.offset, poll));
    why.unwrap_or(Cause::Unexplained.into())
}

fn lagging(share: &ShareCase<'_, '_>, anomaly: &Lagging<'_>) -> Violation {
    let (partition, open) = anomaly.next;
    let log = &share.case.logs[&partition];
    let what = format!("{} has not finished {partition}@{open}", share.group);
    Violation::new("lag", what, share.why_stalled(partition, open))
        .because(log.event, format!("{partition} ends at {}", log.end))
        .of([at(partition, open)])
}

fn why_redelivered(share: &ShareCase<'_, '_>, anomaly: &Redelivered<'_>) -> Reason {
    let Redelivered { place, confirmed, hold: &RecordLock { acquired, load, .. } } = *anomaly;
    // A deposed leader keeps delivering records until it learns of its successor.
    let mut loads = share.locks_of(place.0, place.1).iter().filter_map(|it| it.load);
    let successor =
        loads.rfind(|it| it.id < confirmed.id && load.is_some_and(|own| own.id < it.id));
    // The operator's admin client retries for a minute.
    let order = load.and_then(|load| share.reset_step_before(load));
    let order = order.filter(|order| order.at + A_MINUTE > confirmed.at);
    let cause = match (order, successor) {
        (Some(_), _) => Cause::OffsetsReset,
        (None, Some(_)) => Cause::LockLost,
        (None, None) => Cause::Unexplained,
    };
    share.reason(cause, [confirmed, acquired].into_iter().chain(order.or(successor)))
}

fn why_late(share: &ShareCase<'_, '_>, anomaly: &DoneOutOfOrder<'_>) -> Reason {
    let DoneOutOfOrder { late: (record, done), overtaking: (later, overtaking) } = *anomaly;
    let history = share.case.history;
    let locks = share.locks_of(record.partition, record.offset);
    let locks = &locks[..locks.partition_point(|hold| hold.acquired.id < done)];
    let of_later = share.locks_of(later.partition, later.offset);
    let cause = match locks {
        [_, _, ..] => Cause::Redelivered,
        _ if history.event(overtaking).node != history.event(done).node => Cause::SharedPartition,
        // Another member had the later record first, or another leader delivered it.
        _ if of_later.len() > 1 => Cause::Redelivered,
        _ => Cause::Unexplained,
    };
    share.reason(cause, locks.last().into_iter().chain(of_later.first()).map(|hold| hold.acquired))
}
