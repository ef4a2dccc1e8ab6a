//! The diagnosis finds a cause for nearly every violation.
//!
//! To get many violations, each trial is checked against every guarantee, not only those that its settings promise.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use retrial_plan::{Cause, Guarantee, Plan};
use retrial_search::campaign::{Campaign, DELIVERY, QUEUES, REPLICATION, entries};
use retrial_trial::{Job, sweep};
use retrial_verdicts::{Checker, Trial, Verdict};

/// Number of trials of each campaign.
const TRIALS: u64 = 25;
/// Largest acceptable fraction of violations without a cause.
const UNEXPLAINED_SHARE: f64 = 0.01;

/// For each guarantee and cause: the number of trials with that violation, and the first example.
type Causes = BTreeMap<(Guarantee, Cause), (u64, String)>;

/// Returns everything that a guarantee can be about: topics, producers, groups and the cluster.
fn subjects(plan: &Plan) -> Vec<String> {
    let names = plan.topics.keys().chain(plan.producers.keys()).chain(plan.groups.keys());
    names.cloned().chain(["cluster".to_owned()]).collect()
}

/// Counts each pair of guarantee and cause once per trial, so that frequent causes do not hide the others.
fn count_causes(trial: &Trial, label: &str, causes: &mut Causes) {
    let judge = Checker::of(&trial.history);
    let mut seen = BTreeMap::new();
    for &guarantee in Guarantee::ALL {
        for subject in subjects(&trial.plan) {
            let Verdict::Violated { violations, .. } = judge.check(guarantee, &subject) else {
                continue;
            };
            seen.extend(violations.into_iter().map(|it| ((guarantee, it.cause), it.what)));
        }
    }
    for (broken, what) in seen {
        let first = || format!("{} with {label}, seed {}: {what}", trial.plan.name, trial.seed);
        causes.entry(broken).or_insert_with(|| (0, first())).0 += 1;
    }
}

/// Runs a campaign with `change` applied to each plan. `label` labels the historical bug that it enables.
fn sweep_all(campaign: &Campaign, label: &str, change: fn(&mut Plan), causes: &Mutex<Causes>) {
    let job = |seed| {
        let mut plan = Plan::clone(&campaign.plan(seed));
        change(&mut plan);
        Job { plan: Arc::new(plan), variant: None, seed }
    };
    let jobs: Vec<_> = (0..TRIALS).map(job).collect();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    sweep(&jobs, threads, Job::run, |_, trial| {
        count_causes(trial, label, &mut causes.lock().unwrap())
    });
}

#[test]
#[ignore = "long campaign"]
fn violations_are_explained() {
    let causes = Mutex::new(Causes::new());
    sweep_all(&DELIVERY, "nothing", |_| {}, &causes);
    sweep_all(&REPLICATION, "nothing", |_| {}, &causes);
    sweep_all(&QUEUES, "nothing", |_| {}, &causes);
    for entry in entries() {
        sweep_all(entry.campaign, entry.number, entry.restore, &causes);
    }
    let causes = causes.into_inner().unwrap();
    let all: u64 = causes.values().map(|(count, _)| count).sum();
    let unexplained: Vec<_> =
        causes.iter().filter(|((_, cause), _)| *cause == Cause::Unexplained).collect();
    let count: u64 = unexplained.iter().map(|(_, (count, _))| count).sum();
    for ((guarantee, cause), (count, first)) in &causes {
        println!("{guarantee:?} {cause:?} {count}: {first}");
    }
    let is_rare = count as f64 <= UNEXPLAINED_SHARE * all as f64;
    assert!(is_rare, "{count} of {all} violations are unexplained: {unexplained:#?}");
}
