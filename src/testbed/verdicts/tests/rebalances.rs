//! Tests what rebalances do to members, and the times that are measured around them.

use retrial_plan::FactKind::{self, LongestStall, Moves, Overlap, Unowned};
use retrial_script::history_of;

use super::check_cases;
use crate::{Checker, facts::measure};

#[test]
fn a_rebalance_is_checked_by_what_members_revoke_get_back_and_commit() {
    check_cases(CASES);
}

const CASES: &str = "
    # an eager member revokes a partition that it keeps
    b1 generation 1 billing/1=orders-0 billing/1=orders-1
    billing/1 joins 1 orders-0 orders-1
    billing/1 gives-up orders-0 orders-1
    b1 generation 2 billing/1=orders-0 billing/2=orders-1
    billing/1 joins 2 orders-0
    billing/2 joins 2 orders-1
    = eager-rebalance billing only-moved-partitions-stop
    ! billing/1 stopped orders-0 for 2ms although it kept it
    - billing/1 revoked its partitions
    - billing/1 got orders-0 back
    * gives-up orders-0 orders-1 => gives-up orders-0
    = unexplained billing only-moved-partitions-stop
    * gives-up orders-0 => loses orders-0
    = holds billing only-moved-partitions-stop
    * b1 generation 2 => billing/1 leaves closed; b1 generation 2
    = holds billing only-moved-partitions-stop
    The coordinator had taken both partitions, and one came back in a later rebalance.
    * billing/1 gives-up => b1 generation 2 billing/1= billing/2=; billing/1 gives-up
    = holds billing only-moved-partitions-stop

    # a new coordinator loads a revocation that its predecessor never reported
    b1 generation 1 billing/1=orders-0 billing/1=orders-1
    billing/1 joins 1 orders-0 orders-1
    b2 loads
    billing/1 gives-up orders-1
    b2 reconciles 2 billing/1=orders-0 billing/2=
    b2 generation 3 billing/1=orders-0 billing/1=orders-1
    billing/1 joins 3 orders-0 orders-1
    = holds billing only-moved-partitions-stop
    Without a load, the last report is what the coordinator knew.
    * b2 loads =>
    = unexplained billing only-moved-partitions-stop
    The new coordinator had not taken the partition either.
    * billing/2= => billing/1=orders-1 billing/2=
    = unexplained billing only-moved-partitions-stop

    # a member commits after another one has got its partition
    billing/1 joins 1 orders-0
    billing/2 joins 2 orders-0
    billing/1 commits 3
    = zombie-commit billing zombies-cannot-commit
    ! billing/1 committed for orders-0, which billing/2 had
    The commit was on its way before.
    * billing/2 joins => billing/1 tries-to-commit 3; billing/2 joins
    = holds billing zombies-cannot-commit
    * billing/1 commits => billing/1 joins 3 orders-0; billing/1 commits
    = holds billing zombies-cannot-commit
    The other member is the late one.
    * billing/1 joins 1 => billing/1 joins 3
    = holds billing zombies-cannot-commit
    * billing/1 commits => b1 generation 3; billing/1 commits
    = excluded billing zombies-cannot-commit
    * billing/1 commits 3 =>
    = unknown billing zombies-cannot-commit

    # a topic is created after kafkajs has looked for those of its pattern
    matches-once
    billing/1 joins 1
    c makes b1,b2
    log 0..1
    = never-assigned billing lag-drains 0@0
    - billing/1 joined with the topics that its pattern had matched
    - orders-0 was created
    - ...
    * matches-once =>
    = no-owner billing lag-drains 0@0

    # a static leader returns after its topic has grown
    is-static
    b1 generation 1 billing/1=orders-1
    c makes b1,b2
    b1 admits m-2 billing/1
    log 0..1
    = never-assigned billing lag-drains 0@0
    - orders-0 was created
    - billing/1 came back as a static member, without a rebalance
    - ...
    * b1 admits m-2 billing/1 => b1 admits m-2 billing/1; b1 rebalances for it
    = unexplained billing lag-drains 0@0

    # the return of a static member makes its group rebalance
    is-static
    b1 generation 1 billing/1=orders-0 billing/2=orders-1
    billing/1 joins 1 orders-0
    billing/1 crashes
    step 0 b1 admits m-2 billing/1; b1 rebalances for it
    billing/1 joins 2 orders-0
    = static-rebalance billing static-members-keep-partitions
    - billing/1 joined generation 1 with [orders-0]
    - billing/1 crashed
    - billing/1 joined generation 2 with [orders-0]
    * billing/1 crashes => billing/1 crashes; b1 removes billing/1
    = unknown billing static-members-keep-partitions
    * billing/1 crashes => billing/1 crashes; b1 rebalances for another member
    = unknown billing static-members-keep-partitions
    * is-static =>
    = unknown billing static-members-keep-partitions";

#[test]
fn gaps_and_overlaps_in_ownership_are_measured() {
    let history = history_of(
        "billing/1 joins 1 orders-0 orders-1
        billing/1 processes 0 orders-1@0
        billing/1 gives-up orders-1
        wait 498
        billing/2 joins 2 orders-1
        billing/2 processes orders-1@1
        billing/2 joins 3 orders-0 orders-1
        wait 2998
        billing/1 loses orders-0
        billing/2 processes 1",
    );
    let index = Checker::of(&history);
    let fact = |fact: FactKind, of: &str| measure(&index.model, fact, of, None, None).unwrap();
    assert_eq!([Unowned, Overlap, Moves].map(|it| fact(it, "billing")), [500, 3000, 2]);
    assert_eq!([Unowned, Overlap, Moves].map(|it| fact(it, "billing orders-0")), [0, 3000, 1]);
    assert_eq!([Overlap, LongestStall].map(|it| fact(it, "billing orders-1")), [0, 502]);
}
