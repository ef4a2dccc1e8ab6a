//! Runs many trials on several threads.
//!
//! A trial's result depends on its job alone, so the number of threads changes only the order of results. Jobs begin in
//! their order.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use retrial_plan::Plan;
use retrial_verdicts::Trial;

use super::run_trial;

/// A trial to run.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct Job {
    pub plan: Arc<Plan>,
    /// The scenario's variant in the plan; `None` for its base.
    pub variant: Option<String>,
    pub seed: u64,
}

impl Job {
    /// Runs its trial to the end.
    pub fn run(&self) -> Trial {
        run_trial(&self.plan, self.variant.as_deref(), self.seed)
    }
}

/// Runs every job with `run` on `threads` threads (at least one). Each trial goes to `done` with its job's index, on
/// any of the threads, and is then dropped. A panic of `run` or `done` ends the sweep.
pub fn sweep<J: Sync, T>(
    jobs: &[J],
    threads: usize,
    run: impl Fn(&J) -> T + Sync,
    done: impl Fn(usize, &T) + Sync,
) {
    let next = AtomicUsize::new(0);
    let work = || {
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(job) = jobs.get(index) else { break };
            done(index, &run(job));
        }
    };
    // More threads than jobs would have no work.
    let threads = threads.clamp(1, jobs.len().max(1));
    thread::scope(|scope| {
        for _ in 1..threads {
            scope.spawn(work);
        }
        work();
    });
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, sync::Mutex};

    use super::{super::tests::plan_of, *};

    #[test]
    fn every_job_is_done_once_whatever_the_threads() {
        let plan = plan_of("scenario = 1\ntitle = \"never run\"");
        let job = |seed| Job { plan: Arc::clone(&plan), variant: None, seed };
        let jobs: Vec<Job> = (100..137).map(job).collect();
        let seed_of = |job: &Job| job.seed;
        for threads in [0, 1, 2, 7, 100] {
            let seen = Mutex::new(BTreeMap::new());
            sweep(&jobs, threads, seed_of, |index, seed| {
                let before = seen.lock().unwrap().insert(index, *seed);
                assert_eq!(before, None, "job {index} was done twice");
            });
            let seen: Vec<u64> = seen.into_inner().unwrap().into_values().collect();
            assert_eq!(seen, (100..137).collect::<Vec<u64>>());
        }
    }

    #[test]
    fn a_sweep_over_nothing_ends() {
        let run = |_: &Job| -> u64 { unreachable!("there is no job") };
        sweep(&[], 4, run, |_, _| unreachable!("there is no result"));
    }
}
