//! The errors of system calls.

use std::io;

/// An error number from errno(3).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Errno(pub i32);

impl From<io::Error> for Errno {
    fn from(error: io::Error) -> Errno {
        use io::ErrorKind as Kind;
        let by_kind = match error.kind() {
            Kind::ConnectionRefused => libc::ECONNREFUSED,
            Kind::ConnectionReset => libc::ECONNRESET,
            Kind::ConnectionAborted => libc::ECONNABORTED,
            Kind::NotConnected => libc::ENOTCONN,
            Kind::AddrInUse => libc::EADDRINUSE,
            Kind::AddrNotAvailable => libc::EADDRNOTAVAIL,
            Kind::BrokenPipe => libc::EPIPE,
            Kind::TimedOut => libc::ETIMEDOUT,
            Kind::StorageFull => libc::ENOSPC,
            Kind::HostUnreachable => libc::EHOSTUNREACH,
            Kind::NetworkUnreachable => libc::ENETUNREACH,
            _ => libc::EIO,
        };
        Errno(error.raw_os_error().unwrap_or(by_kind))
    }
}

impl From<rustix::io::Errno> for Errno {
    fn from(error: rustix::io::Errno) -> Errno {
        Errno(error.raw_os_error())
    }
}
