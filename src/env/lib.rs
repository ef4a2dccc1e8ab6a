//! The interface between a node and its environment: clock, network, disk, tasks and randomness.
//!
//! Code under `kafka/` does all of its I/O through these five parts. This is what makes deterministic simulation
//! possible: the same compiled broker and clients run on the simulator (`retrial-sim`) and on the operating system
//! (`retrial-real`).
//!
//! | module | contents |
//! |---|---|
//! | `clock` | [`Clock`], with monotonic [`Instant`] and [`WallTime`] |
//! | `network` | [`Network`]: byte streams with TCP semantics |
//! | `disk` | [`Disk`] and [`File`], with their crash guarantees |
//! | `tasks` | [`Tasks`]: spawning, and offloading CPU-bound work |
//! | `rng` | [`Rng`]: named, independent random streams derived from one seed |
//! | `lock` | [`Lock`]: a mutex without poisoning |
//! | `memory_disk` | [`MemoryDisk`]: a fault-free disk for unit tests |
//!
//! The traits are used as `dyn`. That costs 2 % per request compared with generics, but keeps signatures readable.
//! Below `Node::start`, each type takes only the parts that it needs, so its signature shows which kinds of I/O it
//! does.

#[cfg(not(madsim))]
compile_error!(
    "retrial needs `--cfg madsim`, which .cargo/config.toml sets. It is missing for one of two reasons: \
     RUSTFLAGS is set in the environment and replaces it (unset it, or add `--cfg madsim` to it), or cargo \
     was started outside the project (change into it first)."
);

mod clock;
mod disk;
mod lock;
mod memory_disk;
mod network;
mod rng;
mod tasks;

use std::{future::Future, pin::Pin, sync::Arc};

pub use clock::{Clock, Instant, WallTime};
pub use disk::{Disk, File, OpenMode, Space};
pub use lock::Lock;
pub use memory_disk::MemoryDisk;
pub use network::{Address, Connection, Handshake, Listener, Network, Secured, Stream};
pub use rng::Rng;
pub use tasks::Tasks;

/// A boxed future that may move between threads, for async methods of `dyn` traits.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// One node's environment. Cheap to clone.
///
/// The simulator creates one per node, each with its own clock skew, disk and random streams; `retrial_real` creates
/// one per process.
#[derive(Clone)]
#[allow(missing_docs)]
pub struct Env {
    pub clock: Arc<dyn Clock>,
    pub network: Arc<dyn Network>,
    pub disk: Arc<dyn Disk>,
    pub tasks: Arc<dyn Tasks>,
    pub rng: Rng,
}
