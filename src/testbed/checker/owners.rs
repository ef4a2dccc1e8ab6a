//! Checks that a partition has one owner per generation: for the coordinator, for the members, and in their actions.

use retrial_history::{ClientEvent, EventId, GroupChange, MachineEvent, NodeName};
use retrial_plan::Cause;
use retrial_types::{SortedMap, TopicPartition};

use super::index::Index;
use super::verdict::{Evidence, Verdict, Violation};

/// Says that two members have the same `group.instance.id`, if they do. The coordinator then fences the older one.
pub(super) fn said_instance(
    index: &Index<'_>,
    group: &str,
    [one, other]: [&str; 2],
) -> Option<String> {
    let ids = &index.history.setup.groups.get(group)?.instance_ids;
    let id = ids.get(one).filter(|id| one != other && ids.get(other) == Some(id))?;
    Some(format!("{one} and {other} have the same group.instance.id, {id}"))
}

pub(super) fn one_per_generation(index: &Index<'_>, group: &str) -> Verdict {
    let mut examined = 0;
    let mut violations = super::handovers::without_revocation(index, group);
    // The member that joined with a partition, by generation.
    let mut owners: SortedMap<(i32, &TopicPartition), (&NodeName, EventId)> = SortedMap::new();
    for event in &index.history.events {
        if let Some((_, change)) = event.kind.group().filter(|(named, _)| ***named == *group) {
            examined += change.owners().map_or(0, |owners| owners.len() as u64);
            violations.extend(given_twice(event.id, change));
            // An empty group may change its protocol, and then counts its generations from the start.
            if matches!(change, GroupChange::Generation { members, .. } if members.is_empty()) {
                owners.clear();
            }
        }
        if let Some(ClientEvent::Joined { generation, partitions }) = event.kind.client()
            && index.group_of(&event.node) == Some(group)
        {
            for partition in partitions {
                examined += 1;
                let here = (&event.node, event.id);
                let (owner, since) = *owners.entry((*generation, partition)).or_insert(here);
                if owner != &event.node {
                    let node = &event.node;
                    let what = format!("{owner} and {node} both own {partition}");
                    let shared = said_instance(index, group, [owner, node]);
                    let cause = shared.as_ref().map_or(Cause::Unexplained, |_| Cause::Fenced);
                    violations.push(
                        Violation::new("two-owners", what, cause)
                            .because(since, format!("{owner} owns {partition} in {generation}"))
                            .because(event.id, format!("{node} owns {partition} in {generation}"))
                            .with(shared.map(|says| Evidence::new(event.id, says))),
                    );
                }
            }
        }
        if let Some(MachineEvent::Stopped { .. }) = event.kind.machine() {
            owners.retain(|_, (owner, _)| **owner != event.node);
        }
    }
    Verdict::of(index, examined, violations, "no partition was assigned")
}

/// Returns a breach for each partition that the coordinator leaves with two members. With KIP-848 a member has a partition
/// until it has given it up.
fn given_twice(event: EventId, change: &GroupChange) -> Vec<Violation> {
    let (says, owners, revoking) = match change {
        GroupChange::Generation { generation, owners, .. } => {
            (format!("generation {generation}"), owners, &[][..])
        }
        GroupChange::Reconciling { epoch, owners, revoking, .. } => {
            (format!("epoch {epoch}"), owners, &revoking[..])
        }
        _ => return Vec::new(),
    };
    let mut given: SortedMap<&TopicPartition, &str> = SortedMap::new();
    let breaches = revoking.iter().chain(owners).filter_map(|(partition, owner)| {
        let other = given.insert(partition, owner)?;
        let what = format!("{other} and {owner} were both given {partition}");
        Some(Violation::new("two-owners", what, Cause::NotRevoked).because(event, says.as_str()))
    });
    breaches.collect()
}
