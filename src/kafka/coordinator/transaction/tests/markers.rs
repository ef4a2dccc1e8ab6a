//! Markers that fail, and transactions that another coordinator ends.

use super::*;

#[test]
fn markers_are_repeated_until_they_are_written() {
    coordinator().with_a_producer().plays(transcript!(@r"
    add a p-0 p-1 p-2
        + t Ongoing 1000:0 [p-0 p-1 p-2]
        * began by 1000:0
        * added [p-0 p-1 p-2]
        a <- add p-0 ok p-1 ok p-2 ok
    abort a
        + t PrepareAbort 1000:1 [p-0 p-1 p-2]
        * abort prepared
        a <- end ok, then 1000:1
        ! abort 1000:1 [p-0 p-1 p-2] epoch 0 v2
    written p-0 NOT_LEADER_OR_FOLLOWER
        * p-0 has no marker after NotLeaderOrFollowerException
    written p-1
    written p-2 REQUEST_TIMED_OUT
        * p-2 has no marker after TimeoutException
    describe
        PrepareAbort 1000:1 timeout 60000 since 0 p-0,2
    tick 1s
        at 0.100s
        ! abort 1000:1 [p-0 p-2] epoch 0 v2
    written p-0 NOT_LEADER_OR_FOLLOWER
    tick 1s
        at 1.100s
        ! abort 1000:1 [p-0] epoch 0 v2
    written p-2
        * p-2 has its marker
    written p-0 UNSUPPORTED_FOR_MESSAGE_FORMAT
        * p-0 has its marker
        + t CompleteAbort 1000:1
        * abort completed
    "));
}

#[test]
fn the_end_of_a_transaction_is_repeated_until_it_is_written() {
    coordinator().with_a_prepared_commit().plays(transcript!(@r"
    hold
    written p-0
        + t CompleteCommit 1000:1
    fail NOT_ENOUGH_REPLICAS
    flow
    tick 1s
        at 0.100s
        + t CompleteCommit 1000:1
        * commit completed
    "));
}

#[test]
fn the_next_coordinator_resumes_a_prepared_transaction() {
    coordinator().with_a_producer().plays(transcript!(@r"
    add a p-0 p-1
        + t Ongoing 1000:0 [p-0 p-1]
        * began by 1000:0
        * added [p-0 p-1]
        a <- add p-0 ok p-1 ok
    restart
    describe
        Ongoing 1000:0 timeout 60000 since 0 p-0,1
    commit a
        + t PrepareCommit 1000:1 [p-0 p-1]
        * commit prepared
        a <- end ok, then 1000:1
        ! commit 1000:1 [p-0 p-1] epoch 1 v2
    written p-0
    restart
        ! commit 1000:1 [p-0 p-1] epoch 2 v2
    written p-1 TRANSACTION_COORDINATOR_FENCED # to the earlier coordinator
    written p-0
    written p-1
        + t CompleteCommit 1000:1
        * commit completed
    commit a as=1000:0
        a <- end ok, then 1000:1
    "));
}

#[test]
fn a_fenced_coordinator_leaves_the_transaction_to_the_next() {
    coordinator().with_a_prepared_commit().plays(transcript!(@r"
    written p-0 TRANSACTION_COORDINATOR_FENCED
    tick 60s
    restart
        ! commit 1000:1 [p-0] epoch 1 v2
    "));
}
