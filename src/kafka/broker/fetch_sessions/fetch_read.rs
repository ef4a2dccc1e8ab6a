//! Reads partitions for Fetch.
//!
//! A request looks at its partitions once. If it finds too little it waits, and looks again at the partitions that have
//! changed. Kafka looks at all of them again, which shows the same. Partitions that have not changed since a follower's
//! last request are idle (`idle`), and are not looked at.

use retrial_log::AbortedTransaction;
use retrial_protocol::batch::HEADER_LEN;
use retrial_replica::{FetchOutcome, ReadPosition, Visibility};

use crate::prelude::*;
use crate::{
    context::Context,
    fetch_sessions::session::{
        Answered, FetchParams, IdlePartitions, IdleRead, PartitionRead, Read, Redirect,
    },
    partition::{
        change_list::ChangeList,
        error_codes,
        log_view::ReplicaLog,
        partition::{Partition, PartitionState},
        replica_effects::DeferredActions,
        shared::Shared,
    },
    quotas::replication::Side,
    runtime::waiters::Waiter,
};

/// The partitions that a request asks for.
pub(crate) struct Wants {
    /// In the order of reading, and unknown ones last, as in Kafka.
    wanted: Vec<Wanted>,
    /// Those that are read only if they change.
    idle: IdlePartitions,
}

/// A partition to read.
pub(crate) struct Wanted {
    read: Read,
    partition: Result<Arc<Partition>, ResponseError>,
    /// The findings of the last look; `None` before the first.
    found: Option<PartitionRead>,
    /// The number of changes that the last look saw.
    changes: u64,
}

pub(crate) enum Reader {
    Follower {
        id: BrokerId,
        epoch: BrokerEpoch,
    },
    Client {
        from: ReadFrom,
        /// Empty if the client does not say, or the broker shall not choose a near replica.
        rack: String,
        isolation: IsolationLevel,
    },
}

/// Returns the part of a log that clients with this `isolation.level` see.
pub(crate) fn visibility(isolation: IsolationLevel, log: &Log) -> Visibility {
    match isolation {
        IsolationLevel::ReadUncommitted => Visibility::HighWatermark,
        IsolationLevel::ReadCommitted => Visibility::LastStable(log.last_stable_offset()),
    }
}

/// How much to read, and how long to wait for it.
pub(crate) struct Limits {
    pub min_bytes: usize,
    pub max_bytes: usize,
    pub wait: Duration,
}

/// The replica learns of a follower's fetch at the first look only.
#[derive(Clone, Copy)]
enum Look<'a> {
    /// For the session with these changes.
    First(&'a Arc<ChangeList>),
    Again,
}

impl Wanted {
    pub(crate) fn new(read: Read, partition: Result<Arc<Partition>, ResponseError>) -> Self {
        Wanted { read, partition, found: None, changes: 0 }
    }

    /// Returns the answer. Marks the partition as idle if the follower knows everything of it.
    fn end(self, reader: &Reader, idle: &mut IdlePartitions) -> Option<Answered> {
        let Wanted { read, partition, found, .. } = self;
        let mut is_idle = false;
        if let (Some(found), Ok(partition), Reader::Follower { id, epoch }) =
            (&found, &partition, reader)
        {
            if let Some(records) = &found.records {
                let Shared { context, quotas, .. } = &*partition.shared;
                quotas.count(Side::Leader, context.now(), &partition.id, records.len());
            }
            is_idle = !found.is_news()
                && found.records.is_none()
                && !found.is_throttled
                && partition.mark_idle_for(
                    follower_fetch(&read.ask, *id, *epoch),
                    (found.high_watermark, found.log_start),
                    &idle.changes,
                    read.index,
                );
        }
        match partition {
            Ok(partition) if is_idle => {
                let read = read.clone();
                let partition = Arc::downgrade(&partition);
                idle.mark_idle(IdleRead { read, partition });
            }
            _ => idle.leave_open(read.index),
        }
        Some(Answered { read, found: found? })
    }

    /// True if there is no such partition. The request waits for the others all the same.
    fn is_unknown(&self) -> bool {
        let code = self.partition.as_ref().err();
        matches!(code, Some(ResponseError::UnknownTopicId | ResponseError::UnknownTopicOrPartition))
    }

    /// True if nothing has changed since the last look.
    fn is_quiet(&self, reader: &Reader) -> bool {
        let partition = self.partition.as_ref();
        partition.map_or(true, |partition| reader.changes(partition) == self.changes)
    }

    /// True if another look would show the same. One that found records looks again, because the other partitions may
    /// have left more or less room.
    fn is_as_seen(&self, reader: &Reader) -> bool {
        let shows_none = |found: &PartitionRead| found.records.is_none() && !found.is_throttled;
        self.found.as_ref().is_some_and(shows_none) && self.is_quiet(reader)
    }
}

impl Wants {
    pub(crate) fn new(mut wanted: Vec<Wanted>, idle: IdlePartitions) -> Self {
        wanted.sort_by_key(Wants::order);
        Wants { wanted, idle }
    }

    fn order(one: &Wanted) -> (bool, u64) {
        (one.is_unknown(), one.read.rank)
    }

    fn is_quiet(&self, reader: &Reader) -> bool {
        self.wanted.iter().all(|one| one.is_quiet(reader)) && self.idle.changes.is_empty()
    }

    /// Lets the request read the idle partitions that have changed.
    fn end_idleness(&mut self) {
        let changed = self.idle.take_changed().map(|one| {
            // It was deleted while the request waited.
            let partition = one.partition.upgrade().ok_or(ResponseError::UnknownTopicOrPartition);
            Wanted::new(one.read, partition)
        });
        let before = self.wanted.len();
        self.wanted.extend(changed);
        if self.wanted.len() > before {
            self.wanted.sort_by_key(Wants::order);
        }
    }

    /// Returns the answers, and the partitions that the next request can skip.
    pub(crate) fn end(self, reader: &Reader) -> (Vec<Answered>, IdlePartitions) {
        let Wants { wanted, mut idle } = self;
        let answers = wanted.into_iter().filter_map(|one| one.end(reader, &mut idle)).collect();
        (answers, idle)
    }
}

impl Reader {
    fn changes(&self, partition: &Partition) -> u64 {
        match self {
            Reader::Follower { .. } => partition.changes_for_followers(),
            Reader::Client { .. } => partition.changes_for_clients(),
        }
    }

    fn wait_on(&self, partition: &Partition, waiter: &Arc<Waiter>) {
        match self {
            Reader::Follower { .. } => partition.followers.add(waiter),
            Reader::Client { .. } => partition.waiters.add(waiter),
        }
    }
}

/// The sum over all partitions of a look.
struct Sum {
    bytes: usize,
    is_news: bool,
}

/// Looks until there is enough, or the time is over. Leaves the findings in `wants`.
pub(crate) async fn read_or_wait(
    context: &Context,
    reader: &Reader,
    limits: &Limits,
    wants: &mut Wants,
) {
    let enough = |sum: &Sum| sum.is_news || sum.bytes >= limits.min_bytes;
    let first = Look::First(&wants.idle.changes);
    let sum = look(reader, first, &mut wants.wanted, limits.max_bytes);
    wants.idle.changes.asked_at(context.now());
    let is_nothing_known = wants.wanted.iter().all(Wanted::is_unknown) && wants.idle.is_empty();
    if enough(&sum) || limits.wait.is_zero() || is_nothing_known {
        return;
    }
    let waiter = Waiter::new(context.now());
    wants.idle.changes.wait_with(&waiter);
    let deadline = context.now() + limits.wait;
    let alarm = Arc::clone(&waiter);
    let key = context.timers.schedule(deadline, move || alarm.wake());
    loop {
        for partition in wants.wanted.iter().flat_map(|wanted| &wanted.partition) {
            reader.wait_on(partition, &waiter);
        }
        // A change before the waiter was added did not wake the request.
        if wants.is_quiet(reader) {
            tokio::select! {
                biased;
                () = waiter.wait() => {}
                () = context.shutdown.wait() => {}
            }
        }
        wants.end_idleness();
        let sum = look(reader, Look::Again, &mut wants.wanted, limits.max_bytes);
        if enough(&sum) || context.now() >= deadline || context.shutdown.is_stopping() {
            context.timers.cancel(key);
            return;
        }
    }
}

/// Looks at the partitions, within the limit. The first batch comes whole, whatever its size.
fn look(reader: &Reader, look: Look<'_>, wanted: &mut [Wanted], max_bytes: usize) -> Sum {
    let mut sum = Sum { bytes: 0, is_news: false };
    for one in wanted {
        if one.is_as_seen(reader) {
            continue;
        }
        let limit = max_bytes.saturating_sub(sum.bytes);
        let found = match &one.partition {
            Ok(partition) => {
                one.changes = reader.changes(partition);
                let limit = limit.min(usize::try_from(one.read.ask.max_bytes).unwrap_or_default());
                let min_one = if sum.bytes == 0 { MinOneMessage::Yes } else { MinOneMessage::No };
                let reading = Reading { partition, ask: &one.read.ask, limit, min_one };
                reading.read(reader, look).unwrap_or_else(PartitionRead::failed)
            }
            Err(code) => PartitionRead::failed(*code),
        };
        sum.is_news |= found.is_news() && !one.is_unknown();
        sum.bytes += found.records.as_ref().map_or(0, Slice::len);
        one.found = Some(found);
    }
    sum
}

/// Reads an epoch of a request; -1 means none.
pub(crate) fn known_epoch(epoch: i32) -> Option<LeaderEpoch> {
    (epoch >= 0).then_some(LeaderEpoch(epoch))
}

/// One look at one partition.
struct Reading<'a> {
    partition: &'a Partition,
    ask: &'a FetchParams,
    limit: usize,
    min_one: MinOneMessage,
}

impl Reading<'_> {
    fn read(&self, reader: &Reader, look: Look<'_>) -> Result<PartitionRead, ResponseError> {
        let mut state = self.partition.lock();
        // The topic was deleted while the request waited.
        if self.partition.is_retired() {
            return Err(ResponseError::UnknownTopicOrPartition);
        }
        match reader {
            Reader::Follower { id, epoch } => {
                let fetch = follower_fetch(self.ask, *id, *epoch);
                let found = self.for_follower(&mut state, &fetch, look);
                drop(state);
                self.partition.act(found)
            }
            Reader::Client { from, rack, isolation } => {
                if !rack.is_empty() {
                    state.note_idle_followers(self.partition);
                }
                self.for_client(&state, *from, rack, *isolation)
            }
        }
    }

    /// Looks for the records before the replica learns of the fetch, because that may raise the high watermark.
    fn for_follower(
        &self,
        state: &mut PartitionState,
        fetch: &FollowerFetch,
        look: Look<'_>,
    ) -> (Result<PartitionRead, ResponseError>, DeferredActions) {
        let located = self.locate(state, Offset(self.ask.fetch_offset), state.log.end_offset());
        let (judged, deferred) = match look {
            Look::First(changes) => {
                let driven = state.drive(self.partition, &[], |replica, context, effects| {
                    replica.handle_fetch(context, fetch, effects)
                });
                state.end_idleness(fetch.follower, changes);
                driven
            }
            Look::Again => {
                let judged = state.replica.check_fetch(&ReplicaLog(&state.log), fetch);
                (judged, DeferredActions::default())
            }
        };
        let found = judged.and_then(|answer| {
            let (redirect, mut records) = match answer.outcome {
                FetchOutcome::Records => (None, located?),
                FetchOutcome::Diverging { epoch, end } => {
                    (Some(Redirect::Diverging { epoch, end }), None)
                }
            };
            let is_throttled = records.is_some() && self.is_throttled(state, fetch.follower);
            if is_throttled {
                records = None;
            }
            let last_stable = state.log.last_stable_offset().min(answer.high_watermark);
            let high_watermark = answer.high_watermark;
            let log_start = answer.log_start;
            Ok(PartitionRead {
                high_watermark,
                last_stable,
                log_start,
                redirect,
                records,
                is_throttled,
                ..PartitionRead::nothing()
            })
        });
        (found, deferred)
    }

    /// True if the follower gets no records now. One in sync always does, or it would leave the ISR
    /// (`ReplicaManager.shouldLeaderThrottle`).
    fn is_throttled(&self, state: &PartitionState, follower: BrokerId) -> bool {
        let Shared { context, quotas, .. } = &*self.partition.shared;
        let is_in_sync = || state.replica.leader().is_some_and(|it| it.isr().contains(&follower));
        quotas.holds_back(Side::Leader, context.now(), &self.partition.id) && !is_in_sync()
    }

    fn for_client(
        &self,
        state: &PartitionState,
        from: ReadFrom,
        rack: &str,
        isolation: IsolationLevel,
    ) -> Result<PartitionRead, ResponseError> {
        let log = &state.log;
        let position = state.replica.check_read(
            &ReplicaLog(log),
            from,
            known_epoch(self.ask.current_leader_epoch),
            Offset(self.ask.fetch_offset),
            known_epoch(self.ask.last_fetched_epoch),
            visibility(isolation, log),
        )?;
        let mut redirect = None;
        let mut records = None;
        let mut aborted = Vec::new();
        match position {
            ReadPosition::Diverging { epoch, end } => {
                redirect = Some(Redirect::Diverging { epoch, end });
            }
            ReadPosition::UpTo(upto) => match self.nearer_replica(state, rack) {
                Some(nearer) => redirect = Some(Redirect::ReadFrom(nearer)),
                None => {
                    let from = log.skip_empty_batches(Offset(self.ask.fetch_offset), upto);
                    let from = from.map_err(|error| error_codes::of_read(&error))?;
                    records = self.locate(state, from, upto)?;
                    if let Some(records) =
                        records.as_ref().filter(|_| isolation == IsolationLevel::ReadCommitted)
                    {
                        aborted = aborted_in(log, from, upto, records)?;
                    }
                }
            },
        }
        Ok(PartitionRead {
            high_watermark: log.high_watermark(),
            last_stable: log.last_stable_offset(),
            log_start: log.start_offset(),
            aborted: (isolation == IsolationLevel::ReadCommitted).then_some(aborted),
            redirect,
            records,
            ..PartitionRead::nothing()
        })
    }

    fn nearer_replica(&self, state: &PartitionState, rack: &str) -> Option<BrokerId> {
        let asked = Offset(self.ask.fetch_offset);
        let log = ReplicaLog(&state.log);
        state.replica.leader()?.preferred_read_replica(
            self.partition.replica_context(&log),
            rack,
            asked,
        )
    }

    /// Finds the records from `from` on and before `upto`. Between `upto` and the log end there is nothing to show yet,
    /// which is no error.
    fn locate(
        &self,
        state: &PartitionState,
        from: Offset,
        upto: Offset,
    ) -> Result<Option<Slice>, ResponseError> {
        if from >= upto && from <= state.log.end_offset() {
            return Ok(None);
        }
        let located = state.log.locate(from, self.limit, upto, self.min_one);
        located.map_err(|error| error_codes::of_read(&error))
    }
}

fn follower_fetch(
    ask: &FetchParams,
    follower: BrokerId,
    broker_epoch: BrokerEpoch,
) -> FollowerFetch {
    FollowerFetch {
        follower,
        broker_epoch,
        current_leader_epoch: known_epoch(ask.current_leader_epoch),
        fetch_offset: Offset(ask.fetch_offset),
        last_fetched_epoch: known_epoch(ask.last_fetched_epoch),
        log_start: Offset(ask.log_start_offset),
    }
}

/// Returns the aborted transactions that have records in the slice, and perhaps some that begin soon after it.
fn aborted_in(
    log: &Log,
    from: Offset,
    upto: Offset,
    records: &Slice,
) -> Result<Vec<AbortedTransaction>, ResponseError> {
    let aborted = log.aborted_transactions(from, upto);
    let mut aborted = aborted.map_err(|_| ResponseError::KafkaStorageError)?;
    if !aborted.is_empty() {
        let end = end_of(records).map_err(|_| ResponseError::KafkaStorageError)?;
        reached!(
            !aborted.is_sorted_by_key(|it| it.first_offset >= end),
            "fetch: ends between the starts of two nested aborted transactions"
        );
        aborted.retain(|transaction| transaction.first_offset < end);
    }
    Ok(aborted)
}

/// Reads the headers of the slice's batches. Returns the offset behind the last one, which may be incomplete.
fn end_of(records: &Slice) -> io::Result<Offset> {
    let mut header = [0; HEADER_LEN];
    let mut position = 0;
    let mut end = Offset(i64::MAX);
    while position + HEADER_LEN <= records.len() {
        records.read_at(position, &mut header)?;
        let Ok(header) = BatchHeader::parse(&header) else { return Ok(Offset(i64::MAX)) };
        end = header.next_offset();
        position += header.size();
    }
    Ok(end)
}
