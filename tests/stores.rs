//! The outputs that are recorded for PostgreSQL and Redis.
//!
//! The programs print each command before they send it, so a snapshot also shows that its outputs precede its response.

use std::{fs, path::Path, process::Command};

use serde_json::Value;

/// Runs a variant of a scenario in `fixtures/stores`, and compares its outputs with a snapshot.
pub(crate) fn assert_outputs(scenario: &str, variant: &str) {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/stores");
    let directory = tempfile::tempdir().unwrap();
    let trace = directory.path().join("trace");
    let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(["run", &format!("{scenario}.scenario.toml"), "--variant", variant, "--trace"])
        .arg(&trace)
        .current_dir(fixtures)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let trace = fs::read_to_string(trace).unwrap();
    let events = trace.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let lines: Vec<_> = events.filter_map(|it| describe(&it)).collect();
    insta::with_settings!({ prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_snapshot!(format!("{scenario}-{variant}"), lines.join("\n"));
    });
}

/// Returns a client's printed line, or an indented output. An incidental field is only its name, in brackets.
fn describe(event: &Value) -> Option<String> {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    if event["event"] == "printed" && event["node"] == "shop" {
        return Some(text(&event["line"]));
    }
    if event["event"] != "output" || event["node"] == event["by"] && event["medium"] == "printed" {
        return None;
    }
    let change = match event["change"].as_object().and_then(|it| it.iter().next()) {
        Some((change, key)) => format!("{change}({})", text(key)),
        None => text(&event["change"]),
    };
    let fields = event["content"]["fields"].as_array().unwrap().iter().map(|field| {
        match field.get("is_incidental") {
            Some(_) => format!(" [{}]", text(&field["name"])),
            None => format!(" {}={}", text(&field["name"]), text(&field["value"])),
        }
    });
    let [by, destination, medium] = ["by", "destination", "medium"].map(|it| text(&event[it]));
    Some(format!("    {by} -> {destination} ({medium}): {change}{}", fields.collect::<String>()))
}

#[test]
#[ignore = "needs PostgreSQL"]
fn each_committed_change_of_a_row_is_an_output() {
    assert_outputs("postgres", "base");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn replication_dumps_and_migrations_do_not_see_the_capture() {
    assert_outputs("postgres", "invisible");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn rows_that_a_recovery_takes_are_lost() {
    assert_outputs("postgres", "recovery");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_commit_just_before_a_power_loss_keeps_its_writer() {
    assert_outputs("postgres", "unreported");
}

#[test]
#[ignore = "needs Redis"]
fn each_effective_write_to_a_key_is_an_output() {
    assert_outputs("redis", "base");
}

#[test]
#[ignore = "needs Redis"]
fn an_element_is_seen_although_a_blocked_client_takes_it_at_once() {
    assert_outputs("redis", "blocked");
}

#[test]
#[ignore = "needs Redis"]
fn keys_that_a_restart_takes_are_lost() {
    assert_outputs("redis", "recovery");
}

#[test]
#[ignore = "needs Redis"]
fn keys_that_a_failover_takes_are_lost() {
    assert_outputs("redis", "failover");
}
