//! A finding names the line of the program's own code. The programs in `fixtures/lines` mark the right lines with comments.

use std::{env, fs, path::Path, process::Command};

use retrial_harness::report::CheckReport;
use serde_json::Value;
use tempfile::TempDir;

use crate::clients::environment::python;

/// A copy of the fixtures.
struct Project(TempDir);

impl Project {
    fn new() -> Project {
        let project = Project(tempfile::tempdir().unwrap());
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/lines");
        for file in fs::read_dir(fixtures).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), project.0.path().join(file.file_name())).unwrap();
        }
        project
    }

    fn build(self, script: &str) -> Project {
        let status = Command::new("sh").args(["-ec", script]).current_dir(&self.0).status();
        assert!(status.unwrap().success(), "{script}");
        self
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.path().join(file)).unwrap()
    }

    /// Returns the number of the line that ends with this comment.
    fn line(&self, file: &str, comment: &str) -> u32 {
        let text = self.read(file);
        (1..).zip(text.lines()).find(|(_, line)| line.ends_with(comment)).unwrap().0
    }

    /// Runs `retrial`, which must find a violation, and returns what it printed.
    fn retrial(&self, arguments: &[&str], search_path: &str) -> String {
        let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
            .args(arguments)
            .current_dir(&self.0)
            .env("PATH", search_path)
            .output()
            .unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(1), "{printed}");
        printed
    }

    fn stacks(&self, program: &str) -> String {
        let program = format!("servers.shop.program={program}");
        let arguments = ["run", "shop.scenario.toml", "--stacks", "--set", &program];
        self.retrial(&arguments, &env::var("PATH").unwrap())
    }

    fn assert_names_no_line(&self, program: &str, why: &str) {
        let printed = self.stacks(program);
        assert!(printed.contains("at an unknown line") && printed.contains(why), "{printed}");
    }

    /// Asserts that the first two lines of the shop's violation are the call with this comment, and its caller.
    fn assert_names_the_call(&self, program: &str, file: &str, comment: &str) {
        let printed = self.stacks(program);
        let location = printed.lines().skip_while(|line| !line.starts_with("    where"));
        let named: Vec<_> = location.skip(1).step_by(2).take(2).collect();
        let named: Vec<_> =
            named.iter().filter_map(|line| line.split_whitespace().next()).collect();
        let marked =
            [comment, "its caller"].map(|mark| format!("{file}:{}", self.line(file, mark)));
        assert_eq!(named, marked, "{printed}");
        assert!(printed.contains(comment), "the line is not quoted:\n{printed}");
    }

    /// Checks the consumer with this bug under one fault.
    fn check(&self, bug: &str, fault: &str) -> CheckReport {
        let arguments = format!(
            "check --pairs 0 --fail-fast --out out --only {fault} --env BUG={bug} -- python3 billing.py"
        );
        self.retrial(&Vec::from_iter(arguments.split(' ')), &search_path());
        serde_json::from_str(&self.read("out/report.json")).unwrap()
    }
}

/// Returns a `PATH` whose Python has the client libraries.
fn search_path() -> String {
    format!("{}:{}", python().parent().unwrap().display(), env::var("PATH").unwrap())
}

fn first_line(report: &CheckReport) -> Option<(&str, u32, &str)> {
    let code = report.findings[0].location.as_ref()?.code.first()?;
    Some((&code.file, code.line, &code.function))
}

#[test]
#[ignore = "needs Python"]
fn the_call_that_got_the_fault_is_named_in_python() {
    Project::new().assert_names_the_call("['python3', 'shop.py']", "shop.py", "the call");
}

#[test]
#[ignore = "needs Go"]
fn the_call_that_got_the_fault_is_named_in_go() {
    let project = Project::new().build("rm shop.c; go mod init example.com/shop; go build -o shop");
    project.assert_names_the_call("['./shop']", "shop.go", "the call");
    let project = project.build("touch -d tomorrow shop.go");
    project.assert_names_no_line("['./shop']", "shop.go has changed since the program was built");
}

#[test]
#[ignore = "needs Java"]
fn the_call_that_got_the_fault_is_named_on_the_jvm() {
    let project = Project::new().build("javac -d classes Shop.java");
    project.assert_names_the_call(
        "['java', '-cp', 'classes', 'shop.Shop']",
        "Shop.java",
        "the call",
    );
    let printed = project.stacks("['env', 'ASYNC=yes', 'java', '-cp', 'classes', 'shop.Shop']");
    assert!(printed.contains("    where") && !printed.contains("// another request"), "{printed}");
}

#[test]
#[ignore = "needs Node.js"]
fn the_call_that_got_the_fault_is_named_in_node() {
    for client in ["fetch", "http"] {
        let program = format!("['env', 'CLIENT={client}', 'node', 'shop.mjs']");
        Project::new().assert_names_the_call(
            &program,
            "shop.mjs",
            &format!("the call of {client}"),
        );
    }
}

#[test]
#[ignore = "needs gdb"]
fn the_call_that_got_the_fault_is_named_in_native_code() {
    let project = Project::new().build("cc -g -w -o shop shop.c");
    project.assert_names_the_call("['./shop']", "shop.c", "the call");
}

#[test]
#[ignore = "needs Python"]
fn a_check_names_an_early_commit_in_json_and_in_sarif() {
    let project = Project::new();
    let (report, line) =
        (project.check("early-commit", "kill"), project.line("billing.py", "the early commit"));
    assert_eq!(
        first_line(&report),
        Some(("billing.py", line, "<module>")),
        "{}",
        report.findings[0]
    );
    let sarif: Value = serde_json::from_str(&project.read("out/report.sarif")).unwrap();
    let place = &sarif["runs"][0]["results"][0]["locations"][0]["physicalLocation"];
    assert!(place["artifactLocation"]["uri"].as_str().unwrap().ends_with("billing.py"), "{sarif}");
    let region = &place["region"];
    assert_eq!([&region["startLine"], &region["endLine"]], [line, line]);
    let [start, end] =
        ["startColumn", "endColumn"].map(|it| region[it].as_u64().unwrap() as usize - 1);
    let source = project.read("billing.py");
    assert_eq!(
        region["snippet"]["text"],
        source.lines().nth(line as usize - 1).unwrap()[start..end]
    );
}

#[test]
#[ignore = "needs Python"]
fn a_check_names_a_deadlock_and_not_the_thread_that_always_sleeps() {
    let project = Project::new();
    let (report, line) = (project.check("none", "error"), project.line("billing.py", "the wait"));
    assert_eq!(first_line(&report), Some(("billing.py", line, "charge")), "{}", report.findings[0]);
    assert_ne!(report.findings[0].cause.as_deref(), Some("unexplained"), "{}", report.findings[0]);
}

#[test]
#[ignore = "needs Python and PostgreSQL"]
fn a_query_shows_the_rows_at_the_moment_of_the_violation() {
    let project = Project::new();
    fs::write(project.0.path().join("init.sql"), "create table orders (path text)").unwrap();
    let scenario =
        project.read("shop.scenario.toml") + "[servers.db]\nkind = 'postgres'\ninit = 'init.sql'";
    fs::write(project.0.path().join("shop.scenario.toml"), scenario).unwrap();
    let arguments = [
        "run",
        "shop.scenario.toml",
        "--set=servers.shop.env.DATABASE=postgresql://app@db/app",
        "--stacks",
        "--query=select 'rows: ' || count(*) from orders",
    ];
    let printed = project.retrial(&arguments, &search_path());
    // The second of three requests gets the fault.
    assert!(printed.contains("rows: 2"), "{printed}");
}
