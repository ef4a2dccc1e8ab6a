//! Tests the final logs: survival, duplicates, order, agreement.

use super::check_cases;

#[test]
fn logs_are_checked_by_acks_deliveries_and_sends() {
    check_cases(SURVIVAL);
    check_cases(ORDER);
    check_cases(AGREEMENT);
}

const SURVIVAL: &str = "
    # acked records found at their offsets survive
    shop acks 0..3
    log 0..3
    = holds shop acked-records-survive
    = holds orders acked-records-survive
    * log 0..3 => panic
    = unknown shop acked-records-survive
    * shop acks 0..3 => shop doubts shop#0
    * log 0..3 => log orders-0@
    = unknown shop acked-records-survive

    # corruption destroys a record, and a recovery truncates those after it
    shop acks 0..2
    b1 damages 1
    log 0 2
    = damaged-log shop acked-records-survive 0@1
    - shop#1 was acked at orders-0@1
    - bytes of orders-0@1 were corrupted on the disk of b1
    - orders-0 holds nothing at 1
    * log 0 2 => b1 recovers 1; log 0
    = damaged-log shop acked-records-survive 0@1 0@2
    * log 0 2 => b2 recovers 1; log 0
    = unexplained shop acked-records-survive 0@1 0@2

    # a power loss without a flush loses acked records
    shop acks 0..4
    b1 loses-power
    b1 recovers 2
    log 0..1 2=shop#9
    = unflushed-power-loss shop acked-records-survive 0@2 0@3 0@4
    ! shop#2 was acked at orders-0@2 and is not in the log, and 2 more like it
    - shop#2 was acked at orders-0@2
    - b1 lost power
    - b1 came back with orders-0 ending at 2
    - orders-0@2 holds shop#9

    # a disk that lies is named before the power loss
    b1 lies
    shop acks 0..2
    b1 loses-power
    b1 recovers 1
    log 0
    = lying-disk shop acked-records-survive 0@1 0@2
    - b1's disk began to acknowledge syncs without performing them
    - ...

    # an acked record gone after no more than a crash is unexplained
    shop acks 0..2
    b1 crashes
    b1 recovers 2
    log 0..1
    = unexplained shop acked-records-survive 0@2

    # a power loss before the ack is not to blame
    b1 loses-power
    b1 recovers 0
    shop acks 0..1
    log 0
    = unexplained shop acked-records-survive 0@1

    # a retry that is not recognised duplicates the record
    shop sends shop#0 shop#1
    shop retries orders-0
    shop is-acked 0=shop#0 1=shop#1
    log 0=shop#0 1=shop#1 2=shop#0 3=shop#1
    = retry-duplicate orders no-duplicate-append 0@2 0@3
    - shop#0 was sent, once
    - shop retried its batch after NetworkException
    - the log holds it at orders-0@0 and orders-0@2
    = holds orders partition-order

    # a record the application sent twice is no duplicate append
    shop doubts shop#0
    shop acks 1=shop#0.2
    log 0=shop#0 1=shop#0.2
    = holds orders no-duplicate-append

    # a duplicate without a retry is unexplained
    shop acks 0
    shop retries orders-0
    log 0 1=shop#0
    = unexplained orders no-duplicate-append 0@1
    ";

const ORDER: &str = "
    # a retry overtaken by a later batch breaks the order
    shop sends shop#0 shop#1
    shop retries orders-0
    shop is-acked 0=shop#1
    shop is-acked 1=shop#0
    log 0..1
    = retry-reorder orders partition-order 0@1
    - ...
    - shop retried a batch
    - ...
    = retry-reorder shop partition-order 0@1
    = unknown till partition-order

    # producers may interleave and partitions may differ
    shop sends shop#0 shop#1
    till sends till#0 till#1
    log 0=till#0 1=shop#0 2=till#1 orders-1@0=shop#1
    = holds orders partition-order
    = holds orders-0 partition-order

    # a key in two partitions has moved
    shop sends shop#0 shop#1 shop#2
    log 0=shop#0:red 1=shop#1:blue orders-1@0=shop#2:red
    = key-moved orders key-order 1@0
    * 1=shop#1:blue orders-1@0=shop#2:red => 1=shop#2:red orders-1@0=shop#1:blue
    = holds orders key-order
    * log 0=shop#0:red 1=shop#1:blue orders-1@0=shop#2:red => log 0..2
    = unknown orders key-order

    # records of different keys may be in any order
    shop sends shop#0 shop#1 shop#2
    shop retries orders-0
    log 0=shop#1:blue 1=shop#0:red 2=shop#2:red
    = holds orders key-order
    = retry-reorder orders partition-order 0@1
    * 1=shop#0:red 2=shop#2:red => 1=shop#2:red 2=shop#0:red
    = retry-reorder orders key-order 0@2

    # Kafka does not guarantee an order across partitions
    shop sends shop#0 shop#1 shop#2
    shop is-acked 0=shop#0 orders-1@0=shop#1 1=shop#2
    billing/1 polls 0..1
    billing/1 polls orders-1@0
    log 0..1 orders-1@0
    = several-partitions billing topic-order 1@0
    = holds orders partition-order
    * billing/1 polls 0..1 => billing/1 polls 0
    * billing/1 polls orders-1@0 => billing/1 polls orders-1@0 1
    = holds billing topic-order

    # a record that the program sends again follows later ones
    shop sends shop#0 shop#1
    shop gives-up-on shop#0
    shop is-acked 0=shop#1
    shop acks 1=shop#0.2
    billing/1 polls 0..1
    log 0=shop#1:red 1=shop#0.2:red
    = resent orders key-order partition-order 0@1
    ! shop#0 was sent before shop#1 but follows it in orders-0
    - shop#0 was sent
    - shop#1 was sent
    - shop#0.2 was sent
    - orders-0 holds shop#1 at 0 and shop#0.2 at 1
    = resent billing topic-order 0@1
    - shop#0 was sent
    - shop#1 was sent after it
    - shop#0.2 was sent
    - billing/1 got shop#0.2 after shop#1
    * 0=shop#1:red 1=shop#0.2:red => 0=shop#0:red 1=shop#1:red 2=shop#0.2:red
    * is-acked 0=shop#1; shop acks 1=shop#0.2; billing/1 polls 0..1 => is-acked 1=shop#1; shop acks 2=shop#0.2
    = resent orders key-order 0@2
    * 0=shop#1:red 1=shop#0.2:red => 0=shop#0:red 1=shop#0.2:red 2=shop#1:red
    = holds orders key-order

    # a record that never came before an acked one is a gap
    shop sends shop#0 shop#1
    shop is-acked 0=shop#1
    shop gives-up-on shop#0
    log 0=shop#1
    = sequence-gap orders partition-order 0@0
    - shop#0 was sent before shop#1
    - shop#1 was acked at orders-0@0
    - shop#0 failed, and is in no log
    = sequence-gap shop partition-order 0@0
    = unknown till partition-order

    # a send that failed before a later one was acked is not a gap
    shop sends shop#0 shop#1
    shop gives-up-on shop#0
    shop is-acked 0=shop#1
    log 0=shop#1
    = unknown orders partition-order

    # a record sent after a later one is not a gap
    shop sends shop#1
    shop is-acked 0=shop#1
    shop doubts shop#0
    log 0=shop#1
    = unknown orders partition-order

    # a gap is where the record would have gone and did not
    shop sends shop#0 shop#1
    shop is-acked 1=shop#1
    shop gives-up-on shop#0
    log 0=till#0 1=shop#1
    = sequence-gap orders partition-order 0@1
    * 0=till#0 => 0=shop#0
    = holds orders partition-order
    * gives-up-on shop#0 => gives-up-on orders-1@shop#0
    * log => log orders-1@
    = unknown orders partition-order
    * gives-up-on shop#0 => gives-up-on ?@shop#0
    * log => log orders-1@
    = unknown orders partition-order
    It is no gap if the record was deleted since, or if the later one never was in the log.
    * log 0=till#0 1=shop#1 => b1 appends 0 shop#0; log 1=shop#1 start=1
    = holds orders partition-order
    * 0=till#0 1=shop#1 => 0=till#0 1=till#1
    = unknown orders partition-order
    ";

const AGREEMENT: &str = "
    # one offset with two records is inconsistent
    shop acks 0..1
    billing/1 polls 0..1
    shop acks 1=shop#7
    log 0..1
    = inconsistent-offsets orders offsets-agree
    ! orders-0@1 was shop#1, then shop#7
    = unknown refunds offsets-agree
    * shop acks 1=shop#7 =>
    = holds orders offsets-agree

    # an accepted commit that is forgotten is a lost commit
    shop acks 0..4
    b1 accepts billing/1 orders-0@3
    b1 accepts billing/1 orders-0@5
    log 0..4
    left committed 3
    = lost-commit orders offsets-agree
    * committed 3 => committed 5
    = holds orders offsets-agree
    The coordinator appended the commit, and was replaced before it could respond.
    * log 0..4 => billing/1 tries-to-commit 7; log 0..4
    = lost-commit orders offsets-agree
    * log 0..4 => billing/1 tries-to-commit 7; log 0..4
    * committed 3 => committed 7
    = holds orders offsets-agree

    # a broker that loads a group in an epoch that is over replaces no coordinator
    shop acks 0..4
    b2 leads O 2@0
    b2 loads
    b2 accepts billing/1 orders-0@3
    b1 leads O 1@0
    b1 loads
    b2 accepts billing/1 orders-0@5
    log 0..4
    left committed 3
    = lost-commit orders offsets-agree
    * committed 3 => committed 5
    = holds orders offsets-agree

    # a broker that leads again after epochs that it has missed is the coordinator, although it loads nothing
    shop acks 0..4
    b1 leads O 0@0
    b1 accepts billing/1 orders-0@3
    b2 leads O 1@1
    b2 loads
    b1 leads O 3@1
    b1 accepts billing/1 orders-0@5
    billing/1 commits 5
    log 0..4
    left committed 5
    = holds orders offsets-agree
    * committed 5 => committed 3
    = lost-commit orders offsets-agree

    # a commit that a replaced coordinator reports is older than those of its successor
    shop acks 0..4
    b1 accepts billing/1 orders-0@2
    b2 loads
    b2 accepts billing/1 orders-0@5
    b1 accepts billing/1 orders-0@3
    billing/2 joins 2 orders-0
    billing/2 starts 5 committed
    log 0..4
    left committed 5
    = holds orders offsets-agree
    = holds billing positions-follow-commits
    The successor found the commit in its log.
    * b2 accepts billing/1 orders-0@5 =>
    * 5 => 3
    = holds orders offsets-agree
    = excluded billing positions-follow-commits
    ";
