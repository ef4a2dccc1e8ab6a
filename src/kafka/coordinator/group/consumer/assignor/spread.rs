//! The `uniform` assignor for members with different subscriptions (`UniformHeterogeneousAssignmentBuilder`).

use std::{
    cmp::{Ordering, Reverse},
    collections::BinaryHeap,
};

use super::problem::{Problem, give};
use crate::{prelude::*, records::consumer::Partitions};

/// Maximum number of balancing passes. Several are needed because balancing one topic can unbalance others.
const ROUNDS: usize = 16;

/// An assignment under construction.
struct Work {
    assigned: Vec<Partitions>,
    /// The number of partitions assigned to each member.
    loads: Vec<usize>,
    /// The subscribers of each topic.
    readers: SortedMap<Uuid, Vec<usize>>,
}

/// Members keep their current partitions, and unassigned ones go to the least loaded members. Then, topic by topic,
/// partitions move from the most loaded members to the least loaded.
pub(super) fn assign(problem: &Problem<'_>) -> Vec<Partitions> {
    let mut work = Work::new(problem);
    let order = work.order(problem);
    for topic in &order {
        work.assign_free(problem, *topic);
    }
    for _ in 0..ROUNDS {
        let moved: usize = order.iter().map(|topic| work.balance(*topic)).sum();
        if moved == 0 {
            break;
        }
    }
    work.assigned
}

impl Work {
    fn new(problem: &Problem<'_>) -> Self {
        let mut readers: SortedMap<Uuid, Vec<usize>> = SortedMap::new();
        let mut assigned = Vec::with_capacity(problem.readers.len());
        for (index, reader) in problem.readers.iter().enumerate() {
            for topic in &reader.topics {
                readers.entry(*topic).or_default().push(index);
            }
            let mut kept = reader.target.clone();
            kept.retain(|topic, _| reader.topics.contains(topic));
            assigned.push(kept);
        }
        let loads = assigned.iter().map(|it| it.values().map(SortedSet::len).sum()).collect();
        Work { assigned, loads, readers }
    }

    /// Returns the topics in descending order of partitions per subscriber.
    fn order(&self, problem: &Problem<'_>) -> Vec<Uuid> {
        let mut topics: Vec<Uuid> = self.readers.keys().copied().collect();
        let size = |topic: &Uuid| {
            let readers = self.readers[topic].len() as u64;
            (problem.topics[topic] as u64, readers)
        };
        topics.sort_by(|one, other| {
            let (partitions, readers) = size(one);
            let (other_partitions, other_readers) = size(other);
            let by_share = (other_partitions * readers).cmp(&(partitions * other_readers));
            by_share.then(readers.cmp(&other_readers)).then_with(|| compare_ids(*one, *other))
        });
        topics
    }

    /// Returns the topic's subscribers, least loaded first.
    fn by_load(&self, topic: Uuid) -> Vec<usize> {
        let mut readers = self.readers[&topic].clone();
        readers.sort_by_key(|reader| (self.loads[*reader], *reader));
        readers
    }

    fn assign_free(&mut self, problem: &Problem<'_>, topic: Uuid) {
        let readers = self.by_load(topic);
        let owned = self.assigned.iter().filter_map(|partitions| partitions.get(&topic)).flatten();
        let owned: SortedSet<i32> = owned.copied().collect();
        let ranks = readers.iter().enumerate();
        let mut least: BinaryHeap<_> =
            ranks.map(|(rank, reader)| Reverse((self.loads[*reader], rank))).collect();
        for partition in (0..problem.topics[&topic]).filter(|number| !owned.contains(number)) {
            let Some(Reverse((load, rank))) = least.pop() else { return };
            self.take(topic, partition, readers[rank]);
            least.push(Reverse((load + 1, rank)));
        }
    }

    fn take(&mut self, topic: Uuid, partition: i32, reader: usize) {
        give(&mut self.assigned[reader], topic, partition);
        self.loads[reader] += 1;
    }

    /// Moves partitions of a topic until its subscribers' loads are as even as possible. Returns how many moved.
    fn balance(&mut self, topic: Uuid) -> usize {
        let readers = self.by_load(topic);
        let loads = readers.iter().enumerate().map(|(rank, reader)| (self.loads[*reader], rank));
        let mut least: BinaryHeap<_> = loads.clone().map(Reverse).collect();
        let mut most: BinaryHeap<_> = loads.collect();
        let mut moved = 0;
        while let Some((high, giver)) = most.pop() {
            let Some(Reverse((low, taker))) = least.peek().copied() else { break };
            if high <= low + 1 {
                break;
            }
            // A member can have many partitions and none of this topic.
            let Some(partition) = self.release(topic, readers[giver]) else { continue };
            self.take(topic, partition, readers[taker]);
            least.pop();
            least.push(Reverse((low + 1, taker)));
            most.push((high - 1, giver));
            moved += 1;
        }
        moved
    }

    /// Removes a member's highest-numbered partition of a topic.
    fn release(&mut self, topic: Uuid, reader: usize) -> Option<i32> {
        let partitions = self.assigned[reader].get_mut(&topic)?;
        let last = *partitions.last()?;
        partitions.remove(&last);
        if partitions.is_empty() {
            self.assigned[reader].remove(&topic);
        }
        self.loads[reader] -= 1;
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
