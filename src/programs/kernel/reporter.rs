//! Tells the [`Observer`] of a program's output and of its unsupported calls, within limits.

use std::{collections::BTreeSet, sync::Arc};

use crate::{Observer, Output, Writer, errno::Errno, tasks::Tasks};

/// The most unsupported calls that are reported for one program, which can invent call numbers.
const MAX_REPORTS: usize = 32;

pub(crate) struct Reporter {
    pub observer: Arc<dyn Observer>,
    /// The unsupported calls that have been reported.
    reported: BTreeSet<String>,
    printed: OutputLimit,
    /// Once it is set, output goes here and not to the observer.
    pub captured: Option<Vec<u8>>,
}

impl Reporter {
    pub fn new(observer: Arc<dyn Observer>) -> Self {
        Reporter {
            observer,
            reported: BTreeSet::new(),
            printed: OutputLimit::default(),
            captured: None,
        }
    }

    /// Reports, once, that Linux has this call or operation and the simulation does not. Returns the error.
    pub fn unsupported(&mut self, what: String, error: i32) -> Errno {
        if self.reported.len() < MAX_REPORTS && !self.reported.contains(&what) {
            self.observer.on_unsupported(&what);
            self.reported.insert(what);
        }
        Errno(error)
    }

    /// Forwards output of the current thread.
    pub fn print(&mut self, tasks: &Tasks, output: Output, bytes: &[u8]) {
        self.printed.add(bytes);
        if let Some(captured) = &mut self.captured {
            return captured.extend(bytes);
        }
        let by =
            Writer { process: tasks.process().virtual_pid, thread: tasks.thread().virtual_tid };
        self.observer.on_output(by, output, bytes);
    }

    /// Says which limit on its output the program has exceeded, if any. It will then be stopped.
    pub fn excess(&self) -> Option<String> {
        self.printed.excess()
    }
}

/// Enforces the limits on a program's output. Lines are limited too, because each becomes a history event.
#[derive(Default)]
struct OutputLimit {
    bytes: usize,
    lines: usize,
}

impl OutputLimit {
    /// Counts these bytes.
    fn add(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len();
        self.lines += bytes.iter().filter(|byte| **byte == b'\n').count();
    }

    /// Returns an error message if the program has printed more than 16 MiB or 200,000 lines.
    fn excess(&self) -> Option<String> {
        let is_too_much = self.bytes > 16 << 20 || self.lines > 200_000;
        is_too_much.then(|| "it printed more than 16 MiB or 200,000 lines".to_owned())
    }
}
