//! Measures how soon a hunt finds a bug.
//!
//! The hunt runs once with no mutant enabled. A seed that does not reach a mutant in that run would behave identically
//! with the mutant enabled, so only the other seeds are rerun.

use std::{
    sync::{Mutex, PoisonError},
    thread,
};

use crate::program::{Find, Program, Run, Seed};

/// The seeds of `retrial hunt`, in its order, with their results when no mutant is enabled.
pub type Baseline = Vec<(Seed, Run)>;

/// The result of a search for one bug.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Search {
    /// The trials up to the end of the search.
    pub trials: u64,
    /// Their CPU time.
    pub seconds: f64,
    /// The seeds that detected the bug, in order.
    pub hits: Vec<Hit>,
}

/// A seed that detects the bug.
#[derive(Clone, PartialEq, Debug)]
pub struct Hit {
    pub seed: Seed,
    pub find: Find,
    /// The trials of the search up to here, and their CPU time.
    pub trials: u64,
    pub seconds: f64,
}

impl Search {
    fn add(&mut self, seed: &Seed, run: Run) {
        self.trials += run.trials;
        self.seconds += run.seconds;
        let Search { trials, seconds, .. } = *self;
        self.hits.extend(run.find.map(|find| Hit { seed: seed.clone(), find, trials, seconds }));
    }
}

/// Runs each seed on all campaigns, up to a total of `trials` trials. `progress` is called with the number so far.
pub fn baseline(
    program: &Program,
    campaigns: &[String],
    trials: u64,
    mut progress: impl FnMut(u64),
) -> Baseline {
    let mut baseline = Baseline::new();
    let mut done = 0;
    for number in 0.. {
        let seeds = campaigns.iter().map(|target| Seed { target: target.clone(), number });
        let seeds: Vec<Seed> = seeds.collect();
        let runs = on_all_cores(&seeds, |seed| program.run(seed, None));
        for (seed, run) in seeds.into_iter().zip(runs) {
            done += run.trials;
            if done > trials {
                return baseline;
            }
            baseline.push((seed, run));
        }
        progress(done);
    }
    baseline
}

/// Runs the baseline's seeds with a mutant enabled, until `hits` of them have detected it.
pub fn of_mutant(program: &Program, baseline: &Baseline, mutant: &str, hits: usize) -> Search {
    let mut search = Search::default();
    for (seed, without) in baseline {
        // A seed that fails without the mutant says nothing about it.
        let may_show = without.places.contains(mutant) && without.find.is_none();
        let run = match may_show {
            true => program.run(seed, Some(mutant)),
            false => Run { find: None, ..without.clone() },
        };
        search.add(seed, run);
        if search.hits.len() >= hits {
            break;
        }
    }
    search
}

/// Runs the campaign of a historical bug with the bug enabled, until `hits` seeds have detected it or `trials` trials
/// have run.
pub fn of_historical_bug(program: &Program, entry: &str, trials: u64, hits: usize) -> Search {
    let mut search = Search::default();
    let mut seed = Seed { target: entry.to_owned(), number: 0 };
    while search.trials < trials && search.hits.len() < hits {
        search.add(&seed, program.run(&seed, None));
        seed.number += 1;
    }
    search
}

/// Returns the result of `work` for each item, in their order.
pub fn on_all_cores<I: Sync, T: Send>(items: &[I], work: impl Fn(&I) -> T + Sync) -> Vec<T> {
    let waiting = Mutex::new(items.iter().enumerate());
    let take = || waiting.lock().unwrap_or_else(PoisonError::into_inner).next();
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let mut results: Vec<(usize, T)> = thread::scope(|scope| {
        let worker =
            || std::iter::from_fn(take).map(|(at, item)| (at, work(item))).collect::<Vec<_>>();
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("no worker panics")).collect()
    });
    results.sort_by_key(|(at, _)| *at);
    results.into_iter().map(|(_, result)| result).collect()
}
