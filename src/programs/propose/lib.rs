//! Proposes a contract from serial runs. Every guess about outputs is in this crate, and its only product is lines of a contract.
//!
//! The second run differs from the first in all that must not matter: the seed, the clock, the member, the pace, and the order
//! across keys. What both agree on is required, and a word on which they disagree is masked. A proposal may be wrong. But
//! whatever it would excuse, the judge reports as a question, and whatever it masks is written in the contract.
//!
//! | module | contents |
//! |---|---|
//! | `hints` | what names suggest: lookups, telemetry, logs, caches and rejections |
//! | `ids` | the fields that identify a record |
//! | `merged` | the topics whose updates a stream processor merges |
//! | `state` | the outputs that a program writes in order to read them back |
//! | `splits` | the fields by which the records of another service may differ in kind |
//! | `outputs` | how one destination can be compared, and what differs between the runs |
//! | `removals` | the entries that many records remove, and that never exist |
//! | `sums` | the numbers to which records add |
//! | `masks` | the masked numbers that may be work |
//! | `templates` | generalises the outputs of a sample's records |
//! | `times` | the masked values that follow the clock |
//! | `affixes` | the text around the part of a word that varies |
//! | `variables` | the generated ids |
//! | `intermediate` | the values that entries pass through |
//! | `background` | the writes at the start, and those of a timer |
//! | `mirrors` | the hosts among which a program chooses |
//! | `unsaved` | the guesses on which no check passes until they are saved |
//! | `patches` | the lines that would permit what a trial has left unmatched |
//! | `tests` | the proposer and the judge together. `tests/corpus` has recordings of real programs |

mod affixes;
mod background;
mod hints;
mod ids;
mod intermediate;
mod masks;
mod merged;
mod mirrors;
mod outputs;
mod patches;
mod removals;
mod splits;
mod state;
mod sums;
mod templates;
#[cfg(test)]
mod tests;
mod times;
mod unsaved;
mod variables;

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use indexmap::IndexMap;
use retrial_history::{Breach, Change, Medium};
use retrial_plan::{
    Alternative, CausedOutput, ComparedBy, ContractPlan, Level, Occasion, Plan, Untested,
    matches_masked, matches_pattern,
};

use self::outputs::{IS_NOT_GENERATED, Obstacle, Proposed, Runs};
pub use self::{
    hints::{hint, looks_like_work},
    ids::PlantedIds,
    patches::PATCHES,
};
use retrial_attribution::judge::{
    declared::Declared,
    ids::{InputIndex, is_unmistakable},
    ledger::{DELETED, Write},
    residue::Further,
    serial::{Class, SerialRun},
    spec::{Destination, SerialOutput, Spec},
    template::{ANY, MASKED, SERIAL, has_mask, has_placeholder, read_value},
};

const MAY_HIDE_WORK: &str = "it differs between two runs without faults, so a wrong value would not show. It can be compared if it depends only \
                             on the records of one key, or if it is a time that keeps its distance from the clock";

/// A proposed contract.
pub struct Proposal {
    /// It has all entries of the one that the scenario gives.
    pub contract: ContractPlan,
    /// One line for each output that the same record causes a different number of times in the two runs.
    pub disagreements: Vec<String>,
    /// Why the runs are no basis for a verdict, with the remedy. They may show nothing but the rejection of their input.
    pub rejection: Option<String>,
    /// The outputs for which the pace of the runs may matter.
    pub inconclusive: Vec<Inconclusive>,
}

impl Proposal {
    /// Applies it to the first of its serial runs.
    pub fn into_spec(self, plan: &Plan, name: &str, run: &mut SerialRun) -> Spec {
        match self.rejection {
            _ if !self.disagreements.is_empty() => {
                Spec::breached(Breach::Disagrees(self.disagreements))
            }
            Some(why) => Spec::failed(why),
            None => {
                let mut spec = Spec::new(plan, name, self.contract, run);
                let given = plan.contract.get(name).cloned().unwrap_or_default();
                let unsaved = unsaved::questions(name, &spec.setup.contract, &given, run);
                Arc::make_mut(&mut spec.setup).untested.splice(..0, unsaved);
                spec
            }
        }
    }
}

/// An output about which slower runs may say something else. If they say the same, the pace does not matter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Inconclusive {
    output: String,
    uncertainty: Uncertainty,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Uncertainty {
    /// The runs disagree about whether it exists.
    Disagreement,
    /// They give no entry for another reason.
    Irregular,
    /// It is written late in a story, and each record of only these samples seems to cause it.
    Late { samples: BTreeSet<String> },
}

/// Proposes the contract of a group or a caller. `backlog` makes a run with one member, first without input and then with all
/// records at once. It is called only if an output may come from a timer, or if a value may belong to a batch.
pub fn propose(
    plan: &Plan,
    name: &str,
    planted: &PlantedIds,
    runs: &mut [SerialRun; 2],
    backlog: &dyn Fn() -> SerialRun,
) -> Proposal {
    let irregular = |proposal: &Proposal| {
        proposal.contract.untested.values().filter(|why| *why == IS_NOT_GENERATED).count()
    };
    let mut best = propose_split(plan, name, planted, IndexMap::new(), runs, backlog);
    for (topic, field) in splits::candidates(runs) {
        if irregular(&best) > 0 {
            let mut split = best.contract.split.clone();
            split.insert(topic, field);
            best = std::cmp::min_by_key(
                best,
                propose_split(plan, name, planted, split, runs, backlog),
                irregular,
            );
        }
    }
    best
}

/// Like [`propose`], with this [`ContractPlan::split`].
fn propose_split(
    plan: &Plan,
    name: &str,
    planted: &PlantedIds,
    split: IndexMap<String, String>,
    runs: &mut [SerialRun; 2],
    backlog: &dyn Fn() -> SerialRun,
) -> Proposal {
    let given = plan.contract.get(name).cloned().unwrap_or_default();
    let mut contract = ContractPlan { split, ..given.without_proposal() };
    add_ids(&mut contract, plan, name, planted, runs);
    let identified = contract.clone();
    let backlog = LazyCell::new(move || {
        let mut run = backlog();
        run.identify(plan, &identified);
        run
    });
    merged::add(&mut contract, runs, || &backlog);
    runs.iter_mut().for_each(|run| run.merge(&contract));
    let backlog = || &*backlog;
    let names: BTreeSet<_> = runs.iter().flat_map(SerialRun::destinations).collect();
    adapt(&mut contract, &given, &names, plan.groups.contains_key(name));
    contract.waive.extend(delegated(plan, name, &given, runs));
    let effects = plan.groups.get(name).map(|group| &group.effect);
    let has_effects = !effects.unwrap_or_else(|| &plan.callers[name].effect).is_empty();
    let only_output = hints::only_output(&runs[0]).filter(|_| !has_effects);
    let (mut obstacles, mut matches, mut numbers) = (Vec::new(), BTreeMap::new(), Vec::new());
    let has_work = has_effects || only_output.is_some() || state::has_work(runs);
    for output in names {
        let is_required = contract.level_of(output).is_some() || only_output == Some(output);
        let hint = hints::of_destination(runs, output).filter(|_| !is_required);
        let mut writes = runs.iter().flat_map(|run| run.ledger.writes_to(output));
        let is_printed = writes.any(|write| write.output.medium == Medium::Printed);
        let may_be_state =
            !is_required && hint.is_none() && has_work && state::may_be_state(&runs[0], output);
        if contract.waiver(output).is_some() || (is_printed && !is_required) {
            continue;
        } else if may_be_state
            && (state::is_evident(runs, output) || hints::is_opaque(&runs[0], output))
        {
            state::add(&mut contract, &runs[0], output);
            continue;
        } else if runs[0].unreadable(output).is_some()
            || !removals::ask(&mut contract, &runs[0], output)
        {
            // The spec says why it is not judged.
            continue;
        }
        let given_mask = contract.mask_of(output).to_vec();
        let is_work = !is_printed && (is_required || hints::is_work(runs, output));
        let proposer = Runs { runs, name: output, hint, is_printed, is_work, backlog: &backlog };
        let mask = merged::mask(&contract, output, given_mask.clone());
        let mut found = match proposer.propose(mask) {
            Ok(found) => found,
            Err(obstacle)
                if may_be_state
                    && obstacle.is_of_timing()
                    && hints::embedded_database(output).is_none() =>
            {
                state::add(&mut contract, &runs[0], output);
                continue;
            }
            Err(obstacle) => {
                obstacles.push((output, obstacle, hint));
                continue;
            }
        };
        found.causes.iter_mut().for_each(|cause| keep_masks(cause, &given.causes));
        let (before, is_empty) = (contract.causes.len(), found.causes.is_empty());
        numbers.extend(found.hidden.keys().map(|field| (output, field.clone())));
        let Some(outputs) =
            add(&mut contract, plan, output, found, given.compare.get(&**output), runs)
        else {
            continue;
        };
        if is_empty {
            // Further writes to a log are no work, even if no record causes one.
            let is_log = !is_work && !contract.intermediate.contains_key(&**output);
            let hint = hint.filter(|it| is_log && *it != hints::LOOKUP);
            contract.ask.extend(hint.map(|it| (output.to_string(), it.to_owned())));
            continue;
        }
        matches.extend((before..).zip(outputs).filter(|_| is_work));
        let is_file = hints::is_file(&runs[0], output);
        let mut patterns = contract.causes[before..].iter().flat_map(|it| it.content.values());
        if may_be_state
            && runs[0].read_back.contains(output)
            && !is_file
            && patterns.any(|it| has_mask(it))
        {
            state::ask(&mut contract, output);
        }
        // A counter in a file may be meant to start again with its process.
        let hint = hint.or((may_be_state && is_file).then_some(hints::METRIC));
        add_level(&mut contract, output, hint, is_printed, runs);
    }
    let (disagreements, inconclusive) = add_obstacles(&mut contract, obstacles, &runs[0]);
    variables::add(&mut contract, &matches);
    ask_about_masks(&mut contract, numbers);
    state::widen(&mut contract, runs);
    waive_uncompared(&mut contract, plan, name, &runs[0]);
    // Its owner may have replaced a variable with a mask.
    contract.causes.iter_mut().for_each(|cause| keep_masks(cause, &given.causes));
    // A sample's outputs stay in the order of their names, which no timing changes.
    contract.causes.sort_by_key(|cause| {
        (cause.sample.is_none(), cause.sample.as_ref().map(|name| (name.len(), name.clone())))
    });
    let rejection =
        hints::rejection(plan, &given, &mut contract, &runs[0]).filter(|_| !has_effects);
    Proposal { contract, disagreements, rejection, inconclusive }
}

/// Lists the outputs that cannot be compared as untested. Returns the [`Proposal::disagreements`] and the [`Proposal::inconclusive`].
fn add_obstacles(
    contract: &mut ContractPlan,
    obstacles: Vec<(&Arc<str>, Obstacle, Option<&str>)>,
    run: &SerialRun,
) -> (Vec<String>, Vec<Inconclusive>) {
    let (mut disagreements, mut inconclusive) = (Vec::new(), late_outputs(contract, run));
    for (output, obstacle, hint) in obstacles {
        let is_disagreement = matches!(obstacle, Obstacle::Disagreement(_));
        let uncertainty =
            if is_disagreement { Uncertainty::Disagreement } else { Uncertainty::Irregular };
        let undecided = Inconclusive { output: output.to_string(), uncertainty };
        let is_final = matches!(obstacle, Obstacle::NotGenerated | Obstacle::Snapshots);
        inconclusive.extend((hint.is_none() && !is_final).then_some(undecided));
        match obstacle {
            Obstacle::Disagreement(line) if hint.is_none() => disagreements.push(line),
            other => _ = contract.untested.insert(output.to_string(), other.reason()),
        }
    }
    (disagreements, inconclusive)
}

/// Asks about each of these numeric fields that is still masked, and has not become a variable.
fn ask_about_masks(contract: &mut ContractPlan, numbers: Vec<(&Arc<str>, String)>) {
    for (output, field) in numbers {
        let causes = contract.causes.iter().filter(|cause| cause.output == **output);
        if causes.filter_map(|cause| cause.content.get(&field)).any(|it| it.contains(MASKED)) {
            contract
                .untested
                .insert(Untested::Masked(output, &field).to_string(), MAY_HIDE_WORK.into());
        }
    }
}

/// Returns the required outputs that the run may have attributed to a later part of their story.
fn late_outputs(contract: &ContractPlan, run: &SerialRun) -> Vec<Inconclusive> {
    let required = run.destinations().into_iter().filter(|output| {
        contract.level_of(output).is_some() && !contract.merged.contains_key(&***output)
    });
    let late = required.filter_map(|output| {
        let causes = contract.causes.iter().filter(|cause| *cause.output == **output);
        let regular = causes.filter(|cause| cause.times != Some(0));
        let samples = BTreeSet::from_iter(regular.filter_map(|cause| cause.sample.clone()));
        let has_other = run.samples.iter().any(|sample| !samples.contains(sample));
        (has_other && has_late_write(run, output)).then(|| Inconclusive {
            output: output.to_string(),
            uncertainty: Uncertainty::Late { samples },
        })
    });
    late.collect()
}

/// The time within which a write is an immediate consequence of a record. If a timer of an earlier record hits that time, it misses
/// it in the second run, whose records are 300 ms further apart.
const PROMPT: Duration = Duration::from_millis(250);

/// True if an earlier part of a story may have caused a write to a destination. The parts share their id, so the record in hand
/// owns the write. That is doubtful if it comes after a pause, as from a timer.
fn has_late_write(run: &SerialRun, name: &str) -> bool {
    let own = |work: InputIndex| run.ledger.inputs[work].slots().values();
    let is_later_part = |work: InputIndex| {
        let mut ids = own(work).filter(|word| is_unmistakable(word));
        work > 0 && ids.any(|id| own(work - 1).any(|earlier| earlier == id))
    };
    run.ledger.writes_to(name).any(|write| {
        let delay = |work: InputIndex| write.at.saturating_sub(run.received[work]);
        let is_late = |work| Duration::from_nanos(delay(work)) > PROMPT && is_later_part(work);
        write.during.is_some_and(is_late) && run.ledger.named_in(&write.output.content).is_empty()
    })
}

/// Writes down what no trial compares. A topic that a program reads, and that gets no record without a fault, may be for retries.
fn waive_uncompared(contract: &mut ContractPlan, plan: &Plan, name: &str, run: &SerialRun) {
    let is_idle = |topic| run.ledger.inputs.iter().all(|input| input.topic() != Some(topic));
    let may_retry = run.reads.iter().any(is_idle);
    let retries = may_retry.then_some((Untested::RetryFields, Further::Retry.reason()));
    for (what, why) in Vec::from_iter(run.uncompared(plan, name, contract).chain(retries)) {
        if contract.waiver(&what.to_string()).is_none() {
            contract.waive.insert(what.to_string(), why.into());
        }
    }
}

/// Requires an output or asks about it, and waives what is irregular there even without faults.
fn add_level(
    contract: &mut ContractPlan,
    output: &str,
    hint: Option<&str>,
    is_printed: bool,
    runs: &[SerialRun; 2],
) {
    let [first, second] = runs.each_ref().map(|run| run.partitions(output));
    let has_moved =
        |(key, own)| second.is_empty() || second.get(key).is_some_and(|other| other != own);
    if first.iter().any(has_moved) {
        let why = "a key has no fixed partition even without faults";
        contract.waive.entry(Untested::Partitions(output).to_string()).or_insert(why.into());
    }
    if is_printed {
        contract.waive.entry(Untested::Unexpected(output).to_string()).or_insert("a log".into());
    }
    match hint {
        Some(hint) => _ = contract.ask.insert(output.to_owned(), hint.to_owned()),
        None if contract.level_of(output).is_some() => {}
        None => _ = contract.require.insert(output.to_owned(), Level::AtLeastOnce),
    }
}

/// Adds the ids and the mirrors, by which the runs then attribute their outputs.
fn add_ids(
    contract: &mut ContractPlan,
    plan: &Plan,
    name: &str,
    planted: &PlantedIds,
    runs: &mut [SerialRun; 2],
) {
    runs.iter_mut().for_each(|run| run.identify(plan, contract));
    planted.add_to(contract, runs, &Declared::all(plan, name));
    runs.iter_mut().for_each(|run| run.identify(plan, contract));
    mirrors::add(contract, runs);
    runs.iter_mut().for_each(|run| run.identify(plan, contract));
}

/// Removes an outdated contract's entries for outputs that are gone, and gives the first contract of a group its default.
fn adapt(
    contract: &mut ContractPlan,
    given: &ContractPlan,
    outputs: &BTreeSet<&Arc<str>>,
    is_group: bool,
) {
    if given.is_outdated {
        let exists = |pattern: &str| outputs.iter().any(|name| matches_pattern(pattern, name));
        contract.mask.retain(|pattern, _| exists(pattern));
        contract.require.retain(|pattern, _| exists(pattern));
        contract.state.retain(|pattern| exists(pattern));
    }
    // The owner of a saved contract may have removed this entry.
    if given.causes.is_empty() && is_group {
        let (when, reason) = (Occasion::BadRecord, "a dead letter".into());
        let dead_letter = Alternative { when, reason, ..Alternative::default() };
        contract.permit.entry("topic *".into()).or_insert(dead_letter);
    }
}

/// Adds what is proposed for an output, and returns the matches of each new cause. If the first run does not keep that, the output
/// is noted as untested instead.
fn add(
    contract: &mut ContractPlan,
    plan: &Plan,
    output: &Arc<str>,
    found: Proposed,
    given: Option<&ComparedBy>,
    runs: &[SerialRun; 2],
) -> Option<Vec<Vec<SerialOutput>>> {
    let (mut new, name) = (contract.clone(), output.to_string());
    new.background.extend(found.has_background.then(|| (name.clone(), background::anything())));
    if !found.causes.is_empty() {
        new.compare.insert(
            name.clone(),
            if found.by_final_value { ComparedBy::Last } else { ComparedBy::Each },
        );
        new.mask
            .extend((found.mask != contract.mask_of(output)).then(|| (name.clone(), found.mask)));
    }
    new.causes.extend(found.causes);
    let fit = |new: &ContractPlan| {
        let require = [(name.clone(), Level::AtLeastOnce)].into();
        Destination::fit(output, plan, &ContractPlan { require, ..new.clone() }, &runs[0])
    };
    let fitted = fit(&new).map_err(|line| {
        contract
            .untested
            .insert(name.clone(), format!("its outputs are too irregular for a contract ({line})"))
    });
    let (mut destination, matches) = fitted.ok()?;
    let mut with_sums = new.clone();
    let mut writes = runs[0].ledger.writes_to(output);
    let lacks_ids = !destination.unnamed.is_empty();
    if given != Some(&ComparedBy::Last)
        && (!lacks_ids || writes.all(|it| it.output.change == Change::Append))
    {
        sums::add(&mut with_sums.causes[contract.causes.len()..], &matches, &destination, &runs[0]);
    }
    if with_sums != new
        && let Ok((fitted, _)) = fit(&with_sums)
    {
        (new, destination) = (with_sums, fitted);
    }
    if destination.is_counted()
        || (found.by_final_value && destination.templates.iter().any(CausedOutput::has_sum))
    {
        new.compare.insert(name.clone(), ComparedBy::Sum);
    } else if found.by_final_value && replaces_values(&destination.templates, &matches, &runs[0]) {
        let late = Untested::LateWrites(output).to_string();
        new.waive.entry(late).or_insert("each record replaces the value".into());
    }
    for (cause, matches) in new.causes[contract.causes.len()..].iter_mut().zip(&matches) {
        if matches
            .first()
            .is_some_and(|first| matches!(runs[0].classes[first.work], Class::Generated(..)))
        {
            cause.first = templates::first(cause, &matches[0]);
        }
    }
    let is_work = contract.level_of(output).is_some() || hints::is_work(runs, output);
    let totals = found.hidden.into_iter().filter_map(|(field, is_total)| is_total.then_some(field));
    let (mut hidden, mut values) =
        (BTreeSet::from_iter(totals), intermediate::values(&destination, runs));
    if is_work && !destination.is_printed {
        let causes = &mut new.causes[contract.causes.len()..];
        hidden.extend(
            causes.iter_mut().flat_map(|cause| times::add(cause, &destination.layout, runs)),
        );
        let others = times::intermediate(causes, &destination.layout, runs);
        values.extend(others.into_iter().map(|field| (field, vec![ANY.to_owned()])));
    }
    new.untested.extend(
        hidden
            .iter()
            .map(|field| (Untested::Masked(output, field).to_string(), MAY_HIDE_WORK.into())),
    );
    let is_uncaused = |write: &Write| {
        write.output.destination == *output && (found.has_background || write.during.is_none())
    };
    let contents =
        || background::contents(runs, &destination.layout, found.has_background, is_uncaused);
    if !found.has_background {
        let contents = Some(contents()).filter(|contents| !contents.is_empty());
        let contents = contents.map(|it| if is_work { it } else { background::anything() });
        new.at_start.extend(contents.map(|contents| (name.clone(), contents)));
    } else if is_work {
        new.background.insert(name.clone(), contents());
    }
    let is_compared = !(destination.has_background && destination.templates.is_empty());
    new.intermediate.extend((is_compared && !values.is_empty()).then_some((name, values)));
    *contract = new;
    Some(matches)
}

/// True if each record seems to set all fields of its entry by itself, so that a late write erases nothing but the newest value.
fn replaces_values(
    causes: &[CausedOutput],
    matches: &[Vec<SerialOutput>],
    run: &SerialRun,
) -> bool {
    let all = causes.iter().zip(matches).filter(|(cause, _)| !cause.content.contains_key(DELETED));
    let patterns =
        |name| BTreeSet::from_iter(all.clone().map(|(cause, _)| cause.content.get(name)));
    all.clone().all(|(cause, outputs)| {
        cause.content.iter().all(|(name, pattern)| {
            let is_copied = outputs.iter().all(|it| run.ledger.inputs[it.work].has_value(pattern));
            let (patterns, is_general) = (patterns(name), has_placeholder(pattern));
            !pattern.contains(SERIAL)
                && !patterns.contains(&None)
                && (patterns.len() == 1 || is_general || is_copied)
        })
    })
}

/// Returns a caller's waivers for the outputs that have no id of a request, and that only one group writes. The caller could
/// merely count those, whereas the contract of that group judges them for each record.
fn delegated(
    plan: &Plan,
    caller: &str,
    given: &ContractPlan,
    [run, _]: &[SerialRun; 2],
) -> Vec<(String, String)> {
    let outputs = run.destinations().into_iter().filter(|output| {
        plan.callers.contains_key(caller)
            && given.level_of(output).is_none()
            && given.waiver(output).is_none()
    });
    let waivers = outputs.filter_map(|output| {
        let groups = run.ledger.writes_to(output).map(|write| {
            let (group, _) = plan.group_of(&write.output.by)?;
            let is_judged = plan.contract.get(group)?.waiver(output).is_none()
                && write.output.medium != Medium::Printed;
            (is_judged && run.ledger.named_in(&write.output.content).is_empty()).then_some(group)
        });
        let group = groups.reduce(|one, other| one.filter(|_| one == other))??;
        Some((output.to_string(), format!("the contract of {group} has it")))
    });
    waivers.collect()
}

/// Keeps each mask that an outdated contract has in this output, as long as it still matches. Its owner may have written it.
fn keep_masks(new: &mut CausedOutput, outdated: &[CausedOutput]) {
    let same = outdated
        .iter()
        .filter(|old| old.sample == new.sample && matches_masked(&old.output, &new.output));
    let equal = |old: &&CausedOutput| {
        old.content.iter().filter(|(name, value)| new.content.get(*name) == Some(value)).count()
    };
    let Some(old) = same.max_by_key(equal) else { return };
    for (name, value) in &mut new.content {
        let mask = old.content.get(name).filter(|pattern| has_mask(pattern));
        if let Some(mask) = mask.filter(|mask| read_value(mask, value, None).is_some()) {
            value.clone_from(mask);
        }
    }
}
