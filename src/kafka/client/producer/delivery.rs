//! The result of a send: one shared outcome per batch, and a lightweight future per record.

use std::{future::Future, pin::Pin, task::Context};

use crate::{error::ClientError, prelude::*};

/// The partition, offset and timestamp of an acknowledged record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordMetadata {
    /// The partition that the producer chose, or that the record named.
    pub partition: TopicPartition,
    /// `None` with `acks = 0`, and for a duplicate whose offset the broker no longer knows.
    pub offset: Option<Offset>,
    /// The producer's timestamp, or the broker's with `message.timestamp.type = LogAppendTime`.
    pub timestamp: Timestamp,
}

/// Whether a record whose send failed may nevertheless be in the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendOutcome {
    /// The record is in no log and never will be. Either no broker received the whole request, or every broker that did
    /// rejected it before appending.
    NotAppended,
    /// The record is in the log once, not at all, or (without idempotence) several times. A request was sent in full,
    /// and then one of these happened:
    /// - no response arrived;
    /// - the broker returned an error that may follow an append (a timeout, too few replicas after the append, a
    ///   storage error, a change of leader).
    Unknown,
}

/// A failed send. The history records it as *fail* or *unknown*, depending on its [`AppendOutcome`].
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{error}")]
#[allow(missing_docs)]
pub struct SendError {
    pub error: ClientError,
    pub outcome: AppendOutcome,
}

impl SendError {
    pub(crate) fn not_appended(error: ClientError) -> Self {
        SendError { error, outcome: AppendOutcome::NotAppended }
    }
}

/// How a batch completed.
#[derive(Clone, Debug)]
pub(crate) enum BatchOutcome {
    Acked {
        base_offset: Option<Offset>,
        log_append_time: Option<Timestamp>,
    },
    Failed(SendError),
    /// The records were moved into other batches, in order.
    Split(Vec<Part>),
}

/// A batch that holds a contiguous run of a replaced batch's records.
#[derive(Clone, Debug)]
pub(crate) struct Part {
    /// The index of its first record in the replaced batch.
    pub(crate) first: i32,
    pub(crate) partition: TopicPartition,
    pub(crate) delivery: Arc<Delivery>,
}

#[derive(Debug, Default)]
struct AwaitedOutcome {
    outcome: Option<BatchOutcome>,
    wakers: Vec<Waker>,
}

/// The outcome of a batch. The sender resolves it exactly once; the futures of the batch's records read it.
#[derive(Debug, Default)]
pub(crate) struct Delivery(Lock<AwaitedOutcome>);

impl Delivery {
    pub(crate) fn resolve(&self, outcome: BatchOutcome) {
        let wakers = {
            let mut state = self.0.lock();
            assert!(state.outcome.is_none(), "a batch completed twice");
            state.outcome = Some(outcome);
            std::mem::take(&mut state.wakers)
        };
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Returns the outcome. `slot` is the index of the caller's waker, so that polling twice registers it once.
    fn poll_outcome(&self, cx: &mut Context<'_>, slot: &mut Option<usize>) -> Poll<BatchOutcome> {
        let mut state = self.0.lock();
        if let Some(outcome) = &state.outcome {
            return Poll::Ready(outcome.clone());
        }
        match *slot {
            Some(index) => state.wakers[index].clone_from(cx.waker()),
            None => {
                *slot = Some(state.wakers.len());
                state.wakers.push(cx.waker().clone());
            }
        }
        Poll::Pending
    }

    /// Waits until the batch, and every batch that it was split into, has completed.
    pub(crate) async fn completed(self: Arc<Self>) {
        let mut open = vec![self];
        while let Some(delivery) = open.pop() {
            let mut slot = None;
            let outcome = std::future::poll_fn(|cx| delivery.poll_outcome(cx, &mut slot)).await;
            if let BatchOutcome::Split(parts) = outcome {
                open.extend(parts.into_iter().map(|part| part.delivery));
            }
        }
    }
}

/// Resolves when the record's batch is acknowledged or fails, at the latest `delivery.timeout.ms` after the send (while
/// the producer lives). Dropping the future does not affect the record.
#[derive(Debug)]
pub struct SendFuture {
    delivery: Arc<Delivery>,
    slot: Option<usize>,
    /// The record's index in its batch.
    index: i32,
    partition: TopicPartition,
    timestamp: Timestamp,
}

impl SendFuture {
    pub(crate) fn new(
        delivery: Arc<Delivery>,
        index: i32,
        partition: TopicPartition,
        timestamp: Timestamp,
    ) -> Self {
        SendFuture { delivery, slot: None, index, partition, timestamp }
    }

    /// Returns the partition chosen for the record, which is known before the acknowledgement. A retry of kafkajs may
    /// choose another one.
    pub fn partition(&self) -> &TopicPartition {
        &self.partition
    }
}

impl Future for SendFuture {
    type Output = Result<RecordMetadata, SendError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        loop {
            let this = &mut *self;
            match std::task::ready!(this.delivery.poll_outcome(cx, &mut this.slot)) {
                BatchOutcome::Failed(error) => return Poll::Ready(Err(error)),
                BatchOutcome::Acked { base_offset, log_append_time } => {
                    return Poll::Ready(Ok(RecordMetadata {
                        partition: this.partition.clone(),
                        offset: base_offset.map(|base| base + i64::from(this.index)),
                        timestamp: log_append_time.unwrap_or(this.timestamp),
                    }));
                }
                BatchOutcome::Split(parts) => {
                    let part = parts.partition_point(|part| part.first <= this.index) - 1;
                    let Part { first, partition, delivery } = parts[part].clone();
                    this.partition = partition;
                    this.index -= first;
                    this.delivery = delivery;
                    this.slot = None;
                }
            }
        }
    }
}
