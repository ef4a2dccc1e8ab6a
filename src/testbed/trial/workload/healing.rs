//! Decides from the history's events whether the cluster has healed, so that the trial can be judged:
//! - Every broker serves. A restarted machine does not count until it has registered again.
//! - Every replicated partition has a leader, its full ISR, and logs that are committed to the same end. Checkers
//!   compare their content.

use retrial_history::{
    ClusterEvent, Event, EventKind, FaultKind, MachineEvent, NodeName, PartitionChange,
    ReplicaChange,
};
use retrial_types::{Offset, SortedMap, SortedSet, TopicName, TopicPartition};

#[derive(Default)]
pub(super) struct Healing {
    brokers: SortedMap<NodeName, Standing>,
    /// By topic and number.
    partitions: SortedMap<TopicName, SortedMap<i32, Account>>,
    /// True if the last check found nothing open, and nothing has changed since.
    healed: bool,
}

/// The controller's view of a broker.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    /// The machine stopped or started after the broker registered.
    Gone,
    Fenced,
    Serves,
}

struct Account {
    partition: TopicPartition,
    leader: Option<NodeName>,
    replicas: SortedSet<NodeName>,
    isr: SortedSet<NodeName>,
    ends: SortedMap<NodeName, Offset>,
    /// The highest high watermark of any replica.
    committed: Offset,
    /// True if the leader has asked for another ISR and has no answer yet.
    asked: bool,
    /// The epoch of the last election, and the last one in which a broker has begun to lead.
    elected: i32,
    led: i32,
}

impl Healing {
    pub(crate) fn take(&mut self, event: &Event) {
        let node = &event.node;
        if let Some((partition, end)) = event.kind.log_end() {
            self.ends(partition, node, end);
        }
        match &event.kind {
            EventKind::Machine(MachineEvent::Started { .. } | MachineEvent::Stopped { .. }) => {
                if let Some(standing) = self.brokers.get_mut(node) {
                    (*standing, self.healed) = (Standing::Gone, false);
                }
            }
            EventKind::Cluster(ClusterEvent::BrokerRegistered { broker, .. }) => {
                self.brokers.insert(broker.clone(), Standing::Fenced);
                self.healed = false;
            }
            EventKind::Cluster(ClusterEvent::BrokerFenced { broker }) => {
                self.stands(broker, Standing::Fenced)
            }
            EventKind::Cluster(ClusterEvent::BrokerUnfenced { broker }) => {
                self.stands(broker, Standing::Serves)
            }
            EventKind::Cluster(ClusterEvent::TopicDeleted { topic }) => {
                self.partitions.remove(&**topic);
            }
            EventKind::Partition { partition, change } => self.take_decision(partition, change),
            EventKind::Replica { partition, change } => self.take_of_replica(partition, change),

            EventKind::Machine(MachineEvent::Fault { fault: FaultKind::WipedDisk, .. }) => {
                self.wiped(node)
            }
            _ => {}
        }
    }

    fn take_decision(&mut self, partition: &TopicPartition, change: &PartitionChange) {
        match change {
            PartitionChange::Created { replicas, leader, isr, .. } => self.create(Account {
                partition: partition.clone(),
                leader: leader.clone(),
                replicas: replicas.iter().cloned().collect(),
                isr: isr.iter().cloned().collect(),
                ends: SortedMap::new(),
                committed: Offset(0),
                asked: false,
                elected: 0,
                led: 0,
            }),
            PartitionChange::Elected { leader, epoch, .. } => self.with(partition, |account| {
                // A single replica does not report that it leads.
                if account.replicas.len() > 1 {
                    account.elected = *epoch;
                }
                account.leader.clone_from(leader);
                account.asked = false;
            }),
            PartitionChange::IsrShrunk { isr, .. } | PartitionChange::IsrGrown { isr, .. } => self
                .with(partition, |account| {
                    account.isr = isr.iter().cloned().collect();
                    // The leader's request is done or outdated, because it names an older partition epoch.
                    account.asked = false;
                }),
            PartitionChange::ReplicasChanged { replicas } => {
                self.with(partition, |it| it.replicas = replicas.iter().cloned().collect())
            }
        }
    }

    fn take_of_replica(&mut self, partition: &TopicPartition, change: &ReplicaChange) {
        match change {
            ReplicaChange::IsrChangeAsked { .. } => self.with(partition, |it| it.asked = true),
            ReplicaChange::IsrConfirmed { .. } | ReplicaChange::IsrChangeRefused => {
                self.with(partition, |it| it.asked = false)
            }
            ReplicaChange::Leads { epoch, .. } => {
                self.with(partition, |it| it.led = it.led.max(*epoch))
            }
            ReplicaChange::HighWatermark { offset } => {
                self.with(partition, |it| it.committed = it.committed.max(*offset))
            }
            _ => {}
        }
    }

    fn create(&mut self, account: Account) {
        let TopicPartition { topic, partition } = account.partition.clone();
        self.partitions.entry(topic).or_default().insert(partition, account);
        self.healed = false;
    }

    fn wiped(&mut self, node: &NodeName) {
        self.healed = false;
        for account in self.partitions.values_mut().flat_map(SortedMap::values_mut) {
            account.ends.remove(node);
        }
    }

    /// Takes the controller's report on a broker, unless it may be about the process before a restart.
    fn stands(&mut self, broker: &NodeName, standing: Standing) {
        if let Some(known) = self.brokers.get_mut(broker).filter(|it| **it != Standing::Gone) {
            (*known, self.healed) = (standing, false);
        }
    }

    fn with(&mut self, partition: &TopicPartition, change: impl FnOnce(&mut Account)) {
        let of_topic = self.partitions.get_mut(&partition.topic);
        if let Some(account) = of_topic.and_then(|topic| topic.get_mut(&partition.partition)) {
            change(account);
            self.healed = false;
        }
    }

    fn ends(&mut self, partition: &TopicPartition, node: &NodeName, end: Offset) {
        self.with(partition, |account| {
            // There are few partitions, and most events are about a known replica.
            match account.ends.get_mut(node) {
                Some(known) => *known = end,
                None => _ = account.ends.insert(node.clone(), end),
            }
        });
    }

    /// Returns the end of a replicated partition's log on its leader. Records that only other replicas took do not
    /// count.
    pub(crate) fn end(&self, partition: &TopicPartition) -> Option<Offset> {
        let account = self.account(partition).filter(|account| account.replicas.len() > 1)?;
        account.ends.get(account.leader.as_ref()?).copied()
    }

    pub(crate) fn leader(&self, partition: &TopicPartition) -> Option<&NodeName> {
        self.account(partition)?.leader.as_ref()
    }

    fn account(&self, partition: &TopicPartition) -> Option<&Account> {
        self.partitions.get(&partition.topic)?.get(&partition.partition)
    }

    fn accounts(&self) -> impl Iterator<Item = &Account> {
        self.partitions.values().flat_map(SortedMap::values)
    }

    /// Returns how many brokers serve.
    pub(crate) fn serving(&self) -> usize {
        self.brokers.values().filter(|standing| **standing == Standing::Serves).count()
    }

    pub(crate) fn leaderless(&self) -> SortedSet<TopicPartition> {
        let unled = self.accounts().filter(|account| account.leader.is_none());
        unled.map(|account| account.partition.clone()).collect()
    }

    /// Returns in words what has not healed yet.
    pub(crate) fn open(&mut self) -> Option<String> {
        if self.healed {
            return None;
        }
        let away = self.brokers.iter().find(|(_, standing)| **standing != Standing::Serves);
        let away = away.map(|(broker, _)| format!("{broker} is not one of the cluster"));
        let open = away.or_else(|| self.accounts().find_map(Account::open));
        self.healed = open.is_none();
        open
    }
}

impl Account {
    fn end_on(&self, node: &NodeName) -> Offset {
        self.ends.get(node).copied().unwrap_or_default()
    }

    fn open(&self) -> Option<String> {
        if self.replicas.len() < 2 {
            return None;
        }
        let partition = &self.partition;
        let Some(leader) = &self.leader else {
            return Some(format!("{partition} has no leader"));
        };
        if self.led < self.elected {
            return Some(format!("{leader} does not know yet that it leads {partition}"));
        }
        if let Some(outside) = self.replicas.difference(&self.isr).next() {
            return Some(format!("{outside} is not in the ISR of {partition}"));
        }
        if self.asked {
            return Some(format!("{leader} asks for another ISR of {partition}"));
        }
        let leads = self.end_on(leader);
        if let Some(behind) = self.replicas.iter().find(|node| self.end_on(node) != leads) {
            let theirs = self.end_on(behind);
            return Some(format!("{behind} ends {partition} at {theirs}, {leader} at {leads}"));
        }
        (self.committed < leads).then(|| format!("{partition} is not committed up to its end"))
    }
}

#[cfg(test)]
mod tests {
    use retrial_script::history_of;

    use super::Healing;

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
            // A follower's high watermark comes after its leader's, and lowers nothing.
            ("b2 shows 2", ""),
            ("c registers b2", away),
            ("c registers b2\n c unfences b2", ""),
            ("c registers b2\n b2 boots\n c unfences b2", away),
        ];
        let begun = "c makes b1,b2\n b1 copies 0..2 0\n b2 copies 0..2 0\n b1 shows 3";
        for (lines, open) in table {
            let mut healing = Healing::default();
            let history = history_of(&format!("{begun}\n{lines}"));
            history.events.iter().for_each(|event| healing.take(event));
            assert_eq!(healing.open().unwrap_or_default(), open, "{lines}");
        }
    }
}
