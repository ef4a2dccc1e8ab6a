//! The working directories of real programs: one per machine and trial, populated from the scenario's directory.
#![allow(clippy::disallowed_methods, reason = "a real program has real files")]

use std::{
    fs::{self, Permissions},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
    path::{Path, PathBuf},
};

use retrial_plan::Plan;

/// The parent of all trial directories. A given trial always gets the same path, because programs can observe it.
const ROOT: &str = "/tmp/retrial-trials";

/// World-writable with the sticky bit, like `/tmp`.
const ROOT_MODE: u32 = 0o1777;

/// Larger files are linked instead of copied, and are therefore read-only.
const MAX_COPY_BYTES: u64 = 16 << 20;

/// The directories of one trial, which are removed on drop.
#[derive(Debug)]
pub struct TrialDirectories {
    trial: PathBuf,
    /// Excludes other processes that run the same trial.
    _lock: fs::File,
}

impl TrialDirectories {
    /// Creates a trial's directory. Blocks while another process is running the same trial.
    pub fn new(plan: &Plan, seed: u64) -> io::Result<Self> {
        // Variants and overridden settings are different trials, which may run concurrently.
        let anywhere = Plan { folder: String::new(), ..plan.clone() };
        let mut content = DefaultHasher::new();
        format!("{anywhere:?}").hash(&mut content);
        let name = format!("{}-{:016x}-{seed}", plan.name, content.finish());
        let trial = Path::new(ROOT).join(name);
        fs::create_dir_all(ROOT)?;
        // Let other users run trials too. This fails harmlessly unless we own the directory.
        let _ = fs::set_permissions(ROOT, Permissions::from_mode(ROOT_MODE));
        let lock = lock(&lock_of(&trial))?;
        if trial.exists() {
            fs::remove_dir_all(&trial)?;
        }
        fs::create_dir(&trial)?;
        Ok(TrialDirectories { trial, _lock: lock })
    }

    /// Creates a machine's directory, with copies of the files in the scenario's directory and links to its
    /// subdirectories. It persists across restarts of the machine.
    pub fn of_machine(&self, machine: &str, scenario_directory: &Path) -> io::Result<PathBuf> {
        let directory = self.trial.join(machine.replace('/', "-"));
        if directory.exists() {
            return Ok(directory);
        }
        fs::create_dir_all(directory.join("tmp"))?;
        let scenario_directory = scenario_directory.canonicalize()?;
        for entry in fs::read_dir(&scenario_directory)? {
            let entry = entry?;
            let found = entry.metadata()?;
            let to = directory.join(entry.file_name());
            if found.is_file() && found.len() <= MAX_COPY_BYTES {
                fs::copy(entry.path(), to)?;
            } else if entry.file_name() != "tmp" {
                symlink(entry.path(), to)?;
            }
        }
        Ok(directory)
    }
}

impl TrialDirectories {
    /// Creates the initially empty directory of a broker or controller.
    pub fn of_node(&self, node: &str) -> io::Result<PathBuf> {
        let directory = self.trial.join(node);
        fs::create_dir_all(&directory)?;
        Ok(directory)
    }
}

/// Locks a file. Retries if the previous holder unlinked it, since a lock on an unlinked file excludes no other
/// process.
fn lock(path: &Path) -> io::Result<fs::File> {
    loop {
        let file = fs::File::create(path)?;
        file.lock()?;
        let own = file.metadata()?.ino();
        if fs::metadata(path).is_ok_and(|there| there.ino() == own) {
            return Ok(file);
        }
    }
}

/// Returns the path of the lock file for a trial's directory.
fn lock_of(trial: &Path) -> PathBuf {
    let mut name = trial.as_os_str().to_owned();
    name.push(".lock");
    name.into()
}

impl Drop for TrialDirectories {
    fn drop(&mut self) {
        // If removal fails, the next run of the same trial removes the directory.
        let _ = fs::remove_dir_all(&self.trial);
        let _ = fs::remove_file(lock_of(&self.trial));
    }
}
