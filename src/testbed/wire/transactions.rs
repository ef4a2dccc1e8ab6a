//! A transactional producer as its requests show it.

use std::sync::Arc;

use kafka_protocol::messages::{
    EndTxnRequest, EndTxnResponse, InitProducerIdRequest, InitProducerIdResponse,
    TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};
use retrial_history::{OffsetReach, Outcome, ProgramEvent, TransactionResult};
use retrial_types::{Offset, TopicPartition};

use crate::wire::{failure, outcome};
use crate::{Wire, consuming::Commit};

/// A request to end a transaction.
pub(crate) struct Ending {
    result: TransactionResult,
}

impl Wire {
    /// Notes a request that belongs to a transaction. The calls of a transaction are known by its first request.
    pub(crate) fn begin_transaction(&mut self) {
        if !std::mem::replace(&mut self.in_transaction, true) {
            self.events.push(ProgramEvent::TransactionBegun.into());
        }
    }

    pub(crate) fn producer_id(&mut self, request: &InitProducerIdRequest) -> Option<Arc<str>> {
        request.transactional_id.as_ref().map(|id| id.as_str().into())
    }

    pub(crate) fn got_producer_id(
        &mut self,
        id: Option<Arc<str>>,
        response: &InitProducerIdResponse,
    ) {
        let Some(transactional_id) = id else { return };
        self.written.note_transactions();
        let outcome = outcome(response.error_code);
        self.events
            .push(ProgramEvent::TransactionsInitialised { transactional_id, outcome }.into());
    }

    pub(crate) fn transaction_offsets(&mut self, request: &TxnOffsetCommitRequest) -> Commit {
        self.begin_transaction();
        let mut offsets = Vec::new();
        for topic in &request.topics {
            for one in &topic.partitions {
                let partition = TopicPartition::new(topic.name.as_str(), one.partition_index);
                offsets.push(OffsetReach { partition, offset: Offset(one.committed_offset) });
            }
        }
        Commit { offsets }
    }

    pub(crate) fn transaction_offsets_sent(
        &mut self,
        commit: Commit,
        response: &TxnOffsetCommitResponse,
    ) {
        let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let error = partitions.find_map(|partition| failure(partition.error_code));
        let outcome = error.map_or(Outcome::Ok, |error| Outcome::Failed { error });
        self.events.push(commit.sent(outcome));
    }

    pub(crate) fn end_transaction(&mut self, request: &EndTxnRequest) -> Ending {
        let result =
            if request.committed { TransactionResult::Commit } else { TransactionResult::Abort };
        self.events.push(ProgramEvent::TransactionEnding { result }.into());
        Ending { result }
    }

    pub(crate) fn transaction_ended(&mut self, ending: &Ending, response: &EndTxnResponse) {
        let outcome = outcome(response.error_code);
        self.in_transaction = outcome != Outcome::Ok;
        self.events.push(ProgramEvent::TransactionEnded { result: ending.result, outcome }.into());
    }
}
