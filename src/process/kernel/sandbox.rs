//! The file system and the user of a machine, which look the same on every host.
//!
//! A program starts in user, mount and IPC namespaces of its own ([`layout`]), with an environment that does not depend
//! on the caller's ([`environment`]). Where the host forbids namespaces, it sees the host's paths and user instead, and
//! only Landlock confines it.
//!
//! A *machine path* is one that the program sees. The links in the host's `/proc/PID` give machine paths too.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

mod environment;
mod foreign;
mod layout;

use std::{
    fs, io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
    sync::{
        LazyLock,
        atomic::{AtomicBool, Ordering},
    },
};

use retrial_trap::{ExternalFiles, Root, Step, Supervisor, has_landlock};
use rustix::fs::{AtFlags, Mode, OFlags, ResolveFlags};

use self::{
    environment::WORKDIR,
    layout::{ANCESTORS, HOST_PROC, IN_MEMORY, Layout, USER},
};
pub(crate) use self::{foreign::is_foreign, layout::clear_memory_file_systems};
use crate::{
    Program,
    errno::Errno,
    files::birth_time,
    hardware::{EMULATED_PREFIXES, HSPERFDATA},
    machine_files::Checkout,
};

/// The devices that discard what is written to them.
const SINKS: [&str; 3] = ["/dev/null", "/dev/full", "/dev/zero"];

/// How many seconds older than the machine a file must be to count as external. The margin allows for the real clock
/// being set back.
const EXTERNAL_AGE_MARGIN: u64 = 10;

static IS_UNCONFINED_ALLOWED: AtomicBool = AtomicBool::new(false);

/// Why the host forbids namespaces; `None` if it allows them.
static NO_NAMESPACES: LazyLock<Option<io::Error>> = LazyLock::new(|| {
    let root = Root { stage: "/dev".into(), steps: vec![Step::ReadOnly("/".into())], user: USER };
    root.probe().err()
});

/// Lets this process run programs even if the kernel lacks Landlock. Only a flag on the command line may cause this.
pub fn allow_unconfined() {
    IS_UNCONFINED_ALLOWED.store(true, Ordering::Relaxed);
}

/// Checks that programs can be confined in virtual time.
///
/// # Errors
/// Fails if the kernel lacks Landlock, unless [`allow_unconfined`] was called. The message has the remedy.
pub fn check_confinement() -> Result<(), String> {
    if has_landlock() || IS_UNCONFINED_ALLOWED.load(Ordering::Relaxed) {
        return Ok(());
    }
    let message = "this kernel has no Landlock, which confines a program to its machine. Enable it (add landlock to \
                   the boot parameter lsm=), or pass --unconfined if you trust the program";
    Err(message.to_owned())
}

/// Says what is lost because the host forbids user namespaces, and how to allow them; `None` if it allows them.
pub fn missing_namespaces() -> Option<String> {
    let error = NO_NAMESPACES.as_ref()?;
    Some(format!(
        "user namespaces are not available: {error}. Programs therefore see this computer's paths and user, cannot \
         write to /tmp or /dev/shm, and have no System V shared memory; a seed may give another run elsewhere. On \
         Ubuntu, allow them with `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`; in Docker, with \
         `--security-opt seccomp=unconfined --security-opt apparmor=unconfined`"
    ))
}

/// What [`Sandbox::start`] decides about a launch.
pub(crate) struct Confined<'a> {
    /// The program, with its final environment.
    pub program: &'a Program,
    /// The machine paths of its executable and its working directory, and those that it may write to.
    pub file: &'a Path,
    pub directory: &'a Path,
    pub writable: &'a [PathBuf],
    pub root: Option<&'a Root>,
}

/// The kind of place that a file is in.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Area {
    /// The writable directory with this index. The working directory comes first.
    Writable(usize),
    /// The read-only surroundings of the scenario's directory.
    Project,
    /// `/proc`, `/sys`, `/dev`, and whatever else exists only on the machine.
    System,
    /// The host's own files, which do not change.
    External,
}

/// The file system of a running program.
pub(crate) struct Sandbox {
    root: fs::File,
    /// Keeps the mounts below the root after the program has exited.
    _mounts: Option<fs::File>,
    /// The device of the root; `None` if it is the host's.
    root_device: Option<u64>,
    layout: Layout,
    pub checkout: Checkout,
    /// The host's directory for what the machine keeps across restarts.
    pub private: PathBuf,
}

impl Sandbox {
    /// Builds a program's file system, and starts it there by calling `launch`.
    pub fn start(
        program: &Program,
        hosts_file: &str,
        launch: impl Fn(&Confined) -> io::Result<Supervisor>,
    ) -> io::Result<(Supervisor, Sandbox)> {
        check_confinement().map_err(io::Error::other)?;
        let mut program = program.clone();
        program.directory = program.directory.canonicalize()?;
        crate::machine_files::create_directory(&program.files.private, 0o700)?;
        program.files.private = program.files.private.canonicalize()?;
        let mut layout = if NO_NAMESPACES.is_some() {
            create_hsperfdata_directory();
            program.use_host_paths()?;
            Layout::on_host(&program)
        } else {
            let tools = environment::complete(&mut program);
            Layout::in_namespaces(&program, tools)?
        };
        let directory = layout.writable[0].path.clone();
        layout.hidden.extend(program.files.unlisted.iter().map(|name| directory.join(name)));
        let file = layout.find_executable(&program)?;
        let mut writable: Vec<PathBuf> = SINKS.map(PathBuf::from).into();
        writable.extend(layout.writable.iter().map(|mount| mount.path.clone()));
        let launch_in = |root: Option<&Root>| {
            let (program, file) = (&program, &file);
            launch(&Confined { program, file, directory: &directory, writable: &writable, root })
        };
        let supervisor = if NO_NAMESPACES.is_some() {
            launch_in(None)?
        } else {
            // Whether overlayfs accepts these file systems shows only when it is mounted.
            let with_overlays = layout.root(&program, hosts_file, true);
            match with_overlays.and_then(|root| launch_in(Some(&root))) {
                Ok(supervisor) => supervisor,
                Err(_) => launch_in(Some(&layout.root(&program, hosts_file, false)?))?,
            }
        };
        // Overlayfs leaves a directory that not even its owner may list or remove.
        let _ = fs::set_permissions(
            layout::work(&program).join("work"),
            fs::Permissions::from_mode(0o700),
        );
        let root = fs::File::open(format!("/proc/{}/root", supervisor.first()))?;
        let _mounts = fs::File::open(format!("/proc/{}/ns/mnt", supervisor.first())).ok();
        let root_device = NO_NAMESPACES.is_none().then_some(root.metadata()?.dev());
        let checkout = program.files.source.as_deref().map(Checkout::of).unwrap_or_default();
        let sandbox = Sandbox {
            root,
            _mounts,
            root_device,
            layout,
            checkout,
            private: program.files.private.clone(),
        };
        sandbox.configure_fast_path(&supervisor, &program)?;
        Ok((supervisor, sandbox))
    }

    /// Tells the fast path which files are [`Area::External`].
    fn configure_fast_path(&self, supervisor: &Supervisor, program: &Program) -> io::Result<()> {
        let mut except = EMULATED_PREFIXES.map(Path::new).to_vec();
        if self.has_namespaces() {
            except.push(Path::new(ANCESTORS[ANCESTORS.len() - 1]));
        }
        for mount in &self.layout.writable {
            if !except.iter().any(|known| mount.path.starts_with(known)) {
                except.push(&mount.path);
            }
        }
        // Files in these file systems are old, but not external.
        let overlays = self.layout.overlays.iter().copied();
        let devices = overlays.chain([self.host_proc(), "/sys", "/dev"]);
        let devices = devices.filter_map(|path| self.open(Path::new(path)).ok()?.metadata().ok());
        let devices: Vec<u64> = devices.map(|found| found.dev()).collect();
        let made = birth_time(&fs::metadata(&program.files.private)?).unwrap_or_default();
        let before = made.as_secs().saturating_sub(EXTERNAL_AGE_MARGIN);
        supervisor.set_external(&ExternalFiles { except: &except, devices: &devices, before })
    }

    pub fn has_namespaces(&self) -> bool {
        self.root_device.is_some()
    }

    /// Returns the user id and group id that the program sees as its own.
    pub fn user(&self) -> (u32, u32) {
        if self.has_namespaces() {
            return (USER, USER);
        }
        (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw())
    }

    /// Returns the machine path of the host's procfs.
    pub fn host_proc(&self) -> &'static str {
        if self.has_namespaces() { HOST_PROC } else { "/proc" }
    }

    /// Opens a machine path with `O_PATH`. Fails with `ELOOP` if it leads through a symbolic link; if it ends in one,
    /// that link is opened.
    pub fn open(&self, path: &Path) -> Result<fs::File, Errno> {
        self.open_with(path, OFlags::NOFOLLOW)
    }

    /// Like [`Self::open`], with other flags than `O_NOFOLLOW`.
    pub fn open_with(&self, path: &Path, flags: OFlags) -> Result<fs::File, Errno> {
        let flags = flags | OFlags::PATH | OFlags::CLOEXEC;
        let resolve = ResolveFlags::IN_ROOT | ResolveFlags::NO_SYMLINKS;
        loop {
            match rustix::fs::openat2(&self.root, path, flags, Mode::empty(), resolve) {
                // A rename or mount anywhere on the host coincided with the lookup of `..`.
                Err(rustix::io::Errno::AGAIN) => {}
                result => return Ok(result?.into()),
            }
        }
    }

    /// Returns the seconds between the mtime and the ctime of the file at a machine path. It takes only one call, but may
    /// follow a link to the wrong file.
    pub fn age_at_last_change(&self, path: &Path) -> Option<u64> {
        let path = path.strip_prefix("/").ok()?;
        let found = rustix::fs::statat(&self.root, path, AtFlags::SYMLINK_NOFOLLOW).ok()?;
        Some(found.st_ctime.abs_diff(found.st_mtime))
    }

    /// True if directories of the source are known to belong to another user or group.
    pub fn has_foreign_directories(&self) -> bool {
        self.layout.has_cover
    }

    /// Returns the area of a file, given its canonical machine path and its device.
    pub fn area(&self, path: &Path, device: u64) -> Area {
        if let Some(index) = self.writable_index(path) {
            Area::Writable(index)
        } else if self.is_borrowed(path) {
            Area::External
        } else if self.has_namespaces() && path.starts_with(ANCESTORS[ANCESTORS.len() - 1]) {
            Area::Project
        } else if self.root_device == Some(device)
            || ["/proc", "/sys", "/dev"].iter().any(|top| path.starts_with(top))
        {
            Area::System
        } else {
            Area::External
        }
    }

    fn writable_index(&self, path: &Path) -> Option<usize> {
        let index = self.layout.writable.iter().position(|mount| path.starts_with(&mount.path));
        index.filter(|_| !self.is_borrowed(path))
    }

    /// True if the program may write to this canonical machine path.
    pub fn is_writable(&self, path: &Path) -> bool {
        self.writable_index(path).is_some()
    }

    /// True if only this machine has the file with this canonical machine path: it is writable, or a memfd.
    pub fn is_own(&self, path: &Path) -> bool {
        path.as_os_str().as_encoded_bytes().starts_with(b"/memfd:") || self.is_writable(path)
    }

    fn is_borrowed(&self, path: &Path) -> bool {
        self.layout.borrowed.iter().any(|borrowed| path.starts_with(borrowed))
    }

    /// True if directory listings omit this path, because its name depends on the host.
    pub fn is_hidden(&self, path: &Path) -> bool {
        self.layout.hidden.iter().any(|hidden| hidden == path)
    }

    /// Returns where the host stores what the program writes to this canonical machine path; `None` if it is
    /// read-only.
    pub fn host_path(&self, path: &Path) -> Option<PathBuf> {
        self.layout.writable[self.writable_index(path)?].host_path(path)
    }

    /// Returns the user's file that this machine path showed at first; `None` if it has the same path on the host, or
    /// is the machine's own.
    pub fn source_path(&self, path: &Path) -> Option<PathBuf> {
        self.layout.source_path(path)
    }

    /// True if the working directory is an overlay, and this path is below it. The directory itself is always the
    /// machine's own.
    pub fn is_in_overlay(&self, path: &Path) -> bool {
        self.layout.overlays.contains(&WORKDIR)
            && path.parent().is_some_and(|it| it.starts_with(WORKDIR))
    }

    /// Returns the machine paths of the writable directories that are on a disk. The working directory comes first.
    pub fn disk_directories(&self) -> impl Iterator<Item = &Path> {
        let paths = self.layout.writable.iter().map(|mount| &*mount.path);
        paths.filter(|path| !IN_MEMORY.map(Path::new).contains(path))
    }

    /// Returns the host's directories that hold everything that the program has written.
    pub fn host_directories(&self) -> impl Iterator<Item = &Path> {
        self.layout.writable.iter().map(|mount| &*mount.host)
    }
}

/// Creates the host's [`HSPERFDATA`] directory, because a JVM takes another code path if it is missing.
fn create_hsperfdata_directory() {
    let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let own = rustix::process::geteuid().as_raw().to_string();
    // `anna:x:1000:1000::/home/anna:/bin/bash`
    let mut lines = users.lines().map(|line| line.split(':').collect::<Vec<_>>());
    let user = lines.find(|fields| fields.get(2) == Some(&&*own));
    if let Some(user) = user.and_then(|fields| fields.first().copied()) {
        // It already exists if the user has ever run a JVM.
        let _ = fs::create_dir(format!("{HSPERFDATA}{user}"));
    }
}
