//! Detects whether a program flushes the lines with which it declares items. If not, a kill hides accepted items.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::NodeName;

use crate::sink::Process;

/// Less output than fills any usual buffer.
const SMALL_OUTPUT_BYTES: usize = 1024;

/// The evidence about the programs of one input.
#[derive(Default)]
pub(super) struct Buffering {
    processes: BTreeMap<Process, Activity>,
    /// The machines whose program has shown that it flushes: it declared, sent, and declared again, with little output.
    flushing: BTreeSet<NodeName>,
}

#[derive(Default)]
struct Activity {
    printed_bytes: usize,
    has_declared: bool,
    /// True if it has sent a record after a declaration, which no full buffer had pushed out.
    has_sent_since: bool,
}

impl Buffering {
    pub fn on_line(&mut self, by: &Process, bytes: usize, is_declaration: bool) {
        let activity = self.processes.entry(by.clone()).or_default();
        activity.printed_bytes += bytes;
        activity.has_declared |= is_declaration;
        if is_declaration && activity.has_sent_since {
            self.flushing.insert(by.machine.clone());
        }
    }

    pub fn on_send(&mut self, by: &Process) {
        if let Some(it) = self.processes.get_mut(by) {
            it.has_sent_since |= it.has_declared && it.printed_bytes < SMALL_OUTPUT_BYTES;
        }
    }

    /// A process that flushes each line shows that with its first declaration.
    pub fn flushes(&self, process: &Process) -> bool {
        self.processes.get(process).is_some_and(|it| it.has_declared)
            || self.flushing.contains(&process.machine)
    }
}
