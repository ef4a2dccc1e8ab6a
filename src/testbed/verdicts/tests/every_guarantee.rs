//! Violates each guarantee by changing a valid history. A new guarantee needs a case of its own here.

use retrial_plan::Guarantee;

use super::check_cases;

#[test]
fn every_guarantee_holds_in_a_valid_history_and_fails_in_a_changed_one() {
    check_cases(CASES);
    for guarantee in Guarantee::ALL {
        for verdict in ["holds", "violated"] {
            let is_checked = |line: &str| {
                let mut words = line.split_whitespace();
                words.nth(1) == Some(verdict) && words.any(|word| word == guarantee.to_string())
            };
            assert!(CASES.lines().any(is_checked), "{guarantee} is never {verdict}");
        }
    }
}

const CASES: &str = "
    # a write is confirmed when it is committed
    c makes b1,b2,b3
    b1 shows 1
    shop acks 0
    = holds cluster protocol-conformance
    * b1 shows 1 => b1 shows 0
    = violated cluster protocol-conformance

    # a group processes two records and commits them
    shop acks 0..1
    billing/1 joins 1 orders-0
    billing/1 starts 0 committed
    billing/1 polls 0..1
    billing/1 processes 0..1
    billing/1 commits 2
    b1 accepts billing/1 orders-0@2
    log 0..1
    left committed 2
    left state Stable
    = holds billing processed-at-most-once processed-at-least-once processed-exactly-once effect-at-most-once
    = holds billing effect-at-least-once effect-exactly-once topic-order no-commit-passes-unprocessed
    = holds billing positions-follow-commits monotonic-polls one-owner no-skip lag-drains group-settles
    = holds orders partition-order no-duplicate-append offsets-agree
    = holds shop acked-records-survive
    * billing/1 commits 2 => billing/1 crashes; billing/1 starts 0 committed; billing/1 processes 1
    = violated billing processed-at-most-once processed-exactly-once
    * billing/1 processes 0..1 => billing/1 processes 0
    = violated billing processed-at-least-once processed-exactly-once no-commit-passes-unprocessed
    The work was done once, but the sink shows it twice or not at all.
    * billing/1 commits => billing/1 repeats 1; billing/1 commits
    = violated billing effect-at-most-once effect-exactly-once
    = holds billing processed-exactly-once effect-at-least-once
    * billing/1 commits => upserts; billing/1 repeats 1; billing/1 commits
    = holds billing effect-at-most-once
    * processes 0..1 => finishes 0..1
    = violated billing effect-at-least-once effect-exactly-once
    = holds billing processed-exactly-once
    * billing/1 processes 0..1 => upserts; billing/1 finishes 0..1
    = violated billing effect-at-least-once
    One record is at two places.
    * polls 0..1 => polls 0 1=shop#0
    = violated billing effect-at-most-once
    * log 0..1 => log 0=shop#1 1=shop#0
    = violated orders partition-order
    * polls 0..1 => polls 1 0
    = violated billing topic-order
    * log 0..1 => log 0..1 2=shop#1
    = violated orders no-duplicate-append
    * log 0..1 => log 0
    = violated shop acked-records-survive
    * log 0..1 => log 0 1=till#0
    = violated orders offsets-agree
    * left committed 2 => left committed 1
    = violated orders offsets-agree
    * b1 accepts billing/1 orders-0@2 => b1 accepts billing/1 orders-0@2; billing/2 joins 2 orders-0; billing/2 starts 1 committed
    = violated billing positions-follow-commits
    * b1 accepts billing/1 orders-0@2 => b1 accepts billing/1 orders-0@2; billing/2 joins 2 orders-0; billing/2 starts 0 reset-to-earliest
    = violated billing positions-follow-commits
    * b1 accepts => b1 generation 1 billing/2=orders-0; b1 accepts
    = violated billing positions-follow-commits
    * polls 0..1 => polls 0..1 0
    = violated billing monotonic-polls
    * billing/1 polls => billing/2 joins 1 orders-0; billing/1 polls
    = violated billing one-owner
    * polls 0..1 => polls 1
    = violated billing no-skip
    * log 0..1 => log 0..2
    = violated billing lag-drains
    * Stable => PreparingRebalance
    = violated billing group-settles
    * billing/1 commits => billing/1 is-quiescent; billing/1 commits
    = holds billing keeps-working
    * billing/1 commits => billing/1 hangs has not rejoined; billing/1 commits
    = violated billing keeps-working

    # a member gives a partition to another one, and a static member starts again
    is-static
    b1 generation 1 billing/1=orders-0 billing/1=orders-1
    billing/1 joins 1 orders-0 orders-1
    b1 reconciles 2 billing/1=orders-0 billing/1~orders-1 billing/2=
    billing/1 commits orders-1@2
    billing/1 gives-up orders-1
    b1 generation 2 billing/1=orders-0 billing/2=orders-1
    billing/1 joins 2 orders-0
    billing/2 joins 2 orders-1
    billing/2 crashes
    b1 admits m-2 billing/2
    billing/2 joins 2 orders-1
    = holds billing one-owner zombies-cannot-commit only-moved-partitions-stop static-members-keep-partitions
    * billing/1~orders-1 billing/2= => billing/1~orders-1 billing/2=orders-1
    = violated billing one-owner
    * billing/1 commits => billing/2 joins 2 orders-1; billing/1 commits
    = violated billing zombies-cannot-commit
    * gives-up orders-1 => gives-up orders-0 orders-1
    = violated billing only-moved-partitions-stop
    * m-2 billing/2; billing/2 joins 2 orders-1 => m-2 billing/2; billing/2 joins 2
    = violated billing static-members-keep-partitions

    # records with keys
    shop sends shop#0 shop#1 shop#2
    log 0=shop#0:red 1=shop#1:blue 2=shop#2:red orders-1@
    = holds orders key-order
    * 2=shop#2:red orders-1@ => orders-1@0=shop#2:red
    = violated orders key-order
    * 0=shop#0:red 1=shop#1:blue 2=shop#2:red => 0=shop#2:red 1=shop#0:red
    = violated orders key-order

    # a partition on three brokers, and the metadata log on two of them, whose leader changes
    b1 leads M 1@0
    b1 writes M 0..2 1
    b2 copies M 0..2 1
    b1 syncs M 3
    b2 syncs M 3
    b1 shows M 3
    b2 shows M 3
    b2 leads M 2@3
    c makes b1,b2,b3
    b1 leads 0@0
    b2 follows b1 0
    b3 follows b1 0
    b1 writes 0..1 0
    b2 copies 0..1 0
    b3 copies 0..1 0
    b1 shows 2
    b2 shows 2
    b3 shows 2
    shop acks 0..1
    billing/1 polls 0..1
    trial checks
    log 0..1
    = holds orders replicas-agree
    = holds billing committed-reads-stable
    = holds shop writes-accepted
    = holds cluster quorum-agrees cluster-heals
    * b3 copies 0..1 0 => b3 copies 0 0; b3 copies 1 0 =7
    = violated orders replicas-agree
    * b3 follows b1 0 => b3 leads 0@0
    = violated orders replicas-agree
    * b3 copies 0..1 0 => b3 copies 0 0
    = violated orders replicas-agree
    = violated cluster cluster-heals
    * log 0..1 => log 0
    = violated billing committed-reads-stable
    * log 0..1 => log 0 1=shop#9
    = violated billing committed-reads-stable
    * b1 shows 2 => b1 shows 1; billing/1 polls 1; b1 shows 2
    = violated billing committed-reads-stable
    * polls 0..1 => polls 0..1 1=till#0
    = violated billing committed-reads-stable
    * shop acks 0..1 => shop acks 0..1; shop doubts shop#7
    = violated shop writes-accepted
    * b2 copies M 0..2 1 => b2 copies M 0..1 1
    = violated cluster quorum-agrees
    * b2 leads M 2@3 => b2 leads M 1@3
    = violated cluster quorum-agrees
    * b2 leads M 2@3 => b3 leads M 2@0
    = violated cluster quorum-agrees
    * b1 shows M 3 => b1 shows M 3; b1 shows M 2
    = violated cluster quorum-agrees
    * b2 syncs M 3 => b2 syncs M 2
    = violated cluster quorum-agrees
    * trial checks => c shrinks b1,b2; trial checks
    = violated cluster cluster-heals
    * trial checks => c elects nobody; trial checks
    = violated cluster cluster-heals
    * b1 shows 2 => b1 shows 1; wait 5000
    = violated cluster cluster-heals
    * b1 shows 2 =>
    = holds cluster cluster-heals
    * b1 shows 2; b2 shows 2; b3 shows 2 => wait 5000
    = violated cluster cluster-heals

    # three transactions of a producer, of which the second is aborted
    reads-committed
    shop initialises till-1
    shop opens
    shop acks 0..1
    shop ends commit
    shop opens
    shop acks 3
    shop ends abort
    shop opens
    shop acks 5
    shop ends commit
    billing/1 polls 0..1 5
    b1 holds orders-0 7 7@0..1 7@2:commit 7@3 7@4:abort 7@5 7@6:commit
    log 0..1 3 5 end=7
    = holds shop transactions-atomic
    = holds billing read-committed
    = holds orders transactions-in-order no-hanging-transaction last-stable-offset-advances
    * 2:commit => 2:abort
    = violated shop transactions-atomic
    * 4:abort => 4:commit
    = violated shop transactions-atomic
    * log 0..1 3 => log 0 3
    = violated shop transactions-atomic
    * shop acks 5 => shop acks 5; shop doubts shop#6
    = violated shop transactions-atomic
    The outcome is unknown, and one of two records counts.
    * ends commit; shop opens; shop acks 3 => tries-to commit; shop acks 3
    = violated shop transactions-atomic
    * polls 0..1 5 => polls 0..1 3 5
    = violated billing read-committed
    * shop ends commit => billing/1 polls 0; shop ends commit
    = violated billing read-committed
    * 7@6:commit => 7@6:abort
    = violated billing read-committed
    * log 0..1 3 5 => log 0..1 3=shop#5 5=shop#3
    = violated orders transactions-in-order
    * 7@6:commit =>
    = violated orders no-hanging-transaction
    * orders-0 7 => orders-0 5
    = violated orders last-stable-offset-advances

    # two transactions that write to two partitions, the second of which got a record of the first
    billing/1 initialises one
    billing/2 initialises two
    billing/1 opens
    billing/1 acks 0=billing/1#0 orders-1@0=billing/1#1
    billing/1 ends commit
    billing/2 polls 0
    billing/2 opens
    billing/2 acks 1=billing/2#0 orders-1@1=billing/2#1
    billing/2 ends commit
    log 0..1 orders-1@0..1
    = holds cluster no-read-cycle no-write-cycle
    * billing/1 opens => billing/1 polls 1=billing/2#0; billing/1 opens
    = violated cluster no-read-cycle
    * log 0..1 orders-1@0..1 => log 0..1 orders-1@0=billing/2#1 orders-1@1=billing/1#1
    = violated cluster no-write-cycle

    # a share group processes two records and accepts them
    is-a-share-group
    shop acks 0..1
    b1 serves 0 reset-to-earliest
    b1 locks 0..1 billing/1 1
    billing/1 polls 0..1
    billing/1 processes 0..1
    b1 unlocks 0..1 billing/1 accepted
    b1 advances 2
    billing/1 is-notified 0..1 accepted
    log 0..1
    = holds billing processed-exactly-once lag-drains one-lock-holder acknowledged-is-final processed-in-order
    = unknown billing one-owner no-skip positions-follow-commits
    * billing/1 polls 0..1 => b1 locks 1 billing/2 2; billing/1 polls 0..1
    = violated billing one-lock-holder
    * billing/1 1 => billing/1 3
    = violated billing one-lock-holder
    * log 0..1 => b2 serves 0 committed; b2 locks 0 billing/2 1; log 0..1
    = violated billing acknowledged-is-final
    = wrong-share-state billing acknowledged-is-final 0@0
    * b1 advances 2 => b1 advances 1
    = violated billing lag-drains
    * billing/1 processes 0..1 => billing/1 processes 1; billing/1 processes 0
    = violated billing processed-in-order
    * b1 locks 0..1 billing/1 1 => b1 locks 0 billing/1 1; b1 locks 1 billing/2 1
    * billing/1 processes 0..1 => billing/2 polls 1; billing/2 processes 1; billing/1 processes 0
    = shared-partition billing processed-in-order 0@0
    * billing/1 processes 0..1 => billing/1 processes 0
    = committed-before-processing billing processed-at-least-once 0@1
    * billing/1 processes 0..1 => billing/1 processes 0
    * b1 unlocks 0..1 billing/1 accepted => b1 unlocks 1 billing/1 rejected
    = rejected billing processed-at-least-once 0@1
    * billing/1 processes 0..1 => billing/1 processes 0
    * b1 unlocks 0..1 billing/1 accepted => b1 archives 1 billing/1 released
    = delivery-limit billing processed-at-least-once 0@1

    # a lock ends before its acknowledgement, and another member gets the record
    is-a-share-group
    shop acks 0
    b1 serves 0 reset-to-earliest
    b1 locks 0 billing/1 1
    billing/1 polls 0
    billing/1 processes 0
    b1 unlocks 0 billing/1 lock-expired
    b1 locks 0 billing/2 2
    billing/2 polls 0
    billing/2 processes 0
    log 0
    = lock-expired billing processed-at-most-once 0@0
    * lock-expired => session-ended
    = lock-lost billing processed-at-most-once 0@0
    * b1 unlocks => billing/1 crashes; b1 unlocks
    = reprocessed-after-restart billing processed-at-most-once 0@0
    * b1 unlocks 0 billing/1 lock-expired; b1 locks 0 billing/2 2 => b2 serves 0 committed; b2 locks 0 billing/2 1
    = lock-lost billing processed-at-most-once 0@0
    = holds billing one-lock-holder
    * lock-expired => accepted
    = unexplained billing processed-at-most-once 0@0

    # a record duplicated by a retry has two effects whatever the sink
    shop sends shop#0
    shop retries orders-0
    shop is-acked 0=shop#0
    billing/1 joins 1 orders-0
    billing/1 starts 0 committed
    billing/1 polls 0=shop#0 1=shop#0
    billing/1 processes 0..1
    billing/1 commits 2
    b1 accepts billing/1 orders-0@2
    log 0=shop#0 1=shop#0
    = holds billing processed-at-most-once
    = retry-duplicate billing effect-at-most-once 0@1
    - shop#0 was sent, once
    - shop retried its batch after NetworkException
    - billing/1 applied orders-0@0, which is shop#0
    - billing/1 applied orders-0@1, which is shop#0
    * shop sends shop#0 => upserts; shop sends shop#0
    = retry-duplicate billing effect-at-most-once 0@1
    * 1=shop#0 => 1=shop#0.2
    * shop retries orders-0 => shop sends shop#0.2
    = resent billing effect-at-most-once 0@1

    # an accepted request takes effect once, and a violation names its hop
    customer requests 0
    customer reaches 0 0 shop
    customer gets-status 0 202
    shop acks 0
    customer reaches 0 1 shop shop#0
    customer deletes-row 0 0
    customer reaches 0 2 billing/1
    log 0
    = holds customer effect-at-least-once effect-at-most-once
    * customer reaches 0 2 billing/1 =>
    = violated customer effect-at-least-once
    = lost-between-hops customer effect-at-least-once
    ! accepted request 0 reached the topic, but never reached the invoices
    * customer reaches 0 2 billing/1 => customer requests 1; customer gets-status 1 202; customer reaches 1 1 shop shop#0
    = lost-between-hops customer effect-at-least-once
    ! accepted requests 0..1 reached the topic, but never reached the invoices. No later one did, so they may be waiting for a program that has stopped
    * customer reaches 0 2 billing/1 => billing/1 is-cut-off it sleeps
    = unknown customer effect-at-least-once
    * customer reaches 0 2 billing/1 =>
    * gets-status 0 202 => gets-status 0 500
    = excluded customer effect-at-least-once
    * customer reaches 0 2 billing/1 =>
    * gets-status 0 202 => gets-status 0 500; has-two-effects
    = failed-in-part customer effect-at-least-once
    * gets-status 0 202 => gets-status 0 500; has-two-effects
    = holds customer effect-at-least-once
    * customer reaches 0 1 shop shop#0; customer deletes-row 0 0; customer reaches 0 2 billing/1 => customer deletes-row 0 0
    = lost-between-hops customer effect-at-least-once
    ! accepted request 0 reached the outbox, but never reached the topic
    * customer reaches 0 1 shop shop#0; customer deletes-row 0 0; customer reaches 0 2 billing/1 => customer loses-row 0 0
    = lost-by-database customer effect-at-least-once
    * customer reaches 0 1 shop shop#0; customer deletes-row 0 0; customer reaches 0 2 billing/1 =>
    * customer reaches 0 0 shop =>
    = accepted-too-early customer effect-at-least-once
    * log 0 => customer deletes-row 0 2; log 0
    = row-deleted customer effect-at-least-once
    * log 0 => customer reaches 0 2 billing/2; log 0
    = violated customer effect-at-most-once
    = repeated-between-hops customer effect-at-most-once
    * log 0 => customer requests 0; customer reaches 0 0 shop; shop acks 1; customer reaches 0 1 shop shop#1; customer reaches 0 2 billing/1; log 0..1
    = request-retried customer effect-at-most-once
    * log 0 => customer is-unsure repeats; log 0
    = holds customer effect-at-least-once
    = unknown customer effect-at-most-once
    * log 0 => customer is-unsure effects; log 0
    = unknown customer effect-at-least-once effect-at-most-once

    # the records of a key are in the order of their requests
    has-keys
    customer requests 0
    customer gets-status 0 202
    customer requests 1
    customer gets-status 1 202
    shop acks 0..2
    customer reaches 0 2 shop shop#0
    customer reaches 1 2 shop shop#2
    log 0..2
    = holds customer effects-in-key-order
    * log 0..2 => log 0=shop#2 1 2=shop#0
    = reordered-between-hops customer effects-in-key-order

    # a request is passed on while the next program is down
    customer requests 0
    customer gets-status 0 202
    customer reaches 0 2 billing/1
    billing/1 crashes
    customer requests 1
    customer reaches 1 0 shop
    customer gets-status 1 202
    shop acks 0
    customer reaches 1 1 shop shop#0
    log 0
    = lost-between-hops customer effect-at-least-once
    - billing/1 crashed
    - ...

    # the records of a key are done in order, and those that Kafka keeps are done at all
    has-keys
    shop acks 0..2
    billing/1 polls 0..2
    billing/1 processes 0..2
    log 0..2
    = holds billing effects-in-key-order surviving-records-processed
    * processes 0..2 => processes 2 0
    = violated billing effects-in-key-order surviving-records-processed
    ";
