//! Tests of the network, fault by fault.

use std::future::{Future, poll_fn};
use std::io::{self, ErrorKind};
use std::{num::NonZeroU64, pin::Pin, task::Poll, time::Duration};

use retrial_env::{Address, Env, Listener, Stream};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};

use crate::tests::{boot, start, with_machines};
use crate::{Latency, LinkOptions, Probability, Termination, World};

const MS: Duration = Duration::from_millis(1);

/// Runs `body` with several seeds, in worlds with running machines `a` and `b`.
fn with_seeds<F: Future<Output = ()>>(body: impl Fn(World, Env, Env) -> F) {
    for seed in 0..10 {
        with_machines(seed, &["a", "b"], async |world| {
            let (a, b) = (boot(&world, "a").await, boot(&world, "b").await);
            body(world, a, b).await;
        });
    }
}

async fn listen(env: &Env) -> Box<dyn Listener> {
    env.network.listen(Address::new("0.0.0.0", 9092)).await.unwrap()
}

async fn connect(env: &Env, host: &str) -> io::Result<Stream> {
    env.network.connect(Address::new(host, 9092)).await
}

/// Connects `a` to `b` and returns both ends.
async fn pair(a: &Env, b: &Env) -> (Stream, Stream) {
    let mut listener = listen(b).await;
    let (connected, accepted) = tokio::join!(biased; connect(a, "b"), listener.accept());
    (connected.unwrap(), accepted.unwrap().0)
}

/// Returns the future's result; `None` if it is not ready within `time`.
async fn within<T>(world: &World, time: Duration, future: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        value = future => Some(value),
        () = world.sleep(time) => None,
    }
}

async fn read(stream: &mut Stream, bytes: usize) -> io::Result<Vec<u8>> {
    let mut buf = vec![0; bytes];
    stream.read_exact(&mut buf).await.map(|_| buf)
}

async fn read_error(stream: &mut Stream) -> ErrorKind {
    stream.read(&mut [0; 16]).await.unwrap_err().kind()
}

/// Writes until a write would block, and returns the number of bytes written.
async fn fill(stream: &mut Stream) -> usize {
    let mut written = 0;
    loop {
        let attempt = poll_fn(|context| {
            Poll::Ready(Pin::new(&mut *stream).poll_write(context, &[7; 10_000]))
        });
        match attempt.await {
            Poll::Ready(count) => written += count.unwrap(),
            Poll::Pending => return written,
        }
    }
}

fn set_latency(world: &World, latency: Latency) {
    for link in world.links("a", "b") {
        link.set_latency(latency);
    }
}

#[test]
fn a_connect_takes_one_round_trip_and_a_message_half() {
    with_seeds(|world, a, b| async move {
        set_latency(&world, Latency::Constant(10 * MS));
        let link = world.link("a", "b");
        link.set_options(LinkOptions { split: Probability::NEVER, ..link.options() });
        let start = world.now();
        let (mut one, mut other) = pair(&a, &b).await;
        assert_eq!(world.now().since(start).as_millis(), 20);
        let start = world.now();
        one.write_all(b"x").await.unwrap();
        read(&mut other, 1).await.unwrap();
        assert_eq!(world.now().since(start).as_millis(), 10);
    });
}

#[test]
fn bytes_stay_in_order_whatever_the_latency_and_reads_may_be_short() {
    with_seeds(|world, a, b| async move {
        let mut options = world.link("a", "b").options();
        let (min, mean, max) = (Duration::ZERO, 5 * MS, 200 * MS);
        options.latency = Latency::Exponential { min, mean, max };
        options.split = Probability::of(0.5);
        options.loss = Probability::of(0.1);
        world.link("a", "b").set_options(options);
        let (mut one, mut other) = pair(&a, &b).await;
        let sent: Vec<u8> = (0..100_000u32).map(|i| (i >> 4) as u8).collect();
        let pieces = sent.clone();
        world.spawn(Box::pin(async move {
            for piece in pieces.chunks(1000) {
                one.write_all(piece).await.unwrap();
                a.clock.sleep_until(a.clock.now() + 10 * MS).await;
            }
        }));
        let (mut received, mut short) = (Vec::new(), false);
        while received.len() < sent.len() {
            let mut buf = [0; 1000];
            let count = other.read(&mut buf).await.unwrap();
            received.extend_from_slice(&buf[..count]);
            short |= count < 1000;
        }
        assert!(received == sent && short);
    });
}

#[test]
fn a_fast_packet_waits_behind_a_slow_one() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        let link = world.link("a", "b");
        link.set_latency(Latency::Constant(100 * MS));
        one.write_all(b"slow").await.unwrap();
        link.set_latency(Latency::Constant(MS));
        one.write_all(b"fast").await.unwrap();
        assert!(within(&world, 99 * MS, read(&mut other, 1)).await.is_none());
        let received = within(&world, 2 * MS, read(&mut other, 8)).await.expect("both are there");
        assert_eq!(received.unwrap(), b"slowfast");
    });
}

#[test]
fn bandwidth_serialises_all_connections_of_a_link() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        world.link("a", "b").set_bandwidth(NonZeroU64::new(1_000_000));
        let start = world.now();
        one.write_all(&[1; 100_000]).await.unwrap();
        read(&mut other, 100_000).await.unwrap();
        let taken = world.now().since(start);
        assert!((100..103).contains(&taken.as_millis()), "{taken:?}");
    });
}

#[test]
fn loss_is_a_delay() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        world.link("a", "b").set_loss(Probability::ALWAYS);
        one.write_all(b"x").await.unwrap();
        assert!(within(&world, 200 * MS, read(&mut other, 1)).await.is_none());
        assert!(within(&world, 2 * MS, read(&mut other, 1)).await.is_some());
    });
}

#[test]
fn a_network_partition_stalls_data_until_it_heals() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        one.write_all(b"before ").await.unwrap();
        world.link("a", "b").start_network_partition();
        one.write_all(b"during ").await.unwrap();
        // Bytes that were already sent do not arrive either.
        assert!(within(&world, 10_000 * MS, read(&mut other, 1)).await.is_none());
        // The other direction is open.
        other.write_all(b"back").await.unwrap();
        assert_eq!(read(&mut one, 4).await.unwrap(), b"back");
        world.link("a", "b").heal();
        one.write_all(b"after").await.unwrap();
        let received = within(&world, 1001 * MS, read(&mut other, 19)).await;
        assert_eq!(received.expect("TCP repeats within a second").unwrap(), b"before during after");
        assert!(within(&world, MS, one.write_all(b"!")).await.is_some());
        assert_eq!(read(&mut other, 1).await.unwrap(), b"!");
    });
}

#[test]
fn a_writer_blocks_in_a_network_partition_once_its_buffer_is_full() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        world.link("a", "b").start_network_partition();
        let written = fill(&mut one).await;
        assert_eq!(written, super::connection::CAPACITY);
        world.heal_all();
        assert!(read(&mut other, written).await.unwrap() == vec![7; written]);
        assert!(fill(&mut one).await > 0);
    });
}

#[test]
fn a_connect_hangs_until_the_network_partition_heals() {
    with_seeds(|world, a, b| async move {
        for link in world.links("a", "b") {
            let mut listener = listen(&b).await;
            link.start_network_partition();
            assert!(within(&world, 5000 * MS, connect(&a, "b")).await.is_none());
            let mut connecting = Box::pin(connect(&a, "b"));
            assert!(within(&world, 5000 * MS, &mut connecting).await.is_none());
            link.heal();
            connecting.await.unwrap();
            listener.accept().await.unwrap();
        }
    });
}

#[test]
fn held_packets_arrive_in_order_on_release() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        world.link("a", "b").hold();
        for byte in 0..20u8 {
            one.write_all(&[byte]).await.unwrap();
        }
        assert!(within(&world, 1000 * MS, read(&mut other, 1)).await.is_none());
        world.link("a", "b").release();
        let received = within(&world, MS / 10, read(&mut other, 20)).await.expect("there at once");
        assert_eq!(received.unwrap(), (0..20).collect::<Vec<u8>>());
    });
}

#[test]
fn a_kill_reads_as_end_of_file_and_frees_the_port() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        let _listener = listen_again(&b).await;
        other.write_all(b"last").await.unwrap();
        world.kill("b");
        let mut received = Vec::new();
        one.read_to_end(&mut received).await.unwrap();
        assert_eq!(received, b"last");
        // The kernel is running, the process is not.
        one.write_all(b"hello?").await.unwrap();
        world.sleep(2 * MS).await;
        let error = one.write_all(b"hello?").await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::BrokenPipe);
        let refused = connect(&a, "b").await.err().unwrap();
        assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
        let b = boot(&world, "b").await;
        pair(&a, &b).await;
    });
}

/// Listens on another port, which must be free after a kill.
async fn listen_again(env: &Env) -> Box<dyn Listener> {
    env.network.listen(Address::new("b", 0)).await.unwrap()
}

#[test]
fn a_kill_with_bytes_unread_reads_as_reset() {
    with_seeds(|world, a, b| async move {
        let (mut one, _other) = pair(&a, &b).await;
        one.write_all(b"unread").await.unwrap();
        world.sleep(2 * MS).await;
        world.kill("b");
        assert_eq!(read_error(&mut one).await, ErrorKind::ConnectionReset);
    });
}

#[test]
fn a_process_that_exits_closes_its_sockets() {
    with_seeds(|world, a, b| async move {
        world.kill("b");
        drop(b);
        let (ready, go) = tokio::sync::oneshot::channel::<()>();
        start(&world, "b", |env| async move {
            let mut listener = listen(&env).await;
            let accepted = listener.accept().await.unwrap();
            let holding = async move {
                let _held = accepted;
                std::future::pending::<()>().await;
            };
            env.tasks.spawn("holder", Box::pin(holding));
            go.await.unwrap();
        });
        world.sleep(MS).await;
        let mut stream = connect(&a, "b").await.unwrap();
        assert!(within(&world, 100 * MS, stream.read_u8()).await.is_none());
        ready.send(()).unwrap();
        assert_eq!(world.wait_for_exit("b").await, Termination::Exited);
        assert_eq!(stream.read(&mut [0; 1]).await.unwrap(), 0);
    });
}

#[test]
fn a_peer_notices_a_kill_after_the_network_partition_heals() {
    with_seeds(|world, a, b| async move {
        let (mut one, _other) = pair(&a, &b).await;
        world.isolate("b");
        world.kill("b");
        assert!(within(&world, 30_000 * MS, one.read_u8()).await.is_none());
        world.heal_all();
        assert_eq!(one.read(&mut [0; 1]).await.unwrap(), 0);
    });
}

#[test]
fn power_loss_leaves_peers_half_open_until_the_restarted_machine_responds() {
    with_seeds(|world, a, b| async move {
        let (mut one, other) = pair(&a, &b).await;
        world.power_loss("b");
        // The process's futures are dropped after it has died.
        drop(other);
        assert!(within(&world, 60_000 * MS, one.read_u8()).await.is_none());
        one.write_all(b"into the void").await.unwrap();
        let mut connecting = Box::pin(connect(&a, "b"));
        assert!(within(&world, 60_000 * MS, &mut connecting).await.is_none());
        boot(&world, "b").await;
        // The new kernel has no state for the connection, and responds to the retransmission with an RST.
        assert_eq!(read_error(&mut one).await, ErrorKind::ConnectionReset);
        assert!(one.write_all(b"more").await.is_err());
        assert_eq!(connecting.await.err().unwrap().kind(), ErrorKind::ConnectionRefused);
    });
}

#[test]
fn a_peer_that_sends_nothing_never_notices_a_power_loss() {
    with_seeds(|world, a, b| async move {
        let (mut one, _other) = pair(&a, &b).await;
        world.power_loss("b");
        boot(&world, "b").await;
        assert!(within(&world, 60_000 * MS, one.read_u8()).await.is_none());
    });
}

#[test]
fn a_power_loss_drops_unsent_bytes() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        world.link("a", "b").start_network_partition();
        one.write_all(b"stalled").await.unwrap();
        world.sleep(10 * MS).await;
        one.write_all(b"on the way").await.unwrap();
        world.power_loss("a");
        world.heal_all();
        assert!(within(&world, 10_000 * MS, other.read_u8()).await.is_none());
        boot(&world, "a").await;
        other.write_all(b"still there?").await.unwrap();
        assert_eq!(read_error(&mut other).await, ErrorKind::ConnectionReset);
    });
}

#[test]
fn a_reset_reaches_the_end_of_the_link_and_the_sender_when_it_sends() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        world.link("a", "b").reset();
        assert_eq!(read_error(&mut other).await, ErrorKind::ConnectionReset);
        assert!(other.write_all(b"x").await.is_err());
        assert!(within(&world, 1000 * MS, one.read_u8()).await.is_none());
        one.write_all(b"x").await.unwrap();
        assert_eq!(read_error(&mut one).await, ErrorKind::ConnectionReset);
        drop((one, other));

        let (mut one, mut other) = pair(&a, &b).await;
        world.links("a", "b").iter().for_each(super::LinkControl::reset);
        assert_eq!(read_error(&mut one).await, ErrorKind::ConnectionReset);
        assert_eq!(read_error(&mut other).await, ErrorKind::ConnectionReset);
    });
}

/// Regression test: data that arrived after a reset used to replace the unread data, and a FIN used to mask the reset.
#[test]
fn bytes_before_a_reset_are_read_and_later_ones_are_not() {
    with_seeds(|world, a, b| async move {
        let (mut one, mut other) = pair(&a, &b).await;
        other.write_all(b"before").await.unwrap();
        world.sleep(500 * MS).await;
        let link = world.link("b", "a");
        link.hold();
        other.write_all(b"behind").await.unwrap();
        other.shutdown().await.unwrap();
        world.sleep(500 * MS).await;
        link.reset();
        link.release();
        assert_eq!(read(&mut one, 6).await.unwrap(), b"before");
        assert_eq!(read_error(&mut one).await, ErrorKind::ConnectionReset);
        assert_eq!(read_error(&mut other).await, ErrorKind::ConnectionReset);
    });
}

#[test]
fn a_fin_for_an_unknown_connection_triggers_a_reset() {
    with_seeds(|world, a, b| async move {
        let (mut one, _other) = pair(&a, &b).await;
        world.power_loss("b");
        one.shutdown().await.unwrap();
        assert!(within(&world, 60_000 * MS, one.read_u8()).await.is_none());
        boot(&world, "b").await;
        assert_eq!(read_error(&mut one).await, ErrorKind::ConnectionReset);
    });
}

#[test]
fn a_paused_machine_accepts_and_buffers_in_its_kernel() {
    with_seeds(|world, a, b| async move {
        world.kill("b");
        drop(b);
        let (received, result) = tokio::sync::oneshot::channel();
        start(&world, "b", |env| async move {
            let mut listener = listen(&env).await;
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut bytes = Vec::new();
            stream.read_to_end(&mut bytes).await.unwrap();
            received.send(bytes.len()).unwrap();
        });
        world.sleep(MS).await;
        world.pause("b");
        let mut stream = connect(&a, "b").await.unwrap();
        let written = fill(&mut stream).await;
        world.sleep(5000 * MS).await;
        assert_eq!(fill(&mut stream).await, 0, "buffers are bounded");
        world.resume("b");
        stream.write_all(b"and more").await.unwrap();
        drop(stream);
        assert_eq!(result.await.unwrap(), written + 8);
    });
}

#[test]
fn a_blackholed_connection_stays_silent_and_a_new_one_works() {
    with_seeds(|world, a, b| async move {
        let mut listener = listen(&b).await;
        let mut open = async || {
            let (connected, accepted) = tokio::join!(biased; connect(&a, "b"), listener.accept());
            (connected.unwrap(), accepted.unwrap().0)
        };
        let (mut client, mut server) = open().await;
        client.write_all(b"before").await.unwrap();
        assert_eq!(read(&mut server, 6).await.unwrap(), b"before");
        world.link("a", "b").blackhole_connections();
        client.write_all(b"lost").await.unwrap();
        server.write_all(b"lost").await.unwrap();
        world.links("a", "b").iter().for_each(super::LinkControl::heal);
        let minute = Duration::from_secs(60);
        assert!(within(&world, minute, read(&mut server, 4)).await.is_none());
        assert!(within(&world, minute, read(&mut client, 4)).await.is_none());
        let (mut client, mut server) = open().await;
        client.write_all(b"after").await.unwrap();
        assert_eq!(read(&mut server, 5).await.unwrap(), b"after");
    });
}

#[test]
fn an_abandoned_connect_leaves_no_connection() {
    with_seeds(|world, a, b| async move {
        let mut listener = listen(&b).await;
        // The connect is dropped while packets are in flight, so the accepting side reads a reset.
        assert!(within(&world, MS / 100, connect(&a, "b")).await.is_none());
        let (mut stream, _) = listener.accept().await.unwrap();
        assert_eq!(read_error(&mut stream).await, ErrorKind::ConnectionReset);
        // The connect is dropped before a packet arrives, so nothing is accepted.
        world.link("a", "b").start_network_partition();
        assert!(within(&world, 100 * MS, connect(&a, "b")).await.is_none());
        world.link("a", "b").heal();
        assert!(within(&world, 5000 * MS, listener.accept()).await.is_none());
    });
}

#[test]
fn a_full_backlog_refuses() {
    with_seeds(|_, a, b| async move {
        let mut listener = listen(&b).await;
        let mut waiting = Vec::new();
        let refused = loop {
            match connect(&a, "b").await {
                Ok(stream) => waiting.push(stream),
                Err(error) => break error,
            }
        };
        assert_eq!((refused.kind(), waiting.len()), (ErrorKind::ConnectionRefused, 128));
        listener.accept().await.unwrap();
        connect(&a, "b").await.unwrap();
    });
}

#[test]
fn connections_that_wait_are_reset_with_their_listener() {
    with_seeds(|_, a, b| async move {
        let listener = listen(&b).await;
        let mut stream = connect(&a, "b").await.unwrap();
        drop(listener);
        let mut buf = [0; 1];
        let mut buf = ReadBuf::new(&mut buf);
        poll_fn(|context| Pin::new(&mut stream).poll_read(context, &mut buf)).await.unwrap();
        assert!(buf.filled().is_empty());
    });
}
