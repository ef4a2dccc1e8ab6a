//! A log under test, and batches to put into it.

use std::{
    cmp::Reverse,
    future::Future,
    ops::{Deref, DerefMut},
    pin::pin,
    task::{Context, Poll, Waker},
};

use retrial_env::MemoryDisk;
use retrial_protocol::batch::Record;

use super::*;
use crate::{CheckedBatch, FoundOffset};

pub const DIR: &str = "orders-0";

/// Settings under which nothing rolls, flushes or expires by itself.
pub fn config() -> TopicConfig {
    TopicConfig {
        segment_bytes: 1 << 30,
        segment_age: Duration::from_secs(7 * 24 * 3600),
        index_interval_bytes: 4096,
        segment_index_bytes: 10 << 20,
        flush_messages: None,
        flush_interval: None,
        max_message_bytes: 1 << 20,
        min_insync_replicas: 1,
        unclean_leader_election: false,
        cleanup_policy: CleanupPolicy::Delete,
        retention: None,
        retention_bytes: None,
        file_delete_delay: Duration::from_secs(60),
        delete_retention_ms: 1_000,
        min_cleanable_ratio: 0.0,
        min_compaction_lag: Duration::ZERO,
        max_compaction_lag: None,
        log_append_time: false,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: 3_600_000,
        compression: "producer".into(),
    }
}

pub fn options(recovery_point: i64, shutdown: Shutdown) -> OpenOptions {
    OpenOptions {
        recovery_point: Offset(recovery_point),
        log_start: Offset(0),
        shutdown,
        producer_id_expiration: Duration::from_secs(24 * 3600),
        wall_time: WallTime(1_000),
        now: Instant::default(),
        policy: LogPolicy::default(),
    }
}

/// A log with its in-memory disk.
pub struct Fixture {
    pub disk: MemoryDisk,
    pub log: Log,
    pub recovery: Recovery,
}

impl Deref for Fixture {
    type Target = Log;

    fn deref(&self) -> &Log {
        &self.log
    }
}

impl DerefMut for Fixture {
    fn deref_mut(&mut self) -> &mut Log {
        &mut self.log
    }
}

impl Fixture {
    pub fn new() -> Self {
        Fixture::with(config())
    }

    pub fn with(config: TopicConfig) -> Self {
        Fixture::open(MemoryDisk::default(), config, &options(0, Shutdown::Unclean))
    }

    pub fn open(disk: MemoryDisk, config: TopicConfig, options: &OpenOptions) -> Self {
        let config = Arc::new(config);
        let (log, recovery) = now(Log::open(Arc::new(disk.clone()), DIR, config, options)).unwrap();
        Fixture { disk, log, recovery }
    }

    /// Reopens the log after removing the files with these endings.
    pub fn reopen_without(self, endings: &[&str]) -> Self {
        let names = self.disk.list(DIR).unwrap();
        for name in names.iter().filter(|name| endings.iter().any(|end| name.ends_with(end))) {
            self.disk.remove(&format!("{DIR}/{name}")).unwrap();
        }
        self.reopen()
    }

    /// Opens the log again, as after a killed process.
    pub fn reopen(self) -> Self {
        let options = options(self.recovery_point().0, Shutdown::Unclean);
        Fixture::open(self.disk.clone(), (**self.config()).clone(), &options)
    }

    pub fn reopen_clean(mut self) -> Self {
        let pending = self.log.close_clean().unwrap();
        self.finish(pending);
        let options = options(self.recovery_point().0, Shutdown::Clean);
        Fixture::open(self.disk.clone(), (**self.config()).clone(), &options)
    }

    /// Appends `batches` single-record batches.
    pub fn fill(&mut self, batches: usize) {
        for _ in 0..batches {
            self.append(&batch(&[b"x"])).unwrap();
        }
    }

    /// Appends `batches` single-record batches from producer 1, in sequence.
    pub fn fill_in_sequence(&mut self, batches: i32) {
        for sequence in 0..batches {
            self.append(&sequenced(1, 0, sequence, b"x")).unwrap();
        }
    }

    /// Commits all records, and returns the end of the log.
    pub fn commit_all(&mut self) -> Offset {
        let end = self.end_offset();
        self.set_high_watermark(end);
        end
    }

    pub fn append(&mut self, batch: &[u8]) -> Result<AppendInfo, AppendError> {
        self.append_at(batch, 1_000)
    }

    pub fn append_at(&mut self, batch: &[u8], wall: i64) -> Result<AppendInfo, AppendError> {
        self.append_from(AppendOrigin::Client, batch, LeaderEpoch(0), WallTime(wall))
    }

    pub fn append_from(
        &mut self,
        origin: AppendOrigin,
        batch: &[u8],
        epoch: LeaderEpoch,
        now: WallTime,
    ) -> Result<AppendInfo, AppendError> {
        append_from(&mut self.log, origin, batch, epoch, now)
    }

    /// Returns the offset of a record by its timestamp, as ListOffsets does.
    pub fn find(&self, wanted: TimestampQuery) -> Option<FoundOffset> {
        let mut from = self.start_offset();
        while let Some(batch) = self.find_by_time(wanted, from).unwrap() {
            let record = batch.record().unwrap();
            if record.is_some() {
                return record;
            }
            from = batch.next_offset();
        }
        None
    }

    /// Appends a transactional batch as a leader does after the coordinator has verified the transaction.
    pub fn append_verified(&mut self, batch: &[u8]) -> Result<AppendInfo, AppendError> {
        let header = BatchHeader::parse(batch).unwrap();
        let producer = ProducerIdAndEpoch { id: header.producer_id, epoch: header.producer_epoch };
        let now = WallTime(1_000);
        let guard = self.start_verification(producer, header.base_sequence, false, now)?;
        let origin = guard.map_or(AppendOrigin::Client, AppendOrigin::Verified);
        self.append_from(origin, batch, LeaderEpoch(0), now)
    }

    /// Ends the producer's transaction.
    pub fn mark(
        &mut self,
        producer: ProducerIdAndEpoch,
        result: TransactionResult,
    ) -> Result<AppendInfo, AppendError> {
        let marker = marker(producer, result);
        self.append_from(AppendOrigin::Coordinator, &marker, LeaderEpoch(0), WallTime(1_000))
    }

    /// Deletes the segments that retention and the log's start allow, and returns their base offsets.
    pub fn retain(&mut self, now: WallTime) -> Result<Vec<Offset>, LogError> {
        self.expire(now)?;
        self.delete_below_start()
    }

    pub fn flush(&mut self) {
        let pending = self.log.begin_flush();
        self.finish(pending);
    }

    pub fn finish(&mut self, pending: PendingFlush) {
        let result = now(pending.sync());
        self.log.complete_flush(pending, result, Instant::default()).unwrap();
    }

    /// Returns the records from `from` on that a `read_committed` consumer delivers, following Java's `CompletedFetch`.
    pub fn read_committed(&self, from: Offset) -> Vec<Record> {
        let upto = self.last_stable_offset();
        let mut aborted = self.aborted_transactions(from, upto).unwrap();
        aborted.sort_by_key(|aborted| Reverse(aborted.first_offset));
        let (mut at, mut skipped, mut shown) = (from, SortedSet::new(), Vec::new());
        while at < upto {
            let read = self.read(at, 1 << 10, upto, MinOneMessage::Yes).unwrap();
            assert!(read.next_offset > at, "a read makes progress");
            at = read.next_offset;
            for batch in Batches::new(read.records).map(Result::unwrap) {
                let producer = batch.header.producer_id;
                let begins =
                    |next: &mut AbortedTransaction| next.first_offset <= batch.header.last_offset();
                while let Some(next) = aborted.pop_if(begins) {
                    skipped.insert(next.producer_id);
                }
                let is_transactional = batch.header.attributes.is_transactional();
                if let Some(marker) = EndTransactionMarker::read(&batch).unwrap() {
                    if marker.result == TransactionResult::Abort {
                        skipped.remove(&producer);
                    }
                } else if !(is_transactional && skipped.contains(&producer)) {
                    let records = batch.records().unwrap().map(Result::unwrap);
                    shown.extend(records.filter(|record| record.offset >= from));
                }
            }
        }
        shown
    }

    /// Returns the offset and value of each record in the log.
    pub fn contents(&self) -> Vec<(i64, Vec<u8>)> {
        let batches = all_batches(self, 1 << 20).into_iter();
        let records = batches.flat_map(|batch| records(&batch.bytes));
        records.filter(|(offset, _)| *offset >= self.start_offset().0).collect()
    }
}

/// Reads the whole log, with at most that many bytes at once.
pub fn all_batches(log: &Log, max_bytes: usize) -> Vec<Batch> {
    let (mut from, mut all) = (log.start_offset(), Vec::new());
    while from < log.end_offset() {
        let read = log.read(from, max_bytes, log.end_offset(), MinOneMessage::Yes).unwrap();
        assert!(read.next_offset > from, "a read makes progress");
        all.extend(Batches::new(read.records).map(Result::unwrap));
        from = read.next_offset;
    }
    all.iter().for_each(|batch| batch.check_crc().unwrap());
    all
}

/// Checks a batch and appends it.
pub fn append_from(
    log: &mut Log,
    origin: AppendOrigin,
    batch: &[u8],
    epoch: LeaderEpoch,
    now: WallTime,
) -> Result<AppendInfo, AppendError> {
    let batch = Bytes::copy_from_slice(batch);
    let checked = CheckedBatch::new(&batch, origin, log.config(), now)?;
    log.append_as_leader(&checked, epoch, now)
}

/// Returns the offsets and values of the records in some batches.
pub fn records(bytes: &Bytes) -> Vec<(i64, Vec<u8>)> {
    let batches = Batches::new(bytes.clone()).map(Result::unwrap);
    let records = batches.flat_map(|batch| {
        batch.check_crc().unwrap();
        batch.records().unwrap().map(Result::unwrap)
    });
    records.map(|record| (record.offset.0, record.value.unwrap().to_vec())).collect()
}

/// Builds a batch of values from a producer that is not idempotent, all at time 500.
pub fn batch(values: &[&[u8]]) -> Bytes {
    batch_at(500, values)
}

pub fn batch_at(timestamp: i64, values: &[&[u8]]) -> Bytes {
    build(timestamp, values, &BatchOptions::default())
}

pub fn pid(id: i64) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id: ProducerId(id), epoch: ProducerEpoch(0) }
}

pub fn idempotent(producer: ProducerIdAndEpoch, sequence: i32) -> BatchOptions {
    BatchOptions {
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        base_sequence: Sequence(sequence),
        ..BatchOptions::default()
    }
}

pub fn in_transaction(producer: ProducerIdAndEpoch, sequence: i32) -> BatchOptions {
    BatchOptions { transactional: true, ..idempotent(producer, sequence) }
}

/// Builds a batch of one value from an idempotent producer.
pub fn sequenced(producer: i64, epoch: i16, sequence: i32, value: &[u8]) -> Bytes {
    let producer = ProducerIdAndEpoch { epoch: ProducerEpoch(epoch), ..pid(producer) };
    build(500, &[value], &idempotent(producer, sequence))
}

/// Builds a batch of one value within a transaction.
pub fn transactional(producer: ProducerIdAndEpoch, sequence: i32, value: &[u8]) -> Bytes {
    build(500, &[value], &in_transaction(producer, sequence))
}

pub fn marker(producer: ProducerIdAndEpoch, result: TransactionResult) -> Bytes {
    EndTransactionMarker { result, coordinator_epoch: 0 }.to_batch(producer, Timestamp(500))
}

pub fn build(timestamp: i64, values: &[&[u8]], options: &BatchOptions) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 0);
    for value in values {
        builder.append(Timestamp(timestamp), None, Some(value), &[]);
    }
    builder.build(options)
}

/// Returns the result of a future that is ready at once.
pub fn now<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(value) => value,
        Poll::Pending => panic!("nothing in memory waits"),
    }
}
