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
//! A record is complete if each output that it owes counts once, or if an alternative does.
//!
//! That is sound because an id is a value of one record alone, so only work on that record can have written it. Each output
//! counts for at most one owed output of a record, so a loss leaves one with nothing, a repetition gives one two, and an
//! altered or swapped value is a loss. Where the rule finds nothing, `propose` may suggest an addition to the contract. The
//! judge applies that like any other entry, so that the trial can go on, but records the [`Assumption`]. `questions` asks
//! about each, which makes the verdict unknown. So no guess turns a violation into a pass.

use std::collections::BTreeSet;

use retrial_history::{Change, Field, Medium, Output, Standing};
use retrial_plan::{Alternative, Plan, ProducerPlan, longest_match};

use crate::{
    declared::{Declared, Problem, is_empty_batch, is_removal, only_column},
    ids::{self, Slots, Work},
    items::{Fields, Item, is_masked, items, lists, payload, without_indices},
    ledger::{Assumption, Given, Ledger, Origin, Write, last_name},
    repeats::{Growth, growth, repeated},
    serial::Class,
    template::{self, Known, contrast, differences},
    terms::{Destination, Owed, Terms},
};

/// What a write means.
#[derive(Default)]
pub(crate) struct Reading {
    /// The effects that it is, each with its input.
    pub effects: Vec<(Work, usize)>,
    /// The proposals on which some of those depend.
    pub assumptions: Vec<Assumption>,
    /// Its items that count for no input, with their fields as they are compared.
    pub unmatched: Vec<Item>,
    /// The inputs for which it is not what they owe, each with the difference.
    pub differing: Vec<(Work, String)>,
    /// The inputs for which it is an alternative.
    pub diverted: Vec<Work>,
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

/// Suggests additions to a contract, each with the line that adds it. The judge checks them, and records that it has used one.
pub(crate) trait Proposer {
    /// True if a retry may have changed these fields.
    fn may_vary(&self, fields: &[String]) -> bool;
    /// Returns the line that masks them.
    fn mask_line(&self, destination: &Destination, fields: &[String]) -> String;
    /// Returns the alternatives that an item may be for an input, the narrowest first.
    fn alternatives(
        &self,
        judge: &Judge<'_>,
        output: &Output,
        item: &Item,
        work: Work,
    ) -> Vec<(Alternative, String)>;
}

/// Applies the terms of a group or a caller to its ledger.
pub(crate) struct Judge<'j> {
    pub plan: &'j Plan,
    pub terms: &'j Terms,
    pub ledger: &'j Ledger,
    pub proposer: &'j dyn Proposer,
}

impl Judge<'_> {
    pub fn read(&self, write: &Write, eligible: Eligible) -> Reading {
        let (mut reading, output) = (Reading::default(), &*write.output);
        for (effect, entry) in self.terms.declared.iter().enumerate() {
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
    pub fn inputs_of(&self, entry: &Declared, output: &Output) -> Result<Vec<Work>, Problem> {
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
        let items = items(&scope, &find, false, &[]);
        let mut works =
            Vec::from_iter(items.iter().flat_map(|item| &item.named).map(|(work, _)| *work));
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
        let unexplained = writes.filter(|write| write.credits.is_empty() && write.next.is_none());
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
        let destination = self.terms.destinations.get(&output.destination);
        let may_divert = may_divert && output.medium != Medium::Printed;
        if destination.is_none() && !may_divert {
            return tracing::debug!("not compared: the destination is not judged");
        }
        let is_whole = destination.is_some_and(|destination| destination.entries.is_some());
        let mask = destination.map_or(&[][..], |destination| &destination.mask);
        for mut item in write.items(&self.ledger.ids, is_whole, mask) {
            let before = reading.effects.len();
            let owners = destination.map(|destination| self.owners(destination, &item));
            let differing = reading.differing.len();
            for (work, ids) in owners.unwrap_or_default() {
                let destination = destination.expect("it has owners");
                self.count(destination, write, &item, (work, ids), reading);
            }
            if reading.effects.len() > before {
                continue;
            }
            if let Some((work, effect)) = destination.and_then(|destination| {
                repeated(&self.ledger.inputs, |work| self.class(work), destination, &item)
            }) {
                reading.differing.truncate(differing);
                reading.effects.extend([(work, effect); 2]);
                continue;
            }
            let compared = destination.and_then(|destination| destination.compared(&item.fields));
            if may_divert && (compared.is_none() || !(is_whole || item.named.is_empty())) {
                self.divert(output, &item, reading);
            }
            if destination.is_some() && (is_whole || reading.effects.len() == before) {
                tracing::debug!(ids = ?item.named, "not attributed: no record owes this content by itself");
                item.is_expected = compared.is_some();
                item.fields = compared.unwrap_or(item.fields);
                reading.unmatched.push(item);
            }
        }
    }

    pub fn class(&self, work: Work) -> Class {
        Class::of(&self.ledger.inputs[work], self.plan, &self.terms.setup.contract)
    }

    /// Returns the input of a generated record or request, if it has arrived.
    pub fn work(&self, class: &Class) -> Option<Work> {
        let Class::Generated(source, number) = class else { return None };
        self.ledger.works.get(&Origin::Numbered(source.clone(), *number)).copied()
    }

    /// Returns the inputs that an item belongs to, each with the number of its ids.
    fn owners(&self, destination: &Destination, item: &Item) -> Vec<(Work, usize)> {
        if destination.entries.is_some() {
            return Vec::new();
        } else if !item.named.is_empty() {
            return item.named.clone();
        }
        let owner = destination
            .compared(&item.fields)
            .and_then(|fields| self.work(destination.owner(&fields)?));
        owner.map(|work| (work, 0)).into_iter().collect()
    }

    /// True if an item is this output of an input, apart from the fields of `ignored`.
    fn is_equal(
        &self,
        destination: &Destination,
        owed: &Owed,
        item: &Item,
        (work, ids): (Work, usize),
        ignored: &[String],
    ) -> bool {
        let cause = &destination.templates[owed.template];
        let slots = self.ledger.inputs[work].slots_for(item);
        // A list may have a record twice. An id in a new field, such as `refund_of`, is no repetition.
        let is_listed_again = ids >= 2 * owed.ids
            && item.fields.keys().all(|name| longest_match(&cause.content, name).is_some());
        if ids == 0 {
            return destination.compared(&item.fields) == owed.fields;
        } else if cause.batched || item.named.len() > 1 || is_listed_again {
            return template::contains(&item.fields, &expected(destination, owed, slots));
        }
        let (mut content, mut fields, mut expected) =
            (cause.content.clone(), item.fields.clone(), owed.fields.clone());
        content.retain(|name, _| !is_masked(ignored, name));
        expected
            .iter_mut()
            .chain([&mut fields])
            .for_each(|fields| fields.retain(|name, _| !is_masked(ignored, name)));
        let known = Known { input: Some(slots), previous: None };
        let has_header = |(name, value): (&String, &String)| {
            item.headers.get(name) == Some(value) || is_masked(ignored, name)
        };
        template::read(&content, &fields, known)
            .is_some_and(|read| expected.is_none_or(|expected| read == expected))
            && (item.headers.is_empty() && !item.is_alone
                || headers(owed, slots).iter().all(has_header))
    }

    /// Counts an item for an output that one input owes, if it is one.
    fn count(
        &self,
        destination: &Destination,
        write: &Write,
        item: &Item,
        (work, ids): (Work, usize),
        reading: &mut Reading,
    ) {
        let held = write.previous.map_or(&[][..], |previous| &self.ledger.writes[previous].credits);
        let in_entry = |effect| {
            held.iter().filter(|credit| (credit.work, credit.effect) == (work, effect)).count()
        };
        let all = (destination.first_effect..)
            .zip(destination.owed.get(&self.class(work)).into_iter().flatten());
        let mut all: Vec<_> = all.filter(|(_, owed)| (owed.ids == 0) == (ids == 0)).collect();
        // Equal outputs count in turn. What the entry held before this write is replaced by it.
        all.sort_by_cached_key(|(effect, _)| {
            let new = reading.effects.iter().filter(|new| **new == (work, *effect)).count();
            self.ledger.inputs[work].count(*effect) + new - in_entry(*effect)
        });
        let find = |ignored: &[String]| {
            all.iter()
                .find(|(_, owed)| self.is_equal(destination, owed, item, (work, ids), ignored))
        };
        if let Some((effect, owed)) = find(&[]) {
            return reading.effects.extend(vec![(work, *effect); (ids / owed.ids.max(1)).max(1)]);
        }
        let actual: Fields = item.fields.clone().into_iter().chain(item.headers.clone()).collect();
        let slots = self.ledger.inputs[work].slots_for(item);
        let others = all.iter().map(|(effect, owed)| {
            let mut expected = expected(destination, owed, slots);
            expected.extend(item.headers.clone().into_iter().chain(headers(owed, slots)));
            (*effect, expected)
        });
        let Some((effect, expected)) =
            others.min_by_key(|(_, expected)| differences(&actual, expected).len())
        else {
            return;
        };
        let differing = Vec::from_iter(differences(&actual, &expected).into_iter().cloned());
        let how = contrast(&actual, &expected);
        let assume = |effect| {
            let answer = self.proposer.mask_line(destination, &differing);
            Assumption { work, effect, how: how.clone(), answer }
        };
        if in_entry(effect) > 0
            && let Some(growth) = growth(self.ledger, write, work, [&actual, &expected])
        {
            reading.effects.extend([(work, effect); 2]);
            reading.assumptions.extend((growth == Growth::Unexplained).then(|| assume(effect)));
        } else if self.proposer.may_vary(&differing)
            && let Some((effect, _)) = find(&differing)
        {
            reading.effects.push((work, *effect));
            reading.assumptions.push(assume(*effect));
        } else if write.output.medium != Medium::Printed && destination.asked.is_none() {
            reading.differing.push((work, how));
        }
    }

    /// Returns the inputs whose ids an item has, or else the one that its output copies.
    pub fn mentioned(&self, output: &Output, item: &Item) -> Vec<Work> {
        let mut works: Vec<_> = item.named.iter().map(|(work, _)| *work).collect();
        works.extend(works.is_empty().then(|| self.ledger.copied_in(&output.content)).flatten());
        works
    }

    /// True if an item has the content of an alternative in the contract, whether or not it counts as one.
    pub fn is_permitted(&self, output: &Output, item: &Item, work: Work) -> bool {
        longest_match(&self.terms.setup.contract.permit, &output.destination)
            .is_some_and(|(_, alternative)| self.replaced(alternative, item, work).is_some())
    }

    /// Counts an item as an alternative for each input that it belongs to, if the contract permits that or one is proposed.
    fn divert(&self, output: &Output, item: &Item, reading: &mut Reading) {
        if matches!(output.change, Change::Delete(_)) {
            return;
        }
        let mut works = self.mentioned(output, item);
        works.retain(|work| !reading.diverted.contains(work));
        let permitted = longest_match(&self.terms.setup.contract.permit, &output.destination);
        for work in works {
            // A second one, such as an alert beside a dead letter, is no repetition.
            let first = self.ledger.inputs[work].diverted_to.as_ref();
            let is_first = first.is_none_or(|first| *first == output.destination);
            let replaced = |alternative: &Alternative| {
                let may_count = is_first || alternative.instead_of.is_some();
                self.replaced(alternative, item, work).filter(|_| may_count)
            };
            let effect = match permitted {
                Some((_, alternative)) => replaced(alternative),
                None => self.proposer.alternatives(self, output, item, work).into_iter().find_map(
                    |(proposed, answer)| {
                        let effect = replaced(&proposed)?;
                        reading.assumptions.push(Assumption {
                            work,
                            effect,
                            how: output.to_string(),
                            answer,
                        });
                        Some(effect)
                    },
                ),
            };
            if let Some(effect) = effect {
                reading.effects.push((work, effect));
                reading.diverted.push(work);
            }
        }
    }

    /// Returns the effect that an item is for an input under this alternative; `None` unless it has the required content.
    fn replaced(&self, alternative: &Alternative, item: &Item, work: Work) -> Option<usize> {
        let input = &self.ledger.inputs[work];
        let known = Known { input: Some(input.slots_for(item)), previous: None };
        let present =
            lower_words(item.fields.values().chain(item.headers.values()).map(String::as_str));
        let has = |needed: BTreeSet<String>| match alternative.content.is_empty() {
            true => needed.is_subset(&present) && has_values(item, input, &needed),
            false => alternative.content.iter().all(|(name, pattern)| {
                item.fields
                    .get(name)
                    .and_then(|value| template::read_value(pattern, name, value, known))
                    .is_some()
            }),
        };
        let Some(name) = &alternative.instead_of else {
            let values = |slots: &Slots| {
                let own = slots
                    .iter()
                    .filter(|(slot, word)| slot.starts_with(Field::VALUE) && *word != "null");
                lower_words(own.map(|(_, word)| &**word))
            };
            let repeated = input.repetitions.iter().map(values).filter(|words| !words.is_empty());
            let has_payload = repeated.chain([self.payload_words(work)]).any(has);
            return has_payload.then(|| self.terms.alternative());
        };
        let destination = self.terms.destinations.get(&**name)?;
        let all = (destination.first_effect..).zip(destination.owed.get(&self.class(work))?);
        let replaced = all.filter(|(_, owed)| has(self.copied_words(destination, owed, work)));
        replaced.map(|(effect, _)| effect).min_by_key(|effect| input.count(*effect))
    }

    /// Returns the words of an input's value. A program may leave out a field that is null.
    pub fn payload_words(&self, work: Work) -> BTreeSet<String> {
        let fields = payload(&self.ledger.inputs[work].content);
        lower_words(fields.map(|Field { value, .. }| &**value).filter(|value| *value != "null"))
    }

    /// Returns those of them that an owed output contains.
    pub fn copied_words(
        &self,
        destination: &Destination,
        owed: &Owed,
        work: Work,
    ) -> BTreeSet<String> {
        let expected = expected(destination, owed, self.ledger.inputs[work].slots());
        &lower_words(expected.values().map(String::as_str)) & &self.payload_words(work)
    }

    /// True if it matters that an output cannot be read: its destination is compared, or the contract says nothing about it.
    pub fn may_hide_work(&self, output: &Output) -> bool {
        match self.terms.setup.select(Some(&output.destination)).next() {
            Some(known) => matches!(known.standing, Standing::Judged { .. } | Standing::Asked(_)),
            None => {
                self.terms.has_serial_run
                    && output.medium != Medium::Printed
                    && self.terms.setup.contract.waiver(&output.destination).is_none()
            }
        }
    }

    /// Returns the inputs whose output a destination has rejected, each with the effects that it would have been.
    pub fn rejected(&self, output: &Output) -> Vec<(Work, Vec<usize>)> {
        let caused = self.terms.destinations.get(&output.destination);
        let mut all = caused.map(|it| self.rejected_at(it, output)).unwrap_or_default();
        let entry = self.terms.declared.iter().rfind(|entry| entry.is_match(output));
        for work in entry.and_then(|entry| self.inputs_of(entry, output).ok()).unwrap_or_default() {
            if all.iter().all(|(known, _)| *known != work) {
                all.push((work, Vec::new()));
            }
        }
        all
    }

    fn rejected_at(&self, destination: &Destination, output: &Output) -> Vec<(Work, Vec<usize>)> {
        let items = items(
            &output.content,
            &|field| self.ledger.ids.find_in(field),
            false,
            &destination.mask,
        );
        let all = items.iter().flat_map(|item| {
            let owners = match destination.entries {
                Some(_) => item.named.clone(),
                None => self.owners(destination, item),
            };
            owners.into_iter().map(move |(work, ids)| {
                let owed = (destination.first_effect..)
                    .zip(destination.owed.get(&self.class(work)).into_iter().flatten());
                let equal = owed
                    .filter(|(_, owed)| self.is_equal(destination, owed, item, (work, ids), &[]));
                (work, equal.map(|(effect, _)| effect).collect())
            })
        });
        all.collect()
    }
}

/// True if an item has the values of an input that consist of the `needed` words. It may rename them or wrap them in a text. But
/// a number keeps its sign and its fraction, and a field that is named like one of them counts only for that one.
fn has_values(item: &Item, input: &Given, needed: &BTreeSet<String>) -> bool {
    let is_numeric = |character: char| character.is_ascii_digit() || ".-".contains(character);
    let number = |text: &str| text.trim_end_matches('.').parse::<f64>().ok();
    let values = payload(&input.content)
        .map(|field| (last_name(&field.name), &*field.value, lower_words([&*field.value])))
        .filter(|(.., words)| !words.is_empty() && words.is_subset(needed));
    let values = Vec::from_iter(values);
    values.iter().all(|(name, value, words)| {
        let places = item.fields.iter().chain(&item.headers).filter(|(place, text)| {
            let place = last_name(place);
            place == *name
                || values.iter().all(|(other, ..)| *other != place)
                || needed.is_subset(&lower_words([text.as_str()]))
        });
        let texts = places.map(|(_, text)| text.as_str());
        match number(value).filter(|_| value.chars().all(is_numeric)) {
            Some(own) => texts
                .flat_map(|text| text.split(|character| !is_numeric(character)))
                .any(|part| number(part) == Some(own)),
            None => words.is_subset(&lower_words(texts)),
        }
    })
}

/// Returns the fields that an owed output must have for a record with these words.
pub(crate) fn expected(destination: &Destination, owed: &Owed, slots: &Slots) -> Fields {
    let content = &destination.templates[owed.template].content;
    owed.fields.clone().unwrap_or_else(|| template::instantiate(content, slots))
}

/// Returns the headers that its request must have.
fn headers(owed: &Owed, slots: &Slots) -> Fields {
    let mut headers = owed.headers.clone();
    for value in headers.values_mut().filter(|_| owed.fields.is_none()) {
        *value = template::fill(value, slots);
    }
    headers
}

pub(crate) fn lower_words<'t>(texts: impl IntoIterator<Item = &'t str>) -> BTreeSet<String> {
    texts.into_iter().flat_map(ids::words).map(str::to_lowercase).collect()
}
