//! The producer's public API, and its background task.

use std::{sync::MutexGuard, task::Context};

use super::{
    accumulator::{Accumulator, Appended, WakeSender},
    batches::Batches,
    delivery::{SendError, SendFuture},
    idempotence::{EpochOwner, Idempotence},
    partitioner::partition_for_key,
    producer_id::ProducerIdRequest,
    record::ProducerRecord,
    sender::{Lifecycle, Sender},
    transactions::Transactions,
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    network::{AutoCreate, Cluster, ClusterConfig, LazyTimer, MissingTopics, WantedTopics},
    observer::{ClientObserver, Events},
    retry::Backoff,
};

/// Sends records to a cluster, as Kafka's Java producer does.
///
/// - [`Producer::send`] appends to a batch; a background task sends batches when they are full or have waited for
///   `linger.ms`.
/// - While the producer lives, each send resolves exactly once: when its batch is acknowledged or fails. This takes at
///   most `delivery.timeout.ms` from the batch's creation.
/// - Dropping the producer abandons unsent records, as a crash would; [`Producer::close`] sends them first.
pub struct Producer {
    pub(super) shared: Arc<Shared>,
    pub(super) config: Arc<ProducerConfig>,
}

pub(super) struct Shared {
    pub(super) clock: Arc<dyn Clock>,
    sender: Lock<Sender>,
}

impl Shared {
    pub(super) fn lock(&self) -> MutexGuard<'_, Sender> {
        self.sender.lock()
    }
}

impl Producer {
    /// Creates a producer and starts its background task. Until the first [`Producer::send`], the task only bootstraps
    /// and, if the producer is idempotent, obtains a producer id.
    ///
    /// `env.rng` must be a namespace that no other client uses.
    pub fn new(
        env: &Env,
        bootstrap: &[Address],
        config: ProducerConfig,
        observer: Option<Arc<dyn ClientObserver>>,
    ) -> Self {
        let config = Arc::new(config);
        let cluster = Cluster::new(env, bootstrap, cluster_config(&config));
        let accumulator = Accumulator::new(config.clone(), env.rng.child("producer"));
        let events = Events::new(observer);
        let owner = match config.transactional_id {
            Some(_) => EpochOwner::Coordinator,
            None => EpochOwner::Producer,
        };
        let idempotence = config
            .enable_idempotence
            .then(|| Idempotence::new(owner, config.policy.renumbered_batches));
        let batches = Batches::new(config.clone(), accumulator, idempotence, events);
        let retry = Backoff::of_retries(&config.common);
        let id_request = ProducerIdRequest::new(retry, env.rng.stream("producer/init"));
        let transactions = Transactions::new(config.clone());
        let sender = Sender::new(cluster, batches, id_request, transactions);
        let shared = Arc::new(Shared { clock: env.clock.clone(), sender: Lock::new(sender) });
        let mut task =
            SenderTask { shared: shared.clone(), timer: LazyTimer::new(env.clock.clone()) };
        env.tasks.spawn("producer", Box::pin(poll_fn(move |cx| task.poll(cx))));
        Producer { shared, config }
    }

    /// Appends the record to a batch and returns its future. It may block for up to `max.block.ms`, waiting for
    /// metadata or for space in `buffer.memory`. Records of one task are appended in the order of their calls.
    ///
    /// # Errors
    /// Always with [`AppendOutcome::NotAppended`](super::AppendOutcome): `Timeout` (no metadata, or no such partition),
    /// `BufferExhausted`, `QueueFull`, `RecordTooLarge`, `InvalidTopic`, `Closed`, or the producer's fatal error.
    pub async fn send(&self, record: ProducerRecord) -> Result<SendFuture, SendError> {
        self.append(&record).await.map_err(SendError::not_appended)
    }

    async fn append(&self, record: &ProducerRecord) -> Result<SendFuture> {
        let start = self.shared.clock.now();
        let mut timer = None;
        let mut ticket = None;
        let result = poll_fn(|cx| {
            let mut sender = self.shared.lock();
            let attempt = self.try_append(&mut sender, record, &mut ticket);
            if let Attempt::Done(result) = attempt {
                return Poll::Ready(result);
            }
            let metadata = sender.cluster.metadata();
            let deadline = match (metadata.partitions(&record.topic), metadata.error(&record.topic))
            {
                (None, None) => start + self.config.max_block_without_broker,
                _ => start + self.config.max_block,
            };
            sender.batches.waiters.add(cx.waker());
            drop(sender);
            let clock = &self.shared.clock;
            let timer = timer.get_or_insert_with(|| LazyTimer::new(clock.clone()));
            timer.poll_until(cx, deadline).map(|()| Err(self.timeout_error(&attempt, record)))
        })
        .await;
        if ticket.is_some() {
            self.shared.lock().batches.accumulator.leave_queue(&mut ticket);
        }
        if let Err(error) = &result
            && let Some(transactions) = &mut self.shared.lock().transactions
        {
            transactions.on_send_failed(error);
        }
        result
    }

    fn try_append(
        &self,
        sender: &mut Sender,
        record: &ProducerRecord,
        ticket: &mut Option<u64>,
    ) -> Attempt {
        if sender.lifecycle != Lifecycle::Running {
            return Attempt::Done(Err(ClientError::Closed));
        }
        if let Some(error) = sender.fatal() {
            return Attempt::Done(Err(error.clone()));
        }
        if let Some(Err(error)) = sender.transactions.as_ref().map(Transactions::check_send) {
            return Attempt::Done(Err(error));
        }
        let partitions = match self.known_partitions(sender, &record.topic) {
            Ok(Some(count)) => count,
            Ok(None) => return Attempt::AwaitMetadata,
            Err(error) => return Attempt::Done(Err(error)),
        };
        if let Some(partition) = record.partition
            && partition >= partitions
        {
            sender.cluster.metadata_mut().request_update();
            sender.waker.wake_by_ref();
            return Attempt::AwaitMetadata;
        }
        if let Err(error) = self.check_size(record) {
            return Attempt::Done(Err(error));
        }
        if let Some(limit) = self.config.max_buffered
            && sender.batches.accumulator.records() >= limit
        {
            return Attempt::Done(Err(ClientError::QueueFull));
        }
        let key = record.key.as_deref();
        let partition =
            record.partition.or_else(|| partition_for_key(&self.config, key, partitions));
        let timestamp =
            record.timestamp.unwrap_or_else(|| Timestamp::from(self.shared.clock.wall_time()));
        let now = self.shared.clock.now();
        let metadata = sender.cluster.metadata();
        let accumulator = &mut sender.batches.accumulator;
        match accumulator.append(record, partition, timestamp, metadata, ticket, now) {
            Appended::To(future, news) => {
                if let Some(transactions) = &mut sender.transactions {
                    transactions.add_partition(future.partition());
                }
                if news == WakeSender::Yes {
                    sender.waker.wake_by_ref();
                }
                Attempt::Done(Ok(future))
            }
            Appended::MemoryFull if self.config.library == ClientLibrary::Librdkafka => {
                Attempt::Done(Err(ClientError::QueueFull))
            }
            Appended::MemoryFull => {
                // While an append waits for memory, all batches are sent without lingering.
                sender.waker.wake_by_ref();
                Attempt::AwaitMemory
            }
        }
    }

    /// Returns the topic's number of partitions; `None` if the metadata must arrive first.
    fn known_partitions(&self, sender: &mut Sender, topic: &TopicName) -> Result<Option<i32>> {
        let metadata = sender.cluster.metadata();
        let known = metadata.partitions(topic).map_or(0, <[_]>::len);
        if known > 0 {
            return Ok(Some(i32::try_from(known).unwrap_or(i32::MAX)));
        }
        if metadata.error(topic) == Some(ResponseError::InvalidTopicException) {
            return Err(ClientError::InvalidTopic(topic.to_string()));
        }
        // Keep a topic that does not exist yet in future metadata requests.
        sender.cluster.metadata_mut().add_topic(topic);
        sender.waker.wake_by_ref();
        Ok(None)
    }

    fn check_size(&self, record: &ProducerRecord) -> Result<()> {
        let size = record.upper_bound();
        if size > self.config.max_request_size {
            Err(ClientError::RecordTooLarge { size, limit: "max.request.size" })
        } else if size > self.config.buffer_memory {
            Err(ClientError::RecordTooLarge { size, limit: "buffer.memory" })
        } else {
            Ok(())
        }
    }

    fn timeout_error(&self, attempt: &Attempt, record: &ProducerRecord) -> ClientError {
        match attempt {
            Attempt::AwaitMemory => ClientError::BufferExhausted,
            _ => ClientError::Timeout(format!(
                "topic {} not present in metadata after max.block.ms",
                record.topic
            )),
        }
    }

    /// Makes all queued batches due at once and waits until each is acknowledged or has failed.
    pub async fn flush(&self) {
        let _flushing = Flushing::begin(&self.shared);
        let open: Vec<_> = {
            let sender = self.shared.lock();
            sender.waker.wake_by_ref();
            sender.batches.accumulator.incomplete().map(|batch| batch.delivery.clone()).collect()
        };
        for delivery in open {
            delivery.completed().await;
        }
    }

    /// Sends the remaining records, for at most `timeout`; records not acknowledged by then fail with `Closed`. An open
    /// transaction is aborted. `Duration::ZERO` aborts at once.
    pub async fn close(self, timeout: Duration) {
        let deadline = self.shared.clock.now() + timeout;
        {
            let mut sender = self.shared.lock();
            if sender.lifecycle == Lifecycle::Running {
                sender.lifecycle = Lifecycle::Closing;
                sender.batches.accumulator.closed = true;
            }
            sender.batches.waiters.wake();
            sender.waker.wake_by_ref();
        }
        let mut timer = LazyTimer::new(self.shared.clock.clone());
        poll_fn(|cx| {
            let mut sender = self.shared.lock();
            if sender.lifecycle == Lifecycle::Closed {
                return Poll::Ready(());
            }
            sender.batches.waiters.add(cx.waker());
            drop(sender);
            timer.poll_until(cx, deadline)
        })
        .await;
        // `Drop` aborts the remaining batches.
    }
}

impl Drop for Producer {
    fn drop(&mut self) {
        let mut sender = self.shared.lock();
        sender.lifecycle = Lifecycle::Closed;
        sender.batches.abort(&ClientError::Closed);
        sender.batches.waiters.wake();
        sender.waker.wake_by_ref();
    }
}

/// A guard that disables lingering while it exists. Using `Drop` keeps the count right if `flush()` is cancelled.
struct Flushing<'a>(&'a Shared);

impl<'a> Flushing<'a> {
    fn begin(shared: &'a Shared) -> Self {
        shared.lock().batches.accumulator.flushes += 1;
        Flushing(shared)
    }
}

impl Drop for Flushing<'_> {
    fn drop(&mut self) {
        self.0.lock().batches.accumulator.flushes -= 1;
    }
}

/// The result of one attempt to append a record.
enum Attempt {
    Done(Result<SendFuture>),
    AwaitMetadata,
    AwaitMemory,
}

/// The producer's one task: network, deadlines and due batches.
struct SenderTask {
    shared: Arc<Shared>,
    timer: LazyTimer,
}

impl SenderTask {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let mut sender = self.shared.lock();
        if !sender.waker.will_wake(cx.waker()) {
            sender.waker = cx.waker().clone();
        }
        loop {
            if sender.lifecycle == Lifecycle::Closed {
                return Poll::Ready(());
            }
            let now = self.shared.clock.now();
            sender.cluster.poll(cx, now);
            let deadline = sender.run_once(now);
            if sender.lifecycle != Lifecycle::Closed
                && self.timer.poll_until(cx, deadline).is_pending()
            {
                return Poll::Pending;
            }
        }
    }
}

fn cluster_config(config: &ProducerConfig) -> ClusterConfig {
    ClusterConfig {
        common: config.common.clone(),
        max_in_flight: config.max_in_flight,
        wanted: WantedTopics::Named(Default::default()),
        // The Java producer always allows it; the broker's `auto.create.topics.enable` decides.
        auto_create: AutoCreate::Allowed,
        missing_topics: MissingTopics::RetrySoon,
    }
}
