//! `run.tune-runtimes` for Python: trials load compiled modules, and never those of an earlier command.

use std::{fs, process::Command};

use crate::clients::environment::python;

const PROGRAM: &str = r#"
import os, words
from confluent_kafka import Consumer
print("compiled:", os.path.exists(words.__cached__))
consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "group.id": "billing", "auto.offset.reset": "earliest"})
consumer.subscribe(["orders"])
while True:
    if record := consumer.poll(1):
        print(words.VERB, record.value().decode())
"#;

const SCENARIO: &str = r#"scenario = 1
title = "A tuned interpreter"
run.tune-runtimes = true
topics.orders = {}
producers.shop = { topic = "orders", records = 50, value = "order-{i}" }
groups.billing = { topics = ["orders"], program = ["PYTHON", "main.py"] }
"#;

#[test]
#[ignore = "needs Python"]
fn a_trial_has_the_bytecode_of_its_own_command() {
    let project = tempfile::tempdir().unwrap();
    let write = |name, text: &str| fs::write(project.path().join(name), text).unwrap();
    write("main.py", PROGRAM);
    write("python.scenario.toml", &SCENARIO.replace("PYTHON", python().to_str().unwrap()));
    let run = |verb: &str, flags: &[&str]| {
        // On a machine all files have the same time, so Python would not notice an edit that keeps the size.
        write("words.py", &format!("VERB = '{verb}'"));
        let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
        command.args(["run", "python.scenario.toml", "--logs"]).args(flags);
        let output = command.current_dir(&project).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let first = run("charged", &[]);
    assert!(first.contains("compiled: True") && first.contains("charged order-49"), "{first}");
    let edited = run("shipped", &[]);
    assert!(edited.contains("shipped order-49"), "{edited}");
    assert_eq!(crate::jvm::digest(&run("charged", &[])), crate::jvm::digest(&first));
    let untuned = run("charged", &["--set", "run.tune-runtimes=false"]);
    assert!(untuned.contains("compiled: False"), "{untuned}");
    assert!(!project.path().join("__pycache__").exists());
}

#[test]
#[ignore = "needs Python"]
fn a_module_that_each_member_generates_is_its_own() {
    let project = tempfile::tempdir().unwrap();
    let python = python().display().to_string();
    let start = format!(r#"echo "VERB = '$HOSTNAME'" > words.py; exec {python} main.py"#);
    let scenario = SCENARIO.replace(r#""PYTHON", "main.py"]"#, r#""sh", "start.sh"], members = 2"#);
    let scenario = scenario
        .replace("orders = {}", "orders.partitions = 2")
        .replace("records = 50", "records = 20, key = '{i}'");
    for (name, text) in [("main.py", PROGRAM), ("start.sh", &start), ("s.toml", &scenario)] {
        fs::write(project.path().join(name), text).unwrap();
    }
    let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
    let output = command.args(["run", "s.toml", "--logs"]).current_dir(&project).output().unwrap();
    let report = String::from_utf8(output.stdout).unwrap();
    assert!(report.contains("billing-2 order-"), "{report}");
}
