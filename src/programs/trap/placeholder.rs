//! Placeholders for the descriptors that the supervisor emulates.
//!
//! Each emulated descriptor has a *placeholder* under its number, so that the kernel neither allocates that number nor
//! lets the program exceed `RLIMIT_NOFILE`. The placeholder is a socket on which reads and writes block for ever. If the
//! filter lets such a call through because of its low descriptor, `Supervisor::divert` turns it into an intercepted
//! one.

use std::{
    io,
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
};

use rustix::{
    fs::{Mode, fchmod, fstat},
    net::{SendFlags, send, sockopt::set_socket_send_buffer_size},
    process::{Resource, getrlimit},
};

use crate::Pid;

/// The soft and the hard `RLIMIT_NOFILE` of every program: the defaults of the Linux kernel.
pub const OPEN_FILES: (u64, u64) = (1024, 4096);

/// The socket that all placeholders of a program refer to.
#[derive(Debug)]
pub(crate) struct Placeholder {
    pub socket: UnixStream,
    /// Never reads or writes.
    _peer: UnixStream,
    /// What its links in `/proc/PID/fd` point to.
    pub link: PathBuf,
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
