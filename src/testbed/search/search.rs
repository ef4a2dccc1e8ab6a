//! Runs the seeds of a hunt on several threads, and reports their results in order.

use std::{
    collections::BTreeMap,
    fmt,
    ops::ControlFlow,
    ops::RangeInclusive,
    panic::{AssertUnwindSafe, catch_unwind},
    str::FromStr,
    sync::Arc,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;
use retrial_env::Lock;
use retrial_plan::{Expectation, Plan};
use retrial_report::Notices;
use retrial_trial::run_trial;
use retrial_verdicts::{Trial, Verdict};

use crate::anomaly::{unexpected, without_numbers};
use crate::rare::{CoverageCache, States, rarest, window_before};
use crate::search_space::HuntError;
use crate::{Find, FoundAnomaly, SearchSpace, Summary, onto_events::onto_event};

/// A variation with new coverage earns another one, up to this multiple of the requested number.
const MAX_VARIATION_FACTOR: u32 = 3;
/// A plan with rare coverage gets this multiple of the requested number as extra variations.
const RARE_PLAN_FACTOR: u32 = 8;

/// One machine's share of the seeds: those that equal `index` modulo `count`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Shard {
    pub index: u64,
    pub count: u64,
}

/// A text that is no [`Shard`].
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
#[error("expected K/N with K from 0 to N - 1, like 0/8")]
pub struct BadShard;

impl FromStr for Shard {
    type Err = BadShard;

    fn from_str(text: &str) -> Result<Shard, BadShard> {
        let shard = text.split_once('/').and_then(|(index, count)| {
            Some(Shard { index: index.parse().ok()?, count: count.parse().ok()? })
        });
        let shard = shard.filter(|shard| shard.index < shard.count);
        shard.ok_or(BadShard)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

/// The seeds and plans to search.
pub struct Hunt {
    /// The search spaces, of which there is at least one. Each seed runs on each of them.
    pub spaces: Vec<SearchSpace>,
    /// The seeds of all shards together.
    pub seeds: RangeInclusive<u64>,
    /// The shard that runs here.
    pub shard: Shard,
    /// How many times each generated plan is rerun with a fault moved onto an event.
    pub variations: u32,
}

/// A trial with its coverage and its unexpected anomalies.
struct Examined {
    trial: Trial,
    states: States,
    finds: Vec<Find>,
}

impl Examined {
    fn run(plan: &Arc<Plan>, seed: u64) -> Examined {
        let trial = run_trial(plan, None, seed);
        let states = trial.reached.iter().map(|state| state.to_string());
        let coverage_points = trial.coverage_points.0.iter().map(|name| (*name).to_owned());
        Examined {
            states: states.chain(coverage_points).collect(),
            finds: unexpected(&trial),
            trial,
        }
    }

    /// Returns the coverage for which the plan may be selected. None if it has a find, which its own seed reports.
    fn worth_keeping(&self) -> States {
        if self.finds.is_empty() { self.states.clone() } else { States::new() }
    }
}

/// Buffers results so that they are reported in order.
struct Queue<F> {
    /// The index of the next seed to start, and of the next one to report.
    begun: u64,
    done: u64,
    waiting: BTreeMap<u64, Result<Summary, HuntError>>,
    ending: Option<Result<(), HuntError>>,
    report: F,
}

impl<F: FnMut(Summary) -> ControlFlow<()>> Queue<F> {
    fn take(&mut self) -> Option<u64> {
        self.begun += 1;
        self.ending.is_none().then_some(self.begun - 1)
    }

    fn add(&mut self, number: u64, result: Result<Summary, HuntError>) {
        self.waiting.insert(number, result);
        while self.ending.is_none()
            && let Some(result) = self.waiting.remove(&self.done)
        {
            self.done += 1;
            match result.map(&mut self.report) {
                Ok(ControlFlow::Continue(())) => {}
                Ok(ControlFlow::Break(())) => self.ending = Some(Ok(())),
                Err(error) => self.ending = Some(Err(error)),
            }
        }
    }
}

impl Hunt {
    /// Runs the seeds after the first `done`, as [`Summary::seeds`] counts them. Calls `report` with each seed's
    /// summary, in order, until it breaks.
    ///
    /// # Errors
    /// Fails if a search space has no valid plan for a seed, or if the testbed panics.
    pub fn run(
        &self,
        done: u64,
        threads: usize,
        report: impl FnMut(Summary) -> ControlFlow<()> + Send,
    ) -> Result<(), HuntError> {
        self.run_until(done, threads, &AtomicBool::new(false), report)
    }

    /// Like [`Self::run`], but begins no further seed once `stop` is set. Those that have begun are still reported.
    ///
    /// # Errors
    /// Fails as [`Self::run`] does.
    pub fn run_until(
        &self,
        done: u64,
        threads: usize,
        stop: &AtomicBool,
        report: impl FnMut(Summary) -> ControlFlow<()> + Send,
    ) -> Result<(), HuntError> {
        let waiting = BTreeMap::new();
        let queue = Lock::new(Queue { begun: done, done, waiting, ending: None, report });
        let cache = CoverageCache::default();
        thread::scope(|scope| {
            for _ in 0..threads {
                scope.spawn(|| self.work(&queue, &cache, stop));
            }
        });
        queue.into_inner().ending.unwrap_or(Ok(()))
    }

    fn work(
        &self,
        queue: &Lock<Queue<impl FnMut(Summary) -> ControlFlow<()>>>,
        cache: &CoverageCache,
        stop: &AtomicBool,
    ) {
        while !stop.load(Ordering::Relaxed) {
            let Some(number) = queue.lock().take() else { return };
            let Some((space, seed)) = self.seed(number) else { return };
            let run = AssertUnwindSafe(|| {
                if let Some(obstacle) = space.obstacle(seed) {
                    let left_out = [(obstacle.why, 1)].into();
                    return Ok(Summary { seeds: 1, left_out, ..Summary::default() });
                }
                self.trials(space, seed, cache).map(|trials| sum(space, seed, &trials))
            });
            // Without a result for this seed, later seeds would wait forever.
            let result = catch_unwind(run)
                .unwrap_or_else(|_| Err(HuntError::Panicked { seed, space: space.name.clone() }));
            queue.lock().add(number, result);
        }
    }

    /// True if this shard has at least `count` seeds, counting each once per search space.
    pub fn has_seeds(&self, count: u64) -> bool {
        count.checked_sub(1).is_none_or(|last| self.seed(last).is_some())
    }

    /// Returns the seed with this index, counted from 0 across all search spaces; `None` past the end.
    fn seed(&self, number: u64) -> Option<(&SearchSpace, u64)> {
        let Shard { index, count } = self.shard;
        let spaces = self.spaces.len() as u64;
        let start = *self.seeds.start();
        let rest = start % count;
        let first =
            start.checked_add(if index < rest { count - rest + index } else { index - rest })?;
        let seed = first.checked_add((number / spaces).checked_mul(count)?)?;
        self.seeds.contains(&seed).then(|| (&self.spaces[(number % spaces) as usize], seed))
    }

    /// Runs a seed's plan and its variations until one finds an anomaly. A variation with new coverage becomes the base
    /// of further variations, and earns an extra one.
    fn trials(
        &self,
        space: &SearchSpace,
        seed: u64,
        cache: &CoverageCache,
    ) -> Result<Vec<Examined>, HuntError> {
        let mut trials = vec![Examined::run(&space.plan(seed)?, seed)];
        if !space.is_generated() || self.variations == 0 {
            return Ok(trials);
        }
        cache.insert(&space.name, seed, trials[0].worth_keeping());
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut base = 0;
        let mut states = trials[0].states.clone();
        let mut variations = self.variations;
        while trials.len() <= variations as usize
            && trials.last().is_some_and(|last| last.finds.is_empty())
            && let Some(plan) = onto_event(&trials[base].trial, &mut rng)
        {
            let varied = Examined::run(&Arc::new(plan), seed);
            let known = states.len();
            states.extend(varied.states.iter().cloned());
            if states.len() > known {
                base = trials.len();
                variations = (variations + 1).min(MAX_VARIATION_FACTOR * self.variations);
            }
            trials.push(varied);
        }
        if let Some(window) = window_before(seed) {
            self.vary_the_rarest(space, window, cache, &mut trials)?;
        }
        Ok(trials)
    }

    /// Runs variations of the window's rarest plans until one finds an anomaly. A variation that keeps the rare
    /// coverage is varied further.
    fn vary_the_rarest(
        &self,
        space: &SearchSpace,
        window: RangeInclusive<u64>,
        cache: &CoverageCache,
        trials: &mut Vec<Examined>,
    ) -> Result<(), HuntError> {
        if trials.last().is_some_and(|last| !last.finds.is_empty()) {
            return Ok(());
        }
        // Stream 0 of this seed was used to vary its own plan.
        let mut rng = ChaCha8Rng::seed_from_u64(*window.end());
        rng.set_stream(1);
        let mut reached = Vec::new();
        for seed in window {
            let states = match cache.get(&space.name, seed) {
                Some(states) => states,
                None => Examined::run(&space.plan(seed)?, seed).worth_keeping(),
            };
            reached.push((seed, states));
        }
        for (seed, rare) in rarest(&reached) {
            let first = run_trial(&space.plan(seed)?, None, seed);
            let mut base = first.clone();
            for _ in 0..RARE_PLAN_FACTOR * self.variations {
                // Eventually a plan has no movable fault left.
                let plan = onto_event(&base, &mut rng).or_else(|| onto_event(&first, &mut rng));
                let Some(plan) = plan else { break };
                let varied = Examined::run(&Arc::new(plan), seed);
                if rare.is_subset(&varied.states) {
                    base = varied.trial.clone();
                }
                let has_found = !varied.finds.is_empty();
                trials.push(varied);
                if has_found {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Reruns the trial that produced this find; `None` if none of the seed's trials reproduces it.
    pub fn repeat(&self, found: &FoundAnomaly) -> Option<Trial> {
        let space = self.spaces.iter().find(|space| space.name == found.space)?;
        let Examined { trial, finds, .. } =
            self.trials(space, *found.seeds.first()?, &CoverageCache::default()).ok()?.pop()?;
        finds.iter().any(|find| find.anomaly == found.find.anomaly).then_some(trial)
    }
}

/// Summarises the trials of one seed, of which only the last can have a find.
fn sum(space: &SearchSpace, seed: u64, trials: &[Examined]) -> Summary {
    let mut summary = Summary { seeds: 1, trials: trials.len() as u64, ..Summary::default() };
    for Examined { trial, states, .. } in trials {
        summary.simulated += trial.virtual_time;
        summary.notices.merge(Notices::of(trial));
        for state in states {
            let by_space = summary.reached.entry(state.clone()).or_default();
            *by_space.entry(space.name.clone()).or_default() += 1;
        }
    }
    // Only the original plan counts: a moved fault may leave an expectation with nothing to check.
    count_verdicts(&trials[0].trial, &mut summary);
    let Examined { trial: last, finds, .. } = trials.last().expect("a seed has a trial");
    let mut finds = finds.clone();
    if finds.is_empty() && !space.is_generated() {
        finds.extend(Find::of_unmet(last));
    }
    finds.extend(Find::of_repetition(last, || run_trial(&last.plan, None, last.seed)));
    for find in finds {
        let found = FoundAnomaly { space: space.name.clone(), count: 1, seeds: vec![seed], find };
        summary.merge(Summary { found: vec![found], ..Summary::default() });
    }
    summary
}

fn count_verdicts(trial: &Trial, summary: &mut Summary) {
    for judgement in &trial.expectation_results {
        let expectation = &trial.plan.expectations[judgement.expectation];
        let Expectation::Guarantee { guarantee, .. } = expectation else { continue };
        match &judgement.verdict {
            Some(Verdict::Holds { .. }) => *summary.held.entry(*guarantee).or_default() += 1,
            Some(Verdict::Unknown { reason, .. }) => {
                let reasons = summary.unknown.entry(*guarantee).or_default();
                *reasons.entry(without_numbers(reason)).or_default() += 1;
            }
            Some(Verdict::Violated { .. }) | None => {}
        }
    }
}
