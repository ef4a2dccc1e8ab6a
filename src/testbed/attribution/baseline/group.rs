//! The baseline of a group: which of its destinations are judged, and what is said about the others.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{
    BaselineSetup, Change, EffectSetup, GroupSetup, OutputSetup, Purpose, Standing,
};
use retrial_plan::{EffectKind, GroupPlan, OutputLevel, Plan, matches_pattern};

use super::{
    destination::Destination,
    run::{Class, SerialRun},
};
use crate::items::{fields, payload, values, without_position};

/// What each record of a group owes.
#[derive(Default, Debug)]
pub struct Baseline {
    /// The judged destinations.
    pub(crate) destinations: BTreeMap<Arc<str>, Destination>,
    /// The destinations that each record reached, even if nothing of it stayed there.
    pub(crate) reached: BTreeMap<Class, BTreeSet<Arc<str>>>,
    pub(crate) reads: BTreeSet<Arc<str>>,
    /// The words that are no ids, although the first record that has one cannot show that.
    pub(crate) shared: BTreeSet<String>,
    /// The parts of all destinations, and last the diversion of a record.
    pub(crate) effects: Vec<EffectSetup>,
    pub(crate) setup: Arc<BaselineSetup>,
    is_inconclusive: bool,
}

impl Baseline {
    /// Returns the baseline of a group whose serial run has failed. `why` ends with the remedy.
    pub fn failed(why: String) -> Self {
        Baseline {
            setup: Arc::new(BaselineSetup { problem: Some(why), ..BaselineSetup::default() }),
            ..Baseline::default()
        }
    }

    /// Learns from two serial runs. `backlog` runs one member with all records at once. It is called only for outputs without
    /// an id, which may be one for each poll rather than one for each record.
    ///
    /// # Panics
    /// If the plan has no such group.
    pub fn learn(
        plan: &Plan,
        name: &str,
        runs: &[SerialRun; 2],
        backlog: impl FnOnce() -> SerialRun,
    ) -> Self {
        let _span = tracing::debug_span!("baseline", group = name).entered();
        let (group, backlog) = (&plan.groups[name], std::cell::LazyCell::new(backlog));
        let mut this = Baseline { reads: runs[0].reads.clone(), ..Baseline::default() };
        for run in runs {
            this.shared.extend(run.ledger.ids.shared().cloned());
            run.classes.iter().for_each(|it| _ = this.reached.entry(it.clone()).or_default());
            for write in &run.ledger.writes {
                for work in run.causes(write) {
                    this.reached
                        .entry(run.classes[work].clone())
                        .or_default()
                        .insert(write.output.destination.clone());
                }
            }
        }
        let purposes = purposes(runs);
        let only_line = only_line(&runs[0], &purposes);
        let mut setup = BaselineSetup::default();
        for (name, purpose) in &purposes {
            let standing = match (group.level_of(name), purpose.excuse()) {
                (Some(OutputLevel::BestEffort), _) => Standing::BestEffort("as requested"),
                (None, Some(why)) if only_line != Some(name) => Standing::BestEffort(why),
                (level, _) => {
                    let learnt = Destination::learn(name, runs, &group.mask).and_then(|it| {
                        let problem = (!it.anonymous.is_empty())
                            .then(|| it.depends_on_batches(&backlog))
                            .flatten();
                        problem.map_or(Ok(it), |why| Err(why.to_owned()))
                    });
                    this.add(learnt, level.is_some(), &runs[0])
                }
            };
            tracing::debug!(destination = &**name, ?standing);
            setup.outputs.push(OutputSetup { name: name.clone(), standing });
        }
        this.effects.push(EffectSetup {
            name: "diversion".into(),
            is_alternative: true,
            ..EffectSetup::default()
        });
        this.generalise(plan);
        setup.needs_whole_input = this.destinations.values().any(|it| it.needs_whole_input);
        for class in this.reached.keys() {
            match class {
                Class::Extra(producer, _) => {
                    setup
                        .owed_by_sample
                        .entry(producer.clone())
                        .or_default()
                        .push(this.owed(class));
                    None
                }
                Class::Generated(producer, number) => {
                    setup.owed.insert((producer.clone(), *number), this.owed(class))
                }
                Class::Other(topic) => setup.owed_by_topic.insert(topic.clone(), this.owed(class)),
            };
        }
        setup.notes = this.uneven_samples(plan);
        let unused = plan.topics_of(group).into_iter().filter(|topic| {
            !runs[0].ledger.inputs.iter().any(|it| it.topic().is_some_and(|it| **it == **topic))
        });
        let unused = unused.map(|it| it.to_string()).collect::<Vec<_>>().join(", ");
        setup.notes.extend((!unused.is_empty()).then(|| {
            format!("{unused} got no records as input, so the work on those is not checked")
        }));
        let mut is_effective: BTreeMap<_, bool> = BTreeMap::new();
        for (input, class) in runs[0].ledger.inputs.iter().zip(&runs[0].classes) {
            *is_effective.entry(input.topic()).or_default() |=
                this.reached[class].iter().any(|it| this.destinations.contains_key(it));
        }
        setup.notes.extend(is_effective.into_iter().filter(|it| !it.1).filter_map(|(topic, _)| {
            Some(format!(
                "the records of {} cause no output that is judged, so the work on those is not \
                 checked",
                topic?
            ))
        }));
        setup.problem =
            unreceived(plan, group, runs).or_else(|| this.problem(group, &setup, &runs[0]));
        Baseline { setup: Arc::new(setup), ..this }
    }

    /// Lets the extra records of each sample owe what all of its other records have in common.
    fn generalise(&mut self, plan: &Plan) {
        let mut alike: BTreeMap<Class, Vec<Class>> = BTreeMap::new();
        for class in self.reached.keys() {
            if let Class::Generated(producer, number) = class {
                alike.entry(Class::like(producer, *number, plan)).or_default().push(class.clone());
            }
        }
        for (extra, classes) in alike {
            self.destinations.values_mut().for_each(|it| it.generalise(&extra, &classes));
            let reached = classes.iter().flat_map(|it| self.reached[it].clone()).collect();
            self.reached.insert(extra, reached);
        }
    }

    fn add(
        &mut self,
        learnt: Result<Destination, String>,
        is_requested: bool,
        run: &SerialRun,
    ) -> Standing {
        let mut it = match learnt {
            Ok(it) => it,
            Err(why) => {
                let mut changes = run.ledger.writes.iter().map(|it| &it.output.change);
                self.is_inconclusive |=
                    !changes.any(|it| matches!(it, Change::Unknown(text) if **text == *why));
                return Standing::NotJudged(why);
            }
        };
        if it.parts.is_empty() && !it.has_totals() {
            let why = if it.has_background {
                "written at the start or by a timer"
            } else {
                "no record leaves anything there"
            };
            return if is_requested {
                Standing::NotJudged(why.into())
            } else {
                Standing::BestEffort(why)
            };
        }
        it.first_effect = self.effects.len();
        let effect =
            EffectSetup { name: it.name.clone(), is_printed: it.is_log, ..EffectSetup::default() };
        self.effects.extend(vec![effect; it.parts.values().map(Vec::len).max().unwrap_or(0)]);
        let masked = it.masked.iter().map(|name| match without_position(name) {
            whole if whole == name => name.clone(),
            whole => format!("a part of {whole}"),
        });
        let writes = || run.ledger.writes_to(&it.name).filter(|it| it.during.is_some());
        let standing = Standing::Judged {
            masked: masked.collect::<BTreeSet<_>>().into_iter().collect(),
            has_totals: it.has_totals(),
            is_state: !it.entries.is_empty(),
            is_local: it.is_local,
            is_requested,
            is_copy: writes().all(|write| {
                let written = fields(write.output.content.fields.iter());
                let is_copied = |work: &usize| {
                    values(&fields(payload(&run.ledger.inputs[*work].content)))
                        .is_subset(&values(&written))
                };
                write.output.record.is_some() && run.causes(write).iter().all(is_copied)
            }),
            line: writes()
                .find(|write| it.is_log && !run.ledger.named_in(&write.output.content).is_empty())
                .map(|it| it.output.content.to_string()),
        };
        self.destinations.insert(it.name.clone(), it);
        standing
    }

    /// True if the runs disagree about a destination, which they may not if the program gets more time for each record.
    pub fn is_inconclusive(&self) -> bool {
        self.is_inconclusive
    }

    /// Tells the checker what the group owes.
    pub fn describe(&self, group: &mut GroupSetup) {
        group.effects.clone_from(&self.effects);
        group.baseline = Some(Arc::clone(&self.setup));
        group.shows_work = self.setup.problem.is_none();
        group.effect = if self.destinations.values().any(|it| it.is_topic) {
            EffectKind::Produce
        } else {
            EffectKind::Append
        };
    }

    /// Returns the effects that such a record owes.
    pub(crate) fn owed(&self, class: &Class) -> Vec<usize> {
        let all = self.destinations.values();
        all.flat_map(|it| {
            it.first_effect..it.first_effect + it.parts.get(class).map_or(0, Vec::len)
        })
        .collect()
    }

    /// Returns the effect that stands for a diversion.
    pub(crate) fn diversion(&self) -> usize {
        self.effects.len() - 1
    }

    /// Describes each destination that only some of the records made from one sample reach.
    fn uneven_samples(&self, plan: &Plan) -> Vec<String> {
        let mut counts: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for class in self.reached.keys() {
            let Class::Generated(producer, number) = class else { continue };
            let sample = number.checked_rem(plan.producers[&**producer].samples.len() as u64);
            for it in
                self.destinations.values().filter(|it| !it.parts.is_empty() && !it.has_totals())
            {
                counts
                    .entry((producer, sample, &it.name))
                    .or_default()
                    .push(it.parts.get(class).map_or(0, Vec::len));
            }
        }
        let notes = counts.into_iter().filter_map(|((producer, sample, name), counts)| {
            let most = counts.iter().max()?;
            let fewer = Some(counts.iter().filter(|it| *it < most).count()).filter(|it| *it > 0)?;
            let sample = sample.map(|it| format!("sample {} of ", it + 1)).unwrap_or_default();
            Some(format!(
                "even without faults, {fewer} of the {} records made from {sample}{producer} cause {} at {name}. That is \
                 taken to be intended",
                counts.len(),
                if *most == 1 { "nothing" } else { "fewer outputs than the others" }
            ))
        });
        notes.collect()
    }

    /// Returns why nothing can be judged.
    fn problem(&self, group: &GroupPlan, setup: &BaselineSetup, run: &SerialRun) -> Option<String> {
        let names: Vec<&str> = setup.outputs.iter().map(|it| &*it.name).collect();
        let list = if names.is_empty() { "nothing".to_owned() } else { names.join(", ") };
        let mut required =
            group.outputs.iter().filter(|(_, level)| **level != OutputLevel::BestEffort);
        if let Some((pattern, _)) =
            required.find(|(it, _)| !names.iter().any(|name| matches_pattern(it, name)))
        {
            return Some(format!("it has no output `{pattern}`. It writes to {list}"));
        }
        if !self.destinations.is_empty() {
            return setup.rejection(false);
        }
        let lines = run
            .ledger
            .writes
            .iter()
            .filter(|it| it.during == Some(1) && it.output.purpose == Purpose::Log);
        let lines: String =
            lines.take(4).map(|it| format!(" It prints `{}`.", it.output.content)).collect();
        Some(setup.not_judged(None).unwrap_or_else(|| format!(
            "no record causes an output that is judged (it writes to {list}), so it may have rejected them all.{lines} Give \
             it records that it accepts (`value`, or `retrial check --records`), or say what shows its work (`effect` or \
             `outputs`, or `retrial check --line`). If it writes only full batches, configure a batch size of 1"
        )))
    }
}

/// Returns what each destination is for. An entry is what its last write makes it, as when it gets a time to live, and a
/// destination is work if any of its entries is.
fn purposes(runs: &[SerialRun; 2]) -> BTreeMap<Arc<str>, Purpose> {
    let mut all = BTreeMap::new();
    for write in runs.iter().flat_map(|run| &run.ledger.writes).filter(|it| it.next.is_none()) {
        let known = all.entry(write.output.destination.clone()).or_insert(write.output.purpose);
        *known = write.output.purpose.min(*known);
    }
    all
}

/// Returns the log of a program that writes nothing but logs, and at most one line with the id of each record. That line is
/// all that can show its work.
fn only_line<'r>(
    run: &'r SerialRun,
    purposes: &BTreeMap<Arc<str>, Purpose>,
) -> Option<&'r Arc<str>> {
    let (mut seen, mut logs) = (BTreeSet::new(), BTreeSet::new());
    for write in &run.ledger.writes {
        let name = &write.output.destination;
        let named = run.ledger.named_in(&write.output.content);
        logs.extend((!named.is_empty()).then_some(name));
        let is_other = purposes[name] != Purpose::Log
            && (!named.is_empty() || (purposes[name] == Purpose::Work && write.during.is_some()));
        if is_other || !named.into_iter().all(|work| seen.insert(work)) {
            return None;
        }
    }
    logs.pop_first().filter(|_| logs.is_empty())
}

/// Describes a record that a run did not receive, so that what it owes is unknown.
fn unreceived(plan: &Plan, group: &GroupPlan, runs: &[SerialRun; 2]) -> Option<String> {
    let topics = plan.topics_of(group);
    let mut producers =
        plan.producers.iter().filter(|(_, it)| !it.is_program() && topics.contains(&it.topic));
    producers.find_map(|(name, producer)| {
        let is_its = |class: &&Class| matches!(class, Class::Generated(it, _) if **it == **name);
        let received = runs.iter().map(|run| run.classes.iter().filter(is_its).count() as u64).min()?;
        (received < producer.records).then(|| format!(
            "it received only {received} of the {} records of {name}, although they came one at a time and without faults. \
             See its output with `retrial run --logs`, or declare its `effect`",
            producer.records
        ))
    })
}
