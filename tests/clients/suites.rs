//! All programs of one client with one broker. Each program uses its own topics and groups.
//!
//! A recorder keeps their requests. The broker's decoders must understand each of them completely. The record batches
//! on the disk, and those returned to consumers, must be the ones that were sent.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, process::Command, sync::Mutex};

use bytes::Bytes;

use super::environment::{self, sources};
use super::program::{self, Ran};
use super::{broker::Broker, golden, recorder::Recorder, requests, stored};

/// How many programs run concurrently. They spend most of their time waiting for rebalances.
const AT_ONCE: usize = 4;

/// Runs every program in the directory, compares its output with the expected one, and checks the bytes. Returns the
/// requests and the compressions that occurred.
fn judge(
    directory: &str,
    tool: &Path,
    command: fn(&Path, &Path) -> Command,
) -> (Vec<Bytes>, BTreeSet<&'static str>) {
    let programs = programs(directory);
    assert!(!programs.is_empty(), "there are programs in {directory}");
    let recorder = Recorder::listen();
    let broker = Broker::start_with(&["--advertise", &recorder.address]);
    recorder.forward_to(&broker.listening);
    let waiting = Mutex::new(programs.into_iter());
    let ran = Mutex::new(BTreeMap::new());
    std::thread::scope(|scope| {
        for _ in 0..AT_ONCE {
            scope.spawn(|| {
                loop {
                    let Some(program) = waiting.lock().unwrap().next() else { return };
                    let printed = program::run(command(tool, &program).arg(&recorder.address));
                    ran.lock().unwrap().insert(program, printed);
                }
            });
        }
    });
    compare(directory, ran.into_inner().unwrap());
    let requests = recorder.requests();
    for request in &requests {
        requests::check(request).unwrap_or_else(|error| panic!("{directory}: {error}"));
    }
    let compressions = stored::check(&requests, &broker.data(), &broker.listening);
    (requests, compressions)
}

/// Runs the programs of one client, which must use every compression.
fn judge_alone(directory: &str, tool: &Path, command: fn(&Path, &Path) -> Command) {
    let (requests, compressions) = judge(directory, tool, command);
    assert_eq!(compressions, stored::every_compression(), "{directory} writes them all");
    if std::env::var_os("RETRIAL_RECORD").is_some() {
        golden::record(directory, &requests);
    }
}

fn programs(directory: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(sources().join(directory)).unwrap();
    let mut programs: Vec<_> =
        entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_file()).collect();
    programs.sort();
    programs
}

fn compare(directory: &str, ran: BTreeMap<PathBuf, Ran>) {
    let failures: String = ran.values().filter_map(|ran| ran.clone().err()).collect();
    assert!(failures.is_empty(), "{failures}");
    insta::with_settings!({ prepend_module_to_snapshot => false, omit_expression => true }, {
        for (program, printed) in ran {
            let program = program.file_stem().unwrap().to_string_lossy().into_owned();
            insta::assert_snapshot!(format!("{directory}_{program}"), printed.unwrap());
        }
    });
}

#[test]
#[ignore = "needs Python"]
fn kafka_python_finds_the_broker_it_expects() {
    judge_alone("kafka_python", &environment::python(), program::python);
}

#[test]
#[ignore = "needs Python"]
fn librdkafka_finds_the_broker_it_expects() {
    judge_alone("librdkafka", &environment::python(), program::python);
}

#[test]
#[ignore = "needs Python"]
fn aiokafka_finds_the_broker_it_expects() {
    judge_alone("aiokafka", &environment::python(), program::python);
}

#[test]
#[ignore = "needs Node.js"]
fn kafkajs_finds_the_broker_it_expects() {
    judge_alone("kafkajs", &environment::node_modules(&sources()), program::node);
}

#[test]
#[ignore = "needs kcat"]
fn kcat_finds_the_broker_it_expects() {
    judge_alone("kcat", &environment::kcat(), |_, program| program::shell(program));
}

#[test]
#[ignore = "needs Python"]
fn clients_of_several_makes_share_a_group_and_a_topic() {
    judge("together", &environment::python(), program::python);
}
