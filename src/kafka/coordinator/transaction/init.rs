//! InitProducerId: a producer gets its id and epoch, and fences earlier ones.

use super::{
    coordinator::{Transaction, TransactionCoordinator},
    effect::{Effect, PendingReply, TransactionResponse, producer},
    metadata::{NO_TIMEOUT_MS, TransactionMetadata},
};
use crate::prelude::*;
use crate::{
    fields::fits_record,
    interface::{Now, Request},
};

impl TransactionCoordinator {
    /// Handles a request with a transactional id. Other producers need no coordinator.
    ///
    /// If a transaction is open, the coordinator aborts it, and the client must retry once that is done.
    pub fn handle_init_producer_id(
        &mut self,
        now: Now,
        request: Request<InitProducerIdRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let Request { token, caller, body } = request;
        let id = body.transactional_id.as_ref().map_or("", |id| id.as_str());
        let id = TransactionalId::from(id);
        let response = TransactionResponse::InitProducerId(InitProducerIdResponse::default());
        let mut reply = PendingReply { request: token, api_version: caller.api_version, response };
        let next = self.initialize(now, &id, &body);
        match &next {
            Ok(next) if next.state.prepared().is_some() => reply = reply.retry_later(),
            Ok(next) => reply.response = TransactionResponse::initialized(next.producer),
            Err(_) => {}
        }
        let producer = producer(body.producer_id, body.producer_epoch);
        self.respond(now, id, producer, reply, next.map(Some), effects);
    }

    fn initialize(
        &mut self,
        now: Now,
        id: &TransactionalId,
        request: &InitProducerIdRequest,
    ) -> Result<TransactionMetadata, ResponseError> {
        let expected = expected_producer(request)?;
        let timeout_ms = self.check_init(id, request)?;
        if !self.transactions.contains_key(id) {
            let created = TransactionMetadata::new(self.new_producer_id()?);
            self.transactions.insert(id.clone(), Transaction::new(created));
        }
        let transaction = self.known(id)?;
        let metadata = &transaction.metadata;
        if transaction.is_busy() {
            return Err(ResponseError::ConcurrentTransactions);
        }
        if expected.is_some_and(|expected| !metadata.may_continue(expected)) {
            return Err(ResponseError::ProducerFenced);
        }
        if metadata.is_ongoing() {
            reached!("transactions: aborts the open transaction of a replaced producer");
            return self.fence(now, metadata);
        }
        let expected = expected.map(|expected| expected.epoch);
        if metadata.is_epoch_exhausted()
            && expected.is_none_or(|expected| expected == metadata.producer.epoch)
        {
            let new_id = self.new_producer_id()?;
            return Ok(metadata.with_new_id(new_id, expected, timeout_ms, now.timestamp()));
        }
        metadata.initialized(expected, timeout_ms, now.timestamp())
    }

    /// Checks a request in Kafka's order, and returns the timeout of its transactions.
    fn check_init(
        &self,
        id: &TransactionalId,
        request: &InitProducerIdRequest,
    ) -> Result<i32, ResponseError> {
        if id.as_str().is_empty() || !fits_record(id.as_str()) {
            return Err(ResponseError::InvalidRequest);
        }
        if request.enable_2_pc && !self.config.two_phase_commit {
            return Err(ResponseError::TransactionalIdAuthorizationFailed);
        }
        // Kafka 4.4 does not have this part of KIP-939 either.
        if request.keep_prepared_txn {
            return Err(ResponseError::UnsupportedVersion);
        }
        if request.enable_2_pc {
            return Ok(NO_TIMEOUT_MS);
        }
        let timeout_ms = request.transaction_timeout_ms;
        let is_allowed = timeout_ms > 0
            && u128::from(timeout_ms.unsigned_abs()) <= self.config.max_timeout.as_millis();
        is_allowed.then_some(timeout_ms).ok_or(ResponseError::InvalidTransactionTimeout)
    }

    /// Returns the state in which the open transaction is aborted, and its producer fenced.
    pub(super) fn fence(
        &self,
        now: Now,
        metadata: &TransactionMetadata,
    ) -> Result<TransactionMetadata, ResponseError> {
        let version = self.policy.transaction_version;
        if version.increments_epoch() {
            self.prepare(now, metadata, TransactionResult::Abort, version)
        } else {
            Ok(metadata.fenced(now.timestamp()))
        }
    }
}

/// Returns the id and epoch of a producer that continues after an error (KIP-360); `None` for a new producer.
fn expected_producer(
    request: &InitProducerIdRequest,
) -> Result<Option<ProducerIdAndEpoch>, ResponseError> {
    match (request.producer_id.0, request.producer_epoch) {
        (-1, -1) => Ok(None),
        (-1, _) | (_, -1) => Err(ResponseError::InvalidRequest),
        _ => Ok(Some(producer(request.producer_id, request.producer_epoch))),
    }
}
