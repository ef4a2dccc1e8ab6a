//! The leader's state, and becoming leader (`Partition.makeLeader`).

use retrial_types::SortedMap;

use super::super::{
    AlterPartition, Effect, MissedEpochs, PartitionMetadata, ReplicaConfig, ReplicaContext,
    ReplicaPolicy,
    isr::Isr,
    remote::{Membership, RemoteReplica},
};
use crate::prelude::*;

/// The leader of one partition, for as long as it leads without interruption, in one or more epochs.
///
/// - `remotes` are the assigned replicas except this broker.
/// - A pending change of the ISR is for the current leader epoch and partition epoch.
/// - The high watermark it sets never decreases.
#[derive(Debug)]
pub struct Leader {
    pub(super) broker: BrokerId,
    pub(super) policy: ReplicaPolicy,
    pub(super) lag_time_max: Duration,
    pub(super) epoch: LeaderEpoch,
    pub(super) partition_epoch: PartitionEpoch,
    /// The end of the log when the epoch began.
    pub(super) epoch_start: Offset,
    pub(super) isr: Isr,
    pub(super) remotes: SortedMap<BrokerId, RemoteReplica>,
    /// Number of assigned replicas, without those that a reassignment adds.
    replication_factor: usize,
    pub(super) next_isr_check: Instant,
    /// The AlterPartition request in flight, which blocks further ones.
    pub(super) in_flight: Option<AlterPartition>,
    /// The high watermark at the last check, to assert that it never decreases.
    pub(super) seen_high_watermark: Offset,
}

impl Leader {
    pub(in super::super) fn elected(
        config: &ReplicaConfig,
        context: ReplicaContext<'_>,
        metadata: &PartitionMetadata,
        in_flight: Option<AlterPartition>,
        effects: &mut Vec<Effect>,
    ) -> Self {
        let mut leader = Leader {
            broker: config.broker,
            policy: config.policy,
            lag_time_max: config.lag_time_max,
            epoch: metadata.leader_epoch,
            partition_epoch: metadata.partition_epoch,
            epoch_start: context.log.end_offset(),
            isr: Isr::committed(metadata.isr.clone()),
            remotes: SortedMap::new(),
            replication_factor: 0,
            next_isr_check: Instant::FAR_FUTURE,
            in_flight,
            seen_high_watermark: context.log.high_watermark(),
        };
        leader.schedule_isr_check(context.now);
        effects.push(Effect::BecomeLeader { epoch: leader.epoch });
        leader.assign(metadata);
        for (broker, remote) in &mut leader.remotes {
            *remote = RemoteReplica::at_election(context.now, membership(metadata, *broker));
        }
        // The ISR may be only this broker.
        leader.maybe_increment_high_watermark(context, effects);
        leader
    }

    /// Handles new metadata with this broker as leader: another ISR or assignment, or a new epoch.
    pub(in super::super) fn update(
        &mut self,
        context: ReplicaContext<'_>,
        metadata: &PartitionMetadata,
        effects: &mut Vec<Effect>,
    ) {
        // Newer metadata replaces a pending change; metadata that this leader already knows does not. Kafka's
        // `makeLeader` drops the change in both cases, although the controller may still make it. After
        // `replica.lag.time.max.ms` the high watermark would then ignore the new member.
        let known = (self.epoch, self.partition_epoch);
        if (metadata.leader_epoch, metadata.partition_epoch) != known {
            self.isr = Isr::committed(metadata.isr.clone());
        }
        self.assign(metadata);
        if metadata.leader_epoch > self.epoch {
            let end = context.log.end_offset();
            effects.push(Effect::BecomeLeader { epoch: metadata.leader_epoch });
            reached!(
                metadata.leader_epoch.0 > self.epoch.0 + 1,
                "leader: leads on after epochs that it missed"
            );
            let knows_all = match self.policy.missed_epochs {
                MissedEpochs::Trusted => true,
                MissedEpochs::Forgotten => metadata.leader_epoch.0 == self.epoch.0 + 1,
            };
            for (broker, remote) in &mut self.remotes {
                let membership = membership(metadata, *broker);
                if knows_all {
                    remote.on_reelection(context.now, end, membership);
                } else {
                    *remote = RemoteReplica::at_election(context.now, membership);
                }
            }
            self.epoch = metadata.leader_epoch;
            self.epoch_start = end;
        }
        self.partition_epoch = metadata.partition_epoch;
        self.maybe_increment_high_watermark(context, effects);
    }

    pub(in super::super) fn check_invariants(&self) {
        let broker = self.broker;
        let remotes = &self.remotes;
        assert!(!remotes.contains_key(&broker), "leader {broker} follows itself: {remotes:?}");
        if let Some(pending) = self.isr.pending_request() {
            let now = (self.epoch, self.partition_epoch);
            let is_current = (pending.leader_epoch, pending.partition_epoch) == now;
            assert!(is_current, "{pending:?} is pending in the epochs {now:?}");
        }
    }

    fn assign(&mut self, metadata: &PartitionMetadata) {
        let followers: SortedSet<_> =
            metadata.replicas.iter().copied().filter(|replica| *replica != self.broker).collect();
        self.remotes.retain(|broker, _| followers.contains(broker));
        for follower in followers {
            self.remotes.entry(follower).or_insert_with(RemoteReplica::unknown);
        }
        let wanted = metadata.replicas.iter().filter(|id| !metadata.adding.contains(id));
        self.replication_factor = wanted.count();
    }

    /// Returns the leader epoch in which this replica leads.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// Returns the offset at which the epoch began.
    pub fn epoch_start(&self) -> Offset {
        self.epoch_start
    }

    pub(in super::super) fn partition_epoch(&self) -> PartitionEpoch {
        self.partition_epoch
    }

    /// Returns the ISR that the controller last confirmed.
    pub fn isr(&self) -> &SortedSet<BrokerId> {
        self.isr.members()
    }

    /// True if the follower is in the ISR, and no AlterPartition request of this leader is pending.
    pub fn is_surely_in_sync(&self, follower: BrokerId) -> bool {
        !self.isr.is_pending() && self.isr.members().contains(&follower)
    }

    /// Returns the maximal ISR: the confirmed ISR plus any follower proposed to join (KIP-497).
    pub fn maximal_isr(&self) -> SortedSet<BrokerId> {
        self.isr.maximal()
    }

    pub(in super::super) fn take_in_flight(&mut self) -> Option<AlterPartition> {
        self.in_flight.take()
    }

    pub(in super::super) fn next_deadline(&self) -> Instant {
        self.next_isr_check
    }

    pub(in super::super) fn handle_deadline(
        &mut self,
        context: ReplicaContext<'_>,
        effects: &mut Vec<Effect>,
    ) {
        if context.now >= self.next_isr_check {
            self.schedule_isr_check(context.now);
            self.maybe_shrink_isr(context, effects);
        }
    }

    /// Schedules the next check after half of `replica.lag.time.max.ms`, as Kafka's task `isr-expiration`. All
    /// partitions of a broker have the same schedule, so they are checked together.
    fn schedule_isr_check(&mut self, now: Instant) {
        let interval = u64::try_from((self.lag_time_max / 2).as_nanos()).unwrap_or(u64::MAX).max(1);
        let next = (now.as_nanos() / interval).saturating_add(1).saturating_mul(interval);
        self.next_isr_check = Instant::from_nanos(next);
    }
}

fn membership(metadata: &PartitionMetadata, broker: BrokerId) -> Membership {
    if metadata.isr.contains(&broker) { Membership::InSync } else { Membership::OutOfSync }
}
