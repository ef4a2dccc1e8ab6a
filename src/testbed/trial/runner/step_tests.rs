//! Tests steps of a replicated cluster: the machines of a role, the events that fire steps, and the operator's actions.

use std::sync::Arc;

use retrial_history::{
    ClientEvent, EventKind, FaultKind, FinalEvent, LogChange, Loss, MachineEvent, PartitionChange,
    PositionReason, TrialEvent,
};
use retrial_plan::{Controllers, Guarantee, Plan};
use retrial_verdicts::{Checker, Trial, TrialEnd, Verdict};

use super::{run_trial, tests::plan_of};

/// Returns a plan with three combined brokers, and two partitions of three replicas, led first by b1 and b2.
fn plan(steps: &str) -> Arc<Plan> {
    let text = format!(
        r#"
scenario = 1
title = "steps of a cluster"
run.end = "60s"
step = [{steps}]
expect = [
    {{ guarantee = "acked-records-survive", of = "shop", verdict = "holds" }},
    {{ guarantee = "cluster-heals", of = "cluster", verdict = "holds" }},
]
[cluster]
brokers = 3
config.min.insync.replicas = 2
config.offsets.topic.num.partitions = 1
[topics.orders]
partitions = 2
replication-factor = 3
[producers.shop]
topic = "orders"
records = 600
every = "50ms"
"#
    );
    plan_of(&text)
}

fn passes(steps: &str) -> Trial {
    passing(&plan(steps))
}

/// Runs the plan's trial, which must end and pass.
fn passing(plan: &Arc<Plan>) -> Trial {
    let trial = run_trial(plan, None, 1);
    let judged: Vec<_> =
        trial.expectation_results.iter().map(|judgement| &judgement.actual).collect();
    assert_eq!(trial.end, TrialEnd::Finished, "{judged:?}");
    assert!(trial.passed(), "{:?} {judged:?}", trial.unfired);
    trial
}

fn is_step(kind: &EventKind, step: usize) -> bool {
    matches!(kind.trial(), Some(TrialEvent::Step { step: fired, .. }) if *fired == step)
}

/// Returns the machines that the plan's step acted on at once, each with the effect.
fn done_by(trial: &Trial, step: usize) -> Vec<String> {
    let events = &trial.history.events;
    let id = events.iter().find(|event| is_step(&event.kind, step)).expect("it fired").id;
    let done = events.iter().filter(|event| event.cause == Some(id));
    let text = |kind: &EventKind| match kind.machine() {
        Some(MachineEvent::Stopped { .. }) => Some("stopped".to_owned()),
        Some(MachineEvent::Started { .. }) => Some("started".to_owned()),
        Some(MachineEvent::Paused) => Some("paused".to_owned()),
        Some(MachineEvent::Resumed) => Some("resumed".to_owned()),
        Some(MachineEvent::Fault { fault: FaultKind::NetworkPartition, what }) => {
            Some(what.to_string())
        }
        Some(MachineEvent::Healed { what }) => Some(format!("healed {what}")),
        _ => None,
    };
    done.filter_map(|event| Some(format!("{}: {}", event.node, text(&event.kind)?))).collect()
}

#[test]
fn a_restart_of_a_role_hits_the_crashed_machine_after_the_role_has_moved() {
    let steps = r#"
    { id = "kill", when = "acked", of = "orders-0", count = 20, do = "crash", node = "leader:orders-0" },
    { id = "elected", when = "elected", of = "orders-0", after = "kill", do = "network-partition", links = ["leader:orders-0 -> followers:orders-0"], for = "1s" },
    { after = "elected", wait = "15s", do = "restart", node = "step:kill" },
"#;
    let trial = passes(steps);
    assert_eq!(done_by(&trial, 0), ["b1: stopped"]);
    let partitioned =
        ["b2: sever b2 -> b1", "b2: sever b2 -> b3", "b2: healed b2 -> b1", "b2: healed b2 -> b3"];
    assert_eq!(done_by(&trial, 1), partitioned);
    assert_eq!(done_by(&trial, 2), ["b1: started"]);
}

#[test]
fn a_pause_of_a_role_ends_on_the_machine_that_was_paused() {
    let steps = r#"
    { id = "pause", at = "10s", do = "pause", node = "leader:orders-0", for = "20s" },
    { when = "fenced", of = "b1", after = "pause", do = "note" },
    { id = "asked", when = "elected", of = "b2", after = "pause", do = "pause", node = "controller", for = "100ms" },
    { when = "isr-expanded", of = "b1", after = "asked", do = "note" },
"#;
    let trial = passes(steps);
    assert_eq!(done_by(&trial, 0), ["b1: paused", "b1: resumed"]);
    let fired = |step: usize| trial.history.events.iter().any(|event| is_step(&event.kind, step));
    assert!((0..4).all(fired), "fenced, elected, and in the ISR again");
}

#[test]
fn a_fault_on_an_isr_hits_all_its_replicas_and_the_leader_first() {
    let steps = r#"
    { at = "5s", do = "crash", node = "b2" },
    { id = "back", when = "elected", of = "orders-1", do = "restart", node = "b2" },
    { id = "cut", when = "isr-expanded", of = "orders-1", after = "back", do = "crash", node = "isr:orders-1" },
    { after = "cut", wait = "2s", do = "restart", node = "step:cut" },
"#;
    let trial = passes(steps);
    assert_eq!(done_by(&trial, 2), ["b3: stopped", "b1: stopped", "b2: stopped"]);
    assert_eq!(done_by(&trial, 3), ["b3: started", "b1: started", "b2: started"]);
}

#[test]
fn an_operator_adds_a_broker_moves_a_partition_to_it_and_adds_another() {
    let steps = r#"
    { at = "5s", do = "add-broker", node = "b4" },
    { id = "in", when = "unfenced", of = "b4", do = "reassign", partition = "orders-0", replicas = ["b4", "b3"] },
    { after = "in", wait = "10s", do = "elect", partition = "orders-0", election = "preferred", rejected = "ElectionNotNeededException" },
    { after = "in", wait = "15s", do = "add-partitions", topic = "orders", partitions = 3 },
    { after = "in", wait = "16s", do = "alter-config", topic = "orders", config.min.insync.replicas = 1 },
    { at = "50s", do = "network-partition", links = ["leader:orders-0 -> follower:orders-0"], for = "1s" },
"#;
    let trial = passes(steps);
    let rejected = trial.history.events.iter().filter_map(|event| match event.kind.client() {
        Some(ClientEvent::Error { message, .. }) if &*event.node == "trial" => Some(&**message),
        _ => None,
    });
    // The reassignment removed the leader, and the controller elected b4 at once.
    assert_eq!(rejected.collect::<Vec<_>>(), ["the broker answered ElectionNotNeeded"]);
    assert_eq!(done_by(&trial, 5), ["b4: sever b4 -> b3", "b4: healed b4 -> b3"]);
    let logs = trial.history.events.iter().filter_map(|event| match event.kind.final_event() {
        Some(FinalEvent::Log { partition, .. }) => Some(partition.to_string()),
        _ => None,
    });
    assert_eq!(logs.collect::<Vec<_>>(), ["orders-0", "orders-1", "orders-2"]);
    let looked_into = trial.history.events.iter().any(|event| {
        &*event.node == "b4" && matches!(event.kind.log(), Some((_, LogChange::Found { .. })))
    });
    assert!(looked_into, "b4 was added, and holds orders-0");
}

#[test]
fn the_controller_may_be_a_machine_that_is_not_a_broker() {
    let steps = r#"
    { id = "kill", at = "10s", do = "crash", node = "controller" },
    { when = "controller-elected", after = "kill", do = "restart", node = "step:kill" },
    { at = "30s", do = "pause", node = "standby", for = "1s" },
"#;
    let mut plan = Plan::clone(&plan(steps));
    plan.cluster.controllers = Controllers::Dedicated(3);
    let trial = passing(&Arc::new(plan));
    let hit = done_by(&trial, 0);
    assert!(hit.len() == 1 && hit[0].starts_with('c') && hit[0].ends_with(": stopped"), "{hit:?}");
    assert_eq!(done_by(&trial, 1), [hit[0].replace("stopped", "started")]);
    let paused = done_by(&trial, 2);
    assert!(paused.len() == 2 && paused[0].starts_with('c'), "{paused:?}");
}

#[test]
fn a_broker_that_is_stopped_gives_its_leaderships_away_and_starts_again_when_it_has_ended() {
    let steps = r#"
    { id = "leave", when = "acked", of = "orders-0", count = 20, do = "stop", node = "leader:orders-0" },
    { after = "leave", wait = "1ms", do = "restart", node = "step:leave" },
"#;
    let trial = passes(steps);
    let accepted = Checker::of(&trial.history).check(Guarantee::WritesAccepted, "shop");
    assert!(matches!(accepted, Verdict::Holds { .. }), "{accepted:?}");
    let position = |wanted: &dyn Fn(&EventKind) -> bool| {
        let events = trial.history.events.iter();
        events.filter(|event| event.node == "b1".into()).position(|event| wanted(&event.kind))
    };
    let stopped = position(&|kind| {
        matches!(kind.machine(), Some(MachineEvent::Stopped { loss: Loss::Nothing }))
    });
    let again =
        position(&|kind| matches!(kind.machine(), Some(MachineEvent::Started { incarnation: 2 })));
    assert!(stopped.is_some() && stopped < again, "{stopped:?} {again:?}");
    let id = |wanted: &dyn Fn(&EventKind) -> bool| {
        trial.history.events.iter().find(|event| wanted(&event.kind)).map(|event| event.id)
    };
    let moved = id(
        &|kind| matches!(kind.partition_change(), Some((_, PartitionChange::Elected { was: Some(was), leader: Some(leader), .. })) if *was == "b1".into() && leader != was),
    );
    let ended = id(&|kind| matches!(kind.machine(), Some(MachineEvent::Stopped { .. })));
    assert!(moved.is_some() && moved < ended, "{moved:?} {ended:?}");
    // b1 waits until the other brokers know of the move, up to their next heartbeat. It does not replicate meanwhile,
    // because it has left the ISR and must not return to it.
    let follows = |kind: &EventKind| matches!(kind.log(), Some((partition, LogChange::Replicated { .. })) if partition.to_string() == "orders-0");
    let appends = |kind: &EventKind| matches!(kind.log(), Some((partition, LogChange::Appended { .. })) if partition.to_string() == "orders-0");
    let between = |node: &str, of: &dyn Fn(&EventKind) -> bool| {
        let events = trial.history.events.iter().filter(|event| event.node == node.into());
        let within = |id| moved < Some(id) && Some(id) < ended;
        events.filter(|event| within(event.id) && of(&event.kind)).count()
    };
    assert!(between("b2", &appends) > 10, "{}", between("b2", &appends));
    assert_eq!(between("b1", &follows), 0);
}

#[test]
fn a_crash_ends_the_wait_for_a_broker_that_leaves() {
    let steps = r#"
    { id = "leave", at = "10s", do = "stop", node = "b1" },
    { id = "again", after = "leave", wait = "1ms", do = "restart", node = "b1" },
    { id = "killed", after = "again", wait = "1ms", do = "crash", node = "b1" },
    { after = "killed", wait = "20s", do = "restart", node = "b1" },
"#;
    let trial = passes(steps);
    assert_eq!(done_by(&trial, 2), ["b1: stopped"]);
    assert_eq!(done_by(&trial, 3), ["b1: started"]);
}

#[test]
fn a_step_on_a_role_without_a_machine_fails_the_trial() {
    let steps = r#"
    { id = "kill", at = "0s", do = "crash", node = "controller" },
    { after = "kill", wait = "1s", do = "restart", node = "step:kill" },
    { id = "pause", at = "10s", do = "pause", node = "leader:orders-0", for = "1s" },
    { at = "20s", do = "network-partition", links = ["step:pause -> step:pause"], for = "1s" },
"#;
    let reported = [
        (0, "no machine was `controller` at 0.000s"),
        (1, "step `kill` did not fire"),
        (3, "its links joined no two machines at 20.000s"),
    ];
    misses(steps, &reported);
}

/// Regression test: this made the driver panic.
#[test]
fn a_step_that_wipes_the_disk_of_a_machine_that_is_up_fails_the_trial() {
    let steps = r#"
    { id = "wipe", at = "10s", do = "wipe-disk", node = "b2" },
    { after = "wipe", wait = "1s", do = "restart", node = "b2" },
    { id = "pause", at = "20s", do = "pause", node = "followers:orders-0", for = "1s" },
    { after = "pause", wait = "10ms", do = "wipe-disk", node = "step:pause" },
"#;
    let reported = [
        (0, "b2, whose disk it wipes, was up at 10.000s"),
        (1, "step `wipe` did not fire"),
        (3, "b2, whose disk it wipes, was up at 20.010s"),
    ];
    misses(steps, &reported);
}

/// Regression test: the machine was marked as down while it ran, so its restart made the driver panic.
#[test]
fn a_machine_may_crash_as_soon_as_it_has_started() {
    let steps = r#"
    { id = "kill", when = "started", of = "b2", do = "crash", node = "b2" },
    { after = "kill", wait = "1s", do = "restart", node = "b2" },
"#;
    let trial = run_trial(&plan(steps), None, 1);
    assert_eq!(trial.end, TrialEnd::Finished);
    assert!(trial.unfired.is_empty(), "{:?}", trial.unfired);
}

/// Asserts that the trial ends with these steps unfired, and fails because of them.
#[track_caller]
fn misses(steps: &str, reported: &[(usize, &str)]) {
    let trial = run_trial(&plan(steps), None, 1);
    assert_eq!(trial.end, TrialEnd::Finished);
    assert!(!trial.passed());
    let unfired = trial.unfired.iter().map(|it| (it.step, it.progress.as_str()));
    assert_eq!(unfired.collect::<Vec<_>>(), reported);
}

#[test]
fn a_reader_seeks_when_a_step_says_so() {
    let steps = r#"{ at = "5s", do = "seek", node = "tail", to = 3 },
        { at = "9s", do = "seek", node = "tail", to = "end" }]
        readers.tail.assign = ["orders-0"]
        readers.tail.seek = "beginning"
        #"#;
    let trial = passes(steps);
    let sought = trial.history.events.iter().filter_map(|event| match event.kind.client()? {
        ClientEvent::PositionSet { offset, why: PositionReason::Seek, .. } => Some(offset.0),
        _ => None,
    });
    let sought: Vec<i64> = sought.collect();
    assert!(matches!(sought[..], [3, end] if end > 10), "{sought:?}");
}

#[test]
fn a_bare_chaos_table_injects_faults_that_a_replicated_cluster_survives() {
    let plan = plan_of(
        "scenario = 1\ntitle = 'chaos'\ncluster.brokers = 3\ntopics.orders.replication-factor = 3\n\
         producers.shop = { topic = 'orders', records = 60, every = '1s' }\n[chaos]\n\
         [[expect]]\nguarantee = 'acked-records-survive'\nof = 'shop'\nverdict = 'holds'",
    );
    let trials = [1, 2, 3, 4].map(|seed| run_trial(&plan, None, seed));
    assert!(trials.iter().all(Trial::passed));
    assert!(trials.iter().any(|trial| trial.plan.steps.len() >= 5));
}
