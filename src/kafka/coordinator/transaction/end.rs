//! EndTxn: a producer commits or aborts its transaction.

use super::{
    coordinator::{Transaction, TransactionCoordinator},
    effect::{Effect, PendingReply, TransactionResponse, producer},
    metadata::{LAST_EPOCH, TransactionMetadata},
    policy::TransactionVersion,
};
use crate::interface::{Now, Request};
use crate::prelude::*;

/// From this version on, the response carries the epoch of the next transaction (KIP-890).
const RETURNS_NEXT_EPOCH: i16 = 5;

impl TransactionCoordinator {
    /// Handles EndTxn. The response is sent once the outcome is durable, and the markers are written afterwards.
    pub fn handle_end_txn(
        &mut self,
        now: Now,
        request: Request<EndTxnRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let Request { token, caller, body } = request;
        let id = TransactionalId::from(body.transactional_id.as_str());
        let producer = producer(body.producer_id, body.producer_epoch);
        let result =
            if body.committed { TransactionResult::Commit } else { TransactionResult::Abort };
        let version = match caller.api_version {
            RETURNS_NEXT_EPOCH.. => TransactionVersion::V2,
            _ => TransactionVersion::V0,
        };
        let response = TransactionResponse::EndTxn(EndTxnResponse::default());
        let mut reply = PendingReply { request: token, api_version: caller.api_version, response };
        let next = self.end(now, &id, producer, result, version).map(|(next, producer_after)| {
            if version.increments_epoch() {
                let response = EndTxnResponse::default()
                    .with_producer_id(WireProducerId(producer_after.id.0))
                    .with_producer_epoch(producer_after.epoch.0);
                reply.response = TransactionResponse::EndTxn(response);
            }
            next
        });
        self.respond(now, id, producer, reply, next, effects);
    }

    /// Returns the next state, or `None` for a retry, and the producer's id and epoch after the transaction.
    fn end(
        &self,
        now: Now,
        id: &TransactionalId,
        producer: ProducerIdAndEpoch,
        result: TransactionResult,
        version: TransactionVersion,
    ) -> Result<(Option<TransactionMetadata>, ProducerIdAndEpoch), ResponseError> {
        let transaction = self.known(id)?;
        let is_over = if version.increments_epoch() {
            has_ended(transaction, producer, result)?
        } else {
            has_ended_before_v2(transaction, producer, result)?
        };
        if is_over {
            reached!("transactions: answers a repeated EndTxn with the known outcome");
            return Ok((None, transaction.metadata.producer));
        }
        let next = self.prepare(now, &transaction.metadata, result, version)?;
        let producer_after = next.completed(now.timestamp()).producer;
        Ok((Some(next), producer_after))
    }

    /// Returns the state with a decided outcome. If the next epoch would be the last, the next transaction gets a new
    /// producer id.
    pub(super) fn prepare(
        &self,
        now: Now,
        metadata: &TransactionMetadata,
        result: TransactionResult,
        version: TransactionVersion,
    ) -> Result<TransactionMetadata, ResponseError> {
        let needs_id = version.increments_epoch() && metadata.is_epoch_exhausted();
        let next_id = needs_id.then(|| self.new_producer_id()).transpose()?;
        Ok(metadata.prepared(result, version, next_id, now.timestamp()))
    }
}

/// True if the transaction ended with this result already (`endTransactionWithTV1`). The producer keeps its epoch, so a
/// late retry may also end its next transaction.
fn has_ended_before_v2(
    transaction: &Transaction,
    producer: ProducerIdAndEpoch,
    result: TransactionResult,
) -> Result<bool, ResponseError> {
    let metadata = &transaction.metadata;
    metadata.check_producer(producer)?;
    if transaction.is_busy() {
        return Err(ResponseError::ConcurrentTransactions);
    }
    match metadata.state.completed() {
        _ if metadata.is_ongoing() => Ok(false),
        Some(completed) if completed == result => Ok(true),
        _ => Err(ResponseError::InvalidTxnState),
    }
}

/// True if the request is a retry, and the transaction ended with this result (`endTransaction`). A retry has the epoch
/// before the last increment. An abort is valid without a transaction, because the producer may not know whether one
/// began.
fn has_ended(
    transaction: &Transaction,
    producer: ProducerIdAndEpoch,
    result: TransactionResult,
) -> Result<bool, ResponseError> {
    let metadata = &transaction.metadata;
    let current = metadata.producer;
    if transaction.is_busy() {
        return Err(ResponseError::ConcurrentTransactions);
    }
    let was_replaced = metadata.previous_producer_id == Some(producer.id)
        && producer.epoch == LAST_EPOCH
        && current.epoch == ProducerEpoch(0);
    if current.id != producer.id && !was_replaced {
        return Err(ResponseError::InvalidProducerIdMapping);
    }
    let is_retry = was_replaced || i32::from(current.epoch.0) == i32::from(producer.epoch.0) + 1;
    reached!(
        is_retry && metadata.state.completed().is_some_and(|it| it != result),
        "transactions: refuses a commit after its own abort"
    );
    match metadata.state.completed() {
        Some(completed) if is_retry && completed == result => Ok(true),
        // The coordinator aborted the transaction before the commit came (KAFKA-20785).
        Some(TransactionResult::Abort) if is_retry => Err(ResponseError::ProducerFenced),
        Some(_) if is_retry => Err(ResponseError::InvalidTxnState),
        _ if producer.epoch != current.epoch => Err(ResponseError::ProducerFenced),
        _ if metadata.is_ongoing() || result == TransactionResult::Abort => Ok(false),
        _ => Err(ResponseError::InvalidTxnState),
    }
}
