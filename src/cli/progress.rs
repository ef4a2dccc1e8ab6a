//! Progress on standard error: a bar on a terminal, and occasional plain lines otherwise.

use std::{
    io::Write,
    time::{Duration, Instant},
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::streams::Streams;

/// Without a terminal, a line is printed after each tenth of the trials.
const STEPS: usize = 10;
/// Sweeps with fewer trials print no progress lines.
const MIN_TRIALS: usize = 100;

pub(super) enum Progress {
    Bar(ProgressBar),
    Lines { done: usize, all: usize },
}

impl Progress {
    pub(crate) fn new(streams: &Streams, trials: usize) -> Self {
        if !streams.is_interactive() {
            return Progress::Lines { done: 0, all: trials };
        }
        let bar = ProgressBar::with_draw_target(Some(trials as u64), ProgressDrawTarget::stderr());
        let style = ProgressStyle::with_template("    {bar:30} {pos}/{len} trials, {eta} left")
            .expect("the template is well formed");
        bar.set_style(style);
        Progress::Bar(bar)
    }

    /// Counts a finished trial.
    pub(crate) fn step(&mut self, err: &mut (dyn Write + Send)) -> std::io::Result<()> {
        match self {
            Progress::Bar(bar) => bar.inc(1),
            Progress::Lines { done, all } => {
                *done += 1;
                let share = (*all / STEPS).max(1);
                if *all >= MIN_TRIALS && done.is_multiple_of(share) {
                    writeln!(err, "    {done}/{all} trials")?;
                }
            }
        }
        Ok(())
    }

    /// Hides the bar while `print` runs.
    pub(crate) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        match self {
            Progress::Bar(bar) => bar.suspend(print),
            Progress::Lines { .. } => print(),
        }
    }

    pub(crate) fn finish(&self) {
        if let Progress::Bar(bar) = self {
            bar.finish_and_clear();
        }
    }
}

/// Without a terminal, the time between two lines of a [`LiveLine`].
const LINE_EVERY: Duration = Duration::from_secs(10);

/// The status of open-ended work: a line that is updated in place on a terminal, and printed periodically otherwise.
pub(super) enum LiveLine {
    Spinner(ProgressBar),
    Lines { last: Instant },
}

#[allow(clippy::disallowed_methods, reason = "wall-clock time, which affects no trial")]
impl LiveLine {
    pub(crate) fn new(streams: &Streams) -> Self {
        if streams.is_interactive() {
            LiveLine::Spinner(ProgressBar::new_spinner())
        } else {
            LiveLine::Lines { last: Instant::now() }
        }
    }

    pub(crate) fn show(&mut self, err: &mut (dyn Write + Send), text: impl FnOnce() -> String) {
        match self {
            LiveLine::Spinner(spinner) => spinner.set_message(text()),
            LiveLine::Lines { last } if last.elapsed() >= LINE_EVERY => {
                *last = Instant::now();
                // Failing to print progress must not stop the work.
                let _ = writeln!(err, "    {}", text());
            }
            LiveLine::Lines { .. } => {}
        }
    }

    /// Prints a line that stays, above the status.
    pub(crate) fn print(&self, err: &mut (dyn Write + Send), line: &str) {
        // Failing to print progress must not stop the work.
        let mut print = || drop(writeln!(err, "{line}"));
        match self {
            LiveLine::Spinner(spinner) => spinner.suspend(print),
            LiveLine::Lines { .. } => print(),
        }
    }

    pub(crate) fn finish(self) {
        if let LiveLine::Spinner(spinner) = self {
            spinner.finish_and_clear();
        }
    }
}
