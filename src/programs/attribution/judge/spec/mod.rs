//! Applies a contract to a serial run: checks that the run keeps it, and takes from the run what it leaves open.
//!
//! A contract describes samples, and a trial has hundreds of records. The run says which records cause an output that only
//! some do, and what `{serial}` stands for in each (after Line-Up: Burckhardt et al., PLDI 2010). It can add no output, no mask
//! and no waiver, so a change of the program is a difference and never a new requirement.

mod destination;
mod fit;
mod history;
mod untested;

pub use self::destination::{Amounts, Destination, Entry, Expected, SerialOutput, Version};
use self::fit::gone;
pub use self::fit::in_order;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{Breach, ContractSetup, EffectSetup, Medium, Output, OutputSetup, Setup};
use retrial_plan::{ContractPlan, EffectKind, Plan, Untested, matches_masked};

use crate::judge::{
    declared::Declared,
    ids::Ids,
    items::Layout,
    ledger::Write,
    serial::{Class, SerialRun, topic_of},
};

/// The most differences that are listed.
const MAX_DIFFERENCES: usize = 20;

/// What each input of a group or a caller owes.
#[derive(Default, Debug)]
pub struct Spec {
    /// The destinations that are compared.
    pub destinations: BTreeMap<Arc<str>, Destination>,
    /// The destinations that each input reached, even if nothing of it stayed there.
    pub reached: BTreeMap<Class, BTreeSet<Arc<str>>>,
    /// The destinations from which the serial run removes all that it writes, such as an inbox or a table of locks.
    pub emptied: BTreeMap<Arc<str>, Destination>,
    /// For each destination from which it removes an entry, such as a lock, how many each input adds less those that it removes.
    /// That is 0 for a lock, and 1 and -1 for the first and the last record of a saga.
    pub removals: BTreeMap<Arc<str>, BTreeMap<Class, isize>>,
    /// The destinations that it writes only at its start, or by a timer.
    pub uncaused: BTreeMap<Arc<str>, Destination>,
    /// The layout of a batch at any other destination. Its fields have the types that they have in the inputs and outputs of the
    /// serial run.
    pub other_batch: Layout,
    /// The same for a single output.
    pub other_single: Layout,
    pub reads: BTreeSet<Arc<str>>,
    /// The state in which the serial run has the id of a record.
    pub queues: BTreeSet<Arc<str>>,
    /// The outputs that it writes only before its first input, and that are state or are listed in [`ContractPlan::at_start`].
    pub of_start: BTreeSet<Arc<str>>,
    /// The hand-written entries, which are the first effects.
    pub declared: Vec<Declared>,
    /// The indices of those whose outputs all go to required destinations.
    covered: Vec<usize>,
    /// False if the hand-written entries are the whole contract.
    pub has_serial_run: bool,
    /// The effects after the hand-written ones: the outputs of the required destinations, and last the alternative to all of them. The
    /// effects of the other destinations follow, and checkers do not know them.
    effects: Vec<EffectSetup>,
    pub setup: Arc<ContractSetup>,
}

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
    pub fn hand_written(plan: &Plan, name: &str, ids: impl FnOnce() -> ContractPlan) -> Self {
        let declared = Declared::all(plan, name);
        let mut contract = if declared.iter().all(|entry| entry.has_own_ids) {
            ContractPlan::default()
        } else {
            ids()
        };
        // The other waivers are about what a serial run shows, and there is none.
        let delays = Untested::Delays("").to_string();
        let waivers = plan.contract.get(name).into_iter().flat_map(|it| it.waive.clone());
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
            let treatment = match Destination::new(output, &setup.contract, run) {
                Ok(mut destination) => {
                    differences.extend(destination.apply(plan, &setup.contract.ids, run).1);
                    let treatment = destination.treatment();
                    let removals = destination.removals(plan, run);
                    spec.removals.extend(removals.map(|it| (output.clone(), it)));
                    if destination.is_emptied() {
                        spec.emptied.insert(output.clone(), destination);
                    } else if destination.templates.is_empty() {
                        spec.uncaused.insert(output.clone(), destination);
                    } else {
                        spec.destinations.insert(output.clone(), destination);
                    }
                    treatment
                }
                Err(treatment) => treatment,
            };
            tracing::debug!(destination = &**output, ?treatment);
            setup.outputs.push(OutputSetup { name: output.clone(), treatment });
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
        let mut removed = self.removals.keys().flat_map(|name| run.ledger.writes_to(name));
        setup.has_pending_entries = removed
            .any(|write| write.output.medium != Medium::Draft && write.is_lasting())
            || self.stores_before_work(run);
        setup.stateful = self.stateful(&setup.contract, run);
        setup.is_general = setup.contract.is_general()
            && self.destinations.values().all(|destination| destination.unnamed.is_empty());
    }

    /// Returns [`Spec::covered`].
    fn covered(&self, run: &SerialRun) -> Vec<usize> {
        let is_covered = |index: &usize| {
            let outputs = run.ledger.writes.iter().map(|write| &write.output);
            let mut selected =
                outputs.filter(|output| self.declared[*index].is_match(output)).peekable();
            selected.peek().is_some() && selected.all(|output| self.requires(output))
        };
        self.owed_by_all().filter(is_covered).collect()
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

    pub fn required(&self) -> impl Iterator<Item = &Destination> {
        self.destinations.values().filter(|destination| destination.asked.is_none())
    }

    /// True if an output goes to one of those.
    pub fn requires(&self, output: &Output) -> bool {
        self.destinations.get(&output.destination).is_some_and(|it| it.asked.is_none())
    }

    /// Returns the required destinations and the ones whose entries expire. Such an entry may be a licence as well as a cache, so its content matters even
    /// while its owner has not said whether its loss does.
    pub fn of_work(&self) -> impl Iterator<Item = &Destination> {
        self.destinations.values().filter(|it| it.asked.is_none() || !it.layout.is_permanent)
    }

    /// True if a write of a trial adds an entry that counts for nothing, where the serial run removes entries again. Such a lock or
    /// row of an outbox repeats no work.
    pub fn must_remove(&self, write: &Write, ids: &Ids) -> bool {
        let name = &write.output.destination;
        let is_unaccounted = |destination: &Destination| {
            write.items(ids, &destination.layout).iter().any(|item| {
                let needs_match = destination.entries.is_none() && !item.named.is_empty();
                (needs_match || destination.compared(&item.fields).is_none())
                    && !(item.named.is_empty() && destination.is_background(item))
            })
        };
        self.removals.contains_key(name)
            && write.is_lasting()
            && write.matches.is_empty()
            && self.destinations.get(name).or(self.uncaused.get(name)).is_none_or(is_unaccounted)
    }

    /// Returns how many such entries an input leaves at a destination for later inputs to remove.
    pub fn open_entries(&self, name: &str, class: &Class) -> isize {
        self.removals.get(name).and_then(|it| it.get(class)).copied().unwrap_or(0)
    }

    /// True unless further writes like this one do no harm: it changes nothing, is a draft, or is a file or a request under `ask`.
    pub fn is_work(&self, write @ Write { output, .. }: &Write, ids: &Ids) -> bool {
        let mut asked = self.setup.contract.ask.keys();
        match output.medium {
            _ if self.requires(output) => true,
            Medium::Query | Medium::Draft | Medium::Printed | Medium::View => false,
            Medium::Topic | Medium::Store | Medium::Expiring => true,
            Medium::File if self.must_remove(write, ids) => true,
            Medium::File | Medium::Request => {
                !asked.any(|name| matches_masked(name, &output.destination))
            }
        }
    }

    /// True if a write goes where no input causes any, and has other content than the contract lists there.
    pub fn is_unlisted(&self, write: &Write, ids: &Ids) -> bool {
        self.uncaused.get(&write.output.destination).is_some_and(|destination| {
            let items = write.items(ids, &destination.layout);
            items.iter().any(|item| item.named.is_empty() && !destination.is_background(item))
        })
    }

    /// Returns the required effects that such an input owes.
    pub fn owed(&self, class: &Class) -> Vec<usize> {
        let outputs = self.required().flat_map(|destination| destination.effects(class));
        self.owed_by_all().chain(outputs).collect()
    }

    /// Returns the name of an effect that such an input owes, and its [`Expected::prerequisite`].
    pub fn output_of(&self, class: &Class, effect: usize) -> (&Arc<str>, Option<&Arc<str>>) {
        let Some(destination) = self.required().find(|it| it.effects(class).contains(&effect))
        else {
            return (&self.declared[effect].name, None);
        };
        (
            &destination.name,
            destination.owed[class][effect - destination.first_effect].prerequisite.as_ref(),
        )
    }

    /// Returns the hand-written entries that every input owes.
    fn owed_by_all(&self) -> impl Iterator<Item = usize> {
        let all = self.declared.iter().enumerate();
        all.filter(|(_, entry)| !entry.is_via && !entry.is_alternative).map(|(index, _)| index)
    }

    /// True for an effect at a destination with a proposed waiver. Checkers do not know those.
    pub fn is_asked(&self, effect: usize) -> bool {
        effect > self.alternative()
    }

    /// Returns [`Self::alternative`], and the hand-written entries that complete an input like it.
    pub fn alternatives(&self) -> impl Iterator<Item = usize> {
        let declared = self.declared.iter().enumerate().filter(|(_, entry)| entry.is_alternative);
        declared.map(|(effect, _)| effect).chain([self.alternative()])
    }

    /// Returns the effect that completes an input in place of all others.
    pub fn alternative(&self) -> usize {
        self.declared.len() + self.effects.len() - 1
    }
}
