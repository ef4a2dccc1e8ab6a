//! Request state per voter: one request in flight at a time, and a backoff after a failure (`RequestManager`).

use super::Correlation;
use crate::prelude::*;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Peer {
    Awaiting { correlation: Correlation, until: Instant },
    BackingOff { until: Instant },
}

/// Tracks outgoing requests.
///
/// - At most one request to each peer is awaited.
/// - A response that is no longer awaited is ignored. A role change abandons all requests.
#[derive(Debug)]
pub(super) struct Peers {
    /// Peers without an entry are ready.
    busy: SortedMap<BrokerId, Peer>,
    next: u64,
    request_timeout: Duration,
    retry_backoff: Duration,
}

impl Peers {
    pub(crate) fn new(request_timeout: Duration, retry_backoff: Duration) -> Self {
        Peers { busy: SortedMap::new(), next: 0, request_timeout, retry_backoff }
    }

    pub(crate) fn is_ready(&self, peer: BrokerId, now: Instant) -> bool {
        self.ready_at(peer) <= now
    }

    /// Returns when the next request may go to `peer`; a past time if it is ready.
    pub(crate) fn ready_at(&self, peer: BrokerId) -> Instant {
        match self.busy.get(&peer) {
            None => Instant::from_nanos(0),
            Some(Peer::Awaiting { until, .. } | Peer::BackingOff { until }) => *until,
        }
    }

    /// True if the last request to `peer` failed or timed out.
    pub(crate) fn is_failing(&self, peer: BrokerId, now: Instant) -> bool {
        match self.busy.get(&peer) {
            None => false,
            Some(Peer::Awaiting { until, .. }) => *until <= now,
            Some(Peer::BackingOff { until }) => *until > now,
        }
    }

    /// True if any request is in flight and has not timed out.
    pub(crate) fn is_any_in_flight(&self, now: Instant) -> bool {
        self.latest_in_flight().is_some_and(|until| until > now)
    }

    /// Returns the latest timeout among the unanswered requests. It may be in the past.
    pub(crate) fn latest_in_flight(&self) -> Option<Instant> {
        let awaited = self.busy.values().filter_map(|peer| match peer {
            Peer::Awaiting { until, .. } => Some(*until),
            Peer::BackingOff { .. } => None,
        });
        awaited.max()
    }

    /// Records a sent request. Also drops requests that have timed out, so that their responses cannot interleave with
    /// later ones.
    pub(crate) fn on_sent(&mut self, peer: BrokerId, now: Instant) -> Correlation {
        self.busy.retain(|_, peer| !matches!(peer, Peer::Awaiting { until, .. } if *until <= now));
        let correlation = Correlation(self.next);
        self.next += 1;
        let until = now + self.request_timeout;
        self.busy.insert(peer, Peer::Awaiting { correlation, until });
        correlation
    }

    /// Records that a request completed or failed. Returns false if it was no longer awaited.
    pub(crate) fn on_completed(&mut self, peer: BrokerId, correlation: Correlation) -> bool {
        match self.busy.get(&peer) {
            Some(Peer::Awaiting { correlation: awaited, .. }) if *awaited == correlation => {
                self.busy.remove(&peer);
                true
            }
            _ => false,
        }
    }

    pub(crate) fn back_off(&mut self, peer: BrokerId, now: Instant) {
        let until = now + self.retry_backoff;
        self.busy.insert(peer, Peer::BackingOff { until });
    }

    /// Abandons all requests after a role change.
    pub(crate) fn reset(&mut self) {
        self.busy.clear();
    }
}
