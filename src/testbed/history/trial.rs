//! The testbed's own events: the trial's phases and steps, and the life cycle of its machines.

use std::sync::Arc;

use serde::Serialize;

use super::FaultKind;

/// The phases of a trial, in their order.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[allow(missing_docs)]
pub enum Phase {
    Load,
    Heal,
    Drain,
    Check,
}

/// An action of the trial's driver.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum TrialEvent {
    /// The phase began.
    Phase { phase: Phase },
    /// A step of the plan fired; `step` is its index there.
    Step { step: usize, say: Option<Arc<str>> },
    /// The trial stalled with `what` pending, and then proceeded to its remaining phases.
    Stalled { what: Arc<str> },
    /// The trial was cut off: it reached the plan's limit, or its logs could not be read back.
    NoProgress { what: Arc<str> },
    /// The trial stopped waiting for a client that could still have acted. `what` says what was pending, and `key`
    /// is the scenario key that extends the wait. Work that this client has not finished is unknown, not lost.
    CutOff { client: Arc<str>, what: Arc<str>, key: Arc<str> },
    /// The scenario or a program is misconfigured, so the trial tested nothing. `what` ends with the remedy.
    SetupFailed { client: Arc<str>, what: Arc<str> },
    /// Nothing made progress for `run.idle-timeout` while a real program had `what` pending. The trial then proceeded
    /// to its remaining phases.
    IdleTimeout { what: Arc<str> },
    /// The trial was quiescent, and left out its remaining steps, because a total of this output could hide the damage of a further fault.
    InexactTotal { output: Arc<str> },
    /// The trial is in a state that a step waits for.
    Milestone { name: retrial_plan::EventName },
}

/// Words a [`TrialEvent::CutOff`] as the reason why something is unknown, with the remedy.
pub fn cut_off_reason(client: &str, what: &str, key: &str) -> String {
    format!("the trial stopped waiting for {client}: {what}. Raise `{key}`")
}

/// The data that a machine loses when it stops.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Loss {
    /// The process; the page cache survives.
    Process,
    /// Power: each unsynced page may survive, be lost, or be partly written.
    Power,
    /// Nothing: the process shut down gracefully.
    Nothing,
}

/// A change in the state of a machine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum MachineEvent {
    /// Its program started; `incarnation` counts the starts from 1.
    Started { incarnation: u32 },
    /// Its process ended.
    Stopped { loss: Loss },
    /// Its process was paused.
    Paused,
    /// Its process was resumed.
    Resumed,
    /// A fault other than a stop or a pause, such as a network partition. `what` describes it.
    Fault { fault: FaultKind, what: Arc<str> },
    /// The plan ended this fault before the heal phase.
    Healed { what: Arc<str> },
    /// The node's code panicked: a bug.
    Crashed { message: Arc<str> },
}
