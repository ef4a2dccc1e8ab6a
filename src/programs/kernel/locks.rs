//! File locks: flock(2), and the record locks of fcntl(2).
//!
//! The host kernel holds the locks, so they are inherited and released exactly as on Linux. But no thread may wait for
//! one there. A lock of an open file description is taken without waiting, through a duplicate in this process. A lock of
//! a process can be taken only by that process, so its call is passed through once nothing conflicts with it.
//!
//! A file that the machine shares with the host is never locked; see [`stand_ins`].
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

mod records;
mod stand_ins;

use std::{fs::File, io, os::fd::AsFd as _};

use retrial_trap::{FileLock, Pid};
use rustix::fs::FlockOperation;

use self::{
    records::{NO_PROCESS, absolute, check_access, conflict, identity, read_lock, write_lock},
    stand_ins::StandIns,
};
use crate::{
    abi::{
        arguments::{Fd, Ptr},
        lock::Flock,
    },
    errno::Errno,
    paths::Paths,
    tasks::Tasks,
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The commands of fcntl(2) that this module handles.
pub(crate) const LOCK_COMMANDS: [i32; 6] = [
    libc::F_GETLK,
    libc::F_SETLK,
    libc::F_SETLKW,
    libc::F_OFD_GETLK,
    libc::F_OFD_SETLK,
    libc::F_OFD_SETLKW,
];

/// What the host kernel does not know about the locks of a program.
#[derive(Default)]
pub(crate) struct Locks {
    waits: Vec<LockWait>,
    stand_ins: StandIns,
}

/// A thread that waits for a lock.
struct LockWait {
    thread: Pid,
    process: Pid,
    /// The process that holds the lock, or [`NO_PROCESS`].
    holder: Pid,
}

impl Locks {
    /// Retries the waits for locks after a turn of `caller`, which may have released one without being intercepted.
    pub fn retry_waits(&mut self, tasks: &mut Tasks, caller: Pid) {
        let waits = &mut self.waits;
        waits.retain(|wait| {
            wait.thread != caller && tasks.threads.iter().any(|it| it.id == wait.thread)
        });
        tasks.needs_retry |= !waits.is_empty();
    }

    /// flock(2) on a host file.
    pub fn flock(
        &mut self,
        paths @ Paths { tasks, .. }: Paths,
        fd: Fd,
        operation: i32,
    ) -> SyscallResult {
        self.stop_waiting_for_lock(tasks);
        if let Some(file) = StandIns::shared_file(paths, fd) {
            return self.flock_stand_in(paths, file, operation);
        }
        let operation = match operation {
            libc::LOCK_SH => FlockOperation::NonBlockingLockShared,
            libc::LOCK_EX => FlockOperation::NonBlockingLockExclusive,
            _ => return Ok(Outcome::PassThrough),
        };
        let Some(file) = paths.duplicate_from_program(fd) else {
            return Ok(Outcome::PassThrough);
        };
        self.return_or_wait(tasks, rustix::fs::flock(file, operation).map_err(Into::into))
    }

    /// fcntl(2) on a host file, with one of [`LOCK_COMMANDS`].
    pub fn lock_record(
        &mut self,
        paths @ Paths { tasks, .. }: Paths,
        fd: Fd,
        command: i32,
        address: Ptr<Flock>,
    ) -> SyscallResult {
        self.stop_waiting_for_lock(tasks);
        if let Some(file) = StandIns::shared_file(paths, fd) {
            return self.lock_stand_in(paths, file, command, address);
        }
        if matches!(command, libc::F_SETLK | libc::F_OFD_SETLK) {
            return Ok(Outcome::PassThrough);
        }
        let Some(file) = paths.duplicate_from_program(fd).map(File::from) else {
            return Ok(Outcome::PassThrough);
        };
        let wanted = read_lock(tasks, address)?;
        let conflict = match command {
            libc::F_OFD_SETLKW => {
                return self.return_or_wait(tasks, wanted.set_on_description(file.as_fd()));
            }
            libc::F_SETLKW => return self.wait_for_record(tasks, &file, wanted),
            libc::F_OFD_GETLK => wanted.conflict_of_description(file.as_fd())?,
            _ => conflict(tasks, &file, wanted)?,
        };
        write_lock(tasks, address, conflict)?;
        Ok(Outcome::Return(0))
    }

    /// `F_SETLKW`.
    fn wait_for_record(&mut self, tasks: &Tasks, file: &File, wanted: FileLock) -> SyscallResult {
        if !matches!(i32::from(wanted.kind), libc::F_RDLCK | libc::F_WRLCK) {
            return Ok(Outcome::PassThrough);
        }
        check_access(file, wanted)?;
        let Some(held) = conflict(tasks, file, wanted)? else { return Ok(Outcome::PassThrough) };
        if self.would_deadlock(tasks.thread().process, held.process) {
            return Err(Errno(libc::EDEADLK));
        }
        Ok(self.wait_for_lock(tasks, held.process))
    }

    /// flock(2) on a shared file.
    fn flock_stand_in(
        &mut self,
        paths @ Paths { tasks, .. }: Paths,
        file: File,
        operation: i32,
    ) -> SyscallResult {
        let at_once = match operation & !libc::LOCK_NB {
            libc::LOCK_SH => FlockOperation::NonBlockingLockShared,
            libc::LOCK_EX => FlockOperation::NonBlockingLockExclusive,
            libc::LOCK_UN => FlockOperation::Unlock,
            _ => return Err(Errno(libc::EINVAL)),
        };
        let attempt = rustix::fs::flock(self.stand_ins.description(paths, file, false)?, at_once);
        if operation & libc::LOCK_NB == 0 {
            return self.return_or_wait(tasks, attempt.map_err(Into::into));
        }
        Ok(attempt.map(|()| Outcome::Return(0))?)
    }

    /// The lock commands of fcntl(2) on a shared file.
    fn lock_stand_in(
        &mut self,
        paths @ Paths { tasks, .. }: Paths,
        file: File,
        command: i32,
        address: Ptr<Flock>,
    ) -> SyscallResult {
        let is_of_process = matches!(command, libc::F_GETLK | libc::F_SETLK | libc::F_SETLKW);
        let is_query = matches!(command, libc::F_GETLK | libc::F_OFD_GETLK);
        let mut wanted = absolute(&file, read_lock(tasks, address)?)?;
        if is_of_process {
            wanted.process = 0;
        }
        if !is_query {
            check_access(&file, wanted)?;
        }
        let file_id = identity(&file.metadata()?);
        let description = self.stand_ins.description(paths, file, is_of_process)?;
        if is_query {
            let held = wanted.conflict_of_description(description.as_fd())?;
            write_lock(
                tasks,
                address,
                held.map(|held| self.stand_ins.with_holder(file_id, &description, held)),
            )?;
            return Ok(Outcome::Return(0));
        }
        let attempt = wanted.set_on_description(description.as_fd());
        if matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW) {
            return self.return_or_wait(tasks, attempt);
        }
        Ok(attempt.map(|()| Outcome::Return(0))?)
    }

    fn return_or_wait(&mut self, tasks: &Tasks, attempt: io::Result<()>) -> SyscallResult {
        match attempt.map_err(Errno::from) {
            Err(Errno(libc::EAGAIN)) => Ok(self.wait_for_lock(tasks, NO_PROCESS)),
            result => result.map(|()| Outcome::Return(0)),
        }
    }

    fn wait_for_lock(&mut self, tasks: &Tasks, holder: Pid) -> Outcome {
        let wait = LockWait { thread: tasks.thread().id, process: tasks.thread().process, holder };
        self.waits.push(wait);
        Outcome::Block(Wait { on: On::Io, deadline: None, timeout_result: 0 })
    }

    fn stop_waiting_for_lock(&mut self, tasks: &Tasks) {
        let thread = tasks.thread().id;
        self.waits.retain(|wait| wait.thread != thread);
    }

    /// True if `holder` waits for a lock of `process`, directly or through others.
    fn would_deadlock(&self, process: Pid, holder: Pid) -> bool {
        let holder_for =
            |waiter: &Pid| Some(self.waits.iter().find(|it| it.process == *waiter)?.holder);
        let mut chain = std::iter::successors(Some(holder), holder_for).take(self.waits.len() + 1);
        chain.any(|waiter| waiter == process)
    }
}
