//! Runs the phases of a check on a thread of their own, so that a signal or the end of the budget need not wait for a trial.
//!
//! A phase that is stopped is abandoned. Its programs end with this process, and so do their directories. Only at the end of the
//! budget do the trials with faults get a little more time, in which they judge the rounds that have ended.
#![allow(clippy::disallowed_methods, reason = "wall-clock time and a thread, outside any trial")]

use std::{
    cell::Cell,
    ops::ControlFlow,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread,
    time::{Duration, Instant},
};

use retrial_check::Outcome;
use retrial_host::{Deadline, simulated_time};

use super::{interrupt::Interrupt, progress::LiveLine, streams::Streams};

/// How often the signals and the time are looked at.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The budget is this many times as long as the time that those trials get.
const BUDGET_PER_GRACE: u32 = 10;

/// What ends a check early.
pub(super) struct Limits {
    pub interrupt: Interrupt,
    pub began: Instant,
    pub budget: Option<Duration>,
    /// It passes with the budget.
    pub deadline: Deadline,
    /// What a trial of one member without faults has last taken.
    pub trial_time: Cell<Option<Duration>>,
}

/// When an activity expects to be done.
#[derive(Clone, Copy)]
pub(super) enum Estimate {
    At(Instant),
    /// After the time of this many trials of one member without faults.
    Trials(u32),
    /// The same, but too roughly to learn that time from it.
    Roughly(u32),
}

/// What a phase tells the main thread.
pub(super) enum Update {
    /// What it is doing.
    Status(String, Option<Estimate>),
    /// Its results so far.
    Results(Box<Outcome>),
    /// A line to print.
    Note(String),
}

/// The end of a channel on which a phase sends those.
pub(super) struct Updates(Sender<Update>, Interrupt);

impl Updates {
    /// Breaks if the phase has been abandoned.
    pub fn send(&self, update: Update) -> ControlFlow<()> {
        // A signal to the whole process group may have disturbed the trial that this is about.
        if self.1.is_pressed() {
            return ControlFlow::Break(());
        }
        self.0.send(update).map_or(ControlFlow::Break(()), ControlFlow::Continue)
    }

    pub fn status(&self, text: &str, estimate: Estimate) -> ControlFlow<()> {
        self.send(Update::Status(text.to_owned(), Some(estimate)))
    }
}

impl Limits {
    pub fn is_reached(&self) -> bool {
        self.interrupt.is_pressed()
            || self.budget.is_some_and(|budget| self.began.elapsed() >= budget)
    }

    fn has_grace(&self) -> bool {
        let end = self.budget.map(|budget| budget.saturating_add(budget / BUDGET_PER_GRACE));
        !self.interrupt.is_pressed() && end.is_some_and(|end| self.began.elapsed() < end)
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
        let sender = Updates(sender, self.interrupt.clone());
        let worker = thread::spawn(move || phase(sender));
        let (mut line, mut status) = (LiveLine::new(streams), Status::new(String::new(), None));
        let mut has_rounds = false;
        let is_done = loop {
            let first = updates.recv_timeout(POLL_INTERVAL);
            let is_done = matches!(first, Err(RecvTimeoutError::Disconnected));
            let is_reached = self.is_reached();
            // What was sent before the limit counts, even if it is still in the queue.
            for update in Vec::from_iter(first.into_iter().chain(updates.try_iter())) {
                match update {
                    Update::Status(text, _) if text == status.text => {}
                    Update::Status(text, estimate) => {
                        self.learn(&std::mem::replace(&mut status, Status::new(text, estimate)))
                    }
                    Update::Results(outcome) => {
                        has_rounds = outcome.reference.is_some();
                        let text = on_results(*outcome, streams);
                        text.lines().for_each(|text| line.print(streams.err, text));
                    }
                    Update::Note(text) => line.print(streams.err, &text),
                }
            }
            if is_reached {
                self.deadline.expire();
            }
            if is_done || (is_reached && !(has_rounds && self.has_grace())) {
                break !is_reached;
            }
            line.show(streams.err, || self.describe(&status, simulated_time() - status.simulated));
        };
        line.finish();
        self.learn(&status);
        is_done.then(|| worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    }

    /// Notes how long an activity that has ended took for each trial.
    fn learn(&self, status: &Status) {
        let time = status.since.elapsed();
        // One whose results were cached takes no time.
        if let Some(Estimate::Trials(trials)) = status.estimate.filter(|_| time > POLL_INTERVAL) {
            self.trial_time.set(time.checked_div(trials));
        }
    }

    /// Returns `[1:05] 13 of 57 rounds (+4:10 of virtual time), about 2:30 left`. One trial may take minutes, and only its
    /// virtual time shows that it advances.
    fn describe(
        &self,
        Status { text, since, estimate, .. }: &Status,
        simulated: Duration,
    ) -> String {
        let clock = |time: Duration| format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60);
        let end = estimate.and_then(|estimate| match estimate {
            Estimate::At(end) => Some(end),
            Estimate::Trials(trials) | Estimate::Roughly(trials) => {
                since.checked_add(self.trial_time.get()?.checked_mul(trials)?)
            }
        });
        let left = end.and_then(|end| end.checked_duration_since(Instant::now()));
        let left = left.map(|left| format!(", about {} left", clock(left))).unwrap_or_default();
        let simulated =
            (!simulated.is_zero()).then(|| format!(" (+{} of virtual time)", clock(simulated)));
        format!("[{}] {text}{}{left}", clock(self.began.elapsed()), simulated.unwrap_or_default())
    }
}

/// The current activity of a phase.
struct Status {
    text: String,
    since: Instant,
    /// The virtual time of all trials before it.
    simulated: Duration,
    estimate: Option<Estimate>,
}

impl Status {
    fn new(text: String, estimate: Option<Estimate>) -> Self {
        Status { text, since: Instant::now(), simulated: simulated_time(), estimate }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_activity_is_estimated_from_the_trials_before_it() {
        let (interrupt, deadline, trial_time) = Default::default();
        let limits =
            Limits { interrupt, began: Instant::now(), budget: None, deadline, trial_time };
        let status = |estimate| Status::new("working".into(), Some(estimate));
        assert!(
            limits
                .describe(&status(Estimate::Trials(3)), Duration::from_secs(70))
                .ends_with("] working (+1:10 of virtual time)")
        );
        let since = Instant::now() - Duration::from_secs(2);
        limits.learn(&Status { since, ..status(Estimate::Roughly(2)) });
        assert_eq!(limits.trial_time.get(), None);
        limits.learn(&Status { since, ..status(Estimate::Trials(2)) });
        assert!(limits.trial_time.get() >= Some(Duration::from_secs(1)));
        assert!(
            limits
                .describe(&status(Estimate::Roughly(6_000)), Duration::ZERO)
                .contains("] working, about ")
        );
    }
}
