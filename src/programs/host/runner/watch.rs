//! Lets another thread follow and end the trials that are running.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

static SIMULATED_MILLIS: AtomicU64 = AtomicU64::new(0);

/// Returns the virtual time of all trials with real programs in this process so far, including those that are running.
pub fn simulated_time() -> Duration {
    Duration::from_millis(SIMULATED_MILLIS.load(Relaxed))
}

pub(super) fn count_simulated(time: Duration) {
    SIMULATED_MILLIS.fetch_add(time.as_millis() as u64, Relaxed);
}

/// The end of the wall-clock time for some trials. Clones share it.
///
/// Once it has passed, a trial ends its current round, heals, and is checked as usual. So the rounds before that have their
/// verdicts. The last one cannot be repeated, because it has ended at no particular event.
#[derive(Clone, Default, Debug)]
pub struct Deadline(Arc<AtomicBool>);

impl Deadline {
    /// Makes it pass.
    pub fn expire(&self) {
        self.0.store(true, Relaxed);
    }

    /// True after [`Self::expire`].
    pub fn has_passed(&self) -> bool {
        self.0.load(Relaxed)
    }
}
