//! One partition's data from a Fetch response (`CompletedFetch`). Batches are decoded lazily, when the application
//! polls.
//!
//! With `read_committed`, the response lists the aborted transactions. A batch is skipped if its producer has started
//! one of them and the abort marker has not been reached yet.

use kafka_protocol::messages::fetch_response::{AbortedTransaction, PartitionData};
use retrial_config::IsolationLevel;
use retrial_protocol::batch::{Batch, BatchError, Batches, EndTransactionMarker, Records};

use super::{position::Position, record::ConsumerRecord};
use crate::error::{ClientError, Result, code_error};
use crate::prelude::*;

pub(crate) struct CompletedFetch {
    pub(crate) partition: TopicPartition,
    pub(crate) error: Option<ResponseError>,
    high_watermark: Offset,
    last_stable_offset: Offset,
    /// The offset of the next record to return.
    next_offset: Offset,
    /// The leader epoch of the last batch read.
    last_epoch: Option<LeaderEpoch>,
    batches: Batches,
    current: Option<(Batch, Records)>,
    /// True if the response had a batch, even a skipped one.
    found_batch: bool,
    /// Aborted transactions that begin after the batches read so far, by first offset.
    aborted: VecDeque<AbortedTransaction>,
    /// The producers that are inside an aborted transaction at the current offset.
    aborting: SortedSet<ProducerId>,
    /// The error of a corrupt next batch. Only a seek gets past it.
    corruption: Option<ClientError>,
}

impl CompletedFetch {
    pub(crate) fn new(partition: TopicPartition, fetched: Offset, data: PartitionData) -> Self {
        let mut aborted = data.aborted_transactions.unwrap_or_default();
        aborted.sort_by_key(|transaction| transaction.first_offset);
        CompletedFetch {
            partition,
            error: code_error(data.error_code),
            high_watermark: Offset(data.high_watermark),
            last_stable_offset: Offset(data.last_stable_offset),
            next_offset: fetched,
            last_epoch: None,
            batches: Batches::new(data.records.unwrap_or_default()),
            current: None,
            found_batch: false,
            aborted: aborted.into(),
            aborting: SortedSet::new(),
            corruption: None,
        }
    }

    pub(crate) fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// Returns the position after the records returned so far.
    pub(crate) fn next_position(&self) -> Position {
        Position { offset: self.next_offset, epoch: self.last_epoch }
    }

    /// Returns the offset after the last record that the consumer may read.
    pub(crate) fn end(&self, isolation_level: IsolationLevel) -> Offset {
        match isolation_level {
            IsolationLevel::ReadUncommitted => self.high_watermark,
            IsolationLevel::ReadCommitted => self.last_stable_offset,
        }
    }

    pub(crate) fn corrupt(&self, reason: String) -> ClientError {
        ClientError::CorruptRecord {
            partition: self.partition.clone(),
            offset: self.next_offset,
            reason,
        }
    }

    pub(crate) fn is_drained(&self) -> bool {
        self.current.is_none() && self.batches.rest().is_empty() && self.corruption.is_none()
    }

    /// Returns up to `limit` records and advances the position past them, and past any skipped batches. An error that
    /// follows valid records is deferred to the next call.
    pub(crate) fn take(&mut self, limit: usize, check_crcs: bool) -> Result<Vec<ConsumerRecord>> {
        let mut taken = Vec::new();
        if let Some(error) = &self.corruption {
            return Err(error.clone());
        }
        while taken.len() < limit {
            match self.next_record(check_crcs) {
                Ok(Some(record)) => taken.push(record),
                Ok(None) => break,
                Err(error) => {
                    self.corruption = Some(error.clone());
                    return if taken.is_empty() { Err(error) } else { Ok(taken) };
                }
            }
        }
        Ok(taken)
    }

    fn next_record(&mut self, check_crcs: bool) -> Result<Option<ConsumerRecord>> {
        loop {
            if self.current.is_none() && !self.open_next(check_crcs)? {
                return Ok(None);
            }
            let (batch, records) = self.current.as_mut().expect("opened just above");
            match records.next() {
                // A batch may begin before the requested offset.
                Some(Ok(record)) if record.offset < self.next_offset => {}
                Some(Ok(record)) => {
                    self.next_offset = record.offset + 1;
                    return Ok(Some(ConsumerRecord::new(record, batch.header.leader_epoch)));
                }
                Some(Err(error)) => {
                    let reason = error.to_string();
                    return Err(self.corrupt(reason));
                }
                None => {
                    self.next_offset = self.next_offset.max(batch.header.next_offset());
                    self.current = None;
                }
            }
        }
    }

    /// Opens the next batch with records; false at the end.
    fn open_next(&mut self, check_crcs: bool) -> Result<bool> {
        while let Some(batch) = self.batches.next() {
            self.found_batch = true;
            let opened = batch.and_then(|batch| {
                if check_crcs {
                    batch.check_crc()?;
                }
                let records = if self.is_skipped(&batch)? { None } else { Some(batch.records()?) };
                Ok((batch, records))
            });
            let (batch, records) = opened.map_err(|error| self.corrupt(error.to_string()))?;
            self.last_epoch = Some(batch.header.leader_epoch);
            let Some(records) = records else {
                self.next_offset = self.next_offset.max(batch.header.next_offset());
                continue;
            };
            self.current = Some((batch, records));
            return Ok(true);
        }
        // Any remaining bytes are a partial batch that did not fit into the response.
        let is_partial = !self.batches.rest().is_empty();
        self.batches = Batches::new(Bytes::new());
        if is_partial && !self.found_batch {
            return Err(self.corrupt("a fetch without one complete batch".into()));
        }
        Ok(false)
    }

    /// True for control batches, and for batches of aborted transactions.
    fn is_skipped(&mut self, batch: &Batch) -> Result<bool, BatchError> {
        let header = &batch.header;
        while let Some(next) = self.aborted.front()
            && next.first_offset <= header.last_offset().0
        {
            self.aborting.insert(ProducerId(next.producer_id.0));
            reached!(
                self.aborting.len() > 1,
                "consumer: skips two aborted transactions that overlap"
            );
            self.aborted.pop_front();
        }
        if header.attributes.is_control() {
            let marker = EndTransactionMarker::read(batch)?;
            if marker.is_some_and(|marker| marker.result == TransactionResult::Abort) {
                self.aborting.remove(&header.producer_id);
            }
            return Ok(true);
        }
        Ok(header.attributes.is_transactional() && self.aborting.contains(&header.producer_id))
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use retrial_protocol::batch::{BatchBuilder, BatchOptions, Compression, assign};
    use retrial_types::ProducerEpoch;

    use super::*;

    const TIME: Timestamp = Timestamp(0);

    /// A log as a fetch returns it.
    #[derive(Default)]
    struct Log {
        bytes: BytesMut,
        next: i64,
    }

    impl Log {
        fn append(&mut self, batch: &[u8], count: i64) {
            let mut batch = BytesMut::from(batch);
            assign(&mut batch, Offset(self.next), LeaderEpoch(0));
            self.bytes.extend_from_slice(&batch);
            self.next += count;
        }

        /// Appends one batch of a transaction, or without a producer one outside of any.
        fn send(&mut self, producer: Option<i64>, values: &[&str]) {
            let mut batch = BatchBuilder::new(Compression::None, 1 << 20);
            for value in values {
                batch.append(TIME, None, Some(value.as_bytes()), &[]);
            }
            let options = BatchOptions {
                producer_id: ProducerId(producer.unwrap_or(-1)),
                transactional: producer.is_some(),
                ..BatchOptions::default()
            };
            self.append(&batch.build(&options), values.len() as i64);
        }

        fn end(&mut self, producer: i64, result: TransactionResult) {
            let producer = ProducerIdAndEpoch { id: ProducerId(producer), epoch: ProducerEpoch(0) };
            let marker = EndTransactionMarker { result, coordinator_epoch: 0 };
            self.append(&marker.to_batch(producer, TIME), 1);
        }

        /// Returns a response that lists these aborted transactions, as producer id and first offset.
        fn fetch(&self, from: i64, aborted: &[(i64, i64)]) -> CompletedFetch {
            let transaction = |(producer, first): &(i64, i64)| {
                AbortedTransaction::default()
                    .with_producer_id(kafka_protocol::messages::ProducerId(*producer))
                    .with_first_offset(*first)
            };
            let data = PartitionData::default()
                .with_aborted_transactions(Some(aborted.iter().map(transaction).collect()))
                .with_records(Some(self.bytes.clone().freeze()));
            CompletedFetch::new(TopicPartition::new("t", 0), Offset(from), data)
        }
    }

    fn values(fetch: &mut CompletedFetch) -> Vec<String> {
        let taken = fetch.take(100, true).unwrap();
        let text = |record: ConsumerRecord| String::from_utf8(record.value.unwrap().to_vec());
        taken.into_iter().map(|record| text(record).unwrap()).collect()
    }

    #[test]
    fn aborted_transactions_are_skipped_and_others_between_them_are_not() {
        let mut log = Log::default();
        log.send(Some(1), &["a", "b"]);
        log.send(Some(2), &["c"]);
        log.send(None, &["d"]);
        log.send(Some(1), &["e"]);
        log.end(1, TransactionResult::Abort);
        log.end(2, TransactionResult::Commit);
        log.send(Some(1), &["f"]);
        log.end(1, TransactionResult::Commit);
        log.send(Some(2), &["g"]);
        log.end(2, TransactionResult::Abort);
        // The broker sends them in any order.
        let mut fetch = log.fetch(0, &[(2, 9), (1, 0)]);
        assert_eq!(values(&mut fetch), ["c", "d", "f"]);
        assert_eq!(fetch.next_offset(), Offset(11), "the position moves past the last marker");
        let mut uncommitted = log.fetch(0, &[]);
        assert_eq!(values(&mut uncommitted), ["a", "b", "c", "d", "e", "f", "g"]);
    }

    #[test]
    fn a_corrupt_batch_is_an_error_each_time_and_never_skipped() {
        let mut log = Log::default();
        log.send(None, &["a"]);
        let whole = log.bytes.len();
        log.send(None, &["b"]);
        let last = log.bytes.len() - 1;
        log.send(None, &["c"]);
        assert!(whole < last);
        log.bytes[last] ^= 0x80;
        let mut fetch = log.fetch(0, &[]);
        assert_eq!(values(&mut fetch), ["a"]);
        for _ in 0..2 {
            assert!(matches!(fetch.take(100, true), Err(ClientError::CorruptRecord { .. })));
        }
        assert_eq!(fetch.next_offset(), Offset(1));
    }

    #[test]
    fn a_fetch_may_begin_inside_of_an_aborted_transaction() {
        let mut log = Log::default();
        log.send(Some(1), &["a", "b"]);
        log.end(1, TransactionResult::Abort);
        let mut fetch = log.fetch(1, &[(1, 0)]);
        assert_eq!(values(&mut fetch), [""; 0]);
        assert_eq!(fetch.next_offset(), Offset(3));
    }
}
