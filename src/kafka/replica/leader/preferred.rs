//! Fetch from follower (KIP-392): the leader's choice of a preferred read replica.

use std::cmp::Reverse;

use super::{super::ReplicaContext, Leader};
use crate::prelude::*;

impl Leader {
    /// Chooses a replica as `RackAwareReplicaSelector` does; `None` is the leader. The replica must be in the client's
    /// rack. The leader comes first, then the replica with the largest end offset. Only ISR members that have the
    /// offset qualify, because other replicas lag.
    pub fn preferred_read_replica(
        &self,
        context: ReplicaContext<'_>,
        client_rack: &str,
        fetch_offset: Offset,
    ) -> Option<BrokerId> {
        if client_rack.is_empty() {
            return None;
        }
        if context.brokers.is_in_rack(self.broker, client_rack) {
            return None;
        }
        let near = self.remotes.iter().filter(|(broker, remote)| {
            self.isr.members().contains(broker)
                && (remote.log_start..=remote.log_end).contains(&fetch_offset)
                && context.brokers.is_in_rack(**broker, client_rack)
        });
        let chosen = near.max_by_key(|(broker, remote)| {
            let since = remote.since_caught_up(context.now);
            // A replica that has never caught up ranks last.
            (remote.log_end, since.is_some(), Reverse(since), **broker)
        });
        chosen.map(|(broker, _)| *broker)
    }
}
