//! Generates small trials of one group, for the entries of the catalogue that need a certain kind of member.
//!
//! All have one topic and one producer. Each campaign changes the group, and has the faults that its entry needs.

use proptest::{collection::vec, prelude::*};
use retrial_plan::{
    Action, App, ClientLibrary, Controllers, Expectation, GroupPlan, Guarantee, LoopStep, NodeRef,
    OnError, Plan, Span, TextTemplate,
};
use retrial_verdicts::CoverageGoal::LeaderMoved;

use super::actors::{config, named_groups, named_producers, topic_name, up_to, writer};
use super::blank::{blank, cluster, topic};
use super::steps::{GeneratedAction, links_between, node, span, steps};
use super::{
    definition::Campaign,
    faults::{crash, delay, pause},
};

const GROUP: &str = "group1";
const MEMBERS: [&str; 3] = ["group1/1", "group1/2", "group1/3"];
/// The guarantees of a group that processes records before it commits them, in a log that loses none.
const SAFE: &[Guarantee] = &[
    Guarantee::ProcessedAtLeastOnce,
    Guarantee::PositionsFollowCommits,
    Guarantee::OneOwner,
    Guarantee::LagDrains,
    Guarantee::GroupSettles,
];

/// Members with `cooperative-sticky` join and leave, and some have a slow link to their coordinator.
pub const COOPERATIVE_MEMBERS: Campaign = Campaign {
    name: "members-cooperative",
    claim: "each partition has one owner, while cooperative members join and leave",
    strategy: || {
        let mut plan = plan(20_000, 1, SAFE);
        let group = &mut plan.groups[GROUP];
        // A cooperative member keeps its position when a rebalance rejects its commit. Only auto-commit tries again.
        commit_automatically(group);
        group.config.insert("partition.assignment.strategy".into(), "cooperative-sticky".into());
        let late = (links_between(&["b1"], &MEMBERS), span(20..=500), span(1_000..=10_000));
        with_faults(plan, prop_oneof![restarted(), late.prop_map(delay)], 20_000, 8_000)
    },
    must_reach: &[],
};

/// Members crash while their group forms, and restart soon.
pub const DYING_MEMBERS: Campaign = Campaign {
    name: "members-dying",
    claim: "a group becomes stable although members crash while they join",
    strategy: || {
        with_faults(plan(10_000, 1, SAFE), node(MEMBERS.into()).prop_map(crash), 6_000, 2_000)
    },
    must_reach: &[],
};

/// Members with auto-commit are slower than their producer, and die.
pub const BUSY_MEMBERS: Campaign = Campaign {
    name: "members-busy",
    claim: "auto-commit loses nothing in a loop that processes each batch before it polls again",
    strategy: || {
        let mut plan = plan(20_000, 1, SAFE);
        commit_automatically(&mut plan.groups[GROUP]);
        plan.groups[GROUP].app.process = up_to(600);
        with_faults(plan, node(MEMBERS.into()).prop_map(crash), 20_000, 2_000)
    },
    must_reach: &[],
};

/// librdkafka programs store offsets when their work is done, which may be after a rebalance.
pub const STORING_MEMBERS: Campaign = Campaign {
    name: "members-storing",
    claim: "offsets that are stored after a rebalance do no harm",
    strategy: || {
        let mut plan = plan(20_000, 1, SAFE);
        let group = &mut plan.groups[GROUP];
        group.client = ClientLibrary::Librdkafka;
        commit_automatically(group);
        group.app.steps =
            vec![LoopStep::Poll, LoopStep::ProcessWhilePolling, LoopStep::StoreOffsets];
        group.config.insert("enable.auto.offset.store".into(), "false".into());
        plan.producers[0].records = 60;
        let stall = (node(MEMBERS.into()), span(1_000..=8_000))
            .prop_map(|(node, lasts)| GeneratedAction::Once(Action::Stall { node, lasts }));
        with_faults(plan, prop_oneof![restarted(), stall], 10_000, 8_000)
    },
    must_reach: &[],
};

/// The topic is idle for longer than `offsets.retention.minutes`, while members come and go.
pub const IDLE_MEMBERS: Campaign = Campaign {
    name: "members-idle",
    claim: "a group with members keeps its offsets, however old they are",
    strategy: || {
        let mut plan = plan(100_000, 1, SAFE);
        plan.producers[0].records = 20;
        plan.cluster.config.extend(config(&[
            ("offsets.retention.minutes", "1"),
            ("offsets.retention.check.interval.ms", "5000"),
        ]));
        with_faults(plan, restarted(), 100_000, 8_000)
    },
    must_reach: &[],
};

/// An unclean election truncates logs while members are slow. Each replica crashes only once: after two successive
/// unclean elections KIP-320 may miss records too, as in Apache Kafka (see `lost_in_place` in `retrial-verdicts`).
pub const TRUNCATED_MEMBERS: Campaign = Campaign {
    name: "members-truncated",
    claim: "a group skips no record that remains in the log after one unclean election",
    strategy: || {
        let mut plan = plan(30_000, 2, &[Guarantee::NoSkip, Guarantee::SurvivingRecordsProcessed]);
        plan.cluster.config.extend(config(&[
            ("unclean.leader.election.enable", "true"),
            ("broker.session.timeout.ms", "2000"),
            ("broker.heartbeat.interval.ms", "400"),
        ]));
        // A third broker keeps the group's offsets while both others are down.
        plan.cluster.brokers = 3;
        plan.cluster.config.insert("offsets.topic.replication.factor".into(), "3".into());
        let paused = (node(MEMBERS.into()), span(1_000..=5_000)).prop_map(pause);
        let paused = vec((span(0..=20_000), paused, Just(Span::default())), 0..=4);
        let crashed = ["b1", "b2"].map(|broker| {
            (span(0..=15_000), node(vec![broker]).prop_map(crash), span(2_000..=10_000))
        });
        let generated =
            (paused, crashed).prop_map(|(paused, crashed)| [paused, crashed.into()].concat());
        generated
            .prop_map(move |generated| Plan { steps: steps(generated), ..plan.clone() })
            .boxed()
    },
    must_reach: &[LeaderMoved],
};

/// Returns a plan without faults, whose load ends after `load_ms`.
fn plan(load_ms: u64, replicas: u32, claims: &[Guarantee]) -> Plan {
    let settings = config(&[
        ("offsets.topic.replication.factor", "1"),
        ("transaction.state.log.replication.factor", "1"),
        ("offsets.topic.num.partitions", "1"),
    ]);
    let mut producer = writer(topic_name(0), 200, load_ms.min(30_000) / 100, config(&[]));
    producer.key = Some(TextTemplate("k{i}".into()));
    let group = GroupPlan {
        topics: vec![topic_name(0)],
        members: (1..=MEMBERS.len()).map(|member| member.to_string()).collect(),
        app: App {
            steps: vec![LoopStep::Poll, LoopStep::Process, LoopStep::Commit],
            process: up_to(8),
            on_error: OnError::PollAgain,
            ..App::default()
        },
        config: config(&[
            ("enable.auto.commit", "false"),
            ("auto.offset.reset", "earliest"),
            ("session.timeout.ms", "6000"),
            ("heartbeat.interval.ms", "1000"),
        ]),
        ..GroupPlan::default()
    };
    Plan {
        topics: [(topic_name(0), topic(6, replicas))].into(),
        producers: named_producers(vec![producer]),
        groups: named_groups(vec![group]),
        expectations: claims
            .iter()
            .map(|guarantee| Expectation::holds(*guarantee, GROUP))
            .collect(),
        ..blank("a generated plan", cluster(1, Controllers::Dedicated(1), settings), load_ms, 4)
    }
}

fn commit_automatically(group: &mut GroupPlan) {
    group.app.steps = vec![LoopStep::Poll, LoopStep::Process];
    group
        .config
        .extend(config(&[("enable.auto.commit", "true"), ("auto.commit.interval.ms", "500")]));
}

/// Generates a graceful stop and later restart of a member. The first member is spared, because the heal phase does not
/// restart closed members.
fn restarted() -> impl Strategy<Value = GeneratedAction> {
    node(MEMBERS[1..].into()).prop_map(|node: NodeRef| GeneratedAction::Down(Action::Stop { node }))
}

/// Adds up to eight faults before `until_ms`. A machine is down for at most `down_ms`.
fn with_faults(
    plan: Plan,
    fault: impl Strategy<Value = GeneratedAction> + 'static,
    until_ms: u64,
    down_ms: u64,
) -> BoxedStrategy<Plan> {
    let generated = vec((span(0..=until_ms), fault, span(50..=down_ms)), 1..=8);
    generated.prop_map(move |generated| Plan { steps: steps(generated), ..plan.clone() }).boxed()
}
