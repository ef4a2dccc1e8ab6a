//! The leader's view of one follower: Kafka's `Replica` and `ReplicaState`.

use crate::prelude::*;

/// The offset before the first fetch (`UnifiedLog.UnknownOffset`); below every real offset.
const UNKNOWN: Offset = Offset(-1);

/// One follower's state according to its fetches: the fetch offset is the end of its log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct RemoteReplica {
    pub log_start: Offset,
    pub log_end: Offset,
    /// The leader's end offset at the last fetch.
    last_fetch_leader_end: Offset,
    last_fetch: Option<Instant>,
    /// The latest time at which the follower is known to have had the leader's whole log; `None` if never.
    last_caught_up: Option<Instant>,
    /// The broker epoch of the last fetch, -1 if the fetch had none; `None` before the first fetch.
    pub broker_epoch: Option<BrokerEpoch>,
}

/// The progress reported by one fetch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress {
    pub at: Instant,
    pub log_start: Offset,
    pub fetch_offset: Offset,
    pub leader_end: Offset,
    pub broker_epoch: BrokerEpoch,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Membership {
    InSync,
    OutOfSync,
}

impl RemoteReplica {
    /// Returns the state of a newly assigned replica, which is out of sync until it fetches.
    pub(crate) fn unknown() -> Self {
        RemoteReplica {
            log_start: UNKNOWN,
            log_end: UNKNOWN,
            last_fetch_leader_end: UNKNOWN,
            last_fetch: None,
            last_caught_up: None,
            broker_epoch: None,
        }
    }

    /// Returns a follower's state at an election: members of the ISR get `replica.lag.time.max.ms` to fetch.
    pub(crate) fn at_election(now: Instant, membership: Membership) -> Self {
        let mut replica = RemoteReplica::unknown();
        replica.last_caught_up = (membership == Membership::InSync).then_some(now);
        replica
    }

    /// Keeps the offsets when the same leader continues in a new epoch.
    pub(crate) fn on_reelection(
        &mut self,
        now: Instant,
        leader_end: Offset,
        membership: Membership,
    ) {
        let since = (membership == Membership::InSync).then_some(now);
        self.last_fetch_leader_end = leader_end;
        self.last_fetch = since;
        self.last_caught_up = since;
    }

    /// Records a fetch. A follower that fetches at the leader's log end offset is caught up now. One that has reached
    /// the leader's end offset as of its previous fetch was caught up at that time, which keeps it in sync under
    /// constant writes.
    pub(crate) fn on_fetch(&mut self, progress: Progress) {
        let Progress { at, log_start, fetch_offset, leader_end, broker_epoch } = progress;
        if fetch_offset >= leader_end {
            self.last_caught_up = self.last_caught_up.max(Some(at));
        } else if fetch_offset >= self.last_fetch_leader_end {
            self.last_caught_up = self.last_caught_up.max(self.last_fetch);
        }
        self.log_start = log_start;
        self.log_end = fetch_offset;
        self.last_fetch_leader_end = self.last_fetch_leader_end.max(leader_end);
        self.last_fetch = Some(at);
        self.broker_epoch = Some(broker_epoch);
    }

    /// True if the follower has all of the leader's log, or had it within `lag`.
    pub(crate) fn is_caught_up(&self, leader_end: Offset, now: Instant, lag: Duration) -> bool {
        self.log_end == leader_end || self.since_caught_up(now).is_some_and(|since| since <= lag)
    }

    /// Returns the time since the follower was last caught up; `None` if it never was.
    pub(crate) fn since_caught_up(&self, now: Instant) -> Option<Duration> {
        self.last_caught_up.map(|then| now.since(then))
    }
}
