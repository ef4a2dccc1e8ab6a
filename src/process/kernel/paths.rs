//! Resolves a program's paths as its kernel would (path_resolution(7)), so that a file is recognised by whatever path
//! it is reached.

use std::{
    ffi::OsString,
    fs,
    os::unix::{
        ffi::{OsStrExt as _, OsStringExt as _},
        fs::MetadataExt as _,
    },
    path::{Component, Path, PathBuf},
};

use retrial_trap::{Pid, Syscall};
use rustix::fs::OFlags;

use crate::{
    abi::arguments::Fd,
    errno::Errno,
    hardware::Content,
    kernel::Kernel,
    metadata::FileRef,
    objects::Object,
    sandbox::is_foreign,
    tasks::Process,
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
    Descriptor(u64),
}

/// True if the path can only name a directory.
pub(crate) fn names_directory(path: &Path) -> bool {
    let bytes = path.as_os_str().as_bytes();
    bytes.ends_with(b"/") || bytes.ends_with(b"/.")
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

impl Kernel {
    /// Returns the host's `/proc` link for one of the program's descriptors, or for `AT_FDCWD`.
    pub fn proc_link(&self, descriptor: u64) -> PathBuf {
        crate::files::proc_link(self.process().id, Fd(descriptor as i32))
    }

    /// Returns the process whose directory in `/proc` this descriptor refers to.
    pub fn process_of_directory(&self, descriptor: u64) -> Option<&Process> {
        let path = fs::read_link(self.proc_link(descriptor)).ok()?;
        let id = path.strip_prefix(self.sandbox.host_proc()).ok()?.to_str()?.parse().ok();
        self.tasks.processes.iter().find(|process| Some(process.id) == id)
    }

    /// Resolves a path relative to a directory descriptor or `AT_FDCWD`. A final link is resolved only if `follows`.
    pub fn locate(&self, directory: u64, path: &Path, follows: bool) -> Result<Place, Errno> {
        Ok(self.look_up(directory, path, follows)?.0)
    }

    /// Like [`Self::locate`], but also returns the result of opening the file with `O_PATH`, if that was tried.
    pub fn look_up(
        &self,
        directory: u64,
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
    fn starting_directory(&self, directory: u64) -> Result<PathBuf, Errno> {
        match fs::read_link(self.proc_link(directory)) {
            Ok(start) if start.is_absolute() => Ok(start),
            Err(_) if directory as i32 <= 0 || self.is_host_fd(Fd(directory as i32)) => {
                Err(Errno(libc::EBADF))
            }
            _ => Err(Errno(libc::ENOTDIR)),
        }
    }

    /// Resolves an absolute path one component at a time. The host cannot do that for the program, because
    /// `/proc/self` would lead to this process.
    pub fn walk(&self, path: &Path, follows: bool) -> Result<Place, Errno> {
        let host_proc = Path::new(self.sandbox.host_proc());
        let aliases = [
            PathBuf::from(format!("/proc/{}", self.process().virtual_pid)),
            PathBuf::from("/proc/thread-self"),
            host_proc.join("self"),
            host_proc.join(self.process().id.to_string()),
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
            } else if self.sandbox.has_namespaces() && done.parent() == Some(host_proc) {
                return Err(Errno(libc::ENOENT));
            }
            if left.is_empty() && !follows {
                break;
            }
            let number = done.strip_prefix("/proc/self/fd").ok().and_then(Path::to_str);
            if let Some(number) =
                number.and_then(|it| it.parse::<u16>().ok()).filter(|_| left.is_empty())
            {
                return Ok(Place::Descriptor(number.into()));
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

    /// readlink(2) and readlinkat(2). `buffer` begins with an address and a capacity. Only the links in `/proc` differ
    /// from the host's.
    pub fn readlink(&mut self, link: FileRef, buffer: &[u64]) -> SyscallResult {
        let named = self.path(link)?;
        let path = match self.locate(link.descriptor, &named, false) {
            Ok(Place::Path(path)) if path.starts_with("/proc") => path,
            Err(missing @ Errno(libc::ENOENT)) if !named.as_os_str().is_empty() => {
                return Err(missing);
            }
            _ => return Ok(Outcome::PassThrough),
        };
        let (pid, tid) = (self.process().virtual_pid, self.thread().virtual_tid);
        let number =
            path.strip_prefix("/proc/self/fd").ok().and_then(|it| it.to_str()?.parse().ok());
        let target = match (named.file_name().and_then(|name| name.to_str()), number) {
            _ if matches!(self.content(&path), Content::Missing) => {
                return Err(Errno(libc::ENOENT));
            }
            (Some("self"), _) => pid.to_string().into(),
            (Some("thread-self"), _) => format!("{pid}/task/{tid}").into(),
            (_, Some(number)) if !self.is_host_fd(Fd(number as i32)) => {
                self.object_name(number)?.into()
            }
            _ => {
                self.open_place(&path)?;
                self.without_host_numbers(self.link_target(&path).ok_or(Errno(libc::EINVAL))?)
            }
        };
        let capacity = usize::try_from(buffer[1] as i32).ok().filter(|capacity| *capacity > 0);
        let mut bytes = target.into_os_string().into_vec();
        bytes.truncate(capacity.ok_or(Errno(libc::EINVAL))?);
        self.write_bytes(buffer[0], &bytes)?;
        Ok(Outcome::Return(bytes.len() as i64))
    }

    /// access(2) and its kin. The host answers, unless it has another view of the file than the program.
    pub fn access(&mut self, target: FileRef, mode: u64) -> SyscallResult {
        let (named, mode) = (self.path(target)?, mode as u32);
        let follows = target.flags as i32 & libc::AT_SYMLINK_NOFOLLOW == 0;
        let (path, file) = match self.look_up(target.descriptor, &named, follows) {
            _ if mode > 0o7 || named.as_os_str().is_empty() => return Ok(Outcome::PassThrough),
            Ok((Place::Path(path), file)) => (path, file),
            Err(missing @ Errno(libc::ENOENT)) => return Err(missing),
            _ => return Ok(Outcome::PassThrough),
        };
        let permitted = match self.content(&path) {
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
            && named == Path::new(&format!("/proc/{}/exe", self.process().virtual_pid))
    }

    /// chdir(2), which must not enter what the machine lacks.
    pub fn chdir(&mut self, call: &Syscall) -> SyscallResult {
        let target = FileRef::path(call.arguments[0], 0);
        match self.locate(target.descriptor, &self.path(target)?, true) {
            Ok(Place::Path(path)) if matches!(self.content(&path), Content::Missing) => {
                Err(Errno(libc::ENOENT))
            }
            Err(missing @ Errno(libc::ENOENT)) => Err(missing),
            _ => Ok(Outcome::PassThrough),
        }
    }

    /// getcwd(2). Only a directory in `/proc` has another path than the host gives.
    pub fn getcwd(&mut self, call: &Syscall) -> SyscallResult {
        let [address, capacity, ..] = call.arguments;
        let path = fs::read_link(self.proc_link(libc::AT_FDCWD as u64)).ok();
        let Some(path) = path.filter(|path| path.starts_with("/proc")) else {
            return Ok(Outcome::PassThrough);
        };
        let mut bytes = self.with_virtual_ids(path).into_os_string().into_vec();
        bytes.push(0);
        if bytes.len() as u64 > capacity {
            return Err(Errno(libc::ERANGE));
        }
        self.write_bytes(address, &bytes)?;
        Ok(Outcome::Return(bytes.len() as i64))
    }

    /// Converts a path in the host's procfs to the one that the program knows. A process that is gone gets the id 0.
    pub fn with_virtual_ids(&self, path: PathBuf) -> PathBuf {
        let rest =
            path.strip_prefix(self.sandbox.host_proc()).or_else(|_| path.strip_prefix("/proc"));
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

    /// Replaces the host's ids in the path of an open file, or the inode number that names an `O_TMPFILE`.
    fn without_host_numbers(&self, path: PathBuf) -> PathBuf {
        let path = self.with_virtual_ids(path);
        let name = path.file_name().unwrap_or_default().as_bytes();
        if name.starts_with(b"#") && name.ends_with(b" (deleted)") {
            return path.with_file_name("#0 (deleted)");
        }
        path
    }

    /// Returns what `/proc/self/fd` shows for a virtual descriptor.
    fn object_name(&mut self, descriptor: u64) -> Result<String, Errno> {
        let object = self.object(Fd(descriptor as i32)).map_err(|_| Errno(libc::ENOENT))?;
        let inode = self.objects[object].inode;
        let name = match self.objects[object].object {
            Object::Output(_) | Object::Pipe(_) => return Ok(format!("pipe:[{inode}]")),
            Object::Socket(_) => return Ok(format!("socket:[{inode}]")),
            Object::Random => "/dev/urandom",
            Object::Eventfd(_) => "anon_inode:[eventfd]",
            Object::Timerfd(_) => "anon_inode:[timerfd]",
            Object::Epoll(_) => "anon_inode:[eventpoll]",
            Object::Inotify(_) => "anon_inode:inotify",
            _ => "anon_inode:[file]",
        };
        Ok(name.into())
    }

    fn link_target(&self, path: &Path) -> Option<PathBuf> {
        // The links of other processes are not the program's business.
        if path.starts_with("/proc") && !path.starts_with(PROC_SELF) {
            return None;
        }
        let target = rustix::fs::readlinkat(self.open_place(path).ok()?, "", Vec::new()).ok()?;
        Some(OsString::from_vec(target.into_bytes()).into())
    }

    /// Opens a canonical machine path with `O_PATH`, without following it if it is a link.
    pub fn open_place(&self, path: &Path) -> Result<fs::File, Errno> {
        let Ok(rest) = path.strip_prefix(PROC_SELF) else { return self.sandbox.open(path) };
        let real = Path::new("/proc").join(self.process().id.to_string()).join(rest);
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        Ok(rustix::fs::open(real, flags, rustix::fs::Mode::empty())?.into())
    }
}
