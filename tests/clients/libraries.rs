//! Simulated clients must commit the same offsets as the real ones. Each way of reading a topic runs once with the
//! client library and `retrial serve`, and once in the simulation. Both end in the same way, and then the committed
//! offsets are compared.

use std::{path::Path, process::Command, sync::Mutex};

use retrial_config::{ClientLibrary, ProducerConfig, Settings, Side};
use retrial_history::{GroupChange, MachineEvent};
use retrial_scenario::Scenario;
use retrial_trial::run_trial;

use super::environment::{self, sources};
use super::{broker::Broker, program};

/// The ways of reading: the client library, the step in the plan's loop, and the name in `consume.py`.
const READINGS: [(&str, &str, &str); 3] = [
    ("kafka-python", "poll", "kafka-python-poll"),
    ("kafka-python", "next", "kafka-python-next"),
    ("librdkafka", "poll", "librdkafka"),
];
const KEYS: [&str; 7] = ["a", "bb", "ccc", "dddd", "eeeee", "x y", "é"];
/// What `produce.py` takes for a record without a key.
const NO_KEY: &str = "-";

/// One test case: an application that reads ten records, and terminates while processing record 3.
struct Case {
    library: &'static str,
    step: &'static str,
    reading: &'static str,
    /// `auto`, or `loop`: a commit after each record.
    commit: &'static str,
    /// `kill`, or `close`: the program leaves its loop and closes the client.
    end: &'static str,
}

impl Case {
    fn all(readings: &[(&'static str, &'static str, &'static str)]) -> Vec<Case> {
        let mut all = Vec::new();
        for (library, step, reading) in readings.iter().copied() {
            for (commit, end) in
                [("auto", "kill"), ("auto", "close"), ("loop", "kill"), ("loop", "close")]
            {
                all.push(Case { library, step, reading, commit, end });
            }
        }
        all
    }

    fn group(&self) -> String {
        format!("{}.{}.{}", self.reading, self.commit, self.end)
    }

    /// Returns the group's committed offset after the simulated program has ended.
    fn simulated(&self) -> i64 {
        let Case { library, step, commit, end, .. } = self;
        let process = if *commit == "auto" { "process" } else { "process+commit" };
        let (auto, fault) = (*commit == "auto", if *end == "kill" { "crash" } else { "throw" });
        let text = format!(
            r#"
            scenario = 1
            title = "A program ends while it processes record 3"
            kafka = "4.1"
            [run]
            seed = 1
            end = "quiescent"
            limit = "10m"
            [cluster]
            brokers = 1
            [cluster.config]
            offsets.topic.replication.factor = 1
            [topics.ten]
            partitions = 1
            [producers.shop]
            topic = "ten"
            records = 10
            [groups.billing]
            topics = ["ten"]
            client = "{library}"
            start = {{ when = "done", of = "shop" }}
            [groups.billing.app]
            loop = ["{step}", "{process}"]
            process = "100ms"
            on-error = "close"
            [groups.billing.config]
            enable.auto.commit = {auto}
            auto.commit.interval.ms = 50
            auto.offset.reset = "earliest"
            [[step]]
            id = "begun"
            when = "processing"
            of = "billing/1"
            record = "ten-0@3"
            do = "note"
            [[step]]
            after = "begun"
            wait = "90ms"
            do = "{fault}"
            node = "billing/1"
            [[expect]]
            fact = "processed"
            of = "billing"
            is = ">= 3"
            "#
        );
        retrial_host::install();
        let scenario = Scenario::load_bytes("libraries", "libraries.toml", text.as_bytes(), &[])
            .unwrap_or_else(|problems| panic!("\n{problems}"));
        let history = run_trial(&scenario.plan, None, 1).history;
        // Later events are left out, because the trial then starts the machine again.
        let lives = history.events.iter().scan(0, |starts, event| {
            let starting = matches!(event.kind.machine(), Some(MachineEvent::Started { .. }));
            *starts += u32::from(starting && &*event.node == "billing/1");
            (*starts < 2).then_some(event)
        });
        let committed = lives.filter_map(|event| match event.kind.group() {
            Some((_, GroupChange::OffsetsCommitted { offsets, .. })) => offsets.first(),
            _ => None,
        });
        committed.last().map_or(0, |reach| reach.offset.0)
    }
}

fn program(interpreter: &Path, name: &str) -> Command {
    program::python(interpreter, &sources().join("libraries").join(name))
}

/// Runs all programs at once, each with its own group, and compares the committed offsets.
fn compare(python: &Path, cases: &[Case], command: impl Fn(&Case, &str) -> Command + Sync) {
    let broker = Broker::start_with(&[]);
    let address = &broker.listening;
    program::run(program(python, "topics.py").arg(address)).unwrap();
    let failed = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for case in cases {
            scope.spawn(|| {
                let ran = program::run(&mut command(case, address));
                failed.lock().unwrap().extend(ran.err());
            });
        }
    });
    let failed = failed.into_inner().unwrap();
    assert!(failed.is_empty(), "{}", failed.join("\n"));
    let groups: Vec<_> = cases.iter().map(Case::group).collect();
    let real = program::run(program(python, "committed.py").args([address, "ten"]).args(&groups));
    let simulated = cases.iter().map(|one| format!("{} {}\n", one.group(), one.simulated()));
    assert_eq!(simulated.collect::<String>(), real.unwrap());
}

#[test]
#[ignore = "needs Python"]
fn simulated_kafka_python_and_librdkafka_commit_what_the_real_ones_commit() {
    let python = environment::python();
    compare(&python, &Case::all(&READINGS), |case, address| {
        let mut command = program(&python, "consume.py");
        command.args([address, "ten", &case.group(), case.reading]);
        command.args([case.commit, case.end]);
        command
    });
}

#[test]
#[ignore = "needs Python, Java and Maven"]
fn simulated_java_consumers_commit_what_the_real_ones_commit() {
    let python = environment::python();
    let java = environment::java_client();
    compare(&python, &Case::all(&[("java", "poll", "java")]), |case, address| {
        let mut command = program::java(&java, "Consume");
        command.args([address, "ten", &case.group(), case.commit, case.end]);
        command
    });
}

#[test]
#[ignore = "needs Python"]
fn simulated_producers_choose_the_partitions_that_the_real_ones_choose() {
    let python = environment::python();
    let broker = Broker::start_with(&[]);
    program::run(program(&python, "topics.py").arg(&broker.listening)).unwrap();
    let hashes =
        ["consistent", "consistent_random", "murmur2", "murmur2_random", "fnv1a", "fnv1a_random"];
    let chosen = hashes.map(|name| (ClientLibrary::Librdkafka, Some(name)));
    let defaults = [(ClientLibrary::KafkaPython, None), (ClientLibrary::Librdkafka, None)];
    for (library, partitioner) in defaults.into_iter().chain(chosen) {
        let settings = Settings::of_library(Side::Producer, library);
        let settings = settings.with(partitioner.map(|name| ("partitioner", name))).unwrap();
        let config = ProducerConfig::from_settings(&settings).unwrap();
        let keys = KEYS.into_iter().chain(["", NO_KEY]);
        // The others get a random partition.
        let (keys, chosen): (Vec<_>, Vec<_>) = keys
            .filter_map(|key| {
                let bytes = (key != NO_KEY).then_some(key.as_bytes());
                Some((key, retrial_client::partition_for_key(&config, bytes, 7)?.to_string()))
            })
            .unzip();
        let is_sticky = partitioner.is_none_or(|name| name.ends_with("random"));
        assert!(keys.starts_with(&KEYS) && keys.contains(&NO_KEY) != is_sticky, "{partitioner:?}");
        let mut produce = program(&python, "produce.py");
        produce.args([&broker.listening, "keyed", library.name(), partitioner.unwrap_or_default()]);
        let real = program::run(produce.args(keys)).unwrap();
        assert_eq!(chosen.join(" "), real.trim_end(), "{library:?} {partitioner:?}");
    }
}
