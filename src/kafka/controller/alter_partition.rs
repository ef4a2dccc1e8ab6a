//! AlterPartition: a leader proposes a new ISR (KIP-497), and its epochs must show that it knows the current state.
//!
//! What the errors mean:
//!
//! - NOT_CONTROLLER: this controller's state is older than the leader's.
//! - FENCED_LEADER_EPOCH: the leader's epoch is stale.
//! - INVALID_UPDATE_VERSION: the partition changed in the meantime.
//! - INELIGIBLE_REPLICA: a broker is fenced or shutting down (KIP-841), or its broker epoch is stale (KIP-903).

use kafka_protocol::messages::{
    BrokerId as WireBrokerId,
    alter_partition_request::{PartitionData, TopicData},
    alter_partition_response::{PartitionData as PartitionResponse, TopicData as TopicResponse},
};
use retrial_metadata::LeaderRecoveryState;

use super::{
    AlterPartitionBrokerEpoch, Controller, ControllerResponse, Effect, Request,
    isr_updates::change_record, partition_change::Election, state::ControllerResult, wire,
};
use crate::prelude::*;

/// The ISR that a leader proposes, with the broker epoch in which it saw each member in sync.
struct ProposedIsr {
    members: Vec<(BrokerId, BrokerEpoch)>,
    recovery: LeaderRecoveryState,
}

impl ProposedIsr {
    /// Parses a proposal; `None` if the recovery state is invalid. Version 2 of the request has no broker epochs.
    fn of(data: &PartitionData) -> Option<Self> {
        let plain = data.new_isr.iter().map(|id| (wire::broker(*id), BrokerEpoch::NONE));
        let with_epochs = data
            .new_isr_with_epochs
            .iter()
            .map(|state| (wire::broker(state.broker_id), BrokerEpoch(state.broker_epoch)));
        let recovery = LeaderRecoveryState::from_code(data.leader_recovery_state)?;
        Some(ProposedIsr { members: plain.chain(with_epochs).collect(), recovery })
    }

    fn ids(&self) -> Vec<BrokerId> {
        self.members.iter().map(|(id, _)| *id).collect()
    }
}

impl Controller {
    /// Handles AlterPartition, with which a leader changes the ISR.
    pub fn handle_alter_partition(
        &mut self,
        now: Instant,
        request: Request<AlterPartitionRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let body = &request.body;
        let leader = wire::broker(body.broker_id);
        let response = AlterPartitionResponse::default();
        let mut records = Vec::new();
        let response = match self.check_broker_epoch(leader, BrokerEpoch(body.broker_epoch)) {
            Err((code, _)) => response.with_error_code(code.code()),
            Ok(_) => {
                let mut topics = Vec::with_capacity(body.topics.len());
                for topic in &body.topics {
                    topics.push(self.alter_topic(leader, topic, &mut records));
                }
                response.with_topics(topics)
            }
        };
        let response = ControllerResponse::AlterPartition(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn alter_topic(
        &self,
        leader: BrokerId,
        requested: &TopicData,
        records: &mut Vec<MetadataRecord>,
    ) -> TopicResponse {
        let topic = self.image.topic_by_id(requested.topic_id);
        let partitions = requested.partitions.iter().map(|data| {
            let altered = match topic {
                None => Err(ResponseError::UnknownTopicId),
                Some(topic) => self.alter_partition(leader, topic, data, records),
            };
            let result = PartitionResponse::default().with_partition_index(data.partition_index);
            match altered {
                Err(code) => result.with_error_code(code.code()),
                Ok(partition) => result
                    .with_leader_id(WireBrokerId(partition.leader.0))
                    .with_leader_epoch(partition.leader_epoch.0)
                    .with_isr(wire::wire_brokers(&partition.isr))
                    .with_leader_recovery_state(partition.recovery.code())
                    .with_partition_epoch(partition.partition_epoch.0),
            }
        });
        TopicResponse::default()
            .with_topic_id(requested.topic_id)
            .with_partitions(partitions.collect())
    }

    fn alter_partition(
        &self,
        leader: BrokerId,
        topic: &TopicImage,
        data: &PartitionData,
        records: &mut Vec<MetadataRecord>,
    ) -> Result<PartitionImage, ResponseError> {
        let index = data.partition_index;
        let partition =
            topic.partitions.get(&index).ok_or(ResponseError::UnknownTopicOrPartition)?;
        check_epochs(leader, partition, data)?;
        let proposed = ProposedIsr::of(data).ok_or(ResponseError::InvalidRequest)?;
        check_isr(partition, &proposed)?;
        if proposed.members.iter().any(|(id, epoch)| !self.may_be_in_sync(*id, *epoch)) {
            return Err(ResponseError::IneligibleReplica);
        }
        let mut change = self.change(topic, partition);
        if self.is_unclean_allowed(topic) {
            change.election = Election::Unclean;
        }
        change.isr = proposed.ids();
        change.recovery = proposed.recovery;
        let mut altered = PartitionImage::clone(partition);
        if let Some(record) = change_record(topic, index, change) {
            if let MetadataRecord::PartitionChange { change, .. } = &record {
                altered.change(change);
            }
            records.push(record);
        }
        // The leader changes here only if this completes a reassignment. The change is applied, and the error just
        // notifies the old leader.
        if altered.leader == leader { Ok(altered) } else { Err(ResponseError::NewLeaderElected) }
    }

    fn may_be_in_sync(&self, id: BrokerId, epoch: BrokerEpoch) -> bool {
        let Some(broker) = self.image.broker(id) else { return false };
        let is_present = match self.config.policies.alter_partition_broker_epoch {
            AlterPartitionBrokerEpoch::Off => true,
            AlterPartitionBrokerEpoch::Kip903 => {
                epoch == BrokerEpoch::NONE || epoch == broker.epoch
            }
        };
        broker.is_active() && is_present
    }
}

/// Checks that the sender is the leader, and knows the partition's latest epochs.
fn check_epochs(
    leader: BrokerId,
    partition: &PartitionImage,
    data: &PartitionData,
) -> Result<(), ResponseError> {
    let leader_epoch = partition.leader_epoch.0;
    let partition_epoch = partition.partition_epoch.0;
    if data.leader_epoch > leader_epoch || data.partition_epoch > partition_epoch {
        // The leader knows a newer state than this controller, so there must be a newer controller.
        Err(ResponseError::NotController)
    } else if data.leader_epoch < leader_epoch {
        Err(ResponseError::FencedLeaderEpoch)
    } else if partition.leader != leader {
        Err(ResponseError::InvalidRequest)
    } else if data.partition_epoch < partition_epoch {
        reached!("controller: refuses an ISR change of an older partition epoch");
        Err(ResponseError::InvalidUpdateVersion)
    } else {
        Ok(())
    }
}

/// Checks that the proposed ISR is possible for the partition.
fn check_isr(partition: &PartitionImage, proposed: &ProposedIsr) -> Result<(), ResponseError> {
    let isr = proposed.ids();
    let different: SortedSet<_> = isr.iter().collect();
    let is_recovering = proposed.recovery == LeaderRecoveryState::Recovering;
    let is_valid = different.len() == isr.len()
        && isr.iter().all(|id| partition.replicas.contains(id))
        && isr.contains(&partition.leader)
        && !(is_recovering && isr.len() > 1)
        && !(is_recovering && partition.recovery == LeaderRecoveryState::Recovered);
    if is_valid { Ok(()) } else { Err(ResponseError::InvalidRequest) }
}
