//! AssignReplicasToDirs: a broker reports the log directories of its replicas (KIP-858).
//!
//! The controller elects only replicas whose directory is online. A broker that lost its disk comes back with another
//! directory. Its replicas may lead again once the controller has received this report.

use kafka_protocol::messages::{
    assign_replicas_to_dirs_request::{DirectoryData as DirectoryAsked, TopicData as TopicAsked},
    assign_replicas_to_dirs_response::{DirectoryData, PartitionData, TopicData},
};

use super::{
    Controller, ControllerResponse, Effect, Request,
    isr_updates::{BrokerChange, change_record},
    state::ControllerResult,
    wire,
};
use crate::prelude::*;

/// The result of one request.
#[derive(Default)]
struct Assigned {
    records: Vec<MetadataRecord>,
    /// Replicas in directories that the broker does not have, or no longer has.
    offline: Vec<(Uuid, i32)>,
}

impl Controller {
    /// Handles the request as `ReplicationControlManager.handleAssignReplicasToDirs` does.
    pub fn handle_assign_replicas_to_dirs(
        &mut self,
        now: Instant,
        request: Request<AssignReplicasToDirsRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let body = &request.body;
        let id = wire::broker(body.broker_id);
        let response = AssignReplicasToDirsResponse::default();
        let mut assigned = Assigned::default();
        let response = match self.check_broker_epoch(id, BrokerEpoch(body.broker_epoch)) {
            Err((code, _)) => response.with_error_code(code.code()),
            Ok(broker) => {
                let mut directories = Vec::with_capacity(body.directories.len());
                for requested in &body.directories {
                    directories.push(self.assign_to(broker, requested, &mut assigned));
                }
                response.with_directories(directories)
            }
        };
        let Assigned { mut records, offline } = assigned;
        for (topic, index) in offline {
            let topic = self.image.topic_by_id(topic).expect("the assignment found the topic");
            records.extend(self.isr_update(BrokerChange::Gone(id), topic, index));
        }
        let response = ControllerResponse::AssignReplicas(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn assign_to(
        &self,
        broker: &BrokerRegistration,
        requested: &DirectoryAsked,
        assigned: &mut Assigned,
    ) -> DirectoryData {
        let directory = requested.id;
        let is_online = broker.has_online_directory(directory);
        let mut topics = Vec::new();
        for TopicAsked { topic_id, partitions, .. } in &requested.topics {
            let mut results = Vec::new();
            for partition in partitions {
                let index = partition.partition_index;
                let result = PartitionData::default().with_partition_index(index);
                results.push(match self.assignment(broker.id, directory, *topic_id, index) {
                    Err(code) => result.with_error_code(code.code()),
                    Ok(record) => {
                        assigned.records.extend(record);
                        if !is_online {
                            assigned.offline.push((*topic_id, index));
                        }
                        result
                    }
                });
            }
            topics.push(TopicData::default().with_topic_id(*topic_id).with_partitions(results));
        }
        DirectoryData::default().with_id(directory).with_topics(topics)
    }

    /// Returns the record for a changed directory, if it changed. The new directory does not affect the election in
    /// this change, which uses the earlier directories.
    fn assignment(
        &self,
        broker: BrokerId,
        directory: Uuid,
        topic: Uuid,
        index: i32,
    ) -> Result<Option<MetadataRecord>, ResponseError> {
        let topic = self.image.topic_by_id(topic).ok_or(ResponseError::UnknownTopicId)?;
        let partition =
            topic.partitions.get(&index).ok_or(ResponseError::UnknownTopicOrPartition)?;
        if !partition.replicas.contains(&broker) {
            return Err(ResponseError::NotLeaderOrFollower);
        }
        let mut change = self.change(topic, partition);
        change.directory = Some((broker, directory));
        Ok(change_record(topic, index, change))
    }
}
