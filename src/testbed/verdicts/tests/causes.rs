//! Tests that the first event that led to a violation is its cause, and that each group and producer gets its own.

use super::check_cases;

#[test]
fn a_repeated_record_has_the_cause_that_ended_the_first_assignment() {
    check_cases(REPEATED);
}

#[test]
fn a_group_that_does_not_progress_has_a_reason_that_is_still_there() {
    check_cases(STALLED);
}

#[test]
fn records_that_were_not_accepted_have_a_cause() {
    check_cases(REJECTED);
}

#[test]
fn records_that_never_return_are_lost() {
    check_cases(LOST);
}

#[test]
fn the_evidence_of_a_real_program_has_the_fault_and_its_error() {
    check_cases(CONTEXT);
}

#[test]
fn a_loss_downstream_has_the_cause_of_its_lost_output() {
    check_cases(OUTPUTS);
}

#[test]
fn no_remedy_advises_what_the_program_does() {
    check_cases(REMEDIES);
}

const CONTEXT: &str = "
    # a record is lost under the second of three faults, each of which provokes an error
    is-a-program
    shop acks 0..1
    billing/1 prints Bestellung order-0 um 10:00
    billing/1 polls 0..1
    billing/1 suffers reset billing/1 -> cache
    billing/1 prints Verbindung 1 verloren
    wait 5000
    billing/1 processes 0
    billing/1 suffers reset billing/1 -> db
    billing/1 prints Bestellung order-1 um 10:05
    billing/1 prints Verbindung 2 verloren
    billing/1 prints Verbindung 3 verloren
    billing/2 prints anderswo
    billing/1 commits 2
    b1 crashes
    billing/1 prints danach
    log 0..1
    = skipped-by-program billing effect-at-least-once 0@1
    + reset billing/1 -> db
    + billing/1 printed: Verbindung 2 verloren
    Routine logging is left out, and so are Retrial's own objects.
    * billing/2 prints anderswo => billing/1 prints 10:05 INFO [main] Revoke partitions; billing/1 prints %6|1.5|FAIL|rdkafka Disconnected
    * billing/1 prints Verbindung 3 verloren => billing/1 prints ERROR: syntax error at _retrial_fail_calls; billing/1 prints no info on it
    = skipped-by-program billing effect-at-least-once 0@1
    + reset billing/1 -> db
    + billing/1 printed: Verbindung 2 verloren
    + billing/1 printed: no info on it
    Of many lines, the new ones and the last count.
    * billing/2 prints anderswo => billing/1 prints a; billing/1 prints b; billing/1 prints c; billing/1 prints d
    = skipped-by-program billing effect-at-least-once 0@1
    + reset billing/1 -> db
    + billing/1 printed: a
    + billing/1 printed: b
    + billing/1 printed: d

    # a record is lost after a gap in the offsets
    is-a-program
    shop acks 0 2
    billing/1 polls 0 2
    billing/1 processes 0
    billing/1 commits 3
    log 0 2
    = skipped-by-program billing effect-at-least-once 0@2
    + orders-0 has a gap before offset 2: transaction markers or deleted records at 1

    # a duplicate follows an exit, which is no fault
    is-a-program
    shop acks 0
    billing/1 starts 0 committed
    billing/1 polls 0
    billing/1 processes 0
    step 0 b1 ends
    billing/1 prints no coordinator
    billing/1 prints CommitError
    billing/1 fails-with CommitError
    billing/2 starts 0 committed
    billing/2 polls 0
    billing/2 processes 0
    log 0
    = reprocessed-after-restart billing effect-at-most-once 0@0
    + b1 ended
    + billing/1 printed: no coordinator

    # a stall without a known cause has facts and no advice
    is-a-program
    billing/1 boots
    b1 admits m-1 billing/1
    billing/1 joins 1 orders-0
    b2 suffers reset b2 -> b3
    wait 5000
    shop acks 0..1
    billing/1 polls 0
    billing/1 processes 0
    billing/1 commits 1
    billing/1 suffers reset billing/1 -> b1
    billing/1 prints the worker has died
    wait 5000
    b3 crashes
    log 0..1
    = unexplained billing lag-drains 0@1
    + reset billing/1 -> b1
    + billing/1 printed: the worker has died
    > nothing";

const OUTPUTS: &str = "
    # an output is sent, and the offset committed
    is-a-program
    produces
    shop acks 0
    billing/1 polls 0
    billing/1 doubts refunds-0@billing/1#0
    billing/1 outputs 0 0 billing/1#0
    billing/1 finishes 0
    billing/1 commits 1
    log 0 refunds-0@
    = delivery-not-checked billing effect-at-least-once 0@0
    * billing/1 doubts refunds-0@billing/1#0 => acks-0; billing/1 acks refunds-0@-1=billing/1#0
    = acks-zero billing effect-at-least-once 0@0
    * billing/1 polls 0 => billing/1 polls 0; billing/1 commits 1
    = committed-before-processing billing effect-at-least-once 0@0
    > Commit an offset only after the records that it causes
    * billing/1 commits 1 => billing/1 crashes; billing/2 polls 0; billing/2 commits 1
    = delivery-not-checked billing effect-at-least-once 0@0
    * billing/1 commits 1 => billing/1 crashes; billing/2 polls 0; billing/2 finishes 0; billing/2 commits 1
    = skipped-as-duplicate billing effect-at-least-once 0@0

    # an output never leaves the process
    is-a-program
    produces
    shop acks 0..1
    billing/1 polls 0..1
    billing/1 acks refunds-0@0=billing/1#0
    billing/1 outputs 0 0 billing/1#0
    billing/1 finishes 0
    b2 crashes
    billing/1 commits 2
    log 0..1 refunds-0@0
    = delivery-not-checked billing effect-at-least-once 0@1
    - ...
    - b2 crashed
    * b2 crashes => db crashes
    = skipped-by-program billing effect-at-least-once 0@1
    The record was only fetched before a transaction, and is no part of it.
    * billing/1 polls 0..1 => billing/1 initialises app; billing/1 polls 0..1; billing/1 opens
    * b2 crashes; billing/1 commits 2 => billing/1 ends commit; billing/1 fails-with KeyError
    = program-failed billing effect-at-least-once 0@1

    # an output has the sequence number of an earlier batch
    is-a-program
    produces
    shop acks 0
    billing/1 polls 0
    b1 appends refunds-0@0
    billing/1 sends billing/1#1
    billing/1 outputs 0 0 billing/1#1
    b1 recognises R 0
    billing/1 is-acked refunds-0@0=billing/1#1
    billing/1 finishes 0
    billing/1 commits 1
    log 0 refunds-0@0=billing/1#0
    = false-duplicate billing effect-at-least-once 0@0
    * b1 appends refunds-0@0 =>
    = unexplained billing effect-at-least-once 0@0
    > nothing

    # a connection fails while the partition has its leader
    shop-is-a-program
    lacks-idempotence
    shop sends shop#0
    shop suffers reset shop -> b1
    shop is-rejected orders-0@shop#0 NetworkException
    log orders-0@
    = connection-lost shop writes-accepted
    > Retry a send
    * shop is-rejected => shop retries orders-0; shop is-rejected
    = connection-lost shop writes-accepted
    > nothing
    * shop suffers reset shop -> b1 => b1 crashes
    = no-leader shop writes-accepted";

const REMEDIES: &str = "
    # a repeated send may be the library's or the application's
    shop-is-a-program
    lacks-idempotence
    shop sends shop#0
    b1 crashes
    shop prints postponed row 0
    shop acks 0=shop#1
    shop retries orders-0 -1
    shop is-acked 1=shop#0
    log 0..1
    = retry-reorder orders partition-order 0@1
    + b1 crashed
    + shop printed: postponed row 0
    > Set enable.idempotence=true, and if the program itself
    * lacks-idempotence =>
    = retry-reorder orders partition-order 0@1
    > nothing

    # the producer has acks=all
    shop-is-a-program
    shop acks 0
    b1 loses-power
    b1 recovers 0
    log orders-0@
    = unflushed-power-loss orders acked-records-survive 0@0
    > Give the topic three replicas
    * shop acks 0 => acks-1; shop acks 0
    = unflushed-power-loss orders acked-records-survive 0@0
    > Use acks=all

    # the program retries
    is-a-program
    shop acks 0
    billing/1 polls 0
    billing/1 fails-on 0
    billing/1 commits 1
    shop acks 1
    billing/1 polls 1
    billing/1 processes 1
    log 0..1
    = skipped-after-error billing effect-at-least-once 0@0
    > Retry the failed record
    * billing/1 fails-on 0 => billing/1 fails-on 0; billing/1 fails-on 0
    = skipped-after-error billing effect-at-least-once 0@0
    > When the retries run out

    # the calls have an idempotency key
    is-a-program
    shop acks 0
    billing/1 starts 0 committed
    billing/1 polls 0
    billing/1 calls-for 0 first
    billing/1 errs NoAnswer
    billing/1 calls-for 0 second
    log 0
    = response-lost billing effect-at-most-once 0@0
    > Derive the idempotency key
    * second => first
    = response-lost billing effect-at-most-once 0@0
    > Both calls had the same

    # the member commits after its work
    is-a-program
    shop acks 0
    billing/1 starts 0 committed
    billing/1 polls 0
    billing/1 processes 0
    billing/1 leaves poll-timeout
    billing/2 starts 0 committed
    billing/2 polls 0
    billing/2 processes 0
    log 0
    = reprocessed-after-rebalance billing effect-at-most-once 0@0
    > Commit when partitions are revoked
    * billing/1 leaves => billing/1 tries-to-commit 1; billing/1 leaves
    = reprocessed-after-rebalance billing effect-at-most-once 0@0
    > Make the work idempotent, because

    # the member's commits fail
    is-a-program
    billing/1 boots
    b1 admits m-1 billing/1
    billing/1 joins 1 orders-0
    shop acks 0
    billing/1 polls 0
    billing/1 processes 0
    log 0
    = not-committed billing lag-drains 0@0
    > Commit after processing
    * log 0 => billing/1 tries-to-commit 1; log 0
    = not-committed billing lag-drains 0@0
    > Retry a commit
    * log 0 => billing/1 tries-to-commit 1; billing/1 tries-to-commit 1; log 0
    = not-committed billing lag-drains 0@0
    > nothing

    # a supervisor restarts the program
    is-a-program
    b1 admits m-1 billing/1
    billing/1 joins 1 orders-0
    b1 generation 1 billing/1=orders-0
    shop acks 0
    billing/1 fails-with KeyError
    log 0
    = program-failed billing lag-drains 0@0
    > Handle the error that ended the program, or have a supervisor
    * log 0 => billing/1 boots; billing/1 fails-with KeyError; log 0
    = program-failed billing lag-drains 0@0
    > Handle the error that ends the program, because";

const REPEATED: &str = "
    # a member that polls while it works receives its unfinished record again after a rebalance
    shop acks 0
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 gives-up orders-0
    billing/1 joins 2 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0 0
    log 0
    = reprocessed-after-handover billing processed-at-most-once 0@0

    # a member that is too slow loses its partition, then its commit fails, and then its program dies
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 leaves poll-timeout
    billing/1 processes 1
    billing/1 errs CommitFailedException
    billing/1 crashes
    billing/2 joins 2 orders-0
    billing/2 starts 0 reset-to-earliest
    billing/2 polls 0..1
    billing/2 processes 0..1
    = reprocessed-after-rebalance billing processed-at-most-once 0@0 0@1
    - billing/1 processed orders-0@0..1
    - billing/1 left the group: max.poll.interval.ms passed
    - billing/2 began orders-0 at its start, 0: there was no committed offset
    - billing/2 processed orders-0@0..1 again
    It would have died in any case.
    * billing/1 leaves poll-timeout =>
    = reprocessed-after-restart billing processed-at-most-once 0@0 0@1
    - ...
    - billing/1 crashed

    # a member that was cut off reads on, and is the second to process a record
    b1 admits m-1 billing/1
    billing/1 starts 0 committed
    billing/1 polls 0
    billing/1 processes 0
    b1 accepts billing/1 orders-0@1
    billing/1 suffers network-partition billing/1 -> b1
    b1 removes billing/1
    billing/2 starts 1 committed
    billing/2 polls 1
    billing/2 processes 1
    billing/1 polls 1
    billing/1 processes 1
    = reprocessed-after-rebalance billing processed-at-most-once 0@1
    - network partition billing/1 -> b1
    - b1 removed billing/1 from billing: no heartbeat within session.timeout.ms
    - billing/2 started orders-0 at the committed offset, 1
    - billing/2 processed orders-0@1
    - billing/1 processed orders-0@1 again
    The same happens after a pause.
    * billing/1 suffers network-partition billing/1 -> b1 => billing/1 pauses
    = reprocessed-after-rebalance billing processed-at-most-once 0@1
    - billing/1 was paused
    - ...
    What is removed is the process before, which is dead.
    * b1 removes billing/1 => billing/1 crashes; b1 admits m-2 billing/1; billing/1 starts 1 committed; b1 removes-old billing/1
    = reprocessed-after-rebalance billing processed-at-most-once 0@1
    - billing/2 started orders-0 at the committed offset, 1
    - ...

    # kafkajs redelivers the whole batch, because the handler failed on one record
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 processes 0
    billing/1 fails-on 1
    billing/1 starts 0 unhandled
    billing/1 polls 0..1
    billing/1 processes 0
    = handler-fails billing processed-at-most-once 0@0
    - billing/1 processed orders-0@0
    - billing/1 failed on orders-0@1: HandlerException
    - billing/1 fetched orders-0@0 again, which it had not handled
    - billing/1 processed orders-0@0 again

    # a member finishes its batch after it has lost the partition and the next owner has done the record
    b1 generation 1 billing/1=orders-0
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    b1 rebalances billing/2 joined
    billing/1 gives-up orders-0
    b1 generation 2 billing/2=orders-0
    billing/1 joins 2
    billing/2 joins 2 orders-0
    billing/2 starts 0 reset-to-earliest
    billing/2 polls 0..1
    billing/2 processes 0..1
    billing/1 processes 0..1
    = reprocessed-after-handover billing processed-at-most-once 0@0 0@1

    # a member that leaves in order without a commit
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    billing/1 gives-up orders-0
    billing/1 leaves closed
    billing/1 ends
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    = reprocessed-after-handover billing processed-at-most-once 0@0
    - ...
    - billing/1 left the group: closed
    Another member has taken the partition over.
    * billing/1 leaves closed =>
    = reprocessed-after-handover billing processed-at-most-once 0@0

    # a member that is too slow revokes its partitions first, and is closed later
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    billing/1 gives-up orders-0
    billing/1 leaves poll-timeout
    billing/1 leaves closed
    billing/1 ends
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    = reprocessed-after-rebalance billing processed-at-most-once 0@0
    - billing/1 processed orders-0@0
    - billing/1 left the group: max.poll.interval.ms passed
    - ...

    # a program calls a service again, because the response to its first call was lost
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    billing/1 errs NoAnswer payments did not answer its call
    billing/1 processes 0
    = response-lost billing processed-at-most-once effect-at-most-once 0@0
    - ...
    - billing/1 got NoAnswer: payments did not answer its call
    * billing/1 errs NoAnswer payments did not answer its call =>
    = unexplained billing processed-at-most-once 0@0

    # a real program does its work twice for no reason that the history shows
    is-a-program
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    billing/1 processes 0
    = repeated-by-program billing processed-at-most-once 0@0

    # a program ends with an error and is started again
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    billing/1 fails-with KeyError: 'total'
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    = reprocessed-after-restart billing processed-at-most-once 0@0
    - ...
    - billing/1 stopped: KeyError: 'total'

    # a transaction that took too long is aborted before its program dies of that
    shop acks 0
    billing/1 initialises pipeline-1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 opens
    billing/1 processes 0
    b1 decides pipeline-1 abort timeout
    billing/1 crashes
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    = reprocessed-after-abort billing processed-at-most-once 0@0
    - ...
    - b1 aborted the transaction of pipeline-1: transaction.timeout.ms passed
    * b1 decides pipeline-1 abort timeout =>
    = reprocessed-after-restart billing processed-at-most-once 0@0

    # a commit that the coordinator has forgotten or lost
    c makes O b1
    billing/1 starts 0 committed
    billing/1 polls 0
    billing/1 processes 0
    b1 writes O 0 0
    b1 accepts billing/1 orders-0@1
    billing/1 ends
    b1 forgets orders-0
    billing/1 joins 2 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    = reset-to-earliest billing processed-at-most-once 0@0
    = offsets-expired billing positions-follow-commits 0@1
    - billing's commit of offset 1 was accepted
    - b1 deleted the committed offsets of billing
    - billing/1 started orders-0 at offset 0 (reset-to-earliest)
    * b1 forgets orders-0 => b1 loses-power
    * reset-to-earliest => committed
    = unflushed-power-loss billing processed-at-most-once 0@0
    = unflushed-power-loss billing positions-follow-commits 0@1

    # a request of a dead process is appended after a record of the next one
    shop doubts shop#0
    shop crashes
    shop acks 0=shop#1
    log 0=shop#1 1=shop#0
    = overtaken-after-restart orders partition-order 0@1

    # a commit that is reported just after its topic was deleted
    c makes b1
    billing/1 starts 0 reset-to-earliest
    c deletes orders
    b1 accepts billing/1 orders-0@1
    c makes b1
    billing/1 joins 2 orders-0
    billing/1 starts 0 reset-to-earliest
    = holds billing positions-follow-commits
    ";

const STALLED: &str = "
    # a handler fails on a record each time, and its program dies of that
    shop acks 0..2
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..2
    billing/1 processes 0
    billing/1 fails-on 1
    billing/1 crashes
    log 0..2
    = handler-fails billing lag-drains 0@0
    - billing/1 failed on orders-0@1: HandlerException
    - orders-0 ends at 3
    = handler-fails billing processed-at-least-once 0@1 0@2
    Tried again and again, it has not skipped the record.
    * billing/1 crashes => billing/1 fails-on 1 1 1; billing/1 begins 1
    = handler-fails billing lag-drains 0@0
    = handler-fails billing processed-at-least-once 0@1 0@2
    Nobody is there any more.
    * billing/1 fails-on 1 =>
    = no-member billing lag-drains 0@0
    - billing/1 crashed
    - orders-0 ends at 3
    = no-member billing processed-at-least-once 0@1 0@2
    * billing/1 fails-on 1; billing/1 crashes => billing/1 leaves poll-timeout; billing/1 errs CommitFailedException; billing/1 crashes
    = poll-timeout billing lag-drains 0@0
    What came after a crash holds the group up, and not the crash.
    * billing/1 fails-on 1; billing/1 crashes => billing/1 crashes; billing/1 starts 0 reset-to-earliest; billing/1 polls 0..2; billing/1 fails-on 0
    = handler-fails billing lag-drains 0@0

    # a member joins again and again, and never fetches
    shop acks 0..1
    billing/1 joins 1 orders-0
    billing/1 joins 2 orders-0
    billing/1 joins 3 orders-0
    billing/1 joins 4 orders-0
    billing/1 joins 5 orders-0
    billing/1 joins 6 orders-0
    billing/1 joins 7 orders-0
    billing/1 joins 8 orders-0
    billing/1 joins 9 orders-0
    billing/1 joins 10 orders-0
    log 0..1
    = rebalance-loop billing lag-drains 0@0
    - billing/1 joined 10 times from here on, and got no record
    - orders-0 ends at 2
    = rebalance-loop billing processed-at-least-once 0@0 0@1

    # a program that ends with an error each time does not get past a record
    shop acks 0..1
    billing/1 fails-with ModuleNotFoundError: No module named 'kafka'
    log 0..1
    = program-failed billing processed-at-least-once 0@0 0@1
    - billing/1 stopped: ModuleNotFoundError: No module named 'kafka'
    - the log holds orders-0@0..1
    = program-failed billing lag-drains 0@0
    * billing/1 fails-with => billing/1 starts 0 reset-to-earliest; billing/1 polls 0..1; billing/1 fails-with
    = program-failed billing processed-at-least-once 0@0 0@1
    A later start has received the records.
    * log 0..1 => billing/1 starts 0 reset-to-earliest; billing/1 polls 0..1; log 0..1
    = unexplained billing processed-at-least-once 0@0 0@1

    # a member that cannot start
    shop acks 0
    billing/1 joins 1 orders-0
    billing/1 errs NoOffsetForPartitionException no committed offset
    billing/1 crashes
    log 0
    left state PreparingRebalance
    = could-not-start billing lag-drains 0@0
    - billing/1 got NoOffsetForPartitionException: no committed offset
    - orders-0 ends at 1
    = could-not-start billing group-settles

    # a reset skipped what the group has not committed, and there is nothing new
    shop acks 0..3
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/1 processes 0
    billing/1 commits 1
    billing/1 starts 4 reset-to-latest
    log 0..3
    = reset-to-latest billing lag-drains 0@1
    - billing/1 began orders-0 at its end, 4: the committed offset, 1, was not found
    - orders-0 ends at 4

    # a partition without a leader is in the way of its own group
    c makes b1,b2
    c elects nobody
    billing/1 starts 0 committed
    log 0
    = no-leader billing lag-drains 0@0
    - orders-0 had no leader
    - orders-0 ends at 1
    * log 0 => log orders-1@0
    = unexplained billing lag-drains 1@0
    ";

const REJECTED: &str = "
    # a program that was paused could not send in time
    shop sends shop#0
    shop pauses
    wait 120000
    shop resumes
    shop is-rejected shop#0 TimeoutException
    log orders-0@
    = paused shop writes-accepted
    - shop#0 was sent
    - shop was paused
    - shop abandoned the send with TimeoutException
    The record joined a batch that was sent before the pause.
    * shop sends shop#0; shop pauses => shop pauses
    * shop resumes => shop resumes; shop sends shop#0
    = paused shop writes-accepted
    Most of the time it was not.
    * shop resumes => shop resumes; wait 130000
    = no-leader shop writes-accepted
    It was cut off.
    * shop pauses => shop suffers network-partition shop -> b1
    * shop resumes =>
    = no-leader shop writes-accepted
    - shop#0 was sent
    - network partition shop -> b1
    - shop abandoned the send with TimeoutException

    # the only broker stopped because its disk was full, and its clients forgot the topic's partitions
    c makes b1
    b1 halts no space left
    b1 crashes
    c elects nobody
    shop sends shop#0
    shop is-rejected shop#0 TimeoutException
    log orders-0@
    = disk-failed shop writes-accepted
    - the disk of b1 failed: no space left
    - shop#0 was sent
    - shop abandoned the send with TimeoutException
    Another broker has the partition.
    * c elects nobody => c elects b2
    = no-leader shop writes-accepted
    The broker only crashed.
    * b1 halts no space left =>
    = no-leader shop writes-accepted
    - b1 crashed
    - shop#0 was sent
    - shop abandoned the send with TimeoutException

    # a program is there before its topic
    shop sends shop#0
    shop is-rejected shop#0 TimeoutException
    c makes b1
    log orders-0@
    = no-leader shop writes-accepted
    - shop#0 was sent
    - topic orders did not exist yet
    - shop abandoned the send with TimeoutException

    # a program that could not start has nothing to show
    shop cannot-initialise till-1 TimeoutException
    shop crashes
    log orders-0@
    = could-not-start shop writes-accepted
    ! shop could not start sending: TimeoutException
    - initTransactions() of shop failed with TimeoutException
    * shop crashes => shop crashes; shop initialises till-1; shop opens; shop acks 0; shop ends commit
    = holds shop writes-accepted

    # a delayed request ended the transaction, and its next record is rejected
    shop initialises till-1
    shop opens
    shop sends shop#0
    b1 decides till-1 commit requested
    shop is-rejected shop#0 TransactionAbortableException
    log orders-0@
    = late-end shop writes-accepted
    ";

const LOST: &str = "
    # a member dies with an unfinished record, and the next one begins at the end of the log
    shop acks 0
    billing/1 starts 0 reset-to-latest
    billing/1 polls 0
    billing/1 begins 0
    billing/1 crashes
    billing/2 starts 1 reset-to-latest
    shop acks 1
    billing/2 polls 1
    billing/2 processes 1
    billing/2 commits 2
    log 0..1
    = reset-to-latest billing processed-at-least-once no-commit-passes-unprocessed 0@0
    The first one had gone on without it.
    * billing/1 begins 0 => billing/1 fails-on 0; billing/1 begins 1
    = skipped-after-error billing processed-at-least-once 0@0

    # records whose only disk was wiped are gone, although no replica can lead the partition
    acks-1
    c makes b1
    shop acks 0..1
    b1 suffers wiped-disk
    c elects nobody
    trial finds-no-leader orders-0
    = wiped-disk shop acked-records-survive 0@0 0@1
    - shop#0 was acked at orders-0@0
    - b1's disk was wiped
    The other disk may still have them.
    * c makes b1 => c makes b1,b2
    = unknown shop acked-records-survive
    * c makes b1 => c makes b1,b2
    * b1 suffers wiped-disk => b1 suffers wiped-disk; b2 suffers wiped-disk
    = wiped-disk shop acked-records-survive 0@0 0@1

    # a member commits where it was in a topic that was deleted, and skips records of the new one
    c makes b1
    shop acks 0..1
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..1
    billing/1 processes 0 1
    c deletes orders
    c makes b1
    till acks 0=till#0 1=till#1 2=till#2
    billing/1 commits 2
    billing/1 starts 2 committed
    billing/1 polls 2=till#2
    billing/1 processes 2=till#2
    log 0=till#0 1=till#1 2=till#2
    = topic-deleted billing processed-at-least-once no-skip 0@0 0@1
    * billing/1 starts 2 committed =>
    = topic-deleted billing no-skip 0@0 0@1
    A reader sets no position in the new topic, but it has the partition.
    * shop acks 0..1 => is-a-reader; shop acks 0..1
    * billing/1 commits 2; billing/1 starts 2 committed =>
    = topic-deleted billing processed-at-least-once no-skip 0@0 0@1
    The group had started before these records were deleted.
    * billing/1 starts 2 committed =>
    * log 0=till#0 1=till#1 2=till#2 => b1 leads 0@0; b1 expires 2; log start=2 2=till#2
    = topic-deleted billing processed-at-least-once no-skip 0@0 0@1

    # an acknowledgement arrives after the topic was recreated
    c makes b1
    shop sends shop#0
    b1 appends 0
    c deletes orders
    c makes b1
    shop is-acked 0=shop#0
    till acks 0=till#0
    log 0=till#0
    = holds orders acked-records-survive offsets-agree

    # a leader that is cut off acknowledges a record of a topic that has been recreated
    c makes b1,b2
    b1 leads 0@0
    c deletes orders
    c makes b3
    shop sends shop#0
    b1 appends 0 shop#0
    shop is-acked 0=shop#0
    billing/1 polls 0
    till acks 0=till#0
    log 0=till#0
    = holds orders acked-records-survive offsets-agree
    * b1 appends 0 shop#0 => b1 appends 0; b3 appends 0 shop#0
    = violated orders acked-records-survive offsets-agree
    * b1 appends 0 => b1 leads 1@0; b1 appends 0
    = violated orders acked-records-survive offsets-agree

    # a client held a record back that was gone from the log when its program got it
    shop acks 0
    b1 loses-power
    b1 recovers 0
    billing/1 polls 0
    log orders-0@
    = unflushed-power-loss billing committed-reads-stable 0@0

    # a record that was read in a topic that is deleted has not vanished
    c makes b1
    billing/1 polls 0
    c deletes orders
    c makes b1
    till acks 0=till#0
    billing/1 polls 0=till#0
    log 0=till#0
    = holds billing committed-reads-stable
    * c deletes orders; c makes b1 =>
    = wrong-records-polled billing committed-reads-stable 0@0 0@0
    ";
