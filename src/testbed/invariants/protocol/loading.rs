//! Checks that a new coordinator loads what its predecessors stored: the group's generation, and the ends of its
//! transactions. `commits` checks the offsets.
//!
//! The next rebalance or commit usually hides such a bug. When it does show, it looks like a bug in a member.

use std::sync::Arc;

use retrial_history::{Event, GroupChange, LoadedOffsets, ReplicaChange};
use retrial_model::{Append, Model, OFFSETS_TOPIC};
use retrial_plan::Cause;

use super::violation::ProtocolViolations;
use crate::violation::Violation;

/// A generation that a coordinator has stored.
#[derive(Clone, Copy)]
struct Stored<'a> {
    event: &'a Event,
    generation: i32,
    members: &'a [Arc<str>],
}

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    let groups = model.history.setup.groups.iter();
    for (group, _) in groups.filter(|(_, it)| it.delivery_limit.is_none()) {
        if let Some(violation) = first_wrong_load(model, group) {
            violations.add(Some(group), violation);
        }
    }
}

fn first_wrong_load(model: &Model<'_>, group: &str) -> Option<Violation> {
    let mut last = None;
    model.group(group).coordinator_events.iter().find_map(|event| {
        match model.decided(event, group)? {
            GroupChange::Generation { generation, members, .. }
            | GroupChange::Reconciling { epoch: generation, members, .. } => {
                // An empty group may be deleted, or restart its generations with another protocol.
                last = (!members.is_empty()).then_some(Stored {
                    event,
                    generation: *generation,
                    members,
                });
                None
            }
            GroupChange::Loaded { generation, members, offsets } => {
                let loaded = Stored { event, generation: *generation, members };
                last.and_then(|last| other_generation(model, group, last, loaded))
                    .or_else(|| reopened(model, group, event, offsets.as_ref()?))
            }
            _ => None,
        }
    })
}

fn other_generation(
    model: &Model<'_>,
    group: &str,
    last: Stored<'_>,
    loaded: Stored<'_>,
) -> Option<Violation> {
    // A static member may come back from another machine within its generation. A downgrade keeps the generation, and leaves
    // a member out.
    let has_other_members = model.history.setup.groups[group].instance_ids.is_empty()
        && loaded.members.iter().any(|member| !last.members.contains(member));
    let is_wrong = loaded.generation < last.generation
        || loaded.generation == last.generation && has_other_members;
    is_wrong.then(|| {
        let what = format!("{} has not loaded the last generation of {group}", loaded.event.node);
        Violation::new("lost-generation", what, Cause::GenerationForgotten)
            .because(last.event.id, last.describe("stored"))
            .because(loaded.event.id, loaded.describe("loaded"))
    })
}

impl Stored<'_> {
    fn describe(&self, verb: &str) -> String {
        let Stored { event, generation, members } = self;
        format!("{} {verb} generation {generation} with {{{}}}", event.node, members.join(","))
    }
}

/// Checks that no transaction is open whose marker is the last batch of its producer in the coordinator's log.
fn reopened(
    model: &Model<'_>,
    group: &str,
    load: &Event,
    offsets: &LoadedOffsets,
) -> Option<Violation> {
    let marker = offsets.open.iter().find_map(|producer| {
        last_batch(model, load, *producer).filter(|batch| batch.marker().is_some())
    })?;
    let what = format!(
        "{} loaded a transaction with offsets of {group} as open, although it has ended",
        load.node
    );
    let violation = Violation::new("hanging-transaction", &*what, Cause::TransactionNotEnded)
        .because(marker.event, format!("the marker of producer {} was appended", marker.producer));
    Some(violation.because(load.id, what))
}

/// Returns the producer's last batch in `__consumer_offsets`, if the coordinator had it when it began to lead.
fn last_batch(model: &Model<'_>, load: &Event, producer: i64) -> Option<Append> {
    let before = model.history.events[..load.id.0 as usize].iter().rev();
    let (partition, append) = before.clone().find_map(|event| {
        let (partition, _) =
            event.kind.log().filter(|(it, _)| it.topic.as_str() == OFFSETS_TOPIC)?;
        let kept = model.transactions.uncompacted(partition);
        let append = kept[kept.binary_search_by_key(&event.id, |it| it.event).ok()?];
        (append.producer == producer).then_some((partition, append))
    })?;
    let own = before.filter(|event| event.node == load.node);
    let start = own.clone().find_map(|event| match event.kind.replica()? {
        (of, ReplicaChange::Leads { start, .. }) if of == partition => Some(*start),
        _ => None,
    })?;
    let mut batches =
        own.filter_map(|event| event.kind.log().filter(|(of, _)| *of == partition)?.1.batch());
    let has_it = batches.find(|batch| batch.base <= append.batch.base)? == append.batch;
    (has_it && append.batch.base < start).then_some(append)
}
