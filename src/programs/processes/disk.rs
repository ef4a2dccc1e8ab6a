//! Puts the real files of a machine on its simulated disk.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the files are those of a real process"
)]

use std::{
    any::Any,
    fs,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_kernel::MachineDisk;
use retrial_machines::{Machines, RealFiles};

struct Mounted {
    disk: MachineDisk,
    log_directory: Option<PathBuf>,
}

impl RealFiles for Mounted {
    fn before_power_loss(&self) {
        self.disk.before_power_loss();
    }

    fn after_wipe(&self) {
        self.disk.after_wipe().expect("a machine's files can be removed");
    }

    fn after_damage(&self, path: &Path, position: u64, bytes: &[u8]) {
        let Some(directory) = &self.log_directory else { return };
        let file = fs::OpenOptions::new().write(true).open(directory.join(path));
        file.and_then(|file| file.write_all_at(bytes, position)).expect("a log can be written");
    }
}

/// Puts the machine's real files on its simulated disk; see [`MachineDisk::new`].
pub fn mount_disk(machines: &Machines, node: &str, mount_point: Option<&str>) {
    let disk = MachineDisk::new(&machines.world.disk(node), mount_point);
    machines.set_real_files(node, Arc::new(Mounted { disk, log_directory: None }));
}

/// Records where Apache Kafka keeps the logs of a machine whose disk is mounted.
pub fn set_log_directory(machines: &Machines, node: &str, directory: PathBuf) {
    let disk = mounted_disk(machines, node).expect("the disk is mounted");
    machines.set_real_files(node, Arc::new(Mounted { disk, log_directory: Some(directory) }));
}

/// Returns the simulated disk behind a machine's real files, if it has one.
pub fn mounted_disk(machines: &Machines, node: &str) -> Option<MachineDisk> {
    let files: Arc<dyn Any> = machines.real_files(node)?;
    Some(files.downcast_ref::<Mounted>()?.disk.clone())
}
