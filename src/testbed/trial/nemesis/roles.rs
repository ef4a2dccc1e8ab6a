//! Resolves a role to the machines that currently have it: leader, follower, ISR, coordinator or active controller.

use retrial_history::NodeName;
use retrial_machines::Placement;
use retrial_model::{TRANSACTIONS_TOPIC, Timelines};
use retrial_plan::{NodeRef, Reference};
use retrial_types::{TopicPartition, partition_of_key};

/// Returns the machines that have a role. There may be none, for example before a group's first member joins. Machines
/// are in replica order, with an ISR's leader first. Until a partition exists, its roles come from the plan.
pub(super) fn resolve(
    node: &NodeRef,
    placement: &Placement,
    timelines: &Timelines,
) -> Vec<NodeName> {
    let roles = Roles { placement, timelines };
    match node {
        NodeRef::Name(name) => vec![Reference::parse(name).as_machine().unwrap_or(name).into()],
        NodeRef::Leader(partition) => roles.leader(partition).into_iter().collect(),
        NodeRef::Follower(partition) => roles.followers(partition).take(1).collect(),
        NodeRef::Followers(partition) => roles.followers(partition).collect(),
        NodeRef::Isr(partition) => roles.isr(partition),
        NodeRef::Controller => timelines.controller.now().into_iter().cloned().collect(),
        NodeRef::Standby => {
            let active = timelines.controller.now();
            let others = placement.voters().into_iter();
            others.filter(|voter| Some(voter) != active).take(1).collect()
        }
        NodeRef::Voters => placement.voters(),
        NodeRef::Coordinator(name) => match transactions_of(name, timelines) {
            Some(partition) => roles.leader(&partition).into_iter().collect(),
            None => {
                let group = timelines.groups.get(name.as_str());
                group.and_then(|group| group.coordinator.now()).into_iter().cloned().collect()
            }
        },
        // The nemesis resolves these itself.
        NodeRef::Step(_) | NodeRef::Party(..) => Vec::new(),
    }
}

/// The roles in partitions.
struct Roles<'a> {
    placement: &'a Placement,
    timelines: &'a Timelines,
}

impl Roles<'_> {
    fn leader(&self, of: &TopicPartition) -> Option<NodeName> {
        let elected = self.timelines.partitions.last(of).leaders.now();
        elected.map_or_else(|| self.placement.leader(of), |it| it.leader.clone())
    }

    fn followers(&self, of: &TopicPartition) -> impl Iterator<Item = NodeName> {
        let leader = self.leader(of);
        let replicas = self.replicas(of).into_iter();
        replicas.filter(move |replica| Some(replica) != leader.as_ref())
    }

    fn replicas(&self, of: &TopicPartition) -> Vec<NodeName> {
        let replicas = self.timelines.partitions.last(of).assigned.now().cloned();
        replicas.unwrap_or_else(|| self.placement.replicas(of))
    }

    fn isr(&self, of: &TopicPartition) -> Vec<NodeName> {
        let isr = self.timelines.partitions.last(of).isr.now().cloned();
        let mut isr = isr.unwrap_or_else(|| self.placement.replicas(of));
        let leader = self.leader(of);
        isr.sort_by_key(|member| Some(member) != leader.as_ref());
        isr
    }
}

/// Returns the partition of `__transaction_state` that owns the client's `transactional.id`
/// (`TransactionStateManager.partitionFor`).
fn transactions_of(client: &str, timelines: &Timelines) -> Option<TopicPartition> {
    let id = timelines.producers.get(client)?.transactional_id.now()?;
    let partitions = timelines.partitions.topics().get(TRANSACTIONS_TOPIC)?.len();
    let partitions = i32::try_from(partitions).ok().filter(|count| *count > 0)?;
    Some(TopicPartition::new(TRANSACTIONS_TOPIC, partition_of_key(id, partitions)))
}
