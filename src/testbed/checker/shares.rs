//! Judges share groups: what a queue promises, and the order that it does not promise.

use retrial_history::{Event, EventId, Outcome, ProgramEvent};
use retrial_model::Entry;
use retrial_plan::{Cause, Guarantee};
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::FxHashSet as HashSet;

use super::causes::{Hold, Queue, Reason};
use super::index::{A_MINUTE, Acked, Index};
use super::owed;
use super::verdict::{Verdict, Violation, at, ranges};

/// Returns the verdict of a guarantee that only share groups have, or that these lack; `None` for the others.
pub(super) fn judge(index: &Index<'_>, guarantee: Guarantee, of: &str) -> Option<Verdict> {
    use Guarantee::*;
    let is_share = index.history.setup.groups.get(of).is_some_and(|it| it.delivery_limit.is_some());
    let lacks = |what: &str| Verdict::of(index, 0, Vec::new(), &format!("{of} is {what}"));
    let judge = match guarantee {
        OneHolder => Queue::one_holder,
        AcknowledgedIsFinal => Queue::acknowledged_is_final,
        ProcessedInOrder => Queue::processed_in_order,
        TopicOrder
        | NoCommitPassesUnprocessed
        | PositionsFollowCommits
        | MonotonePolls
        | OneOwner
        | NoSkip
        | GroupSettles
        | LosersCannotCommit
        | OnlyMovedPartitionsStop
        | StaticMembersKeepPartitions
            if is_share =>
        {
            return Some(lacks("a share group, which has no positions, commits or owners"));
        }
        _ => return None,
    };
    Some(Queue::of(index, of).map_or_else(|| lacks("no share group"), |queue| judge(&queue)))
}

/// A partition, a cause, and the events that show it.
type Chain<'a> = (&'a TopicPartition, Cause, Vec<EventId>);

/// Records that break a guarantee. Those of one partition with the same chain of events share a violation.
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

impl Queue<'_, '_> {
    /// `done` returns the events that did a record, of which the guarantee sees so many.
    pub(super) fn at_most_once(
        &self,
        done: fn(&Entry) -> &[EventId],
        visible: usize,
        verb: &str,
    ) -> Verdict {
        let index = self.index;
        let mut examined = 0;
        let mut found = BrokenRecords::default();
        for (partition, entries) in index.ledgers.group(self.group).into_iter().flatten() {
            for (offset, entry) in
                entries.iter().flat_map(|(at, here)| here.iter().map(move |it| (*at, it)))
            {
                examined += u64::from(!done(entry).is_empty());
                if done(entry).len().min(visible) < 2 {
                    continue;
                }
                let polls = done(entry).iter().filter_map(|event| {
                    let node = &index.history.event(*event).node;
                    let mut polls = entry.delivered.iter().copied();
                    polls.rfind(|poll| poll < event && index.history.event(*poll).node == *node)
                });
                let why = polls.min().map(|poll| self.why_again(partition, offset, poll));
                found.add(partition, offset, why.unwrap_or(Cause::Unexplained.into()));
            }
        }
        let violations = found
            .violations("duplicate", |it| format!("{} {verb} {it} more than once", self.group));
        Verdict::of(index, examined, violations, "no record was processed")
    }

    pub(super) fn at_least_once(&self, done: fn(&Entry) -> &[EventId], verb: &str) -> Verdict {
        let mut examined = 0;
        let mut found = BrokenRecords::default();
        for record in owed::to_group(self.index, self.group) {
            examined += 1;
            let Acked { partition, offset, record: id, .. } = *record.acked;
            let entry = self.index.ledgers.entry(self.group, partition, offset, Some(id));
            if entry.is_none_or(|entry| done(entry).is_empty()) {
                found.add(partition, offset, self.why_never(record));
            }
        }
        let violations =
            found.violations("unseen", |it| format!("{} never {verb} {it}", self.group));
        Verdict::of(self.index, examined, violations, "no acked record is in the group's topics")
    }

    /// Checks that every record is accepted, rejected or given up at the end.
    pub(super) fn drains(&self) -> Verdict {
        let index = self.index;
        let mut examined = 0;
        let mut violations = Vec::new();
        let topics = index.topics_of(self.group);
        for (partition, log) in index.logs.iter().filter(|(it, _)| topics.contains(&it.topic.0)) {
            examined += 1;
            let start = self.starts.get(partition).copied().unwrap_or_default();
            let mut behind = log.between(start, log.end).iter().map(|record| record.offset);
            if let Some(open) = behind.find(|offset| index.may_read(self.group, partition, *offset))
            {
                let what = format!("{} has not finished {partition}@{open}", self.group);
                let violation = Violation::new("lag", what, self.why_behind(partition, open));
                let ends = format!("{partition} ends at {}", log.end);
                violations.push(violation.because(log.event, ends).of([at(partition, open)]));
            }
        }
        Verdict::of(index, examined, violations, "the logs were not read back")
    }

    fn one_holder(&self) -> Verdict {
        let mut found = BrokenRecords::default();
        for ((partition, offset), holds) in &self.holds {
            for (number, hold) in holds.iter().enumerate() {
                let load = hold.load.map(|it| it.id);
                let earlier = holds[..number].iter().rfind(|it| it.load.map(|it| it.id) == load);
                let is_held = earlier.is_some_and(|it| it.end.is_none());
                if is_held || hold.delivery > self.limit {
                    let events = earlier.into_iter().chain([hold]).map(|it| it.acquired);
                    found.add(partition, *offset, self.reason(Cause::Unexplained, events));
                }
            }
        }
        let violations = found
            .violations("double-lock", |it| format!("{it} was locked when it was not available"));
        Verdict::of(self.index, self.holds.len() as u64, violations, "no record was delivered")
    }

    fn acknowledged_is_final(&self) -> Verdict {
        let mut examined = 0;
        let mut found = BrokenRecords::default();
        for ((partition, offset), finals) in &self.finals {
            let Some((told, ..)) = finals.iter().find(|(.., outcome)| **outcome == Outcome::Ok)
            else {
                continue;
            };
            examined += 1;
            let holds = self.holds_of(partition, *offset);
            let Some(Hold { acquired, load, .. }) =
                holds.iter().find(|it| it.acquired.id > told.id)
            else {
                continue;
            };
            // A leader that does not know of its successor yet still gives out what it has.
            let mut loads = holds.iter().filter_map(|it| it.load);
            let successor =
                loads.rfind(|it| it.id < told.id && load.is_some_and(|own| own.id < it.id));
            // An operator's client tries for a minute.
            let order = load.and_then(|load| self.order_before(load));
            let order = order.filter(|order| order.at + A_MINUTE > told.at);
            let cause = match (order, successor) {
                (Some(_), _) => Cause::OffsetsReset,
                (None, Some(_)) => Cause::LockLost,
                (None, None) => Cause::Unexplained,
            };
            let events = [*told, *acquired].into_iter().chain(order.or(successor));
            found.add(partition, *offset, self.reason(cause, events));
        }
        let what = |it| format!("{} got {it} again after its acknowledgement", self.group);
        Verdict::of(
            self.index,
            examined,
            found.violations("redelivery", what),
            "no record was acknowledged",
        )
    }

    fn processed_in_order(&self) -> Verdict {
        let mut seen = HashSet::default();
        let mut furthest: SortedMap<&TopicPartition, (Offset, &Event)> = SortedMap::new();
        let mut found = BrokenRecords::default();
        for event in &self.index.history.events {
            let Some(ProgramEvent::Processed { partition, offset, .. }) = event.kind.program()
            else {
                continue;
            };
            if !self.index.is_member(self.group, &event.node) || !seen.insert((partition, *offset))
            {
                continue;
            }
            let Some((later, overtaking)) =
                furthest.get(partition).copied().filter(|(at, _)| at > offset)
            else {
                furthest.insert(partition, (*offset, event));
                continue;
            };
            let holds = self.holds_of(partition, *offset);
            let holds = &holds[..holds.partition_point(|hold| hold.acquired.id < event.id)];
            let cause = match holds {
                [_, _, ..] => Cause::Redelivered,
                _ if overtaking.node != event.node => Cause::SharedPartition,
                // Another member had the later record first, or another leader gave it out.
                _ if self.holds_of(partition, later).len() > 1 => Cause::Redelivered,
                _ => Cause::Unexplained,
            };
            let locks = holds.last().into_iter().chain(self.holds_of(partition, later).first());
            found.add(partition, *offset, self.reason(cause, locks.map(|hold| hold.acquired)));
        }
        let what = |it| format!("{} processed {it} after a later record", self.group);
        Verdict::of(
            self.index,
            seen.len() as u64,
            found.violations("reordering", what),
            "no record was processed",
        )
    }
}
