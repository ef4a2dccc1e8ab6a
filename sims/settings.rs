//! For every setting that affects a trial, some campaign generates a value other than the default.

use std::collections::BTreeSet;

use retrial_config::{Side, Support, find, rows};
use retrial_plan::{Action, ConfigMap, Plan};
use retrial_search::campaign::campaigns;

/// Number of plans to generate per campaign.
const PLANS: u64 = 60;

/// Settings that no campaign varies, grouped by the reason.
const NOT_VARIED: &[(&str, &[&str])] = &[
    ("the plan names its clients and groups", &["client.id", "group.id"]),
    (
        "no simulated client uses it",
        &[
            "group.consumer.regex.refresh.interval.ms",
            "share.renew.acknowledge.enable",
            "transaction.two.phase.commit.enable",
        ],
    ),
    (
        "a broker or client that hits this limit after the faults are healed never rejoins",
        &["initial.broker.registration.timeout.ms", "max.connections"],
    ),
    (
        "each share group has a value of its own",
        &["group.share.delivery.count.limit", "group.share.partition.max.record.locks"],
    ),
    (
        "it only bounds the settings of a share group, which are checked before a trial",
        &[
            "group.share.max.assignment.interval.ms",
            "group.share.max.delivery.count.limit",
            "group.share.max.heartbeat.interval.ms",
            "group.share.max.partition.max.record.locks",
            "group.share.max.record.lock.duration.ms",
            "group.share.max.session.timeout.ms",
            "group.share.min.assignment.interval.ms",
            "group.share.min.delivery.count.limit",
            "group.share.min.partition.max.record.locks",
        ],
    ),
];

/// Returns every configuration map in the plan.
fn tables(plan: &Plan) -> Vec<(Side, &ConfigMap)> {
    let mut tables = vec![(Side::Broker, &plan.cluster.config)];
    tables.extend(plan.topics.values().map(|topic| (Side::Topic, &topic.config)));
    tables.extend(plan.producers.values().map(|producer| (Side::Producer, &producer.config)));
    for group in plan.groups.values() {
        tables.push((Side::Consumer, &group.config));
        tables.extend(group.share.iter().map(|own| (Side::Group, own)));
    }
    for step in &plan.steps {
        if let Action::AlterConfig { config, .. } = &step.action {
            tables.push((Side::Topic, config));
        }
    }
    tables
}

#[test]
fn every_setting_is_varied_or_exempt() {
    let mut varied = BTreeSet::new();
    for campaign in campaigns() {
        for plan in (0..PLANS).map(|seed| campaign.plan(seed)) {
            for (side, table) in tables(&plan) {
                let given = table.iter().map(|(name, value)| (find(side, name).unwrap(), value));
                let changed = given.filter(|(row, value)| row.default != *value);
                varied.extend(changed.map(|(row, _)| (side, row.name)));
            }
        }
    }
    let sides = [Side::Broker, Side::Topic, Side::Producer, Side::Consumer, Side::Group];
    let modelled = sides.into_iter().flat_map(rows).filter(|row| row.support == Support::Modelled);
    let missing: BTreeSet<_> = modelled
        .filter(|row| !varied.contains(&(row.side, row.name)))
        .map(|row| row.name)
        .collect();
    let excused: BTreeSet<_> = NOT_VARIED.iter().flat_map(|(_, names)| *names).copied().collect();
    let wrong: Vec<_> = missing.symmetric_difference(&excused).collect();
    assert!(
        wrong.is_empty(),
        "each belongs in campaign/free_settings.rs or in NOT_VARIED: {wrong:#?}"
    );
}
