//! Tests whether a producer's records were accepted, and programs that share an identity.

use super::check_cases;

#[test]
fn records_are_accepted_or_have_a_cause() {
    check_cases(LEFT);
    check_cases(REJECTED);
    check_cases(UNCOMMITTED);
    check_cases(SHARED);
}

const LEFT: &str = "
    # a program that is killed loses the records in its buffer
    shop acks 0
    shop sends shop#1 shop#2
    shop crashes
    shop acks 1=shop#3
    log 0..1
    = never-sent shop writes-accepted
    ! shop#1 never left the client, and 1 more like it
    - the program called send() for shop#1
    - shop crashed
    * shop crashes => shop is-done 2
    = never-sent shop writes-accepted
    - the program called send() for shop#1
    - shop ended without flush() or close()
    The broker appended them, and the program never got the response.
    * log 0..1 => log 0..1 2=shop#1 3=shop#2
    = holds shop writes-accepted
    The program has not ended, so they may still arrive.
    * shop crashes =>
    = holds shop writes-accepted

    # a record that is gone from the log was sent
    shop sends shop#0
    b1 appends 0 shop#0
    shop crashes
    shop acks 1
    log 1 start=1
    = holds shop writes-accepted
    * b1 appends 0 shop#0 => b1 appends 0 shop#0; shop sends shop#7
    = never-sent shop writes-accepted
    ! shop#7 never left the client
    * b1 appends 0 shop#0 => shop is-acked 0=till#0; b1 appends 0
    = never-sent shop writes-accepted

    # so was one whose offset a later leader used again
    shop sends shop#0
    b1 appends 0 shop#0
    shop crashes
    b2 appends 0
    till acks 0=till#0
    log 0=till#0
    = unknown shop writes-accepted
    * b1 appends 0 shop#0 =>
    = never-sent shop writes-accepted
    ";

const REJECTED: &str = "
    # a record that is queued after rejected batches has their cause
    shop sends shop#0
    shop retries orders-0 0 NotEnoughReplicasException
    shop sends shop#1
    shop is-rejected orders-0@shop#0 TimeoutException
    shop is-rejected orders-0@shop#1 TimeoutException
    log orders-0@
    = not-enough-replicas shop writes-accepted
    ! shop#0 was not acknowledged: TimeoutException, and 1 more like it
    - shop#0 was sent
    - it was retried after NotEnoughReplicasException
    - shop abandoned the send with TimeoutException
    * is-rejected orders-0@shop#0 TimeoutException => is-acked 0=shop#0
    = no-leader shop writes-accepted
    * retries orders-0 => retries orders-1
    = no-leader shop writes-accepted
    Nothing was acknowledged between the two.
    * shop sends shop#1 => shop is-rejected orders-0@shop#0 TimeoutException; shop sends shop#1
    * shop is-rejected orders-0@shop#0 TimeoutException; shop is-rejected orders-0@shop#1 => shop is-rejected orders-0@shop#1
    = not-enough-replicas shop writes-accepted

    # a replica that copies nothing holds the acknowledgements up
    b1 leads 0@0
    shop sends shop#0
    b1 writes 0 0
    shop retries orders-0 0 TimeoutException
    b1 writes 1 0
    shop is-rejected orders-0@shop#0 TimeoutException
    log 0..1
    = not-replicated shop writes-accepted
    - shop#0 was sent
    - b1 waited for a replica in the ISR from here on
    - it was retried after TimeoutException
    - shop abandoned the send with TimeoutException
    * b1 writes 1 0 => shop suffers network-partition shop -> b1
    = no-leader shop writes-accepted
    * b1 writes 1 0 => b1 writes 1 0; b1 shows 2
    = no-leader shop writes-accepted

    # before the first retry only the links show that the leader was in reach
    b1 leads 0@0
    shop sends shop#0
    b1 writes 0 0
    shop is-rejected orders-0@shop#0 TimeoutException
    log 0
    = not-replicated shop writes-accepted
    - shop#0 was sent
    - b1 waited for a replica in the ISR from here on
    - shop abandoned the send with TimeoutException
    * b1 writes 0 0 => b1 writes 0 0; b2 leads 1@0
    = not-replicated shop writes-accepted
    * b1 writes 0 0 => b1 writes 0 0; b1 pauses
    = no-leader shop writes-accepted
    * b1 writes 0 0 => b1 writes 0 0; shop suffers network-partition b1 -> shop
    = no-leader shop writes-accepted

    # the records of a transaction wait for the marker of the one before
    shop initialises till-1
    shop opens
    shop acks 0
    shop ends commit
    b1 decides till-1 commit requested
    b1 lacks-marker till-1 orders-0 NotEnoughReplicasException
    shop opens
    shop sends shop#1
    shop retries orders-0 0 ConcurrentTransactionsException
    shop is-rejected orders-0@shop#1 TimeoutException
    b1 holds orders-0 0 7@0
    log 0
    = not-enough-replicas shop writes-accepted
    - orders-0 rejected the marker of till-1 after NotEnoughReplicasException
    - shop#1 was sent
    - it was retried after ConcurrentTransactionsException
    - shop abandoned the send with TimeoutException
    * NotEnoughReplicasException => RecordTooLargeException
    = record-too-large shop writes-accepted
    * shop opens; shop sends => b1 gets-marker till-1 orders-0; shop opens; shop sends
    = no-leader shop writes-accepted
    * shop opens; shop sends => shop opens; shop acks 1; shop ends commit; shop opens; shop sends
    = no-leader shop writes-accepted
    * lacks-marker till-1 => lacks-marker till-2
    = no-leader shop writes-accepted

    # the reason for a rejection takes precedence over the retries before it
    shop sends shop#0
    shop retries orders-0 0 TimeoutException
    shop is-rejected orders-0@shop#0 RecordTooLargeException
    log orders-0@
    = record-too-large shop writes-accepted
    ";

const UNCOMMITTED: &str = "
    # a transaction that is committed too late is lost
    shop initialises till-1
    shop opens
    shop acks 0..1
    b1 decides till-1 abort timeout
    shop tries-to commit
    shop fails-to commit
    b1 holds orders-0 3 7@0..1 7@2:abort
    log 0..1 end=3
    = transaction-timeout shop writes-accepted
    ! shop#0 is in transaction 1 of shop, which was not committed, and 1 more like it
    - transaction 1 of shop began
    - its transaction was aborted after its timeout
    - its program requested the commit
    - commitTransaction() failed with an error
    = holds shop transactions-atomic
    * shop fails-to commit => shop crashes
    = transaction-timeout shop writes-accepted
    * shop fails-to commit => shop crashes
    * b1 decides till-1 abort timeout =>
    = never-sent shop writes-accepted
    The program never asked to commit it, and never got the chance to.
    * shop tries-to commit =>
    * shop fails-to commit => shop crashes
    * b1 decides till-1 abort timeout =>
    = never-sent shop writes-accepted
    ! shop#0 is in transaction 1 of shop, which was not committed, and 1 more like it
    - transaction 1 of shop began
    - shop ended before it requested the commit
    * shop tries-to commit =>
    * shop fails-to commit => shop ends abort
    = holds shop writes-accepted
    The program sends the records again.
    * shop fails-to commit => shop fails-to commit; shop ends abort; shop opens; shop acks 3=shop#0.2 4=shop#1.2; shop ends commit
    * 7@2:abort => 7@2:abort 7@3..4 7@5:commit
    = holds shop writes-accepted partition-order

    # of two programs with one transactional.id the newer one continues
    shop initialises till-1
    shop opens
    shop acks 0
    shop sends shop#1
    shop is-rejected shop#1 ProducerFencedException
    till initialises till-1
    shop tries-to commit
    shop fails-to commit
    b1 holds orders-0 2 7@0 7@1:abort
    log 0 end=2
    = fenced shop writes-accepted
    ! shop#1 was not acknowledged: ProducerFencedException, and 1 more like it
    - shop#1 was sent
    - shop abandoned the send with ProducerFencedException
    - till became the producer with transactional.id till-1
    * shop sends shop#1 =>
    * shop is-rejected shop#1 ProducerFencedException =>
    = fenced shop writes-accepted
    - ...
    - till became the producer with transactional.id till-1
    - ...
    * till initialises till-1 =>
    = unexplained shop writes-accepted
    ";

const SHARED: &str = "
    # of two members with one group.instance.id the newer one continues
    shares-an-instance-id
    shop acks 0
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0
    billing/2 joins 1 orders-0
    billing/2 starts 0 committed
    billing/2 polls 0
    billing/1 processes 0
    billing/2 processes 0
    log 0
    = fenced billing processed-at-most-once 0@0
    - billing/1 and billing/2 have the same group.instance.id, pod
    - billing/1 processed orders-0@0
    - billing/2 processed orders-0@0 again
    = fenced billing one-owner
    - billing/1 owns orders-0 in 1
    - billing/2 owns orders-0 in 1
    - billing/1 and billing/2 have the same group.instance.id, pod
    A new process takes the place of one that has ended.
    * billing/2 joins 1 orders-0 => billing/1 processes 0; billing/1 crashes; billing/2 joins 1 orders-0
    * polls 0; billing/1 processes 0; billing/2 => polls 0; billing/2
    = reprocessed-after-restart billing processed-at-most-once 0@0
    = holds billing one-owner
    * shares-an-instance-id =>
    = unexplained billing one-owner
    ";
