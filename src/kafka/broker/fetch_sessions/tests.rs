//! Tests of incremental responses, session errors and eviction.

use proptest::prelude::*;
use rand::SeedableRng;
use retrial_env::{MemoryDisk, OpenMode};

use crate::fetch_sessions::{
    cache::{FetchContext, Limits, SessionCache, SessionRequest},
    session::{
        IdlePartitions, IdleRead, IdleScope, PartitionKey, Read, ReadResult, RequestedPartitions,
        TopicKey,
    },
};
use crate::partition::read::{FetchParams, PartitionRead};
use crate::prelude::*;

const EVICTION: Duration = Duration::from_secs(120);
const CLIENT: IdleScope = IdleScope { metadata: 1, follower: None };
const FOLLOWER: IdleScope =
    IdleScope { metadata: 1, follower: Some((BrokerId(2), BrokerEpoch(7))) };

fn cache(slots: usize) -> SessionCache {
    SessionCache::new(
        Limits { slots, eviction: EVICTION, bytes: 1 << 20 },
        ChaCha8Rng::seed_from_u64(1),
    )
}

fn at(seconds: u64) -> Instant {
    Instant::from_nanos(seconds * 1_000_000_000)
}

fn key(partition: i32) -> PartitionKey {
    PartitionKey { topic: TopicKey::Name(TopicName::from("t")), partition }
}

fn params(partitions: &[(i32, i64)]) -> RequestedPartitions {
    let requested = |offset| FetchParams {
        fetch_offset: offset,
        max_bytes: 100,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        log_start_offset: -1,
    };
    partitions.iter().map(|(partition, offset)| (key(*partition), requested(*offset))).collect()
}

/// The reads, sorted by rank.
fn in_order(context: &FetchContext) -> Vec<Read> {
    let mut reads = context.reads.clone();
    reads.sort_by_key(|read| read.rank);
    reads
}

fn requested(context: &FetchContext) -> RequestedPartitions {
    in_order(context).iter().map(|read| (read.key.clone(), read.params)).collect()
}

fn request(
    session_id: i32,
    epoch: i32,
    partitions: &[(i32, i64)],
    forgotten: &[i32],
) -> SessionRequest {
    SessionRequest {
        session_id,
        epoch,
        idle_scope: CLIENT,
        topic_ids: false,
        params: params(partitions),
        forgotten: forgotten.iter().map(|partition| key(*partition)).collect(),
    }
}

/// What a read of a partition returns.
#[derive(Clone, Copy)]
struct FakeRead {
    watermark: i64,
    start: i64,
    records: bool,
    error: Option<ResponseError>,
}

const UNCHANGED: FakeRead = FakeRead { watermark: 5, start: 0, records: false, error: None };

fn results(context: &FetchContext, state: impl Fn(i32) -> FakeRead) -> Vec<ReadResult> {
    let found = |key: &PartitionKey| {
        let FakeRead { watermark, start, records, error } = state(key.partition);
        // A session never inspects the records.
        let empty = || MemoryDisk::default().open("records", OpenMode::Create).unwrap();
        PartitionRead {
            error,
            high_watermark: Offset(watermark),
            log_start: Offset(start),
            records: records.then(|| Slice::new(empty(), 0, 7)),
            ..PartitionRead::nothing()
        }
    };
    let topic_result = |read: Read| ReadResult { found: found(&read.key), read };
    in_order(context).into_iter().map(topic_result).collect()
}

fn partitions(reads: &[Read]) -> Vec<i32> {
    reads.iter().map(|read| read.key.partition).collect()
}

/// Marks all of `reads` as active.
fn open(reads: &[Read]) -> IdlePartitions {
    let mut idle = IdlePartitions::default();
    reads.iter().for_each(|read| idle.mark_active(read.index));
    idle
}

fn finish(
    cache: &mut SessionCache,
    now: Instant,
    mut context: FetchContext,
    state: impl Fn(i32) -> FakeRead,
) -> (FetchResponse, Vec<i32>) {
    let mut results = results(&context, state);
    context.idle = open(&context.reads);
    let head = cache.finish(now, context, &mut results);
    (head, results.iter().map(|result| result.read.key.partition).collect())
}

/// Runs a whole request. Returns the partitions that were read, and those in the response.
fn fetch(
    cache: &mut SessionCache,
    now: Instant,
    request: SessionRequest,
    state: impl Fn(i32) -> FakeRead,
) -> (i32, Vec<i32>, Vec<i32>) {
    let context = cache.begin(now, request).unwrap();
    let read = partitions(&in_order(&context));
    let (head, topic_result) = finish(cache, now, context, state);
    assert_eq!(head.error_code, 0);
    (head.session_id, read, topic_result)
}

/// Creates a session of `size` partitions. Returns its id, or 0 if the cache is full.
fn create(cache: &mut SessionCache, now: Instant, privileged: bool, size: i32) -> i32 {
    let wanted: Vec<_> = (0..size).map(|partition| (partition, 0)).collect();
    let idle_scope = if privileged { FOLLOWER } else { CLIENT };
    let request = SessionRequest { idle_scope, ..request(0, 0, &wanted, &[]) };
    fetch(cache, now, request, |_| UNCHANGED).0
}

fn rejection(cache: &mut SessionCache, request: SessionRequest) -> Option<ResponseError> {
    cache.begin(at(0), request).err()
}

#[test]
fn a_session_returns_only_changes() {
    let mut cache = cache(1);
    let now = at(0);
    let (id, _, topic_result) =
        fetch(&mut cache, now, request(0, 0, &[(0, 5), (1, 5)], &[]), |_| UNCHANGED);
    assert_eq!(topic_result, [0, 1]);
    let mut epoch = 0;
    let mut next = |state: &dyn Fn(i32) -> FakeRead| {
        epoch += 1;
        let (same, read, topic_result) =
            fetch(&mut cache, now, request(id, epoch, &[], &[]), state);
        assert_eq!((same, read.len()), (id, 2));
        topic_result
    };
    assert!(next(&|_| UNCHANGED).is_empty());
    let moved = |partition: i32| FakeRead { watermark: 5 + i64::from(partition), ..UNCHANGED };
    assert_eq!(next(&moved), [1]);
    assert!(next(&moved).is_empty());
    let trimmed = |partition: i32| FakeRead { start: i64::from(partition), ..moved(partition) };
    assert_eq!(next(&trimmed), [1]);
    let error = |partition| (partition == 1).then_some(ResponseError::CorruptMessage);
    let failing = |partition: i32| FakeRead { error: error(partition), ..trimmed(partition) };
    assert_eq!(next(&failing), [1]);
    assert_eq!(next(&failing), [1]);
    // Recovery from the error is reported too.
    assert_eq!(next(&trimmed), [1]);
    assert!(next(&trimmed).is_empty());
}

#[test]
fn partitions_that_returned_records_are_read_last_next_time() {
    let mut cache = cache(1);
    let all = [(0, 0), (1, 0), (2, 0), (3, 0)];
    let (id, ..) = fetch(&mut cache, at(0), request(0, 0, &all, &[]), |_| UNCHANGED);
    let full = |partition| FakeRead { records: partition < 2, ..UNCHANGED };
    assert_eq!(fetch(&mut cache, at(0), request(id, 1, &[], &[]), full).2, [0, 1]);
    assert_eq!(fetch(&mut cache, at(0), request(id, 2, &[], &[]), |_| UNCHANGED).1, [2, 3, 0, 1]);
}

#[test]
fn partitions_are_added_changed_and_forgotten() {
    let mut cache = cache(1);
    let (id, ..) = fetch(&mut cache, at(0), request(0, 0, &[(0, 1), (1, 1)], &[]), |_| UNCHANGED);
    let context = cache.begin(at(0), request(id, 1, &[(2, 7), (1, 9)], &[0])).unwrap();
    assert_eq!(requested(&context), params(&[(1, 9), (2, 7)]));
    // The added partition is reported although it has not changed.
    assert_eq!(finish(&mut cache, at(0), context, |_| UNCHANGED).1, [2]);
    // A session without partitions is closed, but the request's partitions are still read.
    let context = cache.begin(at(0), request(id, 2, &[(3, 0)], &[1, 2, 3])).unwrap();
    assert_eq!(requested(&context), params(&[(3, 0)]));
    assert_eq!(finish(&mut cache, at(0), context, |_| UNCHANGED).0.session_id, 0);
    assert_eq!(cache.counted(), (0, 0));
}

#[test]
fn invalid_session_requests_are_rejected_and_change_nothing() {
    let mut cache = cache(2);
    let (id, ..) = fetch(&mut cache, at(0), request(0, 0, &[(0, 1)], &[]), |_| UNCHANGED);
    let unknown = Some(ResponseError::FetchSessionIdNotFound);
    assert_eq!(rejection(&mut cache, request(id + 1, 1, &[], &[])), unknown);
    assert_eq!(rejection(&mut cache, request(0, 1, &[], &[])), unknown);
    let out_of_step = Some(ResponseError::InvalidFetchSessionEpoch);
    for epoch in [2, -2, i32::MIN, i32::MAX] {
        assert_eq!(rejection(&mut cache, request(id, epoch, &[(9, 9)], &[0])), out_of_step);
    }
    let by_id = SessionRequest { topic_ids: true, ..request(id, 1, &[], &[]) };
    assert_eq!(rejection(&mut cache, by_id), Some(ResponseError::FetchSessionTopicIdError));
    assert_eq!(fetch(&mut cache, at(0), request(id, 1, &[], &[]), |_| UNCHANGED).1, [0]);
}

#[test]
fn a_request_overtaken_in_its_session_returns_no_partitions() {
    let mut cache = cache(1);
    let (id, ..) = fetch(&mut cache, at(0), request(0, 0, &[(0, 1)], &[]), |_| UNCHANGED);
    let waiting = cache.begin(at(0), request(id, 1, &[], &[])).unwrap();
    fetch(&mut cache, at(0), request(id, 2, &[], &[]), |_| UNCHANGED);
    let (head, topic_result) =
        finish(&mut cache, at(0), waiting, |_| FakeRead { records: true, ..UNCHANGED });
    let code = ResponseError::InvalidFetchSessionEpoch.code();
    assert_eq!((head.error_code, head.session_id, topic_result), (code, id, vec![]));
}

#[test]
fn a_full_request_ends_the_session_it_names() {
    let mut cache = cache(1);
    let (first, ..) = fetch(&mut cache, at(0), request(0, 0, &[(0, 1)], &[]), |_| UNCHANGED);
    // There is only one slot, so the second session must have taken the first one's.
    let (second, ..) = fetch(&mut cache, at(0), request(first, 0, &[(0, 1)], &[]), |_| UNCHANGED);
    assert_ne!(second, 0);
    assert_eq!(cache.counted().0, 1);
    let (none, ..) = fetch(&mut cache, at(0), request(second, -1, &[(0, 1)], &[]), |_| UNCHANGED);
    assert_eq!((none, cache.counted()), (0, (0, 0)));
}

#[test]
fn a_full_cache_gives_no_session_before_one_is_stale() {
    let mut cache = cache(1);
    let old = create(&mut cache, at(0), false, 1);
    assert_eq!(create(&mut cache, at(120), false, 9), 0);
    assert_ne!(create(&mut cache, at(121), false, 1), 0);
    assert_eq!(cache.counted().0, 1);
    let stale = Some(ResponseError::FetchSessionIdNotFound);
    assert_eq!(rejection(&mut cache, request(old, 2, &[], &[])), stale);
    assert_eq!(create(&mut self::cache(0), at(0), true, 1), 0);
}

#[test]
fn a_followers_session_takes_a_clients_place_and_not_the_other_way_round() {
    let mut cache = cache(1);
    create(&mut cache, at(0), false, 9);
    assert_ne!(create(&mut cache, at(0), true, 1), 0);
    assert_eq!(create(&mut cache, at(0), false, 9), 0);
    assert_eq!(create(&mut cache, at(0), true, 9), 0);
}

#[test]
fn an_established_session_in_use_is_evicted_only_for_a_larger_one() {
    let mut cache = cache(1);
    let id = create(&mut cache, at(0), false, 3);
    for (epoch, seconds) in [(1, 100), (2, 200)] {
        fetch(&mut cache, at(seconds), request(id, epoch, &[], &[]), |_| UNCHANGED);
    }
    assert_eq!(create(&mut cache, at(201), false, 3), 0);
    assert_ne!(create(&mut cache, at(201), false, 4), 0);
}

#[test]
fn sessions_are_bounded_in_bytes() {
    let limits = Limits { slots: 1000, eviction: EVICTION, bytes: 10_000 };
    let mut cache = SessionCache::new(limits, ChaCha8Rng::seed_from_u64(1));
    let made = (0..1000).filter(|_| create(&mut cache, at(0), false, 10) != 0).count();
    assert!((1..100).contains(&made), "{made}");
    assert!(cache.counted().1 <= 10_000);
    // A session that outgrows the cache is closed.
    let mut cache = SessionCache::new(limits, ChaCha8Rng::seed_from_u64(1));
    let id = create(&mut cache, at(0), false, 1);
    let many: Vec<_> = (0..1000).map(|partition| (partition, 0)).collect();
    let ended = Some(ResponseError::FetchSessionIdNotFound);
    assert_eq!(rejection(&mut cache, request(id, 1, &many, &[])), ended);
    assert_eq!(cache.counted(), (0, 0));
    assert_eq!(create(&mut cache, at(0), false, 1000), 0);
}

#[test]
fn session_epochs_wrap_around_past_the_reserved_ones() {
    assert_eq!(super::session::next_epoch(i32::MAX), 1);
    assert_eq!(super::session::next_epoch(0), 1);
}

proptest! {
    /// A client that merges incremental responses always has the state that a full response would give it.
    #[test]
    fn a_session_omits_only_partitions_without_changes(
        rounds in prop::collection::vec(
            (prop::collection::vec((0..6, 0..3_i64), 0..4), prop::collection::hash_set(0..6, 0..2),
             prop::collection::vec((0..3_i64, 0..2_i64, prop::bool::weighted(0.2)), 6)),
            1..20,
        ),
    ) {
        let mut cache = cache(1);
        let mut id = 0;
        let mut epoch = 0;
        let mut reported = SortedMap::new();
        let mut wanted = HashSet::new();
        for (added, forgotten, states) in rounds {
            let state = |partition: i32| {
                let (watermark, start, fails) = states[partition as usize];
                if fails {
                    let error = Some(ResponseError::CorruptMessage);
                    FakeRead { watermark: -1, start: -1, records: false, error }
                } else {
                    FakeRead { watermark, start, ..UNCHANGED }
                }
            };
            let forgotten: Vec<_> = forgotten.into_iter().filter(|_| epoch > 0).collect();
            wanted.extend(added.iter().map(|(partition, _)| *partition));
            wanted.retain(|partition| !forgotten.contains(partition));
            reported.retain(|partition, _| wanted.contains(partition));
            let mut context = cache.begin(at(0), request(id, epoch, &added, &forgotten)).unwrap();
            let mut results = results(&context, state);
            context.idle = open(&context.reads);
let head = cache.finish(at(0), context, &mut results);
            for ReadResult { read, found } in results {
                let state = (found.high_watermark.0, found.log_start.0, found.error);
                reported.insert(read.key.partition, state);
            }
            if head.session_id == 0 {
                (id, epoch) = (0, 0);
                reported.clear();
                wanted.clear();
                continue;
            }
            (id, epoch) = (head.session_id, epoch + 1);
            let all: SortedMap<_, _> = wanted
                .iter()
                .map(|partition| {
                    let FakeRead { watermark, start, error, .. } = state(*partition);
                    (*partition, (watermark, start, error))
                })
                .collect();
            prop_assert_eq!(&reported, &all);
        }
    }
}

#[test]
fn an_idle_partition_is_read_again_when_it_or_its_request_changes() {
    let mut cache = cache(1);
    let id = create(&mut cache, at(0), true, 3);
    let mut epoch = 0;
    // Runs a request, marks partitions 0 and 1 idle if they were read, and returns the partitions read.
    let mut read = |idle_scope: IdleScope, requested: &[(i32, i64)], forgotten: &[i32]| {
        epoch += 1;
        let request = SessionRequest { idle_scope, ..request(id, epoch, requested, forgotten) };
        let mut context = cache.begin(at(0), request).unwrap();
        let reads = in_order(&context);
        let idle = &mut context.idle;
        for read in &reads {
            match read.key.partition {
                0 | 1 => {
                    idle.mark_idle(IdleRead { read: read.clone(), partition: Weak::new() });
                }
                _ => idle.mark_active(read.index),
            }
        }
        cache.finish(at(0), context, &mut Vec::new());
        partitions(&reads)
    };
    assert_eq!(read(FOLLOWER, &[], &[]), [0, 1, 2]);
    assert_eq!(read(FOLLOWER, &[], &[]), [2]);
    assert_eq!(read(FOLLOWER, &[(1, 9)], &[]), [1, 2]);
    let newer = IdleScope { metadata: 2, ..FOLLOWER };
    assert_eq!(read(newer, &[], &[]), [0, 1, 2]);
    assert_eq!(read(newer, &[(3, 0)], &[]), [2, 3]);
    let restarted = IdleScope { follower: Some((BrokerId(2), BrokerEpoch(8))), ..newer };
    assert_eq!(read(restarted, &[], &[]), [0, 1, 2, 3]);
    assert_eq!(read(restarted, &[], &[0]), [1, 2, 3], "the others have new indexes");
    assert_eq!(read(restarted, &[], &[]), [2, 3]);
}

#[test]
fn a_session_whose_request_did_not_end_reads_everything() {
    let mut cache = cache(1);
    let id = create(&mut cache, at(0), true, 2);
    let mut begin = |epoch| cache.begin(at(0), request(id, epoch, &[], &[])).unwrap();
    assert_eq!(partitions(&in_order(&begin(1))), [0, 1]);
    assert_eq!(partitions(&in_order(&begin(2))), [0, 1]);
}
