//! Builds the environment of the current process.

use std::{io, path::PathBuf, sync::Arc};

use rand::TryRng;
use retrial_env::{Env, Rng};

use super::{clock, disk, network, tasks, tasks::OnPanic};

/// Returns the environment of this process. The disk is rooted at `data_dir`, which is created if missing and then
/// locked, and keeps at most `open_files` descriptors open. `seed` seeds the random streams; see [`random_seed`].
///
/// A panic in a spawned task is a bug that leaves the process in an unknown state. `on_panic` is called once per panic
/// with the task's name, and must terminate the process.
///
/// # Errors
/// `ResourceBusy` if `data_dir` is locked already, or any error from creating it.
pub fn env(data_dir: PathBuf, open_files: usize, seed: u64, on_panic: OnPanic) -> io::Result<Env> {
    Ok(Env {
        clock: Arc::new(clock::RealClock::new()),
        network: Arc::new(network::RealNetwork),
        disk: Arc::new(disk::RealDisk::new(data_dir, open_files)?),
        tasks: Arc::new(tasks::RealTasks { on_panic }),
        rng: Rng::new(seed),
    })
}

/// Returns a seed from the operating system's entropy source.
pub fn random_seed() -> io::Result<u64> {
    rand::rngs::SysRng.try_next_u64().map_err(io::Error::other)
}
