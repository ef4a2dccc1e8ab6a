//! Placeholders for the descriptors that the supervisor emulates, and locks on a program's files.
//!
//! Each emulated descriptor has a *placeholder* under its number, so that the kernel neither allocates that number nor
//! lets the program exceed `RLIMIT_NOFILE`. The placeholder is a socket on which reads and writes block for ever. If the
//! filter lets such a call through because of its low descriptor, [`Supervisor::divert`] turns it into an intercepted
//! one.

use std::{
    io,
    os::{
        fd::{AsFd, AsRawFd, BorrowedFd},
        unix::net::UnixStream,
    },
    path::{Path, PathBuf},
};

use rustix::{
    fs::{Mode, fchmod, fstat},
    net::{SendFlags, send, sockopt::set_socket_send_buffer_size},
    process::{Resource, getrlimit},
};

use crate::{
    Pid, Supervisor, Syscall,
    filter::DIVERTED,
    image::{detach, wait_for_stop},
    registers::{Registers, ptrace},
};

/// The soft and the hard `RLIMIT_NOFILE` of every program: the defaults of the Linux kernel.
pub const OPEN_FILES: (u64, u64) = (1024, 4096);

/// The socket that all placeholders of a program refer to.
#[derive(Debug)]
pub(crate) struct Placeholder {
    socket: UnixStream,
    /// Never reads or writes.
    _peer: UnixStream,
    /// What its links in `/proc/PID/fd` point to.
    link: PathBuf,
}

impl Placeholder {
    pub fn new() -> io::Result<Self> {
        let (_, needed) = OPEN_FILES;
        if getrlimit(Resource::Nofile).maximum.is_some_and(|limit| limit < needed) {
            let message = format!("the hard limit of open files (ulimit -Hn) is below {needed}");
            return Err(io::Error::other(message));
        }
        let (socket, peer) = UnixStream::pair()?;
        set_socket_send_buffer_size(&socket, 0)?;
        while send(&socket, &[0; 4096], SendFlags::DONTWAIT).is_ok() {}
        // This sets its ctime, without which the fast path would take it for an external file.
        fchmod(&socket, Mode::RWXU)?;
        let link = format!("socket:[{}]", fstat(&socket)?.st_ino).into();
        Ok(Placeholder { socket, _peer: peer, link })
    }
}

/// Returns what a process's descriptor refers to; `None` if it is not open.
pub(crate) fn link(process: Pid, number: i32) -> Option<PathBuf> {
    #[allow(clippy::disallowed_methods, reason = "these are the host's files")]
    std::fs::read_link(Path::new(&format!("/proc/{process}/fd/{number}"))).ok()
}

impl Supervisor {
    /// Installs a placeholder in the caller, and returns its number. It replaces the descriptor `number`, or else takes
    /// the lowest unused one.
    ///
    /// # Errors
    /// `EBADF` if `number` is beyond the caller's `RLIMIT_NOFILE`; `EMFILE` if no number below that is unused.
    pub fn reserve(
        &self,
        call: &Syscall,
        number: Option<i32>,
        closes_on_exec: bool,
    ) -> io::Result<i32> {
        let mut given = libc::seccomp_notif_addfd {
            id: call.id,
            flags: if number.is_some() { libc::SECCOMP_ADDFD_FLAG_SETFD as u32 } else { 0 },
            srcfd: self.placeholder.socket.as_fd().as_raw_fd() as u32,
            newfd: number.unwrap_or(0) as u32,
            newfd_flags: if closes_on_exec { libc::O_CLOEXEC as u32 } else { 0 },
        };
        let request = libc::SECCOMP_IOCTL_NOTIF_ADDFD;
        // SAFETY: the pointer is to a live struct of the type that this ioctl reads.
        let number = unsafe { libc::ioctl(self.listener.as_raw_fd(), request, &raw mut given) };
        if number < 0 { Err(io::Error::last_os_error()) } else { Ok(number) }
    }

    /// True if the process has a placeholder with this number.
    pub fn is_reserved(&self, process: Pid, number: i32) -> bool {
        link(process, number).is_some_and(|link| link == self.placeholder.link)
    }

    /// Makes a thread that is blocked on a placeholder restart its call, which the filter then intercepts.
    ///
    /// The call is marked in the upper half of its first argument, which the kernel ignores in a descriptor.
    pub fn divert(&self, thread: Pid, mut arguments: [u64; 6]) -> io::Result<()> {
        ptrace(libc::PTRACE_SEIZE, thread, 0, 0)?;
        ptrace(libc::PTRACE_INTERRUPT, thread, 0, 0)?;
        wait_for_stop(thread)?;
        arguments[0] = u64::from(DIVERTED) << 32 | u64::from(arguments[0] as u32);
        let mut registers = Registers::read(thread)?;
        registers.set_arguments(arguments);
        registers.write(thread)?;
        detach(thread)
    }
}

/// A lock on a range of a file (`struct flock`, fcntl(2)).
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct FileLock {
    /// `F_RDLCK`, `F_WRLCK` or `F_UNLCK`.
    pub kind: i16,
    pub whence: i16,
    pub start: i64,
    /// 0 for up to the end of the file, wherever that is.
    pub length: i64,
    pub process: Pid,
}

impl FileLock {
    /// Returns a lock that conflicts with this one and is not this process's; `None` if there is none (`F_GETLK`).
    pub fn conflict(self, file: BorrowedFd) -> io::Result<Option<FileLock>> {
        self.query(file, libc::F_GETLK)
    }

    /// Like [`Self::conflict`], for a lock of the open file description (`F_OFD_GETLK`).
    pub fn conflict_of_description(self, file: BorrowedFd) -> io::Result<Option<FileLock>> {
        self.query(file, libc::F_OFD_GETLK)
    }

    /// Sets this lock on the open file description, without waiting (`F_OFD_SETLK`).
    pub fn set_on_description(self, file: BorrowedFd) -> io::Result<()> {
        self.fcntl(file, libc::F_OFD_SETLK).map(drop)
    }

    fn query(self, file: BorrowedFd, command: i32) -> io::Result<Option<FileLock>> {
        let found = self.fcntl(file, command)?;
        Ok((i32::from(found.kind) != libc::F_UNLCK).then_some(found))
    }

    fn fcntl(self, file: BorrowedFd, command: i32) -> io::Result<FileLock> {
        let FileLock { kind, whence, start, length, process } = self;
        let mut lock = libc::flock {
            l_type: kind,
            l_whence: whence,
            l_start: start,
            l_len: length,
            l_pid: process,
        };
        // SAFETY: the pointer is to a live struct of the type that the lock commands read and write.
        if unsafe { libc::fcntl(file.as_raw_fd(), command, &raw mut lock) } == -1 {
            return Err(io::Error::last_os_error());
        }
        let libc::flock { l_type, l_whence, l_start, l_len, l_pid } = lock;
        Ok(FileLock {
            kind: l_type,
            whence: l_whence,
            start: l_start,
            length: l_len,
            process: l_pid,
        })
    }
}
