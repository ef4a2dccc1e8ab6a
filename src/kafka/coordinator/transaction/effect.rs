//! Responses and effects of the transaction coordinator.

use kafka_protocol::messages::add_partitions_to_txn_response::AddPartitionsToTxnResult;

use crate::interface::{self, RequestToken};
use crate::prelude::*;

pub(super) type Effect = interface::Effect<TransactionResponse, MarkersToSend>;

/// Markers that the broker must write to these partitions. It reports each result with `handle_marker_written`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct MarkersToSend {
    pub transactional_id: TransactionalId,
    pub producer: ProducerIdAndEpoch,
    pub marker: EndTransactionMarker,
    pub partitions: Vec<TopicPartition>,
    /// The producer's level of `transaction.version`. From 2 on, a marker has a later epoch than the records.
    pub transaction_version: i16,
}

/// The response to a request, as a Kafka message that is valid in the request's version.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum TransactionResponse {
    InitProducerId(InitProducerIdResponse),
    /// One transaction of an AddPartitionsToTxn. Up to version 3 the response has only its topics.
    AddPartitions(AddPartitionsToTxnResult),
    AddOffsets(AddOffsetsToTxnResponse),
    EndTxn(EndTxnResponse),
}

impl TransactionResponse {
    pub(super) fn initialized(producer: ProducerIdAndEpoch) -> Self {
        TransactionResponse::InitProducerId(
            InitProducerIdResponse::default()
                .with_producer_id(WireProducerId(producer.id.0))
                .with_producer_epoch(producer.epoch.0),
        )
    }

    /// Turns the response into an error. Clients too old for PRODUCER_FENCED get INVALID_PRODUCER_EPOCH.
    fn failed(self, error: ResponseError, api_version: i16) -> Self {
        let knows_fenced = match self {
            TransactionResponse::InitProducerId(_) => 4,
            _ => 2,
        };
        let code = match error {
            ResponseError::ProducerFenced if api_version < knows_fenced => {
                ResponseError::InvalidProducerEpoch.code()
            }
            error => error.code(),
        };
        match self {
            TransactionResponse::InitProducerId(_) => TransactionResponse::InitProducerId(
                InitProducerIdResponse::default().with_producer_epoch(-1).with_error_code(code),
            ),
            TransactionResponse::AddPartitions(mut result) => {
                let topics = result.topic_results.iter_mut();
                for partition in topics.flat_map(|topic| &mut topic.results_by_partition) {
                    partition.partition_error_code = code;
                }
                TransactionResponse::AddPartitions(result)
            }
            TransactionResponse::AddOffsets(response) => {
                TransactionResponse::AddOffsets(response.with_error_code(code))
            }
            TransactionResponse::EndTxn(_) => {
                TransactionResponse::EndTxn(EndTxnResponse::default().with_error_code(code))
            }
        }
    }
}

/// Returns the producer that a request names.
pub(super) fn producer(id: WireProducerId, epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id: ProducerId(id.0), epoch: ProducerEpoch(epoch) }
}

/// A pending request, with the response that it gets on success.
#[derive(Debug)]
pub(super) struct PendingReply {
    pub request: RequestToken,
    pub api_version: i16,
    pub response: TransactionResponse,
}

impl PendingReply {
    /// Changes the response to CONCURRENT_TRANSACTIONS, so that the client retries after the append.
    pub(super) fn retry_later(self) -> Self {
        let error = ResponseError::ConcurrentTransactions;
        PendingReply { response: self.response.failed(error, self.api_version), ..self }
    }

    pub(super) fn succeeded(self) -> Effect {
        Effect::Reply { request: self.request, response: self.response }
    }

    pub(super) fn failed(self, error: ResponseError) -> Effect {
        let response = self.response.failed(error, self.api_version);
        Effect::Reply { request: self.request, response }
    }
}
