//! In-sync replicas: when a follower may join the ISR, and when a member must leave.

use super::{
    super::{
        BrokerStatus, Effect, IsrJoinGate, ReplicaContext, isr::Change, remote::RemoteReplica,
    },
    Leader,
};
use crate::prelude::*;

impl Leader {
    /// Proposes a follower that just fetched for the ISR, if it has caught up and no change is pending.
    pub(super) fn maybe_expand_isr(
        &mut self,
        context: ReplicaContext<'_>,
        follower: BrokerId,
        effects: &mut Vec<Effect>,
    ) {
        if self.isr.is_pending() || self.isr.members().contains(&follower) {
            return;
        }
        let Some(remote) = self.remotes.get(&follower) else { return };
        if self.is_eligible(context, follower, remote) && self.is_follower_in_sync(context, remote)
        {
            self.propose(context, Change::Expand(follower), effects);
        }
    }

    /// True if the follower has reached the high watermark and the start of the epoch. A new leader's high watermark
    /// may be too low, with committed records between it and the epoch's start (KAFKA-7128).
    fn is_follower_in_sync(&self, context: ReplicaContext<'_>, remote: &RemoteReplica) -> bool {
        let gate = match self.policy.isr_join_gate {
            IsrJoinGate::HighWatermark => context.log.high_watermark(),
            IsrJoinGate::EpochStart => context.log.high_watermark().max(self.epoch_start),
        };
        reached!(
            (context.log.high_watermark()..gate).contains(&remote.log_end),
            "leader: keeps a follower out of the ISR until the epoch's start"
        );
        remote.log_end >= gate
    }

    /// True if the controller would accept the replica (KIP-841, KIP-903): the broker is active, and its broker epoch
    /// matches that of its last fetch.
    pub(super) fn is_eligible(
        &self,
        context: ReplicaContext<'_>,
        broker: BrokerId,
        remote: &RemoteReplica,
    ) -> bool {
        let Some(fetched_as) = remote.broker_epoch else { return false };
        context.brokers.broker(broker).is_some_and(|broker| {
            broker.status == BrokerStatus::Active
                && (fetched_as == BrokerEpoch(-1) || fetched_as == broker.epoch)
        })
    }

    /// Proposes to remove members that have not caught up for `replica.lag.time.max.ms`.
    pub(super) fn maybe_shrink_isr(
        &mut self,
        context: ReplicaContext<'_>,
        effects: &mut Vec<Effect>,
    ) {
        if self.isr.is_pending() {
            return;
        }
        let end = context.log.end_offset();
        let followers = self.isr.members().iter().filter(|member| **member != self.broker);
        let lagging = followers.filter(|member| {
            let remote = self.remotes.get(*member);
            !remote.is_some_and(|remote| remote.is_caught_up(end, context.now, self.lag_time_max))
        });
        let leaving: SortedSet<_> = lagging.copied().collect();
        if !leaving.is_empty() {
            self.propose(context, Change::Shrink(leaving), effects);
        }
    }
}
