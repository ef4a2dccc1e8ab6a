//! Crash consistency of a partition's log under kills and power losses, on the simulated disk.
//!
//! A writer appends batches of idempotent producers and sometimes flushes, until its machine is killed or loses power
//! at a random moment. Then the machine starts again and opens the log. The expected content is recorded outside of the
//! machine.

#![allow(clippy::unwrap_used)] // The whole file is a test.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use proptest::prelude::*;
use retrial_config::TopicConfig;
use retrial_config::{BrokerConfig, Settings, Side};
use retrial_env::{Env, Lock, WallTime};
use retrial_log::{
    AppendInfo, AppendOrigin, CheckedBatch, Log, LogPolicy, MinOneMessage, OpenOptions, Outcome,
    Recovery, Shutdown, load_offsets, store_offsets, write_atomically,
};
use retrial_protocol::batch::{BatchBuilder, BatchOptions, Batches, Compression};
use retrial_sim::{MachineOptions, World, WorldOptions};
use retrial_types::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, SortedMap, Timestamp, TopicPartition,
};

const CHECKPOINT: &str = "recovery-point-offset-checkpoint";
const CLEAN: &str = ".kafka_cleanshutdown";

#[derive(Clone, Copy, PartialEq, Debug)]
enum End {
    Kill,
    PowerLoss,
    /// A clean shutdown, after which the stopped machine loses power.
    CleanThenPowerLoss,
}

const ENDS: [End; 3] = [End::Kill, End::PowerLoss, End::CleanThenPowerLoss];

#[derive(Clone, Debug)]
struct Trial {
    seed: u64,
    segment_bytes: u32,
    index_interval_bytes: u32,
    flush_messages: Option<u64>,
    /// How the machine stops each time, and after how many microseconds.
    ends: Vec<(End, u64)>,
}

prop_compose! {
    fn trial()(
        seed in any::<u64>(),
        segment_bytes in 4_000..30_000_u32,
        index_interval_bytes in 0..9_000_u32,
        flush_messages in prop::option::of(1..20_u64),
        ends in prop::collection::vec((prop::sample::select(&ENDS[..]), 1..40_000_u64), 1..6),
    ) -> Trial {
        Trial { seed, segment_bytes, index_interval_bytes, flush_messages, ends }
    }
}

/// A batch that was appended.
#[derive(Clone, PartialEq, Debug)]
struct Written {
    producer: i64,
    sequence: i32,
    values: Vec<Vec<u8>>,
}

/// The expected state, recorded outside of the machine.
#[derive(Default)]
struct Model {
    batches: Vec<Written>,
    /// The offset below which the log reported all records as durable.
    synced: i64,
    recoveries: Vec<Recovery>,
}

impl Model {
    fn values(&self) -> Vec<Vec<u8>> {
        self.batches.iter().flat_map(|batch| batch.values.clone()).collect()
    }

    fn next_sequences(&self) -> SortedMap<i64, i32> {
        let after = |batch: &Written| (batch.producer, batch.sequence + batch.values.len() as i32);
        self.batches.iter().map(after).collect()
    }
}

type Shared = Arc<Lock<Model>>;

fn config(trial: &Trial) -> TopicConfig {
    let broker = BrokerConfig::from_settings(&Settings::new(Side::Broker)).unwrap();
    TopicConfig {
        segment_bytes: trial.segment_bytes,
        index_interval_bytes: trial.index_interval_bytes,
        flush_messages: trial.flush_messages,
        retention: None,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: i64::MAX,
        ..broker.topic_defaults
    }
}

async fn open(env: &Env, trial: &Trial) -> (Log, Recovery) {
    let shutdown = match env.disk.remove(CLEAN) {
        Ok(()) => Shutdown::Clean,
        Err(_) => Shutdown::Unclean,
    };
    // This comes before any append; otherwise a crash would look like a clean shutdown.
    env.disk.sync_dir("").await.unwrap();
    let offsets = load_offsets(env.disk.as_ref(), CHECKPOINT).unwrap();
    let partition = TopicPartition::new("orders", 0);
    let options = OpenOptions {
        recovery_point: offsets.get(&partition).copied().unwrap_or_default(),
        log_start: Offset(0),
        shutdown,
        producer_id_expiration: Duration::from_secs(24 * 3600),
        wall_time: env.clock.wall_time(),
        now: env.clock.now(),
        policy: LogPolicy::default(),
    };
    Log::open(env.disk.clone(), "orders-0", Arc::new(config(trial)), &options).await.unwrap()
}

fn build(written: &Written, timestamp: i64) -> bytes::Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 0);
    for value in &written.values {
        builder.append(Timestamp(timestamp), None, Some(value), &[]);
    }
    builder.build(&BatchOptions {
        producer_id: ProducerId(written.producer),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(written.sequence),
        ..BatchOptions::default()
    })
}

fn contents(log: &Log) -> Vec<Vec<u8>> {
    let mut values = Vec::new();
    let mut from = Offset(0);
    while from < log.end_offset() {
        let read = log.read(from, 10_000, log.end_offset(), MinOneMessage::Yes).unwrap();
        for batch in Batches::new(read.records.clone()).map(Result::unwrap) {
            batch.check_crc().unwrap();
            for record in batch.records().unwrap().map(Result::unwrap) {
                assert_eq!(record.offset.0, values.len() as i64);
                values.push(record.value.unwrap().to_vec());
            }
        }
        assert!(read.next_offset > from);
        from = read.next_offset;
    }
    values
}

/// Compares the log with the expected contents, and removes from those whatever a power loss destroyed.
fn check(log: &mut Log, recovery: Recovery, last_end: Option<End>, model: &Shared) {
    let mut known = model.lock();
    let found = contents(log);
    let expected = known.values();
    assert!(expected.starts_with(&found), "the log is a prefix of what was written");
    assert!(found.len() as i64 >= known.synced, "what was synced is there");
    if last_end.is_some_and(|end| end != End::PowerLoss) {
        assert_eq!(found.len(), expected.len(), "neither a kill nor a clean end loses anything");
        assert_eq!(recovery.truncated, None);
    }
    let mut offset = 0;
    known.batches.retain(|batch| {
        offset += batch.values.len();
        offset <= found.len()
    });
    assert_eq!(known.values().len(), found.len(), "batches are there as a whole or not");
    known.recoveries.push(recovery);
    check_duplicates(log, &known);
}

/// Checks that the log recognises the last batches of a producer, and does not append them twice.
fn check_duplicates(log: &mut Log, known: &Model) {
    let end = log.end_offset();
    let mut after = end.0;
    let mut seen = SortedMap::<i64, usize>::new();
    // Within the last segments the whole window survives; the very last batch always does.
    for batch in known.batches.iter().rev() {
        after -= batch.values.len() as i64;
        let seen = seen.entry(batch.producer).or_default();
        *seen += 1;
        if *seen == 1 {
            let repeated = build(batch, 0);
            let info = append(log, &repeated, WallTime(0));
            assert_eq!((info.outcome, info.first_offset.0), (Outcome::Duplicate, after));
        }
    }
    assert_eq!(log.end_offset(), end);
}

fn append(log: &mut Log, batch: &Bytes, now: WallTime) -> AppendInfo {
    let checked = CheckedBatch::new(batch, AppendOrigin::Client, log.config(), now).unwrap();
    log.append_as_leader(&checked, LeaderEpoch(0), now).unwrap()
}

/// Runs one process on the machine, with a clean shutdown after `stop_after` if it is given.
async fn write(
    env: Env,
    trial: Trial,
    last_end: Option<End>,
    stop_after: Option<Duration>,
    model: Shared,
) {
    let (mut log, recovery) = open(&env, &trial).await;
    check(&mut log, recovery, last_end, &model);
    let mut sequences = model.lock().next_sequences();
    let round = model.lock().recoveries.len();
    let mut rng = env.rng.stream(&format!("writer-{round}"));
    let stop = stop_after.map(|after| env.clock.now() + after);
    while stop.is_none_or(|stop| env.clock.now() < stop) {
        let producer = rng.random_range(1..4_i64);
        let sequence = sequences.entry(producer).or_default();
        let count = rng.random_range(1..5);
        let mut value = || vec![rng.random::<u8>(); rng.random_range(1..900)];
        let values = (0..count).map(|_| value()).collect();
        let written = Written { producer, sequence: *sequence, values };
        *sequence += count;
        let batch = build(&written, env.clock.wall_time().0);
        let info = append(&mut log, &batch, env.clock.wall_time());
        assert_eq!(info.outcome, Outcome::Appended);
        model.lock().batches.push(written);
        let mut due = log.due_flush();
        if info.must_flush || (due.is_none() && rng.random_range(0..12) == 0) {
            due = Some(log.begin_flush());
        }
        if let Some(pending) = due {
            let result = pending.sync().await;
            log.complete_flush(pending, result, env.clock.now()).unwrap();
            model.lock().synced = log.recovery_point().0;
            // The broker does this once a minute.
            if rng.random_range(0..3) == 0 {
                store_recovery_point(&env, &log).await;
            }
        }
        let pause = Duration::from_micros(rng.random_range(0..300));
        env.clock.sleep_until(env.clock.now() + pause).await;
    }
    let pending = log.close_clean().unwrap();
    let result = pending.sync().await;
    log.complete_flush(pending, result, env.clock.now()).unwrap();
    store_recovery_point(&env, &log).await;
    write_atomically(env.disk.as_ref(), CLEAN, b"").await.unwrap();
}

async fn store_recovery_point(env: &Env, log: &Log) {
    let offsets = SortedMap::from([(TopicPartition::new("orders", 0), log.recovery_point())]);
    store_offsets(env.disk.as_ref(), CHECKPOINT, &offsets).await.unwrap();
}

fn run(trial: Trial) -> Vec<Recovery> {
    let model = Shared::default();
    let outside = model.clone();
    World::run(trial.seed, WorldOptions::default(), |world| async move {
        world.add_machine("broker", MachineOptions::default());
        let mut last_end = None;
        for &(end, after) in &trial.ends {
            let (trial, model) = (trial.clone(), outside.clone());
            let after = Duration::from_micros(after);
            let stop_after = (end == End::CleanThenPowerLoss).then_some(after);
            world.start("broker", move |env| {
                Box::pin(write(env, trial, last_end, stop_after, model))
            });
            match end {
                End::CleanThenPowerLoss => drop(world.wait_for_exit("broker").await),
                _ => world.sleep(after).await,
            }
            match end {
                End::Kill => world.kill("broker"),
                _ => world.power_loss("broker"),
            }
            last_end = Some(end);
        }
        let (trial, model) = (trial.clone(), outside.clone());
        world.start("broker", move |env| {
            Box::pin(async move {
                let (mut log, recovery) = open(&env, &trial).await;
                check(&mut log, recovery, last_end, &model);
            })
        });
        world.wait_for_exit("broker").await;
    })
    .unwrap_or_else(|crash| panic!("{crash:?}"));
    std::mem::take(&mut model.lock().recoveries)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn acked_and_synced_records_survive_kills_and_power_losses(trial in trial()) {
        run(trial);
    }
}

/// Checks that the property test above really produces torn log tails.
#[test]
fn power_losses_tear_tails() {
    let trial = |seed| Trial {
        seed,
        segment_bytes: 20_000,
        index_interval_bytes: 4096,
        flush_messages: None,
        ends: vec![(End::PowerLoss, 20_000); 3],
    };
    let recoveries: Vec<_> = (0..20).flat_map(|seed| run(trial(seed))).collect();
    let scanned: u64 = recoveries.iter().map(|recovery| recovery.batches_scanned).sum();
    assert!(scanned > 500, "{scanned} batches");
    assert!(recoveries.iter().any(|recovery| recovery.truncated.is_some_and(|cut| cut.bytes > 0)));
    assert!(recoveries.iter().any(|recovery| recovery.segments_deleted > 0));
    assert!(recoveries.iter().any(|recovery| recovery.snapshot.is_some()));
}
