//! Generalises the outputs of all records of a sample: a word stays if all have it, and otherwise becomes a placeholder.

use std::collections::{BTreeMap, BTreeSet};

use retrial_plan::CausedOutput;

use super::hints::{is_own_header, is_signature};
use crate::{
    ids::{Slots, has_digit},
    items::{Fields, MASKED},
    serial::{Class, Observed, SerialRun},
    template::{
        Known, MAX_VALUE_BYTES, SERIAL, Template, bare_words, fill, increment, is_null, map_words,
        number, read, words,
    },
    terms::Match,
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
    for ((name, is_named), examples) in by_sample {
        let all = || {
            examples.iter().flat_map(|example| [&example.fields].into_iter().chain(example.other))
        };
        let sample = Sample {
            run,
            is_generated: matches!(run.classes[examples[0].observed.work], Class::Generated(..)),
            has_records: name.is_some(),
            common: examples[0]
                .fields
                .keys()
                .filter(|name| all().all(|fields| fields.contains_key(*name)))
                .collect(),
        };
        let records = run.samples.iter().filter(|own| Some(*own) == name).count();
        let batched =
            is_named && examples.iter().any(|example| example.observed.item.named.len() > 1);
        let kinds = if batched { vec![examples.clone()] } else { sample.kinds(&examples) };
        let mut own = Vec::new();
        for kind in kinds {
            for (members, times) in occurrences(&kind, records, name.is_some() && !batched) {
                let content = if batched {
                    sample.of_batches(&members)
                } else {
                    sample.content(&members, &kind)
                };
                own.push((content.into_iter().collect::<Fields>(), times));
            }
        }
        own.sort();
        for same in own.chunk_by(|one, other| one.0 == other.0) {
            let is_even = same.iter().all(|(_, times)| *times > 0);
            let times = if is_even { same.iter().map(|(_, times)| times).sum() } else { 0 };
            causes.push(CausedOutput {
                sample: name.cloned(),
                output: output.to_owned(),
                times: name.map(|_| times).filter(|times| *times != 1),
                batched,
                content: same[0].0.clone().into_iter().collect(),
                first: Template::new(),
            });
        }
    }
    causes
}

/// Returns [`CausedOutput::first`], given the outputs that match the rest of it.
pub(super) fn first(cause: &CausedOutput, matches: &[Match]) -> Template {
    let Some(Match { fields, .. }) = matches.first().filter(|_| cause.sample.is_some()) else {
        return Template::new();
    };
    let listed = fields.iter().filter(|(name, value)| match cause.content.get(*name) {
        Some(pattern) => pattern.contains(SERIAL) && !is_signature(name),
        None => is_own_header(
            name,
            value,
            matches.iter().any(|other| other.fields.get(*name) != Some(value)),
        ),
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
    by_work.values_mut().for_each(|own| own.sort_by_key(|example| &example.masked));
    (0..most).map(|index| (by_work.values().map(|own| own[index]).collect(), 1)).collect()
}

impl Sample<'_> {
    fn input(&self, example: &Example<'_>) -> &Slots {
        self.run.ledger.inputs[example.observed.work].slots()
    }

    /// Returns the name of a field in a template.
    fn key(&self, name: &String) -> String {
        let is_generated = has_digit(name)
            && !(self.common.contains(name) && self.run.ledger.ids.find(name).is_empty());
        let parts =
            name.split('.').map(|part| if is_generated && has_digit(part) { "*" } else { part });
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
                let fits =
                    |shape: &Template| read(shape, &example.fields, Known::default()).is_some();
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
            let has_places = values.iter().all(|own| own.len() == count)
                && marks.iter().all(|own| own.len() == count || !own.contains(&MASKED));
            let pattern = has_places.then(|| {
                map_words(&members[0].fields[name], |at, _| {
                    let column: Vec<_> = values.iter().map(|own| own[at]).collect();
                    match marks.iter().any(|own| own.get(at) == Some(&MASKED)) {
                        true => choices(kind, name, at, count),
                        false => self.word(members, name, &column),
                    }
                })
            });
            let pattern = pattern.filter(|pattern| pattern.len() <= MAX_VALUE_BYTES || is_masked);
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
    fn word(&self, members: &[&Example<'_>], name: &str, column: &[&str]) -> String {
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
        patterns.find(fits).or_else(|| self.step(members, name)).unwrap_or_else(|| other.to_owned())
    }

    /// Returns `{+25}` if each record adds that much to a number.
    fn step(&self, members: &[&Example<'_>], name: &str) -> Option<String> {
        let steps = members.iter().map(|example| {
            let (_, previous) = example.observed.entry.as_ref().filter(|_| self.has_records)?;
            Some(increment(number(previous, name).unwrap_or(0.0), number(&example.fields, name)?))
        });
        let mut steps = steps.collect::<Option<BTreeSet<_>>>()?;
        let step = steps.pop_first().filter(|_| steps.is_empty())?;
        Some(format!("{{+{}}}", step as f64 / 1e6))
    }

    /// Returns the words that every text about several records has for each of them, other than their number.
    fn of_batches(&self, members: &[&Example<'_>]) -> Template {
        let present: Vec<BTreeSet<_>> =
            members.iter().map(|example| bare_words(example.masked.values()).collect()).collect();
        let first = members[0];
        let size = first.observed.item.named.len().to_string();
        let fields = first.masked.iter().filter(|(name, _)| self.common.contains(name)).filter_map(
            |(name, value)| {
                let kept = bare_words([value]).filter(|word| *word != size).filter_map(|word| {
                    let copies =
                        self.input(first).iter().rev().filter(|(_, own)| word.contains(*own));
                    let copies =
                        copies.map(|(slot, own)| word.replace(own, &format!("{{{slot}}}")));
                    [word.to_owned()].into_iter().chain(copies).find(|pattern| {
                        members.iter().zip(&present).all(|(example, words)| {
                            words.contains(&*fill(pattern, self.input(example)))
                        })
                    })
                });
                let mut seen = BTreeSet::new();
                let kept: Vec<_> = kept.filter(|word| seen.insert(word.clone())).collect();
                (!kept.is_empty()).then(|| (name.clone(), kept.join(" ")))
            },
        );
        fields.collect()
    }
}

/// Returns the pattern of a word that differs between runs. A status that depends on the order of records has few values.
fn choices(kind: &[&Example<'_>], name: &String, at: usize, count: usize) -> String {
    let values =
        kind.iter().flat_map(|example| [Some(&example.fields), example.other]).map(|fields| {
            let own = words(fields?.get(name)?);
            own.get(at).copied().filter(|word| {
                own.len() == count && word.chars().all(|it| it.is_alphabetic() || "_-".contains(it))
            })
        });
    match values.collect::<Option<BTreeSet<_>>>() {
        Some(all) if (2..=MAX_CHOICES).contains(&all.len()) && kind.len() >= 4 * all.len() => {
            format!("{{any:{}}}", Vec::from_iter(all).join(":"))
        }
        _ => MASKED.to_owned(),
    }
}
