//! Tests that a later loss or deletion hides no violation, in cases that the generated trials of the laws rarely reach.

#[test]
fn what_happens_later_excuses_nothing() {
    super::check_cases(CASES);
}

const CASES: &str = "
    # output records that were out of order are lost, and made again in order
    is-a-program
    produces
    has-keys
    c makes R b1
    shop acks 0..2
    billing/1 polls 0..2
    b1 appends refunds-0@0 billing/1#0
    billing/1 outputs 0 2 billing/1#0
    b1 appends refunds-0@1 billing/1#1
    billing/1 outputs 0 0 billing/1#1
    b1 recovers refunds-0@0
    b1 appends refunds-0@0 billing/1#2
    billing/1 outputs 0 0 billing/1#2
    b1 appends refunds-0@1 billing/1#3
    billing/1 outputs 0 2 billing/1#3
    log 0..2 refunds-0@0=billing/1#2 refunds-0@1=billing/1#3
    = violated billing effects-in-key-order

    # both records of a repeated request are lost
    has-two-effects
    c makes b1
    customer requests 0
    customer gets-status 0 202
    b1 appends 0 shop#0
    customer reaches 0 1 shop shop#0
    b1 appends 1 shop#1
    customer reaches 0 1 shop shop#1
    b1 recovers 0
    log orders-0@
    = violated customer effect-at-most-once
    * b1 appends 1 shop#1 => b1 recovers 0; b1 appends 0 shop#1
    = holds customer effect-at-most-once

    # records that were out of order are deleted, and a follower that diverged below the log start is elected
    lacks-idempotence
    c makes b1,b2
    shop sends shop#0 shop#1 shop#2
    b1 writes 0 0
    c elects b2
    b2 leads 1@0
    b2 writes 0..1 1
    shop is-acked 0=shop#1 1=shop#0
    b2 expires 1
    b1 copies 1 1
    c elects b1
    log 1=shop#0
    = violated orders partition-order

    # a share group starts past a record, which is lost afterwards
    is-a-share-group
    c makes b1
    b1 appends 0 shop#0
    shop acks 0
    b1 serves 1 reset-to-latest
    b1 recovers 0
    log orders-0@
    = violated billing surviving-records-processed

    # a power loss brings deleted records back, and they are deleted again
    c makes b1
    shop acks 0..1
    billing/1 starts 0 reset-to-earliest
    b1 expires 1
    billing/1 starts 1 reset-to-earliest
    billing/1 polls 1
    billing/1 processes 1
    b1 accepts billing/1 orders-0@2
    log 0..1
    = holds billing no-commit-passes-unprocessed
    * log 0..1 => log 1
    = holds billing no-commit-passes-unprocessed

    # a commit is lost, and its topic is deleted
    c makes b1
    shop acks 0
    b1 accepts billing/1 1
    b2 loads 1 billing/1
    c deletes orders
    = violated orders offsets-agree
    A coordinator that finds nothing of the group reports no load.
    * b2 loads 1 billing/1 => b2 admits m-2 billing/1
    = violated orders offsets-agree
    * b2 loads 1 billing/1 => b1 admits m-2 billing/1
    = holds orders offsets-agree

    # only a follower deletes a record too early
    keeps-a-minute
    c makes b1,b2
    shop acks 0
    b2 expires 1
    log 0
    = violated cluster protocol-conformance
    = holds orders acked-records-survive
    * b2 expires 1 => b2 expires 1; b1 damages 0
    = violated cluster protocol-conformance";
