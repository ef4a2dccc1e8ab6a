//! A transactional producer's queued requests, the one in flight, and the coordinators that they go to.

use super::{
    calls::Outcome,
    requests::{Protocol, Request},
};
use crate::{network::CoordinatorType, prelude::*};

/// A request, and the call that waits for it.
#[derive(Debug)]
pub(super) struct Pending {
    pub(super) request: Request,
    pub(super) protocol: Protocol,
    pub(super) outcome: Outcome,
    /// The end of the backoff after a failure.
    pub(super) retry_at: Instant,
}

/// The next thing that a transactional producer does.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Next {
    /// No request is due, so batches may be sent.
    Batches,
    /// A request is in flight or must wait until this instant.
    Wait(Instant),
    /// The first request's coordinator must be looked up.
    Lookup,
    /// The first request is sent to its coordinator.
    Due(BrokerId, Address),
}

#[derive(Default, Debug)]
pub(super) struct Queue {
    /// In sending order. EndTxn is always last.
    waiting: VecDeque<Pending>,
    in_flight: Option<Pending>,
    transaction_coordinator: Option<(BrokerId, Address)>,
    group_coordinator: Option<(BrokerId, Address)>,
    /// No lookup of a coordinator before this instant.
    lookup_at: Instant,
}

impl Queue {
    pub(super) fn push(&mut self, pending: Pending) {
        let end = self.waiting.iter().position(|pending| pending.request.is_end());
        self.waiting.insert(end.unwrap_or(self.waiting.len()), pending);
    }

    pub(super) fn first(&self) -> Option<&Request> {
        self.waiting.front().map(|pending| &pending.request)
    }

    pub(super) fn pop(&mut self) -> Option<Pending> {
        self.waiting.pop_front()
    }

    pub(super) fn has_in_flight(&self) -> bool {
        self.in_flight.is_some()
    }

    pub(super) fn next(&self, now: Instant) -> Next {
        let Some(first) = self.waiting.front() else { return Next::Batches };
        match self.coordinator(first.request.coordinator()) {
            _ if self.has_in_flight() => Next::Wait(Instant::FAR_FUTURE),
            None if self.lookup_at > now => Next::Wait(self.lookup_at),
            None => Next::Lookup,
            Some(_) if first.retry_at > now => Next::Wait(first.retry_at),
            Some((broker, address)) => Next::Due(*broker, address.clone()),
        }
    }

    /// Marks the next request as in flight: the first in the queue, or a lookup of its coordinator.
    pub(super) fn start_request(&mut self, transactional_id: &str) -> Option<&Pending> {
        let request = self.first()?;
        let kind = request.coordinator();
        let next = if self.coordinator(kind).is_some() {
            self.waiting.pop_front()?
        } else {
            let key = match request {
                Request::CommitOffsets { group, .. } => group.group.to_string(),
                _ => transactional_id.to_owned(),
            };
            Pending {
                request: Request::FindCoordinator { kind, key },
                protocol: Protocol::V1,
                outcome: Outcome::default(),
                retry_at: Instant::default(),
            }
        };
        Some(self.in_flight.insert(next))
    }

    /// Takes the request in flight, whose response has arrived.
    pub(super) fn take_in_flight(&mut self) -> Option<Pending> {
        self.in_flight.take()
    }

    pub(super) fn retry(&mut self, pending: Pending, at: Instant) {
        match pending.request {
            Request::FindCoordinator { .. } => self.lookup_at = at,
            _ => self.waiting.push_front(Pending { retry_at: at, ..pending }),
        }
    }

    fn coordinator(&self, kind: CoordinatorType) -> Option<&(BrokerId, Address)> {
        match kind {
            CoordinatorType::Group => self.group_coordinator.as_ref(),
            CoordinatorType::Transaction => self.transaction_coordinator.as_ref(),
        }
    }

    pub(super) fn set_coordinator(
        &mut self,
        kind: CoordinatorType,
        coordinator: Option<(BrokerId, Address)>,
    ) {
        match kind {
            CoordinatorType::Group => self.group_coordinator = coordinator,
            CoordinatorType::Transaction => self.transaction_coordinator = coordinator,
        }
    }

    /// Forgets the first request's coordinator, because it cannot be reached. Returns when it may be looked up again;
    /// Kafka does so without a backoff.
    pub(super) fn on_unreachable(&mut self, now: Instant, backoff: Duration) -> Instant {
        if let Some(kind) = self.first().map(Request::coordinator) {
            self.set_coordinator(kind, None);
        }
        self.lookup_at = now + backoff;
        self.lookup_at
    }
}
