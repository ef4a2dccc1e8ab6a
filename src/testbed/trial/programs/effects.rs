//! Records the effects of a group's program. `retrial_effects` decides which records they name.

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
    /// Returns `None` if the scenario gives the group no effect.
    ///
    /// # Errors
    /// Says what is wrong with a pattern.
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

    /// Returns the events that an act of a process means.
    pub fn track(&self, act: impl FnOnce(&mut Tracker) -> Vec<ProgramEvent>) -> Vec<ProgramEvent> {
        act(&mut self.tracker.lock())
    }

    /// Records such events, and returns the last. They count even if a step kills the process on one of them: the line, the
    /// record or the call has left it.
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

    /// Records the doubts that show only at the end of the trial.
    pub fn finish(&self) {
        let doubts = self.tracker.lock().finish();
        for (machine, doubt) in doubts {
            self.machines.record(&machine, None, doubt);
        }
    }
}
