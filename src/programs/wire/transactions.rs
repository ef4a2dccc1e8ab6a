//! Infers the calls of a transactional producer from its requests.

use std::sync::Arc;

use kafka_protocol::messages::{
    EndTxnRequest, EndTxnResponse, InitProducerIdRequest, InitProducerIdResponse,
    TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};
use retrial_history::{EventKind, Outcome, PartitionOffset, ProgramEvent, TransactionResult};
use retrial_types::{Offset, TopicPartition};

use crate::cursor::Cursor;
use crate::wire::{Origin, RequestContext, Wire, outcome};

impl Wire {
    /// Handles a request that belongs to a transaction. `beginTransaction()` sends nothing, so the first request
    /// implies it.
    pub(crate) fn begin_transaction(&mut self, producer: usize) {
        if self.producers[producer].transaction.is_none() {
            self.transactions += 1;
            self.producers[producer].transaction = Some(self.transactions);
            self.emit_for_producer(producer, ProgramEvent::TransactionBegun);
        }
    }

    /// Returns the index of the producer with this transactional id, whose transaction is open from now on.
    pub(crate) fn join_transaction(&mut self, origin: &Origin, id: &str) -> usize {
        let producer = self.transactional_producer(origin, id);
        self.begin_transaction(producer);
        producer
    }

    pub(crate) fn on_init_producer_id_request(
        &mut self,
        origin: &Origin,
        request: &InitProducerIdRequest,
    ) -> Option<RequestContext> {
        let id = request.transactional_id.as_ref().filter(|id| !id.is_empty())?;
        self.written.record_transactions();
        let producer = self.transactional_producer(origin, id);
        Some(RequestContext::ProducerId(producer, id.as_str().into()))
    }

    /// A new epoch aborts the producer's open transaction.
    pub(crate) fn on_init_producer_id_response(
        &mut self,
        producer: usize,
        transactional_id: Arc<str>,
        response: &InitProducerIdResponse,
    ) {
        let outcome = outcome(response.error_code);
        if outcome == Outcome::Ok && self.producers[producer].transaction.take().is_some() {
            self.abandon_all(Some(producer));
            self.undo_work();
        }
        let event = ProgramEvent::TransactionsInitialised { transactional_id, outcome };
        self.emit_for_producer(producer, event);
    }

    pub(crate) fn on_txn_offset_commit_request(
        &mut self,
        origin: &Origin,
        request: &TxnOffsetCommitRequest,
    ) -> RequestContext {
        let producer = self.join_transaction(origin, &request.transactional_id);
        let mut offsets = Vec::new();
        for topic in &request.topics {
            for one in &topic.partitions {
                let partition = TopicPartition::new(topic.name.as_str(), one.partition_index);
                offsets.push(PartitionOffset { partition, offset: Offset(one.committed_offset) });
            }
        }
        RequestContext::TransactionOffsets(producer, offsets)
    }

    pub(crate) fn on_txn_offset_commit_response(
        &mut self,
        producer: usize,
        offsets: Vec<PartitionOffset>,
        response: &TxnOffsetCommitResponse,
    ) {
        let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let code = partitions.map(|partition| partition.error_code).find(|code| *code != 0);
        let outcome = outcome(code.unwrap_or(0));
        self.emit_for_producer(producer, ProgramEvent::OffsetsSent { offsets, outcome });
    }

    pub(crate) fn on_end_txn_request(
        &mut self,
        origin: &Origin,
        request: &EndTxnRequest,
    ) -> RequestContext {
        let producer = self.transactional_producer(origin, &request.transactional_id);
        let result = if request.committed {
            TransactionResult::Commit
        } else {
            self.undo_work();
            TransactionResult::Abort
        };
        self.emit_for_producer(producer, ProgramEvent::TransactionEnding { result });
        RequestContext::TransactionEnd(producer, result)
    }

    pub(crate) fn on_end_txn_response(
        &mut self,
        producer: usize,
        result: TransactionResult,
        response: &EndTxnResponse,
    ) {
        let outcome = outcome(response.error_code);
        if outcome == Outcome::Ok {
            self.abandon_all(Some(producer));
            self.producers[producer].transaction = None;
        }
        self.emit_for_producer(producer, ProgramEvent::TransactionEnded { result, outcome });
    }

    /// An abort undoes the transaction's work, which justifies a rewind by the process's consumers.
    fn undo_work(&mut self) {
        let cursors = self.readers.iter_mut().flat_map(|reader| reader.cursors.values_mut());
        cursors.for_each(Cursor::undo_work);
    }

    pub(crate) fn emit_for_producer(&mut self, producer: usize, event: impl Into<EventKind>) {
        self.events.push((Arc::clone(&self.producers[producer].node), event.into()));
    }
}
