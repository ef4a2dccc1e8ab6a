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
const ALL: &str = "/tmp/retrial-trials";

/// World-writable with the sticky bit, like `/tmp`.
const FOR_ALL: u32 = 0o1777;

/// Larger files are linked instead of copied, and are therefore read-only.
const LARGEST_COPY: u64 = 16 << 20;

/// The directories of one trial, which are removed on drop.
#[derive(Debug)]
pub struct Folders {
    trial: PathBuf,
    /// Excludes other processes that run the same trial.
    _lock: fs::File,
}

impl Folders {
    /// Creates a trial's directory. Blocks while another process is running the same trial.
    pub fn new(plan: &Plan, seed: u64) -> io::Result<Self> {
        // Variants and overridden settings are different trials, which may run concurrently.
        let anywhere = Plan { folder: String::new(), ..plan.clone() };
        let mut content = DefaultHasher::new();
        format!("{anywhere:?}").hash(&mut content);
        let name = format!("{}-{:016x}-{seed}", plan.name, content.finish());
        let trial = Path::new(ALL).join(name);
        fs::create_dir_all(ALL)?;
        // Let other users run trials too. This fails harmlessly unless we own the directory.
        let _ = fs::set_permissions(ALL, Permissions::from_mode(FOR_ALL));
        let lock = lock(&lock_of(&trial))?;
        if trial.exists() {
            fs::remove_dir_all(&trial)?;
        }
        fs::create_dir(&trial)?;
        Ok(Folders { trial, _lock: lock })
    }

    /// Creates a machine's directory, with copies of the files in the scenario's directory and links to its
    /// subdirectories. It persists across restarts of the machine.
    pub fn of_machine(&self, machine: &str, beside: &Path) -> io::Result<PathBuf> {
        let folder = self.trial.join(machine.replace('/', "-"));
        if folder.exists() {
            return Ok(folder);
        }
        fs::create_dir_all(folder.join("tmp"))?;
        let beside = beside.canonicalize()?;
        for entry in fs::read_dir(&beside)? {
            let entry = entry?;
            let found = entry.metadata()?;
            let to = folder.join(entry.file_name());
            if found.is_file() && found.len() <= LARGEST_COPY {
                fs::copy(entry.path(), to)?;
            } else if entry.file_name() != "tmp" {
                symlink(entry.path(), to)?;
            }
        }
        Ok(folder)
    }
}

impl Folders {
    /// Creates the initially empty directory of a broker or controller.
    pub fn of_node(&self, node: &str) -> io::Result<PathBuf> {
        let folder = self.trial.join(node);
        fs::create_dir_all(&folder)?;
        Ok(folder)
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

impl Drop for Folders {
    fn drop(&mut self) {
        // If removal fails, the next run of the same trial removes the directory.
        let _ = fs::remove_dir_all(&self.trial);
        let _ = fs::remove_file(lock_of(&self.trial));
    }
}
