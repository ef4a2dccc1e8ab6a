//! Transactions in a log: the last stable offset, the index of aborted ones, and which batches and markers are
//! rejected.

use proptest::{collection::vec, prelude::*};

use super::*;

const NOW: WallTime = WallTime(1_000);
const INDEX: &str = "orders-0/00000000000000000000.txnindex";

fn pid(id: i64, epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
}

/// The producer with id 1 and epoch 0.
fn one() -> ProducerIdAndEpoch {
    pid(1, 0)
}

fn two() -> ProducerIdAndEpoch {
    pid(2, 0)
}

fn append(
    log: &mut Fixture,
    batch: &[u8],
    origin: AppendOrigin,
) -> Result<AppendInfo, AppendError> {
    log.append_from(origin, batch, LeaderEpoch(0), NOW)
}

/// Commits everything, and returns the last stable offset.
fn replicate(log: &mut Fixture) -> i64 {
    log.commit_all();
    log.last_stable_offset().0
}

/// Producer, first offset, marker and last stable offset.
fn shown(aborted: &AbortedTransaction) -> (i64, i64, i64, i64) {
    let AbortedTransaction { producer_id, first_offset, last_offset, last_stable_offset } = aborted;
    (producer_id.0, first_offset.0, last_offset.0, last_stable_offset.0)
}

fn aborted(log: &Fixture, from: i64, upto: i64) -> Vec<(i64, i64, i64, i64)> {
    let found = log.aborted_transactions(Offset(from), Offset(upto)).unwrap();
    found.iter().map(shown).collect()
}

#[test]
fn the_last_stable_offset_waits_for_markers_and_their_replication() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"a"])).unwrap();
    log.append_verified(&transactional(one(), 0, b"b")).unwrap();
    log.append_verified(&transactional(two(), 0, b"c")).unwrap();
    log.append_verified(&transactional(one(), 1, b"d")).unwrap();
    assert_eq!(log.last_stable_offset(), Offset(0), "nothing is committed");
    assert_eq!(replicate(&mut log), 1);
    log.mark(one(), Commit).unwrap();
    assert_eq!(log.last_stable_offset(), Offset(1), "the marker is not replicated");
    log.set_high_watermark(Offset(4));
    assert_eq!(log.last_stable_offset(), Offset(1), "the marker is at offset 4");
    log.set_high_watermark(Offset(5));
    assert_eq!(log.last_stable_offset(), Offset(2));
    log.mark(two(), Abort).unwrap();
    assert_eq!(replicate(&mut log), 6);
}

#[test]
fn aborted_transactions_are_found_by_their_records() {
    let small = TopicConfig { segment_bytes: 250, ..config() };
    let mut log = Fixture::with(small);
    // Two transactions that end in the order they began, and one long-running transaction.
    log.append_verified(&transactional(one(), 0, b"0")).unwrap();
    log.append_verified(&transactional(two(), 0, b"1")).unwrap();
    log.mark(one(), Abort).unwrap();
    log.append_verified(&transactional(one(), 1, b"3")).unwrap();
    log.mark(one(), Commit).unwrap();
    log.append_verified(&transactional(one(), 2, b"5")).unwrap();
    log.mark(one(), Abort).unwrap();
    log.mark(two(), Abort).unwrap();
    assert!(log.segment_bases().len() > 2);
    let (first, last, long) = ((1, 0, 2, 1), (1, 5, 6, 1), (2, 1, 7, 8));
    assert_eq!(aborted(&log, 0, 8), [first, last, long]);
    assert_eq!(aborted(&log, 0, 1), [first], "the search ends with the first");
    assert_eq!(aborted(&log, 0, 2), [first, long]);
    assert_eq!(aborted(&log, 3, 5), [long]);
    assert_eq!(aborted(&log, 7, 8), [long]);
    assert_eq!(aborted(&log, 8, 8), []);
}

#[test]
fn the_index_has_kafkas_bytes_and_only_when_it_is_needed() {
    let mut log = Fixture::new();
    log.append_verified(&transactional(one(), 0, b"a")).unwrap();
    log.mark(one(), Commit).unwrap();
    assert!(!log.disk.list(DIR).unwrap().iter().any(|name| name.ends_with("txnindex")));
    log.append_verified(&transactional(two(), 0, b"a")).unwrap();
    log.mark(two(), Abort).unwrap();
    let mut expected = vec![0, 0];
    for field in [2_i64, 2, 3, 4] {
        expected.extend(field.to_be_bytes());
    }
    assert_eq!(log.disk.bytes(INDEX), expected);
}

#[test]
fn a_transaction_begins_only_after_its_verification() {
    let mut log = Fixture::new();
    let first = transactional(one(), 0, b"a");
    let rejected = |log: &mut Fixture, origin| {
        let error = append(log, &first, origin).unwrap_err();
        assert!(matches!(error, AppendError::InvalidTransactionState { .. }), "{error}");
    };
    rejected(&mut log, AppendOrigin::Client);
    let begin = |log: &mut Fixture, producer, sequence, bumps| {
        log.start_verification(producer, Sequence(sequence), bumps, NOW).unwrap()
    };
    let guard = begin(&mut log, one(), 0, false).unwrap();
    assert_eq!(begin(&mut log, one(), 0, false), Some(guard), "it joins the one under way");
    rejected(&mut log, AppendOrigin::Client);
    // A marker for a transaction without records here arrives before the coordinator's response.
    log.mark(one(), Abort).unwrap();
    rejected(&mut log, AppendOrigin::Verified(guard));
    let next = begin(&mut log, one(), 0, false).unwrap();
    assert_ne!(next, guard);
    rejected(&mut log, AppendOrigin::Verified(guard));
    append(&mut log, &first, AppendOrigin::Verified(next)).unwrap();
    // From now on the transaction is open.
    assert_eq!(begin(&mut log, one(), 1, false), None);
    log.append(&transactional(one(), 1, b"b")).unwrap();
    let again = log.append(&first).unwrap();
    assert_eq!(again.outcome, Outcome::Duplicate);
    log.mark(one(), Commit).unwrap();
    let late = log.append(&transactional(one(), 2, b"late")).unwrap_err();
    assert!(matches!(late, AppendError::InvalidTransactionState { .. }));
    assert_eq!(replicate(&mut log), log.end_offset().0);
}

/// With `transaction.version` 2 the marker has the epoch of the producer's next transaction.
#[test]
fn a_late_marker_does_not_end_the_verification_of_the_next_transaction() {
    let mut log = Fixture::new();
    log.append_verified(&transactional(one(), 0, b"a")).unwrap();
    let first = Sequence(0);
    let guard = log.start_verification(pid(1, 1), first, true, NOW).unwrap().unwrap();
    log.mark(pid(1, 1), Commit).unwrap();
    let next = transactional(pid(1, 1), 0, b"b");
    append(&mut log, &next, AppendOrigin::Verified(guard)).unwrap();
    let old = log.start_verification(one(), first, true, NOW).unwrap_err();
    assert!(matches!(old, AppendError::InvalidProducerEpoch { .. }));
    let old = log.append(&transactional(one(), 1, b"c")).unwrap_err();
    assert!(matches!(old, AppendError::InvalidProducerEpoch { .. }));
}

/// Otherwise the first batch, whose verification failed, would be out of order permanently.
#[test]
fn no_batch_overtakes_one_that_is_being_verified() {
    let mut log = Fixture::new();
    let begin = |log: &mut Fixture, sequence| {
        log.start_verification(one(), Sequence(sequence), false, NOW).unwrap()
    };
    begin(&mut log, 0);
    let guard = begin(&mut log, 1).unwrap();
    let (a, b) = (transactional(one(), 0, b"a"), transactional(one(), 1, b"b"));
    let overtaking = append(&mut log, &b, AppendOrigin::Verified(guard)).unwrap_err();
    assert!(matches!(overtaking, AppendError::OutOfOrderSequence { .. }));
    append(&mut log, &a, AppendOrigin::Verified(guard)).unwrap();
    log.append(&b).unwrap();
    // A new partition of a client with `transaction.version` 2 begins with sequence 0.
    let first = Sequence(3);
    let guard = log.start_verification(two(), first, true, NOW).unwrap().unwrap();
    let gap = append(&mut log, &transactional(two(), 3, b"c"), AppendOrigin::Verified(guard));
    assert!(matches!(gap.unwrap_err(), AppendError::OutOfOrderSequence { .. }));
}

#[test]
fn offsets_are_verified_if_the_coordinator_requests_it() {
    let mut log = Fixture::new();
    let offsets = transactional(one(), -1, b"offset");
    append(&mut log, &offsets, AppendOrigin::Coordinator).unwrap();
    log.mark(one(), Commit).unwrap();
    let none = Sequence(-1);
    let guard = log.start_verification(one(), none, false, NOW).unwrap().unwrap();
    log.mark(one(), Commit).unwrap();
    let late = append(&mut log, &offsets, AppendOrigin::VerifiedOffsets(guard)).unwrap_err();
    assert!(matches!(late, AppendError::InvalidTransactionState { .. }));
    let guard = log.start_verification(one(), none, false, NOW).unwrap().unwrap();
    append(&mut log, &offsets, AppendOrigin::VerifiedOffsets(guard)).unwrap();
}

#[test]
fn a_verification_with_an_impossible_sequence_affects_no_other_producer() {
    let mut log = Fixture::new();
    log.start_verification(one(), Sequence(i32::MIN), false, NOW).unwrap();
    let rejected = log.append(&sequenced(1, 0, 0, b"a")).unwrap_err();
    assert!(matches!(rejected, AppendError::OutOfOrderSequence { .. }));
}

#[test]
fn markers_of_older_epochs_are_rejected() {
    let mut log = Fixture::new();
    log.append_verified(&transactional(pid(1, 4), 0, b"a")).unwrap();
    let mut mark = |epoch, coordinator_epoch, origin| {
        let marker = EndTransactionMarker { result: Commit, coordinator_epoch };
        let marker = marker.to_batch(pid(1, epoch), Timestamp(500));
        append(&mut log, &marker, origin)
    };
    let fenced = mark(4, -2, AppendOrigin::Coordinator).unwrap_err();
    assert!(matches!(fenced, AppendError::TransactionCoordinatorFenced { .. }));
    let old = mark(3, 7, AppendOrigin::Coordinator).unwrap_err();
    assert!(matches!(old, AppendError::InvalidProducerEpoch { .. }));
    let late = mark(4, 7, AppendOrigin::MarkerV2).unwrap_err();
    assert!(matches!(late, AppendError::InvalidProducerEpoch { .. }));
    mark(4, 7, AppendOrigin::Coordinator).unwrap();
    let zombie = mark(4, 6, AppendOrigin::Coordinator).unwrap_err();
    assert!(matches!(zombie, AppendError::TransactionCoordinatorFenced { current: 7, got: 6, .. }));
    // The coordinator may retry the marker if the response was lost.
    for _ in 0..2 {
        mark(5, 7, AppendOrigin::MarkerV2).unwrap();
    }
    let described = log.active_producers().next().unwrap();
    assert_eq!((described.epoch, described.coordinator_epoch), (ProducerEpoch(5), 7));
}

#[test]
fn a_producer_writes_nothing_else_while_its_transaction_is_open() {
    let mut log = Fixture::new();
    log.append_verified(&transactional(one(), 0, b"a")).unwrap();
    let plain = log.append(&sequenced(1, 0, 1, b"b")).unwrap_err();
    assert!(matches!(plain, AppendError::InvalidTransactionState { .. }));
    log.mark(one(), Abort).unwrap();
    log.append(&sequenced(1, 0, 1, b"b")).unwrap();
}

#[test]
fn a_follower_has_the_same_transactions() {
    let mut leader = Fixture::new();
    for (sequence, result) in (0..).zip([Abort, Commit, Abort]) {
        leader.append_verified(&transactional(one(), sequence, b"a")).unwrap();
        leader.append(&batch(&[b"b"])).unwrap();
        leader.mark(one(), result).unwrap();
    }
    leader.append_verified(&transactional(two(), 0, b"c")).unwrap();
    let end = leader.end_offset();
    let fetched = leader.read(Offset(0), 1 << 20, end, MinOneMessage::Yes).unwrap();
    let mut follower = Fixture::new();
    follower.append_as_follower(&fetched.records, NOW).unwrap();
    assert_eq!(follower.disk.bytes(INDEX), leader.disk.bytes(INDEX));
    assert_eq!(replicate(&mut follower), replicate(&mut leader));
    assert!(follower.active_producers().eq(leader.active_producers()));
}

#[test]
fn a_corrupt_index_is_rebuilt_from_the_log() {
    let mut log = Fixture::with(TopicConfig { segment_bytes: 250, ..config() });
    for sequence in 0..6 {
        log.append_verified(&transactional(one(), sequence, b"a")).unwrap();
        if sequence % 2 == 1 {
            log.mark(one(), Abort).unwrap();
        }
    }
    let expected = aborted(&log, 0, 9);
    assert_eq!(expected.len(), 3);
    let names = log.disk.list(DIR).unwrap();
    let indexes = names.iter().filter(|name| name.ends_with("txnindex"));
    let damages: [fn(&mut Vec<u8>); 3] = [
        |bytes| bytes.truncate(bytes.len() - 1),
        |bytes| bytes[1] = 9,
        |bytes| bytes[18..26].fill(255),
    ];
    for (index, damage) in indexes.zip(damages) {
        let path = format!("{DIR}/{index}");
        let before = log.disk.bytes(&path);
        log.flush();
        log.disk.edit(&path, damage);
        log = log.reopen_clean();
        assert_eq!((log.disk.bytes(&path), aborted(&log, 0, 9)), (before, expected.clone()));
    }
    log.set_high_watermark(Offset(9));
    log.advance_start_offset(Offset(9)).unwrap();
    log.delete_below_start().unwrap();
    let deleted = log.take_deleted();
    assert!(deleted.iter().any(|path| path.ends_with(".txnindex.deleted")), "{deleted:?}");
}

#[derive(Clone, Debug)]
enum Step {
    Append(u8),
    End(u8, bool),
    Roll,
    Flush,
    Replicate(prop::sample::Index),
    Truncate(prop::sample::Index),
    DeleteRecords(prop::sample::Index),
    Restart,
    RestartClean,
}

fn step() -> impl Strategy<Value = Step> {
    let anywhere = any::<prop::sample::Index>;
    prop_oneof![
        // Producer 0 writes without transactions.
        10 => (0..5_u8).prop_map(Step::Append),
        6 => (1..5_u8, any::<bool>()).prop_map(|(producer, commit)| Step::End(producer, commit)),
        1 => Just(Step::Roll),
        1 => Just(Step::Flush),
        4 => anywhere().prop_map(Step::Replicate),
        1 => anywhere().prop_map(Step::Truncate),
        1 => anywhere().prop_map(Step::DeleteRecords),
        1 => Just(Step::Restart),
        1 => Just(Step::RestartClean),
    ]
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Entry {
    Record(u8),
    Marker(u8, TransactionResult),
}

/// The expected log: an entry for each offset.
#[derive(Default)]
struct Model {
    entries: Vec<Entry>,
    high_watermark: usize,
    start: usize,
    /// True if a restart or a truncation may have forgotten that markers are not replicated yet, as Kafka's does.
    forgot_markers: bool,
    /// Number of records that each producer wrote since it was last truncated; its next sequence.
    sequences: [i32; 5],
}

impl Model {
    /// Returns the marker that ends the transaction of the record at `offset`.
    fn marker(&self, offset: usize) -> Option<(usize, TransactionResult)> {
        let Entry::Record(producer @ 1..) = self.entries[offset] else { return None };
        let later = self.entries.iter().enumerate().skip(offset);
        later
            .filter_map(|(at, entry)| match entry {
                Entry::Marker(of, result) if *of == producer => Some((at, *result)),
                _ => None,
            })
            .next()
    }

    fn last_stable_offset(&self) -> usize {
        let unstable = |offset: &usize| match self.entries[*offset] {
            Entry::Record(1..) => {
                self.marker(*offset).is_none_or(|(at, _)| at >= self.high_watermark)
            }
            _ => false,
        };
        let first = (0..self.high_watermark).find(unstable);
        first.map_or(self.high_watermark, |first| first.max(self.start))
    }

    /// Returns the offsets of the records between `from` and `stable` that `read_committed` delivers.
    fn committed(&self, from: usize, stable: usize) -> Vec<usize> {
        let shows = |offset: &usize| match self.entries[*offset] {
            Entry::Record(0) => true,
            Entry::Record(_) => self.marker(*offset).is_some_and(|(_, result)| result == Commit),
            Entry::Marker(..) => false,
        };
        (from..stable).filter(shows).collect()
    }

    fn truncate(&mut self, end: usize) {
        for entry in self.entries.drain(end..) {
            if let Entry::Record(producer) = entry {
                self.sequences[usize::from(producer)] -= 1;
            }
        }
        self.high_watermark = self.high_watermark.min(end);
        self.start = self.start.min(end);
    }
}

fn apply(log: &mut Fixture, model: &mut Model, step: &Step) {
    let at =
        |index: &prop::sample::Index, from: usize, upto: usize| from + index.index(upto - from + 1);
    let end = model.entries.len();
    match step {
        Step::Append(producer) => {
            let sequence = &mut model.sequences[usize::from(*producer)];
            let of = pid(i64::from(*producer), 0);
            match producer {
                0 => log.append(&sequenced(0, 0, *sequence, b"x")).unwrap(),
                _ => log.append_verified(&transactional(of, *sequence, b"x")).unwrap(),
            };
            *sequence += 1;
            model.entries.push(Entry::Record(*producer));
        }
        Step::End(producer, commit) => {
            let result = if *commit { Commit } else { Abort };
            log.mark(pid(i64::from(*producer), 0), result).unwrap();
            model.entries.push(Entry::Marker(*producer, result));
        }
        Step::Roll => log.roll(NOW).unwrap(),
        Step::Flush => log.flush(),
        Step::Replicate(index) => {
            model.high_watermark = at(index, model.high_watermark, end);
            log.set_high_watermark(Offset(model.high_watermark as i64));
        }
        Step::Truncate(index) => {
            // Only uncommitted records are ever truncated.
            let end = at(index, model.high_watermark, end);
            log.truncate_to(Offset(end as i64), NOW).unwrap();
            model.truncate(end);
            model.forgot_markers = true;
        }
        Step::DeleteRecords(index) => {
            model.start = at(index, model.start, model.high_watermark);
            log.advance_start_offset(Offset(model.start as i64)).unwrap();
            log.delete_below_start().unwrap();
        }
        Step::Restart | Step::RestartClean => unreachable!("they replace the log"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn a_read_committed_consumer_sees_what_was_committed(
        steps in vec(step(), 1..80), segment in 150..1_500_u32, from in any::<prop::sample::Index>(),
    ) {
        let mut log = Fixture::with(TopicConfig { segment_bytes: segment, ..config() });
        let mut model = Model::default();
        for step in &steps {
            if matches!(step, Step::Restart | Step::RestartClean) {
                let start = log.start_offset();
                log = if matches!(step, Step::Restart) { log.reopen() } else { log.reopen_clean() };
                // The broker reads both from its checkpoints.
                log.set_high_watermark(Offset(model.high_watermark as i64));
                log.advance_start_offset(start).unwrap();
                model.forgot_markers = true;
            } else {
                apply(&mut log, &mut model, step);
            }
            prop_assert_eq!(log.end_offset().0 as usize, model.entries.len());
            model.forgot_markers &= model.high_watermark < model.entries.len();
            let (stable, expected) = (log.last_stable_offset().0 as usize, model.last_stable_offset());
            let is_early = model.forgot_markers && (expected..=model.high_watermark).contains(&stable);
            prop_assert!(stable == expected || is_early, "{} instead of {}", stable, expected);
            let span = model.high_watermark - model.start;
            let from = model.start + from.index(span + 1);
            let shown = log.read_committed(Offset(from as i64));
            let shown: Vec<_> = shown.iter().map(|record| record.offset.0 as usize).collect();
            prop_assert_eq!(shown, model.committed(from, stable));
        }
    }
}
