//! Selects the events of a trial at which a program's stack would explain a violation.

use std::fmt;

use retrial_history::{
    ClientEvent, Event, EventId, Medium, PROGRAM_FAILED, ProgramEvent, TrialEvent,
};
use retrial_host::is_request;
use retrial_model::machine_of;
use retrial_plan::{Cause::*, EventName, Reference, Subject, Trigger};
use retrial_trial::Acts;
use retrial_verdicts::{Trial, Violation};

/// A program that has failed within these nanoseconds is in a crash loop, and waits nowhere.
const CRASH_LOOP: u64 = 60_000_000_000;

/// What a program does at a moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    /// It has stopped working.
    Stall,
    /// It commits offsets or a transaction.
    Commit,
    /// It sends a record.
    Send,
    /// It sends a request to a service or a database, or prints a line.
    Call,
}

/// An event of a real program.
pub(crate) struct Moment<'t> {
    pub event: &'t Event,
    pub role: Role,
    /// What that has to do with the violation. It completes a sentence whose subject is the machine.
    why: String,
}

impl Moment<'_> {
    pub fn machine(&self) -> &str {
        machine_of(&self.event.node)
    }

    /// True if it is the same kind of moment, perhaps in another run.
    pub fn is_like(&self, other: &Moment) -> bool {
        self.why == other.why
    }
}

impl fmt::Display for Moment<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.machine(), self.why)
    }
}

/// Returns the moments of a violation of `of`, the most telling first.
pub(crate) fn moments<'t>(trial: &'t Trial, of: &str, violation: &Violation) -> Vec<Moment<'t>> {
    // The timeline also has what went right.
    let links = violation.why.iter().chain(&violation.context);
    let mut evidence = Vec::from_iter(links.map(|link| trial.history.event(link.event)));
    evidence.sort_by_key(|event| event.id);
    let call = lost_send(trial, violation, &evidence).or_else(|| faulted_call(trial, &evidence));
    let others = match violation.cause {
        ClosedAfterError | CommittedBeforeProcessing | HandedOff => {
            [passing_commit(trial, violation), call]
        }
        DeliveryNotChecked | SkippedAfterError | SkippedAsDuplicate | SkippedByProgram => {
            [call, passing_commit(trial, violation)]
        }
        _ => [wrong_write(trial, violation), call],
    };
    let all = stall(trial, violation, &evidence).into_iter().chain(others.into_iter().flatten());
    let mut all = Vec::from_iter(all.filter(|moment| trial.plan.runs_program(moment.machine())));
    // The fault may have been aimed at a call of another service, whose code is not to blame.
    if let Some(group) = Reference::parse(of)
        .as_kind(Subject::Group)
        .filter(|name| trial.plan.groups.contains_key(*name))
    {
        all.retain(|moment| {
            trial.plan.group_of(moment.machine()).is_some_and(|(name, _)| name == group)
        });
    }
    all.dedup_by_key(|moment| moment.event.id);
    all
}

fn stall<'t>(trial: &'t Trial, violation: &Violation, evidence: &[&Event]) -> Option<Moment<'t>> {
    let events = &trial.history.events;
    let is_named = |hang: &Event| evidence.iter().any(|event| event.node == hang.node);
    let is_own_fault = matches!(
        violation.cause,
        HandlerBlocked
            | HandlerFails
            | HeartbeatsStopped
            | PollTimeout
            | StoppedPolling
            | Unexplained
    );
    let mut hangs = events.iter().filter(|event| {
        matches!(event.kind.program(), Some(ProgramEvent::Hung { .. })) && is_named(event)
    });
    let event = hangs.find(|hang| evidence.contains(hang) || is_own_fault)?;
    let mut recent = events.iter().filter(|other| other.at + CRASH_LOOP > event.at);
    let is_crashing =
        recent.any(|other| other.node == event.node && other.kind.is_error(PROGRAM_FAILED));
    (!is_crashing).then(|| Moment { event, role: Role::Stall, why: "has stopped working".into() })
}

/// Returns the first commit beyond the violation's record.
fn passing_commit<'t>(trial: &'t Trial, violation: &Violation) -> Option<Moment<'t>> {
    let record = violation.records.first()?;
    // Another group may read the same partition.
    let is_named = |commit: &Event| {
        violation.why.iter().any(|link| trial.history.event(link.event).node == commit.node)
    };
    let event = trial.history.events.iter().find(|event| {
        let Some(ClientEvent::CommitInvoked { offsets, .. }) = event.kind.client() else {
            return false;
        };
        is_named(event)
            && offsets
                .iter()
                .any(|own| own.partition == record.partition && own.offset > record.offset)
    })?;
    Some(Moment { event, role: Role::Commit, why: "commits past unfinished work".into() })
}

/// Returns the request of the last write in the evidence, if that write is what is wrong.
fn wrong_write<'t>(trial: &'t Trial, violation: &Violation) -> Option<Moment<'t>> {
    let what = match (violation.cause, &*violation.anomaly) {
        // The library or the partitioner has done that, after the call.
        (RetryDuplicate | RetryReorder | KeyMoved, _) => return None,
        (OutputDiffers, _) => "writes the wrong value",
        (StaleValue, _) => "overwrites the newer value",
        (TotalDiffers, "duplicate") => "writes the total that is too high",
        (_, "duplicate") => "repeats the work",
        (_, "reordered") => "writes out of order",
        _ => return None,
    };
    let (write, output) = violation.why.iter().rev().find_map(|link| {
        let write = trial.history.write_behind(link.event)?;
        Some((write, write.kind.output()?))
    })?;
    let target = output.destination.rsplit(' ').next()?;
    let own = before(trial, write.id).iter().rev();
    let mut own = own.filter(|event| machine_of(&event.node) == &*output.by);
    let (event, role) = own.find_map(|event| match event.kind.program()? {
        ProgramEvent::Sent { record, .. } if output.record.as_ref() == Some(record) => {
            Some((event, Role::Send))
        }
        ProgramEvent::Printed { .. } if output.medium == Medium::Printed => {
            (write.cause == Some(event.id)).then_some((event, Role::Call))
        }
        // A row appears at its commit, so the statement is the last one that has changed its table.
        ProgramEvent::PeerRequested { peer, what } if *peer == write.node => {
            let changes_table = matches!(what.split_once(' '), Some(("INSERT" | "UPDATE" | "DELETE", table)) if table == target);
            (*what == output.destination || changes_table).then_some((event, Role::Call))
        }
        _ => None,
    })?;
    Some(Moment { event, role, why: format!("{what} ({})", output.destination) })
}

/// Returns the send in the evidence, if the cause is that its record did not arrive.
fn lost_send<'t>(
    trial: &'t Trial,
    violation: &Violation,
    evidence: &[&Event],
) -> Option<Moment<'t>> {
    let is_lost = matches!(violation.cause, DeliveryNotChecked | NeverSent | AcksZero);
    evidence.iter().filter(|_| is_lost).find_map(|event| {
        let ProgramEvent::Sent { topic, .. } = event.kind.program()? else { return None };
        let why = format!("sends the record to {topic} that does not arrive");
        Some(Moment { event: trial.history.event(event.id), role: Role::Send, why })
    })
}

/// Returns the request that has triggered the last fault in the evidence.
fn faulted_call<'t>(trial: &'t Trial, evidence: &[&Event]) -> Option<Moment<'t>> {
    let history = &trial.history;
    let event = evidence.iter().rev().find_map(|event| {
        let step = step_of(event).or_else(|| step_of(history.event(event.cause?)))?;
        request_of(trial, trigger_of(trial, step)?)
    })?;
    let (role, what) = match event.kind.program() {
        Some(ProgramEvent::PeerRequested { what, .. }) => (Role::Call, what.to_string()),
        Some(ProgramEvent::Sent { topic, .. }) => (Role::Send, format!("a send to {topic}")),
        _ => (Role::Commit, "a commit".to_owned()),
    };
    Some(Moment { event, role, why: format!("makes the call that gets the fault ({what})") })
}

fn step_of(event: &Event) -> Option<usize> {
    match event.kind.trial()? {
        TrialEvent::Step { step, .. } => Some(*step),
        _ => None,
    }
}

/// Returns the event that has fired a step, or the first of the steps that it follows.
fn trigger_of(trial: &Trial, step: usize) -> Option<&Event> {
    let steps = &trial.plan.steps;
    let earlier = |index: &usize| match &steps[*index].trigger {
        Trigger::After { step, .. } => steps.iter().position(|own| own.id.as_ref() == Some(step)),
        _ => None,
    };
    let first = std::iter::successors(Some(step), earlier).take(steps.len()).last()?;
    // The cause of a timed step is only the event before it.
    matches!(steps[first].trigger, Trigger::On { .. } | Trigger::When { .. }).then_some(())?;
    let fired = trial.history.events.iter().find(|event| step_of(event) == Some(first))?;
    Some(trial.history.event(fired.cause?))
}

/// Returns the request that an action is, or of which it is the arrival or the response.
fn request_of<'t>(trial: &'t Trial, action: &'t Event) -> Option<&'t Event> {
    if is_request(action) {
        return Some(action);
    }
    let mut acts = Acts::default();
    let read = |event: &'t Event| Some((event, acts.read(&trial.plan, event)?));
    let mut all: Vec<_> =
        before(trial, action.id).iter().chain([action]).filter_map(read).collect();
    let (_, act) = all.pop().filter(|(event, _)| event.id == action.id)?;
    let name = match act.kind.name {
        EventName::Responded => EventName::Requested,
        EventName::Appended => EventName::Sent,
        EventName::OffsetsAccepted => EventName::Committing,
        EventName::TransactionDecided => EventName::TransactionEnding,
        _ => return None,
    };
    let (request, _) = all.into_iter().rfind(|(_, other)| {
        (other.kind.name, &other.machine, &other.kind.what) == (name, &act.machine, &act.kind.what)
    })?;
    Some(request)
}

/// Returns an event at which the program of a stall had nothing to do: the milestone at which the first round began.
pub(crate) fn idle_before<'t>(trial: &'t Trial, stall: &Moment) -> Option<&'t Event> {
    let mut earlier = before(trial, stall.event.id).iter();
    earlier.find(|event| matches!(event.kind.trial(), Some(TrialEvent::Milestone { .. })))
}

/// Returns the machine's nearest requests before and after that of a moment which are of another kind, and may go through the
/// same library.
pub(crate) fn neighbours<'t>(trial: &'t Trial, moment: &Moment) -> impl Iterator<Item = &'t Event> {
    use ProgramEvent::{PeerRequested, Sent};
    let is_database = |peer: &str| trial.plan.has_sink_at(peer);
    let is_other = |event: &&Event| {
        machine_of(&event.node) == moment.machine()
            && match (event.kind.program(), moment.event.kind.program()) {
                (Some(Sent { topic, .. }), Some(Sent { topic: own, .. })) => topic != own,
                (
                    Some(PeerRequested { peer, what }),
                    Some(PeerRequested { peer: to, what: own }),
                ) => what != own && is_database(peer) == is_database(to),
                _ => false,
            }
    };
    let (earlier, later) = trial.history.events.split_at(moment.event.id.0 as usize);
    [later.iter().find(is_other), earlier.iter().rfind(is_other)].into_iter().flatten()
}

fn before(trial: &Trial, id: EventId) -> &[Event] {
    &trial.history.events[..id.0 as usize]
}
