//! Applies a contract to a serial run: checks that the run keeps it, and takes from the run what it leaves open.
//!
//! A contract describes samples, and a trial has hundreds of records. The run says which records cause an output that only
//! some do, and what `{serial}` stands for in each (after Line-Up: Burckhardt et al., PLDI 2010). It can add no output, no mask
//! and no waiver, so a change of the program is a difference and never a new requirement.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use indexmap::IndexMap;
use retrial_history::{
    Breach, ContractSetup, EffectSetup, EventId, Field, Medium, Output, OutputSetup, Question,
    Setup, Standing,
};
use retrial_plan::{
    CausedOutput, ContractPlan, EffectKind, Plan, Untested, matches_masked, matches_pattern,
};

use crate::judge::{
    declared::Declared,
    ids::{Ids, InputIndex, Time, TimeFormat, is_time},
    items::{Item, Layout, is_masked},
    ledger::{DELETED, Input, Ledger, Write},
    serial::{Class, Observed, SerialRun, topic_of},
    template::{self, Fields, Known, MASKED, Template, contrast, differences, increment, quoted},
    transient::Transient,
};

/// The most differences that are listed.
const MAX_DIFFERENCES: usize = 20;

/// What each input of a group or a caller owes.
#[derive(Default, Debug)]
pub struct Spec {
    /// The destinations that are compared.
    pub(crate) destinations: BTreeMap<Arc<str>, Destination>,
    /// The destinations that each input reached, even if nothing of it stayed there.
    pub(crate) reached: BTreeMap<Class, BTreeSet<Arc<str>>>,
    /// The destinations from which the serial run removes all that it writes, such as an inbox or a table of locks.
    pub(crate) emptied: BTreeMap<Arc<str>, Destination>,
    /// The entries that it removes again, at those and at other destinations.
    pub(crate) transient: BTreeMap<Arc<str>, Transient>,
    /// The destinations that it writes only at its start, or by a timer.
    pub(crate) uncaused: BTreeMap<Arc<str>, Destination>,
    /// The layout of a batch at any other destination. Its fields have the types that they have in the inputs and outputs of the
    /// serial run.
    pub(crate) other_batch: Layout,
    /// The same for a single output.
    pub(crate) other_single: Layout,
    pub(crate) reads: BTreeSet<Arc<str>>,
    /// The state in which the serial run has the id of a record.
    pub(crate) queues: BTreeSet<Arc<str>>,
    /// The outputs that it writes only before its first input, and that are state or are listed in [`ContractPlan::at_start`].
    pub(crate) of_start: BTreeSet<Arc<str>>,
    /// Only trials with unusual records need them.
    pub(crate) sources: OnceLock<Sources>,
    /// Only trials with several members or with unusual records need them.
    pub(crate) repetitions: OnceLock<BTreeMap<Place, Repetition>>,
    /// The hand-written entries, which are the first effects.
    pub(crate) declared: Vec<Declared>,
    /// The indices of those whose outputs all go to required destinations.
    covered: Vec<usize>,
    /// False if the hand-written entries are the whole contract.
    pub(crate) has_serial_run: bool,
    /// The effects after the hand-written ones: the outputs of the required destinations, and last the alternative to all of them. The
    /// effects of the other destinations follow, and checkers do not know them.
    effects: Vec<EffectSetup>,
    pub(crate) setup: Arc<ContractSetup>,
}

/// The spec for one destination.
#[derive(Default, Debug)]
pub(crate) struct Destination {
    pub name: Arc<str>,
    /// The reason of its proposed waiver, if it is not required.
    pub asked: Option<String>,
    pub layout: Layout,
    pub templates: Vec<CausedOutput>,
    /// The index of its first effect. Each output that an input owes here is one effect.
    pub first_effect: usize,
    pub owed: BTreeMap<Class, Vec<Expected>>,
    /// The outputs without an id, each with the input that caused it, where that is known. One that occurs once is owed too.
    pub unnamed: BTreeMap<Fields, Vec<Option<Class>>>,
    /// See [`ContractPlan::intermediate`].
    pub intermediate: IndexMap<String, Vec<String>>,
    /// Set if it is compared by its final state.
    pub entries: Option<Vec<Entry>>,
    /// What each input has written to those entries, or without an id, each with its write.
    pub shares: BTreeMap<Class, Vec<(Option<Fields>, EventId)>>,
    /// The formats of the times in each field.
    pub time_formats: BTreeSet<(String, TimeFormat)>,
    /// See [`ContractPlan::merged`].
    pub is_merged: bool,
    /// True if it gets writes that no input causes.
    pub has_background: bool,
    /// The content that those may have, from [`ContractPlan::background`] and [`ContractPlan::at_start`].
    background: Vec<Template>,
    /// The entries that exist before the first input, and that no input changes.
    pub initial: BTreeSet<Fields>,
    /// See [`SerialRun::writes_last`].
    pub writes_last: bool,
    pub is_topic: bool,
    /// True if it is on the member's own disk.
    pub is_local: bool,
    pub is_printed: bool,
    /// How many inputs cause fewer outputs here than others with the same value, and the number of those inputs.
    pub gaps: Option<(usize, usize)>,
    /// See [`SerialRun::unproven_retry`].
    pub unproven_retry: Option<Arc<Output>>,
    /// See [`SerialRun::broadcasts`].
    pub broadcasts: BTreeMap<Class, BTreeSet<i32>>,
    /// See [`SerialRun::partitions`].
    pub partitions: BTreeMap<Arc<str>, i32>,
    /// See [`Destination::kept_fields`].
    pub kept: BTreeSet<String>,
    /// See [`Destination::is_mostly_unchanged`].
    is_unchanged: bool,
}

/// One output that an input owes.
#[derive(Clone, Debug)]
pub(crate) struct Expected {
    /// An index into the templates.
    pub template: usize,
    /// Its fields in the serial run, as they are compared; `None` if the run does not have this input.
    pub fields: Option<Fields>,
    /// What the input has added to each of those fields that is a running total of its key.
    pub shares: BTreeMap<String, i64>,
    /// True if it has an id of the input.
    pub is_named: bool,
    /// Its write in the serial run.
    pub position: EventId,
    /// See [`SerialRun::prerequisite`].
    pub prerequisite: Option<Arc<str>>,
}

/// An output of the serial run that matches a template.
#[derive(Clone)]
pub(crate) struct SerialOutput {
    pub work: InputIndex,
    /// The virtual time of its write, in nanoseconds.
    pub at: u64,
    /// The number of its entry, if those are compared by their final values.
    pub entry: Option<usize>,
    pub item: Item,
    /// Its fields as they are compared. Long values are abridged.
    pub fields: Fields,
}

/// The name of a sample, a destination, and the path of a field there.
pub(crate) type Place = (String, Arc<str>, String);

/// The fields of a record that change each field of its outputs.
pub(crate) type Sources = BTreeMap<Place, BTreeSet<String>>;

/// What the repetition of a record does to a field of its entry. For several records, the last variant prevails.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Repetition {
    /// The field had its old value anyway, which shows nothing.
    Untested,
    /// It gives the field its old value, after a later record had changed that.
    Restores,
    /// It leaves the field with another value than the first delivery did.
    Differs,
}

/// A value of an entry in the serial run, with its input. `None` stands for a removal.
pub(crate) type Version = (Option<Class>, Option<Fields>);

/// The values of an entry that several inputs write.
pub(crate) type Entry = Vec<Version>;

impl Spec {
    /// Returns the spec of a program that cannot be judged. `why` ends with the remedy.
    pub fn failed(why: String) -> Self {
        let setup = ContractSetup { problem: Some(why), ..ContractSetup::default() };
        Spec { setup: Arc::new(setup), ..Spec::default() }
    }

    /// Returns the spec of a program that is wrong without faults.
    pub fn breached(breach: Breach) -> Self {
        let problem = Some(format!("it {breach}"));
        let setup = ContractSetup { problem, breach: Some(breach), ..ContractSetup::default() };
        Spec { setup: Arc::new(setup), ..Spec::default() }
    }

    /// Returns the spec of a group, a caller or an input that has only hand-written entries. `ids` returns a contract
    /// that lists those of its samples.
    pub(crate) fn hand_written(
        plan: &Plan,
        name: &str,
        ids: impl FnOnce() -> ContractPlan,
    ) -> Self {
        let declared = Declared::all(plan, name);
        let mut contract = if declared.iter().all(|entry| entry.has_own_ids) {
            ContractPlan::default()
        } else {
            ids()
        };
        // The other waivers are about what a serial run shows, and there is none.
        let delays = Untested::Delays("").to_string();
        let waivers = plan.contract.get(name).into_iter().flat_map(|own| own.waive.clone());
        contract.waive.extend(waivers.filter(|(name, _)| name.starts_with(&delays)));
        let setup = Arc::new(ContractSetup { contract, ..ContractSetup::default() });
        let mut spec = Spec { declared, setup, other_single: Layout::whole(), ..Spec::default() };
        spec.number_effects();
        spec
    }

    /// Applies a contract to the serial run of the group or caller with this name.
    pub fn new(plan: &Plan, name: &str, contract: ContractPlan, run: &mut SerialRun) -> Self {
        run.identify(plan, &contract);
        run.merge(&contract);
        let _span = tracing::debug_span!("contract", of = name).entered();
        let (reads, declared) = (run.reads.clone(), Declared::all(plan, name));
        let mut spec = Spec { reads, declared, has_serial_run: true, ..Spec::default() };
        let mut setup = ContractSetup { contract, ..ContractSetup::default() };
        let written = run.ledger.writes.iter().map(|write| &write.output.content);
        for content in run.ledger.inputs.iter().map(|input| &input.content).chain(written) {
            spec.other_batch.add_types(content);
        }
        spec.other_single = spec.other_batch.clone();
        spec.other_single.is_whole = true;
        let state = run.ledger.writes.iter().map(|write| &write.output).filter(|output| {
            setup.contract.state_pattern(&output.destination).is_some()
                && !run.ledger.named_in(&output.content).is_empty()
        });
        spec.queues = state.map(|output| output.destination.clone()).collect();
        let of_start = run.destinations().into_iter().filter(|name| {
            let ContractPlan { at_start, .. } = &setup.contract;
            (setup.contract.state_pattern(name).is_some() || at_start.contains_key(&***name))
                && run.ledger.writes_to(name).all(|write| write.during.is_none())
        });
        spec.of_start = of_start.cloned().collect();
        let mut differences = gone(&setup.contract, run);
        for output in run.destinations() {
            let standing = match Destination::new(output, &setup.contract, run) {
                Ok(mut destination) => {
                    differences.extend(destination.apply(plan, &setup.contract.ids, run).1);
                    let standing = destination.standing();
                    let transient = destination.transient(plan, run);
                    spec.transient.extend(transient.map(|own| (output.clone(), own)));
                    if destination.is_emptied() {
                        spec.emptied.insert(output.clone(), destination);
                    } else if destination.templates.is_empty() {
                        spec.uncaused.insert(output.clone(), destination);
                    } else {
                        spec.destinations.insert(output.clone(), destination);
                    }
                    standing
                }
                Err(standing) => standing,
            };
            tracing::debug!(destination = &**output, ?standing);
            setup.outputs.push(OutputSetup { name: output.clone(), standing });
        }
        if !differences.is_empty() {
            differences.truncate(MAX_DIFFERENCES);
            return Spec::breached(Breach::Differs(differences));
        }
        spec.number_effects();
        spec.covered = spec.covered(run);
        spec.add_inputs(plan, run, &mut setup);
        setup.untested = spec.untested(plan, name, &setup, run);
        setup.problem = spec.problem(&setup, run);
        Spec { setup: Arc::new(setup), ..spec }
    }

    fn number_effects(&mut self) {
        let (asked, required): (Vec<_>, Vec<_>) =
            self.destinations.values_mut().partition(|destination| destination.asked.is_some());
        for destination in required {
            destination.first_effect = self.declared.len() + self.effects.len();
            let (name, is_printed) = (destination.name.clone(), destination.is_printed);
            let effect = EffectSetup { name, is_printed, ..EffectSetup::default() };
            self.effects.extend(vec![effect; destination.most_owed()]);
        }
        let name = "an alternative".into();
        self.effects.push(EffectSetup { name, is_alternative: true, ..EffectSetup::default() });
        let mut next = self.declared.len() + self.effects.len();
        for destination in asked {
            destination.first_effect = next;
            next += destination.most_owed();
        }
    }

    /// Notes what each input has reached and what it owes.
    fn add_inputs(&mut self, plan: &Plan, run: &SerialRun, setup: &mut ContractSetup) {
        let mut reached = vec![BTreeSet::new(); run.classes.len()];
        for write in &run.ledger.writes {
            for work in run.causes(write) {
                reached[work].insert(write.output.destination.clone());
            }
        }
        for (class, reached) in run.classes.iter().zip(reached) {
            for class in [class.clone(), class.extra(plan)] {
                self.reached.entry(class).or_default().extend(reached.clone());
            }
        }
        for class in self.reached.keys() {
            let owed = self.owed(class);
            match class.clone() {
                Class::Generated(source, number) => drop(setup.owed.insert((source, number), owed)),
                Class::Extra(source, _) => {
                    setup.owed_by_sample.entry(source).or_default().push(owed)
                }
                Class::Other(class) => {
                    // A record that is never received gets no class, and may have owed any of them.
                    let of_topic = setup.owed_by_topic.entry(topic_of(&class).into()).or_default();
                    *of_topic = BTreeSet::from_iter(of_topic.iter().chain(&owed).copied())
                        .into_iter()
                        .collect();
                    setup.owed_by_topic.insert(class, owed);
                }
            }
        }
        let needs_whole_input = self.required().any(Destination::needs_whole_input);
        setup.needs_whole_input = needs_whole_input;
        let mut removed = self.transient.keys().flat_map(|name| run.ledger.writes_to(name));
        setup.has_pending_entries = removed
            .any(|write| write.output.medium != Medium::Draft && write.is_lasting())
            || self.stores_before_work(run);
        setup.stateful = self.stateful(&setup.contract, run);
        setup.is_general = setup.contract.is_general()
            && self.destinations.values().all(|destination| destination.unnamed.is_empty());
    }

    /// True if the work on an input stores something, whatever its name or its lifetime, and then has a required output elsewhere.
    fn stores_before_work(&self, run: &SerialRun) -> bool {
        let by_input = run.ledger.writes.chunk_by(|one, other| one.during == other.during);
        by_input.filter(|writes| writes[0].during.is_some()).any(|writes| {
            let mut stored = BTreeSet::new();
            writes.iter().any(|Write { output, .. }| {
                let is_stored = output.is_stored() || output.medium == Medium::File;
                stored.extend(is_stored.then_some(&output.destination));
                self.requires(output) && stored.iter().any(|name| **name != output.destination)
            })
        })
    }

    /// Returns [`ContractSetup::stateful`]. Two consecutive samples of one key show such an output, if they are equal apart
    /// from their ids and numbers, and their outputs differ in more than copies of those. So do equal records of a key that recurs.
    fn stateful(&self, contract: &ContractPlan, run: &SerialRun) -> Vec<Arc<str>> {
        let shape = |work: InputIndex| {
            let ids = contract.ids.get(&run.samples[work]).map_or(&[][..], Vec::as_slice);
            let slots = run.ledger.inputs[work].slots().iter().filter_map(|(slot, word)| {
                let is_varied = ids.contains(slot) || word.parse::<u32>().is_ok();
                let is_key = slot.starts_with(Field::KEY);
                (is_key || slot.starts_with(Field::VALUE))
                    .then_some((slot, (is_key || !is_varied).then_some(word)))
            });
            Vec::from_iter(slots)
        };
        let contents = |destination: &Destination, work: InputIndex| {
            let (sample, input) = (&run.samples[work], run.ledger.inputs[work].slots());
            let own = destination.templates.iter();
            let own = own.filter(|cause| cause.sample.as_ref() == Some(sample));
            let values = own.flat_map(|cause| cause.content.values());
            let computed = values.map(|value| {
                let value = template::fill(value, input);
                let is_copy = input.values().any(|word| *word == value);
                (!is_copy).then(|| template::generalise(&value, input))
            });
            Vec::from_iter(computed)
        };
        let works: BTreeMap<_, InputIndex> = run.classes.iter().zip(0..).collect();
        let works = Vec::from_iter(works.into_values());
        let mut pairs = Vec::from_iter(works.windows(2).map(|pair| (pair[0], pair[1])));
        pairs.retain(|&(first, second)| {
            let has_key = shape(first).iter().any(|(slot, _)| slot.starts_with(Field::KEY));
            has_key && run.samples[first] != run.samples[second] && shape(first) == shape(second)
        });
        let mut equals: BTreeMap<_, Vec<&Class>> = BTreeMap::new();
        for &work in works.iter().filter(|work| run.ledger.inputs[**work].key().next().is_some()) {
            let (sample, slots) = (&run.samples[work], run.ledger.inputs[work].slots());
            let is_id =
                |slot: &String| contract.ids.get(sample).is_some_and(|ids| ids.contains(slot));
            let words = slots.iter().filter(|(slot, word)| {
                slot.starts_with(Field::KEY) || !(is_id(slot) || is_time(word))
            });
            equals.entry((sample, Vec::from_iter(words))).or_default().push(&run.classes[work]);
        }

        let stateful = self.required().filter(|destination| {
            let differs =
                |&(first, second)| contents(destination, first) != contents(destination, second);
            pairs.iter().any(differs) || destination.has_running_value(equals.values())
        });
        stateful.map(|destination| destination.name.clone()).collect()
    }

    /// Returns what the contract leaves untested, and does not waive.
    fn untested(
        &self,
        plan: &Plan,
        name: &str,
        setup: &ContractSetup,
        run: &SerialRun,
    ) -> Vec<Question> {
        let mut all: BTreeMap<String, String> =
            setup.contract.untested.clone().into_iter().collect();
        let has_work = |sample: &String| {
            let mut templates =
                self.destinations.values().flat_map(|destination| &destination.templates);
            self.owed_by_all().next().is_some()
                || templates
                    .any(|template| template.sample.as_ref().is_none_or(|own| own == sample))
        };
        // What a reply or a later part of a story causes is owed by the record whose id it has.
        let compared = run
            .ledger
            .writes
            .iter()
            .filter(|write| self.destinations.contains_key(&write.output.destination));
        let replies = compared.filter_map(|write| {
            write.during.filter(|work| {
                let follows =
                    |named: InputIndex| run.classes[*work].follows(&run.classes[named], plan);
                run.ledger.is_reply(*work)
                    || (plan.has_followers() && run.causes(write).into_iter().any(follows))
            })
        });
        let indirect = BTreeSet::from_iter(
            replies.chain(run.merged.iter().copied()).map(|work| &run.samples[work]),
        );
        for (input, sample) in run.ledger.inputs.iter().zip(&run.samples).rev() {
            if !has_work(sample) && !indirect.contains(sample) {
                let why = format!("it causes nothing that is compared (`{}`)", input.content);
                all.insert(Untested::Sample(sample).to_string(), why);
            }
        }
        for Destination { name, .. } in
            self.required().filter(|destination| destination.is_unchanged)
        {
            all.insert(Untested::Unchanged(name).to_string(), describe_unchanged(name));
        }
        let unguarded = self.required().filter(|own| !own.writes_last || own.entries.is_some());
        for Destination { name, .. } in unguarded.filter(|own| run.overwrites_other(&own.name)) {
            let why = "it overwrites entries of another service there, and a late write of that one would not show";
            all.insert(Untested::Writers(name).to_string(), why.into());
        }
        let known = self.destinations.values().chain(self.uncaused.values());
        for Destination { name, .. } in known.filter(|own| self.hides_leftovers(own, run)) {
            let why = "an entry that it must remove again looks like those of its start or its timer, so a leftover would not show";
            all.insert(Untested::Unexpected(name).to_string(), why.into());
        }
        let uncompared = run.uncompared(plan, name, &setup.contract);
        all.extend(uncompared.map(|(what, why)| (what.to_string(), why.into())));
        all.retain(|what, _| {
            setup.contract.waiver(what).is_none() && setup.select(Some(what)).next().is_none()
        });
        all.into_iter().map(|(what, why)| Question::untested(name, what, &why)).collect()
    }

    /// True if a run removes an entry that has no mark, and that the contract would let stay as a timer's.
    fn hides_leftovers(&self, destination: &Destination, run: &SerialRun) -> bool {
        let Some(transient) = self.transient.get(&destination.name) else { return false };
        let is_like_background = |write: &Write| {
            write
                .items(&run.ledger.ids, &destination.layout)
                .iter()
                .any(|item| destination.is_background(item))
        };
        let mut unmarked = transient.unmarked.iter().map(|index| &run.ledger.writes[*index]);
        unmarked.any(|write| write.output.medium != Medium::Draft && is_like_background(write))
    }

    /// Returns [`Spec::covered`].
    fn covered(&self, run: &SerialRun) -> Vec<usize> {
        let is_covered = |index: &usize| {
            let outputs = run.ledger.writes.iter().map(|write| &write.output);
            let mut own =
                outputs.filter(|output| self.declared[*index].is_match(output)).peekable();
            own.peek().is_some() && own.all(|output| self.requires(output))
        };
        self.owed_by_all().filter(is_covered).collect()
    }

    /// Returns why nothing can be judged.
    fn problem(&self, setup: &ContractSetup, run: &SerialRun) -> Option<String> {
        let names: Vec<&str> = setup.outputs.iter().map(|output| &*output.name).collect();
        let list = if names.is_empty() { "nothing".to_owned() } else { names.join(", ") };
        let is_unknown =
            |pattern: &&String| !names.iter().any(|name| matches_pattern(pattern, name));
        if let Some(pattern) = setup.contract.require.keys().find(is_unknown) {
            return Some(format!("it has no output `{pattern}`. It writes to {list}"));
        } else if self.required().any(|destination| !destination.is_unchanged)
            || self.owed_by_all().next().is_some()
        {
            return None;
        } else if let Some(unchanged) = self.required().next() {
            return Some(describe_unchanged(&unchanged.name));
        }
        let unjudged = setup.outputs.iter().find_map(|output| match &output.standing {
            Standing::NotJudged(why) => Some((&output.name, why)),
            _ => None,
        });
        if let Some((name, why)) = unjudged {
            return Some(format!("it writes to {name}, which cannot be judged: {why}"));
        }
        let lines = run.ledger.writes.iter().filter(|write| write.during == Some(1));
        let lines = lines.filter(|write| write.output.medium == Medium::Printed).take(4);
        let lines: String =
            lines.map(|line| format!(" It prints `{}`.", line.output.content)).collect();
        Some(format!(
            "no record causes an output that is judged (it writes to {list}), so it may have rejected them all.{lines} Give \
             it records that it accepts (`value`, or `retrial check --records`), or say what shows its work (`effect` or \
             `require`, or `retrial check --line`). If it writes only full batches, configure a batch size of 1"
        ))
    }

    /// Tells the checkers what the group or caller with this name owes.
    pub fn describe(&self, name: &str, setup: &mut Setup) {
        setup.contracts.insert(name.into(), Arc::clone(&self.setup));
        let add_effects = |effects: &mut Vec<EffectSetup>| {
            self.covered.iter().for_each(|index| effects[*index].is_covered = true);
            effects.extend(self.effects.clone());
        };
        for name in Vec::from_iter(setup.with_additional(name).map(Arc::<str>::from)) {
            let Some(group) = setup.groups.get_mut(&name) else { continue };
            add_effects(&mut group.effects);
            group.shows_work = self.setup.problem.is_none();
            if self.required().any(|destination| destination.is_topic) {
                group.effect = EffectKind::Produce;
            } else if group.effect == EffectKind::None {
                group.effect = EffectKind::Append;
            }
        }
        if let Some(hops) = setup.callers.get_mut(name) {
            add_effects(hops);
        }
    }

    pub(crate) fn required(&self) -> impl Iterator<Item = &Destination> {
        self.destinations.values().filter(|destination| destination.asked.is_none())
    }

    /// True if an output goes to one of those.
    pub(crate) fn requires(&self, output: &Output) -> bool {
        self.destinations.get(&output.destination).is_some_and(|own| own.asked.is_none())
    }

    /// Returns the required destinations and the ones whose entries expire. Such an entry may be a licence as well as a cache, so its content matters even
    /// while its owner has not said whether its loss does.
    pub(crate) fn of_work(&self) -> impl Iterator<Item = &Destination> {
        self.destinations.values().filter(|own| own.asked.is_none() || !own.layout.is_permanent)
    }

    /// True if a write adds an entry of a kind that the serial run removes.
    pub(crate) fn must_remove(&self, write: &Write) -> bool {
        self.transient.get(&write.output.destination).is_some_and(|own| own.has(write))
    }

    /// Like [`Self::must_remove`], and also true for a write of a trial that counts for nothing, where such an entry has no mark.
    pub(crate) fn may_remove(&self, write: &Write, ids: &Ids) -> bool {
        let name = &write.output.destination;
        let is_unaccounted = |destination: &Destination| {
            write.items(ids, &destination.layout).iter().any(|item| {
                let needs_match = destination.entries.is_none() && !item.named.is_empty();
                (needs_match || destination.compared(&item.fields).is_none())
                    && !destination.is_background(item)
            })
        };
        self.must_remove(write)
            || (self.transient.get(name).is_some_and(|own| !own.unmarked.is_empty())
                && write.is_lasting()
                && write.matches.is_empty()
                && self
                    .destinations
                    .get(name)
                    .or(self.uncaused.get(name))
                    .is_some_and(is_unaccounted))
    }

    /// True if a write goes where no input causes any, and has other content than the contract lists there.
    pub(crate) fn is_unlisted(&self, write: &Write, ids: &Ids) -> bool {
        self.uncaused.get(&write.output.destination).is_some_and(|destination| {
            let items = write.items(ids, &destination.layout);
            items.iter().any(|item| item.named.is_empty() && !destination.is_background(item))
        })
    }

    /// Returns the required effects that such an input owes.
    pub(crate) fn owed(&self, class: &Class) -> Vec<usize> {
        let outputs = self.required().flat_map(|destination| destination.effects(class));
        self.owed_by_all().chain(outputs).collect()
    }

    /// Returns the name of an effect that such an input owes, and its [`Expected::prerequisite`].
    pub(crate) fn output_of(&self, class: &Class, effect: usize) -> (&Arc<str>, Option<&Arc<str>>) {
        let Some(own) = self.required().find(|own| own.effects(class).contains(&effect)) else {
            return (&self.declared[effect].name, None);
        };
        (&own.name, own.owed[class][effect - own.first_effect].prerequisite.as_ref())
    }

    /// Returns the hand-written entries that every input owes.
    fn owed_by_all(&self) -> impl Iterator<Item = usize> {
        let all = self.declared.iter().enumerate();
        all.filter(|(_, entry)| !entry.is_via && !entry.is_alternative).map(|(index, _)| index)
    }

    /// True for an effect at a destination with a proposed waiver. Checkers do not know those.
    pub(crate) fn is_asked(&self, effect: usize) -> bool {
        effect > self.alternative()
    }

    /// Returns [`Self::alternative`], and the hand-written entries that complete an input like it.
    pub(crate) fn alternatives(&self) -> impl Iterator<Item = usize> {
        let declared = self.declared.iter().enumerate().filter(|(_, entry)| entry.is_alternative);
        declared.map(|(effect, _)| effect).chain([self.alternative()])
    }

    /// Returns the effect that completes an input in place of all others.
    pub(crate) fn alternative(&self) -> usize {
        self.declared.len() + self.effects.len() - 1
    }
}

/// Describes the ids of a contract that a run does not have, and the outputs whose destination or whose sample a run does not have.
fn gone(contract: &ContractPlan, run: &SerialRun) -> Vec<String> {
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
    let own = matches.iter().take_while(|output| output.work == matches[0].work).map(|output| {
        let mut actual = output.fields.clone();
        actual.retain(|name, _| expected.contains_key(name));
        contrast(&actual, &expected)
    });
    let how = own.min_by_key(String::len).filter(|how| !how.is_empty())?;
    Some(format!(
        "changed: {} of the first {}: {how}",
        cause.output,
        cause.sample.as_deref().unwrap_or("record")
    ))
}

fn describe_unchanged(name: &str) -> String {
    format!(
        "nearly all records leave the entries of {name} as they were, apart from masked values, so a lost write would not show. If records should \
         change them, pass samples that do"
    )
}

fn describe_gone(cause: &CausedOutput, extent: &str) -> String {
    let sample = cause.sample.as_ref().map(|sample| format!(" of {sample}")).unwrap_or_default();
    format!("gone: {}{sample}{extent}: {}", cause.output, quoted(&cause.content))
}

/// Returns what each input of the serial run has added to a running total of its key. `totals` has the number after each, in order.
/// One that later records merely copy is no total.
///
/// The inputs of a trial cannot stand in for those: so far it may have only the first record of each key.
fn running_shares(inputs: &[Input], totals: &[(InputIndex, f64)]) -> Vec<(InputIndex, i64)> {
    let is_copied = |&(work, total): &(InputIndex, f64)| inputs[work].has_number(total);
    let mut stories: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for &(work, total) in totals {
        stories.entry(Vec::from_iter(inputs[work].key_values())).or_default().push((work, total));
    }
    if stories.values().flat_map(|story| &story[1..]).all(is_copied) {
        return Vec::new();
    }
    let pairs = stories.values().flat_map(|story| story.windows(2));
    let later = Vec::from_iter(pairs.map(|pair| (pair[1].0, increment(pair[0].1, pair[1].1))));
    let known = BTreeSet::from_iter(later.iter().map(|(_, share)| *share));
    // No output has the opening balance, so the first share must be in the record, or equal that of later ones.
    let firsts = stories.values().filter_map(|story| match increment(0.0, story[0].1) {
        whole if is_copied(&story[0]) || known.contains(&whole) => Some((story[0].0, whole)),
        _ => Some((story[0].0, *known.first().filter(|_| known.len() == 1)?)),
    });
    firsts.chain(later).collect()
}

impl Destination {
    /// Reads what a contract says about a destination. The error says why it is not compared.
    fn new(name: &Arc<str>, contract: &ContractPlan, run: &SerialRun) -> Result<Self, Standing> {
        let writes = || run.ledger.writes_to(name);
        let is_required = contract.level_of(name).is_some();
        let is_printed = writes().any(|write| write.output.medium == Medium::Printed);
        if let Some(reason) = contract.waiver(name) {
            return Err(Standing::BestEffort(reason.to_owned()));
        } else if is_printed && !is_required {
            return Err(Standing::BestEffort("a log".into()));
        } else if let Some(why) =
            contract.untested.get(&**name).cloned().or_else(|| run.unreadable(name))
        {
            return Err(Standing::NotJudged(why));
        }
        let is_named = |written: &String| matches_masked(written, name);
        let mask = contract.mask_of(name).to_vec();
        let causes = contract.causes.iter().filter(|cause| is_named(&cause.output));
        let templates = causes.cloned().map(|mut cause| {
            cause.content.retain(|field, _| !is_masked(&mask, field));
            cause.first.retain(|field, _| !is_masked(&mask, field));
            cause
        });
        let asked = contract.ask.iter().find(|(written, _)| is_named(written) && !is_required);
        let templates = Vec::from_iter(templates);
        let listed = || templates.iter().flat_map(|cause| cause.content.keys());
        let is_whole = contract.by_final_value.iter().any(is_named);
        let mut layout = Layout::new(mask, is_whole, writes().filter_map(Write::with_items));
        layout.constants.retain(|name, _| listed().all(|listed| listed != name));
        layout.lists =
            Some(listed().filter_map(|name| Some(name.split_once('[')?.0.to_owned())).collect());
        let singles = templates.iter().map(|cause| cause.content.clone().into_iter().collect());
        layout.singles = run.has_only_batches(name, &layout).then(|| singles.collect());
        let intermediate = contract.intermediate.iter().find(|(written, _)| is_named(written));
        let background = contract.background.iter().chain(&contract.at_start);
        let background = background.filter(|(written, _)| is_named(written));
        Ok(Destination {
            name: name.clone(),
            asked: asked.map(|(_, reason)| reason.clone()),
            templates,
            entries: layout.is_whole.then(Vec::new),
            layout,
            intermediate: intermediate.map(|(_, values)| values.clone()).unwrap_or_default(),
            has_background: contract.background.keys().any(is_named),
            background: background.flat_map(|(_, contents)| contents.clone()).collect(),
            writes_last: run.writes_last(name),
            is_merged: contract.merged.contains_key(&**name),
            is_topic: writes().any(|write| write.output.medium == Medium::Topic),
            is_local: writes()
                .any(|write| write.store == write.output.by && write.output.record.is_none()),
            is_printed,
            ..Destination::default()
        })
    }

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
    fn apply(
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
        self.keep_totals(run);
        self.keep_shares(run);
        self.is_unchanged = self.is_mostly_unchanged(run);
        self.gaps = gaps(run, &by_work, ids);
        self.unproven_retry = run.unproven_retry(&self.name);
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
            let previous = output.entry.as_ref().map(|(_, previous)| previous);
            let templates = self.templates.iter().enumerate();
            let templates = templates.filter(|(_, cause)| is_own(cause) || cause.sample.is_none());
            let matching = templates.filter_map(|(index, cause)| {
                let known = Known { input: Some(input), previous };
                Some((index, template::read(&cause.content, &output.item.fields, known)?))
            });
            matching.collect::<Vec<_>>()
        });
        let mut candidates: Vec<_> = candidates.enumerate().collect();
        candidates.sort_by_key(|(_, matching)| matching.len());
        let own = self.templates.iter().enumerate().filter(|(_, cause)| is_own(cause));
        let mut left: Vec<_> =
            own.flat_map(|(index, cause)| vec![index; cause.times.unwrap_or(1) as usize]).collect();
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
            if let Some(at) = owed.and_then(|(index, _)| left.iter().position(|own| own == index)) {
                left.remove(at);
            }
            matched[output] = best.cloned();
        }
        (matched, left)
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
        let known =
            Known { input: Some(input), previous: output.entry.as_ref().map(|entry| &entry.1) };
        // A field that matches is expected as it is, so that only the others show.
        let expected = |index: usize| -> Fields {
            let content = self.templates[index].content.iter().map(|(field, pattern)| {
                let value = fields.get(field);
                let value = value
                    .filter(|value| template::read_value(pattern, field, value, known).is_some());
                let expected = || match pattern.strip_prefix("{+") {
                    Some(step) => format!("{} more than before", step.trim_end_matches('}')),
                    None => template::fill(pattern, input),
                };
                (field.clone(), value.cloned().unwrap_or_else(expected))
            });
            content.collect()
        };
        let nearest =
            (0..left.len()).min_by_key(|at| differences(fields, &expected(left[*at])).len());
        match nearest.map(|at| left.remove(at)) {
            Some(index) => (
                Some(index),
                format!("changed: {name} of {sample}: {}", contrast(fields, &expected(index))),
            ),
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
        for (name, pattern) in cause.content.iter().filter(|(_, own)| template::has_clock(own)) {
            let words =
                output.item.fields.get(name).map_or(Vec::new(), |value| template::words(value));
            let times = template::words(pattern)
                .into_iter()
                .enumerate()
                .filter(|(at, own)| template::has_clock(own) && *at < words.len());
            let times = times.filter_map(|(at, _)| Time::among(&words, at));
            self.time_formats.extend(times.map(|time| (name.clone(), time.format)));
        }
        if output.entry.is_some() {
            return;
        } else if !output.is_named() {
            let class = cause.sample.as_ref().map(|_| class.clone());
            let fields = self.compared(&output.item.fields).unwrap_or(fields);
            if let Some(class) = &class {
                let own = (Some(fields.clone()), output.write.event);
                self.shares.entry(class.clone()).or_default().push(own);
            }
            return self.unnamed.entry(fields).or_default().push(class);
        }
        let (position, prerequisite) = (output.write.event, run.prerequisite(output));
        let general = Expected {
            template,
            fields: None,
            shares: BTreeMap::new(),
            is_named: true,
            position,
            prerequisite,
        };
        let times = cause.times.unwrap_or(1) as usize;
        let extra = self.owed.entry(class.extra(plan)).or_default();
        if extra.iter().filter(|owed| owed.template == template).count() < times {
            extra.push(general.clone());
        }
        if matches!(class, Class::Generated(..)) {
            let own = Expected { fields: Some(fields), ..general };
            self.owed.entry(class.clone()).or_default().push(own);
        }
    }

    /// Keeps the values of the entries, and lets each input owe the outputs without an id that only it has caused.
    fn keep_totals(&mut self, run: &SerialRun) {
        for (fields, causes) in &self.unnamed {
            if let [Some(class)] = &causes[..] {
                let owed = Expected {
                    template: 0,
                    fields: Some(fields.clone()),
                    shares: BTreeMap::new(),
                    is_named: false,
                    prerequisite: None,
                    position: self.shares[class]
                        .iter()
                        .find(|(own, _)| own.as_ref() == Some(fields))
                        .expect("it has caused that")
                        .1,
                };
                self.owed.entry(class.clone()).or_default().push(owed);
            }
        }
        let ledger = &run.ledger;
        self.has_background |= !self.background.is_empty()
            || ledger.writes_to(&self.name).any(|write| write.during.is_none());
        if self.entries.is_none() {
            return;
        }
        let mut shares = BTreeMap::<_, Vec<_>>::new();
        let entries = ledger.entries(&self.name).into_iter().map(|writes| -> Entry {
            let versions = writes.into_iter().map(|write| {
                let fields = self.value(write, &ledger.ids);
                let by = write.during.map(|work| run.classes[work].clone());
                by.iter().for_each(|by| {
                    shares.entry(by.clone()).or_default().push((fields.clone(), write.event))
                });
                (by, fields)
            });
            let mut versions: Entry = versions.collect();
            // A trial may have flushed a value before the removal.
            if let Some((by, Some(last))) = versions.last()
                && self.is_merged
                && last.contains_key(DELETED)
            {
                versions.push((by.clone(), None));
            }
            versions
        });
        let (initial, entries): (Vec<_>, Vec<_>) = entries.partition(|versions| {
            versions[0].0.is_none() && versions.iter().all(|(_, value)| *value == versions[0].1)
        });
        self.initial = initial.into_iter().filter_map(|mut versions| versions.pop()?.1).collect();
        (self.entries, self.shares) = (Some(entries), shares);
    }

    /// Notes each input's share of the running totals in the outputs that it owes.
    fn keep_shares(&mut self, run: &SerialRun) {
        let mut totals = BTreeMap::<_, Vec<_>>::new();
        for (work, class) in run.classes.iter().enumerate() {
            for (index, owed) in self.owed.get(class).into_iter().flatten().enumerate() {
                let Some(fields) = &owed.fields else { continue };
                for name in fields.keys() {
                    let Some(total) = template::number(fields, name) else { continue };
                    totals.entry((index, name.clone())).or_default().push((work, total));
                }
            }
        }
        for ((index, name), totals) in totals {
            for (work, share) in running_shares(&run.ledger.inputs, &totals) {
                let owed = self.owed.get_mut(&run.classes[work]).expect("it has a total");
                owed[index].shares.insert(name.clone(), share);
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

    /// Returns the fields of an output that belongs to no known input, as they are compared; `None` unless a template matches.
    /// The template that masks least applies.
    pub fn compared(&self, fields: &Fields) -> Option<Fields> {
        let matching = self.templates.iter();
        let matching =
            matching.filter_map(|cause| template::read(&cause.content, fields, Known::default()));
        matching.min_by_key(|compared| {
            compared.values().map(|value| value.matches(MASKED).count()).sum::<usize>()
        })
    }

    /// Returns the value that a write gives its entry, as it is compared; `None` for a removal.
    pub fn value(&self, write: &Write, ids: &Ids) -> Option<Fields> {
        let item = write.items(ids, &self.layout).pop()?;
        Some(self.compared(&item.fields).unwrap_or(item.fields))
    }

    /// True if an item has content that the contract lists for the start or for a timer.
    pub fn is_background(&self, item: &Item) -> bool {
        let own = item.own_fields().map(|(name, value)| (name.clone(), value.clone())).collect();
        self.background
            .iter()
            .any(|content| template::read(content, &own, Known::default()).is_some())
    }

    /// Returns the effects that such an input owes here.
    pub fn effects(&self, class: &Class) -> std::ops::Range<usize> {
        self.first_effect..self.first_effect + self.owed.get(class).map_or(0, Vec::len)
    }

    fn most_owed(&self) -> usize {
        self.owed.values().map(Vec::len).max().unwrap_or(0)
    }

    /// Returns the one input that caused an output with these compared fields and without an id.
    pub fn owner(&self, fields: &Fields) -> Option<&Class> {
        if let [only] = &self.unnamed.get(fields)?[..] { only.as_ref() } else { None }
    }

    /// True if a `{serial}` field differs between equal records of one key, and some value of it occurs for two keys. One that
    /// is computed from an id, such as a signature, never recurs.
    fn has_running_value<'c>(&self, equals: impl Iterator<Item = &'c Vec<&'c Class>>) -> bool {
        let mut seen = BTreeSet::new();
        let changing = equals.flat_map(|classes| {
            let mut values: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
            for (index, owed) in classes
                .iter()
                .filter_map(|class| self.owed.get(*class))
                .flat_map(|own| own.iter().enumerate())
            {
                let content = self.templates[owed.template].content.iter();
                for (name, _) in content.filter(|(_, pattern)| pattern.contains(template::SERIAL)) {
                    values
                        .entry((index, name))
                        .or_default()
                        .extend(owed.fields.as_ref().and_then(|fields| fields.get(name)));
                }
            }
            values.into_iter().filter(|(_, values)| values.len() > 1)
        });
        changing
            .flat_map(|(field, values)| values.into_iter().map(move |value| (field, value)))
            .any(|value| !seen.insert(value))
    }

    fn transient(&self, plan: &Plan, run: &SerialRun) -> Option<Transient> {
        let is_shared = |writes: &[&Write]| {
            let is_kept =
                |pair: &[&Write]| pair[0].is_lasting() && pair[0].during != pair[1].during;
            self.entries.is_some() && (self.is_merged || writes.windows(2).any(is_kept))
        };
        Transient::of(plan, run, &self.name, self.is_emptied(), is_shared)
    }

    /// True if neither an input, nor the start, nor a timer leaves anything there.
    fn is_emptied(&self) -> bool {
        self.templates.is_empty() && !self.has_background
    }

    /// True if some of it is judged only at the end.
    pub fn has_totals(&self) -> bool {
        self.entries.is_some() || self.unnamed.keys().any(|fields| self.owner(fields).is_none())
    }

    /// True if fewer than a tenth of the records whose samples write its entries change one. A price whose varied digits are
    /// rounded away does that.
    fn is_mostly_unchanged(&self, run: &SerialRun) -> bool {
        let Some(entries) = self.entries.as_ref().filter(|_| !self.needs_whole_input()) else {
            return false;
        };
        let values = entries.iter().flat_map(|entry| entry.chunk_by(|one, other| one.1 == other.1));
        let writes = |sample: &&String| {
            self.templates.iter().any(|cause| cause.sample.as_ref() == Some(sample))
        };
        10 * values.count() < run.samples.iter().filter(writes).count()
    }

    /// True if its totals are not known after each input, because they follow no single one.
    pub fn needs_whole_input(&self) -> bool {
        self.templates.iter().any(|cause| cause.sample.is_none())
    }

    /// True if the serial run does not show what each input adds to its totals.
    pub fn hides_shares(&self) -> bool {
        self.is_merged || self.needs_whole_input()
    }

    fn standing(&self) -> Standing {
        let fields = self.templates.iter().flat_map(|cause| &cause.content);
        let masked = fields.filter_map(|(name, pattern)| {
            let part = if template::words(pattern).len() > 1 { "a part of " } else { "" };
            match template::has_mask(pattern) {
                true => Some(format!("{part}{name}")),
                false if template::has_clock(pattern) => Some(format!("{part}{name} (a time)")),
                false if pattern.contains(&format!("{{${}", template::NOT_UNIQUE)) => {
                    Some(format!("{part}{name} (the same in a record's outputs)"))
                }
                false => pattern.contains("{$").then(|| format!("{part}{name} (a generated id)")),
            }
        });
        match &self.asked {
            _ if self.templates.is_empty() && self.has_background => {
                Standing::BestEffort("written at the start or by a timer".into())
            }
            _ if self.templates.is_empty() => {
                Standing::BestEffort("no record leaves anything there".into())
            }
            Some(reason) => Standing::Asked(reason.clone()),
            None => Standing::Judged {
                masked: masked
                    .chain(self.layout.mask.clone())
                    .collect::<BTreeSet<_>>()
                    .into_iter()
                    .collect(),
                has_totals: self.has_totals(),
                is_state: self.entries.is_some(),
                is_local: self.is_local,
                is_unchanged: self.is_unchanged,
            },
        }
    }
}
