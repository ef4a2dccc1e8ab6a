//! Hunts and shrinks whole trials.

use std::{ops::ControlFlow, sync::Arc};

use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;
use retrial_history::TrialEvent;
use retrial_plan::{Cause, Guarantee, Part, Plan, Trigger};
use retrial_scenario::Scenario;
use retrial_trial::{Job, occurrences, run_trial};
use retrial_verdicts::{Trial, TrialEnd};

use crate::anomaly::{TWICE_EVERY, unexpected};
use crate::{onto_events::onto_event, *};

/// The crash between processing and commit matters. The other faults, `web` and `audit` do not.
const NOISY: &str = r#"
scenario = 1
title = "noisy"
[cluster]
brokers = 3
config.offsets.topic.num.partitions = 1
[topics.orders]
partitions = 3
[topics.clicks]
[producers.shop]
topic = "orders"
records = 200
every = "50ms"
[producers.web]
topic = "clicks"
records = 100
[groups.audit]
topics = ["clicks"]
config.auto.offset.reset = "earliest"
[groups.billing]
topics = ["orders"]
members = 2
app.loop = ["poll", "process", "commit"]
app.process = "200ms"
config.enable.auto.commit = false
config.auto.offset.reset = "earliest"
config.session.timeout.ms = 6000
[chaos]
faults = ["crash", "pause"]
nodes = ["b2", "billing/1", "billing/2"]
from = "8s"
every = "200ms..1s"
for = "100ms..1s"
until = "16s"
[[expect]]
guarantee = "processed-at-most-once"
of = "billing"
verdict = "holds"
"#;

const TWICE: Anomaly =
    Anomaly::Violated(Guarantee::ProcessedAtMostOnce, Cause::ReprocessedAfterRestart);

fn plan_of(text: &str) -> Arc<Plan> {
    Scenario::load("noisy", "noisy", text, &[]).unwrap_or_else(|it| panic!("{it}\n{text}")).plan
}

/// Returns the first trial of the noisy plan that processes a record twice after a restart.
fn failing() -> (Job, Find) {
    let mut jobs = (1..50).map(|seed| Job { plan: plan_of(NOISY), variant: None, seed });
    let failing = jobs.find_map(|job| {
        let find = unexpected(&job.run()).into_iter().find(|find| find.anomaly == TWICE)?;
        Some((job, find))
    });
    failing.unwrap()
}

fn sum_of(hunt: &Hunt, done: u64, threads: usize) -> Summary {
    let mut sum = Summary::default();
    let add = |of_seed| {
        sum.merge(of_seed);
        ControlFlow::Continue(())
    };
    hunt.run(done, threads, add).unwrap();
    sum
}

fn hunt_of(shard: &str) -> Hunt {
    let spaces = ["acks1-failover", "24"].map(|name| SearchSpace::named(name, &[]).unwrap());
    Hunt { spaces: spaces.into(), seeds: 4..=14, shard: shard.parse().unwrap(), variations: 1 }
}

#[test]
fn a_hunt_has_the_same_finds_in_any_split() {
    let whole = sum_of(&hunt_of("0/1"), 0, 1);
    assert_eq!(whole.seeds, 22);
    assert!(whole.trials > 22 && whole.found.iter().any(|found| found.count > 1), "{whole:?}");
    let mut merged = Summary::default();
    for shard in ["2/3", "0/3", "1/3"] {
        merged.merge(sum_of(&hunt_of(shard), 0, 3));
    }
    assert_eq!(merged, whole);
}

#[test]
fn a_stopped_hunt_resumes_after_its_last_seed() {
    let hunt = hunt_of("1/2");
    let mut sum = Summary::default();
    let stop_at_three = |of_seed| {
        sum.merge(of_seed);
        if sum.seeds == 3 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    hunt.run(0, 4, stop_at_three).unwrap();
    assert_eq!(sum.seeds, 3);
    sum.merge(sum_of(&hunt, 3, 2));
    assert_eq!(sum, sum_of(&hunt, 0, 1));
}

#[test]
fn some_seeds_run_twice_and_a_second_run_that_differs_is_a_find() {
    let plan = plan_of(NOISY);
    let trial = run_trial(&plan, None, TWICE_EVERY);
    assert_eq!(Find::of_repetition(&trial, || trial.clone()), None);
    let drifted =
        Find::of_repetition(&trial, || Trial { seed: trial.seed, ..run_trial(&plan, None, 1) });
    assert!(drifted.unwrap().to_string().starts_with("not deterministic: seed 50"));
    let other = Trial { seed: TWICE_EVERY + 1, ..trial };
    assert_eq!(Find::of_repetition(&other, || unreachable!("this seed runs once")), None);
}

#[test]
fn a_stall_is_a_find_and_a_crash_hides_the_violations_after_it() {
    let trial = failing().0.run();
    let anomalies = |end| {
        let finds = unexpected(&Trial { end, ..trial.clone() });
        finds.into_iter().map(|find| find.anomaly).collect::<Vec<_>>()
    };
    let idle = anomalies(TrialEnd::NoProgress { what: "idle".into() });
    assert!(idle[0] == Anomaly::NoProgress("idle".into()) && idle.contains(&TWICE), "{idle:?}");
    let crashed = anomalies(TrialEnd::Crashed { node: "b1".into(), message: "bug".into() });
    assert_eq!(crashed, [Anomaly::Crash("bug".into())]);
}

#[test]
fn a_variation_that_reaches_something_new_earns_another() {
    let spaces = vec![SearchSpace::named("replication-small", &[]).unwrap()];
    let hunt = Hunt { spaces, seeds: 0..=9, shard: "0/1".parse().unwrap(), variations: 1 };
    let sum = sum_of(&hunt, 0, 2);
    assert!((21..=40).contains(&sum.trials), "{}", sum.trials);
    assert!(sum.reached.keys().any(|name| name.starts_with("leader: ")), "{:?}", sum.reached);
}

#[test]
#[ignore = "long campaign"]
fn the_last_seed_of_a_window_varies_its_rarest_plans_in_any_split() {
    let hunt = |seeds, shard: &str| {
        let spaces = vec![SearchSpace::named("producers", &[]).unwrap()];
        Hunt { spaces, seeds, shard: shard.parse().unwrap(), variations: 1 }
    };
    let last = sum_of(&hunt(63..=63, "0/1"), 0, 1);
    assert!(last.trials > 8, "{}", last.trials);
    // A full hunt has cached the coverage of plans that the last seed alone has to rerun.
    let mut merged = sum_of(&hunt(60..=62, "0/1"), 0, 2);
    merged.merge(last);
    assert_eq!(merged, sum_of(&hunt(60..=63, "0/1"), 0, 1));
}

#[test]
fn a_shard_is_one_of_its_count() {
    assert_eq!("7/8".parse(), Ok(Shard { index: 7, count: 8 }));
    for wrong in ["8/8", "0/0", "3", "-1/2", "a/b"] {
        assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
    }
}

#[test]
fn a_find_keeps_its_cause_and_loses_the_rest() {
    let (job, find) = failing();
    let before = job.run();
    let shrunk = shrink(before.clone(), find, 2, |_| {});
    let plan = &shrunk.trial.plan;
    assert!(before.plan.steps.len() > 6 && plan.steps.len() <= 2, "{:?}", plan.steps);
    assert_eq!(plan.groups.keys().collect::<Vec<_>>(), ["billing"]);
    assert_eq!(plan.producers.keys().collect::<Vec<_>>(), ["shop"]);
    assert!(shrunk.trial.history.events.len() * 4 < before.history.events.len());

    let file = shrunk.to_file("A test.");
    let loaded = plan_of(&file);
    let again = unexpected(&run_trial(&loaded, None, loaded.run.seed));
    assert!(again.iter().any(|find| find.anomaly == TWICE), "{file}");
}

#[test]
fn a_wrong_final_state_shrinks_to_the_fault_that_causes_it() {
    let text = r#"
        scenario = 1
        title = "lost"
        cluster.brokers = 1
        topics.orders = {}
        producers.shop = { topic = "orders", records = 40, every = "10ms", key = "k", value = "{i}" }
        step = [
            { at = "1s", do = "pause", node = "b1", for = "100ms" },
            { at = "5s", do = "delete-records", partition = "orders-0", before = "end" },
        ]
        [[expect]]
        of = "orders"
        result = "k|39"
    "#;
    let trial = run_trial(&plan_of(text), None, 1);
    let find = unexpected(&trial).remove(0);
    let [file, in_parallel] = [1, 2]
        .map(|threads| shrink(trial.clone(), find.clone(), threads, |_| {}).to_file("A test."));
    assert_eq!(file, in_parallel);
    let plan = plan_of(&file);
    assert!(plan.steps.len() == 1 && plan.producers["shop"].records < 40, "{plan:?}");
    assert_eq!(unexpected(&run_trial(&plan, None, plan.run.seed))[0].anomaly, Anomaly::WrongState);
}

#[test]
fn a_moved_fault_is_injected_at_its_event() {
    let first = run_trial(&plan_of(NOISY), None, 1);
    let mut fired = 0;
    for seed in 0..8 {
        let plan = onto_event(&first, &mut ChaCha8Rng::seed_from_u64(seed)).unwrap();
        let moved =
            plan.steps.iter().position(|it| matches!(it.trigger, Trigger::When { .. })).unwrap();
        let trial = run_trial(&Arc::new(plan), None, 1);
        let step = trial.history.events.iter().find(|event| {
            matches!(event.kind.trial(), Some(TrialEvent::Step { step, .. }) if *step == moved)
        });
        let mut events = occurrences(&trial.history).into_iter();
        let event = events.find(|it| it.trigger(&trial.plan) == trial.plan.steps[moved].trigger);
        assert_eq!(step.map(|it| it.at), event.map(|it| it.at));
        fired += usize::from(step.is_some());
    }
    assert!(fired >= 4, "{fired}");
}

#[test]
fn generated_plans_are_fitted_to_apache_kafka_or_counted() {
    let release = Some("4.4.0".to_owned());
    let space = SearchSpace::named("stress-classic-groups", &[]).unwrap();
    let seed = (0..20).find(|seed| {
        let obstacles = space.plan(*seed).unwrap().obstacles();
        !obstacles.is_empty() && obstacles.iter().all(|it| matches!(it.part, Part::Step(_)))
    });
    let fitted = space.on(release.clone()).plan(seed.unwrap()).unwrap();
    assert_eq!(fitted.obstacles(), []);
    assert!(!fitted.has_broker_bugs() && crate::search_space::is_valid(&fitted));

    let small = ["cluster.config.offsets.topic.segment.bytes=4096".to_owned()];
    let spaces = vec![SearchSpace::named("producers", &small).unwrap().on(release)];
    let hunt = Hunt { spaces, seeds: 0..=2, shard: Shard { index: 0, count: 1 }, variations: 1 };
    let mut summary = Summary::default();
    let ran = hunt.run(0, 1, |of_seed| {
        summary.merge(of_seed);
        ControlFlow::Continue(())
    });
    ran.unwrap();
    assert_eq!((summary.seeds, summary.trials), (3, 0));
    assert_eq!(summary.left_out.into_values().collect::<Vec<_>>(), [3]);
}
