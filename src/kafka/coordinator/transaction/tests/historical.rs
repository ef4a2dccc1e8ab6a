//! Historical bugs, and the anomalies that they allow.

use super::{super::policy::TransactionTimeoutAbort, *};

/// KAFKA-17754: the first EndTxn of a transaction was delayed, and its retry succeeded.
#[test]
fn a_late_commit_ends_the_next_transaction_of_an_old_client() {
    let transaction_version = TransactionVersion::V1;
    Driver::new(TransactionPolicy { transaction_version, ..TransactionPolicy::default() })
        .with_an_old_clients_transaction()
        .plays(transcript!(@r"
    commit a v=4
        + t PrepareCommit 1000:0 [p-0]
        * commit prepared
        a <- end ok
        ! commit 1000:0 [p-0] epoch 0 v0
    written p-0
        + t CompleteCommit 1000:0
        * commit completed
    add a p-0 v=3 # the next transaction
        + t Ongoing 1000:0 [p-0]
        * began by 1000:0
        * added [p-0]
        a <- add p-0 ok
    commit late v=4 as=1000:0
        + t PrepareCommit 1000:0 [p-0]
        * commit prepared
        late <- end ok
        ! commit 1000:0 [p-0] epoch 0 v0
    "));
}

#[test]
fn a_late_commit_does_not_affect_the_next_transaction() {
    coordinator().with_a_prepared_commit().plays(transcript!(@r"
    written p-0
        + t CompleteCommit 1000:1
        * commit completed
    add a p-0
        + t Ongoing 1000:1 [p-0]
        * began by 1000:1
        * added [p-0]
        a <- add p-0 ok
    commit late as=1000:0
        * fenced 1000:0
        late <- end PRODUCER_FENCED
    "));
}

/// KAFKA-6119: the producer was paused for longer than its timeout, and commits only the rest of its records.
#[test]
fn a_slow_producer_does_not_notice_that_its_transaction_was_aborted() {
    let transaction_timeout_abort = TransactionTimeoutAbort::SameEpoch;
    Driver::new(TransactionPolicy { transaction_timeout_abort, ..TransactionPolicy::default() })
        .with_an_old_clients_transaction()
        .plays(transcript!(@r"
    tick 70s
        at 70.000s
        + t PrepareAbort 1000:0 [p-0]
        * abort prepared, because it timed out
        ! abort 1000:0 [p-0] epoch 0 v0
    written p-0
        + t CompleteAbort 1000:0
        * abort completed
    add a p-1 v=3
        + t Ongoing 1000:0 [p-1]
        * began by 1000:0
        * added [p-1]
        a <- add p-1 ok
    commit a v=4
        + t PrepareCommit 1000:0 [p-1]
        * commit prepared
        a <- end ok
        ! commit 1000:0 [p-1] epoch 0 v0
    "));
}
