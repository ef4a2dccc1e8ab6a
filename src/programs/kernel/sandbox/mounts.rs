//! A machine's mounts as a table in this process, for hosts that forbid mounting.
//!
//! It is built from the steps that otherwise build a mount namespace, so a program sees the same paths. As in PRoot,
//! each path is translated on its way to the host; see [`crate::translation`].
//!
//! An overlay is its upper directory, with a *stub* for each entry that is still the source's: a symbolic link to that
//! entry. [`Mounts::copy_up`] replaces a stub before the program changes what it stands for. So the host's own rules
//! decide every change, a removal needs no whiteout, and all state survives a restart.

use std::{
    collections::BTreeMap,
    fs::{self, File, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

use retrial_trap::Step;
use rustix::fs::{AtFlags, CWD, FileType, Mode, Timespec, Timestamps};

use crate::{
    limits::MAX_FILE_BYTES,
    machine_files::{create_directory, remove_tree},
};

/// The file in a private directory whose presence says that the working directory has got its stubs.
pub(super) const STUBS: &str = "stubs";

/// The limit on [`Mounts::aliases`]. A file without one shows its path on the host, which leads to it too.
const MAX_ALIASES: usize = 100_000;

/// A directory of the host at a machine path.
#[derive(Clone, Debug)]
pub(super) struct Mount {
    pub path: PathBuf,
    pub host: PathBuf,
}

impl Mount {
    pub fn machine_path(&self, host: &Path) -> Option<PathBuf> {
        rebase(host, &self.host, &self.path)
    }

    pub fn host_path(&self, path: &Path) -> Option<PathBuf> {
        rebase(path, &self.path, &self.host)
    }
}

fn rebase(path: &Path, from: &Path, to: &Path) -> Option<PathBuf> {
    let rest = path.strip_prefix(from).ok()?;
    // `join` would add a slash for an empty rest.
    Some(if rest.as_os_str().is_empty() { to.into() } else { to.join(rest) })
}

struct Overlay {
    lower: PathBuf,
    upper: Mount,
}

pub(crate) struct Mounts {
    /// The host's directory for the root, which has what exists only on the machine.
    root: PathBuf,
    /// Innermost first.
    table: Vec<Mount>,
    /// The mounts whose files have no other machine path.
    exclusive: Vec<Mount>,
    overlay: Option<Overlay>,
    /// For any other file, the machine path by which it was last opened, unless that is the host's.
    aliases: Mutex<BTreeMap<PathBuf, PathBuf>>,
}

impl Mounts {
    /// Carries out the steps below a machine's private directory.
    pub(super) fn new(
        steps: &[Step],
        private: &Path,
        mut exclusive: Vec<Mount>,
    ) -> io::Result<Self> {
        let root = private.join("root");
        remove_tree(&root)?;
        create_directory(&root, 0o755)?;
        let staged = |path: &Path| root.join(path.strip_prefix("/").unwrap_or(path));
        let (mut table, mut overlay) = (Vec::new(), None);
        for step in steps {
            match step {
                Step::Directory(path) => create_directory(&staged(path), 0o755)?,
                Step::File(path, content) => {
                    fs::write(staged(path), content)?;
                    fs::set_permissions(
                        staged(path),
                        Permissions::from_mode(Step::file_mode(content)),
                    )?;
                }
                Step::Symlink { path, target } => symlink(target, staged(path))?,
                Step::Bind { host, path } | Step::Union { host, path, .. } => {
                    table.push(Mount { path: path.clone(), host: root.join(host).canonicalize()? });
                }
                Step::Overlay { lower, upper, path, .. } => {
                    let lower = lower.last().expect("an overlay has a source").canonicalize()?;
                    if File::create_new(private.join(STUBS)).is_ok() {
                        add_stubs(&lower, upper)?;
                    }
                    let upper = Mount { path: path.clone(), host: upper.clone() };
                    table.push(upper.clone());
                    overlay = Some(Overlay { lower, upper });
                }
                // The translation refuses every change outside of the writable directories.
                Step::ReadOnly(_) => {}
            }
        }
        table.sort_by_key(|mount| mount.path.as_os_str().len());
        table.reverse();
        exclusive.push(Mount { path: "/".into(), host: root.clone() });
        Ok(Mounts { root, table, exclusive, overlay, aliases: Mutex::default() })
    }

    /// Returns where the host has the file with this absolute machine path, which must be free of `..`.
    pub fn to_host(&self, path: &Path) -> PathBuf {
        let Some(mount) = self.table.iter().find(|mount| path.starts_with(&mount.path)) else {
            return rebase(path, Path::new("/"), &self.root).unwrap_or_default();
        };
        let overlay = self.overlay.as_ref().filter(|it| it.upper.path == mount.path);
        let host =
            overlay.filter(|it| it.stub_above(path).is_some()).map_or(&mount.host, |it| &it.lower);
        rebase(path, &mount.path, host).unwrap_or_default()
    }

    /// Converts a path that the host gives for a file that the program has open.
    pub fn to_machine(&self, host: PathBuf) -> PathBuf {
        let alias =
            || self.aliases.lock().unwrap_or_else(PoisonError::into_inner).get(&host).cloned();
        self.exclusive_path(&host).or_else(alias).unwrap_or(host)
    }

    fn exclusive_path(&self, host: &Path) -> Option<PathBuf> {
        self.exclusive.iter().find_map(|mount| mount.machine_path(host))
    }

    /// Notes that the program opens a file by this machine path.
    pub fn note_open(&self, path: &Path, host: &Path) {
        let mut aliases = self.aliases.lock().unwrap_or_else(PoisonError::into_inner);
        if path == host {
            aliases.remove(host);
        } else if aliases.len() < MAX_ALIASES && self.exclusive_path(host).is_none() {
            aliases.insert(host.into(), path.into());
        }
    }

    /// True if the file with this canonical machine path exists only on the machine.
    pub(super) fn is_in_root(&self, path: &Path) -> bool {
        self.to_host(path).starts_with(&self.root)
    }

    /// True if the file with this canonical machine path is still the source's.
    pub(super) fn is_in_source(&self, path: &Path) -> bool {
        self.overlay.as_ref().is_some_and(|it| it.stub_above(path).is_some())
    }

    /// True if a stub or an unchanged copy is below this canonical machine path.
    pub fn has_originals(&self, path: &Path) -> bool {
        let source = self.overlay.as_ref().and_then(|it| rebase(path, &it.upper.path, &it.lower));
        let source = source.filter(|it| it.symlink_metadata().is_ok_and(|it| it.is_dir()));
        let mut entries = source.into_iter().flat_map(fs::read_dir).flatten().flatten();
        let time = |host: PathBuf| host.symlink_metadata().and_then(|it| it.modified()).ok();
        entries.any(|entry| {
            let path = path.join(entry.file_name());
            time(self.to_host(&path)) == time(entry.path()) || self.has_originals(&path)
        })
    }

    /// Replaces the stubs on the way to a canonical machine path, and at it, by copies with the same mode and time.
    pub fn copy_up(&self, path: &Path) -> io::Result<()> {
        while let Some((stub, source)) = self.overlay.as_ref().and_then(|it| it.stub_above(path)) {
            let parent = stub.parent().expect("a stub is in the upper directory");
            let (before, found) = (parent.symlink_metadata()?, source.symlink_metadata()?);
            let copy = self.root.with_file_name("copying");
            remove_tree(&copy)?;
            match FileType::from_raw_mode(found.mode()) {
                FileType::Directory => {
                    fs::create_dir(&copy).and_then(|()| add_stubs(&source, &copy))?
                }
                FileType::RegularFile if found.len() > MAX_FILE_BYTES => {
                    return Err(io::Error::from_raw_os_error(libc::EFBIG));
                }
                FileType::RegularFile => drop(fs::copy(&source, &copy)?),
                // The copy of a link to itself would be a stub again.
                FileType::Symlink if fs::read_link(&source)? == source => {
                    return Err(io::Error::from_raw_os_error(libc::ELOOP));
                }
                FileType::Symlink => symlink(fs::read_link(&source)?, &copy)?,
                kind => rustix::fs::mknodat(CWD, &copy, kind, Mode::empty(), 0)?,
            }
            fs::set_permissions(parent, Permissions::from_mode(0o700))?;
            fs::remove_file(&stub)?;
            fs::rename(&copy, &stub)?;
            set_metadata(&stub, &found)?;
            set_metadata(parent, &before)?;
        }
        Ok(())
    }
}

impl Overlay {
    /// Returns the stub at or above a machine path, and the entry of the source that it stands for.
    fn stub_above(&self, path: &Path) -> Option<(PathBuf, PathBuf)> {
        let (mut upper, mut lower) = (self.upper.host.clone(), self.lower.clone());
        for name in path.strip_prefix(&self.upper.path).ok()? {
            upper.push(name);
            lower.push(name);
            match fs::read_link(&upper) {
                // Any other link ends the search too, so no link of the program is ever followed.
                Ok(target) => return (target == lower).then_some((upper, lower)),
                Err(error) if error.raw_os_error() == Some(libc::EINVAL) && name != ".." => {}
                Err(_) => return None,
            }
        }
        None
    }
}

/// Adds a stub for each entry of `source` that `copy` lacks.
fn add_stubs(source: &Path, copy: &Path) -> io::Result<()> {
    for entry in fs::read_dir(source)? {
        let entry = entry?;
        let stub = copy.join(entry.file_name());
        match symlink(entry.path(), &stub) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                if stub.symlink_metadata()?.is_dir() && entry.file_type()?.is_dir() {
                    add_stubs(&entry.path(), &stub)?;
                }
            }
            result => result?,
        }
    }
    Ok(())
}

fn set_metadata(path: &Path, like: &fs::Metadata) -> io::Result<()> {
    if !like.is_symlink() {
        fs::set_permissions(path, like.permissions())?;
    }
    let time = Timespec { tv_sec: like.mtime(), tv_nsec: like.mtime_nsec() };
    let times = Timestamps { last_access: time, last_modification: time };
    Ok(rustix::fs::utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW)?)
}
