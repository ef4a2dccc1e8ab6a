//! Feeds the events of a trial to `retrial_attribution`, and records what follows from them.

use std::{cell::LazyCell, sync::Arc};

use retrial_attribution::{Attribution, Awaited, Derived, Observation, Sends};
use retrial_env::Lock;
use retrial_history::{Deviation, Event, EventId, History, Recorder, Watcher};
use retrial_plan::Plan;
use retrial_propose::PATCHES;

use super::{corpus::final_logs, planted::planted_ids, serial::Specs};

pub(super) struct Attributor {
    attribution: Lock<Attribution>,
    sends: Lock<Sends>,
    /// The events that are still to be recorded.
    derived: Lock<Vec<Derived>>,
    answers: Lock<Answers>,
    recorder: Recorder,
    plan: Arc<Plan>,
}

/// What the driver has asked since the last change. It polls far more often than a program acts.
#[derive(Default)]
struct Answers {
    deviations: Option<Vec<Deviation>>,
    awaited: Option<Option<Awaited>>,
    awaits_removal: Option<bool>,
    first_overdue: Option<Option<EventId>>,
}

impl Attributor {
    /// Begins to watch the history; `None` if the plan has nothing to attribute. It must be the first watcher, so that a
    /// step which an output triggers finds the work done.
    pub fn watch(plan: &Arc<Plan>, specs: &Specs, recorder: &Recorder) -> Option<Arc<Self>> {
        let planted = LazyCell::new(|| planted_ids(plan));
        let attribution = Attribution::new(plan, specs, |it| planted.contract(plan, it), PATCHES);
        let attribution = Lock::new(Some(attribution).filter(|it| !it.is_empty())?);
        let this = Arc::new(Attributor {
            attribution,
            sends: Lock::default(),
            derived: Lock::default(),
            answers: Lock::default(),
            recorder: recorder.clone(),
            plan: Arc::clone(plan),
        });
        recorder.watch(Arc::clone(&this) as _);
        Some(this)
    }

    /// Returns how the totals may differ from the serial runs.
    pub fn deviations(&self) -> Vec<Deviation> {
        self.cached(|answers| &mut answers.deviations, Attribution::deviations)
    }

    /// See [`Attribution::inexact_total`].
    pub fn inexact_total(&self) -> Option<Arc<str>> {
        self.attribution.lock().inexact_total(&self.sends.lock())
    }

    /// See [`Attribution::first_overdue`].
    pub fn first_overdue(&self) -> Option<EventId> {
        self.cached(|answers| &mut answers.first_overdue, Attribution::first_overdue)
    }

    /// See [`Attribution::awaits_removal`].
    pub fn awaits_removal(&self) -> bool {
        self.cached(|answers| &mut answers.awaits_removal, Attribution::awaits_removal)
    }

    /// See [`Attribution::has_obscured_totals`].
    pub fn has_obscured_totals(&self) -> bool {
        self.attribution.lock().has_obscured_totals()
    }

    /// Returns what is missing so far, although no checker waits for it.
    pub fn awaited(&self) -> Option<Awaited> {
        self.cached(|answers| &mut answers.awaited, Attribution::awaited)
    }

    /// Adds what can be derived only from the finished history.
    pub fn finish(&self, history: &mut History) {
        let logs = (!history.setup.contracts.is_empty()).then(|| final_logs(history));
        let derived = self.attribution.lock().finish(&logs.unwrap_or_default());
        derived.into_iter().for_each(|it| history.append(it.node, it.cause, it.event.into()));
    }

    /// Returns an answer that is computed once after each change.
    fn cached<T: Clone>(
        &self,
        slot: fn(&mut Answers) -> &mut Option<T>,
        compute: fn(&Attribution, &Sends) -> T,
    ) -> T {
        let mut answers = self.answers.lock();
        let compute = || compute(&self.attribution.lock(), &self.sends.lock());
        slot(&mut answers).get_or_insert_with(compute).clone()
    }
}

impl Watcher for Attributor {
    fn observe(&self, event: &Event) {
        let observed = Observation::of(event, &self.plan);
        if self.sends.lock().observe(event) || observed.is_some() {
            *self.answers.lock() = Answers::default();
        }
        if let Some(observed) = observed {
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
