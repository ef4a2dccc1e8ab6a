//! Offsets within transactions: pending until a marker commits or drops them.

use super::*;

#[test]
fn offsets_of_a_transaction_count_once_it_is_committed() {
    coordinator().plays(transcript!(@r"
    commit outside t-0=1 t-1=1
        + g t-0@1
        + g t-1@1
        * committed by outside t-0@1 t-1@1
        outside <- commit t-0 ok t-1 ok
    commit outside producer=7 t-0=5
        + g t-0@5 of 7
        * pending for 7 by outside t-0@5
        outside <- commit in transaction t-0 ok
    fetch
        reader <- offsets t-0@1 t-1@1
    fetch visible=stable
        reader <- offsets t-0 UNSTABLE_OFFSET_COMMIT t-1@1
    fetch visible=stable of=t-0,t-2
        reader <- offsets t-0 UNSTABLE_OFFSET_COMMIT t-2@-1
    hold
    end 7 commit
        + commit of 7
    fetch
        reader <- offsets t-0@1 t-1@1
    fetch visible=stable
    done
        * commit of 7 t-0@5
        coordinator <- end ok
        reader <- offsets t-0@5 t-1@1
    "));
}

#[test]
fn offsets_of_an_aborted_transaction_are_dropped() {
    coordinator().with_an_offset_from_outside().plays(transcript!(@r"
    commit outside producer=7 t-0=5 t-1=5
        + g t-0@5 of 7
        + g t-1@5 of 7
        * pending for 7 by outside t-0@5 t-1@5
        outside <- commit in transaction t-0 ok t-1 ok
    end 7 abort
        + abort of 7
        * abort of 7 t-0@5 t-1@5
        coordinator <- end ok
    fetch visible=stable
        reader <- offsets t-0@1
    end 7 commit    # It has nothing in this partition.
        + commit of 7
        coordinator <- end ok
    "));
}

#[test]
fn the_last_record_of_a_partition_counts_and_not_the_last_marker() {
    coordinator().plays(transcript!(@r"
    commit outside producer=7 t-0=5 t-1=5
        + g t-0@5 of 7
        + g t-1@5 of 7
        * pending for 7 by outside t-0@5 t-1@5
        outside <- commit in transaction t-0 ok t-1 ok
    commit outside producer=8 t-1=6
        + g t-1@6 of 8
        * pending for 8 by outside t-1@6
        outside <- commit in transaction t-1 ok
    commit outside t-0=3
        + g t-0@3
        * committed by outside t-0@3
        outside <- commit t-0 ok
    end 8 commit
        + commit of 8
        * commit of 8 t-1@6
        coordinator <- end ok
    fetch visible=stable
        reader <- offsets t-0 UNSTABLE_OFFSET_COMMIT t-1 UNSTABLE_OFFSET_COMMIT
    end 7 commit
        + commit of 7
        * commit of 7
        coordinator <- end ok
    fetch visible=stable
        reader <- offsets t-0@3 t-1@6
    "));
}

#[test]
fn transactions_are_fenced_by_generation_and_member() {
    coordinator().plays(transcript!(@r"
    commit a producer=7 t-0=1 generation=3
        * commit by a rejected: IllegalGeneration
        a <- commit in transaction t-0 ILLEGAL_GENERATION
    join a v=3
        * a~2 joined
        * rebalance: a~2 joined
        + g generation 0
    tick 3s
        at 3.000s
        * generation 1 [a~2]
        a <- join a~2 generation 1 range leader a~2 [a~2]
    commit a producer=7 t-0=1       # Also before SyncGroup.
        + g t-0@1 of 7
        * pending for 7 by a t-0@1
        a <- commit in transaction t-0 ok
    commit a producer=7 t-0=2 generation=0
        * commit by a rejected: IllegalGeneration
        a <- commit in transaction t-0 ILLEGAL_GENERATION
    commit a producer=7 t-0=2 id=nobody
        * commit by a rejected: UnknownMemberId
        a <- commit in transaction t-0 UNKNOWN_MEMBER_ID
    commit a producer=7 t-0=2 instance=i
        * commit by a rejected: UnknownMemberId
        a <- commit in transaction t-0 UNKNOWN_MEMBER_ID
    commit outside producer=7 t-0=3     # An old producer does not know its group.
        + g t-0@3 of 7
        * pending for 7 by outside t-0@3
        outside <- commit in transaction t-0 ok
    commit outside producer=7 t-0=3 metadata=123456789
        outside <- commit in transaction t-0 OFFSET_METADATA_TOO_LARGE
    "));
}

#[test]
fn a_commit_in_a_transaction_does_not_keep_a_session_alive() {
    coordinator().with_one_member().plays(transcript!(@r"
    tick 9s
    commit a producer=7 t-0=1
        + g t-0@1 of 7
        * pending for 7 by a t-0@1
        a <- commit in transaction t-0 ok
    tick 1s
        at 13.000s
        * a~1 left: no heartbeat within session.timeout.ms
        * rebalance: the session of a~1 ended
        * assignment 2
        + g generation 2
    "));
}

#[test]
fn open_transactions_survive_a_restart() {
    coordinator().plays(transcript!(@r"
    commit outside producer=7 t-0=5
        + g t-0@5 of 7
        * pending for 7 by outside t-0@5
        outside <- commit in transaction t-0 ok
    commit outside producer=8 t-1=6
        + g t-1@6 of 8
        * pending for 8 by outside t-1@6
        outside <- commit in transaction t-1 ok
    end 7 commit
        + commit of 7
        * commit of 7 t-0@5
        coordinator <- end ok
    restart
        * loaded in generation 0 []
    fetch visible=stable of=t-0,t-1
        reader <- offsets t-0@5 t-1 UNSTABLE_OFFSET_COMMIT
    end 8 commit
        + commit of 8
        * commit of 8 t-1@6
        coordinator <- end ok
    fetch visible=stable
        reader <- offsets t-0@5 t-1@6
    "));
}

#[test]
fn a_marker_that_is_not_written_ends_nothing() {
    coordinator().plays(transcript!(@r"
    commit outside producer=7 t-0=5
        + g t-0@5 of 7
        * pending for 7 by outside t-0@5
        outside <- commit in transaction t-0 ok
    hold
    end 7 commit
        + commit of 7
    fail NOT_ENOUGH_REPLICAS
        coordinator <- end NOT_LEADER_OR_FOLLOWER
    fetch visible=stable of=t-0
        reader <- offsets t-0 UNSTABLE_OFFSET_COMMIT
    end 7 commit
        + commit of 7
    tick 5s
        at 5.000s
        coordinator <- end NOT_LEADER_OR_FOLLOWER
    done
        * commit of 7 t-0@5
    end 7 commit
        + commit of 7
    resign
        coordinator <- end NOT_LEADER_OR_FOLLOWER
    "));
}

#[test]
fn deletion_reaches_the_offsets_of_open_transactions() {
    coordinator().plays(transcript!(@r"
    commit outside producer=7 t-0=5 t-1=5 t-2=5
        + g t-0@5 of 7
        + g t-1@5 of 7
        + g t-2@5 of 7
        * pending for 7 by outside t-0@5 t-1@5 t-2@5
        outside <- commit in transaction t-0 ok t-1 ok t-2 ok
    delete-offset t-0
        + g t-0 removed
        * offsets removed t-0
        admin <- offsets deleted ok t-0 ok
    delete-partition t-1
        + g t-1 removed
        * offsets removed t-1
    fetch visible=stable of=t-0,t-2
        reader <- offsets t-0@-1 t-2 UNSTABLE_OFFSET_COMMIT
    delete g
        + g t-2 removed
        + g removed
        * offsets removed t-2
        admin <- deleted g ok
    end 7 commit
        + commit of 7
        coordinator <- end ok
    restart
    fetch visible=stable
        reader <- offsets
    "));
}

#[test]
fn an_open_transaction_keeps_its_group_and_what_it_renews() {
    coordinator().plays(transcript!(@r"
    commit outside t-0=1 t-1=1
        + g t-0@1
        + g t-1@1
        * committed by outside t-0@1 t-1@1
        outside <- commit t-0 ok t-1 ok
    restart
        * loaded in generation 0 []
    tick 3000s
    commit outside producer=7 t-0=2
        + g t-0@2 of 7
        * pending for 7 by outside t-0@2
        outside <- commit in transaction t-0 ok
    tick 600s
        at 3600.000s
        + g t-1 removed
        * offsets removed t-1
    end 7 abort
        + abort of 7
        * abort of 7 t-0@2
        coordinator <- end ok
    tick 600s
        at 4200.000s
        + g t-0 removed
        + g removed
        * offsets removed t-0
    "));
}
