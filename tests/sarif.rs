//! `report.sarif` has what GitHub requires, and points into the repository.

use std::{env, fs, path::PathBuf, process::Command};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::clients::environment::python;

const SCENARIO: &str = include_str!("../examples/quickstart.scenario.toml");

/// A check that finds a duplicate.
const CHECK: &str = "check s.scenario.toml --expect exactly-once --only kill --pairs 0";

/// A repository in whose subdirectory `my app` the commands run.
struct Repository(TempDir);

impl Repository {
    fn new() -> Self {
        let repository = Repository(tempfile::tempdir().unwrap());
        fs::create_dir(repository.0.path().join(".git")).unwrap();
        fs::create_dir(repository.path("")).unwrap();
        fs::write(repository.path("s.scenario.toml"), SCENARIO).unwrap();
        repository
    }

    fn path(&self, file: &str) -> PathBuf {
        self.0.path().join("my app").join(file)
    }

    fn retrial(&self, arguments: &str) -> Command {
        let mut retrial = Command::new(env!("CARGO_BIN_EXE_retrial"));
        retrial.args(arguments.split(' ')).current_dir(self.path(""));
        retrial
    }

    /// Runs a command with `--out out`, and returns the run in its log.
    fn log_of(&self, command: &mut Command) -> Value {
        let output = command.output().unwrap();
        let log = fs::read(self.path("out/report.sarif"));
        let log = log.unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)));
        serde_json::from_slice::<Value>(&log).unwrap()["runs"][0].take()
    }

    fn log(&self, arguments: &str) -> Value {
        self.log_of(&mut self.retrial(&format!("{arguments} --out out")))
    }
}

fn place(run: &Value) -> &Value {
    &run["results"][0]["locations"][0]["physicalLocation"]
}

/// Returns the location of the header of the scenario's group, after this many more lines.
fn the_group(more: usize) -> Value {
    let line = SCENARIO.lines().position(|it| it == "[groups.billing]").unwrap() + 1 + more;
    let region = json!({"startLine": line, "startColumn": 1, "endLine": line, "endColumn": 17});
    json!({"artifactLocation": {"uri": "my%20app/s.scenario.toml"}, "region": region})
}

#[test]
fn a_finding_without_a_line_of_code_has_a_rule_and_points_at_its_group() {
    let run = Repository::new().log(CHECK);
    assert_eq!(*place(&run), the_group(0));
    let (rule, result) = (&run["tool"]["driver"]["rules"][0], &run["results"][0]);
    assert_eq!([&rule["id"], &result["ruleId"]], ["reprocessed-after-restart"; 2]);
    for (text, beginning) in [
        (&rule["shortDescription"], "A member processed records and crashed"),
        (&rule["fullDescription"], "A member processed records and crashed"),
        (&rule["help"], "Make the work idempotent"),
        (&result["message"], "billing duplicates work"),
    ] {
        assert!(text["text"].as_str().unwrap().starts_with(beginning), "{text}");
    }
}

#[test]
fn a_fingerprint_outlives_an_edit_and_another_seed() {
    let repository = Repository::new();
    let before = repository.log(CHECK);
    fs::write(repository.path("s.scenario.toml"), format!("# A new line.\n{SCENARIO}")).unwrap();
    let after = repository.log(&format!("{CHECK} --seed 2"));
    assert_eq!(*place(&after), the_group(1));
    let [before, after] = [&before, &after].map(|it| {
        it["results"][0]["partialFingerprints"]["primaryLocationLineHash"].as_str().unwrap()
    });
    assert_eq!(before, after);
}

#[test]
fn merged_shards_point_at_the_scenario_too() {
    let repository = Repository::new();
    for shard in 0..2 {
        repository.retrial(&format!("{CHECK} --shard {shard}/2 --out {shard}")).output().unwrap();
    }
    assert_eq!(*place(&repository.log("merge 0/report.json 1/report.json")), the_group(0));
}

#[test]
#[ignore = "needs Python and Git"]
fn without_a_scenario_it_points_at_a_file_that_git_does_not_ignore() {
    let repository = Repository::new();
    assert!(
        Command::new("git")
            .args(["init", "--quiet"])
            .arg(repository.0.path())
            .status()
            .unwrap()
            .success()
    );
    fs::write(repository.path("billing.py"), include_str!("fixtures/lines/billing.py")).unwrap();
    fs::write(repository.path("pyproject.toml"), "[project]\n").unwrap();
    let path = format!("{}:{}", python().parent().unwrap().display(), env::var("PATH").unwrap());
    // The duplicate is allowed, so the check looks for no line.
    for (ignored, file) in [("", "my%20app/billing.py"), ("billing.py", "my%20app/pyproject.toml")]
    {
        fs::write(repository.path(".gitignore"), ignored).unwrap();
        let mut check = repository
            .retrial("check --only kill --pairs 0 --env BUG=none --out out -- python3 billing.py");
        let run = repository.log_of(check.env("PATH", &path));
        assert_eq!(place(&run)["artifactLocation"]["uri"], file, "{run}");
        assert_eq!(place(&run)["region"]["startLine"], 1);
    }
}
