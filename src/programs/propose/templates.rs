//! Generalises the outputs of all records of a sample: a word stays if all have it, and otherwise becomes a placeholder.

use std::collections::{BTreeMap, BTreeSet};

use retrial_plan::CausedOutput;

use super::hints::is_secret;
use retrial_attribution::judge::{
    ids::{Slots, has_digit},
    items::without_indices,
    serial::{Class, Observed, SerialRun},
    spec::SerialOutput,
    template::{
        ADDS, Fields, MASKED, MAX_VALUE_BYTES, SERIAL, Template, fill, has_placeholder, is_null,
        map_words, read, skeleton, words,
    },
};

/// The most kinds of output of one sample at one destination. If there are more, their words do not tell them apart.
const MAX_KINDS: usize = 16;
/// The most words of an `{any:...}`.
const MAX_CHOICES: usize = 4;

/// One output of the first run.
pub(super) struct Example<'e> {
    pub observed: &'e Observed<'e>,
    pub fields: Fields,
    /// The same, with `{*}` for what differs in other runs.
    pub masked: Fields,
    /// Its counterpart in the second run.
    pub other: Option<&'e Fields>,
    pub follows_record: bool,
}

/// The examples of one sample, or those that follow no record.
struct Sample<'s> {
    run: &'s SerialRun,
    is_generated: bool,
    has_records: bool,
    /// The names that every example has. Any other with a digit is generated, and so is one with an id.
    common: BTreeSet<&'s String>,
}

/// Returns the entries of a contract for the outputs at one destination.
pub(super) fn templates(
    output: &str,
    run: &SerialRun,
    examples: Vec<Example<'_>>,
) -> Vec<CausedOutput> {
    let mut by_sample: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for example in &examples {
        let name = example.follows_record.then(|| &run.samples[example.observed.work]);
        by_sample.entry((name, example.observed.is_named())).or_default().push(example);
    }
    let mut causes: Vec<CausedOutput> = Vec::new();
    for ((name, _), examples) in by_sample {
        let all = || {
            examples.iter().flat_map(|example| [&example.fields].into_iter().chain(example.other))
        };
        let mut counts = BTreeMap::<_, usize>::new();
        all().flat_map(Fields::keys).for_each(|name| *counts.entry(name).or_default() += 1);
        let total = all().count();
        // If the length of a list varies, none of its elements is common.
        let varying = counts.iter().filter(|(name, count)| **count < total && name.contains('['));
        let varying = BTreeSet::from_iter(varying.map(|(name, _)| without_indices(name)));
        counts.retain(|name, count| *count == total && !varying.contains(&without_indices(name)));
        let sample = Sample {
            run,
            is_generated: matches!(run.classes[examples[0].observed.work], Class::Generated(..)),
            has_records: name.is_some(),
            common: counts.into_keys().collect(),
        };
        let records = run.samples.iter().filter(|it| Some(*it) == name).count();
        let mut contents = Vec::new();
        for kind in sample.kinds(&examples) {
            for (members, times) in occurrences(&kind, records, name.is_some()) {
                let content = sample.content(&members, &kind);
                contents.push((content.into_iter().collect::<Fields>(), times));
            }
        }
        contents.sort();
        for same in contents.chunk_by(|one, other| one.0 == other.0) {
            let is_even = same.iter().all(|(_, times)| *times > 0);
            let times = if is_even { same.iter().map(|(_, times)| times).sum() } else { 0 };
            causes.push(CausedOutput {
                sample: name.cloned(),
                output: output.to_owned(),
                times: name.map(|_| times).filter(|times| *times != 1),
                content: same[0].0.clone().into_iter().collect(),
                first: Template::new(),
            });
        }
    }
    causes
}

/// Returns [`CausedOutput::first`], given the first output that matches the rest of it.
pub(super) fn first(cause: &CausedOutput, output: &SerialOutput) -> Template {
    let listed = output.fields.iter().filter(|(name, _)| {
        cause.sample.is_some()
            && cause
                .content
                .get(*name)
                .is_some_and(|it| it.contains(SERIAL) || it.starts_with(ADDS))
            && !is_secret(name)
    });
    listed.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Divides the outputs of one kind into the first of each record, the second, and so on, such as the items of an order.
/// Returns each part with the number that every one of these `records` has in it; 0 if that varies.
fn occurrences<'e>(
    kind: &[&'e Example<'e>],
    records: usize,
    may_divide: bool,
) -> Vec<(Vec<&'e Example<'e>>, u32)> {
    let mut by_work: BTreeMap<_, Vec<_>> = BTreeMap::new();
    kind.iter()
        .for_each(|example| by_work.entry(example.observed.work).or_default().push(*example));
    let most = by_work.values().map(Vec::len).max().unwrap_or(0);
    let is_even = kind.len() == most * records;
    if !may_divide || !is_even || most > MAX_KINDS {
        return vec![(kind.to_vec(), if is_even { most as u32 } else { 0 })];
    }
    by_work.values_mut().for_each(|it| it.sort_by_key(|example| &example.masked));
    (0..most).map(|index| (by_work.values().map(|it| it[index]).collect(), 1)).collect()
}

impl Sample<'_> {
    fn input(&self, example: &Example<'_>) -> &Slots {
        self.run.ledger.inputs[example.observed.work].slots()
    }

    /// Returns the name of a field in a template.
    fn key(&self, name: &String) -> String {
        let is_generated = has_digit(name)
            && !(self.common.contains(name) && self.run.ledger.ids.find(name).is_empty());
        let parts = name.split('.').map(|part| match part.split_once('[') {
            _ if !is_generated || !has_digit(part) => part.to_owned(),
            Some((list, _)) if !has_digit(list) => format!("{list}[*]"),
            _ => "*".to_owned(),
        });
        parts.collect::<Vec<_>>().join(".")
    }

    /// Groups the examples that have the same fields and, if that leaves few groups, the same words without digits.
    fn kinds<'e>(&self, examples: &[&'e Example<'e>]) -> Vec<Vec<&'e Example<'e>>> {
        let mut examples = examples.to_vec();
        // An output that is equal in both runs by chance joins those that are not.
        examples.sort_by_cached_key(|example| {
            std::cmp::Reverse(
                example.masked.values().map(|value| value.matches(MASKED).count()).sum::<usize>(),
            )
        });
        let group = |by_words: bool| {
            let mut kinds: Vec<(Template, Vec<_>)> = Vec::new();
            for example in &examples {
                let fits = |shape: &Template| read(shape, &example.fields, None).is_some();
                if let Some((_, members)) = kinds.iter_mut().find(|(shape, _)| fits(shape)) {
                    members.push(*example);
                    continue;
                } else if by_words && kinds.len() == MAX_KINDS {
                    return None;
                }
                let shape = example.masked.iter().map(|(name, value)| {
                    let key = self.key(name);
                    let general =
                        |_, word: &str| if has_digit(word) { SERIAL } else { word }.to_owned();
                    let is_kept = key == *name && (by_words || is_null(value));
                    (key, if is_kept { map_words(value, general) } else { SERIAL.to_owned() })
                });
                kinds.push((shape.collect(), vec![*example]));
            }
            Some(kinds.into_iter().map(|(_, members)| members).collect())
        };
        self.is_generated
            .then(|| group(true))
            .flatten()
            .or_else(|| group(false))
            .unwrap_or_default()
    }

    /// Returns the template of some examples. What is masked in any of their `kind` is masked in it.
    fn content(&self, members: &[&Example<'_>], kind: &[&Example<'_>]) -> Template {
        let mut content = Template::new();
        for name in
            members.iter().flat_map(|example| example.fields.keys()).collect::<BTreeSet<_>>()
        {
            let marks: Vec<_> = kind
                .iter()
                .filter_map(|example| example.masked.get(name))
                .map(|value| words(value))
                .collect();
            let is_masked = marks.iter().flatten().any(|word| *word == MASKED);
            let whole = if is_masked || !self.is_generated { MASKED } else { SERIAL };
            let key = self.key(name);
            if key != *name {
                let known = content.entry(key).or_insert_with(|| whole.to_owned());
                *known = if *known == MASKED { MASKED } else { whole }.to_owned();
                continue;
            }
            let values: Vec<_> =
                members.iter().map(|example| words(&example.fields[name])).collect();
            let count = values[0].len();
            let form = skeleton(&members[0].fields[name]);
            let masked = kind
                .iter()
                .filter_map(|example| example.masked.get(name))
                .filter(|value| value.contains(MASKED));
            let has_places = members
                .iter()
                .map(|example| &example.fields[name])
                .chain(masked)
                .all(|value| skeleton(value) == form);
            let pattern = has_places.then(|| {
                map_words(&members[0].fields[name], |at, _| {
                    let column: Vec<_> = values.iter().map(|it| it[at]).collect();
                    match marks.iter().any(|it| it.get(at) == Some(&MASKED)) {
                        true => choices(kind, name, at, count),
                        false => self.word(members, &column),
                    }
                })
            });
            let pattern = pattern.filter(|pattern| pattern.len() <= MAX_VALUE_BYTES || is_masked);
            let is_hidden = members[0].observed.item.incidental.contains(name) && is_secret(name);
            let is_exact = |pattern: &String| {
                !is_hidden && members.iter().all(|example| example.fields[name] == *pattern)
            };
            let pattern = pattern.filter(|pattern| has_placeholder(pattern) || is_exact(pattern));
            let has_null = members.iter().any(|example| is_null(&example.fields[name]));
            let pattern = pattern.unwrap_or_else(|| whole.to_owned());
            content.insert(
                key,
                if pattern == MASKED && has_null { SERIAL.to_owned() } else { pattern },
            );
        }
        content
    }

    /// Returns the pattern of a word that is equal in both runs. `column` has it for each of the members.
    fn word(&self, members: &[&Example<'_>], column: &[&str]) -> String {
        if column.iter().all(|word| *word == column[0]) {
            return column[0].to_owned();
        }
        let copies = self
            .input(members[0])
            .iter()
            .rev()
            .filter(|(_, word)| self.has_records && column[0].contains(*word));
        let mut copies: Vec<_> = copies.collect();
        copies.sort_by_key(|(_, word)| std::cmp::Reverse(word.len()));
        let mut patterns =
            copies.into_iter().map(|(slot, word)| column[0].replace(word, &format!("{{{slot}}}")));
        let fits = |pattern: &String| {
            members
                .iter()
                .zip(column)
                .all(|(example, word)| fill(pattern, self.input(example)) == *word)
        };
        let other = if self.is_generated { SERIAL } else { MASKED };
        patterns.find(fits).unwrap_or_else(|| other.to_owned())
    }
}

/// Returns the pattern of a word that differs between runs. A status that depends on the order of records has few values.
fn choices(kind: &[&Example<'_>], name: &String, at: usize, count: usize) -> String {
    let values =
        kind.iter().flat_map(|example| [Some(&example.fields), example.other]).map(|fields| {
            let parts = words(fields?.get(name)?);
            parts.get(at).copied().filter(|word| {
                parts.len() == count
                    && word
                        .chars()
                        .all(|character| character.is_alphabetic() || "_-".contains(character))
            })
        });
    match values.collect::<Option<BTreeSet<_>>>() {
        Some(all) if (2..=MAX_CHOICES).contains(&all.len()) && kind.len() >= 4 * all.len() => {
            format!("{{any:{}}}", Vec::from_iter(all).join(":"))
        }
        _ => MASKED.to_owned(),
    }
}
