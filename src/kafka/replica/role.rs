//! A broker's replica of one partition, and the effect of metadata changes on it.

use super::{
    AlterPartition, AlteredPartition, Effect, Follower, FollowerRequest, Leader, LeaderResponse,
    PartitionMetadata, ReplicaConfig, ReplicaContext,
};
use crate::prelude::*;

#[derive(Debug)]
pub(super) enum Role {
    /// No metadata yet.
    Idle,
    Leader(Leader),
    Follower(Follower),
}

/// One partition on one broker.
///
/// - The leader epoch and the partition epoch never decrease.
/// - It leads and proposes ISR changes only in an epoch whose metadata names it as leader.
/// - At most one AlterPartition is in flight, even after a change of role (`AlterPartitionManager`).
#[derive(Debug)]
pub struct Replica {
    config: ReplicaConfig,
    /// -1 before the first metadata.
    leader_epoch: LeaderEpoch,
    partition_epoch: PartitionEpoch,
    pub(super) role: Role,
    /// An AlterPartition from an earlier leadership that is still in flight.
    in_flight: Option<AlterPartition>,
}

impl Replica {
    /// Creates the replica of a log whose high watermark was set from `replication-offset-checkpoint`.
    pub fn new(config: ReplicaConfig) -> Self {
        Replica {
            config,
            leader_epoch: LeaderEpoch(-1),
            partition_epoch: PartitionEpoch(-1),
            role: Role::Idle,
            in_flight: None,
        }
    }

    /// Returns the latest leader epoch that the replica knows.
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// Returns the version of the ISR that the replica knows.
    pub fn partition_epoch(&self) -> PartitionEpoch {
        match &self.role {
            Role::Leader(leader) => leader.partition_epoch(),
            Role::Idle | Role::Follower(_) => self.partition_epoch,
        }
    }

    /// Returns the leader's state, if this replica leads.
    pub fn leader(&self) -> Option<&Leader> {
        match &self.role {
            Role::Leader(leader) => Some(leader),
            Role::Idle | Role::Follower(_) => None,
        }
    }

    /// Returns the leader's state, or NOT_LEADER_OR_FOLLOWER if this replica does not lead.
    pub fn leader_mut(&mut self) -> Result<&mut Leader, ResponseError> {
        match &mut self.role {
            Role::Leader(leader) => Ok(leader),
            Role::Idle | Role::Follower(_) => Err(ResponseError::NotLeaderOrFollower),
        }
    }

    /// Returns the follower's state, if this replica follows.
    pub fn follower(&self) -> Option<&Follower> {
        match &self.role {
            Role::Follower(follower) => Some(follower),
            Role::Idle | Role::Leader(_) => None,
        }
    }

    /// Handles the partition's registration in this broker's metadata, which may have skipped epochs.
    pub fn handle_metadata(
        &mut self,
        context: ReplicaContext<'_>,
        metadata: &PartitionMetadata,
        effects: &mut Vec<Effect>,
    ) {
        // An AlterPartition response may already have delivered a newer state. An equal state is reapplied.
        if metadata.partition_epoch < self.partition_epoch() {
            return;
        }
        let before = self.partition_epoch();
        let known = self.leader_epoch;
        let next = metadata.leader_epoch;
        assert!(known <= next, "the leader epoch decreased from {known} to {next}");
        if metadata.leader == Some(self.config.broker) {
            self.lead(context, metadata, effects);
        } else {
            self.follow(context, metadata, effects);
        }
        self.partition_epoch = metadata.partition_epoch;
        self.leader_epoch = metadata.leader_epoch;
        let after = self.partition_epoch();
        assert!(before <= after, "the partition epoch decreased from {before} to {after}");
        self.check_invariants();
    }

    /// Checks that the role belongs to the leader epoch, and the role's own invariants.
    pub(super) fn check_invariants(&self) {
        let known = self.leader_epoch;
        let epoch = match &self.role {
            Role::Idle => return,
            Role::Leader(leader) => {
                leader.check_invariants();
                let earlier = &self.in_flight;
                assert!(
                    earlier.is_none(),
                    "the leader in epoch {known} did not inherit {earlier:?}"
                );
                leader.epoch()
            }
            Role::Follower(follower) => {
                follower.check_invariants();
                follower.epoch()
            }
        };
        assert!(epoch == known, "the role has leader epoch {epoch}, expected {known}");
    }

    fn lead(
        &mut self,
        context: ReplicaContext<'_>,
        metadata: &PartitionMetadata,
        effects: &mut Vec<Effect>,
    ) {
        match &mut self.role {
            Role::Leader(leader) => leader.update(context, metadata, effects),
            Role::Idle | Role::Follower(_) => {
                let in_flight = self.in_flight.take();
                let leader = Leader::elected(&self.config, context, metadata, in_flight, effects);
                self.role = Role::Leader(leader);
            }
        }
    }

    fn follow(
        &mut self,
        context: ReplicaContext<'_>,
        metadata: &PartitionMetadata,
        effects: &mut Vec<Effect>,
    ) {
        if let Role::Leader(leader) = &mut self.role {
            self.in_flight = leader.take_in_flight();
        } else if metadata.leader_epoch <= self.leader_epoch {
            return;
        }
        let follower = Follower::new(&self.config, context, metadata, effects);
        self.role = Role::Follower(follower);
    }

    /// Returns the next request to the leader; `None` if this broker leads, waits, or has no leader. It stays the same
    /// until a response or new metadata changes it, so the shell must remember what it has sent.
    pub fn next_request(&self, context: ReplicaContext<'_>) -> Option<FollowerRequest> {
        self.follower()?.next_request(context)
    }

    /// Handles the response to a request from [`Self::next_request`], or its failure. A response to a request that the
    /// follower would no longer send is ignored.
    pub fn handle_response(
        &mut self,
        context: ReplicaContext<'_>,
        request: &FollowerRequest,
        response: Result<LeaderResponse, ResponseError>,
        effects: &mut Vec<Effect>,
    ) {
        if let Role::Follower(follower) = &mut self.role {
            follower.handle_response(context, request, response, effects);
            self.check_invariants();
        }
    }

    /// Handles corrupt records in [`Effect::AppendFetched`]; the follower fetches them again after a backoff.
    pub fn handle_append_failed(&mut self, context: ReplicaContext<'_>) {
        if let Role::Follower(follower) = &mut self.role {
            follower.back_off(context.now);
        }
    }

    /// Handles this partition's result of the last [`Effect::AlterPartition`]. The shell itself retries top-level
    /// errors.
    pub fn handle_alter_partition_response(
        &mut self,
        context: ReplicaContext<'_>,
        response: Result<AlteredPartition, ResponseError>,
        effects: &mut Vec<Effect>,
    ) {
        match &mut self.role {
            Role::Leader(leader) => leader.handle_altered(context, response, effects),
            Role::Idle | Role::Follower(_) => self.in_flight = None,
        }
        self.check_invariants();
    }

    /// Returns when to call [`Self::handle_deadline`].
    pub fn next_deadline(&self) -> Instant {
        match &self.role {
            Role::Idle => Instant::FAR_FUTURE,
            Role::Leader(leader) => leader.next_deadline(),
            Role::Follower(follower) => follower.next_deadline(),
        }
    }

    /// Fires any timers that are due: a leader checks for lagging ISR members, and a follower ends its backoff. Safe to
    /// call at any time.
    pub fn handle_deadline(&mut self, context: ReplicaContext<'_>, effects: &mut Vec<Effect>) {
        match &mut self.role {
            Role::Idle => {}
            Role::Leader(leader) => leader.handle_deadline(context, effects),
            Role::Follower(follower) => follower.handle_deadline(context.now, effects),
        }
        self.check_invariants();
    }
}
