//! Runs trials that share a prefix, and runs that prefix only once for each parallel job.
//!
//! The state of a simulation is in futures, which cannot be cloned, so a checkpoint is a fork of the whole process
//! together with copies of the programs. `docs/concepts/checkpoints.md` is the design note.

use std::{fmt, sync::Arc};

use retrial_checker::Trial;
use retrial_env::Lock;
use retrial_kernel::Checkpoint;
use retrial_plan::{Action, EventName, Plan, Step, Trigger};
use serde::{Serialize, de::DeserializeOwned};

use super::{
    run::{run_trial, run_trunk},
    setup::setup,
    sweep::sweep,
    trunk::{Branch, DIED, Link, Response, Trunk},
};

/// A worker runs the prefix once more, so it needs several branches to save anything.
const MIN_BRANCHES_PER_WORKER: usize = 3;

/// One branch in this many also runs from its start, and must have the same digest.
const VERIFIED_ONE_IN: usize = 32;

/// The first of those, unless there are fewer. It needs predecessors, which may have left something behind.
const FIRST_VERIFIED: usize = 8;

/// Trials whose plans are `base` with further steps. All have the seed of their plan.
pub struct Branches<'b> {
    /// The plan without those steps.
    pub base: &'b Arc<Plan>,
    /// The trials. Any that differs from `base` in another way runs from its start.
    pub all: &'b [Branch],
    /// The number of trials that run in parallel.
    pub threads: usize,
}

/// Why a sweep has stopped using checkpoints.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CheckpointError {
    /// A program cannot be copied, for this reason. The remaining trials have run from their start.
    Unsupported(String),
    /// A trial had another digest when it ran from its start. The sweep has ended, and its results must be discarded.
    Diverged,
}

impl fmt::Display for CheckpointError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CheckpointError::Unsupported(reason) => {
                write!(f, "checkpoints were switched off, because {reason}")
            }
            CheckpointError::Diverged => f.write_str(
                "all trials were repeated without checkpoints, because one had another digest when it ran from its start",
            ),
        }
    }
}

impl Branches<'_> {
    /// Runs each trial that `is_wanted` when its turn comes, the earliest branches first, and passes its summary to
    /// `done`. Both get its index. `summarise` may run in another process, so it must have no side effects. A trial whose
    /// summary `is_important` is verified, in addition to a sample.
    ///
    /// This forks the process, whose other threads must be idle.
    ///
    /// # Errors
    /// Says why trials could not begin at checkpoints.
    pub fn sweep<T: Serialize + DeserializeOwned>(
        &self,
        summarise: impl Fn(usize, &Trial) -> T + Sync,
        is_wanted: impl Fn(usize) -> bool + Sync,
        is_important: impl Fn(&T) -> bool + Sync,
        done: impl Fn(usize, T) + Sync,
    ) -> Result<(), CheckpointError> {
        let (mut order, others): (Vec<usize>, Vec<usize>) =
            (0..self.all.len()).partition(|index| extends(&self.all[*index].plan, self.base));
        let count = (order.len() / MIN_BRANCHES_PER_WORKER).min(self.threads.max(1));
        let (workers, error) = match self.start_workers(count, &summarise) {
            Ok(workers) => (workers, None),
            Err(reason) => (Vec::new(), Some(CheckpointError::Unsupported(reason))),
        };
        order.sort_by_key(|index| self.all[*index].at);
        let last = order.last().copied();
        let finished = Lock::new(0);
        let is_sampled = |index| {
            let mut finished = finished.lock();
            *finished += 1;
            *finished % VERIFIED_ONE_IN == FIRST_VERIFIED
                || (Some(index) == last && *finished < FIRST_VERIFIED)
        };
        order.extend(&others);
        let (workers, error) = (Lock::new(workers), Lock::new(error));
        let from_start = |index: usize| {
            let plan = &self.all[index].plan;
            run_trial(plan, None, plan.run.seed)
        };
        let run = |&index: &usize| {
            if !is_wanted(index) || *error.lock() == Some(CheckpointError::Diverged) {
                return;
            }
            let worker = (!others.contains(&index)).then(|| workers.lock().pop()).flatten();
            let response = worker.map(|mut worker| {
                worker.send(&index);
                let response = worker.receive().unwrap_or_else(|| Response::Failed(DIED.into()));
                if !matches!(response, Response::Failed(_)) {
                    workers.lock().push(worker);
                }
                response
            });
            match response {
                Some(Response::Finished(digest, summary)) => {
                    let is_verified = is_sampled(index) | is_important(&summary);
                    if is_verified && from_start(index).digest() != digest {
                        *error.lock() = Some(CheckpointError::Diverged);
                    }
                    return done(index, summary);
                }
                Some(Response::Failed(reason)) => {
                    error.lock().get_or_insert(CheckpointError::Unsupported(reason));
                }
                Some(Response::Skipped) | None => {}
            }
            done(index, summarise(index, &from_start(index)));
        };
        sweep(&order, self.threads, run, |_, ()| {});
        error.into_inner().map_or(Ok(()), Err)
    }

    fn start_workers<T: Serialize>(
        &self,
        count: usize,
        summarise: &(impl Fn(usize, &Trial) -> T + Sync),
    ) -> Result<Vec<Link>, String> {
        if self.base.run.apache_kafka.is_some() {
            return Err("Apache Kafka cannot be copied: it has a simulated disk".into());
        }
        let mut workers = Vec::new();
        for _ in 0..count {
            let link = Link::fork().map_err(|error| format!("fork failed: {error}"))?;
            if link.is_child() {
                std::mem::forget(workers);
                self.work(link, summarise);
            }
            workers.push(link);
        }
        Ok(workers)
    }

    /// The main function of a worker process.
    fn work<T: Serialize>(
        &self,
        parent: Link,
        summarise: &(impl Fn(usize, &Trial) -> T + Sync),
    ) -> ! {
        let trunk = Arc::new(Lock::new(Trunk::new(parent, self.all.to_vec())));
        while trunk.lock().requested().is_some() {
            run_trunk(self.base, &trunk, |trial| {
                let branch = trunk.lock().branch.take();
                if let Some((index, mut worker)) = branch {
                    worker.send(&match Checkpoint::check_independence() {
                        Ok(()) => Response::Finished(trial.digest(), summarise(index, trial)),
                        Err(reason) => Response::Failed(reason),
                    });
                }
            });
            let mut trunk = trunk.lock();
            if !std::mem::take(&mut trunk.is_spoiled) {
                // The trial has ended before the time of this branch.
                trunk.skip();
            }
        }
        std::process::exit(0)
    }
}

/// True if `plan` is `base` with further steps, which change nothing before the first of them fires.
fn extends(plan: &Plan, base: &Plan) -> bool {
    let Some(further) = plan.steps.strip_prefix(&base.steps[..]) else { return false };
    base.has_programs()
        && base.chaos.is_none()
        && further.iter().all(|step| is_inert(step, further))
        && Plan { steps: base.steps.clone(), ..plan.clone() } == *base
        && setup(plan) == setup(base)
}

/// False if the mere presence of the step may change a trial. A power loss, for one, gives its machine a simulated disk.
fn is_inert(step: &Step, further: &[Step]) -> bool {
    use Action::*;
    let waits = match &step.trigger {
        Trigger::At(_) => false,
        // A program may then fail at its start.
        Trigger::When { event, after, .. } => *event != EventName::Error && after.is_none(),
        Trigger::After { step, .. } => further.iter().any(|it| it.id.as_ref() == Some(step)),
    };
    waits
        && matches!(
            step.action,
            Note | Crash { .. }
                | Stop { .. }
                | Restart { .. }
                | Pause { .. }
                | NetworkPartition { .. }
                | Hold { .. }
                | Reset { .. }
                | FailCalls { .. }
                | FailLookups { .. }
                | Reassign { .. }
                | Elect { .. }
        )
}
