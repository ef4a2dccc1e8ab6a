//! Records the effects of a group's program. `retrial_effects` attributes them to records.

use retrial_effects::{Process, Tracker};
use retrial_env::Lock;
use retrial_history::{EventId, ProgramEvent};
use retrial_plan::{GroupPlan, Plan};

use crate::cluster::Machines;

/// The effects of one group, which all of its members share.
pub(super) struct Effects {
    tracker: Lock<Tracker>,
    machines: Machines,
}

impl Effects {
    /// Returns `None` if the scenario declares no effect for the group.
    ///
    /// # Errors
    /// Returns a message if a pattern is invalid.
    pub fn new(
        plan: &Plan,
        group: &GroupPlan,
        machines: &Machines,
    ) -> Result<Option<Self>, String> {
        if group.effect.is_empty() {
            return Ok(None);
        }
        let tracker = Tracker::new(&group.effect, plan.topics_of(group))?;
        Ok(Some(Effects { tracker: Lock::new(tracker), machines: machines.clone() }))
    }

    /// Runs `act` on the tracker and returns its result.
    pub fn track<T>(&self, act: impl FnOnce(&mut Tracker) -> T) -> T {
        act(&mut self.tracker.lock())
    }

    /// Records these events and returns the last. All are recorded even if one triggers a step that kills the process,
    /// because the line, record or call has already left it.
    pub fn record(
        &self,
        by: &Process,
        cause: Option<EventId>,
        events: Vec<ProgramEvent>,
    ) -> Option<EventId> {
        let mut processing = None;
        let mut last = None;
        for event in events {
            let begins = matches!(event, ProgramEvent::Processing { .. });
            let cause = if begins { cause } else { processing.or(cause) };
            last = Some(self.machines.record(&by.machine, cause, event));
            processing = if begins { last } else { processing };
        }
        last
    }

    /// Records the uncertainties that can be detected only at the end of the trial.
    pub fn finish(&self) {
        let uncertainties = self.tracker.lock().finish();
        for (machine, uncertainty) in uncertainties {
            self.machines.record(&machine, None, uncertainty);
        }
    }
}
