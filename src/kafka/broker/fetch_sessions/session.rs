//! One fetch session: the client's partitions, and what it was last sent for each.

use indexmap::IndexMap;

use crate::partition::{
    change_list::ChangeList,
    partition::Partition,
    read::{FetchParams, PartitionRead},
};
use crate::prelude::*;

/// The epoch of a request that creates a session.
pub(crate) const INITIAL_EPOCH: i32 = 0;
/// The epoch of a sessionless request, and of versions without sessions.
pub(crate) const FINAL_EPOCH: i32 = -1;

/// The memory of one entry, excluding the topic name: its map entry, hash table slot and idle slot.
const ENTRY_BYTES: usize = size_of::<(PartitionKey, CachedPartition)>()
    + 4 * size_of::<usize>()
    + size_of::<Option<IdleRead>>();

/// A topic as the request names it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum TopicKey {
    Name(TopicName),
    Id(Uuid),
}

/// A partition as the request names it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PartitionKey {
    pub topic: TopicKey,
    pub partition: i32,
}

/// The partitions that a request names.
pub(crate) type RequestedPartitions = IndexMap<PartitionKey, FetchParams>;

/// A partition to read for a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Read {
    /// Its index in the session, or in the request if that is a full one.
    pub index: usize,
    /// Partitions are read in the order of their ranks.
    pub rank: u64,
    pub key: PartitionKey,
    pub params: FetchParams,
}

/// The conditions under which idle partitions were found idle. If they change, all partitions are read again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IdleScope {
    /// The version of the broker's metadata.
    pub metadata: u64,
    /// `None` for a consumer.
    pub follower: Option<(BrokerId, BrokerEpoch)>,
}

/// Splits a follower session's partitions into idle ones, on which the follower is up to date until they change, and
/// active ones, which every request reads.
#[derive(Default)]
pub struct IdlePartitions {
    /// Collects the idle partitions that have changed.
    pub changes: Arc<ChangeList>,
    /// The idle partitions, by index in the session.
    reads: Vec<Option<IdleRead>>,
    /// The indexes of the active partitions.
    active: Vec<usize>,
}

/// An idle partition, and how to read it once it changes.
pub struct IdleRead {
    pub read: Read,
    /// Weak, so that a deleted partition is freed.
    pub partition: Weak<Partition>,
}

impl IdlePartitions {
    pub(crate) fn is_empty(&self) -> bool {
        self.reads.iter().all(Option::is_none)
    }

    pub(crate) fn mark_idle(&mut self, idle: IdleRead) {
        let index = idle.read.index;
        if self.reads.len() <= index {
            self.reads.resize_with(index + 1, || None);
        }
        self.reads[index] = Some(idle);
    }

    /// Marks a partition as active, so that the next request reads it.
    pub(crate) fn mark_active(&mut self, index: usize) {
        self.active.push(index);
    }

    /// Removes the idle partitions that have changed, and returns them.
    pub(crate) fn take_changed(&mut self) -> impl Iterator<Item = IdleRead> {
        // A partition that the follower has since requested explicitly is no longer idle.
        self.changes.take().into_iter().filter_map(|index| self.reads[index].take())
    }

    /// Returns the indexes of the partitions that a request reads.
    fn begin(&mut self) -> Vec<usize> {
        let mut active = std::mem::take(&mut self.active);
        active.extend(self.take_changed().map(|changed| changed.read.index));
        active
    }

    /// Reactivates an idle partition because the follower changed its fetch parameters.
    fn reactivate(&mut self, index: usize) {
        if self.reads.get_mut(index).is_some_and(|read| read.take().is_some()) {
            self.active.push(index);
        }
    }
}

/// Returns the reads of a request without a session.
pub(crate) fn reads_of(params: RequestedPartitions) -> Vec<Read> {
    let params = params.into_iter().enumerate();
    params
        .map(|(index, (key, fetch_params))| Read {
            index,
            rank: index as u64,
            key,
            params: fetch_params,
        })
        .collect()
}

/// A read and its result.
pub struct ReadResult {
    pub read: Read,
    pub found: PartitionRead,
}

/// A partition's cached state (`CachedPartition`).
struct CachedPartition {
    rank: u64,
    params: FetchParams,
    /// The value last sent; -1 if nothing or an error was sent.
    high_watermark: Offset,
    log_start: Offset,
}

/// `bytes` is the accounted size of the partitions.
pub(crate) struct Session {
    pub topic_ids: bool,
    pub created: Instant,
    pub last_used: Instant,
    /// The epoch that the next request must have.
    pub epoch: i32,
    /// As of the latest request.
    idle_scope: IdleScope,
    partitions: IndexMap<PartitionKey, CachedPartition>,
    /// `None` while a request is in progress, or if the next one must read all partitions.
    idle: Option<IdlePartitions>,
    /// Larger than all ranks.
    next_rank: u64,
    bytes: usize,
}

impl Session {
    /// Creates a session from the results of a full request.
    pub(crate) fn new(
        now: Instant,
        idle_scope: IdleScope,
        topic_ids: bool,
        results: &[ReadResult],
    ) -> Self {
        let mut partitions = IndexMap::with_capacity(results.len());
        for (rank, ReadResult { read, found }) in (0..).zip(results) {
            let PartitionRead { high_watermark, log_start, .. } = *found;
            partitions.insert(
                read.key.clone(),
                CachedPartition { rank, params: read.params, high_watermark, log_start },
            );
        }
        Session {
            topic_ids,
            created: now,
            last_used: now,
            epoch: next_epoch(INITIAL_EPOCH),
            idle_scope,
            idle: None,
            next_rank: partitions.len() as u64,
            bytes: partitions.keys().map(entry_bytes).sum(),
            partitions,
        }
    }

    /// True for a follower's session, which can evict consumers' sessions.
    pub(crate) fn is_privileged(&self) -> bool {
        self.idle_scope.follower.is_some()
    }

    pub(crate) fn len(&self) -> usize {
        self.partitions.len()
    }

    /// An upper bound: a topic's name counts once for each of its partitions.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the partitions that the next request must read, in any order, and those that the previous one left idle.
    /// None is idle if the follower's identity or the metadata has changed.
    pub(crate) fn reads(&mut self, idle_scope: IdleScope) -> (Vec<Read>, IdlePartitions) {
        let is_same = std::mem::replace(&mut self.idle_scope, idle_scope) == idle_scope;
        let Some(mut idle) = self.idle.take().filter(|_| is_same) else {
            let all = (0..self.len()).map(|index| self.read(index)).collect();
            return (all, IdlePartitions::default());
        };
        let reads = idle.begin().into_iter().map(|index| self.read(index)).collect();
        (reads, idle)
    }

    fn read(&self, index: usize) -> Read {
        let (key, cached) =
            self.partitions.get_index(index).expect("the index is within the session");
        Read { index, rank: cached.rank, key: key.clone(), params: cached.params }
    }

    /// Remembers the partitions that the request left idle.
    pub(crate) fn mark_idle(&mut self, idle: IdlePartitions) {
        self.idle = Some(idle);
    }

    /// Applies an incremental request. A partition that is both listed and forgotten is removed.
    pub(crate) fn update(
        &mut self,
        params: &RequestedPartitions,
        forgotten: &HashSet<PartitionKey>,
    ) {
        for (key, fetch_params) in params {
            if let Some((index, _, cached)) = self.partitions.get_full_mut(key) {
                cached.params = *fetch_params;
                self.idle.iter_mut().for_each(|idle| idle.reactivate(index));
            } else {
                let rank = self.next_rank();
                let none = Offset(-1);
                let never_sent = CachedPartition {
                    rank,
                    params: *fetch_params,
                    high_watermark: none,
                    log_start: none,
                };
                self.bytes += entry_bytes(key);
                let (index, _) = self.partitions.insert_full(key.clone(), never_sent);
                self.idle.iter_mut().for_each(|idle| idle.mark_active(index));
            }
        }
        if !forgotten.is_empty() {
            self.partitions.retain(|key, _| !forgotten.contains(key));
            // Removal shifted the indexes by which idle partitions are tracked.
            self.idle = None;
            self.bytes = self.partitions.keys().map(entry_bytes).sum();
        }
    }

    /// Removes the results that the client already has; `results` is in rank order. Partitions that returned records
    /// move to the end of the order, so that `max_bytes` does not starve the same partitions every time.
    pub(crate) fn retain_changed(&mut self, results: &mut Vec<ReadResult>) {
        results.retain(|ReadResult { read, found }| {
            self.partitions[read.index].update_if_changed(found)
        });
        for ReadResult { read, .. } in
            results.iter().filter(|result| result.found.records.is_some())
        {
            self.partitions[read.index].rank = self.next_rank();
        }
    }

    fn next_rank(&mut self) -> u64 {
        self.next_rank += 1;
        self.next_rank - 1
    }
}

impl CachedPartition {
    /// True if the result must be sent; also records it as sent (`CachedPartition.maybeUpdateResponseData`).
    fn update_if_changed(&mut self, found: &PartitionRead) -> bool {
        let must_send = found.must_respond()
            || found.records.is_some()
            || self.high_watermark != found.high_watermark
            || self.log_start != found.log_start;
        // After an error, force the partition into the next response.
        self.high_watermark = if found.error.is_some() { Offset(-1) } else { found.high_watermark };
        self.log_start = found.log_start;
        must_send
    }
}

fn entry_bytes(key: &PartitionKey) -> usize {
    let name = match &key.topic {
        TopicKey::Name(name) => name.as_str().len(),
        TopicKey::Id(_) => 0,
    };
    ENTRY_BYTES + name
}

/// Increments a session epoch, wrapping around past the reserved values 0 and -1.
pub(crate) fn next_epoch(epoch: i32) -> i32 {
    match epoch {
        i32::MAX => INITIAL_EPOCH + 1,
        epoch => epoch + 1,
    }
}
