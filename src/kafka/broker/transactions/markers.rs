//! Encodes transaction markers as WriteTxnMarkers requests, and decodes the responses.

use kafka_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use retrial_protocol::batch::TransactionResult;
use retrial_types::partitions_by_topic;

use crate::{prelude::*, transactions::outboxes::Item};

/// A marker for some partitions of a transaction.
#[derive(Clone, Debug)]
pub struct Marker {
    /// The `__transaction_state` partition of the coordinator that sends it.
    pub coordinator: i32,
    pub of: MarkersToSend,
}

impl Item for Marker {
    type Request = WriteTxnMarkersRequest;
    /// The first that has the transaction version (KIP-1228).
    const VERSION: i16 = 2;

    fn request(markers: &[Marker]) -> WriteTxnMarkersRequest {
        let markers = markers.iter().map(|Marker { of, .. }| {
            let topics =
                partitions_by_topic(&of.partitions).into_iter().map(|(name, partitions)| {
                    WritableTxnMarkerTopic::default()
                        .with_name(WireTopicName(StrBytes::from_string(name.to_string())))
                        .with_partition_indexes(partitions)
                });
            WritableTxnMarker::default()
                .with_transaction_version(of.transaction_version as i8)
                .with_producer_id(WireProducerId(of.producer.id.0))
                .with_producer_epoch(of.producer.epoch.0)
                .with_transaction_result(of.marker.result == TransactionResult::Commit)
                .with_coordinator_epoch(of.marker.coordinator_epoch)
                .with_topics(topics.collect())
        });
        WriteTxnMarkersRequest::default().with_markers(markers.collect())
    }
}

/// The error codes by producer and partition; 0 if the marker was written.
pub(crate) type Errors = SortedMap<(ProducerId, TopicPartition), i16>;

pub(crate) fn errors(response: WriteTxnMarkersResponse) -> Errors {
    let mut errors = Errors::new();
    for marker in response.markers {
        for topic in marker.topics {
            for partition in topic.partitions {
                let id = TopicPartition::new(topic.name.as_str(), partition.partition_index);
                errors.insert((ProducerId(marker.producer_id.0), id), partition.error_code);
            }
        }
    }
    errors
}
