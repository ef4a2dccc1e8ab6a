//! The project's own clients over the operating system's network.

use std::time::Duration;

use bytes::Bytes;
use retrial_client::{Admin, AdminConfig, Consumer, NewTopic, Producer, ProducerRecord};
use retrial_config::{ConsumerConfig, ProducerConfig, Settings, Side};
use retrial_env::{Address, Env};
use retrial_types::{SortedMap, TopicName};

use crate::worlds::in_the_real_world;

pub const TOPIC: &str = "orders";

/// Runs `body` with a client's environment.
pub fn run<T>(body: impl AsyncFnOnce(Env) -> T) -> T {
    in_the_real_world(10, body)
}

fn child(env: &Env, name: &str) -> Env {
    Env { rng: env.rng.child(name), ..env.clone() }
}

pub fn admin(env: &Env, bootstrap: &[Address]) -> Admin {
    Admin::new(&child(env, "admin"), bootstrap, AdminConfig::default())
}

pub async fn create_topic(env: &Env, bootstrap: &[Address], partitions: i32, replicas: i16) {
    let topic = NewTopic {
        replicas: Vec::new(),
        name: TopicName::from(TOPIC),
        partitions,
        replication_factor: replicas,
        settings: SortedMap::new(),
    };
    let created = admin(env, bootstrap).create_topics(&[topic]).await.unwrap();
    assert_eq!(created[&TopicName::from(TOPIC)], Ok(()));
}

/// Returns a producer whose sends time out 20 s after its broker has died. A test has to wait that out, so it
/// cannot be the hang guard.
pub fn producer(env: &Env, bootstrap: &[Address]) -> Producer {
    let soon =
        [("linger.ms", "0"), ("request.timeout.ms", "20000"), ("delivery.timeout.ms", "20000")];
    producer_with(env, bootstrap, &soon)
}

fn producer_with(env: &Env, bootstrap: &[Address], settings: &[(&str, &str)]) -> Producer {
    let settings = Settings::from_pairs(Side::Producer, settings.iter().copied()).unwrap();
    let config = ProducerConfig::from_settings(&settings).unwrap();
    Producer::new(&child(env, "producer"), bootstrap, config, None)
}

pub fn record(number: u32) -> ProducerRecord {
    record_of(TOPIC, number)
}

pub fn record_of(topic: &str, number: u32) -> ProducerRecord {
    let text = Bytes::from(number.to_string());
    ProducerRecord::new(TopicName::from(topic), Some(text.clone()), Some(text))
}

/// Sends these records and waits for every acknowledgement.
pub async fn produce(env: &Env, bootstrap: &[Address], numbers: std::ops::Range<u32>) {
    let producer = producer_with(env, bootstrap, &[]);
    let mut sends = Vec::new();
    for number in numbers {
        sends.push(producer.send(record(number)).await.unwrap());
    }
    for send in sends {
        send.await.unwrap();
    }
}

/// Reads `count` records as the only member of a group, from its committed offset, and commits.
pub async fn consume(env: &Env, bootstrap: &[Address], count: usize) -> Vec<u32> {
    let settings = [("group.id", "shop"), ("auto.offset.reset", "earliest")];
    let settings = Settings::from_pairs(Side::Consumer, settings).unwrap();
    let config = ConsumerConfig::from_settings(&settings).unwrap();
    let mut consumer = Consumer::new(&child(env, "consumer"), bootstrap, config, None).unwrap();
    consumer.subscribe([TopicName::from(TOPIC)], None).await.unwrap();
    let mut numbers = Vec::new();
    while numbers.len() < count {
        let polled = consumer.poll(crate::HANG_GUARD).await.unwrap();
        assert!(!polled.is_empty(), "no more records after {} of {count}", numbers.len());
        for (_, record) in polled.iter() {
            let text = record.value.as_deref().unwrap();
            numbers.push(str::from_utf8(text).unwrap().parse().unwrap());
        }
    }
    consumer.commit_sync(None).await.unwrap();
    consumer.close(Duration::from_secs(10)).await;
    numbers.sort_unstable();
    numbers
}
