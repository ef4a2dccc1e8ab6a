//! The high watermark, and the low watermark: the offset below which all replicas have deleted their records.

use super::{
    super::{
        BrokerStatus, Effect, HighWatermarkOver, ReplicaContext, UnderMinIsr, remote::RemoteReplica,
    },
    Leader,
};
use crate::prelude::*;

impl Leader {
    /// Moves the high watermark to the smallest end offset of three groups:
    ///
    /// - this broker,
    /// - the maximal ISR,
    /// - followers that have caught up and may join: otherwise a busy leader's follower could never reach the ISR.
    pub(super) fn maybe_increment_high_watermark(
        &mut self,
        context: ReplicaContext<'_>,
        effects: &mut Vec<Effect>,
    ) {
        let seen = self.seen_high_watermark;
        let known = context.log.high_watermark();
        assert!(seen <= known, "a leader's high watermark decreased from {seen} to {known}");
        self.seen_high_watermark = known;
        if self.is_under_min_isr(context) && self.policy.under_min_isr == UnderMinIsr::Holds {
            return;
        }
        let leader_end = context.log.end_offset();
        let mut high_watermark = context.log.acknowledged_end();
        for (broker, remote) in &self.remotes {
            if remote.log_end < high_watermark
                && self.waits_for(context, *broker, remote, leader_end)
            {
                high_watermark = remote.log_end;
            }
        }
        if high_watermark > known {
            effects.push(Effect::SetHighWatermark(high_watermark));
        }
    }

    fn waits_for(
        &self,
        context: ReplicaContext<'_>,
        broker: BrokerId,
        remote: &RemoteReplica,
        leader_end: Offset,
    ) -> bool {
        match self.policy.high_watermark_over {
            HighWatermarkOver::CommittedIsr => self.isr.members().contains(&broker),
            HighWatermarkOver::MaximalIsr => {
                self.isr.maximal_contains(broker)
                    || (remote.is_caught_up(leader_end, context.now, self.lag_time_max)
                        && self.is_eligible(context, broker, remote))
            }
        }
    }

    /// Returns the smallest log start among the live replicas, or -1 while a live follower has not fetched.
    /// DeleteRecords is complete when it reaches the requested offset.
    pub fn low_watermark(&self, context: ReplicaContext<'_>) -> Offset {
        let mut lowest = context.log.start_offset();
        for (broker, remote) in &self.remotes {
            let broker = context.brokers.broker(*broker);
            if broker.is_some_and(|broker| broker.status != BrokerStatus::Fenced) {
                lowest = lowest.min(remote.log_start);
            }
        }
        lowest
    }
}
