//! The producer's methods for transactions.

use super::{super::api::Producer, calls::Outcome, machine::Transactions};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    group_metadata::ConsumerGroupMetadata,
    network::{FinalizedFeatures, LazyTimer},
    observer::OffsetsByPartition,
};

/// Each method blocks for at most `max.block.ms`. After a timeout, repeating the same call resumes the attempt, and any
/// other call is rejected.
///
/// There are three kinds of error:
/// - after a fatal one, such as `ProducerFencedException`, the application can only close the producer;
/// - after an abortable one, it must call [`Producer::abort_transaction`], and can then begin another transaction;
/// - retriable ones never reach the application.
impl Producer {
    /// Obtains the producer id and epoch. This fences older producers with the same `transactional.id`, and first
    /// completes or aborts their open transaction.
    pub async fn init_transactions(&self) -> Result<()> {
        self.call("initTransactions", |transactions, _| transactions.init()).await?;
        self.with_transactions(|transactions, features| {
            transactions.update_protocol(features);
            Ok(())
        })
    }

    /// Begins a transaction. It sends no request.
    pub fn begin_transaction(&self) -> Result<()> {
        self.with_transactions(|transactions, _| transactions.begin())
    }

    /// Makes the offsets part of the transaction: the group commits them if the transaction commits.
    ///
    /// # Errors
    /// `CommitFailed`, an abortable error, if the consumer is no longer a member of its group.
    pub async fn send_offsets_to_transaction(
        &self,
        offsets: OffsetsByPartition,
        group: &ConsumerGroupMetadata,
    ) -> Result<()> {
        if group.generation.0 > 0 && group.member.as_str().is_empty() {
            let text = "a consumer with a generation has a member id".into();
            return Err(ClientError::IllegalArgument(text));
        }
        if offsets.is_empty() {
            return self.with_transactions(|_, _| Ok(()));
        }
        self.call("sendOffsetsToTransaction", |transactions, _| {
            transactions.send_offsets(offsets, group.clone())
        })
        .await
    }

    /// Sends the transaction's remaining records, waits for all of them, and commits.
    ///
    /// # Errors
    /// After `Timeout` it is not known whether the transaction will be committed; the call can be repeated.
    pub async fn commit_transaction(&self) -> Result<()> {
        self.call("commitTransaction", |transactions, features| {
            transactions.end(TransactionResult::Commit, features)
        })
        .await
    }

    /// Drops the records that were not sent yet, waits for the others, and aborts.
    pub async fn abort_transaction(&self) -> Result<()> {
        self.call("abortTransaction", |transactions, features| {
            transactions.end(TransactionResult::Abort, features)
        })
        .await
    }

    fn with_transactions<T>(
        &self,
        act: impl FnOnce(&mut Transactions, FinalizedFeatures) -> Result<T>,
    ) -> Result<T> {
        let mut sender = self.shared.lock();
        let features = sender.cluster.features();
        match &mut sender.transactions {
            Some(transactions) => act(transactions, features),
            None => Err(ClientError::IllegalState("the producer has no transactional.id".into())),
        }
    }

    /// Starts a call and waits for its outcome.
    async fn call(
        &self,
        name: &str,
        start: impl FnOnce(&mut Transactions, FinalizedFeatures) -> Result<Outcome>,
    ) -> Result<()> {
        let outcome = self.with_transactions(start)?;
        self.shared.lock().waker.wake_by_ref();
        let deadline = self.shared.clock.now() + self.config.max_block;
        let mut timer = LazyTimer::new(self.shared.clock.clone());
        poll_fn(|cx| {
            let mut sender = self.shared.lock();
            if let Some(result) = outcome.get() {
                if let Some(transactions) = &mut sender.transactions {
                    transactions.on_returned(&outcome);
                }
                return Poll::Ready(result.clone());
            }
            sender.batches.waiters.add(cx.waker());
            drop(sender);
            timer
                .poll_until(cx, deadline)
                .map(|()| Err(ClientError::Timeout(format!("max.block.ms has passed in {name}"))))
        })
        .await
    }
}
