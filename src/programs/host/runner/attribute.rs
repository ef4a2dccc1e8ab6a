//! Feeds the events of a trial to `retrial_attribution`, and records what follows from them.

use std::sync::Arc;

use retrial_attribution::{Attribution, Awaited, Derived, Observation, Sends};
use retrial_env::{Instant, Lock};
use retrial_history::{Deviation, Event, History, Recorder, Watcher};
use retrial_plan::Plan;

use super::{corpus::final_logs, planted::planted_ids, serial::Specs};

pub(super) struct Attributor {
    attribution: Lock<Attribution>,
    sends: Lock<Sends>,
    /// The events that are still to be recorded.
    derived: Lock<Vec<Derived>>,
    /// The last answer of [`Self::deviations`], with its argument.
    last: Lock<Option<(Instant, Vec<Deviation>)>>,
    /// The same, of [`Self::awaited`].
    awaited: Lock<Option<(Instant, Option<Awaited>)>>,
    /// The same, of [`Self::awaits_removal`].
    removal: Lock<Option<(Instant, bool)>>,
    recorder: Recorder,
    plan: Arc<Plan>,
}

impl Attributor {
    /// Begins to watch the history; `None` if the plan has nothing to attribute. It must be the first watcher, so that a
    /// step which an output triggers finds the work done.
    pub fn watch(plan: &Arc<Plan>, specs: &Specs, recorder: &Recorder) -> Option<Arc<Self>> {
        let attribution = Attribution::new(plan, specs, || planted_ids(plan));
        let attribution = Lock::new(Some(attribution).filter(|it| !it.is_empty())?);
        let this = Arc::new(Attributor {
            attribution,
            sends: Lock::default(),
            derived: Lock::default(),
            last: Lock::default(),
            awaited: Lock::default(),
            removal: Lock::default(),
            recorder: recorder.clone(),
            plan: Arc::clone(plan),
        });
        recorder.watch(Arc::clone(&this) as _);
        Some(this)
    }

    /// Returns how the totals may differ from the serial runs. `changed` is the time of the last input or output.
    pub fn deviations(&self, changed: Instant) -> Vec<Deviation> {
        cached(&self.last, changed, || self.attribution.lock().deviations(&self.sends.lock()))
    }

    /// See [`Attribution::inexact_total`].
    pub fn inexact_total(&self) -> Option<Arc<str>> {
        self.attribution.lock().inexact_total(&self.sends.lock())
    }

    /// See [`Attribution::has_parked_work`].
    pub fn has_parked_work(&self) -> bool {
        self.attribution.lock().has_parked_work()
    }

    /// See [`Attribution::awaits_removal`].
    pub fn awaits_removal(&self, changed: Instant) -> bool {
        cached(&self.removal, changed, || {
            self.attribution.lock().awaits_removal(&self.sends.lock())
        })
    }

    /// See [`Attribution::has_obscured_totals`].
    pub fn has_obscured_totals(&self) -> bool {
        self.attribution.lock().has_obscured_totals()
    }

    /// Returns what is missing so far, although no checker waits for it.
    pub fn awaited(&self, changed: Instant) -> Option<Awaited> {
        cached(&self.awaited, changed, || self.attribution.lock().awaited(&self.sends.lock()))
    }

    /// Adds what can be derived only from the finished history.
    pub fn finish(&self, history: &mut History) {
        let logs = (!history.setup.contracts.is_empty()).then(|| final_logs(history));
        let derived = self.attribution.lock().finish(&logs.unwrap_or_default());
        derived.into_iter().for_each(|it| history.append(it.node, it.cause, it.event.into()));
    }
}

/// Returns a value that is computed once for each time of a change.
fn cached<T: Clone>(
    cache: &Lock<Option<(Instant, T)>>,
    changed: Instant,
    compute: impl FnOnce() -> T,
) -> T {
    let mut last = cache.lock();
    last.take_if(|(at, _)| *at != changed);
    last.get_or_insert_with(|| (changed, compute())).1.clone()
}

impl Watcher for Attributor {
    fn observe(&self, event: &Event) {
        if self.sends.lock().observe(event) {
            (*self.last.lock(), *self.awaited.lock(), *self.removal.lock()) = (None, None, None);
        }
        if let Some(observed) = Observation::of(event, &self.plan) {
            self.derived.lock().extend(self.attribution.lock().apply(&observed));
        }
    }

    fn wants(&self, _: &Event) -> bool {
        !self.derived.lock().is_empty()
    }

    fn on_event(&self, event: &Event) {
        let derived = std::mem::take(&mut *self.derived.lock());
        derived
            .into_iter()
            .for_each(|it| _ = self.recorder.record(event.at, &it.node, it.cause, it.event));
    }
}
