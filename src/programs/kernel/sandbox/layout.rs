//! The mounts of a machine.
//!
//! | path | content |
//! |---|---|
//! | [`WORKDIR`] | the scenario's directory, writable: an overlay, or else a bounded copy |
//! | [`ANCESTORS`] | its parents, so that `..` leads where it does on the host |
//! | [`PRIVATE`] | the machine's own, writable |
//! | `/retrial/venv`, `/retrial/node` | installed [`packages`](super::packages) |
//! | others in `/retrial` | [`MachineFiles::attached`](crate::MachineFiles::attached) |
//! | [`COMMANDS`] | what the program needs of the caller's `PATH` |
//! | `/proc`, `/sys`, `/dev`, a few files in `/etc` | the same on every host |
//! | everything else | the host's |
//!
//! Only the first and the third are writable.

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use retrial_trap::{Root, Step};

use super::{
    environment::{
        ANCESTORS, COMMANDS, Tools, WORKDIR, attached_mounts, is_executable, project_mounts,
    },
    foreign,
    mounts::{Mount, STUBS},
};
use crate::{
    Program,
    abi::USER,
    hardware::fixed_files,
    machine_files::{HOME, PRIVATE, create_directory, remove_tree},
};

/// The host's procfs. `/proc/self` leads there, because only procfs has links such as `exe` and `fd/3`.
pub(crate) const HOST_PROC: &str = "/proc/.host";

/// Holds the mount points that are added to the [`ANCESTORS`].
const LAYERS: &str = "/retrial/layers";

/// Those of [`PRIVATE`] that are a tmpfs on Linux.
pub(super) const IN_MEMORY: [&str; 2] = ["/dev/shm", "/run"];

/// The directories of the root that are not the host's.
const OWN_TOP_LEVEL: [&str; 6] = ["dev", "proc", "retrial", "run", "sys", "tmp"];

const DEVICES: [&str; 6] = ["full", "null", "random", "tty", "urandom", "zero"];

const LINKS: [(&str, &str); 6] = [
    ("/dev/fd", "/proc/self/fd"),
    ("/dev/stdin", "/proc/self/fd/0"),
    ("/dev/stdout", "/proc/self/fd/1"),
    ("/dev/stderr", "/proc/self/fd/2"),
    ("/proc/self", ".host/self"),
    ("/proc/thread-self", ".host/thread-self"),
];

/// The limit on the entries of an ancestor that are linked if it cannot be mounted.
const MAX_LINKS: usize = 256;

/// The limit on [`Layout::borrowed`].
const MAX_BORROWED: usize = 64;

/// Where the host's directories appear on a machine.
#[derive(Default)]
pub(super) struct Layout {
    /// The working directory comes first.
    pub writable: Vec<Mount>,
    /// The user's directories that appear at another path, innermost first.
    moved: Vec<Mount>,
    /// Entries of the host's `/tmp` and the like that the program needs. They appear, read-only, in the machine's.
    pub borrowed: BTreeSet<PathBuf>,
    /// The machine paths of [`MachineFiles::attached`](crate::MachineFiles::attached).
    pub attached: Vec<PathBuf>,
    /// The paths that directory listings omit.
    pub hidden: Vec<PathBuf>,
    /// The paths at which overlays are mounted.
    pub overlays: Vec<&'static str>,
    /// True if the overlay has a layer that covers directories of another user.
    pub has_cover: bool,
    /// The paths at which a rewritten file covers one of the virtual environment.
    pub rewritten: Vec<PathBuf>,
    tools: Tools,
}

/// True if an absolute machine path is in one of the directories of the root that are not the host's.
pub(super) fn is_own_top_level(path: &Path) -> bool {
    path.iter().nth(1).is_some_and(|top| OWN_TOP_LEVEL.iter().any(|own| top == *own))
}

/// Returns the scratch directory of a machine's overlay.
pub(super) fn work(program: &Program) -> PathBuf {
    program.files.private.join("overlay")
}

/// Empties the directories that are [`IN_MEMORY`], as a reboot does. The machine must not be running.
pub(crate) fn clear_memory_file_systems(program: &Program) -> io::Result<()> {
    let mut in_memory = PRIVATE.iter().filter(|(path, ..)| IN_MEMORY.contains(path));
    in_memory.try_for_each(|(_, name, _)| remove_tree(&program.files.private.join(name)))
}

impl Layout {
    /// Creates the machine's own directories, unless an earlier start has.
    pub fn new(program: &Program, tools: Tools) -> io::Result<Layout> {
        let mut writable = vec![Mount { path: WORKDIR.into(), host: program.directory.clone() }];
        for (path, name, mode) in PRIVATE {
            // Only `/var/tmp` is mounted on a directory of the host, which a minimal container may lack.
            if !path.starts_with("/var")
                || fs::canonicalize(path).is_ok_and(|it| it == Path::new(path))
            {
                let host = program.files.private.join(name);
                create_directory(&host, mode)?;
                writable.push(Mount { path: path.into(), host });
            }
        }
        create_service_directories(&program.files.private.join("run"))?;
        let packages = tools.packages().map(|it| it.mount.clone());
        let moved =
            project_mounts(program).chain(packages).chain(attached_mounts(program)).collect();
        let needed = tools.needed.iter().filter_map(|path| {
            let mount = writable[1..].iter().find(|mount| path.starts_with(&mount.path))?;
            let name = path.strip_prefix(&mount.path).ok()?.iter().next()?;
            // A path that the host lacks is one that the program is going to create, or a wildcard of a class path.
            let exists =
                path.exists() || path.ends_with("*") && path.parent().is_some_and(Path::exists);
            (name != ".." && exists).then(|| mount.path.join(name))
        });
        let mut borrowed: BTreeSet<PathBuf> = needed.collect();
        borrowed = borrowed.into_iter().take(MAX_BORROWED).collect();
        // Each ancestor also has the directory below it under the host's name.
        let names = program.files.source.iter().flat_map(|source| source.iter().rev());
        let originals = ANCESTORS.iter().zip(names).map(|(path, name)| Path::new(path).join(name));
        let mut hidden: Vec<PathBuf> = originals.chain(borrowed.iter().cloned()).collect();
        hidden.extend([HOST_PROC, LAYERS].map(PathBuf::from));
        // Python lists the directory of its script, and would notice whether the environment is in it.
        if let Some(venv) = &tools.venv {
            let path = project_mounts(program).find_map(|it| it.machine_path(&venv.named));
            hidden.extend(path.filter(|it| !Path::new(WORKDIR).starts_with(it)));
        }
        let attached = attached_mounts(program).map(|mount| mount.path).collect();
        Ok(Layout { writable, moved, borrowed, attached, hidden, tools, ..Layout::default() })
    }

    pub fn source_path(&self, path: &Path) -> Option<PathBuf> {
        self.moved.iter().find_map(|mount| mount.host_path(path))
    }

    pub fn relocated_link(&self, path: &Path) -> Option<&Path> {
        let packages = self.tools.node_modules.as_ref()?;
        let is_link = self.source_path(path)? == packages.named && packages.named.is_symlink();
        is_link.then_some(&packages.mount.path)
    }

    /// Returns the machine path of the executable. Like a shell, it searches `PATH` for a bare name.
    pub fn find_executable(&self, program: &Program) -> io::Result<PathBuf> {
        let directory = &self.writable[0].path;
        if program.file.components().count() > 1 {
            return Ok(directory.join(&program.file));
        }
        let path = program.environment.iter().find(|(name, _)| name == "PATH");
        let entries = path.into_iter().flat_map(|(_, entries)| std::env::split_paths(entries));
        let mut files = entries.map(|entry| directory.join(entry).join(&program.file));
        let found = files.find(|file| {
            let written = self.writable.iter().find_map(|mount| mount.host_path(file));
            let given = self.source_path(file).unwrap_or_else(|| file.clone());
            is_executable(&given) || written.is_some_and(|written| is_executable(&written))
        });
        found.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no folder of PATH has it"))
    }

    /// Returns the steps that build the machine's root. Copies the source if it cannot be mounted.
    pub fn root(&mut self, program: &Program, hosts: &str) -> io::Result<Root> {
        let mut steps = Steps::default();
        steps.add_host()?;
        steps.add_system(program, hosts);
        for (name, target) in &self.tools.commands {
            steps.link(Path::new(COMMANDS).join(name), target.clone());
        }
        for Mount { path, host } in
            self.tools.packages().map(|it| it.mount.clone()).chain(attached_mounts(program))
        {
            steps.directory(&path);
            steps.bind(host, path);
        }
        for (file, text) in &self.tools.rewritten {
            steps.file(&Path::new(LAYERS).join(file), text.clone().into_bytes());
        }
        self.add_ancestors(&mut steps);
        steps.list.push(Step::ReadOnly("/".into()));
        let cover = program.files.private.join("cover");
        match program.files.source.clone().filter(|_| !program.files.copy_marker().exists()) {
            Some(source) if foreign::cover(&source, &cover)? => {
                self.has_cover = cover.exists();
                let lower = self.has_cover.then_some(cover).into_iter().chain([source]).collect();
                // A volatile overlay refuses a scratch directory that has been used before.
                let work = work(program);
                remove_tree(&work)?;
                fs::create_dir(&work)?;
                let upper = program.directory.clone();
                steps.list.push(Step::Overlay { lower, upper, work, path: WORKDIR.into() });
                self.overlays.push(WORKDIR);
            }
            _ => {
                program.copy_source()?;
                steps.bind(&program.directory, WORKDIR);
            }
        }
        for mount in &self.writable[1..] {
            steps.bind(&mount.host, &mount.path);
        }
        for path in &self.borrowed {
            let Some(point) = self.writable.iter().find_map(|it| it.host_path(path)) else {
                continue;
            };
            // It exists after a restart.
            let _ = if path.is_dir() {
                fs::create_dir(point)
            } else {
                fs::File::create_new(point).map(drop)
            };
            steps.bind(path, path);
            steps.list.push(Step::ReadOnly(path.clone()));
        }
        self.cover_venv(&mut steps);
        // The root never includes the host's `/sys`, so it is free as a stage.
        Ok(Root { stage: "/sys".into(), steps: steps.list, user: USER })
    }

    /// False if the overlay has been emulated before, or would mount but then fail to write, for lack of extended
    /// attributes.
    pub fn can_mount(&self, program: &Program) -> bool {
        let private = &program.files.private;
        !self.overlays.contains(&WORKDIR)
            || !private.join(STUBS).exists()
                && rustix::fs::setxattr(private, "user.probe", b"", rustix::fs::XattrFlags::empty())
                    .is_ok()
    }

    /// True if the machine has replaced or removed the source's file at this path, or one of its parents.
    pub fn is_replaced(&self, path: &Path) -> bool {
        let mut entries: Vec<_> =
            path.ancestors().filter_map(|it| Some((it, self.writable[0].host_path(it)?))).collect();
        entries.reverse();
        let first = entries
            .into_iter()
            .find(|(it, own)| own.symlink_metadata().is_ok_and(|own| *it == path || !own.is_dir()));
        // In an emulated overlay, it may be a stub.
        first.is_some_and(|(it, own)| fs::read_link(own).ok() != self.source_path(it))
    }

    /// Mounts the rewritten files wherever the virtual environment appears, because a script may name it by any path.
    fn cover_venv(&mut self, steps: &mut Steps) {
        let Some(venv) = self.tools.venv.as_ref().map(|it| &it.mount) else { return };
        let in_project = self.moved.iter().find(|it| venv.host.starts_with(&it.host));
        let in_project = in_project
            .filter(|mount| self.overlays.iter().any(|it| mount.path == Path::new(it)))
            .and_then(|mount| mount.machine_path(&venv.host));
        let places = [&venv.path, &venv.host].into_iter().chain(&in_project);
        self.rewritten.clear();
        for place in places {
            for (file, _) in &self.tools.rewritten {
                let path = place.join(file);
                if !self.is_replaced(&path) {
                    steps.bind(Path::new(&format!(".{LAYERS}")).join(file), &path);
                    self.rewritten.push(path);
                }
            }
        }
    }

    /// Shows the parents of the source above the working directory.
    fn add_ancestors(&mut self, steps: &mut Steps) {
        let mounts = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
        let points: Vec<&str> = mounts.lines().filter_map(|it| it.split(' ').nth(1)).collect();
        for (level, path) in ANCESTORS.into_iter().enumerate().rev() {
            let Some(Mount { host, .. }) = self.moved.iter().find(|it| it.path == Path::new(path))
            else {
                continue;
            };
            let below = Path::new(level.checked_sub(1).map_or(WORKDIR, |it| ANCESTORS[it]));
            let below = below.file_name().unwrap_or_default();
            // An unprivileged overlay may not uncover what mounts hide. A parent of such a directory is one too.
            let has_mounts =
                points.iter().map(Path::new).any(|it| it != host && it.starts_with(host));
            if !has_mounts {
                let own = Path::new(LAYERS).join(level.to_string());
                steps.directory(&own.join(below));
                steps.list.push(Step::Union { own, host: host.clone(), path: path.into() });
                self.overlays.push(path);
                continue;
            }
            let entries = fs::read_dir(host).into_iter().flatten().flatten().take(MAX_LINKS);
            for entry in entries.filter(|entry| entry.file_name() != below) {
                steps.link(Path::new(path).join(entry.file_name()), entry.path());
            }
        }
    }
}

/// Creates, empty, the directories in `/run` that packages have installed for their services, such as
/// `/run/postgresql`. They are those that root does not own.
fn create_service_directories(run: &Path) -> io::Result<()> {
    for entry in fs::read_dir("/run").into_iter().flatten().flatten() {
        if entry.metadata().is_ok_and(|found| found.is_dir() && found.uid() != 0) {
            create_directory(&run.join(entry.file_name()), 0o755)?;
        }
    }
    Ok(())
}

/// A list of steps that creates parent directories as they are needed.
#[derive(Default)]
struct Steps {
    list: Vec<Step>,
    directories: BTreeSet<PathBuf>,
}

impl Steps {
    fn directory(&mut self, path: &Path) {
        let Some(parent) = path.parent().filter(|_| !self.directories.contains(path)) else {
            return;
        };
        self.directory(parent);
        self.directories.insert(path.into());
        self.list.push(Step::Directory(path.into()));
    }

    fn file(&mut self, path: &Path, content: Vec<u8>) {
        self.directory(path.parent().unwrap_or(path));
        self.list.push(Step::File(path.into(), content));
    }

    fn link(&mut self, path: PathBuf, target: PathBuf) {
        self.directory(path.parent().unwrap_or(&path));
        self.list.push(Step::Symlink { path, target });
    }

    fn bind(&mut self, host: impl AsRef<OsStr>, path: impl AsRef<OsStr>) {
        self.list.push(Step::Bind { host: host.as_ref().into(), path: path.as_ref().into() });
    }

    /// Adds the directories and links in the host's root. Its files, such as `.dockerenv`, only tell hosts apart.
    fn add_host(&mut self) -> io::Result<()> {
        for entry in fs::read_dir("/")? {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            if is_own_top_level(&path) {
                continue;
            }
            if kind.is_symlink() {
                self.link(path.clone(), fs::read_link(path)?);
            } else if kind.is_dir() && path.exists() {
                self.directory(&path);
                self.bind(&path, &path);
            }
        }
        Ok(())
    }

    /// Adds what is the same on every host.
    fn add_system(&mut self, program: &Program, hosts: &str) {
        let private = PRIVATE.iter().map(|(path, ..)| *path).filter(|it| !it.starts_with("/var"));
        for path in private.chain([WORKDIR, COMMANDS, LAYERS, HOST_PROC]) {
            self.directory(Path::new(path));
        }
        self.bind("/proc", HOST_PROC);
        for device in DEVICES.map(|name| Path::new("/dev").join(name)) {
            if device.exists() {
                self.file(&device, Vec::new());
                self.bind(&device, &device);
            }
        }
        for (path, target) in LINKS {
            self.link(path.into(), target.into());
        }
        let users = format!(
            "root:x:0:0:root:/root:/bin/sh\nretrial:x:{USER}:{USER}::{HOME}:/bin/sh\n\
             nobody:x:65534:65534:nobody:/nonexistent:/usr/sbin/nologin\n"
        );
        let own = [
            ("/etc/passwd", users),
            ("/etc/group", format!("root:x:0:\nretrial:x:{USER}:\nnogroup:x:65534:\n")),
            ("/etc/hostname", format!("{}\n", program.host)),
            ("/etc/hosts", hosts.to_owned()),
        ];
        let texts = fixed_files().iter().cloned().chain(own);
        let provided = program.files.provided.iter().map(|(path, it)| (path.as_str(), it.clone()));
        for (path, content) in texts.map(|(path, it)| (path, it.into_bytes())).chain(provided) {
            let Some(name) = path.strip_prefix("/etc/") else {
                self.file(Path::new(path), content);
                continue;
            };
            // The host's `/etc` cannot get new entries, but its files can be covered.
            if fs::symlink_metadata(path).is_ok_and(|found| found.is_file()) {
                let cover = Path::new(LAYERS).join(name);
                self.file(&cover, content);
                self.bind(format!(".{}", cover.display()), path);
            }
        }
    }
}
