//! Members with an instance id (KIP-345).

use super::*;

#[test]
fn a_static_member_returns_without_a_rebalance() {
    coordinator().with_a_static_leader_and_another().plays(transcript!(@r"
    sync a instance=ia a=t-0 b=t-1
        + g generation 1 ia~1:t-0 b~2:t-1
        * assignment 1 t-0:a t-1:b
        a <- sync t-0
    sync b
        b <- sync t-1
    join a instance=ia id=
        * ia~5 joined
        + g generation 1 ia~5:t-0 b~2:t-1
        a <- join ia~5 generation 1 range leader ia~5 [ia~5 b~2] skip
    sync a instance=ia
        a <- sync t-0
    beat b
        b <- beat ok
    "));
}

#[test]
fn the_former_id_of_a_static_member_is_fenced() {
    coordinator().with_one_static_member().plays(transcript!(@r"
    join other instance=ia
        * ia~3 joined
        + g generation 1 ia~3:t-0
        other <- join ia~3 generation 1 range leader ia~3 [ia~3] skip
    beat a instance=ia
        a <- beat FENCED_INSTANCE_ID
    beat a
        a <- beat UNKNOWN_MEMBER_ID
    sync a instance=ia
        a <- sync FENCED_INSTANCE_ID
    join a instance=ia
        a <- join FENCED_INSTANCE_ID ia~1
    commit a instance=ia t-0=1
        * commit by a rejected: FencedInstanceId
        a <- commit t-0 FENCED_INSTANCE_ID
    leave a instance=ia
        a <- leave ok [ia~1 FENCED_INSTANCE_ID]
    beat other instance=ia generation=1
        other <- beat ok
    "));
}

#[test]
fn an_old_client_that_returns_as_leader_does_not_think_it_leads() {
    coordinator().plays(transcript!(@r"
    join a instance=ia v=8
        * ia~1 joined
        * rebalance: ia~1 joined
        + g generation 0
    tick 3s
        at 3.000s
        * generation 1 [ia~1]
        a <- join ia~1 generation 1 range leader ia~1 [ia~1]
    sync a instance=ia a=t-0
        + g generation 1 ia~1:t-0
        * assignment 1 t-0:a
        a <- sync t-0
    join a instance=ia id= v=8
        * ia~3 joined
        + g generation 1 ia~3:t-0
        a <- join ia~3 generation 1 range leader ia~1 []
    "));
}

#[test]
fn a_static_member_that_returns_with_another_protocol_starts_a_rebalance() {
    coordinator().plays(transcript!(@r"
    join a instance=ia protocols=range,sticky
        * ia~1 joined
        * rebalance: ia~1 joined
        + g generation 0
    join b v=3 protocols=range,sticky
        * b~2 joined
    tick 6s
        at 6.000s
        * generation 1 [ia~1 b~2]
        a <- join ia~1 generation 1 range leader ia~1 [ia~1 b~2]
        b <- join b~2 generation 1 range leader ia~1 []
    sync a instance=ia a=t-0 b=t-1
        + g generation 1 ia~1:t-0 b~2:t-1
        * assignment 1 t-0:a t-1:b
        a <- sync t-0
    sync b
        b <- sync t-1
    join a instance=ia id= protocols=sticky
        * ia~5 joined
        * rebalance: ia~5 came back with other protocols
    "));
}

#[test]
fn a_static_member_that_returns_during_the_assignment_starts_a_rebalance() {
    coordinator().with_a_static_leader_and_another().plays(transcript!(@r"
    sync b
    join a instance=ia id=
        * ia~4 joined
        b <- sync REBALANCE_IN_PROGRESS
        * rebalance: ia~4 came back during the assignment
    "));
}

#[test]
fn a_returning_static_member_replaces_its_waiting_member_id() {
    coordinator().plays(transcript!(@r"
    join a instance=ia
        * ia~1 joined
        * rebalance: ia~1 joined
        + g generation 0
    join b instance=ia
        a <- join FENCED_INSTANCE_ID ia~1
        * ia~2 joined
    tick 3s
        at 3.000s
        * generation 1 [ia~2]
        b <- join ia~2 generation 1 range leader ia~2 [ia~2]
    "));
}

#[test]
fn the_return_of_a_static_member_is_undone_if_it_cannot_be_written() {
    coordinator().with_one_static_member().plays(transcript!(@r"
    hold
    join b instance=ia
        * ia~3 joined
        + g generation 1 ia~3:t-0
    fail REQUEST_TIMED_OUT
        b <- join COORDINATOR_NOT_AVAILABLE
        * ia~1 joined
    beat a instance=ia
        a <- beat ok
    "));
}

#[test]
fn absent_static_members_stay_in_the_next_generation() {
    coordinator().plays(transcript!(@r"
    join a instance=ia session=30000 rebalance=10000
        * ia~1 joined
        * rebalance: ia~1 joined
        + g generation 0
    join b instance=ib session=30000 rebalance=10000
        * ib~2 joined
    tick 6s
        at 6.000s
        * generation 1 [ia~1 ib~2]
        a <- join ia~1 generation 1 range leader ia~1 [ia~1 ib~2]
        b <- join ib~2 generation 1 range leader ia~1 []
    sync a instance=ia a=t-0 b=t-1
        + g generation 1 ia~1:t-0 ib~2:t-1
        * assignment 1 t-0:a t-1:b
        a <- sync t-0
    sync b instance=ib
        b <- sync t-1
    join a instance=ia session=30000 rebalance=10000
        * rebalance: the leader ia~1 joined again
    tick 10s
        at 16.000s
        * generation 2 [ia~1 ib~2]
        a <- join ia~1 generation 2 range leader ia~1 [ia~1 ib~2]
    sync a instance=ia a=t-0 b=t-1
        + g generation 2 ia~1:t-0 ib~2:t-1
        * assignment 2 t-0:a t-1:b
        a <- sync t-0
    tick 30s
        at 26.000s
        * ib~2 left: it did not sync within the rebalance timeout
        * rebalance: no SyncGroup in time from ib~2
        at 46.000s
        * ia~1 left: no heartbeat within session.timeout.ms
        * assignment 3
        + g generation 3
    "));
}

#[test]
fn without_any_member_present_a_rebalance_waits_on() {
    coordinator().plays(transcript!(@r"
    join a instance=ia session=30000 rebalance=10000
        * ia~1 joined
        * rebalance: ia~1 joined
        + g generation 0
    join b v=3 session=30000 rebalance=10000
        * b~2 joined
    tick 6s
        at 6.000s
        * generation 1 [ia~1 b~2]
        a <- join ia~1 generation 1 range leader ia~1 [ia~1 b~2]
        b <- join b~2 generation 1 range leader ia~1 []
    sync a instance=ia a=t-0 b=t-1
        + g generation 1 ia~1:t-0 b~2:t-1
        * assignment 1 t-0:a t-1:b
        a <- sync t-0
    sync b
        b <- sync t-1
    leave b
        * b~2 left: it left the group
        * rebalance: b~2 left
        b <- leave ok [b~2 ok]
    tick 40s
        at 36.000s
        * ia~1 left: no heartbeat within session.timeout.ms
        * assignment 2
        + g generation 2
    "));
}

#[test]
fn an_administrator_removes_a_static_member_by_its_instance() {
    coordinator().with_one_static_member().plays(transcript!(@r"
    leave admin instance=ib
        admin <- leave ok [ UNKNOWN_MEMBER_ID]
    leave admin instance=ia
        * ia~1 left: it left the group
        * rebalance: ia~1 left
        * assignment 2
        + g generation 2
        admin <- leave ok [ ok]
    beat a instance=ia
        a <- beat UNKNOWN_MEMBER_ID
    "));
}
