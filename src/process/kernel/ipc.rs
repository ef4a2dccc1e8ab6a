//! System V IPC (sysvipc(7)). Its objects belong to one run of a program, as they do to a container.
//!
//! Semaphores and message queues are emulated, because their calls block. Shared memory is real, in the program's own
//! IPC namespace.

mod messages;
mod semaphores;
mod shared_memory;

use std::collections::BTreeMap;

use retrial_trap::Syscall;
use syscalls::Sysno;

use self::{messages::Queue, semaphores::Set, shared_memory::Segments};
use crate::{
    abi::time::SECOND,
    errno::Errno,
    kernel::Kernel,
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The limit on the objects of one kind. Beyond it, creating one fails with `ENOSPC`.
const MAX_OBJECTS: usize = 1024;

/// The permission bits of an object's owner. A machine has no other user.
const READ: u32 = 0o400;
const WRITE: u32 = 0o200;

/// The size of `struct ipc_perm`, with which the result of `IPC_STAT` begins.
const PERMISSIONS_BYTES: u64 = 48;

/// All System V objects of a program.
#[derive(Default)]
pub(crate) struct Ipc {
    sets: Table<Set>,
    queues: Table<Queue>,
    segments: Segments,
}

/// An object with what all kinds have in common.
struct Entry<T> {
    key: i32,
    mode: u32,
    /// When it was created or last set, in Unix seconds.
    changed: u64,
    object: T,
}

/// The objects of one kind, by id. Ids are not reused.
struct Table<T> {
    entries: BTreeMap<i32, Entry<T>>,
    next_id: i32,
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Table { entries: BTreeMap::new(), next_id: 0 }
    }
}

impl<T> Table<T> {
    /// Finds or creates the object with a key, as semget(2) and msgget(2) do.
    fn get(
        &mut self,
        [key, flags]: [u64; 2],
        now: u64,
        create: impl FnOnce() -> Result<T, Errno>,
    ) -> Result<i32, Errno> {
        let (key, flags) = (key as i32, flags as i32);
        let mode = flags as u32 & 0o777;
        if key != libc::IPC_PRIVATE {
            let exclusive = libc::IPC_CREAT | libc::IPC_EXCL;
            match self.entries.iter().find(|(_, entry)| entry.key == key) {
                Some(_) if flags & exclusive == exclusive => return Err(Errno(libc::EEXIST)),
                Some((_, entry)) if mode & 0o700 & !entry.mode != 0 => {
                    return Err(Errno(libc::EACCES));
                }
                Some((id, _)) => return Ok(*id),
                None if flags & libc::IPC_CREAT == 0 => return Err(Errno(libc::ENOENT)),
                None => {}
            }
        }
        let (object, id) = (create()?, self.next_id);
        let next = id.checked_add(1).filter(|_| self.entries.len() < MAX_OBJECTS);
        self.next_id = next.ok_or(Errno(libc::ENOSPC))?;
        self.entries.insert(id, Entry { key, mode, changed: now, object });
        Ok(id)
    }

    /// Returns an object if its mode grants this access.
    fn access(&mut self, id: u64, access: u32) -> Result<&mut Entry<T>, Errno> {
        let entry = self.entries.get_mut(&(id as i32)).ok_or(Errno(libc::EINVAL))?;
        if entry.mode & access == access { Ok(entry) } else { Err(Errno(libc::EACCES)) }
    }

    /// Fails with `EIDRM` if a call that has been waiting finds its object removed.
    fn check_not_removed(&self, id: u64, has_waited: bool) -> Result<(), Errno> {
        let is_removed = has_waited && !self.entries.contains_key(&(id as i32));
        if is_removed { Err(Errno(libc::EIDRM)) } else { Ok(()) }
    }
}

impl<T> Entry<T> {
    /// Encodes the result of `IPC_STAT`: a `struct ipc_perm` and these words.
    fn status(&self, (user, group): (u32, u32), words: &[u64]) -> Vec<u8> {
        let permissions = [self.key as u32, user, group, user, group, self.mode, 0, 0, 0, 0, 0, 0];
        let permissions = permissions.into_iter().flat_map(u32::to_ne_bytes);
        permissions.chain(words.iter().flat_map(|word| word.to_ne_bytes())).collect()
    }
}

/// Packs two consecutive `pid_t` fields into a word.
fn pids(first: i32, second: i32) -> u64 {
    u64::from(first as u32) | u64::from(second as u32) << 32
}

/// Blocks a call until something changes, or fails it with `error` if it has `IPC_NOWAIT`.
fn wait(flags: i32, error: i32, deadline: Option<u64>) -> SyscallResult {
    if flags & libc::IPC_NOWAIT != 0 {
        return Err(Errno(error));
    }
    Ok(Outcome::Block(Wait { on: On::Io, deadline, timeout_result: -i64::from(libc::EAGAIN) }))
}

impl Kernel {
    /// Dispatches a System V call; `None` if it is another one.
    pub fn dispatch_ipc(&mut self, name: Sysno, call: &Syscall) -> Option<SyscallResult> {
        Some(match name {
            Sysno::semget => self.semget(call),
            Sysno::semop => self.semop(call, 0),
            Sysno::semtimedop => self.semop(call, call.arguments[3]),
            Sysno::semctl => self.semctl(call),
            Sysno::msgget => self.msgget(call),
            Sysno::msgsnd => self.msgsnd(call),
            Sysno::msgrcv => self.msgrcv(call),
            Sysno::msgctl => self.msgctl(call),
            Sysno::shmget | Sysno::shmat | Sysno::shmdt | Sysno::shmctl => {
                self.screen_shm(name, call)
            }
            _ => return None,
        })
    }

    fn unix_seconds(&self) -> u64 {
        self.wall_time() / SECOND
    }

    /// Reads the permission bits from a `struct ipc_perm`, for `IPC_SET`.
    fn read_ipc_mode(&self, address: u64) -> Result<u32, Errno> {
        let [_, _, group_and_mode] = self.read_words(address)?;
        Ok((group_and_mode >> 32) as u32 & 0o777)
    }
}
