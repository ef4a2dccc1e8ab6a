//! Events of the testbed itself: the trial's phases and steps, and the life of its machines.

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

/// An act of the trial's driver.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum TrialEvent {
    /// The phase began.
    Phase { phase: Phase },
    /// A step of the plan fired; `step` is its index there.
    Step { step: usize, say: Option<Arc<str>> },
    /// Nothing new came any more, although this was open. The trial went on to its end.
    StoodStill { what: Arc<str> },
    /// The trial was cut off: it reached the plan's limit, or its logs could not be read back.
    NoProgress { what: Arc<str> },
    /// The trial stopped waiting for a client that could still have acted. `what` says what was pending, and `key`
    /// is the scenario key that extends the wait. Work that this client has not finished is unknown, not lost.
    CutOff { client: Arc<str>, what: Arc<str>, key: Arc<str> },
    /// The scenario or a program is set up wrongly, so the trial tested nothing. `what` ends with the remedy.
    SetupFailed { client: Arc<str>, what: Arc<str> },
    /// Nothing made progress for `run.idle-timeout`, although a real program had this pending. The trial went on to its end.
    IdleTimeout { what: Arc<str> },
}

/// The data that a machine loses when it stops.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Loss {
    /// The process; the page cache survives.
    Process,
    /// Power: each unsynced page may survive, be lost, or be partly written.
    Power,
    /// Nothing: the process shut down in order.
    Nothing,
}

/// A change in the life of a machine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum MachineEvent {
    /// Its program started; `incarnation` counts the starts from 1.
    Started { incarnation: u32 },
    /// Its process ended.
    Stopped { loss: Loss },
    /// Its process stands still.
    Paused,
    /// Its process goes on.
    Resumed,
    /// A fault other than the stop or pause of a machine: `sever b1 -> b2`.
    Fault { fault: FaultKind, what: Arc<str> },
    /// The plan ended this fault before everything healed.
    Healed { what: Arc<str> },
    /// The node's code panicked: a bug.
    Crashed { message: Arc<str> },
}
