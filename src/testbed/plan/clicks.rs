//! The steps that clicks in `retrial play` have added.

use std::time::Duration;

use crate::{Action, Plan, Trigger};

impl Plan {
    /// For how long the fault of a click is left alone. That is enough for a session to expire and a new leader to be elected.
    pub const AFTER_CLICK: Duration = Duration::from_secs(45);

    /// Returns the plan without the steps and the members that clicks have added.
    pub fn without_clicks(&self) -> Plan {
        let mut plan = self.clone();
        for step in plan.steps.extract_if(.., |step| step.clicked) {
            let Action::Start { actor } = step.action else { continue };
            for group in plan.groups.values_mut() {
                let first_spare = group.members.len().saturating_sub(group.spare_members);
                let place = group.members.iter().position(|member| *member == actor);
                if let Some(place) = place.filter(|place| *place >= first_spare) {
                    group.members.remove(place);
                    group.spare_members -= 1;
                }
            }
        }
        plan
    }

    /// Returns when the faults of clicks are repaired, unless the plan has a fixed end. Returns `None` if it has no clicks.
    pub fn repair_after_clicks(&self) -> Option<Duration> {
        let times = self.steps.iter().filter_map(|step| match step.trigger {
            Trigger::At(at) if step.clicked => Some(at.0),
            _ => None,
        });
        Some(times.max()? + Plan::AFTER_CLICK)
    }
}
