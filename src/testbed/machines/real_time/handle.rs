//! Applies faults to a real process or container, which pausing its simulated machine does not stop.

use rustix::process::{Pid, Signal, kill_process_group};

use super::container::Container;

/// A handle to a program that runs in real time. Its methods do nothing once the program has exited.
#[derive(Clone)]
pub struct Handle {
    pub(super) group: u32,
    pub(super) container: Option<Container>,
}

impl Handle {
    /// Freezes the program.
    pub fn pause(&self) {
        self.command_or_signal(&["pause"], Signal::STOP);
    }

    /// Lets it continue.
    pub fn resume(&self) {
        if let Some(container) = &self.container {
            container.command(&["unpause"]);
        }
        self.signal(Signal::CONT);
    }

    pub(super) fn terminate(&self) {
        self.command_or_signal(&["kill", "--signal", "TERM"], Signal::TERM);
    }

    /// Runs a subcommand on the container. If there is no running container, signals the process group instead.
    fn command_or_signal(&self, order: &[&str], signal: Signal) {
        if !self.container.as_ref().is_some_and(|container| container.command(order)) {
            self.signal(signal);
        }
    }

    fn signal(&self, signal: Signal) {
        if let Some(group) = Pid::from_raw(self.group as i32) {
            let _ = kill_process_group(group, signal);
        }
    }
}
