//! Runs a trial in a new simulation on a new thread, and checks its history.

use std::{
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};

use retrial_checker::{BrokenInvariant, CheckResults, Trial, TrialEnd, check_trial};
use retrial_env::WallTime;
use retrial_history::{FinalEvent, MachineEvent, Message, NodeName, Recorder, Setup, TrialEvent};
use retrial_kernel::Repeatability;
use retrial_machines::{StartCaches, Tuning};
use retrial_model::{Model, Timelines};
use retrial_plan::{Action, Expectation, Plan, ServicePlan};
use retrial_programs::{Inspected, Inspection, Inspector, Observations};
use retrial_sim::{Crash, World, WorldOptions};
use retrial_sinks::{Prepared, SetupError};
use retrial_types::CoveragePoints;

use super::drive::{Driven, LateServers, Stage, Surroundings, drive};
use super::{
    attribute::Attributor,
    chaos::expand,
    links::link_options,
    messages::named,
    serial::{AllTerms, Learnt, learnt},
    setup::setup,
    snapshot::{Snapshot, snapshot},
};
use crate::workload::{Schedule, is_harmless};

/// Enough stack for deeply nested futures, and for histories in a debug build.
const STACK_BYTES: usize = 16 << 20;

/// Runs one trial on a new thread and checks it. The same plan and seed give the same trial, whatever else is running.
/// The thread must be new, because the iteration order of hash maps depends on thread-local state.
pub fn run_trial(plan: &Arc<Plan>, variant: Option<&str>, seed: u64) -> Trial {
    run_on_new_thread(plan, variant, seed, WorldOptions::default(), Mode::default()).0
}

/// Like [`run_trial`], and also returns the network messages in the order in which they were sent.
pub fn run_trial_with_messages(
    plan: &Arc<Plan>,
    variant: Option<&str>,
    seed: u64,
) -> (Trial, Vec<Message>) {
    let options = WorldOptions { keeps_messages: true, ..WorldOptions::default() };
    let (trial, messages, _) = run_on_new_thread(plan, variant, seed, options, Mode::default());
    (trial, messages)
}

/// Like [`run_trial`], and also returns what the real programs asked of their environment.
pub fn run_observed(plan: &Arc<Plan>, seed: u64) -> (Trial, Observations) {
    let (trial, _, observations) =
        run_on_new_thread(plan, None, seed, WorldOptions::default(), Mode::default());
    (trial, observations)
}

/// Like [`run_observed`], for a plan with `run.discovery`. If a program connects to a server that the plan lacks, `supply` may
/// return the plan with that server, which then starts.
pub fn run_discovery(
    plan: &Arc<Plan>,
    seed: u64,
    supply: &mut dyn FnMut(&Observations) -> Option<Plan>,
) -> (Trial, Observations) {
    let (sender, requests) = mpsc::channel();
    let run = move || {
        let mode = Mode { late: Some(LateServers::new(sender.clone())), ..Mode::default() };
        let run = || run_on_new_thread(plan, None, seed, WorldOptions::default(), mode);
        let result = catch_unwind(AssertUnwindSafe(run));
        // A simulation that has crashed may never drop its sender.
        let _ = sender.send(None);
        result
    };
    thread::scope(|scope| {
        let trial = scope.spawn(run);
        requests
            .into_iter()
            .map_while(|request| request)
            .for_each(|request| request.respond(supply));
        let result = trial.join().and_then(|result| result);
        let (trial, _, observations) = result.unwrap_or_else(|panic| resume_unwind(panic));
        (trial, observations)
    })
}

/// Like [`run_trial_with_messages`], and also keeps the system calls and libraries of real programs in the history.
pub fn run_traced(plan: &Arc<Plan>, variant: Option<&str>, seed: u64) -> (Trial, Vec<Message>) {
    let options = WorldOptions { keeps_messages: true, ..WorldOptions::default() };
    let (trial, messages, _) = run_on_new_thread(
        plan,
        variant,
        seed,
        options,
        Mode { is_traced: true, ..Mode::default() },
    );
    (trial, messages)
}

/// Runs a trial again, to look into its real programs. If the inspection ends it early, its verdicts mean nothing.
pub fn run_inspected(plan: &Arc<Plan>, seed: u64, inspection: Inspection) -> (Trial, Inspected) {
    let inspector = Inspector::new(inspection);
    let mode = Mode { inspector: Some(Arc::clone(&inspector)), ..Mode::default() };
    let (trial, ..) = run_on_new_thread(plan, None, seed, WorldOptions::default(), mode);
    (trial, std::mem::take(&mut *inspector.inspected.lock()))
}

fn run_on_new_thread(
    plan: &Arc<Plan>,
    variant: Option<&str>,
    seed: u64,
    options: WorldOptions,
    mode: Mode,
) -> (Trial, Vec<Message>, Observations) {
    // They are found on this thread, so that the trial's thread is the same whether or not they are cached.
    let Learnt { terms, caches, .. } = learnt(plan, run_serially);
    let mode = Mode { terms, caches, snapshot: snapshot(plan, run_commands), ..mode };
    let plan = expand(plan, seed, |calm| run_trial(calm, None, seed).history);
    spawn(&plan, variant, seed, options, mode)
}

fn run_serially(
    plan: &Arc<Plan>,
    seed: u64,
    schedule: Schedule,
    start_time: Option<WallTime>,
    caches: StartCaches,
) -> Trial {
    let mode = Mode {
        caches,
        schedule: Some(schedule),
        snapshot: snapshot(plan, run_commands),
        ..Mode::default()
    };
    spawn(plan, None, seed, WorldOptions { start_time, ..WorldOptions::default() }, mode).0
}

fn run_commands(plan: &Arc<Plan>, seed: u64, stage: Stage) -> (Trial, Observations) {
    let mode = Mode { stage, ..Mode::default() };
    let (trial, _, observations) = spawn(plan, None, seed, WorldOptions::default(), mode);
    (trial, observations)
}

/// Describes a plan as the histories of its trials do. It makes the serial runs that the plan needs, unless they are cached.
pub fn setup_of(plan: &Plan) -> Setup {
    setup_with(plan, &learnt(plan, run_serially).terms)
}

fn setup_with(plan: &Plan, terms: &AllTerms) -> Setup {
    let mut setup = setup(plan);
    terms.iter().for_each(|(name, it)| it.describe(name, &mut setup));
    setup
}

/// What a trial needs besides its plan and its world.
#[derive(Default)]
struct Mode {
    terms: AllTerms,
    caches: StartCaches,
    /// Set if the trial is itself a serial run.
    schedule: Option<Schedule>,
    is_traced: bool,
    /// The result of `[setup]`, which then decides the stage.
    snapshot: Option<Arc<Snapshot>>,
    stage: Stage,
    late: Option<LateServers>,
    inspector: Option<Arc<Inspector>>,
}

fn spawn(
    plan: &Arc<Plan>,
    variant: Option<&str>,
    seed: u64,
    options: WorldOptions,
    mode: Mode,
) -> (Trial, Vec<Message>, Observations) {
    let tuning =
        Tuning::new(plan, mode.caches.clone()).map_err(|error| ("trial".into(), error.to_string()));
    thread::scope(|scope| {
        let trial = thread::Builder::new()
            .name(format!("{} seed {seed}", plan.name))
            .stack_size(STACK_BYTES)
            .spawn_scoped(scope, || run_here(plan, variant, seed, options, mode, tuning))
            .expect("a thread can be spawned");
        // The simulator catches the panics of its machines; only the testbed itself can panic here.
        trial.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

fn run_here(
    plan: &Arc<Plan>,
    variant: Option<&str>,
    seed: u64,
    options: WorldOptions,
    Mode { terms, schedule, is_traced, snapshot, stage, late, inspector, .. }: Mode,
    tuning: Result<Tuning, SetupError>,
) -> (Trial, Vec<Message>, Observations) {
    let recorder = Recorder::new(setup_with(plan, &terms));
    let attributor = Attributor::watch(plan, &terms, &recorder);
    if is_traced {
        recorder.keep_system_log();
    }
    let after_setup = snapshot.as_ref().map(|it| it.start_time(options.start_time));
    let began = after_setup.or(options.start_time);
    let standstill_limit = Some(standstill_limit(plan));
    let options =
        WorldOptions { link: link_options(plan), start_time: began, standstill_limit, ..options };
    let stage = snapshot.as_ref().map_or(Ok(stage), |it| it.begin(&recorder));
    let sinks = stage.and_then(|stage| {
        Ok(Surroundings { sinks: Prepared::new(plan)?, stage, tuning: tuning?, late, inspector })
    });
    let (result, coverage) = CoveragePoints::during(|| {
        World::run(seed, options, |world| {
            drive(
                world,
                Arc::clone(plan),
                seed,
                sinks,
                recorder.clone(),
                schedule,
                attributor.clone(),
            )
        })
    });
    let (mut driven, crash) = match result {
        Ok(driven) => (driven, None),
        Err(crash) if crash.is_standstill => (stood_still(&crash, &recorder), None),
        Err(crash) => (Driven::default(), Some(crash)),
    };
    snapshot.inspect(|it| it.explain(&mut driven));
    if let Some(crash) = &crash {
        let node: NodeName = crash.machine.as_deref().unwrap_or("trial").into();
        let at = recorder.with(|history| history.events.last().map_or(0, |event| event.at));
        let message = crash.to_string().into();
        recorder.record(at, &node, None, MachineEvent::Crashed { message });
    }
    if crash.is_none() && driven.aborted.is_none() {
        record_references(plan, seed, &recorder);
    }
    let mut history = recorder.finish();
    driven.written.describe(&mut history.setup);
    attributor.inspect(|it| it.finish(&mut history));
    let timelines = driven.timelines.unwrap_or_else(|| Timelines::new(&history.setup));
    let model = Model::with(&history, timelines);
    let CheckResults { expectation_results: judgements, broken, hangs, reached } =
        check_trial(plan, model);
    let trial = Trial {
        plan: Arc::clone(plan),
        variant: variant.map(str::to_owned),
        seed,
        expectation_results: judgements,
        unfired: driven.unfired,
        world: driven.digest.map_or(0, |digest| digest.0),
        messages: driven.messages,
        virtual_time: Duration::from_nanos(history.events.last().map_or(0, |event| event.at)),
        end: end(driven.aborted.or(hangs.map(|what| TrialEnd::NoProgress { what })), crash, broken),
        history,
        coverage_points: coverage,
        reached,
        has_random_addresses: has_random_addresses(plan),
    };
    (trial, named(&driven.kept), driven.observations)
}

/// Returns how often tasks may be polled while time stands still. Without latency, a plan's whole work may take no time.
fn standstill_limit(plan: &Plan) -> u64 {
    const PER_RECORD_AND_NODE: u64 = 50;
    let ordered = plan.steps.iter().map(|step| match step.action {
        Action::Send { records, .. } => records,
        _ => 0,
    });
    let records: u64 =
        plan.producers.values().map(|producer| producer.records).chain(ordered).sum();
    let nodes = u64::from(plan.cluster.brokers) + (plan.groups.len() + plan.readers.len()) as u64;
    // Real programs run in parallel, so their system calls can be dense in virtual time.
    let is_real = plan.has_programs() || plan.run.apache_kafka.is_some();
    let base = if is_real { 1_000_000 } else { 100_000 };
    base + PER_RECORD_AND_NODE * records * nodes
}

/// Ends a trial in which virtual time stood still.
fn stood_still(crash: &Crash, recorder: &Recorder) -> Driven {
    let what = format!(
        "{crash}. Something repeats without waiting: raise `network.latency`, \
         or the wait, backoff or interval that is zero"
    );
    let at = recorder.with(|history| history.events.last().map_or(0, |event| event.at));
    recorder.record(
        at,
        &"trial".into(),
        None,
        TrialEvent::NoProgress { what: what.as_str().into() },
    );
    Driven { aborted: Some(TrialEnd::NoProgress { what }), ..Driven::default() }
}

fn has_random_addresses(plan: &Plan) -> bool {
    (plan.has_programs() || plan.run.apache_kafka.is_some())
        && matches!(retrial_kernel::check_host(), Ok(Repeatability::RandomAddresses))
}

/// Runs the trial without its faults if an expectation refers to that, and records its final states.
fn record_references(plan: &Plan, seed: u64, recorder: &Recorder) {
    let states = || plan.final_states().filter(|(_, state)| state.same_as_without_faults);
    if states().next().is_none() {
        return;
    }
    let reference = run_trial(&Arc::new(without_faults(plan)), None, seed);
    let model = Model::of(&reference.history);
    let at = recorder.with(|history| history.events.last().map_or(0, |event| event.at));
    for (expectation, _) in states() {
        let result = model.inspected(expectation, false);
        let result = result.map(Into::into).map_err(|why| why.to_string().into());
        let state = FinalEvent::State { expectation, is_reference: true, result };
        recorder.record(at, &"trial".into(), None, state);
    }
}

/// Returns the plan with a perfect network and perfect services. Steps that disturb something still fire, since others
/// may wait for them, but do nothing.
pub fn without_faults(plan: &Plan) -> Plan {
    let mut calm = plan.clone();
    calm.chaos = None;
    calm.network.loss = 0.0;
    calm.services.values_mut().for_each(ServicePlan::remove_faults);
    for step in calm.steps.iter_mut().filter(|step| !is_harmless(&step.action)) {
        step.action = Action::Note;
    }
    for expectation in &mut calm.expectations {
        if let Expectation::State(state) = expectation {
            state.same_as_without_faults = false;
        }
    }
    calm
}

fn end(
    aborted: Option<TrialEnd>,
    crash: Option<Crash>,
    broken: Option<BrokenInvariant>,
) -> TrialEnd {
    match (crash, broken, aborted) {
        (Some(crash), ..) => {
            let message = crash.to_string();
            let node = crash.machine.unwrap_or_else(|| "trial".into());
            TrialEnd::Crashed { node, message }
        }
        (None, Some(broken), _) => TrialEnd::Broken(broken),
        (None, None, aborted) => aborted.unwrap_or(TrialEnd::Finished),
    }
}
