//! Checks the end of a trial: each partition has a leader, its full ISR, and equal logs that are all committed.

use retrial_history::{EventId, NodeName};
use retrial_plan::Exemption;
use retrial_types::Offset;

use super::invariant::{Detected, Invariant};
use super::partition::{Partition, Replica};
use super::view::{Reported, View, names};
use super::{divergence::Divergence, log::StoredBatch};
use crate::violation::Evidence;

/// How long a batch may take to reach the followers, in nanoseconds: ten times the default of
/// `replica.fetch.wait.max.ms`.
const MAX_REPLICATION_DELAY: u64 = 5_000_000_000;

/// Checks a partition at `event`, when everything has healed and settled.
pub(super) fn check(
    partition: &mut Partition<'_>,
    view: &View<'_, '_>,
    event: EventId,
) -> Vec<Detected> {
    let Some(reported) = view.reported() else { return Vec::new() };
    if reported.replicas.len() < 2 {
        return Vec::new();
    }
    // A wiped disk comes back as another log directory, and Kafka never elects a replica whose directory is gone. If
    // that replica was the last one in sync, the partition waits for an operator.
    let last_isr = view.isrs().find(|(_, isr)| !isr.is_empty());
    let is_gone = last_isr.is_some_and(|(_, isr)| names(isr).is_subset(&partition.wiped));
    if reported.leader.is_none() && is_gone {
        return Vec::from_iter(partition.exempt(Exemption::LastReplicaWiped));
    }
    let id = partition.id;
    let since = reported.event;
    let mut found = Vec::new();
    let mut is_recent = false;
    match reported.leader {
        None => found.push(not_healed(format!("{id} has no leader"), since, event)),
        Some(leader) => {
            if partition.has_replica(leader)
                && view.leads(leader).is_none()
                && !view.had_single_replica()
            {
                let what = format!("{leader} is the leader of {id}, and does not lead it");
                found.push(not_healed(what, since, event));
            }
            let [isr, replicas] = [reported.isr, reported.replicas].map(names);
            if isr != replicas {
                let missing: Vec<_> = replicas.difference(&isr).copied().collect();
                let what = format!("{} not in the ISR of {id}", missing.join(", "));
                found.push(not_healed(what, since, event));
            }
            let due = unequal(partition, view, &reported, first_in_flight(view));
            is_recent = due.is_none() && unequal(partition, view, &reported, None).is_some();
            found.extend(due.map(|Unequal { what, since, divergence }| {
                let epoch = divergence.as_ref().map_or(i32::MIN, |(_, own)| own.batch.epoch);
                let divergence = divergence.map(|(node, own)| Divergence { node, own, event });
                Detected { divergence, epoch, ..not_healed(what, since, event) }
            }));
        }
    }
    partition.exempted.extend(is_recent.then_some(Exemption::RecentAppend));
    partition.examine(Invariant::Heals);
    found
}

/// Returns the lowest offset that was appended too close to the end to be checked. A partition never becomes quiescent
/// if its followers wait for `replica.fetch.min.bytes` and a group commits on a timer.
fn first_in_flight(View { model, id, during }: &View<'_, '_>) -> Option<Offset> {
    let end = model.last_event()?.at;
    let appends = model.appends(id, during.clone()).rev();
    let recent =
        appends.take_while(|it| model.history.event(it.event).at + MAX_REPLICATION_DELAY > end);
    recent.map(|it| it.batch.base).min()
}

/// Returns the violation of a partition that was not healed at `event`, and had been so since `since`.
fn not_healed(what: String, since: EventId, event: EventId) -> Detected {
    let why =
        vec![Evidence::new(since, what.clone()), Evidence::new(event, "everything has healed")];
    Detected::new(Invariant::Heals, what, why)
}

struct Unequal {
    what: String,
    since: EventId,
    /// The replica that holds different records, and the first of them.
    divergence: Option<(NodeName, StoredBatch)>,
}

/// Returns the first difference between a replica's log and the leader's.
fn unequal(
    partition: &Partition<'_>,
    view: &View<'_, '_>,
    reported: &Reported<'_>,
    in_flight: Option<Offset>,
) -> Option<Unequal> {
    let leader = &**reported.leader?;
    let empty = Replica::default();
    let leads = partition.replicas.get(leader).filter(|it| !it.may_be_new).unwrap_or(&empty);
    let id = partition.id;
    let end = leads.log.end();
    let due = in_flight.map_or(end, |first| first.min(end));
    let mut committed =
        partition.committed.end().max(partition.compared_from).max(leads.high_watermark);
    // A leader that keeps the high watermark from its checkpoint reports none during its term, but its followers do.
    if leads.inherits_high_watermark || leads.high_watermark == Offset(0) {
        let followed = partition.replicas.values().map(|replica| replica.high_watermark);
        committed = followed.fold(committed, Offset::max);
    }
    if committed < due && end > leads.log.start() && !view.had_single_replica() {
        let what = format!("{id} ends at {end} on {leader}, committed up to {committed}");
        let since = leads.log.last().map_or(reported.event, |placed| placed.event);
        return Some(Unequal { what, since, divergence: None });
    }
    names(reported.replicas).iter().filter(|node| **node != leader).find_map(|node| {
        let replica = partition.replicas.get(node).filter(|it| !it.may_be_new).unwrap_or(&empty);
        if !(due.max(committed).min(end)..=end).contains(&replica.log.end()) {
            let theirs = replica.log.end();
            let what = format!("{id} ends at {theirs} on {node}, at {end} on {leader}");
            let since = replica.log.last().map_or(reported.event, |placed| placed.event);
            return Some(Unequal { what, since, divergence: None });
        }
        let from = leads.log.start().max(replica.log.start()).max(partition.compared_from);
        let ours = leads.log.between(from, end).iter();
        let other = ours.zip(replica.log.between(from, end)).find(|(a, b)| a.batch != b.batch);
        other.map(|(ours, theirs)| {
            let offset: Offset = ours.batch.base.min(theirs.batch.base);
            Unequal {
                what: format!("{node} holds other records at {id}@{offset} than {leader}"),
                since: theirs.event,
                divergence: Some((NodeName::from(*node), *theirs)),
            }
        })
    })
}
