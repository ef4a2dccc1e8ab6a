//! A machine and the process that runs on it.

use retrial_env::Lock;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{io, task::Waker};

use madsim::runtime::NodeHandle;

use super::disk::{DiskOptions, Storage};
use super::{clock::WallClock, network::Host};

/// The options of a new machine.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)]
pub struct MachineOptions {
    pub disk: DiskOptions,
    /// How many milliseconds its wall clock is ahead of true time.
    pub skew_ms: i64,
}

/// How a machine's process terminated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Termination {
    /// Its main future returned.
    Exited,
    /// The process was killed, as by `SIGKILL`. The page cache survives.
    Killed,
    /// The machine lost power: the page cache is gone, and the machine is off until the next start.
    PowerLoss,
}

/// One incarnation of a machine's process. Its tasks, sockets and listeners die with it.
pub(super) struct Process {
    pub host: Arc<Host>,
    /// Counts the machine's starts, beginning at 1.
    pub incarnation: u32,
    alive: AtomicBool,
    pub node: NodeHandle,
}

impl Process {
    pub(crate) fn new(host: Arc<Host>, incarnation: u32, node: NodeHandle) -> Self {
        Process { host, incarnation, alive: AtomicBool::new(true), node }
    }

    pub(crate) fn is_alive(&self) -> bool {
        self.alive.load(Ordering::Relaxed)
    }

    /// Returns an error for a dead process, because its destructors must not affect the world.
    pub(crate) fn check_alive(&self) -> io::Result<()> {
        match self.is_alive() {
            true => Ok(()),
            false => Err(io::Error::other(format!("the process on {} is dead", self.host.name))),
        }
    }

    /// Marks the process as dead; from now on it cannot affect the world.
    pub(crate) fn mark_dead(&self) {
        self.alive.store(false, Ordering::Relaxed);
    }
}

pub(super) struct Machine {
    pub host: Arc<Host>,
    pub storage: Arc<Storage>,
    pub wall: WallClock,
    pub state: Lock<MachineState>,
}

#[derive(Default)]
pub(super) struct MachineState {
    pub starts: u32,
    pub process: Option<Arc<Process>>,
    pub paused: bool,
    pub termination: Option<Termination>,
    pub waiting: Vec<Waker>,
}
