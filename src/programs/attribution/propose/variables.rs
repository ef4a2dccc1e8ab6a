//! Finds the generated ids in the outputs of a record, and makes variables of their masks.

use std::collections::{BTreeMap, BTreeSet};

use retrial_plan::{CausedOutput, ContractPlan, Untested};

use super::hints::has_time;
use crate::judge::{
    ids::{self, InputIndex, is_time},
    ledger::last_name,
    spec::SerialOutput,
    template::{MASKED, map_words, skeleton, words},
};

/// The length from which two generated words are not equal by chance.
const MIN_LENGTH: usize = 8;
/// The length from which that goes for numbers, which two sequences may both have reached.
const MIN_DIGITS: usize = 15;
/// The most by which a sequence advances between two records of a sample. An uptime in milliseconds advances by more.
const MAX_STEP: i64 = 100;

/// A masked word of a template.
struct Place<'m> {
    cause: usize,
    field: String,
    word: usize,
    /// The name of its table, if it is in one.
    table: String,
    is_incidental: bool,
    /// What it is for each record.
    values: BTreeMap<InputIndex, &'m str>,
}

/// `matches` has the outputs of a serial run, by the index of their cause.
pub(super) fn add(contract: &mut ContractPlan, matches: &BTreeMap<usize, Vec<SerialOutput>>) {
    let ContractPlan { causes, untested, .. } = contract;
    let mut places = Vec::from_iter(
        matches.iter().flat_map(|(index, matches)| places(*index, &causes[*index], matches)),
    );
    // An id comes before the words that contain it, and a serial key before its references.
    places.sort_by_key(|place| {
        (place.values.values().next().map(|value| value.len()), !place.is_incidental)
    });
    // Each sample may have a sequence of its own in the same field.
    let column = |place: &Place<'_>| (causes[place.cause].output.clone(), place.field.clone());
    let (mut owners, mut shared) = (BTreeMap::new(), BTreeSet::new());
    for place in &places {
        for (work, value) in &place.values {
            if owners.entry((column(place), *value)).or_insert(*work) != work {
                shared.insert(column(place));
            }
        }
    }
    let mut names = BTreeMap::<_, usize>::new();
    while !places.is_empty() {
        let id = places.remove(0);
        let uses = Vec::from_iter(places.extract_if(.., |other| id.within(other).is_some()));
        let output = &causes[id.cause].output;
        let is_own_id = id.looks_like_id()
            && !shared.contains(&(output.clone(), id.field.clone()))
            // A running total looks like a sequence, and is asked about already.
            && !untested.contains_key(&Untested::Masked(output, &id.field).to_string());
        if uses.is_empty() && !is_own_id {
            continue;
        }
        let name = last_name(&id.field).replace(|character: char| !character.is_alphanumeric(), "");
        let count = names.entry((causes[id.cause].sample.clone(), name.clone())).or_default();
        *count += 1;
        let name = if *count > 1 { format!("{name}{count}") } else { name };
        for place in uses.iter().chain([&id]) {
            let (head, tail) = id.within(place).unwrap_or_default();
            let pattern = &mut causes[place.cause].content[&place.field];
            *pattern = map_words(pattern, |at, word| {
                if at == place.word { format!("{head}{{${name}}}{tail}") } else { word.to_owned() }
            });
        }
    }
}

/// Returns those that are another for each record. The id of a trace may be new in each attempt, and refers to nothing.
fn places<'m>(index: usize, cause: &CausedOutput, matches: &'m [SerialOutput]) -> Vec<Place<'m>> {
    let is_tracing =
        |field: &str| ["trace", "span", "b3"].iter().any(|mark| last_name(field).contains(mark));
    let masked = cause.content.iter().filter(|(field, _)| !is_tracing(field)).flat_map(
        |(field, pattern)| {
            let all = words(pattern).into_iter().enumerate();
            all.filter(|(_, word)| *word == MASKED).map(move |(word, _)| (field, pattern, word))
        },
    );
    let places = masked.filter_map(|(field, pattern, word)| {
        let values = matches.iter().map(|SerialOutput { work, item, .. }| {
            let value =
                item.fields.get(field).filter(|value| skeleton(value) == skeleton(pattern))?;
            Some((*work, words(value)[word])).filter(|_| !item.named.is_empty())
        });
        let values: BTreeMap<_, _> = values.collect::<Option<_>>()?;
        let is_incidental = matches.get(1)?.item.incidental.contains(field);
        (BTreeSet::from_iter(values.values()).len() == matches.len()).then(|| Place {
            cause: index,
            field: field.clone(),
            word,
            table: last_name(cause.output.split(' ').nth(1).unwrap_or_default()),
            is_incidental,
            values,
        })
    });
    places.collect()
}

/// Returns the number with which a word ends: 17 for `INV-2027-0017`.
fn counter(word: &str) -> Option<i64> {
    word.rsplit(|character: char| !character.is_ascii_digit()).next()?.parse().ok()
}

impl Place<'_> {
    fn is_random(&self) -> bool {
        self.values.values().any(|value| {
            ids::words(value).any(|word| {
                !is_time(word)
                    && word.len()
                        >= if word.contains(char::is_alphabetic) { MIN_LENGTH } else { MIN_DIGITS }
            })
        })
    }

    /// True for a random id or a sequence number in the content. Times and measurements differ for each record too, but need not.
    fn looks_like_id(&self) -> bool {
        let values = Vec::from_iter(self.values.values());
        let is_sequence = values.windows(2).all(|pair| {
            let step = counter(pair[1]).zip(counter(pair[0])).map(|(after, before)| after - before);
            step.is_some_and(|step| (1..=MAX_STEP).contains(&step))
        });
        !self.is_incidental
            && values.iter().all(|value| !has_time(value) && !value.contains('.'))
            && (is_sequence || self.is_random())
    }

    /// Returns the text before and after this id in another place, if that refers to it for every record.
    fn within<'o>(&self, other: &Place<'o>) -> Option<(&'o str, &'o str)> {
        // All sequences agree in a serial run, so only its name shows what a foreign key refers to.
        let name = last_name(&other.field);
        let is_foreign_key = self.is_incidental
            && !other.is_incidental
            && name
                .strip_suffix("id")
                .is_some_and(|stem| !stem.is_empty() && self.table.trim_end_matches('s') == stem)
            && self.values == other.values;
        let around =
            self.values.iter().map(|(work, value)| other.values.get(work)?.split_once(value));
        around.reduce(|one, other| one.filter(|_| one == other))?.filter(|_| {
            (is_foreign_key || self.is_random()) && self.values.len() == other.values.len()
        })
    }
}
