//! Tests of a world as a whole: processes on machines, crashes, digests.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use retrial_env::{Address, Env, OpenMode, WallTime};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;

/// Runs `body` in a world with these machines, and fails the test on a crash.
pub(crate) fn with_machines<T>(seed: u64, names: &[&str], body: impl AsyncFnOnce(World) -> T) -> T {
    let result = World::run(seed, WorldOptions::default(), |world| async move {
        names.iter().for_each(|name| world.add_machine(name, MachineOptions::default()));
        body(world).await
    });
    result.unwrap_or_else(|crash| panic!("seed {seed}: {crash}"))
}

/// Starts a process with this program.
pub(crate) fn start<F>(world: &World, name: &str, program: impl FnOnce(Env) -> F + Send + 'static)
where
    F: Future<Output = ()> + Send + 'static,
{
    world.start(name, |env| Box::pin(program(env)));
}

/// Starts an idle process and returns its environment, so that the test can act on its behalf.
pub(crate) async fn boot(world: &World, name: &str) -> Env {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    start(world, name, |env| async move {
        drop(sender.send(env));
        std::future::pending().await
    });
    receiver.await.unwrap()
}

/// Runs a server on port 9092 that sends back the bytes that it reads.
async fn echo(env: Env) {
    let mut listener = env.network.listen(Address::new("0.0.0.0", 9092)).await.unwrap();
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let connection = async move {
            let mut buf = [0; 1024];
            while let Ok(read @ 1..) = stream.read(&mut buf).await {
                if stream.write_all(&buf[..read]).await.is_err() {
                    return;
                }
            }
        };
        env.tasks.spawn("echo", Box::pin(connection));
    }
}

/// Runs a world with an echo server `b1`, and clients that talk to it and sync a file; one loses power.
fn busy_world(seed: u64) -> Digest {
    with_machines(seed, &["b1", "c1", "c2", "c3"], async |world| {
        start(&world, "b1", echo);
        for name in ["c1", "c2", "c3"] {
            start(&world, name, |env| async move {
                env.disk.create_dir("log").unwrap();
                let file = env.disk.open("log/0", OpenMode::Create).unwrap();
                let mut stream = env.network.connect(Address::new("b1", 9092)).await.unwrap();
                for round in 0..50u64 {
                    let mut buf = [0; 300];
                    stream.write_all(&[round as u8; 300]).await.unwrap();
                    stream.read_exact(&mut buf).await.unwrap();
                    file.write_at(round * 300, &buf).unwrap();
                    file.sync().await.unwrap();
                }
            });
        }
        world.sleep(Duration::from_millis(5)).await;
        world.power_loss("c3");
        for name in ["c1", "c2"] {
            assert_eq!(world.wait_for_exit(name).await, Termination::Exited);
        }
        world.trace().digest()
    })
}

/// Runs `body` in a thread of its own, as every trial runs.
fn fresh<T: Send + 'static>(body: impl FnOnce() -> T + Send + 'static) -> T {
    #[allow(clippy::disallowed_methods)] // One trial is one fresh thread.
    std::thread::spawn(body).join().unwrap()
}

#[test]
fn the_same_seed_gives_the_same_digest_on_any_thread() {
    let first = fresh(|| busy_world(1));
    assert_eq!(first, fresh(|| busy_world(1)));
    let (third, fourth) = (fresh(|| (busy_world(7), busy_world(1)).1), fresh(|| busy_world(2)));
    assert_eq!(first, third, "a world leaves nothing to its successor");
    assert_ne!(first, fourth);
}

#[test]
fn a_panic_on_a_machine_is_a_crash_with_its_name() {
    let crash = World::run(1, WorldOptions::default(), |world| async move {
        world.add_machine("b1", MachineOptions::default());
        start(&world, "b1", |env| async move {
            env.tasks.spawn("faulty", Box::pin(async { panic!("log end {} fell", 7) }));
            std::future::pending().await
        });
        world.sleep(Duration::from_secs(1)).await;
    })
    .unwrap_err();
    assert_eq!((crash.machine.as_deref(), &*crash.message), (Some("b1"), "log end 7 fell"));
    assert!(crash.location.unwrap().starts_with(file!()));
}

#[test]
fn a_driver_that_panics_or_deadlocks_is_a_crash() {
    let crash = World::run(1, WorldOptions::default(), |world| async move {
        assert!(world.is_running("nowhere"));
    });
    assert_eq!(crash.unwrap_err().message, "no machine is named nowhere");
    let crash = World::run(1, WorldOptions::default(), |_| std::future::pending::<()>());
    assert_eq!(crash.unwrap_err().machine, None);
}

#[test]
fn a_killed_process_runs_nothing_more() {
    with_machines(1, &["b1"], async |world| {
        let counted = Arc::new(AtomicU64::new(0));
        let counting = counted.clone();
        start(&world, "b1", |env| async move {
            loop {
                counting.fetch_add(1, Ordering::Relaxed);
                env.clock.sleep_until(env.clock.now() + Duration::from_millis(10)).await;
            }
        });
        world.sleep(Duration::from_millis(95)).await;
        world.kill("b1");
        assert!(!world.is_running("b1"));
        let at_kill = counted.load(Ordering::Relaxed);
        assert_eq!(at_kill, 10);
        world.sleep(Duration::from_secs(1)).await;
        assert_eq!(counted.load(Ordering::Relaxed), at_kill);
        assert_eq!(world.termination("b1"), Some(Termination::Killed));
    });
}

#[test]
fn a_paused_process_does_not_run_until_resumed_and_can_be_killed() {
    let ticks = Arc::new(AtomicU64::new(0));
    let counted = ticks.clone();
    with_machines(1, &["b1"], async |world| {
        start(&world, "b1", |env| async move {
            loop {
                env.clock.sleep_until(env.clock.now() + Duration::from_millis(10)).await;
                counted.fetch_add(1, Ordering::Relaxed);
            }
        });
        world.sleep(Duration::from_millis(25)).await;
        world.pause("b1");
        world.sleep(Duration::from_millis(100)).await;
        assert_eq!(ticks.load(Ordering::Relaxed), 2);
        assert!(world.is_running("b1") && world.is_paused("b1"));
        world.resume("b1");
        world.sleep(Duration::from_millis(25)).await;
        assert!(ticks.load(Ordering::Relaxed) >= 4);
        world.pause("b1");
        world.sleep(Duration::from_millis(25)).await;
        world.kill("b1");
        assert_eq!(world.wait_for_exit("b1").await, Termination::Killed);
        world.start("b1", |_| Box::pin(async {}));
        assert_eq!(world.wait_for_exit("b1").await, Termination::Exited);
    });
}

#[test]
fn every_incarnation_has_its_own_random_streams() {
    use rand::Rng as _;
    with_machines(1, &["b1"], async |world| {
        let first = boot(&world, "b1").await.rng.stream("x").next_u64();
        world.kill("b1");
        let second = boot(&world, "b1").await.rng.stream("x").next_u64();
        assert_eq!(world.incarnation("b1"), 2);
        assert_ne!(first, second);
    });
}

#[test]
fn wall_clocks_are_skewed_and_jump_while_the_monotonic_clock_runs_on() {
    with_machines(1, &[], async |world| {
        world.add_machine("b1", MachineOptions { skew_ms: 500, ..MachineOptions::default() });
        let clock = boot(&world, "b1").await.clock;
        assert_eq!(clock.wall_time().0, WallTime::SIMULATION_START.0 + 500);
        world.wall_clock("b1").jump(-1500);
        assert_eq!(clock.wall_time().0, WallTime::SIMULATION_START.0 - 1000);
        world.sleep(Duration::from_secs(2)).await;
        assert_eq!(clock.wall_time().0, WallTime::SIMULATION_START.0 + 1000);
        assert_eq!(clock.now().as_nanos() / 1_000_000_000, 2);
        world.wall_clock("b1").set_skew(0);
        assert_eq!(clock.wall_time().0, WallTime::SIMULATION_START.0 + 2000);
    });
}

#[test]
fn a_dropped_sleep_leaves_no_poll_behind() {
    let polls = Arc::new(AtomicU64::new(0));
    let counted = polls.clone();
    with_machines(1, &[], async |world| {
        let sleeper = world.clone();
        world.spawn(Box::pin(async move {
            let mut waiting = Some(Box::pin(sleeper.sleep(Duration::from_secs(1))));
            std::future::poll_fn(|context| {
                counted.fetch_add(1, Ordering::Relaxed);
                // The timer is registered at the first poll and dropped at once.
                if let Some(mut waiting) = waiting.take() {
                    assert!(waiting.as_mut().poll(context).is_pending());
                }
                std::task::Poll::<()>::Pending
            })
            .await;
        }));
        world.sleep(Duration::from_secs(5)).await;
        assert_eq!(polls.load(Ordering::Relaxed), 1);
    });
}

#[test]
fn a_passed_deadline_is_ready_at_once() {
    with_machines(1, &[], async |world| {
        let start = world.now();
        let waiting = world.sleep(Duration::from_secs(5));
        tokio::select! {
            biased;
            () = waiting => unreachable!("the shorter sleep wins"),
            () = world.sleep(Duration::from_micros(3)) => {}
        }
        // madsim adds tens of nanoseconds for every poll.
        assert!(world.now().since(start) < Duration::from_micros(4));
        world.sleep_until(start).await;
        assert!(world.now().since(start) < Duration::from_micros(4));
    });
}

#[test]
fn a_finished_world_leaves_nothing_in_memory() {
    let witness = Arc::new(());
    for crashing in [false, true] {
        let held = witness.clone();
        let result = World::run(1, WorldOptions::default(), |world| async move {
            world.add_machine("b1", MachineOptions::default());
            let inside = held.clone();
            start(&world, "b1", |env| async move {
                let file = env.disk.open("f", OpenMode::Create).unwrap();
                file.write_at(0, b"x").unwrap();
                let sync = file.sync();
                let _inside = inside;
                echo(env).await;
                sync.await.unwrap();
            });
            world.add_machine("c1", MachineOptions::default());
            start(&world, "c1", |env| async move {
                let _held = held;
                let mut stream = env.network.connect(Address::new("b1", 9092)).await.unwrap();
                stream.write_all(b"hello").await.unwrap();
                std::future::pending::<()>().await;
            });
            world.sleep(Duration::from_millis(2)).await;
            world.pause("c1");
            assert!(!crashing);
        });
        assert_eq!(result.is_err(), crashing);
    }
    assert_eq!(Arc::strong_count(&witness), 1);
}

#[test]
fn only_a_loop_that_takes_no_time_is_a_standstill() {
    let run = |nanos| {
        let options = WorldOptions { standstill_limit: Some(100), ..WorldOptions::default() };
        let ended = World::run(1, options, |world| async move {
            world.add_machine("a", MachineOptions::default());
            world.start("a", |env| {
                Box::pin(async move {
                    for _ in 0..1_000 {
                        env.clock.sleep_until(env.clock.now() + Duration::from_nanos(nanos)).await;
                    }
                })
            });
            world.wait_for_exit("a").await;
        });
        ended.map_err(|crash| crash.is_standstill)
    };
    assert_eq!([0, 1, 5_000].map(run), [Err(true), Err(true), Ok(())]);
}
