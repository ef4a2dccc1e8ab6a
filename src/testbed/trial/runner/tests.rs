//! Tests whole trials, from plan to history.

use std::sync::Arc;

use retrial_history::{
    EventKind, FinalEvent, GroupChange, LoggedRecord, MachineEvent, Outcome, ProgramEvent,
    TrialEvent,
};
use retrial_plan::Plan;
use retrial_scenario::Scenario;
use retrial_types::SortedSet;
use retrial_verdicts::TrialEnd;

use super::run_trial;

pub(super) fn plan_of(text: &str) -> Arc<Plan> {
    let scenario = Scenario::load("trial", "trial", text, &[]);
    scenario.unwrap_or_else(|problems| panic!("{problems}")).plan
}

/// Returns a plan with two brokers, a producer of ten records and a group of two.
fn plan(steps: &str) -> Arc<Plan> {
    let text = format!(
        r#"
scenario = 1
title = "a trial"
step = [{steps}]
expect = [{{ guarantee = "processed-exactly-once", of = "billing", verdict = "holds" }}]
[cluster]
brokers = 2
[topics.orders]
partitions = 2
[producers.shop]
topic = "orders"
records = 10
every = "5ms"
[groups.billing]
topics = ["orders"]
members = 2
app = {{ loop = ["poll", "process", "commit"], process = "1ms" }}
config = {{ enable.auto.commit = false, auto.offset.reset = "earliest" }}
"#
    );
    plan_of(&text)
}

#[test]
fn records_are_sent_processed_committed_and_read_back() {
    let trial = run_trial(&plan(""), None, 1);
    assert_eq!(trial.end, TrialEnd::Finished);
    assert!(trial.passed(), "{:?}", trial.expectation_results);
    let count = |wanted: fn(&EventKind) -> bool| {
        trial.history.events.iter().filter(|event| wanted(&event.kind)).count()
    };
    let acked = count(|kind| {
        matches!(kind.program(), Some(ProgramEvent::SendEnded { outcome: Outcome::Ok, .. }))
    });
    assert_eq!(acked, 10);
    assert_eq!(count(|kind| matches!(kind.program(), Some(ProgramEvent::Processed { .. }))), 10);
    assert_eq!(count(|kind| matches!(kind.final_event(), Some(FinalEvent::Log { .. }))), 2);
    assert!(
        count(|kind| matches!(kind.group(), Some((_, GroupChange::OffsetsCommitted { .. })))) > 0
    );
    assert_eq!(run_trial(&plan(""), None, 1).digest(), trial.digest());
    assert_ne!(run_trial(&plan(""), None, 2).digest(), trial.digest());
}

#[test]
fn every_event_but_a_machines_first_names_its_cause() {
    let trial = run_trial(&plan(""), None, 1);
    let mut known = SortedSet::new();
    for event in &trial.history.events {
        assert!(event.cause.is_some() || !known.contains(&event.node), "{event:?}");
        assert!(event.cause.is_none_or(|cause| cause < event.id), "{event:?}");
        known.insert(event.node.clone());
    }
}

#[test]
fn a_step_that_never_fires_fails_the_trial_and_says_how_close_it_came() {
    let step = r#"{ when = "committed", of = "billing", count = 900, do = "crash", node = "b1" }"#;
    let trial = run_trial(&plan(step), None, 1);
    assert!(!trial.passed());
    let progress = &trial.unfired[0].progress;
    assert!(progress.starts_with("committed of billing reached "), "{progress}");
    assert!(progress.ends_with(" of 900"), "{progress}");
}

#[test]
fn a_step_fires_before_anything_else_happens() {
    let step =
        r#"{ when = "acked", of = "shop", count = 3, do = "pause", node = "b2", for = "1s" }"#;
    let trial = run_trial(&plan(step), None, 1);
    assert!(trial.passed(), "{:?}", trial.expectation_results);
    let events = &trial.history.events;
    let fired =
        events.iter().position(|event| matches!(event.kind.trial(), Some(TrialEvent::Step { .. })));
    let fired = fired.expect("it fired");
    assert!(matches!(events[fired - 1].kind.program(), Some(ProgramEvent::SendEnded { .. })));
    assert_eq!(events[fired].cause, Some(events[fired - 1].id));
    assert_eq!(events[fired + 1].kind.machine(), Some(&MachineEvent::Paused));
}

#[test]
fn the_limit_cuts_off_members_that_wait_for_a_session_to_expire() {
    let stop = r#"{ when = "joined", of = "billing/1", do = "stop", node = "billing/1" }"#;
    let mut plan = Arc::unwrap_or_clone(plan(stop));
    plan.run.limit = Some("2m".parse().unwrap());
    let config = &mut plan.groups.get_mut("billing").unwrap().config;
    config.insert("group.instance.id".into(), "m{i}".into());
    config.insert("session.timeout.ms".into(), "1800000".into());
    let trial = run_trial(&Arc::new(plan), None, 1);
    let mut events = trial.history.events.iter().filter_map(|event| event.kind.trial());
    assert!(events.any(|event| {
        matches!(event, TrialEvent::CutOff { client, key, .. } if (&**client, &**key) == ("billing/2", "run.limit"))
    }));
}

/// A leaked task or machine would keep the plan alive.
#[test]
fn a_trial_leaves_nothing_in_memory() {
    let plans = [
        "",
        r#"{ id = "s", at = "1s", do = "crash", node = "b2" }, { after = "s", wait = "1s", do = "restart", node = "b2" }"#,
        r#"{ id = "s", at = "1s", do = "power-loss", node = "b2" }, { after = "s", wait = "1s", do = "restart", node = "b2" }"#,
        r#"{ at = "1s", do = "network-partition", for = "1s", links = ["b1 <-> b2"] }"#,
        r#"{ at = "1s", do = "hold", for = "1s", links = ["b1 <-> b2"] }"#,
        r#"{ at = "1s", do = "pause", for = "1s", node = "b2" }"#,
        r#"{ at = "1s", do = "reset", links = ["shop <-> b1"] }"#,
    ];
    for steps in plans {
        let plan = plan(steps);
        drop(run_trial(&plan, None, 1));
        assert_eq!(Arc::strong_count(&plan), 1, "{steps}");
    }
}

/// Runs 40 records through a topic with one segment per batch, and waits for the broker to clean it.
fn cleaned(policy: &str, producer: &str) -> Vec<LoggedRecord> {
    let plan = plan_of(&format!(
        r#"
scenario = 1
title = "a trial"
run.end = "40s"
expect = [{{ guarantee = "acked-records-survive", of = "shop", verdict = "holds" }}]
cluster.config = {{ log.retention.check.interval.ms = 1000, log.cleaner.backoff.ms = 1000 }}
topics.orders.config = {{ cleanup.policy = "{policy}", segment.ms = 1, min.cleanable.dirty.ratio = 0.01 }}
[producers.shop]
topic = "orders"
records = 40
every = "20ms"
{producer}
"#
    ));
    let trial = run_trial(&plan, None, 1);
    assert!(trial.passed(), "{:?}", trial.expectation_results);
    let log = trial.history.events.iter().find_map(|event| match event.kind.final_event()? {
        FinalEvent::Log { records, .. } => Some(records.to_vec()),
        _ => None,
    });
    log.unwrap()
}

#[test]
fn compaction_of_binary_keys_is_no_loss() {
    let log = cleaned("compact", "key = 'f{i%2}'\nkey-format = 'hex'");
    assert!(log.len() < 40);
    assert_eq!(log.last().unwrap().key.as_deref(), Some("\\xf1"));
}

#[test]
fn retention_of_old_timestamps_is_no_loss() {
    let old = ["'2020-01-01T00:00:00Z'"; 20].join(", ");
    let new = ["'1767225600{i%10}00'"; 20].join(", ");
    let log = cleaned("delete", &format!("timestamp = '{{sample}}'\nsamples = [{old}, {new}]"));
    assert!(log.len() < 40);
    assert_eq!(log.last().unwrap().timestamp.0, 1_767_225_600_900);
}

#[test]
fn a_trial_in_which_time_stands_still_ends_with_an_error() {
    let end = |wait| {
        let plan = plan_of(&format!(
            "scenario = 1
            network.latency = '0s'
            topics.orders = {{}}
            producers.shop = {{ topic = 'orders', records = 3 }}
            groups.billing = {{ topics = ['orders'], config.fetch.max.wait.ms = {wait} }}"
        ));
        let (sender, receiver) = std::sync::mpsc::channel();
        let run = move || sender.send(run_trial(&plan, None, 1).end).is_ok();
        std::thread::Builder::new().spawn(run).unwrap();
        receiver.recv_timeout(std::time::Duration::from_secs(300)).expect("the trial ends")
    };
    assert_eq!(end(500), TrialEnd::Finished);
    let end = end(0);
    assert!(
        matches!(&end, TrialEnd::NoProgress { what } if what.contains("stands still")),
        "{end:?}"
    );
}
