//! Counts how often a group did each record of its topics, and explains repetitions and omissions.
//!
//! *Done* means processed, or shown in the sink, as the guarantee asks. `owed` lists the records that must be done.

use retrial_history::TransactionChange::Decided;
use retrial_history::{
    ClientEvent, EventId, EventKind, GroupChange, LogChange, Loss, MachineEvent, ProgramEvent,
};
use retrial_model::Entry;
use retrial_plan::Cause;
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::causes::{
    Again, Doing, Missed, Queue, Reason, Repetition, said, said_end, shown, why_again, why_behind,
    why_never,
};
use super::index::{Acked, Index};
use super::verdict::{Evidence, Verdict, Violation, at, ranges};
use super::{owed, replicas::lost_by_election};

/// One of a group's ledgers, with the words for its breaches.
pub(super) struct Ledger<'a> {
    index: &'a Index<'a>,
    group: &'a str,
    /// The events that did a record.
    done: fn(&Entry) -> &[EventId],
    /// Number of them that the guarantee can see: 1 if a repetition overwrites the first.
    visible: usize,
    verb: &'static str,
}

/// Records that were done again for the same reason and share a violation: their offsets, and the first of them.
struct Repeated<'i, 'a> {
    offsets: Vec<Offset>,
    first: Repetition<'i>,
    why: Again<'i, 'a>,
}

/// Records that were missed for the same reason and share a violation.
type Omissions<'a> = SortedMap<(&'a TopicPartition, Missed<'a>), (Vec<Offset>, Option<EventId>)>;

impl<'a> Ledger<'a> {
    pub(crate) fn processed(index: &'a Index<'a>, group: &'a str) -> Self {
        let visible = usize::MAX;
        Ledger { index, group, done: |entry| &entry.processed, visible, verb: "processed" }
    }

    pub(crate) fn effects(index: &'a Index<'a>, group: &'a str, visible: usize) -> Self {
        Ledger { index, group, done: |entry| &entry.effects, visible, verb: "applied" }
    }

    pub(crate) fn at_most_once(&self) -> Verdict {
        if let Some(queue) = Queue::of(self.index, self.group) {
            return queue.at_most_once(self.done, self.visible, self.verb);
        }
        let mut examined = 0;
        // Records that the same poll returned again share a violation, because one chain explains them all.
        let mut repeated: SortedMap<(&TopicPartition, Cause, EventId), Repeated<'_, '_>> =
            SortedMap::new();
        for (partition, entries) in self.index.ledgers.group(self.group).into_iter().flatten() {
            let all =
                entries.iter().flat_map(|(offset, here)| here.iter().map(move |it| (*offset, it)));
            for (offset, entry) in all {
                let done = (self.done)(entry);
                examined += u64::from(!done.is_empty());
                if done.len().min(self.visible) < 2 {
                    continue;
                }
                let done = [done[0], done[1]].map(|event| self.doing(entry, event));
                let first = Repetition { group: self.group, partition, offset, done };
                let why = why_again(self.index, first);
                let key = (partition, why.cause, done[1].poll);
                let same =
                    repeated.entry(key).or_insert(Repeated { offsets: Vec::new(), first, why });
                same.offsets.push(offset);
            }
        }
        let violations = repeated.into_values().map(|repeated| self.repetition(repeated));
        Verdict::of(self.index, examined, violations.collect(), "no record was processed")
    }

    /// Returns the event that did a record, with the poll that had given the record to the same member.
    fn doing(&self, entry: &Entry, event: EventId) -> Doing {
        let node = &self.index.history.event(event).node;
        let mut before = entry.delivered.iter().rev().copied().filter(|id| *id < event);
        let poll = before.find(|id| self.index.history.event(*id).node == *node);
        Doing { event, poll: poll.unwrap_or(event) }
    }

    fn repetition(&self, repeated: Repeated<'_, '_>) -> Violation {
        let Repeated { offsets, first: Repetition { partition, done, .. }, why } = repeated;
        let reason = why.reason(self.index, self.group);
        let lost = ranges(offsets.iter().map(|offset| offset.0));
        let [first, again] = done.map(|doing| self.index.history.event(doing.event));
        let what = format!("{} {} {partition}@{lost} more than once", self.group, self.verb);
        Violation::new("duplicate", what, reason)
            .of(offsets.iter().map(|offset| at(partition, *offset)))
            .because(first.id, format!("{} {} {partition}@{lost}", first.node, self.verb))
            .because(again.id, format!("{} {} {partition}@{lost} again", again.node, self.verb))
    }

    pub(crate) fn at_least_once(&self) -> Verdict {
        if let Some(queue) = Queue::of(self.index, self.group) {
            return queue.at_least_once(self.done, self.verb);
        }
        let mut owed = 0;
        let mut missing = Omissions::new();
        for record in owed::to_group(self.index, self.group) {
            owed += 1;
            let Acked { partition, offset, record: id, .. } = *record.acked;
            let entry = self.index.ledgers.entry(self.group, partition, offset, Some(id));
            if entry.is_none_or(|entry| (self.done)(entry).is_empty()) {
                let (why, became) = why_never(self.index, self.group, record, entry);
                let omission = missing.entry((partition, why)).or_insert((Vec::new(), became));
                omission.0.push(offset);
            }
        }
        let violations = missing.into_iter().map(|((partition, missed), (mut offsets, became))| {
            offsets.sort_unstable();
            self.omission(partition, missed, became, offsets)
        });
        let nothing = "no acked record is in the group's topics";
        let verdict = Verdict::of(self.index, owed, violations.collect(), nothing);
        verdict.besides(owed::said_deleted_before(self.index, self.group))
    }

    fn omission(
        &self,
        partition: &TopicPartition,
        missed: Missed<'_>,
        became: Option<EventId>,
        offsets: Vec<Offset>,
    ) -> Violation {
        let lost = ranges(offsets.iter().map(|offset| offset.0));
        let Missed { cause, delivered, passed, by, replaced } = missed;
        let Reason { cause, mut why } = match cause {
            Some(cause) => cause.into(),
            None => why_behind(self.index, self.group, (partition, offsets[0])),
        };
        if let Some(delivered) = delivered {
            why.push(Evidence::new(delivered, self.said_delivery(delivered, partition)));
        }
        if let Some(became) = became {
            why.push(Evidence::new(became, self.said_passing(became, partition, &lost, None)));
        }
        if let Some(passed) = passed {
            // A commit of the records that were there before did not pass over these.
            let lost = if replaced { "" } else { &*lost };
            why.push(Evidence::new(passed, self.said_passing(passed, partition, lost, by)));
            let last = passed.max(delivered.unwrap_or(passed));
            why.extend(self.replacement(partition, last, missed));
        }
        if let Some(passed) = passed.filter(|_| replaced) {
            let replicas = self.index.invariants.replicas.partition(partition);
            let loss = replicas.and_then(|it| lost_by_election(it, offsets[0], passed));
            why.extend(loss.into_iter().flat_map(|loss| loss.why));
            why.sort_by_key(|evidence| evidence.event);
        }
        if let Some(passed) = passed.filter(|_| cause == Cause::TopicDeleted) {
            let created = self.index.incarnations.at(partition, passed).created();
            why.insert(0, shown(self.index, self.index.history.event(created)));
        }
        let is_old = passed
            .or(delivered)
            .is_some_and(|then| self.index.incarnations.at(partition, then).is_deleted());
        if let Some(log) = self.index.logs.get(partition).filter(|_| !is_old) {
            let held = ranges(offsets.iter().filter(|it| log.at(**it).is_some()).map(|it| it.0));
            if !held.is_empty() {
                why.push(Evidence::new(log.event, format!("the log holds {partition}@{held}")));
            }
        }
        let what = format!("{} never {} {partition}@{lost}", self.group, self.verb);
        Violation::new("unseen", what, cause)
            .of(offsets.iter().map(|offset| at(partition, *offset)))
            .with(why)
    }

    /// Returns how the member that passed the records over stopped, and where its replacement began.
    fn replacement(
        &self,
        partition: &TopicPartition,
        passed: EventId,
        missed: Missed<'_>,
    ) -> Vec<Evidence> {
        let stop = missed.by.and_then(|member| self.index.stop_after(member, passed));
        let Some(stop) = stop.filter(|_| missed.cause != Some(Cause::ResetToLatest)) else {
            return Vec::new();
        };
        let mut why = vec![Evidence::new(stop, self.said_stop(stop, missed.delivered, partition))];
        let positions = self.index.positions.get(&(self.group, partition)).into_iter().flatten();
        if let Some(position) = positions.copied().find(|event| event.id > stop) {
            why.push(shown(self.index, position));
        }
        why
    }

    fn said_delivery(&self, id: EventId, partition: &TopicPartition) -> String {
        let event = self.index.history.event(id);
        let Some(ProgramEvent::Polled { records }) = event.kind.program() else {
            return String::new();
        };
        let of_partition = records.iter().filter(|record| record.partition == *partition);
        let offsets = ranges(of_partition.map(|record| record.offset.0));
        format!("{} received {partition}@{offsets}", event.node)
    }

    fn said_passing(
        &self,
        id: EventId,
        partition: &TopicPartition,
        lost: &str,
        by: Option<&str>,
    ) -> String {
        let event = self.index.history.event(id);
        let node = by.unwrap_or(&event.node);
        match &event.kind {
            EventKind::Client(ClientEvent::CommitEnded { offsets, .. })
            | EventKind::Group { change: GroupChange::OffsetsCommitted { offsets, .. }, .. } => {
                let reach = offsets.iter().find(|reach| reach.partition == *partition);
                let upto = reach.map_or(Offset(-1), |reach| reach.offset);
                let open = match lost {
                    "" => String::new(),
                    lost => {
                        format!(", but {} had not {} {partition}@{lost}", self.group, self.verb)
                    }
                };
                format!("{node} committed offset {upto}{open}")
            }
            EventKind::Log { change: LogChange::Cleaned { .. }, .. } => {
                format!("{} compacted {partition}, where {lost} had no value", event.node)
            }
            EventKind::Program(ProgramEvent::HandedOff { offset, .. }) => {
                format!("{node} handed {partition}@{offset} to a worker")
            }
            EventKind::Program(ProgramEvent::TransactionEnded { result, .. }) => {
                format!("{node}'s transaction with {partition}@{lost} was {result}")
            }
            EventKind::Transaction { change: Decided { result, reason }, .. } => {
                format!("{node} {result} the transaction with {partition}@{lost}: {reason}")
            }
            EventKind::Machine(MachineEvent::Stopped { loss }) => {
                format!("{node} {} with the transaction open", said_end(*loss))
            }
            _ => said(self.index, event),
        }
    }

    /// Describes a stop: `billing/1 crashed after it had processed orders-0@0..1`.
    fn said_stop(
        &self,
        stop: EventId,
        delivered: Option<EventId>,
        partition: &TopicPartition,
    ) -> String {
        let event = self.index.history.event(stop);
        let loss = match event.kind.machine() {
            Some(MachineEvent::Stopped { loss }) => *loss,
            _ => Loss::Nothing,
        };
        let ended = format!("{} {}", event.node, said_end(loss));
        let delivery = delivered.map(|delivered| &self.index.history.event(delivered).kind);
        let Some(EventKind::Program(ProgramEvent::Polled { records })) = delivery else {
            return ended;
        };
        let done =
            records.iter().filter(|record| record.partition == *partition).filter(|record| {
                let id = record.record.as_ref();
                let entry = self.index.ledgers.entry(self.group, partition, record.offset, id);
                entry.is_some_and(|entry| (self.done)(entry).iter().any(|id| *id < stop))
            });
        let done = ranges(done.map(|record| record.offset.0));
        match &*done {
            "" => format!("{ended} before it had {} any of them", self.verb),
            done => format!("{ended} after it had {} {partition}@{done}", self.verb),
        }
    }
}
