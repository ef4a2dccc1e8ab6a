//! Property tests: under any faults, bytes arrive in order and unchanged, or not at all. Once the faults stop, the
//! bytes arrive or the connection reports an error.

use std::sync::{Arc, LazyLock};
use std::{io, time::Duration};

use proptest::prelude::*;
use retrial_env::{Address, Env, Lock, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::{
    Digest, Latency, LinkControl, LinkOptions, MachineOptions, Probability, World, WorldOptions,
};

const MACHINES: [&str; 2] = ["client", "server"];

#[derive(Clone, Debug)]
enum Fault {
    NetworkPartition(usize),
    Heal(usize),
    Hold(usize),
    Release(usize),
    Reset(usize),
    Slow(usize, u64),
    Pause(usize),
    Resume(usize),
    Kill(usize),
    PowerLoss(usize),
    Start(usize),
}

impl Fault {
    /// True if connections survive the fault.
    fn spares_connections(&self) -> bool {
        !matches!(self, Fault::Reset(_) | Fault::Kill(_) | Fault::PowerLoss(_))
    }
}

fn fault() -> impl Strategy<Value = Fault> {
    let which = 0..2usize;
    prop_oneof![
        3 => which.clone().prop_map(Fault::NetworkPartition),
        3 => which.clone().prop_map(Fault::Heal),
        2 => which.clone().prop_map(Fault::Hold),
        2 => which.clone().prop_map(Fault::Release),
        1 => which.clone().prop_map(Fault::Reset),
        2 => (which.clone(), 1..300u64).prop_map(|(link, ms)| Fault::Slow(link, ms)),
        2 => which.clone().prop_map(Fault::Pause),
        2 => which.clone().prop_map(Fault::Resume),
        1 => which.clone().prop_map(Fault::Kill),
        1 => which.clone().prop_map(Fault::PowerLoss),
        2 => which.prop_map(Fault::Start),
    ]
}

/// How each connection ended: the number of bytes verified, and whether it reached a clean end of file.
type Endings = Arc<Lock<Vec<(usize, bool)>>>;

/// More than the buffers of a connection hold.
const LENGTH: usize = 150_000;

/// The bytes that every server sends on every connection.
static SENT: LazyLock<Vec<u8>> =
    LazyLock::new(|| (0..LENGTH).map(|position| (position ^ (position >> 8)) as u8).collect());

async fn send(stream: &mut Stream) -> io::Result<()> {
    for piece in SENT.chunks(7001) {
        stream.write_all(piece).await?;
    }
    stream.shutdown().await
}

/// Reads to the end and checks every byte.
async fn receive(stream: &mut Stream, endings: &Endings) {
    let mut position = 0;
    let mut buf = [0; 5000];
    let clean = loop {
        match stream.read(&mut buf).await {
            Ok(0) => break true,
            Ok(count) => {
                assert!(buf[..count] == SENT[position..position + count]);
                position += count;
            }
            Err(_) => break false,
        }
    };
    endings.lock().push((position, clean));
}

/// Sends the stream on every connection.
async fn server(env: Env) {
    let mut listener = env.network.listen(Address::new("server", 1)).await.unwrap();
    while let Ok((mut stream, _)) = listener.accept().await {
        let sending = async move { drop(send(&mut stream).await) };
        env.tasks.spawn("sender", Box::pin(sending));
    }
}

/// Reads the stream again and again, each time on a new connection.
async fn client(env: Env, endings: Endings) {
    loop {
        let connecting = env.network.connect(Address::new("server", 1));
        let deadline = env.clock.sleep_until(env.clock.now() + Duration::from_secs(2));
        tokio::select! {
            biased;
            () = deadline => {}
            connected = connecting => {
                if let Ok(mut stream) = connected {
                    receive(&mut stream, &endings).await;
                }
            }
        }
        env.clock.sleep_until(env.clock.now() + Duration::from_millis(500)).await;
    }
}

fn start(world: &World, machine: usize, endings: &Endings) {
    let endings = endings.clone();
    match MACHINES[machine] {
        "client" => world.start("client", |env| Box::pin(client(env, endings))),
        name => world.start(name, |env| Box::pin(server(env))),
    }
}

/// Returns the link from one machine to the other.
fn link(world: &World, from: usize) -> LinkControl {
    world.link(MACHINES[from], MACHINES[1 - from])
}

fn inject(world: &World, fault: &Fault, endings: &Endings) {
    match fault {
        Fault::NetworkPartition(from) => link(world, *from).start_network_partition(),
        Fault::Heal(from) => link(world, *from).heal(),
        Fault::Hold(from) => link(world, *from).hold(),
        Fault::Release(from) => link(world, *from).release(),
        Fault::Reset(from) => link(world, *from).reset(),
        Fault::Slow(from, ms) => {
            let min = Duration::ZERO;
            let mean = Duration::from_millis(*ms);
            link(world, *from).set_latency(Latency::Exponential { min, mean, max: 4 * mean });
        }
        Fault::Pause(machine) => world.pause(MACHINES[*machine]),
        Fault::Resume(machine) => world.resume(MACHINES[*machine]),
        Fault::Kill(machine) => world.kill(MACHINES[*machine]),
        Fault::PowerLoss(machine) => world.power_loss(MACHINES[*machine]),
        Fault::Start(machine) if world.is_running(MACHINES[*machine]) => {}
        Fault::Start(machine) => start(world, *machine, endings),
    }
}

/// Runs a world with these faults. Returns how connections ended, during the faults and after them, and the digest.
fn run_with_faults(seed: u64, faults: &[(u64, Fault)]) -> (Vec<(usize, bool)>, Digest) {
    let link = LinkOptions {
        split: Probability::of(0.2),
        loss: Probability::of(0.01),
        ..LinkOptions::default()
    };
    let result =
        World::run(seed, WorldOptions { link, ..WorldOptions::default() }, |world| async move {
            let endings = Endings::default();
            for (machine, name) in MACHINES.iter().enumerate() {
                world.add_machine(name, MachineOptions::default());
                start(&world, machine, &endings);
            }
            for (pause, fault) in faults {
                world.sleep(Duration::from_millis(*pause)).await;
                inject(&world, fault, &endings);
            }
            world.heal_all();
            for link in world.links(MACHINES[0], MACHINES[1]) {
                link.set_latency(LinkOptions::default().latency);
            }
            for (machine, name) in MACHINES.iter().enumerate() {
                world.resume(name);
                if !world.is_running(name) {
                    start(&world, machine, &endings);
                }
            }
            world.sleep(Duration::from_secs(15)).await;
            let ended = endings.lock().clone();
            (ended, world.trace().digest())
        });
    result.unwrap_or_else(|crash| panic!("{crash}"))
}

/// Checks the guarantees that hold under any faults.
fn check(seed: u64, faults: &[(u64, Fault)]) -> Result<(), TestCaseError> {
    let (endings, digest) = run_with_faults(seed, faults);
    for (bytes, clean) in &endings {
        // The kernel of a killed server ends the stream where the process stopped.
        let killed = faults.iter().any(|(_, fault)| matches!(fault, Fault::Kill(1)));
        prop_assert!(!clean || *bytes == LENGTH || killed, "{:?}", endings);
    }
    // A server that lost power only resets clients that send to it, so a client that only reads may wait forever.
    let half_open =
        faults.iter().any(|(_, fault)| matches!(fault, Fault::PowerLoss(1) | Fault::Reset(_)));
    prop_assert!(half_open || endings.last().is_some_and(|last| *last == (LENGTH, true)));
    if faults.iter().all(|(_, fault)| fault.spares_connections()) {
        prop_assert!(endings.iter().all(|ending| *ending == (LENGTH, true)));
    }
    prop_assert_eq!(run_with_faults(seed, faults).1, digest);
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn bytes_arrive_in_order_or_not_at_all_under_any_faults(
        seed in 0..1_000_000u64,
        faults in prop::collection::vec((0..1500u64, fault()), 1..30),
    ) {
        check(seed, &faults)?;
    }
}

/// Regression test: data used to be delivered after a reset, so that a truncated stream appeared to end cleanly.
#[test]
fn a_reset_stream_has_no_clean_end_of_file() {
    check(24_972, &[(1004, Fault::Hold(1)), (200, Fault::Reset(1))]).unwrap();
}
