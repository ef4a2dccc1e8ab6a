//! Changes one thing in each recorded history that passes. That must end the pass, unless a line of the contract says why not.
//!
//! Which lines excuse what is read from the contract alone, and shares no code with the judge.

use std::collections::BTreeSet;

use proptest::{prelude::*, sample::Index, strategy::ValueTree, test_runner::TestRunner};
use retrial_history::Field;
use retrial_plan::{Alternative, Occasion, longest_match, matches_pattern};

use super::{
    corpus::{CORPUS, Recorded, Trial, Verdict, in_parallel},
    *,
};
use retrial_attribution::recording::Fact;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Mutation {
    Drop,
    /// A copy with one other leaf.
    Add,
    /// A copy at a new destination.
    AddElsewhere,
    ChangeLeaf,
    /// Only a separator: `/a/b` becomes `/a/b/`.
    ChangePunctuation,
    ChangeType,
    RemoveLeaf,
    AddLeaf,
    Swap,
    /// Two outputs exchange the values of a field.
    Exchange,
    /// An output gets the generated id of another record.
    Reuse,
    /// A time that the contract gives a distance from the clock moves by at least a day.
    MoveTime,
    /// It must be a duplicate, and nothing else.
    Repeat,
    /// This and the next one must change no verdict.
    ReorderFields,
    SplitBatch,
}

use Mutation::*;

const ALL: [Mutation; 15] = [
    Drop,
    Add,
    AddElsewhere,
    ChangeLeaf,
    ChangePunctuation,
    ChangeType,
    RemoveLeaf,
    AddLeaf,
    Swap,
    Exchange,
    Reuse,
    MoveTime,
    Repeat,
    ReorderFields,
    SplitBatch,
];

fn output(observed: &Observation) -> Option<&Output> {
    if let Fact::Output(output) = &observed.fact { Some(output) } else { None }
}

fn has_entries(contract: &ContractPlan, output: &str) -> bool {
    contract.comparison_of(output) != retrial_plan::ComparedBy::Each
}

fn path(field: &Field) -> String {
    field.name.split(['[', ']']).step_by(2).collect()
}

/// Returns the path of the outermost list element that contains a field.
fn element(field: &Field) -> Option<&str> {
    field.name.split_once(']').map(|(element, _)| element)
}

/// True if a field of an output has this word, as `totals/customer-1.json` has `customer-1`.
fn has_word(output: &Output, word: &str) -> bool {
    output
        .content
        .fields
        .iter()
        .any(|field| field.value.split(['/', '.', ':']).any(|own| own == word))
}

fn pick<T>(index: Index, all: impl Iterator<Item = T>) -> Option<T> {
    let mut all = Vec::from_iter(all);
    (!all.is_empty()).then(|| all.swap_remove(index.index(all.len())))
}

/// A write of a program, with its contract.
#[derive(Clone, Copy)]
struct Target<'t> {
    at: usize,
    output: &'t Output,
    contract: &'t ContractPlan,
    is_overwritten: bool,
    /// True if it goes to a topic that the group reads, and that its contract has no output for.
    is_retry: bool,
    trial: &'t Trial,
    /// Its entry in `permit`.
    permitted: Option<&'t Alternative>,
}

impl Target<'_> {
    /// Returns the writes after the first input that no line of a contract leaves out as a whole.
    fn all<'t>(program: &'t Recorded, trial: &'t Trial) -> Vec<Target<'t>> {
        let observations = trial.recording.observations.iter().enumerate();
        let later =
            observations.skip_while(|(_, observed)| !matches!(observed.fact, Fact::Input(_)));
        let outputs = later.filter_map(|(at, observed)| Some((at, output(observed)?)));
        let outputs = Vec::from_iter(outputs.filter(|(_, output)| {
            output.record.iter().all(|record| trial.logs.copies(record) > 0)
        }));
        let last = BTreeMap::from_iter(
            outputs.iter().map(|(at, output)| ((&output.destination, output.change.key()), *at)),
        );
        let all = outputs.iter().filter_map(|&(at, output)| {
            let group = trial.plan.group_of(&output.by).map(|(name, _)| name.to_string());
            let setup =
                &program.specs.get(group.as_ref().or(trial.plan.callers.keys().next())?)?.setup;
            let contract = &setup.contract;
            let (name, key) = (output.destination.to_string(), output.change.key());
            let is_overwritten = key.is_some() && last[&(&output.destination, key)] > at;
            let is_unlisted = contract.causes.iter().all(|cause| cause.output != name);
            let is_excused = contract.waiver(&name).is_some()
                || (is_unlisted && !output.effects.is_empty())
                || (has_entries(contract, &name) && is_overwritten)
                || contract.merged.contains_key(&name) && key.is_none()
                || (output.medium == Medium::Printed && contract.level_of(&name).is_none());
            let is_write = matches!(output.change, Change::Append | Change::Set(_))
                && output.medium != Medium::View
                && !trial.plan.has_sink_at(&output.by);
            let mut reads = trial.recording.groups.values().flat_map(|group| &group.reads);
            let is_retry = reads.any(|topic| name == format!("topic {topic}")) && is_unlisted;
            let is_new = !is_retry && setup.select(Some(&name)).next().is_none();
            let permitted = contract.alternative(&name, Occasion::Fault);
            let permitted =
                permitted.or(contract.alternative(&name, Occasion::BadRecord).filter(|_| is_new));
            let target =
                Target { at, output, contract, is_overwritten, is_retry, trial, permitted };
            (is_write && !is_excused).then_some(target)
        });
        all.collect()
    }

    /// Returns the contents that the contract lists for the start and for timers at its destination.
    fn uncaused(&self) -> impl Iterator<Item = &indexmap::IndexMap<String, String>> {
        let tables = [&self.contract.background, &self.contract.at_start];
        tables.into_iter().filter_map(|table| table.get(&*self.output.destination)).flatten()
    }

    /// True if the contract permits it any number of times.
    fn is_optional(&self) -> bool {
        let own = self.output.content.fields.iter().filter(|field| !field.is_incidental);
        let mut listed = self.uncaused();
        self.permitted.is_some_and(|permitted| permitted.when == Occasion::BadRecord)
            || listed.any(|content| {
                own.clone().all(|field| {
                    longest_match(content, &path(field))
                        .or(longest_match(content, &field.name))
                        .is_some_and(|(_, pattern)| {
                            pattern.contains('{') || *pattern == *field.value
                        })
                })
            })
    }

    /// True if it has the id of a record that was sent as an unusual or a malformed one.
    fn is_for_bad_record(&self) -> bool {
        let facts = || self.trial.recording.observations.iter().map(|observed| &observed.fact);
        let mut bad = facts().filter_map(|fact| {
            let Fact::Input(input) = fact else { return None };
            let Source::Record(Delivery { record: Some(record), .. }) = &input.source else {
                return None;
            };
            let is_bad = |fact: &Fact| matches!(fact, Fact::Irregular(own, _) if own == record);
            facts().any(is_bad).then_some(&input.content.fields)
        });
        let ids = self.ids();
        bad.any(|fields| fields.iter().any(|field| ids.contains(&field.value)))
    }

    /// Returns the patterns that the contract has for a field.
    fn patterns(&self, field: &Field) -> Vec<&String> {
        let name = &*self.output.destination;
        let causes = self
            .contract
            .causes
            .iter()
            .filter(|cause| cause.output == name)
            .map(|cause| &cause.content);
        let permitted = self.permitted.map(|permitted| &permitted.content);
        let all = causes.chain(permitted).chain(self.uncaused()).filter_map(|content| {
            longest_match(content, &field.name).or(longest_match(content, &path(field)))
        });
        let intermediate = self.contract.intermediate.get(name).filter(|_| self.is_overwritten);
        let intermediate = intermediate.and_then(|values| longest_match(values, &field.name));
        all.map(|(_, pattern)| pattern)
            .chain(intermediate.into_iter().flat_map(|(_, patterns)| patterns))
            .collect()
    }

    /// True if a field has the value of a leaf of some record's value, and a name that ends like that of the leaf.
    fn is_copied(&self, field: &Field) -> bool {
        let inputs = self.trial.recording.observations.iter().filter_map(|observed| {
            if let Fact::Input(input) = &observed.fact { Some(input) } else { None }
        });
        let mut leaves = inputs.flat_map(|input| &input.content.fields);
        self.output.content.fields.contains(field)
            && leaves.any(|leaf| {
                let name = leaf.name.strip_prefix(Field::VALUE);
                leaf.value == field.value && name.is_some_and(|name| field.name.ends_with(name))
            })
    }

    fn is_masked(&self, field: &Field) -> bool {
        // Beside the copy of its record, a dead letter or a retry may have anything.
        let is_copied = (self.permitted.is_some() || self.is_retry) && self.is_copied(field);
        let is_free = self.permitted.is_some_and(|own| {
            field.is_incidental
                || (own.content.is_empty() && own.instead_of.is_none() && !is_copied)
        });
        let mut mask = self.contract.mask_of(&self.output.destination).iter();
        is_free
            || (field.is_incidental && self.is_optional())
            || (self.is_retry && !is_copied)
            || mask
                .any(|masked| matches_pattern(&format!("*.{masked}"), &format!(".{}", path(field))))
            || self.patterns(field).iter().any(|pattern| {
                ["{*}", "{any:", "{...}", "{now", "{kept:"]
                    .iter()
                    .any(|mask| pattern.contains(mask))
            })
    }

    /// Returns the variable in a field, such as `{$payment}`.
    fn variable(&self, field: &Field) -> Option<&str> {
        self.patterns(field).into_iter().find_map(|pattern| {
            let rest = &pattern[pattern.find("{$")?..];
            Some(&rest[..=rest.find('}')?])
        })
    }

    /// True for a variable that each sample has in only one place. It may have any value of its own.
    fn is_free_variable(&self, field: &Field) -> bool {
        self.variable(field).is_some_and(|variable| {
            let mut samples = BTreeSet::new();
            self.contract.causes.iter().all(|cause| {
                let mut uses = cause.content.values().flat_map(|pattern| pattern.matches(variable));
                uses.all(|_| samples.insert(&cause.sample))
            })
        })
    }

    fn leaves(&self) -> impl Iterator<Item = (usize, &Field)> {
        let all = self.output.content.fields.iter().enumerate();
        all.filter(|(_, field)| !self.is_masked(field) && !self.is_free_variable(field))
    }

    /// Returns the ids of records that it has as whole fields.
    fn ids(&self) -> BTreeSet<&Arc<str>> {
        let slots = self.contract.ids.values().flatten().map(|slot| format!("{{{slot}}}"));
        let slots = Vec::from_iter(slots);
        let is_id = |field: &&Field| self.patterns(field).iter().any(|own| slots.contains(own));
        self.output.content.fields.iter().filter(is_id).map(|field| &field.value).collect()
    }

    /// True if it has the values by which `permit` marks an alternative.
    fn is_alternative(&self) -> bool {
        let has = |(name, mark): (&String, &String)| {
            self.output.content.fields.iter().any(|own| *own.name == *name && *own.value == *mark)
        };
        self.permitted.is_some_and(|own| !own.content.is_empty() && own.content.iter().all(has))
    }

    /// True if `at-least-once` permits a changed copy of it as a total. Each number must be that of the serial run, plus at most
    /// the largest step for each redelivery of a record with its key.
    fn permits_total(&self, changed: &Output, serial: &Recording) -> bool {
        let number = |field: &Field| field.value.parse::<f64>().ok();
        let is_total = |field: &&Field| {
            let is_running =
                |pattern: &&String| pattern.starts_with("{+") || *pattern == "{serial}";
            // Each sample of a story may have its own total.
            let patterns = BTreeSet::from_iter(self.patterns(field));
            let is_shared = has_entries(self.contract, &changed.destination);
            number(field).is_some()
                && (patterns.iter().any(is_running) || (is_shared && patterns.len() > 1))
        };
        let fields = &changed.content.fields;
        let names = fields.iter().filter(|field| {
            !is_total(field)
                && !self.is_masked(field)
                && self.variable(field).is_none()
                && element(field).is_none()
        });
        let names = Vec::from_iter(names);
        let (mut key, mut seen, mut redeliveries) = (None, BTreeSet::new(), 0.0);
        for observed in &self.trial.recording.observations {
            let Fact::Input(input) = &observed.fact else { continue };
            let Source::Record(Delivery { record: Some(record), .. }) = &input.source else {
                continue;
            };
            let own = input.content.fields.iter().find(|field| *field.name == *Field::KEY);
            let own = own.filter(|own| has_word(changed, &own.value));
            key = key.or(own);
            redeliveries += f64::from(own.is_some() && !seen.insert(record.number));
        }
        let story = serial.observations.iter().filter_map(output).filter(|own| {
            own.destination == changed.destination
                && key.is_some_and(|key| has_word(own, &key.value))
        });
        let story = Vec::from_iter(story.map(|own| &own.content.fields));
        let is_same = |own: &&&Vec<Field>| names.iter().all(|name| own.contains(name));
        let Some(expected) = story.iter().rfind(is_same) else { return false };
        fields.iter().any(|field| is_total(&field))
            && fields.iter().filter(is_total).all(|total| {
                let of =
                    |fields: &[Field]| number(fields.iter().find(|own| own.name == total.name)?);
                let course = [0.0].into_iter().chain(story.iter().filter_map(|own| of(own)));
                let course = Vec::from_iter(course);
                let step = course.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max);
                let excess = number(total).zip(of(expected)).map(|(own, serial)| own - serial);
                excess.is_some_and(|excess| (0.0..=step * redeliveries).contains(&excess))
            })
    }

    /// Returns the unmasked values beside a leaf, in its element of a list.
    fn context(&self, leaf: &Field) -> Vec<&Arc<str>> {
        let others = self
            .leaves()
            .filter(|(_, field)| field.name != leaf.name && element(field) == element(leaf));
        others.map(|(_, field)| &field.value).collect()
    }

    /// Returns the writes that take its place; `None` if the mutation does not apply to it.
    fn mutate(&self, mutation: Mutation, [first, second]: [Index; 2]) -> Option<Vec<Output>> {
        let (at, leaf) = pick(first, self.leaves())?;
        let (original, mut changed) = (self.output.clone(), self.output.clone());
        let (fields, is_append) = (&mut changed.content.fields, original.change == Change::Append);
        let is_dead_letter = self.permitted.is_some_and(|own| own.when == Occasion::BadRecord);
        match mutation {
            Drop | Repeat if self.is_optional() => return None,
            // Work that is done again generates another id, so that is a duplicate.
            Add if self.variable(leaf).is_some() => return None,
            // It may quote its record within a text.
            ChangePunctuation if is_dead_letter => return None,
            // Without it, the entry ends as it does anyway.
            Drop => return (!self.is_overwritten).then(Vec::new),
            Add | ChangeLeaf => {
                let number = leaf.value.parse::<f64>().map(|number| (-number - 0.37).to_string());
                fields[at].value = number.unwrap_or(format!("{}x", leaf.value)).into();
            }
            ChangePunctuation => fields[at].value = format!("{}/", leaf.value).into(),
            ChangeType if leaf.is_literal => fields[at].is_literal = false,
            RemoveLeaf if fields.len() > 1 && !leaf.name.ends_with(']') => _ = fields.remove(at),
            AddLeaf => {
                let new = Field {
                    name: format!("{}_too", leaf.name).into(),
                    value: "yes".into(),
                    ..leaf.clone()
                };
                fields.insert(at, Some(new).filter(|new| !self.is_masked(new))?);
            }
            Swap => {
                let differs = |other: &Field| {
                    path(other) != path(leaf) || self.context(other) != self.context(leaf)
                };
                let (to, other) = pick(
                    second,
                    self.leaves().filter(|(_, other)| other.value != leaf.value && differs(other)),
                )?;
                (fields[at].value, fields[to].value) = (other.value.clone(), leaf.value.clone());
            }
            AddElsewhere if !matches!(original.medium, Medium::Printed | Medium::Query) => {
                changed.destination = original.destination.replacen(' ', " other-", 1).into();
                changed.effects.clear();
                let other = self.contract.alternative(&changed.destination, Occasion::BadRecord);
                if is_dead_letter && other.is_some() {
                    return None;
                }
            }
            // Fields with one name are the parts of one value.
            ReorderFields => fields.sort_by_cached_key(|field| {
                (
                    element(field).map(|path| (path.len(), path.to_owned())),
                    std::cmp::Reverse(path(field)),
                )
            }),
            // Both parts would have the id that was generated for the batch.
            SplitBatch
                if fields
                    .iter()
                    .any(|own| element(own).is_none() && self.variable(own).is_some()) =>
            {
                return None;
            }
            SplitBatch if is_append && original.effects.is_empty() => {
                let has_id = |field: &Field| {
                    self.patterns(field).iter().any(|pattern| pattern.contains("{value"))
                };
                let own = element(leaf).filter(|_| has_id(leaf))?;
                fields
                    .iter()
                    .find(|field| path(field) == path(leaf) && field.value != leaf.value)?;
                let mut rest = original;
                rest.content.fields.retain(|field| element(field) != Some(own));
                fields.retain(|field| element(field).is_none_or(|other| other == own));
                return Some(vec![rest, changed]);
            }
            Repeat if is_append => {}
            _ => return None,
        }
        if !matches!(mutation, Add | AddElsewhere | Repeat) {
            return Some(vec![changed]);
        }
        changed.change = if is_append { Change::Append } else { Change::Set("another".into()) };
        changed.record.iter_mut().for_each(|record| record.number += 1 << 32);
        Some(vec![original, changed])
    }

    /// Returns it and another write, with the values of one field exchanged. They must differ in more than that field.
    fn exchange(
        &self,
        targets: &[Target<'_>],
        [first, second]: [Index; 2],
    ) -> Option<Vec<(usize, Vec<Output>)>> {
        let (at, leaf) = pick(first, self.leaves())?;
        let other = pick(
            second,
            targets.iter().filter(|other| other.output.destination == self.output.destination),
        )?;
        let (to, theirs) = other.leaves().find(|(_, theirs)| {
            theirs.name == leaf.name
                && theirs.value != leaf.value
                && other.context(theirs) != self.context(leaf)
        })?;
        // Each entry would only pass through a value that the other has had.
        if self.is_overwritten
            && other.is_overwritten
            && self.output.change.key() == Some(&leaf.value)
        {
            return None;
        }
        // Under `permit`, either record may take the alternative, if both have reached the same destinations.
        let reached = |target: &Target<'_>| {
            let own = targets.iter().filter(|own| !own.ids().is_disjoint(&target.ids()));
            BTreeSet::from_iter(own.map(|own| &own.output.destination))
        };
        let is_mark = self.permitted.is_some_and(|own| own.content.contains_key(&*leaf.name));
        if self.is_alternative() != other.is_alternative()
            && (is_mark || self.ids().contains(&leaf.value))
            && reached(self) == reached(other)
        {
            return None;
        }
        let changed = [(self, at, theirs), (other, to, leaf)].map(|(target, at, field)| {
            let mut output = target.output.clone();
            output.content.fields[at] = field.clone();
            (target.at, vec![output])
        });
        Some(changed.into())
    }

    /// Returns it with another date in one of its times.
    fn move_time(&self, [first, _]: [Index; 2]) -> Option<Vec<Output>> {
        let mut changed = self.output.clone();
        let is_time = |field: &&mut Field| {
            self.patterns(field).iter().any(|own| own.contains("{now") || own.contains("{kept:"))
        };
        let time = pick(first, changed.content.fields.iter_mut().filter(is_time))?;
        time.value = time.value.replacen("2026", "2027", 1).replacen("17", "18", 1).into();
        (changed.content != self.output.content).then(|| vec![changed])
    }

    /// Returns it with the value that a variable has in the output of another record.
    fn reuse(&self, targets: &[Target<'_>], [first, second]: [Index; 2]) -> Option<Vec<Output>> {
        let fields = self.output.content.fields.iter().enumerate();
        let variables =
            fields.filter(|(_, own)| self.variable(own).is_some() && !self.is_masked(own));
        let (at, leaf) = pick(first, variables)?;
        let others = targets.iter().filter(|other| {
            other.output.destination == self.output.destination
                && !other.is_overwritten
                && other.context(leaf) != self.context(leaf)
        });
        let theirs = others.flat_map(|other| &other.output.content.fields);
        let theirs = pick(second, theirs.filter(|theirs| theirs.name == leaf.name))?;
        let mut changed = self.output.clone();
        changed.content.fields[at] = theirs.clone();
        (!self.is_overwritten).then(|| vec![changed])
    }
}

/// Returns whether the judge gets a mutation right, with a description; `None` if it does not apply.
fn attempt(
    program: &Recorded,
    (trial, before, targets): &(&Trial, Verdict, Vec<Target<'_>>),
    mutation: Mutation,
    [target, choices @ ..]: [Index; 3],
) -> Option<(bool, String)> {
    let target = pick(target, targets.iter())?;
    let name = &*target.output.destination;
    let permits_further = target.contract.waive.contains_key(&format!("further writes to {name}"));
    let completes = |other: &Target<'_>| match other.permitted.map(|permitted| permitted.when) {
        Some(Occasion::BadRecord) => target.ids().iter().any(|id| {
            let outputs = trial.recording.observations.iter().filter_map(output);
            let mut rejected = outputs.filter(
                |own| matches!(&own.change, Change::Rejected(error) if error.ends_with(" 422")),
            );
            has_word(other.output, id) && rejected.any(|own| has_word(own, id))
        }),
        _ => other.is_alternative() && !other.ids().is_disjoint(&target.ids()),
    };
    let mut replacements = match mutation {
        _ if permits_further && (mutation == Add || before.duplicate.is_some()) => return None,
        // One of two equal outputs may go.
        Drop if before.duplicate.is_some() || before.may_have_duplicate => return None,
        // A program may skip such a record.
        Drop if target.is_for_bad_record() => return None,
        // An alternative in `permit` completes its record without it, and so does the dead letter of a rejected record.
        Drop if !target.is_alternative() && targets.iter().any(completes) => return None,
        Exchange => target.exchange(targets, choices)?,
        MoveTime => vec![(target.at, target.move_time(choices)?)],
        Reuse => vec![(target.at, target.reuse(targets, choices)?)],
        _ => vec![(target.at, target.mutate(mutation, choices)?)],
    };
    let is_permitted =
        |(_, changed): &(usize, Vec<Output>)| target.permits_total(&changed[0], &program.runs[0]);
    if mutation == Exchange && before.duplicate.is_some() && replacements.iter().all(is_permitted) {
        return None;
    }
    let fields = |output: &Output| {
        Vec::from_iter(
            output.content.fields.iter().map(|field| format!("{}={}", field.name, field.value)),
        )
    };
    let mut new = replacements[0].1.last().map(fields).unwrap_or_default();
    let mut old = fields(target.output);
    old.retain(|field| !new.contains(field));
    new.retain(|field| !fields(target.output).contains(field));
    let mut mutated = Trial::clone(trial);
    let observations = &mut mutated.recording.observations;
    if let (Drop, Some(key)) = (mutation, target.output.change.key()) {
        // An earlier write may have had the same value.
        let is_same = |other: &Output| {
            other.destination == target.output.destination && other.change.key() == Some(key)
        };
        observations.retain(|observed| !output(observed).is_some_and(is_same));
        replacements.clear();
    }
    for (at, outputs) in replacements {
        let original = observations[at].clone();
        // The judge knows a retry by the topic of its send.
        let further = outputs.get(1).filter(|_| target.is_retry).and_then(|output| {
            Some(Fact::Sent(
                output.record.clone()?,
                output.destination.strip_prefix("topic ")?.into(),
            ))
        });
        let facts = further
            .into_iter()
            .chain(outputs.into_iter().map(|output| Fact::Output(output.into())));
        let new = facts.map(|fact| Observation { fact, ..original.clone() });
        observations.splice(at..=at, new);
    }
    let after = program.judge(&mutated);
    let is_right = match mutation {
        ReorderFields | SplitBatch => after.to_string() == before.to_string(),
        // A second copy for a retry is a duplicate only once it is processed.
        Repeat if target.is_retry => after.to_string() == before.to_string(),
        Repeat => after.passes() && (after.duplicate.is_some() || after.may_have_duplicate),
        _ => !after.passes(),
    };
    let (name, variant, to) = (&program.name, &trial.variant, &target.output.destination);
    Some((
        is_right,
        format!("{name}, {variant}: {mutation:?} at {to}, {old:?} to {new:?}: {after}"),
    ))
}

/// `RETRIAL_MUTATIONS` is the number of mutations of each history. The kinds take turns.
#[test]
fn each_mutation_ends_the_pass_and_no_harmless_change_does() {
    #[allow(clippy::disallowed_methods, reason = "it only sets the size of the test")]
    let count = std::env::var("RETRIAL_MUTATIONS").map_or(2, |count| count.parse().unwrap());
    let mut runner = TestRunner::default();
    let mut kinds = ALL.into_iter().cycle();
    let mut draw = || {
        (kinds.next().unwrap(), any::<[[Index; 3]; 4]>().new_tree(&mut runner).unwrap().current())
    };
    let trials =
        CORPUS.iter().flat_map(|program| program.trials.iter().map(move |trial| (program, trial)));
    let cases = Vec::from_iter(
        trials.map(|(program, trial)| (program, trial, Vec::from_iter((0..count).map(|_| draw())))),
    );
    let results = in_parallel(&cases, |(program, trial, mutations)| {
        let history = (*trial, program.judge(trial), Target::all(program, trial));
        let tried =
            mutations.iter().filter(|_| history.1.passes()).filter_map(|(mutation, choices)| {
                Some((
                    *mutation,
                    choices
                        .iter()
                        .find_map(|choice| attempt(program, &history, *mutation, *choice))?,
                ))
            });
        Vec::from_iter(tried)
    });
    let results = results.concat();
    for kind in ALL {
        let own = Vec::from_iter(results.iter().filter(|(mutation, _)| *mutation == kind));
        println!(
            "{kind:?}: {} of {} wrong",
            own.iter().filter(|(_, (is_right, _))| !is_right).count(),
            own.len()
        );
    }
    assert!(!results.is_empty());
    let wrong =
        results.into_iter().filter_map(|(_, (is_right, what))| (!is_right).then_some(what + "\n"));
    let wrong = String::from_iter(wrong);
    assert!(wrong.is_empty(), "\n{wrong}");
}
