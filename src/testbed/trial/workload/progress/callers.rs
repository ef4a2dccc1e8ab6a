//! Tracks which accepted requests have not taken effect yet.

use std::collections::{BTreeMap, BTreeSet};

use retrial_env::Instant;
use retrial_history::{Event, NodeName, ProgramEvent, Setup};

/// The requests of all callers.
#[derive(Default)]
pub(super) struct Callers(BTreeMap<NodeName, Requests>);

#[derive(Default)]
pub(super) struct Requests {
    last_hop: usize,
    accepted: BTreeSet<u64>,
    /// Each request with the hops that it has reached.
    reached: BTreeSet<(u64, usize)>,
    /// When a request last got a response, or reached a hop for the first time.
    pub last_progress: Instant,
    pub first_sent: Option<Instant>,
}

impl Callers {
    pub fn new(setup: &Setup) -> Self {
        let callers = setup.callers.iter().map(|(name, hops)| {
            (name.clone(), Requests { last_hop: hops.len() - 1, ..Requests::default() })
        });
        Callers(callers.collect())
    }

    /// Applies an event, and returns true if it is progress.
    pub fn apply(&mut self, event: &Event) -> bool {
        let Some(requests) = self.0.get_mut(&event.node) else { return false };
        let is_progress = match event.kind.program() {
            Some(response @ ProgramEvent::Responded { request, .. }) => {
                requests.accepted.extend(response.accepts().then_some(request));
                true
            }
            Some(ProgramEvent::Reached { request, hop, .. }) => {
                requests.reached.insert((*request, *hop))
            }
            Some(ProgramEvent::Requested { .. }) => {
                requests.first_sent.get_or_insert(Instant::from_nanos(event.at));
                false
            }
            _ => false,
        };
        if is_progress {
            requests.last_progress = Instant::from_nanos(event.at);
        }
        is_progress
    }

    pub fn iter(&self) -> impl Iterator<Item = (&NodeName, &Requests)> {
        self.0.iter()
    }
}

impl Requests {
    /// Returns the first accepted request that has not had its effect.
    pub fn owed(&self) -> Option<u64> {
        self.accepted.iter().copied().find(|it| !self.reached.contains(&(*it, self.last_hop)))
    }
}
