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
    pub fn end_idleness(&mut self, follower: BrokerId, changes: &Arc<ChangeList>) {
        self.idle.retain_mut(|idle| {
            let stays = idle.fetch.follower != follower;
            if !stays && !Arc::ptr_eq(&idle.changes, changes) {
                idle.tell();
            }
            stays
        });
    }

    /// Passes the last fetch time of each idle follower to the replica.
    pub fn note_idle_followers(&mut self, partition: &Partition) {
        let PartitionState { log, replica, idle, .. } = self;
        for IdleFollower { fetch, changes, .. } in idle {
            note(partition, log, replica, fetch, changes);
        }
    }
}

/// Passes the follower's last fetch time to the replica. Returns false if repeating the fetch could have other effects.
fn note(
    partition: &Partition,
    log: &Log,
    replica: &mut Replica,
    fetch: &FollowerFetch,
    changes: &ChangeList,
) -> bool {
    let log = ReplicaLog(log);
    let context = ReplicaContext { now: changes.asked(), ..partition.replica_context(&log) };
    replica.handle_repeated_fetch(context, fetch)
}

impl Partition {
    /// Marks the partition as idle for a follower that was last sent the high watermark and log start offset in `told`.
    /// Returns false if the session must keep reading it: the follower is out of date, or another fetch could have an
    /// effect.
    pub fn mark_idle_for(
        &self,
        fetch: FollowerFetch,
        told: (Offset, Offset),
        changes: &Arc<ChangeList>,
        index: usize,
    ) -> bool {
        let mut state = self.lock();
        let PartitionState { log, replica, .. } = &mut *state;
        let leader = replica.leader();
        let is_in_sync = leader.is_some_and(|leader| leader.is_surely_in_sync(fetch.follower));
        let knows_all = told == (log.high_watermark(), log.start_offset());
        if self.is_retired()
            || !is_in_sync
            || !knows_all
            || !note(self, log, replica, &fetch, changes)
        {
            return false;
        }
        state.end_idleness(fetch.follower, changes);
        let changes = Arc::clone(changes);
        state.idle.push(IdleFollower { fetch, changes, index, is_told: false });
        true
    }

    /// Reports a change to the sessions in which the partition is idle, without waking their requests.
    pub fn report_change(&self) {
        let mut state = self.lock();
        if !state.idle.is_empty() {
            state.idle.iter_mut().for_each(IdleFollower::tell);
        }
    }

    /// Wakes the followers' fetches, longest-waiting first.
    pub fn wake_followers(&self) {
        let mut waiting = Vec::new();
        self.followers.take(|waiter| waiting.push(waiter));
        let mut state = self.lock();
        if !state.idle.is_empty() {
            state.note_idle_followers(self);
            for mut idle in state.idle.drain(..) {
                idle.tell();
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
