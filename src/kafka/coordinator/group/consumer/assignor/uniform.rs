//! The `uniform` assignor for members that all have the same subscription (`UniformHomogeneousAssignmentBuilder`).

use std::collections::BTreeSet;

use super::spec::{GroupSpec, add_partition};
use crate::{prelude::*, records::consumer::Partitions};

/// An assignment under construction.
struct Builder {
    assigned: Vec<Partitions>,
    /// Partitions without an owner.
    free: Vec<(Uuid, i32)>,
    /// Members below their quota, each with the number of partitions that it lacks.
    short: Vec<(usize, usize)>,
}

/// Gives every member the same number of partitions, or one more. Members keep what they have up to that number.
pub(super) fn assign(spec: &GroupSpec<'_>) -> Vec<Partitions> {
    let count = spec.subscribers.len();
    let total: usize = spec.topics.values().map(|partitions| *partitions as usize).sum();
    let mut builder = Builder { assigned: Vec::new(), free: unowned(spec), short: Vec::new() };
    let share = total / count.max(1);
    let mut with_one_more = total % count.max(1);
    for index in 0..count {
        let may_have_more = with_one_more > 0;
        let kept = builder.keep(spec, index, share + usize::from(may_have_more));
        // The last members get the additional partitions, unless earlier ones have them already.
        let gets_more = may_have_more && (kept > share || count - index <= with_one_more);
        let missing = (share + usize::from(gets_more)).saturating_sub(kept);
        if missing > 0 {
            builder.short.push((index, missing));
        }
        with_one_more -= usize::from(gets_more);
    }
    let mut free = builder.free.into_iter();
    for (index, missing) in builder.short {
        for (topic, partition) in free.by_ref().take(missing) {
            add_partition(&mut builder.assigned[index], topic, partition);
        }
    }
    builder.assigned
}

/// Returns the partitions that no member has in the last target assignment.
fn unowned(spec: &GroupSpec<'_>) -> Vec<(Uuid, i32)> {
    let targets = spec.subscribers.iter().flat_map(|subscriber| &subscriber.target);
    let owned = targets.flat_map(|(topic, partitions)| partitions.iter().map(|it| (*topic, *it)));
    let owned: BTreeSet<(Uuid, i32)> = owned.collect();
    let topics = spec.topics.iter();
    let all = topics.flat_map(|(topic, count)| (0..*count).map(|partition| (*topic, partition)));
    all.filter(|partition| !owned.contains(partition)).collect()
}

impl Builder {
    /// Keeps up to `most` of a member's current partitions and frees the rest. Returns the number kept.
    fn keep(&mut self, spec: &GroupSpec<'_>, index: usize, most: usize) -> usize {
        let mut kept = Partitions::new();
        let mut count = 0;
        for (topic, partitions) in &spec.subscribers[index].target {
            if !spec.topics.contains_key(topic) {
                continue;
            }
            for partition in partitions {
                if count < most {
                    add_partition(&mut kept, *topic, *partition);
                    count += 1;
                } else {
                    self.free.push((*topic, *partition));
                }
            }
        }
        self.assigned.push(kept);
        count
    }
}
