//! The plan from which all trials of a check are made, and how its input can be sent.

use std::{path::Path, time::Duration};

use retrial_history::{Setup, Treatment};
use retrial_host::{Deadline, TRAINING_RECORDS, keys_and_partitions, setup_of};
use retrial_plan::{
    End, Expectation, Guarantee, Occasion, Plan, ProducerPlan, Span, Start, TextTemplate, TopicPlan,
};
use retrial_trial::without_faults;
use retrial_types::SortedSet;
use retrial_verdicts::Trial;

use crate::claims::{Claim, Symptom, claims, for_each_output, is_under_test, relax_hops};
use crate::error::CheckError;
use crate::locate::has_sources;
use crate::options::Options;
use crate::outputs::is_internal;
use crate::space::Sample;

/// The time after which a supervisor restarts a program that has failed: the first back-off of Kubernetes.
pub const BACKOFF: Span = Span::from_millis(10_000);
/// The time after which a program that a step has ended is restarted.
pub(crate) const RESTART: Span = Span::from_millis(1_000);
/// The records of each source in a full serial run, and so the most that a trial can send unless its contracts are general.
pub(crate) const RECORDS: u64 = 240;
/// The most records of each source in a trial with general contracts. More would leave too few trials for several cores.
const GENERAL: u64 = 720;
/// The least records of a burst: two for each of discovery's keys, so that their order matters.
const BURST: u64 = 10;
/// The most records of one round's load, and so the most samples that every round can send.
pub(crate) const MAX_LOAD: u64 = 40;

/// How much of the input of paced sources the serial runs have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Serial {
    /// Only enough to show what each sample causes.
    Brief,
    /// All that a trial sends.
    Full,
}

/// Which members of a group a trial starts, if the first can do all of the work.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Members {
    /// All if one of its faults needs them, and otherwise the first.
    AsNeeded,
    All,
    First,
}

/// What all trials of a check share.
#[derive(Clone, Debug)]
pub(crate) struct Stage {
    /// It has no faults, and its first expectations are those of the claims.
    pub plan: Plan,
    pub claims: Vec<Claim>,
    pub setup: Setup,
    /// The value of a malformed record, if the user has given one.
    pub malformed: Option<String>,
    /// The number of consecutive records that reach every partition.
    pub probe: u64,
    /// The same for the records from each number on, if the input is scarce. Most numbers need far fewer than the worst.
    pub probes: Vec<u64>,
    /// The records of each source in one pass over its stories; 1 without any. Each round begins with a pass.
    pub pass: u64,
    /// The partitions that they may miss, because few keys or none belong there.
    pub unreached: Vec<String>,
    /// The longest session timeout and poll interval that the programs have asked for.
    pub session: Duration,
    pub poll_interval: Duration,
    /// True if a program keeps state for each partition in topics of its own.
    pub is_partitioned: bool,
    /// The groups that do not commit all their offsets even without faults.
    pub uncommitted: Vec<String>,
    pub members: Members,
    /// True if the scenario has an `[[accept]]`.
    pub accepts_findings: bool,
    /// False if the programs' directory has no source file, so that their user can only change settings.
    pub has_own_code: bool,
    pub deadline: Deadline,
}

impl Stage {
    /// Makes the plan's serial runs, unless they are cached.
    pub fn new(plan: &Plan, options: &Options) -> Stage {
        let mut claims = claims(plan, &options.required, options.malformed.is_some());
        let setup = setup_of(&base_plan(plan, &claims));
        claims.extend(for_each_output(&claims, plan, |of| setup.judged_outputs(of)));
        relax_hops(&mut claims, plan, &options.outputs);
        let (probe, unreached) = probe(plan);
        let probes = probes(plan, probe);
        let pass = pass(plan);
        let (plan, malformed) = (base_plan(plan, &claims), options.malformed.clone());
        Stage {
            has_own_code: !plan.has_programs() || has_sources(Path::new(&plan.folder)),
            deadline: options.deadline.clone(),
            plan,
            claims,
            setup,
            malformed,
            accepts_findings: !options.accepted.is_empty(),
            probe: probe.next_multiple_of(pass),
            probes,
            pass,
            unreached,
            session: Duration::ZERO,
            poll_interval: Duration::ZERO,
            is_partitioned: false,
            uncommitted: Vec::new(),
            members: Members::AsNeeded,
        }
    }

    /// Returns the simulated producers and the callers.
    pub fn sources(&self) -> impl Iterator<Item = &String> {
        let producers = self.plan.producers.iter().filter(|(_, it)| !it.is_program());
        producers.map(|it| it.0).chain(self.plan.callers.keys())
    }

    /// Returns the number of records of each source in a burst, which has every sample.
    pub fn burst(&self) -> u64 {
        self.plan.producers.values().map(|it| it.samples.len() as u64).fold(BURST, u64::max)
    }

    /// Returns the number of samples of the source with this index, and at least 1.
    pub fn samples_of(&self, source: usize) -> u64 {
        let name = self.sources().nth(source).expect("the index is that of a source");
        match self.plan.callers.get(name) {
            Some(caller) => caller.story_length(),
            None => self.plan.producers[name].samples.len().max(1) as u64,
        }
    }

    /// Returns the samples of all sources, in the order in which they are sent.
    pub fn samples(&self) -> SortedSet<Sample> {
        let own = |source| (0..self.samples_of(source)).map(move |index| Sample { index, source });
        (0..self.sources().count()).flat_map(own).collect()
    }

    /// True if records may take different paths through a program.
    pub fn has_varied_input(&self) -> bool {
        self.sources().count() > 1
            || self
                .plan
                .producers
                .values()
                .any(|it| it.samples.len() > 1 || it.value.0.contains("{i%"))
    }

    pub fn is_compacted(&self, topic: &str) -> bool {
        self.plan
            .topics
            .get(topic)
            .and_then(|it| it.config.get("cleanup.policy"))
            .is_some_and(|it| it.contains("compact"))
    }

    /// True if each write of a group to this destination belongs to a record.
    pub fn judges(&self, group: &str, destination: &str) -> bool {
        match self.setup.contracts.get(group) {
            Some(contract) => contract
                .select(Some(destination))
                .any(|it| matches!(it.treatment, Treatment::Judged { has_totals: false, .. })),
            None => self
                .setup
                .judged_outputs(group)
                .iter()
                .any(|it| it.replace("http://", "").contains(destination)),
        }
    }

    /// True if a group has several members, and its serial runs show that the first can do all of its work.
    pub fn works_alone(&self, group: &str) -> bool {
        self.plan.run.paced
            && self.members != Members::All
            && self.plan.groups[group].members.len() > 1
            && self.setup.contracts.get(group).is_some_and(|contract| contract.problem.is_none())
    }

    /// Returns the first simulated producer of a topic.
    pub fn source_of(&self, topic: &str) -> Option<&String> {
        self.sources().find(|it| self.plan.producers.get(*it).is_some_and(|it| it.topic == topic))
    }

    /// Returns the standing of each output of each contract.
    pub fn outputs(&self) -> impl Iterator<Item = &Treatment> {
        self.setup.contracts.values().flat_map(|it| &it.outputs).map(|it| &it.treatment)
    }

    /// Returns the records of each source that follow the last round, once it is over. An alternative is permitted only within
    /// a round, so those show whether a program returns to its usual outputs.
    pub fn closing(&self) -> u64 {
        let has_alternatives = self.plan.contract.values().any(|contract| {
            contract.permit.values().any(|alternative| alternative.when == Occasion::Fault)
        });
        if has_alternatives && self.plan.run.paced { self.probe } else { 0 }
    }

    /// Returns it with those of these topics that a trial never had; `None` if there are none.
    pub fn with_topics(&self, trial: &Trial, asked: &SortedSet<String>) -> Option<Stage> {
        const MAX_TOPICS: usize = 20;
        let is_missing = |name: &&String| {
            let is_legal = (1..250).contains(&name.len())
                && name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
            is_legal
                && !is_internal(name)
                && !trial.history.setup.topics.contains_key(name.as_str())
        };
        let missing: Vec<_> = asked.iter().filter(is_missing).take(MAX_TOPICS).collect();
        let model = self.plan.topics.values().next().filter(|_| !missing.is_empty())?;
        let topic = TopicPlan { replicas: None, config: Default::default(), ..model.clone() };
        let mut stage = self.clone();
        stage.plan.topics.extend(missing.into_iter().map(|name| (name.clone(), topic.clone())));
        Some(stage)
    }

    /// True if its rounds send stories: consecutive samples with the same key, or of a caller.
    pub fn has_stories(&self) -> bool {
        self.pass > 1
    }

    /// True if time may pass in the middle of a story. With event time, its later records would be late.
    pub fn splits_stories(&self) -> bool {
        self.has_stories() && !self.plan.has_event_time()
    }

    /// Returns the producers that lag with this topic, unless a contract rules that out: all of them if a story goes on in
    /// another topic, and otherwise those with the first key of a story that has several.
    pub fn lagging(&self, topic: &str) -> Vec<&String> {
        let producers = &self.plan.producers;
        let links = producers
            .values()
            .filter_map(|later| Some((&producers[later.follows.as_ref()?], later)));
        let mut links =
            links.filter(|(first, _)| first.topic == topic && !self.plan.rules_out_lag(topic));
        let is_left = links.clone().any(|(_, later)| later.topic != topic);
        let first = links
            .find(|(first, later)| first.key.is_none() || first.key != later.key)
            .map(|(first, _)| first);
        let own = producers.iter().filter(|(_, own)| {
            own.topic == topic
                && (is_left
                    || first.is_some_and(|first| {
                        first == *own || (first.key.is_some() && first.key == own.key)
                    }))
        });
        own.map(|(name, _)| name).collect()
    }

    /// True if an output may depend on the earlier records of its entity, so that no fault may add or remove one.
    pub fn is_stateful(&self) -> bool {
        self.plan.has_followers()
            || self.setup.contracts.values().any(|contract| {
                !contract.stateful.is_empty() || !contract.contract.merged.is_empty()
            })
    }

    /// True if a number, a final state or a stateful output is judged, which every record of the input changes.
    pub fn has_totals(&self) -> bool {
        self.setup.contracts.values().any(|it| it.has_totals())
            || self.is_stateful()
            || self.plan.final_states().next().is_some()
    }

    /// True if this output is judged by a number or a final value.
    pub fn is_total(&self, output: &str) -> bool {
        let mut known = self.setup.contracts.values().flat_map(|it| it.select(Some(output)));
        known.any(|it| matches!(it.treatment, Treatment::Judged { has_totals: true, .. }))
    }

    /// True if an unusual record may change any output that the other records owe, and not only totals. It is made from a further
    /// number, so an output that follows the history of one key is safe unless keys recur there.
    pub fn depends_on_unusual(&self) -> bool {
        let have_recurring_keys = |(name, producer): (&String, &ProducerPlan)| {
            let all =
                keys_and_partitions(&self.plan, name, 2 * producer.records, 1).unwrap_or_default();
            let (planned, further) = all.split_at(all.len() / 2);
            further.iter().any(|key| planned.contains(key))
        };
        let mut simulated =
            self.plan.producers.iter().filter(|(_, producer)| !producer.is_program());
        self.plan.final_states().next().is_some()
            || (self.is_stateful() && simulated.any(have_recurring_keys))
    }

    /// True if records beyond those of the serial run can be judged.
    pub fn judges_extras(&self, producer: &str) -> bool {
        let mut samples =
            self.setup.contracts.values().filter_map(|it| it.owed_by_sample.get(producer));
        self.plan.run.paced
            && !templates(&self.plan, producer).into_iter().any(grows)
            && !self.has_totals()
            && samples.all(|it| it.iter().any(|owed| !owed.is_empty()))
    }

    /// True if its trials may send more records than its serial runs have.
    pub fn has_brief_serial_runs(&self) -> bool {
        self.plan.run.paced && capacity(&self.plan) > RECORDS && !self.setup.contracts.is_empty()
    }

    /// True if its contracts judge all further records as exactly as those of the serial runs.
    pub fn is_general(&self) -> bool {
        self.sources().all(|source| self.judges_extras(source))
            && self
                .setup
                .contracts
                .values()
                .all(|contract| contract.is_general && contract.problem.is_none())
    }

    /// Fails if a program is wrong even in a serial run.
    pub fn require_no_breach(&self) -> Result<(), CheckError> {
        let mut breaches = self
            .setup
            .contracts
            .iter()
            .filter_map(|(of, it)| Some((of.to_string(), it.breach.clone()?)));
        breaches.next().map_or(Ok(()), |(of, breach)| Err(CheckError::Breach { of, breach }))
    }

    /// Fails if the contracts of a paced plan cannot judge its rounds.
    pub fn require_divisible(&self) -> Result<(), &'static str> {
        for contract in self.setup.contracts.values() {
            let late =
                contract.owed.iter().filter(|((_, number), _)| *number >= RECORDS - MAX_LOAD);
            let mut late = late.peekable();
            if contract.problem.is_some() {
                return Err("a serial run with more records cannot be judged");
            } else if contract.needs_whole_input {
                return Err("a total is known only at the end of the input");
            } else if !contract.has_totals()
                && late.peek().is_some()
                && late.all(|it| it.1.is_empty())
            {
                return Err("further records cause no work");
            }
        }
        Ok(())
    }
}

/// Returns the templates of the values of a producer, or of the requests of a caller.
fn templates<'p>(plan: &'p Plan, source: &str) -> Vec<&'p TextTemplate> {
    match plan.callers.get(source) {
        Some(caller) => caller.body.iter().chain([&caller.call]).chain(&caller.samples).collect(),
        None => {
            plan.producers[source].samples.iter().chain([&plan.producers[source].value]).collect()
        }
    }
}

/// True if a number grows beside the id. It may pass a threshold that the serial run has not reached.
fn grows(TextTemplate(text): &TextTemplate) -> bool {
    text.matches("{i}").count() > usize::from(!text.contains("{id}") && !text.contains("{uuid}"))
}

/// Returns the most records that a trial may send from each source.
pub(crate) fn capacity(plan: &Plan) -> u64 {
    let simulated = plan
        .producers
        .values()
        .filter(|producer| !producer.is_program())
        .map(|producer| producer.records);
    let callers = plan
        .callers
        .iter()
        .filter(|(name, _)| plan.has_contract(name))
        .map(|(_, caller)| caller.requests);
    match simulated.chain(callers).max().unwrap_or(RECORDS) {
        ..RECORDS if plan.run.paced => GENERAL,
        records => records,
    }
}

/// Returns the plan with input that steps send round by round. It has full serial runs anyway if its templates or its saved
/// contracts show that brief ones do not suffice.
///
/// # Errors
/// Says why its input has to be sent as the scenario says.
pub fn paced(plan: &Plan, serial: Serial) -> Result<Plan, &'static str> {
    let producers = || plan.producers.values().filter(|it| !it.is_program());
    let schedules = producers().map(|it| (&it.start, it.records, it.interval()));
    let schedules: Vec<_> = schedules
        .chain(plan.callers.values().map(|it| (&it.start, it.requests, it.every)))
        .collect();
    let is_endless = producers().all(|it| {
        !it.tombstones
            && it.samples.len() as u64 <= MAX_LOAD
            && (it.value.is_varied()
                || it.key.iter().chain(it.headers.values()).any(|it| it.0.contains("{pass+"))
                || (!it.samples.is_empty() && it.samples.iter().all(TextTemplate::is_varied)))
    });
    let starts = schedules.iter().map(|it| it.0).chain(plan.groups.values().map(|it| &it.start));
    let obstacles = [
        (!plan.has_programs(), "the clients are simulated"),
        (schedules.is_empty() || !plan.inputs.is_empty(), "a program has input of its own"),
        (
            plan.contract.values().any(|it| it.is_saved() && it.fixed_input),
            "its contract has `fixed-input`",
        ),
        (!is_endless, "the records are a fixed list"),
        (schedules.windows(2).any(|it| it[0] != it[1]), "the producers have different schedules"),
        (plan.final_states().next().is_some(), "the scenario expects a final state"),
        (
            plan.run.end != End::Quiescent
                || !base_plan(plan, &[]).steps.is_empty()
                || starts.into_iter().any(|it| !matches!(it, Start::At(_))),
            "the scenario has a schedule of its own",
        ),
    ];
    if let Some((_, why)) = obstacles.into_iter().find(|it| it.0) {
        return Err(why);
    }
    let sources = plan
        .producers
        .iter()
        .filter(|(_, it)| !it.is_program())
        .map(|(name, _)| name)
        .chain(plan.callers.keys());
    let mut all = sources.flat_map(|source| templates(plan, source));
    let is_brief = serial == Serial::Brief
        && !plan.has_followers()
        && producers().all(|producer| producer.timestamp.is_none())
        && all.all(|template| !grows(template) && !template.0.contains("{i%"))
        && producers()
            .flat_map(|producer| producer.headers.values())
            .all(|header| !header.0.contains("{i%"))
        && plan.contract.values().all(|contract| !contract.is_saved() || contract.is_general());
    let brief = producers()
        .map(|producer| 2 * producer.samples.len() as u64)
        .fold(TRAINING_RECORDS, u64::max);
    let records = if is_brief { brief } else { RECORDS };
    let mut plan = plan.clone();
    plan.run.paced = true;
    plan.producers.values_mut().filter(|it| !it.is_program()).for_each(|it| it.records = records);
    let callers: Vec<_> =
        plan.callers.keys().filter(|name| plan.has_contract(name)).cloned().collect();
    callers.iter().for_each(|name| plan.callers[name].requests = records);
    Ok(plan)
}

/// Returns [`Stage::pass`].
fn pass(plan: &Plan) -> u64 {
    let keyed =
        plan.producers.iter().filter(|(_, producer)| plan.run.paced && producer.key.is_some());
    let producers = keyed.filter_map(|(name, producer)| {
        let pass = keys_and_partitions(plan, name, producer.samples.len() as u64, 1)?;
        pass.windows(2).any(|pair| pair[0].0 == pair[1].0).then_some(pass.len() as u64)
    });
    let callers =
        plan.callers.values().filter(|_| plan.run.paced).map(|caller| caller.story_length());
    producers.chain(callers).fold(1, u64::max)
}

fn least_probe(plan: &Plan) -> u64 {
    if plan.callers.is_empty() { 2 } else { 5 }
}

/// Returns each paced producer's topic, its number of partitions, and the partition of each record.
fn placements(plan: &Plan) -> impl Iterator<Item = (&String, i32, Vec<i32>)> {
    let paced =
        plan.producers.iter().filter(|(_, producer)| plan.run.paced && !producer.is_program());
    paced.map(|(name, producer)| {
        let count = plan.topics.get(&producer.topic).map_or(1, |topic| topic.partitions as i32);
        let records = keys_and_partitions(plan, name, capacity(plan), count).unwrap_or_default();
        (&producer.topic, count, records.into_iter().map(|(_, partition)| partition).collect())
    })
}

/// Returns [`Stage::probes`], of which none exceeds `most`.
fn probes(plan: &Plan, most: u64) -> Vec<u64> {
    if capacity(plan) > RECORDS {
        return Vec::new();
    }
    let mut sizes = vec![least_probe(plan); RECORDS as usize];
    for (_, _, records) in placements(plan) {
        for partition in SortedSet::from_iter(&records) {
            for (first, size) in sizes.iter_mut().enumerate() {
                let next = records.iter().skip(first).position(|own| own == partition);
                *size = next.map_or(most, |next| next as u64 + 1).clamp(*size, most);
            }
        }
    }
    sizes
}

/// Returns [`Stage::probe`] and [`Stage::unreached`].
fn probe(plan: &Plan) -> (u64, Vec<String>) {
    let (mut size, mut unreached) = (least_probe(plan), Vec::new());
    for (topic, count, records) in placements(plan) {
        let reached = |records: &[i32]| records.iter().copied().collect::<SortedSet<_>>();
        let all = reached(&records);
        while size < MAX_LOAD && records.windows(size as usize).any(|it| reached(it) != all) {
            size += 1;
        }
        let is_reached =
            |it: &i32| records.windows(size as usize).all(|window| reached(window).contains(it));
        unreached.extend((0..count).filter(|it| !is_reached(it)).map(|it| format!("{topic}-{it}")));
    }
    (size, unreached)
}

/// Returns the plan that the trials of a check start from, without any expectation.
pub fn unclaimed_plan(plan: &Plan) -> Plan {
    base_plan(plan, &[])
}

/// Returns the plan without its faults, with a supervisor for each program, and with the claims as its expectations.
pub(crate) fn base_plan(plan: &Plan, claims: &[Claim]) -> Plan {
    let mut base = without_faults(plan);
    // The file may be a finding, whose rounds are replaced.
    if plan.milestones() > 0 {
        base.steps.clear();
        base.groups.values_mut().for_each(|group| group.spare_members = 0);
    }
    base.steps.iter_mut().for_each(|step| step.say = None);
    // A former fault stays as a note only if another step waits for it.
    while let Some(unused) = base.steps.iter().position(|step| {
        let is_awaited = |id| base.steps.iter().any(|it| it.trigger.after() == Some(id));
        step.is_narration() && !step.id.as_deref().is_some_and(is_awaited)
    }) {
        base.steps.remove(unused);
    }
    // A stall is declared only after the longest timeouts of Kafka's clients.
    let own = base.run.idle_timeout.take();
    base.run.idle_timeout = own.filter(|it| it.0 > base.idle_timeout());
    (base.run.heal, base.run.trials) = (true, None);
    let groups = base.groups.iter_mut().map(|(name, it)| (name, &mut it.app.restart_after));
    let producers = base.producers.iter_mut().map(|(name, it)| (name, &mut it.app.restart_after));
    for (_, restart) in groups.chain(producers).filter(|(name, _)| is_under_test(plan, name)) {
        restart.get_or_insert(BACKOFF);
    }
    economise(&mut base);
    // These only show where to aim a crash.
    let groups = claims.iter().filter(|claim| claim.symptom == Symptom::Stall);
    let aims = groups.map(|it| Expectation::holds(Guarantee::NoCommitPassesUnprocessed, &it.of));
    base.expectations = claims.iter().map(|it| it.expectation.clone()).chain(aims).collect();
    base
}

/// Adds the settings that make trials cheaper, unless the plan has its own.
pub fn economise(plan: &mut Plan) {
    if plan.has_programs() {
        plan.run.timer_slack.get_or_insert(Span::from_millis(100));
        // No client can see the controller's no-op records.
        plan.cluster
            .config
            .entry("metadata.max.idle.interval.ms".into())
            .or_insert_with(|| "0".into());
        plan.run.tune_runtimes.get_or_insert(true);
    }
}
