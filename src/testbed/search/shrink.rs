//! Shrinks a find: tries smaller plans, and keeps each one that shows the same anomaly with the same cause.

use std::sync::Arc;

use retrial_env::Lock;
use retrial_plan::{Expectation, ExpectedVerdict, Plan, StateExpectation, Tolerance};
use retrial_trial::{Job, sweep};
use retrial_verdicts::Trial;

use crate::{
    Anomaly, Find, finds,
    reductions::{REDUCTIONS, Reduction, fewer_steps, onto_events},
    search_space::is_valid,
};

/// The budget of trials for one find.
const MAX_TRIALS: usize = 500;

/// The number of seeds tried per plan in the last round. A smaller plan has different timing, so it may need another
/// seed to show the anomaly.
const SEEDS: u64 = 3;

const FOR_ONE_SEED: &str = "It depends on its seed: with another seed its steps may not fire.";

/// The smallest trial found that shows an anomaly.
pub struct Shrunk {
    /// The trial. Its plan keeps only the expectation about the anomaly.
    pub trial: Trial,
    /// The anomaly as this trial shows it.
    pub find: Find,
    /// How many trials the search took.
    pub trials: usize,
}

/// Shrinks a trial's plan while it still shows the anomaly of `find`. `progress` is called for each smaller plan that
/// is kept. The result does not depend on the number of threads.
pub fn shrink(trial: Trial, find: Find, threads: usize, progress: impl FnMut(&Shrunk)) -> Shrunk {
    let mut search =
        Search { best: Shrunk { trial, find, trials: 0 }, threads, progress, finds: &finds };
    let focused = focused(&search.best);
    let is_focused = search.keep_first(vec![focused], 1).is_some();
    // The state is wrong without faults, too. Any smaller workload would differ from the stated result.
    if !is_focused && search.best.find.anomaly == Anomaly::WrongState {
        search.round(&[fewer_steps], 1);
        return search.best;
    }
    while search.round(&REDUCTIONS, 1) {}
    search.round(&[onto_events], 1);
    while search.round(&REDUCTIONS, SEEDS) {}
    search.best
}

/// Removes steps while `finds` still reports the anomaly. The workload stays, because `finds` may depend on its size.
pub fn shrink_steps(trial: Trial, find: Find, threads: usize, finds: Finds<'_>) -> Shrunk {
    let best = Shrunk { trial, find, trials: 0 };
    let mut search = Search { best, threads, progress: |_: &Shrunk| {}, finds };
    while search.round(&[fewer_steps], 1) {}
    search.best
}

/// Returns the anomalies of a trial.
type Finds<'a> = &'a (dyn Fn(&Trial) -> Vec<Find> + Sync);

/// Returns the plan with only the expectation about the anomaly. If it expected the guarantee to hold, it still does,
/// so the scenario fails until the cause is fixed.
fn focused(shrunk: &Shrunk) -> Plan {
    let mut plan = Plan::clone(&shrunk.trial.plan);
    // Narration would soon refer to records and faults that have been removed.
    plan.steps.iter_mut().for_each(|step| step.say = None);
    let Anomaly::Violated(violated, cause) = shrunk.find.anomaly else {
        return Plan { expectations: wrong_state(shrunk).into_iter().collect(), ..plan };
    };
    let promised = plan.expectations.iter().find_map(|expectation| match expectation {
        Expectation::Guarantee {
            guarantee,
            of,
            verdict: ExpectedVerdict::Holds,
            except,
            output,
            ..
        } if *guarantee == violated && *of == shrunk.find.of => {
            Some((except.clone(), output.clone()))
        }
        _ => None,
    });
    let is_promised = promised.is_some();
    let (except, output) = promised.unwrap_or_default();
    plan.expectations = vec![Expectation::Guarantee {
        guarantee: violated,
        of: shrunk.find.of.clone(),
        verdict: if is_promised { ExpectedVerdict::Holds } else { ExpectedVerdict::Violated },
        records: None,
        count: None,
        causes: if is_promised { Vec::new() } else { vec![cause] },
        except,
        output,
        over: Tolerance::EverySeed,
        say: None,
    }];
    plan
}

/// Returns the expectation about the wrong state, if that is the anomaly. It compares with the run without faults, because
/// a stated result would be wrong for fewer records.
fn wrong_state(shrunk: &Shrunk) -> Option<Expectation> {
    let Shrunk { trial, find, .. } = shrunk;
    let wrong = trial.plan.final_states().filter(|(index, state)| {
        find.anomaly == Anomaly::WrongState
            && state.of == find.of
            && trial.expectation_results[*index].state_differs
    });
    let (_, state) = wrong.min_by_key(|(_, state)| state.differs)?;
    Some(Expectation::State(StateExpectation {
        result: None,
        same_as_without_faults: true,
        over: Tolerance::EverySeed,
        say: None,
        ..state.clone()
    }))
}

struct Search<'a, F> {
    finds: Finds<'a>,
    best: Shrunk,
    threads: usize,
    progress: F,
}

impl<F: FnMut(&Shrunk)> Search<'_, F> {
    /// Applies each reduction until it stops succeeding, trying `seeds` seeds per plan. True if the plan changed.
    fn round(&mut self, reductions: &[Reduction], seeds: u64) -> bool {
        let mut has_changed = false;
        for reduction in reductions {
            // Candidates before the last success have already failed, so they are skipped until the next round.
            let mut failed = 0;
            loop {
                let plans = reduction(&self.best.trial).into_iter().skip(failed).collect();
                let Some(kept) = self.keep_first(plans, seeds) else { break };
                failed += kept;
                has_changed = true;
            }
        }
        has_changed
    }

    /// Keeps the first of these plans that shows the anomaly, and returns its position.
    fn keep_first(&mut self, plans: Vec<Plan>, seeds: u64) -> Option<usize> {
        let seed = self.best.trial.seed;
        let mut jobs = Vec::new();
        let mut positions = Vec::new();
        for (position, plan) in plans.into_iter().enumerate().filter(|(_, plan)| is_valid(plan)) {
            let plan = Arc::new(plan);
            if jobs.iter().all(|job: &Job| job.plan != plan) {
                for seed in (0..seeds).map(|more| seed.wrapping_add(more)) {
                    jobs.push(Job { plan: Arc::clone(&plan), variant: None, seed });
                    positions.push(position);
                }
            }
        }
        jobs.truncate(MAX_TRIALS - self.best.trials);
        let Some((at, trial, find)) = self.first_showing(&jobs) else {
            self.best.trials += jobs.len();
            return None;
        };
        self.best = Shrunk { trial, find, trials: self.best.trials + at + 1 };
        (self.progress)(&self.best);
        Some(positions[at])
    }

    /// Returns the first job that shows the anomaly. Later jobs that have not started by then are skipped.
    fn first_showing(&self, jobs: &[Job]) -> Option<(usize, Trial, Find)> {
        let (best, finds) = (&self.best, self.finds);
        let first: Lock<Option<(usize, Trial, Find)>> = Lock::new(None);
        let numbered: Vec<(usize, &Job)> = jobs.iter().enumerate().collect();
        sweep(
            &numbered,
            self.threads,
            |&(at, job)| {
                let is_needed = first.lock().as_ref().is_none_or(|(known, ..)| at < *known);
                let trial = is_needed.then(|| job.run())?;
                let find = best.shown_by(&trial, finds)?;
                let mut first = first.lock();
                if first.as_ref().is_none_or(|(known, ..)| at < *known) {
                    *first = Some((at, trial, find));
                }
                Some(())
            },
            |_, _| {},
        );
        first.into_inner()
    }
}

impl Shrunk {
    /// Returns the same anomaly in another trial, unless that is much longer, has steps that never fire, or ends in
    /// another way.
    fn shown_by(&self, other: &Trial, finds: Finds<'_>) -> Option<Find> {
        let ends_alike =
            std::mem::discriminant(&other.end) == std::mem::discriminant(&self.trial.end);
        let is_short = other.history.events.len() <= self.trial.history.events.len() * 5 / 4;
        if !ends_alike || !is_short || other.unfired.len() > self.trial.unfired.len() {
            return None;
        }
        finds(other).into_iter().find(|find| find.anomaly == self.find.anomaly)
    }

    /// Renders a scenario file, with the find's timeline as a comment. `origin` says where the find came from.
    pub fn to_file(&self, origin: &str) -> String {
        let mut plan = Plan::clone(&self.trial.plan);
        plan.title = self.find.anomaly.to_string();
        plan.run.seed = self.trial.seed;
        self.find.to_file(&format!("{origin}\n{FOR_ONE_SEED}"), &plan)
    }
}
