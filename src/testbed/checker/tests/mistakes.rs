//! Shows each mistake of a broker, a coordinator or a client library, and that it is the cause of what follows.

use super::judge_stories;

#[test]
fn answers_before_replication_are_mistakes() {
    judge_stories(
        "
        # an acknowledgement
        c makes b1,b2,b3
        b1 shows 1
        shop acks 0
        log 0
        = holds cluster protocol-kept
        * b1 shows 1 =>
        = answered-early cluster protocol-kept 0@0
        ! shop#0 was acked at orders-0@0, above the high watermark
        A single replica reports no high watermark.
        * b1,b2,b3 => b1
        * b1 shows 1 =>
        = holds cluster protocol-kept
        * shop acks 0 => shop sends shop#0; shop is-refused shop#0
        = wrong-answer cluster protocol-kept 0@0

        # a commit
        c makes O b1,b2,b3
        b1 writes O 0 0
        b1 shows O 1
        billing/1 tries-to-commit 5
        b1 writes O 1 0
        b1 shows O 2
        billing/1 commits 5
        = holds cluster protocol-kept
        * b1 shows O 2 =>
        = answered-early cluster protocol-kept

        # the end of a transaction
        c makes T b1,b2,b3
        shop initialises till
        shop opens
        shop acks 0
        b1 writes T 0 0
        b1 shows T 1
        shop ends commit
        = holds cluster protocol-kept
        * b1 shows T 1 =>
        = answered-early cluster protocol-kept
        ",
    );
}

#[test]
fn a_poll_has_the_records_at_its_position() {
    judge_stories(
        "
        # a group reads three records
        c makes b1,b2,b3
        b1 shows 3
        shop acks 0..2
        billing/1 joins 1 orders-0
        billing/1 starts 0 committed
        billing/1 polls 0..1
        billing/1 polls 2
        billing/1 processes 0..2
        billing/1 commits 3
        log 0..2
        = holds cluster protocol-kept
        The program is not to blame for the record that it never got.
        * polls 0..1 => polls 0
        * processes 0..2 => processes 0 2
        = wrong-records-polled cluster protocol-kept 0@1
        = wrong-records-polled billing processed-at-least-once 0@1
        * polls 2 => polls 1..2
        = wrong-records-polled cluster protocol-kept 0@1
        * polls 2 => polls 2..3
        = read-above-high-watermark cluster protocol-kept 0@3
        * billing/1 polls 2 => billing/1 errs OffsetOutOfRangeException; billing/1 starts 0 reset-to-earliest
        = position-given-up cluster protocol-kept 0@2
        * billing/1 polls 2 => b1 expires 3; billing/1 errs OffsetOutOfRangeException; billing/1 starts 3 reset-to-earliest
        = holds cluster protocol-kept

        # a transaction is open while another one is committed
        reads-committed
        c makes b1,b2,b3
        b1 shows 4
        billing/1 starts 1 committed
        billing/1 polls 1
        log 0..1 end=4
        b1 holds orders-0 4 7@0 8@1 8@2:commit 7@3:abort
        = holds cluster protocol-kept
        * b1 shows 4 => b1 shows 3
        = read-past-open-transaction cluster protocol-kept 0@1
        ! billing/1 got orders-0@1 while the transaction from offset 0 was open
        * 8@2:commit => 8@2:abort
        = abort-not-skipped cluster protocol-kept 0@1
        ",
    );
}

#[test]
fn what_nothing_else_explains_is_told_as_the_mistake_of_its_component() {
    judge_stories(
        "
        # an acknowledged record is not at its offset
        shop sends shop#1
        b1 syncs 1
        shop hears-of 1
        log 0 end=2
        = unexplained shop acked-records-survive 0@1
        * b1 syncs 1 => b1 recognises 1
        = taken-for-duplicate shop acked-records-survive 0@1
        * log 0 => b1 compacts 2; log 0
        = removed-by-compaction shop acked-records-survive 0@1
        * log 0 end=2 => log 0=shop#1 end=2
        = wrong-answer shop acked-records-survive 0@1

        # an operator deletes the first record
        deletes-before-1
        shop acks 0..2
        b1 expires 1
        log 0..2
        = holds shop acked-records-survive
        * b1 expires 1 => b1 expires 2
        = deleted-early shop acked-records-survive 0@1

        # a member starts behind what the group has committed
        shop acks 0..1
        billing/1 joins 1 orders-0
        billing/1 starts 0 committed
        billing/1 polls 0
        billing/1 processes 0
        b1 accepts billing/1 orders-0@1
        billing/2 joins 2 orders-0
        billing/2 starts 2 committed
        billing/2 commits 2
        log 0..1
        = wrong-committed-offset billing processed-at-least-once 0@1

        # a partition is left without an owner
        shop acks 0..1
        billing/1 boots
        billing/2 boots
        billing/1 joins 1 orders-0
        billing/2 joins 1 orders-1
        billing/1 crashes
        log 0..1
        = no-owner billing lag-drains 0@0
        * billing/1 crashes => billing/1 crashes; billing/2 crashes
        = no-member billing lag-drains 0@0

        # a transaction is committed
        shop initialises till
        shop opens
        shop acks 0
        shop ends commit
        log 0 end=2
        b1 holds orders-0 2 7@0 7@1:commit
        = holds orders transactions-atomic no-hanging-transaction
        * 7@1:commit => 7@1:abort
        = wrong-outcome orders transactions-atomic 0@0
        * 2 7@0 7@1:commit => 0 7@0
        = transaction-not-ended orders no-hanging-transaction 0@0
        ",
    );
}
