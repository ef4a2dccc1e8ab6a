//! Tests which records a group must process when records are deleted or topics are recreated.

use super::check_cases;

#[test]
fn a_group_must_process_the_records_that_it_could_have_read() {
    check_cases(CASES);
}

const CASES: &str = "
    # records that retention deletes before they are read are lost to the group
    c makes b1
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    shop acks 0..5
    billing/1 polls 0..1
    billing/1 processes 0..1
    b1 accepts billing/1 orders-0@2
    billing/1 ends
    b1 expires 4
    billing/1 starts 4 reset-to-earliest
    billing/1 polls 4..5
    billing/1 processes 4..5
    log 4..5
    = deleted-before-read billing processed-at-least-once 0@2 0@3
    - b1 deleted the records of orders-0 before 4
    * billing/1 polls 0..1; billing/1 processes 0..1 => billing/1 polls 0..3; billing/1 processes 0..3
    = holds billing processed-at-least-once

    # a group that begins after a deletion must process the records that are left
    c makes b1
    shop acks 0..5
    b1 expires 4
    billing/1 starts 4 reset-to-earliest
    billing/1 polls 4..5
    billing/1 processes 4..5
    log 4..5
    = holds billing processed-at-least-once
    It has begun once a member has the partition, even if that cannot reach the leader.
    * b1 expires 4 => billing/1 joins 1 orders-0; b1 expires 4
    = violated billing processed-at-least-once
    A commit has skipped them before their deletion.
    * b1 expires 4 => b1 accepts billing/1 orders-0@4; b1 expires 4
    = violated billing processed-at-least-once
    Retention has deleted them too early.
    * c makes b1 => keeps-a-minute; c makes b1
    = violated billing processed-at-least-once

    # a record that a member has skipped after an error stays owed, although its successor starts before it
    compacts-orders
    c makes b1
    shop acks 0..1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 fails-on 0
    billing/1 processes 1
    billing/1 ends
    eraser acks 2=eraser#0
    b1 compacts 3 without 0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 1..2
    billing/1 processes 1..2
    log 1 2=eraser#0
    = violated billing processed-at-least-once
    The user's own code may have skipped it, or may still have been working on it.
    * compacts-orders => compacts-orders; has-user-code
    = unknown billing processed-at-least-once
    * billing/1 fails-on 0; billing/1 processes 1 => billing/1 processes 1
    = unknown billing processed-at-least-once
    * billing/1 fails-on 0; billing/1 processes 1 => billing/1 fails-on 0
    = holds billing processed-at-least-once

    # a record that a member has finished without a lasting effect is ahead of a successor that starts before it
    compacts-orders
    c makes b1
    shop acks 0..1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 finishes 0..1
    billing/1 ends
    eraser acks 2=eraser#0
    b1 compacts 3 without 0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 1..2
    billing/1 processes 1..2
    log 1 2=eraser#0
    = holds billing effect-at-least-once
    * billing/1 finishes 0..1 => billing/1 finishes 1
    = unknown billing effect-at-least-once
    * compacts-orders => compacts-orders; has-user-code
    = unknown billing effect-at-least-once

    # compaction removes replaced and aborted records of transactions, and an aborted one replaces none
    compacts-orders
    c makes b1
    shop initialises till
    eraser initialises rubber
    shop opens
    shop acks 0..1
    shop ends commit
    eraser opens
    eraser acks 3=eraser#0
    eraser ends commit
    shop opens
    shop acks 5
    shop ends abort
    b1 compacts 7 without 0 5
    b1 holds orders-0 7 7@0..1 7@2:commit 8@3 8@4:commit 7@6:abort
    log 1 3=eraser#0 end=7
    = holds shop transactions-atomic acked-records-survive
    * b1 compacts 7 without 0 5 => b1 compacts 5 without 0
    = violated shop acked-records-survive
    * eraser ends commit => eraser ends abort
    * 4:commit => 4:abort
    = violated shop transactions-atomic acked-records-survive

    # a group that has seen a key must process its tombstone, and compaction may remove that after a minute
    compacts-orders
    c makes b1
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    shop acks 0..1
    billing/1 polls 0..1
    billing/1 processes 0..1
    b1 accepts billing/1 orders-0@2
    billing/1 ends
    eraser acks 2=eraser#0
    b1 compacts 3 without 0
    wait 60000
    b1 compacts 3 without 0 2
    log 1 end=3
    = deleted-before-read billing processed-at-least-once 0@2
    - b1 compacted orders-0, where 2 had no value
    = excluded eraser acked-records-survive
    = holds billing committed-reads-stable
    * billing/1 polls 0..1; billing/1 processes 0..1 => billing/1 polls 1; billing/1 processes 1
    = committed-before-processing billing processed-at-least-once 0@0
    * billing/1 polls 0..1; billing/1 processes 0..1; b1 accepts billing/1 orders-0@2; billing/1 ends =>
    * log 1 => billing/1 polls 1; billing/1 processes 1; log 1
    = holds billing processed-at-least-once
    * wait 60000 => wait 1000
    = removed-by-compaction eraser acked-records-survive 0@2

    # compaction excuses a record only if the group had not passed it
    compacts-orders
    c makes b1
    shop acks 0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 crashes
    till acks 1=till#0
    b1 compacts 2 without 0
    billing/1 starts 0 committed
    billing/1 polls 1
    billing/1 processes 1
    log 1
    = holds billing processed-at-least-once
    * billing/1 crashes => billing/1 commits 1; billing/1 crashes
    = violated billing processed-at-least-once
    * starts 0 committed => starts 1 committed
    = violated billing processed-at-least-once
    * b1 compacts 2 without 0 =>
    * log 1 => log 0..1
    = violated billing processed-at-least-once

    # what was deleted before a group began is reported with the verdict
    c makes b1
    shop acks 0..5
    b1 expires 6
    log orders-0@ start=6 end=6
    = unknown billing processed-at-least-once

    # a deleted topic takes unread records with it, and has no log at the end
    c makes b1
    shop acks 0..5
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 processes 0..1
    c deletes orders
    = deleted-before-read billing processed-at-least-once 0@2 0@3 0@4 0@5
    - topic orders was deleted

    # retention that deletes too early loses acked records
    keeps-a-minute
    c makes b1
    shop acks 0..1
    wait 59000
    b1 expires 1
    log 1 start=1
    = deleted-early orders acked-records-survive 0@0
    - shop#0 was acked at orders-0@0
    - b1 deleted it too early
    * wait 59000 => wait 60000
    = holds orders acked-records-survive

    # an offset that is used again has another record, which was not deleted before it was sent
    keeps-a-minute
    c makes b1
    till acks 0=till#0
    wait 60000
    b1 expires 1
    b1 loses-power
    shop acks 0
    log 0
    = holds orders acked-records-survive

    # a recreated topic has other records at its offsets
    c makes b1
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    shop acks 0..5
    billing/1 polls 0..5
    billing/1 processes 0..5
    b1 accepts billing/1 orders-0@2
    billing/1 ends
    c deletes orders
    c makes b1
    billing/1 starts 0 reset-to-earliest
    till acks 0=till#0 1=till#1
    billing/1 polls 0=till#0 1=till#1
    billing/1 processes 0..1
    log 0=till#0 1=till#1
    = holds billing processed-exactly-once
    = holds orders offsets-agree acked-records-survive
    * billing/1 polls 0..5; billing/1 processes 0..5 => billing/1 polls 0..1; billing/1 processes 0..1
    = deleted-before-read billing processed-at-least-once 0@2 0@3 0@4 0@5
    - topic orders was deleted";
