//! Records the requests of a real program to peers other than brokers, and their responses, so that steps can wait for them.
//!
//! Each is recorded when it is written. It is then in flight, so a fault at the event still hits it.

use std::{collections::BTreeMap, sync::Arc};

use retrial_env::{Lock, Stream};
use retrial_history::{NodeName, ProgramEvent};
use retrial_machines::Machines;
use retrial_sim::Endpoint;
use retrial_sinks::{Dialogue, Process};

/// The most events of a trial, and of one machine with one name. A program that polls in a tight loop must neither fill the
/// history nor crowd out its other requests.
const MAX_EVENTS: usize = 100_000;
const MAX_EVENTS_OF_A_KIND: usize = 20_000;

/// How many of these events a trial has.
#[derive(Default)]
pub(super) struct Budget {
    total: usize,
    by_kind: BTreeMap<(NodeName, Arc<str>), usize>,
    /// Whether the last recorded update of a kind has changed anything.
    updates: BTreeMap<(NodeName, Arc<str>), bool>,
}

impl Budget {
    fn take(&mut self, machine: &NodeName, what: &Arc<str>) -> bool {
        if self.total == MAX_EVENTS {
            return false;
        }
        let count = self.by_kind.entry((machine.clone(), what.clone())).or_default();
        let has_room = *count < MAX_EVENTS_OF_A_KIND;
        *count += usize::from(has_room);
        self.total += usize::from(has_room);
        has_room
    }
}

/// The exchanges on one connection. Dropping it ends the recording.
pub(super) struct Exchanges {
    machines: Machines,
    budget: Arc<Lock<Budget>>,
    by: Process,
    peer: NodeName,
    dialogue: Lock<Box<dyn Dialogue>>,
}

impl Exchanges {
    /// Starts to observe the program's end of a connection, below TLS.
    pub fn observe(
        stream: &mut Stream,
        dialogue: Box<dyn Dialogue>,
        by: Process,
        machines: &Machines,
        budget: &Arc<Lock<Budget>>,
    ) -> Option<Arc<Self>> {
        let far = Endpoint::of(stream)?.peer();
        let exchanges = Arc::new(Exchanges {
            machines: machines.clone(),
            budget: Arc::clone(budget),
            by,
            peer: far.machine()?,
            dialogue: Lock::new(dialogue),
        });
        let weak = Arc::downgrade(&exchanges);
        far.observe_writes(move |bytes| {
            let Some(exchanges) = weak.upgrade() else { return };
            let names = exchanges.dialogue.lock().on_response(bytes);
            exchanges.record(names, |peer, what| ProgramEvent::PeerResponded { peer, what });
            exchanges.record_updates();
        });
        Some(exchanges)
    }

    /// The program has written this plaintext.
    pub fn on_send(&self, bytes: &[u8]) {
        let names = self.dialogue.lock().on_request(bytes);
        self.record(names, |peer, what| ProgramEvent::PeerRequested { peer, what });
    }

    /// See [`Dialogue::is_in_background`].
    pub fn is_in_background(&self) -> bool {
        self.dialogue.lock().is_in_background()
    }

    fn record_updates(&self) {
        let Process { machine, start } = &self.by;
        let updates = self.dialogue.lock().take_updates();
        for (what, has_changed) in updates {
            let mut budget = self.budget.lock();
            let known = budget.updates.get(&(machine.clone(), what.clone()));
            // Once it has changed something, nothing is left to learn about it.
            if known != Some(&true)
                && self.machines.runs(machine, *start)
                && (has_changed || budget.take(machine, &what))
            {
                budget.updates.insert((machine.clone(), what.clone()), has_changed);
                drop(budget);
                self.machines.record(machine, None, ProgramEvent::Updated { what, has_changed });
            }
        }
    }

    fn record(&self, names: Vec<Arc<str>>, event: fn(NodeName, Arc<str>) -> ProgramEvent) {
        let Process { machine, start } = &self.by;
        for what in names {
            if self.machines.runs(machine, *start) && self.budget.lock().take(machine, &what) {
                self.machines.record(machine, None, event(self.peer.clone(), what));
            }
        }
    }
}
