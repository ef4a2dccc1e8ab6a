//! A producer batch (`ProducerBatch`). It accumulates records, and is then sent until it is acknowledged or fails.

use retrial_protocol::batch::{
    BatchError, BatchOptions, Batches, Compression, Record, set_producer,
};
use retrial_types::Sequence;

use super::{
    delivery::{Delivery, SendFuture},
    record::ProducerRecord,
};
use crate::prelude::*;

/// Identifies a batch across its attempts. Older batches come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct BatchId {
    /// The parts of a split batch inherit its age.
    pub(crate) created: Instant,
    pub(crate) number: u64,
}

impl BatchId {
    pub(crate) fn expires_at(self, delivery_timeout: Duration) -> Instant {
        self.created + delivery_timeout
    }
}

enum Body {
    Open(BatchBuilder),
    /// Accepts no more records. It is serialised when first sent, because its sequence number is not known until then.
    Closed(BatchBuilder),
    Built(Bytes),
    /// A placeholder during a state transition.
    Moved,
}

pub(crate) struct ProducerBatch {
    pub(crate) id: BatchId,
    pub(crate) partition: TopicPartition,
    body: Body,
    pub(crate) count: i32,
    /// When the batch was last requeued; initially its creation time.
    pub(crate) last_attempt: Instant,
    /// Failed attempts.
    pub(crate) attempts: u32,
    /// End of the backoff after the last failed attempt.
    pub(crate) retry_at: Instant,
    pub(crate) sequence: Option<(ProducerIdAndEpoch, Sequence)>,
    pub(crate) transactional: bool,
    /// True if the sequence was changed since the last attempt.
    pub(crate) sequence_reset: bool,
    leader_epoch: Option<LeaderEpoch>,
    attempts_at_leader_change: u32,
    /// True if any attempt had an indeterminate outcome, so the records may be in the log.
    pub(crate) maybe_appended: bool,
    /// True if any record has an explicit partition.
    pub(crate) is_pinned: bool,
    /// True if kafkajs must repartition the records before the next attempt.
    pub(crate) must_repartition: bool,
    pub(crate) delivery: Arc<Delivery>,
    /// Bytes of `buffer.memory` held until the batch completes; 0 for a part of a split batch.
    reserved: usize,
}

impl ProducerBatch {
    pub(crate) fn new(
        id: BatchId,
        partition: TopicPartition,
        builder: BatchBuilder,
        reserved: usize,
    ) -> Self {
        ProducerBatch {
            id,
            partition,
            count: builder.count(),
            body: Body::Open(builder),
            last_attempt: id.created,
            attempts: 0,
            retry_at: Instant::default(),
            sequence: None,
            transactional: false,
            sequence_reset: false,
            leader_epoch: None,
            attempts_at_leader_change: 0,
            maybe_appended: false,
            is_pinned: false,
            must_repartition: false,
            delivery: Arc::default(),
            reserved,
        }
    }

    /// Appends the record if there is room; otherwise closes the batch, even for smaller records.
    pub(crate) fn try_append(
        &mut self,
        record: &ProducerRecord,
        timestamp: Timestamp,
    ) -> Option<SendFuture> {
        let Body::Open(builder) = &mut self.body else { return None };
        let key = record.key.as_deref();
        let value = record.value.as_deref();
        if !builder.has_room_for(timestamp, key, value, &record.headers) {
            self.close();
            return None;
        }
        let index = builder.append(timestamp, key, value, &record.headers);
        self.count = builder.count();
        self.is_pinned |= record.partition.is_some();
        let delivery = self.delivery.clone();
        Some(SendFuture::new(delivery, index, self.partition.clone(), timestamp))
    }

    pub(crate) fn reserved(&self) -> usize {
        self.reserved
    }

    pub(crate) fn close(&mut self) {
        self.body = match std::mem::replace(&mut self.body, Body::Moved) {
            Body::Open(builder) => Body::Closed(builder),
            other => other,
        };
    }

    pub(crate) fn is_full(&self) -> bool {
        match &self.body {
            Body::Open(builder) => builder.is_full(),
            Body::Closed(_) | Body::Built(_) | Body::Moved => true,
        }
    }

    pub(crate) fn estimated_size(&self) -> usize {
        match &self.body {
            Body::Open(builder) | Body::Closed(builder) => builder.estimated_size(),
            Body::Built(bytes) => bytes.len(),
            Body::Moved => 0,
        }
    }

    /// Returns the serialised batch, with the sequence number that has been assigned.
    pub(crate) fn bytes(&mut self) -> Bytes {
        self.body = match std::mem::replace(&mut self.body, Body::Moved) {
            Body::Open(builder) | Body::Closed(builder) => {
                let mut options =
                    BatchOptions { transactional: self.transactional, ..BatchOptions::default() };
                if let Some((identity, sequence)) = self.sequence {
                    options.producer_id = identity.id;
                    options.producer_epoch = identity.epoch;
                    options.base_sequence = sequence;
                }
                Body::Built(builder.build(&options))
            }
            other => other,
        };
        self.sequence_reset = false;
        match &self.body {
            Body::Built(bytes) => bytes.clone(),
            _ => unreachable!("built just above"),
        }
    }

    pub(crate) fn set_sequence(&mut self, identity: ProducerIdAndEpoch, sequence: Sequence) {
        self.sequence = Some((identity, sequence));
        if let Body::Built(bytes) = &self.body {
            let rewritten = set_producer(bytes, identity.id, identity.epoch, sequence);
            self.body = Body::Built(rewritten);
        }
    }

    pub(crate) fn last_sequence(&self) -> Option<Sequence> {
        self.sequence.map(|(_, base)| base.plus(self.count - 1))
    }

    /// True if an attempt has failed (`inRetry` in Kafka).
    pub(crate) fn in_retry(&self) -> bool {
        self.attempts > 0
    }

    /// Records the leader epoch, so that a retry to a new leader skips the backoff.
    pub(crate) fn update_leader_epoch(&mut self, epoch: LeaderEpoch) {
        if epoch.0 >= 0 && self.leader_epoch.is_none_or(|known| known < epoch) {
            self.attempts_at_leader_change = self.attempts;
            self.leader_epoch = Some(epoch);
        }
    }

    pub(crate) fn is_backing_off(&self, now: Instant) -> bool {
        let leader_changed =
            self.attempts == self.attempts_at_leader_change && !self.must_repartition;
        self.attempts > 0 && now < self.retry_at && !leader_changed
    }

    /// Closes the batch and decodes its records.
    pub(crate) fn records(&mut self) -> Result<Vec<Record>, BatchError> {
        let mut records = Vec::new();
        for batch in Batches::new(self.bytes()) {
            records.extend(batch?.records()?.collect::<Result<Vec<_>, _>>()?);
        }
        Ok(records)
    }

    /// Splits the records into batches of at most `limit` bytes; a larger record gets a batch of its own.
    pub(crate) fn split(
        &mut self,
        compression: Compression,
        limit: usize,
    ) -> Result<Vec<BatchBuilder>, BatchError> {
        let mut parts: Vec<BatchBuilder> = Vec::new();
        for Record { timestamp, key, value, headers, .. } in self.records()? {
            let key = key.as_deref();
            let value = value.as_deref();
            if let Some(part) = parts.last_mut()
                && part.has_room_for(timestamp, key, value, &headers)
            {
                part.append(timestamp, key, value, &headers);
                continue;
            }
            let upper = BatchBuilder::upper_bound(key, value, &headers);
            let mut part = BatchBuilder::new(compression, limit.max(upper));
            part.append(timestamp, key, value, &headers);
            parts.push(part);
        }
        Ok(parts)
    }
}
