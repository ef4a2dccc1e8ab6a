//! Tells whether faults leave a trial enough input. A producer forgets what it had in flight when it is killed, and
//! gives up on records after `delivery.timeout.ms`. If it sends in a burst, that can be all of them.

use std::time::Duration;

use retrial_history::History;
use retrial_plan::{
    ChaosFault, ChaosPlan, EventName, Expectation, Guarantee, Plan, ProducerPlan, Victim,
};

use crate::watch::occurrences;

/// True if the fault kills a source, or keeps one waiting for half of its delivery timeout.
pub(super) fn is_at_risk(
    plan: &Plan,
    chaos: &ChaosPlan,
    fault: ChaosFault,
    victim: &Victim,
    lasts: Duration,
) -> bool {
    let node = if let Victim::Node(node) = victim { node.to_string() } else { String::new() };
    let is_consumer = plan.group_of(&node).is_some() || plan.readers.contains_key(&node);
    sources(plan, chaos).any(|(name, producer)| {
        let expires = producer.client_config(name).is_ok_and(|it| lasts > it.delivery_timeout / 2);
        (fault.kills() && *name == node) || (expires && !is_consumer)
    })
}

/// True if a source has fewer than half of its records acknowledged, or none of its transactions committed.
pub(super) fn is_mostly_lost(plan: &Plan, chaos: &ChaosPlan, history: &History) -> bool {
    use EventName::*;
    let all = occurrences(history);
    sources(plan, chaos).any(|(name, producer)| {
        let count =
            |event| all.iter().filter(|it| it.name == event && *it.node == **name).count() as u64;
        2 * count(Acked) < count(Sent).min(producer.records)
            || (count(TransactionBegun) > 0 && count(TransactionCommitted) == 0)
    })
}

/// Returns the producers that only provide the input. If an expectation would notice what the user's code loses, that is a finding.
fn sources<'p>(
    plan: &'p Plan,
    chaos: &ChaosPlan,
) -> impl Iterator<Item = (&'p String, &'p ProducerPlan)> {
    let is_of_writes = |expectation: &Expectation| {
        matches!(expectation, Expectation::Guarantee { guarantee: Guarantee::WritesAccepted, .. })
    };
    let is_noticed = chaos.counts_on_input(plan) || plan.expectations.iter().any(is_of_writes);
    plan.producers.iter().filter(move |(name, _)| {
        plan.simulates_producer(name) || (plan.code.contains_key(*name) && !is_noticed)
    })
}
