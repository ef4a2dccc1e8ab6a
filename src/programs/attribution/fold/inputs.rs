//! Adds records, their copies in retry topics, requests and declared items to the ledger.

use std::{collections::BTreeSet, sync::Arc};

use retrial_history::{Change, Content, Delivery, Medium, Output, ProgramEvent, Source};

use super::{
    pipeline::Provenance,
    subject::{Derived, Role, Subject, processed},
};
use crate::{
    judge::{
        Eligible,
        declared::is_removal,
        ids::{is_time, is_unmistakable},
        ledger::{Match, Origin},
        serial::Class,
    },
    recording::Observation,
};

impl Subject {
    pub(super) fn on_input(
        &mut self,
        event: &Observation,
        retrial_history::Input { source, content }: &retrial_history::Input,
        provenance: Option<&Provenance>,
    ) {
        // Callers with a common hop see each other's requests there.
        let shares_hop = self.plan.callers.get(&*event.node).is_some_and(|caller| {
            self.spec.has_serial_run
                || caller.hops().any(|hop| {
                    self.spec.declared.iter().any(|entry| *entry.name == hop.observable.to_string())
                })
        });
        match (source, &self.role) {
            (Source::Record(delivery), Role::Group(topics))
                if self.machines.contains(&event.node) =>
            {
                let is_input = topics.contains(&delivery.partition.topic.0);
                if !self.on_copy(event, delivery) && is_input {
                    if let Some(provenance) = provenance {
                        self.adopt(event, delivery, content, provenance);
                    }
                    self.on_record(event, delivery, content, provenance);
                }
            }
            (Source::Request(number), Role::Caller) if shares_hop => {
                let origin = Origin::Numbered(event.node.clone(), *number);
                let work = self.ledger.add_input(origin, event.id, content);
                self.identify(work);
            }
            (Source::Response(number), Role::Answered(field)) if shares_hop => {
                let (field, id) = (field.clone(), &content.fields[0].value);
                if !self.declare(Origin::Numbered(event.node.clone(), *number), event, &field, id) {
                    self.doubt(&format!(
                        "the response to request {number} of {} has the id {id}, like an earlier one. Either the service has \
                         forgotten that request, or `response-id` is wrong",
                        event.node
                    ));
                }
            }
            _ => {}
        }
    }

    fn on_record(
        &mut self,
        event: &Observation,
        delivery: &Delivery,
        content: &Content,
        provenance: Option<&Provenance>,
    ) {
        let work = self.ledger.add_input(Origin::of(delivery), event.id, content);
        self.ledger.inputs[work].owed_since.get_or_insert(event.id);
        self.ledger.add_receipt(work, event, delivery);
        let class = self.judge().class(work);
        let is_foreign = self.spec.has_serial_run && matches!(class, Class::Other(_));
        let is_first = self.ledger.inputs[work].receipts.len() == 1;
        if is_foreign && (is_first || self.add_repetition(work, content)) {
            self.identify_foreign(work, content, provenance);
        } else if is_first {
            self.identify(work);
        }
        self.attribute_early_writes(event, work);
        let is_split =
            self.spec.setup.contract.split.contains_key(delivery.partition.topic.as_str());
        if let (true, Class::Other(class), Some(record)) =
            (is_split, class.clone(), delivery.record.clone())
        {
            self.emit(
                Some(event.node.clone()),
                Some(event.id),
                ProgramEvent::Classified { record, class },
            );
        }
        let is_new =
            is_foreign && !self.spec.reached.contains_key(&class) && !self.ledger.is_waived(work);
        // What the group has sent itself for no record, such as a probe at its start, is no input of a serial run either.
        let is_own =
            delivery.record.as_ref().is_some_and(|record| self.ledger.sent.contains_key(record));
        if is_new && !is_own {
            let sample = class.sample(&self.plan);
            self.doubt(&format!(
                "the serial run had no such record in {sample}, so what it owes is unknown. Declare \
                 the `effect`"
            ));
        }
        let is_equal = |(at, other): (usize, &crate::judge::ledger::Input)| {
            at != work && other.content == *content
        };
        if is_foreign
            && !self.ledger.is_waived(work)
            && !self.owed(work).is_empty()
            && self.ledger.named_in(content).is_empty()
            && self.ledger.inputs.iter().enumerate().any(is_equal)
        {
            self.doubt(
                "it received two equal records, whose outputs cannot be told apart. If one is a \
                 resend, set `unique = true` for their producer",
            );
        }
        if self.owed(work).is_empty() {
            let receipt = Some(self.ledger.inputs[work].receipts.len() - 1);
            self.emit_about(Match { work, effect: 0, receipt }, event.id, processed);
        }
    }

    /// A receipt is recorded once its whole response has arrived, and a program may have worked on the beginning by then.
    fn attribute_early_writes(&mut self, event: &Observation, work: crate::judge::ids::InputIndex) {
        const MAX_WRITES: usize = 256;
        if !self.spec.has_serial_run || self.ledger.inputs[work].receipts.len() > 1 {
            return;
        }
        for index in self.ledger.writes.len().saturating_sub(MAX_WRITES)..self.ledger.writes.len() {
            let write = &self.ledger.writes[index];
            if write.output.by == event.node
                && write.unmatched.iter().any(|item| item.named.is_empty())
                && self.ledger.named_in(&write.output.content).contains(&work)
            {
                let mut effects = self.read(index, Eligible::Caused, false);
                effects.retain(|effect| effect.0 == work);
                self.settle(index, effects, |matched| matched.work == work);
            }
        }
    }

    /// Handles the receipt of a record that the group has sent itself. Returns false if it continues no known work.
    fn on_copy(&mut self, event: &Observation, delivery: &Delivery) -> bool {
        let Some((record, index)) = delivery
            .record
            .as_ref()
            .and_then(|record| Some((record, *self.ledger.sent.get(record)?)))
        else {
            return false;
        };
        self.forward(index);
        let (originals, is_copy) = match self.copies.get(record) {
            Some(originals) => (originals.clone(), originals.len() == 1),
            None => (self.ledger.writes[index].matches.clone(), false),
        };
        self.reads.extend(is_copy.then(|| delivery.partition.topic.0.clone()));
        for Match { work, receipt, .. } in &originals {
            let original = receipt
                .filter(|_| !is_copy)
                .map(|receipt| &self.ledger.inputs[*work].receipts[receipt].delivery);
            self.ledger.add_receipt(*work, event, &original.unwrap_or(delivery).clone());
        }
        !originals.is_empty()
    }

    /// Notes that the work on some records continues with the one that this write has sent, as in a retry topic.
    pub(super) fn forward(&mut self, index: usize) {
        let write = &self.ledger.writes[index];
        let (event, output) = (write.event, Arc::clone(&write.output));
        let is_final = self.spec.declared.iter().any(|entry| entry.is_match(&output))
            || output.change != Change::Append;
        let Some(copy) =
            output.record.as_ref().filter(|record| !is_final && !self.copies.contains_key(record))
        else {
            return;
        };
        let mut works = self.ledger.named_in(&output.content);
        works.extend(works.is_empty().then(|| self.ledger.copied_in(&output.content)).flatten());
        // A program with one topic may be producing its own input.
        if works.is_empty() && !self.spec.has_serial_run && self.reads.len() > 1 {
            self.doubt(&format!(
                "`{}`, which it sent to {} and reads itself, has no id of a record. Put {{uuid}} or {{id}} into the records, or list their `ids` in the contract",
                output.content, output.destination
            ));
        }
        let originals: Vec<_> =
            works.into_iter().map(|work| self.in_hand(work, &output.by)).collect();
        for original in &originals {
            tracing::debug!(work = original.work, "forwarded: the group reads this topic");
            self.emit_about(*original, event, |of| ProgramEvent::Forwarded {
                of,
                copy: copy.clone(),
            });
            original.receipt.inspect(|receipt| {
                self.ledger.inputs[original.work].receipts[*receipt].is_open = false
            });
        }
        self.copies.insert(copy.clone(), originals);
    }

    /// Adds an input that is known only by its id, and attributes the earlier writes that have it. Returns false if the id
    /// is not new.
    pub(super) fn declare(
        &mut self,
        origin: Origin,
        event: &Observation,
        field: &str,
        id: &str,
    ) -> bool {
        if self.ledger.ids.find_short(id).is_some() {
            return false;
        }
        let work = self.ledger.add_input(origin, event.id, &Content::of([(field, id)]));
        self.ledger.ids.add_short(id, work);
        if is_unmistakable(id) && !is_time(id) {
            self.ledger.ids.add(id, work);
        }
        let start = crate::judge::ids::words(id)
            .flat_map(|word| word.split('-'))
            .max_by_key(|part| (crate::judge::ids::has_digit(part), part.len()));
        let start = start.unwrap_or(id).to_ascii_lowercase();
        let mut due = BTreeSet::new();
        for index in 0..self.ledger.writes.len() {
            let write = &self.ledger.writes[index];
            let has_it = write
                .output
                .content
                .fields
                .iter()
                .flat_map(|field| [&field.name, &field.value])
                .any(|text| text.to_ascii_lowercase().contains(&start));
            if due.remove(&index) || has_it {
                due.extend(write.next);
                let mut effects = self.read(index, Eligible::HandWritten, false);
                effects.retain(|effect| effect.0 == work);
                self.settle(index, effects, |matched| matched.work == work);
            }
        }
        true
    }

    pub(super) fn on_declaration(&mut self, event: &Observation, output: &Arc<Output>) {
        let Role::Input(accepted, all) = &mut self.role else { return };
        if !self.machines.contains(&output.by) && output.medium != Medium::View {
            return;
        }
        if accepted.matched(output, true).is_some() {
            self.near_misses.insert(accepted.name.clone(), Arc::clone(output));
        }
        let ids = match &output.change {
            _ if !accepted.is_match(output) || is_removal(output) => return,
            Change::Rejected(_) => return,
            Change::Unknown(why) => Err(why.to_string()),
            _ => accepted.declarations(output),
        };
        all.push(Arc::clone(output));
        for id in ids.inspect_err(|why| self.doubt(why)).unwrap_or_default() {
            let (request, at) = (self.ledger.inputs.len() as u64, self.derived.len());
            if self.declare(Origin::Numbered(self.name.clone(), request), event, "id", &id) {
                self.ledger.inputs[request as usize].owed_since = Some(event.id);
                let accepted = ProgramEvent::Accepted { request, id, by: output.by.clone() };
                self.derived.insert(
                    at,
                    Derived { node: self.name.clone(), cause: Some(event.id), event: accepted },
                );
            }
        }
    }
}
