//! Reads the partitions of a Fetch request, waiting until `min_bytes` are available (`DelayedFetch`).
//!
//! A request reads all of its partitions once. If that yields too little it waits, and then rereads only those that
//! have changed; Kafka rereads all of them, with the same result. Partitions that are unchanged since a follower's
//! previous request are idle (`partition/idle`) and are skipped entirely.

use crate::prelude::*;
use crate::{
    context::Context,
    fetch_sessions::session::{IdlePartitions, IdleRead, Read, ReadResult},
    partition::{
        partition::Partition,
        read::{PartitionRead, ReadPass, Reader},
        shared::Shared,
        wait::Wait,
    },
    quotas::replication::Side,
};

/// How much to read, and how long to wait for it.
pub(crate) struct Limits {
    pub min_bytes: usize,
    pub max_bytes: usize,
    pub wait: Duration,
}

/// A partition to read.
pub(crate) struct PendingRead {
    read: Read,
    partition: Result<Arc<Partition>, ResponseError>,
    /// The result of the latest read; `None` before the first.
    found: Option<PartitionRead>,
    /// The partition's change counter at the latest read.
    changes: u64,
}

/// Reads until there is enough data or the wait times out. `idle` partitions are read only if they change; on return
/// `idle` holds those that the next request can skip.
pub(crate) async fn read_or_wait(
    context: &Context,
    reader: &Reader,
    limits: &Limits,
    mut wanted: Vec<PendingRead>,
    idle: &mut IdlePartitions,
) -> Vec<ReadResult> {
    wanted.sort_by_key(PendingRead::order);
    let is_enough = read_all(reader, ReadPass::First(&idle.changes), &mut wanted, limits);
    idle.changes.record_fetch(context.now());
    let is_nothing_known = wanted.iter().all(PendingRead::is_unknown) && idle.is_empty();
    if !is_enough && !limits.wait.is_zero() && !is_nothing_known {
        let wait = Wait::begin(context, limits.wait);
        idle.changes.wait_with(&wait.waiter);
        loop {
            for partition in wanted.iter().flat_map(|one| &one.partition) {
                partition.waiters_for(reader).add(&wait.waiter);
            }
            // A change just before the waiter was registered would not wake it.
            if wanted.iter().all(|one| one.is_unchanged(reader)) && idle.changes.is_empty() {
                wait.woken().await;
            }
            add_changed(&mut wanted, idle);
            if read_all(reader, ReadPass::Again, &mut wanted, limits) || wait.is_over() {
                break;
            }
        }
        wait.end();
    }
    wanted.into_iter().filter_map(|one| one.end(reader, idle)).collect()
}

/// Reads the partitions within the size limit, except that the first batch is always returned whole. Returns true if
/// the request can complete.
fn read_all(
    reader: &Reader,
    pass: ReadPass<'_>,
    wanted: &mut [PendingRead],
    limits: &Limits,
) -> bool {
    let mut bytes = 0;
    let mut must_respond = false;
    for one in wanted.iter_mut().filter(|one| !one.can_skip(reader)) {
        let found = match &one.partition {
            Ok(partition) => {
                one.changes = partition.changes_for(reader);
                let limit = limits.max_bytes.saturating_sub(bytes);
                let min_one = if bytes == 0 { MinOneMessage::Yes } else { MinOneMessage::No };
                partition.read(reader, &one.read.params, limit, min_one, pass)
            }
            Err(code) => Err(*code),
        };
        let found = found.unwrap_or_else(PartitionRead::failed);
        must_respond |= found.must_respond() && !one.is_unknown();
        bytes += found.records.as_ref().map_or(0, Slice::len);
        one.found = Some(found);
    }
    must_respond || bytes >= limits.min_bytes
}

/// Adds the idle partitions that have changed to those that the request reads.
fn add_changed(wanted: &mut Vec<PendingRead>, idle: &mut IdlePartitions) {
    let before = wanted.len();
    for IdleRead { read, partition } in idle.take_changed() {
        // It may have been deleted while the request waited.
        let partition = partition.upgrade().ok_or(ResponseError::UnknownTopicOrPartition);
        wanted.push(PendingRead::new(read, partition));
    }
    if wanted.len() > before {
        wanted.sort_by_key(PendingRead::order);
    }
}

impl PendingRead {
    pub(crate) fn new(read: Read, partition: Result<Arc<Partition>, ResponseError>) -> Self {
        PendingRead { read, partition, found: None, changes: 0 }
    }

    /// Returns the sort key for reading. Unknown partitions come last, as in Kafka.
    fn order(&self) -> (bool, u64) {
        (self.is_unknown(), self.read.rank)
    }

    /// Returns the partition's result, and marks it idle if the follower is fully up to date.
    fn end(self, reader: &Reader, idle: &mut IdlePartitions) -> Option<ReadResult> {
        let PendingRead { read, partition, found, .. } = self;
        let mut is_idle = false;
        if let (Some(found), Ok(partition), Reader::Follower { id, epoch }) =
            (&found, &partition, reader)
        {
            if let Some(records) = &found.records {
                let Shared { context, quotas, .. } = &*partition.shared;
                quotas.count(Side::Leader, context.now(), &partition.id, records.len());
            }
            is_idle = !found.must_respond()
                && found.records.is_none()
                && !found.is_throttled
                && partition.mark_idle_for(
                    read.params.of_follower(*id, *epoch),
                    (found.high_watermark, found.log_start),
                    &idle.changes,
                    read.index,
                );
        }
        match partition {
            Ok(partition) if is_idle => {
                idle.mark_idle(IdleRead {
                    read: read.clone(),
                    partition: Arc::downgrade(&partition),
                });
            }
            _ => idle.mark_active(read.index),
        }
        Some(ReadResult { read, found: found? })
    }

    /// True if the partition does not exist. That alone does not complete the request.
    fn is_unknown(&self) -> bool {
        let code = self.partition.as_ref().err();
        matches!(code, Some(ResponseError::UnknownTopicId | ResponseError::UnknownTopicOrPartition))
    }

    /// True if the partition is unchanged since the latest read.
    fn is_unchanged(&self, reader: &Reader) -> bool {
        let partition = self.partition.as_ref();
        partition.map_or(true, |partition| partition.changes_for(reader) == self.changes)
    }

    /// True if another read would give the same result. A partition that had records is always reread, because its
    /// share of `max_bytes` depends on the others.
    fn can_skip(&self, reader: &Reader) -> bool {
        self.found.as_ref().is_some_and(|found| found.records.is_none() && !found.is_throttled)
            && self.is_unchanged(reader)
    }
}
