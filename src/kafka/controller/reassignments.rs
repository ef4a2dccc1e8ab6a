//! Reassignments: AlterPartitionReassignments, ListPartitionReassignments, and the completion of a reassignment.
//!
//! A reassignment first adds the new replicas and keeps the old ones at the end of the list. The ISR change that brings
//! the last new replica in sync also removes the old ones.

use kafka_protocol::messages::{
    alter_partition_reassignments_request::ReassignablePartition,
    alter_partition_reassignments_response::{
        ReassignablePartitionResponse, ReassignableTopicResponse,
    },
    list_partition_reassignments_response::{
        OngoingPartitionReassignment, OngoingTopicReassignment,
    },
};

use super::{
    Controller, ControllerResponse, Effect, Rejection, Request, isr_updates::change_record,
    partition_change::Election, reject, state::ControllerResult, wire,
};
use crate::prelude::*;

/// Returns replicas and ISR after a complete reassignment; `None` if it is incomplete or there is none
/// (`PartitionReassignmentReplicas.maybeCompleteReassignment`).
pub(super) fn completed(
    replicas: &[BrokerId],
    removing: &[BrokerId],
    adding: &[BrokerId],
    isr: &[BrokerId],
) -> Option<(Vec<BrokerId>, Vec<BrokerId>)> {
    if removing.is_empty() && adding.is_empty() {
        return None;
    }
    let replicas = without(replicas, removing);
    let isr = without(isr, removing);
    let is_done = (removing.is_empty() || !(replicas.is_empty() || isr.is_empty()))
        && replicas.iter().all(|id| isr.contains(id));
    is_done.then_some((replicas, isr))
}

fn without(ids: &[BrokerId], removed: &[BrokerId]) -> Vec<BrokerId> {
    ids.iter().copied().filter(|id| !removed.contains(id)).collect()
}

impl Controller {
    /// Handles AlterPartitionReassignments, which starts or cancels reassignments (KIP-455).
    pub fn handle_alter_reassignments(
        &mut self,
        now: Instant,
        request: Request<AlterPartitionReassignmentsRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let body = &request.body;
        let mut records = Vec::new();
        let mut responses = Vec::new();
        for requested in &body.topics {
            let mut partitions = Vec::new();
            for target in &requested.partitions {
                let result = ReassignablePartitionResponse::default()
                    .with_partition_index(target.partition_index);
                let may_resize = body.allow_replication_factor_change;
                let sizes = if may_resize {
                    ReplicationFactorRule::Any
                } else {
                    ReplicationFactorRule::Same
                };
                partitions.push(match self.reassign(&requested.name, target, sizes) {
                    Ok(record) => {
                        records.extend(record);
                        result.with_error_message(None)
                    }
                    Err((code, message)) => result
                        .with_error_code(code.code())
                        .with_error_message(Some(wire::text(message))),
                });
            }
            let topic = ReassignableTopicResponse::default().with_name(requested.name.clone());
            responses.push(topic.with_partitions(partitions));
        }
        let response = ControllerResponse::Reassign(
            AlterPartitionReassignmentsResponse::default()
                .with_allow_replication_factor_change(body.allow_replication_factor_change)
                .with_error_message(None)
                .with_responses(responses),
        );
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn reassign(
        &self,
        name: &str,
        target: &ReassignablePartition,
        sizes: ReplicationFactorRule,
    ) -> Result<Option<MetadataRecord>, Rejection> {
        let index = target.partition_index;
        let Some(topic) = self.image.topic(name) else {
            let message = format!("Unable to find a topic named {name}.");
            return reject(ResponseError::UnknownTopicOrPartition, message);
        };
        let Some(partition) = topic.partitions.get(&index) else {
            let message = format!("Unable to find partition {name}:{index}.");
            return reject(ResponseError::UnknownTopicOrPartition, message);
        };
        match &target.replicas {
            None => self.cancel_reassignment(topic, index, partition),
            Some(replicas) => {
                let replicas = wire::brokers(replicas);
                self.check_assignment(&replicas, None)?;
                if sizes == ReplicationFactorRule::Same {
                    check_size(partition, &replicas)?;
                }
                Ok(self.begin_reassignment(topic, index, partition, &replicas))
            }
        }
    }

    /// Restores the replicas from before the reassignment (`PartitionReassignmentRevert`).
    fn cancel_reassignment(
        &self,
        topic: &TopicImage,
        index: i32,
        partition: &PartitionImage,
    ) -> Result<Option<MetadataRecord>, Rejection> {
        if !partition.is_reassigning() {
            let message = "No partition reassignment is in progress.";
            return reject(ResponseError::NoReassignmentInProgress, message);
        }
        let replicas = without(&partition.replicas, &partition.adding);
        let mut isr = without(&partition.isr, &partition.adding);
        let is_unclean_allowed = self.is_unclean_allowed(topic);
        if isr.is_empty() {
            // Only new replicas are in sync, so the reversal loses the records that the old ones lack.
            let Some(first) = replicas.first() else {
                let message = "Invalid replica assignment: addingReplicas contains all replicas.";
                return reject(ResponseError::InvalidReplicaAssignment, message);
            };
            if !is_unclean_allowed {
                let message = format!(
                    "Unable to revert partition assignment for {}:{index} because it would require an unclean \
                     leader election.",
                    topic.name
                );
                return reject(ResponseError::InvalidReplicaAssignment, message);
            }
            isr.push(*first);
        }
        let mut change = self.change(topic, partition);
        if is_unclean_allowed {
            change.election = Election::Unclean;
        }
        change.isr = isr;
        change.replicas = replicas;
        change.removing.clear();
        change.adding.clear();
        Ok(change_record(topic, index, change))
    }

    fn begin_reassignment(
        &self,
        topic: &TopicImage,
        index: i32,
        partition: &PartitionImage,
        target: &[BrokerId],
    ) -> Option<MetadataRecord> {
        let mut removing = without(&partition.replicas, target);
        removing.sort();
        let mut adding = without(target, &partition.replicas);
        adding.sort();
        let mut change = self.change(topic, partition);
        change.replicas = target.iter().chain(&removing).copied().collect();
        // As in Kafka, an earlier reassignment's lists stay if this one neither adds nor removes replicas.
        if !removing.is_empty() {
            change.removing = removing;
        }
        if !adding.is_empty() {
            change.adding = adding;
        }
        change_record(topic, index, change)
    }

    /// Handles ListPartitionReassignments, returning the reassignments in progress.
    pub fn handle_list_reassignments(
        &mut self,
        now: Instant,
        request: Request<ListPartitionReassignmentsRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let topics: Vec<_> = match &request.body.topics {
            None => self.image.topics().filter_map(|topic| ongoing(topic, None)).collect(),
            Some(topics) => topics
                .iter()
                .filter_map(|requested| {
                    ongoing(self.image.topic(&requested.name)?, Some(&requested.partition_indexes))
                })
                .collect(),
        };
        let response = ListPartitionReassignmentsResponse::default().with_error_message(None);
        let response = ControllerResponse::Reassignments(response.with_topics(topics));
        self.write_and_reply(
            now,
            request.token,
            ControllerResult { records: Vec::new(), response },
            effects,
        );
    }
}

/// The number of replicas that a reassignment may request (KIP-860).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ReplicationFactorRule {
    Any,
    /// The same number as before.
    Same,
}

fn check_size(partition: &PartitionImage, target: &[BrokerId]) -> Result<(), Rejection> {
    let present = without(&partition.replicas, &partition.removing).len();
    if present == target.len() {
        return Ok(());
    }
    let message = format!("The replication factor is changed from {present} to {}", target.len());
    reject(ResponseError::InvalidReplicationFactor, message)
}

/// Returns a topic's reassignments, of all partitions or of these; `None` if there are none.
fn ongoing(topic: &TopicImage, requested: Option<&[i32]>) -> Option<OngoingTopicReassignment> {
    let mut partitions = Vec::new();
    for (index, partition) in &topic.partitions {
        let is_requested = requested.is_none_or(|requested| requested.contains(index));
        if is_requested && partition.is_reassigning() {
            partitions.push(describe(*index, partition));
        }
    }
    if partitions.is_empty() {
        return None;
    }
    let name = wire::wire_topic(topic.name.as_str());
    Some(OngoingTopicReassignment::default().with_name(name).with_partitions(partitions))
}

fn describe(index: i32, partition: &PartitionImage) -> OngoingPartitionReassignment {
    OngoingPartitionReassignment::default()
        .with_partition_index(index)
        .with_replicas(wire::wire_brokers(&partition.replicas))
        .with_adding_replicas(wire::wire_brokers(&partition.adding))
        .with_removing_replicas(wire::wire_brokers(&partition.removing))
}
