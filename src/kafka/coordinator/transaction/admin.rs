//! DescribeTransactions and ListTransactions.

use kafka_protocol::messages::{
    describe_transactions_response::{TopicData, TransactionState as DescribedTransaction},
    list_transactions_response::TransactionState as ListedTransaction,
};
use retrial_types::partitions_by_topic;

use super::{
    coordinator::{Transaction, TransactionCoordinator},
    state::TransactionState,
};
use crate::{interface::Now, prelude::*};

/// Transient states that are valid in a filter, but never observable here.
const TRANSIENT: [&str; 2] = ["Dead", "PrepareEpochFence"];

/// The filters of a ListTransactions request.
pub struct TransactionFilter {
    /// `None` for all.
    states: Option<Vec<TransactionState>>,
    producer_ids: Vec<i64>,
    /// In milliseconds; negative for all.
    open_for_ms: i64,
    id: Option<Pattern>,
    /// Names of states that do not exist, for the response.
    pub unknown_states: Vec<StrBytes>,
}

impl TransactionFilter {
    /// Parses the filters of a request. Fails with INVALID_REGULAR_EXPRESSION if the id pattern is invalid.
    pub fn new(request: &ListTransactionsRequest) -> Result<Self, ResponseError> {
        let names = &request.state_filters;
        let known = names.iter().filter_map(|name| TransactionState::from_name(name));
        let unknown = names.iter().filter(|name| {
            TransactionState::from_name(name).is_none() && !TRANSIENT.contains(&name.as_str())
        });
        let id = match &request.transactional_id_pattern {
            Some(text) if !text.is_empty() => {
                Some(Pattern::new(text).ok_or(ResponseError::InvalidRegularExpression)?)
            }
            _ => None,
        };
        Ok(TransactionFilter {
            states: (!names.is_empty()).then(|| known.collect()),
            producer_ids: request.producer_id_filters.iter().map(|id| id.0).collect(),
            open_for_ms: request.duration_filter,
            id,
            unknown_states: unknown.cloned().collect(),
        })
    }

    fn includes(&self, now: Now, id: &str, transaction: &Transaction) -> bool {
        let metadata = &transaction.metadata;
        let open_for = now.timestamp().0.saturating_sub(metadata.started_at.0);
        self.states.as_ref().is_none_or(|states| states.contains(&metadata.state))
            && (self.producer_ids.is_empty() || self.producer_ids.contains(&metadata.producer.id.0))
            && (self.open_for_ms < 0 || open_for > self.open_for_ms)
            && self.id.as_ref().is_none_or(|pattern| pattern.matches(id))
    }
}

impl TransactionCoordinator {
    /// Returns the transactions that match the filter, for ListTransactions.
    pub fn list(&self, now: Now, filter: &TransactionFilter) -> Vec<ListedTransaction> {
        let included =
            self.transactions.iter().filter(|(id, it)| filter.includes(now, id.as_str(), it));
        let listed = included.map(|(id, transaction)| {
            ListedTransaction::default()
                .with_transactional_id(text(id.as_str()).into())
                .with_producer_id(WireProducerId(transaction.metadata.producer.id.0))
                .with_transaction_state(text(&transaction.metadata.state.to_string()))
        });
        listed.collect()
    }

    /// Returns the state of a transactional id, or the error, for DescribeTransactions.
    pub fn describe(&self, id: &str) -> DescribedTransaction {
        let described = DescribedTransaction::default().with_transactional_id(text(id).into());
        if id.is_empty() {
            return described.with_error_code(ResponseError::InvalidRequest.code());
        }
        let Some(transaction) = self.transactions.get(id) else {
            return described.with_error_code(ResponseError::TransactionalIdNotFound.code());
        };
        let metadata = &transaction.metadata;
        let topics = partitions_by_topic(&metadata.partitions);
        let topics = topics.into_iter().map(|(topic, partitions)| {
            TopicData::default().with_topic(text(topic.as_str()).into()).with_partitions(partitions)
        });
        described
            .with_transaction_state(text(&metadata.state.to_string()))
            .with_transaction_timeout_ms(metadata.timeout_ms)
            .with_transaction_start_time_ms(metadata.started_at.0)
            .with_producer_id(WireProducerId(metadata.producer.id.0))
            .with_producer_epoch(metadata.producer.epoch.0)
            .with_topics(topics.collect())
    }
}
