//! Chooses the key moments of a trial, and the one at which the HTML page opens.

use retrial_history::{Event, EventId, EventKind, LogChange, Loss, MachineEvent, TrialEvent};
use retrial_types::SortedMap;
use retrial_verdicts::{Trial, TrialEnd, Violation};

use super::super::{Report, verdicts};
use super::tables::{Picture, Scene};

/// A scene extends this far past its event, in nanoseconds, so that messages in flight arrive.
const SETTLES: u64 = 10_000_000;
/// A step's narration also covers the evidence that follows within this time, in nanoseconds.
const SOON: u64 = 1_000_000_000;

/// Returns the violation that the scenes show: one of an unmet expectation, or else an expected one, or else the first.
fn shown(report: &Report) -> Option<&Violation> {
    let first = report.violations().min_by_key(|(entry, _)| {
        let judgement = entry.expectation_result(&report.trial);
        (judgement.is_none(), judgement.map(|it| (it.met, it.expectation)))
    });
    first.map(|(_, violation)| violation)
}

/// The narration of a step (its `say` text), while it still covers new events.
struct Narration {
    step: EventId,
    /// The last event that it explains.
    upto: EventId,
    caption: String,
}

/// Returns the scenes of a trial in order.
///
/// The first is the start and the last is the end. Between them are the narrations, each placed at the last event that
/// it covers, and the evidence that no narration covers.
pub(super) fn scenes(report: &Report) -> Vec<Scene> {
    let trial = &report.trial;
    let events = &trial.history.events;
    let steps = events.iter().filter(|it| matches!(it.kind.trial(), Some(TrialEvent::Step { .. })));
    let last_step = steps.map(|event| event.id).next_back();
    let is_narrated = events.iter().any(|event| narration(trial, event).is_some());
    let evidence = evidence(trial, shown(report));
    let mut collected: Vec<Scene> = Vec::new();
    let mut open: Option<Narration> = None;
    for event in events {
        if let Some(TrialEvent::Step { step, .. }) = event.kind.trial() {
            collected.extend(open.take().map(|open| open.scene(events, SETTLES)));
            if let Some(caption) = narration(trial, event) {
                open = Some(Narration { step: event.id, upto: event.id, caption });
            } else if !is_narrated {
                collected.push(Scene::of(event.id, trial.plan.steps[*step].action.to_string()));
            }
        }
        let Some(caption) = evidence.get(&event.id) else { continue };
        if let Some(open) = &mut open
            && (Some(open.step) == last_step || event.at - trial.history.event(open.step).at < SOON)
        {
            open.upto = event.id;
        } else {
            collected.extend(open.take().map(|open| open.scene(events, SETTLES)));
            collected.push(Scene::of(event.id, (*caption).to_owned()));
        }
    }
    // If it covers no evidence, the last narration applies to the rest of the phase.
    collected.extend(open.map(|open| {
        let explains = evidence.contains_key(&open.upto);
        open.scene(events, if explains { SETTLES } else { u64::MAX })
    }));
    let start = start(events);
    let last = events.last().map_or(EventId(0), |event| event.id);
    let mut scenes = vec![Scene::of(start, String::new())];
    scenes.extend(collected.into_iter().filter(|scene| scene.event > start && scene.event < last));
    scenes.dedup_by_key(|scene| scene.event);
    scenes.push(Scene::of(last, verdicts::end(trial).unwrap_or_default()));
    scenes
}

impl Scene {
    fn of(event: EventId, caption: String) -> Self {
        Scene { event, caption, is_narration: false }
    }
}

impl Narration {
    /// Returns its scene, extended by `within` nanoseconds after the last event that it covers.
    fn scene(self, events: &[Event], within: u64) -> Scene {
        let event = settled(events, self.upto, within);
        Scene { event, caption: self.caption, is_narration: true }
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

/// Returns the events that prove a violation, except the testbed's own, which come after the run.
fn evidence<'a>(trial: &Trial, violation: Option<&'a Violation>) -> SortedMap<EventId, &'a str> {
    let links = violation.into_iter().flat_map(|violation| &violation.why);
    let of_machines = links.filter(|link| &*trial.history.event(link.event).node != "trial");
    of_machines.map(|link| (link.event, &*link.says)).collect()
}

/// Returns the last event within `within` nanoseconds of `from`, stopping before the next step or phase.
fn settled(events: &[Event], from: EventId, within: u64) -> EventId {
    let first = &events[from.0 as usize];
    let mut last = from;
    for event in &events[from.0 as usize + 1..] {
        let is_next =
            matches!(event.kind.trial(), Some(TrialEvent::Step { .. } | TrialEvent::Phase { .. }));
        if is_next || event.at - first.at > within {
            break;
        }
        last = event.id;
    }
    last
}

/// Returns the narration of a step event, on one line.
fn narration(trial: &Trial, event: &Event) -> Option<String> {
    let Some(TrialEvent::Step { step, .. }) = event.kind.trial() else { return None };
    let say = trial.plan.steps[*step].say.as_ref()?;
    Some(say.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Returns the index of the opening scene: the first that shows damage, moved to the event at which the damage is
/// complete. Without damage, it is the first scene after a fault, or else the last before the end.
pub(super) fn opening_scene(trial: &Trial, scenes: &mut [Scene], picture: &Picture) -> usize {
    let last = scenes.len() - 1;
    if trial.end != TrialEnd::Finished || last == 1 {
        return last;
    }
    let damage = damage(picture);
    for index in 1..last {
        let next = scenes[index + 1].event;
        if let Some(event) = damaged(trial, &scenes[index], next, &damage) {
            scenes[index].event = event;
            return index;
        }
    }
    let fault = trial.history.events.iter().find(|event| is_fault(&event.kind));
    let after = fault.and_then(|fault| scenes.iter().position(|scene| scene.event > fault.id));
    after.filter(|index| (1..last).contains(index)).unwrap_or(last - 1)
}

/// Returns the event at which a scene shows the most damage; `None` if it shows none.
fn damaged(
    trial: &Trial,
    scene: &Scene,
    next: EventId,
    damage: &[(EventId, usize)],
) -> Option<EventId> {
    let before = damage.iter().take_while(|(event, _)| *event <= scene.event).last();
    let mut most = before.map_or(0, |(_, cells)| *cells);
    // Unlike a narration, a piece of evidence does not describe later events.
    if most == 0 && !scene.is_narration {
        return None;
    }
    let mut done = scene.event;
    let soon = trial.history.event(scene.event).at + SOON;
    for (event, cells) in damage.iter().filter(|(event, _)| (scene.event..next).contains(event)) {
        if *cells > most && trial.history.event(*event).at <= soon {
            most = *cells;
            done = *event;
        }
    }
    (most > 0).then_some(done)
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
