//! What the kinds of System V objects have in common: keys, ids and permissions.

use std::{collections::BTreeMap, mem::offset_of};

use retrial_trap::Supervisor;

use crate::{
    abi::{USER, arguments::Ptr, ipc::IpcPerm},
    errno::Errno,
    memory::Memory,
    tasks::Tasks,
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The limit on the objects of one kind. Beyond it, creating one fails with `ENOSPC`.
const MAX_OBJECTS: usize = 1024;

/// The permission bits of an object's owner. A machine has no other user.
pub(super) const READ: u32 = 0o400;
pub(super) const WRITE: u32 = 0o200;

/// The thread that makes a call, which is the current one.
pub(crate) struct Caller<'a> {
    pub tasks: &'a mut Tasks,
    pub supervisor: &'a Supervisor,
    pub memory: Memory,
    /// Its virtual pid.
    pub pid: i32,
    /// In Unix seconds.
    pub now: u64,
}

/// An object with what all kinds have in common.
pub(super) struct Entry<T> {
    pub key: i32,
    pub mode: u32,
    /// When it was created or last set, in Unix seconds.
    pub changed: u64,
    pub object: T,
}

/// The objects of one kind, by id. Ids are not reused.
pub(crate) struct Table<T> {
    pub(super) entries: BTreeMap<i32, Entry<T>>,
    next_id: i32,
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Table { entries: BTreeMap::new(), next_id: 0 }
    }
}

impl<T> Table<T> {
    /// Finds or creates the object with a key, as semget(2) and msgget(2) do.
    pub(super) fn get(
        &mut self,
        key: i32,
        flags: i32,
        now: u64,
        create: impl FnOnce() -> Result<T, Errno>,
    ) -> Result<i32, Errno> {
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
    pub(super) fn access(&mut self, id: i32, access: u32) -> Result<&mut Entry<T>, Errno> {
        let entry = self.entries.get_mut(&id).ok_or(Errno(libc::EINVAL))?;
        if entry.mode & access == access { Ok(entry) } else { Err(Errno(libc::EACCES)) }
    }

    /// Fails with `EIDRM` if a call that has been waiting finds its object removed.
    pub(super) fn check_not_removed(&self, id: i32, caller: &Caller<'_>) -> Result<(), Errno> {
        let has_waited = caller.tasks.thread().previous_wait.is_some();
        let is_removed = has_waited && !self.entries.contains_key(&id);
        if is_removed { Err(Errno(libc::EIDRM)) } else { Ok(()) }
    }
}

impl<T> Entry<T> {
    pub(super) fn permissions(&self) -> IpcPerm {
        let Entry { key, mode, .. } = *self;
        IpcPerm { key, uid: USER, gid: USER, cuid: USER, cgid: USER, mode, ..IpcPerm::default() }
    }
}

/// Reads the permission bits for `IPC_SET`.
pub(super) fn read_mode(memory: Memory, address: Ptr<IpcPerm>) -> Result<u32, Errno> {
    Ok(memory.read_prefix(address, offset_of!(IpcPerm, rest))?.mode & 0o777)
}

/// Blocks a call until something changes, or fails it with `error` if it has `IPC_NOWAIT`.
pub(super) fn wait(flags: i32, error: i32, deadline: Option<u64>) -> SyscallResult {
    if flags & libc::IPC_NOWAIT != 0 {
        return Err(Errno(error));
    }
    Ok(Outcome::Block(Wait { on: On::Io, deadline, timeout_result: -i64::from(libc::EAGAIN) }))
}
