//! InitProducerId: new ids and epochs, fencing, and recovery of open transactions.

use super::*;

#[test]
fn a_new_producer_fences_the_earlier_one() {
    coordinator().with_a_producer().plays(transcript!(@r"
    init b
        + t Empty 1000:1
        * initialized 1000:1
        b <- init 1000:1
    add a p-0
        * fenced 1000:0
        a <- add p-0 PRODUCER_FENCED
    add a p-0 v=1
        * fenced 1000:0
        a <- add p-0 INVALID_PRODUCER_EPOCH
    abort a v=4
        * fenced 1000:0
        a <- end PRODUCER_FENCED
    init c id=u
        + u Empty 1001:0
        * initialized 1001:0
        c <- init 1001:0
    "));
}

#[test]
fn a_new_producer_waits_until_the_open_transaction_is_aborted() {
    coordinator().with_an_open_transaction().plays(transcript!(@r"
    init b
        + t PrepareAbort 1000:1 [p-0]
        * abort prepared, for a new producer
        b <- init CONCURRENT_TRANSACTIONS
        ! abort 1000:1 [p-0] epoch 0 v2
    init b
        b <- init CONCURRENT_TRANSACTIONS
    written p-0
        + t CompleteAbort 1000:1
        * abort completed
    init b
        + t Empty 1000:2
        * initialized 1000:2
        b <- init 1000:2
    commit a
        * fenced 1000:0
        a <- end PRODUCER_FENCED
    "));
}

#[test]
fn before_version_2_fencing_increments_the_epoch_as_well() {
    let transaction_version = TransactionVersion::V1;
    Driver::new(TransactionPolicy { transaction_version, ..TransactionPolicy::default() })
        .with_an_old_clients_transaction()
        .plays(transcript!(@r"
    init b
        + t PrepareAbort 1000:1 [p-0]
        * abort prepared, for a new producer
        b <- init CONCURRENT_TRANSACTIONS
        ! abort 1000:1 [p-0] epoch 0 v0
    written p-0
        + t CompleteAbort 1000:1
        * abort completed
    abort a v=4
        * fenced 1000:0
        a <- end PRODUCER_FENCED
    init b
        + t Empty 1000:2
        * initialized 1000:2
        b <- init 1000:2
    "));
}

#[test]
fn a_producer_continues_after_an_error() {
    coordinator().with_a_producer().plays(transcript!(@r"
    init a continue=yes
        + t Empty 1000:1
        * initialized 1000:1
        a <- init 1000:1
    init a as=1000:0 # the response was lost
        + t Empty 1000:1
        * initialized 1000:1
        a <- init 1000:1
    init b
        + t Empty 1000:2
        * initialized 1000:2
        b <- init 1000:2
    init a continue=yes
        * fenced 1000:1
        a <- init PRODUCER_FENCED
    init a continue=yes v=3
        * fenced 1000:1
        a <- init INVALID_PRODUCER_EPOCH
    init a as=7:0
        * fenced 7:0
        a <- init PRODUCER_FENCED
    init a as=7:0 id=u # the id has expired
        + u Empty 1001:0
        * initialized 1001:0
        a <- init 1001:0
    "));
}

#[test]
fn a_producer_without_more_epochs_gets_a_new_id() {
    coordinator().plays(transcript!(@r"
    log 7:32766
    restart
    init a as=7:32766
        + t Empty 1000:0
        * initialized 1000:0
        a <- init 1000:0
    init a as=7:32766 # the response was lost
        + t Empty 1000:0
        * initialized 1000:0
        a <- init 1000:0
    log 7:32766
    restart
    init b
        + t Empty 1001:0
        * initialized 1001:0
        b <- init 1001:0
    "));
}

#[test]
fn invalid_requests_are_rejected() {
    coordinator().plays(transcript!(@r"
    init a id=
        a <- init INVALID_REQUEST
    init a as=1000:-1
        a <- init INVALID_REQUEST
    init a timeout=0
        a <- init INVALID_TRANSACTION_TIMEOUT
    init a timeout=900001
        a <- init INVALID_TRANSACTION_TIMEOUT
    init a keep=yes
        a <- init UNSUPPORTED_VERSION
    init a timeout=0 two-phase=yes
        + t Empty 1000:0
        * initialized 1000:0
        a <- init 1000:0
    describe
        Empty 1000:0 timeout 2147483647 since -1
    "));
}

#[test]
fn an_id_whose_first_record_is_lost_does_not_exist() {
    coordinator().plays(transcript!(@r"
    hold
    init a
        + t Empty 1000:0
    init b
        b <- init CONCURRENT_TRANSACTIONS
    fail NOT_LEADER_OR_FOLLOWER
        a <- init NOT_COORDINATOR
    describe
        TRANSACTIONAL_ID_NOT_FOUND
    "));
}
