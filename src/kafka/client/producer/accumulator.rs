//! The records that wait to be sent: batches per partition, within `buffer.memory` (`RecordAccumulator`).
//!
//! Invariants:
//! - every batch is in the store from its first record until [`Accumulator::finish`];
//! - a batch is in at most one queue, and in none while it is on the wire;
//! - a partition's queue is in the order of sequence numbers, with batches without one last;
//! - the batches hold at most `buffer.memory`.

use retrial_env::Rng;
use retrial_protocol::batch::Compression;

use super::{
    batch::{BatchId, ProducerBatch},
    delivery::SendFuture,
    idempotence::Idempotence,
    incomplete::IncompleteBatches,
    partitioner::{LastBatch, StickyPartitioner, partition_for_key},
    record::ProducerRecord,
};
use crate::prelude::*;
use crate::{
    network::{Metadata, PartitionMetadata},
    retry::Backoff,
};

/// Whether an append must wake the sender task.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WakeSender {
    Yes,
    No,
}

pub(crate) enum Appended {
    To(SendFuture, WakeSender),
    /// `buffer.memory` is full, or earlier appends are waiting for it. Retry when a batch releases memory.
    MemoryFull,
}

/// The brokers for which a batch is ready to send.
#[derive(Default, Debug)]
pub(crate) struct Ready {
    pub(crate) nodes: SortedSet<BrokerId>,
    /// When another partition becomes ready, because `linger.ms` or a backoff ends.
    pub(crate) next_check: Option<Instant>,
    /// Topics with records for a partition without a leader.
    pub(crate) leaderless: SortedSet<TopicName>,
}

struct TopicQueues {
    sticky: StickyPartitioner,
    queues: SortedMap<i32, VecDeque<BatchId>>,
}

pub(crate) struct Accumulator {
    config: Arc<ProducerConfig>,
    retry: Backoff,
    pub(crate) compression: Compression,
    rng: Rng,
    backoff_rng: ChaCha8Rng,
    topics: SortedMap<TopicName, TopicQueues>,
    batches: IncompleteBatches,
    last_number: u64,
    /// Appends that wait for memory, in the order of arrival.
    waiting: VecDeque<u64>,
    next_ticket: u64,
    muted: SortedSet<TopicPartition>,
    /// Where each node's next drain starts, so that no partition is starved.
    drain_start: SortedMap<BrokerId, usize>,
    pub(crate) flushes: usize,
    pub(crate) closed: bool,
    /// True while a transaction is being committed or aborted.
    pub(crate) ends_transaction: bool,
}

impl Accumulator {
    pub(crate) fn new(config: Arc<ProducerConfig>, rng: Rng) -> Self {
        // The codec name was validated with the configuration.
        let codec = Compression::ALL.into_iter().find(|codec| codec.name() == config.compression);
        Accumulator {
            retry: Backoff::of_retries(&config.common),
            compression: codec.unwrap_or_default(),
            config,
            backoff_rng: rng.stream("retry"),
            rng,
            topics: SortedMap::new(),
            batches: IncompleteBatches::default(),
            last_number: 0,
            waiting: VecDeque::new(),
            next_ticket: 0,
            muted: SortedSet::new(),
            drain_start: SortedMap::new(),
            flushes: 0,
            closed: false,
            ends_transaction: false,
        }
    }

    /// Asserts the memory limit, and the order of the first two batches of each queue.
    pub(crate) fn check_invariants(&self) {
        let used = self.batches.reserved();
        let limit = self.config.buffer_memory;
        assert!(used <= limit, "{used} bytes used of {limit}");
        for queue in self.topics.values().flat_map(|topic| topic.queues.values()) {
            if let (Some(first), Some(second)) = (queue.front(), queue.get(1)) {
                let [first, second] = [first, second].map(|id| self.stored(*id).sequence);
                let in_order = second.is_none() || (first.is_some() && first < second);
                assert!(in_order, "batch {first:?} is queued before {second:?}");
            }
        }
    }

    /// # Panics
    /// If the batch has already completed.
    fn stored(&self, id: BatchId) -> &ProducerBatch {
        self.batches.get(id).expect("queued batches are stored")
    }

    fn topic(&mut self, topic: &TopicName) -> &mut TopicQueues {
        if !self.topics.contains_key(topic) {
            let stream = self.rng.stream(&format!("sticky/{topic}"));
            let sticky = StickyPartitioner::new(&self.config, stream);
            self.topics.insert(topic.clone(), TopicQueues { sticky, queues: SortedMap::new() });
        }
        self.topics.get_mut(topic).expect("inserted just above")
    }

    /// Appends to the partition's last batch or to a new one. Without `explicit` the sticky partitioner chooses the
    /// partition, which needs the topic's metadata. `ticket` is the caller's place in the queue for memory.
    pub(crate) fn append(
        &mut self,
        record: &ProducerRecord,
        explicit: Option<i32>,
        timestamp: Timestamp,
        metadata: &Metadata,
        ticket: &mut Option<u64>,
        now: Instant,
    ) -> Appended {
        let partitions = metadata.partitions(&record.topic).unwrap_or_default();
        // librdkafka's `random` is sticky only for records without a key.
        let is_random = self.config.partitioner == Partitioner::Random && record.key.is_some();
        let explicit = explicit
            .or_else(|| is_random.then(|| self.topic(&record.topic).sticky.pick(partitions)));
        loop {
            let topic = self.topic(&record.topic);
            let number = explicit.unwrap_or_else(|| topic.sticky.current(partitions, now));
            let last = topic.queues.entry(number).or_default().back().copied();
            if let Some(batch) = last.and_then(|id| self.batches.get_mut(id)) {
                let before = batch.estimated_size();
                if let Some(future) = batch.try_append(record, timestamp) {
                    let bytes = batch.estimated_size() - before;
                    self.after_append(&record.topic, number, explicit, bytes, partitions);
                    let queue = &self.topics[&record.topic].queues[&number];
                    let wake = queue.len() > 1 || self.last_batch(queue) == LastBatch::Full;
                    let wake = if wake { WakeSender::Yes } else { WakeSender::No };
                    return Appended::To(future, wake);
                }
                // The last batch is full, so the sticky partitioner may choose another partition.
                if explicit.is_none() {
                    let sticky = &mut self.topic(&record.topic).sticky;
                    sticky.on_append(0, LastBatch::Full, partitions);
                    if sticky.current(partitions, now) != number {
                        continue;
                    }
                }
            }
            let Some((future, bytes)) = self.append_new(record, number, timestamp, ticket, now)
            else {
                return Appended::MemoryFull;
            };
            self.after_append(&record.topic, number, explicit, bytes, partitions);
            return Appended::To(future, WakeSender::Yes);
        }
    }

    /// Starts a batch with the record and returns its size; `None` if there is no memory for it.
    fn append_new(
        &mut self,
        record: &ProducerRecord,
        number: i32,
        timestamp: Timestamp,
        ticket: &mut Option<u64>,
        now: Instant,
    ) -> Option<(SendFuture, usize)> {
        let reserved = record.upper_bound().max(self.config.batch_size);
        if !self.has_memory(reserved, ticket) {
            return None;
        }
        let builder = BatchBuilder::new(self.compression, reserved);
        let topic_partition = TopicPartition { topic: record.topic.clone(), partition: number };
        let id = self.next_batch_id(now);
        let mut batch = ProducerBatch::new(id, topic_partition, builder, reserved);
        let future = batch.try_append(record, timestamp).expect("an empty batch takes any record");
        let size = batch.estimated_size();
        self.batches.insert(batch);
        self.topic(&record.topic).queues.entry(number).or_default().push_back(id);
        Some((future, size))
    }

    fn after_append(
        &mut self,
        topic: &TopicName,
        number: i32,
        explicit: Option<i32>,
        bytes: usize,
        partitions: &[PartitionMetadata],
    ) {
        if explicit.is_none() {
            let last = self.last_batch(&self.topics[topic].queues[&number]);
            self.topic(topic).sticky.on_append(bytes, last, partitions);
        }
    }

    fn last_batch(&self, queue: &VecDeque<BatchId>) -> LastBatch {
        match queue.back() {
            Some(id) if !self.stored(*id).is_full() => LastBatch::Open,
            _ => LastBatch::Full,
        }
    }

    fn next_batch_id(&mut self, created: Instant) -> BatchId {
        self.last_number += 1;
        BatchId { created, number: self.last_number }
    }

    /// Returns true if `bytes` can be allocated now. Otherwise queues the caller, first come first served.
    fn has_memory(&mut self, bytes: usize, ticket: &mut Option<u64>) -> bool {
        let first = self.waiting.front().copied();
        let my_turn = first.is_none() || first == *ticket;
        if my_turn && self.batches.reserved() + bytes <= self.config.buffer_memory {
            self.leave_queue(ticket);
            return true;
        }
        if ticket.is_none() {
            self.next_ticket += 1;
            *ticket = Some(self.next_ticket);
            self.waiting.push_back(self.next_ticket);
        }
        false
    }

    /// Removes the caller from the queue for memory.
    pub(crate) fn leave_queue(&mut self, ticket: &mut Option<u64>) {
        if let Some(ticket) = ticket.take() {
            self.waiting.retain(|waiting| *waiting != ticket);
        }
    }

    pub(crate) fn batch(&self, id: BatchId) -> Option<&ProducerBatch> {
        self.batches.get(id)
    }

    pub(crate) fn batch_mut(&mut self, id: BatchId) -> Option<&mut ProducerBatch> {
        self.batches.get_mut(id)
    }

    pub(crate) fn incomplete(&self) -> impl Iterator<Item = &ProducerBatch> {
        self.batches.iter()
    }

    /// Returns the number of records that are neither acknowledged nor failed.
    pub(crate) fn records(&self) -> usize {
        self.incomplete().map(|batch| batch.count as usize).sum()
    }

    pub(crate) fn has_incomplete(&self) -> bool {
        !self.batches.is_empty()
    }

    fn skips_linger(&self) -> bool {
        self.closed || self.ends_transaction || self.flushes > 0 || !self.waiting.is_empty()
    }

    /// Returns the brokers that have a batch to send: full, past `linger.ms`, or due at once (flush, close, end of a
    /// transaction, full memory).
    pub(crate) fn ready(&mut self, metadata: &Metadata, now: Instant) -> Ready {
        let mut ready = Ready::default();
        let at_once = self.skips_linger();
        for (topic, queues) in &self.topics {
            let partitions = metadata.partitions(topic).unwrap_or_default();
            for (number, queue) in &queues.queues {
                let Some(first) = queue.front() else { continue };
                let known = usize::try_from(*number).ok().and_then(|index| partitions.get(index));
                let Some((leader, epoch)) = known.and_then(|p| Some((p.leader?, p.epoch))) else {
                    ready.leaderless.insert(topic.clone());
                    continue;
                };
                let batch = self.batches.get_mut(*first).expect("queued batches are stored");
                batch.update_leader_epoch(epoch);
                if ready.nodes.contains(&leader) || self.muted.contains(&batch.partition) {
                    continue;
                }
                let ready_at = if batch.is_backing_off(now) {
                    batch.retry_at
                } else if queue.len() > 1 || batch.is_full() || at_once {
                    now
                } else {
                    batch.last_attempt + self.config.linger
                };
                if ready_at <= now {
                    ready.nodes.insert(leader);
                } else {
                    let next = ready.next_check.map_or(ready_at, |at| at.min(ready_at));
                    ready.next_check = Some(next);
                }
            }
        }
        ready
    }

    /// Takes at most one batch of each partition that the node leads, up to `max_bytes` in total but at least one. An
    /// idempotent producer assigns their sequence numbers here.
    pub(crate) fn drain(
        &mut self,
        node: BrokerId,
        metadata: &Metadata,
        max_bytes: usize,
        mut idempotence: Option<&mut Idempotence>,
        now: Instant,
    ) -> Vec<BatchId> {
        let candidates: Vec<TopicPartition> = self.partitions_of(node, metadata);
        let mut drained = Vec::new();
        let mut size = 0;
        if candidates.is_empty() {
            return drained;
        }
        let start = self.drain_start.get(&node).copied().unwrap_or(0) % candidates.len();
        for step in 0..candidates.len() {
            let index = (start + step) % candidates.len();
            self.drain_start.insert(node, index);
            let topic_partition = &candidates[index];
            if self.muted.contains(topic_partition) {
                continue;
            }
            let queue = self.queue_mut(topic_partition);
            let Some(first) = queue.front().copied() else { continue };
            let batch = self.batches.get_mut(first).expect("queued batches are stored");
            if batch.is_backing_off(now) {
                continue;
            }
            if size + batch.estimated_size() > max_bytes && !drained.is_empty() {
                break;
            }
            if let Some(idempotence) = idempotence.as_deref_mut() {
                if !idempotence.may_send(batch) {
                    // Departure: Kafka stops draining the node here. Continuing sends its other partitions one round
                    // earlier.
                    continue;
                }
                if batch.sequence.is_none() {
                    batch.close();
                    idempotence.assign(batch);
                }
            }
            size += batch.bytes().len();
            self.queue_mut(topic_partition).pop_front();
            drained.push(first);
        }
        drained
    }

    /// Returns the partitions that the node leads and that have queued batches.
    fn partitions_of(&self, node: BrokerId, metadata: &Metadata) -> Vec<TopicPartition> {
        let mut partitions = Vec::new();
        for (topic, queues) in &self.topics {
            let known = metadata.partitions(topic).unwrap_or_default();
            for (number, queue) in &queues.queues {
                let leader =
                    usize::try_from(*number).ok().and_then(|index| known.get(index)?.leader);
                if leader == Some(node) && !queue.is_empty() {
                    partitions.push(TopicPartition { topic: topic.clone(), partition: *number });
                }
            }
        }
        partitions
    }

    fn queue_mut(&mut self, topic_partition: &TopicPartition) -> &mut VecDeque<BatchId> {
        self.topic(&topic_partition.topic).queues.entry(topic_partition.partition).or_default()
    }

    /// Queues a batch again after a failed attempt: by its sequence number, or in front if it has none.
    pub(crate) fn reenqueue(&mut self, id: BatchId, now: Instant) {
        let batch = self.batches.get_mut(id).expect("only stored batches are retried");
        let delay = self.retry.delay(batch.attempts, &mut self.backoff_rng);
        batch.attempts += 1;
        batch.last_attempt = now;
        batch.retry_at = now + delay;
        batch.must_repartition = self.config.library == ClientLibrary::Kafkajs
            && batch.sequence.is_none()
            && !batch.is_pinned;
        let topic_partition = batch.partition.clone();
        self.insert_in_order(&topic_partition, id);
    }

    fn insert_in_order(&mut self, topic_partition: &TopicPartition, id: BatchId) {
        let sequence = self.stored(id).sequence;
        let queue = &self.topics[&topic_partition.topic].queues[&topic_partition.partition];
        let earlier = queue.iter().take_while(|other| {
            let other = self.stored(**other).sequence;
            other.is_some() && other < sequence
        });
        let position = earlier.count();
        self.queue_mut(topic_partition).insert(position, id);
    }

    /// Removes expired batches from their queues, but not from the store, and returns them. It checks whole queues,
    /// because retries without sequence numbers may put a younger batch before an older one.
    pub(crate) fn expire(&mut self, now: Instant) -> Vec<BatchId> {
        let timeout = self.config.delivery_timeout;
        let mut expired = Vec::new();
        for queues in self.topics.values_mut() {
            for queue in queues.queues.values_mut() {
                queue.retain(|id| {
                    let over = id.expires_at(timeout) <= now;
                    if over {
                        expired.push(*id);
                    }
                    !over
                });
            }
        }
        expired
    }

    /// Returns when the first batch, queued or on the wire, reaches `delivery.timeout.ms`.
    pub(crate) fn next_expiry(&self) -> Instant {
        let timeout = self.config.delivery_timeout;
        let oldest = self.batches.oldest().map(|batch| batch.id.expires_at(timeout));
        oldest.unwrap_or(Instant::FAR_FUTURE)
    }

    /// Removes a batch that is in no queue, and releases its memory.
    pub(crate) fn finish(&mut self, id: BatchId) -> Option<ProducerBatch> {
        self.batches.remove(id)
    }

    /// Removes a batch from its queue, if it is in one.
    pub(crate) fn dequeue(&mut self, id: BatchId) {
        let Some(batch) = self.batches.get(id) else { return };
        let topic_partition = batch.partition.clone();
        let queue = self.queue_mut(&topic_partition);
        if let Some(index) = queue.iter().position(|queued| *queued == id) {
            queue.remove(index);
        }
    }

    /// Queues the parts of an oversized batch that has been split. They inherit its creation time and divide its
    /// sequence numbers, but reserve no memory, as in Kafka.
    pub(crate) fn replace(
        &mut self,
        whole: ProducerBatch,
        parts: Vec<BatchBuilder>,
        idempotence: Option<&mut Idempotence>,
    ) -> Vec<BatchId> {
        let mut ids = Vec::new();
        let mut sequence = whole.sequence;
        let mut tracked = idempotence;
        for builder in parts {
            let id = self.next_batch_id(whole.id.created);
            let mut part = ProducerBatch::new(id, whole.partition.clone(), builder, 0);
            part.close();
            part.maybe_appended = whole.maybe_appended;
            part.transactional = whole.transactional;
            part.is_pinned = whole.is_pinned;
            if let Some((identity, base)) = sequence {
                part.set_sequence(identity, base);
                sequence = Some((identity, base.plus(part.count)));
                if let Some(idempotence) = tracked.as_deref_mut() {
                    idempotence.track(&part);
                }
            }
            self.batches.insert(part);
            ids.push(id);
        }
        // Batches without sequence numbers go to the front, so the last part is inserted first.
        for id in ids.iter().rev() {
            self.insert_in_order(&whole.partition, *id);
        }
        ids
    }

    /// Returns the queued batches that kafkajs must repartition now, oldest first: either their retry is due, or their
    /// topic has been recreated without their partition.
    pub(crate) fn to_repartition(&self, metadata: &Metadata, now: Instant) -> SortedSet<BatchId> {
        let mut due = SortedSet::new();
        for (topic, queues) in &self.topics {
            let known = metadata.partitions(topic).filter(|known| !known.is_empty());
            let Some(count) = known.map(<[_]>::len) else { continue };
            for (number, queue) in &queues.queues {
                let is_gone = *number as usize >= count;
                due.extend(queue.iter().copied().filter(|id| {
                    let batch = self.stored(*id);
                    batch.retry_at <= now && (batch.must_repartition || is_gone && !batch.is_pinned)
                }));
            }
        }
        due
    }

    /// Repartitions a batch's records. Returns one new batch per run of records with the same partition, or `None` if
    /// no record moves.
    pub(crate) fn repartition(
        &mut self,
        id: BatchId,
        metadata: &Metadata,
    ) -> Option<Vec<(i32, BatchBuilder)>> {
        let batch = self.batches.get_mut(id)?;
        batch.must_repartition = false;
        let topic_partition = batch.partition.clone();
        let partitions = metadata.partitions(&topic_partition.topic)?;
        let count = i32::try_from(partitions.len()).ok()?;
        let sticky = &mut self.topics.get_mut(&topic_partition.topic)?.sticky;
        let mut parts: Vec<(i32, BatchBuilder)> = Vec::new();
        for record in batch.records().expect("the producer's own batch is valid") {
            let key = record.key.as_deref();
            let of_key = partition_for_key(&self.config, key, count);
            let number = of_key.unwrap_or_else(|| sticky.next_round_robin(partitions));
            if parts.last().is_none_or(|(last, _)| *last != number) {
                parts.push((number, BatchBuilder::new(self.compression, batch.estimated_size())));
            }
            let (_, part) = parts.last_mut()?;
            part.append(record.timestamp, key, record.value.as_deref(), &record.headers);
        }
        parts.iter().any(|(number, _)| *number != topic_partition.partition).then_some(parts)
    }

    /// Queues the parts of a repartitioned batch, ahead of younger batches that have no sequence number yet. They
    /// inherit its creation time, attempt count and memory.
    pub(crate) fn move_to(
        &mut self,
        whole: &ProducerBatch,
        parts: Vec<(i32, BatchBuilder)>,
    ) -> Vec<BatchId> {
        let mut ids = Vec::new();
        let mut reserved = whole.reserved();
        for (number, builder) in parts {
            let id = self.next_batch_id(whole.id.created);
            let topic_partition = TopicPartition::new(whole.partition.topic.clone(), number);
            let mut part = ProducerBatch::new(
                id,
                topic_partition.clone(),
                builder,
                std::mem::take(&mut reserved),
            );
            part.close();
            part.attempts = whole.attempts;
            part.maybe_appended = whole.maybe_appended;
            self.batches.insert(part);
            let mut queue = std::mem::take(self.queue_mut(&topic_partition));
            let earlier =
                queue.iter().take_while(|it| **it < id || self.stored(**it).sequence.is_some());
            queue.insert(earlier.count(), id);
            *self.queue_mut(&topic_partition) = queue;
            ids.push(id);
        }
        ids
    }

    pub(crate) fn mute(&mut self, partition: &TopicPartition) {
        self.muted.insert(partition.clone());
    }

    pub(crate) fn unmute(&mut self, partition: &TopicPartition) {
        self.muted.remove(partition);
    }
}
