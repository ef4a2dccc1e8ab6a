//! Exit codes, and how they follow from the results of trials.

use std::process::ExitCode;

use retrial_report::Tally;

/// The exit code of a command. If several apply, the most severe wins: see [`Exit::worst`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Exit {
    /// Every expectation was met.
    AsExpected = 0,
    /// An expectation was not met: a guarantee was violated that should hold, or held where the file expects a
    /// violation. Also a fact with the wrong value, a step that never fired or that Kafka rejected, a client that never
    /// started, crashes without end or never commits, a poison record that does not exist, or a sweep without trials, without
    /// expectations, or in which no fault met any work.
    NotAsExpected = 1,
    /// Invalid usage, an invalid scenario file, or a program that is set up wrongly; nothing was tested.
    BadInput = 2,
    /// The same plan and seed produced two different traces.
    NotDeterministic = 3,
    /// A trial reached its virtual time limit, or time stood still.
    NoProgress = 4,
    /// A simulated node panicked, or an invariant was violated: a bug in the code under test or in Retrial.
    Crashed = 101,
    /// Stopped by Ctrl-C, by a broken pipe, or by the `--budget` of a check.
    Interrupted = 130,
}

impl Exit {
    /// Returns a higher number for a worse result.
    fn severity(self) -> u8 {
        match self {
            Exit::AsExpected => 0,
            Exit::NotAsExpected => 1,
            Exit::NoProgress => 2,
            Exit::NotDeterministic => 3,
            Exit::BadInput => 4,
            Exit::Crashed => 5,
            Exit::Interrupted => 6,
        }
    }

    /// Returns the more severe of the two.
    pub fn worst(self, other: Exit) -> Exit {
        if other.severity() > self.severity() { other } else { self }
    }

    /// Returns the exit code of the process.
    pub fn code(self) -> u8 {
        self as u8
    }

    /// Returns the exit code for the trials of one variant.
    pub fn of_tally(tally: &Tally) -> Exit {
        if tally.crashed > 0 {
            Exit::Crashed
        } else if tally.misconfigured > 0 {
            Exit::BadInput
        } else if tally.difference.is_some() {
            Exit::NotDeterministic
        } else if tally.stuck > 0 {
            Exit::NoProgress
        } else if tally.passed() {
            Exit::AsExpected
        } else {
            Exit::NotAsExpected
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit.code())
    }
}
