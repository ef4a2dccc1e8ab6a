//! File locks: flock(2), and the record locks of fcntl(2).
//!
//! The host kernel holds the locks, so they are inherited and released exactly as on Linux. But no thread may wait for
//! one there. A lock of an open file description is taken without waiting, through a duplicate in this process. A lock of
//! a process can be taken only by that process, so its call is passed through once nothing conflicts with it.
//!
//! A file that the machine shares with the host is never locked; see [`stand_ins`].
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

mod stand_ins;

use std::{
    fs, io,
    mem::offset_of,
    os::{fd::AsFd as _, unix::fs::MetadataExt as _},
};

use retrial_trap::{FileLock, Pid, Syscall};
use rustix::fs::FlockOperation;

use crate::{
    errno::Errno,
    files,
    kernel::Kernel,
    tasks::ThreadState,
    wait::{On, Outcome, SyscallResult, Wait},
};

pub(crate) use self::stand_ins::StandIns;

/// The commands of fcntl(2) that this module handles.
pub(crate) const LOCK_COMMANDS: [i32; 6] = [
    libc::F_GETLK,
    libc::F_SETLK,
    libc::F_SETLKW,
    libc::F_OFD_GETLK,
    libc::F_OFD_SETLK,
    libc::F_OFD_SETLKW,
];

/// The `l_pid` of a lock that an open file description holds.
const NO_PROCESS: Pid = -1;

/// The threads that wait for a lock.
#[derive(Default)]
pub(crate) struct LockWaits(Vec<LockWait>);

struct LockWait {
    thread: Pid,
    process: Pid,
    /// The process that holds the lock, or [`NO_PROCESS`].
    holder: Pid,
}

impl LockWaits {
    /// True if `holder` waits for a lock of `process`, directly or through others.
    fn would_deadlock(&self, process: Pid, holder: Pid) -> bool {
        let holder_for =
            |waiter: &Pid| Some(self.0.iter().find(|it| it.process == *waiter)?.holder);
        let mut chain = std::iter::successors(Some(holder), holder_for).take(self.0.len() + 1);
        chain.any(|waiter| waiter == process)
    }
}

impl Kernel {
    /// Retries the waits for locks after a turn of `caller`, which may have released one without being intercepted.
    pub fn retry_lock_waits(&mut self, caller: Pid) {
        let waits = &mut self.files.lock_waits.0;
        waits.retain(|wait| {
            wait.thread != caller && self.tasks.threads.iter().any(|it| it.id == wait.thread)
        });
        self.tasks.needs_retry |= !waits.is_empty();
    }

    /// Checks, just before a thread is resumed, that the lock which it is about to take is still free. If another has
    /// taken it meanwhile, the thread blocks again, and the result is true.
    pub fn has_lost_lock(&mut self, index: usize) -> bool {
        let ThreadState::Runnable(call, Outcome::PassThrough) = self.tasks.threads[index].state
        else {
            return false;
        };
        if i64::from(call.number) != libc::SYS_fcntl || call.arguments[1] as i32 != libc::F_SETLKW {
            return false;
        }
        self.handle_call(index, call);
        matches!(self.tasks.threads[index].state, ThreadState::Blocked(..))
    }

    /// flock(2) on a host file.
    pub fn flock(&mut self, call: &Syscall) -> SyscallResult {
        self.stop_waiting_for_lock();
        if let Some(file) = self.shared_file(call.arguments[0]) {
            return self.flock_stand_in(file, call.arguments[1] as i32);
        }
        let operation = match call.arguments[1] as i32 {
            libc::LOCK_SH => FlockOperation::NonBlockingLockShared,
            libc::LOCK_EX => FlockOperation::NonBlockingLockExclusive,
            _ => return Ok(Outcome::PassThrough),
        };
        let Some(file) = self.duplicate_from_program(call.arguments[0]) else {
            return Ok(Outcome::PassThrough);
        };
        self.return_or_wait(rustix::fs::flock(file, operation).map_err(Into::into))
    }

    /// fcntl(2) on a host file, with one of [`LOCK_COMMANDS`].
    pub fn lock_record(&mut self, call: &Syscall) -> SyscallResult {
        self.stop_waiting_for_lock();
        let [number, command, address, ..] = call.arguments;
        if let Some(file) = self.shared_file(number) {
            return self.lock_stand_in(file, command as i32, address);
        }
        if matches!(command as i32, libc::F_SETLK | libc::F_OFD_SETLK) {
            return Ok(Outcome::PassThrough);
        }
        let Some(file) = self.duplicate_from_program(number).map(fs::File::from) else {
            return Ok(Outcome::PassThrough);
        };
        let wanted = self.read_lock(address)?;
        let conflict = match command as i32 {
            libc::F_OFD_SETLKW => {
                return self.return_or_wait(wanted.set_on_description(file.as_fd()));
            }
            libc::F_SETLKW => return self.wait_for_record(&file, wanted),
            libc::F_OFD_GETLK => wanted.conflict_of_description(file.as_fd())?,
            _ => self.conflict(&file, wanted)?,
        };
        self.write_lock(address, conflict)?;
        Ok(Outcome::Return(0))
    }

    /// `F_SETLKW`.
    fn wait_for_record(&mut self, file: &fs::File, wanted: FileLock) -> SyscallResult {
        if !matches!(i32::from(wanted.kind), libc::F_RDLCK | libc::F_WRLCK) {
            return Ok(Outcome::PassThrough);
        }
        check_access(file, wanted)?;
        let Some(held) = self.conflict(file, wanted)? else { return Ok(Outcome::PassThrough) };
        if self.files.lock_waits.would_deadlock(self.thread().process, held.process) {
            return Err(Errno(libc::EDEADLK));
        }
        Ok(self.wait_for_lock(held.process))
    }

    fn return_or_wait(&mut self, attempt: io::Result<()>) -> SyscallResult {
        match attempt.map_err(Errno::from) {
            Err(Errno(libc::EAGAIN)) => Ok(self.wait_for_lock(NO_PROCESS)),
            result => result.map(|()| Outcome::Return(0)),
        }
    }

    fn wait_for_lock(&mut self, holder: Pid) -> Outcome {
        let wait = LockWait { thread: self.thread().id, process: self.thread().process, holder };
        self.files.lock_waits.0.push(wait);
        Outcome::Block(Wait { on: On::Io, deadline: None, timeout_result: 0 })
    }

    fn stop_waiting_for_lock(&mut self) {
        let thread = self.thread().id;
        self.files.lock_waits.0.retain(|wait| wait.thread != thread);
    }

    /// Returns a lock that keeps the calling process from taking this one.
    fn conflict(&self, file: &fs::File, wanted: FileLock) -> Result<Option<FileLock>, Errno> {
        let caller = self.thread().process;
        let first = wanted.conflict(file.as_fd())?;
        if first.is_none_or(|held| held.process != caller) {
            return Ok(first);
        }
        // The host names only one lock, and the caller's own may hide others.
        let file_id = identity(&file.metadata()?);
        let (start, end) = bounds(absolute(file, wanted)?);
        let mut all = self.tasks.processes.iter().flat_map(|process| {
            let numbers = descriptors_for(process.id, file_id);
            numbers.flat_map(|number| record_locks(process.id, number))
        });
        Ok(all.find(|held| {
            let (held_start, held_end) = bounds(*held);
            let is_exclusive = [held.kind, wanted.kind].contains(&(libc::F_WRLCK as i16));
            held.process != caller && is_exclusive && held_start < end && start < held_end
        }))
    }

    /// Reads a `struct flock`.
    fn read_lock(&self, address: u64) -> Result<FileLock, Errno> {
        let [kind_and_whence, start, length, process] = self.read_words(address)?;
        Ok(FileLock {
            kind: kind_and_whence as i16,
            whence: (kind_and_whence >> 16) as i16,
            start: start as i64,
            length: length as i64,
            process: process as Pid,
        })
    }

    /// Stores the result of `F_GETLK`, with the virtual pid of the holder.
    fn write_lock(&self, address: u64, lock: Option<FileLock>) -> Result<(), Errno> {
        let Some(FileLock { kind, whence, start, length, process }) = lock else {
            return self.write_bytes(address, &(libc::F_UNLCK as i16).to_ne_bytes());
        };
        let holder = self.tasks.processes.iter().find(|known| known.id == process);
        // A process outside the machine has the pid 0, as for a process in another PID namespace.
        let process = holder.map_or(process.min(0), |holder| holder.virtual_pid);
        let kind_and_whence = u64::from(kind as u16) | u64::from(whence as u16) << 16;
        self.write_words(address, &[kind_and_whence, start as u64, length as u64])?;
        self.write_int(address + offset_of!(libc::flock, l_pid) as u64, process)
    }
}

/// Fails with `EBADF` unless the file is open in the mode that this lock needs.
fn check_access(file: &fs::File, wanted: FileLock) -> Result<(), Errno> {
    match (i32::from(wanted.kind), rustix::fs::fcntl_getfl(file)?.bits() as i32 & libc::O_ACCMODE) {
        (libc::F_RDLCK, libc::O_WRONLY) | (libc::F_WRLCK, libc::O_RDONLY) => {
            Err(Errno(libc::EBADF))
        }
        _ => Ok(()),
    }
}

/// Returns the same lock with a start that is relative to the beginning of the file.
fn absolute(file: &fs::File, lock: FileLock) -> Result<FileLock, Errno> {
    let base = match i32::from(lock.whence) {
        libc::SEEK_CUR => rustix::fs::tell(file)?,
        libc::SEEK_END => file.metadata()?.len(),
        _ => return Ok(lock),
    };
    let start = lock.start.saturating_add_unsigned(base);
    Ok(FileLock { start, whence: libc::SEEK_SET as i16, ..lock })
}

/// Returns the first byte of a lock with an absolute start, and the byte after its last.
fn bounds(lock: FileLock) -> (i64, i64) {
    let other = lock.start.saturating_add(lock.length);
    match lock.length {
        0 => (lock.start, i64::MAX),
        ..0 => (other, lock.start),
        _ => (lock.start, other),
    }
}

/// The host's device and inode number of a file.
type Identity = (u64, u64);

fn identity(found: &fs::Metadata) -> Identity {
    (found.dev(), found.ino())
}

/// Returns the descriptors that a process has for a file.
fn descriptors_for(process: Pid, file: Identity) -> impl Iterator<Item = u64> {
    files::descriptors_of(process).filter_map(move |(number, link)| {
        fs::metadata(link).is_ok_and(|found| identity(&found) == file).then_some(number)
    })
}

/// Returns the record locks that a process holds through a descriptor (proc_pid_fdinfo(5)).
fn record_locks(process: Pid, descriptor: u64) -> Vec<FileLock> {
    let text = fs::read_to_string(format!("/proc/{process}/fdinfo/{descriptor}"));
    text.unwrap_or_default().lines().filter_map(|line| parse_lock(line, process)).collect()
}

/// Parses `lock: 1: POSIX ADVISORY WRITE 359 00:13:11691 0 EOF`.
fn parse_lock(line: &str, process: Pid) -> Option<FileLock> {
    let fields: Vec<&str> = line.strip_prefix("lock:")?.split_ascii_whitespace().collect();
    let [_, class, _, kind, _, _, start, last] = fields[..] else { return None };
    let process = match class {
        "POSIX" => process,
        "OFDLCK" => NO_PROCESS,
        _ => return None,
    };
    let kind = if kind == "WRITE" { libc::F_WRLCK } else { libc::F_RDLCK } as i16;
    let start: i64 = start.parse().ok()?;
    let length = last.parse::<i64>().map_or(0, |last| (last - start).saturating_add(1));
    Some(FileLock { kind, whence: libc::SEEK_SET as i16, start, length, process })
}
