//! A project outside of this workspace that runs a scenario in its own `cargo test`.

use std::{fs, process::Command};

const MANIFEST: &str = r#"
[package]
name = "shop"
version = "0.1.0"
edition = "2024"

[lib]
path = "shop.rs"

[dev-dependencies]
retrial-harness = { path = "RETRIAL/src/harness" }

[workspace]
"#;

const TESTS: &str = r#"
#[test]
fn holds() {
    retrial_harness::scenario("shop.scenario.toml", 1..=2);
}

#[test]
fn breaks() {
    retrial_harness::scenario("lost.scenario.toml", 1..=2);
}
"#;

const SCENARIO: &str = r#"
scenario = 1
title = "A shop writes ten records"

[topics.orders]

[producers.shop]
topic = "orders"
records = 10

[[expect]]
fact = "acked"
of = "shop"
is = "10"
"#;

#[test]
fn a_project_of_somebody_else_runs_scenarios_without_flags_for_its_build() {
    let home = tempfile::tempdir().unwrap();
    let write = |file: &str, text: &str| fs::write(home.path().join(file), text).unwrap();
    write("Cargo.toml", &MANIFEST.replace("RETRIAL", env!("CARGO_MANIFEST_DIR")));
    write("shop.rs", TESTS);
    write("shop.scenario.toml", SCENARIO);
    write("lost.scenario.toml", &SCENARIO.replace("\"10\"", "\"11\""));
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["test", "--offline", "--lib"]).current_dir(home.path());
    let output = cargo.env("RETRIAL", env!("CARGO_BIN_EXE_retrial")).output().unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(printed.contains("test holds ... ok"), "{printed}");
    assert!(printed.contains("test breaks ... FAILED"), "{printed}");
    assert!(printed.contains("lost.scenario.toml failed"), "{printed}");
    assert!(printed.contains("expected = 11, but it was 10"), "{printed}");
}
