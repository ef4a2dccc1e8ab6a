//! open(2), and the other calls that look up a path for which the host may have the wrong answer.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    fs,
    os::{fd::AsFd as _, unix::ffi::OsStringExt as _},
    path::Path,
};

use crate::{
    abi::{
        arguments::{Fd, Ptr},
        file::{AT_FDCWD, FileRef},
    },
    errno::Errno,
    fifos::opens_fifo,
    files::{is_unnamed, link_to},
    hardware::{Content, Emulated, content, is_missing},
    kernel::Kernel,
    objects::Object,
    paths::{PROC_SELF, Place},
    streams::Text,
    wait::{Outcome, SyscallResult},
};

impl Kernel {
    pub(super) fn openat(&mut self, directory: Fd, address: Ptr<u8>, flags: i32) -> SyscallResult {
        let paths = self.paths();
        let follows = flags & libc::O_NOFOLLOW == 0;
        let named = paths.read(address)?;
        let (place, file) = match paths.look_up(directory, &named, follows) {
            // The host fails too, and knows when that is `EISDIR`.
            Err(Errno(libc::ENOTDIR)) if flags & libc::O_CREAT != 0 => {
                return Ok(Outcome::PassThrough);
            }
            found => found?,
        };
        let path = match place {
            Place::Path(path) => path,
            Place::Descriptor(number) if paths.is_host_fd(number) => {
                return Ok(Outcome::PassThrough);
            }
            Place::Descriptor(number) => return self.reopen(number, flags),
        };
        let writes = flags & (libc::O_WRONLY | libc::O_RDWR) != 0;
        if let Some(thread) = paths.thread_named_by(&path) {
            let name = format!("/proc/{}/task/{thread}/comm", self.process().id);
            return self.install(&fs::File::options().read(true).write(writes).open(name)?, flags);
        }
        match content(&path) {
            Content::Real
                if !writes && path.starts_with(PROC_SELF) && !named.starts_with(PROC_SELF) =>
            {
                self.open_proc_directory(&path, flags)
            }
            Content::Real if path.starts_with("/proc") => Ok(Outcome::PassThrough),
            Content::Real if !writes && paths.is_executable_by_pid(&named) => {
                self.install(&fs::File::open(format!("/proc/{}/exe", self.process().id))?, flags)
            }
            Content::Real => {
                if let Some(bytecode) = self.sandbox.bytecode(&named, &path, flags) {
                    return self.install(&bytecode, flags);
                }
                let file = file.unwrap_or_else(|| self.sandbox.open(&path));
                let found = file.ok().and_then(|file| file.metadata().ok());
                if let Some(fifo) = found.as_ref().filter(|found| opens_fifo(found, flags)) {
                    // A read-only mount does not protect a FIFO of the host.
                    if !self.sandbox.is_writable(&path) {
                        return Err(Errno(libc::EACCES));
                    }
                    return self.open_fifo(fifo, flags);
                }
                self.metadata().before_open(path, found.as_ref(), flags);
                Ok(Outcome::PassThrough)
            }
            Content::Missing => Err(Errno(libc::ENOENT)),
            _ if flags & libc::O_DIRECTORY != 0 => Err(Errno(libc::ENOTDIR)),
            Content::Random => self.open_object(Object::Random, flags),
            Content::Text(_) if writes => Err(Errno(libc::EACCES)),
            Content::Text(file) => {
                self.open_object(Object::Text(Text::new(self.text_of(file))), flags)
            }
        }
    }

    /// Opens `/proc/self` or a directory in it for a program that may have named it by its virtual pid, which the host
    /// does not know.
    fn open_proc_directory(&self, path: &Path, flags: i32) -> SyscallResult {
        let Some(handle) = self.paths().proc_directory(path) else {
            return Ok(Outcome::PassThrough);
        };
        self.install(&fs::File::open(link_to(&handle))?, flags)
    }

    /// Completes an open(2) with a file that this process has opened.
    fn install(&self, file: &fs::File, flags: i32) -> SyscallResult {
        let call = self.call()?;
        let closes_on_exec = flags & libc::O_CLOEXEC != 0;
        let number = self.supervisor.install_fd(call, file.as_fd(), closes_on_exec)?;
        Ok(Outcome::Return(number.into()))
    }

    fn text_of(&self, file: Emulated) -> String {
        match file {
            Emulated::Fixed(text) => text.into(),
            Emulated::Hosts => self
                .machine
                .hosts
                .hosts_file(self.reporter.observer.fails_lookups().then_some(&*self.machine.host)),
            Emulated::Process(name) => self.paths().proc_file(name),
        }
    }

    /// Only the links in `/proc`, and one to `node_modules`, differ from the host's.
    pub(super) fn readlinkat(
        &mut self,
        directory: Fd,
        path: Ptr<u8>,
        buffer: Ptr<u8>,
        capacity: i32,
    ) -> SyscallResult {
        let paths = self.paths();
        let named = paths.read(path)?;
        let target = match paths.locate(directory, &named, false) {
            Ok(Place::Path(path)) if path.starts_with("/proc") => {
                paths.read_proc_link(&path, &named, &self.objects)?
            }
            Ok(Place::Path(path)) => match self.sandbox.relocated_link(&path) {
                Some(target) => target.into(),
                None => return Ok(Outcome::PassThrough),
            },
            Err(missing @ Errno(libc::ENOENT)) if !named.as_os_str().is_empty() => {
                return Err(missing);
            }
            _ => return Ok(Outcome::PassThrough),
        };
        let capacity = usize::try_from(capacity).ok().filter(|capacity| *capacity > 0);
        let mut bytes = target.into_os_string().into_vec();
        bytes.truncate(capacity.ok_or(Errno(libc::EINVAL))?);
        self.memory().write_bytes(buffer, &bytes)?;
        Ok(Outcome::Return(bytes.len() as i64))
    }

    pub(super) fn faccessat(&mut self, directory: Fd, path: Ptr<u8>, mode: u32) -> SyscallResult {
        self.faccessat2(directory, path, mode, 0)
    }

    pub(super) fn faccessat2(
        &mut self,
        directory: Fd,
        path: Ptr<u8>,
        mode: u32,
        flags: i32,
    ) -> SyscallResult {
        self.paths().access(FileRef::at(directory, path, flags), mode)
    }

    /// It must not enter what the machine lacks.
    pub(super) fn chdir(&mut self, path: Ptr<u8>) -> SyscallResult {
        let paths = self.paths();
        match paths.locate(AT_FDCWD, &paths.read(path)?, true) {
            Ok(Place::Path(path)) if is_missing(&path) => Err(Errno(libc::ENOENT)),
            Err(missing @ Errno(libc::ENOENT)) => Err(missing),
            _ => Ok(Outcome::PassThrough),
        }
    }

    /// In a mount namespace, only a directory in `/proc` has another path than the host gives.
    pub(super) fn getcwd(&mut self, buffer: Ptr<u8>, capacity: usize) -> SyscallResult {
        let path = self.sandbox.path_of(&self.paths().proc_link(AT_FDCWD)).ok();
        let Some(path) = path.filter(|path| {
            path.starts_with("/proc") || self.sandbox.mounts.is_some() && !is_unnamed(path)
        }) else {
            return Ok(Outcome::PassThrough);
        };
        let mut bytes = self.paths().with_virtual_ids(path).into_os_string().into_vec();
        bytes.push(0);
        if bytes.len() > capacity {
            return Err(Errno(libc::ERANGE));
        }
        self.memory().write_bytes(buffer, &bytes)?;
        Ok(Outcome::Return(bytes.len() as i64))
    }
}
