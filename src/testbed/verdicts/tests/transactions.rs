//! Tests why transactions go wrong, and what a group's transactions leave in its output topic.

use super::check_cases;

#[test]
fn transactions_and_their_effects_are_checked_by_the_logs() {
    check_cases(PIPELINES);
    check_cases(PRODUCERS);
}

const PIPELINES: &str = "
    # a pipeline that crashes in its second transaction and does it again has the effects that it committed
    produces
    reads-committed
    shop acks 0..3
    billing/1 joins 1 orders-0
    billing/1 initialises pipeline-1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 opens
    billing/1 begins 0
    billing/1 makes billing/1#0 from 0
    billing/1 begins 1
    billing/1 makes billing/1#1 from 1
    billing/1 is-acked refunds-0@0=billing/1#0 refunds-0@1=billing/1#1
    billing/1 adds 2
    billing/1 ends commit
    b1 accepts billing/1 orders-0@2
    billing/1 polls 2..3
    billing/1 opens
    billing/1 begins 2
    billing/1 makes billing/1#2 from 2
    billing/1 crashes
    billing/1 initialises pipeline-1
    billing/1 starts 2 committed
    billing/1 polls 2..3
    billing/1 opens
    billing/1 begins 2
    billing/1 makes billing/1#3 from 2
    billing/1 begins 3
    billing/1 makes billing/1#4 from 3
    billing/1 is-acked refunds-0@5=billing/1#3 refunds-0@6=billing/1#4
    billing/1 adds 4
    billing/1 ends commit
    b1 accepts billing/1 orders-0@4
    b1 holds refunds-0 8 7@0..1 7@2:commit 7@3 7@4:abort 7@5..6 7@7:commit
    log 0..3
    log refunds-0@0..1 refunds-0@3=billing/1#2 refunds-0@5..6 end=8
    = holds billing effect-exactly-once transactions-atomic
    The coordinator committed the transaction of the process that died.
    * 4:abort => 4:commit
    = reprocessed-after-restart billing effect-at-most-once 0@2
    * 7:commit => 7:abort
    = unexplained billing effect-at-least-once 0@2 0@3
    An effect that retention deleted later has happened.
    * log refunds-0@0..1 refunds-0@3=billing/1#2 refunds-0@5..6 end=8 => log refunds-0@5..6 start=5 end=8
    = holds billing effect-exactly-once

    # a program that does not go back after an abort skips records
    produces
    shop acks 0..3
    billing/1 joins 1 orders-0
    billing/1 initialises pipeline-1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 opens
    billing/1 begins 0
    billing/1 makes billing/1#0 from 0
    billing/1 ends abort
    billing/1 polls 2..3
    billing/1 opens
    billing/1 begins 2
    billing/1 makes billing/1#1 from 2
    billing/1 begins 3
    billing/1 makes billing/1#2 from 3
    billing/1 adds 4
    billing/1 ends commit
    b1 accepts billing/1 orders-0@4
    b1 holds refunds-0 5 7@0 7@1:abort 7@2..3 7@4:commit
    log 0..3
    log refunds-0@0=billing/1#0 refunds-0@2=billing/1#1 refunds-0@3=billing/1#2 end=5
    = not-rewound billing effect-at-least-once 0@0 0@1
    - billing/1 received orders-0@0..1
    - billing/1's transaction with orders-0@0..1 was aborted
    - billing/1 committed offset 4, but billing had not applied orders-0@0..1
    - the log holds orders-0@0..1

    # offsets that are committed apart repeat or lose records
    produces
    shop acks 0
    billing/1 joins 1 orders-0
    billing/1 initialises pipeline-1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 opens
    billing/1 begins 0
    billing/1 makes billing/1#0 from 0
    billing/1 ends commit
    billing/1 crashes
    billing/1 initialises pipeline-1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 opens
    billing/1 begins 0
    billing/1 makes billing/1#1 from 0
    billing/1 ends commit
    billing/1 commits 1
    b1 holds refunds-0 4 7@0 7@1:commit 7@2 7@3:commit
    log 0
    log refunds-0@0=billing/1#0 refunds-0@2=billing/1#1 end=4
    = offsets-outside-transaction billing effect-at-most-once 0@0

    # an owner that starts while a transaction is open repeats it
    produces
    shop acks 0
    billing/1 joins 1 orders-0
    billing/1 initialises pipeline-1
    billing/2 initialises pipeline-2
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 opens
    billing/1 begins 0
    billing/1 makes billing/1#0 from 0
    billing/1 adds 1
    billing/2 joins 2 orders-0
    billing/2 starts 0 committed
    billing/1 ends commit
    billing/2 polls 0
    billing/2 opens
    billing/2 begins 0
    billing/2 makes billing/2#0 from 0
    billing/2 adds 1
    billing/2 ends commit
    b1 holds refunds-0 4 7@0 7@1:commit 8@2 8@3:commit
    log 0
    log refunds-0@0=billing/1#0 refunds-0@2=billing/2#0 end=4
    = pending-offsets billing effect-at-most-once 0@0
    ";

const PRODUCERS: &str = "
    # an owner that was done before the transaction of the last one got its offsets repeats it after a rebalance
    shop acks 0
    billing/1 joins 1 orders-0
    billing/1 initialises pipeline-1
    billing/2 initialises pipeline-2
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 opens
    billing/1 processes 0
    b1 generation 2 billing/2=orders-0
    billing/2 joins 2 orders-0
    billing/2 starts 0 reset-to-earliest
    billing/2 polls 0
    billing/2 opens
    billing/2 processes 0
    billing/2 adds 1
    billing/2 ends commit
    billing/1 ends abort
    log 0
    = reprocessed-after-rebalance billing processed-at-most-once 0@0

    # a batch that comes late opens a transaction that no program ends
    reads-committed
    shop initialises till-1
    shop opens
    b1 appends 0
    shop acks 0
    shop sends shop#1
    shop ends abort
    b1 appends 2
    b1 holds orders-0 2 7@0 7@1:abort 7@2
    log 0 2=shop#1
    = late-append orders no-hanging-transaction 0@2
    - transaction 1 of shop was over
    - b1 appended orders-0@2, which is part of it
    - no marker follows orders-0@2
    = late-append orders last-stable-offset-advances 0@2
    * log 0 2=shop#1 => log 0 2=shop#1 3
    = late-append billing lag-drains 0@0
    The next transaction commits it.
    * 2 7@0 7@1:abort 7@2 => 4 7@0 7@1:abort 7@2 7@3:commit
    = late-append shop transactions-atomic 0@2
    * b1 appends 2 => till initialises till-1; b1 appends 2
    = late-append orders no-hanging-transaction 0@2
    That producer.id.expiration.ms has passed does not show that the leader has forgotten the producer.
    * b1 appends 2 => till initialises till-1; wait 60000; b1 appends 2
    = late-append orders no-hanging-transaction 0@2
    * b1 appends 2 => b1 takes 7@1:abort; till initialises till-1; wait 60000; b1 expires-producer 7; b1 takes 7@2
    = producer-forgotten orders no-hanging-transaction 0@2

    # a program is busy with its transaction while the logs are read back
    reads-committed
    shop initialises till-1
    shop opens
    shop acks 0
    c checks
    shop acks 1
    b1 holds orders-0 0 7@0 7@1
    log 0
    = excluded orders no-hanging-transaction last-stable-offset-advances
    = holds orders acked-records-survive
    It had stopped before.
    * c checks; shop acks 1 => c checks
    = transaction-not-ended orders last-stable-offset-advances 0@0

    # a coordinator that ends the wrong transaction is named
    reads-committed
    shop initialises till-1
    shop opens
    b1 appends 0
    shop acks 0
    b1 decides till-1 abort timeout
    b1 appends 2
    shop acks 2
    shop ends commit
    b1 holds orders-0 4 7@0 7@1:abort 7@2 7@3:commit
    log 0 2 end=4
    = transaction-timeout shop transactions-atomic 0@0

    # a write in a transaction that lasted too long is rejected
    shop initialises till-1
    shop opens
    shop sends shop#1
    b1 decides till-1 abort timeout
    shop is-rejected shop#1
    log 0
    = transaction-timeout shop writes-accepted
    - shop#1 was sent
    - its transaction was aborted after its timeout
    - shop abandoned the send with an error
    * b1 decides till-1 abort timeout =>
    = unexplained shop writes-accepted

    # a request to end a transaction that arrives in the next one ends that
    reads-committed
    shop initialises till-1
    shop opens
    b1 appends 0
    shop acks 0
    b1 decides till-1 commit requested
    shop ends abort
    b1 holds orders-0 2 7@0 7@1:commit
    log 0 end=2
    = late-end shop transactions-atomic 0@0

    # reading uncommitted records is diagnosed as such
    shop initialises till-1
    shop opens
    shop acks 0
    billing/1 polls 0
    shop ends abort
    b1 holds orders-0 2 7@0 7@1:abort
    log 0 end=2
    = read-uncommitted billing read-committed 0@0
    Consumers with `read_committed` never get an aborted record, so the group owes nothing for it.
    * billing/1 polls 0 => reads-committed
    = unknown billing processed-at-least-once
    = holds billing lag-drains

    # without transactions there is nothing to check
    shop acks 0
    billing/1 polls 0
    log 0
    = unknown billing read-committed
    = unknown shop transactions-atomic
    ";
