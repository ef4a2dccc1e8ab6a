//! Builds hand-written trials: lesson 12 as it should be, and one in which everything goes wrong.

use std::{sync::Arc, time::Duration};

use retrial_plan::{Expectation, ExpectedVerdict, Plan};
use retrial_scenario::Scenario;
use retrial_script::history_of;
use retrial_verdicts::{Trial, TrialEnd, UnfiredStep, check_expectations};

const LESSON: &str = r#"
scenario = 1
title = "At-most-once: commit first, crash, and three records are gone"
network.latency = "1ms"
step = [
    { id = "kill", when = "processing", of = "billing/1", record = "orders-0@2", do = "crash", node = "billing/1", say = """
billing/1 polled offsets 0..4 and committed 5 before touching any of them.
Records 0 and 1 are charged. It dies holding record 2.
""" },
    { after = "kill", wait = "1s", do = "restart", node = "billing/1", say = "The replacement asks for the committed offset and gets 5." },
]
expect = [
    { guarantee = "processed-at-most-once", of = "billing", verdict = "holds" },
    { guarantee = "processed-at-least-once", of = "billing", verdict = "violated", records = ["orders-0@2..4"], cause = "committed-before-processing", say = "Three charges were never made: lost to billing, not by Kafka." },
    { fact = "committed", of = "billing orders-0", is = 10 },
]
[topics.orders]
[producers.shop]
topic = "orders"
records = 10
every = "5ms"
[groups.billing]
topics = ["orders"]
app.loop = ["poll", "commit", "process"]
app.process = "20ms"
"#;

pub(crate) fn plan() -> Plan {
    let scenario = Scenario::load("12-commit-before-processing", "12", LESSON, &[]);
    (*scenario.unwrap_or_else(|problems| panic!("{problems}")).plan).clone()
}

/// The group committed 5, the member crashed while processing 2, and its replacement continued at 5.
pub(crate) const COMMITTED_FIRST: &str = "
    shop acks 0..9
    shop is-done
    wait 3000
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..4
    billing/1 commits 5
    billing/1 processes 0..1
    billing/1 begins 2
    step 0 billing/1 crashes
    wait 1000
    step 1 billing/1 boots
    wait 5000
    billing/1 joins 2 orders-0
    billing/1 starts 5 committed
    billing/1 polls 5..9
    billing/1 commits 10
    billing/1 processes 5..9
    trial checks
    log 0..9
    left state Stable
    left committed 10";

/// A retry duplicated a record, sends failed, a step never fired, and the trial made no progress.
const FAILING: &str = "
    shop sends shop#0 shop#1 shop#2 shop#3
    shop suffers network-partition shop -> b1
    wait 30
    shop retries orders-0 -1
    wait 30
    shop retries orders-0 -1
    wait 100
    shop gives-up-on shop#2 shop#3
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..2
    billing/1 processes 0
    billing/1 commits 3
    billing/1 errs CommitFailedException the group has already rebalanced
    billing/1 errs CommitFailedException the group has already rebalanced
    wait 60000
    stuck the limit of 1m
    log 0..1 2=shop#0 3=shop#1
    left committed 3";

/// Returns a checked trial of the plan with this history.
pub(crate) fn trial(plan: Plan, lines: &str) -> Trial {
    let history = history_of(lines);
    Trial {
        variant: None,
        seed: 1,
        expectation_results: check_expectations(&plan, &history),
        plan: Arc::new(plan),
        unfired: Vec::new(),
        problems: Vec::new(),
        impact: Default::default(),
        world: 1,
        messages: 0,
        virtual_time: Duration::from_millis(9300),
        coverage_points: Default::default(),
        reached: Default::default(),
        has_random_addresses: false,
        store: Default::default(),
        end: TrialEnd::Finished,
        history,
    }
}

pub(crate) fn lesson() -> Trial {
    let mut lesson = trial(plan(), COMMITTED_FIRST);
    let topics = &mut lesson.history.setup.topics;
    topics.retain(|name, _| &**name == "orders");
    topics["orders"].partitions = 1;
    lesson
}

pub(crate) fn failing_trial() -> Trial {
    let mut plan = plan();
    if let Expectation::Guarantee { verdict, .. } = &mut plan.expectations[0] {
        *verdict = ExpectedVerdict::Violated;
    }
    let progress = "processing reached 0 of 1".to_owned();
    Trial {
        seed: 17,
        world: 17,
        unfired: vec![UnfiredStep { step: 0, progress }],
        end: TrialEnd::NoProgress { what: "the limit of 1m".to_owned() },
        ..trial(plan, FAILING)
    }
}
