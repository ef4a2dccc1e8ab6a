//! The trials of a check are the same whether they begin at a checkpoint or at their start.

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
};

use tempfile::TempDir;

use crate::clients::environment::python;

/// Returns a directory with `stateful.py` in this mode, and the command that checks it.
fn check(mode: &str, arguments: &[&str]) -> (TempDir, Command) {
    let directory = tempfile::tempdir().unwrap();
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/programs/stateful.py");
    fs::copy(source, directory.path().join("main.py")).unwrap();
    let scenario = format!(
        r#"scenario = 1
title = "state"
cluster.brokers = 1
topics.orders = {{}}
producers.shop = {{ topic = "orders", records = 20, start = "6s", every = "300ms", value = "order-{{i}}" }}
[groups.billing]
topics = ["orders"]
members = 1
program = [{:?}, "main.py", {:?}]
env.MODE = "{mode}"
effect.line = "charged {{record}}""#,
        python(),
        marker(mode),
    );
    fs::write(directory.path().join("state.scenario.toml"), scenario).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
    command.current_dir(directory.path()).env("RETRIAL_LOG", "retrial_trial::runner::run=debug");
    command.args(["check", "state.scenario.toml", "--pairs", "3", "--jobs", "2"]).args(arguments);
    (directory, command)
}

/// Returns an argument by which the processes of one test are recognised.
fn marker(mode: &str) -> String {
    format!("checkpoints-{mode}-{}", std::process::id())
}

/// Asserts that checkpoints change neither a digest nor the report. Returns the numbers of branches and of all trials, and
/// standard error.
fn compare(mode: &str, arguments: &[&str]) -> (usize, usize, String) {
    let run = |flags: &[&str]| {
        let (_directory, mut command) = check(mode, arguments);
        let output = command.args(flags).output().unwrap();
        [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap())
    };
    let digests = |log: &str, is_branch: bool| -> BTreeSet<String> {
        let lines = log.lines().filter(|it| it.ends_with(&format!("is_branch={is_branch}")));
        lines.map(|line| line.split('"').nth_back(1).unwrap().to_owned()).collect()
    };
    let ([report, log], [expected, plain]) = (run(&[]), run(&["--no-checkpoints"]));
    assert!(expected.contains("Tried"), "{expected}{plain}");
    assert_eq!(report, expected, "{log}");
    let (branches, all) = (digests(&log, true), digests(&plain, false));
    assert!(branches.is_subset(&all), "{log}\n{plain}");
    (branches.len(), all.len(), log)
}

#[test]
#[ignore = "needs Python"]
fn a_copy_has_the_state_of_its_original_and_leaves_it_unchanged() {
    let (branches, all, log) = compare("plain", &[]);
    assert!(4 * branches > 3 * all && !log.contains("note:"), "{branches} of {all}\n{log}");
}

#[test]
#[ignore = "needs Python"]
fn a_program_that_cannot_be_copied_runs_from_its_start() {
    for (mode, reason) in [
        ("children", "billing-1 cannot be copied: it has several processes"),
        ("deletes", "`tmp/marker` has been removed or replaced"),
        ("locks", "a program takes a file lock"),
    ] {
        let (.., log) = compare(mode, &["--shard", "0/3"]);
        assert!(log.contains(reason), "{log}");
    }
}

#[test]
#[ignore = "needs Python"]
#[allow(clippy::disallowed_methods, reason = "it waits for real processes")]
fn no_copy_outlives_a_check_that_is_killed() {
    let (_directory, mut command) = check("killed", &[]);
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut log = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(log.any(|line| line.ends_with("is_branch=true")));
    let programs = || {
        let processes = fs::read_dir("/proc").unwrap().flatten();
        let commands =
            processes.filter_map(|it| fs::read_to_string(it.path().join("cmdline")).ok());
        commands.filter(|command| command.contains(&marker("killed"))).count()
    };
    assert!(programs() > 0);
    child.kill().unwrap();
    child.wait().unwrap();
    // The log ends once every fork of Retrial has died.
    log.for_each(drop);
    let is_gone = (0..600).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(100));
        programs() == 0
    });
    assert!(is_gone);
}
