//! Changes one thing in each recorded history that passes. That must end the pass, unless a line of the contract says why not.
//!
//! Which lines excuse what is read from the contract alone, and shares no code with the judge.

use proptest::{prelude::*, sample::Index, strategy::ValueTree, test_runner::TestRunner};
use retrial_history::Field;
use retrial_plan::{Alternative, Occasion, longest_match, matches_pattern};

use super::{
    corpus::{CORPUS, Recorded, Trial, Verdict, in_parallel},
    *,
};
use crate::recording::Fact;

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
    /// It must be a duplicate, and nothing else.
    Repeat,
    /// This and the next one must change no verdict.
    ReorderFields,
    SplitBatch,
}

use Mutation::*;

const ALL: [Mutation; 13] = [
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
    Repeat,
    ReorderFields,
    SplitBatch,
];

fn output(observed: &Observation) -> Option<&Output> {
    if let Fact::Output(output) = &observed.fact { Some(output) } else { None }
}

fn path(field: &Field) -> String {
    field.name.split(['[', ']']).step_by(2).collect()
}

/// Returns the path of the outermost list element that contains a field.
fn element(field: &Field) -> Option<&str> {
    field.name.split_once(']').map(|(element, _)| element)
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
                || (contract.by_final_value.contains(&name) && is_overwritten)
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
            || self
                .patterns(field)
                .iter()
                .any(|pattern| ["{*}", "{any:", "{...}"].iter().any(|mask| pattern.contains(mask)))
    }

    fn leaves(&self) -> impl Iterator<Item = (usize, &Field)> {
        self.output.content.fields.iter().enumerate().filter(|(_, field)| !self.is_masked(field))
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
            Add if self.patterns(leaf).iter().any(|pattern| pattern.contains("{$")) => return None,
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
        // Either record may take the alternative that this value marks.
        let mark = self.permitted.and_then(|permitted| permitted.content.get(&*leaf.name));
        if mark.is_some_and(|mark| [&*leaf.value, &*theirs.value].contains(&&**mark)) {
            return None;
        }
        let changed = [(self, at, theirs), (other, to, leaf)].map(|(target, at, field)| {
            let mut output = target.output.clone();
            output.content.fields[at] = field.clone();
            (target.at, vec![output])
        });
        Some(changed.into())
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
    let mut replacements = match mutation {
        _ if permits_further && (mutation == Add || before.duplicate.is_some()) => return None,
        // One of two equal outputs may go.
        Drop if before.duplicate.is_some() || before.may_have_duplicate => return None,
        Exchange => target.exchange(targets, choices)?,
        _ => vec![(target.at, target.mutate(mutation, choices)?)],
    };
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
