//! Checks that a new coordinator loads what its predecessors stored: the group's generation, and the ends of its
//! transactions. `commits` checks the offsets.
//!
//! The next rebalance or commit usually hides such a bug. When it does show, it looks like a bug in a member.

use std::sync::Arc;

use retrial_history::{Event, GroupChange, LoadedOffsets, ReplicaChange};
use retrial_model::{Append, Model};
use retrial_plan::Cause;
use retrial_types::Offset;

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
        last_batch(model, group, load, *producer).filter(|batch| batch.marker().is_some())
    })?;
    let what = format!(
        "{} loaded a transaction with offsets of {group} as open, although it has ended",
        load.node
    );
    let violation = Violation::new("hanging-transaction", &*what, Cause::TransactionNotEnded)
        .because(marker.event, format!("the marker of producer {} was appended", marker.producer));
    Some(violation.because(load.id, what))
}

/// Returns the producer's last batch in the coordinator's own log, if it was there when the coordinator began to lead.
/// Other replicas may have had more, and a later leader may replace it.
fn last_batch(model: &Model<'_>, group: &str, load: &Event, producer: i64) -> Option<Append> {
    let partition = model.offsets_partition(group);
    let own =
        model.events_of_partition(&partition, ..load.id).rev().filter(|it| it.node == load.node);
    // Going back in time, the batches from `end` on have been truncated since.
    let mut end = Offset(i64::MAX);
    let mut is_before_term = false;
    for event in own {
        if let Some((_, ReplicaChange::Leads { start, .. })) = event.kind.replica() {
            end = end.min(*start);
            is_before_term = true;
        }
        let batch = event.kind.log().and_then(|(_, change)| change.batch());
        let Some(batch) = batch.filter(|batch| batch.base < end) else { continue };
        end = batch.base;
        // Compaction changes the checksum.
        let append = model
            .appends(&partition, ..=event.id)
            .rfind(|it| (it.batch.base, it.batch.epoch) == (batch.base, batch.epoch))?;
        if append.producer == producer {
            return is_before_term.then_some(append);
        }
    }
    None
}
