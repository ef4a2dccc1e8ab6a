//! Links steps to the events that they cause, and merges repeated lines.

use retrial_history::{Event, EventId, MachineEvent, NodeName, TrialEvent};
use retrial_plan::{Action, NodeRef, Target};
use retrial_types::{SortedMap, SortedSet};
use retrial_verdicts::Trial;

use super::line::{TimelineEntry, Weight};

/// Merges repeated lines of one machine, if it has no other line between them.
pub(super) fn coalesce(lines: Vec<TimelineEntry>) -> Vec<TimelineEntry> {
    let mut kept: Vec<(TimelineEntry, usize)> = Vec::new();
    let mut last_of: SortedMap<NodeName, usize> = SortedMap::new();
    for line in lines {
        if let Some(&index) = last_of.get(&line.node) {
            let (earlier, times) = &mut kept[index];
            let plain = line.step.is_none()
                && line.say.is_none()
                && earlier.say.is_none()
                && line.weight != Weight::Silent;
            if plain && earlier.word == line.word && earlier.text == line.text {
                earlier.until = line.until;
                *times += 1;
                continue;
            }
        }
        last_of.insert(line.node.clone(), kept.len());
        kept.push((line, 1));
    }
    for (line, times) in kept.iter_mut().filter(|(_, times)| *times > 1) {
        line.text.push_str(&format!(" (×{times})"));
    }
    kept.into_iter().map(|(line, _)| line).collect()
}

/// Returns the action of a `Step` event. Where it refers to its machine by another step, it has the machine's name.
pub(crate) fn fired_action(trial: &Trial, fired: &Event) -> Option<Action> {
    let TrialEvent::Step { step, .. } = fired.kind.trial()? else { return None };
    let mut action = trial.plan.steps.get(*step)?.action.clone();
    if let Target::Machine(node @ (NodeRef::Party(..) | NodeRef::Step(_))) = action.target() {
        let later = trial.history.events.iter().skip(fired.id.0 as usize);
        let effects = later.take_while(|event| event.at == fired.at);
        let effects =
            effects.filter(|event| event.cause == Some(fired.id) && event.node != fired.node);
        let machines =
            SortedSet::from_iter(effects.map(|event| retrial_model::machine_of(&event.node)));
        if !machines.is_empty() {
            *node = NodeRef::Name(Vec::from_iter(machines).join(", "));
        }
    }
    Some(action)
}

/// Finds the first machine event that each step caused; its line replaces that of the step. Returns the step index by
/// such event, and the event by step event.
pub(super) fn step_effects(
    trial: &Trial,
) -> (SortedMap<EventId, usize>, SortedMap<EventId, EventId>) {
    let mut steps: SortedMap<EventId, usize> = SortedMap::new();
    let mut step_of_effect = SortedMap::new();
    let mut effect_of_step = SortedMap::new();
    for event in &trial.history.events {
        if let Some(TrialEvent::Step { step, .. }) = event.kind.trial() {
            steps.insert(event.id, *step);
        }
        let shows =
            event.kind.machine().is_some_and(|it| !matches!(it, MachineEvent::Crashed { .. }))
                && retrial_model::machine_of(&event.node) == &*event.node;
        if let Some(cause) =
            event.cause.filter(|cause| shows && !effect_of_step.contains_key(cause))
            && let Some(&step) = steps.get(&cause)
        {
            effect_of_step.insert(cause, event.id);
            step_of_effect.insert(event.id, step);
        }
    }
    (step_of_effect, effect_of_step)
}
