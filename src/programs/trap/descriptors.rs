//! Installs [placeholders](crate::placeholder) and other descriptors in a program, and locks its files.

use std::{
    io,
    mem::MaybeUninit,
    os::{
        fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd},
        unix::net::UnixStream,
    },
};

use libc::{cmsghdr, msghdr};
use rustix::{
    io::Errno,
    process::{PidfdGetfdFlags, pidfd_getfd},
};

use crate::{
    Pid, Supervisor, Syscall,
    filter::{DIVERTED, REPORT_FLAGS},
    image::{detach, wait_for_stop},
    inject::Injected,
    launch::receive_fd,
    memory::Iovec,
    placeholder::link,
    registers::{Registers, ptrace},
};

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
        self.listener.add_fd(call, self.placeholder.socket.as_fd(), number, closes_on_exec)
    }

    /// Duplicates a descriptor of a process into this one, so that both share the open file description; `None` if it
    /// is not open. A thread of the process must be waiting in a call.
    pub fn duplicate(&self, process: Pid, number: i32) -> Option<OwnedFd> {
        match pidfd_getfd(self.processes.get(&process)?, number, PidfdGetfdFlags::empty()) {
            Err(Errno::PERM | Errno::NOSYS) => {
                self.request_fd(&self.listener.call_of(process)?, number).ok()?
            }
            result => result.ok(),
        }
    }

    /// Makes the caller send a descriptor (`SCM_RIGHTS`), because Docker forbids pidfd_getfd(2).
    fn request_fd(&self, call: &Syscall, number: i32) -> io::Result<Option<OwnedFd>> {
        let (ours, theirs) = UnixStream::pair()?;
        let socket = self.install_fd(call, theirs.as_fd(), true)?;
        let mut send =
            Injected::new(libc::SYS_sendmsg, [socket as u64, 0, REPORT_FLAGS.into(), 0, 0, 0]);
        let length = size_of::<cmsghdr>() + size_of_val(&number);
        let header =
            cmsghdr { cmsg_len: length, cmsg_level: libc::SOL_SOCKET, cmsg_type: libc::SCM_RIGHTS };
        let number_bytes = number.to_ne_bytes();
        let data = Iovec { address: send.place(&number_bytes), length: number_bytes.len() };
        let mut message = MaybeUninit::<msghdr>::zeroed();
        // SAFETY: zeros are valid in all fields. `cmsghdr` and `Iovec` have no padding, and that of `message` stays zero.
        unsafe {
            let fields = message.assume_init_mut();
            fields.msg_iov = send.place(bytes_of(&data)) as _;
            fields.msg_iovlen = 1;
            fields.msg_control = send.place(&[bytes_of(&header), &number_bytes].concat()) as _;
            fields.msg_controllen = length;
            send.arguments[1] = send.place(bytes_of(&message));
        }
        let tracee = self.trace(call, 0)?;
        let sent = tracee.run(&send);
        tracee.close(socket)?;
        tracee.restore()?;
        // If the socket has got the very number, that was not open.
        Ok(if sent? > 0 && socket != number { receive_fd(&ours)?.1 } else { None })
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

/// # Safety
/// All bytes of the value must be initialised.
unsafe fn bytes_of<T>(value: &T) -> &[u8] {
    // SAFETY: the slice covers exactly the value, and the caller guarantees the rest.
    unsafe { std::slice::from_raw_parts(std::ptr::from_ref(value).cast(), size_of::<T>()) }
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
