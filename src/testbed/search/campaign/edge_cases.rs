//! Generates the plans of other campaigns with settings that reach edge cases.
//!
//! With default settings a trial never splits a batch, never ends a fetch within a transaction, and hardly ever rolls a
//! segment.

use proptest::{collection::vec, prelude::*, sample::select};
use retrial_plan::{
    Action, Exemption, Expectation, Guarantee, NodeRef, Plan, ProducerApp, ProducerPlan, Span,
    Step, TextTemplate,
};
use retrial_verdicts::CoverageGoal::*;

use super::actors::{config, first_partition, topic_name, up_to};
use super::pipelines::{self, PRODUCER};
use super::steps::{GeneratedAction, link, node, span, step};
use super::swarm::varied;
use super::{
    blank::set,
    claims::{except, keep_claims},
    definition::Campaign,
    faults::crash,
    maintenance, replication,
};

/// Two producers with long transactions, on small segments that may be compacted, read in small fetches.
pub const CROWDED_TRANSACTIONS: Campaign = Campaign {
    name: "transactions-crowded",
    claim: "transactions stay atomic and isolated, while they overlap, batches are split, and logs are rolled and compacted",
    strategy: || varied(crowded()),
    must_reach: &[
        TransactionsOverlapped,
        TransactionAborted,
        BatchTooLarge,
        Compacted,
        LeaderMoved,
    ],
};

/// The plans of the `maintenance` campaign, with broker crashes.
pub const MAINTENANCE_WITH_CRASHES: Campaign = Campaign {
    name: "maintenance-crashes",
    claim: "clients keep their guarantees, while topics are recreated and compacted during a broker outage",
    strategy: || varied(maintenance_with_crashes()),
    must_reach: &[TopicDeletedWhileDown, Compacted, LeaderMoved],
};

/// The plans of `replication`, with elections that lose records.
pub const UNCLEAN: Campaign = Campaign {
    name: "replication-unclean",
    claim: "replicas agree and groups make progress after unclean elections truncate logs below their positions",
    strategy: || varied(unclean()),
    must_reach: &[LeaderMoved, Diverged, ReplicaTruncated],
};

const BROKERS: [&str; 3] = ["b1", "b2", "b3"];
const SECOND_PRODUCER: &str = "web";

/// The settings that a plan of transactions gets.
#[derive(Clone, Copy, Debug)]
struct EdgeCases {
    small_segments: bool,
    small_fetches: bool,
    small_messages: bool,
    compacted: bool,
}

fn crowded() -> impl Strategy<Value = Plan> {
    let edge_cases = any::<[bool; 4]>().prop_map(|on| EdgeCases {
        small_segments: on[0] || on[3],
        small_fetches: on[1],
        small_messages: on[2],
        compacted: on[3],
    });
    let second = (select(vec![3, 10, 40u64]), select(vec![None, Some(2), Some(3u64)]), 0..=60u64);
    (pipelines::plans(), edge_cases, second).prop_map(
        |(mut plan, edge_cases, (length, abort_every, every))| {
            let first = &plan.producers[PRODUCER];
            let app =
                ProducerApp { records_per_transaction: length, abort_every, ..first.app.clone() };
            let mut second =
                ProducerPlan { app, every: Some(up_to(every)), records: 120, ..first.clone() };
            second.config.insert("transactional.id".into(), SECOND_PRODUCER.into());
            plan.producers.insert(SECOND_PRODUCER.into(), second);
            edge_cases.apply(&mut plan);
            plan
        },
    )
}

impl EdgeCases {
    fn apply(self, plan: &mut Plan) {
        let input = &mut plan.topics[&topic_name(0)].config;
        if self.small_segments {
            input.extend(config(&[("segment.bytes", "4096")]));
        }
        if self.small_messages {
            input.extend(config(&[("max.message.bytes", "600")]));
        }
        if self.compacted {
            input.extend(config(&[
                ("cleanup.policy", "compact"),
                ("min.cleanable.dirty.ratio", "0.01"),
                ("delete.retention.ms", "60000"),
            ]));
            plan.cluster.config.extend(config(&[("log.cleaner.backoff.ms", "500")]));
        }
        for producer in plan.producers.values_mut() {
            producer.value = TextTemplate(format!("{{i}}{}", " ".repeat(100)));
            producer.config.extend(config(&[("batch.size", "2000"), ("linger.ms", "50")]));
            producer.key = self.compacted.then(|| TextTemplate("k{i%20}".into()));
        }
        if self.small_fetches {
            for group in plan.groups.values_mut() {
                group.config.extend(config(&[("max.partition.fetch.bytes", "700")]));
            }
        }
    }
}

/// Generates up to four crashes of brokers, with their restarts.
fn crashes() -> impl Strategy<Value = Vec<Step>> {
    let one = (span(500..=12_000), node(BROKERS.to_vec()).prop_map(crash), span(1_000..=8_000));
    vec(one, 1..=4).prop_map(|crashes| {
        let numbered = crashes.into_iter().zip(1..);
        numbered
            .flat_map(|((at, crash, wait), number)| {
                step(format!("crash-{number}"), at, crash, wait)
            })
            .collect()
    })
}

fn maintenance_with_crashes() -> impl Strategy<Value = Plan> {
    (maintenance::plans(), crashes()).prop_map(|(mut plan, crashes)| {
        plan.steps.extend(crashes);
        plan.cluster.config.extend(config(&[
            ("broker.session.timeout.ms", "2000"),
            ("broker.heartbeat.interval.ms", "300"),
        ]));
        for producer in plan.producers.values_mut() {
            producer.config.insert("acks".into(), "all".into());
            producer.config.insert("enable.idempotence".into(), "true".into());
        }
        set(&mut plan, "first-sequence-on-empty-state", "zero");
        // These hold only for clients that no fault affects.
        let calm =
            [Guarantee::WritesAccepted, Guarantee::ProcessedExactlyOnce, Guarantee::TopicOrder];
        keep_claims(&mut plan, |guarantee| !calm.contains(&guarantee));
        plan.expectations.extend(
            [Guarantee::ReplicasAgree, Guarantee::ClusterHeals]
                .map(|it| Expectation::holds(it, "cluster")),
        );
        plan
    })
}

fn unclean() -> impl Strategy<Value = Plan> {
    let timings = (span(2_000..=10_000), span(3_000..=6_000), span(3_000..=8_000));
    (replication::plans(), timings).prop_map(|(mut plan, (at, alone, down))| {
        plan.cluster.config.extend(config(&[
            ("min.insync.replicas", "1"),
            ("replica.lag.time.max.ms", "1000"),
            ("broker.session.timeout.ms", "2000"),
            ("broker.heartbeat.interval.ms", "300"),
        ]));
        // Not for `__consumer_offsets`: a group does not repeat commits that were lost there.
        let unclean = config(&[("unclean.leader.election.enable", "true")]);
        plan.topics[&topic_name(0)].config.extend(unclean);
        // The leader continues without its followers, and then crashes.
        let leader = NodeRef::Leader(first_partition());
        let links = link(NodeRef::Followers(first_partition()), leader.clone(), 0);
        let isolation = GeneratedAction::Once(Action::Hold { links, lasts: Some(alone) });
        plan.steps.extend(step("alone".into(), at, isolation, down));
        plan.steps.extend(step(
            "gone".into(),
            Span(at.0 + alone.0 - Span::from_millis(50).0),
            crash(leader),
            down,
        ));
        let kept = [
            Guarantee::QuorumAgrees,
            Guarantee::ClusterHeals,
            Guarantee::GroupSettles,
            Guarantee::LagDrains,
        ];
        keep_claims(&mut plan, |guarantee| kept.contains(&guarantee));
        // The crash combined with a power loss may still lose commits.
        if plan.steps.iter().any(|step| matches!(step.action, Action::PowerLoss { .. })) {
            except(
                &mut plan.expectations,
                &[Guarantee::LagDrains],
                &[Exemption::CoordinatorStateLost],
            );
        }
        plan
    })
}
