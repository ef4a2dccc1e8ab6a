//! Lets the nemesis control a simulated application: stop it, stall its handler, or make it fail or seek.

use std::sync::atomic::{AtomicBool, Ordering};

use retrial_config::ConsumerConfig;
use retrial_env::{Instant, Lock};
use retrial_plan::SeekTo;

/// The controls of one client, shared by its program and the nemesis. They survive restarts of the machine.
#[derive(Default)]
pub(crate) struct Control {
    stopping: AtomicBool,
    stalled_until: Lock<Instant>,
    throws: AtomicBool,
    seeks: Lock<Option<SeekTo>>,
    deployed: Lock<Option<ConsumerConfig>>,
}

impl Control {
    /// Requests that the program close its client and exit.
    pub(crate) fn stop(&self) {
        self.stopping.store(true, Ordering::Relaxed);
    }

    /// Clears the request to stop; the program calls this when it begins.
    pub(crate) fn begin(&self) {
        self.stopping.store(false, Ordering::Relaxed);
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    /// Replaces a member's settings from its next start.
    pub(crate) fn deploy(&self, config: ConsumerConfig) {
        *self.deployed.lock() = Some(config);
    }

    pub(crate) fn deployed(&self) -> Option<ConsumerConfig> {
        self.deployed.lock().clone()
    }

    /// Stalls the handler until this time. The client's background tasks continue.
    pub(crate) fn stall_until(&self, until: Instant) {
        *self.stalled_until.lock() = until;
    }

    pub(crate) fn stalled_until(&self) -> Instant {
        *self.stalled_until.lock()
    }

    /// Makes the handler fail once, on its current record.
    pub(crate) fn throw(&self) {
        self.throws.store(true, Ordering::Relaxed);
    }

    /// Makes a reader seek before its next poll.
    pub(crate) fn seek(&self, to: SeekTo) {
        *self.seeks.lock() = Some(to);
    }

    pub(crate) fn take_seek(&self) -> Option<SeekTo> {
        self.seeks.lock().take()
    }

    pub(crate) fn take_throw(&self) -> bool {
        self.throws.swap(false, Ordering::Relaxed)
    }
}
