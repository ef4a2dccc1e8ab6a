//! The stress campaigns for replication, producers, log cleanup and the quorum.

use proptest::{prelude::*, test_runner::TestRng};
use retrial_plan::{
    Action, Controllers, EventName, Expectation, Guarantee, NodeRef, Plan, SeekTo, Span,
};

use super::parts::{
    FAULTS_MS, LOAD_MS, SAFE_DELETE_RETENTION_MS, add_producer, add_readers, add_step, compact,
    fault_schedule, keep_records, orders,
};
use crate::campaign::actors::{config, first_partition, topic_name};
use crate::campaign::claims::keep_claims;
use crate::campaign::fault_patterns::{FaultPattern, FaultSchedule, one_of};
use crate::campaign::steps::link;

pub(super) fn replication(plan: &mut Plan, rng: &mut TestRng) {
    add_producer(plan, "shop", 120);
    add_producer(plan, "web", 60);
    keep_records(plan, rng);
    plan.expectations.push(Expectation::holds(Guarantee::PartitionOrder, &topic_name(0)));
    let from = if rng.random_bool(0.5) { reassign(plan, rng) } else { FAULTS_MS.0 };
    add_readers(plan, rng);
    let schedule = fault_schedule(plan, &[FaultPattern::LostResponses], &[EventName::Deduplicated]);
    FaultSchedule { during: from..=FAULTS_MS.1, ..schedule }.add_to(plan, rng);
}

/// Reassigns the partition repeatedly among five brokers. Returns the earliest time for other fault patterns.
fn reassign(plan: &mut Plan, rng: &mut TestRng) -> u64 {
    plan.cluster.brokers = 5;
    let mut from = FAULTS_MS.0;
    if rng.random_bool(0.5) {
        let patterns = vec![FaultPattern::StrandedReassignment];
        FaultSchedule { patterns, during: from..=from, ..fault_schedule(plan, &[], &[]) }
            .add_to(plan, rng);
        from += 6_000;
    }
    for _ in 0..4 {
        let first = rng.random_range(0..5);
        let replicas = (first..first + 3).map(|it| format!("b{}", it % 5 + 1)).collect();
        let at = rng.random_range(from..FAULTS_MS.1);
        add_step(plan, at, Action::Reassign { partition: first_partition(), replicas });
        if rng.random_bool(0.3) {
            let cancel = Action::CancelReassignment { partition: first_partition() };
            add_step(plan, at + rng.random_range(10..=600), cancel);
        }
    }
    from
}

pub(super) fn producers(plan: &mut Plan, rng: &mut TestRng) {
    for name in ["shop", "web"] {
        let producer = add_producer(plan, name, 100);
        let expires = one_of(&["1100", "2000"], rng);
        producer.config.extend(config(&[
            ("delivery.timeout.ms", expires),
            ("linger.ms", "0"),
            ("max.in.flight.requests.per.connection", one_of(&["1", "5", "5"], rng)),
        ]));
        // It keeps sending after the last fault.
        producer.records = 165;
    }
    keep_records(plan, rng);
    // After a batch expires, the producer resends the following ones in a new epoch, so no leader can deduplicate their
    // late copies.
    let has_late_packets = rng.random_bool(0.5);
    keep_claims(plan, |it| !(has_late_packets && it == Guarantee::NoDuplicateAppend));
    let patterns =
        [FaultPattern::LostResponses, FaultPattern::LateRequests, FaultPattern::IsolatedClient]
            .repeat(2);
    FaultSchedule {
        has_late_packets,
        ..fault_schedule(plan, &patterns, &[EventName::Deduplicated])
    }
    .add_to(plan, rng);
}

/// The way in which a topic loses records.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cleanup {
    Compaction,
    /// Compaction also removes tombstones.
    Tombstones,
    Retention,
    DeleteRecords,
    /// The topic is deleted and recreated.
    Recreation,
}

pub(super) fn cleanup(plan: &mut Plan, rng: &mut TestRng) {
    use {Cleanup::*, Guarantee::*};
    // It sends until the load ends, so that some records are left.
    add_producer(plan, "shop", 150).records = 200;
    keep_records(plan, rng);
    add_readers(plan, rng);
    let kind = one_of(&[Compaction, Tombstones, Retention, DeleteRecords, Recreation], rng);
    match kind {
        Compaction | Tombstones => {
            add_producer(plan, "eraser", 20).tombstones = true;
            compact(
                plan,
                if kind == Tombstones { SAFE_DELETE_RETENTION_MS } else { "600000" },
                rng,
            );
        }
        Retention => {
            let limits =
                [("retention.ms", "600"), ("retention.ms", "3000"), ("retention.bytes", "1000")];
            orders(plan).extend(config(&[one_of(&limits, rng), ("segment.bytes", "700")]));
            // Retention may delete every record. Deleting one too early is still a protocol violation.
            keep_claims(plan, |it| !matches!(it, AckedRecordsSurvive | CommittedReadsStable));
        }
        DeleteRecords => delete_records(plan, rng),
        Recreation => recreate_topic(plan, rng),
    }
    // The others delete records that a group has not read.
    if kind != Compaction {
        keep_claims(plan, |it| !matches!(it, ProcessedAtLeastOnce | NoDuplicateAppend));
    }
    let patterns = match kind {
        Compaction | Tombstones => &[FaultPattern::FailureInCompaction; 4][..],
        _ => &[],
    };
    fault_schedule(plan, patterns, &[EventName::Compacted, EventName::Synced]).add_to(plan, rng);
}

fn delete_records(plan: &mut Plan, rng: &mut TestRng) {
    let deletes_all = rng.random_bool(0.4);
    for _ in 0..3 {
        let at = rng.random_range(3_000..FAULTS_MS.1);
        let before = match deletes_all {
            true => SeekTo::End,
            false => SeekTo::Offset(rng.random_range(1..at / 150) as i64),
        };
        add_step(plan, at, Action::DeleteRecords { partition: first_partition(), before });
    }
    // A follower comes back to a log that starts within a batch.
    if !deletes_all {
        plan.producers[0].config.extend(config(&[("linger.ms", "400")]));
        let node = NodeRef::Name(format!("b{}", rng.random_range(1..=3)));
        let before = SeekTo::Offset(rng.random_range(6..12));
        add_step(plan, 500, Action::Stop { node: node.clone() });
        add_step(plan, 1_900, Action::DeleteRecords { partition: first_partition(), before });
        add_step(plan, 2_100, Action::Restart { node });
    }
}

/// Deletes and recreates the topic while one broker is down or isolated from the controller.
fn recreate_topic(plan: &mut Plan, rng: &mut TestRng) {
    let at = rng.random_range(700..LOAD_MS / 2);
    let node = NodeRef::Name(format!("b{}", rng.random_range(1..=3)));
    if rng.random_bool(0.5) {
        add_step(plan, at - 50, Action::Stop { node: node.clone() });
        add_step(plan, at + 1_500, Action::Restart { node });
    } else {
        let links = link(node, NodeRef::Controller, 0);
        add_step(plan, at - 50, Action::Hold { links, lasts: Some(Span::from_millis(400)) });
    }
    let topic = topic_name(0);
    add_step(plan, at, Action::DeleteTopic { topic: topic.clone() });
    let create = Action::CreateTopic { topic, partitions: 1, replication_factor: Some(3) };
    add_step(plan, at + 150, create.clone());
    // The controller rejects the creation while brokers are down, so the operator retries after the last fault.
    add_step(plan, LOAD_MS - 100, create);
    plan.cluster.config.extend(config(&[("auto.create.topics.enable", "false")]));
}

pub(super) fn quorum(plan: &mut Plan, rng: &mut TestRng) {
    plan.cluster.controllers = Controllers::Dedicated(one_of(&[3, 3, 5], rng));
    plan.cluster.config.extend(config(&[
        ("controller.quorum.fetch.timeout.ms", "400"),
        ("controller.quorum.election.timeout.ms", "150"),
        ("controller.quorum.election.backoff.max.ms", "50"),
        ("controller.quorum.request.timeout.ms", "400"),
        ("metadata.max.idle.interval.ms", "60"),
    ]));
    plan.network.latency.max = Span::from_millis(one_of(&[4, 30, 60], rng));
    add_producer(plan, "shop", 50);
    keep_records(plan, rng);
    use FaultPattern::*;
    let patterns =
        [VoterFailure, VoterFailure, IsolatedController, IsolatedController, VotersPartitioned];
    let patterns = [&patterns.repeat(2)[..], &[Restart, IsolatedBroker]].concat();
    FaultSchedule { patterns, during: 1_000..=10_000, ..fault_schedule(plan, &[], &[]) }
        .add_to(plan, rng);
}
