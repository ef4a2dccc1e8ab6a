//! Exit codes: the result of a command for scripts.

use std::process::ExitCode;

use retrial_checker::{Trial, TrialEnd};
use retrial_report::{Tally, as_expected};

/// The result of a command. The worst of several results counts: see [`Exit::worst`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Exit {
    /// Everything was as expected.
    AsExpected = 0,
    /// A guarantee broke that should hold, or held although the file says that it breaks. Also a wrong fact, a step
    /// that never fired, or nothing to judge.
    NotAsExpected = 1,
    /// Wrong usage, an invalid scenario file, or a program that is set up wrongly; nothing was tested.
    BadInput = 2,
    /// The same plan and seed gave two different traces.
    NotDeterministic = 3,
    /// A trial reached its limit of virtual time.
    NoProgress = 4,
    /// The code of a simulated node panicked, or an invariant broke: a bug in the tested code or in Retrial.
    Crashed = 101,
    /// Stopped from outside (Ctrl-C, or the reader of the output closed it).
    Interrupted = 130,
}

/// Shown by `--help`.
pub(super) const HELP: &str = "\
Exit codes:
    0  everything was as expected
    1  a guarantee broke that should hold, or held where the file says it breaks
    2  wrong usage, a bad file, or a set-up error of a program; nothing was tested
    3  not deterministic: one seed gave two traces
    4  no progress: a trial reached its limit of virtual time
  101  a bug: simulated code panicked, or an invariant broke that holds in every trial
  130  interrupted
Of several, 101 wins over 2, 2 over 3, 3 over 4, 4 over 1.

Environment:
  RETRIAL_LOG  what to log on standard error: info, debug, retrial::kafka=trace, ...
  NO_COLOR     no colours";

/// Shown by `serve --help`.
pub(super) const SERVE_HELP: &str = "\
Three settings have another default than Kafka's: with fewer than three brokers,
offsets.topic.replication.factor, transaction.state.log.replication.factor and
share.coordinator.state.topic.replication.factor are 1, as in Kafka's own server.properties.

max.connections is at most half of the files the process may open (ulimit -n), shared by the brokers:
the other half is left to the logs.

SIGINT (Ctrl-C) and SIGTERM stop the brokers in order; a second one ends the process at once.

Exit codes:
    0  stopped by a signal; everything is on the disk
    1  a broker stopped by itself: its storage failed
    2  not started: wrong usage, a wrong setting, an address or a directory that cannot be used
  101  a crash: a task of a broker panicked
  130  ended at once by a second signal; the next start recovers the logs

Environment:
  RETRIAL_LOG  what to log on standard error: info, debug, retrial::kafka=trace, ...";

impl Exit {
    /// Returns a higher number for a worse result.
    fn gravity(self) -> u8 {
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

    /// Returns the exit that matters more.
    pub fn worst(self, other: Exit) -> Exit {
        if other.gravity() > self.gravity() { other } else { self }
    }

    /// Returns the exit code of the process.
    pub fn code(self) -> u8 {
        self as u8
    }

    /// Returns the exit after one run.
    pub fn of_trial(trial: &Trial) -> Exit {
        match &trial.end {
            TrialEnd::Crashed { .. } | TrialEnd::Broken(_) => Exit::Crashed,
            TrialEnd::SetupFailed { .. } => Exit::BadInput,
            TrialEnd::NoProgress { .. } => Exit::NoProgress,
            TrialEnd::Finished if as_expected(trial) => Exit::AsExpected,
            TrialEnd::Finished => Exit::NotAsExpected,
        }
    }

    /// Returns the exit after a sweep of one scenario.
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
