//! The numbers of virtual descriptors, and `RLIMIT_NOFILE`.
//!
//! Each virtual descriptor has a placeholder in the host kernel, which therefore keeps the two kinds apart and enforces
//! the limit. A virtual descriptor gets a number from [`FIRST_VIRTUAL_FD`] if one is free, because the filter intercepts
//! every call on those and on the standard streams.
//!
//! Any other number is *unwatched*, so that reading an ordinary file costs no interception. dup2(2) can still put a
//! virtual descriptor there, as shells do. A read or write then blocks on the placeholder, where this module finds the
//! thread and diverts it, and a close is noticed at the process's next intercepted call. That is slower, but only in
//! real time and only for such a process.

use std::{io, thread, time::Duration};

use retrial_trap::{Notification, Pid, Supervisor, Syscall};
use rustix::process::{Resource, Rlimit, prlimit};
use syscalls::Sysno;

use crate::{
    abi::arguments::Fd,
    descriptors::{Descriptors, FIRST_VIRTUAL_FD, UNWATCHED},
    errno::Errno,
    files,
    tasks::{Tasks, ThreadState},
    watchdog::WATCHDOG_INTERVAL,
};

/// The calls that block on a placeholder.
const DIVERTED: [Sysno; 4] = [Sysno::read, Sysno::readv, Sysno::write, Sysno::writev];

/// A thread that may block on a placeholder is checked this many times without a pause, and then at this interval.
const EAGER_CHECKS: u128 = 8;
const CHECK_INTERVAL: Duration = Duration::from_millis(1);

/// The descriptor numbers of a process: the virtual ones, and those of the host.
#[derive(Clone, Copy)]
pub(crate) struct Numbers<'a> {
    pub supervisor: &'a Supervisor,
    pub process: Pid,
    pub descriptors: &'a Descriptors,
}

impl Numbers<'_> {
    /// True if the descriptor is not virtual, so that the host kernel knows whether it is open.
    pub fn is_host(self, fd: Fd) -> bool {
        // A placeholder outlives its descriptor until the thread that closes it runs again. A call on it would block.
        let is_closing =
            || fd.0 >= FIRST_VIRTUAL_FD && self.supervisor.is_reserved(self.process, fd.0);
        fd.0 >= 0 && self.descriptors.get(fd).is_none() && !is_closing()
    }

    /// True if the descriptor belongs to the host kernel and is open there.
    pub fn is_open_on_host(self, fd: Fd) -> bool {
        self.is_host(fd) && self.supervisor.is_open(self.process, fd.0)
    }

    fn is_unused(self, number: i32) -> bool {
        self.is_host(Fd(number)) && !self.supervisor.is_open(self.process, number)
    }

    /// Returns the first standard stream that is closed.
    pub fn closed_stdio(self) -> Option<Fd> {
        (0..=libc::STDERR_FILENO)
            .find(|number| !self.supervisor.is_open(self.process, *number))
            .map(Fd)
    }

    /// Returns the virtual descriptors that the process has closed without being intercepted.
    pub fn closed_unwatched(self) -> Vec<Fd> {
        let mut closed = self.descriptors.unwatched();
        closed.retain(|fd| !self.supervisor.is_reserved(self.process, fd.0));
        closed
    }

    /// Installs a placeholder under an unused number that is at least `from`, and returns that.
    pub fn reserve_from(
        self,
        call: &Syscall,
        from: i32,
        closes_on_exec: bool,
    ) -> Result<Fd, Errno> {
        let reserve = |number| Ok(Fd(self.supervisor.reserve(call, number, closes_on_exec)?));
        let is_unused = |number: &i32| self.is_unused(*number);
        let beyond_limit = Err(Errno(libc::EBADF));
        let watched = (from.max(FIRST_VIRTUAL_FD)..i32::MAX).find(is_unused);
        let reserved = watched.map_or(beyond_limit, |it| reserve(Some(it)));
        if reserved != beyond_limit {
            return reserved;
        }
        if from == 0 {
            return reserve(None);
        }
        let lower = (from..FIRST_VIRTUAL_FD).find(is_unused);
        let reserved = lower.map_or(beyond_limit, |it| reserve(Some(it)));
        if reserved == beyond_limit { Err(Errno(libc::EMFILE)) } else { reserved }
    }

    /// Fails with `EMFILE` unless the process can open two more descriptors.
    pub fn check_room_for_pair(self) -> Result<(), Errno> {
        let numbers = (0..self.limit() as i32).rev();
        numbers.filter(|number| self.is_unused(*number)).nth(1).map(drop).ok_or(Errno(libc::EMFILE))
    }

    /// Returns the soft `RLIMIT_NOFILE`.
    pub fn limit(self) -> u64 {
        files::open_files_limit(self.process).0
    }
}

/// Sets the `RLIMIT_NOFILE` of a process whose hard limit is `hard` so far.
pub(crate) fn set_limit(process: Pid, current: u64, maximum: u64, hard: u64) -> Result<(), Errno> {
    if current > maximum {
        return Err(Errno(libc::EINVAL));
    }
    // This process may have the privilege to raise a hard limit, but the program has not.
    if maximum > hard {
        return Err(Errno(libc::EPERM));
    }
    let process = rustix::process::Pid::from_raw(process).ok_or(Errno(libc::ESRCH))?;
    let limit = Rlimit { current: Some(current), maximum: Some(maximum) };
    prlimit(Some(process), Resource::Nofile, limit)?;
    Ok(())
}

/// Waits up to [`WATCHDOG_INTERVAL`] for the next notification, and diverts threads that block on a placeholder.
pub(crate) fn next_notification(
    supervisor: &mut Supervisor,
    tasks: &Tasks,
) -> io::Result<Option<Notification>> {
    if !tasks.processes.iter().any(|process| process.descriptors.has_unwatched()) {
        return supervisor.next(WATCHDOG_INTERVAL);
    }
    for check in 0..EAGER_CHECKS + WATCHDOG_INTERVAL.as_millis() / CHECK_INTERVAL.as_millis() {
        thread::yield_now();
        let blocked = blocked_on_placeholder(supervisor, tasks);
        // An intercepted call looks the same, but has sent its notification by then.
        let is_eager = blocked.is_some() || check < EAGER_CHECKS;
        let wait = if is_eager { Duration::ZERO } else { CHECK_INTERVAL };
        if let Some(notification) = supervisor.next(wait)? {
            return Ok(Some(notification));
        }
        if let Some((thread, arguments)) = blocked {
            supervisor.divert(thread, arguments)?;
        }
    }
    Ok(None)
}

/// Returns a running thread that sleeps in a read or write of an unwatched virtual descriptor, with its arguments.
fn blocked_on_placeholder(supervisor: &Supervisor, tasks: &Tasks) -> Option<(Pid, [u64; 6])> {
    let mut running = tasks.threads.iter().filter(|it| matches!(it.state, ThreadState::Running));
    running.find_map(|thread| {
        let process = tasks.processes.iter().find(|process| process.id == thread.process)?;
        if !process.descriptors.has_unwatched() {
            return None;
        }
        let (number, arguments) = files::sleeping_call(process.id, thread.id)?;
        let descriptor = arguments[0] as i32;
        let is_diverted = DIVERTED.iter().any(|call| call.id() as u32 == number)
            && UNWATCHED.contains(&Fd(descriptor))
            && supervisor.is_reserved(process.id, descriptor);
        is_diverted.then_some((thread.id, arguments))
    })
}
