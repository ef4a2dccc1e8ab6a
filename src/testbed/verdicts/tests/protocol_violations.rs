//! Tests that each protocol violation of a broker, a coordinator or a client library is detected, and is reported as
//! the cause of what follows.

use super::check_cases;

#[test]
fn responses_before_replication_violate_the_protocol() {
    check_cases(
        "
        # an acknowledgement
        c makes b1,b2,b3
        b1 shows 1
        shop acks 0
        log 0
        = holds cluster protocol-conformance
        * b1 shows 1 =>
        = acknowledged-early cluster protocol-conformance 0@0
        ! shop#0 was acked at orders-0@0, above the high watermark
        A single replica reports no high watermark.
        * b1,b2,b3 => b1
        * b1 shows 1 =>
        = holds cluster protocol-conformance
        * shop acks 0 => shop sends shop#0; shop is-rejected shop#0
        = wrong-send-result cluster protocol-conformance 0@0

        # a commit
        c makes O b1,b2,b3
        b1 writes O 0 0
        b1 shows O 1
        billing/1 tries-to-commit 5
        b1 writes O 1 0
        b1 shows O 2
        billing/1 commits 5
        = holds cluster protocol-conformance
        * b1 shows O 2 =>
        = acknowledged-early cluster protocol-conformance

        # the end of a transaction
        c makes T b1,b2,b3
        shop initialises till
        shop opens
        shop acks 0
        b1 writes T 0 0
        b1 shows T 1
        shop ends commit
        = holds cluster protocol-conformance
        * b1 shows T 1 =>
        = acknowledged-early cluster protocol-conformance
        ",
    );
}

#[test]
fn a_poll_has_the_records_at_its_position() {
    check_cases(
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
        = holds cluster protocol-conformance
        The program is not to blame for the record that it never got.
        * polls 0..1 => polls 0
        * processes 0..2 => processes 0 2
        = wrong-records-polled cluster protocol-conformance 0@1
        = wrong-records-polled billing processed-at-least-once 0@1
        * polls 2 => polls 1..2
        = wrong-records-polled cluster protocol-conformance 0@1
        * polls 2 => polls 2..3
        = read-above-high-watermark cluster protocol-conformance 0@3
        * billing/1 polls 2 => billing/1 errs OffsetOutOfRangeException; billing/1 starts 0 reset-to-earliest
        = spurious-reset cluster protocol-conformance 0@2
        * billing/1 polls 2 => b1 expires 3; billing/1 errs OffsetOutOfRangeException; billing/1 starts 3 reset-to-earliest
        = holds cluster protocol-conformance

        # a transaction is open while another one is committed
        reads-committed
        c makes b1,b2,b3
        b1 shows 4
        billing/1 starts 1 committed
        billing/1 polls 1
        log 0..1 end=4
        b1 holds orders-0 4 7@0 8@1 8@2:commit 7@3:abort
        = holds cluster protocol-conformance
        * b1 shows 4 => b1 shows 3
        = read-past-open-transaction cluster protocol-conformance 0@1
        ! billing/1 got orders-0@1 while the transaction from offset 0 was open
        * 8@2:commit => 8@2:abort
        = abort-not-skipped cluster protocol-conformance 0@1
        ",
    );
}

#[test]
fn a_decided_transaction_is_completed() {
    check_cases(
        "
        # a trial stalls, and a coordinator has not completed the transaction that it decided
        shop initialises till
        shop acks 0
        b1 decides till commit requested
        trial heals
        wait 60000
        shop cannot-initialise till TimeoutException
        still shop has not sent everything
        log 0
        = transaction-not-ended cluster protocol-conformance
        A call may time out during a fault, and a coordinator that stops may leave its completion unreported.
        * trial heals; wait 60000 => wait 60000; trial heals
        = holds cluster protocol-conformance
        * TimeoutException => ProducerFencedException
        = holds cluster protocol-conformance
        * trial heals => b1 completes till commit; trial heals
        = holds cluster protocol-conformance
        ",
    );
}

#[test]
fn unexplained_anomalies_are_attributed_to_their_component() {
    check_cases(
        "
        # an acknowledged record is not at its offset
        shop sends shop#1
        b1 syncs 1
        shop is-acked 1
        log 0 end=2
        = unexplained shop acked-records-survive 0@1
        * b1 syncs 1 => b1 recognises 1
        = false-duplicate shop acked-records-survive 0@1
        * log 0 => b1 compacts 2; log 0
        = removed-by-compaction shop acked-records-survive 0@1
        * log 0 end=2 => log 0=shop#1 end=2
        = wrong-send-result shop acked-records-survive 0@1

        # an operator deletes the first record
        keeps-a-minute
        plans={\"delete-records\":{\"partition\":\"orders-0\",\"before\":1}}
        shop acks 0..2
        step 0
        b1 expires 1
        log 1..2 start=1
        = holds shop acked-records-survive
        * b1 expires 1; log 1..2 start=1 => b1 expires 2; log 2 start=2
        = deleted-early shop acked-records-survive 0@1

        # a member starts past the group's committed offset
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

        # a topic is recreated, and a member begins it at a commit for the old one
        c makes b1
        c deletes orders
        c makes b1
        shop acks 0..3
        billing/1 boots
        billing/1 joins 1 orders-0
        billing/1 starts 2 committed
        log 0..3
        = topic-deleted billing lag-drains 0@2
        * c deletes orders; c makes b1 =>
        = unexplained billing lag-drains 0@2

        # a trial stalls, and a partition has rejected a marker
        shop initialises till
        shop acks 0
        b1 lacks-marker till orders-0 InvalidProducerEpochException
        still shop has not sent everything
        log 0
        = transaction-not-ended cluster protocol-conformance
        * still => b1 gets-marker till orders-0; still
        = holds cluster protocol-conformance

        # a member exceeds max.poll.interval.ms once
        shop acks 0
        billing/1 boots
        billing/1 joins 1 orders-0
        billing/1 leaves poll-timeout
        log 0
        = poll-timeout billing lag-drains 0@0
        It is no reason any more when the member has joined again.
        * log 0 => billing/1 joins 2 orders-0; log 0
        = unexplained billing lag-drains 0@0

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

#[test]
fn a_confirmation_needs_something_written() {
    check_cases(
        "
        # a record is acknowledged
        c makes b1,b2,b3
        b1 shows 1
        shop sends shop#0
        shop is-acked 0
        log 0
        = holds cluster protocol-conformance
        * is-acked 0 => is-acked 3=shop#0
        = wrong-send-result cluster protocol-conformance 0@3
        ! shop#0 was acked at orders-0@3, and is at offset 0
        * is-acked 0 => is-acked -1=shop#0
        = holds cluster protocol-conformance
        * is-acked 0 => is-acked -1=shop#0
        * log 0 => log 0=shop#9
        = wrong-send-result cluster protocol-conformance 0@0

        # a transaction has nothing but offsets
        c makes T b1,b2,b3
        b1 writes T 0 0
        billing/1 initialises till
        billing/1 opens
        billing/1 adds 5
        b1 writes T 1 0
        b1 shows T 2
        billing/1 ends commit
        = holds cluster protocol-conformance
        * b1 writes T 1 0 =>
        = wrong-outcome cluster protocol-conformance

        # the controller confirms an ISR
        c makes b1,b2,b3
        b1 shows M 1
        b1 asks-without b3
        b1 shows M 2
        b1 confirms b1,b2 1
        = holds cluster protocol-conformance
        * b1 shows M 2 =>
        = acknowledged-early cluster protocol-conformance 0@0
        ",
    );
}

#[test]
fn nothing_is_appended_to_a_transaction_after_its_end() {
    check_cases(
        "
        # another process gets the transactional id
        shop initialises till
        shop opens
        shop acks 0
        till boots
        till initialises till
        shop tries-to commit
        log 0
        = holds cluster protocol-conformance
        * shop tries-to commit => shop acks 1
        = not-fenced cluster protocol-conformance 0@1
        * shop tries-to commit => shop ends commit
        = not-fenced cluster protocol-conformance 0@0
        Of two that start together, the first to hear may be the later one.
        * shop tries-to commit => shop acks 1
        * till boots =>
        = holds cluster protocol-conformance

        # epochs rise in a log
        shop initialises till
        shop opens
        b1 takes 7@0/1 7@1:abort/2/5
        b1 takes 7@2/2 7@3:commit/2/5
        log 0 2 end=4
        = holds cluster protocol-conformance
        * 7@2/2 => 7@2/1
        = not-fenced cluster protocol-conformance 0@2
        * commit/2/5 => commit/2/4
        = not-fenced cluster protocol-conformance 0@3
        ! b1 appended orders-0@3 for a coordinator that was replaced
        * b1 takes 7@2/2 => wait 60000; b1 takes 7@2/1
        = not-fenced cluster protocol-conformance 0@2
        * b1 takes 7@2/2 => wait 60000; b1 expires-producer 7; b1 takes 7@2/1
        = holds cluster protocol-conformance

        # the coordinator aborts by itself
        shop initialises till
        shop opens
        shop acks 0
        b1 decides till abort timeout
        shop tries-to commit
        = holds cluster protocol-conformance
        * shop tries-to commit => shop ends commit
        = wrong-outcome cluster protocol-conformance 0@0

        # a batch arrives after the marker
        shop initialises till
        shop opens
        shop doubts shop#1
        b1 decides till abort requested
        b1 takes 7@0:abort
        shop ends abort
        b1 takes 7@1
        log 1 end=2
        b1 holds orders-0 1 7@0:abort 7@1
        = late-append cluster protocol-conformance 0@1
        With transaction version 1 it may slip into the next transaction.
        * shop ends abort => shop ends abort; shop opens
        = holds cluster protocol-conformance
        ",
    );
}

#[test]
fn a_marker_stays_as_long_as_its_records() {
    check_cases(
        "
        # a log is compacted
        compacts-orders
        c makes b1,b2
        shop initialises till
        shop opens
        b1 takes 7@0 7@1:commit
        b2 copies 0..1 0
        b1 shows 2
        shop acks 0
        shop ends commit
        b1 compacts 2
        log 0 end=2
        b1 holds orders-0 2 7@0 7@1:commit
        = holds cluster protocol-conformance
        * 2 7@0 7@1:commit => 0 7@0
        = removed-by-compaction cluster protocol-conformance 0@0
        A replica that was away has not got the marker. Kafka itself does that.
        * 2 7@0 7@1:commit => 0 7@0
        * copies 0..1 => copies 0
        = holds cluster protocol-conformance
        = marker-missed orders no-hanging-transaction 0@0
        ",
    );
}

#[test]
fn a_group_is_given_all_of_its_work() {
    check_cases(
        "
        # a generation of eager members
        is-eager
        shop acks 0
        b1 generation 1 billing/1=orders-0 billing/2=orders-1
        = holds cluster protocol-conformance
        * billing/2=orders-1 => billing/2=
        = no-owner cluster protocol-conformance 1@0
        Cooperative members leave a partition without an owner while it moves.
        * billing/2=orders-1 => billing/2=
        * is-eager =>
        = holds cluster protocol-conformance

        # a share group allows two deliveries
        is-a-share-group
        shop acks 0
        b1 serves 0 committed
        b1 locks 0 billing/1 1
        b1 unlocks 0 billing/1 released
        log 0
        = holds cluster protocol-conformance
        * unlocks 0 billing/1 released => archives 0 billing/1 released 1
        = wrong-share-state cluster protocol-conformance 0@0
        = wrong-share-state billing processed-at-least-once 0@0
        * b1 unlocks 0 billing/1 released => billing/1 is-notified 0 accepted; b2 serves 0 committed; b2 locks 0 billing/2 1
        = wrong-share-state billing acknowledged-is-final 0@0
        * b1 unlocks 0 billing/1 released => b1 unlocks 0 billing/1 accepted; billing/1 is-notified 0 released
        = wrong-share-state cluster protocol-conformance 0@0
        ",
    );
}

#[test]
fn each_replica_of_a_compacted_log_has_the_last_record_of_each_key() {
    check_cases(
        "
        # a follower recovers its log after a compaction
        compacts-orders
        shop acks 0..2
        b2 compacts 2
        b2 finds 0..2 0
        = holds cluster protocol-conformance
        * finds 0..2 => finds 1..2
        = removed-by-compaction cluster protocol-conformance 0@0
        It may lack the end of the log, and a record that another one may have replaced.
        * finds 0..2 => finds 0..1
        = holds cluster protocol-conformance
        * b2 finds 0..2 => till sends till#0; b2 finds 1..2
        = holds cluster protocol-conformance

        # a marker stays for a minute
        compacts-orders
        till initialises till
        b1 takes 7@0 7@1:abort 8@2
        shop acks 2
        b2 compacts 2
        b2 finds 2 0
        = removed-by-compaction cluster protocol-conformance 0@1
        * b2 compacts => wait 60000; b2 compacts
        = holds cluster protocol-conformance
        ",
    );
}

#[test]
fn a_coordinator_that_aborts_a_transaction_raises_the_epoch() {
    check_cases(
        "
        # a transaction times out
        shop initialises till
        shop opens
        b1 takes 7@0/3
        shop acks 0
        b1 decides till abort timeout
        b1 takes 7@1:abort/4
        = holds cluster protocol-conformance
        * abort/4 => abort/3
        = not-fenced cluster protocol-conformance 0@0
        * timeout; b1 takes 7@1:abort/4 => requested; b1 takes 7@1:abort/3
        = holds cluster protocol-conformance
        ",
    );
}

#[test]
fn a_loss_of_committed_records_explains_later_unexplained_anomalies() {
    check_cases(
        "
        # a group stays behind after an unclean election
        c makes b1,b2
        b1 leads 0@0
        b1 writes 0 0
        b2 copies 0 0
        b1 shows 1
        b2 recovers 0
        c elects b2 unclean
        b2 leads 1@0
        shop acks 0
        billing/1 boots
        billing/1 joins 1 orders-0
        log 0
        = unclean-election billing lag-drains 0@0
        * b2 recovers 0 =>
        = unexplained billing lag-drains 0@0
        ",
    );
}

#[test]
fn a_producer_sends_again_when_the_cluster_has_healed() {
    let expired = (1..=5).map(|number| {
        format!(
            "shop sends shop#{number}\nshop is-rejected orders-0@shop#{number} TimeoutException\n"
        )
    });
    check_cases(&format!(
        "
        # five records expire in a row
        shop acks 0
        trial heals
        wait 4000
        {}
        log 0
        = send-stuck cluster protocol-conformance 0@0
        * wait 4000 =>
        = holds cluster protocol-conformance
        * log 0 => shop retries orders-0; log 0
        = holds cluster protocol-conformance
        ",
        expired.collect::<String>()
    ));
}

#[test]
fn the_controller_accepts_no_stale_isr_change() {
    check_cases(
        "
        # a leader requests an ISR change in partition epoch 3
        shop acks 0
        b1 asks-without b2 3
        b1 confirms b1,b3 4
        = holds cluster protocol-conformance
        * b1,b3 4 => b1,b3 5
        = not-fenced cluster protocol-conformance 0@0
        ",
    );
}

#[test]
fn a_consumer_is_not_blamed_for_its_broker() {
    check_cases(
        "
        # a position is out of range
        c makes b1,b2,b3
        b1 leads 0@0
        b1 shows 3
        shop acks 0..2
        billing/1 joins 1 orders-0
        billing/1 starts 2 seek
        billing/1 errs OffsetOutOfRangeException
        billing/1 starts 0 reset-to-earliest
        log 0..2
        = spurious-reset cluster protocol-conformance 0@2
        A deposed leader may have said so.
        * billing/1 errs => b2 leads 1@3; billing/1 errs
        = holds cluster protocol-conformance

        # a poll leaves out the only record of a key
        compacts-orders
        c makes b1,b2,b3
        b1 shows 3
        shop acks 0..2
        billing/1 joins 1 orders-0
        billing/1 starts 0 committed
        b2 compacts 3
        billing/1 polls 0 2
        log 0..2
        = wrong-records-polled cluster protocol-conformance 0@1
        * log 0..2 => b2 finds 0 0 + 2 0; log 0..2
        = removed-by-compaction cluster protocol-conformance 0@1
        ",
    );
}
