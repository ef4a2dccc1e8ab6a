//! EndTxn: the outcome, and how retries are recognised.

use super::*;

#[test]
fn each_end_gives_the_producer_its_next_epoch() {
    coordinator().with_a_producer().plays(transcript!(@r"
    add a p-0 p-1
        + t Ongoing 1000:0 [p-0 p-1]
        * began by 1000:0
        * added [p-0 p-1]
        a <- add p-0 ok p-1 ok
    commit a
        + t PrepareCommit 1000:1 [p-0 p-1]
        * commit prepared
        a <- end ok, then 1000:1
        ! commit 1000:1 [p-0 p-1] epoch 0 v2
    commit a as=1000:0
        a <- end CONCURRENT_TRANSACTIONS
    add a p-2
        a <- add p-2 CONCURRENT_TRANSACTIONS
    written p-1
    written p-0
        + t CompleteCommit 1000:1
        * commit completed
    commit a as=1000:0 # a retry
        a <- end ok, then 1000:1
    abort a as=1000:0
        a <- end INVALID_TXN_STATE
    commit a # there is no transaction
        a <- end INVALID_TXN_STATE
    abort a # there may have been one
        + t PrepareAbort 1000:2
        * abort prepared
        a <- end ok, then 1000:2
        + t CompleteAbort 1000:2
        * abort completed
    abort a as=1000:1
        a <- end ok, then 1000:2
    commit a as=1000:1
        * fenced 1000:1
        a <- end PRODUCER_FENCED
    commit a as=1000:0
        * fenced 1000:0
        a <- end PRODUCER_FENCED
    "));
}

#[test]
fn a_producer_that_has_not_begun_may_only_abort() {
    coordinator().plays(transcript!(@r"
    commit a
        a <- end INVALID_PRODUCER_ID_MAPPING
    commit a id=
        a <- end INVALID_REQUEST
    init a
        + t Empty 1000:0
        * initialized 1000:0
        a <- init 1000:0
    commit a
        a <- end INVALID_TXN_STATE
    abort a v=4
        a <- end INVALID_TXN_STATE
    abort a as=1000:-1
        * fenced 1000:-1
        a <- end PRODUCER_FENCED
    abort a
        + t PrepareAbort 1000:1
        * abort prepared
        a <- end ok, then 1000:1
        + t CompleteAbort 1000:1
        * abort completed
    "));
}

#[test]
fn a_producer_without_more_epochs_continues_with_a_new_id() {
    coordinator().plays(transcript!(@r"
    log 7:32766
    restart
    add a p-0 as=7:32766
        + t Ongoing 7:32766 [p-0]
        * began by 7:32766
        * added [p-0]
        a <- add p-0 ok
    commit a as=7:32766
        + t PrepareCommit 7:32767 [p-0]
        * commit prepared
        a <- end ok, then 1000:0
        ! commit 7:32767 [p-0] epoch 1 v2
    add a p-1
        a <- add p-1 CONCURRENT_TRANSACTIONS
    restart
        ! commit 7:32767 [p-0] epoch 2 v2
    written p-0 # by the first coordinator: the second ignores it
    written p-0
        + t CompleteCommit 1000:0
        * commit completed
    commit a as=7:32766
        a <- end ok, then 1000:0
    add a p-1
        + t Ongoing 1000:0 [p-1]
        * began by 1000:0
        * added [p-1]
        a <- add p-1 ok
    "));
}

#[test]
fn an_old_client_keeps_its_epoch() {
    coordinator().with_an_old_clients_transaction().plays(transcript!(@r"
    commit a v=4
        + t PrepareCommit 1000:0 [p-0]
        * commit prepared
        a <- end ok
        ! commit 1000:0 [p-0] epoch 0 v0
    abort a v=4
        a <- end CONCURRENT_TRANSACTIONS
    written p-0
        + t CompleteCommit 1000:0
        * commit completed
    commit a v=4
        a <- end ok
    abort a v=4
        a <- end INVALID_TXN_STATE
    abort a v=1 as=1000:3
        * fenced 1000:3
        a <- end INVALID_PRODUCER_EPOCH
    "));
}

#[test]
fn an_outcome_that_cannot_be_written_does_not_count() {
    coordinator().with_an_open_transaction().plays(transcript!(@r"
    hold
    commit a
        + t PrepareCommit 1000:1 [p-0]
    abort a
        a <- end CONCURRENT_TRANSACTIONS
    fail NOT_ENOUGH_REPLICAS
        a <- end COORDINATOR_NOT_AVAILABLE
    abort a
        + t PrepareAbort 1000:1 [p-0]
    tick 60s # the client does not wait longer
        at 60.000s
        a <- end COORDINATOR_NOT_AVAILABLE
    done
        * abort prepared
        ! abort 1000:1 [p-0] epoch 0 v2
    abort a as=1000:0
        a <- end CONCURRENT_TRANSACTIONS
    "));
}

#[test]
fn a_resigning_coordinator_responds_with_not_coordinator() {
    coordinator().with_a_producer().plays(transcript!(@r"
    hold
    add a p-0
        + t Ongoing 1000:0 [p-0]
    init b id=u
        + u Empty 1001:0
    resign
        a <- add p-0 NOT_COORDINATOR
        b <- init NOT_COORDINATOR
    "));
}
