//! Semaphore sets: semget(2), semop(2) and semctl(2).

use std::collections::BTreeMap;

use super::table::{Caller, READ, Table, WRITE, read_mode, wait};
use crate::{
    abi::{
        arguments::Ptr,
        ipc::{Sembuf, SemidDs},
        time::Timespec,
    },
    errno::Errno,
    memory::Memory,
    tasks::{Tasks, ThreadState},
    wait::{Outcome, SyscallResult},
};

/// The limits on a value (`SEMVMX`), on the operations of one call (`SEMOPM`), and on a set (`SEMMSL`; Linux's default
/// before 3.19).
const MAX_VALUE: i32 = 32_767;
const MAX_OPERATIONS: u32 = 500;
const MAX_SEMAPHORES: usize = 250;

pub(crate) struct Set {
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

/// A [`Sembuf`], widened.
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

fn read_operations(
    memory: Memory,
    array: Ptr<Sembuf>,
    count: u32,
) -> Result<Vec<Operation>, Errno> {
    let operations = match count {
        0 => return Err(Errno(libc::EINVAL)),
        1..=MAX_OPERATIONS => memory.read_array(array, count as usize)?,
        _ => return Err(Errno(libc::E2BIG)),
    };
    let operations = operations.iter().map(|it| Operation {
        index: it.sem_num.into(),
        change: it.sem_op.into(),
        flags: it.sem_flg.into(),
    });
    Ok(operations.collect())
}

impl Table<Set> {
    pub fn open(&mut self, key: i32, count: usize, flags: i32, now: u64) -> SyscallResult {
        let id = self.get(key, flags, now, || match count {
            1..=MAX_SEMAPHORES => {
                Ok(Set { semaphores: vec![Semaphore::default(); count], operated: 0 })
            }
            _ => Err(Errno(libc::EINVAL)),
        })?;
        if count > self.access(id, 0)?.object.semaphores.len() {
            return Err(Errno(libc::EINVAL));
        }
        Ok(Outcome::Return(id.into()))
    }

    /// semtimedop(2). The timeout may be null, and counts from `start` on the machine's clock.
    pub fn operate(
        &mut self,
        caller: &mut Caller<'_>,
        id: i32,
        operations: Ptr<Sembuf>,
        count: u32,
        timeout: Ptr<Timespec>,
        start: u64,
    ) -> SyscallResult {
        let Caller { memory, pid, now, .. } = *caller;
        let operations = read_operations(memory, operations, count)?;
        self.check_not_removed(id, caller)?;
        let deadline = match &caller.tasks.thread().previous_wait {
            Some(earlier) => earlier.deadline,
            None if timeout.is_null() => None,
            None => Some(start.saturating_add(memory.read(timeout)?.to_nanos()?)),
        };
        let alters = operations.iter().any(|operation| operation.change != 0);
        let set = &mut self.access(id, if alters { WRITE } else { READ })?.object;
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
        caller.tasks.needs_retry |= alters;
        Ok(Outcome::Return(0))
    }

    /// semctl(2). `argument` is a `union semun`: a value or an address.
    pub fn control(
        &mut self,
        caller: &mut Caller<'_>,
        id: i32,
        index: usize,
        command: i32,
        argument: u64,
    ) -> SyscallResult {
        match command {
            libc::GETVAL | libc::GETPID | libc::GETNCNT | libc::GETZCNT => {
                let set = &self.access(id, READ)?.object;
                let semaphore = set.semaphores.get(index).ok_or(Errno(libc::EINVAL))?;
                return Ok(Outcome::Return(match command {
                    libc::GETVAL => semaphore.value.into(),
                    libc::GETPID => semaphore.pid.into(),
                    _ => self.count_waiters(caller.tasks, id, index, command == libc::GETZCNT),
                }));
            }
            libc::GETALL => {
                let all = self.access(id, READ)?.object.semaphores.iter();
                let values: Vec<_> = all.map(|it| it.value as u16).collect();
                caller.memory.write_array(Ptr::new(argument), &values)?;
            }
            libc::SETVAL => self.set_values(caller, id, index, &[argument as i32])?,
            libc::SETALL => {
                let count = self.access(id, WRITE)?.object.semaphores.len();
                let values = caller.memory.read_array(Ptr::<u16>::new(argument), count)?;
                let values = values.into_iter().map(i32::from);
                self.set_values(caller, id, 0, &values.collect::<Vec<_>>())?;
            }
            libc::IPC_STAT => {
                let entry = self.access(id, READ)?;
                let status = SemidDs {
                    sem_perm: entry.permissions(),
                    sem_otime: entry.object.operated,
                    sem_ctime: entry.changed,
                    sem_nsems: entry.object.semaphores.len(),
                    ..SemidDs::default()
                };
                caller.memory.write(Ptr::new(argument), &status)?;
            }
            libc::IPC_SET => {
                let changed = (read_mode(caller.memory, Ptr::new(argument))?, caller.now);
                let entry = self.access(id, 0)?;
                (entry.mode, entry.changed) = changed;
            }
            libc::IPC_RMID => {
                self.entries.remove(&id).ok_or(Errno(libc::EINVAL))?;
            }
            _ => return Err(Errno(libc::EINVAL)),
        }
        caller.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    /// Sets the semaphores from index `first` on, and clears their adjustments.
    fn set_values(
        &mut self,
        caller: &Caller<'_>,
        id: i32,
        first: usize,
        values: &[i32],
    ) -> Result<(), Errno> {
        if values.iter().any(|value| !(0..=MAX_VALUE).contains(value)) {
            return Err(Errno(libc::ERANGE));
        }
        let (pid, now) = (caller.pid, caller.now);
        let entry = self.access(id, WRITE)?;
        let chosen = entry.object.semaphores.get_mut(first..first + values.len());
        for (semaphore, value) in chosen.ok_or(Errno(libc::EINVAL))?.iter_mut().zip(values) {
            *semaphore = Semaphore { value: *value, pid, adjustments: BTreeMap::new() };
        }
        entry.changed = now;
        Ok(())
    }

    /// Counts the threads that wait for a semaphore to increase, or to become zero.
    fn count_waiters(&self, tasks: &Tasks, id: i32, index: usize, for_zero: bool) -> i64 {
        let obstacles = tasks.threads.iter().filter_map(|thread| {
            let ThreadState::Blocked(call, _) = &thread.state else { return None };
            let is_semop = [libc::SYS_semop, libc::SYS_semtimedop].contains(&call.number.into());
            let entry = self.entries.get(&id);
            let [set, array, count, ..] = call.arguments;
            let entry = entry.filter(|_| is_semop && set as i32 == id)?;
            let operations =
                read_operations(Memory::of(thread.process), Ptr::new(array), count as u32);
            entry.object.obstacle(&operations.ok()?).ok()?
        });
        obstacles.filter(|it| it.index == index && (it.change == 0) == for_zero).count() as i64
    }

    /// Undoes the operations that a process, which has exited, made with `SEM_UNDO`.
    pub fn undo(&mut self, tasks: &mut Tasks, pid: i32) {
        for entry in self.entries.values_mut() {
            for semaphore in &mut entry.object.semaphores {
                if let Some(adjustment) = semaphore.adjustments.remove(&pid) {
                    semaphore.value =
                        semaphore.value.saturating_add(adjustment).clamp(0, MAX_VALUE);
                    semaphore.pid = pid;
                    tasks.needs_retry = true;
                }
            }
        }
    }
}
