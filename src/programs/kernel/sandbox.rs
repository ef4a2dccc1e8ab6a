//! The file system and the user of a machine, which look the same on every host.
//!
//! A program starts in user, mount and IPC namespaces of its own ([`layout`]), with an environment that does not depend
//! on the caller's ([`environment`]). Where the host forbids namespaces or overlays, the same layout is emulated
//! ([`mounts`]).
//!
//! A *machine path* is one that the program sees.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

mod bytecode;
mod environment;
mod foreign;
mod layout;
mod mounts;
mod packages;

use std::{
    fs, io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
    sync::LazyLock,
    time::Duration,
};

use retrial_trap::{ExternalFiles, Root, Step, Supervisor, allows_reparenting};
use rustix::fs::{AtFlags, Mode, OFlags, ResolveFlags};

use self::{
    environment::{ANCESTORS, WORKDIR},
    layout::{IN_MEMORY, Layout, is_own_top_level},
    mounts::Mount,
};
pub(crate) use self::{
    foreign::is_foreign,
    layout::{HOST_PROC, clear_memory_file_systems},
    mounts::Mounts,
};
use crate::{
    Program,
    abi::USER,
    dependencies::{Access, Dependencies},
    errno::Errno,
    files::{birth_time, is_unnamed},
    hardware::EMULATED_PREFIXES,
    machine_files::Checkout,
};

/// The devices that discard what is written to them.
pub(crate) const SINKS: [&str; 3] = ["/dev/null", "/dev/full", "/dev/zero"];

/// How many seconds older than the machine a file must be to count as external. The margin allows for the real clock
/// being set back.
const EXTERNAL_AGE_MARGIN: u64 = 10;

static HAS_NAMESPACES: LazyLock<bool> = LazyLock::new(|| {
    let root = Root { stage: "/dev".into(), steps: vec![Step::ReadOnly("/".into())], user: USER };
    root.probe().is_ok()
});

/// True if this host lets a program have user and mount namespaces.
pub fn has_namespaces() -> bool {
    *HAS_NAMESPACES
}

/// What [`Sandbox::start`] decides about a launch.
pub(crate) struct Confined<'a> {
    /// The program, with its final command and environment.
    pub program: &'a Program,
    /// The machine path of its executable.
    pub file: &'a Path,
    /// Its working directory and the paths that it may write to: in `root`, or else on the host.
    pub directory: &'a Path,
    pub writable: &'a [PathBuf],
    pub root: Option<&'a Root>,
}

/// The kind of place that a file is in.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Area {
    /// The writable directory with this index. The working directory comes first.
    Writable(usize),
    /// The read-only surroundings of the scenario's directory, and the attached directories.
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
    _namespace: Option<fs::File>,
    root_device: u64,
    /// `None` if the program has a mount namespace.
    pub mounts: Option<Mounts>,
    /// False if the host does not let the program move a file to another directory.
    pub allows_reparenting: bool,
    layout: Layout,
    pub checkout: Checkout,
    /// The host's directory for what the machine keeps across restarts.
    pub private: PathBuf,
    dependencies: Option<Dependencies>,
}

impl Sandbox {
    /// Builds a program's file system, and starts it there by calling `launch`.
    pub fn start(
        program: &Program,
        hosts_file: &str,
        launch: impl Fn(&Confined) -> io::Result<Supervisor>,
    ) -> io::Result<(Supervisor, Sandbox)> {
        let mut program = program.clone();
        program.directory = program.directory.canonicalize()?;
        crate::machine_files::create_directory(&program.files.private, 0o700)?;
        program.files.private = program.files.private.canonicalize()?;
        let tools = environment::complete(&mut program);
        let dependencies = program.files.dependencies.clone();
        if let Some(dependencies) = &dependencies {
            // These have decided the machine's `PATH` and its mounts.
            let needed =
                tools.needed.iter().filter(|it| Some(*it) != program.files.source.as_ref());
            needed.for_each(|path| dependencies.add(path.clone(), Access::Listing));
        }
        let mut layout = Layout::new(&program, tools)?;
        let directory = layout.writable[0].path.clone();
        layout.hidden.extend(program.files.unlisted.iter().map(|name| directory.join(name)));
        let file = layout.find_executable(&program)?;
        let root = layout.root(&program, hosts_file)?;
        let launch_in = |root: Option<&Root>| {
            let paths =
                layout.writable.iter().map(|it| if root.is_some() { &it.path } else { &it.host });
            let writable: Vec<PathBuf> = paths.cloned().chain(SINKS.map(PathBuf::from)).collect();
            launch(&Confined {
                program: &program,
                file: &file,
                directory: &writable[0],
                writable: &writable,
                root,
            })
        };
        // Whether overlayfs accepts these file systems shows only when it is mounted.
        let may_mount = *HAS_NAMESPACES && layout.can_mount(&program);
        let (supervisor, mounts) = match may_mount.then(|| launch_in(Some(&root))) {
            Some(Ok(supervisor)) => (supervisor, None),
            _ => {
                let procfs = Mount { path: HOST_PROC.into(), host: "/proc".into() };
                let exclusive = layout.writable.iter().cloned().chain([procfs]).collect();
                let mounts = Mounts::new(&root.steps, &program.files.private, exclusive)?;
                (launch_in(None)?, Some(mounts))
            }
        };
        // Overlayfs leaves a directory that not even its owner may list or remove.
        let _ = fs::set_permissions(
            layout::work(&program).join("work"),
            fs::Permissions::from_mode(0o700),
        );
        let root = fs::File::open(format!("/proc/{}/root", supervisor.first()))?;
        let _namespace = fs::File::open(format!("/proc/{}/ns/mnt", supervisor.first())).ok();
        let root_device = root.metadata()?.dev();
        let checkout = program.files.source.as_deref().map(Checkout::of).unwrap_or_default();
        // Without an overlay, the working directory has all of the source. Attached files are made from other ones.
        let has_copy = mounts.is_some() || program.files.copy_marker().exists();
        if has_copy || !program.files.attached.is_empty() {
            dependencies.iter().for_each(Dependencies::give_up);
        }
        let sandbox = Sandbox {
            dependencies,
            root,
            _namespace,
            mounts,
            allows_reparenting: allows_reparenting(),
            root_device,
            layout,
            checkout,
            private: program.files.private.clone(),
        };
        sandbox.depend_on(&file, Access::Lookup);
        sandbox.configure_fast_path(&supervisor, &program)?;
        Ok((supervisor, sandbox))
    }

    /// Tells the fast path which files are [`Area::External`].
    fn configure_fast_path(&self, supervisor: &Supervisor, program: &Program) -> io::Result<()> {
        let mut except = EMULATED_PREFIXES.map(Path::new).to_vec();
        if self.dependencies.is_some() {
            // Every lookup has to be recorded.
            let none = ExternalFiles { except: &[Path::new("/")], devices: &[], before: 0 };
            return supervisor.set_external(&none);
        } else if self.mounts.is_some() {
            // The host's answer counts only where its paths are the machine's, and no device tells its files from the source's.
            except.extend(["/dev", "/retrial", "/run", "/tmp", "/var/"].map(Path::new));
            let venv = self.source_path(Path::new(packages::VENV));
            except.extend(venv.as_deref());
            return supervisor.set_external(&ExternalFiles {
                except: &except,
                devices: &[],
                before: 0,
            });
        }
        except.push(Path::new(ANCESTORS[ANCESTORS.len() - 1]));
        // For its bytecode.
        except.push(Path::new(packages::VENV));
        except.extend(self.layout.attached.iter().map(PathBuf::as_path));
        for mount in &self.layout.writable {
            if !except.iter().any(|known| mount.path.starts_with(known)) {
                except.push(&mount.path);
            }
        }
        // Files in these file systems are old, but not external.
        let overlays = self.layout.overlays.iter().copied();
        let devices = overlays.chain([HOST_PROC, "/sys", "/dev"]);
        let devices = devices.filter_map(|path| self.open(Path::new(path)).ok()?.metadata().ok());
        let devices: Vec<u64> = devices.map(|found| found.dev()).collect();
        // The files in an attached directory are newer than that.
        let mut made = Duration::MAX;
        let attached = program.files.attached.iter().map(|(_, host)| host);
        for directory in attached.chain([&program.files.private]) {
            made = made.min(birth_time(&fs::metadata(directory)?).unwrap_or_default());
        }
        let before = made.as_secs().saturating_sub(EXTERNAL_AGE_MARGIN);
        supervisor.set_external(&ExternalFiles { except: &except, devices: &devices, before })
    }

    /// True if the host's files that the program uses are recorded.
    pub fn records_dependencies(&self) -> bool {
        self.dependencies.is_some()
    }

    /// Records the host's file behind an absolute machine path, if there is one.
    pub fn depend_on(&self, path: &Path, access: Access) {
        let Some(dependencies) = &self.dependencies else { return };
        let is_host = self.is_borrowed(path) || !(self.is_writable(path) || is_own_top_level(path));
        if let Some(host) = self.source_path(path).or_else(|| is_host.then(|| path.into())) {
            dependencies.add(host, access);
        }
    }

    /// Converts a path that the host's procfs gives for one of the program's files.
    pub fn machine_path(&self, shown: PathBuf) -> PathBuf {
        match &self.mounts {
            Some(mounts) => mounts.to_machine(shown),
            None => shown,
        }
    }

    /// Returns the machine path of the file behind a link in the host's procfs.
    pub fn path_of(&self, link: &Path) -> io::Result<PathBuf> {
        Ok(self.machine_path(fs::read_link(link)?))
    }

    /// True if a change through this link in the host's procfs stays on the machine. With emulated mounts, a file that was
    /// opened before its copy was made has a writable path, but is the user's.
    pub fn stores(&self, link: &Path) -> bool {
        fs::read_link(link).is_ok_and(|shown| match self.mounts {
            Some(_) => is_memfd(&shown) || self.host_directories().any(|it| shown.starts_with(it)),
            None => self.is_own(&shown),
        })
    }

    /// True if emulated mounts show the user's own file at this canonical machine path.
    pub fn is_in_source(&self, path: &Path) -> bool {
        self.mounts.as_ref().is_some_and(|mounts| mounts.is_in_source(path))
    }

    /// Must precede this process's changes to the file at a canonical machine path; see [`Mounts::copy_up`].
    pub fn copy_up(&self, path: &Path) -> io::Result<()> {
        self.mounts.as_ref().map_or(Ok(()), |mounts| mounts.copy_up(path))
    }

    /// Opens a machine path with `O_PATH`. Fails with `ELOOP` if it leads through a symbolic link; if it ends in one,
    /// that link is opened.
    pub fn open(&self, path: &Path) -> Result<fs::File, Errno> {
        self.open_with(path, OFlags::NOFOLLOW)
    }

    /// Like [`Self::open`], with other flags than `O_NOFOLLOW`.
    pub fn open_with(&self, path: &Path, flags: OFlags) -> Result<fs::File, Errno> {
        let Some(mounts) = &self.mounts else { return self.open_in_root(path, flags) };
        let mut normal = PathBuf::from("/");
        for name in path {
            if name == ".." {
                self.open_in_root(&mounts.to_host(&normal), OFlags::DIRECTORY)?;
                normal.pop();
            } else {
                normal.push(name);
            }
        }
        let flags = if names_directory(path) {
            flags.difference(OFlags::NOFOLLOW) | OFlags::DIRECTORY
        } else {
            flags
        };
        self.open_in_root(&mounts.to_host(&normal), flags)
    }

    fn open_in_root(&self, path: &Path, flags: OFlags) -> Result<fs::File, Errno> {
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
        let host = self.mounts.as_ref().map(|mounts| mounts.to_host(path));
        let path = host.as_deref().unwrap_or(path).strip_prefix("/").ok()?;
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
        } else if self.is_rewritten(path) {
            Area::System
        } else if self.is_borrowed(path) {
            Area::External
        } else if path.starts_with(ANCESTORS[ANCESTORS.len() - 1]) || self.is_attached(path) {
            Area::Project
        } else if self.mounts.as_ref().map_or(self.root_device == device, |it| it.is_in_root(path))
            || ["/proc", "/sys", "/dev"].iter().any(|top| path.starts_with(top))
        {
            Area::System
        } else {
            Area::External
        }
    }

    /// Returns which of the writable mounts has this canonical machine path.
    pub fn writable_index(&self, path: &Path) -> Option<usize> {
        let index = self.layout.writable.iter().position(|mount| path.starts_with(&mount.path));
        index.filter(|_| !self.is_borrowed(path) && !self.is_rewritten(path))
    }

    /// True if the program may write to this canonical machine path.
    pub fn is_writable(&self, path: &Path) -> bool {
        self.writable_index(path).is_some()
    }

    /// True if only this machine has the file with this canonical machine path: it is writable, or a memfd.
    pub fn is_own(&self, path: &Path) -> bool {
        is_memfd(path) || self.is_writable(path)
    }

    fn is_borrowed(&self, path: &Path) -> bool {
        self.layout.borrowed.iter().any(|borrowed| path.starts_with(borrowed))
    }

    /// Each cache has other inode numbers, and a JVM hashes those of its jars.
    fn is_attached(&self, path: &Path) -> bool {
        self.layout.attached.iter().any(|attached| path.starts_with(attached))
    }

    fn is_rewritten(&self, path: &Path) -> bool {
        self.layout.rewritten.iter().any(|rewritten| rewritten == path)
    }

    /// Returns the fixed path of `node_modules`, if the user's link to it is at this canonical machine path.
    pub fn relocated_link(&self, path: &Path) -> Option<&Path> {
        let target = self.layout.relocated_link(path)?;
        (!self.is_in_overlay(path) || !self.layout.is_replaced(path)).then_some(target)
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

    /// Returns the machine paths of the program's source directory and of its parents, nearest first.
    pub fn project_directories() -> Vec<PathBuf> {
        [WORKDIR].into_iter().chain(ANCESTORS).map(PathBuf::from).collect()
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

/// True if the path can only name a directory.
pub(crate) fn names_directory(path: &Path) -> bool {
    let bytes = path.as_os_str().as_encoded_bytes();
    bytes.ends_with(b"/") || bytes.ends_with(b"/.")
}

fn is_memfd(path: &Path) -> bool {
    path.as_os_str().as_encoded_bytes().starts_with(b"/memfd:") && is_unnamed(path)
}
