//! Preambles shared by several transcripts. Every test that uses one also checks it.

use super::*;

impl World {
    /// Both followers have the first record, and the leader does not know that yet.
    pub fn with_one_record_fetched(self) -> Self {
        self.plays(transcript!(@r"
        produce b0
        fetch b1 b2
            b1 sends: fetch from 0 (epoch 0)
            b1 receives: a0 with high watermark 0
            b1: appends a0
            b2 sends: fetch from 0 (epoch 0)
            b0: low watermark moved
            b2 receives: a0 with high watermark 0
            b2: appends a0
        "))
    }

    /// b2 leads without the two records that b1 has.
    pub fn after_an_unclean_election(self) -> Self {
        self.plays(transcript!(@r"
        fence b2
        see b0
        produce b0
        produce b0
        fetch b1
            b1 sends: fetch from 0 (epoch 0)
            b0: low watermark moved
            b1 receives: a0 b0 with high watermark 0
            b1: appends a0 b0
        fetch b1
            b1 sends: fetch from 2 (epoch 0)
            b0: high watermark 2
            b0: a acknowledged
            b0: b acknowledged
            b1 receives: nothing with high watermark 0
            b1: appends nothing
        fetch b1
            b1 sends: fetch from 2 (epoch 0)
            b1 receives: nothing with high watermark 2
            b1: appends nothing
            b1: high watermark 2
        elect-unclean b2
            ! b2 may lead and lacks what was committed
        see b2 b1
            b2: leads in epoch 1
            b1: follows b2 in epoch 1
        fetch b1
            b1 sends: fetch from 2 (epoch 1)
            b1 receives: OFFSET_OUT_OF_RANGE
        "))
    }

    /// b2 was fenced for a while, and the leader has proposed adding it back to the ISR.
    pub fn with_b2_about_to_rejoin(self) -> Self {
        self.plays(transcript!(@r"
        fence b2
        see b0
        unfence b2
        see b0
        fetch b2
            b2 sends: fetch from 0 (epoch 0)
            b0: * b2 may join the ISR
            b0: proposes ISR [b0@0 b1@-1 b2@0] in epoch 0, partition epoch 1
            b2 receives: nothing with high watermark 0
            b2: appends nothing
        "))
    }

    pub fn with_two_records_fetched(self) -> Self {
        self.plays(transcript!(@r"
        produce b0
        produce b0
        fetch b1 b2
            b1 sends: fetch from 0 (epoch 0)
            b1 receives: a0 b0 with high watermark 0
            b1: appends a0 b0
            b2 sends: fetch from 0 (epoch 0)
            b0: low watermark moved
            b2 receives: a0 b0 with high watermark 0
            b2: appends a0 b0
        "))
    }
}
