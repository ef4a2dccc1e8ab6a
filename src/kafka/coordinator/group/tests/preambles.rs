//! Preambles shared by several transcripts. Every test that uses one also checks it.

use super::*;

impl Driver {
    pub fn with_one_joining(self) -> Self {
        self.plays(transcript!(@r"
        join a v=3
            * a~1 joined
            * rebalance: a~1 joined
            + g generation 0
        "))
    }

    pub fn with_one_member(self) -> Self {
        self.with_one_joining().plays(transcript!(@r"
        tick 3s
            at 3.000s
            * generation 1 [a~1]
            a <- join a~1 generation 1 range leader a~1 [a~1]
        sync a a=t-0
            + g generation 1 a~1:t-0
            * assignment 1 t-0:a
            a <- sync t-0
        "))
    }

    pub fn with_two_awaiting_their_assignment(self) -> Self {
        self.with_one_joining().plays(transcript!(@r"
        join b v=3
            * b~2 joined
        tick 6s
            at 6.000s
            * generation 1 [a~1 b~2]
            a <- join a~1 generation 1 range leader a~1 [a~1 b~2]
            b <- join b~2 generation 1 range leader a~1 []
        "))
    }

    pub fn with_two_members(self) -> Self {
        self.with_two_awaiting_their_assignment().plays(transcript!(@r"
        sync a a=t-0 b=t-1
            + g generation 1 a~1:t-0 b~2:t-1
            * assignment 1 t-0:a t-1:b
            a <- sync t-0
        sync b
            b <- sync t-1
        "))
    }

    pub fn with_one_static_member(self) -> Self {
        self.plays(transcript!(@r"
        join a instance=ia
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
        "))
    }

    pub fn with_an_offset_from_outside(self) -> Self {
        self.plays(transcript!(@r"
        commit outside t-0=1
            + g t-0@1
            * committed by outside t-0@1
            outside <- commit t-0 ok
        "))
    }

    /// The first member joins, and gets both partitions.
    pub fn with_one_consumer(self) -> Self {
        self.plays(transcript!(@r"
        topics t=2
        in a topics=t
            + g a reads t
            + g epoch 2
            + g a shall have [t-0 t-1]
            + g target 2
            + g a stable in 2 [t-0@2 t-1@2]
            * a joined
            * rebalance: epoch 2 begins: a joined
            * assignment 2 t-0:a t-1:a
            a <- epoch 2 [t-0 t-1]
        in a
            a <- epoch 2
        "))
    }

    /// Another member joins, and its target is one of the partitions.
    pub fn with_two_consumers(self) -> Self {
        self.with_one_consumer().plays(transcript!(@r"
        in b topics=t
            + g b reads t
            + g epoch 3
            + g a shall have [t-0]
            + g b shall have [t-1]
            + g target 3
            + g b unreleased in 3 []
            * b joined
            * rebalance: epoch 3 begins: b joined
            * reconciling 3 t-0:a t-1:a
            b <- epoch 3 []
        "))
    }

    pub fn with_two_that_must_sync_within_8s(self) -> Self {
        self.plays(transcript!(@r"
        join a v=3 rebalance=8000 session=30000
            * a~1 joined
            * rebalance: a~1 joined
            + g generation 0
        join b v=3 rebalance=8000 session=30000
            * b~2 joined
        tick 6s
            at 6.000s
            * generation 1 [a~1 b~2]
            a <- join a~1 generation 1 range leader a~1 [a~1 b~2]
            b <- join b~2 generation 1 range leader a~1 []
        "))
    }

    pub fn with_a_static_leader_and_another(self) -> Self {
        self.plays(transcript!(@r"
        join a instance=ia
            * ia~1 joined
            * rebalance: ia~1 joined
            + g generation 0
        join b v=3
            * b~2 joined
        tick 6s
            at 6.000s
            * generation 1 [ia~1 b~2]
            a <- join ia~1 generation 1 range leader ia~1 [ia~1 b~2]
            b <- join b~2 generation 1 range leader ia~1 []
        "))
    }
}
