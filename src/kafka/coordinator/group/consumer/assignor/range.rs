//! The `range` assignor (`RangeAssignor`).

use super::spec::{GroupSpec, Subscriber};
use crate::{prelude::*, records::consumer::Partitions};

/// Splits each topic into one range per subscriber. If the partitions do not divide evenly, the first ranges get one
/// more.
pub(super) fn assign(spec: &GroupSpec<'_>) -> Vec<Partitions> {
    let subscribers = &spec.subscribers;
    let mut assigned = vec![Partitions::new(); subscribers.len()];
    let mut order: Vec<usize> = (0..subscribers.len()).collect();
    order.sort_by_key(|index| rank(&subscribers[*index]));
    for (topic, count) in &spec.topics {
        let sharing: Vec<usize> = order
            .iter()
            .copied()
            .filter(|index| subscribers[*index].topics.contains(topic))
            .collect();
        let share = count / sharing.len().max(1) as i32;
        let mut with_one_more = count % sharing.len().max(1) as i32;
        let mut next = 0;
        for index in sharing {
            let end = next + share + i32::from(with_one_more > 0);
            with_one_more -= 1;
            if next < end {
                assigned[index].insert(*topic, SortedSet::from_iter(next..end));
            }
            next = end;
        }
    }
    assigned
}

/// Static members sort first, by instance id, so that they keep their ranges when they restart with a new member id.
fn rank<'a>(subscriber: &Subscriber<'a>) -> (bool, &'a str) {
    match subscriber.instance_id {
        Some(instance) => (false, instance),
        None => (true, subscriber.id.as_str()),
    }
}
