//! Tells whether the faults of a trial met any work. A sweep in which none did has tested nothing.

use retrial_model::{END, Model};
use retrial_plan::{Guarantee, Plan};

use crate::{faults::FaultModel, verdict::Verdict};

/// Whether the faults of a trial have tested anything.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum FaultImpact {
    /// It had none.
    #[default]
    NoFaults,
    /// None of them met any work.
    Missed,
    /// One met some work, or a violation shows that the trial could fail.
    Met,
}

impl FaultImpact {
    pub(crate) fn of<'v>(
        plan: &Plan,
        model: &Model<'_>,
        verdicts: impl IntoIterator<Item = &'v Verdict>,
    ) -> Self {
        // A step may find its machine down, and then leaves no fault in the history.
        if !model.actions(END).any(|(_, action)| action.is_fault()) {
            return FaultImpact::NoFaults;
        }
        let is_shown = verdicts.into_iter().any(|verdict| match verdict {
            Verdict::Holds { under, .. } => !under.survived.is_empty(),
            Verdict::Violated { .. } => true,
            _ => false,
        });
        let topics = plan.topics.keys().map(|name| (Guarantee::AckedRecordsSurvive, name));
        let consumers = plan.groups.keys().chain(plan.readers.keys());
        let clients = consumers.chain(plan.callers.keys()).chain(plan.inputs.keys());
        let mut work = clients.map(|name| (Guarantee::EffectAtLeastOnce, name)).chain(topics);
        let is_met = is_shown
            || work
                .any(|(guarantee, of)| !FaultModel::of(model, guarantee, of).survived.is_empty());
        if is_met { FaultImpact::Met } else { FaultImpact::Missed }
    }
}
