//! Reopening a log after a clean shutdown, after a kill, and with corrupt files.

use super::*;
use crate::TruncatedTail;

const LOG: &str = "orders-0/00000000000000000000.log";
const INDEX: &str = "orders-0/00000000000000000000.index";
const TIME_INDEX: &str = "orders-0/00000000000000000000.timeindex";

/// Settings for segments of three batches, each with an index entry except the first.
fn rolling() -> TopicConfig {
    let size = batch(&[b"x"]).len() as u32;
    TopicConfig { segment_bytes: 3 * size, index_interval_bytes: 0, ..config() }
}

#[test]
fn a_clean_log_is_not_scanned() {
    let mut log = Fixture::with(rolling());
    log.fill_in_sequence(7);
    let before = log.contents();
    let log = log.reopen_clean();
    assert_eq!(log.recovery.batches_scanned, 0);
    assert_eq!(log.recovery.producers_loaded, 1);
    assert_eq!(log.recovery_point(), Offset(7));
    assert_eq!(log.contents(), before);
}

#[test]
fn a_torn_tail_is_truncated_to_the_last_complete_batch() {
    let mut log = Fixture::new();
    for _ in 0..3 {
        log.append(&batch(&[b"x", b"y"])).unwrap();
    }
    let size = batch(&[b"x", b"y"]).len();
    for torn in 1..size {
        let copy = Fixture { disk: log.disk.copy(), ..Fixture::new() };
        copy.disk.edit(LOG, |bytes| bytes.truncate(2 * size + torn));
        let copy = copy.reopen();
        let cut = Some(TruncatedTail { offset: Offset(4), upto: Offset(4), bytes: torn as u64 });
        assert_eq!((copy.recovery.truncated, copy.end_offset()), (cut, Offset(4)));
        assert_eq!(copy.disk.bytes(LOG).len(), 2 * size);
        assert_eq!(copy.contents().len(), 4);
    }
}

#[test]
fn everything_after_corruption_is_truncated() {
    let mut log = Fixture::with(rolling());
    log.fill(9);
    let size = batch(&[b"x"]).len();
    log.disk.edit("orders-0/00000000000000000003.log", |bytes| bytes[size + 63] ^= 1);
    let log = log.reopen();
    assert_eq!(log.end_offset(), Offset(4));
    assert_eq!(log.recovery.segments_deleted, 1);
    let cut = TruncatedTail { offset: Offset(4), upto: Offset(9), bytes: 5 * size as u64 };
    assert_eq!(log.recovery.truncated, Some(cut));
    assert_eq!(log.segment_bases().collect::<Vec<_>>(), [Offset(0), Offset(3)]);
    assert_eq!(log.contents().len(), 4);
}

#[test]
fn only_segments_past_the_recovery_point_are_scanned() {
    let mut log = Fixture::with(rolling());
    log.fill(9);
    log.flush();
    log.append(&batch(&[b"x"])).unwrap();
    assert_eq!(log.recovery_point(), Offset(9));
    let log = log.reopen();
    assert_eq!((log.recovery.segments_scanned, log.recovery.batches_scanned), (1, 1));
    assert_eq!(log.end_offset(), Offset(10));
}

#[test]
fn a_segment_after_a_torn_one_may_have_an_index_without_its_batches() {
    let mut log = Fixture::with(rolling());
    log.fill_in_sequence(6);
    log.disk.edit(LOG, |bytes| bytes.truncate(bytes.len() - 1));
    log.disk.edit("orders-0/00000000000000000003.log", Vec::clear);
    let log = Fixture::open(log.disk.clone(), rolling(), &options(0, Shutdown::Unclean));
    assert_eq!((log.end_offset(), log.recovery.segments_deleted), (Offset(2), 1));
}

fn compacted() -> TopicConfig {
    TopicConfig { cleanup_policy: CleanupPolicy::Compact, ..rolling() }
}

/// Returns a follower's compacted log with one batch at each of these offsets.
fn copied(offsets: &[i64]) -> Fixture {
    let mut log = Fixture::with(compacted());
    for offset in offsets {
        let mut bytes = batch(&[b"x"]).to_vec();
        retrial_protocol::batch::assign(&mut bytes, Offset(*offset), LeaderEpoch(0));
        log.append_as_follower(&bytes, WallTime(0)).unwrap();
    }
    log
}

#[test]
fn a_compacted_log_is_truncated_at_a_lost_write() {
    let log = copied(&[0, 1, 2, 3, 4]);
    let size = batch(&[b"x"]).len();
    log.disk.edit(LOG, |bytes| bytes.truncate(2 * size));
    let log = Fixture::open(log.disk.clone(), compacted(), &options(0, Shutdown::Unclean));
    assert_eq!((log.end_offset(), log.recovery.segments_deleted), (Offset(2), 1));
}

#[test]
fn a_replicated_gap_is_not_a_lost_write() {
    let log = copied(&[0, 1, 2, 7, 8]);
    assert_eq!(log.segment_bases().collect::<Vec<_>>(), [Offset(0), Offset(3)]);
    let log = Fixture::open(log.disk.clone(), compacted(), &options(0, Shutdown::Unclean));
    assert_eq!((log.end_offset(), log.recovery.segments_deleted), (Offset(9), 0));
}

#[test]
fn indexes_are_rebuilt() {
    let mut log = Fixture::with(rolling());
    for number in 0..7 {
        log.append(&batch_at(number, &[b"x"])).unwrap();
    }
    log.flush();
    let (index, times) = (log.disk.bytes(INDEX), log.disk.bytes(TIME_INDEX));
    let before = log.contents();
    let damages: [fn(&Fixture); 4] = [
        |log| log.disk.remove(INDEX).unwrap(),
        |log| log.disk.remove(TIME_INDEX).unwrap(),
        |log| log.disk.edit(INDEX, |bytes| bytes[6] = 99),
        |log| log.disk.edit(TIME_INDEX, |bytes| bytes.push(0)),
    ];
    for damage in damages {
        damage(&log);
        let recovery_point = log.recovery_point().0;
        log = Fixture::open(log.disk.clone(), rolling(), &options(recovery_point, Shutdown::Clean));
        assert_eq!(log.recovery.indexes_rebuilt, 1);
        assert_eq!(log.disk.bytes(INDEX), index);
        assert_eq!(log.disk.bytes(TIME_INDEX), times);
        assert_eq!(log.contents(), before);
    }
}

#[test]
fn index_files_are_kafkas() {
    let mut log = Fixture::with(rolling());
    for number in 0..4 {
        log.append(&batch_at(100 + number, &[b"x"])).unwrap();
    }
    let size = batch(&[b"x"]).len() as u32;
    // Relative offset and position of the second and third batch.
    let mut index = Vec::new();
    for (offset, position) in [(1_u32, size), (2, 2 * size)] {
        index.extend(offset.to_be_bytes());
        index.extend(position.to_be_bytes());
    }
    assert_eq!(log.disk.bytes(INDEX), index);
    // Timestamp and relative offset.
    let mut times = Vec::new();
    for (timestamp, offset) in [(101_i64, 1_u32), (102, 2)] {
        times.extend(timestamp.to_be_bytes());
        times.extend(offset.to_be_bytes());
    }
    assert_eq!(log.disk.bytes(TIME_INDEX), times);
}

#[test]
fn the_window_of_a_producer_survives_a_restart() {
    for reopen in [Fixture::reopen, Fixture::reopen_clean] {
        let mut log = Fixture::new();
        log.fill_in_sequence(6);
        let mut log = reopen(log);
        for sequence in 1..6 {
            let info = log.append(&sequenced(1, 0, sequence, b"x")).unwrap();
            assert_eq!(info.outcome, Outcome::Duplicate);
            assert_eq!(info.first_offset.0, i64::from(sequence));
        }
        assert!(log.append(&sequenced(1, 0, 0, b"x")).is_err());
        let next = log.append(&sequenced(1, 0, 6, b"x")).unwrap();
        assert_eq!(next.outcome, Outcome::Appended);
    }
}

#[test]
fn producers_are_found_through_snapshots() {
    let mut log = Fixture::with(rolling());
    log.fill_in_sequence(20);
    log.flush();
    let mut log = log.reopen();
    // The segments begin at 0, 3, .. 18; the replay begins one segment before the last.
    assert_eq!(log.recovery.snapshot, Some(Offset(15)));
    let repeated = log.append(&sequenced(1, 0, 16, b"x")).unwrap();
    assert_eq!(repeated.outcome, Outcome::Duplicate);
    log.append(&sequenced(1, 0, 20, b"x")).unwrap();
}

#[test]
fn a_damaged_snapshot_is_replaced_by_an_older_one() {
    let mut log = Fixture::with(rolling());
    log.fill_in_sequence(20);
    log.flush();
    log.disk.edit("orders-0/00000000000000000015.snapshot", |bytes| bytes[12] ^= 1);
    let mut log = log.reopen();
    assert_eq!(log.recovery.snapshot, Some(Offset(12)));
    log.append(&sequenced(1, 0, 20, b"x")).unwrap();
}

#[test]
fn a_snapshot_of_records_that_were_lost_is_not_used() {
    let mut log = Fixture::with(rolling());
    log.fill_in_sequence(7);
    // Nothing was synced, and all segments but the first are empty.
    for base in [3, 6] {
        log.disk.edit(&format!("{DIR}/{base:020}.log"), Vec::clear);
    }
    let size = batch(&[b"x"]).len();
    log.disk.edit(LOG, |bytes| bytes.truncate(size));
    let mut log = log.reopen();
    assert_eq!((log.end_offset(), log.recovery.segments_deleted), (Offset(1), 2));
    let info = log.append(&sequenced(1, 0, 1, b"x")).unwrap();
    assert_eq!((info.outcome, info.first_offset), (Outcome::Appended, Offset(1)));
}

#[test]
fn epochs_are_found_again_in_the_batches() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"x"])).unwrap();
    log.assign_epoch(LeaderEpoch(4));
    let origin = crate::AppendOrigin::Client;
    let now = retrial_env::WallTime(0);
    log.append_from(origin, &batch(&[b"y"]), LeaderEpoch(4), now).unwrap();
    let log = log.reopen();
    assert_eq!(log.latest_epoch().map(|entry| (entry.epoch.0, entry.start.0)), Some((4, 1)));
    assert_eq!(log.end_offset_for_epoch(LeaderEpoch(0)), Some((LeaderEpoch(0), Offset(1))));
}

#[test]
fn records_restored_by_a_power_loss_keep_their_leader_epoch() {
    let mut log = Fixture::new();
    let in_epoch = |log: &mut Fixture, epoch: i32, value: &[u8]| {
        let (epoch, wall) = (LeaderEpoch(epoch), WallTime(1_000));
        log.append_from(AppendOrigin::Client, &batch(&[value]), epoch, wall).unwrap();
    };
    (0..4).for_each(|_| in_epoch(&mut log, 2, b"x"));
    log.flush();
    let before = log.disk.bytes(LOG);
    log.truncate_to(Offset(3), WallTime(1_000)).unwrap();
    in_epoch(&mut log, 5, b"y");
    let epochs = log.due_flush().unwrap();
    log.finish(epochs);
    // `leader-epoch-checkpoint` is durable; the truncation and the records written after it are not.
    log.disk.edit(LOG, |bytes| *bytes = before);
    let log = log.reopen();
    assert_eq!(log.end_offset(), Offset(4));
    assert_eq!(log.latest_epoch().map(|entry| (entry.epoch.0, entry.start.0)), Some((2, 0)));
    assert_eq!(log.epoch_for(Offset(3)), Some(LeaderEpoch(2)));
}

#[test]
fn epochs_beyond_the_end_are_forgotten() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"x"])).unwrap();
    log.assign_epoch(LeaderEpoch(7));
    log.flush();
    assert_eq!(log.disk.bytes("orders-0/leader-epoch-checkpoint"), b"0\n2\n0 0\n7 1\n");
    let log = log.reopen();
    assert_eq!(log.latest_epoch().map(|entry| entry.epoch.0), Some(0));
}

#[test]
fn a_lying_sync_loses_only_the_tail_of_the_log() {
    for shutdown in [Shutdown::Clean, Shutdown::Unclean] {
        let mut log = Fixture::with(rolling());
        log.fill(9);
        log.flush();
        let size = batch(&[b"x"]).len();
        // The recovery point is 9, yet most of the second segment is zeros.
        log.disk.edit("orders-0/00000000000000000003.log", |bytes| bytes[size..].fill(0));
        log.disk.edit("orders-0/00000000000000000006.log", |bytes| bytes.fill(0));
        let log = Fixture::open(log.disk.clone(), rolling(), &options(9, shutdown));
        assert!(log.recovery.corrupt_before_recovery_point);
        assert_eq!((log.end_offset(), log.recovery_point().0), (Offset(4), log.end_offset().0));
        assert_eq!(log.contents().len(), 4);
    }
}

#[test]
fn a_last_segment_with_the_batches_of_another_is_truncated() {
    for shutdown in [Shutdown::Clean, Shutdown::Unclean] {
        // Without index entries, nothing but the offsets reveals the copy.
        let sparse = TopicConfig { index_interval_bytes: 4096, ..rolling() };
        let mut log = Fixture::with(sparse.clone());
        log.fill(8);
        log.flush();
        let first = log.disk.bytes(LOG);
        log.disk.edit("orders-0/00000000000000000006.log", |bytes| *bytes = first);
        let mut log = Fixture::open(log.disk.clone(), sparse, &options(8, shutdown));
        assert_eq!(log.recovery.truncated.map(|cut| cut.offset), Some(Offset(6)));
        assert_eq!((log.recovery_point(), log.contents().len()), (Offset(6), 6));
        assert_eq!(log.append(&batch(&[b"x"])).unwrap().first_offset, Offset(6));
    }
}

#[test]
fn a_last_batch_with_an_offset_outside_its_segment_is_truncated() {
    for offset in [-5, 2, 3 + (1 << 31)] {
        let mut log = Fixture::with(rolling());
        log.fill(5);
        log.flush();
        let size = batch(&[b"x"]).len();
        log.disk.edit("orders-0/00000000000000000003.log", |bytes| {
            retrial_protocol::batch::assign(&mut bytes[size..], Offset(offset), LeaderEpoch(0));
        });
        let log = Fixture::open(log.disk.clone(), rolling(), &options(5, Shutdown::Clean));
        assert!(log.recovery.corrupt_before_recovery_point, "{offset}");
        assert_eq!((log.end_offset(), log.contents().len()), (Offset(4), 4), "{offset}");
    }
}

#[test]
fn a_read_advances_although_a_damaged_offset_goes_back() {
    let mut log = Fixture::with(TopicConfig { index_interval_bytes: 4096, ..rolling() });
    log.fill(5);
    log.flush();
    // The first segment now has the offsets 0, 2, 0. After a clean shutdown, only the last segment is checked.
    let size = batch(&[b"x"]).len();
    log.disk.edit(LOG, |bytes| {
        retrial_protocol::batch::assign(&mut bytes[size..], Offset(2), LeaderEpoch(0));
        retrial_protocol::batch::assign(&mut bytes[2 * size..], Offset(0), LeaderEpoch(0));
    });
    let log = Fixture::open(log.disk.clone(), rolling(), &options(5, Shutdown::Clean));
    let read = log.read(Offset(1), 1 << 20, Offset(5), MinOneMessage::Yes).unwrap();
    assert_eq!((read.records.len(), read.next_offset), (2 * size, Offset(3)));
}

#[test]
fn a_start_beyond_the_end_empties_the_log() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"x"])).unwrap();
    let mut options = options(1, Shutdown::Unclean);
    options.log_start = Offset(10);
    let mut log = Fixture::open(log.disk.clone(), config(), &options);
    assert_eq!((log.start_offset(), log.end_offset()), (Offset(10), Offset(10)));
    assert_eq!(log.append(&batch(&[b"x"])).unwrap().first_offset, Offset(10));
}

#[test]
fn a_new_log_needs_no_recovery() {
    let log = Fixture::new();
    assert_eq!(log.recovery, Recovery { segments_scanned: 0, ..Recovery::default() });
    assert_eq!(log.end_offset(), Offset(0));
}
