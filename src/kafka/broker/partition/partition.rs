//! One partition on this broker: its log and its replica, the requests that wait for it, and when its log is flushed.

use retrial_events::TransactionPart;
use std::{
    ops::{Deref, DerefMut},
    sync::atomic::Ordering,
};

use retrial_log::{AppendInfo, CheckedBatch, Outcome, PendingFlush};
use retrial_replica::Effect;

use crate::prelude::*;
use crate::{
    events::count,
    partition::{change_list::IdleFollower, error_codes, log_view::ReplicaLog, shared::Shared},
    runtime::waiters::Waiters,
};

/// The pause between two flushes while another one is under way.
const FLUSH_PAUSE: Duration = Duration::from_millis(1);

/// This broker's replica of a partition, with its log.
pub struct Partition {
    pub id: TopicPartition,
    pub topic_id: Uuid,
    /// Requests that wait for the high watermark, the low watermark, or the end of this broker's leadership.
    pub waiters: Waiters,
    /// Followers' fetches, which wait for the log end.
    pub followers: Waiters,
    /// True if the log cannot be read to its end. It is not cleaned again before the next start.
    pub is_unreadable: AtomicBool,
    pub shared: Arc<Shared>,
    state: Lock<PartitionState>,
    /// Counts how often the state was open to changes.
    mutations: AtomicU64,
    /// The topic was deleted, or this broker is no replica any more: nothing may be read or written.
    retired: AtomicBool,
    /// True if the disk queue has a flush of this log.
    is_flush_queued: AtomicBool,
    /// Runs when the high watermark moves next.
    on_high_watermark: Lock<Option<BoxFuture<'static, ()>>>,
    itself: Weak<Partition>,
}

/// The log and the replica are locked together, because the replica's decisions hold for the log as it is then.
pub struct PartitionState {
    pub log: Log,
    pub replica: Replica,
    /// The number of assigned replicas.
    pub replicas: usize,
    /// Counts how often this broker became a follower. A write of an earlier term cannot be acknowledged.
    pub term: u64,
    /// The replica's effects; empty between two inputs, and kept to save the allocation.
    pub effects: Vec<Effect>,
    /// Up to one for each follower.
    pub idle: Vec<IdleFollower>,
}

/// The locked state of a partition. It notes when somebody may have changed the state.
pub struct StateGuard<'a> {
    state: MutexGuard<'a, PartitionState>,
    mutations: &'a AtomicU64,
}

impl Deref for StateGuard<'_> {
    type Target = PartitionState;

    fn deref(&self) -> &PartitionState {
        &self.state
    }
}

impl DerefMut for StateGuard<'_> {
    fn deref_mut(&mut self) -> &mut PartitionState {
        self.mutations.fetch_add(1, Ordering::Relaxed);
        &mut self.state
    }
}

/// The locked log of a partition.
pub struct LogGuard<'a>(StateGuard<'a>);

impl Deref for LogGuard<'_> {
    type Target = Log;

    fn deref(&self) -> &Log {
        &self.0.log
    }
}

impl DerefMut for LogGuard<'_> {
    fn deref_mut(&mut self) -> &mut Log {
        &mut self.0.log
    }
}

/// A batch in the leader's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Written {
    pub info: AppendInfo,
    /// The [`PartitionState::term`] in which it was written.
    pub term: u64,
}

impl Written {
    /// Returns the high watermark from which on the batch is committed.
    pub fn required(&self) -> Offset {
        self.info.last_offset + 1
    }
}

/// Why a batch was not written.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    /// The replica does not lead, or too few replicas are in sync.
    #[error("{0}")]
    Refused(ResponseError),
    #[error(transparent)]
    Append(#[from] AppendError),
}

impl WriteError {
    /// Returns the error that the client gets.
    pub fn code(&self) -> ResponseError {
        match self {
            WriteError::Refused(code) => *code,
            WriteError::Append(error) => error_codes::of_append(error),
        }
    }
}

impl From<LogError> for WriteError {
    fn from(error: LogError) -> Self {
        WriteError::Append(error.into())
    }
}

impl Partition {
    pub fn new(
        id: TopicPartition,
        topic_id: Uuid,
        shared: Arc<Shared>,
        replica: Replica,
        log: Log,
    ) -> Arc<Self> {
        Arc::new_cyclic(|itself| Partition {
            id,
            topic_id,
            waiters: Waiters::default(),
            followers: Waiters::default(),
            is_unreadable: AtomicBool::new(false),
            shared,
            state: Lock::new(PartitionState {
                log,
                replica,
                replicas: 1,
                term: 0,
                effects: Vec::new(),
                idle: Vec::new(),
            }),
            mutations: AtomicU64::new(0),
            retired: AtomicBool::new(false),
            is_flush_queued: AtomicBool::new(false),
            on_high_watermark: Lock::default(),
            itself: Weak::clone(itself),
        })
    }

    /// Locks the log and the replica.
    pub fn lock(&self) -> StateGuard<'_> {
        let state = self.state.lock();
        StateGuard { state, mutations: &self.mutations }
    }

    /// Returns a number that changes with the log and the replica. Who has locked them knows the number for what it
    /// sees.
    pub fn mutations(&self) -> u64 {
        self.mutations.load(Ordering::Relaxed)
    }

    /// Takes the same lock, and shows the log alone.
    pub fn log(&self) -> LogGuard<'_> {
        LogGuard(self.lock())
    }

    /// Returns what the replica decides by, as it is now.
    pub fn replica_context<'a>(&'a self, log: &'a ReplicaLog<'_>) -> ReplicaContext<'a> {
        self.shared.replica_context(log)
    }

    /// True if the topic was deleted, or this broker is no replica any more.
    pub fn is_retired(&self) -> bool {
        self.retired.load(Ordering::Relaxed)
    }

    /// Ends the partition. Nothing is appended after this, and all waiting requests look again.
    pub fn retire(&self) {
        let mut log = self.log();
        self.retired.store(true, Ordering::Relaxed);
        log.abandon();
        drop(log);
        self.waiters.wake_all();
        self.wake_followers();
    }

    /// Runs the job on the disk queue when the high watermark moves next. Replaces a job that waits already.
    pub fn on_high_watermark(&self, job: impl Future<Output = ()> + Send + 'static) {
        *self.waiting_job() = Some(Box::pin(job));
    }

    pub(super) fn high_watermark_moved(&self) {
        if let Some(job) = self.waiting_job().take() {
            self.shared.context.disk_queue.push(job);
        }
    }

    fn waiting_job(&self) -> MutexGuard<'_, Option<BoxFuture<'static, ()>>> {
        self.on_high_watermark.lock()
    }

    /// Appends a batch as the leader. Returns once it is as durable as the topic's settings ask for, and visible as far
    /// as replication allows. That is what `acks=1` means.
    pub async fn append(
        &self,
        records: &Bytes,
        origin: AppendOrigin,
        acks: RequiredAcks,
    ) -> Result<Written, WriteError> {
        let config = self.topic_config(acks)?;
        let now = self.shared.context.wall_time();
        let checked = match CheckedBatch::if_quick(records, origin, &config, now) {
            Some(checked) => checked,
            None => {
                let records = records.clone();
                let context = &self.shared.context;
                context.compute(move || CheckedBatch::new(&records, origin, &config, now)).await
            }
        };
        let written = self.write_checked(checked, acks)?;
        self.settle(&written).await?;
        Ok(written)
    }

    /// Does the first half of an append for a part of the broker, whose batches are short: the batch is in the log, and no
    /// client may know of it yet.
    pub fn write(
        &self,
        records: &Bytes,
        origin: AppendOrigin,
        acks: RequiredAcks,
    ) -> Result<Written, WriteError> {
        let config = self.topic_config(acks)?;
        let now = self.shared.context.wall_time();
        self.write_checked(CheckedBatch::new(records, origin, &config, now), acks)
    }

    /// Returns the topic's settings, if the log takes a batch.
    fn topic_config(&self, acks: RequiredAcks) -> Result<Arc<TopicConfig>, WriteError> {
        let state = self.lock();
        self.check_append(&state, acks)?;
        Ok(Arc::clone(state.log.config()))
    }

    /// Returns the leader epoch of a new batch, or why there can be none.
    fn check_append(
        &self,
        state: &PartitionState,
        acks: RequiredAcks,
    ) -> Result<LeaderEpoch, WriteError> {
        // The log is closed, or about to be. A later batch would not be synced.
        let closed = match (self.shared.context.shutdown.is_stopping(), self.is_retired()) {
            (true, _) => Some("the broker is stopping"),
            (_, true) => Some("it is no partition of this broker's any more"),
            _ => None,
        };
        if let Some(reason) = closed {
            let path = self.id.to_string();
            let source = io::Error::other(reason);
            return Err(LogError::Io { action: "append to", path, source }.into());
        }
        let leader = state.replica.leader();
        let leader = leader.ok_or(WriteError::Refused(ResponseError::NotLeaderOrFollower))?;
        leader.check_append(&ReplicaLog(&state.log), acks).map_err(WriteError::Refused)
    }

    fn write_checked(
        &self,
        checked: Result<CheckedBatch, AppendError>,
        acks: RequiredAcks,
    ) -> Result<Written, WriteError> {
        let checked = checked.map_err(|error| self.refused(error))?;
        let now = self.shared.context.wall_time();
        let mut state = self.lock();
        let epoch = self.check_append(&state, acks)?;
        state.note_idle_followers(self);
        let appended = state.log.append_as_leader(&checked, epoch, now);
        let term = state.term;
        let is_replicated = state.replicas > 1;
        drop(state);
        let info = appended.map_err(|error| self.refused(error))?;
        if info.outcome == Outcome::Duplicate {
            let base_sequence = checked.header().base_sequence.0;
            self.observe(LogChange::Deduplicated { base_offset: info.first_offset, base_sequence });
        } else {
            self.observe_append(&checked, epoch, &info);
            if is_replicated {
                self.wake_followers();
            }
        }
        Ok(Written { info, term })
    }

    /// Reports a batch that the log does not take.
    fn refused(&self, error: AppendError) -> WriteError {
        if let AppendError::Log(error) = &error {
            self.shared.context.fail(error);
        }
        self.observe(LogChange::AppendRejected { error: error.to_string().into() });
        error.into()
    }

    /// Does the second half of an append: syncs if the topic's settings ask for it, then shows the batch as far as it
    /// is committed by that.
    pub async fn settle(&self, written: &Written) -> Result<(), LogError> {
        if written.info.must_flush {
            self.flush().await
        } else {
            self.schedule_flush();
            self.acknowledged_end_moved();
            Ok(())
        }
    }

    fn observe_append(&self, batch: &CheckedBatch, leader_epoch: LeaderEpoch, info: &AppendInfo) {
        let header = batch.header();
        let part = TransactionPart {
            producer_epoch: header.producer_epoch.0,
            marker: batch.marker().map(|marker| (marker.result, marker.coordinator_epoch)),
        };
        self.observe(LogChange::Appended {
            base_offset: info.first_offset,
            records: count(info.first_offset, info.last_offset),
            epoch: leader_epoch.0,
            checksum: info.checksum,
            producer_id: header.producer_id.0,
            base_sequence: header.base_sequence.0,
            transaction: header.attributes.is_transactional().then_some(part),
        });
    }

    /// Reports a change of the log.
    pub fn observe(&self, change: LogChange) {
        self.shared.context.events.observe(Event::Log { partition: self.id.clone(), change });
    }

    /// Lets the disk queue flush the log if that is due.
    pub fn schedule_flush(&self) {
        if self.log().needs_flush() && !self.is_flush_queued.swap(true, Ordering::Relaxed) {
            let partition = Weak::clone(&self.itself);
            self.shared.context.disk_queue.push(async move {
                if let Some(partition) = partition.upgrade().filter(|it| !it.is_retired()) {
                    partition.flush_if_due().await;
                }
            });
        }
    }

    async fn flush_if_due(&self) {
        self.is_flush_queued.store(false, Ordering::Relaxed);
        let pending = self.log().due_flush();
        if let Some(pending) = pending {
            // The flush reports its errors itself.
            let _ = self.finish_flush(pending).await;
        }
    }

    /// Makes everything appended so far durable.
    pub async fn flush(&self) -> Result<(), LogError> {
        let pending = self.log().begin_flush();
        self.finish_flush(pending).await
    }

    async fn finish_flush(&self, pending: PendingFlush) -> Result<(), LogError> {
        let context = &self.shared.context;
        let upto = pending.upto();
        let result = match self.store_truncation().await {
            Ok(()) => pending.sync().await,
            Err(error) => Err(error),
        };
        let done = self.log().flush_done(pending, result, context.now());
        match &done {
            Ok(()) => {
                // The log may have been truncated meanwhile.
                let upto = upto.min(self.log().synced_end());
                self.observe(LogChange::Flushed { upto });
                self.acknowledged_end_moved();
                // There may be new epochs since the file of epochs was written.
                self.schedule_flush();
            }
            // Its directory may have gone with its topic meanwhile.
            Err(_) if self.is_retired() => {}
            Err(error) => context.fail(error),
        }
        done
    }

    /// Makes everything durable. Nothing may be appended after that.
    pub async fn close(&self) -> Result<(), LogError> {
        let pending = self.log().close_clean()?;
        self.finish_flush(pending).await?;
        self.flush_until(Log::is_durable).await
    }

    /// Flushes until enough is durable. One flush may not do, because another one may be writing the file of epochs, or
    /// may have been dropped while it did.
    pub async fn flush_until(&self, is_enough: impl Fn(&Log) -> bool) -> Result<(), LogError> {
        while !is_enough(&self.log()) {
            self.flush().await?;
            if !is_enough(&self.log()) {
                self.shared.context.sleep(FLUSH_PAUSE).await;
            }
        }
        Ok(())
    }

    /// Stores a recovery point that is not beyond the end of the truncated log, before `leader-epoch-checkpoint` loses
    /// the epochs that were cut off.
    ///
    /// A power loss may bring the removed records back, whole segments of them, and the next start must read them
    /// again. Kafka stores the recovery points within the truncation (`LogManager.truncateTo`).
    async fn store_truncation(&self) -> Result<(), LogError> {
        let truncations = &self.shared.truncations;
        truncations.correct_cleaned().await;
        let is_stored = self.log().unstored_truncation().is_none();
        if is_stored { Ok(()) } else { truncations.correct_recovery_points().await }
    }
}
