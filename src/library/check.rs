//! Runs many seeds, and shrinks and reports the first that fails.

use std::ops::{ControlFlow, RangeBounds, RangeInclusive};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::{borrow::Cow, io::Write as _, sync::Arc};

use proptest::strategy::Strategy;
use retrial_env::Lock;
use retrial_history::{Event, Loss, MachineEvent};
use retrial_plan::shortened;
use retrial_report::difference;
use retrial_scenario::{Scenario, to_toml};
use retrial_search::{Anomaly, Find, Hunt, SearchSpace, Shard, Shrunk, Summary, campaign};
use retrial_search::{shrink, shrink_steps, unexpected};
use retrial_trial::{Job, sweep};
use retrial_verdicts::Trial;

use super::environment::{self, Test, threads};
use super::{run::Run, sim::Sim, tallies::Tallies};

/// The number of seeds whose plans are in memory at once.
const BATCH: usize = 512;

const NOT_DETERMINISTIC: &str = "\
help: code in a trial must not depend on anything outside of it. Use
    node.get(key) and node.put(key, value)   instead of a static, a captured Mutex or a file
    node.sleep(duration).await               instead of tokio::time or std::thread::sleep
    node.spawn(future)                       instead of tokio::spawn or std::thread::spawn
    node.rng()                               instead of another source of random numbers
    tokio::select! { biased; .. }            instead of a random choice of branch
where `node` is your Member or Producer.";

/// What a check that passed has run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Stats {
    /// The number of trials: one for each seed and variant.
    pub trials: u64,
    /// Those with a crash, a power loss, a pause, or a fault of a link, a disk or a clock.
    pub with_faults: u64,
}

impl Sim {
    /// Runs these seeds on all cores, after those that have failed before. A file's variants run too.
    ///
    /// # Panics
    /// If an expectation is not met, if there is none, if code in a trial panics, if a client crashes without end or never
    /// commits, if no fault meets any work on any of several seeds, or if a repeated trial differs.
    #[track_caller]
    pub fn check(&self, seeds: impl RangeBounds<u64>) -> Stats {
        check(environment::seeds(seeds), &|_| Cow::Borrowed(self), Some(&self.scenario()))
    }

    fn failure(&self, trial: &Trial) -> Option<Find> {
        if trial.passed() {
            return self.false_predicates(trial).next();
        }
        let violation =
            || unexpected(trial).into_iter().find(|_| !trial.plan.expectations.is_empty());
        violation().or_else(|| Find::of_end(trial)).or_else(|| Find::of_unmet(trial))
    }

    fn false_predicates(&self, trial: &Trial) -> impl Iterator<Item = Find> {
        // A panic has printed its message, and makes the predicate false.
        let false_ones = self.predicates.iter().filter(|(_, predicate)| {
            !catch_unwind(AssertUnwindSafe(|| predicate(&Run(trial.clone())))).unwrap_or(false)
        });
        false_ones.map(|(claim, _)| Find::new(trial, Anomaly::Unmet, claim, &[]))
    }

    fn explain(&self, job: &Job, trial: Trial, find: Find) -> String {
        let has_code = !job.plan.code.is_empty();
        let how = match find.anomaly {
            Anomaly::NotDeterministic => Some(find.what.clone()),
            Anomaly::Crash(_) if uses_runtime(&find.what) => Some(find.what.clone()),
            _ => has_code.then(|| difference(&trial, &job.run())).flatten(),
        };
        if let Some(how) = how {
            return format!(
                "not deterministic: {how}\n\n{}",
                if has_code { NOT_DETERMINISTIC } else { "" }
            );
        }
        if !trial.passed() {
            return explain(trial, find);
        }
        let is_same = |other: &Find| other.what == find.what;
        let finds = |other: &Trial| self.false_predicates(other).filter(is_same).collect();
        let store = describe_store(&trial);
        let rest = match environment::is_single_seed() {
            true => Run(trial).report(),
            false => describe(shrink_steps(trial, find.clone(), threads(), &finds)),
        };
        format!("{find}\n\n{store}{rest}")
    }
}

/// True for the panics of tokio without its runtime, and of madsim when a thread is spawned.
fn uses_runtime(panic: &str) -> bool {
    ["Tokio 1.x runtime", "failed to spawn thread"].iter().any(|message| panic.contains(message))
}

/// Like [`Sim::check`], with a plan that each seed draws from a proptest strategy.
///
/// ```
/// # use retrial::{Fault, Guarantee, Sim};
/// # use std::time::Duration;
/// use proptest::strategy::Strategy;
///
/// let plans = (1..=3_u32, 500..2000_u64).prop_map(|(partitions, at)| {
///     Sim::new(3)
///         .topic("orders", partitions)
///         .producer("shop", "orders", 20)
///         .inject(Duration::from_millis(at), Fault::Crash, "b1", Duration::from_secs(1))
///         .expect(Guarantee::AckedRecordsSurvive, "orders")
/// });
/// retrial::check_strategy(plans, 0..5);
/// ```
#[track_caller]
pub fn check_strategy(plans: impl Strategy<Value = Sim>, seeds: impl RangeBounds<u64>) -> Stats {
    check(environment::seeds(seeds), &|seed| Cow::Owned(campaign::draw(&plans, seed)), None)
}

fn jobs(scenario: &Scenario, seed: u64) -> impl Iterator<Item = Job> {
    let variants =
        scenario.variants.iter().map(|variant| (Some(variant.id.clone()), &variant.plan));
    let all = [(None, &scenario.plan)].into_iter().chain(variants);
    all.map(move |(variant, plan)| Job { plan: Arc::clone(plan), variant, seed })
}

/// `common` is the scenario of all seeds, if they have one.
#[track_caller]
fn check<'a>(
    seeds: RangeInclusive<u64>,
    sim_of: &dyn Fn(u64) -> Cow<'a, Sim>,
    common: Option<&Scenario>,
) -> Stats {
    let test = Test::current();
    let (regressions, first_seed) = (test.regressions(), *seeds.start());
    let others = seeds.filter(|seed| !regressions.contains(seed));
    let mut seeds = regressions.iter().copied().chain(others).peekable();
    let stats = Lock::new(Stats::default());
    let tallies = Lock::new(Tallies::default());
    while seeds.peek().is_some() {
        let sims: Vec<_> = seeds.by_ref().take(BATCH).map(|seed| (seed, sim_of(seed))).collect();
        let mut cases = Vec::new();
        for (seed, sim) in &sims {
            let scenario = common.map_or_else(|| Cow::Owned(sim.scenario()), Cow::Borrowed);
            for job in jobs(&scenario, *seed) {
                let can_fail = !(job.plan.expectations.is_empty() && sim.predicates.is_empty());
                assert!(can_fail, "{} expects nothing: call `expect` or `expect_that`", sim.name());
                cases.push((cases.len(), sim, job));
            }
        }
        // Only cases after a failure are skipped, so the first failure does not depend on the threads.
        let first: Lock<Option<(usize, Trial, Find)>> = Lock::default();
        let run = |(index, sim, job): &(usize, &Cow<'a, Sim>, Job)| {
            if first.lock().as_ref().is_some_and(|(failed, ..)| failed < index) {
                return;
            }
            let trial = job.run();
            tallies.lock().add(job, &trial);
            stats.lock().trials += 1;
            stats.lock().with_faults += u64::from(trial.history.events.iter().any(is_fault));
            if let Some(find) = sim.failure(&trial).or_else(|| repeat(job, &trial, first_seed)) {
                let mut first = first.lock();
                first.take_if(|(failed, ..)| *failed > *index);
                first.get_or_insert((*index, trial, find));
            }
        };
        sweep(&cases, threads(), run, |_, ()| {});
        if let Some((index, trial, find)) = first.into_inner() {
            let (_, sim, job) = &cases[index];
            let variant =
                job.variant.as_ref().map(|id| format!(", variant {id}")).unwrap_or_default();
            test.fail(
                job.seed,
                &format!("{}{variant}: {}", sim.name(), sim.explain(job, trial, find)),
            );
        }
    }
    tallies.into_inner().conclude(&test);
    stats.into_inner()
}

/// Runs a few seeds again, and always the first if the plan has the user's code. Returns a find if the runs differ.
fn repeat(job: &Job, trial: &Trial, first_seed: u64) -> Option<Find> {
    if job.seed != first_seed || job.plan.code.is_empty() {
        return Find::of_repetition(trial, || job.run());
    }
    Some(Find::new(trial, Anomaly::NotDeterministic, &difference(trial, &job.run())?, &[]))
}

fn is_fault(event: &Event) -> bool {
    match event.kind.machine() {
        Some(MachineEvent::Fault { .. } | MachineEvent::Paused) => true,
        Some(MachineEvent::Stopped { loss }) => *loss != Loss::Nothing,
        _ => false,
    }
}

fn explain(trial: Trial, find: Find) -> String {
    if !find.anomaly.can_be_shrunk() {
        return format!("{find}\n\n{}", Run(trial).timeline());
    }
    // The run that found this seed has shown the shrunk trial.
    if environment::is_single_seed() {
        return format!("{find}\n\n{}", Run(trial).report());
    }
    // Shrinking may take minutes. Unlike `eprintln!`, this is not captured by the test harness.
    let _ = writeln!(std::io::stderr(), "seed {}: {}; shrinking", trial.seed, find.anomaly);
    format!("{find}\n\n{}", describe(shrink(trial, find.clone(), threads(), |_| {})))
}

/// Lists what the user's code has stored, which is what a predicate usually reads.
fn describe_store(trial: &Trial) -> String {
    const MAX_ENTRIES: usize = 50;
    if trial.store.is_empty() {
        return String::new();
    }
    let entries = trial.store.iter().take(MAX_ENTRIES);
    let lines = entries.map(|(key, value)| format!("    {key:?} = {:?}\n", shortened(value, 200)));
    let more = trial.store.len().saturating_sub(MAX_ENTRIES);
    let more = (more > 0).then(|| format!("    and {more} more\n"));
    format!("The store at the end:\n{}\n", String::from_iter(lines.chain(more)))
}

fn describe(Shrunk { trial, trials, .. }: Shrunk) -> String {
    let mut plan = retrial_plan::Plan::clone(&trial.plan);
    plan.run.seed = trial.seed;
    let notes = plan.code.keys().map(|name| format!("# Your code replaces the `app` of {name}.\n"));
    let (plan, report) = (notes.collect::<String>() + &to_toml(&plan), Run(trial).report());
    format!("Shrunk in {trials} trials to this plan:\n\n{plan}\n{report}")
}

/// Returns the names of Retrial's own campaigns, each of which generates a cluster, a workload and faults from a seed.
pub fn campaigns() -> Vec<&'static str> {
    campaign::campaigns().into_iter().map(|campaign| campaign.name).collect()
}

/// Like [`Sim::check`], for one of the [`campaigns`] or a historical bug, as `retrial hunt` runs it. Returns its coverage.
#[track_caller]
pub fn check_campaign(name: &str, seeds: impl RangeBounds<u64>) -> Summary {
    environment::prepare();
    let (test, mut summary) = (Test::current(), Summary::default());
    let regressions = test.regressions().into_iter().map(|seed| seed..=seed);
    for seeds in regressions.chain([environment::seeds(seeds)]) {
        let spaces = vec![SearchSpace::named(name, &[]).unwrap_or_else(|error| panic!("{error}"))];
        let hunt = Hunt { spaces, seeds, shard: Shard { index: 0, count: 1 }, variations: 1 };
        let ended = hunt.run(0, threads(), |of_seed| {
            summary.merge(of_seed);
            if summary.found.is_empty() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        });
        ended.unwrap_or_else(|error| panic!("{error}"));
        if let Some(found) = summary.found.first() {
            let report = hunt.repeat(found).map(|trial| explain(trial, found.find.clone()));
            test.fail(found.seeds[0], &report.unwrap_or_else(|| found.find.to_string()));
        }
    }
    summary
}
