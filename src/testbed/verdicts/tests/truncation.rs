//! Tests the verdicts for a group whose log was truncated below its committed offset.

use super::check_cases;

#[test]
fn a_commit_from_before_a_truncation_passes_no_later_record() {
    check_cases(CASES);
}

const CASES: &str = "
    # the log grows past the committed offset again, and the group goes back
    c makes b1,b2
    c elects b1
    b1 leads 1@0
    b2 follows b1 1
    b1 writes 0..3 1
    b2 copies 0..1 1
    c shrinks b1
    b1 shows 4
    acks-1
    shop acks 0..3
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..3
    billing/1 processes 0..3
    billing/1 commits 4
    billing/1 ends
    b1 crashes
    c elects b2 unclean
    b2 leads 2@2
    b2 writes 2..5 2
    b2 shows 6
    till acks 2=till#0 3=till#1 4=till#2 5=till#3
    billing/1 joins 2 orders-0
    billing/1 starts 4 committed
    billing/1 starts 2 log-truncated
    billing/1 polls 2..5
    billing/1 processes 2..5
    log 0..1 2=till#0 3=till#1 4=till#2 5=till#3
    = holds billing processed-exactly-once no-commit-passes-unprocessed no-skip monotonic-polls
    = holds billing positions-follow-commits
    A client that does not notice it skips what took the place of the lost records.
    * billing/1 starts 2 log-truncated =>
    * billing/1 polls 2..5; billing/1 processes 2..5 => billing/1 polls 4..5; billing/1 processes 4..5
    = holds billing no-commit-passes-unprocessed
    = unclean-election billing no-skip 0@2 0@3
    = unclean-election billing processed-at-least-once 0@2 0@3
    - b2 had fetched up to 1
    - billing/1 committed offset 4
    - billing/1 ended
    - b1 stopped
    - b2 is elected uncleanly: epoch 2 starts at 2
    - offset 2 is taken by another record
    - billing/1 started orders-0 at the committed offset, 4
    - the log holds orders-0@2..3

    # a running member keeps its position, and skips what took the place of the lost records
    c makes b1,b2
    c elects b1
    b1 leads 1@0
    b2 follows b1 1
    b1 writes 0..3 1
    b2 copies 0..1 1
    c shrinks b1
    b1 shows 4
    acks-1
    shop acks 0..3
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..3
    b1 crashes
    c elects b2 unclean
    b2 leads 2@2
    b2 writes 2..5 2
    b2 shows 6
    till acks 2=till#0 3=till#1 4=till#2 5=till#3
    billing/1 polls 4..5
    log 0..1 2=till#0 3=till#1 4=till#2 5=till#3
    = unclean-election billing no-skip 0@2 0@3
    * billing/1 polls 4..5 => billing/1 polls 4..5; billing/1 ends
    = unclean-election billing no-skip 0@2 0@3
    A later seek, reset, deletion or compaction neither excuses nor explains that.
    * billing/1 polls 4..5 => billing/1 polls 4..5; billing/1 starts 6 seek
    = unclean-election billing no-skip 0@2 0@3
    * billing/1 polls 4..5 => billing/1 polls 4..5; billing/1 ends; billing/1 starts 6 reset-to-latest
    = unclean-election billing no-skip 0@2 0@3
    * log 0..1 2=till#0 3=till#1 4=till#2 5=till#3 => b2 expires 5; log start=5 5=till#3
    = unclean-election billing no-skip committed-reads-stable 0@2 0@3
    = unclean-election orders acked-records-survive 0@2 0@3
    * acks-1 => acks-1; compacts-orders
    * till acks 2=till#0 3=till#1 => till acks
    * log 0..1 2=till#0 3=till#1 4=till#2 5=till#3 => b2 compacts 6; log 0..1 4=till#2 5=till#3
    = unclean-election billing committed-reads-stable 0@2 0@3
    = unclean-election orders acked-records-survive 0@2 0@3
    Only a seek in the new log is a choice to skip its records.
    * billing/1 polls 0..3 => billing/1 starts 4 seek
    = unclean-election billing no-skip 0@2 0@3
    * billing/1 polls 4..5 => billing/1 starts 4 seek; billing/1 polls 4..5
    = holds billing no-skip
    A record needs no acknowledgement to be skipped.
    * till acks 2=till#0 => till sends till#0; till acks
    = unclean-election billing no-skip 0@2 0@3
    It is past them even if it receives nothing more.
    * billing/1 polls 4..5 =>
    = unclean-election billing no-skip 0@2 0@3
    * billing/1 polls 4..5 => billing/1 ends
    = unclean-election billing no-skip 0@2 0@3
    A member that has gone back has merely not reached them.
    * billing/1 polls 4..5 => billing/1 starts 2 log-truncated
    = holds billing no-skip
    * billing/1 polls 4..5 => billing/1 starts 4 committed; billing/1 starts 2 log-truncated
    = holds billing no-skip
    A gap in the lost part of the log, such as a transaction marker, hid none of the new records.
    * shop acks 0..3 => shop acks 0..1 3
    * billing/1 polls 0..3 => billing/1 polls 0..1 3
    * billing/1 polls 4..5 => billing/1 starts 2 log-truncated; billing/1 polls 2..5
    = holds billing no-skip

    # the log stays shorter, and the client does not notice it before it fetches
    acks-1
    shop acks 0..3
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..3
    billing/1 processes 0..3
    billing/1 commits 4
    billing/1 ends
    billing/1 starts 4 committed
    billing/1 errs OffsetOutOfRangeException position 4 of orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 processes 0..1
    log 0..1
    = reset-to-earliest billing processed-at-most-once 0@0 0@1
    - billing/1 processed orders-0@0..1
    - billing/1 began orders-0 at its start, 0: offset 4 was out of range
    - billing/1 processed orders-0@0..1 again";
