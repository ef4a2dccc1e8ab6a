//! Changes of the ISR, and writes while they are pending.

use super::*;

#[test]
fn a_lagging_follower_leaves_the_isr_and_rejoins() {
    cluster().with_one_record_fetched().plays(transcript!(@r"
    tick 25000
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    tick 10000
        b0: * [b2] should leave the ISR
        b0: proposes ISR [b0@0 b1@0] in epoch 0, partition epoch 0
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    tick 10000
    alter
    altered
        b0: * ISR [b0 b1] as of partition epoch 1
        b0: high watermark 1
        b0: a acknowledged
    fetch b2
        b2 sends: fetch from 1 after epoch 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b1@0 b2@0] in epoch 0, partition epoch 1
        b2 receives: nothing with high watermark 1
        b2: appends nothing
        b2: high watermark 1
    alter
    altered
        b0: * ISR [b0 b1 b2] as of partition epoch 2
    isr
        leader b0 ISR [b0 b1 b2] ELR []
    "));
}

#[test]
fn a_shrink_does_not_count_before_the_controller_says_so() {
    cluster().with_one_record_fetched().plays(transcript!(@r"
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    tick 29000
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    tick 16000
        b0: * [b2] should leave the ISR
        b0: proposes ISR [b0@0 b1@0] in epoch 0, partition epoch 0
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    produce b0
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: b0 with high watermark 0
        b1: appends b0
    fetch b1
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    alter
    altered
        b0: * ISR [b0 b1] as of partition epoch 1
        b0: high watermark 2
        b0: a acknowledged
        b0: b acknowledged
    "));
}

#[test]
fn a_replica_that_is_joining_the_isr_counts_for_the_high_watermark() {
    cluster().plays(transcript!(@r"
    fence b2
    see b0 b1
    unfence b2
    see b0 b1
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b1@-1 b2@0] in epoch 0, partition epoch 1
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    produce b0
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b0: low watermark moved
        b1 receives: a0 with high watermark 0
        b1: appends a0
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    alter
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: a0 with high watermark 0
        b2: appends a0
    fetch b2
        b2 sends: fetch from 1 after epoch 0 (epoch 0)
        b0: high watermark 1
        b0: a acknowledged
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    altered
        b0: * ISR [b0 b1 b2] as of partition epoch 2
    "));
}

#[test]
fn acks_all_is_rejected_below_the_minimum_isr() {
    cluster().plays(transcript!(@r"
    fence b1
    fence b2
    see b0
    produce b0
        NOT_ENOUGH_REPLICAS
    produce b0 acks=1
    unfence b1
    see b0
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b0: * b1 may join the ISR
        b0: proposes ISR [b0@0 b1@0] in epoch 0, partition epoch 2
        b0: low watermark moved
        b1 receives: a0 with high watermark 0
        b1: appends a0
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    alter
    altered
        b0: * ISR [b0 b1] as of partition epoch 3
        b0: high watermark 1
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 1
        b1: appends nothing
        b1: high watermark 1
    "));
}

/// This was possible before KIP-966. Since then it needs an increase of `min.insync.replicas` at the wrong moment.
#[test]
fn a_write_can_be_committed_with_too_few_in_sync() {
    let policy = ReplicaPolicy { under_min_isr: UnderMinIsr::Advances, ..Default::default() };
    World::new(Setup { policy, elr: Elr::Off, ..Setup::default() }).plays(transcript!(@r"
    fence b2
    see b0 b1
    produce b0
    fence b1
    see b0
        b0: high watermark 1
        b0: a NOT_ENOUGH_REPLICAS_AFTER_APPEND
    "));
}

#[test]
fn a_replica_the_controller_rejects_is_proposed_again() {
    cluster().plays(transcript!(@r"
    fence b2
    see b0 b1
    unfence b2
    see b0
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b1@-1 b2@0] in epoch 0, partition epoch 1
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    alter-fails INELIGIBLE_REPLICA
        b0 receives: INELIGIBLE_REPLICA
        b0: * the ISR stays
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b1@-1 b2@0] in epoch 0, partition epoch 1
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    alter-fails OPERATION_NOT_ATTEMPTED
        b0 receives: OPERATION_NOT_ATTEMPTED
        b0: * the ISR stays
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b1@-1 b2@0] in epoch 0, partition epoch 1
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    alter
    altered
        b0: * ISR [b0 b1 b2] as of partition epoch 2
    "));
}

#[test]
fn a_leader_behind_the_controller_waits_for_metadata() {
    cluster().plays(transcript!(@r"
    fence b2
    see b0
    unfence b2
    see b0
    fence b1
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b1@-1 b2@0] in epoch 0, partition epoch 1
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    alter
    altered
        b0 receives: INVALID_UPDATE_VERSION
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    see b0
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b2@0] in epoch 0, partition epoch 2
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    alter
    altered
        b0: * ISR [b0 b2] as of partition epoch 3
    isr
        leader b0 ISR [b0 b2] ELR []
    "));
}

#[test]
fn a_leader_of_an_old_epoch_changes_nothing() {
    cluster().with_b2_about_to_rejoin().plays(transcript!(@r"
    elect b1
    alter
    altered
        b0 receives: FENCED_LEADER_EPOCH
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    see b0
        b0: follows b1 in epoch 1
    isr
        leader b1 ISR [b0 b1] ELR []
    "));
}

#[test]
fn alter_partition_is_retried_after_a_retriable_error() {
    cluster().with_b2_about_to_rejoin().plays(transcript!(@r"
    alter-fails NOT_CONTROLLER
        b0 receives: NOT_CONTROLLER
        b0: proposes ISR [b0@0 b1@-1 b2@0] in epoch 0, partition epoch 1
    alter
    altered
        b0: * ISR [b0 b1 b2] as of partition epoch 2
    "));
}

/// b2 fetches while a request that b0 has abandoned is still in flight.
#[test]
fn one_request_at_a_time_even_when_metadata_overtakes_it() {
    cluster().with_b2_about_to_rejoin().plays(transcript!(@r"
    fence b1
    see b0
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    alter
    altered
        b0 receives: INVALID_UPDATE_VERSION
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b2@0] in epoch 0, partition epoch 2
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    alter
    altered
        b0: * ISR [b0 b2] as of partition epoch 3
    "));
}

/// b2 restarts, and b0 learns it later. A fetch from b2's previous incarnation arrives last.
#[test]
fn a_replica_with_an_old_broker_epoch_does_not_join_the_isr() {
    cluster().plays(transcript!(@r"
    fence b2
    see b0
    unfence b2
    see b0
    send b2
        b2 sends: fetch from 0 (epoch 0)
    kill b2
    restart b2
        b2: follows b0 in epoch 0
    unfence b2
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    see b0
    take b2
    give b2
        b2 receives: NOT_LEADER_OR_FOLLOWER
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b1@-1 b2@5] in epoch 0, partition epoch 1
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    alter
    altered
        b0: * ISR [b0 b1 b2] as of partition epoch 2
    isr
        leader b0 ISR [b0 b1 b2] ELR []
    "));
}

#[test]
fn a_broker_in_controlled_shutdown_does_not_join_the_isr() {
    cluster().plays(transcript!(@r"
    fence b2
    see b0
    unfence b2
    shut-down b2
    see b0
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    isr
        leader b0 ISR [b0 b1] ELR []
    "));
}

#[test]
fn a_write_waits_until_enough_are_in_sync_again() {
    cluster().plays(transcript!(@r"
    produce b0
    fence b2
    fence b1
    see b0
    unfence b1
    see b0
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b0: * b1 may join the ISR
        b0: proposes ISR [b0@0 b1@0] in epoch 0, partition epoch 2
        b0: low watermark moved
        b1 receives: a0 with high watermark 0
        b1: appends a0
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    alter
    altered
        b0: * ISR [b0 b1] as of partition epoch 3
        b0: high watermark 1
        b0: a acknowledged
    isr
        leader b0 ISR [b0 b1] ELR []
    "));
}

/// Found by the simulation: while b0 waits for a response, it receives metadata that it already knew from the previous
/// response. b2 must still count, however long it lags, because the controller may have added it to the ISR.
#[test]
fn metadata_known_already_withdraws_nothing() {
    cluster().plays(transcript!(@r"
    fence b1
    fence b2
    see b0
    unfence b1
    unfence b2
    see b0
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b0: * b1 may join the ISR
        b0: proposes ISR [b0@0 b1@0] in epoch 0, partition epoch 2
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    alter
    altered
        b0: * ISR [b0 b1] as of partition epoch 3
    fetch b2
        b2 sends: fetch from 0 (epoch 0)
        b0: * b2 may join the ISR
        b0: proposes ISR [b0@0 b1@0 b2@0] in epoch 0, partition epoch 3
        b0: low watermark moved
        b2 receives: nothing with high watermark 0
        b2: appends nothing
    alter
    tick 31000
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    see-next b0
    produce b0
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b1 receives: a0 with high watermark 0
        b1: appends a0
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b1 receives: nothing with high watermark 0
        b1: appends nothing
    isr
        leader b0 ISR [b0 b1 b2] ELR []
    "));
}

/// Each of b1's fetches is at the log end of the fetch before, so b1 is never further behind.
#[test]
fn a_follower_one_fetch_behind_a_busy_leader_stays() {
    cluster().plays(transcript!(@r"
    fence b2
    see b0
    produce b0 acks=1
    fetch b1
        b1 sends: fetch from 0 (epoch 0)
        b0: low watermark moved
        b1 receives: a0 with high watermark 0
        b1: appends a0
    tick 12000
    produce b0 acks=1
    fetch b1
        b1 sends: fetch from 1 after epoch 0 (epoch 0)
        b0: high watermark 1
        b1 receives: b0 with high watermark 0
        b1: appends b0
    tick 12000
    produce b0 acks=1
    fetch b1
        b1 sends: fetch from 2 after epoch 0 (epoch 0)
        b0: high watermark 2
        b1 receives: c0 with high watermark 1
        b1: appends c0
        b1: high watermark 1
    tick 12000
    produce b0 acks=1
    fetch b1
        b1 sends: fetch from 3 after epoch 0 (epoch 0)
        b0: high watermark 3
        b1 receives: d0 with high watermark 2
        b1: appends d0
        b1: high watermark 2
    tick 12000
    produce b0 acks=1
    fetch b1
        b1 sends: fetch from 4 after epoch 0 (epoch 0)
        b0: high watermark 4
        b1 receives: e0 with high watermark 3
        b1: appends e0
        b1: high watermark 3
    isr
        leader b0 ISR [b0 b1] ELR []
    "));
}
