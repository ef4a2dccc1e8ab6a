//! The empty plan that a campaign fills in: a cluster without clients or faults.

use retrial_plan::{
    ClusterPlan, ConfigMap, Controllers, End, NetworkPlan, Plan, RunPlan, Span, SpanRange,
    TopicPlan,
};

use super::actors::up_to;

/// Time limit of a trial: one that still runs then makes no progress.
const LIMIT: Span = Span::from_millis(600_000);

/// Returns a plan whose load and faults end after `end_ms`, with a network latency of 1 to `latency_ms` milliseconds.
pub(super) fn blank(title: &str, cluster: ClusterPlan, end_ms: u64, latency_ms: u64) -> Plan {
    let end = End::At(Span::from_millis(end_ms));
    Plan {
        run: RunPlan { seed: 0, end, limit: Some(LIMIT), ..RunPlan::default() },
        network: NetworkPlan {
            latency: SpanRange { min: Span::from_millis(1), ..up_to(latency_ms) },
            loss: 0.0,
        },
        ..Plan::blank(title, cluster)
    }
}

/// Returns a cluster without racks.
pub(super) fn cluster(brokers: u32, controllers: Controllers, config: ConfigMap) -> ClusterPlan {
    ClusterPlan { brokers, controllers, racks: Vec::new(), names: Vec::new(), config }
}

/// Returns a topic whose replicas the cluster places.
pub(super) fn topic(partitions: u32, replication_factor: u32) -> TopicPlan {
    TopicPlan { partitions, replication_factor, replicas: None, config: ConfigMap::new() }
}

/// Sets a key of `[historical-bugs]`.
pub(super) fn set(plan: &mut Plan, key: &str, value: &str) {
    plan.historical_bugs.set(key, value).expect("a known historical bug");
}
