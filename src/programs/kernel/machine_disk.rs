//! What a machine's disk keeps between its programs. See [`crate::disk`] for the time while one runs.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    path::PathBuf,
    sync::{Arc, Weak},
};

use retrial_env::Lock;
use retrial_sim::{DiskControl, Entry, Volume};

use crate::machine_files::remove_tree;

/// The simulated disk behind a machine's files. It outlives the machine's processes, and is cheap to clone.
#[derive(Clone)]
pub struct MachineDisk {
    pub(crate) volume: Volume,
    /// The only directory that is on it, relative to the working directory.
    pub(crate) mount_point: Option<PathBuf>,
    pub(crate) state: Arc<Lock<State>>,
}

#[derive(Default)]
pub(crate) struct State {
    /// The ids of the files that have been mapped for writing, and may therefore change unobserved.
    pub mapped: BTreeSet<u64>,
    /// The type and permissions of the inodes that a rename has replaced, by id. A power loss may bring them back.
    pub replaced: BTreeMap<u64, u32>,
    /// The entries that the real directories have, from a power loss until the next start.
    pub stale: Option<Vec<Entry>>,
    /// The file system of the running program.
    pub files: Option<Weak<dyn Mounted>>,
    /// The host's directories that hold all of the machine's files.
    pub stores: Vec<PathBuf>,
}

/// The file system of a running program. It is built from a [`Program`](crate::Program), which holds the disk.
pub(crate) trait Mounted: Send + Sync {
    /// Copies what has been stored through shared mappings of the files with these ids to the simulated disk.
    fn copy_mapped(&self, mapped: &BTreeSet<u64>) -> io::Result<()>;
}

impl fmt::Debug for MachineDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MachineDisk").field("mount_point", &self.mount_point).finish()
    }
}

impl MachineDisk {
    /// Puts everything that a program can write on this disk, except for `/dev/shm` and `/run`. With a `mount_point`,
    /// only that subdirectory of the working directory is, and it is the disk's root.
    pub fn new(disk: &DiskControl, mount_point: Option<&str>) -> Self {
        let mount_point = mount_point.map(PathBuf::from);
        MachineDisk { volume: disk.volume(), mount_point, state: Arc::default() }
    }

    /// Must be called just before the simulated disk loses its power.
    pub fn before_power_loss(&self) {
        let files = self.state.lock().files.as_ref().and_then(Weak::upgrade);
        if let Some(files) = files {
            // A store that is not copied is lost, which the power loss may do to it anyway.
            let _ = files.copy_mapped(&self.state.lock().mapped);
        }
        self.state.lock().stale.get_or_insert_with(|| self.volume.entries());
    }

    /// Must be called when the simulated disk has been wiped. Removes the real files too.
    ///
    /// # Errors
    /// Fails if they cannot be removed.
    pub fn after_wipe(&self) -> io::Result<()> {
        let state = std::mem::take(&mut *self.state.lock());
        state.stores.iter().try_for_each(|store| remove_tree(store))
    }
}
