//! Feeds the events of a trial to `retrial_attribution`, and records what follows from them.

use std::{collections::BTreeSet, sync::Arc};

use retrial_attribution::{Attribution, Derived, FinalLogs};
use retrial_env::{Instant, Lock};
use retrial_history::{Deviation, Event, History, RecordId, Recorder, Watcher};
use retrial_model::Model;
use retrial_plan::Plan;

use super::{planted::planted_ids, serial::AllTerms};

pub(super) struct Attributor {
    attribution: Lock<Attribution>,
    /// The events that are still to be recorded.
    derived: Lock<Vec<Derived>>,
    /// The last answer of [`Self::deviations`], with its argument.
    last: Lock<Option<(Instant, Vec<Deviation>)>>,
    /// The same, of [`Self::lacks_asked`].
    lacked: Lock<Option<(Instant, bool)>>,
    recorder: Recorder,
}

impl Attributor {
    /// Begins to watch the history; `None` if the plan has nothing to attribute. It must be the first watcher, so that a
    /// step which an output triggers finds the work done.
    pub fn watch(plan: &Arc<Plan>, terms: &AllTerms, recorder: &Recorder) -> Option<Arc<Self>> {
        let attribution = Attribution::new(plan, terms, || planted_ids(plan));
        let attribution = Lock::new(Some(attribution).filter(|it| !it.is_empty())?);
        let this = Arc::new(Attributor {
            attribution,
            derived: Lock::default(),
            last: Lock::default(),
            lacked: Lock::default(),
            recorder: recorder.clone(),
        });
        recorder.watch(Arc::clone(&this) as _);
        Some(this)
    }

    /// Returns how the totals differ from the serial runs. `changed` is the time at which that may last have changed.
    pub fn deviations(&self, changed: Instant) -> Vec<Deviation> {
        let mut last = self.last.lock();
        last.take_if(|it| it.0 != changed);
        last.get_or_insert_with(|| (changed, self.attribution.lock().deviations(&Unread))).1.clone()
    }

    /// True if an output whose waiver is proposed is missing so far.
    pub fn lacks_asked(&self, changed: Instant) -> bool {
        let mut last = self.lacked.lock();
        last.take_if(|it| it.0 != changed);
        last.get_or_insert_with(|| (changed, self.attribution.lock().lacks_asked(&Unread))).1
    }

    /// Adds what can be derived only from the finished history.
    pub fn finish(&self, history: &mut History) {
        let setup = &history.setup;
        let groups = setup.groups.keys().map(|name| (name, setup.main_group(name)));
        let groups = groups.filter(|(_, main)| setup.contracts.contains_key(*main));
        let derived = if !setup.contracts.is_empty() {
            let model = &Model::of(history);
            let required = groups.flat_map(|(name, main)| {
                retrial_guarantees::required_records(model, name).map(move |record| (main, record))
            });
            self.attribution.lock().finish(&Logs { model, required: required.collect() })
        } else {
            self.attribution.lock().finish(&Unread)
        };
        derived.into_iter().for_each(|it| history.append(it.node, it.cause, it.event.into()));
    }
}

impl Watcher for Attributor {
    fn observe(&self, event: &Event) {
        self.derived.lock().extend(self.attribution.lock().apply(event));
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

/// Before the logs are read, each record is taken to be in them.
struct Unread;

impl FinalLogs for Unread {
    fn copies(&self, _: &RecordId) -> usize {
        1
    }

    fn is_required(&self, _: &str, _: &str, _: u64) -> bool {
        true
    }
}

struct Logs<'l> {
    model: &'l Model<'l>,
    required: BTreeSet<(&'l str, (&'l str, u64))>,
}

impl FinalLogs for Logs<'_> {
    fn copies(&self, record: &RecordId) -> usize {
        self.model.stored.surviving_copies(record)
    }

    fn is_required(&self, group: &str, producer: &str, number: u64) -> bool {
        self.required.contains(&(group, (producer, number)))
    }
}
