//! Finds the machines that have a role now, from the history: leader, follower, ISR, group coordinator, active
//! controller.

use retrial_coordinator::TRANSACTIONS_TOPIC;
use retrial_history::{
    GroupChange, History, NodeName, PartitionChange, ProgramEvent, ReplicaChange,
};
use retrial_plan::NodeRef;
use retrial_types::{TopicPartition, partition_of_key};

use crate::cluster::Placement;

/// Returns the machines that have a role, or none, for example before the first member joins a group. Several machines
/// come in the order of replicas, an ISR's leader first. Before a partition exists, its roles follow from the plan.
pub(super) fn resolve(node: &NodeRef, placement: &Placement, history: &History) -> Vec<NodeName> {
    let roles = Roles { placement, history };
    match node {
        NodeRef::Name(name) => vec![name.as_str().into()],
        NodeRef::Leader(partition) => roles.leader(partition).into_iter().collect(),
        NodeRef::Follower(partition) => roles.followers(partition).take(1).collect(),
        NodeRef::Followers(partition) => roles.followers(partition).collect(),
        NodeRef::Isr(partition) => roles.isr(partition),
        NodeRef::Controller => controller(history).into_iter().collect(),
        NodeRef::Standby => {
            let active = controller(history);
            let others = placement.voters().into_iter();
            others.filter(|voter| Some(voter) != active.as_ref()).take(1).collect()
        }
        NodeRef::Voters => placement.voters(),
        NodeRef::Coordinator(name) => match transactions_of(name, history) {
            Some(partition) => roles.leader(&partition).into_iter().collect(),
            None => coordinator(name, history).into_iter().collect(),
        },
        // The nemesis resolves these itself.
        NodeRef::Step(_) => Vec::new(),
    }
}

/// The roles in partitions.
struct Roles<'a> {
    placement: &'a Placement,
    history: &'a History,
}

impl Roles<'_> {
    fn leader(&self, of: &TopicPartition) -> Option<NodeName> {
        let leader = last_change(self.history, of, |change| match change {
            PartitionChange::Created { leader, .. } | PartitionChange::Elected { leader, .. } => {
                Some(leader.clone())
            }
            _ => None,
        });
        leader.unwrap_or_else(|| self.placement.leader(of))
    }

    fn followers(&self, of: &TopicPartition) -> impl Iterator<Item = NodeName> {
        let leader = self.leader(of);
        let replicas = self.replicas(of).into_iter();
        replicas.filter(move |replica| Some(replica) != leader.as_ref())
    }

    fn replicas(&self, of: &TopicPartition) -> Vec<NodeName> {
        let replicas = last_change(self.history, of, |change| match change {
            PartitionChange::Created { replicas, .. }
            | PartitionChange::ReplicasChanged { replicas } => Some(replicas.clone()),
            _ => None,
        });
        replicas.unwrap_or_else(|| self.placement.replicas(of))
    }

    fn isr(&self, of: &TopicPartition) -> Vec<NodeName> {
        let isr = last_change(self.history, of, |change| match change {
            PartitionChange::Created { isr, .. }
            | PartitionChange::IsrShrunk { isr, .. }
            | PartitionChange::IsrGrown { isr, .. } => Some(isr.clone()),
            _ => None,
        });
        let mut isr = isr.unwrap_or_else(|| self.placement.replicas(of));
        let leader = self.leader(of);
        isr.sort_by_key(|member| Some(member) != leader.as_ref());
        isr
    }
}

/// Returns the value from the last change of the partition that has one.
fn last_change<T>(
    history: &History,
    of: &TopicPartition,
    value: impl Fn(&PartitionChange) -> Option<T>,
) -> Option<T> {
    history.events.iter().rev().find_map(|event| match event.kind.partition_change() {
        Some((partition, change)) if partition == of => value(change),
        _ => None,
    })
}

/// Returns the leader of the metadata log.
fn controller(history: &History) -> Option<NodeName> {
    let last = history.events.iter().rev().find(|event| match event.kind.replica() {
        Some((partition, ReplicaChange::Leads { .. })) => crate::watch::is_metadata(partition),
        _ => false,
    })?;
    Some(last.node.clone())
}

/// Returns the partition of `__transaction_state` that has the client's `transactional.id`
/// (`TransactionStateManager.partitionFor`).
fn transactions_of(client: &str, history: &History) -> Option<TopicPartition> {
    let mut of_client = history.events.iter().rev().filter(|event| *event.node == *client);
    let id = of_client.find_map(|event| match event.kind.program() {
        Some(ProgramEvent::TransactionsInitialised { transactional_id, .. }) => {
            Some(transactional_id)
        }
        _ => None,
    })?;
    let created = history.events.iter().filter(|event| match event.kind.partition_change() {
        Some((partition, PartitionChange::Created { .. })) => {
            partition.topic.as_str() == TRANSACTIONS_TOPIC
        }
        _ => false,
    });
    let partitions = i32::try_from(created.count()).ok()?;
    (partitions > 0)
        .then(|| TopicPartition::new(TRANSACTIONS_TOPIC, partition_of_key(id, partitions)))
}

fn coordinator(group: &str, history: &History) -> Option<NodeName> {
    let last = history.events.iter().rev().find(|event| match event.kind.group() {
        Some((
            joined,
            GroupChange::MemberJoined { .. }
            | GroupChange::Generation { .. }
            | GroupChange::Loaded { .. },
        )) => **joined == *group,
        _ => false,
    })?;
    Some(last.node.clone())
}
