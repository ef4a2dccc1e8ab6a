//! Checks that a generated id has one value throughout the outputs of a record, and that no other record has that value.
//!
//! Each attempt may generate another. One that is interrupted leaves its value in only the first outputs, and that is a duplicate.
//! So some value must be in all places, and each must have been written to the first, and not aborted there. Any other refers
//! to nothing.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Deviation, EventId};

use crate::judge::{
    compare::Finding,
    ids::{self, InputIndex, has_digit, is_time},
    items::Item,
    ledger::Write,
    spec::Destination,
    template::{MASKED, NOT_UNIQUE, Template, bind, read, words},
    unexpected::FinalWrites,
};

/// The length from which two generated words are not equal by chance.
const MIN_LENGTH: usize = 8;
/// The length from which that goes for numbers, which two sequences may both have reached.
const MIN_DIGITS: usize = 15;

/// What a value of a variable belongs to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    Record(InputIndex),
    /// An entry that several records write, by its number in its destination.
    Entry(usize),
}

/// One value of a variable.
struct Binding<'r> {
    value: String,
    field: &'r String,
    write: &'r Write,
    destination: &'r Destination,
    /// True if the store has generated it.
    is_incidental: bool,
    /// True if its write has this one leaf for all of its records, like the id of a batch.
    is_common: bool,
}

/// Where an output has a variable: its position in the serial run, its template, the field, and the number within that.
type Place<'r> = (Option<EventId>, usize, &'r String, usize);

/// The values of one variable of one owner in each place. Places are in the order of the serial run.
type Places<'r> = BTreeMap<Place<'r>, Vec<Binding<'r>>>;

/// True if two outputs can have this value only because one refers to the other.
pub fn is_random(value: &str) -> bool {
    ids::words(value).any(|word| {
        let least = if word.contains(char::is_alphabetic) { MIN_LENGTH } else { MIN_DIGITS };
        !is_time(word) && word.len() >= least
    })
}

/// The owners of one value, each with the places in which it has that.
type Owners<'b, 'r> = BTreeMap<Owner, Vec<&'b Binding<'r>>>;

/// Returns the writes that break those rules. An id may be meant to be unique in one process only, and two sequences may agree
/// by chance. So most are only questions.
pub fn check<'r>(final_writes: &FinalWrites<'r>) -> Vec<(&'r Destination, Finding)> {
    let existing = BTreeSet::from_iter(final_writes.writes().map(|write| write.event));
    let exists = |binding: &&Binding<'_>| existing.contains(&binding.write.event);
    let mut findings = Vec::new();
    let mut report = |binding: &Binding<'r>, what: String, is_certain: bool| {
        let finding = Finding::violation(Deviation::Unexpected, what, Some(binding.write.event));
        let answer = binding.destination.mask_line(std::slice::from_ref(binding.field));
        findings
            .push((binding.destination, if is_certain { finding } else { finding.unless(answer) }));
    };
    for (variable, owners) in bindings(final_writes) {
        let mut values = BTreeMap::<&str, Owners<'_, '_>>::new();
        for (owner, places) in &owners {
            let mut all = places.values().flatten();
            // An entry has had the value, even if it is overwritten by now.
            for own in all.clone().filter(|it| matches!(owner, Owner::Entry(_)) || exists(it)) {
                values.entry(&own.value).or_default().entry(*owner).or_default().push(own);
            }
            if let Owner::Record(work) = owner
                && let Some(binding @ Binding { value, write, .. }) =
                    dangling(places, exists, final_writes)
            {
                let what = format!(
                    "the outputs of {} disagree about {{${variable}}}: another lacks the {value} in `{}`",
                    final_writes.judge.ledger.inputs[*work], write.output.content
                );
                report(binding, what, all.any(|it| it.is_incidental || is_random(&it.value)));
            }
        }
        if variable.starts_with(NOT_UNIQUE) {
            continue;
        }
        for (binding, what) in values.values().filter_map(shared).chain(unlike_ids(&values)) {
            report(binding, what, false);
        }
    }
    findings
}

/// Describes a value that several owners have, unless it is the id of one batch that has them all.
fn shared<'b, 'r>(owners: &Owners<'b, 'r>) -> Option<(&'b Binding<'r>, String)> {
    let batches = owners.values().map(|bindings| {
        BTreeSet::from_iter(bindings.iter().filter(|it| it.is_common).map(|it| it.write.event))
    });
    let common = batches.reduce(|one, other| &one & &other)?;
    let (first, last) = (owners.values().next()?[0], *owners.values().next_back()?.last()?);
    (owners.len() > 1 && common.is_empty()).then(|| {
        let (one, other) = (&first.write.output.content, &last.write.output.content);
        (last, format!("`{one}` and `{other}` have the same generated id in {}", last.field))
    })
}

/// Describes the values that are far shorter than most, such as `None` where a call for an id has failed. The numbers of a
/// sequence merely grow.
fn unlike_ids<'b, 'r>(values: &BTreeMap<&str, Owners<'b, 'r>>) -> Vec<(&'b Binding<'r>, String)> {
    let mut all =
        Vec::from_iter(values.values().filter_map(|owners| Some(owners.values().next()?[0])));
    all.sort_by_key(|it| it.value.len());
    let Some(usual) = all.get(all.len() / 2).map(|it| &it.value) else { return Vec::new() };
    let unlike = all.iter().filter(|Binding { value, .. }| {
        let are_numbers = [value, usual].iter().all(|it| it.parse::<u64>().is_ok());
        2 * value.len() < usual.len() && !are_numbers && !(is_random(value) && has_digit(value))
    });
    let describe = |own: &Binding<'_>| {
        format!("{} is {}, unlike an id such as {usual},", own.field, own.value)
    };
    unlike.map(|it| (*it, describe(it))).collect()
}

/// Returns a value of one variable of one record that refers to nothing.
fn dangling<'b, 'r>(
    places: &'b Places<'r>,
    exists: impl Fn(&&Binding<'r>) -> bool,
    final_writes: &FinalWrites<'_>,
) -> Option<&'b Binding<'r>> {
    let first = places.values().next()?.iter();
    let first = Vec::from_iter(first.filter(|it| it.write.copies(final_writes.logs) > 0));
    // An output that is missing altogether is a loss.
    let places = places.values().map(|values| Vec::from_iter(values.iter().filter(&exists)));
    let places = Vec::from_iter(places.filter(|values| !values.is_empty()));
    let has = |values: &[&Binding<'_>], own: &Binding<'_>| {
        values.iter().any(|other| other.value == own.value)
    };
    let is_everywhere = |it: &&Binding<'_>| places.iter().all(|values| has(values, it));
    let unknown = places.iter().flatten().find(|it| !first.is_empty() && !has(&first, it));
    unknown.or(places.last()?.last().filter(|_| !places[0].iter().any(is_everywhere))).copied()
}

/// Returns a template that also matches an entry whose totals repeated work has increased.
fn with_any_numbers(content: &Template) -> Template {
    let fields = content.iter().map(|(name, pattern)| match pattern.parse::<f64>() {
        Ok(_) => (name.clone(), MASKED.to_owned()),
        Err(_) => (name.clone(), pattern.clone()),
    });
    fields.collect()
}

/// Returns the values of each variable, by their owners.
fn bindings<'r>(final_writes: &FinalWrites<'r>) -> BTreeMap<&'r str, BTreeMap<Owner, Places<'r>>> {
    let (judge, ledger) = (final_writes.judge, final_writes.judge.ledger);
    let mut all = BTreeMap::<_, BTreeMap<_, Places<'_>>>::new();
    let has_variable = |pattern: &String| pattern.contains("{$");
    let destinations = judge
        .spec
        .of_work()
        .filter(|it| it.templates.iter().any(|cause| cause.content.values().any(has_variable)));
    for destination in destinations {
        let mut add = |owner, (position, template): (_, usize), write, item: &Item, known| {
            let content = &destination.templates[template].content;
            let is_match = read(content, &item.fields, known).is_some()
                || (destination.compared(&item.fields).is_none()
                    && read(&with_any_numbers(content), &item.fields, known).is_some());
            for (field, pattern) in content.iter().filter(|_| is_match) {
                let actual = item.fields.get(field).map_or(Vec::new(), |value| words(value));
                let pairs = words(pattern).into_iter().zip(actual);
                let bound = pairs.filter_map(|(pattern, word)| bind(pattern, word));
                for (at, (variable, value)) in bound.enumerate() {
                    let places = all.entry(variable).or_default().entry(owner).or_default();
                    places.entry((position, template, field, at)).or_default().push(Binding {
                        value: value.into(),
                        field,
                        write,
                        destination,
                        is_incidental: item.incidental.contains(field),
                        is_common: item.envelope.contains(field) || item.named.len() > 1,
                    });
                }
            }
        };
        let items = |write: &Write| write.items(&ledger.ids, &destination.layout);
        if destination.entries.is_some() {
            for (index, writes) in ledger.entries(&destination.name).into_iter().enumerate() {
                for write in writes.into_iter().filter(|write| write.copies(final_writes.logs) > 0)
                {
                    let Some(item) = items(write).pop() else { continue };
                    for template in 0..destination.templates.len() {
                        add(Owner::Entry(index), (None, template), write, &item, None);
                    }
                }
            }
            continue;
        }
        for write in ledger.writes_to(&destination.name) {
            for item in items(write) {
                for &work in &item.named {
                    let input = Some(ledger.inputs[work].slots_for(&item));
                    for (_, owed) in judge.owed(destination, work) {
                        let (place, known) = ((Some(owed.position), owed.template), input);
                        add(Owner::Record(work), place, write, &item, known);
                    }
                }
            }
        }
    }
    all
}
