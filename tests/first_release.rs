//! What users have stored with 72c02c40, the first release, still opens whole. The README of the fixtures says how they were written.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, thread};

use kafka_protocol::error::ParseResponseErrorCode;
use kafka_protocol::messages::{DescribeTransactionsRequest, TransactionalId};
use retrial::Sim;
use retrial_client::Consumer;
use retrial_config::{ConsumerConfig, Settings, Side};
use retrial_env::{Address, Env};
use retrial_types::{BrokerId, Offset, TopicPartition};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::HANG_GUARD;
use crate::serve::client;
use crate::serve::process::{Served, guarded};

/// A copy of the fixtures, because opening may change them.
struct Stored(TempDir);

impl Stored {
    fn new() -> Self {
        let stored = Stored(tempfile::tempdir().unwrap());
        let fixtures =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/written-by-72c02c40/.");
        assert!(
            Command::new("cp")
                .arg("-R")
                .arg(fixtures)
                .arg(stored.0.path())
                .status()
                .unwrap()
                .success()
        );
        stored
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Runs a command there. Returns its exit code, its standard output and its standard error.
    fn run(&self, command: &mut Command) -> (Option<i32>, String, String) {
        command.current_dir(self.0.path()).env("NO_COLOR", "1");
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let output = guarded(move || child.wait_with_output().unwrap());
        let [out, err] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        (output.status.code(), out, err)
    }

    fn retrial(&self, args: &[&str]) -> (Option<i32>, String, String) {
        self.run(Command::new(env!("CARGO_BIN_EXE_retrial")).args(args))
    }
}

fn consumer(env: &Env, bootstrap: &[Address], group: &str, isolation: &str) -> Consumer {
    let settings =
        [("group.id", group), ("isolation.level", isolation), ("enable.auto.commit", "false")];
    let config =
        ConsumerConfig::from_settings(&Settings::from_pairs(Side::Consumer, settings).unwrap());
    Consumer::new(env, bootstrap, config.unwrap(), None).unwrap()
}

/// Returns the records from the start of the partition to the offset `last`, as `OFFSET KEY VALUE HEADER`.
async fn records(mut consumer: Consumer, partition: &TopicPartition, last: i64) -> Vec<String> {
    consumer.assign([partition.clone()]).await.unwrap();
    consumer.seek(partition, Offset(0)).unwrap();
    let (mut all, mut offset) = (Vec::new(), -1);
    while offset < last {
        let polled = consumer.poll(HANG_GUARD).await.unwrap();
        assert!(!polled.is_empty(), "no more records after {all:?}");
        for (_, record) in polled.iter() {
            let headers = record.headers.iter().map(|header| &header.value);
            let parts = [&record.key, &record.value].into_iter().chain(headers).flatten();
            let parts = Vec::from_iter(parts.map(|bytes| str::from_utf8(bytes).unwrap()));
            offset = record.offset.0;
            all.push(format!("{offset} {}", parts.join(" ")));
        }
    }
    all
}

/// Returns the state of a transactional id, once its coordinator has loaded it.
async fn transaction_state(env: &Env, bootstrap: &[Address], id: &'static str) -> String {
    let request = DescribeTransactionsRequest::default()
        .with_transactional_ids(vec![TransactionalId(id.into())]);
    let (admin, deadline) = (client::admin(env, bootstrap), env.clock.now() + HANG_GUARD);
    loop {
        let response = admin.request_once(BrokerId(1), &request).await.unwrap();
        let state = &response.transaction_states[0];
        match state.error_code.err() {
            None => return state.transaction_state.to_string(),
            Some(error) => assert!(error.is_retriable() && env.clock.now() < deadline, "{error}"),
        }
    }
}

#[test]
fn a_data_directory_has_its_records_transactions_and_offsets() {
    // The files are older on every day, and nothing in them may expire. Their topic has `retention.ms=-1`.
    let settings = [
        "--set=offsets.retention.minutes=2147483647",
        "--set=transaction.remove.expired.transaction.cleanup.interval.ms=2147483647",
    ];
    let stored = Stored::new();
    let served = Served::start_in(&stored.path("data"), 1, &settings);
    client::run(async |env| {
        let orders = TopicPartition::new(client::TOPIC, 0);
        let consumer = |group, isolation| consumer(&env, &served.addresses, group, isolation);
        let mut all = vec![
            "0 k0 plain-0 shop",
            "1 k1 plain-1 shop",
            "2 k2 plain-2 shop",
            "3 k0 committed-0",
            "4 k1 committed-1",
            "6 k0 aborted-0",
            "7 k1 aborted-1",
            "9 k0 last",
        ];
        assert_eq!(records(consumer("new", "read_uncommitted"), &orders, 9).await, all);
        all.retain(|record| !record.contains("aborted"));
        assert_eq!(records(consumer("new", "read_committed"), &orders, 9).await, all);
        // The transactions have sent billing's offsets: 1, and then 3 in the one that was aborted.
        for (group, offset) in [("shop", 2), ("billing", 1)] {
            let mut consumer = consumer(group, "read_committed");
            let committed = consumer.committed(std::slice::from_ref(&orders)).await.unwrap();
            assert_eq!(committed[&orders], Some(Offset(offset)), "{group}");
        }
        assert_eq!(transaction_state(&env, &served.addresses, "billing-1").await, "CompleteCommit");
        // The log goes on after the marker of the last transaction.
        let producer = client::producer(&env, &served.addresses);
        producer.send(client::record(7)).await.unwrap().await.unwrap();
        let all = records(consumer("new", "read_committed"), &orders, 11).await;
        assert_eq!(all[5..], ["9 k0 last", "11 7 7"]);
    });
    served.stop();
}

#[test]
fn a_trace_opens_and_says_that_its_trial_may_differ() {
    let stored = Stored::new();
    let text = fs::read_to_string(stored.path("small.trace")).unwrap();
    let header: Value = serde_json::from_str(text.lines().next().unwrap()).unwrap();
    let (code, out, err) = stored.retrial(&["replay", "small.trace"]);
    let warning = "warning: small.trace was written by an earlier build of retrial 0.1.0, and this is another version";
    assert!(err.starts_with(warning) && err.contains("its trial may differ"), "{err}");
    // Its plan runs with its seed, and is compared with its digest.
    for part in [
        "billing/1 crashed",
        "processed-at-least-once  billing  holds: 3 records checked under 1 client crash",
        "retrial run small.scenario.toml --seed 7",
        header["digest"].as_str().unwrap(),
    ] {
        assert!(out.contains(part), "no `{part}` in:\n{out}");
    }
    assert_eq!(code, Some(if out.contains("the same trace again") { 0 } else { 3 }), "{out}");
}

#[test]
fn a_scenario_has_its_contract() {
    let stored = Stored::new();
    let plan = Sim::load(stored.path("billing.scenario.toml")).scenario().plan;
    let expected = json!({
        "ids": { "input": ["value.id"] },
        "require": { "POST payments/charge": "at-least-once", "topic invoices": "at-least-once" },
        "waive": { "the partition of a new or null key": "no earlier record shows where it belongs" },
        "permit": { "topic *": { "when": "bad-record", "reason": "a dead letter" } },
        "causes": [
            {
                "sample": "input",
                "output": "POST payments/charge",
                "content": { "path": "/charge", "value.amount": "25", "value.id": "{value.id}" },
            },
            {
                "sample": "input",
                "output": "topic invoices",
                "content": { "key": "{value.id}", "value.order": "{value.id}", "value.total": "25" },
            },
        ],
    });
    assert_eq!(json!(plan.contract), json!({ "billing": expected }));
    assert_eq!(json!(plan.groups["billing"].program), json!(["python3", "billing.py"]));
    let input = &plan.producers["input"];
    assert_eq!((input.records, json!(input.every)), (40, json!("0s..400ms")));
}

#[test]
fn the_reports_of_shards_merge() {
    let (code, out, err) =
        Stored::new().retrial(&["merge", "--json", "shard-0.json", "shard-1.json"]);
    assert_eq!(code, Some(1), "{err}");
    let report: Value = serde_json::from_str(&out).unwrap();
    let fields = |list: &str, names: &[&str]| {
        let all = report[list].as_array().unwrap().iter();
        Value::from_iter(all.map(|it| Value::from_iter(names.iter().map(|name| it[name].clone()))))
    };
    let findings = json!([
        ["committed-before-processing", 8, ["SIGKILL", "a connection reset"]],
        ["key-not-kept", 19, ["no fault at all"]],
        ["retry-duplicate", 4, ["a connection reset"]],
    ]);
    assert_eq!(fields("findings", &["cause", "rounds", "under"]), findings);
    let outputs = json!([
        ["POST payments/charge", "lost"],
        ["topic invoices", "lost-and-duplicated"],
        ["stderr", "best-effort"],
    ]);
    assert_eq!(fields("outputs", &["name", "verdict"]), outputs);
    assert_eq!(report["coverage"]["faults"], json!({ "planned": 98, "tried": 19 }));
    assert_eq!(report["findings"][0]["location"]["code"][0]["line"], 17);
}

/// It runs itself as a child process, whose package directory is the copy. The regression file has this test's name.
#[test]
fn the_seeds_of_a_regression_file_run_first() {
    const BAD_SEED: &str = "BAD_SEED";
    if let Ok(bad) = env::var(BAD_SEED) {
        let sim = Sim::new(1).topic("orders", 1).producer("shop", "orders", 1);
        let stats = sim
            .expect_that("the seed is good", move |run| run.seed().to_string() != bad)
            .check(0..1);
        assert_eq!(stats.trials, 3);
        return;
    }
    let stored = Stored::new();
    for (bad, result) in
        [("none", "1 passed"), ("417", "seed 417 failed"), ("23", "seed 23 failed")]
    {
        let mut test = Command::new(env::current_exe().unwrap());
        test.args(["--exact", thread::current().name().unwrap()]).env_clear();
        let (_, out, _) =
            stored.run(test.env("CARGO_MANIFEST_DIR", stored.0.path()).env(BAD_SEED, bad));
        assert!(out.contains(result), "{out}");
    }
}
