//! Transactions that take too long, and transactional ids that are not used.

use super::*;

#[test]
fn a_transaction_that_takes_too_long_is_aborted_and_its_producer_fenced() {
    coordinator().with_an_open_transaction().plays(transcript!(@r"
    tick 80s
        at 70.000s
        + t PrepareAbort 1000:1 [p-0]
        * abort prepared, because it timed out
        ! abort 1000:1 [p-0] epoch 0 v2
    written p-0
        + t CompleteAbort 1000:1
        * abort completed
    add a p-1
        * fenced 1000:0
        a <- add p-1 PRODUCER_FENCED
    commit a
        * fenced 1000:0
        a <- end PRODUCER_FENCED
    "));
}

#[test]
fn a_transaction_with_two_phase_commit_never_times_out() {
    coordinator().plays(transcript!(@r"
    init a two-phase=yes
        + t Empty 1000:0
        * initialized 1000:0
        a <- init 1000:0
    add a p-0
        + t Ongoing 1000:0 [p-0]
        * began by 1000:0
        * added [p-0]
        a <- add p-0 ok
    tick 9000s
    describe
        Ongoing 1000:0 timeout 2147483647 since 0 p-0
    "));
}

#[test]
fn an_unused_id_is_removed() {
    coordinator().with_a_producer().plays(transcript!(@r"
    tick 3600s
    init b id=u
        + u Empty 1001:0
        * initialized 1001:0
        b <- init 1001:0
    tick 604000s
        at 604800.000s
        + t removed
        * t expired
    restart
    describe
        TRANSACTIONAL_ID_NOT_FOUND
    commit a
        a <- end INVALID_PRODUCER_ID_MAPPING
    init a continue=yes
        + t Empty 1002:0
        * initialized 1002:0
        a <- init 1002:0
    hold
    tick 3600s
        at 611200.000s
        + u removed
    init b id=u
        b <- init CONCURRENT_TRANSACTIONS
    fail NOT_ENOUGH_REPLICAS
    init b id=u
        + u Empty 1001:1
    "));
}
