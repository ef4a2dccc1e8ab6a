//! Runs `retrial check`.

use std::ffi::{OsStr, OsString};
use std::{collections::BTreeSet, path::Path};

use crate::invocation::{Ended, Invocation, replay, replayed_seed, results_directory};
use crate::report::{CheckReport, Conclusion, Delivery, Finding, Severity, Status, VERSION};

/// A `retrial check`, which injects faults at each kind of action of a program.
///
/// Relative paths start at the current directory, which `cargo test` sets to the package's. It panics if it is dropped without
/// having run.
#[derive(Debug)]
#[must_use = "nothing is checked until `assert_passes()` is called"]
pub struct Check {
    invocation: Invocation,
    command: Vec<OsString>,
    seed: Option<u64>,
}

impl Check {
    /// Checks a program with its arguments, such as `[env!("CARGO_BIN_EXE_billing")]`. Its topics and peers are discovered.
    #[track_caller]
    pub fn program(command: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        let command = command.into_iter().map(|it| it.as_ref().to_owned()).collect();
        Check { invocation: Invocation::new("check"), command, seed: None }
    }

    /// Checks the programs of a scenario file, which may accept known findings.
    #[track_caller]
    pub fn scenario(file: impl AsRef<Path>) -> Self {
        Check { invocation: Invocation::new("check"), command: Vec::new(), seed: None }
            .args([file.as_ref()])
    }

    /// Lets the scenario run this executable by its name, like [`Scenario::binary`](crate::Scenario::binary).
    #[track_caller]
    pub fn binary(mut self, file: impl AsRef<Path>) -> Self {
        self.invocation.binary(file.as_ref());
        self
    }

    /// Makes duplicates fail the check. By default it requires at-least-once delivery.
    pub fn exactly_once(self) -> Self {
        self.args(["--expect", "exactly-once"])
    }

    /// Sets the seed, unless `RETRIAL_SEED` does.
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// Adds flags of `retrial check`, such as `["--records", "orders.jsonl"]`.
    pub fn args(mut self, args: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        self.invocation.args(args);
        self
    }

    /// Runs the check.
    ///
    /// # Panics
    /// Panics unless it passes, with the evidence of each finding and the seed.
    #[track_caller]
    pub fn assert_passes(self) -> CheckReport {
        let ended = self.run();
        let passed = ended.status.success() && ended.report.result == Conclusion::Pass;
        assert!(passed, "{}", message(&ended));
        ended.report
    }

    /// Runs a check that has to find a bug.
    ///
    /// # Panics
    /// Panics unless a required claim is violated. A broken set-up or an unknown verdict does not count.
    #[track_caller]
    pub fn assert_fails(self) -> CheckReport {
        let ended = self.run();
        let failed = ended.status.code() == Some(1)
            && failures(&ended.report).any(|it| it.status == Status::Violated);
        assert!(failed, "expected a violation, but got: {}", message(&ended));
        ended.report
    }

    #[track_caller]
    fn run(self) -> Ended<CheckReport> {
        let Check { mut invocation, command, seed } = self;
        let results = results_directory();
        invocation.args(replayed_seed().or(seed).map(|it| format!("--seed={it}")));
        invocation.args([OsStr::new("--out"), results.as_os_str(), OsStr::new("--")]);
        invocation.args(command);
        invocation.run("version", VERSION, &results)
    }
}

fn failures(report: &CheckReport) -> impl Iterator<Item = &Finding> {
    report.findings.iter().filter(|it| it.severity == Severity::Failure)
}

fn message(Ended { report, context, .. }: &Ended<CheckReport>) -> String {
    let mut text = format!("{} {}\n\n", report.result, report.headline);
    text.extend(failures(report).map(|it| format!("{it}\n")));
    text.extend(report.questions.iter().map(|it| format!("{it}\n\n")));
    text + &replay(report.seed) + context
}

impl CheckReport {
    /// Returns the result, the delivery semantics of each output, and the failing and accepted findings, one per line.
    ///
    /// It has no paths, times, seeds, counts or best-effort outputs, so it suits `insta::assert_snapshot!`.
    #[must_use]
    pub fn summary(&self) -> String {
        // Whether a program logs anything may depend on the seed.
        let required = self.outputs.iter().filter(|it| it.verdict != Delivery::BestEffort);
        let outputs = required.map(|it| format!("{} -> {}: {}", it.of, it.name, it.verdict));
        let findings = self.findings.iter().filter_map(|it| match it.severity {
            Severity::Allowed => None,
            Severity::Accepted => Some(format!("accepted: {}", it.title)),
            Severity::Failure => Some(format!("failure: {}", it.title)),
        });
        let mut lines = vec![self.result.to_string()];
        lines.extend(outputs.collect::<BTreeSet<_>>());
        lines.extend(findings.collect::<BTreeSet<_>>());
        lines.join("\n")
    }
}
