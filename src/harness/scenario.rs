//! Runs `retrial run` over a range of seeds.

use std::{ffi::OsStr, ops::RangeInclusive, path::Path};

use serde::{Deserialize, Serialize};

use crate::invocation::{Ended, Invocation, replay, replayed_seed, results_directory};

/// The version of the JSON lines of `retrial run` that this crate reads.
const LINES_VERSION: u32 = 1;

/// Runs a scenario file and its variants on every seed. It is short for [`Scenario::new`] and [`Scenario::assert_passes`].
#[track_caller]
pub fn scenario(file: impl AsRef<Path>, seeds: RangeInclusive<u64>) -> ScenarioReport {
    Scenario::new(file, seeds).assert_passes()
}

/// A `retrial run`, which injects a scenario's own faults and checks its expectations.
///
/// Relative paths start at the current directory, which `cargo test` sets to the package's. It panics if it is dropped without
/// having run.
#[derive(Debug)]
#[must_use = "nothing runs until `assert_passes()` is called"]
pub struct Scenario(Invocation);

impl Scenario {
    /// Selects a file, or all scenarios in a directory. `RETRIAL_SEED` replaces the seeds.
    #[track_caller]
    pub fn new(path: impl AsRef<Path>, seeds: RangeInclusive<u64>) -> Self {
        let (first, last) = replayed_seed().map_or(seeds.into_inner(), |it| (it, it));
        Scenario(Invocation::new("run"))
            .args([path.as_ref()])
            .args([format!("--seeds={first}..={last}")])
    }

    /// Puts the directory of this executable first in `PATH`. With `env!("CARGO_BIN_EXE_billing")`, the scenario can have
    /// `program = ["billing"]`, wherever the target directory is.
    ///
    /// # Panics
    /// Panics if the file does not exist.
    #[track_caller]
    pub fn binary(mut self, file: impl AsRef<Path>) -> Self {
        self.0.binary(file.as_ref());
        self
    }

    /// Adds flags of `retrial run`, such as `["--variant", "base"]`.
    pub fn args(mut self, args: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        self.0.args(args);
        self
    }

    /// Runs the trials.
    ///
    /// # Panics
    /// Panics with the evidence and the seed if an expectation is not met. Also panics if a variant has no expectation, if the
    /// range of seeds is empty, or if the trials cannot run.
    #[track_caller]
    pub fn assert_passes(self) -> ScenarioReport {
        let ended = self.run();
        assert!(ended.status.success(), "{}", message(&ended));
        ended.report
    }

    /// Runs trials that have to show a bug.
    ///
    /// # Panics
    /// Panics unless an expectation is not met. A broken set-up or a lack of expectations does not count.
    #[track_caller]
    pub fn assert_fails(self) -> ScenarioReport {
        let ended = self.run();
        let is_unmet =
            ended.report.variants.iter().flat_map(|it| &it.expectations).any(|it| !it.met);
        let failed = is_unmet && ended.status.code() == Some(1);
        assert!(failed, "expected an unmet expectation, but got: {}", message(&ended));
        ended.report
    }

    #[track_caller]
    fn run(mut self) -> Ended<ScenarioReport> {
        let results = results_directory();
        self.0.args([OsStr::new("--junit"), results.join("junit.xml").as_os_str()]);
        self.0.run("v", LINES_VERSION, &results)
    }
}

fn message(Ended { report, context, .. }: &Ended<ScenarioReport>) -> String {
    let mut text = format!("{}\n\n", report.summary());
    for variant in &report.variants {
        text.extend(variant.failure.iter().map(|it| format!("{it}\n")));
        text.extend(variant.seed.map(replay));
    }
    text + context
}

/// The result of scenarios over their seeds: the last line of `retrial run --json`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ScenarioReport {
    /// For each file its base, and then its variants.
    pub variants: Vec<Variant>,
}

/// The result of a scenario's base, or of one of its variants.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Variant {
    /// The name of the file, without its suffix.
    pub name: String,
    /// The id of the variant; `None` for the base.
    pub variant: Option<String>,
    /// True if it has expectations, all were met, and each trial fired all of its steps and finished.
    pub passed: bool,
    /// The number of seeds.
    pub runs: usize,
    /// Its expectations, in the order of the file.
    pub expectations: Vec<Expectation>,
    /// The smallest seed that shows the failure. An unmet rate has none.
    pub seed: Option<u64>,
    /// Why it failed, with the evidence of that seed, as text for people.
    pub failure: Option<String>,
}

/// The result of an `[[expect]]` over all seeds.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Expectation {
    /// The guarantee or the fact: `effect-exactly-once`.
    pub subject: String,
    /// What it is about: `billing`.
    pub of: String,
    /// `holds`, or `= 10`.
    pub expected: String,
    /// True if it was met on as many seeds as it requires.
    pub met: bool,
}

impl ScenarioReport {
    /// Returns a line for each variant and each of its expectations.
    ///
    /// It has no paths, times or seeds, so it suits `insta::assert_snapshot!`.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut lines = Vec::new();
        for Variant { name, variant, passed, expectations, .. } in &self.variants {
            let result = if *passed { "PASS" } else { "FAIL" };
            lines.push(format!("{result} {name} ({})", variant.as_deref().unwrap_or("base")));
            lines.extend(expectations.iter().map(|Expectation { subject, of, expected, met }| {
                format!("  {}: {subject} of {of} {expected}", if *met { "met" } else { "not met" })
            }));
        }
        lines.join("\n")
    }
}
