//! Groups with members of both protocols, and their conversions.

use proptest::{collection::vec, prelude::*, sample::select};
use retrial_config::MigrationPolicy;

use super::*;
use super::{super::GroupState, driver::config};
use crate::tests::replay;

/// Classic members are `a` and `b`, consumer-protocol members are `x` and `y`. `b` and `y` are the same static member.
const INPUTS: [&str; 20] = [
    "join a",
    "join a v=3",
    "join a v=3 owns=t-0",
    "join b instance=i",
    "join b instance=i id=",
    "sync a a=t-0 b=t-1",
    "sync b a=t-1 b=t-0 instance=i",
    "beat a",
    "beat b instance=i",
    "leave a",
    "commit a t-0=1",
    "in x topics=t",
    "in x topics=t epoch=0",
    "in x",
    "in y topics=t instance=i epoch=0",
    "in y",
    "out x",
    "out y",
    "away y",
    "delete g",
];

/// Some inputs, and what the log does meanwhile.
fn round() -> impl Strategy<Value = Vec<&'static str>> {
    let around = select(vec![
        ("flow", "flow"),
        ("flow", "tick 3s"),
        ("flow", "tick 7s"),
        ("flow", "restart"),
        ("hold", "flow"),
        ("hold", "tick 4s"),
        ("hold", "lose"),
        ("hold", "tick 4s; lose"),
    ]);
    (vec(select(&INPUTS[..]), 1..5), around).prop_map(|(inputs, (before, after))| {
        [vec![before], inputs, after.split("; ").collect(), vec!["flow"]].concat()
    })
}

fn play(driver: &mut Driver, line: &str) {
    driver.play(&Input::parse(line).unwrap());
}

/// Checks that a coordinator loaded from the log has the same state.
fn check_replay(driver: &Driver) {
    let live = &driver.coordinator;
    let mut replayed = GroupCoordinator::new(config());
    replay(&mut replayed, driver.now(), &driver.log);
    assert!(live.groups.is_empty() || live.consumer_groups.is_empty());
    assert_eq!(replayed.offsets, live.offsets);
    // The loss of the records that delete an empty group does no harm.
    let with_members = |coordinator: &GroupCoordinator| {
        coordinator.consumer_groups.get("g").filter(|group| !group.members.is_empty()).cloned()
    };
    assert_eq!(with_members(&replayed), with_members(live));
    // A classic rebalance in progress is not in the log.
    if live.groups.get("g").is_some_and(|group| group.state == GroupState::Stable) {
        assert_eq!(replayed.describe("g"), live.describe("g"));
    }
    let members = live.describe_consumer_group("g").members;
    let topics = members.iter().flat_map(|member| &member.assignment.topic_partitions);
    let owned: Vec<i32> = topics.flat_map(|topic| topic.partitions.clone()).collect();
    assert_eq!(owned.len(), SortedSet::from_iter(owned.clone()).len(), "two owners in {owned:?}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn responses_equal_a_replay_of_the_log(rounds in vec(round(), 1..16)) {
        let mut driver = coordinator();
        play(&mut driver, "topics t=2");
        for round in rounds {
            for line in round {
                match line {
                    "lose" if driver.is_appending() => play(&mut driver, "fail NOT_ENOUGH_REPLICAS"),
                    "lose" => {}
                    line => play(&mut driver, line),
                }
            }
            check_replay(&driver);
        }
        // That ends every session and every wait.
        play(&mut driver, "tick 400s");
        prop_assert!(!driver.has_pending_requests());
        prop_assert!(driver.coordinator.list().iter().all(|group| group.group_state.as_str() == "Empty"));
    }
}

fn with_policy(migration: MigrationPolicy) -> Driver {
    let mut config = config();
    config.consumer.migration = migration;
    Driver::new(config)
}

impl Driver {
    /// The classic member `a` has both partitions.
    fn with_a_classic_group(self) -> Self {
        self.with_one_joining().plays(transcript!(@r"
        topics t=2
        tick 3s
            at 3.000s
            * generation 1 [a~1]
            a <- join a~1 generation 1 range leader a~1 [a~1]
        sync a a=t-0,t-1
            + g generation 1 a~1:t-0,t-1
            * assignment 1 t-0:a t-1:a
            a <- sync t-0,t-1
        "))
    }

    /// `x` has upgraded the group, and waits for a partition of `a`.
    fn upgraded(self) -> Self {
        self.with_a_classic_group().plays(transcript!(@r"
        in x topics=t
            + g removed
            + g a~1 reads t as a classic member
            + g epoch 1
            + g a~1 shall have [t-0 t-1]
            + g target 1
            + g a~1 stable in 1 [t-0@1 t-1@1]
            + g x reads t
            + g epoch 2
            + g a~1 shall have [t-0]
            + g x shall have [t-1]
            + g target 2
            + g x unreleased in 2 []
            * x joined
            * rebalance: epoch 2 begins: x joined
            * reconciling 2 t-0:a t-1:a
            x <- epoch 2 []
        "))
    }

    /// `a` and `x` have a partition each.
    fn with_both_protocols(self) -> Self {
        self.upgraded().plays(transcript!(@r"
        beat a
            a <- beat REBALANCE_IN_PROGRESS
        join a
            + g a~1 stable in 2 [t-0@1]
            * reconciling 2 t-0:a
            a <- join a~1 generation 2 range leader none []
        sync a
            a <- sync t-0
        in x
            + g x stable in 2 [t-1@2]
            * assignment 2 t-0:a t-1:x
            x <- epoch 2 [t-1]
        "))
    }
}

#[test]
fn the_group_is_downgraded_when_its_last_member_of_the_new_protocol_leaves() {
    coordinator().with_both_protocols().plays(transcript!(@r"
    commit a t-0=5
        + g t-0@5
        * committed by a t-0@5
        a <- commit t-0 ok
    out x
        + g x has nothing
        + g x shall have nothing
        + g x removed
        + g a~1 has nothing
        + g a~1 shall have nothing
        + g target removed
        + g a~1 removed
        + g topics removed
        + g removed
        + g generation 2 a~1:t-0
        * x left: it left the group
        * assignment 2 t-0:a
        * rebalance: the last member of the new protocol has left
        x <- epoch -1
    beat a
        a <- beat REBALANCE_IN_PROGRESS
    join a
        * generation 3 [a~1]
        a <- join a~1 generation 3 range leader a~1 [a~1]
    restart
        * loaded in generation 2 [a]
    describe
        Stable range [a~1]
    "));
}

#[test]
fn a_cooperative_member_revokes_only_what_moves() {
    coordinator().upgraded().plays(transcript!(@r"
    join a owns=t-0,t-1
        + g a~1 reads t as a classic member
        + g a~1 unrevoked in 1 [t-0@1] without [t-1@1]
        * reconciling 2 t-0:a -t-1:a
        a <- join a~1 generation 1 range leader none []
    sync a
        a <- sync t-0
    in x
        + g x unreleased in 2 []
        * reconciling 2 t-0:a -t-1:a
        x <- epoch 2
    beat a
        a <- beat REBALANCE_IN_PROGRESS
    join a owns=t-0
        + g a~1 reads t as a classic member
        + g a~1 stable in 2 [t-0@1]
        * reconciling 2 t-0:a
        a <- join a~1 generation 2 range leader none []
    in x
        + g x stable in 2 [t-1@2]
        * assignment 2 t-0:a t-1:x
        x <- epoch 2 [t-1]
    "));
}

#[test]
fn a_classic_member_joins_and_waits_for_its_partition() {
    coordinator().with_one_consumer().plays(transcript!(@r"
    join c type=connect
        c <- join INCONSISTENT_GROUP_PROTOCOL
    join c
        c <- join MEMBER_ID_REQUIRED ~4
    join c
        + g ~4 reads t as a classic member
        + g epoch 3
        + g ~4 shall have [t-1]
        + g a shall have [t-0]
        + g target 3
        + g ~4 unreleased in 3 []
        * ~4 joined
        * rebalance: epoch 3 begins: ~4 joined
        * reconciling 3 t-0:a t-1:a
        c <- join ~4 generation 3 range leader none []
    sync c protocol=sticky
        c <- sync INCONSISTENT_GROUP_PROTOCOL
    sync c
        c <- sync nothing
    beat c
        c <- beat ok
    in a owns=t-0,t-1
        + g a unrevoked in 2 [t-0@2] without [t-1@2]
        * reconciling 3 t-0:a -t-1:a
        a <- epoch 2 [t-0]
    in a
        + g a stable in 3 [t-0@2]
        * reconciling 3 t-0:a
        a <- epoch 3
    beat c
        c <- beat REBALANCE_IN_PROGRESS
    join c
        + g ~4 stable in 3 [t-1@3]
        * assignment 3 t-0:a t-1:c
        c <- join ~4 generation 3 range leader none []
    sync c
        c <- sync t-1
    beat c generation=2
        c <- beat ILLEGAL_GENERATION
    join d v=3 protocols=sticky
        d <- join INCONSISTENT_GROUP_PROTOCOL
    leave c
        + g ~4 has nothing
        + g ~4 shall have nothing
        + g ~4 removed
        + g epoch 4
        * ~4 left: it left the group
        * rebalance: epoch 4 begins: ~4 is gone
        * reconciling 4 t-0:a
        c <- leave ok [~4 ok]
    "));
}

#[test]
fn the_next_coordinator_continues_with_both_protocols() {
    coordinator().with_both_protocols().plays(transcript!(@r"
    restart
        * loaded in generation 2 [a x]
    beat a
        a <- beat ok
    sync a
        a <- sync t-0
    in x
        x <- epoch 2
    tick 10s
        at 13.000s
        + g a~1 has nothing
        + g a~1 shall have nothing
        + g a~1 removed
        + g epoch 3
        * a~1 left: no heartbeat within session.timeout.ms
        * rebalance: epoch 3 begins: a~1 is gone
        * reconciling 3 t-1:x
    "));
}

#[test]
fn a_classic_member_that_does_not_join_again_is_removed() {
    coordinator().with_both_protocols().plays(transcript!(@r"
    join a rebalance=5000
        + g a~1 reads t as a classic member
        a <- join a~1 generation 2 range leader none []
    sync a
        a <- sync t-0
    in y topics=t
        + g y reads t
        + g epoch 3
        + g y shall have []
        + g target 3
        + g y stable in 3 []
        * y joined
        * rebalance: epoch 3 begins: y joined
        * reconciling 3 t-0:a t-1:x
        y <- epoch 3 []
    beat a
        a <- beat REBALANCE_IN_PROGRESS
    tick 4s
    beat a
        a <- beat REBALANCE_IN_PROGRESS
    tick 1s
        at 8.000s
        + g a~1 has nothing
        + g a~1 shall have nothing
        + g a~1 removed
        + g epoch 4
        * a~1 left: it did not rejoin within the rebalance timeout
        * rebalance: epoch 4 begins: a~1 is gone
        * reconciling 4 t-1:x
    "));
}

#[test]
fn a_classic_member_that_does_not_sync_is_removed() {
    coordinator().with_both_protocols().plays(transcript!(@r"
    join a rebalance=5000
        + g a~1 reads t as a classic member
        a <- join a~1 generation 2 range leader none []
    tick 5s
        at 8.000s
        + g a~1 has nothing
        + g a~1 shall have nothing
        + g a~1 removed
        + g epoch 3
        * a~1 left: it did not sync within the rebalance timeout
        * rebalance: epoch 3 begins: a~1 is gone
        * reconciling 3 t-1:x
    "));
}

#[test]
fn an_upgrade_interrupts_a_rebalance_which_continues_if_the_upgrade_is_lost() {
    coordinator().with_a_classic_group().plays(transcript!(@r"
    tick 8s
    join b v=3
        * b~3 joined
        * rebalance: b~3 joined
    hold
    in x topics=t
        b <- join REBALANCE_IN_PROGRESS b~3
        + g removed
        + g a~1 reads t as a classic member
        + g b~3 reads t as a classic member
        + g epoch 1
        + g a~1 shall have [t-0 t-1]
        + g b~3 shall have []
        + g target 1
        + g a~1 stable in 1 [t-0@1 t-1@1]
        + g b~3 stable in 1 []
        + g x reads t
        + g epoch 2
        + g a~1 shall have [t-0]
        + g x shall have [t-1]
        + g target 2
        + g x unreleased in 2 []
    join b id=b~3
    tick 3s
    fail NOT_ENOUGH_REPLICAS
        x <- COORDINATOR_NOT_AVAILABLE
        * a~1 left: no heartbeat within session.timeout.ms
        * generation 2 [b~3]
        b <- join b~3 generation 2 range leader b~3 [b~3]
    "));
}

#[test]
fn a_static_member_changes_its_protocol_and_back_without_a_rebalance() {
    coordinator().plays(transcript!(@r"
    topics t=1
    join a instance=i
        * i~1 joined
        * rebalance: i~1 joined
        + g generation 0
    tick 3s
        at 3.000s
        * generation 1 [i~1]
        a <- join i~1 generation 1 range leader i~1 [i~1]
    sync a a=t-0 instance=i
        + g generation 1 i~1:t-0
        * assignment 1 t-0:a
        a <- sync t-0
    in x topics=t instance=i
        + g removed
        + g i~1 reads t as a classic member
        + g epoch 1
        + g i~1 shall have [t-0]
        + g target 1
        + g i~1 stable in 1 [t-0@1]
        + g i~1 has nothing
        + g i~1 shall have nothing
        + g i~1 removed
        + g x reads t as a classic member
        + g x shall have [t-0]
        + g x stable in 0 [t-0@1]
        + g x reads t
        + g x stable in 1 [t-0@1]
        * x joined
        x <- epoch 1 [t-0]
    beat a instance=i
        a <- beat FENCED_INSTANCE_ID
    away x
        + g x stable in -2 [t-0@0]
        x <- epoch -2
    join b instance=i
        + g x has nothing
        + g x shall have nothing
        + g x removed
        + g ~6 reads t
        + g ~6 shall have [t-0]
        + g ~6 stable in 0 [t-0@0]
        + g ~6 reads t as a classic member
        + g ~6 stable in 1 [t-0@0]
        + g ~6 has nothing
        + g ~6 shall have nothing
        + g target removed
        + g ~6 removed
        + g topics removed
        + g removed
        + g generation 1 ~6:t-0
        * ~6 joined
        * assignment 1 t-0:b
        b <- join ~6 generation 1 range leader none []
    sync b instance=i
        b <- sync t-0
    describe
        Stable range [~6]
    "));
}

#[test]
fn the_policy_may_forbid_each_conversion() {
    with_policy(MigrationPolicy::Downgrade).with_a_classic_group().plays(transcript!(@r"
    in x topics=t
        x <- GROUP_ID_NOT_FOUND
    "));
    with_policy(MigrationPolicy::Disabled).with_one_consumer().plays(transcript!(@r"
    join c v=3
        c <- join INCONSISTENT_GROUP_PROTOCOL
    "));
    with_policy(MigrationPolicy::Upgrade).with_both_protocols().plays(transcript!(@r"
    out x
        + g x has nothing
        + g x shall have nothing
        + g x removed
        + g epoch 3
        * x left: it left the group
        * rebalance: epoch 3 begins: x is gone
        * reconciling 3 t-0:a
        x <- epoch -1
    beat a
        + g a~1 shall have [t-0 t-1]
        + g target 3
        * reconciling 3 t-0:a
        a <- beat REBALANCE_IN_PROGRESS
    join a
        + g a~1 stable in 3 [t-0@1 t-1@3]
        * assignment 3 t-0:a t-1:a
        a <- join a~1 generation 3 range leader none []
    sync a
        a <- sync t-0,t-1
    "));
}

#[test]
fn a_group_of_another_kind_is_not_upgraded() {
    coordinator().plays(transcript!(@r"
    join a v=3 type=connect
        * a~1 joined
        * rebalance: a~1 joined
        + g generation 0
    in x topics=t
        x <- GROUP_ID_NOT_FOUND
    "));
}

#[test]
fn a_removal_that_is_lost_is_tried_again() {
    coordinator().with_both_protocols().plays(transcript!(@r"
    hold
    tick 10s
        at 13.000s
        + g a~1 has nothing
        + g a~1 shall have nothing
        + g a~1 removed
        + g epoch 3
    fail NOT_ENOUGH_REPLICAS
    flow
    tick 1s
        at 13.500s
        + g a~1 has nothing
        + g a~1 shall have nothing
        + g a~1 removed
        + g epoch 3
        * a~1 left: no heartbeat within session.timeout.ms
        * rebalance: epoch 3 begins: a~1 is gone
        * reconciling 3 t-1:x
    "));
}

#[test]
fn an_upgrade_keeps_no_partition_that_does_not_exist() {
    coordinator().with_one_joining().plays(transcript!(@r"
    topics t=2
    tick 3s
        at 3.000s
        * generation 1 [a~1]
        a <- join a~1 generation 1 range leader a~1 [a~1]
    sync a a=t-7,t-8
        + g generation 1 a~1:t-7,t-8
        * assignment 1 t-7:a t-8:a
        a <- sync t-7,t-8
    in x topics=t
        + g removed
        + g a~1 reads t as a classic member
        + g epoch 1
        + g a~1 shall have [t-7 t-8]
        + g target 1
        + g a~1 stable in 1 [t-7@1 t-8@1]
        + g x reads t
        + g epoch 2
        + g a~1 shall have [t-0]
        + g x shall have [t-1]
        + g target 2
        + g x stable in 2 [t-1@2]
        * x joined
        * rebalance: epoch 2 begins: x joined
        * reconciling 2 t-1:x t-7:a t-8:a
        x <- epoch 2 [t-1]
    "));
}
