//! Runs the serial trials that the contracts of a plan need, once for all its seeds and faults: one for a saved contract, and
//! two for a proposal.

use std::{
    cell::LazyCell,
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, LazyLock},
    time::Duration,
};

use retrial_attribution::{SerialRun, Spec};
use retrial_env::WallTime;
use retrial_history::{Breach, ClientEvent, PROGRAM_FAILED};
use retrial_model::Model;
use retrial_plan::payloads::Generator;
use retrial_plan::{
    Action, ConfigMap, ContractPlan, Plan, ProducerPlan, RunPlan, ServicePlan, Span, SpanRange,
    Start, Trigger,
};
use retrial_processes::StartCaches;
use retrial_propose::{Inconclusive, propose};
use retrial_schemas::Schemas;
use retrial_verdicts::{Trial, TrialEnd};

use super::{
    corpus::{self, recording},
    memo::Memo,
    planted::planted_ids,
};
use retrial_trial::plugin::Schedule;

/// By group or caller.
pub(super) type Specs = BTreeMap<String, Arc<Spec>>;

/// What all trials of a plan take from its serial runs.
#[derive(Clone, Default)]
pub(super) struct Learnt {
    pub specs: Specs,
    pub caches: StartCaches,
    /// What remains inconclusive at either pace.
    pub irregular: Vec<(String, Inconclusive)>,
    /// The file in which the runs are saved for the corpus.
    pub file: Option<String>,
}

/// Runs a plan with a seed, a schedule and the wall time of its start.
pub(super) type Runner = fn(&Arc<Plan>, u64, Schedule, Option<WallTime>, StartCaches) -> Trial;

/// The silence between two records and the time after the last. The second pace is for programs that work or flush too slowly
/// for the first.
const PACES: [(Duration, Duration); 2] =
    [(Duration::from_secs(1), TAIL), (Duration::from_secs(12), Duration::from_secs(200))];
/// How long a serial run usually waits for outputs after its last record.
pub(super) const TAIL: Duration = ContractPlan::TAIL;
const LATER: WallTime = SerialRun::SECOND_START;
/// A serial run takes at least a virtual second for each record.
const MAX_RECORDS: u64 = 2_000;
/// Plans whose idle timeouts are at most this share their serial runs, which have the default.
const SHARED_IDLE_TIMEOUT: Duration = Duration::from_secs(720);

/// The most records of each source in the run from which the start caches are made. A plan with as many needs no further run,
/// and shares its class archive with those that have more.
pub const TRAINING_RECORDS: u64 = 40;

/// A first serial run, and the start caches that are made from it.
type Training = Result<(Arc<Trial>, StartCaches), String>;

static LEARNT: LazyLock<Memo<(Plan, Vec<String>), Learnt>> = LazyLock::new(Memo::new);
/// By the plan of the run, and whether it is slow.
static TRAININGS: LazyLock<Memo<(Plan, bool), Training>> = LazyLock::new(Memo::new);

/// Returns what a plan needs of serial runs. That depends on neither its seed nor its faults.
pub(super) fn learnt(plan: &Plan, run: Runner) -> Learnt {
    // Rounds wait for the work of every group, whatever is expected of it.
    let in_rounds =
        (plan.milestones() > 0).then(|| Plan { expectations: Vec::new(), ..plan.clone() });
    let plan = in_rounds.as_ref().unwrap_or(plan);
    let names = plan.groups.keys().chain(plan.callers.keys());
    let groups: Vec<String> = names.filter(|name| plan.needs_serial_runs(name)).cloned().collect();
    if groups.is_empty() {
        return Learnt::default();
    }
    let key = (serial_plan(plan), groups);
    LEARNT.get(&key, || learn(&key.0, &key.1, run))
}

/// Returns the plan without all that a serial run does not depend on.
fn serial_plan(plan: &Plan) -> Plan {
    let mut plan = Plan {
        name: "serial run".into(),
        title: String::new(),
        run: RunPlan {
            idle_timeout: plan.run.idle_timeout.filter(|it| it.0 > SHARED_IDLE_TIMEOUT),
            timer_slack: plan.run.timer_slack,
            tune_runtimes: plan.run.tune_runtimes,
            ..RunPlan::default()
        },
        historical_bugs: Default::default(),
        chaos: None,
        expectations: Vec::new(),
        ..plan.clone()
    };
    plan.network.loss = 0.0;
    plan.services.values_mut().for_each(ServicePlan::remove_faults);
    plan.steps.retain(|step| matches!(step.action, Action::CreateTopic { .. }));
    plan.steps.iter_mut().for_each(|step| step.trigger = Trigger::At(Span::default()));
    plan.producers.retain(|_, it| !it.is_unacknowledged());
    for producer in plan.producers.values_mut().filter(|it| !it.is_program()) {
        (producer.config, producer.app) = (ConfigMap::default(), Default::default());
    }
    for group in plan.groups.values_mut() {
        group.spare_members = 0;
        (group.start, group.app.restart_after) = (Start::default(), Some(Span::from_millis(1_000)));
    }
    plan
}

/// Returns the plan of the run from which the start caches of a serial plan are made.
fn training_plan(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    if plan.run.tune_runtimes == Some(true) {
        let producers = plan.producers.values_mut().filter(|producer| !producer.is_program());
        let requests = plan.callers.values_mut().map(|caller| &mut caller.requests);
        for count in producers.map(|producer| &mut producer.records).chain(requests) {
            *count = TRAINING_RECORDS.min(*count);
        }
    }
    plan
}

/// Returns the number of records and requests in the serial runs of these groups and callers.
fn input_count(plan: &Plan, names: &[String]) -> u64 {
    let simulated = plan.producers.values().filter(|producer| !producer.is_program());
    let callers = names.iter().filter_map(|name| plan.callers.get(name));
    simulated.map(|producer| producer.records).chain(callers.map(|caller| caller.requests)).sum()
}

fn learn(plan: &Plan, names: &[String], run: Runner) -> Learnt {
    let failed = |why: String| {
        let specs = names.iter().map(|name| (name.clone(), Arc::new(Spec::failed(why.clone()))));
        Learnt { specs: specs.collect(), ..Learnt::default() }
    };
    let inputs = input_count(plan, names);
    if inputs > MAX_RECORDS {
        return failed(format!(
            "a serial run has at most {MAX_RECORDS} records, not {inputs}. Send fewer, or declare an `effect`"
        ));
    }
    let saved = |name| plan.contract.get(name).filter(|contract| contract.is_saved());
    let is_slow = names.iter().filter_map(saved).any(|contract| contract.slow);
    let trial = |plan: &Plan, is_second: bool, pace: (Duration, Duration), caches: &StartCaches| {
        let (schedule, silence) = (schedule(plan, is_second, pace), pace.0);
        tracing::debug!(records = schedule.order.len(), ?silence, "serial run");
        let plan = Arc::new(with_one_member(plan, is_second, &schedule));
        let start = is_second.then_some(LATER);
        Arc::new(run(&plan, 1 + u64::from(is_second), schedule, start, caches.clone()))
    };
    let key = (training_plan(plan), is_slow);
    let training = TRAININGS.get(&key, || {
        let caches = StartCaches::wanted();
        let first = trial(&key.0, false, PACES[usize::from(is_slow)], &caches);
        Ok((first, caches.finish().map_err(|error| error.to_string())?))
    });
    let (training, caches) = match training {
        Ok(training) => training,
        Err(why) => return failed(why),
    };
    let planted = LazyCell::new(|| planted_ids(plan));
    let at_pace = |slow: bool| {
        let (silence, tail) = PACES[usize::from(slow)];
        let first = match (&key.0, slow) == (plan, is_slow) {
            true => Arc::clone(&training),
            false => trial(plan, false, (silence, tail), &caches),
        };
        let second = LazyCell::new(|| trial(plan, true, (silence.mul_f64(1.3), tail), &caches));
        let backlog = LazyCell::new(|| trial(plan, false, (Duration::ZERO, tail), &caches));
        let (mut all, mut inconclusive) = (Specs::new(), Vec::new());
        for name in names {
            let read = |trial: &Trial| SerialRun::of(&recording(&trial.history, plan), plan, name);
            let of_second = || saved(name).is_none().then(|| failure(&second, name)).flatten();
            let spec = match (failure(&first, name).or_else(of_second), saved(name)) {
                (Some(spec), _) => spec,
                (None, Some(contract)) => {
                    Spec::new(plan, name, contract.clone(), &mut read(&first))
                }
                (None, None) => {
                    let mut runs = [read(&first), read(&second)];
                    let mut proposal = propose(plan, name, &planted, &mut runs, &|| read(&backlog));
                    inconclusive
                        .extend(proposal.inconclusive.iter().map(|it| (name.clone(), it.clone())));
                    proposal.contract.slow = slow;
                    proposal.into_spec(plan, name, &mut runs[0])
                }
            };
            all.insert(name.clone(), Arc::new(spec));
        }
        let file = corpus::save_serial(plan, names, || [&first, &second, &backlog]);
        Learnt { specs: all, caches: caches.clone(), irregular: inconclusive, file }
    };
    let usual = at_pace(is_slow);
    let irregular = &usual.irregular;
    // Slow runs of many records take long, so they are made only if the pace matters for a few.
    let of_few = || {
        let key = (key.0.clone(), names.to_vec());
        LEARNT.get(&key, || learn(&key.0, &key.1, run)).irregular
    };
    if is_slow || inputs == 0 || irregular.is_empty() || (key.0 != *plan && of_few() == *irregular)
    {
        return usual;
    }
    match at_pace(true) {
        slow if slow.irregular == *irregular => usual,
        slow => Learnt { irregular: Vec::new(), ..slow },
    }
}

/// Returns the schedule of one run at one of the [`PACES`]. Without silence, it has a backlog.
fn schedule(plan: &Plan, is_second: bool, (silence, tail): (Duration, Duration)) -> Schedule {
    // A backlog follows a time without input, which shows what timers write by themselves.
    let delay = if silence == Duration::ZERO { TAIL } else { Duration::ZERO };
    let mut order = order(plan, is_second && !plan.has_event_time());
    if silence.is_zero() {
        // Each part of the stories is a backlog of its own.
        order.sort_by_cached_key(|(producer, _)| plan.predecessors(producer).count());
    }
    Schedule { order, delay, silence, tail: tail + plan.output_delay() }
}

/// Returns the plan of one run. The second has each group's last member, so that a field with its name is masked.
fn with_one_member(plan: &Plan, is_second: bool, schedule: &Schedule) -> Plan {
    let (original, mut plan) = (plan, plan.clone());
    for (_, caller) in plan.callers.iter_mut().filter(|(name, _)| original.has_contract(name)) {
        let interval = Span(schedule.silence);
        caller.every = SpanRange { min: interval, max: interval, ..SpanRange::default() };
        caller.is_reversed = is_second;
        let start = if let Start::At(start) = caller.start { start.0 } else { Duration::ZERO };
        caller.start = Start::At(Span(start + schedule.delay));
    }
    plan.run.idle_timeout = Some(Span(plan.idle_timeout().max(2 * schedule.tail)));
    plan.run.limit = Some(Span(plan.limit().0 + schedule.longest()));
    for group in plan.groups.values_mut().filter(|it| it.is_program()) {
        let index = if is_second { group.members.len() - 1 } else { 0 };
        group.members = vec![group.members.remove(index)];
        group.env.values_mut().for_each(|it| *it = it.replace("{i}", &(index + 1).to_string()));
    }
    for producer in
        plan.producers.values_mut().filter(|it| !it.is_program() || it.start == Start::ByStep)
    {
        producer.start = Start::default();
    }
    plan
}

/// Returns the records in the order of their planned times. With `is_shuffled`, those of each producer keep only the order
/// that Kafka promises, and the key that came last comes first.
fn order(plan: &Plan, is_shuffled: bool) -> Vec<(String, u64)> {
    let mut schemas = Schemas::new(plan).expect("the plan's schemas are checked");
    let mut timed = Vec::new();
    for (index, (name, producer)) in
        plan.producers.iter().filter(|(_, it)| !it.is_program()).enumerate()
    {
        let ProducerPlan { records, start, topic, .. } = producer;
        let every = producer.interval();
        let mut numbers: Vec<u64> = (0..*records).collect();
        if is_shuffled {
            let generator = Generator::new(name, producer, &mut schemas)
                .expect("the plan's producers are checked");
            let is_spread = plan.topics.get(topic).is_some_and(|it| it.partitions > 1);
            let stream = |number: u64| {
                let key = generator.generate(number, LATER.0).ok().and_then(|it| it.key);
                key.ok_or(is_spread.then_some(number))
            };
            let last: BTreeMap<_, _> = numbers.iter().map(|it| (stream(*it), *it)).collect();
            numbers.sort_by_cached_key(|it| Reverse(last[&stream(*it)]));
        }
        for (slot, number) in (0..).zip(numbers) {
            // A producer that waits for an event or a step comes after the others.
            let time = match start {
                Start::At(at) => Ok(at.0 + (every.min.0 + every.max.0) / 2 * slot),
                _ => Err(index),
            };
            timed.push((time, (name.clone(), number)));
        }
    }
    timed.sort_by_key(|it| it.0);
    let mut earlier = BTreeSet::new();
    let keeps_stories = timed.iter().all(|(_, (name, number))| {
        earlier.insert((name, number));
        plan.predecessors(name).all(|first| earlier.contains(&(first, number)))
    });
    // The parts of a story are shuffled alike only if their keys recur alike.
    if is_shuffled && !keeps_stories {
        return order(plan, false);
    }
    timed.into_iter().map(|it| it.1).collect()
}

/// Returns the spec of a run that does not show what each input causes: it did not finish, or the program failed or missed
/// an input.
fn failure(trial: &Trial, group: &str) -> Option<Spec> {
    let failed = |why: String| Spec::failed(format!("its serial run without faults failed: {why}"));
    match &trial.end {
        TrialEnd::Finished | TrialEnd::Broken(_) => {}
        TrialEnd::NoProgress { what } => return Some(failed(what.clone())),
        TrialEnd::Crashed { node: client, message: what }
        | TrialEnd::SetupFailed { client, what, .. } => {
            return Some(failed(format!("{client}: {what}")));
        }
    }
    let model = Model::of(&trial.history);
    if let Some(caller) = trial.plan.callers.get(group) {
        let accepted = model.requests.of(group).filter(|it| it.accepted.is_some()).count() as u64;
        return (accepted < caller.requests).then(|| {
            failed(format!(
                "only {accepted} of {} requests were accepted. See why with `retrial run --logs`",
                caller.requests
            ))
        });
    }
    let groups = trial.history.setup.with_additional(group);
    let received = || groups.clone().flat_map(|group| model.consumption.seen_by(group));
    let seen: BTreeSet<_> = received()
        .filter_map(|it| it.entry.record.as_ref())
        .map(|it| (&*it.producer, it.number))
        .collect();
    let first = received().filter_map(|it| it.entry.delivered.first()).min();
    let mut events = first.into_iter().flat_map(|first| model.events_of_members(group, *first..));
    let error = events.find_map(|it| match it.kind.client()? {
        ClientEvent::Error { name, message } if **name == *PROGRAM_FAILED => Some(failed(format!(
            "{message}. Give it records that it accepts, or declare its `effect`"
        ))),
        _ => None,
    });
    let topics = trial.plan.inputs_of(&trial.plan.groups[group]);
    let mut producers = trial
        .plan
        .producers
        .iter()
        .filter(|(_, it)| !it.is_program() && topics.contains(&it.topic));
    error.or_else(|| {
        producers.find_map(|(name, ProducerPlan { records, .. })| {
            let received = seen.iter().filter(|it| it.0 == name).count() as u64;
            let what = format!("it received only {received} of the {records} records of {name}");
            match received {
                // The scenario may be wrong, rather than the program.
                0 if *records > 0 => {
                    Some(failed(format!("{what}. See its output with `retrial run --logs`")))
                }
                _ if received < *records => Some(Spec::breached(Breach::Misses(vec![what]))),
                _ => None,
            }
        })
    })
}
