//! Generates small clusters under dense faults, so that a trial costs little and often hits rare windows.
//!
//! Batches are small, and followers fetch little at a time. Faults are within Kafka's fault model, except for `Unsynced`:
//! - Any broker may crash at any time, also all of them; the page cache survives.
//! - Brokers lose power at most once in a trial, and do not crash in that trial. So fewer replicas lose records than
//!   `min.insync.replicas`, or each record is synced.
//! - Controllers sync before they acknowledge, so they may lose power any number of times.

use proptest::{collection::vec, prelude::*, sample::select};
use retrial_plan::{
    Action, ConfigMap, Controllers, Expectation, Guarantee, NodeRef, Plan, ProducerPlan, Span,
    Start, Step, TextTemplate, TopicPlan,
};

use super::actors::{config, first_partition, topic_name, writer};
use super::blank::{blank, cluster, topic};
use super::claims::{awaits_acks, keeps_order, never_duplicates};
use super::faults::{crash, delay, hold, network_partition, pause, power_loss, reset};
use super::steps::{GeneratedAction, links_between, node, span, step, steps};

/// The faults of a generated trial.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Setting {
    /// Brokers crash, links fail, leaders move.
    Crashes,
    /// Links fail and leaders move.
    Links,
    /// As `Links`, and one broker loses power once.
    OnePowerLoss,
    /// As `Links`, and all brokers in sync lose power at once, with each record synced.
    PowerLossOfAll,
    /// As `PowerLossOfAll`, but nothing is synced, so that acknowledged records may be lost.
    Unsynced,
    /// Controllers crash and lose power, and links between them fail.
    Quorum { voters: u32 },
    /// Every record is synced, logs have many segments and few records, and links fail now and then.
    Synced,
    /// Connections of producers break, and leaders move.
    Producers,
    /// Operators add partitions while brokers get the metadata late.
    NewPartitions,
}

impl Setting {
    fn cuts_power(self) -> bool {
        matches!(self, Setting::OnePowerLoss | Setting::PowerLossOfAll | Setting::Unsynced)
    }

    /// Milliseconds of load and faults before everything heals.
    fn load_ms(self) -> u64 {
        match self {
            Setting::Synced => 14_000,
            Setting::NewPartitions => 4_000,
            _ => 9_000,
        }
    }
}

const BROKERS: [&str; 3] = ["b1", "b2", "b3"];
/// Replicas in their order of preference; each broker is first once.
pub(super) const ORDERS: [[&str; 3]; 3] =
    [["b1", "b2", "b3"], ["b2", "b3", "b1"], ["b3", "b1", "b2"]];

fn names(order: [&str; 3]) -> Vec<String> {
    order.map(str::to_owned).into()
}

/// Faults begin once the cluster is up.
const FIRST_FAULT_MS: u64 = 500;

pub(super) fn plans(setting: Setting) -> BoxedStrategy<Plan> {
    let producers = (producer(setting), producer(setting), select(vec![true, false]));
    (cluster_settings(setting), producers, faults(setting), 2..=30u64)
        .prop_map(move |((cluster, placement), (first, second, both), steps, latency)| {
            let mut plan = assemble(setting, cluster, placement, latency);
            plan.producers.insert("shop".into(), first);
            if both {
                plan.producers.insert("web".into(), second);
            }
            plan.steps = steps;
            plan.expectations = match setting {
                Setting::Unsynced => agreement(),
                _ => claims(&plan),
            };
            plan
        })
        .boxed()
}

/// Timeouts with which five controllers can hold several elections within a trial.
const SHORT_ELECTIONS: [(&str, &str); 3] = [
    ("controller.quorum.fetch.timeout.ms", "500"),
    ("controller.quorum.election.timeout.ms", "300"),
    ("controller.quorum.election.backoff.max.ms", "200"),
];

/// Settings with which recovery rereads little of a log, and other replicas do not make up for lost records.
const SYNCED: [(&str, &str); 5] = [
    ("min.insync.replicas", "1"),
    ("log.flush.interval.messages", "1"),
    ("log.flush.offset.checkpoint.interval.ms", "500"),
    ("log.initial.task.delay.ms", "500"),
    ("log.segment.bytes", "400"),
];

fn cluster_settings(setting: Setting) -> BoxedStrategy<(ConfigMap, Vec<String>)> {
    let settings = (
        select(vec!["1", "2", "2"]),
        select(vec!["800", "1500", "4000"]),
        select(vec!["1", "200", "1048576"]),
        select(vec!["50", "500"]),
        select(vec!["200", "5000"]),
    );
    (settings, select(&ORDERS[..]))
        .prop_map(move |((min_isr, lag, fetch, wait, checkpoint), order)| {
            let mut settings = config(&[
                ("min.insync.replicas", if setting.cuts_power() { "2" } else { min_isr }),
                ("replica.lag.time.max.ms", lag),
                ("replica.fetch.max.bytes", fetch),
                ("replica.fetch.wait.max.ms", wait),
                ("replica.fetch.backoff.ms", "100"),
                ("replica.high.watermark.checkpoint.interval.ms", checkpoint),
                ("broker.session.timeout.ms", "1200"),
                ("broker.heartbeat.interval.ms", "250"),
                ("auto.leader.rebalance.enable", "false"),
                ("offsets.topic.num.partitions", "1"),
            ]);
            let more: &[_] = match setting {
                Setting::Quorum { voters: 5 } => &SHORT_ELECTIONS,
                Setting::PowerLossOfAll => &[("log.flush.interval.messages", "1")],
                Setting::Synced => &SYNCED,
                _ => &[],
            };
            settings.extend(config(more));
            (settings, names(order))
        })
        .boxed()
}

fn producer(setting: Setting) -> BoxedStrategy<ProducerPlan> {
    let safe = vec![
        config(&[("batch.size", "0")]),
        config(&[("batch.size", "0"), ("enable.idempotence", "false"), ("retries", "0")]),
        config(&[
            ("batch.size", "0"),
            ("enable.idempotence", "false"),
            ("max.in.flight.requests.per.connection", "1"),
        ]),
    ];
    let settings = match setting {
        Setting::Producers => {
            vec![config(&[("batch.size", "0"), ("delivery.timeout.ms", "60000")])]
        }
        Setting::NewPartitions => {
            vec![config(&[("batch.size", "0"), ("metadata.max.age.ms", "300")])]
        }
        // With acks=0 a record may be on its leader alone when that stops. An idempotent producer has one request in
        // flight, because a restarted broker recovers few of its batches: see scenario
        // 24-retry-duplicates-after-a-restart.
        Setting::Synced => {
            let fire_and_forget =
                [("batch.size", "0"), ("enable.idempotence", "false"), ("acks", "0")];
            let one = [("batch.size", "0"), ("max.in.flight.requests.per.connection", "1")];
            vec![config(&fire_and_forget), config(&one)]
        }
        _ => safe,
    };
    let key = match setting {
        Setting::NewPartitions => Some(TextTemplate("k{i%12}".into())),
        _ => None,
    };
    // Records have about a tenth of a page where power is lost, so that a loss shows.
    let value = match setting.cuts_power() {
        true => format!("{{i}}{}", " ".repeat(400)),
        false => "{i}".into(),
    };
    let (records, every) = match setting {
        Setting::Synced => (400..=800u64, 10..=50u64),
        // Several records are in flight to one partition at a time.
        Setting::NewPartitions => (200..=600u64, 2..=12u64),
        _ => (20..=150u64, 5..=80u64),
    };
    (records, every, select(settings), FIRST_FAULT_MS..=4_000u64)
        .prop_map(move |(records, every, config, start)| ProducerPlan {
            key: key.clone(),
            value: TextTemplate(value.clone()),
            start: Start::At(Span::from_millis(match setting {
                Setting::Producers => 0,
                _ => start / 4,
            })),
            ..writer(topic_name(0), records, every, config)
        })
        .boxed()
}

fn faults(setting: Setting) -> BoxedStrategy<Vec<Step>> {
    let count = match setting {
        Setting::Producers => 1..=6,
        // Their nemesis has many steps, which other faults would undo.
        Setting::Quorum { voters: 5 } | Setting::Synced => 0..=2,
        _ => 4..=14usize,
    };
    let generated = match setting {
        Setting::Crashes => prop_oneof![6 => victim().prop_map(crash), 18 => on_links()].boxed(),
        // No broker crashes here, because after an unclean shutdown it is no longer eligible (KIP-966). If none is, the
        // last leader is elected whatever it lost.
        Setting::Links
        | Setting::OnePowerLoss
        | Setting::PowerLossOfAll
        | Setting::Unsynced
        | Setting::Synced => on_links(),
        Setting::Quorum { voters } => on_controllers(voters),
        Setting::Producers => on_clients(),
        Setting::NewPartitions => on_new_partitions(),
    };
    let at = span(FIRST_FAULT_MS..=setting.load_ms());
    let many = vec((at.clone(), generated, span(100..=2_500)), count).prop_map(steps);
    match setting {
        Setting::OnePowerLoss => (many, at, node(BROKERS.to_vec()), span(100..=3_000))
            .prop_map(|(many, at, node, wait)| with_power_loss(many, at, node, wait))
            .boxed(),
        Setting::PowerLossOfAll | Setting::Unsynced => (many, at, span(100..=3_000))
            .prop_map(|(many, at, wait)| {
                with_power_loss(many, at, NodeRef::Isr(first_partition()), wait)
            })
            .boxed(),
        _ => many.boxed(),
    }
}

fn with_power_loss(mut steps: Vec<Step>, at: Span, node: NodeRef, wait: Span) -> Vec<Step> {
    steps.extend(step("power".into(), at, power_loss(node), wait));
    steps
}

fn victim() -> impl Strategy<Value = NodeRef> + Clone {
    prop_oneof![1 => node(BROKERS.to_vec()), 2 => Just(NodeRef::Leader(first_partition()))]
}

/// Generates failing links, pauses of brokers, and changes of the leader.
fn on_links() -> BoxedStrategy<GeneratedAction> {
    let lasts = span(100..=3_000);
    prop_oneof![
        4 => (links_between(&BROKERS, &BROKERS), lasts.clone()).prop_map(hold),
        3 => (links_between(&BROKERS, &BROKERS), span(50..=900), lasts.clone()).prop_map(delay),
        2 => (links_between(&BROKERS, &BROKERS), lasts.clone()).prop_map(network_partition),
        2 => (links_between(&["c1"], &BROKERS), lasts.clone()).prop_map(hold),
        2 => (links_between(&["c1"], &BROKERS), lasts.clone()).prop_map(network_partition),
        1 => (victim(), lasts).prop_map(pause),
        4 => moves(),
    ]
    .boxed()
}

/// Generates another preferred leader, and its election.
fn moves() -> impl Strategy<Value = GeneratedAction> + Clone {
    let orders = [&ORDERS[..], &[["b2", "b1", "b3"]]].concat();
    select(orders).prop_map(|order| GeneratedAction::moved(first_partition(), order))
}

fn on_controllers(voters: u32) -> BoxedStrategy<GeneratedAction> {
    const NAMES: [&str; 5] = ["c1", "c2", "c3", "c4", "c5"];
    let names = &NAMES[..voters as usize];
    let victim = prop_oneof![1 => node(names.to_vec()), 2 => Just(NodeRef::Controller)];
    let lasts = span(100..=3_000);
    prop_oneof![
        4 => victim.clone().prop_map(crash),
        4 => victim.clone().prop_map(power_loss),
        3 => (links_between(names, names), lasts.clone()).prop_map(network_partition),
        2 => (links_between(names, names), lasts.clone()).prop_map(hold),
        1 => (victim, lasts).prop_map(pause),
        5 => moves(),
    ]
    .boxed()
}

fn on_clients() -> BoxedStrategy<GeneratedAction> {
    let lasts = span(20..=1_500);
    let links = links_between(&["shop"], &BROKERS);
    prop_oneof![
        4 => links.clone().prop_map(reset),
        2 => (links.clone(), lasts.clone()).prop_map(hold),
        2 => (links, span(20..=600), lasts).prop_map(delay),
        3 => moves(),
    ]
    .boxed()
}

/// Generates new partitions whose leader may learn of them later than a producer does.
fn on_new_partitions() -> BoxedStrategy<GeneratedAction> {
    let late = links_between(&["c1"], &BROKERS);
    let lasts = span(100..=2_500);
    prop_oneof![
        4 => (2..=24u32).prop_map(|partitions| {
            GeneratedAction::Once(Action::AddPartitions { topic: topic_name(0), partitions })
        }),
        4 => (late.clone(), span(20..=400), lasts.clone()).prop_map(delay),
        2 => (late, lasts).prop_map(hold),
    ]
    .boxed()
}

fn assemble(setting: Setting, config: ConfigMap, placement: Vec<String>, latency: u64) -> Plan {
    let controllers = match setting {
        Setting::Quorum { voters } => voters,
        _ => 1,
    };
    let cluster = cluster(3, Controllers::Dedicated(controllers), config);
    let orders = TopicPlan { replicas: Some(vec![placement]), ..topic(1, 3) };
    Plan {
        topics: [(topic_name(0), orders)].into_iter().collect(),
        ..blank("a generated plan", cluster, setting.load_ms() + 1_000, latency)
    }
}

/// Returns the guarantees that hold whatever was lost: replicas agree, and so do controllers.
fn agreement() -> Vec<Expectation> {
    vec![
        Expectation::holds(Guarantee::ReplicasAgree, &topic_name(0)),
        Expectation::holds(Guarantee::QuorumAgrees, "cluster"),
    ]
}

/// Returns the guarantees of safe settings: no acknowledged record is lost, replicas and controllers agree, and one
/// send is one record, in order. Healing is not claimed, because a partition may legitimately stay without a leader if
/// all its brokers went down uncleanly.
fn claims(plan: &Plan) -> Vec<Expectation> {
    let mut claims = agreement();
    if plan.producers.values().any(awaits_acks) {
        claims.push(Expectation::holds(Guarantee::AckedRecordsSurvive, &topic_name(0)));
    }
    for (name, producer) in &plan.producers {
        if never_duplicates(producer) {
            claims.push(Expectation::holds(Guarantee::NoDuplicateAppend, name));
        }
        if keeps_order(producer) {
            claims.push(Expectation::holds(Guarantee::PartitionOrder, name));
        }
    }
    claims
}
