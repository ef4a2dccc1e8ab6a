//! Matches the outputs of a serial run with the `causes` of a contract, and describes those that differ.

use super::{Amounts, Destination, Entry, Expected, SerialOutput};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use indexmap::IndexMap;
use retrial_history::Field;
use retrial_plan::{CausedOutput, ContractPlan, Plan, matches_masked};

use crate::judge::{
    ids::{InputIndex, Time},
    ledger::{DELETED, Ledger, Write},
    serial::{Class, Observed, SerialRun},
    template::{self, ADDS, Fields, contrast, differences, increment, number, quoted},
};

/// Describes the ids of a contract that a run does not have, and the outputs whose destination or whose sample a run does not have.
pub(super) fn gone(contract: &ContractPlan, run: &SerialRun) -> Vec<String> {
    let destinations = run.destinations();
    let gone = contract.causes.iter().filter(|cause| {
        contract.waiver(&cause.output).is_none()
            && !(destinations.iter().any(|name| matches_masked(&cause.output, name))
                && cause.sample.as_ref().is_none_or(|sample| run.samples.contains(sample)))
    });
    // The records of a real producer need not all have the same fields.
    let generated = run
        .samples
        .iter()
        .zip(&run.classes)
        .zip(&run.ledger.inputs)
        .filter(|((_, class), _)| matches!(class, Class::Generated(..)));
    let firsts: BTreeMap<_, _> =
        generated.rev().map(|((sample, _), input)| (sample, input)).collect();
    let ids = firsts.into_iter().flat_map(|(sample, input)| {
        let absent = contract
            .ids
            .get(sample)
            .into_iter()
            .flatten()
            .filter(|id| !input.slots().contains_key(*id));
        absent.map(move |id| format!("gone: the id {id} of {sample}"))
    });
    ids.chain(gone.map(|cause| describe_gone(cause, ""))).collect()
}

/// Returns [`Destination::gaps`], given the outputs of each input.
fn gaps(
    run: &SerialRun,
    outputs: &[Vec<&Observed<'_>>],
    ids: &IndexMap<String, Vec<String>>,
) -> Option<(usize, usize)> {
    let mut by_value: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for ((input, sample), outputs) in run.ledger.inputs.iter().zip(&run.samples).zip(outputs) {
        let Some(ids) = ids.get(sample) else { continue };
        let value = input
            .slots()
            .iter()
            .filter(|(slot, _)| slot.starts_with(Field::VALUE) && !ids.contains(slot));
        let count = outputs.iter().filter(|output| output.is_named()).count();
        by_value.entry((sample, Vec::from_iter(value))).or_default().push(count);
    }
    by_value.into_values().find_map(|counts| {
        let most = counts.iter().max()?;
        let fewer = counts.iter().filter(|count| *count < most).count();
        (fewer > 0).then_some((fewer, counts.len()))
    })
}

/// Describes how the outputs of the first record differ from [`CausedOutput::first`], unless one of them has those values.
fn describe_first(cause: &CausedOutput, matches: &[SerialOutput]) -> Option<String> {
    let expected: Fields = cause.first.clone().into_iter().collect();
    let contrasts =
        matches.iter().take_while(|output| output.work == matches[0].work).map(|output| {
            let mut actual = output.fields.clone();
            actual.retain(|name, _| expected.contains_key(name));
            contrast(&actual, &expected)
        });
    let how = contrasts.min_by_key(String::len).filter(|how| !how.is_empty())?;
    Some(format!(
        "changed: {} of the first {}: {how}",
        cause.output,
        cause.sample.as_deref().unwrap_or("record")
    ))
}

fn describe_gone(cause: &CausedOutput, extent: &str) -> String {
    let sample = cause.sample.as_ref().map(|sample| format!(" of {sample}")).unwrap_or_default();
    format!("gone: {}{sample}{extent}: {}", cause.output, quoted(&cause.content))
}

/// Returns the outputs of all causes in the order of their writes, each with its cause.
pub fn in_order(matches: &[Vec<SerialOutput>]) -> Vec<(usize, &SerialOutput)> {
    let mut all = Vec::from_iter(
        matches.iter().zip(0..).flat_map(|(all, cause)| all.iter().map(move |it| (cause, it))),
    );
    all.sort_by_key(|(_, output)| (output.at, output.work));
    all
}

impl Destination {
    /// Returns a destination and the outputs of a run that match each of its templates, or else the first difference.
    pub fn fit(
        name: &Arc<str>,
        plan: &Plan,
        contract: &ContractPlan,
        run: &SerialRun,
    ) -> Result<(Self, Vec<Vec<SerialOutput>>), String> {
        let Ok(mut destination) = Destination::new(name, contract, run) else {
            return Ok(Default::default());
        };
        let (matches, differences) = destination.apply(plan, &contract.ids, run);
        differences.into_iter().next().map_or(Ok((destination, matches)), Err)
    }

    /// Matches the outputs of a run with the templates, and keeps their values. Returns the matches of each, and the differences.
    pub(super) fn apply(
        &mut self,
        plan: &Plan,
        ids: &IndexMap<String, Vec<String>>,
        run: &SerialRun,
    ) -> (Vec<Vec<SerialOutput>>, Vec<String>) {
        let mut matches = vec![Vec::new(); self.templates.len()];
        let observed = run.observe(&self.name, &self.layout);
        let mut by_work = vec![Vec::new(); run.classes.len()];
        observed.iter().for_each(|output| by_work[output.work].push(output));
        let (mut uses, mut missing) =
            (vec![0; self.templates.len()], vec![0; self.templates.len()]);
        let (mut changed, mut new) = (BTreeMap::new(), BTreeMap::new());
        for (work, outputs) in by_work.iter().enumerate() {
            let (matched, mut left) = self.assign(run, work, outputs);
            for (output, matched) in outputs.iter().zip(matched) {
                if let Some((template, fields)) = matched {
                    uses[template] += 1;
                    let abridged = fields
                        .iter()
                        .map(|(name, value)| (name.clone(), template::abridged(value)));
                    matches[template].push(SerialOutput {
                        work,
                        at: output.write.at,
                        entry: output.entry.as_ref().map(|(index, _)| *index),
                        item: output.item.clone(),
                        fields: abridged.collect(),
                    });
                    self.keep(plan, run, output, template, fields);
                } else if output.is_named() || !self.has_background {
                    let line = self.describe_unmatched(run, output, &mut left);
                    match line {
                        (Some(template), line) => changed.entry(template).or_insert(line),
                        (None, line) => new.entry(&run.samples[work]).or_insert(line),
                    };
                }
            }
            left.into_iter().for_each(|template| missing[template] += 1);
        }
        for (index, cause) in self.templates.iter().enumerate() {
            if let Some(line) = describe_first(cause, &matches[index]) {
                changed.entry(index).or_insert(line);
            }
        }
        self.keep_totals(run, &matches);
        self.is_unchanged = self.is_mostly_unchanged(run);
        self.gaps = gaps(run, &by_work, ids);
        self.broadcasts = run.broadcasts(&self.name, plan);
        self.partitions = run.partitions(&self.name);
        self.kept = self.kept_fields(&run.ledger);
        let gone = self.templates.iter().enumerate().filter_map(|(index, cause)| {
            let has_sample =
                cause.sample.as_ref().is_none_or(|sample| run.samples.contains(sample));
            match (uses[index], missing[index]) {
                _ if changed.contains_key(&index) || !has_sample => None,
                (0, _) => Some(describe_gone(cause, "")),
                (_, 0) => None,
                (uses, missing) => {
                    Some(describe_gone(cause, &format!(", {missing} of {} times", uses + missing)))
                }
            }
        });
        (matches, gone.chain(changed.values().cloned()).chain(new.into_values()).collect())
    }

    /// Returns the template and the compared fields of each output of one input, and the templates that it lacks.
    fn assign(
        &self,
        run: &SerialRun,
        work: InputIndex,
        outputs: &[&Observed<'_>],
    ) -> (Vec<Option<(usize, Fields)>>, Vec<usize>) {
        let is_own = |cause: &CausedOutput| cause.sample.as_ref() == Some(&run.samples[work]);
        let input = run.ledger.inputs[work].slots();
        let candidates = outputs.iter().map(|output| {
            let templates = self.templates.iter().enumerate();
            let templates = templates.filter(|(_, cause)| is_own(cause) || cause.sample.is_none());
            let matching = templates.filter_map(|(index, cause)| {
                let fields = template::read(&cause.content, &output.item.fields, Some(input))?;
                self.wrong_amount(cause, run, output).is_none().then_some((index, fields))
            });
            matching.collect::<Vec<_>>()
        });
        let mut candidates: Vec<_> = candidates.enumerate().collect();
        candidates.sort_by_key(|(_, matching)| matching.len());
        let of_sample = self.templates.iter().enumerate().filter(|(_, cause)| is_own(cause));
        let mut left: Vec<_> = of_sample
            .flat_map(|(index, cause)| vec![index; cause.times.unwrap_or(1) as usize])
            .collect();
        let mut matched = vec![None; outputs.len()];
        for (output, matching) in candidates {
            let is_optional = |index: usize| {
                self.templates[index].times == Some(0) || self.templates[index].sample.is_none()
            };
            let owed = matching.iter().find(|(index, _)| left.contains(index));
            // Those without a sample come first, wherever the contract lists them.
            let optional = matching.iter().filter(|(index, _)| is_optional(*index));
            let best = owed.or_else(|| {
                optional.min_by_key(|(index, _)| self.templates[*index].sample.is_some())
            });
            if let Some(at) = owed.and_then(|(index, _)| left.iter().position(|it| it == index)) {
                left.remove(at);
            }
            matched[output] = best.cloned();
        }
        (matched, left)
    }

    /// Describes a number of an entry that an input has changed by another amount than a template names. The first write may
    /// include an opening balance.
    fn wrong_amount(
        &self,
        cause: &CausedOutput,
        run: &SerialRun,
        output: &Observed<'_>,
    ) -> Option<String> {
        let (_, previous) = output.entry.as_ref().filter(|_| !self.hides_inputs())?;
        cause.content.iter().find_map(|(name, pattern)| {
            let amount = template::amount(pattern, &run.ledger.inputs[output.work].content)?;
            let actual = increment(number(previous, name)?, number(&output.item.fields, name)?);
            let [actual, amount] = [actual, amount].map(|it| it as f64 / 1e6);
            (actual != amount).then(|| format!("{name} grows by {actual} instead of {amount}"))
        })
    }

    /// Describes an output that matches no template. It has changed if its input lacks another, which is then returned too.
    fn describe_unmatched(
        &self,
        run: &SerialRun,
        output: &Observed<'_>,
        left: &mut Vec<usize>,
    ) -> (Option<usize>, String) {
        let (name, sample, fields) = (&self.name, &run.samples[output.work], &output.item.fields);
        let input = run.ledger.inputs[output.work].slots();
        let known = Some(input);
        // A field that matches is expected as it is, so that only the others show.
        let expected = |index: usize| -> Fields {
            let content = self.templates[index].content.iter().map(|(field, pattern)| {
                let value = fields.get(field);
                let value =
                    value.filter(|value| template::read_value(pattern, value, known).is_some());
                (field.clone(), value.cloned().unwrap_or_else(|| template::fill(pattern, input)))
            });
            content.collect()
        };
        let nearest =
            (0..left.len()).min_by_key(|at| differences(fields, &expected(left[*at])).len());
        match nearest.map(|at| left.remove(at)) {
            Some(index) => {
                let how = self.wrong_amount(&self.templates[index], run, output);
                let how = how.unwrap_or_else(|| contrast(fields, &expected(index)));
                (Some(index), format!("changed: {name} of {sample}: {how}"))
            }
            None => (None, format!("new: {name} of {sample}: {}", quoted(fields))),
        }
    }

    /// Notes that an input owes this output.
    fn keep(
        &mut self,
        plan: &Plan,
        run: &SerialRun,
        output: &Observed<'_>,
        template: usize,
        fields: Fields,
    ) {
        let (cause, class) = (&self.templates[template], &run.classes[output.work]);
        for (name, pattern) in cause.content.iter().filter(|(_, it)| template::has_clock(it)) {
            let words =
                output.item.fields.get(name).map_or(Vec::new(), |value| template::words(value));
            let times = template::words(pattern)
                .into_iter()
                .enumerate()
                .filter(|(at, word)| template::has_clock(word) && *at < words.len());
            let times = times.filter_map(|(at, _)| Time::among(&words, at));
            self.time_formats.extend(times.map(|time| (name.clone(), time.format)));
        }
        if output.entry.is_some() {
            return;
        } else if !output.is_named() {
            let class = cause.sample.as_ref().map(|_| class.clone());
            let fields = self.compared(&output.item.fields).unwrap_or(fields);
            return self.unnamed.entry(fields).or_default().push(class);
        }
        let (position, prerequisite) = (output.write.event, run.prerequisite(output));
        let general = Expected { template, fields: None, is_named: true, position, prerequisite };
        let times = cause.times.unwrap_or(1) as usize;
        let extra = self.owed.entry(class.extra(plan)).or_default();
        if extra.iter().filter(|owed| owed.template == template).count() < times {
            extra.push(general.clone());
        }
        if matches!(class, Class::Generated(..)) {
            let specific = Expected { fields: Some(fields), ..general };
            self.owed.entry(class.clone()).or_default().push(specific);
        }
    }

    /// Keeps the values of the entries and the amounts, and lets each input owe the outputs without an id that only it has caused.
    fn keep_totals(&mut self, run: &SerialRun, matches: &[Vec<SerialOutput>]) {
        for (fields, causes) in &self.unnamed {
            if let [Some(class)] = &causes[..] {
                let owed = Expected { fields: Some(fields.clone()), ..Expected::default() };
                self.owed.entry(class.clone()).or_default().push(owed);
            }
        }
        let ledger = &run.ledger;
        self.has_background |= !self.background.is_empty()
            || ledger.writes_to(&self.name).any(|write| write.during.is_none());
        let writes = self.entries.as_ref().map(|_| ledger.entries(&self.name));
        let mut entries = Vec::from_iter(writes.into_iter().flatten().map(|writes| {
            let by = |write: &Write| write.during.map(|work| run.classes[work].clone());
            let mut versions =
                Vec::from_iter(writes.into_iter().map(|it| (by(it), self.value(it, &ledger.ids))));
            // A trial may have flushed a value before the removal.
            if let Some((by, Some(last))) = versions.last()
                && self.is_merged
                && last.contains_key(DELETED)
            {
                versions.push((by.clone(), None));
            }
            Entry { versions, amounts: Amounts::new() }
        }));
        self.keep_amounts(run, matches, &mut entries);
        let initial = entries.extract_if(.., |Entry { versions, .. }| {
            versions[0].0.is_none() && versions.iter().all(|(_, value)| *value == versions[0].1)
        });
        self.initial = initial.filter_map(|mut entry| entry.versions.pop()?.1).collect();
        self.entries = self.entries.as_ref().map(|_| entries);
    }

    /// Keeps what each input adds to each sum. For `{+serial}`, that is what the number has grown by in its entry or for its key.
    fn keep_amounts(
        &mut self,
        run: &SerialRun,
        matches: &[Vec<SerialOutput>],
        entries: &mut [Entry],
    ) {
        let (inputs, mut latest) = (&run.ledger.inputs, BTreeMap::new());
        let sums =
            |index: usize| self.templates[index].content.iter().filter(|it| it.1.starts_with(ADDS));
        if self.hides_inputs() {
            for (name, pattern) in BTreeMap::from_iter((0..matches.len()).flat_map(sums)) {
                let all = run.classes.iter().zip(inputs);
                let all = all.filter_map(|(class, it)| {
                    Some((class.clone(), template::amount(pattern, &it.content)?))
                });
                self.amounts.insert(name.clone(), all.collect());
            }
            return;
        }
        for (cause, SerialOutput { work, entry, fields, .. }) in in_order(matches) {
            for (name, pattern) in sums(cause) {
                let (input, value) = (&inputs[*work], number(fields, name).unwrap_or(0.0));
                let key = Vec::from_iter(input.key_values().filter(|_| entry.is_none()));
                let growth =
                    increment(latest.insert((name, entry, key), value).unwrap_or(0.0), value);
                let amount = template::amount(pattern, &input.content).unwrap_or(growth);
                let amounts = entry.map_or(&mut self.amounts, |index| &mut entries[index].amounts);
                amounts.entry(name.clone()).or_default().push((run.classes[*work].clone(), amount));
            }
        }
    }

    /// Returns the fields with a time or a generated id that later records of a serial run leave as they are. A rounded time stays by
    /// chance.
    fn kept_fields(&self, ledger: &Ledger) -> BTreeSet<String> {
        let contents = self.templates.iter().filter(|_| self.entries.is_some());
        let masked = contents.flat_map(|cause| &cause.content).filter(|(_, pattern)| {
            pattern.contains("{$") || (pattern.contains("{kept:") && !pattern.contains('~'))
        });
        let mut names = BTreeSet::from_iter(masked.map(|(name, _)| name.clone()));
        names.retain(|name| {
            let updates = ledger.writes_to(&self.name).filter_map(|new| {
                let old = &ledger.writes[new.previous?];
                Some((old.value(name)? == new.value(name)?, old.during != new.during))
            });
            let updates = Vec::from_iter(updates);
            updates.iter().all(|(is_kept, _)| *is_kept)
                && updates.iter().any(|(_, is_later)| *is_later)
        });
        names
    }
}
