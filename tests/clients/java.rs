//! Kafka's own client, its tool for transactions, and Kafka Streams.

use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::sync::mpsc;

use super::environment::{self, sources};
use super::program::Process;
use super::{broker::Broker, program};

/// Number of words that the Streams application counts: enough for one fault of each kind.
const WORDS: &str = "2000";

#[test]
#[ignore = "needs Python, Java and Maven"]
fn transactions_of_javas_client_and_tool_are_as_with_kafka() {
    let python = environment::python();
    let java = environment::java_client();
    // Without verification, as before Kafka 3.6, a client can leave a hanging transaction.
    let off = "transaction.partition.verification.enable=false";
    let broker = Broker::start_with(&["--set", off]);
    let address = &broker.listening;
    let printed = program::run(program::java(&java, "Transactions").arg(address)).unwrap();
    let hang = sources().join("java/hanging.py");
    program::run(program::python(&python, &hang).arg(address)).unwrap();
    let hung =
        program::run(program::java(&java, "Transactions").args([address, "hanging"])).unwrap();
    insta::assert_snapshot!(printed + &hung);
}

/// The snapshot was recorded from Apache Kafka 4.4.
#[test]
#[ignore = "needs Java and Maven"]
fn a_share_group_of_javas_client_and_tool_is_as_with_kafka() {
    let java = environment::java_client();
    let mut broker = Broker::start_with(&[
        "--set",
        "group.share.heartbeat.interval.ms=200",
        "--set",
        "group.share.min.heartbeat.interval.ms=200",
    ]);
    let run = |broker: &Broker, part: &str| {
        program::run(program::java(&java, "Shares").args([broker.listening.as_str(), part]))
            .unwrap()
    };
    let before = run(&broker, "before");
    broker.restart();
    insta::assert_snapshot!(before + &run(&broker, "after"));
}

/// The application and the broker are killed in turn. Each word must be counted exactly once regardless.
#[test]
#[ignore = "needs Java and Maven"]
fn kafka_streams_counts_each_word_once_through_kills_and_restarts() {
    let java = environment::java_client();
    let mut broker = Broker::start_with(&["--set", "group.min.session.timeout.ms=1000"]);
    let state = tempfile::tempdir().unwrap();
    let address = broker.listening.clone();
    let count = || {
        let mut command = program::java(&java, "WordCount");
        command.arg(&address).arg(state.path());
        Process::start(&mut command)
    };
    let mut judge = program::java(&java, "Judge");
    judge.args([&address, WORDS]).stdout(Stdio::piped());
    let mut judge = Process::start(&mut judge);
    let lines = BufReader::new(judge.0.stdout.take().unwrap()).lines();
    let (say, printed) = mpsc::channel();
    std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| say.send(line)));
    assert_eq!(printed.recv_timeout(crate::HANG_GUARD).unwrap(), "ready");
    let mut application = count();
    let mut last = String::new();
    for turn in 0.. {
        let Ok(line) = printed.recv_timeout(crate::HANG_GUARD) else { break };
        let counted = line.starts_with("counted");
        last = line;
        match turn % 3 {
            _ if !counted => continue,
            0 => drop(application),
            1 => application.stop(),
            _ => {
                broker.restart();
                continue;
            }
        }
        application = count();
    }
    assert_eq!(last, "every word is counted once: true");
}
