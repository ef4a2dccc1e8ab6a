//! Finds the generated ids in the outputs of a record, and makes variables of their masks.
//!
//! Such an id is another for each record. So may be a time or a duration, which stay masked because they look different. The id of
//! a poll does not, and neither does an id that collides under load. So both become variables, and the judge asks about them.
//! Any other masked value that two outputs of a record share, such as a PIN, becomes a variable that records may have in common.

use std::collections::{BTreeMap, BTreeSet};

use retrial_plan::{CausedOutput, ContractPlan, Untested};

use super::{hints::has_time, masks::number};
use retrial_attribution::judge::{
    ids::{Time, is_time, time},
    ledger::last_name,
    spec::SerialOutput,
    template::{MASKED, NOT_UNIQUE, has_placeholder, map_words, skeleton, words},
    variables::{Owner, is_random},
};

/// The fewest letters and digits that are random in an id. With fewer, two records of a check would have one by chance.
const MIN_CHARACTERS: usize = 6;
/// The same for an id of digits alone.
const MIN_DIGITS: usize = 10;
/// The most by which a sequence advances between two records of a sample. An uptime in milliseconds advances by more.
const MAX_STEP: u64 = 100;

/// A masked word of a template.
struct Place<'m> {
    cause: usize,
    output: String,
    field: String,
    word: usize,
    /// The pattern of that word, such as `pay_{*}`.
    pattern: String,
    is_incidental: bool,
    /// True if each owner has another value.
    is_unique: bool,
    values: BTreeMap<Owner, &'m str>,
    /// The seconds from its first write to its last.
    elapsed: f64,
}

/// `matches` has the outputs of a serial run, by the index of their cause.
pub(super) fn add(contract: &mut ContractPlan, matches: &BTreeMap<usize, Vec<SerialOutput>>) {
    add_ids(contract, matches);
    add_shared_values(contract, matches);
}

/// Makes a variable of each value that is still masked, and is equal in two outputs of every record.
fn add_shared_values(contract: &mut ContractPlan, matches: &BTreeMap<usize, Vec<SerialOutput>>) {
    let mut by_values = BTreeMap::<_, Vec<_>>::new();
    for place in all_places(contract, matches).into_iter().filter(|place| !place.is_incidental) {
        let is_of_records = place.values.keys().all(|owner| matches!(owner, Owner::Record(_)));
        if is_of_records && BTreeSet::from_iter(place.values.values()).len() > 1 {
            by_values.entry(place.values.clone()).or_default().push(place);
        }
    }
    let mut shared = Vec::from_iter(by_values.into_values());
    shared.retain(|places| places.iter().any(|place| place.cause != places[0].cause));
    // The values are random, and the names must not be.
    shared.sort_by_key(|places| (places[0].cause, places[0].field.clone(), places[0].word));
    let mut taken = BTreeSet::new();
    for places in shared {
        let sample = contract.causes[places[0].cause].sample.clone();
        let name = places[0].names().find(|name| taken.insert((sample.clone(), name.clone())));
        let variable = format!("{{${NOT_UNIQUE}{}}}", name.expect("the names do not end"));
        for place in &places {
            place.replace(contract, &place.pattern.replacen(MASKED, &variable, 1));
        }
    }
}

fn all_places<'m>(
    contract: &ContractPlan,
    matches: &'m BTreeMap<usize, Vec<SerialOutput>>,
) -> Vec<Place<'m>> {
    matches
        .iter()
        .flat_map(|(index, outputs)| places(*index, &contract.causes[*index], outputs))
        .collect()
}

fn add_ids(contract: &mut ContractPlan, matches: &BTreeMap<usize, Vec<SerialOutput>>) {
    let mut places = all_places(contract, matches);
    places.retain(|place| place.is_unique);
    // An id comes before the words that contain it, and a serial key before its references.
    places.sort_by_key(|place| {
        (place.values.values().next().map(|value| value.len()), !place.is_incidental)
    });
    let mut named = BTreeMap::<String, Vec<Place<'_>>>::new();
    while !places.is_empty() {
        let id = places.remove(0);
        let uses = Vec::from_iter(places.extract_if(.., |other| id.within(other).is_some()));
        let is_id = || {
            !id.is_incidental
                // No two records share a word that has the id of one.
                && !has_placeholder(&id.pattern.replace(MASKED, ""))
                && (id.is_sequence() || id.is_generated())
                // A running total looks like a sequence, and is asked about already. One that begins at a time is no total.
                && (!contract.untested.contains_key(&Untested::Masked(&id.output, &id.field).to_string())
                    || id.values.values().all(|value| has_time(value)))
        };
        if uses.is_empty() && !is_id() {
            continue;
        }
        let is_free = |name: &String| {
            named.get(name).into_iter().flatten().all(|other| id.may_continue(other, contract))
        };
        let name = id.names().find(is_free).expect("the names do not end");
        let prefix = id.pattern.split('{').next().unwrap_or_default();
        let suffix = id.pattern.rsplit('}').next().unwrap_or_default();
        for place in uses.iter().chain([&id]) {
            let (head, tail) = id.within(place).unwrap_or_default();
            place.replace(contract, &format!("{head}{prefix}{{${name}}}{suffix}{tail}"));
        }
        named.entry(name).or_default().push(id);
    }
}

/// Returns the masked words of an output. The id of a trace may be new in each attempt, and refers to nothing.
fn places<'m>(index: usize, cause: &CausedOutput, matches: &'m [SerialOutput]) -> Vec<Place<'m>> {
    let is_tracing =
        |field: &str| ["trace", "span", "b3"].iter().any(|mark| last_name(field).contains(mark));
    let masked = cause.content.iter().filter(|(field, _)| !is_tracing(field)).flat_map(
        |(field, pattern)| {
            let all = words(pattern).into_iter().enumerate();
            all.filter(|(_, word)| word.contains(MASKED))
                .map(move |(word, _)| (field, pattern, word))
        },
    );
    let places = masked.filter_map(|(field, pattern, word)| {
        let values = matches.iter().map(|SerialOutput { work, entry, item, .. }| {
            let value =
                item.fields.get(field).filter(|value| skeleton(value) == skeleton(pattern))?;
            let record = (!item.named.is_empty()).then_some(Owner::Record(*work));
            Some((entry.map(Owner::Entry).or(record)?, words(value)[word]))
        });
        let values: BTreeMap<_, _> = values.collect::<Option<_>>()?;
        let second = matches.get(1).filter(|_| values.len() > 1)?;
        let count = if second.entry.is_some() { values.len() } else { matches.len() };
        Some(Place {
            is_unique: BTreeSet::from_iter(values.values()).len() == count,
            cause: index,
            output: cause.output.clone(),
            field: field.clone(),
            word,
            pattern: words(pattern)[word].to_owned(),
            is_incidental: second.item.incidental.contains(field),
            values,
            elapsed: matches[matches.len() - 1].at.saturating_sub(matches[0].at) as f64 / 1e9,
        })
    });
    places.collect()
}

impl<'m> Place<'m> {
    /// Returns the names for its variable, the best first.
    fn names(&self) -> impl Iterator<Item = String> + use<> {
        let stem =
            last_name(&self.field).replace(|character: char| !character.is_alphanumeric(), "");
        [stem.clone()].into_iter().chain((2..).map(move |count| format!("{stem}{count}")))
    }

    /// Gives it another pattern in the contract.
    fn replace(&self, contract: &mut ContractPlan, new: &str) {
        let pattern = &mut contract.causes[self.cause].content[&self.field];
        *pattern =
            map_words(pattern, |at, word| if at == self.word { new } else { word }.to_owned());
    }

    /// Returns its values without what they all begin and end with: `17` for `INV-17.pdf`. A number stays whole.
    fn cores(&self) -> Vec<&'m str> {
        let mut cores = Vec::from_iter(self.values.values().copied());
        let is_digit = |character: char| character.is_ascii_digit();
        // A run of digits, or one other character.
        let head = |text: &'m str| {
            let digits = text.len() - text.trim_start_matches(is_digit).len();
            Some(&text[..digits.max(text.chars().next()?.len_utf8())])
        };
        let tail = |text: &'m str| {
            let digits = text.len() - text.trim_end_matches(is_digit).len();
            Some(&text[text.len() - digits.max(text.chars().next_back()?.len_utf8())..])
        };
        while let Some(common) = head(cores[0])
            && cores.iter().all(|core| head(core) == Some(common))
        {
            cores.iter_mut().for_each(|core| *core = &core[common.len()..]);
        }
        while let Some(common) = tail(cores[0])
            && cores.iter().all(|core| tail(core) == Some(common))
        {
            cores.iter_mut().for_each(|core| *core = &core[..core.len() - common.len()]);
        }
        cores
    }

    fn is_sequence(&self) -> bool {
        let cores = self.cores();
        // A sequence may begin at the time of the start, but then falls behind the clock.
        let times = Vec::from_iter(cores.iter().filter_map(|core| time(core)));
        let span = times.iter().map(|it| (it - times[0]).abs()).fold(0.0, f64::max);
        let is_clock = !times.is_empty() && span > self.elapsed - 2.0;
        let numbers = cores.into_iter().map(|core| core.parse::<i64>().ok().filter(|_| !is_clock));
        let Some(mut numbers) = numbers.collect::<Option<Vec<_>>>() else { return false };
        // Entries are not in the order of their last writes.
        numbers.sort_unstable();
        numbers.windows(2).all(|pair| pair[0].abs_diff(pair[1]) <= MAX_STEP)
            && !self
                .values
                .values()
                .any(|value| Time::of(value).is_some() && value.contains(['T', ':']))
    }

    /// True if it looks random. A duration is one number with a unit, and a time has no other letters than those of ISO 8601.
    fn is_generated(&self) -> bool {
        let cores = self.cores();
        let is_long =
            |least| 2 * cores.iter().filter(|core| core.len() >= least).count() > cores.len();
        let has_letter = |core: &&str| {
            core.contains(|letter: char| letter.is_alphabetic() && !"TZ".contains(letter))
        };
        match cores.iter().all(|core| core.bytes().all(|byte| byte.is_ascii_digit())) {
            true => is_long(MIN_DIGITS) && !cores.iter().all(|core| is_time(core)),
            false => {
                is_long(MIN_CHARACTERS)
                    && cores.iter().any(has_letter)
                    && !cores.iter().all(|core| number(core).is_some())
            }
        }
    }

    /// True if it may be the same variable as this one of another sample. Each sample may also have a sequence of its own.
    fn may_continue(&self, other: &Place<'_>, contract: &ContractPlan) -> bool {
        let owners = BTreeMap::from_iter(other.values.iter().map(|(owner, value)| (value, owner)));
        contract.causes[self.cause].sample != contract.causes[other.cause].sample
            && (&self.output, &self.field, self.word, &self.pattern)
                == (&other.output, &other.field, other.word, &other.pattern)
            && self
                .values
                .iter()
                .all(|(owner, value)| owners.get(value).is_none_or(|it| *it == owner))
    }

    /// Returns the text before and after this id in another place, if that refers to it for every record.
    fn within<'o>(&self, other: &Place<'o>) -> Option<(&'o str, &'o str)> {
        let around = self.values.iter().map(|(owner, value)| {
            let is_record = matches!(owner, Owner::Record(_));
            other.values.get(owner).filter(|_| is_record)?.split_once(value)
        });
        let around = around.reduce(|one, other| one.filter(|_| one == other))??;
        // All sequences agree in a serial run, so only its name shows which one a number is from.
        let (name, table) = (last_name(&other.field), self.output.split(' ').nth(1).map(last_name));
        let is_named = match self.is_incidental {
            true => name.strip_suffix("id").is_some_and(|stem| {
                !stem.is_empty() && table.is_some_and(|table| table.trim_end_matches('s') == stem)
            }),
            false => name == last_name(&self.field) && self.is_sequence(),
        };
        let is_reference = is_named && !other.is_incidental && self.values == other.values;
        let is_random = self.values.values().any(|value| is_random(value));
        ((is_reference || is_random) && self.values.len() == other.values.len()).then_some(around)
    }
}
