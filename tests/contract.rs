//! `retrial check` from discovery to a saved contract, on a program that needs nothing but this test's own binary.

use std::{env, fs, io::Write as _, path::Path, process::Command, time::Duration};

use retrial_client::Consumer;
use retrial_config::{ConsumerConfig, Settings, Side};
use retrial_env::Address;
use retrial_types::TopicName;

use crate::{discovery::assert_has, worlds::in_the_real_world};

/// The test that is the program.
const PROGRAM: &str = "contract::a_saved_contract";

/// Prints each order, and appends it to the files that `outputs.txt` names. With `early` among them, it commits first.
fn billing() {
    let settings = fs::read_to_string("outputs.txt").unwrap();
    let (early, files): (Vec<_>, Vec<_>) = settings.split(' ').partition(|word| *word == "early");
    let servers = env::var("KAFKA_BOOTSTRAP_SERVERS").unwrap();
    let servers: Vec<_> = servers
        .split(',')
        .filter_map(|address| address.rsplit_once(':'))
        .map(|(host, port)| Address::new(host, port.parse().unwrap()))
        .collect();
    let pairs = [
        ("group.id", "billing"),
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
    ];
    let config =
        ConsumerConfig::from_settings(&Settings::from_pairs(Side::Consumer, pairs).unwrap());
    in_the_real_world(1, async |env| {
        let mut consumer = Consumer::new(&env, &servers, config.unwrap(), None).unwrap();
        consumer.subscribe([TopicName::from("orders")], None).await.unwrap();
        loop {
            let polled = consumer.poll(Duration::from_secs(5)).await.unwrap();
            for (_, order) in polled.iter() {
                let line = [b"\ncharged ", order.value.as_deref().unwrap(), b"\n"].concat();
                std::io::stdout().write_all(&line).unwrap();
            }
            if !polled.is_empty() && !early.is_empty() {
                consumer.commit_sync(None).await.unwrap();
            }
            for (_, order) in polled.iter() {
                for name in &files {
                    let mut file =
                        fs::File::options().create(true).append(true).open(name).unwrap();
                    file.write_all(&[order.value.as_deref().unwrap(), b"\n"].concat()).unwrap();
                }
            }
            if !polled.is_empty() {
                consumer.commit_sync(None).await.unwrap();
            }
        }
    });
}

/// Runs a check of a version of the program, and returns what it printed.
#[track_caller]
fn check(directory: &Path, version: &str, arguments: &[&str], code: i32) -> String {
    fs::write(directory.join("outputs.txt"), version).unwrap();
    let mut command = Command::new("timeout");
    command.arg(crate::HANG_GUARD.as_secs().to_string()).arg(env!("CARGO_BIN_EXE_retrial"));
    let fast = ["check", "--env=IS_BILLING=1", "--only=kill", "--pairs=0", "--fail-fast"];
    let output = command.args(fast).args(arguments).current_dir(directory).output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    printed
}

#[test]
fn a_saved_contract_fails_a_bug_passes_its_fix_and_notices_an_edit() {
    // The simulation runs this very test as its program.
    if env::var_os("IS_BILLING").is_some() {
        return billing();
    }
    let directory = tempfile::tempdir().unwrap();
    let check =
        |version, arguments: &[&str], code| check(directory.path(), version, arguments, code);
    let saved = || fs::read_to_string(directory.path().join("billing.toml")).unwrap();
    let program = env::current_exe().unwrap();
    let sample = r#"--records={"id": "ORD-10482", "amount": 25}"#;
    let write = [sample, "--write=billing.toml", "--", program.to_str().unwrap(), PROGRAM];
    let next = "retrial check billing.toml --only kill --pairs 0 --fail-fast --env IS_BILLING=1";
    assert_has(&check("early invoices.jsonl receipts.jsonl", &write, 0), &[next]);
    let first = saved();
    assert!(first.contains(r#""{value.id}""#), "{first}");

    let bug = check("early invoices.jsonl receipts.jsonl", &["billing.toml"], 1);
    assert!(bug.contains("billing loses work (committed-before-processing)"), "{bug}");
    check("invoices.jsonl receipts.jsonl", &["billing.toml"], 0);
    check("invoices.jsonl receipts.jsonl", &["--write=billing.toml", "--seed=7"], 0);
    assert_eq!(saved(), first, "it depends on neither the seed nor the time of a commit");

    let edit = check("invoices.jsonl", &["billing.toml"], 1);
    assert!(edit.contains("gone: file receipts.jsonl"), "{edit}");
    let diff = check("invoices.jsonl", &["--write=billing.toml"], 0);
    assert!(
        diff.contains("-output = \"file receipts.jsonl\"") && !saved().contains("receipts"),
        "{diff}"
    );
    check("invoices.jsonl", &["billing.toml"], 0);
}

#[test]
fn a_hand_written_effect_hides_the_loss_of_no_other_output() {
    let directory = tempfile::tempdir().unwrap();
    let scenario = format!(
        r#"scenario = 1
title = "An effect that comes before the commit"
topics.orders = {{}}
producers.shop = {{ topic = "orders", records = 20, value = "order-{{i}}" }}
[groups.billing]
topics = ["orders"]
program = [{:?}, "{PROGRAM}"]
env.IS_BILLING = "${{env:IS_BILLING}}"
effect = {{ line = "charged {{record}}" }}
"#,
        env::current_exe().unwrap()
    );
    fs::write(directory.path().join("billing.toml"), scenario).unwrap();
    let check = |flags: &[&str], code| {
        check(directory.path(), "early invoices.jsonl", &[&["billing.toml"], flags].concat(), code)
    };
    let report = check(&[], 1);
    assert!(report.contains("file invoices.jsonl: lost"), "{report}");
    check(&[r#"--set=contract.billing.waive."*"="only the charge matters""#], 0);
}

/// Runs `retrial review` with these lines as its input, and returns what it printed.
#[track_caller]
fn review(directory: &Path, arguments: &[&str], input: &str, code: i32) -> String {
    let keys = tempfile::NamedTempFile::new().unwrap();
    fs::write(&keys, input).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
    command.arg("review").args(arguments).stdin(keys.reopen().unwrap());
    let output = command.current_dir(directory).output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    printed
}

#[test]
fn a_question_precedes_the_faults_and_its_review_creates_a_scenario_that_passes() {
    let temporary = tempfile::tempdir().unwrap();
    let (directory, program) = (temporary.path(), env::current_exe().unwrap());
    let arguments = [
        r#"--records={"topic": "orders", "payload": {"id": "ORD-10482"}}"#,
        r#"--records={"topic": "refunds", "payload": {"id": "REF-20917"}}"#,
        "--set=topics.orders.partitions=2",
        "--expect=file invoices.jsonl=at-least-once",
        "--",
        program.to_str().unwrap(),
        PROGRAM,
    ];
    let report = check(directory, "invoices.jsonl", &arguments, 1);
    assert_has(&report, &["FAIL  1 question", "retrial review retrial-out/billing\n"]);
    // The first fault causes a duplicate.
    let early = &report[report.find(" QUESTION [").unwrap()..report.find(" ALLOWED [").unwrap()];
    assert_has(early, &["This was not tested. Does that matter?", r#"waive."input refunds""#]);

    let file = directory.join("billing.scenario.toml");
    for input in ["", "s\n", "yes\n"] {
        assert_has(&review(directory, &[], input, 0), &["Answered 0 of 1"]);
        assert!(!file.exists());
    }
    fs::write(&file, "mine").unwrap();
    assert_has(&review(directory, &["--accept=all"], "", 2), &["is not overwritten", "--write"]);
    let next = "check new.toml --expect 'file invoices.jsonl=at-least-once' --env IS_BILLING\n";
    assert_has(&review(directory, &["--write=new.toml"], "what?\na\n", 0), &[next]);
    assert_has(&fs::read_to_string(directory.join("new.toml")).unwrap(), &["partitions = 2"]);
    check(directory, "invoices.jsonl", &["new.toml"], 0);
}
