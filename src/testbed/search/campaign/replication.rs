//! Tests that a cluster keeps acknowledged records while its machines fail and restart.
//!
//! Partitions have three replicas on three to five brokers, with one or three controllers, combined or dedicated.
//! Machines crash, lose power, pause for longer than their sessions, lose links, have slow or full disks, or shut down
//! gracefully. Operators move partitions, request elections, add partitions and delete a topic, all under load.
//!
//! The fault model is that of eligible leader replicas (KIP-966). One machine of a plan may lose power repeatedly.
//! Alternatively, one broker that is not a voter may return from a clean shutdown with an empty disk. In such plans two
//! replicas must have a record before it is acknowledged. No machine crashes, and no disk is full, because a broker
//! halts when it cannot write.
//!
//! Crashes are excluded because the controller treats a killed process like a power loss:
//! - A broker that registers without its last epoch did not shut down cleanly (`ClusterControlManager.registerBroker`,
//!   KAFKA-18635).
//! - It leaves each ISR and the eligible leader replicas (`ReplicationControlManager.handleBrokerUncleanShutdown`).
//! - Once both are empty, the last known leader is elected with the records it has left, also without unclean elections
//!   (`PartitionChangeBuilder.canElectLastKnownLeader`). So three crashes and one power loss can lose acknowledged
//!   records.
//!
//! A log accepts an unknown producer's batch only with sequence 0. Kafka accepts any, which leaves a gap if two batches
//! are in flight to a new partition and the first is rejected (entry 28).

use proptest::{collection::vec, prelude::*, sample::select, strategy::Union};
use retrial_plan::{
    Action, ChaosFault, ConfigMap, Controllers, ElectionType, Expectation, GroupPlan, Guarantee,
    Link, Links, NodeRef, Plan, ProducerPlan, Span, Step, Victim,
};
use retrial_types::TopicPartition;
use retrial_verdicts::CoverageGoal;

use super::actors::{
    config, first_partition, group, named_groups, named_producers, producer, topic_name,
};
use super::blank::{blank, topic};
use super::blank::{cluster, set};
use super::claims::claims;
use super::definition::Campaign;
use super::faults::{
    crash, delay, full_disk, hold, network_partition, pause, power_loss, reset, slow_disk,
};
use super::steps::{GeneratedAction, node, span, steps};
use super::swarm::varied;

/// Three to five brokers under faults and operators.
pub const REPLICATION: Campaign = Campaign {
    name: "replication",
    claim: "a cluster keeps what it acknowledged with acks=all, and recovers, under mixed faults",
    strategy: || varied(plans()),
    must_reach: &[
        CoverageGoal::LeaderMoved,
        CoverageGoal::Leaderless,
        CoverageGoal::IsrShrunk,
        CoverageGoal::IsrExpanded,
        CoverageGoal::ReplicaTruncated,
        CoverageGoal::Diverged,
        CoverageGoal::ControllerMoved,
        CoverageGoal::BrokerFenced,
        CoverageGoal::ReplicasMoved,
        CoverageGoal::TopicDeleted,
        CoverageGoal::AddedPartitionAssigned,
        CoverageGoal::RetryWasDuplicate,
        CoverageGoal::RebalanceWithUnfinishedRecords,
        CoverageGoal::PowerLost,
        CoverageGoal::DiskWiped,
        CoverageGoal::StorageFailed,
    ],
};

/// Milliseconds of load and faults before everything heals.
const LOAD_MS: u64 = 30_000;
const LATENCY_MS: u64 = 4;
const REPLICAS: usize = 3;
/// The topic that operators delete; no guarantee is claimed for it.
const DELETED_TOPIC: &str = "doomed";

/// The kinds of fault that a plan may have.
#[derive(Clone, Copy, Debug)]
struct Kinds {
    crashes: bool,
    /// Graceful shutdowns.
    stops: bool,
    /// Losses of power, or of a disk.
    losses: bool,
    pauses: bool,
    /// Faults between the cluster's machines.
    network: bool,
    disks: bool,
    operators: bool,
}

fn kinds() -> impl Strategy<Value = Kinds> {
    any::<[bool; 7]>().prop_map(|on| Kinds {
        crashes: on[0] && !on[1],
        losses: on[1],
        pauses: on[2],
        network: on[3],
        disks: on[4],
        operators: on[5],
        stops: on[6],
    })
}

/// The cluster before clients use it.
#[derive(Clone, Debug)]
struct Shape {
    brokers: u32,
    controllers: Controllers,
    partitions: u32,
    min_isr: u32,
    lag_ms: u32,
    kinds: Kinds,
}

fn shape() -> impl Strategy<Value = Shape> {
    let controllers = select(vec![
        Controllers::Combined(3),
        Controllers::Combined(3),
        Controllers::Combined(1),
        Controllers::Dedicated(1),
        Controllers::Dedicated(3),
    ]);
    // Kafka's default lag is so long that ISRs would hardly shrink in a trial.
    let lag = select(vec![2_000, 5_000, 30_000]);
    let generated = (3..=5u32, controllers, 1..=4u32, 1..=2u32, lag, kinds());
    generated.prop_map(|(brokers, controllers, partitions, min_isr, lag_ms, kinds)| {
        let min_isr = if kinds.losses { 2 } else { min_isr };
        Shape { brokers, controllers, partitions, min_isr, lag_ms, kinds }
    })
}

pub(super) fn plans() -> impl Strategy<Value = Plan> {
    let generated = (shape(), vec(producer(1, settings()), 1..=2), group(1));
    generated.prop_flat_map(|(shape, producers, group)| {
        let plan = assemble(&shape, producers, group);
        let steps = faults(&shape, &plan);
        steps.prop_map(move |steps| finds_new_partitions(Plan { steps, ..plan.clone() }))
    })
}

/// Makes members refresh their metadata every five seconds if steps add partitions. The default is five minutes.
fn finds_new_partitions(mut plan: Plan) -> Plan {
    if plan.steps.iter().any(|step| matches!(step.action, Action::AddPartitions { .. })) {
        for group in plan.groups.values_mut() {
            group.config.insert("metadata.max.age.ms".into(), "5000".into());
        }
    }
    plan
}

/// Returns producer settings, all of which wait for the whole ISR.
fn settings() -> Vec<ConfigMap> {
    vec![
        config(&[]),
        config(&[("linger.ms", "0"), ("max.in.flight.requests.per.connection", "1")]),
        config(&[("linger.ms", "20"), ("batch.size", "256")]),
        config(&[("enable.idempotence", "false"), ("acks", "all")]),
        config(&[("request.timeout.ms", "2000"), ("delivery.timeout.ms", "8000")]),
    ]
}

fn assemble(shape: &Shape, producers: Vec<ProducerPlan>, group: GroupPlan) -> Plan {
    let config = config(&[
        ("offsets.topic.replication.factor", "3"),
        ("offsets.topic.num.partitions", "2"),
        ("group.initial.rebalance.delay.ms", "500"),
        ("min.insync.replicas", &shape.min_isr.to_string()),
        ("replica.lag.time.max.ms", &shape.lag_ms.to_string()),
    ]);
    let mut topics = vec![(topic_name(0), topic(shape.partitions, REPLICAS as u32))];
    if shape.kinds.operators {
        topics.push((DELETED_TOPIC.into(), topic(1, REPLICAS as u32)));
    }
    let cluster = cluster(shape.brokers, shape.controllers, config);
    let mut plan = Plan {
        topics: topics.into_iter().collect(),
        producers: named_producers(producers),
        groups: named_groups(vec![group]),
        ..blank("a generated cluster", cluster, LOAD_MS, LATENCY_MS)
    };
    set(&mut plan, "first-sequence-on-empty-state", "zero");
    plan.expectations = claims(&plan, &[DELETED_TOPIC]);
    for guarantee in [Guarantee::ReplicasAgree, Guarantee::QuorumAgrees, Guarantee::ClusterHeals] {
        plan.expectations.push(Expectation::holds(guarantee, "cluster"));
    }
    plan.expectations.extend(
        plan.groups.keys().map(|it| Expectation::holds(Guarantee::CommittedReadsStable, it)),
    );
    plan
}

/// Returns the names of brokers and controllers. A machine that is both appears once, as a broker.
fn machines(plan: &Plan) -> Vec<String> {
    let mut machines: Vec<_> = plan.cluster.broker_names().collect();
    machines.extend(plan.cluster.controllers.names().filter(|name| name.starts_with('c')));
    machines
}

/// Generates faults of the allowed kinds. Machines that are down start again after a while, or in the heal phase.
fn faults(shape: &Shape, plan: &Plan) -> BoxedStrategy<Vec<Step>> {
    let machines = machines(plan);
    let mut choices: Vec<BoxedStrategy<GeneratedAction>> = Vec::new();
    let kinds = shape.kinds;
    let anyone = prop_oneof![
        4 => node(machines.clone()),
        1 => Just(NodeRef::Leader(first_partition())),
        1 => Just(NodeRef::Controller),
    ];
    if kinds.crashes {
        choices.push(node(machines.clone()).prop_map(crash).boxed());
    }
    if kinds.stops {
        choices.push(anyone.clone().prop_map(stop).boxed());
    }
    if kinds.pauses {
        choices.push((anyone.clone(), span(500..=15_000)).prop_map(pause).boxed());
    }
    if kinds.network {
        choices.push(network(&machines).boxed());
    }
    if kinds.disks {
        let slow = (anyone.clone(), span(5..=300), span(500..=8_000));
        choices.push(slow.prop_map(slow_disk).boxed());
    }
    if kinds.disks && !kinds.losses {
        choices.push((anyone, span(500..=8_000)).prop_map(full_disk).boxed());
    }
    if kinds.operators {
        choices.push(operators(shape).prop_map(GeneratedAction::Once).boxed());
    }
    let losses = match (kinds.losses, shape.controllers) {
        (false, _) => Just(Vec::new()).boxed(),
        (true, Controllers::Combined(_)) => power_losses(&machines).boxed(),
        (true, Controllers::Dedicated(_)) => {
            prop_oneof![power_losses(&machines), wipes(shape.brokers)].boxed()
        }
    };
    let rolling = match kinds.stops {
        true => rolling_restart(&machines).boxed(),
        false => Just(Vec::new()).boxed(),
    };
    if choices.is_empty() {
        return losses.prop_map(steps).boxed();
    }
    let fault = (span(0..=LOAD_MS), Union::new(choices), span(50..=12_000));
    (vec(fault, 1..=8), losses, rolling)
        .prop_map(|(faults, losses, rolling)| steps([faults, losses, rolling].concat()))
        .boxed()
}

type Fault = (Span, GeneratedAction, Span);

/// Generates up to three power losses of one machine.
fn power_losses(machines: &[String]) -> impl Strategy<Value = Vec<Fault>> + use<> {
    let times = vec((span(0..=LOAD_MS), span(50..=12_000)), 1..=3);
    (node(machines.to_vec()), times).prop_map(|(node, times)| {
        times.into_iter().map(|(at, wait)| (at, power_loss(node.clone()), wait)).collect()
    })
}

/// Generates up to two losses of one broker's disk. The broker has handed its leaderships over by then.
fn wipes(brokers: u32) -> impl Strategy<Value = Vec<Fault>> {
    let times = vec((span(0..=LOAD_MS), span(4_000..=12_000), span(50..=12_000)), 1..=2);
    (node((1..=brokers).map(|id| format!("b{id}")).collect()), times).prop_map(|(node, times)| {
        let times = times.into_iter();
        times
            .map(|(at, down, wait)| (at, GeneratedAction::Wiped { node: node.clone(), down }, wait))
            .collect()
    })
}

fn stop(node: NodeRef) -> GeneratedAction {
    GeneratedAction::Chaos(ChaosFault::Stop, Victim::Node(node), None)
}

/// Generates a rolling restart for every other plan: each machine in turn stops and starts again.
fn rolling_restart(machines: &[String]) -> impl Strategy<Value = Vec<Fault>> + use<> {
    let machines = machines.to_vec();
    (any::<bool>(), 500..=8_000u64, 50..=6_000u64).prop_map(move |(rolls, every, away)| {
        let mut stops = Vec::new();
        for (number, name) in (1..).zip(&machines) {
            let at = number * every;
            if rolls && at <= LOAD_MS {
                let stop = stop(NodeRef::Name(name.clone()));
                stops.push((Span::from_millis(at), stop, Span::from_millis(away)));
            }
        }
        stops
    })
}

/// Generates a fault between two machines, one way or both, or on all links of one.
fn network(machines: &[String]) -> impl Strategy<Value = GeneratedAction> + use<> {
    let pair = Just(machines.to_vec())
        .prop_shuffle()
        .prop_map(|names| (NodeRef::Name(names[0].clone()), NodeRef::Name(names[1].clone())));
    let one = (pair, any::<bool>())
        .prop_map(|((from, to), both_ways)| Links::Some(vec![Link { from, to, both_ways }]));
    let links = prop_oneof![3 => one, 1 => node(machines.to_vec()).prop_map(Links::Of)];
    let lasts = span(100..=15_000);
    prop_oneof![
        4 => (links.clone(), lasts.clone()).prop_map(network_partition),
        1 => (links.clone(), lasts.clone()).prop_map(hold),
        2 => (links.clone(), span(10..=800), lasts).prop_map(delay),
        1 => links.prop_map(reset),
    ]
}

fn operators(shape: &Shape) -> impl Strategy<Value = Action> + use<> {
    let brokers: Vec<_> = (1..=shape.brokers).map(|id| format!("b{id}")).collect();
    let partition = (0..shape.partitions as i32)
        .prop_map(|index| TopicPartition::new(topic_name(0).as_str(), index));
    let move_to = Just(brokers).prop_shuffle().prop_map(|mut names| {
        names.truncate(REPLICAS);
        names
    });
    let more = shape.partitions + 1..=shape.partitions + 2;
    prop_oneof![
        4 => (partition.clone(), move_to)
            .prop_map(|(partition, replicas)| Action::Reassign { partition, replicas }),
        1 => partition.prop_map(|partition| Action::CancelReassignment { partition }),
        2 => Just(Action::Elect { partition: None, election: ElectionType::Preferred }),
        1 => more.prop_map(|partitions| Action::AddPartitions { topic: topic_name(0), partitions }),
        1 => Just(Action::DeleteTopic { topic: DELETED_TOPIC.into() }),
    ]
}
