//! Elections, and the truncation of diverging logs.

use super::*;

/// A follower learns of a commit with its next fetch.
#[test]
fn a_write_is_committed_once_the_whole_isr_fetches_past_it() {
    cluster().plays(transcript!(@r"
    produce b0
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b1 receives: a0 with high watermark 0
        b1: appends a0
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: low watermark moved
        b2 receives: a0 with high watermark 0
        b2: appends a0
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    fetch b2
        b2 sends: fetch from 1 after epoch 0 (epoch 0)
        b0: high watermark 1
        b0: a acknowledged
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 1
        b1: appends nothing
        b1: high watermark 1
    logs
        b0 0: a0 |
        b1 0: a0 |
        b2 0:  | a0
    "));
}

#[test]
fn a_former_leader_truncates_records_that_its_successor_lacks() {
    cluster().with_one_record_fetched().plays(transcript!(@r"
    produce b0 acks=1
    elect b1
    see b1 b2 b0
        b1: leads in epoch 1
        b2: follows b1 in epoch 1
        b0: follows b1 in epoch 1
    produce b1
    fetch b0
        b0 sends: fetch from 2 after epoch 0 (epoch 1)
        b0 receives: diverging: epoch 0 ends at 1
        b0: truncates to 1
    fetch b0
        b0 sends: fetch from 1 after epoch 0 (epoch 1)
        b0 receives: c1 with high watermark 0
        b0: appends c1
    logs
        b0 0:  | a0 c1
        b1 0:  | a0 c1
        b2 0:  | a0
    "));
}

/// b1 has an epoch that b0 does not know, and ended the epoch before it earlier.
#[test]
fn logs_that_diverge_twice_are_truncated_in_two_steps() {
    cluster().with_one_record_fetched().plays(transcript!(@r"
    produce b0 acks=1
    produce b0 acks=1
    elect b1
    see b1
        b1: leads in epoch 1
    produce b1 acks=1
    elect b0
    see b0
        b0: leads in epoch 2
    produce b0 acks=1
    elect b1
    see b1 b0
        b1: leads in epoch 3
        b0: follows b1 in epoch 3
    produce b1
    fetch b0
        b0 sends: fetch from 4 after epoch 2 (epoch 3)
        b0 receives: diverging: epoch 1 ends at 2
        b0: truncates to 3
    fetch b0
        b0 sends: fetch from 3 after epoch 0 (epoch 3)
        b0 receives: diverging: epoch 0 ends at 1
        b0: truncates to 1
    fetch b0
        b0 sends: fetch from 1 after epoch 0 (epoch 3)
        b0 receives: d1 f3 with high watermark 0
        b0: appends d1 f3
    logs
        b0 0:  | a0 d1 f3
        b1 0:  | a0 d1 f3
        b2 0:  | a0
    "));
}

/// b0's metadata is late: epoch 1 had another leader. Its followers must fetch again before it commits.
#[test]
fn a_leader_that_missed_an_epoch_waits_for_new_fetches() {
    cluster().with_one_record_fetched().plays(transcript!(@r"
    elect b1
    elect b0
    see b0 b1 b2
        b0: leads in epoch 2
        b1: follows b0 in epoch 2
        b2: follows b0 in epoch 2
    fetch b1 b2
        b1 sends: fetch from 1 after epoch 0 (epoch 2)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
        b2 sends: fetch from 1 after epoch 0 (epoch 2)
        b0: high watermark 1
        b0: low watermark moved
        b0: a acknowledged
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 2)
        b1 receives: nothing with high watermark 1
        b1: appends nothing
        b1: high watermark 1
    "));
}

#[test]
fn a_follower_without_a_leader_does_not_fetch() {
    cluster().plays(transcript!(@r"
    fence b1
    fence b2
    see b1
    fence b0
    see b1
        b1: has no leader in epoch 1
    send b1
        b1 sends: nothing
    isr
        leader none ISR [] ELR [b0 b2]
    unfence b1
    isr
        leader none ISR [] ELR [b0 b2]
    see b1 b2
        b2: has no leader in epoch 1
    fetch b2
        b2 sends: nothing
    "));
}

/// The record was committed. An unclean election loses it, and the high watermark of b0 falls.
#[test]
fn an_unclean_election_truncates_the_other_logs() {
    cluster().plays(transcript!(@r"
    fence b2
    see b0 b1 b2
    produce b0
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b0: low watermark moved
        b1 receives: a0 with high watermark 0
        b1: appends a0
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b0: high watermark 1
        b0: a acknowledged
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    logs
        b0 0: a0 |
        b1 0:  | a0
        b2 0:  |
    elect-unclean b2
        ! b2 may lead and lacks what was committed
    unfence b2
    see b2 b0
        b2: leads in epoch 1
        b0: follows b2 in epoch 1
    "));
}

/// All replicas fetch records, a checkpoint follows, then more records, and the leader dies.
#[test]
fn a_restarted_broker_begins_at_its_checkpoint() {
    cluster().with_one_record_fetched().plays(transcript!(@r"
    fetch b1 b2
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
        b2 sends: fetch from 1 after epoch 0 (epoch 0)
        b0: high watermark 1
        b0: a acknowledged
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    checkpoint b0
    produce b0
    fetch b1 b2
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: b0 with high watermark 1
        b1: appends b0
        b1: high watermark 1
        b2 sends: fetch from 1 after epoch 0 (epoch 0)
        b2 receives: b0 with high watermark 1
        b2: appends b0
        b2: high watermark 1
    fetch b1 b2
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 1
        b1: appends nothing
        b2 sends: fetch from 2 after epoch 0 (epoch 0)
        b0: high watermark 2
        b0: b acknowledged
        b2 receives: nothing with high watermark 1
        b2: appends nothing
    kill b0
    restart b0
        b0: follows b1 in epoch 1
    see b1 b2
        b1: leads in epoch 1
        b2: follows b1 in epoch 1
    fetch b0 b2
        b0 sends: fetch from 2 after epoch 0 (epoch 1)
        b0 receives: nothing with high watermark 1
        b0: appends nothing
        b2 sends: fetch from 2 after epoch 0 (epoch 1)
        b1: high watermark 2
        b1: low watermark moved
        b2 receives: nothing with high watermark 1
        b2: appends nothing
    fetch b0
        b0 sends: fetch from 2 after epoch 0 (epoch 1)
        b0 receives: nothing with high watermark 2
        b0: appends nothing
        b0: high watermark 2
    logs
        b0 0: a0 b0 |
        b1 0: a0 b0 |
        b2 0: a0 | b0
    "));
}
