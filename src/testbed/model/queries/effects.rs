//! Every effect that has existed, with its lifetime.
//!
//! An output record or a row can be lost. The guarantees against duplicates and reordering judge what existed together at any
//! time, so that a later loss hides no violation, and work that is redone after a loss is none.

use retrial_history::{Change, EventId, ProgramEvent, RecordId};
use retrial_types::SortedSet;

use crate::timelines::{END, Entry, Request};
use crate::{model::Model, stored::StoredRecord};

/// One occurrence of an effect. An output record has one for each committed copy.
#[derive(Clone, Copy, Debug)]
pub struct Effect<'m> {
    /// The event at which the program caused it.
    pub event: EventId,
    /// The copy, if the effect is an output record.
    pub copy: Option<&'m StoredRecord<'m>>,
    /// The event at which it was lost, or [`END`].
    until: EventId,
}

impl Effect<'_> {
    /// Returns an effect that was never lost.
    pub fn lasting(event: EventId) -> Self {
        Effect { event, copy: None, until: END }
    }

    /// True if it existed just before the event.
    pub fn exists_before(&self, event: EventId) -> bool {
        self.copy.map_or(self.event, |copy| copy.since) < event && event <= self.until
    }

    /// True if both existed at the same time.
    pub fn coexisted(&self, other: &Effect<'_>) -> bool {
        match (self.copy, other.copy) {
            _ if self.until.min(other.until) == END => true,
            (Some(one), Some(other)) => one.coexisted(other),
            _ => self.event.max(other.event) < self.until.min(other.until),
        }
    }

    /// Returns [`END`], and then the events at which any of the effects was lost. Between them effects are only added, so a
    /// violation at any time is one just before one of them.
    pub fn checkpoints(effects: impl Iterator<Item = Self>) -> impl Iterator<Item = EventId> {
        let lost = effects.filter(|effect| effect.exists_before(effect.until));
        let all: SortedSet<_> = lost.map(|effect| effect.until).chain([END]).collect();
        all.into_iter().rev()
    }
}

impl Model<'_> {
    /// Returns the effects that a record has had in a group, in event order.
    pub fn effects_of(&self, group: &str, entry: &Entry) -> Vec<Effect<'_>> {
        let is_output = |event: &EventId| entry.output_effects().any(|(_, sent)| sent == *event);
        let others = entry.effects.iter().copied().filter(|event| !is_output(event));
        let mut all: Vec<_> = others.map(Effect::lasting).collect();
        all.extend(entry.retracted.iter().filter_map(|[event, end]| self.lost_row(*event, *end)));
        for (record, event) in entry.output_effects() {
            if !self.is_retry(group, record, event) {
                all.extend(self.output_record(record, event));
            }
        }
        all.sort_by_key(|effect| effect.event);
        all
    }

    /// Returns the effects that a request has had at a hop, in event order.
    pub fn effects_of_request(&self, request: &Request, hop: usize) -> Vec<Effect<'_>> {
        let mut all = Vec::new();
        for trace in request.traces.iter().filter(|trace| trace.hop == hop) {
            match (&trace.output, trace.withdrawn) {
                (Some(record), _) => all.extend(self.output_record(record, trace.event)),
                (None, Some(end)) => all.extend(self.lost_row(trace.event, end)),
                (None, None) => all.push(Effect::lasting(trace.event)),
            }
        }
        all
    }

    /// True if what looked like a dead letter is a retry, because the group has read it since.
    pub(crate) fn is_retry(&self, group: &str, output: &RecordId, event: EventId) -> bool {
        self.consumption.original(group, output) != output && self.is_alternative(group, event)
    }

    fn output_record(&self, record: &RecordId, event: EventId) -> impl Iterator<Item = Effect<'_>> {
        let committed = self.stored.copies(record).filter(|copy| copy.is_visible());
        committed.map(move |copy| Effect {
            event,
            copy: Some(copy),
            until: copy.fate.loss().unwrap_or(END),
        })
    }

    /// Returns the effect if its store lost it, and `None` if the program undid it. A loss is observed only after the recovery,
    /// so it is dated back to the fault.
    fn lost_row(&self, event: EventId, retraction: EventId) -> Option<Effect<'static>> {
        let write = self.history.event(self.history.event(retraction).cause?);
        let ProgramEvent::Output(output) = write.kind.program()? else { return None };
        let (until, _) = *self.injected.iter().rfind(|(fault, _)| *fault < write.id)?;
        let is_lost = matches!(output.change, Change::Lost(_)) && event < until;
        is_lost.then_some(Effect { event, copy: None, until })
    }
}
