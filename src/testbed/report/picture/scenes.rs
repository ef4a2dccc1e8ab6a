//! Chooses the key moments of a trial, and the one at which the HTML page opens.

use retrial_history::{
    Event, EventId, EventKind, LogChange, Loss, MachineEvent, ProgramEvent, TrialEvent,
};
use retrial_model::END;
use retrial_plan::RecordAt;
use retrial_types::{SortedMap, SortedSet};
use retrial_verdicts::{Trial, TrialEnd, Violation};

use super::super::{Report, verdicts};
use super::tables::{Picture, Scene};

/// Evidence that follows a narration within this time, in nanoseconds, would only repeat it.
const SOON: u64 = 1_000_000_000;

/// Returns the violation that the scenes show: one of an unmet expectation, or else an expected one, or else the first.
fn shown(report: &Report) -> Option<&Violation> {
    let first = report.violations().min_by_key(|(entry, _)| {
        let judgement = entry.expectation_result(&report.trial);
        (judgement.is_none(), judgement.map(|it| (it.met, it.expectation)))
    });
    first.map(|(_, violation)| violation)
}

/// Returns the scenes of a trial in order.
///
/// The first is the start and the last is the end. Between them is the narration, each text at the event of its step, and then
/// the evidence that comes after all narration. A trial without narration also has a scene for each step.
pub(super) fn scenes(report: &Report) -> Vec<Scene> {
    let trial = &report.trial;
    let events = &trial.history.events;
    let steps = events.iter().filter_map(|event| match event.kind.trial()? {
        TrialEvent::Step { step, .. } => Some((event.id, &trial.plan.steps[*step])),
        _ => None,
    });
    let told = steps.clone().filter(|(event, _)| *event < report.narration_end);
    let mut middle = Vec::from_iter(told.filter_map(|(event, step)| {
        let caption = Vec::from_iter(step.say.as_ref()?.split_whitespace()).join(" ");
        Some(Scene { event: with_effects(events, event), caption, is_narration: true })
    }));
    let before_narration = middle.first().map(|scene| EventId(scene.event.0.saturating_sub(1)));
    let start = start(events).min(before_narration.unwrap_or(END));
    let told_until = middle.last().map(|scene| trial.history.event(scene.event).at + SOON);
    let untold = steps.filter(|(event, step)| {
        (before_narration.is_none() || *event >= report.narration_end) && !step.is_narration()
    });
    let untold = untold.map(|(event, step)| (with_effects(events, event), step.action.to_string()));
    let mut others = SortedMap::from_iter(untold);
    others.extend(evidence(trial, shown(report)));
    let others = others.into_iter().filter(|(event, _)| {
        let is_told = told_until.is_some_and(|until| trial.history.event(*event).at <= until);
        *event > start && (!is_told || *event >= report.narration_end)
    });
    middle.extend(others.map(|(event, caption)| Scene::of(event, caption)));
    let last = events.last().map_or(EventId(0), |event| event.id);
    let mut scenes = vec![Scene::of(start, String::new())];
    scenes.extend(middle.into_iter().filter(|scene| scene.event < last));
    scenes.push(Scene::of(last, verdicts::end(trial).unwrap_or_default()));
    scenes
}

impl Scene {
    fn of(event: EventId, caption: String) -> Self {
        Scene { event, caption, is_narration: false }
    }
}

/// Returns the first append to a user topic, by which time the topics exist.
fn start(events: &[Event]) -> EventId {
    let first = events.iter().find(|event| match event.kind.log() {
        Some((partition, LogChange::Appended { .. })) => {
            !partition.topic.as_str().starts_with("__")
        }
        _ => false,
    });
    first.map_or(EventId(0), |event| event.id)
}

/// Returns the events that prove a violation with their captions, except the testbed's own, which come after the run.
fn evidence(trial: &Trial, violation: Option<&Violation>) -> Vec<(EventId, String)> {
    let Some(violation) = violation else { return Vec::new() };
    let events = &trial.history.events;
    let links =
        violation.why.iter().filter(|link| &*trial.history.event(link.event).node != "trial");
    links.map(|link| (end_of_batch(events, link.event, violation), link.says.to_string())).collect()
}

/// Evidence names all the records that a member has processed in a row, at the first of them. Returns the event of the last.
fn end_of_batch(events: &[Event], first: EventId, violation: &Violation) -> EventId {
    let place = |event: &Event| match event.kind.program()? {
        ProgramEvent::Processed { partition, offset, .. } => {
            Some(RecordAt { partition: partition.clone(), offset: *offset })
        }
        _ => None,
    };
    let events = &events[first.0 as usize..];
    let mut open = SortedSet::from_iter(violation.records.iter().cloned());
    if !place(&events[0]).is_some_and(|place| open.contains(&place)) {
        return first;
    }
    let own = events.iter().filter(|event| event.node == events[0].node);
    let batch = own.take_while(|event| !event.kind.is_stop());
    let done = batch.filter(|event| place(event).is_some_and(|place| open.remove(&place)));
    done.last().map_or(first, |event| event.id)
}

/// Returns the last event that a step has brought about at once, such as the stop of a machine.
fn with_effects(events: &[Event], step: EventId) -> EventId {
    let rest = &events[step.0 as usize + 1..];
    let effects = rest
        .iter()
        .take_while(|event| event.at == events[step.0 as usize].at && event.kind.trial().is_none());
    effects.last().map_or(step, |event| event.id)
}

/// Returns the index of the opening scene: the first that shows the most damage, and the end only if no other shows any.
/// Without damage, it is the first scene after a fault, or else the last before the end.
pub(super) fn opening_scene(trial: &Trial, scenes: &[Scene], picture: &Picture) -> usize {
    let last = scenes.len() - 1;
    if trial.end != TrialEnd::Finished || last == 1 {
        return last;
    }
    let damage = damage(picture);
    let cells = |index: &usize| {
        let before = damage.partition_point(|(event, _)| *event <= scenes[*index].event);
        damage[..before].last().map_or(0, |(_, cells)| *cells)
    };
    let most = (1..last).rev().max_by_key(cells);
    if let Some(index) = most.into_iter().chain([last]).find(|index| cells(index) > 0) {
        return index;
    }
    let fault = trial.history.events.iter().find(|event| is_fault(&event.kind));
    let after = fault
        .and_then(|fault| scenes.iter().position(|it| trial.history.event(it.event).at > fault.at));
    after.filter(|index| (1..last).contains(index)).unwrap_or(last - 1)
}

fn is_fault(kind: &EventKind) -> bool {
    match kind.machine() {
        Some(MachineEvent::Fault { .. } | MachineEvent::Paused) => true,
        Some(MachineEvent::Stopped { loss }) => *loss != Loss::Nothing,
        _ => false,
    }
}

/// Returns the number of cells that show damage, after each event that changes it.
fn damage(picture: &Picture) -> Vec<(EventId, usize)> {
    let mut now: SortedMap<(usize, Option<usize>), usize> = SortedMap::new();
    let mut all = Vec::new();
    for change in &picture.changes {
        let cells = change.now.cells.iter().flatten().filter(|cell| cell.is_damage()).count();
        now.insert((change.table, change.row), cells);
        let sum = now.values().sum();
        match all.last_mut() {
            Some((event, last)) if *event == change.event => *last = sum,
            _ => all.push((change.event, sum)),
        }
    }
    all
}
