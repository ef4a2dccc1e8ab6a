//! Generates admin operations: describe requests, configuration changes and deletions.

use indexmap::IndexMap;
use proptest::{prelude::*, test_runner::TestRng};
use retrial_plan::{
    Action, End, Exemption, Expectation, Guarantee, NodeRef, Plan, SeekTo, Span, TopicPlan, Trigger,
};
use retrial_types::TopicPartition;

use super::claims::except;
use super::free_settings::{is_deleted, loses_records};
use super::steps::at;

/// The guarantees that still apply to a group that restarts from the beginning of its topics.
const AFTER_A_REWIND: [Guarantee; 7] = [
    Guarantee::ProcessedAtLeastOnce,
    Guarantee::EffectAtLeastOnce,
    Guarantee::NoCommitPassesUnprocessed,
    Guarantee::LagDrains,
    Guarantee::GroupSettles,
    Guarantee::OneOwner,
    Guarantee::OneLockHolder,
];

/// Adds admin operations to the plan. `chosen` has the topics as the campaign generated them, before swarm settings
/// were added.
pub(super) fn add(plan: &mut Plan, chosen: &IndexMap<String, TopicPlan>, rng: &mut TestRng) {
    let End::At(end) = plan.run.end else { return };
    let end = end.0.as_millis() as u64;
    let mut operations = Vec::new();
    if rng.random_bool(0.4) {
        operations.push(Action::Describe);
    }
    for (name, topic) in chosen {
        if rng.random_bool(0.3) {
            operations.extend(late_settings(plan, name, topic, rng.random()));
        }
        if loses_records(plan, name) && rng.random() {
            let before =
                if rng.random() { SeekTo::End } else { SeekTo::Offset(rng.random_range(1..20)) };
            operations.push(Action::DeleteRecords {
                partition: TopicPartition::new(name.as_str(), 0),
                before,
            });
        }
    }
    plan.steps.extend(operations.into_iter().map(|action| at(rng.random_range(0..end), action)));
    let shares = plan.share_groups().count() > 0;
    let moment = rng.random_range(4_000..end - 3_000);
    let group = plan.groups.keys().next().cloned().unwrap_or_default();
    let reset = Action::ResetOffsets { group: group.clone(), to: SeekTo::Beginning };
    let deletion = Action::DeleteOffsets { group: group.clone() };
    // A share group is not deleted, because it would lose its `share.auto.offset.reset`.
    match rng.random_range(0..20) {
        0..4 if shares => rewind(plan, group, moment, reset),
        4..12 if shares => delete_share_offsets(plan, group, end, deletion),
        0 => rewind(plan, group, moment, reset),
        1 => rewind(plan, group, moment, deletion),
        2 => rewind(plan, group.clone(), moment, Action::DeleteGroup { group }),
        _ => {}
    }
}

/// Deletes the offsets before all faults, unless a setting may delay the connections between brokers.
///
/// The deletion must finish before the members return. As in Kafka, a late deletion also removes the new state, which
/// the leaders can then never read.
fn delete_share_offsets(plan: &mut Plan, group: String, end: u64, deletion: Action) {
    const FAULTS_FROM: u64 = 7_500;
    if plan.cluster.config.keys().any(|name| name.contains("connection")) {
        return;
    }
    for step in &mut plan.steps {
        if let Trigger::At(at) = &mut step.trigger {
            *at = Span::from_millis(
                FAULTS_FROM + at.0.as_millis() as u64 * (end - FAULTS_FROM) / end,
            );
        }
    }
    rewind(plan, group, FAULTS_FROM - 2_500, deletion);
    let claims = [Guarantee::ProcessedAtLeastOnce, Guarantee::LagDrains];
    except(&mut plan.expectations, &claims, &[Exemption::LateShareStateDeletion]);
}

/// Removes the settings that were added to the `chosen` ones from a topic, and returns the action that sets them at run
/// time.
fn late_settings(plan: &mut Plan, name: &str, chosen: &TopicPlan, replace: bool) -> Option<Action> {
    // A recreated topic has different claims. The checker reads `min.insync.replicas` from the plan.
    let is_deleted = is_deleted(plan, name);
    let topic = &mut plan.topics[name];
    if is_deleted
        || topic.config == chosen.config
        || topic.config.contains_key("min.insync.replicas")
    {
        return None;
    }
    let config = std::mem::replace(&mut topic.config, chosen.config.clone());
    // As in Kafka, a follower cannot append a fetch that is larger than a segment, and an older, larger segment could
    // produce one.
    topic.config.extend(
        config
            .get_key_value("internal.segment.bytes")
            .map(|(name, size)| (name.clone(), size.clone())),
    );
    Some(Action::AlterConfig { topic: name.into(), config, replace })
}

/// Stops a group for two seconds, during which the operator resets or deletes its offsets.
fn rewind(plan: &mut Plan, group: String, millis: u64, action: Action) {
    let Some(planned) = plan.groups.get(&group) else { return };
    let is_latest = planned.config.get("auto.offset.reset").is_some_and(|it| it == "latest");
    // A pipeline would write its output again, and a static member stays in its group.
    if is_latest || planned.producer.is_some() || planned.config.contains_key("group.instance.id") {
        return;
    }
    plan.expectations.retain(|it| match it {
        Expectation::Guarantee { guarantee, of, .. } if *of == group => {
            AFTER_A_REWIND.contains(guarantee)
        }
        // This guarantee also covers the commits of groups.
        Expectation::Guarantee { guarantee, .. } => *guarantee != Guarantee::OffsetsAgree,
        Expectation::Fact { .. } | Expectation::State(_) => true,
    });
    plan.steps.push(at(millis, Action::Stop { node: NodeRef::Name(group.clone()) }));
    plan.steps.push(at(millis + 1_500, action));
    plan.steps.push(at(millis + 2_000, Action::Start { actor: group }));
}
