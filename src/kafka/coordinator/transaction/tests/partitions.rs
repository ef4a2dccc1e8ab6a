//! AddPartitionsToTxn and AddOffsetsToTxn.

use super::*;

#[test]
fn a_transaction_grows_and_is_verified() {
    coordinator().with_a_producer().plays(transcript!(@r"
    verify a p-0
        a <- add p-0 TRANSACTION_ABORTABLE
    add a p-0 p-1
        + t Ongoing 1000:0 [p-0 p-1]
        * began by 1000:0
        * added [p-0 p-1]
        a <- add p-0 ok p-1 ok
    add a p-1
        a <- add p-1 ok
    offsets a 7
        + t Ongoing 1000:0 [__consumer_offsets-7 p-0 p-1]
        * added [__consumer_offsets-7]
        a <- offsets ok
    verify a p-0 q-0
        a <- add p-0 ok q-0 TRANSACTION_ABORTABLE
    commit a
        + t PrepareCommit 1000:1 [__consumer_offsets-7 p-0 p-1]
        * commit prepared
        a <- end ok, then 1000:1
        ! commit 1000:1 [__consumer_offsets-7 p-0 p-1] epoch 0 v2
    verify a p-0
        a <- add p-0 CONCURRENT_TRANSACTIONS
    verify a p-0 as=1000:0
        * fenced 1000:0
        a <- add p-0 PRODUCER_FENCED
    "));
}

#[test]
fn only_the_current_producer_adds_partitions() {
    coordinator().plays(transcript!(@r"
    add a p-0
        a <- add p-0 INVALID_PRODUCER_ID_MAPPING
    add a p-0 id=
        a <- add p-0 INVALID_REQUEST
    init a
        + t Empty 1000:0
        * initialized 1000:0
        a <- init 1000:0
    add a p-0 as=7:0
        a <- add p-0 INVALID_PRODUCER_ID_MAPPING
    offsets a 3 as=1000:1 v=1
        * fenced 1000:1
        a <- offsets INVALID_PRODUCER_EPOCH
    hold
    add a p-0
        + t Ongoing 1000:0 [p-0]
    add a p-0
        a <- add p-0 CONCURRENT_TRANSACTIONS
    verify a p-0
        a <- add p-0 TRANSACTION_ABORTABLE
    done
        * began by 1000:0
        * added [p-0]
        a <- add p-0 ok
    "));
}
