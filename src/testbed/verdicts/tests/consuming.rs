//! Tests the processing, effects and commits of one group.

use super::check_cases;

#[test]
fn a_groups_work_is_checked_by_its_own_calls() {
    check_cases(CASES);
}

const CASES: &str = "
    # a commit before processing, then a crash, breaks at least once
    shop acks 0..5
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..4
    billing/1 commits 5
    billing/1 processes 0 1
    billing/1 begins 2
    billing/1 crashes
    billing/1 starts 5 committed
    billing/1 polls 5
    billing/1 processes 5
    log 0..5
    = committed-before-processing billing processed-at-least-once 0@2 0@3 0@4
    - billing/1 received orders-0@0..4
    - billing/1 committed offset 5, but billing had not processed orders-0@2..4
    - billing/1 crashed after it had processed orders-0@0..1
    - billing/1 started orders-0 at the committed offset, 5
    - the log holds orders-0@2..4
    = holds billing processed-at-most-once
    A commit whose response was lost in the crash is still in force.
    * billing/1 commits 5 => b1 accepts billing/1 orders-0@5
    = committed-before-processing billing processed-at-least-once 0@2 0@3 0@4
    - ...
    - billing/1 crashed after it had processed orders-0@0..1
    Without an end only a violation is certain.
    * log 0..5 => stuck nobody reads orders-0
    = unknown billing processed-at-least-once no-skip
    * log 0..5 => panic
    = unknown billing processed-at-least-once no-skip
    * log 0..5 =>
    = unknown billing processed-at-least-once no-skip

    # a program whose effects lead to no record is not blamed
    is-a-program
    shop acks 0..1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 commits 2
    log 0..1
    = skipped-by-program billing processed-at-least-once 0@1
    * billing/1 processes 0 => billing/1 processes 0; billing/1 is-unsure effects
    = unknown billing processed-at-least-once processed-at-most-once
    * billing/1 processes 0 =>
    = unknown billing processed-at-least-once

    # a program that does not show its work can be checked by its commits only
    hides-its-work
    shop acks 0..1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    b1 accepts billing/1 orders-0@2
    log 0..1
    left committed 2
    = unknown billing processed-at-most-once processed-at-least-once processed-exactly-once
    = unknown billing effect-at-most-once effect-at-least-once no-commit-passes-unprocessed
    = holds billing no-skip lag-drains
    * b1 accepts billing/1 orders-0@2 => b1 admits m-1 billing/1
    * left committed 2 =>
    = not-committed billing lag-drains 0@0
    - billing/1 had received all records
    - orders-0 ends at 2
    It reads without a group.
    * b1 accepts billing/1 orders-0@2 =>
    * left committed 2 =>
    = unknown billing lag-drains

    # a crash before the commit breaks at most once
    shop acks 0..5
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..4
    billing/1 processes 0 1
    billing/1 begins 2
    billing/1 crashes
    billing/1 starts 0 committed
    billing/1 polls 0..5
    billing/1 processes 0..5
    billing/1 commits 6
    log 0..5
    = reprocessed-after-restart billing processed-at-most-once 0@0 0@1
    - billing/1 processed orders-0@0..1
    - billing/1 crashed
    - billing/1 started orders-0 at the committed offset, 0
    - billing/1 processed orders-0@0..1 again
    = holds billing processed-at-least-once
    = reprocessed-after-restart billing processed-exactly-once 0@0 0@1
    An upsert hides the repetition, and an append shows it.
    = reprocessed-after-restart billing effect-exactly-once 0@0 0@1
    * shop acks 0..5 => upserts; shop acks 0..5
    = holds billing effect-exactly-once
    * log 0..5 => stuck nobody reads orders-0
    = reprocessed-after-restart billing processed-at-most-once 0@0 0@1
    * log 0..5 => panic
    = reprocessed-after-restart billing processed-at-most-once 0@0 0@1
    * log 0..5 =>
    = reprocessed-after-restart billing processed-at-most-once 0@0 0@1

    # a damaged batch stops a consumer that checks it
    shop acks 0..2
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    billing/1 commits 1
    b1 damages 1
    billing/1 errs CorruptRecordException corrupt batch at offset 1 of orders-0
    log 0..2
    = damaged-log billing processed-at-least-once 0@1 0@2
    = damaged-log billing lag-drains 0@1
    - billing/1 could not continue reading: corrupt batch at offset 1 of orders-0
    - ...
    * billing/1 errs CorruptRecordException corrupt batch at offset 1 of orders-0 =>
    = unexplained billing processed-at-least-once 0@1 0@2

    # processing before committing without faults is exactly once
    shop acks 0..3
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 processes 0..1
    billing/1 commits 2
    billing/1 polls 2..3
    billing/1 processes 2..3
    billing/1 commits 4
    log 0..3
    = holds billing processed-exactly-once effect-exactly-once no-commit-passes-unprocessed monotonic-polls
    = holds billing no-skip lag-drains

    # the same work by the next owner breaks at most once
    shop acks 0..2
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..2
    billing/1 processes 0
    billing/1 leaves poll-timeout
    b1 rebalances a member left
    billing/1 processes 1
    b1 generation 2 billing/2=orders-0
    billing/2 joins 2 orders-0
    billing/2 starts 0 committed
    billing/2 polls 0..2
    billing/2 processes 0..2
    log 0..2
    = reprocessed-after-rebalance billing processed-at-most-once 0@0 0@1
    - ...
    - billing/1 left the group: max.poll.interval.ms passed
    * billing/1 leaves poll-timeout => billing/1 goes-silent poll-timeout
    = reprocessed-after-rebalance billing processed-at-most-once 0@0 0@1
    - ...
    - billing/1 stopped its heartbeats and stayed in the group: max.poll.interval.ms passed

    # a group that began at the end must process the records that were there before
    shop acks 0..2
    billing/1 joins 1 orders-0
    billing/1 starts 2 reset-to-latest
    billing/1 polls 2
    billing/1 processes 2
    billing/1 commits 3
    log 0..2
    = reset-to-latest billing processed-at-least-once no-skip 0@0 0@1
    = holds billing no-commit-passes-unprocessed

    # work given to a thread is lost after its offset was committed
    shop acks 0..2
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..2
    billing/1 hands-off 0..2
    billing/1 processes 0
    billing/1 commits 3
    billing/1 crashes
    billing/1 starts 3 committed
    log 0..2
    = handed-off billing processed-at-least-once no-commit-passes-unprocessed 0@1 0@2

    # closing after an error commits records that were not processed
    shop acks 0..4
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..4
    billing/1 processes 0..1
    billing/1 fails-on 2
    billing/1 closes-with 5
    billing/1 ends
    log 0..4
    = closed-after-error billing processed-at-least-once 0@2 0@3 0@4
    - ...
    - billing/1 failed on orders-0@2: HandlerException
    Going on after the error skips the record.
    * closes-with => processes 3..4; billing/1 closes-with
    = skipped-after-error billing processed-at-least-once 0@2

    # polling again after an error skips the rest of the batch
    shop acks 0..4
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..3
    billing/1 processes 0
    billing/1 fails-on 1
    billing/1 polls 4
    billing/1 processes 4
    billing/1 commits 5
    log 0..4
    = skipped-after-error billing processed-at-least-once 0@1 0@2 0@3

    # an error before which all was committed is not to blame
    shop acks 0..2
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..2
    billing/1 commits 3
    billing/1 processes 0
    billing/1 fails-on 1
    billing/1 crashes
    billing/1 starts 3 committed
    log 0..2
    = committed-before-processing billing processed-at-least-once 0@1 0@2

    # a commit ahead is a violation even if all went well afterwards
    shop acks 0..2
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..2
    billing/1 commits 3
    billing/1 processes 0..2
    log 0..2
    = committed-before-processing billing no-commit-passes-unprocessed 0@0 0@1 0@2
    - billing/1 committed offset 3, but billing had not processed orders-0@0..2
    = holds billing processed-exactly-once

    # a program outside of the group commits records that it has not read
    shop acks 0..3
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    b1 accepts script orders-0@4
    billing/1 ends
    billing/2 starts 4 committed
    log 0..3
    = offsets-reset billing processed-at-least-once 0@1 0@2 0@3
    = offsets-reset billing no-commit-passes-unprocessed 0@1 0@2 0@3
    = offsets-reset billing no-skip 0@1 0@2 0@3

    # a commit is about the records that were there then, and not about those that took their places
    b1 writes 0..1 0
    shop acks 0..1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 processes 0..1
    b1 accepts billing/1 orders-0@2
    b1 loses-power
    b1 writes 0..1 1
    till acks 0=till#0 1=till#1
    log 0=till#0 1=till#1
    = holds billing no-commit-passes-unprocessed

    # nothing processed, acked or committed is unknown
    log orders-0@
    = unknown billing processed-at-most-once processed-at-least-once processed-exactly-once effect-at-most-once
    = unknown billing effect-at-least-once no-commit-passes-unprocessed monotonic-polls no-skip topic-order
    = unknown billing one-owner

    # no group has to process an unacked record
    shop acks 0
    shop doubts shop#1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    log 0..1
    = holds billing processed-at-least-once
    ";
