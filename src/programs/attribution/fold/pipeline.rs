//! Follows a record from the service that has sent it to one that receives it.
//!
//! Each service is judged by its own contract, so a finding names the one at which a record went wrong. Those verdicts add up
//! to one from end to end, because the receiver adopts what the sender's judge has found: two records that count as the same
//! output of the same input are one piece of work.

use retrial_history::{Content, Delivery, EventId, ProgramEvent, Question, RecordId};
use retrial_plan::Untested;

use super::subject::Subject;
use crate::{
    judge::{
        ids::{InputIndex, slots},
        ledger::{Origin, Write},
    },
    recording::Observation,
};

/// What a record is to its sender, unless it is simply an output that was owed.
pub(super) enum Provenance {
    /// It repeats this record, by this write.
    Repeats(RecordId, EventId),
    /// It is an alternative. No serial run shows what it causes, so that is a question.
    Alternative,
    /// No input owes it. The sender's verdict covers it, and no serial run shows what it causes.
    Irregular,
    /// It is for an input that owes other content. It gets no ids, so whatever it causes is an output too many.
    Altered,
}

impl Subject {
    /// Returns the provenance of a record that it has sent.
    pub(super) fn provenance(&self, record: &RecordId) -> Option<Provenance> {
        let Subject { ledger, spec, .. } = self;
        let index = *ledger.sent.get(record)?;
        let write = &ledger.writes[index];
        let destination =
            spec.required().find(|required| required.name == write.output.destination)?;
        let effects = |write: &Write| {
            Vec::from_iter(write.matches.iter().map(|matched| (matched.work, matched.effect)))
        };
        let matched = effects(write);
        if matched
            .iter()
            .all(|&(work, effect)| effect == spec.alternative() || ledger.is_waived(work))
        {
            // Elsewhere, a regular output may count for no single input.
            let is_exact = !destination.has_totals() && !destination.has_background;
            let is_altered = matched.is_empty()
                && ledger
                    .named_in(&write.output.content)
                    .iter()
                    .any(|work| !ledger.is_waived(*work));
            return is_exact.then_some(if is_altered {
                Provenance::Altered
            } else if matched.iter().any(|(work, _)| !ledger.is_waived(*work)) {
                Provenance::Alternative
            } else {
                Provenance::Irregular
            });
        }
        let is_repeated =
            matched.iter().all(|&(work, effect)| ledger.inputs[work].count(effect) > 1);
        let mut earlier = is_repeated.then(|| ledger.writes[..index].iter())?;
        let first = earlier.find(|first| {
            first.output.destination == destination.name && effects(first) == matched
        })?;
        Some(Provenance::Repeats(first.output.record.clone()?, write.event))
    }

    /// Adopts the provenance of a record that a member has received, before it becomes an input.
    pub(super) fn adopt(
        &mut self,
        event: &Observation,
        delivery: &Delivery,
        content: &Content,
        provenance: &Provenance,
    ) {
        let (origin, topic) = (Origin::of(delivery), &delivery.partition.topic.0);
        let is_new = |record: &RecordId| {
            self.spec.setup.owed_by_topic.contains_key(topic)
                && !self.ledger.sent.contains_key(record)
                && !self.ledger.works.contains_key(&origin)
        };
        let Some(record) = delivery.record.clone().filter(is_new) else { return };
        let consumer = Some(self.plan.groups[&*self.name].consumer_of(&event.node, topic).into());
        match provenance {
            Provenance::Repeats(first, write) => {
                let of_first = Origin::Numbered(first.producer.clone(), first.number);
                let work = self.ledger.add_input(of_first, event.id, content);
                self.ledger.works.insert(origin, work);
                let repeats = ProgramEvent::Repeats { of: delivery.clone(), first: first.clone() };
                self.emit(consumer, Some(*write), repeats);
            }
            // Every record owes a hand-written effect.
            _ if !self.spec.declared.is_empty() => {}
            Provenance::Alternative | Provenance::Irregular | Provenance::Altered => {
                let name = Untested::Alternatives(topic).to_string();
                if matches!(provenance, Provenance::Alternative)
                    && self.spec.setup.contract.waiver(&name).is_none()
                {
                    let why = format!(
                        "no serial run shows what `{content}` must cause. Check this service alone, with that as a sample"
                    );
                    let question = Question::untested(&self.name, name, &why);
                    self.emit(None, Some(event.id), ProgramEvent::Asked(question.into()));
                }
                self.ledger.waived.insert(origin, None);
                self.emit(consumer, Some(event.id), ProgramEvent::Waived { record, with: None });
            }
        }
    }

    /// Describes an incomplete input for which another group was excused, if this group gets replies. What it lacks may have
    /// needed the reply that never came.
    pub(super) fn unanswered(&self, other: &Subject) -> Option<String> {
        let ledger = &self.ledger;
        let excused =
            other.ledger.inputs.iter().enumerate().filter(|(work, input)| {
                input.diverted_to.is_some() || other.ledger.is_waived(*work)
            });
        let mut named = excused.flat_map(|(_, input)| ledger.named_in(&input.content));
        let input = named.find_map(|work| {
            let input = &ledger.inputs[work];
            (self.is_incomplete(work) && input.diverted_to.is_none()).then_some(input)
        })?;
        let has_replies = (0..ledger.inputs.len()).any(|work| ledger.is_reply(work));
        has_replies.then(|| format!("{} has given up its work on {input}, and no serial run shows what is owed then. Leave out this fault with `retrial check --skip`", other.name))
    }

    /// Gives another program's record its ids. Of two with the same id, the one that owes outputs has it.
    pub(super) fn identify_foreign(
        &mut self,
        work: InputIndex,
        content: &Content,
        provenance: Option<&Provenance>,
    ) {
        let named = self.ledger.named_in(content);
        if self.ledger.is_waived(work)
            && (!named.is_empty() || matches!(provenance, Some(Provenance::Altered)))
        {
            return;
        }
        for other in named {
            if self.ledger.is_waived(other)
                && self.ledger.inputs[other].topic() == self.ledger.inputs[work].topic()
            {
                self.ledger.ids.remove(other);
            }
        }
        self.identify(work);
    }

    /// Adds the words of a further record of an input, if they are new. Returns true if so.
    pub(super) fn add_repetition(&mut self, work: InputIndex, content: &Content) -> bool {
        let input = &mut self.ledger.inputs[work];
        let is_new = input.content != *content
            && input.repetitions.iter().all(|(known, _)| known != content);
        input.repetitions.extend(is_new.then(|| (content.clone(), slots(content))));
        is_new
    }
}
