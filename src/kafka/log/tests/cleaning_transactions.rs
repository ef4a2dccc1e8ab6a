//! Compaction with transactions: aborted records are removed, and markers are retained while they are needed.

use proptest::prelude::*;

use super::cleaning::{LIMITS, clean, clean_with, compacted, keyed, make_cleanable};
use super::*;

fn record(producer: i64, sequence: i32, key: u8, value: Option<&'static str>) -> Bytes {
    record_of(pid(producer), sequence, key, value)
}

fn record_of(
    producer: ProducerIdAndEpoch,
    sequence: i32,
    key: u8,
    value: Option<&'static str>,
) -> Bytes {
    keyed(&[(key, value)], Compression::None, &in_transaction(producer, sequence))
}

/// Returns each batch as `k1` for a record with key 1, `-` for an empty batch, `C` or `A` for a marker, with its offset.
fn batches(log: &Fixture) -> String {
    let mut shown = Vec::new();
    for batch in all_batches(log, 1 << 20) {
        let record = batch.records().unwrap().next().map(Result::unwrap);
        let text = match (EndTransactionMarker::read(&batch).unwrap(), record) {
            (Some(marker), _) if marker.result == Commit => "C".to_owned(),
            (Some(_), _) => "A".to_owned(),
            (None, Some(record)) => format!("k{}", record.key.unwrap()[0]),
            (None, None) => "-".to_owned(),
        };
        shown.push(format!("{}:{text}", batch.header.base_offset));
    }
    shown.join(" ")
}

/// Writes a transaction of each outcome, and then other producers' records, so that their state expires.
fn two_transactions() -> Fixture {
    let mut log = Fixture::with(TopicConfig { segment_bytes: 10_000, ..compacted() });
    log.append_verified(&record(1, 0, 1, Some("old"))).unwrap();
    log.append(&record(1, 1, 2, Some("kept"))).unwrap();
    log.mark(pid(1), Commit).unwrap();
    log.append_verified(&record(2, 0, 1, Some("aborted"))).unwrap();
    log.append(&record(2, 1, 2, Some("aborted"))).unwrap();
    log.mark(pid(2), Abort).unwrap();
    log.append_verified(&record(3, 0, 1, Some("new"))).unwrap();
    log.mark(pid(3), Commit).unwrap();
    log
}

#[test]
fn compaction_removes_aborted_records_and_keeps_markers_until_their_horizon() {
    let mut log = two_transactions();
    // Expire the producers' state.
    log.remove_expired_producers(WallTime(90_000_000));
    make_cleanable(&mut log);
    assert_eq!(batches(&log), "0:k1 1:k2 2:C 3:k1 4:k2 5:A 6:k1 7:C");
    clean(&mut log, 2_000);
    assert_eq!(batches(&log), "1:k2 2:C 5:A 6:k1 7:C");
    // The first cleaning that meets a marker without records sets its horizon: `delete.retention.ms` is 1000.
    clean(&mut log, 3_000);
    clean(&mut log, 3_999);
    assert_eq!(batches(&log), "1:k2 2:C 5:A 6:k1 7:C");
    clean(&mut log, 4_000);
    assert_eq!(batches(&log), "1:k2 2:C 6:k1 7:C");
    let mut log = log.reopen();
    let end = log.commit_all();
    assert_eq!(log.last_stable_offset(), end);
}

#[test]
fn the_last_batch_and_the_last_marker_of_a_known_producer_stay() {
    let mut log = two_transactions();
    // The marker begins an epoch in which the producer has written nothing.
    let next = ProducerIdAndEpoch { epoch: ProducerEpoch(1), ..pid(3) };
    log.append(&record(3, 1, 9, Some("x"))).unwrap_err();
    log.mark(next, Commit).unwrap();
    make_cleanable(&mut log);
    for at in [2_000, 4_000, 6_000, 8_000] {
        clean(&mut log, at);
    }
    // The batch at 4 has the last sequence of its producer, so its marker stays too. The last marker loses its record.
    assert_eq!(batches(&log), "1:k2 2:C 4:- 5:A 6:k1 7:C 8:-");
    let mut log = log.reopen_without(&["snapshot"]);
    let again = log.append(&record(2, 1, 2, Some("aborted"))).unwrap();
    assert_eq!((again.outcome, again.first_offset), (Outcome::Duplicate, Offset(4)));
    let end = log.commit_all();
    assert_eq!(log.last_stable_offset(), end);
}

#[test]
fn a_cleaned_segment_has_the_index_of_its_markers() {
    let mut log = two_transactions();
    make_cleanable(&mut log);
    let index = format!("{DIR}/{:020}.txnindex", 0);
    let before = log.disk.bytes(&index);
    clean(&mut log, 2_000);
    assert_eq!(log.disk.bytes(&index), before);
    let names = log.disk.list(DIR).unwrap();
    assert!(!names.iter().any(|name| name.ends_with("swap") || name.ends_with("cleaned")));
    log.remove_expired_producers(WallTime(90_000_000));
    clean(&mut log, 2_000);
    clean(&mut log, 2_000);
    assert!(log.aborted_transactions(Offset(0), Offset(8)).unwrap().is_empty());
    assert!(!log.disk.list(DIR).unwrap().iter().any(|name| name.ends_with("txnindex")));
}

#[test]
fn nothing_after_an_open_transaction_is_cleaned() {
    let mut log = Fixture::with(compacted());
    let upto = |log: &mut Fixture| {
        make_cleanable(log);
        log.cleanable(None, WallTime(600)).unwrap().upto
    };
    log.append_verified(&record(1, 0, 1, Some("a"))).unwrap();
    log.mark(pid(1), Commit).unwrap();
    assert_eq!(upto(&mut log), Offset(2));
    log.append_verified(&record(2, 0, 1, Some("b"))).unwrap();
    assert_eq!(upto(&mut log), Offset(2));
    log.append_verified(&record(1, 1, 1, Some("c"))).unwrap();
    log.mark(pid(1), Commit).unwrap();
    assert_eq!(upto(&mut log), Offset(2));
    log.mark(pid(2), Abort).unwrap();
    assert_eq!(upto(&mut log), Offset(6));
}

#[derive(Clone, Debug)]
enum Act {
    Append {
        producer: u8,
        key: u8,
        given: bool,
    },
    End {
        producer: u8,
        commit: bool,
    },
    Clean {
        pause: i64,
    },
    /// The producers' state expires, and they continue with new epochs.
    Forget,
    Reopen,
}

fn act() -> impl Strategy<Value = Act> {
    prop_oneof![
        12 => (1..4_u8, 0..6_u8, prop::bool::weighted(0.8))
            .prop_map(|(producer, key, given)| Act::Append { producer, key, given }),
        5 => (1..4_u8, any::<bool>()).prop_map(|(producer, commit)| Act::End { producer, commit }),
        3 => (0..700_i64).prop_map(|pause| Act::Clean { pause }),
        1 => Just(Act::Forget),
        1 => Just(Act::Reopen),
    ]
}

/// A record's offset and producer, its key, and whether it has a value.
type Written = (i64, u8, u8, bool);

/// Returns the last committed record of each key below `upto`; a key without one is missing or was deleted.
fn committed(written: &[Written], markers: &[(i64, u8, bool)], upto: i64) -> SortedMap<u8, i64> {
    let mut last = SortedMap::new();
    for (offset, producer, key, given) in written.iter().filter(|record| record.0 < upto) {
        let mut ends = markers.iter().filter(|(at, of, _)| at > offset && of == producer);
        if ends.next().is_some_and(|(.., commit)| *commit) {
            last.insert(*key, (*offset, *given));
        }
    }
    last.into_iter().filter_map(|(key, (at, given))| given.then_some((key, at))).collect()
}

proptest! {
    #[test]
    fn a_consumer_of_a_compacted_log_builds_the_same_table(
        acts in prop::collection::vec(act(), 1..100), keys in 2..9_u64, segment_bytes in 250..900_u32,
    ) {
        let config = TopicConfig { segment_bytes, index_interval_bytes: 100, ..compacted() };
        let limits = CleanerLimits { memory: keys * 24, load_factor: 1.0, ..LIMITS };
        let mut log = Fixture::with(config);
        let (mut written, mut markers) = (Vec::<Written>::new(), Vec::new());
        let (mut producers, mut sequences) = ([0, 1, 2, 3].map(pid), [0; 4]);
        let (mut time, mut clean_to) = (1_000, 0);
        for act in acts {
            let end = log.end_offset().0;
            match act {
                Act::Append { producer, key, given } => {
                    let sequence = &mut sequences[usize::from(producer)];
                    let value = given.then_some("v");
                    let of = producers[usize::from(producer)];
                    log.append_verified(&record_of(of, *sequence, key, value)).unwrap();
                    *sequence += 1;
                    written.push((end, producer, key, given));
                }
                Act::End { producer, commit } => {
                    let result = if commit { Commit } else { Abort };
                    log.mark(producers[usize::from(producer)], result).unwrap();
                    markers.push((end, producer, commit));
                }
                Act::Clean { pause } => {
                    time += pause;
                    make_cleanable(&mut log);
                    let cleanable = log.cleanable(Some(Offset(clean_to)), WallTime(time)).unwrap();
                    if cleanable.dirty_bytes > 0 {
                        clean_to = clean_with(&mut log, clean_to, time, limits).0;
                    }
                }
                Act::Forget => {
                    log.remove_expired_producers(WallTime(90_000_000));
                    let known: Vec<_> = log.active_producers().map(|known| known.id).collect();
                    for producer in producers.iter_mut().filter(|it| !known.contains(&it.id)) {
                        producer.epoch.0 += 1;
                        sequences[producer.id.0 as usize] = 0;
                    }
                }
                Act::Reopen => log = log.reopen(),
            }
            let end = log.commit_all();
            let open = written.iter().find(|(at, producer, ..)| {
                !markers.iter().any(|(end, of, _)| end > at && of == producer)
            });
            prop_assert_eq!(log.last_stable_offset().0, open.map_or(end.0, |open| open.0));
            let mut table = SortedMap::new();
            for record in log.read_committed(Offset(0)) {
                table.insert(record.key.unwrap()[0], (record.offset.0, record.value.is_some()));
            }
            let table: SortedMap<_, _> =
                table.into_iter().filter_map(|(key, (at, given))| given.then_some((key, at))).collect();
            prop_assert_eq!(table, committed(&written, &markers, log.last_stable_offset().0));
        }
    }
}
