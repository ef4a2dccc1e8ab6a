//! Finds partitions that a classic group gave to a member while another member of the same generation still had them.
//!
//! With the eager protocol a member gives up all partitions before it joins. With the cooperative one a partition that
//! moves has no owner for one generation (KIP-429). So a member that takes part in a generation never revokes a partition
//! after that generation gave it to another one.

use retrial_history::{ClientEvent, Event, GroupChange};
use retrial_plan::Cause;
use retrial_types::{SortedMap, TopicPartition};

use super::{index::Index, verdict::Violation};

pub(super) fn without_revocation(index: &Index<'_>, group: &str) -> Vec<Violation> {
    let mut violations = Vec::new();
    // The wire does not show when a real program gives a partition up.
    let Some(setup) = index.history.setup.groups.get(group).filter(|it| !it.program) else {
        return violations;
    };
    let mut latest: Option<(&Event, i32, &[(TopicPartition, _)])> = None;
    // The late revocations of each member, with their generation. They count if the member then gets its part of that.
    let mut late: SortedMap<&str, (i32, Violation)> = SortedMap::new();
    for event in &index.history.events {
        if let Some((named, GroupChange::Generation { generation, owners, .. })) =
            event.kind.group()
            && **named == *group
        {
            latest = Some((event, *generation, owners));
        }
        let node = &*event.node;
        // A static member stays in a generation for which it did not join.
        let is_dynamic =
            || index.group_of(node) == Some(group) && !setup.instance_ids.contains_key(node);
        match event.kind.client().filter(|_| is_dynamic()) {
            Some(ClientEvent::Revoked { partitions }) => {
                let Some((given, generation, owners)) = latest else { continue };
                let mut taken = owners.iter().filter(|(it, _)| partitions.contains(it));
                if let Some((partition, owner)) = taken.find(|(_, owner)| **owner != *node) {
                    let what = format!("{owner} was given {partition} while {node} had it");
                    let violation = Violation::new("two-owners", what, Cause::NotRevoked)
                        .because(given.id, format!("generation {generation} gave it to {owner}"))
                        .because(event.id, format!("{node} gave it up only then"));
                    late.insert(node, (generation, violation));
                }
            }
            // It was no member of that generation, and may get the same number again.
            Some(ClientEvent::LeftGroup { .. }) => _ = late.remove(node),
            Some(ClientEvent::Joined { generation, .. }) => {
                let own = late.remove(node).filter(|(of, _)| of == generation);
                violations.extend(own.map(|(_, violation)| violation));
            }
            _ => {}
        }
    }
    violations
}
