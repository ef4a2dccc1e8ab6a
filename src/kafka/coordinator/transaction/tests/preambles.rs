//! Preambles shared by several transcripts. Every test that uses one also checks it.

use super::*;

impl Driver {
    pub fn with_a_producer(self) -> Self {
        self.plays(transcript!(@r"
        init a
            + t Empty 1000:0
            * initialized 1000:0
            a <- init 1000:0
        "))
    }

    pub fn with_an_open_transaction(self) -> Self {
        self.with_a_producer().plays(transcript!(@r"
        add a p-0
            + t Ongoing 1000:0 [p-0]
            * began by 1000:0
            * added [p-0]
            a <- add p-0 ok
        "))
    }

    pub fn with_an_old_clients_transaction(self) -> Self {
        self.with_a_producer().plays(transcript!(@r"
        add a p-0 v=3
            + t Ongoing 1000:0 [p-0]
            * began by 1000:0
            * added [p-0]
            a <- add p-0 ok
        "))
    }

    pub fn with_a_prepared_commit(self) -> Self {
        self.with_an_open_transaction().plays(transcript!(@r"
        commit a
            + t PrepareCommit 1000:1 [p-0]
            * commit prepared
            a <- end ok, then 1000:1
            ! commit 1000:1 [p-0] epoch 0 v2
        "))
    }
}
