//! Conversion of responses to and from Kafka's messages.
//!
//! Each `to_*` function panics if it is given the response to a different API, which would be a bug in the shell.

use kafka_protocol::messages::{
    self, BrokerId as WireBroker, begin_quorum_epoch_response as begin,
    end_quorum_epoch_response as end, fetch_response as fetch, fetch_snapshot_response as snapshot,
    vote_response as vote,
};

use super::{
    super::{
        FetchOutcome, FetchResponse, FetchSnapshotResponse, OffsetAndEpoch, Response,
        ResponseStatus, SnapshotPart,
    },
    METADATA_TOPIC_ID,
    requests::{InvalidMessage, check, only, topic},
};
use crate::prelude::*;

fn code(error: Option<ResponseError>) -> i16 {
    error.map_or(0, |error| error.code())
}

fn wire_leader(status: &ResponseStatus) -> WireBroker {
    WireBroker(status.leader.map_or(-1, |leader| leader.0))
}

fn status(error: i16, epoch: i32, leader: WireBroker) -> ResponseStatus {
    ResponseStatus {
        error: ResponseError::try_from_code(error),
        epoch: LeaderEpoch(epoch),
        leader: (leader.0 >= 0).then_some(BrokerId(leader.0)),
    }
}

fn wrong_response(response: &Response, wanted: &str) -> ! {
    panic!("{response:?} is not a response to {wanted}")
}

/// Converts a Vote response to Kafka's message.
pub fn to_vote_response(response: &Response) -> messages::VoteResponse {
    let message = messages::VoteResponse::default();
    match response {
        Response::Rejected(error) => message.with_error_code(error.code()),
        Response::Vote { status, granted } => {
            let partition = vote::PartitionData::default()
                .with_error_code(code(status.error))
                .with_leader_id(wire_leader(status))
                .with_leader_epoch(status.epoch.0)
                .with_vote_granted(*granted);
            let topic = vote::TopicData::default()
                .with_topic_name(topic())
                .with_partitions(vec![partition]);
            message.with_topics(vec![topic])
        }
        other => wrong_response(other, "Vote"),
    }
}

impl TryFrom<messages::VoteResponse> for Response {
    type Error = InvalidMessage;

    fn try_from(message: messages::VoteResponse) -> Result<Self, InvalidMessage> {
        if let Some(error) = ResponseError::try_from_code(message.error_code) {
            return Ok(Response::Rejected(error));
        }
        let topic = only(message.topics)?;
        let partition = only(topic.partitions)?;
        check(&topic.topic_name, partition.partition_index)?;
        Ok(Response::Vote {
            status: status(partition.error_code, partition.leader_epoch, partition.leader_id),
            granted: partition.vote_granted,
        })
    }
}

/// Conversions for the responses that carry only an error code, an epoch and a leader.
macro_rules! quorum_epoch_responses {
    ($($kind:ident $module:ident $message:ident $write:ident,)+) => { $(
        /// Converts a BeginQuorumEpoch or EndQuorumEpoch response to Kafka's message.
        pub fn $write(response: &Response) -> messages::$message {
            let wire = messages::$message::default();
            match response {
                Response::Rejected(error) => wire.with_error_code(error.code()),
                Response::$kind(standing) => {
                    let partition = $module::PartitionData::default()
                        .with_error_code(code(standing.error))
                        .with_leader_id(wire_leader(standing))
                        .with_leader_epoch(standing.epoch.0);
                    let topic = $module::TopicData::default()
                        .with_topic_name(topic())
                        .with_partitions(vec![partition]);
                    wire.with_topics(vec![topic])
                }
                other => wrong_response(other, stringify!($kind)),
            }
        }

        impl TryFrom<messages::$message> for Response {
            type Error = InvalidMessage;

            fn try_from(wire: messages::$message) -> Result<Self, InvalidMessage> {
                if let Some(error) = ResponseError::try_from_code(wire.error_code) {
                    return Ok(Response::Rejected(error));
                }
                let topic = only(wire.topics)?;
                let partition = only(topic.partitions)?;
                check(&topic.topic_name, partition.partition_index)?;
                let epoch = partition.leader_epoch;
                let leader = partition.leader_id;
                Ok(Response::$kind(status(partition.error_code, epoch, leader)))
            }
        }
    )+ };
}

quorum_epoch_responses! {
    BeginQuorumEpoch begin BeginQuorumEpochResponse to_begin_quorum_epoch_response,
    EndQuorumEpoch end EndQuorumEpochResponse to_end_quorum_epoch_response,
}

/// Converts a Fetch response to Kafka's message.
pub fn to_fetch_response(response: &Response) -> messages::FetchResponse {
    let message = messages::FetchResponse::default();
    match response {
        Response::Rejected(error) => message.with_error_code(error.code()),
        Response::Fetch(response) => {
            let status = &response.status;
            let leader = fetch::LeaderIdAndEpoch::default()
                .with_leader_id(wire_leader(status))
                .with_leader_epoch(status.epoch.0);
            let partition = fetch::PartitionData::default()
                .with_error_code(code(status.error))
                .with_high_watermark(response.high_watermark.map_or(-1, |known| known.0))
                .with_log_start_offset(response.log_start.0)
                .with_current_leader(leader);
            let partition = match &response.outcome {
                FetchOutcome::Records(records) => partition.with_records(Some(records.clone())),
                FetchOutcome::Diverging(end) => partition.with_diverging_epoch(
                    fetch::EpochEndOffset::default()
                        .with_epoch(end.epoch.0)
                        .with_end_offset(end.offset.0),
                ),
                FetchOutcome::Snapshot(id) => partition.with_snapshot_id(
                    fetch::SnapshotId::default()
                        .with_epoch(id.epoch.0)
                        .with_end_offset(id.offset.0),
                ),
            };
            let topic = fetch::FetchableTopicResponse::default()
                .with_topic(topic())
                .with_topic_id(METADATA_TOPIC_ID)
                .with_partitions(vec![partition]);
            message.with_responses(vec![topic])
        }
        other => wrong_response(other, "Fetch"),
    }
}

impl TryFrom<messages::FetchResponse> for Response {
    type Error = InvalidMessage;

    fn try_from(message: messages::FetchResponse) -> Result<Self, InvalidMessage> {
        if let Some(error) = ResponseError::try_from_code(message.error_code) {
            return Ok(Response::Rejected(error));
        }
        let topic = only(message.responses)?;
        let partition = only(topic.partitions)?;
        if topic.topic_id != METADATA_TOPIC_ID || partition.partition_index != 0 {
            check(&topic.topic, partition.partition_index)?;
        }
        let diverging = &partition.diverging_epoch;
        let snapshot = &partition.snapshot_id;
        let outcome = if diverging.epoch >= 0 {
            FetchOutcome::Diverging(position(diverging.end_offset, diverging.epoch)?)
        } else if snapshot.epoch >= 0 || snapshot.end_offset >= 0 {
            FetchOutcome::Snapshot(position(snapshot.end_offset, snapshot.epoch)?)
        } else {
            FetchOutcome::Records(partition.records.unwrap_or_default())
        };
        let leader = &partition.current_leader;
        Ok(Response::Fetch(FetchResponse {
            status: status(partition.error_code, leader.leader_epoch, leader.leader_id),
            high_watermark: (partition.high_watermark >= 0)
                .then_some(Offset(partition.high_watermark)),
            log_start: Offset(partition.log_start_offset),
            outcome,
        }))
    }
}

fn position(offset: i64, epoch: i32) -> Result<OffsetAndEpoch, InvalidMessage> {
    if offset < 0 || epoch < 0 {
        return Err(InvalidMessage::OutOfRange("offset or epoch"));
    }
    Ok(OffsetAndEpoch::new(Offset(offset), LeaderEpoch(epoch)))
}

/// Converts a FetchSnapshot response to Kafka's message.
pub fn to_fetch_snapshot_response(response: &Response) -> messages::FetchSnapshotResponse {
    let message = messages::FetchSnapshotResponse::default();
    match response {
        Response::Rejected(error) => message.with_error_code(error.code()),
        Response::FetchSnapshot(response) => {
            let status = &response.status;
            let leader = snapshot::LeaderIdAndEpoch::default()
                .with_leader_id(wire_leader(status))
                .with_leader_epoch(status.epoch.0);
            let mut partition = snapshot::PartitionSnapshot::default()
                .with_error_code(code(status.error))
                .with_current_leader(leader);
            if let Some(part) = &response.part {
                let id = snapshot::SnapshotId::default()
                    .with_end_offset(part.snapshot.offset.0)
                    .with_epoch(part.snapshot.epoch.0);
                partition = partition
                    .with_snapshot_id(id)
                    .with_size(i64::try_from(part.size).unwrap_or(i64::MAX))
                    .with_position(i64::try_from(part.position).unwrap_or(i64::MAX))
                    .with_unaligned_records(part.bytes.clone());
            }
            let topic = snapshot::TopicSnapshot::default()
                .with_name(topic())
                .with_partitions(vec![partition]);
            message.with_topics(vec![topic])
        }
        other => wrong_response(other, "FetchSnapshot"),
    }
}

impl TryFrom<messages::FetchSnapshotResponse> for Response {
    type Error = InvalidMessage;

    fn try_from(message: messages::FetchSnapshotResponse) -> Result<Self, InvalidMessage> {
        if let Some(error) = ResponseError::try_from_code(message.error_code) {
            return Ok(Response::Rejected(error));
        }
        let topic = only(message.topics)?;
        let partition = only(topic.partitions)?;
        check(&topic.name, partition.index)?;
        let leader = &partition.current_leader;
        let status = status(partition.error_code, leader.leader_epoch, leader.leader_id);
        let part = if status.error.is_some() { None } else { Some(part(partition)?) };
        Ok(Response::FetchSnapshot(FetchSnapshotResponse { status, part }))
    }
}

fn part(partition: snapshot::PartitionSnapshot) -> Result<SnapshotPart, InvalidMessage> {
    Ok(SnapshotPart {
        snapshot: position(partition.snapshot_id.end_offset, partition.snapshot_id.epoch)?,
        size: u64::try_from(partition.size).map_err(|_| InvalidMessage::OutOfRange("size"))?,
        position: u64::try_from(partition.position)
            .map_err(|_| InvalidMessage::OutOfRange("position"))?,
        bytes: partition.unaligned_records,
    })
}
