//! Executes a contract: decides which owed output each write is, and what is left.
//!
//! 1. A write counts as an output that a record owes, or as part of a total, by the comparison that the contract names (`compare`).
//! 2. Otherwise it counts as an alternative, if the contract permits that one and a fault was injected in this round.
//! 3. Nothing else counts. What is left is a violation or a question (`unexpected`, `residue`), and never passes.
//!
//! | module | contents |
//! |---|---|
//! | `ids`, `items`, `texts` | find the ids in an output, and split a batch into items |
//! | `template`, `alternatives`, `intermediate`, `variables`, `times` | compare an item with the content that a contract gives it |
//! | `declared` | the hand-written entries, and the ids that programs declare |
//! | `ledger`, `serial` | the inputs and the writes of a trial, and of a serial run |
//! | `spec`, `outcomes` | what each record owes under a contract, and what else completes it |
//! | `compare` | the three comparisons |
//! | `delayed`, `order` | the outputs that came only after further input, or in another order |
//! | `unexpected`, `bad_records`, `variations`, `residue` | account for the writes that count for no record |

pub mod alternatives;
mod bad_records;
pub mod compare;
pub mod declared;
mod delayed;
pub mod ids;
mod intermediate;
pub mod items;
pub mod ledger;
mod order;
mod outcomes;
pub mod residue;
pub mod serial;
pub mod spec;
pub mod template;
mod texts;
pub mod times;
pub mod unexpected;
pub mod variables;
mod variations;

use indexmap::IndexMap;
use retrial_history::{Change, Field, Medium, Output, Treatment};
use retrial_plan::{Alternative, Occasion, Plan, ProducerPlan};

use crate::judge::{
    alternatives::has_content,
    declared::{Declared, Problem, is_empty_batch, is_removal, only_column},
    ids::{InputIndex, Slots},
    items::{Item, Layout, lists, without_indices},
    ledger::{Input, Ledger, Origin, Write},
    serial::Class,
    spec::{Destination, Expected, Spec},
    template::{Fields, MASKED},
};

/// What a write means.
#[derive(Default)]
pub struct Reading {
    /// The effects that it is, each with its input.
    pub effects: Vec<(InputIndex, usize)>,
    /// Its items that count for no input.
    pub unmatched: Vec<Item>,
    /// The inputs for which it is an alternative.
    pub diverted: Vec<InputIndex>,
    /// Why it cannot be judged.
    pub doubt: Option<String>,
    /// The first hand-written entry that it matches without belonging to an input.
    pub unattributed: Option<(usize, Problem)>,
}

/// The entries of a contract for which a write may count.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Eligible {
    /// It is another program's write, or the result of a query.
    HandWritten,
    /// Also the outputs that samples cause.
    Caused,
    /// Also the alternatives. That needs a fault in this round, and a destination that the group does not read itself.
    Alternatives,
}

/// Applies the spec of a group or a caller to its ledger.
pub struct Judge<'j> {
    pub plan: &'j Plan,
    pub spec: &'j Spec,
    pub ledger: &'j Ledger,
}

impl Judge<'_> {
    pub fn read(&self, write: &Write, eligible: Eligible) -> Reading {
        let (mut reading, output) = (Reading::default(), &*write.output);
        for (effect, entry) in self.spec.declared.iter().enumerate() {
            if !entry.is_match(output) || is_removal(output) {
                continue;
            }
            match self.inputs_of(entry, output) {
                Ok(works) => reading.effects.extend(works.into_iter().map(|work| (work, effect))),
                Err(Problem::NoId | Problem::NoField)
                    if entry.has_own_ids || self.may_be_unowed(entry) => {}
                Err(problem) if entry.is_via => tracing::debug!(?problem, "not attributed"),
                Err(problem) => _ = reading.unattributed.get_or_insert((effect, problem)),
            }
        }
        if eligible >= Eligible::Caused {
            self.compare(write, eligible == Eligible::Alternatives, &mut reading);
        }
        reading
    }

    /// Returns the inputs of the items in the output of a hand-written entry. That has no content by which an input that is merely
    /// mentioned could be told from one that the work is for. So one field must list them all, unlike `done` beside `failed`.
    pub fn inputs_of(&self, entry: &Declared, output: &Output) -> Result<Vec<InputIndex>, Problem> {
        if output.content.is_truncated {
            return Err(Problem::Truncated);
        }
        let (ids, scope) = (&self.ledger.ids, entry.scope(output).ok_or(Problem::NoField)?);
        let column = only_column(&scope).map(|fields| without_indices(&fields[0].name));
        let is_id = |field: &Field| {
            *field.name == *Field::PLACE || Some(without_indices(&field.name)) == column
        };
        // With an id in the key, a number that is the whole value is something else.
        let has_other =
            scope.fields.iter().any(|field| !is_id(field) && !ids.find_in(field).is_empty());
        let find = |field: &Field| match ids.find_short(&field.value) {
            Some(work) if is_id(field) && !has_other => vec![work],
            _ => ids.find_in(field),
        };
        let items = Layout::default().items(&scope, &find);
        let mut works = Vec::from_iter(items.iter().flat_map(|item| &item.named).copied());
        if works.len() > 1 {
            let lists = lists(&scope, &find)
                .into_values()
                .filter(|list| works.iter().all(|work| list.contains(work)));
            works = lists.min_by_key(Vec::len).ok_or(Problem::Ambiguous)?;
        }
        // A row has a serial key of its own, which equals a small id by chance.
        if works.is_empty() && (entry.has_own_ids || output.medium != Medium::View) {
            works.extend(self.ledger.copied_in(&scope));
        }
        if !works.is_empty() || is_empty_batch(&scope) {
            Ok(works)
        } else if scope.fields.iter().any(|field| ids.has_shared(&field.value)) {
            Err(Problem::SharedId)
        } else {
            Err(Problem::NoId)
        }
    }

    /// True if each of an entry's outputs without an id can be that of a record which is not owed, such as a malformed one.
    fn may_be_unowed(&self, entry: &Declared) -> bool {
        let is_unacknowledged = |origin: &Origin| {
            let Origin::Numbered(name, _) = origin else { return false };
            self.plan.producers.get(&**name).is_some_and(ProducerPlan::is_unacknowledged)
        };
        let unowed = self.ledger.inputs.iter().filter(|input| {
            self.ledger.waived.contains_key(&input.origin) || is_unacknowledged(&input.origin)
        });
        let writes = self.ledger.writes.iter().filter(|write| entry.is_match(&write.output));
        let unexplained = writes.filter(|write| write.matches.is_empty() && write.next.is_none());
        unexplained.count() <= unowed.map(|input| input.receipts.len()).sum()
    }

    /// Compares a write with the outputs that samples cause.
    fn compare(&self, write: &Write, may_divert: bool, reading: &mut Reading) {
        let output = &*write.output;
        if output.content.is_truncated && self.may_hide_work(output) {
            reading.doubt.get_or_insert(format!(
                "an output to {} is too large to be read whole. Send smaller records",
                output.destination
            ));
        }
        let destination = self.spec.destinations.get(&output.destination);
        if destination.is_none() && !may_divert {
            return tracing::debug!("not compared: the destination is not judged");
        }
        let permitted = self.permitted(output).filter(|_| may_divert);
        for item in self.items(write) {
            let before = reading.effects.len();
            destination.inspect(|destination| self.count(destination, write, &item, reading));
            if let Some(alternative) = permitted.filter(|_| reading.effects.len() == before) {
                for work in self.mentioned(output, &item) {
                    self.divert(alternative, output, &item, work, reading);
                }
            }
            if reading.effects.len() == before || destination.is_some_and(|it| it.entries.is_some())
            {
                tracing::debug!(ids = ?item.named, "not attributed: no record owes this content by itself");
                reading.unmatched.push(item);
            }
        }
    }

    /// At a destination that the contract does not describe, only an output about several inputs is a batch.
    pub fn items(&self, write: &Write) -> Vec<Item> {
        let ids = &self.ledger.ids;
        match self.spec.destinations.get(&write.output.destination) {
            Some(destination) => write.items(ids, &destination.layout),
            None if self.ledger.named_in(&write.output.content).len() > 1 => {
                write.items(ids, &self.spec.other_batch)
            }
            None => write.items(ids, &self.spec.other_single),
        }
    }

    pub fn class(&self, work: InputIndex) -> Class {
        Class::of(&self.ledger.inputs[work], self.plan, &self.spec.setup.contract)
    }

    pub fn input_of(&self, class: &Class) -> Option<&Input> {
        Some(&self.ledger.inputs[self.work(class)?])
    }

    /// Returns the index of a generated record or request, if it has arrived.
    pub fn work(&self, class: &Class) -> Option<InputIndex> {
        let Class::Generated(source, number) = class else { return None };
        self.ledger.works.get(&Origin::Numbered(source.clone(), *number)).copied()
    }

    /// Returns the inputs whose ids an item has, or else the one that its output copies.
    pub fn mentioned(&self, output: &Output, item: &Item) -> Vec<InputIndex> {
        if item.named.is_empty() {
            Vec::from_iter(self.ledger.copied_in(&output.content))
        } else {
            item.named.clone()
        }
    }

    fn permitted(&self, output: &Output) -> Option<&Alternative> {
        self.spec.setup.contract.alternative(&output.destination, Occasion::Fault)
    }

    /// True if an item has the content of an alternative in the contract, whether or not it counts as one.
    pub fn is_permitted(&self, output: &Output, item: &Item, work: InputIndex) -> bool {
        self.permitted(output)
            .is_some_and(|alternative| self.replaced(alternative, output, item, work).is_some())
    }

    /// Counts an item as this alternative for an input, if it is that. Returns the effect.
    pub fn divert(
        &self,
        alternative: &Alternative,
        output: &Output,
        item: &Item,
        work: InputIndex,
        reading: &mut Reading,
    ) -> Option<usize> {
        let is_usual = self.spec.destinations.get(&output.destination).is_some_and(|destination| {
            (destination.entries.is_some() || item.named.is_empty())
                && destination.compared(&item.fields).is_some()
        });
        // A second one, such as an alert beside a dead letter, is no repetition.
        let is_second = alternative.instead_of.is_none()
            && self.ledger.inputs[work]
                .diverted_to
                .iter()
                .any(|first| *first != output.destination);
        if is_usual
            || is_second
            || matches!(output.change, Change::Delete(_))
            || reading.diverted.contains(&work)
        {
            return None;
        }
        let effect = self.replaced(alternative, output, item, work)?;
        reading.effects.push((work, effect));
        reading.diverted.push(work);
        Some(effect)
    }

    /// Returns the effect that an item is for an input under this alternative; `None` unless it has the required content.
    fn replaced(
        &self,
        alternative: &Alternative,
        output: &Output,
        item: &Item,
        work: InputIndex,
    ) -> Option<usize> {
        let input = &self.ledger.inputs[work];
        let destination = self
            .spec
            .destinations
            .get(alternative.instead_of.as_deref().unwrap_or(&output.destination));
        let owed = destination.into_iter().flat_map(|destination| {
            self.owed(destination, work)
                .map(|(effect, owed)| (effect, expected(destination, owed, input.slots_for(item))))
        });
        let mut replaced = owed
            .filter(|(_, usual)| has_content(alternative, item, input, usual))
            .map(|(effect, _)| effect);
        match alternative.instead_of {
            Some(_) => replaced.min_by_key(|effect| input.count(*effect)),
            None => (replaced.next().is_some()
                || has_content(alternative, item, input, &Fields::new()))
            .then(|| self.spec.alternative()),
        }
    }

    /// True if it matters that an output cannot be read: its destination is compared, or the contract says nothing about it.
    pub fn may_hide_work(&self, output: &Output) -> bool {
        match self.spec.setup.select(Some(&output.destination)).next() {
            Some(known) => {
                matches!(known.treatment, Treatment::Judged { .. } | Treatment::Asked(_))
            }
            None => {
                self.spec.has_serial_run
                    && output.medium != Medium::Printed
                    && self.spec.setup.contract.waiver(&output.destination).is_none()
            }
        }
    }

    /// Returns the inputs whose output a destination has rejected, each with the outputs in `causes` that it would have been.
    pub fn rejected(&self, output: &Output) -> IndexMap<InputIndex, Vec<usize>> {
        let mut all = IndexMap::<_, Vec<_>>::new();
        if let Some(destination) = self.spec.destinations.get(&output.destination) {
            for item in
                destination.layout.items(&output.content, &|field| self.ledger.ids.find_in(field))
            {
                for work in self.owners(destination, &item) {
                    all.entry(work).or_default().extend(self.equal(destination, &item, work, &[]));
                }
            }
        }
        let entries = self.spec.declared.iter().filter(|entry| entry.is_match(output));
        for work in entries.flat_map(|entry| self.inputs_of(entry, output)).flatten() {
            all.entry(work).or_default();
        }
        all
    }
}

/// Returns the fields that an owed output must have for a record with these words.
pub fn expected(destination: &Destination, owed: &Expected, slots: &Slots) -> Fields {
    let content = &destination.templates[owed.template].content;
    let Some(fields) = &owed.fields else { return template::instantiate(content, slots) };
    let wildcards =
        content.iter().filter(|(name, pattern)| name.contains('*') && *pattern == MASKED);
    fields.iter().chain(wildcards).map(|(name, value)| (name.clone(), value.clone())).collect()
}
