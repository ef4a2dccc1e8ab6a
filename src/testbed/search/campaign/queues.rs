//! Tests the guarantees of share groups under faults of members, leaders and coordinators.

use proptest::{collection::vec, prelude::*, sample::select};
use retrial_plan::{
    App, Controllers, Expectation, GroupPlan, Guarantee, LoopStep, Plan, ProducerPlan, Start,
};
use retrial_verdicts::CoverageGoal;

use super::actors::{config, named_groups, named_producers, producer, topic_name, up_to};
use super::blank::{blank, cluster, topic};
use super::faults::{Kinds, Targets, faults, kinds};
use super::swarm::varied;
use super::{definition::Campaign, steps::span};

/// Share groups on three brokers with replication.
pub const QUEUES: Campaign = Campaign {
    name: "queues",
    claim: "a share group processes every record, and a leader locks each record for one member at a time",
    strategy: || varied(plans()),
    must_reach: &[
        CoverageGoal::MemberKilledWithUnfinishedRecords,
        CoverageGoal::DeliveredTwice,
        CoverageGoal::LeaderMoved,
        CoverageGoal::LockExpired,
        CoverageGoal::AcknowledgementRejected,
    ],
};

/// Milliseconds of load and faults before everything heals.
const LOAD_MS: u64 = 12_000;

prop_compose! {
    fn group()(
        members in 1..=4usize,
        (steps, mode) in select(loops()),
        process in (0..=20u64).prop_map(up_to),
        batch in select(vec!["1", "5", "50"]),
        acquire in select(vec!["batch_optimized", "record_limit"]),
        start in span(0..=3_000),
    ) -> GroupPlan {
        GroupPlan {
            topics: vec![topic_name(0)],
            members: (1..=members).map(|member| member.to_string()).collect(),
            start: Start::At(start),
            // No record is archived, because faults end fewer deliveries than the limit allows.
            share: Some(config(&[
                ("share.auto.offset.reset", "earliest"),
                ("share.delivery.count.limit", "10"),
                ("share.partition.max.record.locks", "100"),
            ])),
            app: App { steps, process, ..App::default() },
            config: config(&[
                ("max.poll.records", batch),
                ("share.acknowledgement.mode", mode),
                ("share.acquire.mode", acquire),
            ]),
            ..GroupPlan::default()
        }
    }
}

/// Returns loops that acknowledge after the work, each with its `share.acknowledgement.mode`.
fn loops() -> Vec<(Vec<LoopStep>, &'static str)> {
    use LoopStep::{Commit, CommitAsync, Poll, Process};
    vec![
        (vec![Poll, Process], "implicit"),
        (vec![Poll, Process, Commit], "implicit"),
        (vec![Poll, Process, CommitAsync], "explicit"),
    ]
}

pub(super) fn plans() -> impl Strategy<Value = Plan> {
    // Batches are small enough for a member to finish one while its lock lasts.
    let producers = vec(producer(1, vec![config(&[("batch.size", "2048")])]), 1..=2);
    (kinds(), 1..=3u32, producers, group()).prop_flat_map(
        |(kinds, partitions, producers, group)| {
            let plan = assemble(partitions, producers, group);
            let targets = Targets {
                brokers: ["b1", "b2", "b3"].map(Into::into).into(),
                members: plan.groups[0].members.clone(),
                producers: plan.producers.keys().cloned().collect(),
            };
            // Several power losses at once may lose acknowledged records.
            let steps = faults(Kinds { power_losses: false, ..kinds }, &targets, LOAD_MS);
            (Just(plan), steps).prop_map(|(plan, steps)| Plan { steps, ..plan })
        },
    )
}

fn assemble(partitions: u32, producers: Vec<ProducerPlan>, group: GroupPlan) -> Plan {
    let config = config(&[
        ("min.insync.replicas", "2"),
        ("offsets.topic.num.partitions", "1"),
        ("share.coordinator.state.topic.num.partitions", "2"),
        ("share.coordinator.state.topic.prune.interval.ms", "4000"),
        ("share.coordinator.snapshot.update.records.per.snapshot", "20"),
        ("group.share.record.lock.duration.ms", "5000"),
        ("group.share.min.record.lock.duration.ms", "5000"),
        ("group.share.heartbeat.interval.ms", "500"),
        ("group.share.min.heartbeat.interval.ms", "500"),
        ("group.share.session.timeout.ms", "6000"),
        ("group.share.min.session.timeout.ms", "6000"),
        ("broker.session.timeout.ms", "2000"),
        ("broker.heartbeat.interval.ms", "500"),
    ]);
    let claims = [Guarantee::ProcessedAtLeastOnce, Guarantee::LagDrains, Guarantee::OneLockHolder];
    let groups = named_groups(vec![group]);
    Plan {
        topics: [(topic_name(0), topic(partitions, 3))].into(),
        producers: named_producers(producers),
        expectations: groups
            .keys()
            .flat_map(|name| claims.map(|it| Expectation::holds(it, name)))
            .collect(),
        groups,
        ..blank("a generated plan", cluster(3, Controllers::default_for(3), config), LOAD_MS, 4)
    }
}
