//! Replica assignment for the topics that exist when the trial starts.

use retrial_types::{BrokerId, SortedMap, node_id};

use super::Plan;

/// Returns the replicas of each partition of each topic, in plan order, with the preferred leader first.
///
/// A topic without explicit `replicas` is assigned round-robin: each topic, and each partition within it, starts one
/// broker further on. If racks are configured, consecutive brokers are in different racks where possible.
pub fn replicas_of_topics(plan: &Plan) -> Vec<Vec<Vec<BrokerId>>> {
    let order = rack_alternating_order(plan.cluster.brokers.max(1), &plan.cluster.racks);
    let mut topics = Vec::new();
    for (index, topic) in plan.topics.values().enumerate() {
        if let Some(replicas) = &topic.replicas {
            topics.push(replicas.iter().map(|names| ids(names)).collect());
            continue;
        }
        let mut partitions = Vec::new();
        for first in (index..).take(topic.partitions as usize) {
            let places = (first..).take(topic.replication_factor as usize);
            partitions.push(places.map(|place| order[place % order.len()]).collect());
        }
        topics.push(partitions);
    }
    topics
}

/// Returns the brokers in rack-alternating order, or by id if there are no racks.
fn rack_alternating_order(brokers: u32, racks: &[String]) -> Vec<BrokerId> {
    let mut places: SortedMap<&str, usize> = SortedMap::new();
    let mut order: Vec<(usize, i32)> = Vec::new();
    for id in 1..=brokers as i32 {
        let rack = racks.get(id as usize - 1).map_or("", String::as_str);
        let place = places.entry(rack).or_default();
        order.push((if racks.is_empty() { 0 } else { *place }, id));
        *place += 1;
    }
    order.sort_unstable();
    order.into_iter().map(|(_, id)| BrokerId(id)).collect()
}

/// Converts names such as `b2` to broker ids.
fn ids(names: &[String]) -> Vec<BrokerId> {
    names.iter().filter_map(|name| node_id(name)).collect()
}
