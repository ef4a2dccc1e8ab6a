//! The same plan and seed give the same trial, alone or in a batch, on one thread or on several.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use retrial_history::BrokerEvent;
use retrial_report::difference;
use retrial_search::campaign::DELIVERY;
use retrial_trial::{Job, run_trial, sweep};
use retrial_verdicts::Trial;

fn jobs(seeds: std::ops::Range<u64>) -> Vec<Job> {
    seeds.map(|seed| Job { plan: DELIVERY.plan(seed), variant: None, seed }).collect()
}

/// Runs a batch on that many threads and returns its trials.
fn batch(jobs: &[Job], threads: usize, run: impl Fn(&Job) -> Trial + Sync) -> Vec<Trial> {
    let trials = Mutex::new(vec![None; jobs.len()]);
    sweep(jobs, threads, run, |index, trial| trials.lock().unwrap()[index] = Some(trial.clone()));
    trials.into_inner().unwrap().into_iter().map(Option::unwrap).collect()
}

/// Returns the differences between trials that run alone and the same trials in batches.
fn differences(jobs: &[Job], run: impl Fn(&Job) -> Trial + Sync) -> Vec<String> {
    let mut found = Vec::new();
    let alone: Vec<Trial> = jobs.iter().map(&run).collect();
    for threads in [1, 2] {
        for (alone, batched) in alone.iter().zip(batch(jobs, threads, &run)) {
            let difference = difference(alone, &batched);
            found.extend(difference.map(|what| format!("on {threads} threads: {what}")));
        }
    }
    found
}

#[test]
fn trials_are_the_same_alone_and_in_batches_on_one_and_two_threads() {
    let found = differences(&jobs(0..24), Job::run);
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn another_seed_is_another_trial() {
    let plan = DELIVERY.plan(0);
    let digests = [1, 2].map(|seed| run_trial(&Arc::clone(&plan), None, seed).digest());
    assert_ne!(digests[0], digests[1]);
}

/// Shared state must not affect trials: here a counter does, and the test must detect it.
#[test]
fn a_world_that_remembers_earlier_trials_is_seen() {
    let earlier = AtomicU64::new(0);
    let found = differences(&jobs(0..2), |job| {
        let drift = earlier.fetch_add(1, Ordering::Relaxed);
        Trial { seed: job.seed, ..run_trial(&job.plan, None, job.seed + drift) }
    });
    assert_eq!(found.len(), 4, "{found:?}");
    assert!(found[0].contains("on 1 threads: seed 0 gave trace "), "{found:?}");
}

#[test]
fn a_history_that_differs_in_its_last_event_is_seen() {
    let calls = AtomicU64::new(0);
    let found = differences(&jobs(0..1), |job| {
        let mut trial = job.run();
        if calls.fetch_add(1, Ordering::Relaxed) > 0 {
            let last = trial.history.events.last_mut().unwrap();
            last.kind = BrokerEvent::Started.into();
        }
        trial
    });
    assert_eq!(found.len(), 2, "{found:?}");
}
