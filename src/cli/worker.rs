//! Runs the phases of a check on a thread of their own, so that a signal or the end of the budget need not wait for a trial.
//!
//! A phase that is stopped is abandoned. Its programs end with this process, and so do their directories.
#![allow(clippy::disallowed_methods, reason = "wall-clock time and a thread, outside any trial")]

use std::{
    ops::ControlFlow,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread,
    time::{Duration, Instant},
};

use retrial_check::Outcome;

use super::{interrupt::Interrupt, progress::LiveLine, streams::Streams};

/// How often the signals and the time are looked at.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What ends a check early.
pub(super) struct Limits {
    pub interrupt: Interrupt,
    pub began: Instant,
    pub budget: Option<Duration>,
}

/// What a phase tells the main thread.
pub(super) enum Update {
    /// What it is doing, with the time at which it expects to be done.
    Status(String, Option<Instant>),
    Results(Box<Outcome>),
}

/// The end of a channel on which a phase sends those.
pub(super) struct Updates(Sender<Update>);

impl Updates {
    /// Breaks if the phase has been abandoned.
    pub fn send(&self, update: Update) -> ControlFlow<()> {
        self.0.send(update).map_or(ControlFlow::Break(()), ControlFlow::Continue)
    }

    pub fn status(&self, text: &str) -> ControlFlow<()> {
        self.send(Update::Status(text.to_owned(), None))
    }
}

impl Limits {
    pub fn is_reached(&self) -> bool {
        self.interrupt.is_pressed()
            || self.budget.is_some_and(|budget| self.began.elapsed() >= budget)
    }

    /// Runs a phase, and shows its status on standard error. Returns `None` if a limit is reached first. `on_results` returns
    /// the text to print about them.
    pub fn run<T: Send + 'static>(
        &self,
        streams: &mut Streams,
        phase: impl FnOnce(Updates) -> T + Send + 'static,
        mut on_results: impl FnMut(Outcome, &Streams) -> String,
    ) -> Option<T> {
        if self.is_reached() {
            return None;
        }
        let (sender, updates) = mpsc::channel();
        let worker = thread::spawn(move || phase(Updates(sender)));
        let (mut line, mut status) = (LiveLine::new(streams), (String::new(), None));
        let is_done = loop {
            let update = updates.recv_timeout(POLL_INTERVAL);
            match update {
                // A signal to the whole process group may have disturbed the trial that this is about.
                _ if self.is_reached() => break false,
                Ok(Update::Status(text, end)) => status = (text, end),
                Ok(Update::Results(outcome)) => {
                    on_results(*outcome, streams)
                        .lines()
                        .for_each(|text| line.print(streams.err, text));
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break true,
            }
            line.show(streams.err, || self.describe(&status.0, status.1));
        };
        line.finish();
        is_done.then(|| worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    }

    /// Returns `[1:05] 13 of 57 rounds, about 2:30 left`.
    fn describe(&self, status: &str, end: Option<Instant>) -> String {
        let clock = |time: Duration| format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60);
        let left = end.and_then(|end| end.checked_duration_since(Instant::now()));
        let left = left.map(|left| format!(", about {} left", clock(left))).unwrap_or_default();
        format!("[{}] {status}{left}", clock(self.began.elapsed()))
    }
}
