//! Generates a cluster under routine maintenance: retention and compaction remove records, topics are recreated and
//! grow, and packets are lost. Clients of several libraries crash, shut down gracefully and return.
//!
//! Brokers stay up, so that the clients' guarantees are tested against these events alone.

use proptest::{collection::vec, prelude::*, sample::select, strategy::Union};
use retrial_plan::{
    Action, ClientLibrary, ConfigMap, Controllers, Expectation, GroupPlan, Guarantee, Links,
    LoopStep, NodeRef, Plan, ProducerPlan, Span, Start, Step, TextTemplate, TopicPlan,
};
use retrial_verdicts::CoverageGoal;

use super::actors::{config, group, named_groups, named_producers, producer, topic_name};
use super::blank::{blank, cluster, topic};
use super::claims::{claims, has, keeps_order, never_duplicates, writers};
use super::steps::{GeneratedAction, node, span, steps};
use super::swarm::varied;
use super::{definition::Campaign, faults::crash};

/// All client libraries on topics with retention and compaction.
pub const MAINTENANCE: Campaign = Campaign {
    name: "maintenance",
    claim: "clients keep their guarantees, while records are deleted, topics change, and clients start and stop",
    strategy: || varied(plans()),
    must_reach: &[
        CoverageGoal::MemberKilledBetweenProcessingAndCommit,
        CoverageGoal::RebalanceWithUnfinishedRecords,
        CoverageGoal::PositionReset,
    ],
};

const LOAD_MS: u64 = 15_000;
const LATENCY_MS: u64 = 4;
const TOPICS: usize = 2;

/// The way in which a topic loses records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Cleanup {
    /// Not during a trial.
    None,
    Compact,
    /// After a few seconds.
    Retention,
}

impl Cleanup {
    fn settings(self) -> ConfigMap {
        match self {
            Cleanup::None => config(&[]),
            Cleanup::Compact => config(&[
                ("cleanup.policy", "compact"),
                ("min.cleanable.dirty.ratio", "0.01"),
                ("segment.bytes", "20000"),
            ]),
            Cleanup::Retention => config(&[("retention.ms", "3000"), ("segment.bytes", "20000")]),
        }
    }
}

pub(super) fn plans() -> impl Strategy<Value = Plan> {
    let cleanup = select(vec![Cleanup::None, Cleanup::None, Cleanup::Compact, Cleanup::Retention]);
    let topics = vec((cleanup, 1..=4u32), TOPICS);
    let producers = vec((producer(TOPICS, settings()), library()), 1..=3);
    let groups = vec((group(TOPICS), library(), select(vec!["earliest", "latest"])), 1..=2);
    (topics, producers, groups).prop_flat_map(|(topics, producers, groups)| {
        let plan = assemble(&topics, producers, groups);
        let steps = events(&plan);
        (Just(plan), steps).prop_map(|(plan, steps)| {
            let plan = Plan { steps, ..plan };
            Plan { expectations: guarantees_of(&plan), ..plan }
        })
    })
}

fn library() -> impl Strategy<Value = ClientLibrary> + Clone {
    select(ClientLibrary::ALL.to_vec())
}

fn settings() -> Vec<ConfigMap> {
    vec![config(&[]), config(&[("enable.idempotence", "true")]), config(&[("acks", "1")])]
}

fn assemble(
    topics: &[(Cleanup, u32)],
    producers: Vec<(ProducerPlan, ClientLibrary)>,
    groups: Vec<(GroupPlan, ClientLibrary, &str)>,
) -> Plan {
    let config = config(&[
        ("offsets.topic.num.partitions", "2"),
        ("group.initial.rebalance.delay.ms", "500"),
        ("min.insync.replicas", "2"),
        ("log.retention.check.interval.ms", "1000"),
        ("log.cleaner.backoff.ms", "1000"),
    ]);
    let cluster = cluster(3, Controllers::default_for(3), config);
    let planned = topics.iter().enumerate().map(|(index, (cleanup, partitions))| {
        let config = cleanup.settings();
        (topic_name(index), TopicPlan { config, ..topic(*partitions, 3) })
    });
    let producers = producers.into_iter().map(|(plan, client)| {
        let compacted = topics.iter().zip(0..).any(|((cleanup, _), index)| {
            *cleanup == Cleanup::Compact && topic_name(index) == plan.topic
        });
        // A compacted topic rejects records without a key.
        let key = plan.key.clone().or(compacted.then(|| TextTemplate("k{i%7}".into())));
        ProducerPlan { client, key, ..plan }
    });
    let groups = groups.into_iter().map(|(plan, client, reset)| {
        let mut plan = GroupPlan { client, ..plan };
        plan.config.insert("auto.offset.reset".into(), reset.into());
        if reset == "latest" {
            // A group that begins at the log's end must start before the records are sent.
            plan.start = Start::At(Span::default());
        }
        match client {
            ClientLibrary::Java => {}
            ClientLibrary::KafkaPython => plan.app.steps[0] = LoopStep::Next,
            ClientLibrary::Librdkafka => {
                // This setting is Java's. A poll of librdkafka always returns one record.
                plan.config.shift_remove("max.poll.records");
                // librdkafka rejects a value below the session timeout.
                plan.config.insert("max.poll.interval.ms".into(), "6000".into());
            }
            ClientLibrary::Kafkajs => {
                plan.config.shift_remove("max.poll.records");
                plan.app.steps = kafkajs_loop(&plan.app.steps);
            }
        }
        plan
    });
    Plan {
        topics: planned.collect(),
        producers: named_producers(producers.collect()),
        groups: named_groups(groups.collect()),
        ..blank("a generated plan", cluster, LOAD_MS, LATENCY_MS)
    }
}

/// Returns the closest equivalent of the loop in kafkajs, whose handler cannot commit before it has processed.
fn kafkajs_loop(steps: &[LoopStep]) -> Vec<LoopStep> {
    match steps.contains(&LoopStep::ProcessThenCommitRecord) {
        true => vec![LoopStep::Poll, LoopStep::ProcessThenCommitRecord],
        false if steps.iter().any(|step| step.commits()) => {
            vec![LoopStep::Poll, LoopStep::Process, LoopStep::Commit]
        }
        false => vec![LoopStep::Poll, LoopStep::Process],
    }
}

/// Generates events of clients, links and topics.
fn events(plan: &Plan) -> impl Strategy<Value = Vec<Step>> + use<> {
    let members: Vec<String> =
        plan.groups.values().flat_map(|group| group.members.clone()).collect();
    let clients = [members.clone(), plan.producers.keys().cloned().collect()].concat();
    let leaves = select(members.clone()).prop_map(|member| GeneratedAction::Twice {
        first: Action::Stop { node: NodeRef::Name(member.clone()) },
        wait: None,
        second: Action::Start { actor: member },
    });
    let lossy = (node(clients.clone()), 1..=30u32, span(500..=5_000));
    let loses = lossy.prop_map(|(client, percent, lasts)| {
        let probability = f64::from(percent) / 100.0;
        GeneratedAction::Once(Action::LosePackets {
            links: Links::Of(client),
            probability,
            lasts: Some(lasts),
        })
    });
    let recreation =
        select(vec![topic_name(0), topic_name(1)]).prop_map(|topic| GeneratedAction::Twice {
            first: Action::DeleteTopic { topic: topic.clone() },
            wait: None,
            second: Action::CreateTopic { topic, partitions: 2, replication_factor: Some(3) },
        });
    let grows = select(vec![topic_name(0), topic_name(1)])
        .prop_map(|topic| GeneratedAction::Once(Action::AddPartitions { topic, partitions: 5 }));
    let choices: Vec<(u32, BoxedStrategy<GeneratedAction>)> = vec![
        (4, node(clients).prop_map(crash).boxed()),
        (4, leaves.boxed()),
        (3, loses.boxed()),
        (1, recreation.boxed()),
        (1, grows.boxed()),
    ];
    let event = (span(0..=LOAD_MS), Union::new_weighted(choices), span(500..=4_000));
    vec(event.prop_map(returns_in_time), 0..=6).prop_map(steps)
}

/// Makes a member leave early enough to return before the load ends, because the heal phase does not restart closed
/// members.
fn returns_in_time(
    (at, generated, wait): (Span, GeneratedAction, Span),
) -> (Span, GeneratedAction, Span) {
    let latest = Span(Span::from_millis(LOAD_MS - 1).0 - wait.0);
    let leaves = matches!(generated, GeneratedAction::Twice { first: Action::Stop { .. }, .. });
    (if leaves { at.min(latest) } else { at }, generated, wait)
}

/// Returns the guarantees that the generated settings provide despite the generated events.
fn guarantees_of(plan: &Plan) -> Vec<Expectation> {
    let deleted = plan.steps.iter().filter_map(|step| match &step.action {
        Action::DeleteTopic { topic } => Some(topic.as_str()),
        _ => None,
    });
    let recreated: Vec<&str> = deleted.collect();
    let mut expected = claims(plan, &recreated);
    expected.retain(|expectation| match expectation {
        Expectation::Guarantee { guarantee, of, .. } => {
            still_applies(plan, *guarantee, of, &recreated)
        }
        Expectation::Fact { .. } | Expectation::State(_) => true,
    });
    for expectation in &mut expected {
        // Another producer may supersede every record of this one, so the claim is made of the whole topic.
        if let Expectation::Guarantee { guarantee: Guarantee::AckedRecordsSurvive, of, .. } =
            expectation
            && let Some((name, topic)) = plan.topics.get_key_value(&plan.producers[&*of].topic)
            && topic.config.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
        {
            of.clone_from(name);
        }
    }
    for (name, topic) in &plan.topics {
        let writers: Vec<_> = writers(plan, name).collect();
        let grows = plan.steps.iter().any(
            |step| matches!(&step.action, Action::AddPartitions { topic, .. } if topic == name),
        );
        // All but librdkafka choose partitions in the same way.
        let of_librdkafka =
            writers.iter().filter(|it| it.client == ClientLibrary::Librdkafka).count();
        let one_partitioner = of_librdkafka == 0 || of_librdkafka == writers.len();
        let keyed = !writers.is_empty() && writers.iter().all(|it| it.key.is_some());
        let ordered = writers.iter().all(|it| keeps_order(it) && is_idempotent(it));
        let whole = topic.config.is_empty() && !recreated.contains(&name.as_str());
        if keyed && ordered && one_partitioner && whole && !grows && has_lasting_writers(plan, name)
        {
            expected.push(Expectation::holds(Guarantee::KeyOrder, name));
        }
    }
    for name in
        plan.producers.keys().filter(|name| is_undisturbed(plan, name) && recreated.is_empty())
    {
        expected.push(Expectation::holds(Guarantee::WritesAccepted, name));
    }
    for (name, group) in &plan.groups {
        let guarantees = of_group(plan, name, group, is_undisturbed(plan, name));
        expected.extend(guarantees.map(|guarantee| Expectation::holds(guarantee, name)));
    }
    expected
}

/// True if no step stops the client, or a member of the group.
fn is_undisturbed(plan: &Plan, name: &str) -> bool {
    plan.steps.iter().all(|step| match &step.action {
        Action::Crash { node: NodeRef::Name(node) }
        | Action::Stop { node: NodeRef::Name(node) } => {
            node != name && !node.strip_prefix(name).is_some_and(|rest| rest.starts_with('/'))
        }
        _ => true,
    })
}

/// True if no producer of the topic is stopped. Kafka keeps the order of one process only: a request of a dead one may wait
/// at the leader while the next one writes.
fn has_lasting_writers(plan: &Plan, topic: &str) -> bool {
    plan.producers.iter().all(|(name, it)| it.topic != topic || is_undisturbed(plan, name))
}

/// Returns further guarantees of a group that no event affects, or that commits first.
fn of_group(
    plan: &Plan,
    name: &str,
    group: &GroupPlan,
    is_undisturbed: bool,
) -> impl Iterator<Item = Guarantee> {
    let mut writers = plan.producers.values().filter(|it| group.topics.contains(&it.topic));
    let once = writers.all(|it| never_duplicates(it) && keeps_order(it) && is_idempotent(it));
    let written = plan.producers.values().any(|it| group.topics.contains(&it.topic));
    let calm = is_undisturbed
        && group.members.len() == 1
        && plan.steps.iter().all(|step| !changes_group(&step.action));
    let commits_first = group.app.steps.get(1) == Some(&LoopStep::Commit);
    let keeps = still_applies(plan, Guarantee::ProcessedAtLeastOnce, name, &[]);
    let one_partition = group.topics.len() == 1 && plan.topics[&group.topics[0]].partitions == 1;
    let at_most_once = still_applies(plan, Guarantee::EffectAtMostOnce, name, &[]);
    let promised = [
        (commits_first && once && at_most_once, Guarantee::EffectAtMostOnce),
        (calm && keeps && !commits_first, Guarantee::ProcessedExactlyOnce),
        (calm && keeps, Guarantee::NoSkip),
        (calm && once && one_partition, Guarantee::TopicOrder),
    ];
    promised
        .into_iter()
        .filter(move |(holds, _)| *holds && written)
        .map(|(_, expectation)| expectation)
}

/// True if the action may cause a rebalance, or lose the contact with a coordinator.
fn changes_group(action: &Action) -> bool {
    use Action::{AddPartitions, CreateTopic, DeleteTopic, LosePackets};
    matches!(
        action,
        DeleteTopic { .. } | CreateTopic { .. } | AddPartitions { .. } | LosePackets { .. }
    )
}

/// True if the producer is idempotent. librdkafka and kafkajs are so only on request; acks=1 turns it off in the others.
fn is_idempotent(producer: &ProducerPlan) -> bool {
    match producer.client {
        ClientLibrary::Librdkafka | ClientLibrary::Kafkajs => {
            has(producer, "enable.idempotence", "true")
        }
        ClientLibrary::Java | ClientLibrary::KafkaPython => !has(producer, "acks", "1"),
    }
}

/// True if the topic is deleted, or retention removes its records.
fn loses_records(plan: &Plan, topic: &str, recreated: &[&str]) -> bool {
    recreated.contains(&topic)
        || plan.topics.get(topic).is_some_and(|plan| plan.config.contains_key("retention.ms"))
}

/// True if no generated event or setting voids the guarantee.
fn still_applies(plan: &Plan, guarantee: Guarantee, of: &str, recreated: &[&str]) -> bool {
    match guarantee {
        // Both are checked against the final log, which retention may empty.
        Guarantee::PartitionOrder if !has_lasting_writers(plan, of) => false,
        Guarantee::NoDuplicateAppend | Guarantee::PartitionOrder => {
            writers(plan, of).all(|it| never_duplicates(it) && is_idempotent(it))
                && !loses_records(plan, of, recreated)
        }
        Guarantee::AckedRecordsSurvive => {
            !loses_records(plan, &plan.producers[of].topic, recreated)
        }
        // Records deleted unread are lost to a group, and librdkafka commits a record before it is processed.
        Guarantee::ProcessedAtLeastOnce
        | Guarantee::EffectAtLeastOnce
        | Guarantee::EffectExactlyOnce
        | Guarantee::NoCommitPassesUnprocessed
        | Guarantee::LagDrains => {
            let group = &plan.groups[of];
            let latest = group.config.get("auto.offset.reset").is_some_and(|it| it == "latest");
            let early = group.client == ClientLibrary::Librdkafka
                && group.members.iter().any(|member| group.auto_commits(member));
            let may_duplicate = guarantee == Guarantee::EffectExactlyOnce
                && !group.topics.iter().flat_map(|topic| writers(plan, topic)).all(is_idempotent);
            let loses = group.topics.iter().any(|topic| loses_records(plan, topic, recreated));
            !latest && !early && !may_duplicate && !loses
        }
        // A group may have nothing to read, because it began at the end or its topics have no producer.
        Guarantee::ProcessedAtMostOnce
        | Guarantee::EffectAtMostOnce
        | Guarantee::MonotonicPolls => {
            let group = &plan.groups[of];
            let latest = group.config.get("auto.offset.reset").is_some_and(|it| it == "latest");
            !latest && group.topics.iter().any(|topic| writers(plan, topic).next().is_some())
        }
        _ => true,
    }
}
