//! Resolves a program's paths as its kernel would (path_resolution(7)), so that a file is recognised by whatever path
//! it is reached.

mod procfs;

use std::{
    ffi::OsString,
    fs,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::{ffi::OsStringExt as _, fs::MetadataExt as _},
    },
    path::{Component, Path, PathBuf},
};

use retrial_trap::{Pid, Supervisor};
use rustix::fs::{Mode, OFlags};

use crate::{
    abi::{
        arguments::{Fd, Ptr},
        file::{FileRef, Named},
    },
    dependencies::Access,
    errno::Errno,
    files::{self, link_to},
    hardware::{Content, content, is_missing},
    numbers::Numbers,
    sandbox::{HOST_PROC, Sandbox, is_foreign, names_directory},
    tasks::{Process, Tasks},
    wait::{Outcome, SyscallResult},
};

/// The limit on the symbolic links in one lookup (`MAXSYMLINKS`).
const MAX_LINKS: u32 = 40;

/// The canonical name of the caller's directory in `/proc`.
pub(crate) const PROC_SELF: &str = "/proc/self";

/// Where a path leads.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Place {
    /// A canonical machine path. The file need not exist.
    Path(PathBuf),
    /// One of the caller's descriptors, through a path such as `/dev/stdout`.
    Descriptor(Fd),
}

/// Removes `.` and `..` from an absolute path that has no symbolic links.
fn normalise(path: &Path) -> PathBuf {
    let mut normal = PathBuf::with_capacity(path.as_os_str().len());
    for component in path.components() {
        if component == Component::ParentDir {
            normal.pop();
        } else {
            normal.push(component);
        }
    }
    normal
}

/// A file that a program has named.
pub(crate) struct OwnFile {
    /// Opened with `O_PATH`.
    pub handle: fs::File,
    /// Its canonical machine path.
    pub path: PathBuf,
}

/// What a [`FileRef`] refers to.
pub(crate) enum Found {
    File(OwnFile),
    /// A virtual descriptor.
    Object(Fd),
}

/// The file system as the current thread sees it.
#[derive(Clone, Copy)]
pub(crate) struct Paths<'a> {
    pub sandbox: &'a Sandbox,
    pub tasks: &'a Tasks,
    pub supervisor: &'a Supervisor,
    /// True if the host does not check search permission for this process, and the program may have removed it.
    pub checks_search: bool,
}

impl<'a> Paths<'a> {
    /// Reads a call's path argument; empty if it has none.
    pub fn read(&self, address: Ptr<u8>) -> Result<PathBuf, Errno> {
        let path =
            if address.is_null() { Vec::new() } else { self.tasks.memory().read_path(address)? };
        Ok(OsString::from_vec(path).into())
    }

    pub fn is_host_fd(&self, fd: Fd) -> bool {
        let Process { id, descriptors, .. } = self.tasks.process();
        Numbers { supervisor: self.supervisor, process: *id, descriptors }.is_host(fd)
    }

    /// Returns the host's `/proc` link for one of the program's descriptors, or for `AT_FDCWD`.
    pub fn proc_link(&self, descriptor: Fd) -> PathBuf {
        files::proc_link(self.tasks.process().id, descriptor)
    }

    /// Returns the process whose directory in `/proc` this descriptor refers to.
    pub fn process_of_directory(&self, descriptor: Fd) -> Option<&'a Process> {
        let path = self.sandbox.path_of(&self.proc_link(descriptor)).ok()?;
        let id = path.strip_prefix(HOST_PROC).ok()?.to_str()?.parse().ok();
        self.tasks.processes.iter().find(|process| Some(process.id) == id)
    }

    /// Resolves a path relative to a directory descriptor or `AT_FDCWD`. A final link is resolved only if `follows`.
    pub fn locate(&self, directory: Fd, path: &Path, follows: bool) -> Result<Place, Errno> {
        Ok(self.look_up(directory, path, follows)?.0)
    }

    /// Like [`Self::locate`], but also returns the result of opening the file with `O_PATH`, if that was tried.
    pub fn look_up(
        &self,
        directory: Fd,
        path: &Path,
        follows: bool,
    ) -> Result<(Place, Option<Result<fs::File, Errno>>), Errno> {
        if path.as_os_str().is_empty() {
            return Err(Errno(libc::ENOENT));
        }
        let follows = follows || names_directory(path);
        let whole = if path.is_absolute() {
            path.into()
        } else {
            self.starting_directory(directory)?.join(path)
        };
        let normal = normalise(&whole);
        if self.sandbox.records_dependencies() {
            let left = whole.ancestors().filter(|it| it.ends_with("..")).filter_map(Path::parent);
            left.for_each(|directory| {
                self.sandbox.depend_on(&normalise(directory), Access::Lookup)
            });
            self.sandbox.depend_on(&normal, Access::Lookup);
        }
        // Most paths have no link, and need only this one call.
        if !normal.starts_with("/proc") {
            let flags = if follows { OFlags::empty() } else { OFlags::NOFOLLOW };
            let file = self.sandbox.open_with(&whole, flags);
            if !matches!(file, Err(Errno(libc::ELOOP))) {
                return Ok((Place::Path(normal), Some(file)));
            }
        }
        Ok((self.walk(&whole, follows)?, None))
    }

    /// Returns the path of the directory at which a relative path starts.
    fn starting_directory(&self, directory: Fd) -> Result<PathBuf, Errno> {
        match self.sandbox.path_of(&self.proc_link(directory)) {
            Ok(start) if start.is_absolute() => Ok(start),
            Err(_) if directory.0 <= 0 || self.is_host_fd(directory) => Err(Errno(libc::EBADF)),
            _ => Err(Errno(libc::ENOTDIR)),
        }
    }

    /// Resolves an absolute path one component at a time. The host cannot do that for the program, because
    /// `/proc/self` would lead to this process.
    pub fn walk(&self, path: &Path, follows: bool) -> Result<Place, Errno> {
        let host_proc = Path::new(HOST_PROC);
        let aliases = [
            PathBuf::from(format!("/proc/{}", self.tasks.process().virtual_pid)),
            PathBuf::from("/proc/thread-self"),
            host_proc.join("self"),
            host_proc.join(self.tasks.process().id.to_string()),
        ];
        let mut left: Vec<OsString> = path.iter().rev().map(Into::into).collect();
        let mut done = PathBuf::new();
        let mut links = 0;
        let mut has_left_self = false;
        while let Some(name) = left.pop() {
            if name == "." {
                let found = self.sandbox.open_with(&done, OFlags::DIRECTORY);
                if let Err(error @ Errno(libc::ENOTDIR)) = found {
                    return Err(error);
                }
                continue;
            } else if name == ".." {
                if !done.starts_with("/proc") {
                    self.sandbox.open_with(&done, OFlags::DIRECTORY)?;
                } else if has_left_self && done == Path::new("/proc") {
                    // `/proc/self` is deeper than it looks, so the host would find another file than this lookup.
                    return Err(Errno(libc::ENOENT));
                }
                has_left_self |= done == Path::new(PROC_SELF);
                done.pop();
                continue;
            }
            // The root replaces everything before it.
            done.push(name);
            if aliases.contains(&done) {
                done = PROC_SELF.into();
            } else if done.parent() == Some(host_proc) {
                return Err(Errno(libc::ENOENT));
            }
            self.sandbox.depend_on(&done, Access::Lookup);
            if left.is_empty() && !follows {
                break;
            }
            let number = done.strip_prefix("/proc/self/fd").ok().and_then(Path::to_str);
            if let Some(number) =
                number.and_then(|it| it.parse::<u16>().ok()).filter(|_| left.is_empty())
            {
                return Ok(Place::Descriptor(Fd(number.into())));
            }
            let Some(target) = self.link_target(&done) else { continue };
            links += 1;
            if links > MAX_LINKS {
                return Err(Errno(libc::ELOOP));
            }
            done.pop();
            left.extend(names_directory(&target).then(|| ".".into()));
            left.extend(target.iter().rev().map(Into::into));
        }
        Ok(Place::Path(done))
    }

    /// Records what the host has mapped for the current process, which execve(2) does without a further call.
    #[allow(clippy::disallowed_methods, reason = "this is the host's procfs")]
    pub fn depend_on_mappings(&self) {
        let maps = fs::read_to_string(format!("/proc/{}/maps", self.tasks.process().id));
        for line in maps.unwrap_or_default().lines() {
            let path = line.find('/').map(|start| self.sandbox.machine_path(line[start..].into()));
            path.inspect(|path| self.sandbox.depend_on(path, Access::Lookup));
        }
    }

    /// access(2) and its kin. The host answers, unless it has another view of the file than the program.
    pub fn access(&self, target: FileRef, mode: u32) -> SyscallResult {
        let named = self.read(target.path)?;
        let follows = target.flags & libc::AT_SYMLINK_NOFOLLOW == 0;
        let (path, file) = match self.look_up(target.descriptor, &named, follows) {
            _ if mode > 0o7 || named.as_os_str().is_empty() => return Ok(Outcome::PassThrough),
            Ok((Place::Path(path), file)) => (path, file),
            Err(missing @ Errno(libc::ENOENT)) => return Err(missing),
            _ => return Ok(Outcome::PassThrough),
        };
        let permitted = match content(&path) {
            Content::Missing => return Err(Errno(libc::ENOENT)),
            Content::Text(_) => 0o4,
            Content::Real if follows && self.is_executable_by_pid(&named) => 0o5,
            Content::Real if path.starts_with(PROC_SELF) => {
                self.open_place(&path)?.metadata()?.mode() >> 6
            }
            Content::Real if self.sandbox.is_in_overlay(&path) => {
                let found = file.unwrap_or_else(|| self.sandbox.open(&path)).ok();
                match found.and_then(|it| it.metadata().ok()).filter(is_foreign) {
                    Some(found) => found.mode() >> 6,
                    None => return Ok(Outcome::PassThrough),
                }
            }
            _ => return Ok(Outcome::PassThrough),
        };
        if mode & !permitted == 0 { Ok(Outcome::Return(0)) } else { Err(Errno(libc::EACCES)) }
    }

    /// True for `/proc/PID/exe` with the caller's virtual pid, a link that the host cannot follow.
    pub fn is_executable_by_pid(&self, named: &Path) -> bool {
        named.ends_with("exe")
            && named == Path::new(&format!("/proc/{}/exe", self.tasks.process().virtual_pid))
    }

    /// Converts a path in the host's procfs to the one that the program knows. A process that is gone gets the id 0.
    pub fn with_virtual_ids(&self, path: PathBuf) -> PathBuf {
        let rest = path.strip_prefix(HOST_PROC).or_else(|_| path.strip_prefix("/proc"));
        let Ok(rest) = rest else { return path };
        let mut converted = PathBuf::from("/proc");
        for name in rest {
            let is_id = converted == Path::new("/proc") || converted.ends_with("task");
            match name
                .to_str()
                .and_then(|it| it.split(' ').next()?.parse::<Pid>().ok())
                .filter(|_| is_id)
            {
                Some(id) => {
                    let threads = self.tasks.threads.iter().map(|it| (it.id, it.virtual_tid));
                    let mut all = threads
                        .chain(self.tasks.processes.iter().map(|it| (it.id, it.virtual_pid)));
                    converted.push(all.find(|it| it.0 == id).map_or(0, |it| it.1).to_string());
                }
                None => converted.push(name),
            }
        }
        converted
    }

    fn link_target(&self, path: &Path) -> Option<PathBuf> {
        // The links of other processes are not the program's business.
        if path.starts_with("/proc") && !path.starts_with(PROC_SELF) {
            return None;
        }
        let target = rustix::fs::readlinkat(self.open_place(path).ok()?, "", Vec::new()).ok()?;
        let target = OsString::from_vec(target.into_bytes()).into();
        Some(if path.starts_with(PROC_SELF) { self.sandbox.machine_path(target) } else { target })
    }

    /// Opens a canonical machine path with `O_PATH`, without following it if it is a link.
    pub fn open_place(&self, path: &Path) -> Result<fs::File, Errno> {
        let Ok(rest) = path.strip_prefix(PROC_SELF) else { return self.sandbox.open(path) };
        let real = Path::new("/proc").join(self.tasks.process().id.to_string()).join(rest);
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        Ok(rustix::fs::open(real, flags, Mode::empty())?.into())
    }

    /// Resolves a path argument; `None` if it is invalid, which the host will report.
    pub fn place(&self, (directory, path): Named, follows: bool) -> Option<Place> {
        self.locate(directory, &self.read(path).ok()?, follows).ok()
    }

    /// Looks up the file that a call names.
    pub fn find(&self, target: FileRef) -> Result<Found, Errno> {
        self.find_path(target, &self.read(target.path)?)
    }

    /// Like [`Self::find`], when the path has been read.
    fn find_path(&self, target: FileRef, path: &Path) -> Result<Found, Errno> {
        let flags = target.flags;
        let is_meant = target.path.is_null() || flags & libc::AT_EMPTY_PATH != 0;
        let (place, opened) = if is_meant && path.as_os_str().is_empty() {
            (Place::Descriptor(target.descriptor), None)
        } else {
            self.look_up(target.descriptor, path, flags & libc::AT_SYMLINK_NOFOLLOW == 0)?
        };
        let file = match place {
            Place::Descriptor(number) if number.0 >= 0 && !self.is_host_fd(number) => {
                return Ok(Found::Object(number));
            }
            Place::Descriptor(number) => {
                let missing = if path.as_os_str().is_empty() { libc::EBADF } else { libc::ENOENT };
                let flags = OFlags::PATH | OFlags::CLOEXEC;
                let opened = rustix::fs::open(self.proc_link(number), flags, Mode::empty());
                let handle = fs::File::from(opened.map_err(|_| Errno(missing))?);
                OwnFile { path: self.path_behind(&handle)?, handle }
            }
            Place::Path(path) if path.starts_with("/proc") && is_missing(&path) => {
                return Err(Errno(libc::ENOENT));
            }
            Place::Path(path) if self.checks_search && self.is_closed(&path) => {
                return Err(Errno(libc::EACCES));
            }
            Place::Path(path) => {
                OwnFile { handle: opened.unwrap_or_else(|| self.open_place(&path))?, path }
            }
        };
        if names_directory(path) && !file.handle.metadata()?.is_dir() {
            return Err(Errno(libc::ENOTDIR));
        }
        Ok(Found::File(file))
    }

    /// True if one of the program's own directories on the way to this path denies it search permission.
    fn is_closed(&self, path: &Path) -> bool {
        let parents = path.ancestors().skip(1).take_while(|it| self.sandbox.is_writable(it));
        let mut found = parents.filter_map(|it| self.sandbox.open(it).ok()?.metadata().ok());
        found.any(|it| it.is_dir() && it.mode() & libc::S_IXUSR == 0)
    }

    /// Returns the canonical machine path of a file that this process has taken from the program.
    pub fn path_behind(&self, handle: &impl AsRawFd) -> Result<PathBuf, Errno> {
        let path = self.with_virtual_ids(self.sandbox.path_of(&link_to(handle))?);
        match path.starts_with("/proc").then(|| self.walk(&path, false)) {
            Some(Ok(Place::Path(canonical))) => Ok(canonical),
            _ => Ok(path),
        }
    }

    /// Opens what the program finds at a path with `O_PATH`; `None` unless that is where it may write.
    pub fn open_own_file(&self, path: &Path) -> Result<Option<fs::File>, Errno> {
        let Some(file) = self.own_file(FileRef::path(Ptr::NULL, 0), path)? else { return Ok(None) };
        if self.sandbox.stores(&link_to(&file.handle)) {
            return Ok(Some(file.handle));
        }
        self.sandbox.copy_up(&file.path)?;
        self.sandbox.open(&file.path).map(Some)
    }

    /// Opens a file with `O_PATH`; `None` if it is outside the directories that the program may write to.
    pub fn own_file(&self, target: FileRef, path: &Path) -> Result<Option<OwnFile>, Errno> {
        let Found::File(file) = self.find_path(target, path)? else { return Ok(None) };
        Ok(self.sandbox.is_own(&file.path).then_some(file))
    }

    /// Duplicates one of the program's descriptors into this process. Both share the file offset.
    pub fn duplicate_from_program(&self, descriptor: Fd) -> Option<OwnedFd> {
        self.supervisor.duplicate(self.tasks.process().id, descriptor.0)
    }
}
