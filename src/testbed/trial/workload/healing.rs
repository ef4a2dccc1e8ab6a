//! Decides whether the cluster has healed, so that the trial can be checked:
//! - Every broker is serving. A restarted broker does not count until it has registered again.
//! - Every replicated partition has a leader, a full ISR, and replicas with the same end offset that are fully
//!   committed. Checkers compare their contents.

use retrial_history::NodeName;
use retrial_model::{BrokerState, END, PartitionTimeline, Timelines};
use retrial_types::TopicPartition;

/// Describes the first thing that has not healed yet.
pub(super) fn unhealed(timelines: &Timelines) -> Option<String> {
    let mut brokers = timelines.brokers.iter();
    if let Some((broker, _)) = brokers.find(|(_, it)| it.now() != Some(&BrokerState::Serving)) {
        return Some(format!("{broker} is not one of the cluster"));
    }
    let mut partitions = timelines.partitions.topics().values().flatten();
    partitions.find_map(|it| of_partition(it, timelines.partitions.last(it)))
}

fn of_partition(partition: &TopicPartition, state: &PartitionTimeline) -> Option<String> {
    if state.replicas().len() < 2 {
        return None;
    }
    let Some(leader) = state.leader_at(END) else {
        return Some(format!("{partition} has no leader"));
    };
    // A single replica does not report that it leads.
    let mut elections = state.leaders.changes().iter().skip(1).rev();
    let elected = elections.find(|(at, _)| state.assigned.at(*at).is_some_and(|it| it.len() > 1));
    if elected.is_some_and(|(_, it)| state.led_epoch.now().copied().unwrap_or(0) < it.epoch) {
        return Some(format!("{leader} does not know yet that it leads {partition}"));
    }
    let isr = state.isr.now().map_or(&[][..], Vec::as_slice);
    if let Some(outside) = state.replicas().iter().filter(|it| !isr.contains(it)).min() {
        return Some(format!("{outside} is not in the ISR of {partition}"));
    }
    if state.awaits_isr_change.now() == Some(&true) {
        return Some(format!("{leader} asks for another ISR of {partition}"));
    }
    let end_on = |node: &NodeName| {
        state.logs.get(node).and_then(|log| log.end.now()).copied().unwrap_or_default()
    };
    let leads = end_on(leader);
    if let Some(other) = state.replicas().iter().filter(|node| end_on(node) != leads).min() {
        return Some(format!("{other} ends {partition} at {}, {leader} at {leads}", end_on(other)));
    }
    let committed = state.committed.now().copied().unwrap_or_default();
    (committed < leads).then(|| format!("{partition} is not committed up to its end"))
}

#[cfg(test)]
mod tests {
    use retrial_script::history_of;

    use super::{Timelines, unhealed};

    #[test]
    fn a_cluster_is_healed_with_its_brokers_leaders_isrs_and_equal_ends() {
        let away = "b2 is not one of the cluster";
        let table = [
            ("", ""),
            ("b2 cuts 3..2", "b2 ends orders-0 at 2, b1 at 3"),
            ("b2 suffers wiped-disk", "b2 ends orders-0 at 0, b1 at 3"),
            ("c shrinks b1", "b2 is not in the ISR of orders-0"),
            ("c assigns b1,b2,b3", "b3 is not in the ISR of orders-0"),
            ("b1 asks-without b2", "b1 asks for another ISR of orders-0"),
            ("b1 asks-without b2\n b1 is-denied", ""),
            ("b1 asks-without b2\n c grows b1,b2", ""),
            ("c elects nobody", "orders-0 has no leader"),
            ("c elects b2", "b2 does not know yet that it leads orders-0"),
            ("c elects b2\n b2 leads 1@3", ""),
            ("c deletes orders", ""),
            ("b1 copies 3 0\n b2 copies 3 0", "orders-0 is not committed up to its end"),
            // A follower's high watermark lags its leader's, and does not lower the committed offset.
            ("b2 shows 2", ""),
            ("c registers b2", away),
            ("c registers b2\n c unfences b2", ""),
            ("c registers b2\n b2 boots\n c unfences b2", away),
        ];
        let begun = "c makes b1,b2\n b1 copies 0..2 0\n b2 copies 0..2 0\n b1 shows 3";
        for (lines, open) in table {
            let timelines = Timelines::of(&history_of(&format!("{begun}\n{lines}")));
            assert_eq!(unhealed(&timelines).unwrap_or_default(), open, "{lines}");
        }
    }
}
