//! Tests the guarantees of transactions under faults between any two of their calls.
//!
//! A producer writes transactions to `orders` and aborts some. The members of a group read them, write a record to
//! `payments` for each, and commit their offsets in the same transaction. Another group reads the result.
//!
//! Programs crash between any two calls of a transaction, and restart. They pause for longer than their session and
//! transaction timeouts. Leaders and coordinators crash or move, links fail, and one broker may lose power. Plans use
//! both transaction versions.

use proptest::{collection::vec, prelude::*, sample::select, strategy::Union};
use retrial_plan::{
    Action, App, ConfigMap, Controllers, EffectKind, ElectionType, EventName, Expectation,
    GroupPlan, Guarantee, Links, LoopStep, MemberProducer, NodeRef, OnError, Plan, ProducerApp,
    ProducerPlan, Span, Step, Trigger,
};
use retrial_types::TopicPartition;
use retrial_verdicts::CoverageGoal;

use super::actors::{config, topic_name, up_to, writer};
use super::blank::{blank, topic};
use super::blank::{cluster, set};
use super::definition::Campaign;
use super::faults::{crash, on_links, pause, power_loss};
use super::steps::{GeneratedAction, link, node, span, steps};
use super::swarm::varied;

/// A transactional producer, a pipeline that reads its records, and a group that reads its output.
pub const TRANSACTIONS: Campaign = Campaign {
    name: "transactions",
    claim: "transactions are atomic, isolated and ordered, and a pipeline has each effect exactly once, under mixed faults",
    strategy: || varied(plans()),
    must_reach: &[
        CoverageGoal::KilledInTransaction,
        CoverageGoal::KilledWhileCommitting,
        CoverageGoal::TransactionAborted,
        CoverageGoal::TransactionTimedOut,
        CoverageGoal::TransactionTakenOver,
        CoverageGoal::TransactionCoordinatorMoved,
        CoverageGoal::RebalanceWithUnfinishedRecords,
        CoverageGoal::LeaderMoved,
        CoverageGoal::RetryWasDuplicate,
        CoverageGoal::Paused,
        CoverageGoal::PowerLost,
    ],
};

/// Milliseconds of load and faults before everything heals.
const LOAD_MS: u64 = 15_000;
const LATENCY_MS: u64 = 4;
/// The group that reads `orders` and writes `payments`, and the one that reads `payments`.
pub(super) const PIPELINE: &str = "pipeline";
pub(super) const SINK: &str = "sink";
pub(super) const PRODUCER: &str = "shop";
/// The time after which a supervisor starts a program again. Fatal errors of transactions end it.
const RESTART_AFTER: Option<Span> = Some(Span::from_millis(1_000));

/// The kinds of fault that a plan may have.
#[derive(Clone, Copy, Debug)]
struct Kinds {
    /// Crashes of brokers. The controller treats them like a power loss, so a plan has one of the two.
    crashes: bool,
    /// One broker loses power, perhaps several times.
    power: bool,
    pauses: bool,
    network: bool,
    moves: bool,
}

fn kinds() -> impl Strategy<Value = Kinds> {
    any::<[bool; 5]>().prop_map(|on| Kinds {
        crashes: on[0] && !on[1],
        power: on[1],
        pauses: on[2],
        network: on[3],
        moves: on[4],
    })
}

pub(super) fn plans() -> impl Strategy<Value = Plan> {
    let partitions = (1..=3u32, 1..=3u32);
    let generated = (kinds(), partitions, select(vec!["1", "2"]), producer(), pipeline());
    generated.prop_flat_map(|(kinds, partitions, version, producer, pipeline)| {
        let plan = assemble(partitions, version, producer, pipeline);
        let programs = programs(&plan);
        let steps = (deaths(&programs), faults(kinds, &programs));
        steps.prop_map(move |steps| Plan { steps: [steps.0, steps.1].concat(), ..plan.clone() })
    })
}

prop_compose! {
    fn producer()(
        records in 20..=250u64,
        every in 0..=60u64,
        records_per_transaction in select(vec![1, 2, 5, 20u64]),
        abort_every in select(vec![None, Some(2), Some(3), Some(5u64)]),
        config in transactional(PRODUCER),
    ) -> ProducerPlan {
        let plan = writer(topic_name(0), records, every, config);
        let restart_after = RESTART_AFTER;
        let app = ProducerApp { records_per_transaction, abort_every, restart_after, ..plan.app };
        ProducerPlan { app, ..plan }
    }
}

/// Generates the settings of a producer with this `transactional.id`.
fn transactional(id: &'static str) -> impl Strategy<Value = ConfigMap> {
    select(vec!["1500", "5000", "60000"]).prop_map(move |timeout| {
        config(&[
            ("transactional.id", id),
            ("transaction.timeout.ms", timeout),
            ("request.timeout.ms", "2000"),
            ("delivery.timeout.ms", "10000"),
        ])
    })
}

prop_compose! {
    fn pipeline()(
        members in 1..=3usize,
        batch in select(vec!["1", "3", "20"]),
        process in 0..=15u64,
        config in transactional("pipeline-{i}"),
    ) -> GroupPlan {
        use LoopStep::{BeginTransaction, CommitTransaction, Poll, Process, SendOffsets};
        let app = App {
            steps: vec![Poll, BeginTransaction, Process, SendOffsets, CommitTransaction],
            process: up_to(process),
            effect: EffectKind::Produce,
            on_error: OnError::Abort,
            restart_after: RESTART_AFTER,
            ..App::default()
        };
        let producer = Some(MemberProducer { topic: topic_name(1), config });
        GroupPlan { producer, ..group(PIPELINE, 0, members, batch, app) }
    }
}

/// Returns a group that reads committed records of a topic.
fn group(name: &str, topic: usize, members: usize, batch: &str, app: App) -> GroupPlan {
    GroupPlan {
        topics: vec![topic_name(topic)],
        members: (1..=members).map(|member| format!("{name}/{member}")).collect(),
        app,
        config: config(&[
            ("enable.auto.commit", "false"),
            ("auto.offset.reset", "earliest"),
            ("isolation.level", "read_committed"),
            ("max.poll.records", batch),
            ("session.timeout.ms", "6000"),
            ("heartbeat.interval.ms", "1000"),
        ]),
        ..GroupPlan::default()
    }
}

fn assemble(
    (orders, payments): (u32, u32),
    version: &str,
    producer: ProducerPlan,
    pipeline: GroupPlan,
) -> Plan {
    let settings = config(&[
        ("min.insync.replicas", "2"),
        ("offsets.topic.num.partitions", "2"),
        ("transaction.state.log.num.partitions", "2"),
        ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000"),
        ("group.initial.rebalance.delay.ms", "200"),
        ("broker.session.timeout.ms", "2000"),
        ("broker.heartbeat.interval.ms", "300"),
        ("replica.lag.time.max.ms", "2000"),
    ]);
    let cluster = cluster(3, Controllers::Combined(3), settings);
    let steps = vec![LoopStep::Poll, LoopStep::Process, LoopStep::Commit];
    let app = App { steps, on_error: OnError::PollAgain, ..App::default() };
    let sink = group(SINK, 1, 1, "20", app);
    let mut plan = Plan {
        topics: [(topic_name(0), topic(orders, 3)), (topic_name(1), topic(payments, 3))].into(),
        producers: [(PRODUCER.to_owned(), producer)].into(),
        groups: [(PIPELINE.to_owned(), pipeline), (SINK.to_owned(), sink)].into(),
        ..blank("a generated pipeline", cluster, LOAD_MS, LATENCY_MS)
    };
    set(&mut plan, "transaction-version", version);
    // Kafka's default may leave a gap in a new partition (entry 28).
    set(&mut plan, "first-sequence-on-empty-state", "zero");
    plan.expectations = claims();
    plan
}

fn claims() -> Vec<retrial_plan::Expectation> {
    use Guarantee::*;
    let of_topics = [
        TransactionsAtomic,
        TransactionsInOrder,
        NoHangingTransaction,
        LastStableOffsetAdvances,
        NoDuplicateAppend,
        PartitionOrder,
        AckedRecordsSurvive,
        OffsetsAgree,
        ReplicasAgree,
    ];
    let of_groups = [
        EffectExactlyOnce,
        ReadCommitted,
        PositionsFollowCommits,
        MonotonicPolls,
        OneOwner,
        LagDrains,
        GroupSettles,
    ];
    let mut claims = vec![
        Expectation::holds(NoReadCycle, "cluster"),
        Expectation::holds(ClusterHeals, "cluster"),
    ];
    for topic in [topic_name(0), topic_name(1)] {
        claims.extend(of_topics.map(|guarantee| Expectation::holds(guarantee, &topic)));
    }
    claims.extend(of_groups.map(|guarantee| Expectation::holds(guarantee, PIPELINE)));
    claims.extend(of_groups[1..].iter().map(|guarantee| Expectation::holds(*guarantee, SINK)));
    claims
}

/// Returns the machines with transactions.
fn programs(plan: &Plan) -> Vec<String> {
    let members = plan.groups[PIPELINE].members.iter().cloned();
    [PRODUCER.to_owned()].into_iter().chain(members).collect()
}

/// Generates crashes of programs right after one of their calls or responses, each with a later restart.
fn deaths(programs: &[String]) -> BoxedStrategy<Vec<Step>> {
    let calls = vec![
        EventName::Polled,
        EventName::TransactionBegun,
        EventName::Processing,
        EventName::Sent,
        EventName::Acked,
        EventName::OffsetsSent,
        EventName::TransactionEnding,
        EventName::TransactionCommitted,
        EventName::TransactionAborted,
    ];
    // The producer reads nothing.
    let of_members = [EventName::Polled, EventName::Processing, EventName::OffsetsSent];
    let moments: Vec<_> = programs
        .iter()
        .flat_map(|program| calls.iter().map(move |call| (program.clone(), *call)))
        .filter(|(program, call)| program != PRODUCER || !of_members.contains(call))
        .collect();
    let death = (select(moments), 1..=25u64, span(20..=7_000));
    let steps = vec(death, 0..=5).prop_map(|deaths| {
        let mut steps = Vec::new();
        for (index, ((program, event), count, wait)) in deaths.into_iter().enumerate() {
            let id = format!("death-{}", index + 1);
            let node = NodeRef::Name(program.clone());
            let of = Some(program);
            let trigger = Trigger::When { event, of, record: None, count, after: None };
            let back = Trigger::After { step: id.clone(), wait };
            let crash = Action::Crash { node: node.clone() };
            steps.push(Step {
                id: Some(id),
                trigger,
                action: crash,
                rejected: None,
                clicked: false,
                say: None,
            });
            let restart = Action::Restart { node };
            steps.push(Step {
                id: None,
                trigger: back,
                action: restart,
                rejected: None,
                clicked: false,
                say: None,
            });
        }
        steps
    });
    steps.boxed()
}

/// Picks the leader of a partition, or the coordinator of a group or of transactions.
fn server(programs: &[String]) -> impl Strategy<Value = NodeRef> + Clone + use<> {
    let coordinators = [PIPELINE.to_owned()].into_iter().chain(programs.iter().cloned());
    let mut roles: Vec<_> = coordinators.map(NodeRef::Coordinator).collect();
    for topic in [topic_name(0), topic_name(1)] {
        roles.push(NodeRef::Leader(TopicPartition::new(topic.as_str(), 0)));
    }
    select(roles)
}

fn faults(kinds: Kinds, programs: &[String]) -> BoxedStrategy<Vec<Step>> {
    let server = server(programs);
    let clients = node(programs.to_vec());
    let mut choices: Vec<BoxedStrategy<GeneratedAction>> = Vec::new();
    if kinds.crashes {
        choices.push(server.clone().prop_map(crash).boxed());
    }
    if kinds.power {
        choices.push(Just(power_loss(NodeRef::Name("b2".into()))).boxed());
    }
    if kinds.pauses {
        let machine = prop_oneof![3 => clients.clone(), 1 => server.clone()];
        choices.push((machine, span(100..=12_000)).prop_map(pause).boxed());
    }
    if kinds.network {
        choices.push(on_links(links(clients, server), [3, 2, 3, 2], 900, 5_000));
    }
    if kinds.moves {
        let elect = Action::Elect { partition: None, election: ElectionType::Preferred };
        choices.push(Just(GeneratedAction::Once(elect)).boxed());
        choices.push(moves().boxed());
    }
    if choices.is_empty() {
        return Just(Vec::new()).boxed();
    }
    vec((span(500..=LOAD_MS), Union::new(choices), span(50..=5_000)), 0..=7).prop_map(steps).boxed()
}

/// Picks a link between a program and a broker that it needs, or between two such brokers.
fn links(
    clients: impl Strategy<Value = NodeRef> + Clone + 'static,
    server: impl Strategy<Value = NodeRef> + Clone + 'static,
) -> impl Strategy<Value = Links> + Clone {
    let from = prop_oneof![3 => clients, 1 => server.clone()];
    let ends = (from, server, 0..3u8)
        .prop_filter("a machine has no link to itself", |(from, to, _)| from != to);
    ends.prop_map(|(from, to, direction)| link(from, to, direction))
}

/// Generates another preferred leader for a partition, and its election.
fn moves() -> impl Strategy<Value = GeneratedAction> + Clone {
    (0..2usize, select(&super::small_clusters::ORDERS[..])).prop_map(|(topic, order)| {
        GeneratedAction::moved(TopicPartition::new(topic_name(topic).as_str(), 0), order)
    })
}
