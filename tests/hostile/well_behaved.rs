//! A well-behaved producer and consumer that run during an attack, to check that it does not affect them.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use retrial_client::{Consumer, Producer, ProducerRecord};
use retrial_config::{ConsumerConfig, ProducerConfig, Settings, Side};
use retrial_env::Env;
use retrial_types::TopicName;

use super::fixture::{Fixture, TOPIC};

const PACE: Duration = Duration::from_millis(20);
/// Number of records that must arrive before the attack, and again after it.
const ENOUGH: usize = 5;

#[derive(Default)]
struct Progress {
    acked: AtomicUsize,
    read: AtomicUsize,
    attack_is_over: AtomicBool,
    producer_is_done: AtomicBool,
}

/// Runs the attack while records are produced and consumed. Every acknowledged record must be consumed exactly once, in
/// order and promptly.
pub async fn with_well_behaved_clients(fixture: &Fixture, attack: impl Future<Output = ()>) {
    let progress = Progress::default();
    let attacked = async {
        reach(fixture, &progress.read, ENOUGH).await;
        attack.await;
        reach(fixture, &progress.read, progress.acked.load(Relaxed) + ENOUGH).await;
        progress.attack_is_over.store(true, Relaxed);
    };
    let (acked, read, ()) =
        tokio::join!(produce(fixture, &progress), consume(fixture, &progress), attacked);
    assert_eq!(read, acked);
}

async fn reach(fixture: &Fixture, count: &AtomicUsize, goal: usize) {
    while count.load(Relaxed) < goal {
        fixture.pause(PACE).await;
    }
}

fn env_of(fixture: &Fixture, name: &str) -> Env {
    Env { rng: fixture.well_behaved.rng.child(name), ..fixture.well_behaved.clone() }
}

async fn produce(fixture: &Fixture, progress: &Progress) -> Vec<String> {
    let config = ProducerConfig::from_settings(&Settings::new(Side::Producer)).unwrap();
    let env = env_of(fixture, "producer");
    let producer = Producer::new(&env, std::slice::from_ref(&fixture.broker), config, None);
    let longest = fixture.pick(Duration::from_secs(1), Duration::from_secs(20));
    let mut acked = Vec::new();
    while !progress.attack_is_over.load(Relaxed) {
        let value = format!("{}", acked.len());
        let bytes = Bytes::copy_from_slice(value.as_bytes());
        let mut record = ProducerRecord::new(TopicName::from(TOPIC), None, Some(bytes));
        record.partition = Some(0);
        let start = env.clock.now();
        producer.send(record).await.unwrap().await.unwrap();
        let waited = env.clock.now() - start;
        assert!(acked.is_empty() || waited < longest, "an honest record waited {waited:?}");
        acked.push(value);
        progress.acked.store(acked.len(), Relaxed);
        fixture.pause(PACE).await;
    }
    progress.producer_is_done.store(true, Relaxed);
    acked
}

async fn consume(fixture: &Fixture, progress: &Progress) -> Vec<String> {
    let pairs = [("group.id", "honest"), ("auto.offset.reset", "earliest")];
    let settings = Settings::from_pairs(Side::Consumer, pairs).unwrap();
    let config = ConsumerConfig::from_settings(&settings).unwrap();
    let env = env_of(fixture, "consumer");
    let bootstrap = std::slice::from_ref(&fixture.broker);
    let mut consumer = Consumer::new(&env, bootstrap, config, None).unwrap();
    consumer.subscribe([TopicName::from(TOPIC)], None).await.unwrap();
    let mut read = Vec::new();
    while !progress.producer_is_done.load(Relaxed) || read.len() < progress.acked.load(Relaxed) {
        let records = consumer.poll(Duration::from_millis(100)).await.unwrap();
        let here = records.iter().filter(|(partition, _)| partition.partition == 0);
        let values = here.map(|(_, record)| record.value.clone().unwrap());
        read.extend(values.map(|value| String::from_utf8(value.to_vec()).unwrap()));
        progress.read.store(read.len(), Relaxed);
    }
    consumer.close(Duration::from_secs(5)).await;
    read
}
