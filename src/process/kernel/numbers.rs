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

use std::{io, ops::Range, thread, time::Duration};

use retrial_trap::{Notification, Syscall};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use syscalls::Sysno;

use crate::{
    calls::FIRST_VIRTUAL_FD,
    errno::Errno,
    fifos::Fifos,
    files,
    inotify::Instances,
    kernel::Kernel,
    locks::{LockWaits, StandIns},
    tasks::ThreadState,
    wait::{Outcome, SyscallResult},
    watchdog::WATCHDOG_INTERVAL,
};

/// The descriptors on which the filter does not intercept reads, writes and closes.
pub(crate) const UNWATCHED: Range<i32> = 3..FIRST_VIRTUAL_FD;

/// The calls that block on a placeholder.
const DIVERTED: [Sysno; 4] = [Sysno::read, Sysno::readv, Sysno::write, Sysno::writev];

/// A thread that may block on a placeholder is checked this many times without a pause, and then at this interval.
const EAGER_CHECKS: u128 = 8;
const CHECK_INTERVAL: Duration = Duration::from_millis(1);

/// What the kernel knows about a program's files beyond its descriptor tables.
#[derive(Default)]
pub(crate) struct FileState {
    /// The call that is being handled, through which placeholders are installed.
    pub call: Option<Syscall>,
    pub fifos: Fifos,
    pub lock_waits: LockWaits,
    pub stand_ins: StandIns,
    pub inotify: Instances,
}

impl Kernel {
    /// Accounts for what the caller has done to its files without being intercepted. Precedes every handler.
    pub fn begin_call(&mut self, call: &Syscall) {
        self.files.call = Some(*call);
        self.collect_file_events();
        if self.thread().previous_wait.is_some() {
            return;
        }
        self.abandon_fifo_opens(call.thread);
        self.retry_lock_waits(call.thread);
        let process = self.process();
        let mut closed = process.descriptors.unwatched();
        closed.retain(|number| !self.supervisor.is_reserved(process.id, *number));
        for number in closed {
            self.forget_descriptor(number);
        }
    }

    /// Installs a placeholder as dup2(2) would, replacing whatever has that number.
    pub fn reserve_at(&self, number: i32, closes_on_exec: bool) -> Result<(), Errno> {
        self.reserve(Some(number), closes_on_exec).map(drop)
    }

    /// Installs a placeholder under an unused number that is at least `from`, and returns that.
    pub fn reserve_from(&self, from: i32, closes_on_exec: bool) -> Result<i32, Errno> {
        let is_unused = |number: &i32| self.is_unused(*number);
        let beyond_limit = Err(Errno(libc::EBADF));
        let watched = (from.max(FIRST_VIRTUAL_FD)..i32::MAX).find(is_unused);
        let reserved = watched.map_or(beyond_limit, |it| self.reserve(Some(it), closes_on_exec));
        if reserved != beyond_limit {
            return reserved;
        }
        if from == 0 {
            return self.reserve(None, closes_on_exec);
        }
        let lower = (from..FIRST_VIRTUAL_FD).find(is_unused);
        let reserved = lower.map_or(beyond_limit, |it| self.reserve(Some(it), closes_on_exec));
        if reserved == beyond_limit { Err(Errno(libc::EMFILE)) } else { reserved }
    }

    /// Fails with `EMFILE` unless the caller can open two more descriptors.
    pub fn check_room_for_pair(&self) -> Result<(), Errno> {
        let numbers = (0..self.descriptor_limit() as i32).rev();
        numbers.filter(|number| self.is_unused(*number)).nth(1).map(drop).ok_or(Errno(libc::EMFILE))
    }

    fn is_unused(&self, number: i32) -> bool {
        self.is_host_fd(number as u64) && !self.supervisor.is_open(self.process().id, number)
    }

    fn reserve(&self, number: Option<i32>, closes_on_exec: bool) -> Result<i32, Errno> {
        let call = self.files.call.as_ref().ok_or(Errno(libc::ESRCH))?;
        Ok(self.supervisor.reserve(call, number, closes_on_exec)?)
    }

    /// Returns the caller's soft `RLIMIT_NOFILE`.
    pub fn descriptor_limit(&self) -> u64 {
        files::open_files_limit(self.process().id).0
    }

    /// prlimit(2) for the `RLIMIT_NOFILE` of a process of the machine, given by its virtual pid.
    pub fn prlimit_open_files(&mut self, call: &Syscall) -> SyscallResult {
        let [target, _, new, old, ..] = call.arguments;
        let process = self.tasks.thread_by_tid(target as i32)?.process;
        let (soft, hard) = files::open_files_limit(process);
        if new != 0 {
            let [current, maximum] = self.read_words(new)?;
            if current > maximum {
                return Err(Errno(libc::EINVAL));
            }
            // This process may have the privilege to raise a hard limit, but the program has not.
            if maximum > hard {
                return Err(Errno(libc::EPERM));
            }
            let process = Pid::from_raw(process).ok_or(Errno(libc::ESRCH))?;
            let limit = Rlimit { current: Some(current), maximum: Some(maximum) };
            prlimit(Some(process), Resource::Nofile, limit)?;
        }
        if old != 0 {
            self.write_words(old, &[soft, hard])?;
        }
        Ok(Outcome::Return(0))
    }

    /// Waits up to [`WATCHDOG_INTERVAL`] for the next notification, and diverts threads that block on a placeholder.
    pub fn next_notification(&mut self) -> io::Result<Option<Notification>> {
        if !self.tasks.processes.iter().any(|process| process.descriptors.has_unwatched()) {
            return self.supervisor.next(WATCHDOG_INTERVAL);
        }
        for check in 0..EAGER_CHECKS + WATCHDOG_INTERVAL.as_millis() / CHECK_INTERVAL.as_millis() {
            thread::yield_now();
            let blocked = self.blocked_on_placeholder();
            // An intercepted call looks the same, but has sent its notification by then.
            let is_eager = blocked.is_some() || check < EAGER_CHECKS;
            let wait = if is_eager { Duration::ZERO } else { CHECK_INTERVAL };
            if let Some(notification) = self.supervisor.next(wait)? {
                return Ok(Some(notification));
            }
            if let Some((thread, arguments)) = blocked {
                self.supervisor.divert(thread, arguments)?;
            }
        }
        Ok(None)
    }

    /// Returns a running thread that sleeps in a read or write of an unwatched virtual descriptor, with its arguments.
    fn blocked_on_placeholder(&self) -> Option<(retrial_trap::Pid, [u64; 6])> {
        let mut running =
            self.tasks.threads.iter().filter(|it| matches!(it.state, ThreadState::Running));
        running.find_map(|thread| {
            let process =
                self.tasks.processes.iter().find(|process| process.id == thread.process)?;
            if !process.descriptors.has_unwatched() {
                return None;
            }
            let (number, arguments) = files::sleeping_call(process.id, thread.id)?;
            let descriptor = arguments[0] as i32;
            let is_diverted = DIVERTED.iter().any(|call| call.id() as u32 == number)
                && UNWATCHED.contains(&descriptor)
                && self.supervisor.is_reserved(process.id, descriptor);
            is_diverted.then_some((thread.id, arguments))
        })
    }
}
