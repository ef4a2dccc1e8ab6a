//! ElectLeaders: elects the preferred replica, or uncleanly any available one.

use kafka_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};

use super::{
    Controller, ControllerResponse, Effect, Rejection, Request, isr_updates::change_record,
    partition_change::Election, reject, state::ControllerResult, wire,
};
use crate::prelude::*;

/// The requested kind of election (Kafka's `ElectionType`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ElectionType {
    Preferred,
    Unclean,
}

impl Controller {
    /// Handles ElectLeaders, for a preferred or an unclean election (KIP-460).
    pub fn handle_elect_leaders(
        &mut self,
        now: Instant,
        request: Request<ElectLeadersRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let election_type = match request.body.election_type {
            0 => Ok(ElectionType::Preferred),
            1 => Ok(ElectionType::Unclean),
            other => {
                reject(ResponseError::InvalidRequest, format!("Unknown election type {other}"))
            }
        };
        let mut records = Vec::new();
        let results = self.elect_leaders(&election_type, &request.body, &mut records);
        let response = ElectLeadersResponse::default()
            .with_error_code(election_type.map_or_else(|(code, _)| code.code(), |_| 0))
            .with_replica_election_results(results);
        let response = ControllerResponse::ElectLeaders(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn elect_leaders(
        &self,
        election_type: &Result<ElectionType, Rejection>,
        request: &ElectLeadersRequest,
        records: &mut Vec<MetadataRecord>,
    ) -> Vec<ReplicaElectionResult> {
        let partitions: Vec<(&str, Vec<i32>)> = match &request.topic_partitions {
            Some(topics) => topics
                .iter()
                .map(|requested| (requested.topic.as_str(), requested.partitions.clone()))
                .collect(),
            None => self
                .image
                .topics()
                .map(|topic| (topic.name.as_str(), topic.partitions.keys().copied().collect()))
                .collect(),
        };
        let mut results = Vec::new();
        for (topic, partitions) in partitions {
            let mut elected = Vec::new();
            for index in partitions {
                let result = PartitionResult::default().with_partition_id(index);
                match election_type
                    .clone()
                    .and_then(|election_type| self.elect(topic, index, election_type))
                {
                    Ok(record) => {
                        records.push(record);
                        elected.push(result.with_error_message(None));
                    }
                    // A request for all partitions omits those that need no election from its response.
                    Err((ResponseError::ElectionNotNeeded, _))
                        if request.topic_partitions.is_none() => {}
                    Err((code, message)) => elected.push(
                        result
                            .with_error_code(code.code())
                            .with_error_message(Some(wire::text(message))),
                    ),
                }
            }
            let result = ReplicaElectionResult::default().with_topic(wire::wire_topic(topic));
            results.push(result.with_partition_result(elected));
        }
        results
    }

    pub(super) fn elect(
        &self,
        name: &str,
        index: i32,
        election_type: ElectionType,
    ) -> Result<MetadataRecord, Rejection> {
        let Some(topic) = self.image.topic(name) else {
            let message = format!("No such topic as {name}");
            return reject(ResponseError::UnknownTopicOrPartition, message);
        };
        let Some(partition) = topic.partitions.get(&index) else {
            let message = format!("No such partition as {name}-{index}");
            return reject(ResponseError::UnknownTopicOrPartition, message);
        };
        let (has_leader, election) = match election_type {
            ElectionType::Preferred => (partition.has_preferred_leader(), Election::Preferred),
            ElectionType::Unclean => (partition.has_leader(), Election::Unclean),
        };
        if has_leader {
            let message = "Leader election not needed for topic partition.";
            return reject(ResponseError::ElectionNotNeeded, message);
        }
        if let Some(record) = self.election_record(topic, index, election) {
            return Ok(record);
        }
        match election_type {
            ElectionType::Preferred => reject(
                ResponseError::PreferredLeaderNotAvailable,
                "The preferred leader was not available.",
            ),
            ElectionType::Unclean => reject(
                ResponseError::EligibleLeadersNotAvailable,
                "Eligible topic partition leaders are not available.",
            ),
        }
    }

    /// Returns the record of an election; `None` if it changes nothing.
    pub(super) fn election_record(
        &self,
        topic: &TopicImage,
        index: i32,
        election: Election,
    ) -> Option<MetadataRecord> {
        let mut change = self.change(topic, topic.partitions.get(&index)?);
        change.election = election;
        change_record(topic, index, change)
    }
}
