//! Describes anomalies of share groups.

use retrial_guarantees::{
    Anomalies, DoneOutOfOrder, Lagging, LockedTwice, Redelivered, Repeated, Unprocessed,
};
use retrial_history::EventId;
use retrial_invariants::{Reason, Violation, at, ranges};
use retrial_model::{A_MINUTE, Hold};
use retrial_plan::Cause;
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::delivery::verb;
use crate::causes::Queue;

/// A partition, a cause, and the events that show it.
type Chain<'a> = (&'a TopicPartition, Cause, Vec<EventId>);

/// Records that violate a guarantee. Those of one partition with the same chain of events share a violation.
#[derive(Default)]
struct BrokenRecords<'a>(SortedMap<Chain<'a>, (Reason, Vec<Offset>)>);

impl<'a> BrokenRecords<'a> {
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
    queue: &Queue<'_, 'a>,
    anomalies: &'a Anomalies<'a>,
) -> Option<Vec<Violation>> {
    let group = queue.group;
    let mut found = BrokenRecords::default();
    Some(match anomalies {
        Anomalies::Repeated(all) => {
            all.iter().for_each(|it| {
                found.add(it.record.partition, it.record.offset, why_repeated(queue, it))
            });
            found.violations("duplicate", |it| {
                format!("{group} {} {it} more than once", verb(all[0].measure))
            })
        }
        Anomalies::Unprocessed(all) => {
            for Unprocessed { record, .. } in all {
                found.add(record.acked.partition, record.acked.offset, queue.why_never(*record));
            }
            found.violations("unseen", |it| format!("{group} never {} {it}", verb(all[0].measure)))
        }
        Anomalies::Lagging(all) => all.iter().map(|it| lagging(queue, it)).collect(),
        Anomalies::LockedTwice(all) => {
            for &LockedTwice { place, earlier, hold } in all {
                let events = earlier.into_iter().chain([hold]).map(|it| it.acquired);
                found.add(place.0, place.1, queue.reason(Cause::Unexplained, events));
            }
            found.violations("double-lock", |it| {
                format!("{it} was locked when it was not available")
            })
        }
        Anomalies::Redelivered(all) => {
            all.iter().for_each(|it| found.add(it.place.0, it.place.1, why_redelivered(queue, it)));
            found.violations("redelivery", |it| {
                format!("{group} got {it} again after its acknowledgement")
            })
        }
        Anomalies::DoneOutOfOrder(all) => {
            all.iter().for_each(|it| {
                found.add(it.late.0.partition, it.late.0.offset, why_late(queue, it))
            });
            found.violations("reordering", |it| {
                format!("{group} processed {it} after a later record")
            })
        }
        _ => return None,
    })
}

fn why_repeated(queue: &Queue<'_, '_>, Repeated { record, done, .. }: &Repeated<'_>) -> Reason {
    let history = queue.case.history;
    let polls = done.iter().filter_map(|event| {
        let mut polls = record.entry.delivered.iter().copied();
        polls.rfind(|poll| poll < event && history.event(*poll).node == history.event(*event).node)
    });
    let why = polls.min().map(|poll| queue.why_again(record.partition, record.offset, poll));
    why.unwrap_or(Cause::Unexplained.into())
}

fn lagging(queue: &Queue<'_, '_>, anomaly: &Lagging<'_>) -> Violation {
    let (partition, open) = anomaly.next;
    let log = &queue.case.logs[&partition];
    let what = format!("{} has not finished {partition}@{open}", queue.group);
    Violation::new("lag", what, queue.why_behind(partition, open))
        .because(log.event, format!("{partition} ends at {}", log.end))
        .of([at(partition, open)])
}

fn why_redelivered(queue: &Queue<'_, '_>, anomaly: &Redelivered<'_>) -> Reason {
    let Redelivered { place, confirmed, hold: &Hold { acquired, load, .. } } = *anomaly;
    // A deposed leader keeps delivering records until it learns of its successor.
    let mut loads = queue.holds_of(place.0, place.1).iter().filter_map(|it| it.load);
    let successor =
        loads.rfind(|it| it.id < confirmed.id && load.is_some_and(|own| own.id < it.id));
    // The operator's admin client retries for a minute.
    let order = load.and_then(|load| queue.order_before(load));
    let order = order.filter(|order| order.at + A_MINUTE > confirmed.at);
    let cause = match (order, successor) {
        (Some(_), _) => Cause::OffsetsReset,
        (None, Some(_)) => Cause::LockLost,
        (None, None) => Cause::Unexplained,
    };
    queue.reason(cause, [confirmed, acquired].into_iter().chain(order.or(successor)))
}

fn why_late(queue: &Queue<'_, '_>, anomaly: &DoneOutOfOrder<'_>) -> Reason {
    let DoneOutOfOrder { late: (record, done), overtaking: (later, overtaking) } = *anomaly;
    let history = queue.case.history;
    let holds = queue.holds_of(record.partition, record.offset);
    let holds = &holds[..holds.partition_point(|hold| hold.acquired.id < done)];
    let of_later = queue.holds_of(later.partition, later.offset);
    let cause = match holds {
        [_, _, ..] => Cause::Redelivered,
        _ if history.event(overtaking).node != history.event(done).node => Cause::SharedPartition,
        // Another member had the later record first, or another leader delivered it.
        _ if of_later.len() > 1 => Cause::Redelivered,
        _ => Cause::Unexplained,
    };
    queue.reason(cause, holds.last().into_iter().chain(of_later.first()).map(|hold| hold.acquired))
}
