//! Semaphore sets: semget(2), semop(2) and semctl(2).

use std::collections::BTreeMap;

use retrial_trap::{Pid, Syscall};

use super::{READ, WRITE, wait};
use crate::{
    errno::Errno,
    kernel::Kernel,
    tasks::ThreadState,
    wait::{Outcome, SyscallResult},
};

/// The limits on a value (`SEMVMX`), on the operations of one call (`SEMOPM`), and on a set (`SEMMSL`; Linux's default
/// before 3.19).
const MAX_VALUE: i32 = 32_767;
const MAX_OPERATIONS: u32 = 500;
const MAX_SEMAPHORES: usize = 250;

pub(super) struct Set {
    semaphores: Vec<Semaphore>,
    /// The time of the last semop(2), in Unix seconds.
    operated: u64,
}

#[derive(Clone, Default)]
struct Semaphore {
    value: i32,
    /// The process that last operated on it.
    pid: i32,
    /// What is added when each process exits (`SEM_UNDO`).
    adjustments: BTreeMap<i32, i32>,
}

/// `struct sembuf`.
#[derive(Clone, Copy)]
struct Operation {
    index: usize,
    change: i32,
    flags: i32,
}

impl Set {
    /// Returns the first operation that must wait; `None` if all of them can be applied at once.
    fn obstacle(&self, operations: &[Operation]) -> Result<Option<Operation>, Errno> {
        if operations.iter().any(|it| it.index >= self.semaphores.len()) {
            return Err(Errno(libc::EFBIG));
        }
        let mut values = BTreeMap::new();
        for operation in operations {
            let value =
                values.entry(operation.index).or_insert(self.semaphores[operation.index].value);
            *value += operation.change;
            if *value < 0 || operation.change == 0 && *value != 0 {
                return Ok(Some(*operation));
            } else if *value > MAX_VALUE {
                return Err(Errno(libc::ERANGE));
            }
        }
        Ok(None)
    }
}

impl Kernel {
    pub(super) fn semget(&mut self, call: &Syscall) -> SyscallResult {
        let [key, count, flags, ..] = call.arguments;
        let (count, now) = (count as u32 as usize, self.unix_seconds());
        let id = self.ipc.sets.get([key, flags], now, || match count {
            1..=MAX_SEMAPHORES => {
                Ok(Set { semaphores: vec![Semaphore::default(); count], operated: 0 })
            }
            _ => Err(Errno(libc::EINVAL)),
        })?;
        if count > self.ipc.sets.access(id as u64, 0)?.object.semaphores.len() {
            return Err(Errno(libc::EINVAL));
        }
        Ok(Outcome::Return(id.into()))
    }

    /// semop(2) and semtimedop(2). `timeout` is the address of a `struct timespec`, or 0.
    pub(super) fn semop(&mut self, call: &Syscall, timeout: u64) -> SyscallResult {
        let id = call.arguments[0];
        let operations = self.read_operations(self.thread().process, call)?;
        let waited = self.thread().previous_wait.as_ref().map(|wait| wait.deadline);
        self.ipc.sets.check_not_removed(id, waited.is_some())?;
        let deadline = waited.map_or_else(|| self.deadline(timeout), Ok)?;
        let (pid, now) = (self.process().virtual_pid, self.unix_seconds());
        let alters = operations.iter().any(|operation| operation.change != 0);
        let set = &mut self.ipc.sets.access(id, if alters { WRITE } else { READ })?.object;
        if let Some(obstacle) = set.obstacle(&operations)? {
            return wait(obstacle.flags, libc::EAGAIN, deadline);
        }
        for Operation { index, change, flags } in operations {
            let semaphore = &mut set.semaphores[index];
            (semaphore.value, semaphore.pid) = (semaphore.value + change, pid);
            if flags & libc::SEM_UNDO != 0 {
                let adjustment = semaphore.adjustments.entry(pid).or_default();
                *adjustment = adjustment.saturating_sub(change);
            }
        }
        set.operated = now;
        self.tasks.needs_retry |= alters;
        Ok(Outcome::Return(0))
    }

    fn read_operations(&self, process: Pid, call: &Syscall) -> Result<Vec<Operation>, Errno> {
        let mut bytes = match call.arguments[2] as u32 {
            0 => return Err(Errno(libc::EINVAL)),
            count @ ..=MAX_OPERATIONS => vec![0; 6 * count as usize],
            _ => return Err(Errno(libc::E2BIG)),
        };
        if retrial_trap::memory::read(process, call.arguments[1], &mut bytes).ok()
            != Some(bytes.len())
        {
            return Err(Errno(libc::EFAULT));
        }
        let operations = bytes.as_chunks::<2>().0.as_chunks::<3>().0.iter();
        let operations = operations.map(|[index, change, flags]| Operation {
            index: u16::from_ne_bytes(*index).into(),
            change: i16::from_ne_bytes(*change).into(),
            flags: i16::from_ne_bytes(*flags).into(),
        });
        Ok(operations.collect())
    }

    pub(super) fn semctl(&mut self, call: &Syscall) -> SyscallResult {
        let [id, index, command, argument, ..] = call.arguments;
        let (index, command) = (index as u32 as usize, command as i32);
        match command {
            libc::GETVAL | libc::GETPID | libc::GETNCNT | libc::GETZCNT => {
                let set = &self.ipc.sets.access(id, READ)?.object;
                let semaphore = set.semaphores.get(index).ok_or(Errno(libc::EINVAL))?;
                return Ok(Outcome::Return(match command {
                    libc::GETVAL => semaphore.value.into(),
                    libc::GETPID => semaphore.pid.into(),
                    _ => self.count_waiters(id as i32, index, command == libc::GETZCNT),
                }));
            }
            libc::GETALL => {
                let all = self.ipc.sets.access(id, READ)?.object.semaphores.iter();
                let values: Vec<u8> = all.flat_map(|it| (it.value as u16).to_ne_bytes()).collect();
                self.write_bytes(argument, &values)?;
            }
            libc::SETVAL => self.set_semaphores(id, index, &[argument as i32])?,
            libc::SETALL => {
                let count = self.ipc.sets.access(id, WRITE)?.object.semaphores.len();
                let bytes = self.read_bytes(argument, 2 * count)?;
                let values =
                    bytes.as_chunks::<2>().0.iter().map(|it| u16::from_ne_bytes(*it).into());
                self.set_semaphores(id, 0, &values.collect::<Vec<_>>())?;
            }
            libc::IPC_STAT => {
                let entry = self.ipc.sets.access(id, READ)?;
                let (operated, count) =
                    (entry.object.operated, entry.object.semaphores.len() as u64);
                let words: &[u64] = if cfg!(target_arch = "x86_64") {
                    &[operated, 0, entry.changed, 0, count, 0, 0]
                } else {
                    &[operated, entry.changed, count, 0, 0]
                };
                let status = entry.status(self.sandbox.user(), words);
                self.write_bytes(argument, &status)?;
            }
            libc::IPC_SET => {
                let changed = (self.read_ipc_mode(argument)?, self.unix_seconds());
                let entry = self.ipc.sets.access(id, 0)?;
                (entry.mode, entry.changed) = changed;
            }
            libc::IPC_RMID => {
                self.ipc.sets.entries.remove(&(id as i32)).ok_or(Errno(libc::EINVAL))?;
            }
            _ => return Err(Errno(libc::EINVAL)),
        }
        self.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    /// Sets the semaphores from index `first` on, and clears their adjustments.
    fn set_semaphores(&mut self, id: u64, first: usize, values: &[i32]) -> Result<(), Errno> {
        if values.iter().any(|value| !(0..=MAX_VALUE).contains(value)) {
            return Err(Errno(libc::ERANGE));
        }
        let (pid, now) = (self.process().virtual_pid, self.unix_seconds());
        let entry = self.ipc.sets.access(id, WRITE)?;
        let chosen = entry.object.semaphores.get_mut(first..first + values.len());
        for (semaphore, value) in chosen.ok_or(Errno(libc::EINVAL))?.iter_mut().zip(values) {
            *semaphore = Semaphore { value: *value, pid, adjustments: BTreeMap::new() };
        }
        entry.changed = now;
        Ok(())
    }

    /// Counts the threads that wait for a semaphore to increase, or to become zero.
    fn count_waiters(&self, id: i32, index: usize, for_zero: bool) -> i64 {
        let obstacles = self.tasks.threads.iter().filter_map(|thread| {
            let ThreadState::Blocked(call, _) = &thread.state else { return None };
            let is_semop = [libc::SYS_semop, libc::SYS_semtimedop].contains(&call.number.into());
            let entry = self.ipc.sets.entries.get(&id);
            let entry = entry.filter(|_| is_semop && call.arguments[0] as i32 == id)?;
            entry.object.obstacle(&self.read_operations(thread.process, call).ok()?).ok()?
        });
        obstacles.filter(|it| it.index == index && (it.change == 0) == for_zero).count() as i64
    }

    /// Undoes the operations that a process, which has exited, made with `SEM_UNDO`.
    pub fn undo_semaphores(&mut self, pid: i32) {
        for entry in self.ipc.sets.entries.values_mut() {
            for semaphore in &mut entry.object.semaphores {
                if let Some(adjustment) = semaphore.adjustments.remove(&pid) {
                    semaphore.value =
                        semaphore.value.saturating_add(adjustment).clamp(0, MAX_VALUE);
                    semaphore.pid = pid;
                    self.tasks.needs_retry = true;
                }
            }
        }
    }
}
