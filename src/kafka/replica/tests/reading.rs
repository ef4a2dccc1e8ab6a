//! Which records clients may read, and from which replica.

use super::*;

/// KIP-207: its high watermark may be below records that its predecessor has committed.
#[test]
fn a_new_leader_does_not_know_the_latest_offset_at_once() {
    cluster().with_one_record_fetched().plays(transcript!(@r"
    send b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
    take b1
    send b2
        b2 sends: fetch from 1 after epoch 0 (epoch 0)
    take b2
        b0: high watermark 1
        b0: a acknowledged
    latest b0
        1
    latest b0 stable 0
        0
    elect b1
    see b1 b2
        b1: leads in epoch 1
        b2: follows b1 in epoch 1
    latest b1
        OFFSET_NOT_AVAILABLE
    latest b1 stable 0
        OFFSET_NOT_AVAILABLE
    fetch b2
        b2 sends: fetch from 1 after epoch 0 (epoch 1)
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    latest b1
        OFFSET_NOT_AVAILABLE
    see b0
        b0: follows b1 in epoch 1
    fetch b0
        b0 sends: fetch from 1 after epoch 0 (epoch 1)
        b1: high watermark 1
        b1: low watermark moved
        b0 receives: nothing with high watermark 0
        b0: appends nothing
        b0: high watermark 0
    latest b1
        1
    "));
}

/// A new epoch begins at the end of the log, even if the same broker led before.
#[test]
fn a_leader_in_a_new_epoch_does_not_know_the_latest_offset_at_once() {
    cluster().plays(transcript!(@r"
    produce b0
    latest b0
        0
    elect b1
    elect b0
    see b0
        b0: leads in epoch 2
    latest b0
        OFFSET_NOT_AVAILABLE
    "));
}

#[test]
fn followers_serve_records_below_their_high_watermark() {
    cluster().with_two_records_fetched().plays(transcript!(@r"
    read b1 0
        UpTo(Offset(0))
    fetch b1 b2
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
        b2 sends: fetch from 2 after epoch 0 (epoch 0)
        b0: high watermark 2
        b0: a acknowledged
        b0: b acknowledged
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    fetch b1
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 2
        b1: appends nothing
        b1: high watermark 2
    read b1 0
        UpTo(Offset(2))
    read b1 0 stable 1
        UpTo(Offset(1))
    read b1 2 stable 1
        UpTo(Offset(1))
    read b1 3
        OFFSET_OUT_OF_RANGE
    latest b1
        NOT_LEADER_OR_FOLLOWER
    latest b1 any
        2
    "));
}

/// A replica qualifies only if it is in sync and has the offset.
#[test]
fn a_reader_is_sent_to_a_replica_in_its_rack() {
    cluster().with_one_record_fetched().plays(transcript!(@r"
    near b0 r1 0
        b1
    fetch b1 b2
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
        b2 sends: fetch from 1 after epoch 0 (epoch 0)
        b0: high watermark 1
        b0: a acknowledged
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    near b0 r1 0
        b1
    near b0 r1 1
        b1
    near b0 r1 2
        the leader
    near b0 r0 0
        the leader
    near b0 r9 0
        the leader
    fence b1
    see b0
    near b0 r1 0
        the leader
    "));
}

#[test]
fn the_leader_reports_the_end_of_an_epoch() {
    cluster().with_one_record_fetched().plays(transcript!(@r"
    elect b1
    see b1
        b1: leads in epoch 1
    produce b1
    end b1 0
        epoch 0 ends at 1
    end b1 1
        epoch 1 ends at 2
    end b1 2
        unknown epoch
    end b2 0
        NOT_LEADER_OR_FOLLOWER
    "));
}

/// DeleteRecords waits for the low watermark.
#[test]
fn a_new_log_start_reaches_all_replicas() {
    cluster().with_two_records_fetched().plays(transcript!(@r"
    fetch b1 b2
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
        b2 sends: fetch from 2 after epoch 0 (epoch 0)
        b0: high watermark 2
        b0: a acknowledged
        b0: b acknowledged
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    fetch b1 b2
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 2
        b1: appends nothing
        b1: high watermark 2
        b2 sends: fetch from 2 after epoch 0 (epoch 0)
        b2 receives: nothing with high watermark 2
        b2: appends nothing
        b2: high watermark 2
    delete-records b0 1
    fetch b1
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 2
        b1: appends nothing
        b1: log starts at 1
    fetch b2
        b2 sends: fetch from 2 after epoch 0 (epoch 0)
        b2 receives: nothing with high watermark 2
        b2: appends nothing
        b2: log starts at 1
    fetch b1
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 2
        b1: appends nothing
    fetch b2
        b2 sends: fetch from 2 after epoch 0 (epoch 0)
        b0: low watermark moved
        b2 receives: nothing with high watermark 2
        b2: appends nothing
    logs
        b0 1: b0 |
        b1 1: b0 |
        b2 1: b0 |
    "));
}
