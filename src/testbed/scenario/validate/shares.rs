//! Checks share groups, and that other consumers do not use share group features.

use retrial_config::{BrokerConfig, Side};
use retrial_plan::{App, ClientLibrary, EffectKind, GroupPlan, LoopStep, OnError, Plan};

use super::{
    cursor::Cursor,
    settings::{self, CheckedSettings},
};
use crate::problem::Findings;

const MODE: &str = "share.acknowledgement.mode";
/// The settings that `KafkaShareConsumer` rejects, and those that the broker controls for a share group.
const OF_OTHER_CONSUMERS: [&str; 10] = [
    "auto.commit.interval.ms",
    "auto.offset.reset",
    "enable.auto.commit",
    "group.instance.id",
    "group.protocol",
    "group.remote.assignor",
    "heartbeat.interval.ms",
    "isolation.level",
    "partition.assignment.strategy",
    "session.timeout.ms",
];
/// The settings that the simulated share consumer does not read.
const NOT_READ: [&str; 4] =
    ["check.crcs", "client.rack", "max.partition.fetch.bytes", "max.poll.interval.ms"];

/// Checks the replication factor of `__share_group_state`, if any group needs that topic.
pub(super) fn state_topic(
    plan: &Plan,
    given: &CheckedSettings,
    broker: &BrokerConfig,
    found: &mut Findings,
) {
    const NAME: &str = "share.coordinator.state.topic.replication.factor";
    let factor = broker.share.topic_replication_factor;
    if i64::from(factor) > i64::from(plan.cluster.brokers) && plan.share_groups().next().is_some() {
        let message = format!("`{NAME}` is {factor}, but the cluster has fewer brokers");
        found
            .add(given.place_near(NAME), message)
            .label("share groups would never be assigned a partition");
    }
}

/// Checks a group of simulated members.
pub(super) fn group(
    plan: &GroupPlan,
    broker: Option<&BrokerConfig>,
    ignored: &[String],
    at: Cursor<'_>,
    found: &mut Findings,
) {
    let own =
        plan.member_config.keys().map(|member| at.inner("member").inner(member).inner("config"));
    let tables: Vec<Cursor<'_>> = own.chain([at.inner("config")]).collect();
    if plan.share.is_none() {
        return other_consumer(&plan.app, at.inner("app"), &tables, found);
    }
    let given = settings::given(at.inner("share"), Side::Group, ignored, found);
    if let Some(Err((name, why))) = broker.map(|broker| broker.share.check_group(&given.settings)) {
        found.add(given.place_near(&name), why).label("the broker rejects this");
    }
    if plan.client != ClientLibrary::Java {
        found
            .add(at.value("client"), "only Java's share consumer is simulated")
            .help("remove `client`");
    }
    for entry in tables.iter().flat_map(|config| &config.table.entries) {
        let name = entry.key.as_str();
        if OF_OTHER_CONSUMERS.contains(&name) {
            let message = format!("`{name}` cannot be set when using a share group");
            found.add(entry.place(), message).help("group-level settings go in the `share` table");
        } else if NOT_READ.contains(&name) && !ignored.iter().any(|it| it == name) {
            found
                .add(entry.place(), format!("`{name}` has no effect in a share group"))
                .help("remove it");
        }
    }
    app(plan, at.inner("app"), found);
}

fn app(plan: &GroupPlan, at: Cursor<'_>, found: &mut Findings) {
    use LoopStep::{Commit, CommitAsync, Poll, Process, ProcessThenCommit};
    let app = &plan.app;
    if !app
        .steps
        .iter()
        .all(|step| matches!(step, Poll | Process | ProcessThenCommit | Commit | CommitAsync))
    {
        let help = "expected one of: poll, process, process+commit, commit, commit-async";
        found.add(at.value("loop"), "a share group does not support this loop").help(help);
    }
    let is_explicit =
        |member: &String| plan.settings_of(member).get(MODE).is_some_and(|it| it == "explicit");
    match app.on_error {
        OnError::Crash | OnError::Close | OnError::Skip => {}
        OnError::Release | OnError::Reject if plan.members.iter().all(is_explicit) => {}
        OnError::Release | OnError::Reject => {
            let message = "releasing or rejecting a record requires explicit acknowledgement";
            found
                .add(at.value("on-error"), message)
                .help(format!("set config.{MODE} = \"explicit\""));
        }
        _ => {
            let help = "expected one of: crash, close, skip, release, reject";
            found
                .add(at.value("on-error"), "a share group does not support this `on-error`")
                .help(help);
        }
    }
    for (key, is_given) in [
        ("effect", app.effect == EffectKind::Produce),
        ("commit-every", app.commit_every.is_some()),
    ] {
        if is_given {
            found
                .add(
                    at.entry(key),
                    format!("a simulated share group does not support this `{key}`"),
                )
                .help("remove it");
        }
    }
}

/// Checks a reader or an ordinary consumer group. `tables` are its `config` tables.
pub(super) fn other_consumer(
    app: &App,
    at: Cursor<'_>,
    tables: &[Cursor<'_>],
    found: &mut Findings,
) {
    let help = "add a `share` table to the group, or remove this";
    if matches!(app.on_error, OnError::Release | OnError::Reject) {
        found
            .add(at.value("on-error"), "only a share group releases or rejects records")
            .help(help);
    }
    let entries = tables.iter().flat_map(|config| &config.table.entries);
    for entry in entries.filter(|entry| entry.key.starts_with("share.")) {
        found
            .add(entry.place(), format!("`{}` has an effect only in a share group", entry.key))
            .help(help);
    }
}
