//! Checks that a generated id has one value throughout the outputs of a record, and that no other record has that value.
//!
//! Each attempt may generate another. One that is interrupted leaves its value in only the first outputs, and that is a duplicate.
//! So some value must be in all places, and each must have been written to the first, and not aborted there. Any other refers
//! to nothing.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Deviation, EventId};

use crate::judge::{
    ids::InputIndex,
    ledger::Write,
    spec::Destination,
    template::{Known, bind, read, words},
    totals::Finding,
    unexpected::Remains,
};

/// One value of a variable.
struct Binding<'r> {
    value: String,
    write: &'r Write,
    destination: &'r Destination,
    /// True if it is in the envelope of a batch, whose records all have it.
    is_shared: bool,
}

/// Where an output has a variable: its position in the serial run, its template, the field, and the number within that.
type Place<'r> = (EventId, usize, &'r String, usize);

/// By input and variable, the values in each place. Places are in the order of the serial run.
type Bindings<'r> = BTreeMap<(InputIndex, &'r str), BTreeMap<Place<'r>, Vec<Binding<'r>>>>;

/// Returns the writes that break those rules.
pub(crate) fn check<'r>(remains: &Remains<'r>) -> Vec<(&'r Destination, Finding)> {
    let all = bindings(remains);
    let existing = BTreeSet::from_iter(remains.writes().map(|write| write.event));
    let exists = |binding: &&Binding<'_>| existing.contains(&binding.write.event);
    let inputs = &remains.judge.ledger.inputs;
    let (mut owners, mut findings) = (BTreeMap::new(), Vec::new());
    for ((work, variable), places) in &all {
        let mut report = |Binding { write, destination, .. }: &Binding<'r>, what, mask| {
            let finding = Finding::new(Some(Deviation::Unexpected), what, Some(write.event));
            findings.push((*destination, finding.unless_masked(mask)));
        };
        if let Some(binding @ Binding { value, write, .. }) = dangling(places, exists, remains) {
            let what = format!(
                "the outputs of {} disagree about {{${variable}}}: another lacks the {value} in `{}`",
                inputs[*work], write.output.content
            );
            report(binding, what, Vec::new());
        }
        // An id may be meant for all records of a poll, or be unique in one process. So this is only a question.
        for (&(.., field, at), values) in places {
            for binding @ Binding { value, destination, .. } in
                values.iter().filter(exists).filter(|own| !own.is_shared)
            {
                let place = (&destination.name, field, at);
                let owner = *owners.entry((place, value)).or_insert(*work);
                if owner != *work {
                    let (one, other) = (&inputs[owner], &inputs[*work]);
                    let what =
                        format!("{one} and {other} have the same generated id {value} in {field}");
                    report(binding, what, vec![field.clone()]);
                }
            }
        }
    }
    findings
}

/// Returns a value of one variable of one record that refers to nothing.
fn dangling<'b, 'r>(
    places: &'b BTreeMap<Place<'r>, Vec<Binding<'r>>>,
    exists: impl Fn(&&Binding<'r>) -> bool,
    remains: &Remains<'_>,
) -> Option<&'b Binding<'r>> {
    let first = places.values().next()?.iter();
    let first = Vec::from_iter(first.filter(|own| own.write.copies(remains.logs) > 0));
    // An output that is missing altogether is a loss.
    let places = places.values().map(|values| Vec::from_iter(values.iter().filter(&exists)));
    let places = Vec::from_iter(places.filter(|values| !values.is_empty()));
    let has = |values: &[&Binding<'_>], own: &Binding<'_>| {
        values.iter().any(|other| other.value == own.value)
    };
    let is_everywhere = |own: &&Binding<'_>| places.iter().all(|values| has(values, own));
    let unknown = places.iter().flatten().find(|own| !first.is_empty() && !has(&first, own));
    unknown.or(places.last()?.last().filter(|_| !places[0].iter().any(is_everywhere))).copied()
}

fn bindings<'r>(remains: &Remains<'r>) -> Bindings<'r> {
    let (judge, ledger) = (remains.judge, remains.judge.ledger);
    let mut all = Bindings::new();
    let has_variable = |pattern: &String| pattern.contains("{$");
    let destinations = judge
        .spec
        .required()
        .filter(|own| own.templates.iter().any(|cause| cause.content.values().any(has_variable)));
    for destination in destinations {
        for write in ledger.writes_to(&destination.name) {
            for item in write.items(&ledger.ids, &destination.layout) {
                let owed = item
                    .named
                    .iter()
                    .flat_map(|work| judge.owed(destination, *work).map(|(_, owed)| (*work, owed)));
                for (work, owed) in owed {
                    let content = &destination.templates[owed.template].content;
                    let known =
                        Known { input: Some(ledger.inputs[work].slots_for(&item)), previous: None };
                    let is_match = read(content, &item.fields, known).is_some();
                    for (field, pattern) in content.iter().filter(|_| is_match) {
                        let actual =
                            item.fields.get(field).map_or(Vec::new(), |value| words(value));
                        let pairs = words(pattern).into_iter().zip(actual);
                        let bound = pairs.filter_map(|(pattern, word)| bind(pattern, word));
                        for (at, (variable, value)) in bound.enumerate() {
                            let places = all.entry((work, variable)).or_default();
                            let own = places.entry((owed.position, owed.template, field, at));
                            own.or_default().push(Binding {
                                value: value.into(),
                                is_shared: !item.is_alone && item.envelope.contains(field),
                                write,
                                destination,
                            });
                        }
                    }
                }
            }
        }
    }
    all
}
