//! Conformance tests: the guarantees of `env` for clocks, disks and streams must hold both in the simulator and on the
//! real operating system. Otherwise a simulated trial would say nothing about the real system.
//!
//! Each claim is a function of an [`Env`]; [`both_worlds`] defines two tests for it, `real` and `sim`.
#![allow(clippy::unwrap_used)] // The claims are tests, though not marked as such.

mod clock;
mod disk;
mod stream;

use std::time::Duration;

use retrial_env::Env;
use retrial_sim::{MachineOptions, World, WorldOptions};

use crate::worlds;

/// Defines a module per claim, with a test for each world.
macro_rules! both_worlds {
    ($($claim:ident)*) => {
        $(
            mod $claim {
                #[test]
                fn real() {
                    $crate::conformance::in_the_real_world(super::$claim);
                }

                #[test]
                fn sim() {
                    $crate::conformance::in_simulated_worlds(super::$claim);
                }
            }
        )*
    };
}
use both_worlds;

/// Runs a claim with a limit of one open descriptor, so that files are constantly evicted and reopened.
fn in_the_real_world<F: Future<Output = ()> + Send + 'static>(claim: fn(Env) -> F) {
    worlds::in_the_real_world(1, async |env| claim(env).await);
}

/// Runs a claim on one simulated machine, with several seeds, which differ in the order of tasks and in delays.
fn in_simulated_worlds<F: Future<Output = ()> + Send + 'static>(claim: fn(Env) -> F) {
    for seed in 0..8 {
        let result = World::run(seed, WorldOptions::default(), |world| async move {
            world.add_machine("here", MachineOptions::default());
            world.start("here", move |env| Box::pin(claim(env)));
            tokio::select! {
                biased;
                _ = world.wait_for_exit("here") => {}
                () = world.sleep(Duration::from_secs(60)) => panic!("the claim hangs"),
            }
        });
        if let Err(crash) = result {
            panic!("seed {seed}: {crash}");
        }
    }
}
