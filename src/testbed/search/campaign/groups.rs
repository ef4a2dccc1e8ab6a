//! Generates groups whose members join, leave, crash, pause and return, while coordinators move and topics grow.
//!
//! A group uses any protocol, assignor and client library, and may be migrated from one protocol to the other. Some
//! groups subscribe with a regular expression, which also matches a topic that is created during the faults. Each trial
//! starts with one restart in a stable group, before all faults.

use proptest::{collection::vec, prelude::*, sample::select};
use retrial_plan::{
    Action, App, ClientLibrary, ConfigMap, Controllers, Exemption, Expectation, GroupPlan,
    Guarantee, Links, LoopStep, MemberPlan, NodeRef, OnError, Plan, ProducerPlan, Span, Start,
    TextTemplate,
};
use retrial_verdicts::CoverageGoal::*;

use super::actors::{config, named_producers, topic_name, up_to, writer};
use super::blank::{blank, cluster, topic};
use super::claims::{claims, except};
use super::faults::{crash, on_links, pause};
use super::steps::{GeneratedAction, link, node, span, step, steps};
use super::swarm::varied;
use super::{definition::Campaign, pipelines};

/// Groups of both protocols on three brokers.
pub const GROUPS: Campaign = Campaign {
    name: "groups",
    claim: "a group processes every record and each partition has one owner, while members join and leave",
    strategy: || varied(prop_oneof![9 => plans(), 1 => pipelines()]),
    must_reach: &[
        RebalanceWithinRebalance,
        CoordinatorLostInRebalance,
        OldEpochRejected,
        StaticMemberFenced,
        RevocationAwaited,
        ProtocolsMixed,
        AddedPartitionAssigned,
        NewTopicAssigned,
        SessionExpired,
        PollTimeout,
    ],
};

const GROUP: &str = "billing";
/// The topic that a step creates, and the regular expression that matches it and the first one.
const NEW_TOPIC: &str = "orders-abroad";
const PATTERN: &str = "orders(-.*)?";
/// The time of the restart in the stable group.
const RESTART_MS: u64 = 7_000;
/// The earliest and the latest time of a fault.
const FAULTS_MS: (u64, u64) = (9_000, 20_000);
/// The longest fault, which is longer than a session and than `max.poll.interval.ms`.
const LONGEST_MS: u64 = 9_000;
const LOAD_MS: u64 = 30_000;
const LATENCY_MS: u64 = 4;

/// KIP-848 session settings, as short as those of the classic members.
const SESSIONS: [(&str, &str); 2] = [
    ("group.consumer.session.timeout.ms", "6000"),
    ("group.consumer.heartbeat.interval.ms", "500"),
];

/// The protocol of a member, with its assignor.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Protocol {
    Classic(&'static str),
    Consumer(&'static str),
}

impl Protocol {
    fn settings(self) -> ConfigMap {
        match self {
            Protocol::Classic(assignor) => config(&[
                ("group.protocol", "classic"),
                ("partition.assignment.strategy", assignor),
                ("session.timeout.ms", "6000"),
                ("heartbeat.interval.ms", "500"),
            ]),
            Protocol::Consumer(assignor) => {
                config(&[("group.protocol", "consumer"), ("group.remote.assignor", assignor)])
            }
        }
    }

    fn is_eager(self) -> bool {
        matches!(self, Protocol::Classic(assignor) if assignor != "cooperative-sticky")
    }
}

/// The kind of a group.
#[derive(Clone, Copy, Debug)]
struct Flavour {
    client: ClientLibrary,
    protocol: Protocol,
    /// The protocol to which a rolling deployment migrates the members.
    deployed: Option<Protocol>,
    is_static: bool,
    has_pattern: bool,
}

impl Flavour {
    /// True for a classic group of static members. Its leader misses partitions that were added while it restarted: it
    /// skips the assignment, and records the current metadata as that of the last assignment
    /// (`ConsumerCoordinator.onLeaderElected`).
    fn may_miss_partitions(self) -> bool {
        let mut protocols = self.deployed.into_iter().chain([self.protocol]);
        self.is_static && protocols.any(|protocol| matches!(protocol, Protocol::Classic(_)))
    }

    fn survives(self, fault: &GeneratedAction) -> bool {
        !(self.may_miss_partitions()
            && matches!(fault, GeneratedAction::Once(Action::AddPartitions { .. })))
    }

    /// True if the group reads a topic that is created later. kafkajs looks for topics only when it starts.
    fn finds_topics(self) -> bool {
        self.has_pattern && self.client != ClientLibrary::Kafkajs && !self.may_miss_partitions()
    }

    /// True if the coordinator may reject a member with a fatal error: its instance id is taken, or its group has been
    /// downgraded to the classic protocol.
    fn needs_supervisor(self) -> bool {
        self.deployed.is_some() || self.is_static && matches!(self.protocol, Protocol::Consumer(_))
    }
}

fn flavour() -> impl Strategy<Value = Flavour> {
    use ClientLibrary::{Java, KafkaPython, Kafkajs, Librdkafka};
    let classic =
        |assignors: &[&'static str]| select(assignors.to_vec()).prop_map(Protocol::Classic);
    let common = classic(&["range", "roundrobin", "cooperative-sticky"]);
    let consumer = select(vec!["uniform", "range"]).prop_map(Protocol::Consumer);
    let modern = select(vec![Java, Librdkafka]);
    let kinds = prop_oneof![
        3 => (modern.clone(), common.clone(), Just(None)),
        1 => (select(vec![Java, KafkaPython]), classic(&["sticky", "range"]), Just(None)),
        1 => (Just(Kafkajs), classic(&["roundrobin"]), Just(None)),
        4 => (modern.clone(), consumer.clone(), Just(None)),
        2 => (modern.clone(), common.clone(), consumer.clone().prop_map(Some)),
        2 => (modern, consumer, common.prop_map(Some)),
    ];
    (kinds, 0..3u8, prop::bool::weighted(0.3)).prop_map(
        |((client, protocol, deployed), third, has_pattern)| {
            // kafkajs has no static members.
            let is_static = third == 0 && client != Kafkajs;
            Flavour { client, protocol, deployed, is_static, has_pattern }
        },
    )
}

prop_compose! {
    fn group(flavour: Flavour)(
        members in 2..=4usize,
        commits in any::<bool>(),
        process in (0..=200u64).prop_map(up_to),
    ) -> GroupPlan {
        let mut settings = flavour.protocol.settings();
        settings.extend(config(&[
            ("enable.auto.commit", &(!commits).to_string()),
            ("auto.commit.interval.ms", "1000"),
            ("auto.offset.reset", "earliest"),
            ("max.poll.records", "5"),
            ("max.poll.interval.ms", "7000"),
            ("metadata.max.age.ms", "3000"),
            ("fetch.max.wait.ms", "500"),
        ]));
        settings.extend(flavour.is_static.then(|| ("group.instance.id".into(), "pod-{i}".into())));
        let mut steps = vec![LoopStep::Poll, LoopStep::Process];
        // Otherwise librdkafka's timer commits the record that is being processed.
        if flavour.client == ClientLibrary::Librdkafka {
            settings.insert("enable.auto.offset.store".into(), "false".into());
            steps.push(LoopStep::StoreOffsets);
        }
        steps.extend(commits.then_some(LoopStep::Commit));
        let restart_after = flavour.needs_supervisor().then_some(Span::from_millis(1_000));
        let on_error = if restart_after.is_some() { OnError::Crash } else { OnError::PollAgain };
        GroupPlan {
            topics: if flavour.has_pattern { Vec::new() } else { vec![topic_name(0)] },
            pattern: flavour.has_pattern.then(|| PATTERN.into()),
            members: (1..=members).map(|number| format!("{GROUP}/{number}")).collect(),
            client: flavour.client,
            app: App { steps, process, on_error, restart_after, ..App::default() },
            config: settings,
            ..GroupPlan::default()
        }
    }
}

pub(super) fn plans() -> impl Strategy<Value = Plan> {
    plans_of(flavour())
}

/// Generates groups that keep the classic protocol. Each library is as likely as any other.
pub(super) fn classic_plans() -> impl Strategy<Value = Plan> {
    let generated = (select(ClientLibrary::ALL.to_vec()), any::<bool>(), any::<bool>());
    plans_of(generated.prop_map(|(client, is_cooperative, is_static)| {
        let assignor = match client {
            ClientLibrary::Java | ClientLibrary::Librdkafka if is_cooperative => {
                "cooperative-sticky"
            }
            _ => "roundrobin",
        };
        let is_static = is_static && client != ClientLibrary::Kafkajs;
        Flavour {
            client,
            protocol: Protocol::Classic(assignor),
            deployed: None,
            is_static,
            has_pattern: false,
        }
    }))
}

fn plans_of(flavours: impl Strategy<Value = Flavour>) -> impl Strategy<Value = Plan> {
    let groups = flavours.prop_flat_map(|flavour| (Just(flavour), group(flavour), 4..=6u32));
    groups.prop_flat_map(|(flavour, group, partitions)| {
        let faults = vec((moment(), fault(&group, partitions), span(50..=LONGEST_MS)), 1..=8);
        let moments = vec(moment(), group.members.len());
        (faults, moments, any::<bool>(), moment()).prop_map(
            move |(faults, moments, has_twin, appears)| {
                let mut plan = assemble(group.clone(), partitions);
                let mut generated = vec![once(
                    Span::from_millis(RESTART_MS),
                    deploy(&group.members[0], ConfigMap::new()),
                )];
                generated
                    .extend(faults.into_iter().filter(|(_, fault, _)| flavour.survives(fault)));
                if let Some(protocol) = flavour.deployed {
                    let rolled = group.members.iter().zip(&moments);
                    generated.extend(
                        rolled.map(|(member, at)| once(*at, deploy(member, protocol.settings()))),
                    );
                }
                if flavour.finds_topics() {
                    generated.push(once(appears, add_topic(&mut plan, appears)));
                }
                plan.steps = steps(generated);
                let has_twin = has_twin && flavour.is_static && !flavour.needs_supervisor();
                if has_twin {
                    add_twin(&mut plan, moments[0]);
                }
                plan.expectations = guarantees_of(&plan, flavour, has_twin);
                plan
            },
        )
    })
}

fn moment() -> impl Strategy<Value = Span> {
    span(FAULTS_MS.0..=FAULTS_MS.1)
}

fn once(at: Span, action: Action) -> (Span, GeneratedAction, Span) {
    (at, GeneratedAction::Once(action), Span::default())
}

fn deploy(member: &str, config: ConfigMap) -> Action {
    Action::deploy(NodeRef::Name(member.into()), config)
}

fn assemble(group: GroupPlan, partitions: u32) -> Plan {
    let mut settings = config(&[
        ("offsets.topic.num.partitions", "1"),
        ("group.initial.rebalance.delay.ms", "500"),
        ("min.insync.replicas", "2"),
    ]);
    settings.extend(config(&SESSIONS));
    let key = Some(TextTemplate("k{i}".into()));
    let settled = config(&[("metadata.max.age.ms", "3000")]);
    let producer = ProducerPlan { key, ..writer(topic_name(0), 100, 500, settled) };
    Plan {
        topics: [(topic_name(0), topic(partitions, 3))].into(),
        producers: named_producers(vec![producer]),
        groups: [(GROUP.to_owned(), group)].into(),
        ..blank(
            "a generated group",
            cluster(3, Controllers::default_for(3), settings),
            LOAD_MS,
            LATENCY_MS,
        )
    }
}

/// Adds a producer of the new topic, and returns the action that creates the topic.
fn add_topic(plan: &mut Plan, at: Span) -> Action {
    plan.cluster.config.insert("auto.create.topics.enable".into(), "false".into());
    let first = plan.producers[0].clone();
    let second = ProducerPlan {
        topic: NEW_TOPIC.into(),
        records: 20,
        start: Start::At(at),
        ..first.clone()
    };
    plan.producers = named_producers(vec![first, second]);
    Action::CreateTopic { topic: NEW_TOPIC.into(), partitions: 2, replication_factor: Some(3) }
}

/// Subscribes a group of dynamic members to an additional topic that is created only at `appears`.
pub(super) fn await_topic(plan: &mut Plan, appears: Span) {
    let group = &mut plan.groups[GROUP];
    let is_static = group.config.contains_key("group.instance.id");
    let waits = matches!(group.client, ClientLibrary::Java | ClientLibrary::Librdkafka);
    if waits && group.pattern.is_none() && !is_static {
        group.topics.push(NEW_TOPIC.into());
        let create = add_topic(plan, appears);
        plan.steps.extend(step(
            "appears".into(),
            appears,
            GeneratedAction::Once(create),
            Span::default(),
        ));
    }
}

fn fault(group: &GroupPlan, partitions: u32) -> impl Strategy<Value = GeneratedAction> + use<> {
    let member = node(group.members.clone());
    let coordinator = NodeRef::Coordinator(GROUP.into());
    let lasts = span(100..=LONGEST_MS);
    let moved = coordinator.clone();
    let to_coordinator = (member.clone(), 0..3u8)
        .prop_map(move |(it, direction)| link(it, moved.clone(), direction));
    let links = prop_oneof![3 => to_coordinator, 1 => member.clone().prop_map(Links::Of)];
    let grown = (1..=3u32).prop_map(move |more| Action::AddPartitions {
        topic: topic_name(0),
        partitions: partitions + more,
    });
    prop_oneof![
        3 => member.clone().prop_map(crash),
        3 => member.clone().prop_map(|node| GeneratedAction::Down(Action::Stop { node })),
        3 => (member.clone(), lasts.clone()).prop_map(pause),
        2 => (member, lasts.clone()).prop_map(|(node, lasts)| GeneratedAction::Once(Action::Stall { node, lasts })),
        3 => on_links(links, [2, 2, 2, 1], 800, LONGEST_MS),
        1 => Just(crash(coordinator.clone())),
        2 => Just(GeneratedAction::Down(Action::Stop { node: coordinator.clone() })),
        1 => (Just(coordinator), lasts).prop_map(pause),
        1 => grown.prop_map(GeneratedAction::Once),
    ]
}

/// Adds a member with the instance id of the first one, which runs for a while.
fn add_twin(plan: &mut Plan, at: Span) {
    let twin = format!("{GROUP}/twin");
    let group = &mut plan.groups[GROUP];
    let start = |actor: &String| Action::Start { actor: actor.clone() };
    let mut generated: Vec<_> =
        group.members.iter().map(|it| once(Span::default(), start(it))).collect();
    let second = Action::Stop { node: NodeRef::Name(twin.clone()) };
    generated.push((
        at,
        GeneratedAction::Twice { first: start(&twin), wait: None, second },
        Span::from_millis(2_000),
    ));
    group.start = Start::ByStep;
    group.members.push(twin.clone());
    group
        .member_config
        .insert(twin, MemberPlan { config: config(&[("group.instance.id", "pod-1")]) });
    let numbered = (1..)
        .zip(generated)
        .map(|(number, (at, it, wait))| step(format!("start-{number}"), at, it, wait));
    plan.steps.extend(numbered.flatten());
}

fn guarantees_of(plan: &Plan, flavour: Flavour, has_twin: bool) -> Vec<Expectation> {
    let mut expected = claims(plan, &[]);
    expected.push(Expectation::holds(Guarantee::ZombiesCannotCommit, GROUP));
    if !flavour.protocol.is_eager() && !flavour.deployed.is_some_and(Protocol::is_eager) {
        expected.push(Expectation::holds(Guarantee::OnlyMovedPartitionsStop, GROUP));
    }
    if flavour.is_static {
        expected.push(Expectation::holds(Guarantee::StaticMembersKeepPartitions, GROUP));
    }
    // A cooperative member keeps reading during a rebalance, and its commits fail then (`sendOffsetCommitRequest`). The
    // loop commits again only with the next records, and there may be none.
    let commits = plan.groups[GROUP].app.steps.contains(&LoopStep::Commit);
    if commits
        && flavour.protocol == Protocol::Classic("cooperative-sticky")
        && !flavour.needs_supervisor()
    {
        expected
            .retain(|expectation| *expectation != Expectation::holds(Guarantee::LagDrains, GROUP));
    }
    // Members with the same instance id get the same partitions in the same generation.
    expected.retain(|expectation| {
        !has_twin || *expectation != Expectation::holds(Guarantee::OneOwner, GROUP)
    });
    let mut protocols = flavour.deployed.into_iter().chain([flavour.protocol]);
    let is_cooperative = protocols.any(|it| it == Protocol::Classic("cooperative-sticky"));
    let need_an_owner =
        [Guarantee::ProcessedAtLeastOnce, Guarantee::EffectAtLeastOnce, Guarantee::LagDrains];
    if flavour.is_static && is_cooperative {
        except(&mut expected, &need_an_owner, &[Exemption::StaticMemberSkippedRejoin]);
    }
    // A deployment in either direction mixes the protocols. The group is downgraded once only classic members remain.
    if flavour.deployed.is_some() {
        except(&mut expected, &need_an_owner, &[Exemption::DowngradeInterrupted]);
    }
    if flavour.deployed.is_some() && is_cooperative {
        let guarantees = [Guarantee::OneOwner, Guarantee::ZombiesCannotCommit];
        except(&mut expected, &guarantees, &[Exemption::UpgradeDuringRebalance]);
    }
    expected
}

/// Generates the plans of the `transactions` campaign, with KIP-848 in all groups.
fn pipelines() -> impl Strategy<Value = Plan> {
    pipelines::plans().prop_map(|mut plan| {
        with_consumer_protocol(&mut plan);
        plan
    })
}

/// Switches every group to KIP-848 if its library supports it.
pub(super) fn with_consumer_protocol(plan: &mut Plan) {
    plan.cluster.config.extend(config(&SESSIONS));
    let classic = Protocol::Classic("range").settings();
    for group in plan.groups.values_mut() {
        if matches!(group.client, ClientLibrary::Java | ClientLibrary::Librdkafka) {
            group.config.retain(|name, _| !classic.contains_key(name));
            group.config.extend(Protocol::Consumer("uniform").settings());
        }
    }
}
