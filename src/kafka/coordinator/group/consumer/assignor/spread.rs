//! The `uniform` assignor for members with different subscriptions (`UniformHeterogeneousAssignmentBuilder`).

use std::{
    cmp::{Ordering, Reverse},
    collections::BinaryHeap,
};

use super::spec::{GroupSpec, add_partition};
use crate::{prelude::*, records::consumer::Partitions};

/// Maximum number of balancing passes. Several are needed because balancing one topic can unbalance others.
const ROUNDS: usize = 16;

/// An assignment under construction.
struct Builder {
    assigned: Vec<Partitions>,
    /// The number of partitions assigned to each member.
    loads: Vec<usize>,
    /// The subscribers of each topic.
    subscribers: SortedMap<Uuid, Vec<usize>>,
}

/// Members keep their current partitions, and unassigned ones go to the least loaded members. Then, topic by topic,
/// partitions move from the most loaded members to the least loaded.
pub(super) fn assign(spec: &GroupSpec<'_>) -> Vec<Partitions> {
    let mut builder = Builder::new(spec);
    let order = builder.order(spec);
    for topic in &order {
        builder.assign_free(spec, *topic);
    }
    for _ in 0..ROUNDS {
        let moved: usize = order.iter().map(|topic| builder.balance(*topic)).sum();
        if moved == 0 {
            break;
        }
    }
    builder.assigned
}

impl Builder {
    fn new(spec: &GroupSpec<'_>) -> Self {
        let mut subscribers: SortedMap<Uuid, Vec<usize>> = SortedMap::new();
        let mut assigned = Vec::with_capacity(spec.subscribers.len());
        for (index, subscriber) in spec.subscribers.iter().enumerate() {
            for topic in &subscriber.topics {
                subscribers.entry(*topic).or_default().push(index);
            }
            let mut kept = subscriber.target.clone();
            kept.retain(|topic, _| subscriber.topics.contains(topic));
            assigned.push(kept);
        }
        let loads = assigned.iter().map(|it| it.values().map(SortedSet::len).sum()).collect();
        Builder { assigned, loads, subscribers }
    }

    /// Returns the topics in descending order of partitions per subscriber.
    fn order(&self, spec: &GroupSpec<'_>) -> Vec<Uuid> {
        let mut topics: Vec<Uuid> = self.subscribers.keys().copied().collect();
        let size = |topic: &Uuid| {
            let subscribers = self.subscribers[topic].len() as u64;
            (spec.topics[topic] as u64, subscribers)
        };
        topics.sort_by(|one, other| {
            let (partitions, subscribers) = size(one);
            let (other_partitions, other_readers) = size(other);
            let by_share = (other_partitions * subscribers).cmp(&(partitions * other_readers));
            by_share.then(subscribers.cmp(&other_readers)).then_with(|| compare_ids(*one, *other))
        });
        topics
    }

    /// Returns the topic's subscribers, least loaded first.
    fn by_load(&self, topic: Uuid) -> Vec<usize> {
        let mut subscribers = self.subscribers[&topic].clone();
        subscribers.sort_by_key(|subscriber| (self.loads[*subscriber], *subscriber));
        subscribers
    }

    fn assign_free(&mut self, spec: &GroupSpec<'_>, topic: Uuid) {
        let subscribers = self.by_load(topic);
        let owned = self.assigned.iter().filter_map(|partitions| partitions.get(&topic)).flatten();
        let owned: SortedSet<i32> = owned.copied().collect();
        let ranks = subscribers.iter().enumerate();
        let mut least: BinaryHeap<_> =
            ranks.map(|(rank, subscriber)| Reverse((self.loads[*subscriber], rank))).collect();
        for partition in (0..spec.topics[&topic]).filter(|number| !owned.contains(number)) {
            let Some(Reverse((load, rank))) = least.pop() else { return };
            self.take(topic, partition, subscribers[rank]);
            least.push(Reverse((load + 1, rank)));
        }
    }

    fn take(&mut self, topic: Uuid, partition: i32, subscriber: usize) {
        add_partition(&mut self.assigned[subscriber], topic, partition);
        self.loads[subscriber] += 1;
    }

    /// Moves partitions of a topic until its subscribers' loads are as even as possible. Returns how many moved.
    fn balance(&mut self, topic: Uuid) -> usize {
        let subscribers = self.by_load(topic);
        let loads = subscribers
            .iter()
            .enumerate()
            .map(|(rank, subscriber)| (self.loads[*subscriber], rank));
        let mut least: BinaryHeap<_> = loads.clone().map(Reverse).collect();
        let mut most: BinaryHeap<_> = loads.collect();
        let mut moved = 0;
        while let Some((high, giver)) = most.pop() {
            let Some(Reverse((low, taker))) = least.peek().copied() else { break };
            if high <= low + 1 {
                break;
            }
            // A member can have many partitions and none of this topic.
            let Some(partition) = self.release(topic, subscribers[giver]) else { continue };
            self.take(topic, partition, subscribers[taker]);
            least.pop();
            least.push(Reverse((low + 1, taker)));
            most.push((high - 1, giver));
            moved += 1;
        }
        moved
    }

    /// Removes a member's highest-numbered partition of a topic.
    fn release(&mut self, topic: Uuid, subscriber: usize) -> Option<i32> {
        let partitions = self.assigned[subscriber].get_mut(&topic)?;
        let last = *partitions.last()?;
        partitions.remove(&last);
        if partitions.is_empty() {
            self.assigned[subscriber].remove(&topic);
        }
        self.loads[subscriber] -= 1;
        Some(last)
    }
}

/// Compares ids as Java does, treating both halves as signed.
fn compare_ids(one: Uuid, other: Uuid) -> Ordering {
    signed(one).cmp(&signed(other))
}

fn signed(id: Uuid) -> (i64, i64) {
    let (high, low) = id.as_u64_pair();
    (high.cast_signed(), low.cast_signed())
}
