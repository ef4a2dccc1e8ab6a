//! The partitions that a fetcher follows, and the next query of each to its leader.
//!
//! A query is cached until its partition changes. A round therefore re-examines only changed partitions, and an
//! incremental fetch considers only those re-examined since the previous one.

use retrial_replica::{FollowerRequest, LeaderQuery};

use crate::prelude::*;
use crate::{
    partition::{log_view::ReplicaLog, partition::Partition},
    replication::fetch_session::{ClientSession, Key, SessionRequest, Wanted},
};

#[derive(Default)]
pub(super) struct Followed {
    /// The version of the fetcher's table from which `partitions` was built.
    listed: Option<u64>,
    partitions: Vec<(Arc<Partition>, Option<CachedQuery>)>,
    /// Indexes into `partitions`, sorted by topic id and partition, as the fetch session needs them.
    by_key: Vec<usize>,
    /// The partitions whose query may have changed since the last Fetch; `None` for all.
    changed: Option<Vec<usize>>,
}

/// A partition's cached query, valid until the partition changes or `until` is reached.
struct CachedQuery {
    /// The partition's [`Partition::mutations`].
    mutations: u64,
    until: Instant,
    request: Option<FollowerRequest>,
    log_start: Offset,
    /// True if the replication quota is delaying the partition.
    is_throttled: bool,
    /// True if the log must be synced before the next request.
    awaits_sync: bool,
}

/// A partition and its query.
pub(super) struct PartitionQuery<'a> {
    pub partition: &'a Arc<Partition>,
    pub request: &'a FollowerRequest,
    log_start: Offset,
}

/// Which kinds of requests a round must send.
#[derive(Default)]
pub(super) struct Round {
    /// The partitions whose logs must be synced before the next request, because of `flush.messages`.
    pub unsynced: Vec<Arc<Partition>>,
    pub epochs: bool,
    pub offsets: bool,
    pub fetches: bool,
    /// When a partition that is backing off may have a query again.
    pub next: Option<Instant>,
}

/// A predicate for throttled partitions, and the backoff for them.
pub(super) type Throttle<'a> = (&'a dyn Fn(&TopicPartition) -> bool, Duration);

impl Followed {
    /// Rebuilds the list of partitions if the table's version has changed.
    pub(super) fn update<'a>(
        &mut self,
        version: u64,
        all: impl Iterator<Item = &'a Arc<Partition>>,
    ) {
        if self.listed != Some(version) {
            self.listed = Some(version);
            self.changed = None;
            self.partitions = all.map(|partition| (Arc::clone(partition), None)).collect();
            self.by_key = (0..self.partitions.len()).collect();
            self.by_key.sort_by_key(|index| key(&self.partitions[*index].0));
        }
    }

    /// Collects the replicas' next queries to this leader.
    pub(super) fn collect(
        &mut self,
        now: Instant,
        leader: BrokerId,
        throttle: Option<Throttle<'_>>,
    ) -> Round {
        let Followed { partitions, changed, .. } = self;
        let mut round = Round::default();
        for (index, (partition, cached)) in partitions.iter_mut().enumerate() {
            let cached = match cached {
                Some(cached) if cached.mutations == partition.mutations() && now < cached.until => {
                    cached
                }
                _ => {
                    changed.iter_mut().for_each(|changed| changed.push(index));
                    cached.insert(next_query(partition, now, leader))
                }
            };
            if cached.awaits_sync {
                round.unsynced.push(Arc::clone(partition));
            }
            match cached.request.map(|request| request.query) {
                None => round.wait_until(cached.until),
                Some(LeaderQuery::Fetch { .. }) => {
                    let pause = throttle.filter(|(is_throttled, _)| is_throttled(&partition.id));
                    if pause.is_some() != cached.is_throttled {
                        cached.is_throttled = pause.is_some();
                        *changed = None;
                    }
                    match pause {
                        Some((_, pause)) => round.wait_until(now + pause),
                        None => round.fetches = true,
                    }
                }
                Some(LeaderQuery::EpochEnd(_)) => round.epochs = true,
                Some(LeaderQuery::LatestOffset | LeaderQuery::EarliestOffset) => {
                    round.offsets = true
                }
            }
        }
        round
    }

    /// Builds the session fields and partitions of the next Fetch.
    pub(super) fn build_request(&mut self, session: &mut ClientSession) -> SessionRequest {
        let changed = self.changed.replace(Vec::new());
        let wanted = |index: &usize| query_of(&self.partitions[*index]).and_then(|it| it.wanted());
        let again = changed.and_then(|changed| changed.iter().map(wanted).collect());
        let again = again.and_then(|wanted| session.build_incremental_request(wanted));
        again.unwrap_or_else(|| {
            session.build_request(self.by_key.iter().filter_map(wanted).collect())
        })
    }

    /// Returns a partition's query, if it is a fetch.
    pub(super) fn fetched(&self, of: Key) -> Option<PartitionQuery<'_>> {
        let at =
            self.by_key.binary_search_by_key(&of, |index| key(&self.partitions[*index].0)).ok()?;
        query_of(&self.partitions[self.by_key[at]]).filter(PartitionQuery::is_fetch)
    }

    /// Returns all fetch queries, sorted by key.
    pub(super) fn fetches(&self) -> Vec<PartitionQuery<'_>> {
        let in_order = self.by_key.iter().map(|index| &self.partitions[*index]);
        in_order.filter_map(query_of).filter(PartitionQuery::is_fetch).collect()
    }

    /// Returns the queries of one kind.
    pub(super) fn queries(
        &self,
        is_wanted: impl Fn(&LeaderQuery) -> bool,
    ) -> Vec<PartitionQuery<'_>> {
        let queries = self.partitions.iter().filter_map(query_of);
        queries.filter(|queries| is_wanted(&queries.request.query)).collect()
    }
}

/// Returns a partition's query, unless it is throttled.
fn query_of(
    (partition, cached): &(Arc<Partition>, Option<CachedQuery>),
) -> Option<PartitionQuery<'_>> {
    let cached = cached.as_ref().filter(|cached| !cached.is_throttled)?;
    Some(PartitionQuery {
        partition,
        request: cached.request.as_ref()?,
        log_start: cached.log_start,
    })
}

fn key(partition: &Partition) -> Key {
    (partition.topic_id, partition.id.partition)
}

impl PartitionQuery<'_> {
    fn is_fetch(&self) -> bool {
        matches!(self.request.query, LeaderQuery::Fetch { .. })
    }

    /// Converts a fetch query to a session entry; `None` for other kinds.
    fn wanted(&self) -> Option<(Key, Wanted)> {
        let LeaderQuery::Fetch { offset, last_fetched_epoch } = self.request.query else {
            return None;
        };
        let current_leader_epoch = self.request.current_leader_epoch;
        let log_start = self.log_start;
        let wanted = Wanted { offset, last_fetched_epoch, current_leader_epoch, log_start };
        Some((key(self.partition), wanted))
    }
}

impl Round {
    fn wait_until(&mut self, next: Instant) {
        self.next = Some(self.next.map_or(next, |other| other.min(next)));
    }
}

/// Handles the replica's deadline if it is due, and takes its next query.
fn next_query(partition: &Partition, now: Instant, leader: BrokerId) -> CachedQuery {
    let mut state = partition.lock();
    if state.replica.next_deadline() <= now {
        let driven = state.drive(partition, &[], |replica, context, effects| {
            replica.handle_deadline(context, effects);
        });
        drop(state);
        partition.run_deferred(driven);
        state = partition.lock();
    }
    let request = state.replica.next_request(partition.replica_context(&ReplicaLog(&state.log)));
    CachedQuery {
        mutations: partition.mutations(),
        until: state.replica.next_deadline(),
        request: request.filter(|request| request.leader == leader),
        log_start: state.log.start_offset(),
        is_throttled: false,
        awaits_sync: state.log.awaits_sync() && !partition.is_retired(),
    }
}
