//! Runs Apache Kafka itself in a trial. The lessons must have the same verdicts and causes as with Retrial's broker.

use std::path::Path;

use retrial_host::Release;
use retrial_report::{Tally, difference};
use retrial_scenario::Scenario;
use retrial_trial::run_trial;
use retrial_verdicts::{Trial, TrialEnd};

use crate::clients::environment::require;

const RELEASE: &str = "4.4.0";

/// Files in `scenarios/lessons`, each annotated with the Kafka features that it exercises. Their variants are not run.
const LESSONS: [&str; 5] = [
    // Groups, and the order of partitions.
    "04-order-holds-in-a-partition",
    // Retention, offsets that are out of range, and a program that stops and starts.
    "06-retention",
    // A leader kill, an election and a log truncation.
    "20-acks-1-leader-loss",
    // A power loss before a sync.
    "26-power-cut",
    // The locks of a share group.
    "31-a-queue",
];

fn install() {
    let release = Release::prepare(RELEASE, &|what| eprintln!("{what}"));
    require("Java 25 with Maven, to download Apache Kafka", release);
}

fn run(lesson: &str) -> Trial {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/lessons");
    let file = directory.join(format!("{lesson}.scenario.toml"));
    let bytes = std::fs::read(&file).unwrap();
    let overrides = [format!("run.apache-kafka={RELEASE}")];
    retrial_host::install();
    let scenario = Scenario::load_bytes(lesson, &file.to_string_lossy(), &bytes, &overrides);
    run_trial(&scenario.unwrap_or_else(|problems| panic!("\n{problems}")).plan, None, 1)
}

#[test]
#[ignore = "needs Apache Kafka (Java and Maven)"]
fn apache_kafka_shows_what_the_lessons_say() {
    install();
    for lesson in LESSONS {
        let trial = run(lesson);
        let mut tally = Tally::new(trial.plan.clone(), None);
        tally.add(&trial);
        assert!(tally.passed(), "{lesson} on Apache Kafka: {:?}", tally.first_failure);
    }
}

#[test]
#[ignore = "needs Apache Kafka (Java and Maven)"]
fn apache_kafka_repeats_itself() {
    install();
    assert_eq!(difference(&run(LESSONS[0]), &run(LESSONS[0])), None);
}

/// Events that are inferred from Kafka's network traffic and syncs. A step triggered by each of them must fire.
const EVENTS: [&str; 10] = [
    "ready",
    "voted",
    "metadata-appended",
    "follows",
    "synced",
    "append-rejected",
    "log-start-moved",
    "member-added",
    "rebalance-started",
    "member-removed",
];

const WITH_THESE_EVENTS: &str = r#"
scenario = 1
title = "events"
run = { end = "4s", heal = false, apache-kafka = "4.4.0" }
cluster = { brokers = 3, controllers = 3 }
topics.orders = { partitions = 1, replication-factor = 2, config.flush.messages = 1 }
topics.notes = { partitions = 1, config.max.message.bytes = 70 }
producers.shop = { topic = "orders", records = 5 }
producers.long = { topic = "notes", records = 1, value = "this is more than the topic takes" }
groups.billing = { topics = ["orders"], config.group.protocol = "consumer" }
[[step]]
when = "done"
of = "shop"
do = "delete-records"
partition = "orders-0"
before = 2
[[step]]
when = "joined"
do = "stop"
node = "billing"
"#;

#[test]
#[ignore = "needs Apache Kafka (Java and Maven)"]
fn steps_fire_at_the_events_that_apache_kafka_shows() {
    install();
    let steps = EVENTS.map(|event| format!("[[step]]\nwhen = '{event}'\ndo = 'note'\n"));
    retrial_host::install();
    let scenario =
        Scenario::load("events", "events", &(WITH_THESE_EVENTS.to_owned() + &steps.concat()), &[]);
    let trial =
        run_trial(&scenario.unwrap_or_else(|problems| panic!("\n{problems}")).plan, None, 1);
    assert!(trial.unfired.is_empty(), "{:?}", trial.unfired);
    assert_eq!(trial.end, TrialEnd::Finished);
}
