//! A man-in-the-middle proxy that corrupts frames between Retrial's clients and a broker, so that each side sees a
//! hostile peer.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use retrial_broker::InitialTopic;
use retrial_client::{Consumer, Producer, ProducerRecord};
use retrial_config::{ConsumerConfig, ProducerConfig, Settings, Side};
use retrial_env::{Address, Env, Stream};
use retrial_protocol::frame::FrameReader;
use retrial_sim::MachineOptions;
use retrial_types::{BrokerId, TopicName};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::oneshot;

use super::fixture::{Fixture, env_of, node, serve};
use super::well_behaved::with_well_behaved_clients;
use crate::worlds::in_a_world;

/// On average, one in this many frames is corrupted.
const DAMAGE_EVERY: u32 = 6;
const TOPIC: &str = "for-victims";

#[test]
fn clients_outlive_a_hostile_broker_and_others_lose_nothing() {
    in_a_world(|world| async move {
        let broker = Address::new("broker", 9092);
        let middle = Address::new("middle", 9092);
        for name in ["broker", "middle", "victims", "honest"] {
            world.add_machine(name, MachineOptions::default());
        }
        let (stop, stopped) = oneshot::channel();
        let mut config = node(&broker, &[]);
        config.brokers[0].advertised = middle.clone();
        let partitions = vec![vec![BrokerId(1)]];
        let topic = InitialTopic { name: TopicName::from(TOPIC), partitions, config: Vec::new() };
        config.topics.push(topic);
        world.start("broker", |env| Box::pin(serve(env, config, stopped)));
        let damaged = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&damaged);
        world.start("middle", |env| Box::pin(run_proxy(env, broker, count)));
        let honest = env_of(&world, "honest").await;
        let victims = env_of(&world, "victims").await;
        let untrusted_env = victims.clone();
        let fixture =
            Fixture { broker: middle, well_behaved: honest, untrusted_env, simulated: true };
        with_well_behaved_clients(&fixture, run_victims(&fixture, &victims)).await;
        assert!(damaged.load(Relaxed) > 100, "{damaged:?}");
        assert!(world.is_running("victims") && world.is_running("broker"));
        stop.send(()).unwrap();
        world.wait_for_exit("broker").await;
    });
}

/// Runs clients for a short time each, again and again.
async fn run_victims(fixture: &Fixture, env: &Env) {
    for round in 0..40 {
        let env = Env { rng: env.rng.child(&format!("round-{round}")), ..env.clone() };
        let end = env.clock.now() + Duration::from_secs(3);
        tokio::select! {
            biased;
            () = env.clock.sleep_until(end) => {}
            () = produce(fixture, &env) => {}
            () = consume(fixture, &env) => {}
        }
    }
}

async fn produce(fixture: &Fixture, env: &Env) {
    let config = ProducerConfig::from_settings(&Settings::new(Side::Producer)).unwrap();
    let producer = Producer::new(env, std::slice::from_ref(&fixture.broker), config, None);
    loop {
        let value = Some(Bytes::from_static(b"value"));
        let record = ProducerRecord::new(TopicName::from(TOPIC), None, value);
        if let Ok(sent) = producer.send(record).await {
            let _ = sent.await;
        }
        fixture.pause(Duration::from_millis(10)).await;
    }
}

async fn consume(fixture: &Fixture, env: &Env) {
    let pairs = [
        ("group.id", "victims"),
        ("auto.offset.reset", "earliest"),
        ("auto.commit.interval.ms", "100"),
    ];
    let settings = Settings::from_pairs(Side::Consumer, pairs).unwrap();
    let config = ConsumerConfig::from_settings(&settings).unwrap();
    let bootstrap = std::slice::from_ref(&fixture.broker);
    let env = Env { rng: env.rng.child("consumer"), ..env.clone() };
    let mut consumer = Consumer::new(&env, bootstrap, config, None).unwrap();
    consumer.subscribe([TopicName::from(TOPIC)], None).await.unwrap();
    loop {
        if consumer.poll(Duration::from_millis(100)).await.is_err() {
            fixture.pause(Duration::from_millis(10)).await;
        }
    }
}

/// Forwards all connections, and corrupts the frames of the victims' connections.
async fn run_proxy(env: Env, broker: Address, damaged: Arc<AtomicUsize>) {
    let mut listener = env.network.listen(Address::new("middle", 9092)).await.unwrap();
    for number in 0..=u64::MAX {
        let (client, peer) = listener.accept().await.unwrap();
        let Ok(server) = env.network.connect(broker.clone()).await else { continue };
        let harm = (peer.host == "victims").then(|| Arc::clone(&damaged));
        let rng = env.rng.stream(&format!("connection-{number}"));
        env.tasks.spawn("pair", Box::pin(pair(client, server, rng, harm)));
    }
}

async fn pair(client: Stream, server: Stream, mut rng: ChaCha8Rng, harm: Option<Arc<AtomicUsize>>) {
    let mut back_rng = rng.clone();
    back_rng.set_stream(rng.get_stream() ^ 1);
    let (mut client_out, mut client_in) = tokio::io::split(client);
    let (mut server_out, mut server_in) = tokio::io::split(server);
    tokio::select! {
        biased;
        () = forward(&mut client_out, &mut server_in, &mut rng, harm.as_deref()) => {}
        () = forward(&mut server_out, &mut client_in, &mut back_rng, harm.as_deref()) => {}
    }
}

async fn forward(
    from: &mut (impl AsyncRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
    rng: &mut ChaCha8Rng,
    harm: Option<&AtomicUsize>,
) {
    let mut reader = FrameReader::new(1 << 24);
    while let Ok(Some(frame)) = reader.next(from).await {
        let mut bytes = BytesMut::from(&(frame.len() as u32).to_be_bytes()[..]);
        bytes.extend_from_slice(&frame);
        if let Some(damaged) = harm
            && rng.next_u32().is_multiple_of(DAMAGE_EVERY)
        {
            damaged.fetch_add(1, Relaxed);
            bytes = damage(bytes, rng);
        }
        if to.write_all(&bytes).await.is_err() || to.flush().await.is_err() {
            return;
        }
    }
}

/// Corrupts a frame after its correlation id, so that most frames pass the first checks.
fn damage(mut bytes: BytesMut, rng: &mut ChaCha8Rng) -> BytesMut {
    const INVALID_LENGTHS: [&[u8]; 4] = [
        &[0x7f, 255, 255, 255],
        &[255, 255, 255, 255],
        &[255, 255, 255, 255, 15],
        &[0x80, 0, 0, 0],
    ];
    let draw = |rng: &mut ChaCha8Rng, below: usize| rng.next_u32() as usize % below.max(1);
    let at = (8 + draw(rng, bytes.len().saturating_sub(8))).min(bytes.len());
    match draw(rng, 5) {
        0 => bytes.truncate(at),
        1 | 2 => {
            let bit = 1 << draw(rng, 8);
            bytes.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= bit);
        }
        3 => {
            let monster = INVALID_LENGTHS[draw(rng, INVALID_LENGTHS.len())];
            bytes.iter_mut().skip(at).zip(monster).for_each(|(byte, new)| *byte = *new);
        }
        _ => {
            let piece = bytes.split_off(at);
            bytes.extend_from_slice(INVALID_LENGTHS[draw(rng, INVALID_LENGTHS.len())]);
            bytes.extend_from_slice(&piece);
        }
    }
    // The length must be right, or the next frame could not be found.
    let length = (bytes.len() as u32).saturating_sub(4).to_be_bytes();
    bytes.iter_mut().zip(length).for_each(|(byte, new)| *byte = new);
    bytes
}
