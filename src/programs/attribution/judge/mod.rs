//! Decides which owed output a write is. The rule:
//!
//! 1. An output, or an element of a batch, *belongs* to each record whose id it contains. The contract lists the fields that have
//!    those. Without an id, it belongs to the one record that caused the same content in the serial run or, for an entry that
//!    is not from such a run, to the one whose whole value it has.
//! 2. It *counts* as an output that this record owes if the two are equal, apart from what the contract masks. An entry of a
//!    store counts only as long as it has that value. A hand-written entry masks all that its pattern leaves open. A running
//!    total that has redelivered records once more counts twice (`repeats`).
//! 3. Otherwise it counts as an alternative, if the contract permits that one and a fault was injected in this round.
//! 4. Nothing else counts. What belongs to no record is compared by its number or its final value (`totals`). What is left
//!    then is `unexpected`, and never passes.
//!
//! A record is complete if it has one of its permitted `outcomes`.
//!
//! That is sound because an id is a value of one record alone, so only work on that record can have written it. Each output
//! counts for at most one owed output of a record, so a loss leaves one with nothing, a repetition gives one two, and an
//! altered or swapped value is a loss. The judge only reports what does not count. Whether that may be intended is for
//! `fold::patches` to ask, which is private to the fold.
//!
//! | module | contents |
//! |---|---|
//! | `ids` | the words of an input, and where its ids occur |
//! | `items`, `texts` | split a batch into items, each a tree of values |
//! | `template`, `alternatives`, `intermediate` | compare an item with `causes`, `permit` and `intermediate` of a contract |
//! | `declared` | the hand-written entries, and the ids that programs declare |
//! | `ledger` | the inputs and the writes of one group, caller or input |
//! | `serial`, `retries` | the same of a serial run, without the aborted sends that it retries |
//! | `spec` | the expected outputs of each record under a contract |
//! | `outcomes` | the sets of those, and of alternatives, that complete a record |
//! | `delayed` | finds the outputs that came only after further input |
//! | `variables`, `order` | check that a generated id has one value, and the order of one record's outputs |
//! | `times` | checks that a time has its distance from the clock |
//! | `kept` | checks that an entry keeps the time or the id that it has got first |
//! | `totals`, `repeats` | compare the outputs that belong to no single record, and running totals |
//! | `unusual`, `lost` | what is known of those after unusual records, and after a lost, repeated or reordered record |
//! | `stale` | tells a final value that lacks work from one that a zombie has set back |
//! | `transient` | the entries that a program must remove again, such as locks |
//! | `shares` | finds the work in a total that followed a record's alternative or rejection |
//! | `unexpected`, `bad_records` | account for the outputs that count for no record, and for those of a malformed one |
//! | `variations`, `sources` | how an output may follow the fields of an unusual record, and which of those it is computed from |
//! | `doubtful` | those of them that only their owner can decide |

pub mod alternatives;
pub mod bad_records;
pub mod declared;
pub mod delayed;
pub mod doubtful;
pub mod ids;
pub mod intermediate;
pub mod items;
pub mod kept;
pub mod ledger;
pub mod lost;
pub mod order;
mod outcomes;
pub mod repeats;
pub mod retries;
pub mod serial;
pub mod shares;
mod sources;
pub mod spec;
mod stale;
pub mod template;
pub mod texts;
pub mod times;
pub mod totals;
pub mod transient;
pub mod unexpected;
pub mod unusual;
pub mod variables;
mod variations;

use indexmap::IndexMap;
use retrial_history::{Change, Field, Medium, Output, Standing};
use retrial_plan::{Alternative, Occasion, Plan, ProducerPlan};

use crate::judge::{
    alternatives::has_content,
    declared::{Declared, Problem, is_empty_batch, is_removal, only_column},
    ids::{InputIndex, Slots},
    items::{Item, Layout, apply_mask, lists, without_indices},
    ledger::{Ledger, Origin, Write},
    repeats::{is_multiple, repeated},
    serial::Class,
    spec::{Destination, Expected, Spec},
    template::{Fields, Known, MASKED, differences},
};

/// What a write means.
#[derive(Default)]
pub(crate) struct Reading {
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
pub(crate) enum Eligible {
    /// It is another program's write, or the result of a query.
    HandWritten,
    /// Also the outputs that samples cause.
    Caused,
    /// Also the alternatives. That needs a fault in this round, and a destination that the group does not read itself.
    Alternatives,
}

/// Applies the spec of a group or a caller to its ledger.
pub(crate) struct Judge<'j> {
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
            if reading.effects.len() == before
                || destination.is_some_and(|own| own.entries.is_some())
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

    /// Returns the input of a generated record or request, if it has arrived.
    pub fn work(&self, class: &Class) -> Option<InputIndex> {
        let Class::Generated(source, number) = class else { return None };
        self.ledger.works.get(&Origin::Numbered(source.clone(), *number)).copied()
    }

    /// Returns the inputs that an item belongs to.
    fn owners(&self, destination: &Destination, item: &Item) -> Vec<InputIndex> {
        if !item.named.is_empty() {
            return item.named.clone();
        }
        Vec::from_iter(
            destination
                .compared(&item.fields)
                .and_then(|fields| self.work(destination.owner(&fields)?)),
        )
    }

    /// Returns the outputs that an input owes at a destination, each with its effect.
    pub fn owed<'d>(
        &self,
        destination: &'d Destination,
        work: InputIndex,
    ) -> impl Iterator<Item = (usize, &'d Expected)> + use<'d> {
        (destination.first_effect..)
            .zip(destination.owed.get(&self.class(work)).into_iter().flatten())
    }

    /// True if an item is this output of an input, apart from a further mask.
    fn is_equal(
        &self,
        destination: &Destination,
        owed: &Expected,
        item: &Item,
        work: InputIndex,
        mask: &[String],
    ) -> bool {
        let slots = self.ledger.inputs[work].slots_for(item);
        if item.named.is_empty() || !owed.is_named {
            item.named.is_empty()
                && !owed.is_named
                && destination.compared(&item.fields) == owed.fields
        } else if mask.is_empty() {
            let (content, known) = (
                &destination.templates[owed.template].content,
                Known { input: Some(slots), previous: None },
            );
            template::read(content, &item.fields, known)
                .is_some_and(|actual| owed.fields.iter().all(|expected| actual == *expected))
        } else {
            let [actual, expected] = [item.fields.clone(), expected(destination, owed, slots)]
                .map(|fields| apply_mask(mask, fields));
            differences(&actual, &expected).is_empty()
        }
    }

    /// Returns the effects of the outputs of an input that an item equals, apart from a further mask.
    fn equal(
        &self,
        destination: &Destination,
        item: &Item,
        work: InputIndex,
        mask: &[String],
    ) -> impl Iterator<Item = usize> {
        let owed = self.owed(destination, work);
        owed.filter(move |(_, owed)| self.is_equal(destination, owed, item, work, mask))
            .map(|(effect, _)| effect)
    }

    /// Returns how often the entry of a write had an effect before it.
    pub fn held(&self, write: &Write, work: InputIndex, effect: usize) -> usize {
        let held =
            write.previous.iter().flat_map(|previous| &self.ledger.writes[*previous].matches);
        held.filter(|matched| (matched.work, matched.effect) == (work, effect)).count()
    }

    /// Counts an item as an output that one input owes, if it is one apart from a further mask. Returns the effect.
    pub fn count_for(
        &self,
        write: &Write,
        item: &Item,
        work: InputIndex,
        mask: &[String],
        reading: &mut Reading,
    ) -> Option<usize> {
        let destination = self.spec.destinations.get(&write.output.destination)?;
        // Equal outputs count in turn. What the entry held before this write is replaced by it.
        let effect = self.equal(destination, item, work, mask).min_by_key(|effect| {
            let new = reading.effects.iter().filter(|new| **new == (work, *effect)).count();
            self.ledger.inputs[work].count(*effect) + new - self.held(write, work, *effect)
        })?;
        reading.effects.push((work, effect));
        Some(effect)
    }

    /// Counts an item for each input that owes it or, twice, for the one whose work it has again.
    fn count(&self, destination: &Destination, write: &Write, item: &Item, reading: &mut Reading) {
        let (before, inputs) = (reading.effects.len(), &self.ledger.inputs);
        if destination.entries.is_some() {
            return;
        }
        for work in self.owners(destination, item) {
            if self.count_for(write, item, work, &[], reading).is_none()
                && let Some((effect, expected)) = self.nearest(destination, item, work)
                && self.held(write, work, effect) > 0
                && is_multiple(&item.fields, &expected, inputs[work].receipts.len())
            {
                reading.effects.extend([(work, effect); 2]);
            }
        }
        if reading.effects.len() == before
            && let Some(effect) = repeated(inputs, |work| self.class(work), destination, item)
        {
            reading.effects.extend([effect; 2]);
        }
    }

    /// Returns the output of an input from which an item with its id differs least, as its effect and its expected fields.
    pub fn nearest(
        &self,
        destination: &Destination,
        item: &Item,
        work: InputIndex,
    ) -> Option<(usize, Fields)> {
        let input = &self.ledger.inputs[work];
        let named = self
            .owed(destination, work)
            .filter(|(_, owed)| owed.is_named && !item.named.is_empty());
        let all = named
            .map(|(effect, owed)| (effect, expected(destination, owed, input.slots_for(item))));
        all.min_by_key(|(effect, expected)| {
            (differences(&item.fields, expected).len(), input.count(*effect))
        })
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
            Some(known) => matches!(known.standing, Standing::Judged { .. } | Standing::Asked(_)),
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
pub(crate) fn expected(destination: &Destination, owed: &Expected, slots: &Slots) -> Fields {
    let content = &destination.templates[owed.template].content;
    let Some(fields) = &owed.fields else { return template::instantiate(content, slots) };
    let wildcards =
        content.iter().filter(|(name, pattern)| name.contains('*') && *pattern == MASKED);
    fields.iter().chain(wildcards).map(|(name, value)| (name.clone(), value.clone())).collect()
}
