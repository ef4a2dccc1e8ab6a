//! Log truncation detection (KIP-320, `OffsetsForLeaderEpochUtils`).
//!
//! After an unclean election, a log may have lost records and grown again, so that a valid offset refers to a different
//! record. The consumer therefore queries the leader for the end offset of the epoch of its last consumed record, and
//! rewinds if that is before its position.
//!
//! Departure: librdkafka validates its fetch position (`fetch_pos`). Here it validates the consumed position, like the
//! other libraries.

use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};

use super::{
    context::Context,
    position::Position,
    request::{Request, Validation},
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result, code_error},
    network::{ClientResponse, NodeKey, PartitionMetadata, wire_name},
    observer::{OffsetsByPartition, out_of_range},
};

/// Sends OffsetForLeaderEpoch for the positions that await validation (`validatePositionsAsync`).
pub(crate) fn send(cx: &mut Context) {
    let mut by_leader: SortedMap<BrokerId, Vec<Validation>> = SortedMap::new();
    for (partition, position) in cx.subscription.due_validations(cx.now) {
        match cx.cluster.metadata().partition(&partition) {
            Some(&PartitionMetadata { leader: Some(leader), epoch }) => {
                by_leader.entry(leader).or_default().push((partition, position, epoch));
            }
            _ => cx.request_metadata(),
        }
    }
    for (leader, requested) in by_leader {
        let node = NodeKey::Broker(leader);
        if !cx.sendable(node) {
            continue;
        }
        let until = cx.now + cx.config.common.request_timeout;
        for (partition, _, leader_epoch) in &requested {
            cx.subscription.begin_validation(partition, *leader_epoch, until);
        }
        let request = request(&requested);
        cx.cluster.send(node, Request::Validate(requested), cx.now, |_| request);
    }
}

fn request(requested: &[Validation]) -> OffsetForLeaderEpochRequest {
    let partitions = requested.iter().map(|(partition, position, leader_epoch)| {
        let requested = OffsetForLeaderPartition::default()
            .with_partition(partition.partition)
            .with_current_leader_epoch(leader_epoch.0)
            .with_leader_epoch(position.epoch.map_or(-1, |epoch| epoch.0));
        (partition, requested)
    });
    let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| {
        OffsetForLeaderTopic::default().with_topic(wire_name(topic)).with_partitions(partitions)
    });
    OffsetForLeaderEpochRequest::default()
        .with_replica_id(kafka_protocol::messages::BrokerId(-1))
        .with_topics(topics.collect())
}

/// Applies a response (`maybeCompleteValidation`). Returns the error that the next poll has to return.
pub(crate) fn handle(
    cx: &mut Context,
    requested: Vec<Validation>,
    client_response: ClientResponse,
) -> Result<()> {
    let (ends, mut result) = match client_response.read::<OffsetForLeaderEpochResponse>() {
        Ok((response, _)) => (ends(&response), Ok(())),
        Err(error) if error.is_retriable() => (SortedMap::new(), Ok(())),
        Err(error) => (SortedMap::new(), Err(error)),
    };
    let mut truncated = OffsetsByPartition::new();
    for (partition, position, leader_epoch) in requested {
        match ends.get(&partition) {
            Some(Ok(end)) => {
                if cx.subscription.awaits_validation(&partition, position, leader_epoch)
                    && !complete(cx, &partition, position, *end)?
                {
                    truncated.insert(partition, position.offset);
                }
            }
            failed => {
                if let Some(Err(error @ ResponseError::TopicAuthorizationFailed)) = failed {
                    result = Err(ClientError::Broker(*error));
                }
                let retry_at = cx.retry_soon();
                cx.subscription.set_retry(&partition, retry_at);
                cx.cluster.metadata_mut().request_update();
            }
        }
    }
    if !truncated.is_empty() {
        result = Err(ClientError::LogTruncation(truncated));
    }
    result
}

/// The end offset of the requested epoch, by partition; `None` if the leader does not know the epoch.
type Ends = SortedMap<TopicPartition, Result<Option<Position>, ResponseError>>;

fn ends(response: &OffsetForLeaderEpochResponse) -> Ends {
    let mut ends = Ends::new();
    for topic in &response.topics {
        for part in &topic.partitions {
            let partition = TopicPartition::new(topic.topic.as_str(), part.partition);
            let end = Position::read(part.end_offset, part.leader_epoch)
                .filter(|end| end.epoch.is_some());
            ends.insert(partition, code_error(part.error_code).map_or(Ok(end), Err));
        }
    }
    ends
}

/// Keeps the position, or rewinds to the end of its epoch if that is lower. Returns false if the log was truncated and
/// there is no reset policy.
fn complete(
    cx: &mut Context,
    partition: &TopicPartition,
    position: Position,
    end: Option<Position>,
) -> Result<bool> {
    if end.is_some_and(|end| end.offset >= position.offset) {
        cx.subscription.complete_validation(partition);
        return Ok(true);
    }
    reached!("consumer: finds that the new leader's log ends below its position");
    let Some(strategy) = cx.default_reset() else { return Ok(false) };
    if let Some(end) = end {
        cx.subscription.rewind(partition, end);
        cx.events.emit(|| ClientEvent::PositionSet {
            partition: partition.clone(),
            offset: end.offset,
            why: PositionReason::LogTruncated,
        });
    } else {
        cx.events.emit(|| out_of_range(partition, position.offset));
        cx.subscription.request_reset(partition, strategy)?;
    }
    Ok(true)
}
