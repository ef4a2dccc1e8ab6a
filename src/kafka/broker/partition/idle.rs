//! Skips the partitions on which a follower is fully up to date.
//!
//! A follower fetches all of its partitions continuously, and most have nothing new. Such a partition is idle: the
//! follower's fetch session skips it until it reports a change to the session's [`ChangeList`]. The leader still needs
//! the time of the follower's last fetch to maintain the ISR. The list stores that time once for all partitions, and a
//! partition passes it to its replica before every other input.

use crate::partition::{
    change_list::{ChangeList, IdleFollower},
    log_view::ReplicaLog,
    partition::{Partition, PartitionState},
};
use crate::prelude::*;

impl PartitionState {
    /// Marks the partition as active for a follower that fetches it. If it was idle in a session other than that of
    /// `changes`, that session is notified, because the follower may still use it.
    pub fn mark_active_for(&mut self, follower: BrokerId, changes: &Arc<ChangeList>) {
        self.idle.retain_mut(|idle| {
            let stays = idle.fetch.follower != follower;
            if !stays && !Arc::ptr_eq(&idle.changes, changes) {
                idle.report_change();
            }
            stays
        });
    }

    /// Passes the last fetch time of each idle follower to the replica.
    pub fn sync_idle_followers(&mut self, partition: &Partition) {
        let PartitionState { log, replica, idle, .. } = self;
        for IdleFollower { fetch, changes, .. } in idle {
            sync_fetch_time(partition, log, replica, fetch, changes);
        }
    }
}

/// Passes the follower's last fetch time to the replica. Returns false if repeating the fetch could have other effects.
fn sync_fetch_time(
    partition: &Partition,
    log: &Log,
    replica: &mut Replica,
    fetch: &FollowerFetch,
    changes: &ChangeList,
) -> bool {
    let log = ReplicaLog(log);
    let context = ReplicaContext { now: changes.last_fetch(), ..partition.replica_context(&log) };
    replica.handle_repeated_fetch(context, fetch)
}

impl Partition {
    /// Marks the partition as idle for a follower that was last sent the high watermark and log start offset in `last_sent`.
    /// Returns false if the session must keep reading it: the follower is out of date, or another fetch could have an
    /// effect.
    pub fn mark_idle_for(
        &self,
        fetch: FollowerFetch,
        last_sent: (Offset, Offset),
        changes: &Arc<ChangeList>,
        index: usize,
    ) -> bool {
        let mut state = self.lock();
        let PartitionState { log, replica, .. } = &mut *state;
        let leader = replica.leader();
        let is_in_sync = leader.is_some_and(|leader| leader.is_surely_in_sync(fetch.follower));
        let is_up_to_date = last_sent == (log.high_watermark(), log.start_offset());
        if self.is_retired()
            || !is_in_sync
            || !is_up_to_date
            || !sync_fetch_time(self, log, replica, &fetch, changes)
        {
            return false;
        }
        state.mark_active_for(fetch.follower, changes);
        let changes = Arc::clone(changes);
        state.idle.push(IdleFollower { fetch, changes, index, is_reported: false });
        true
    }

    /// Reports a change to the sessions in which the partition is idle, without waking their requests.
    pub fn report_change(&self) {
        let mut state = self.lock();
        if !state.idle.is_empty() {
            state.idle.iter_mut().for_each(IdleFollower::report_change);
        }
    }

    /// Wakes the followers' fetches, longest-waiting first.
    pub fn wake_followers(&self) {
        let mut waiting = Vec::new();
        self.followers.take(|waiter| waiting.push(waiter));
        let mut state = self.lock();
        if !state.idle.is_empty() {
            state.sync_idle_followers(self);
            for mut idle in state.idle.drain(..) {
                idle.report_change();
                waiting.extend(idle.changes.waiter());
            }
        }
        drop(state);
        waiting.sort_by_key(|waiter| waiter.since);
        for waiter in waiting {
            waiter.wake();
        }
    }
}
