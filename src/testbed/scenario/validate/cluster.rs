//! Checks the network, the brokers and the topics.

use retrial_config::{BrokerConfig, Side};
use retrial_plan::{ClusterPlan, Controllers, Plan, TopicPlan};

use super::settings::{self, CheckedSettings};
use super::{
    cursor::{Cursor, within},
    names::Names,
};
use crate::problem::{Findings, Place};

/// Upper limits. Larger trials are slow and their reports unreadable, and campaigns and lessons need far less.
pub(super) const MAX_BROKERS: i64 = 15;
pub(super) const MAX_PARTITIONS: i64 = 256;

pub(super) fn network(plan: &Plan, at: Cursor<'_>, found: &mut Findings) {
    check_packet_loss("loss", plan.network.loss, at, found);
}

/// A lost packet arrives after one retransmission, so a link that lost all of them would deliver everything.
pub(super) fn check_packet_loss(key: &str, value: f64, at: Cursor<'_>, found: &mut Findings) {
    if !(0.0..1.0).contains(&value) {
        let message =
            format!("`{key}` cannot be {value}: expected a probability from 0 to below 1");
        let help = "TCP retransmits lost packets. To cut a link, add a step with do = \"network-partition\"";
        found.add(at.value(key), message).help(help);
    }
}

pub(super) fn check_probability(key: &str, value: f64, at: Cursor<'_>, found: &mut Findings) {
    if !(0.0..=1.0).contains(&value) {
        found.add(at.value(key), format!("`{key}` must be a probability from 0 to 1"));
    }
}

pub(super) fn cluster(cluster: &ClusterPlan, at: Cursor<'_>, found: &mut Findings) {
    let brokers = cluster.brokers;
    within("brokers", brokers, 1..=MAX_BROKERS, at, found);
    if !cluster.racks.is_empty() && cluster.racks.len() != brokers as usize {
        let message = format!("{} racks for {brokers} brokers", cluster.racks.len());
        found.add(at.value("racks"), message).help("list one rack per broker");
    }
    let (Controllers::Combined(count) | Controllers::Dedicated(count)) = cluster.controllers;
    let place = at.value("controllers");
    if !Controllers::COUNTS.contains(&count) {
        let message = format!("`controllers` cannot be {count}: expected 1, 3 or 5");
        let help = "an even number tolerates no more failures than the odd number below it";
        found.add(place, message).help(help);
    } else if matches!(cluster.controllers, Controllers::Combined(_)) && count > brokers {
        let message = format!("{} cannot be {count} controllers as well", number(brokers));
        let help = format!(
            "write controllers = {{ dedicated = {count} }} to run them on separate machines"
        );
        found.add(place, message).help(help);
    }
}

pub(super) fn security(plan: &Plan, at: Cursor<'_>, found: &mut Findings) {
    for (user, password) in &plan.security.users {
        if user.is_empty() || password.is_empty() {
            found.add(at.inner("users").entry(user), "a user needs a name and a password");
        }
    }
}

fn number(brokers: u32) -> String {
    if brokers == 1 { "1 broker".into() } else { format!("{brokers} brokers") }
}

/// Checks the replication factor of `__consumer_offsets`, which Kafka creates when the first group needs it.
pub(super) fn offsets_topic(
    given: &CheckedSettings,
    config: &BrokerConfig,
    brokers: u32,
    found: &mut Findings,
) {
    const NAME: &str = "offsets.topic.replication.factor";
    let factor = config.offsets_topic_replication_factor;
    if i64::from(factor) > i64::from(brokers) {
        let brokers = number(brokers);
        let message = format!(
            "`{NAME}` is {factor}: {brokers} cannot host that many replicas of __consumer_offsets"
        );
        found
            .add(given.place_near(NAME), message)
            .label("groups could never commit (InvalidReplicationFactorException)");
    }
}

pub(super) fn topics(
    plan: &Plan,
    broker: Option<&BrokerConfig>,
    names: &Names,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    for (name, topic) in &plan.topics {
        let at = at.inner(name);
        if !retrial_config::is_topic_name(name) {
            let message = format!("`{name}` is not a valid topic name");
            found
                .add(at.header, message)
                .label("Kafka rejects this with InvalidTopicException")
                .help("use up to 249 letters, digits, `.`, `_` and `-`");
        }
        within("partitions", topic.partitions, 1..=MAX_PARTITIONS, at, found);
        match &topic.replicas {
            Some(replicas) => placement(topic, replicas, names, at, found),
            None => factor(topic, plan.cluster.brokers, at, found),
        }
        let given = settings::given(at.inner("config"), Side::Topic, &plan.ignored, found);
        if let Some(broker) = broker {
            given.view(|settings| broker.topic_defaults.with_overrides(settings), found);
        }
    }
}

fn factor(topic: &TopicPlan, brokers: u32, at: Cursor<'_>, found: &mut Findings) {
    const KEY: &str = "replication-factor";
    let factor = topic.replication_factor;
    within(KEY, factor, 1..=i64::from(i16::MAX), at, found);
    if factor > brokers {
        let origin = if at.is_explicit(KEY) { KEY } else { "default.replication.factor" };
        let message =
            format!("`{origin}` is {factor}: {} cannot host that many replicas", number(brokers));
        found
            .add(at.value(KEY), message)
            .label("Kafka rejects this with InvalidReplicationFactorException");
    }
}

/// Checks an explicit replica assignment, which has one list of brokers per partition.
fn placement(
    topic: &TopicPlan,
    lists: &[Vec<String>],
    names: &Names,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    let partitions = topic.partitions;
    let listed = lists.len();
    if partitions as usize != listed {
        let message = format!("`partitions` is {partitions}, but `replicas` has {listed} lists");
        found.add(at.header, message).help("remove `partitions`");
    }
    let brokers: Vec<_> = names.first_brokers().collect();
    for (index, list) in lists.iter().enumerate() {
        placed(list, &brokers, at.item("replicas", index), found);
    }
    let first = lists.first().map_or(0, Vec::len);
    if let Some(other) = lists.iter().position(|list| list.len() != first) {
        let two = lists[other].len();
        let message = format!("partition 0 has {first} replicas, but partition {other} has {two}");
        found
            .add(at.item("replicas", other), message)
            .label("Kafka rejects this with InvalidReplicaAssignmentException");
    }
    let factor = topic.replication_factor;
    if factor as usize != first {
        const KEY: &str = "replication-factor";
        let message = format!("`{KEY}` is {factor}, but `replicas` lists {first}");
        found.add(at.value(KEY), message).help(format!("remove `{KEY}`"));
    }
}

/// Checks that a partition's replicas are existing brokers without duplicates.
pub(super) fn placed(replicas: &[String], brokers: &[String], place: Place, found: &mut Findings) {
    if replicas.is_empty() {
        found.add(place, "a partition needs at least one replica").help("list a broker");
    }
    for (index, name) in replicas.iter().enumerate() {
        if !brokers.contains(name) {
            let message = format!("there is no broker `{name}`");
            found.add(place, message).help(format!("the brokers are {}", brokers.join(", ")));
        } else if replicas[..index].contains(name) {
            let message = format!(
                "`{name}` is listed twice: a broker hosts at most one replica of a partition"
            );
            found
                .add(place, message)
                .label("Kafka rejects this with InvalidReplicaAssignmentException");
        }
    }
}
