//! Verdicts on the outputs of real programs, for the kinds of service in `fixtures/outputs`. The scenario files there say
//! what each case shows.

use std::path::{Path, PathBuf};
use std::{env, fs, process::Command};

use crate::clients::environment::{prepared, python, require, run};

/// A directory with the fixtures. Each test has its own, because a check writes its findings there.
pub(crate) struct Case {
    name: &'static str,
    pub directory: PathBuf,
    search_path: String,
}

impl Case {
    pub fn new(name: &'static str) -> Self {
        let home = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/outputs");
        let sources =
            ["go.mod", "main.go", "consumers.go", "search.go", "servers.go", "systems.go"]
                .map(|it| home.join(it));
        let built = prepared("outputs", &sources.each_ref().map(PathBuf::as_path), |directory| {
            run(Command::new("go")
                .args(["build", "-buildvcs=false", "-o"])
                .arg(directory.join("service"))
                .current_dir(&home))
        });
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("outputs").join(name);
        let _ = fs::remove_dir_all(&directory);
        fs::create_dir_all(&directory).unwrap();
        fs::hard_link(require("Go", built).join("service"), directory.join("service")).unwrap();
        for file in ["groups.scenario.toml", "callers.scenario.toml", "rows.py"] {
            fs::copy(home.join(file), directory.join(file)).unwrap();
        }
        Case { name, directory, search_path: env::var("PATH").unwrap_or_default() }
    }

    /// Runs `retrial`, which must exit with one of these codes, and returns what it printed. No argument has a space.
    pub fn retrial(&self, arguments: &str, codes: &[i32]) -> String {
        self.run(&Vec::from_iter(arguments.split_whitespace()), codes)
    }

    /// Like [`Self::retrial`], with any arguments.
    pub fn run(&self, arguments: &[&str], codes: &[i32]) -> String {
        let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
            .args(arguments)
            .current_dir(&self.directory)
            .env("PATH", &self.search_path)
            .output()
            .unwrap();
        let printed =
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(
            output.status.code().is_some_and(|code| codes.contains(&code)),
            "`retrial {}` in {} ended with {}:\n{printed}",
            arguments.join(" "),
            self.directory.display(),
            output.status
        );
        printed
    }

    /// Runs the variants of the right and the wrong twin, which must meet their expectations.
    fn twins(&self, file: &str) {
        for suffix in ["", "-bug"] {
            self.retrial(
                &format!("run {file}.scenario.toml --variant {}{suffix}", self.name),
                &[0],
            );
        }
    }

    /// Checks the program without a scenario.
    pub fn check(&self, options: &str, codes: &[i32]) -> String {
        let name = self.name;
        self.retrial(&format!("check --pairs 2 --env CASE={name} {options} -- ./service"), codes)
    }
}

/// Requires that a check has passed, or has asked for nothing but a saved contract.
#[track_caller]
pub(crate) fn assert_passes_once_saved(report: &str) {
    let mut open = report.split("\n? ").skip(1).map(|rest| rest.split("\n\n").next().unwrap());
    let asks_to_save = |question: &str| {
        Vec::from_iter(question.split_whitespace()).join(" ").contains("only with a saved contract")
    };
    let has_ended = report.contains("\nPASS") || report.contains("to answer");
    assert!(has_ended && !report.contains('✗') && open.all(asks_to_save), "{report}");
}

#[test]
#[ignore = "needs Go"]
fn a_late_dead_letter_is_no_loss() {
    Case::new("dead-letter-after-backoff").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn a_tombstone_owes_its_deletion() {
    Case::new("delete-by-key").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn an_alert_is_no_dead_letter() {
    Case::new("error-log-topic").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn a_filtered_record_owes_nothing() {
    Case::new("event-filter").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn a_compressed_call_is_judged() {
    Case::new("gzip-body").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn an_id_is_found_in_a_header() {
    Case::new("id-in-header").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn outputs_that_lose_their_key_lose_their_order() {
    Case::new("key-dropped").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn only_the_last_write_of_a_key_is_owed() {
    Case::new("latest-per-key").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn each_line_item_is_owed() {
    Case::new("line-items").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn a_repeated_put_is_no_duplicate() {
    Case::new("put-by-id").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn a_call_to_a_second_provider_is_no_loss() {
    Case::new("second-provider").twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn a_request_owes_each_of_its_effects() {
    Case::new("caller-two-effects").twins("callers");
}

#[test]
#[ignore = "needs Go"]
fn an_outbox_must_keep_the_order_of_its_requests() {
    Case::new("outbox-order").twins("callers");
}

#[test]
#[ignore = "needs Python and Go"]
fn a_row_in_sqlite_is_judged_beside_a_call() {
    let mut case = Case::new("output-ignored-sqlite");
    case.search_path = format!("{}:{}", python().parent().unwrap().display(), case.search_path);
    case.twins("groups");
}

#[test]
#[ignore = "needs Go"]
fn a_check_asks_for_a_sample_if_every_record_is_rejected() {
    let case = Case::new("rejection-taken-for-work");
    let printed = case.check("--only reset", &[1, 2]);
    assert!(printed.contains("--records"), "{printed}");
    case.check(r#"--only reset --records {"id":"order-1","items":["pen"]}"#, &[0]);
}

#[test]
#[ignore = "needs Go"]
fn a_check_refuses_a_program_whose_mail_server_is_missing() {
    let case = Case::new("unserved-smtp");
    let printed = case.check("--write found.toml", &[0]);
    assert!(printed.contains("At mail:1025: simulated smtp"), "{printed}");
    let printed = case
        .retrial("check found.toml --env CASE=unserved-smtp --set services.mail.kind=http --set contract.worker.causes=[]", &[2]);
    assert!(printed.contains("the peer mail:1025 never completed an exchange"), "{printed}");
}

#[test]
#[ignore = "needs Go"]
fn a_group_may_have_the_name_of_its_topic() {
    let case = Case::new("plain");
    case.retrial(
        "check --env CASE=plain --env GROUP=orders --write found.scenario.toml -- ./service",
        &[0],
    );
    let printed = case.retrial(
        "check --pairs 0 --only reset found.scenario.toml --env CASE=plain --env GROUP=orders",
        &[0],
    );
    assert!(printed.contains("orders loses nothing"), "{printed}");
}

#[test]
#[ignore = "needs Go"]
fn a_result_for_a_malformed_record_is_one_question() {
    let options = "--only malformed,tombstone --set groups.worker.members=1";
    let printed = Case::new("bad-record-leaves-unknown").check(options, &[1]);
    assert!(printed.contains("further writes to topic results for bad records"), "{printed}");
    assert!(printed.contains("1 question to answer") && !printed.contains('✗'), "{printed}");
}

#[test]
#[ignore = "needs Go"]
fn a_malformed_record_may_have_a_hand_written_effect_once() {
    let case = Case::new("echo");
    let scenario = r#"
        scenario = 1
        title = "The whole value is the id"
        topics.orders.partitions = 3
        producers.shop = { topic = "orders", records = 10, key = "k{i%2}", value = "order-{i}" }
        groups.worker = { topics = ["orders"], program = ["./service"], env.CASE = "echo", effect.line = "done {record}" }
    "#;
    fs::write(case.directory.join("echo.scenario.toml"), scenario).unwrap();
    let check = "check echo.scenario.toml --only malformed,tombstone";
    case.retrial(check, &[0]);
    // The tombstone is the last round of that trial.
    let printed = case.retrial(&format!("{check} --set groups.worker.env.BUG=yes"), &[1]);
    assert!(printed.contains("unknown under a malformed record"), "{printed}");
}
