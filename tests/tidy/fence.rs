//! The determinism fence: code must not use anything that makes two runs of one seed differ.
//!
//! `.clippy.toml` bans the calls; this rule bans the names, so that it already finds an import.

use super::{Source, Violation, assert_none, check_all_files};

/// A banned name, the paths where it is allowed, and what to use instead.
const FENCED: &[(&str, &[&str], &str)] = &[
    ("std::time::Instant", &["src/real", "src/cli"], "env::Instant"),
    (
        "SystemTime",
        &["src/real", "src/cli", "src/programs/processes/cache"],
        "env.clock.wall_time()",
    ),
    (
        "std::thread",
        &[
            "src/real",
            "src/cli",
            "src/library",
            "src/sim/harness",
            "src/sim/tasks",
            "src/programs/host/runner",
            "src/testbed/trial/runner",
        ],
        "env.tasks",
    ),
    (
        "std::fs",
        &[
            "src/real",
            "src/cli",
            "src/programs/trap",
            "src/programs/kernel",
            "src/testbed/scenario/files",
            "src/programs/check/locate/sources",
        ],
        "env.disk",
    ),
    (
        "std::env::",
        &[
            "src/real",
            "src/cli",
            "src/main",
            "src/sim/build",
            "src/harness",
            "src/programs/trap",
            "src/programs/kernel",
            "src/programs/processes/directories",
            "src/programs/processes/java",
            "src/programs/processes/cache",
            "src/programs/apache",
        ],
        "the plan or the command line",
    ),
    (
        "std::net",
        &[
            "src/real",
            "src/cli",
            "src/programs/trap",
            "src/programs/kernel",
            "src/programs/sinks/http/relay",
            "src/programs/apache",
        ],
        "env.network",
    ),
    (
        "Command::new",
        &["src/cli", "src/harness", "src/library/program", "src/programs/kernel/reaper"],
        "retrial_kernel::host_command",
    ),
    ("tokio::net", &["src/real"], "env.network"),
    ("tokio::fs", &["src/real"], "env.disk"),
    ("tokio::time", &["src/real"], "env.clock"),
    ("tokio::task", &["src/real", "src/sim/tokio_rng"], "env.tasks"),
    ("tokio::spawn", &["src/real"], "env.tasks"),
    ("tokio::runtime", &["src/real", "src/cli", "src/sim/tokio_rng"], "env.tasks"),
    ("tokio::signal", &["src/real", "src/cli"], "cli"),
    ("madsim::", &["src/sim"], "`env`; only sim/ may depend on madsim"),
    ("rand::rng()", &[], "env.rng.stream(name)"),
    ("Uuid::new_v4", &[], "bytes from env.rng"),
    ("thread_rng", &[], "env.rng.stream(name)"),
    // `watch` wakes its waiters in a random order; tokio's other primitives are FIFO.
    ("sync::watch", &["src/real", "src/cli"], "kafka::broker::runtime::signal"),
    ("watch::channel", &["src/real", "src/cli"], "kafka::broker::runtime::signal"),
];

fn rule(source: &Source) -> Vec<Violation> {
    // The library's help names what the user's code must avoid.
    if source.is_test() || source.is_in("src/library/explain") {
        return Vec::new();
    }
    let mut violations = Vec::new();
    for (number, line) in source.lines_outside_tests() {
        let code = line.split("//").next().unwrap_or_default();
        for (word, allowed, instead) in FENCED {
            if code.contains(word) && !allowed.iter().any(|place| source.is_in(place)) {
                violations.push(source.violation(number, &format!("`{word}` here: use {instead}")));
            }
        }
    }
    violations
}

/// Without `biased;`, `select!` picks a branch with tokio's own random generator, which the seed does not control.
fn select_rule(source: &Source) -> Vec<Violation> {
    // A world with the user's code seeds that generator, which `sims/client.rs` tests.
    if source.is_in("tests/tidy") || source.is_in("sims/client") {
        return Vec::new();
    }
    let lines: Vec<_> = source.text.lines().collect();
    let unbiased = |index: &usize| {
        let call = lines[*index].trim_end();
        call.contains("select!") && call.ends_with('{') && {
            let next = lines.get(index + 1).map_or("", |line| line.trim());
            next != "biased;"
        }
    };
    let found = (0..lines.len()).filter(unbiased);
    found.map(|index| source.violation(index + 1, "`select!` must begin with `biased;`")).collect()
}

/// The sans-I/O state machines must not contain `async` or `.await`.
fn sans_io_rule(source: &Source) -> Vec<Violation> {
    let sans_io = [
        "src/kafka/controller",
        "src/kafka/coordinator",
        "src/kafka/raft",
        "src/kafka/replica",
        "src/kafka/types",
        "src/testbed/verdicts",
        "src/testbed/guarantees",
        "src/testbed/invariants",
        "src/testbed/model",
    ];
    if !sans_io.iter().any(|place| source.is_in(place)) {
        return Vec::new();
    }
    let waits = |line: &str| {
        // This excludes names such as `.awaiting_join`.
        let after = line.split_once(".await").map(|(_, after)| after);
        line.contains("async ")
            || after
                .is_some_and(|after| !after.starts_with(|c: char| c.is_alphabetic() || c == '_'))
    };
    let code =
        source.lines_outside_tests().filter(|(_, line)| !line.trim_start().starts_with("//"));
    let found = code.filter(|(_, line)| waits(line));
    found
        .map(|(number, _)| source.violation(number, "a sans-I/O module must not be async"))
        .collect()
}

/// Checkers query the model, so that each piece of state is derived once. Only the contents of each replica's log are
/// replayed outside of it.
fn model_rule(source: &Source) -> Vec<Violation> {
    let checkers = ["verdicts", "guarantees", "invariants"];
    if source.is_test()
        || source.is_in("src/testbed/invariants/replicas/model")
        || !checkers.iter().any(|name| source.is_in(&format!("src/testbed/{name}")))
    {
        return Vec::new();
    }
    let found = source.lines_outside_tests().filter(|(_, line)| line.contains("history.events"));
    found
        .map(|(number, _)| source.violation(number, "query the model, not the raw events"))
        .collect()
}

/// The runner queries the model too. Only the triggers of steps, clients and inspections look into recorded events,
/// and the observer of a program, which tells its wire what has been processed.
fn runner_rule(source: &Source) -> Vec<Violation> {
    let triggers = [
        "src/testbed/trial/watch",
        "src/testbed/trial/runner/chaos/moments",
        "src/testbed/trial/acts",
        "src/testbed/trial/nemesis/board",
        "src/testbed/trial/nemesis/watches",
        "src/programs/host/machine",
        "src/programs/host/inspection",
    ];
    if source.is_test()
        || ![
            "testbed/trial",
            "testbed/machines",
            "programs/processes",
            "programs/host",
            "programs/apache",
        ]
        .iter()
        .any(|name| source.is_in(&format!("src/{name}")))
        || triggers.iter().any(|place| source.is_in(place))
    {
        return Vec::new();
    }
    let is_feed = ["workload/progress.rs", "nemesis/act.rs", "runner/attribute.rs"]
        .iter()
        .any(|it| source.path.ends_with(it));
    let folds = |line: &str| {
        line.contains("event.kind")
            || line.replace("history.events.last()", "").contains("history.events")
            || (line.contains("Watcher for") && !is_feed)
    };
    let found = source.lines_outside_tests().filter(|(_, line)| folds(line));
    found
        .map(|(number, _)| source.violation(number, "fold events in `Timelines`, and query that"))
        .collect()
}

#[test]
fn the_runner_queries_the_model() {
    assert_none(&check_all_files(runner_rule));
    let text =
        "impl Watcher for A {}\nfn f() { match &event.kind {} }\nfn g() { history.events.iter() }";
    assert_eq!(runner_rule(&Source::new("src/testbed/trial/a.rs", text)).len(), 3);
}

#[test]
fn checkers_query_the_model() {
    assert_none(&check_all_files(model_rule));
    let scans =
        Source::new("src/testbed/verdicts/diagnosis/a.rs", "fn f() { case.history.events.iter() }");
    assert_eq!(model_rule(&scans).len(), 1);
}

#[test]
fn nothing_bypasses_env() {
    assert_none(&check_all_files(rule));
}

#[test]
fn every_select_is_biased() {
    assert_none(&check_all_files(select_rule));
}

#[test]
fn state_machines_are_not_async() {
    assert_none(&check_all_files(sans_io_rule));
}

#[test]
fn a_violation_of_the_fence_is_detected() {
    let source = Source::new("src/kafka/a.rs", "//! A.\nuse std::time::Instant;\nuse std::fs;");
    assert_eq!(rule(&source).len(), 2);
    let source = Source::new("src/kafka/a.rs", "//! A.\nuse tokio::sync::watch;");
    assert_eq!(rule(&source).len(), 1);
    let call = concat!("fn f() { tokio::sel", "ect! {\n x = y => {} } }");
    assert_eq!(select_rule(&Source::new("src/a.rs", call)).len(), 1);
    let waits = Source::new("src/kafka/coordinator/a.rs", "async fn f() {}");
    assert_eq!(sans_io_rule(&waits).len(), 1);
}
