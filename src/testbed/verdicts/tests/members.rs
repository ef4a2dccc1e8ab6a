//! Tests the protocol violations of group members and coordinators that a later rebalance would hide.

use super::check_cases;

#[test]
fn a_member_that_was_removed_revokes_its_partitions() {
    check_cases(
        "
        # a member learns of its removal, and rejoins
        shop acks 0
        billing/1 joins 1 orders-0
        billing/1 leaves poll-timeout
        billing/1 loses orders-0
        b1 admits m-2 billing/1
        billing/1 joins 3 orders-0
        = holds cluster protocol-conformance
        * billing/1 loses orders-0 =>
        = not-revoked cluster protocol-conformance 0@0
        Its old membership may go on after all.
        * billing/1 loses orders-0; b1 admits m-2 billing/1 =>
        = holds cluster protocol-conformance
        ",
    );
}

#[test]
fn a_stable_group_rebalances_when_it_loses_a_member() {
    check_cases(
        "
        # a session ends, and the member returns later
        shop acks 0
        b1 generation 1 billing/1=orders-0 billing/2=orders-1
        step 0 b1 removes billing/1; b1 rebalances timeout
        b1 admits m-2 billing/1
        = holds cluster protocol-conformance
        * step 0 b1 removes billing/1 => b1 removes billing/1; step 0 b1 pauses
        = no-owner cluster protocol-conformance
        ",
    );
}

#[test]
fn a_commit_does_not_outlive_its_generation() {
    check_cases(
        "
        # a copy of a commit arrives late
        shop acks 0
        billing/1 commits 1
        b1 accepts billing/1 orders-0@1
        b1 rebalances join
        b1 generation 2 billing/1=orders-1 billing/2=orders-0
        b1 rejects billing/1
        = holds cluster protocol-conformance
        * b1 rejects billing/1 => b1 accepts billing/1 orders-0@1
        = unfenced-commit cluster protocol-conformance
        * 2 billing/1=orders-1 billing/2=orders-0; b1 rejects billing/1 => 2; b1 accepts billing/1 orders-0@1
        = holds cluster protocol-conformance
        * b1 rejects billing/1 => billing/1 tries-to-commit 1; b1 accepts billing/1 orders-0@1
        = holds cluster protocol-conformance
        ",
    );
}

#[test]
fn an_offset_does_not_outlive_its_topic() {
    check_cases(
        "
        # the coordinator learns of a deletion
        shop acks 0
        b1 accepts billing/1 orders-0@1
        c deletes orders
        c applies 9
        b1 applies 9
        b1 forgets orders-0
        billing/1 commits refunds-0@1
        = holds cluster protocol-conformance
        * b1 forgets orders-0 =>
        = wrong-committed-offset cluster protocol-conformance 0@1
        It does not know of the deletion yet, or its write may have failed.
        * b1 applies 9; b1 forgets orders-0 => b1 applies 8
        = holds cluster protocol-conformance
        * b1 forgets orders-0 => c shrinks O b1
        = holds cluster protocol-conformance
        ",
    );
}

#[test]
fn a_member_that_has_a_partition_gets_its_records() {
    check_cases(
        "
        # the trial stalls
        shop acks 0..1
        billing/1 boots
        billing/1 joins 1 orders-0
        billing/1 starts 0 committed
        billing/1 polls 0
        wait 60000
        still billing is behind
        log 0..1
        = wrong-records-polled cluster protocol-conformance 0@1
        * billing/1 starts 0 committed; billing/1 polls 0 =>
        = no-owner cluster protocol-conformance 0@0
        * billing/1 polls 0 => billing/1 polls 0; billing/1 fails-on 0
        = holds cluster protocol-conformance

        # a member is fenced, and its program polls on
        shop acks 0
        billing/1 boots
        billing/1 joins 1 orders-0
        billing/1 errs FencedInstanceIdException
        log 0
        = fenced billing lag-drains 0@0
        ",
    );
}

#[test]
fn a_partition_that_a_member_keeps_has_its_position_and_its_offset() {
    check_cases(
        "
        # a member keeps its partition in a rebalance
        c makes b1,b2,b3
        b1 shows 2
        shop acks 0..1
        b1 generation 1 billing/1=orders-0
        billing/1 joins 1 orders-0
        billing/1 starts 0 committed
        billing/1 polls 0..1
        billing/1 joins 2 orders-0
        log 0..1
        = holds cluster protocol-conformance
        * log 0..1 => billing/1 starts 0 committed; log 0..1
        = spurious-reset cluster protocol-conformance 0@2
        * log 0..1 => b1 forgets orders-0; log 0..1
        = wrong-committed-offset cluster protocol-conformance 0@0
        * log 0..1 => b1 generation 2; b1 forgets orders-0; log 0..1
        = holds cluster protocol-conformance
        ",
    );
}

#[test]
fn a_partition_moves_only_when_its_owner_has_revoked_it() {
    check_cases(
        "
        # a group of KIP-848 gets a second member
        shop acks 0
        billing/1 joins 1 orders-0 orders-1
        b1 reconciles 2 billing/1=orders-0 billing/1~orders-1 billing/2=
        billing/1 gives-up orders-1
        b1 reconciles 2 billing/1=orders-0 billing/2=orders-1
        = holds cluster protocol-conformance
        * billing/1 gives-up orders-1 =>
        = not-revoked cluster protocol-conformance 1@0
        A member that was removed may read on.
        * billing/1 gives-up orders-1; b1 reconciles 2 billing/1=orders-0 => b1 reconciles 3
        = holds cluster protocol-conformance
        ",
    );
}

#[test]
fn a_new_coordinator_loads_what_was_stored() {
    check_cases(
        "
        # a generation and a commit
        shop acks 0
        b1 generation 2 billing/1=orders-0 billing/2=orders-1
        b1 accepts billing/1 orders-0@1
        b2 loads 2 billing/1 billing/2 orders-0@1
        = holds cluster protocol-conformance
        * loads 2 => loads 1
        = generation-forgotten cluster protocol-conformance
        * loads 2 billing/1 billing/2 => loads 2 billing/1 billing/3
        = generation-forgotten cluster protocol-conformance
        * billing/2 orders-0@1 => billing/2 orders-0@0
        = wrong-committed-offset cluster protocol-conformance 0@1
        * billing/2 orders-0@1 => billing/2
        = wrong-committed-offset cluster protocol-conformance 0@1
        The old coordinator may have stored more than it has reported.
        * b2 loads 2 billing/1 billing/2 orders-0@1 => billing/1 tries-to-commit 5; b2 loads 3 billing/1 orders-0@5
        = holds cluster protocol-conformance

        # a transaction with offsets
        shop initialises till
        shop acks 0
        b2 takes O 7@0 7@1:abort
        b2 leads O 1@2
        b2 loads 1
        = holds cluster protocol-conformance
        * loads 1 => loads 1 7
        = transaction-not-ended cluster protocol-conformance
        The marker has not reached the new leader, or another batch is in its place.
        * 1@2; b2 loads 1 => 1@1; b2 loads 1 7
        = holds cluster protocol-conformance
        * b2 takes O => b2 takes O 7@0..1; b1 takes O
        * loads 1 => loads 1 7
        = holds cluster protocol-conformance

        # a coordinator loads the start of the next transaction, which a later leader replaces
        shop initialises till
        shop acks 0
        b1 takes O 7@0 7@1:commit 7@2
        b2 copies O 0..2 0
        b2 leads O 1@3
        b2 loads 1 7
        b3 writes O 2 2
        = holds cluster protocol-conformance
        Its own log decides, whatever its predecessor had.
        * copies O 0..2 0; b2 leads O 1@3 => copies O 0..1 0; b2 leads O 1@2
        * b3 writes O 2 2 =>
        = transaction-not-ended cluster protocol-conformance
        * b2 leads O 1@3 => b2 cuts O 3..2; b2 leads O 1@2
        = transaction-not-ended cluster protocol-conformance
        * b2 leads O 1@3 => b3 writes O 2 1; b2 cuts O 3..2; b2 copies O 2 1; b2 leads O 2@3
        = transaction-not-ended cluster protocol-conformance
        ",
    );
}

#[test]
fn the_offsets_of_a_transaction_are_left_unless_it_is_aborted() {
    check_cases(
        "
        # the coordinator dies before it can report the end
        billing/1 initialises till
        shop acks 0..4
        b1 accepts billing/1 orders-0@1
        b1 keeps billing/1 7 orders-0@5
        b1 takes O 7@0:commit
        left committed 5
        = holds orders offsets-agree
        * 7@0:commit => 7@0:abort
        * left committed 5 => log 0..4; left committed 5
        = wrong-committed-offset orders offsets-agree 0@1

        # a member starts at the offset of a transaction that its program has requested to commit
        billing/1 initialises till
        b1 accepts billing/1 orders-0@1
        billing/1 opens
        b1 keeps billing/1 7 orders-0@5
        billing/1 adds 5
        billing/1 tries-to commit
        b1 takes O 7@0:commit
        billing/2 joins 2 orders-0
        billing/2 starts 5 committed
        = excluded billing positions-follow-commits
        * 7@0:commit => 7@0:abort
        = wrong-committed-offset billing positions-follow-commits 0@1
        ",
    );
}
