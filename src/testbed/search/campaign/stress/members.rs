//! The stress campaigns for groups, pipelines and share groups.

use proptest::{prelude::*, test_runner::TestRng};
use retrial_plan::{
    Action, ClientLibrary, Controllers, EffectKind, End, EventName, Exemption, Expectation,
    Guarantee, LoopStep, MemberPlan, OnError, Plan, SeekTo, Span, Start, TextTemplate,
};

use super::parts::{LOAD_MS, add_step, fault_schedule};
use super::transactions::{OF_TRANSACTIONS, add_transactional};
use crate::campaign::actors::{config, first_partition, topic_name, up_to};
use crate::campaign::claims::{except, keep_claims};
use crate::campaign::fault_patterns::{FaultPattern, FaultSchedule, one_of};
use crate::campaign::groups;
use crate::campaign::nemeses::named;
use crate::campaign::pipelines::{PIPELINE, PRODUCER, SINK};
use crate::campaign::steps::link;

const OF_GROUPS: &[EventName] = {
    use EventName::*;
    &[OffsetsAccepted, OffsetsAccepted, RebalanceStarted, Rebalancing, Rebalanced, GroupLoaded]
};
const OF_MEMBERS: &[FaultPattern] = {
    use FaultPattern::*;
    &[
        LateRequests,
        LostResponses,
        LostResponses,
        IsolatedClient,
        ClientPause,
        ClientPause,
        ClientCrash,
    ]
};

pub(super) fn pipeline(plan: &mut Plan, rng: &mut TestRng) {
    let mut schedule = busy_pipeline(plan, 2, rng);
    schedule.patterns.extend([FaultPattern::NoFollowers; 2]);
    schedule.add_to(plan, rng);
}

pub(super) fn pipeline_stalls(plan: &mut Plan, rng: &mut TestRng) {
    use FaultPattern::*;
    let schedule = busy_pipeline(plan, 3, rng);
    // Each member has work.
    plan.topics[&topic_name(0)].partitions += 2;
    plan.producers[PRODUCER].key = Some(TextTemplate("{i}".into()));
    let patterns = vec![
        ClientPause,
        ClientPause,
        TwoPauses,
        ClientCrash,
        IsolatedClient,
        LateRequests,
        NoFollowers,
    ];
    FaultSchedule { patterns, clients: plan.groups[PIPELINE].members.clone(), ..schedule }
        .add_to(plan, rng);
}

/// Reduces the plan to a pipeline with `members` members and short sessions, and returns its fault schedule.
fn busy_pipeline(plan: &mut Plan, members: u32, rng: &mut TestRng) -> FaultSchedule {
    plan.steps.clear();
    plan.cluster.controllers = Controllers::Dedicated(1);
    plan.groups.shift_remove(SINK);
    plan.expectations
        .retain(|claim| !matches!(claim, Expectation::Guarantee { of, .. } if of == SINK));
    let producer = &mut plan.producers[PRODUCER];
    producer.records = 80;
    producer.every = Some(up_to(2 * LOAD_MS / producer.records));
    let group = &mut plan.groups[PIPELINE];
    group.members = (1..=members).map(|member| format!("{PIPELINE}/{member}")).collect();
    group.app.process = up_to(rng.random_range(0..=150));
    group
        .config
        .extend(config(&[("session.timeout.ms", "1500"), ("heartbeat.interval.ms", "300")]));
    // A filter that drops every record has transactions with nothing but offsets.
    if rng.random_bool(0.3) {
        group.app.effect = EffectKind::Upsert;
        plan.expectations.retain(
            |claim| !matches!(claim, Expectation::Guarantee { of, .. } if *of == topic_name(1)),
        );
        keep_claims(plan, |guarantee| guarantee != Guarantee::NoReadCycle);
    }
    if rng.random_bool(0.5) {
        groups::with_consumer_protocol(plan);
        plan.cluster.config.extend(config(&[("group.consumer.session.timeout.ms", "1500")]));
    }
    let is_first =
        plan.historical_bugs.changed().any(|(switch, _)| switch.key == "transaction-version");
    let schedule = fault_schedule(plan, OF_MEMBERS, &[OF_GROUPS, OF_TRANSACTIONS].concat());
    let member_events = &[EventName::OffsetsSent, EventName::OffsetsSent, EventName::Polled];
    FaultSchedule { has_late_packets: !is_first, member_events, ..schedule }
}

pub(super) fn group(plan: &mut Plan, rng: &mut TestRng) {
    stress_group(plan, &OF_MEMBERS[..3].repeat(2), rng);
}

pub(super) fn classic_group(plan: &mut Plan, rng: &mut TestRng) {
    use FaultPattern::*;
    let slow = [SlowClient, CrashInSlowRebalance, CrashInSlowAssignment];
    let mut patterns = [&slow[..], &[ClientCrash, LateRequests]].concat();
    // One member's session may end while it waits for the others.
    let group = &mut plan.groups[0];
    let short_session = config(&[("session.timeout.ms", "1000"), ("heartbeat.interval.ms", "300")]);
    group.member_config.insert(group.members[1].clone(), MemberPlan { config: short_session });
    // Only this library has a short request timeout here.
    if group.client == ClientLibrary::Java {
        patterns.extend([LateCommit; 4]);
    }
    stress_group(plan, &patterns.repeat(4), rng);
    // Static members rarely rebalance after the first time.
    let first = FaultSchedule {
        patterns: vec![CrashInSlowAssignment],
        during: 0..=0,
        ..of_members(plan, &[])
    };
    first.add_to(plan, rng);
}

fn of_members(plan: &Plan, patterns: &[FaultPattern]) -> FaultSchedule {
    let members = plan.groups[0].members.iter().filter(|name| !name.ends_with("twin"));
    FaultSchedule {
        may_lose_power: false,
        member_events: &[EventName::Committing, EventName::Committing, EventName::Joined],
        during: 9_000..=20_000,
        clients: members.cloned().collect(),
        ..fault_schedule(plan, patterns, &OF_GROUPS.repeat(2))
    }
}

/// Keeps the faults of the `groups` campaign. At the end a topic may grow or be created, so that no later rebalance can
/// mask a bug.
fn stress_group(plan: &mut Plan, patterns: &[FaultPattern], rng: &mut TestRng) {
    plan.cluster.controllers = Controllers::Dedicated(1);
    of_members(plan, patterns).add_to(plan, rng);
    plan.producers[0].records = 140;
    except(&mut plan.expectations, &[Guarantee::LagDrains], &[Exemption::StaleCommit]);
    // The operator may fail to create the second topic during the faults, and then there is nothing to check for its
    // producer.
    if let Some((second, _)) = plan.producers.get_index(1) {
        let claim = Expectation::holds(Guarantee::AckedRecordsSurvive, second);
        plan.expectations.retain(|it| *it != claim);
    }
    // Its members then keep reading for longer than the offsets of an empty group are kept.
    if plan.groups[0].app.steps.contains(&LoopStep::Commit) && rng.random_bool(0.25) {
        plan.run.end = End::At(Span::from_millis(85_000));
        plan.cluster.config.extend(config(&[
            ("offsets.retention.minutes", "1"),
            ("offsets.retention.check.interval.ms", "5000"),
        ]));
    }
    if rng.random_bool(0.5) && !plan.groups[0].config.contains_key("group.instance.id") {
        add_step(plan, 24_000, Action::AddPartitions { topic: topic_name(0), partitions: 10 });
    } else {
        groups::await_topic(plan, Span::from_millis(24_000));
    }
}

pub(super) fn queue(plan: &mut Plan, rng: &mut TestRng) {
    plan.steps.clear();
    plan.cluster.controllers = Controllers::Dedicated(1);
    plan.producers.truncate(1);
    plan.producers[0].records = 150;
    plan.producers[0].every = Some(up_to(100));
    if rng.random_bool(0.3) {
        plan.producers.clear();
        add_transactional(plan, "shop", "shop", &[2, 4], rng);
        add_transactional(plan, "web", "web", &[3, 6], rng);
        let share = plan.groups[0].share.as_mut().expect("it is a share group");
        share.extend(config(&[("share.isolation.level", "read_committed")]));
    }
    let group = &mut plan.groups[0];
    // The share partitions are initialised before the first fault. Kafka resets one if an initialisation request
    // arrives late.
    group.start = Start::default();
    group.app.process = up_to(rng.random_range(20..=90));
    group.config.extend(config(&[("max.poll.records", "5")]));
    if group.config["share.acknowledgement.mode"] == "explicit" {
        group.app.on_error = OnError::Release;
    }
    let timeout = one_of(&["300", "5000"], rng);
    plan.cluster.config.extend(config(&[("share.coordinator.write.timeout.ms", timeout)]));
    plan.expectations
        .push(Expectation::holds(Guarantee::AcknowledgedIsFinal, &plan.groups.keys()[0]));
    except(&mut plan.expectations, &[Guarantee::AcknowledgedIsFinal], &[Exemption::DeposedLeader]);
    let events = [EventName::Acquired, EventName::Settled, EventName::Settled];
    let mut patterns =
        vec![FaultPattern::ClientPause, FaultPattern::ClientCrash, FaultPattern::NoFollowers];
    if plan.groups[0].app.on_error == OnError::Release {
        patterns.extend([FaultPattern::HandlerFails; 6]);
    }
    let schedule = fault_schedule(plan, &patterns, &events);
    FaultSchedule { during: 1_000..=9_000, ..schedule }.add_to(plan, rng);
    if rng.random_bool(0.25) {
        let deletion = Action::DeleteRecords { partition: first_partition(), before: SeekTo::End };
        add_step(plan, rng.random_range(2_000..=9_000), deletion);
        keep_claims(plan, |it| it != Guarantee::ProcessedAtLeastOnce);
    }
    // A leader tries for 15 seconds to reach the share coordinator.
    if rng.random_bool(0.3) {
        let broker = rng.random_range(1..=3);
        let at = rng.random_range(3_000..=7_000);
        for other in [broker % 3 + 1, (broker + 1) % 3 + 1] {
            let links = link(named(&format!("b{broker}")), named(&format!("b{other}")), 0);
            add_step(plan, at, Action::Hold { links, lasts: Some(Span::from_millis(25_000)) });
        }
        plan.run.end = End::At(Span::from_millis(at + 25_000));
    }
}
