//! Finds the point of no return: the earliest time from which most forks of a trial show its anomaly.
//!
//! A fork replays the trial up to a given time. From then on, packet latencies and the faults of `[chaos]` are
//! generated from different random numbers. The plan's explicit steps are unchanged.

use std::time::Duration;

use retrial_env::Lock;
use retrial_trial::{Fork, Job, run_fork, sweep};
use serde::Serialize;

use crate::{Anomaly, Find, finds};

/// The time up to the anomaly is divided into this many intervals.
const PARTS: u32 = 8;

/// The interval that contains the point of no return is bisected down to this length.
const RESOLUTION: Duration = Duration::from_millis(2);

/// How many forks show the anomaly, by the time at which they diverge from the trial.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Curve {
    /// The number of forks per point.
    pub forks: u64,
    /// The fork times in ascending order, each with the number of forks that show the anomaly.
    pub points: Vec<(Duration, u64)>,
}

impl Curve {
    /// Returns the index of the first point from which at least half of the forks show the anomaly at every point.
    pub fn no_return(&self) -> usize {
        let last_avoidable = self.points.iter().rposition(|(_, failed)| 2 * failed < self.forks);
        last_avoidable.map_or(0, |at| at + 1)
    }
}

/// Runs the given number of forks from each of several times up to the find. `progress` is called with each new point.
pub fn bisect_forks(
    job: &Job,
    find: &Find,
    fork_count: u64,
    threads: usize,
    mut progress: impl FnMut(Duration, u64),
) -> Curve {
    let mut curve = Curve { forks: fork_count, points: Vec::new() };
    let mut moments: Vec<Duration> = (0..=PARTS).rev().map(|part| find.at * part / PARTS).collect();
    while let Some(at) = moments.pop().or_else(|| middle(&curve)) {
        let forks: Vec<Fork> = (1..=fork_count).map(|number| Fork { at, number }).collect();
        let failed = failing(job, &forks, &find.anomaly, threads);
        progress(at, failed);
        curve.points.push((at, failed));
        curve.points.sort_unstable();
    }
    curve
}

/// Returns the midpoint of the interval that contains the point of no return; `None` if it is short enough.
fn middle(curve: &Curve) -> Option<Duration> {
    let after = curve.no_return();
    let (avoidable, _) = curve.points.get(after.checked_sub(1)?)?;
    let (lost, _) = curve.points.get(after)?;
    (*lost - *avoidable > RESOLUTION).then(|| (*avoidable + *lost) / 2)
}

/// Returns how many of these forks show the anomaly.
fn failing(job: &Job, forks: &[Fork], anomaly: &Anomaly, threads: usize) -> u64 {
    let failed = Lock::new(0);
    sweep(
        forks,
        threads,
        |fork| finds(&run_fork(&job.plan, job.seed, *fork)),
        |_, finds| *failed.lock() += u64::from(finds.iter().any(|it| it.anomaly == *anomaly)),
    );
    failed.into_inner()
}
