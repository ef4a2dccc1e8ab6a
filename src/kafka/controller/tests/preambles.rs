//! Preambles shared by several transcripts. Every test that uses one also checks it.

use super::*;

impl Driver {
    pub fn with_two_brokers(self) -> Self {
        self.plays(transcript!(@r"
        broker 1
            + broker 1 epoch 0 fenced
            + broker 1 unfenced
            <- epoch 0
            <- caught up
        broker 2
            + broker 2 epoch 2 fenced
            + broker 2 unfenced
            <- epoch 2
            <- caught up
        "))
    }

    pub fn with_three_brokers(self) -> Self {
        self.with_two_brokers().plays(transcript!(@r"
        broker 3
            + broker 3 epoch 4 fenced
            + broker 3 unfenced
            <- epoch 4
            <- caught up
        "))
    }

    pub fn with_a_topic_on_two(self) -> Self {
        self.with_two_brokers().plays(transcript!(@r"
        topic t on 1,2
            + topic t
            + t-0 [1,2] leader 1 isr [1,2]
            <- 1 x 2
        "))
    }

    pub fn with_a_topic_on_three(self) -> Self {
        self.with_three_brokers().plays(transcript!(@r"
        topic t on 1,2,3
            + topic t
            + t-0 [1,2,3] leader 1 isr [1,2,3]
            <- 1 x 3
        "))
    }

    /// Broker 3 has left the ISR, and is back with a new epoch.
    pub fn after_a_crash_of_broker_3(self) -> Self {
        self.with_a_topic_on_three().plays(transcript!(@r"
        isr t-0 1,2
            + t-0 isr [1,2]
            <- isr [1,2] epoch 0.1
        beat 3 fence
            + broker 3 fenced
            <- caught up, fenced
        crash 3
            + broker 3 epoch 10 fenced
            <- epoch 10
        beat 3
            + broker 3 unfenced
            <- caught up
        "))
    }

    pub fn after_both_were_fenced_and_1_is_back(self) -> Self {
        self.with_a_topic_on_two().plays(transcript!(@r"
        tick 9.1s
            at 9.000s
            + t-0 leader 2 isr [2] elr [1]
            + broker 1 fenced
            + t-0 leader -1 isr [] elr [1,2] last [2]
            + broker 2 fenced
        restart 1
            + broker 1 epoch 10 fenced
            <- epoch 10
        beat 1
            + broker 1 unfenced
            + t-0 leader 1 isr [1] elr [2] last []
            <- caught up
        "))
    }

    pub fn with_four_brokers(self) -> Self {
        self.with_three_brokers().plays(transcript!(@r"
        broker 4
            + broker 4 epoch 6 fenced
            + broker 4 unfenced
            <- epoch 6
            <- caught up
        "))
    }
}
