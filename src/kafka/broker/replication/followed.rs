//! The partitions that a fetcher follows, and the next query of each to its leader.
//!
//! A query is cached until its partition changes. A round therefore re-examines only changed partitions, and an
//! incremental fetch considers only those re-examined since the previous one.

use retrial_replica::{FollowerRequest, Question};

use crate::prelude::*;
use crate::{
    partition::{log_view::ReplicaLog, partition::Partition},
    replication::fetch_session::{ClientSession, Key, SessionRequest, Wanted},
};

#[derive(Default)]
pub(super) struct Followed {
    /// The version of the fetcher's table from which `partitions` was built.
    listed: Option<u64>,
    partitions: Vec<(Arc<Partition>, Option<Seen>)>,
    /// Indexes into `partitions`, sorted by topic id and partition, as the fetch session needs them.
    by_key: Vec<usize>,
    /// The partitions whose query may have changed since the last Fetch; `None` for all.
    news: Option<Vec<usize>>,
}

/// A partition's cached query, valid until the partition changes or `until` is reached.
struct Seen {
    /// The partition's [`Partition::mutations`].
    mutations: u64,
    until: Instant,
    request: Option<FollowerRequest>,
    log_start: Offset,
    /// True if the replication quota is delaying the partition.
    is_held_back: bool,
    /// True if the log must be synced before the next request.
    awaits_sync: bool,
}

/// A partition and its query.
pub(super) struct Asked<'a> {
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
            self.news = None;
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
        let Followed { partitions, news, .. } = self;
        let mut round = Round::default();
        for (index, (partition, seen)) in partitions.iter_mut().enumerate() {
            let seen = match seen {
                Some(seen) if seen.mutations == partition.mutations() && now < seen.until => seen,
                _ => {
                    news.iter_mut().for_each(|news| news.push(index));
                    seen.insert(look(partition, now, leader))
                }
            };
            if seen.awaits_sync {
                round.unsynced.push(Arc::clone(partition));
            }
            match seen.request.map(|request| request.question) {
                None => round.wait_until(seen.until),
                Some(Question::Fetch { .. }) => {
                    let pause = throttle.filter(|(holds_back, _)| holds_back(&partition.id));
                    if pause.is_some() != seen.is_held_back {
                        seen.is_held_back = pause.is_some();
                        *news = None;
                    }
                    match pause {
                        Some((_, pause)) => round.wait_until(now + pause),
                        None => round.fetches = true,
                    }
                }
                Some(Question::EpochEnd(_)) => round.epochs = true,
                Some(Question::LatestOffset | Question::EarliestOffset) => round.offsets = true,
            }
        }
        round
    }

    /// Builds the session fields and partitions of the next Fetch.
    pub(super) fn ask(&mut self, session: &mut ClientSession) -> SessionRequest {
        let news = self.news.replace(Vec::new());
        let wanted = |index: &usize| asked(&self.partitions[*index]).and_then(|it| it.wanted());
        let again = news.and_then(|news| news.iter().map(wanted).collect());
        let again = again.and_then(|wanted| session.ask_again(wanted));
        again.unwrap_or_else(|| session.ask(self.by_key.iter().filter_map(wanted).collect()))
    }

    /// Returns a partition's query, if it is a fetch.
    pub(super) fn fetched(&self, of: Key) -> Option<Asked<'_>> {
        let at =
            self.by_key.binary_search_by_key(&of, |index| key(&self.partitions[*index].0)).ok()?;
        asked(&self.partitions[self.by_key[at]]).filter(Asked::is_fetch)
    }

    /// Returns all fetch queries, sorted by key.
    pub(super) fn fetches(&self) -> Vec<Asked<'_>> {
        let in_order = self.by_key.iter().map(|index| &self.partitions[*index]);
        in_order.filter_map(asked).filter(Asked::is_fetch).collect()
    }

    /// Returns the queries of one kind.
    pub(super) fn asked(&self, is_wanted: impl Fn(&Question) -> bool) -> Vec<Asked<'_>> {
        let asked = self.partitions.iter().filter_map(asked);
        asked.filter(|asked| is_wanted(&asked.request.question)).collect()
    }
}

/// Returns a partition's query, unless it is throttled.
fn asked((partition, seen): &(Arc<Partition>, Option<Seen>)) -> Option<Asked<'_>> {
    let seen = seen.as_ref().filter(|seen| !seen.is_held_back)?;
    Some(Asked { partition, request: seen.request.as_ref()?, log_start: seen.log_start })
}

fn key(partition: &Partition) -> Key {
    (partition.topic_id, partition.id.partition)
}

impl Asked<'_> {
    fn is_fetch(&self) -> bool {
        matches!(self.request.question, Question::Fetch { .. })
    }

    /// Converts a fetch query to a session entry; `None` for other kinds.
    fn wanted(&self) -> Option<(Key, Wanted)> {
        let Question::Fetch { offset, last_fetched_epoch } = self.request.question else {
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
fn look(partition: &Partition, now: Instant, leader: BrokerId) -> Seen {
    let mut state = partition.lock();
    if state.replica.next_deadline() <= now {
        let driven = state.drive(partition, &[], |replica, context, effects| {
            replica.handle_deadline(context, effects);
        });
        drop(state);
        partition.act(driven);
        state = partition.lock();
    }
    let request = state.replica.next_request(partition.replica_context(&ReplicaLog(&state.log)));
    Seen {
        mutations: partition.mutations(),
        until: state.replica.next_deadline(),
        request: request.filter(|request| request.leader == leader),
        log_start: state.log.start_offset(),
        is_held_back: false,
        awaits_sync: state.log.awaits_sync() && !partition.is_retired(),
    }
}
