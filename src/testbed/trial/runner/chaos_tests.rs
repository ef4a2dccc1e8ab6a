//! Tests that faults hit the work, and that only those which do count as evidence.

use std::sync::Arc;

use retrial_plan::{Guarantee, Plan};
use retrial_verdicts::{Checker, TrialEnd, Verdict};

use super::{run_trial, tests::plan_of};

/// Returns a plan with these keys, which is otherwise as plain as a newcomer would write it.
fn plan(keys: &str) -> Arc<Plan> {
    plan_of(&format!(
        "scenario = 1
        cluster.brokers = 3
        topics.orders.replication-factor = 3
        producers.shop.topic = 'orders'
        producers.shop.records = 8
        groups.billing.topics = ['orders']
        groups.billing.config.auto.offset.reset = 'earliest'
        {keys}"
    ))
}

const COMMITS_LAST: &str = "groups.billing.app.loop = ['poll', 'process', 'commit']";

fn is_violated(plan: &Arc<Plan>, seed: u64, guarantee: Guarantee, of: &str) -> bool {
    let trial = run_trial(plan, None, seed);
    assert_eq!((&trial.end, &trial.unfired), (&TrialEnd::Finished, &Vec::new()), "seed {seed}");
    matches!(Checker::of(&trial.history).check(guarantee, of), Verdict::Violated { .. })
}

#[test]
fn each_classic_mistake_shows_within_twenty_seeds() {
    use Guarantee::*;
    for (mistake, guarantee, of) in [
        (
            "groups.billing.app.loop = ['poll', 'commit', 'process']",
            ProcessedAtLeastOnce,
            "billing",
        ),
        (COMMITS_LAST, ProcessedAtMostOnce, "billing"),
        ("producers.shop.config.acks = 1", AckedRecordsSurvive, "shop"),
        ("producers.shop.config.enable.idempotence = false", NoDuplicateAppend, "shop"),
    ] {
        for (pace, first) in [("0s", 1), ("1s", 77)] {
            let plan = plan(&format!("{mistake}\nproducers.shop.every = '{pace}'\n[chaos]"));
            let shows = (first..first + 20).any(|seed| is_violated(&plan, seed, guarantee, of));
            assert!(shows, "{mistake}, every {pace}, from seed {first}");
        }
    }
}

#[test]
fn aimed_faults_all_fire_before_a_fixed_end_and_repeat_as_steps() {
    let plan =
        plan(&format!("{COMMITS_LAST}\nproducers.shop.every = '1s'\nrun.end = '9s'\n[chaos]"));
    for seed in 1..=4 {
        let trial = run_trial(&plan, None, seed);
        assert!(trial.passed() && !trial.plan.steps.is_empty(), "seed {seed}: {:?}", trial.unfired);
        let written = plan_of(&retrial_scenario::to_toml(&trial.plan));
        assert_eq!(run_trial(&written, None, seed).digest(), trial.digest());
    }
}

#[test]
fn a_fault_counts_only_if_it_lasts_into_the_work() {
    use Guarantee::*;
    // A record is sent every ten seconds.
    let crash = "id = 'kill', do = 'crash', node = 'billing/1' }, { after = 'kill', do = 'restart', node = 'billing/1'";
    for (when, fault, guarantee, of, is_hit) in [
        ("at = '1s'", crash, ProcessedAtMostOnce, "billing", false),
        ("at = '15s'", crash, ProcessedAtLeastOnce, "billing", false),
        ("when = 'polled'", crash, ProcessedAtLeastOnce, "billing", true),
        ("when = 'sent'", crash, NoDuplicateAppend, "shop", false),
        ("at = '15s'", "do = 'hold', node = 'shop', for = '1s'", NoDuplicateAppend, "shop", false),
        ("at = '15s'", "do = 'hold', node = 'shop', for = '9s'", NoDuplicateAppend, "shop", true),
        ("at = '15s'", "do = 'pause', node = 'b1', for = '1s'", AckedRecordsSurvive, "shop", false),
        ("at = '15s'", "do = 'pause', node = 'b1', for = '9s'", AckedRecordsSurvive, "shop", true),
        (
            "at = '15s'",
            "do = 'stall', node = 'billing/1', for = '1s'",
            ProcessedAtMostOnce,
            "billing",
            false,
        ),
        (
            "at = '15s'",
            "do = 'stall', node = 'billing/1', for = '9s'",
            ProcessedAtMostOnce,
            "billing",
            true,
        ),
    ] {
        let step = format!("step = [{{ {when}, {fault} }}]");
        let plan = plan(&format!("{COMMITS_LAST}\nproducers.shop.every = '10s'\n{step}"));
        let verdict = Checker::of(&run_trial(&plan, None, 1).history).check(guarantee, of);
        let Verdict::Holds { under, .. } = verdict else { panic!("{step}: {verdict:?}") };
        assert_eq!(
            (under.survived.len(), under.missed),
            if is_hit { (1, 0) } else { (0, 1) },
            "{step}"
        );
    }
}
