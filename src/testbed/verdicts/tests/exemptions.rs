//! Tests that each exemption of the guarantees is counted, and covers no more than its scope.

use retrial_plan::Exemption;

use super::check_cases;

#[test]
fn a_verdict_counts_what_it_leaves_out() {
    check_cases(CASES);
}

#[test]
fn every_exemption_of_the_guarantees_has_a_case() {
    for exemption in Exemption::ALL.iter().take_while(|it| **it != Exemption::UncleanElection) {
        assert!(CASES.contains(&format!("excluded ({exemption})")), "{exemption}");
    }
}

const CASES: &str = "
    # compaction
    compacts-orders
    c makes b1
    shop acks 0..1
    eraser acks 2=eraser#0
    b1 compacts 3 without 0
    wait 60000
    b1 compacts 3 without 0 2
    log 1 end=3
    = holds orders acked-records-survive
    ! holds: 1 record checked without faults; 2 sent records not covered; 1 excluded (superseded-by-compaction); 1 excluded (tombstone-expired)
    * log 1 => log orders-0@ end=3
    = violated orders acked-records-survive
    A shorter retention counts from the step that requests it.
    * wait 60000 => plans={\"alter-config\":{\"topic\":\"orders\",\"config\":{\"delete.retention.ms\":\"0\"}}}; step 0
    = holds orders acked-records-survive
    * wait 60000 => plans={\"alter-config\":{\"topic\":\"orders\",\"config\":{\"delete.retention.ms\":\"0\"}}}
    = violated orders acked-records-survive

    # retention
    c makes b1
    shop acks 0..2
    b1 expires 2
    billing/1 starts 2 reset-to-earliest
    billing/1 processes 2
    log 2 start=2
    = holds orders acked-records-survive
    ! holds: 1 record checked without faults; 2 sent records not covered; 2 excluded (deleted-by-policy)
    = holds billing processed-at-least-once
    ! holds: 1 record checked without faults; 2 sent records not covered; 2 excluded (deleted-before-start)
    * b1 expires 2; billing/1 starts 2 reset-to-earliest => billing/1 starts 0 reset-to-earliest; b1 expires 2
    = violated billing processed-at-least-once

    # a record that a program may skip
    has-user-code
    shop waives-its-first-record
    shop acks 0
    log 0
    = unknown billing processed-at-least-once
    ! unknown: nothing is left to check: 1 excluded (waived)
    A simulated application has no reason to skip it.
    * has-user-code => c makes b1
    = violated billing processed-at-least-once

    # no acknowledgement
    shop is-acked -1=shop#7
    log 0
    = unknown shop acked-records-survive
    ! unknown: nothing is left to check: 1 excluded (acks-zero). Set acks=all, so that a broker acknowledges each record

    # an aborted record
    shop initialises till
    shop opens
    shop acks 0
    shop ends abort
    till acks 2=till#0
    billing/1 processes 2
    b1 holds orders-0 3 7@0 7@1:abort
    log 0 2
    = holds billing processed-at-least-once
    ! holds: 1 record checked without faults; 1 sent record not covered; 1 excluded (uncommitted-transaction)
    * shop ends abort => shop ends commit
    = violated billing processed-at-least-once

    # a record that came while the logs were read
    shop acks 0
    trial checks
    shop acks 1
    log 0
    = holds orders acked-records-survive
    ! holds: 1 record checked without faults; 1 sent record not covered; 1 excluded (after-read-back)
    * trial checks; shop acks 1 => shop acks 1; trial checks
    = violated orders acked-records-survive

    # a record that Kafka lost was not processed
    shop acks 0..1
    billing/1 processes 0
    b1 loses-power
    b1 recovers 1
    log 0
    = unflushed-power-loss billing processed-at-least-once processed-exactly-once effect-at-least-once 0@1
    = holds billing surviving-records-processed
    ! holds: 1 record checked without faults; 1 fault missed the work; 1 sent record not covered; 1 excluded (lost-by-kafka)
    * billing/1 processes 0 => billing/1 processes 0..1
    = holds billing processed-exactly-once
    * billing/1 processes 0 =>
    = violated billing surviving-records-processed

    # an offset that a later record got
    b1 appends 0
    billing/1 starts 0 reset-to-earliest
    billing/1 commits 1
    b2 appends 0
    shop acks 0
    log 0
    = holds billing no-commit-passes-unprocessed
    ! holds: 1 commit checked without faults; 1 excluded (offset-reused)
    * billing/1 commits 1; b2 appends 0 => b2 appends 0; billing/1 commits 1
    = violated billing no-commit-passes-unprocessed
    Without a truncation, the commit is past the end of the log.
    * b1 appends 0 =>
    = violated billing no-commit-passes-unprocessed

    # a reader
    is-a-reader
    shop acks 0..2
    billing/1 starts 1 seek
    billing/1 processes 1..2
    log 0..2
    = holds billing processed-at-least-once
    ! holds: 2 records checked without faults; 1 sent record not covered; 1 excluded (outside-assignment)
    * billing/1 starts 1 => billing/1 starts 0
    = violated billing processed-at-least-once

    # a retry topic
    is-a-program
    shop acks 0
    billing/1 acks orders-1@0=billing/1#0
    billing/1 forwards 0 billing/1#0
    billing/1 processes orders-1@0
    log 0 orders-1@0
    = holds billing effect-exactly-once
    ! holds: 1 record checked without faults; 1 sent record not covered; 1 excluded (copy-in-retry-topic)
    * billing/1 forwards 0 billing/1#0 =>
    = violated billing effect-exactly-once

    # positions that do not come from a commit
    b1 accepts billing/1 1
    billing/1 joins 1 orders-0
    billing/1 starts 1 committed
    billing/1 starts 3 seek
    billing/1 errs OffsetOutOfRangeException at 3
    billing/1 starts 0 reset-to-earliest
    billing/2 tries-to-commit 2
    billing/1 starts 2 committed
    = holds billing positions-follow-commits
    ! holds: 1 offset checked without faults; 1 excluded (application-seek); 1 excluded (offset-out-of-range); 1 excluded (commit-in-doubt); 1 excluded (empty-group)
    * billing/1 errs OffsetOutOfRangeException at 3 =>
    = violated billing positions-follow-commits
    * billing/2 tries-to-commit 2 => billing/2 tries-to-commit 4
    = violated billing positions-follow-commits
    * b1 accepts billing/1 1 => b1 generation 1 billing/2=; b1 accepts billing/1 1
    = violated billing positions-follow-commits

    # a static member misses a generation
    is-static
    billing/1 joins 1 orders-0
    wait 300000
    b1 generation 2 billing/1= billing/2=orders-0
    billing/1 gives-up orders-0
    billing/1 joins 2
    = holds billing one-owner
    ! holds: 2 assignments checked without faults; 1 excluded (static-member-absent)
    * is-static =>
    = violated billing one-owner
    * wait 300000 => wait 1000
    = violated billing one-owner

    # a static member restarts while its group still reconciles after its own return
    is-static
    b1 generation 1 billing/1=orders-0
    billing/1 joins 1 orders-0
    b1 admits m-2 billing/1
    billing/1 crashes
    billing/1 joins 2 orders-0
    = unknown billing static-members-keep-partitions
    ! unknown: nothing is left to check: 1 excluded (disturbed-restart)
    * b1 admits m-2 billing/1; billing/1 crashes => billing/1 crashes; b1 admits m-2 billing/1
    = violated billing static-members-keep-partitions

    # an application sends a record again
    shop doubts shop#0
    shop acks 1=shop#0.2
    log 0 1
    = holds orders no-duplicate-append
    ! holds: 1 record checked without faults; 1 excluded (application-resend)
    * shop doubts => shop-is-a-program; shop doubts
    = resent orders no-duplicate-append 0@1

    # a service stops accepting requests
    customer requests 0
    customer gets-status 0 202
    customer reaches 0 2 billing/1
    customer requests 1
    customer gets-status 1 500
    customer requests 2
    shop acks 0
    log 0
    = holds customer effect-at-least-once
    ! holds: 1 request checked without faults; 2 excluded (not-accepted)
    * gets-status 1 500 => gets-status 1 200
    = violated customer effect-at-least-once

    # sends without an acknowledgement
    c makes b1
    shop acks 0
    shop sends shop#1 shop#2
    shop is-rejected shop#1 TransactionAbortedException
    b1 appends 1 shop#2
    shop crashes
    log 0
    = holds shop writes-accepted
    ! holds: 1 record checked under 1 client crash; 2 sent records not covered; 1 excluded (aborted-by-program); 1 excluded (append-unconfirmed)
    * b1 appends 1 shop#2 =>
    = violated shop writes-accepted
    * TransactionAbortedException => TimeoutException
    = violated shop writes-accepted";
