//! Tests polls, the owners of partitions, and whether groups settle.

use super::check_cases;

#[test]
fn a_group_is_checked_by_its_positions_and_owners() {
    check_cases(CASES);
}

const CASES: &str = "
    # an offset below the last one is a nonmonotonic poll
    billing/1 starts 0 committed
    billing/1 polls 0..2
    billing/1 polls 1
    = unexplained billing monotonic-polls 0@1
    ! billing/1 received orders-0@1 after 2

    # going back is fine after a seek, a new assignment or a restart
    billing/1 polls 0..2
    billing/1 starts 1 seek
    billing/1 polls 1..3
    = holds billing monotonic-polls
    * billing/1 starts 1 seek => billing/1 gives-up orders-0; billing/1 starts 1 committed
    = holds billing monotonic-polls
    * billing/1 starts 1 seek => billing/1 loses orders-0
    = holds billing monotonic-polls
    * billing/1 starts 1 seek => billing/1 crashes
    = holds billing monotonic-polls
    Another member has its own positions.
    * billing/1 starts 1 seek; billing/1 polls 1..3 => billing/2 polls 0..2; billing/1 polls 3
    = holds billing monotonic-polls

    # a gap in the deliveries is a skip if the log has records there
    billing/1 starts 0 committed
    billing/1 polls 0..1
    billing/1 polls 4
    log 0..4
    = unexplained billing no-skip 0@2 0@3
    - ...
    - billing/1 received offset 4 next
    * log 0..4 => log 0..1 4
    = holds billing no-skip
    * billing/1 polls 4 => billing/1 starts 4 seek; billing/1 polls 4
    = holds billing no-skip

    # a committed offset beyond the last delivery is a skip
    shop acks 0..4
    billing/1 starts 0 committed
    billing/1 polls 0..1
    billing/1 crashes
    billing/1 starts 3 committed
    billing/1 polls 3..4
    log 0..4
    = unexplained billing no-skip 0@2

    # two owners in one generation are one too many
    b1 generation 3 billing/1=orders-0 billing/2=orders-0
    = two-owners billing one-owner
    ! billing/1 and billing/2 were both given orders-0
    * b1 generation 3 billing/1=orders-0 billing/2=orders-0 => billing/1 joins 3 orders-0; billing/2 joins 3 orders-0 orders-1
    = two-owners billing one-owner
    ! billing/1 and billing/2 both own orders-0

    # a cooperative member revokes a partition before another one gets it
    billing/1 joins 3 orders-0 orders-1
    b1 generation 4 billing/1=orders-0 billing/2=
    billing/1 gives-up orders-1
    billing/1 joins 4 orders-0
    = holds billing one-owner
    * billing/2= => billing/2=orders-1
    = not-revoked billing one-owner

    # owners change with the generation
    b1 generation 3 billing/1=orders-0 billing/2=orders-1
    billing/1 joins 3 orders-0
    billing/2 joins 3 orders-1
    b1 generation 4 billing/2=orders-0 billing/2=orders-1
    billing/2 joins 4 orders-0 orders-1
    = holds billing one-owner

    # a partition that is not committed to its end has lag
    billing/1 starts 0 committed
    billing/1 polls 0..4
    billing/1 processes 0..4
    billing/1 commits 2
    log 0..4 orders-1@
    = not-committed billing lag-drains 0@2
    ! billing committed up to 2 of orders-0, which ends at 5
    - billing/1 had processed all records
    - orders-0 ends at 5
    * commits 2 => commits 5
    = holds billing lag-drains
    A group without a commit has only reached where it began.
    * billing/1 commits 2 =>
    = not-committed billing lag-drains 0@0
    * billing/1 commits 2 =>
    * starts 0 committed => starts 5 reset-to-latest
    = holds billing lag-drains
    * log 0..4 orders-1@ =>
    = unknown billing lag-drains

    # a group settles in a state of rest
    left state Stable
    = holds billing group-settles
    * Stable => Empty
    = holds billing group-settles
    * Stable => PreparingRebalance
    = unsettled-group billing group-settles
    ! billing ended as PreparingRebalance
    * left state Stable =>
    = unknown billing group-settles

    # a trial that was cut off or crashed says nothing about its end
    billing/1 starts 0 committed
    stuck shop has not sent everything
    = unknown billing lag-drains group-settles
    * stuck shop has not sent everything => panic
    = unknown billing lag-drains group-settles

    # a member begins at the last commit, or at one that came in meanwhile
    b1 accepts billing/1 orders-0@2
    billing/1 tries-to-commit 3
    b1 accepts billing/1 orders-0@4
    billing/2 joins 2 orders-0
    billing/2 starts 4 committed
    = holds billing positions-follow-commits
    * billing/2 starts 4 committed => b1 accepts billing/1 orders-0@5; billing/2 starts 5 committed
    = holds billing positions-follow-commits
    * billing/2 starts 4 committed => b1 accepts billing/1 orders-0@5; billing/2 starts 4 committed
    = holds billing positions-follow-commits
    The outcome of this commit is not known, so it may be in force.
    * billing/2 starts 4 committed => billing/2 starts 3 committed
    = excluded billing positions-follow-commits
    * billing/2 starts 4 committed => billing/2 starts 0 seek
    = excluded billing positions-follow-commits
    * billing/2 starts 4 committed => billing/2 errs OffsetOutOfRangeException; billing/2 starts 0 reset-to-earliest
    = excluded billing positions-follow-commits
    * billing/2 starts 4 committed => billing/2 starts 2 committed
    = violated billing positions-follow-commits
    * billing/2 starts 4 committed => billing/2 starts 0 reset-to-earliest
    = violated billing positions-follow-commits";
