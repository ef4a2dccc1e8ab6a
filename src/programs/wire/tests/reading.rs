//! The positions of a consumer.

use super::*;

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// Returns a member that has begun at offset 10, received six records, and finished the first four.
fn at_work() -> Process {
    let mut app = Process::new();
    app.join("billing", "m", 1, &[0]);
    app.learn_commit("billing", 10);
    app.read(10, 6);
    (10..14).for_each(|it| app.wire.on_processed(&TopicPartition::new("orders", 0), Offset(it)));
    assert_eq!(app.take_events(), "joined 1 [0]; at 10 committed; polled [10, 11, 12, 13, 14, 15]");
    app
}

fn after_commit(offset: i64) -> Process {
    let mut app = at_work();
    let commit = app.commit("billing", offset);
    app.committed(commit, 0);
    app.take_events();
    app
}

fn fetches(mut app: Process, offset: i64) -> String {
    app.fetch(offset);
    app.take_events()
}

#[test]
fn a_commit_that_the_coordinator_gave_up_on_may_be_in_effect() {
    let after = |code| {
        let mut app = at_work();
        let commit = app.commit("billing", 14);
        app.committed(commit, code);
        app.take_events().to_lowercase()
    };
    let (coordinator_not_available, rebalance_in_progress) = (15, 27);
    assert!(after(coordinator_not_available).ends_with("unknown"));
    assert!(after(rebalance_in_progress).ends_with("failed"));
}

#[test]
fn a_consumer_may_fetch_again_what_it_has_not_finished() {
    assert_eq!(fetches(at_work(), 16), "");
    assert_eq!(fetches(at_work(), 14), "at 14 unhandled");
    assert_eq!(fetches(after_commit(16), 14), "at 14 unhandled", "auto-commit was ahead");
}

#[test]
fn a_fall_back_to_the_start_of_committed_work_gets_no_reason() {
    assert_eq!(fetches(after_commit(14), 10), "");
    let mut app = after_commit(14);
    app.look_up(EARLIEST, 10);
    app.read(10, 1);
    assert_eq!(app.take_events(), "polled [10]");
}

#[test]
fn other_moves_are_uncertain() {
    assert_eq!(fetches(at_work(), 10), "uncertain Positions; at 10 seek");
    assert_eq!(fetches(after_commit(14), 12), "uncertain Positions; at 12 seek");
    assert_eq!(fetches(at_work(), 20), "uncertain Positions; at 20 seek");
}

#[test]
fn a_lookup_or_an_abort_explains_a_move() {
    let mut app = after_commit(14);
    app.look_up(1_700_000_000_000, 10);
    assert_eq!(fetches(app, 10), "at 10 seek");
    let mut app = at_work();
    app.learn_commit("billing", 10);
    assert_eq!(fetches(app, 10), "at 10 seek");
    let mut app = at_work();
    app.request(3, &EndTxnRequest::default());
    assert_eq!(fetches(app, 10), "Abort; at 10 unhandled");
}

#[test]
fn an_end_of_the_log_is_a_reset_only_without_a_usable_position() {
    let mut app = at_work();
    app.look_up(LATEST, 30);
    assert_eq!(fetches(app, 30), "at 30 seek");
    let mut app = at_work();
    let fetch = app.fetch(16);
    let error = ResponseError::OffsetOutOfRange.code();
    app.respond_with(fetch, PartitionData::default().with_error_code(error));
    app.look_up(LATEST, 30);
    assert_eq!(fetches(app, 30), "OffsetOutOfRangeException; polled []; at 30 reset-to-latest");
}

#[test]
fn a_reset_comes_before_the_commit_of_its_offset() {
    let mut app = Process::new();
    app.join("billing", "m", 1, &[0]);
    app.learn_commit("billing", -1);
    app.look_up(LATEST, 4);
    app.look_up(EARLIEST, 0);
    app.commit("billing", 4);
    assert_eq!(fetches(app, 4), "joined 1 [0]; at 4 reset-to-latest; commit 4");
}

#[test]
fn a_late_commit_does_not_hide_the_offset_that_the_consumer_was_given() {
    let mut app = at_work();
    app.join("billing", "m", 2, &[0]);
    app.learn_commit("billing", 10);
    let commit = app.commit("billing", 14);
    app.committed(commit, 0);
    app.take_events();
    assert_eq!(fetches(app, 10), "at 10 committed");
}

#[test]
fn a_response_belongs_to_the_offset_of_its_request() {
    let mut app = at_work();
    let old = app.fetch(16);
    app.join("billing", "m", 2, &[0]);
    app.learn_commit("billing", 14);
    let new = app.on(2).fetch(14);
    app.take_events();
    app.fetched(old, 16, 1);
    app.fetched(new, 14, 3);
    assert_eq!(app.take_events(), "polled []; polled [14, 15, 16]");
}

#[test]
fn a_client_may_keep_a_response_over_a_rebalance() {
    let mut app = at_work();
    let old = app.fetch(16);
    app.rejoin("billing", "m");
    app.fetched(old, 16, 2);
    app.join("billing", "m", 2, &[0]);
    app.learn_commit("billing", 16);
    app.take_events();
    assert_eq!(fetches(app, 18), "at 16 committed; polled [16, 17]");
}

#[test]
fn a_commit_without_a_response_has_an_unknown_outcome() {
    let mut app = at_work();
    app.commit("billing", 14);
    app.disconnect();
    assert_eq!(app.take_events(), "commit 14; unknown");
}

#[test]
fn a_consumer_without_a_group_is_the_machines_own() {
    let mut app = Process::new();
    app.read(3, 1);
    let commit = app.commit("billing", 4);
    app.committed(commit, ResponseError::UnknownMemberId.code());
    assert_eq!(app.take_events(), "at 3 seek; polled [3]; commit 4; failed");
}

#[test]
fn a_restore_consumer_does_not_move_the_member() {
    let mut app = at_work();
    app.client = "restore";
    app.on(2).read(0, 3);
    app.client = "c";
    app.on(1).read(16, 1);
    assert_eq!(app.take_events(), "polled [16]");
}

#[test]
fn a_fetch_session_outlives_its_connection() {
    let mut app = at_work();
    let full = app.request(11, &fetch_request(16).with_session_epoch(0));
    app.respond(full, &FetchResponse::default().with_session_id(7));
    app.disconnect();
    // It omits the partition, whose offset has not changed.
    let incremental = FetchRequest::default().with_session_id(7).with_session_epoch(1);
    let fetch = app.on(9).request(11, &incremental);
    app.fetched(fetch, 16, 2);
    assert_eq!(fetches(app, 18), "polled []; polled [16, 17]");
}
