//! When a flush is due, and what it covers.

use super::*;

fn at(millis: u64) -> Instant {
    Instant::default() + Duration::from_millis(millis)
}

/// Performs the flushes that are due, and returns the recovery point.
fn flush_due(log: &mut Fixture) -> Offset {
    while let Some(pending) = log.due_flush() {
        log.finish(pending);
    }
    log.recovery_point()
}

/// Syncs everything at that time, and returns the recovery point.
fn flush_all(log: &mut Fixture, time: Instant) -> Offset {
    let pending = log.begin_flush();
    let result = now(pending.sync());
    log.complete_flush(pending, result, time).unwrap();
    log.recovery_point()
}

#[test]
fn nothing_but_epochs_is_flushed_by_default() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"x"])).unwrap();
    assert!(log.needs_flush());
    assert_eq!(flush_due(&mut log), Offset(0));
    assert!(!log.needs_flush() && !log.flush_interval_elapsed(Instant::FAR_FUTURE));
}

#[test]
fn flush_messages_counts_records() {
    let mut log = Fixture::with(TopicConfig { flush_messages: Some(3), ..config() });
    assert!(!log.append(&batch(&[b"x", b"y"])).unwrap().must_flush);
    assert!(log.append(&batch(&[b"z"])).unwrap().must_flush);
    assert_eq!(flush_all(&mut log, at(0)), Offset(3));
    assert!(!log.append(&batch(&[b"x"])).unwrap().must_flush);
}

#[test]
fn a_record_is_not_acknowledged_before_its_sync() {
    let mut log = Fixture::with(TopicConfig { flush_messages: Some(3), ..config() });
    log.append(&batch(&[b"x", b"y"])).unwrap();
    assert_eq!(log.acknowledged_end(), Offset(2));
    log.append(&batch(&[b"z"])).unwrap();
    assert_eq!(log.acknowledged_end(), Offset(0));
    flush_all(&mut log, at(0));
    assert_eq!(log.acknowledged_end(), Offset(3));
}

/// Confirmed on Apache Kafka 4.4, whose follower also syncs as part of the append.
#[test]
fn flush_messages_counts_in_a_follower() {
    let mut leader = Fixture::new();
    leader.append(&batch(&[b"x", b"y"])).unwrap();
    leader.append(&batch(&[b"z"])).unwrap();
    let records = leader.disk.bytes(&format!("{DIR}/00000000000000000000.log"));
    let first = BatchHeader::parse(&records).unwrap().size();
    let mut log = Fixture::with(TopicConfig { flush_messages: Some(3), ..config() });
    log.append_as_follower(&records[..first], WallTime(0)).unwrap();
    assert!(!log.awaits_sync());
    log.append_as_follower(&records[first..], WallTime(0)).unwrap();
    assert!(log.awaits_sync());
    assert_eq!(flush_all(&mut log, at(0)), Offset(3));
    assert!(!log.awaits_sync());
}

#[test]
fn flush_ms_counts_from_the_last_flush() {
    let interval = Some(Duration::from_millis(50));
    let mut log = Fixture::with(TopicConfig { flush_interval: interval, ..config() });
    assert!(!log.flush_interval_elapsed(at(60)), "there is nothing to flush");
    flush_all(&mut log, at(10));
    log.append(&batch(&[b"x"])).unwrap();
    assert!(!log.flush_interval_elapsed(at(59)));
    assert!(log.flush_interval_elapsed(at(60)));
    flush_all(&mut log, at(60));
    assert!(!log.flush_interval_elapsed(at(200)));
}

#[test]
fn a_rolled_segment_is_flushed_soon() {
    let size = batch(&[b"x"]).len() as u32;
    let mut log = Fixture::with(TopicConfig { segment_bytes: 2 * size, ..config() });
    log.fill(3);
    assert!(log.needs_flush());
    assert_eq!(flush_due(&mut log), Offset(2));
}

#[test]
fn a_flush_covers_the_unfinished_work_of_an_earlier_one() {
    let mut log = Fixture::with(TopicConfig { flush_messages: Some(1), ..config() });
    assert!(log.append(&sequenced(1, 0, 0, b"x")).unwrap().must_flush);
    let first = log.begin_flush();
    // There is nothing more to flush, but the record is not durable yet, and neither is its duplicate.
    assert!(log.due_flush().is_none());
    assert!(log.append(&sequenced(1, 0, 0, b"x")).unwrap().must_flush);
    let second = log.begin_flush();
    log.finish(second);
    // The first flush stores the epochs; the recovery point does not move without them.
    assert_eq!(log.recovery_point(), Offset(0));
    log.finish(first);
    assert_eq!(log.recovery_point(), Offset(1));
    assert!(!log.append(&sequenced(1, 0, 0, b"x")).unwrap().must_flush);
}

#[test]
fn an_append_after_one_that_is_being_synced_is_synced_too() {
    let mut log = Fixture::with(TopicConfig { flush_messages: Some(3), ..config() });
    assert!(log.append(&batch(&[b"x", b"y", b"z"])).unwrap().must_flush);
    let first = log.begin_flush();
    assert!(log.append(&batch(&[b"x", b"y", b"z"])).unwrap().must_flush);
    let second = log.begin_flush();
    log.finish(first);
    // If this record did not wait, readers would see it and the three records before it, none of which are durable.
    assert!(log.append(&batch(&[b"x"])).unwrap().must_flush);
    log.finish(second);
    assert!(!log.append(&batch(&[b"x"])).unwrap().must_flush);
}

#[test]
fn the_recovery_point_does_not_pass_an_epoch_missing_from_the_checkpoint() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"x"])).unwrap();
    let first = log.begin_flush();
    let wall = WallTime(1_000);
    log.append_from(AppendOrigin::Client, &batch(&[b"y"]), LeaderEpoch(4), wall).unwrap();
    let second = log.begin_flush();
    log.finish(second);
    assert_eq!(log.recovery_point(), Offset(0), "the first flush writes the first epoch");
    log.finish(first);
    assert_eq!(log.recovery_point(), Offset(1), "the second epoch is in no file yet");
    assert!(!log.is_durable());
    let third = log.due_flush().unwrap();
    assert!(third.upto() < Offset(2), "what it holds was synced by the second");
    log.finish(third);
    assert_eq!(log.recovery_point(), Offset(2));
    assert!(log.is_durable());
}

#[test]
fn synced_records_are_not_flushed_again_while_epochs_are_written() {
    let mut log = Fixture::with(TopicConfig { flush_messages: Some(1), ..config() });
    log.append(&batch(&[b"x"])).unwrap();
    let first = log.begin_flush();
    log.append(&batch(&[b"y"])).unwrap();
    let second = log.begin_flush();
    log.finish(second);
    assert_eq!((log.recovery_point(), log.acknowledged_end()), (Offset(0), Offset(0)));
    assert!(!log.needs_flush());
    log.finish(first);
    assert_eq!((log.recovery_point(), log.acknowledged_end()), (Offset(2), Offset(2)));
}

#[test]
fn a_start_that_moves_during_a_flush_holds_nothing_back() {
    let mut log = Fixture::with(TopicConfig { flush_messages: Some(2), ..config() });
    log.append(&batch(&[b"x"])).unwrap();
    flush_all(&mut log, at(0));
    log.append(&batch(&[b"y"])).unwrap();
    let pending = log.begin_flush();
    log.set_high_watermark(Offset(2));
    log.advance_start_offset(Offset(1)).unwrap();
    log.finish(pending);
    assert_eq!((log.recovery_point(), log.acknowledged_end()), (Offset(2), Offset(2)));
    assert!(!log.is_durable(), "the file of epochs has the start of before");
}

#[test]
fn a_flush_that_was_dropped_leaves_its_epochs_to_the_next() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"x"])).unwrap();
    drop(log.begin_flush());
    let next = log.begin_flush();
    log.finish(next);
    assert!(log.is_durable());
    let path = format!("{DIR}/leader-epoch-checkpoint");
    assert_eq!(log.disk.bytes(&path), b"0\n1\n0 0\n");
}

#[test]
fn a_failed_sync_poisons_the_log() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"x"])).unwrap();
    let pending = log.begin_flush();
    let failed = LogError::Io {
        action: "sync",
        path: "orders-0/00000000000000000000.log".into(),
        source: std::io::Error::other("no"),
    };
    assert!(log.complete_flush(pending, Err(failed), at(0)).is_err());
    assert!(log.append(&batch(&[b"x"])).is_err());
    assert_eq!(log.recovery_point(), Offset(0));
}

#[test]
fn an_abandoned_log_changes_no_file() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"x"])).unwrap();
    let pending = log.begin_flush();
    log.abandon();
    let before = log.disk.list(DIR).unwrap();
    // Another log may have the directory's name now, and this flush would replace its `leader-epoch-checkpoint`.
    assert!(now(pending.sync()).is_err());
    assert!(log.append(&batch(&[b"y"])).is_err());
    assert!(log.expire(WallTime(i64::MAX)).is_err());
    assert!(log.close_clean().is_err());
    assert_eq!(log.disk.list(DIR).unwrap(), before);
}

#[test]
fn a_flush_does_not_cover_records_appended_after_a_truncation() {
    let mut log = Fixture::new();
    log.append(&batch(&[b"x", b"y"])).unwrap();
    let pending = log.begin_flush();
    log.truncate_to(Offset(0), retrial_env::WallTime(0)).unwrap();
    log.append(&batch(&[b"z", b"z"])).unwrap();
    log.finish(pending);
    assert_eq!(log.recovery_point(), Offset(0));
}
