//! Tests that a hint names only flags which its command has.

use std::{fs, path::Path};

use super::super::Exit;
use super::commands::{assert_has, retrial, small, text_of};

fn has_flag(command: &clap::Command, flag: &str) -> bool {
    command.get_arguments().any(|it| it.get_long() == Some(flag))
}

/// Lists the flags of Retrial in the messages below this path that their command lacks. Any command may print a message of
/// the testbed, so the message has to name one.
fn misplaced_flags(path: &Path, top: &clap::Command, found: &mut Vec<String>) {
    // `origin.rs` assembles a command of `run`. `--set` is named only in errors about itself.
    if ["tests", "tests.rs", "report/origin.rs"].iter().any(|it| path.ends_with(it)) {
        return;
    }
    for entry in fs::read_dir(path).into_iter().flatten() {
        misplaced_flags(&entry.unwrap().path(), top, found);
    }
    if path.extension().is_none_or(|it| it != "rs") {
        return;
    }
    let is_in = |part| path.to_str().unwrap().contains(part);
    let own = (is_in("/programs/check/") || is_in("/programs/discover/")).then_some("check");
    for line in text_of(path).lines().filter(|it| !it.trim_start().starts_with("//")) {
        for (at, _) in line.match_indices("--").filter(|it| line[..it.0].ends_with([' ', '`', '(']))
        {
            let flag =
                line[at + 2..].split(|it: char| !it.is_alphabetic() && it != '-').next().unwrap();
            let named = line[..at].rsplit_once("retrial ").and_then(|it| it.1.split(' ').next());
            let having = top.get_subcommands().filter(|it| flag != "set" && has_flag(it, flag));
            let having: Vec<_> = having.map(|it| Some(it.get_name())).collect();
            if !having.is_empty() && !having.contains(&named) && !having.contains(&own) {
                found.push(format!("{}: --{flag}", path.display()));
            }
        }
    }
}

#[test]
fn a_message_that_several_commands_print_names_the_command_of_each_flag() {
    let mut found = Vec::new();
    for part in ["../testbed", "../programs"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(part).canonicalize().unwrap();
        misplaced_flags(&path, &crate::command(), &mut found);
    }
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn a_command_without_the_flag_of_a_permission_refers_to_run() {
    let (_dir, file) = small();
    let text = "scenario = 1\ntitle = 's'\ntopics.t = {}\nproducers.p.program = ['true']\nrun.apache-kafka = './kafka'";
    crate::scenarios::write(file.as_ref(), text).unwrap();
    assert_has(&retrial(&["run", &file]).2, &["pass --kafka ./kafka"]);
    let error = retrial(&["book", &format!("{file}.site"), "--lessons", &file]).2;
    assert_has(&error, &["use `retrial run --kafka ./kafka`"]);
}

#[test]
fn a_program_without_its_separator_gets_the_line_that_was_meant() {
    for (line, meant) in [
        ("check app.py", "-- python3 app.py"),
        ("check --pairs 0 sh app.sh -v --fail-fast", "--pairs 0 --fail-fast -- sh app.sh -v"),
        ("check /bin/sh --topic=orders", "--topic=orders -- /bin/sh"),
    ] {
        let (exit, _, err) = retrial(&line.split(' ').collect::<Vec<_>>());
        assert_eq!(exit, Exit::BadInput);
        assert_has(&err, &[&format!("retrial check {meant}\n")]);
    }
    assert_has(&retrial(&["check", "no.scenario.toml"]).2, &["failed to read"]);
}
