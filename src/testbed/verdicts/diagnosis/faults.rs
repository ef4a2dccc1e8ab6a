//! Lists what a trial did to its machines, and how long each fault lasted.

use retrial_history::{Event, EventId, FaultKind, Loss, MachineEvent, PROGRAM_FAILED};
use retrial_model::{END, Model, machine_of};
use retrial_types::node_id;
use rustc_hash::FxHashSet as HashSet;

/// A fault on one machine or link, or a step of another kind, such as an operator's.
#[derive(Clone, Copy)]
pub(crate) struct Fault<'a> {
    pub event: &'a Event,
    /// The step that injected it, or else its own event. A shutdown is recorded only when it is complete.
    pub began: EventId,
    /// Its own event if it has no duration, or if the history does not record its end.
    pub ended: EventId,
}

impl Fault<'_> {
    /// True if it was in effect at any time between the two events.
    pub(crate) fn overlaps(&self, from: EventId, to: EventId) -> bool {
        self.began <= to && from <= self.ended
    }

    /// True if it is on a link between the client and a broker.
    pub(crate) fn is_on_link_of(&self, client: &str) -> bool {
        let Some(MachineEvent::Fault { fault, what }) = self.event.kind.machine() else {
            return false;
        };
        let mut words = what.split([' ', ',']);
        fault.is_on_links()
            && words.clone().any(|it| it == machine_of(client))
            && words.any(|it| node_id(it).is_some())
    }

    /// True if it may keep the client's records from being appended.
    pub(crate) fn hinders_sends_of(&self, client: &str) -> bool {
        self.is_on_link_of(client) || node_id(&self.event.node).is_some()
    }
}

/// Returns the faults in the order in which they began.
pub(crate) fn faults_of<'a>(model: &Model<'a>) -> Vec<Fault<'a>> {
    let history = model.history;
    let step_of = |event: &Event| {
        event.cause.filter(|cause| model.steps.binary_search_by_key(cause, |it| it.id).is_ok())
    };
    let changes = model.machines.values().flat_map(|it| it.changes());
    let changes: Vec<&Event> = changes.map(|(id, _)| history.event(*id)).collect();
    let shutdowns = changes.iter().copied().filter(|it| {
        it.kind.machine() == Some(&MachineEvent::Stopped { loss: Loss::Nothing })
            && step_of(it).is_some()
    });
    // A real program's failures are consequences, not faults.
    let injected = model.injected.iter().filter(|(_, kind)| *kind != FaultKind::FailingHandler);
    let injected = injected.map(|(id, _)| history.event(*id)).filter(|it| !is_exit(model, it));
    let mut events: Vec<&Event> = injected.chain(shutdowns).collect();
    let recoveries = changes.iter().copied().filter(|it| {
        matches!(
            it.kind.machine(),
            Some(MachineEvent::Resumed | MachineEvent::Started { incarnation: 2.. })
        )
    });
    let known = events.iter().copied().chain(recoveries).chain(model.heals.iter().map(|it| it.0));
    let known: HashSet<EventId> = known.filter_map(step_of).collect();
    let is_routine = |step: &Event| model.action_of(step).is_some_and(|action| action.is_routine());
    events.extend(model.steps.iter().filter(|it| !known.contains(&it.id) && !is_routine(it)));
    let faults = events.into_iter().map(|event| Fault {
        event,
        began: step_of(event).filter(|_| event.kind.trial().is_none()).unwrap_or(event.id),
        ended: end_of(model, event),
    });
    let mut faults: Vec<_> = faults.collect();
    faults.sort_by_key(|it| (it.began, it.event.id));
    faults
}

/// True if the machine stopped because its program had failed.
fn is_exit(model: &Model<'_>, event: &Event) -> bool {
    let earlier = model.events_on(&event.node, ..event.id).rev();
    event.kind.is_stop()
        && earlier.take_while(|it| it.at == event.at).any(|it| it.kind.is_error(PROGRAM_FAILED))
}

fn end_of(model: &Model<'_>, event: &Event) -> EventId {
    let mut heals = model.heals.iter().filter(|(it, _)| it.id > event.id && it.node == event.node);
    match event.kind.machine() {
        Some(MachineEvent::Stopped { .. } | MachineEvent::Paused) => {
            let changes = model.machines.get(&event.node).into_iter().flat_map(|it| it.changes());
            changes.map(|(id, _)| *id).find(|id| *id > event.id).unwrap_or(END)
        }
        Some(MachineEvent::Fault { fault, what }) => match fault {
            FaultKind::Reset | FaultKind::ForgottenConnections => event.id,
            _ if fault.is_on_links() => {
                heals.find(|(_, link)| what.contains(link)).map_or(END, |(it, _)| it.id)
            }
            _ => heals.find(|(_, what)| !what.contains("->")).map_or(event.id, |(it, _)| it.id),
        },
        _ => event.id,
    }
}
