//! Tests verdicts and causes for real programs: several effects, retry topics, outputs, cut-offs and blind spots.

use super::check_cases;

#[test]
fn a_record_is_done_by_all_required_effects_or_by_an_alternative() {
    check_cases(EFFECTS);
}

#[test]
fn what_cannot_be_known_is_unknown() {
    check_cases(UNKNOWN);
}

#[test]
fn the_cause_is_the_first_thing_that_went_wrong() {
    check_cases(CAUSES);
}

#[test]
fn a_violation_has_the_timeline_of_its_record_and_no_advice_without_a_cause() {
    check_cases(TIMELINES);
}

#[test]
fn work_that_is_repeated_after_an_orderly_stop_has_a_cause_of_its_own() {
    check_cases(HANDOVERS);
}

#[test]
fn a_machines_name_covers_all_producers_of_its_process() {
    use retrial_plan::Guarantee::{AckedRecordsSurvive, NoDuplicateAppend};
    let lines = "shop-is-a-program
        shop acks 0
        shop+producer-2 acks orders-0@1=shop+producer-2#0
        log 0";
    let lost = super::verdict(AckedRecordsSurvive, "shop", lines);
    assert!(matches!(lost, super::Verdict::Violated { .. }), "{lost:?}");
    let lines = format!("{lines} orders-0@1=shop+producer-2#0 orders-0@2=shop+producer-2#0.2");
    let resent = super::verdict(NoDuplicateAppend, "shop", &lines);
    assert!(matches!(resent, super::Verdict::Violated { .. }), "{resent:?}");
}

const TIMELINES: &str = "
    # a call is made twice
    is-a-program
    shop acks 0..1
    billing/1 joins 1 orders-0
    billing/1 polls 0..1
    billing/1 processes 0..1
    billing/1 stores-pending 0..1
    billing/1 fails-on 1
    billing/1 processes 1
    billing/1 commits 2
    log 0..1
    = repeated-by-program billing effect-at-most-once 0@1
    ~ billing/1 received orders-0@1
    ~ billing/1 wrote to POST payments/charges:
    ~ billing/1 failed on orders-0@1: HandlerException
    ~ billing/1 committed past orders-0@1
    > nothing

    # the message of a program ends its line
    is-a-program
    shop acks 0..1
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 commits 2
    billing/1 fails-with deadlock detected
    log 0..1
    = unseen billing effect-at-least-once
    - ...
    - billing/1 stopped after it had applied orders-0@0: deadlock detected";

const HANDOVERS: &str = "
    # a member gives up its partition without a commit
    is-a-program
    shop acks 0
    billing/1 starts 0 committed
    billing/1 polls 0
    billing/1 processes 0
    billing/1 ends
    billing/2 starts 0 committed
    billing/2 polls 0
    billing/2 processes 0
    log 0
    = reprocessed-after-handover billing effect-at-most-once 0@0
    > Finish and commit
    * billing/1 ends => billing/1 leaves closed; billing/1 ends
    = reprocessed-after-handover billing effect-at-most-once 0@0
    * billing/1 ends => billing/1 gives-up orders-0; billing/1 joins 2 orders-1; billing/1 crashes
    = reprocessed-after-handover billing effect-at-most-once 0@0
    * billing/1 ends => billing/1 crashes
    = reprocessed-after-restart billing effect-at-most-once 0@0
    * billing/1 ends => billing/1 leaves closed; billing/1 fails-with KeyError
    = reprocessed-after-restart billing effect-at-most-once 0@0
    * billing/1 ends => billing/1 tries-to-commit 1; billing/1 gives-up orders-0
    = reprocessed-after-rebalance billing effect-at-most-once 0@0
    Without a reason, only what follows tells a close from a timeout.
    * billing/1 ends => billing/1 leaves unstated; billing/1 ends
    = reprocessed-after-handover billing effect-at-most-once 0@0
    * billing/1 ends => billing/1 leaves unstated; billing/1 joins 2 orders-1; billing/1 ends
    = reprocessed-after-rebalance billing effect-at-most-once 0@0

    # a client leaves without a reason while its program is still at work
    is-a-program
    shop acks 0
    billing/1 starts 0 committed
    billing/1 polls 0
    wait 300000
    billing/1 leaves unstated
    billing/1 processes 0
    billing/1 ends
    billing/2 starts 0 committed
    billing/2 polls 0
    billing/2 processes 0
    log 0
    = reprocessed-after-rebalance billing effect-at-most-once 0@0
    - billing/1 left the group, still at work after max.poll.interval.ms (5m)
    - ...
    * wait 300000 => wait 200000
    = reprocessed-after-handover billing effect-at-most-once 0@0

    # a program commits the offset of the record that it has finished
    is-a-program
    shop acks 0..1
    billing/1 starts 0 committed
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 commits 0
    billing/1 processes 1
    billing/1 commits 1
    billing/1 ends
    billing/2 starts 1 committed
    billing/2 polls 1
    billing/2 processes 1
    log 0..1
    = reprocessed-after-handover billing effect-at-most-once 0@1
    > Commit the offset of the next record
    These commits are right, and the last one is missing.
    * billing/1 commits 1 =>
    * billing/1 commits 0 => billing/1 commits 1; billing/1 commits 1
    = reprocessed-after-handover billing effect-at-most-once 0@1
    > Finish and commit";

const EFFECTS: &str = "
    # two required effects, or a dead letter
    is-a-program
    has-effects
    shop acks 0..1
    billing/1 polls 0..1
    billing/1 observes 0 0
    billing/1 observes 1 0
    billing/1 observes 2 1
    billing/1 commits 2
    log 0..1
    = holds billing effect-exactly-once
    * billing/1 observes 1 0 =>
    = skipped-by-program billing effect-at-least-once 0@0
    ! billing never applied orders-0@0: there is no topic
    = holds billing effect-at-most-once
    * billing/1 observes 1 0 => billing/1 observes 1 0; billing/1 observes 1 0
    = repeated-by-program billing effect-at-most-once 0@0
    * billing/1 observes 2 1 => billing/1 observes 2 0..1
    = violated billing effect-at-most-once
    * billing/1 observes 2 1 => billing/1 observes 0 1; billing/1 observes 2 1
    = holds billing effect-exactly-once

    # another program's record is in the log without an acknowledgement
    is-a-program
    shop-is-a-program
    shop acks 0
    shop doubts shop#1
    billing/1 polls 0 orders-0@1=shop#1
    billing/1 processes 0..1
    billing/1 commits 2
    log 0..1
    = holds billing effect-at-least-once
    * billing/1 processes 0..1 => billing/1 processes 0
    = violated billing effect-at-least-once

    # a record goes through a retry topic
    is-a-program
    has-keys
    shop acks 0..2
    billing/1 polls 0..2
    billing/1 acks orders-1@0=billing/1#0
    billing/1 forwards 0 billing/1#0
    billing/1 processes 1..2
    billing/1 commits 3
    billing/1 polls orders-1@0
    billing/1 processes orders-1@0
    log 0..2 orders-1@0
    = holds billing effect-exactly-once processed-exactly-once no-commit-passes-unprocessed
    = retry-topic billing effects-in-key-order 0@0
    * billing/1 processes orders-1@0 =>
    = skipped-by-program billing effect-at-least-once 0@0
    * billing/1 processes 1..2 => billing/1 processes 0..2
    = repeated-by-program billing effect-at-most-once processed-at-most-once 1@0
    * billing/1 acks orders-1@0=billing/1#0 => billing/1 sends billing/1#0
    = violated billing no-commit-passes-unprocessed

    # a record that is in the log twice is one piece of work
    is-a-program
    shop sends shop#0
    shop retries orders-0
    shop is-acked 1=shop#0
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 commits 2
    log 0..1
    = holds billing effect-exactly-once no-commit-passes-unprocessed
    * billing/1 processes 0 => billing/1 processes 0..1
    = retry-duplicate billing effect-at-most-once 0@1

    # a transaction is aborted, and its record is processed again
    is-a-program
    produces
    shop acks 0
    billing/1 initialises app
    billing/1 polls 0
    billing/1 opens
    billing/1 acks refunds-0@0=billing/1#0
    billing/1 outputs 0 0 billing/1#0
    billing/1 finishes 0
    billing/1 ends abort
    billing/1 opens
    billing/1 acks refunds-0@2=billing/1#1
    billing/1 outputs 0 0 billing/1#1
    billing/1 finishes 0
    billing/1 ends commit
    b1 holds refunds-0 4 7@0 7@1:abort 7@2 7@3:commit
    log 0 refunds-0@0 refunds-0@2
    = holds billing processed-exactly-once effect-exactly-once
    * abort => commit
    = violated billing processed-at-most-once effect-at-most-once

    # workers finish records in another order
    is-a-program
    has-keys
    shop acks 0..3
    billing/1 polls 0..3
    billing/1 processes 1 3 0 2
    log 0..3
    = holds billing effects-in-key-order
    = reordered-by-program billing processed-in-order 0@0 0@2
    * processes 1 3 0 2 => processes 3 1 0 2
    = reordered-by-program billing effects-in-key-order 0@1
    * processes 1 3 0 2 => processes 0..3 0..3
    = holds billing effects-in-key-order

    # a record that a second provider has had reaches the first one late
    is-a-program
    has-keys
    shop acks 0..2
    billing/1 polls 0..2
    billing/1 substitutes 0 a
    billing/1 calls-for 1 b
    billing/1 calls-for 2 c
    billing/1 calls-for 0 a
    log 0..2
    = violated billing effects-in-key-order
    * substitutes => calls-for
    = holds billing effects-in-key-order";

const UNKNOWN: &str = "
    # the trial stops waiting for a producer
    shop-is-a-program
    shop acks 0
    billing/1 joins 1 orders-0
    b1 admits m-1 billing/1
    billing/1 polls 0
    billing/1 processes 0
    shop is-cut-off it sleeps
    log 0
    = unknown billing processed-at-least-once
    = unknown shop writes-accepted
    * shop is-cut-off it sleeps =>
    = holds billing processed-at-least-once
    = holds shop writes-accepted

    # the trial stops waiting
    is-a-program
    shop acks 0..1
    billing/1 joins 1 orders-0
    b1 admits m-1 billing/1
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 is-cut-off it sleeps
    log 0..1
    = unknown billing processed-at-least-once effect-exactly-once lag-drains
    ! unknown: the trial stopped waiting for billing/1: it sleeps. Raise `run.idle-timeout`
    = holds billing processed-at-most-once
    * billing/1 is-cut-off it sleeps =>
    = violated billing processed-at-least-once lag-drains
    * log 0..1 => log 0
    = violated billing processed-at-least-once

    # blind spots, and a set-up error
    is-a-program
    shop acks 0
    billing/1 polls 0
    billing/1 processes 0
    log 0
    = holds billing processed-exactly-once monotonic-polls
    * log 0 => billing/1 is-unsure effects; log 0
    = unknown billing processed-exactly-once effect-at-most-once
    = holds billing monotonic-polls
    * log 0 => billing/1 is-unsure positions; log 0
    = unknown billing monotonic-polls no-skip
    = holds billing processed-exactly-once
    * log 0 => billing/1 is-unsure positions; billing/1 polls 0; log 0
    = rewound billing monotonic-polls 0@0
    * log 0 => shop is-unsure sends; log 0
    = unknown orders no-duplicate-append partition-order
    * billing/1 processes 0 => billing/1 is-misconfigured no such host
    = unknown billing processed-at-least-once lag-drains

    # an upstream service repeats its output with another id
    is-a-program
    shop acks 0..1
    billing/1 polls 0..1
    billing/1 gets-repeat 1 shop#0
    billing/1 observes 0 0..1
    log 0..1
    = repeated-upstream billing effect-at-most-once 0@1
    * observes 0 0..1 => observes 0 0
    = holds billing effect-at-most-once effect-at-least-once

    # a payment is dropped before its order is processed
    is-a-program
    till-follows-shop
    till acks 0=till#0
    shop acks orders-1@0=shop#0
    billing/1 polls 0
    billing/1 commits 1
    billing/1 polls orders-1@0
    wait 5000
    billing/1 processes orders-1@0
    log 0=till#0 orders-1@0=shop#0
    = overtook-predecessor billing effect-at-least-once 0@0
    * till-follows-shop => has-keys
    = skipped-by-program billing effect-at-least-once 0@0

    # a restarted program sends a unique record again
    shop-is-a-program
    shop acks 0..1
    shop crashes
    shop acks 2=shop#0.2
    log 0..1 2=shop#0.2
    = resent-after-restart orders no-duplicate-append 0@2
    = holds orders partition-order
    * shop crashes => b1 crashes
    = resent orders no-duplicate-append 0@2
    * shop acks 0..1; shop crashes => lacks-idempotence; shop doubts orders-0@shop#0; shop acks 1; b1 crashes
    = retry-duplicate orders no-duplicate-append 0@2

    # equal records may be one record if the log has them from different senders
    shop-is-a-program
    shop acks 0..2
    shop equals shop#1 shop#0
    shop equals-elsewhere shop#2 shop#1
    log 0..2
    = unknown orders no-duplicate-append
    = holds orders partition-order
    * log 0..2 => log 1..2
    = unknown orders no-duplicate-append
    * log 0..2 => log 0..1
    = holds orders no-duplicate-append
    * log 0..2 => log 2 start=2
    = unknown orders no-duplicate-append

    # a library may drop records that never leave it
    shop-is-a-program
    payments crashes
    shop acks 0
    log 0
    = holds shop writes-accepted
    ! holds: 1 record checked without faults; 1 fault missed the work; records that the client library drops before sending them cannot be observed
    * log 0 => shop is-unsure drops; log 0
    = unknown shop writes-accepted
    * shop acks 0 => shop acks 0..1
    * log 0 => shop is-unsure drops; log 0..1
    = holds shop partition-order

    # a kill can hide printed lines
    is-a-program
    shop acks 0
    billing/1 crashes
    billing/1 polls 0
    billing/1 processes 0
    log 0
    = holds billing effect-at-most-once
    ! holds: 1 record checked under 1 client crash; effects are printed lines, and a kill can hide those still in a buffer

    # a kill can hide the line of a committed record
    is-a-program
    shop acks 0..1
    billing/1 starts 0 committed
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 commits 2
    billing/1 crashes
    log 0..1
    = unseen billing effect-at-least-once
    - ...
    - effects are printed lines, and a kill can hide those still in a buffer";

const CAUSES: &str = "
    # a commit passes a record
    is-a-program
    shop acks 0..1
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 commits 2
    log 0..1
    = skipped-by-program billing effect-at-least-once no-commit-passes-unprocessed 0@1
    * billing/1 commits 2 => payments ignores billing/1; billing/1 commits 2
    = call-deduplicated billing effect-at-least-once 0@1
    * billing/1 processes 0 => payments ignores billing/1; billing/1 processes 0
    = skipped-by-program billing effect-at-least-once 0@1
    * billing/1 commits 2 => rates fails-call billing/1; billing/1 commits 2
    = skipped-after-error billing effect-at-least-once 0@1
    * billing/1 commits 2 => billing/1 looks-up 1 500; billing/1 looks-up 0 200; billing/1 commits 2
    = skipped-after-error billing effect-at-least-once 0@1
    * billing/1 commits 2 => billing/1 looks-up 1 500; billing/1 looks-up 1 200; billing/1 commits 2
    = skipped-by-program billing effect-at-least-once 0@1
    * billing/1 commits 2 => shop-is-a-program; billing/1 gets-error-from shop; billing/1 commits 2
    = skipped-after-error billing effect-at-least-once 0@1
    * billing/1 commits 2 => rates fails-call billing/1; billing/1 retries-call; billing/1 commits 2
    = skipped-by-program billing effect-at-least-once 0@1
    * billing/1 processes 0; billing/1 commits 2 => billing/1 stores-pending 0..1; billing/1 commits 2; billing/1 processes 0; billing/1 crashes
    = lost-between-hops billing effect-at-least-once 0@1
    * billing/1 processes 0 => rates fails-call billing/1; billing/1 processes 0
    = skipped-by-program billing effect-at-least-once 0@1
    * billing/1 commits 2 => billing/1 commits 2; billing/1 crashes
    = committed-before-processing billing effect-at-least-once 0@1
    * billing/1 commits 2 => billing/1 commits 2; billing/1 fails-on 1
    = committed-before-processing billing effect-at-least-once 0@1
    It has not processed all records, so the commit is not what is missing.
    * billing/1 processes 0; billing/1 commits 2 => billing/1 boots; b1 admits m-1 billing/1; billing/1 joins 1 orders-0; billing/1 processes 1
    = unexplained billing effect-at-least-once 0@0
    * billing/1 commits 2 => billing/1 crashes; billing/2 polls 1; billing/2 commits 2
    = skipped-by-program billing effect-at-least-once 0@1
    * billing/1 commits 2 => billing/1 crashes; billing/2 polls 0..1; billing/2 processes 0; billing/2 commits 2
    = skipped-as-duplicate billing effect-at-least-once 0@1
    - billing/1 received orders-0@1
    - billing/1 crashed
    - effects are printed lines, and a kill can hide those still in a buffer
    - billing/2 received orders-0@1 again, and did not work on it
    - billing/2 committed past orders-0@1

    # a service rejects the call for a record
    is-a-program
    shop acks 0..1
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 fails-on 1
    billing/1 commits 2
    log 0..1
    = skipped-after-error billing effect-at-least-once 0@1
    * billing/1 commits 2 => billing/1 commits 2; billing/1 fails-with HTTPError
    = closed-after-error billing effect-at-least-once 0@1
    * billing/1 commits 2 => billing/1 commits 2; billing/1 fails-on 1; billing/1 crashes
    = committed-before-processing billing effect-at-least-once 0@1

    # an output is not visible
    is-a-program
    produces
    shop acks 0
    billing/1 polls 0
    billing/1 acks refunds-0@0=billing/1#0
    billing/1 outputs 0 0 billing/1#0
    billing/1 finishes 0
    billing/1 commits 1
    log 0 refunds-0@0
    = holds billing effect-exactly-once
    * log 0 refunds-0@0 => b1 loses-power; b1 recovers refunds-0@0; log 0 refunds-0@
    = unflushed-power-loss billing effect-at-least-once processed-at-least-once 0@0
    * billing/1 acks refunds-0@0=billing/1#0 => billing/1 sends billing/1#0; billing/1 is-rejected refunds-0@billing/1#0 RecordTooLargeException
    * log 0 refunds-0@0 => log 0
    = record-too-large billing effect-at-least-once 0@0
    * billing/1 polls 0 => billing/1 initialises app; billing/1 polls 0; billing/1 opens
    * billing/1 commits 1 => billing/1 ends abort; billing/1 commits 1; b1 holds refunds-0 2 7@0 7@1:abort
    = offsets-outside-transaction billing effect-at-least-once no-commit-passes-unprocessed 0@0

    # a client hangs
    is-a-program
    billing/1 boots
    b1 admits m-1 billing/1
    billing/1 joins 1 orders-0
    b1 removes billing/1
    shop acks 0
    log 0
    = heartbeats-stopped billing lag-drains 0@0
    * shop acks 0 => billing/1 joins 2 orders-0; shop acks 0
    = partition-paused billing lag-drains 0@0
    * b1 removes billing/1 => billing/1 leaves closed
    = stopped-polling billing lag-drains 0@0

    # a handler deadlocks after an error, and its member stays in the group
    is-a-program
    billing/1 boots
    b1 admits m-1 billing/1
    billing/1 joins 1 orders-0
    shop acks 0
    billing/1 polls 0
    billing/1 fails-on 0
    wait 60000
    billing/1 hangs has not gone on
    log 0
    = handler-blocked billing lag-drains effect-at-least-once 0@0
    = handler-blocked billing keeps-working
    * wait 60000 => wait 60000; billing/1 sends billing/1#0; billing/1 fails-on 0
    = handler-fails billing lag-drains 0@0
    * wait 60000 => billing/1 leaves poll-timeout
    = stopped-polling billing keeps-working

    # a program fails once, and no longer reads the partition
    is-a-program
    billing/1 boots
    b1 admits m-1 billing/1
    billing/1 joins 1 orders-0
    shop acks 0
    billing/1 polls 0
    billing/1 fails-on 0
    billing/1 gives-up orders-0
    billing/1 joins 2 orders-0
    log 0
    = partition-paused billing lag-drains 0@0
    * billing/1 gives-up orders-0; billing/1 joins 2 orders-0 =>
    = handler-fails billing lag-drains 0@0
    > nothing
    * billing/1 fails-on 0 => billing/1 fails-on 0 0
    = handler-fails billing lag-drains 0@0
    > Limit the attempts

    # a client does not notice a new partition
    is-a-program
    billing/1 boots
    b1 admits m-1 billing/1
    billing/1 joins 1 orders-1
    c makes b1
    shop acks 0
    log 0
    = never-assigned billing lag-drains 0@0
    > Let the client watch

    # a client goes back by itself
    is-a-program
    shop acks 0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    billing/1 starts 0 seek
    billing/1 polls 0
    billing/1 processes 0
    log 0
    = rewound billing effect-at-most-once 0@0";
