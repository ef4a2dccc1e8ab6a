//! AddPartitionsToTxn and AddOffsetsToTxn: adding partitions to a transaction, and verification for partition leaders.

use kafka_protocol::messages::{
    add_partitions_to_txn_request::AddPartitionsToTxnTransaction,
    add_partitions_to_txn_response::{
        AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
    },
};

use super::{
    coordinator::TransactionCoordinator,
    effect::{Effect, PendingReply, TransactionResponse, producer},
    metadata::TransactionMetadata,
    policy::TransactionVersion,
};
use crate::prelude::*;
use crate::{
    OFFSETS_TOPIC,
    interface::{Now, Request},
};

/// From this version on, brokers send AddPartitionsToTxn for their producers (KIP-890).
const SENT_BY_BROKERS: i16 = 4;

impl TransactionCoordinator {
    /// Handles one transaction of a request; the broker has checked that the partitions exist. With `verify_only` it
    /// just checks that they are in the transaction, and changes nothing.
    pub fn handle_add_partitions(
        &mut self,
        now: Now,
        request: Request<AddPartitionsToTxnTransaction>,
        effects: &mut Vec<Effect>,
    ) {
        let Request { token, caller, body } = request;
        let id = TransactionalId::from(body.transactional_id.as_str());
        let producer = producer(body.producer_id, body.producer_epoch);
        let response = TransactionResponse::AddPartitions(results(&body, |_| true));
        let mut reply = PendingReply { request: token, api_version: caller.api_version, response };
        let next = if body.verify_only {
            self.partitions_of(&id, producer).map(|added| {
                let results = results(&body, |partition| added.contains(partition));
                reply.response = TransactionResponse::AddPartitions(results);
                None
            })
        } else {
            let version = match caller.api_version {
                SENT_BY_BROKERS.. => TransactionVersion::V2,
                _ => TransactionVersion::V0,
            };
            let partitions = body.topics.iter().flat_map(|topic| {
                let name = TopicName::from(topic.name.as_str());
                topic.partitions.iter().map(move |index| TopicPartition::new(name.clone(), *index))
            });
            self.add(now, &id, producer, partitions.collect(), version)
        };
        self.respond(now, id, producer, reply, next, effects);
    }

    /// Adds the partition of `__consumer_offsets` that has the offsets of the request's group.
    pub fn handle_add_offsets(
        &mut self,
        now: Now,
        request: Request<AddOffsetsToTxnRequest>,
        offsets_partition: i32,
        effects: &mut Vec<Effect>,
    ) {
        let Request { token, caller, body } = request;
        let id = TransactionalId::from(body.transactional_id.as_str());
        let producer = producer(body.producer_id, body.producer_epoch);
        let response = TransactionResponse::AddOffsets(AddOffsetsToTxnResponse::default());
        let reply = PendingReply { request: token, api_version: caller.api_version, response };
        let partitions = SortedSet::from([TopicPartition::new(OFFSETS_TOPIC, offsets_partition)]);
        let next = self.add(now, &id, producer, partitions, TransactionVersion::V0);
        self.respond(now, id, producer, reply, next, effects);
    }

    /// Returns the state with more partitions, or `None` if it has them all already. The order of the checks is
    /// Kafka's: while the state changes, the producer may have an id that is not committed yet.
    fn add(
        &self,
        now: Now,
        id: &TransactionalId,
        producer: ProducerIdAndEpoch,
        partitions: SortedSet<TopicPartition>,
        version: TransactionVersion,
    ) -> Result<Option<TransactionMetadata>, ResponseError> {
        let transaction = self.known(id)?;
        if transaction.is_busy() {
            return Err(ResponseError::ConcurrentTransactions);
        }
        let metadata = &transaction.metadata;
        metadata.check_producer(producer)?;
        if metadata.is_ongoing() && partitions.is_subset(&metadata.partitions) {
            return Ok(None);
        }
        Ok(Some(metadata.with_partitions(partitions, version, now.timestamp())))
    }

    /// Returns the partitions of a producer's transaction. An append in flight does not matter, because the partition
    /// leader checks again when it writes.
    fn partitions_of(
        &self,
        id: &TransactionalId,
        producer: ProducerIdAndEpoch,
    ) -> Result<&SortedSet<TopicPartition>, ResponseError> {
        let metadata = &self.known(id)?.metadata;
        metadata.check_producer(producer)?;
        reached!(
            !metadata.is_ongoing(),
            "transactions: is asked to verify a batch whose transaction has ended"
        );
        match metadata.state.prepared() {
            Some(_) => Err(ResponseError::ConcurrentTransactions),
            None => Ok(&metadata.partitions),
        }
    }
}

/// Returns the result for a transaction; partitions that fail the check get TRANSACTION_ABORTABLE.
fn results(
    request: &AddPartitionsToTxnTransaction,
    check: impl Fn(&TopicPartition) -> bool,
) -> AddPartitionsToTxnResult {
    let topics = request.topics.iter().map(|topic| {
        let name = TopicName::from(topic.name.as_str());
        let partitions = topic.partitions.iter().map(|index| {
            let is_valid = check(&TopicPartition::new(name.clone(), *index));
            let code = if is_valid { 0 } else { ResponseError::TransactionAbortable.code() };
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(*index)
                .with_partition_error_code(code)
        });
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(partitions.collect())
    });
    AddPartitionsToTxnResult::default()
        .with_transactional_id(request.transactional_id.clone())
        .with_topic_results(topics.collect())
}
