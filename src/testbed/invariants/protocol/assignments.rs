//! Checks what coordinators and leaders decide for groups: a generation assigns all partitions, and a share group
//! archives a record only at the delivery limit and settles each delivery as its member requested.

use retrial_history::{ClientEvent, Event, EventId, GroupChange, GroupSetup, Settlement};
use retrial_model::Model;
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::violation::ProtocolViolations;
use crate::violation::{Violation, at};

/// The records that a leader has marked as accepted and whose member has no response yet, each with the leader's event.
type Accepted<'a> = HashMap<(&'a str, &'a TopicPartition, i64), EventId>;

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for (group, setup) in &model.history.setup.groups {
        for (event, change) in model.group_changes(group, ..) {
            // The group's leader computes the assignment.
            if let Some(violation) = missing_partition(model, setup, event, change) {
                violations.add(Some(group), violation).exempt_if_real(model, group);
            }
            if let Some(violation) = archived_early(setup, event, change) {
                violations.add(Some(group), violation);
            }
        }
    }
    for group in model.shares.keys() {
        let mut accepted = Accepted::default();
        for event in model.events_of_group(group, ..) {
            if let Some(violation) = wrong_outcome(&mut accepted, event) {
                violations.add(Some(group), violation);
            }
        }
    }
}

/// Checks that a generation that assigns one partition of a topic assigns all of the topic's initial partitions. The
/// group's leader may not yet know of a topic, or of added partitions.
fn missing_partition(
    model: &Model<'_>,
    group: &GroupSetup,
    event: &Event,
    change: &GroupChange,
) -> Option<Violation> {
    let GroupChange::Generation { generation, owners, .. } = change else { return None };
    if !group.is_eager || model.reconfiguration(&group.members, event.id).is_some() {
        return None;
    }
    let mut topics = model.history.setup.topics.iter();
    let partition = topics.find_map(|(name, topic)| {
        let (assigned, _) = owners.iter().find(|(partition, _)| partition.topic.0 == *name)?;
        let timeline = model.partitions.at(assigned, event.id);
        if model.partitions.is_recreated(assigned, timeline) {
            return None;
        }
        let mut all =
            (0..topic.partitions as i32).map(|number| TopicPartition::new(&**name, number));
        all.find(|partition| owners.iter().all(|(owned, _)| owned != partition))
    })?;
    let what = format!("generation {generation} gives {partition} to no member");
    let violation = Violation::new("no-owner", &*what, Cause::NoOwner).because(event.id, what);
    Some(violation.of([at(&partition, Offset(0))]))
}

fn archived_early(group: &GroupSetup, event: &Event, change: &GroupChange) -> Option<Violation> {
    let GroupChange::Settled { records, is_archived: true, .. } = change else { return None };
    let limit = group.delivery_limit.filter(|limit| records.delivery < *limit)?;
    let what =
        format!("{} archived {records} after delivery {} of {limit}", event.node, records.delivery);
    let violation = Violation::new("archived-early", &*what, Cause::WrongShareState);
    Some(violation.because(event.id, what).of([at(&records.partition, records.first)]))
}

/// Checks that no leader marked a record as accepted that its member only released. A leader also confirms
/// acknowledgements that it ignores, so a missing release proves nothing.
fn wrong_outcome<'a>(accepted: &mut Accepted<'a>, event: &'a Event) -> Option<Violation> {
    match event.kind.group() {
        Some((_, GroupChange::Settled { client, records, how: Settlement::Accepted, .. })) => {
            let offsets = records.offsets();
            accepted.extend(offsets.map(|it| ((&**client, &records.partition, it), event.id)));
        }
        // The member's next acknowledgement is about this delivery.
        Some((_, GroupChange::Acquired { client, records })) => {
            for offset in records.offsets() {
                accepted.remove(&(&**client, &records.partition, offset));
            }
        }
        _ => {}
    }
    let ClientEvent::Acknowledged { partition, offsets, how, .. } = event.kind.client()? else {
        return None;
    };
    let node = &*event.node;
    let settled = offsets
        .iter()
        .filter_map(|offset| Some((*offset, accepted.remove(&(node, partition, offset.0))?)));
    let (offset, by) = settled.last().filter(|_| *how == Settlement::Released)?;
    let place = at(partition, offset);
    let what = format!("{node} released {place}, and its leader marked it as accepted");
    let violation = Violation::new("wrong-acknowledgement", what, Cause::WrongShareState)
        .because(by, format!("{place} counts as accepted"))
        .because(event.id, format!("{node} had released it"));
    Some(violation.of([place]))
}
