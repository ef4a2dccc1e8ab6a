//! Reconciles a KIP-848 member's current partitions with the target assignment from its coordinator
//! (`AbstractMembershipManager.maybeReconcile`).
//!
//! The steps are: stop fetching the partitions to revoke, commit, revoke them, add the new ones, acknowledge. All other
//! partitions are consumed throughout. The steps advance only inside the application's `poll`.

use kafka_protocol::messages::{
    consumer_group_heartbeat_request::TopicPartitions,
    consumer_group_heartbeat_response::Assignment,
};
use uuid::Uuid;

use super::{context::Context, member::Callback};
use crate::prelude::*;

/// Partitions by topic id, as in heartbeats.
type PartitionsById = SortedMap<Uuid, SortedSet<i32>>;

#[derive(Default)]
pub(crate) struct Reconciliation {
    /// The latest assignment from the coordinator.
    target: PartitionsById,
    /// True until the member has applied the part of the target whose topic names it knows.
    is_target_new: bool,
    /// The assignment that the member has applied.
    owned: PartitionsById,
    /// True until a heartbeat has reported `owned` to the coordinator.
    must_acknowledge: bool,
    /// A cache of the assigned topics' names, which outlives the metadata of a deleted topic.
    names: SortedMap<Uuid, TopicName>,
    /// Partitions that are no longer fetched, and will be revoked after the commit.
    revoking: Vec<TopicPartition>,
    /// The member epoch in which the application got its assignment.
    epoch: Option<GenerationId>,
}

impl Reconciliation {
    pub(crate) fn set_target(&mut self, assignment: Assignment) {
        let topics = assignment.topic_partitions.into_iter();
        let target: PartitionsById =
            topics.map(|topic| (topic.topic_id, topic.partitions.into_iter().collect())).collect();
        self.is_target_new |= target != self.target;
        self.target = target;
    }

    pub(crate) fn must_acknowledge(&self) -> bool {
        self.must_acknowledge
    }

    /// Returns the member's partitions for a heartbeat.
    pub(crate) fn acknowledge(&mut self) -> Vec<TopicPartitions> {
        self.must_acknowledge = false;
        let topics = self.owned.iter().map(|(id, numbers)| {
            let numbers = numbers.iter().copied().collect();
            TopicPartitions::default().with_topic_id(*id).with_partitions(numbers)
        });
        topics.collect()
    }

    /// True if the target has been applied and this epoch has been reported.
    pub(crate) fn is_done(&self, epoch: GenerationId) -> bool {
        !self.is_target_new && self.owned == self.target && self.epoch == Some(epoch)
    }

    /// Stops fetching partitions that are not in the target. Returns true while any await revocation.
    pub(crate) fn stop_revoked(&mut self, cx: &mut Context) -> bool {
        if self.revoking.is_empty() {
            let kept = self.resolve(cx);
            self.revoking = cx.subscription.assignment();
            self.revoking.retain(|partition| !kept.contains(partition));
            cx.subscription.mark_pending_revocation(&self.revoking);
        }
        !self.revoking.is_empty()
    }

    /// Returns the listener callback for the partitions being revoked.
    pub(crate) fn revoke(&mut self) -> Callback {
        Callback::Revoked(std::mem::take(&mut self.revoking))
    }

    /// Applies the target once nothing is left to revoke. Returns the listener callback if the assignment has changed.
    pub(crate) fn assign(&mut self, cx: &mut Context, epoch: GenerationId) -> Option<Callback> {
        let partitions = self.resolve(cx);
        let mut added = partitions.clone();
        added.retain(|partition| !cx.subscription.is_assigned(partition));
        let mut owned = self.target.clone();
        owned.retain(|id, _| self.names.contains_key(id));
        let is_new = std::mem::take(&mut self.is_target_new) || owned != self.owned;
        if is_new {
            self.owned = owned;
            self.must_acknowledge = true;
            cx.subscription.set_assignment(partitions.iter().cloned());
            cx.update_wanted_topics();
        }
        if self.epoch.replace(epoch) != Some(epoch) || !added.is_empty() {
            cx.events.emit(|| ClientEvent::Joined { generation: epoch.0, partitions });
        }
        is_new.then_some(Callback::Assigned(added))
    }

    /// Returns the target's partitions whose topic names are known, sorted, and requests metadata for the others.
    fn resolve(&mut self, cx: &mut Context) -> Vec<TopicPartition> {
        self.names.retain(|id, _| self.target.contains_key(id));
        let mut partitions = Vec::new();
        for (id, numbers) in &self.target {
            let name = cx.cluster.metadata().name_of(*id).or(self.names.get(id)).cloned();
            let Some(name) = name else {
                cx.request_metadata();
                continue;
            };
            partitions.extend(numbers.iter().map(|it| TopicPartition::new(name.clone(), *it)));
            self.names.insert(*id, name);
        }
        partitions.sort();
        partitions
    }
}
