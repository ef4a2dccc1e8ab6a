//! Tests that safe settings provide their delivery guarantees under machine, network and disk faults.
//!
//! The cluster, topics, consumer loops, settings and faults are generated. The expectations follow from the settings by
//! the rules in `claims.rs`.

use proptest::{collection::vec, prelude::*};
use retrial_plan::{ConfigMap, Controllers, GroupPlan, Plan, ProducerPlan, Start, TopicPlan};
use retrial_verdicts::CoverageGoal;

use super::actors::{config, group, named_groups, named_producers, producer, topic_name};
use super::blank::{blank, cluster, topic};
use super::faults::{Kinds, Targets, faults, kinds};
use super::swarm::varied;
use super::{claims::claims, definition::Campaign};

/// Clients with safe settings on brokers without replication.
pub const DELIVERY: Campaign = Campaign {
    name: "delivery",
    claim: "safe settings keep their delivery guarantees, under crashes, power losses, pauses and network faults",
    strategy: || varied(plans()),
    must_reach: &[
        CoverageGoal::MemberKilledBetweenProcessingAndCommit,
        CoverageGoal::RetryWasDuplicate,
        CoverageGoal::RecoveryCutTornTail,
        CoverageGoal::RebalanceWithUnfinishedRecords,
        CoverageGoal::CommitRejected,
        CoverageGoal::CoordinatorReloaded,
        CoverageGoal::SendOutcomeUnknown,
        CoverageGoal::PollTimeout,
        CoverageGoal::DeliveredTwice,
    ],
};

/// Milliseconds of load and faults before everything heals.
const LOAD_MS: u64 = 20_000;
const LATENCY_MS: u64 = 4;

fn plans() -> impl Strategy<Value = Plan> {
    let topics = vec((1..=6u32).prop_map(|partitions| topic(partitions, 1)), 1..=2);
    (1..=3u32, kinds(), topics, any::<bool>()).prop_flat_map(|(brokers, kinds, topics, small)| {
        let producers = vec(producer(topics.len(), settings()), 1..=3);
        let groups = vec(group(topics.len()), 1..=2);
        (producers, groups).prop_flat_map(move |(producers, groups)| {
            let plan = assemble(brokers, kinds, small, topics.clone(), producers, groups);
            let steps = faults(kinds, &targets(&plan), LOAD_MS);
            (Just(plan), steps).prop_map(|(plan, steps)| Plan { steps, ..plan })
        })
    })
}

fn settings() -> Vec<ConfigMap> {
    vec![
        // The defaults: idempotent, acks=all.
        config(&[]),
        config(&[("linger.ms", "0"), ("max.in.flight.requests.per.connection", "1")]),
        config(&[("linger.ms", "50"), ("batch.size", "512")]),
        config(&[("enable.idempotence", "false")]),
        config(&[
            ("enable.idempotence", "false"),
            ("acks", "1"),
            ("max.in.flight.requests.per.connection", "1"),
        ]),
        config(&[("request.timeout.ms", "1000"), ("delivery.timeout.ms", "5000")]),
    ]
}

fn assemble(
    brokers: u32,
    kinds: Kinds,
    small_segments: bool,
    topics: Vec<TopicPlan>,
    mut producers: Vec<ProducerPlan>,
    groups: Vec<GroupPlan>,
) -> Plan {
    let mut config = config(&[
        ("offsets.topic.replication.factor", "1"),
        ("transaction.state.log.replication.factor", "1"),
        ("offsets.topic.num.partitions", "4"),
        ("group.initial.rebalance.delay.ms", "500"),
    ]);
    if kinds.power_losses {
        // With one replica, only its disk can keep an acknowledged record.
        config.insert("log.flush.interval.messages".into(), "1".into());
    }
    if small_segments {
        config.insert("log.segment.bytes".into(), "4096".into());
        // A broker rejects a batch that is larger than a segment.
        for producer in &mut producers {
            producer.config.entry("batch.size".into()).or_insert("4096".into());
        }
    }
    // Each topic gets its first records before most faults, so that there is something to check for its groups.
    for topic in (0..topics.len()).map(topic_name) {
        if let Some(first) = producers.iter_mut().find(|producer| producer.topic == topic) {
            first.start = Start::default();
        }
    }
    let cluster = cluster(brokers, Controllers::default_for(brokers), config);
    let mut plan = Plan {
        topics: topics.into_iter().enumerate().map(|(i, topic)| (topic_name(i), topic)).collect(),
        producers: named_producers(producers),
        groups: named_groups(groups),
        ..blank("a generated plan", cluster, LOAD_MS, LATENCY_MS)
    };
    plan.expectations = claims(&plan, &[]);
    plan
}

fn targets(plan: &Plan) -> Targets {
    Targets {
        brokers: plan.cluster.broker_names().collect(),
        members: plan.groups.values().flat_map(|group| group.members.clone()).collect(),
        producers: plan.producers.keys().cloned().collect(),
    }
}
