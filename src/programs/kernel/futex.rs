//! futex(2), the primitive below the locks and condition variables of all language runtimes.

use std::mem::offset_of;

use linux_raw_sys::general::robust_list_head;

use crate::{
    abi::arguments::Ptr,
    errno::Errno,
    files,
    memory::Memory,
    tasks::{Tasks, Thread, ThreadState},
    wait::{Futex, FutexKey, On, Outcome, Wait},
};

/// The smallest page size, in bytes.
const PAGE: u64 = 4096;

impl FutexKey {
    /// True if both refer to the same word. Reading `/proc/PID/maps` is expensive, so the cheap checks come first.
    fn matches(self, other: FutexKey) -> bool {
        if self.process == other.process && self.address == other.address {
            return true;
        }
        let may_be = self.may_be_shared && other.may_be_shared;
        may_be
            && self.address % PAGE == other.address % PAGE
            && files::shared_memory(self.process, self.address).is_some_and(|shared| {
                files::shared_memory(other.process, other.address) == Some(shared)
            })
    }
}

/// `FUTEX_BITSET_MATCH_ANY`.
pub(crate) const BITSET_MATCH_ANY: u32 = u32::MAX;

/// The mask of a wait for a priority-inheritance futex, which no ordinary wake matches.
pub(crate) const AWAITS_OWNERSHIP: u32 = 0;

/// The most entries that Linux follows (`ROBUST_LIST_LIMIT`).
const MAX_ROBUST_FUTEXES: usize = 2048;

/// The bits of a futex word that holds its owner's thread id.
const WAITERS: u32 = 1 << 31;
const OWNER_DIED: u32 = 1 << 30;
const OWNER: u32 = OWNER_DIED - 1;

impl Futex {
    /// True if the thread is to become the owner of a priority-inheritance futex.
    pub fn awaits_ownership(&self) -> bool {
        self.bitset == AWAITS_OWNERSHIP
    }
}

/// Blocks the current thread behind all other waiters.
pub(crate) fn wait(
    tasks: &mut Tasks,
    key: FutexKey,
    bitset: u32,
    deadline: Option<u64>,
) -> Outcome {
    tasks.futex_waits += 1;
    let futex = Futex { key, bitset, sequence: tasks.futex_waits };
    let timeout_result = -i64::from(libc::ETIMEDOUT);
    Outcome::Block(Wait { on: On::Futex(futex), deadline, timeout_result })
}

/// Wakes up to `count` waiters in FIFO order, and returns how many it woke.
pub(crate) fn wake(tasks: &mut Tasks, key: FutexKey, bits: u32, count: usize) -> usize {
    let mut waiting: Vec<(u64, &mut Thread)> = Vec::new();
    for thread in &mut tasks.threads {
        if let ThreadState::Blocked(_, Wait { on: On::Futex(futex), .. }) = &thread.state
            && futex.key.matches(key)
            && futex.bitset & bits != 0
        {
            waiting.push((futex.sequence, thread));
        }
    }
    waiting.sort_by_key(|(turn, _)| *turn);
    waiting.truncate(count);
    for (_, thread) in &mut waiting {
        thread.unblock(0);
    }
    waiting.len()
}

/// Moves up to `count` waiters in FIFO order behind those of another futex word, and returns how many it moved.
pub(crate) fn requeue(tasks: &mut Tasks, from: FutexKey, to: FutexKey, count: usize) -> usize {
    let futexes = tasks.threads.iter_mut().filter_map(|thread| match &mut thread.state {
        ThreadState::Blocked(_, Wait { on: On::Futex(futex), .. }) => Some(futex),
        _ => None,
    });
    let mut waiting: Vec<_> = futexes.filter(|futex| futex.key.matches(from)).collect();
    waiting.sort_by_key(|futex| futex.sequence);
    waiting.truncate(count);
    for futex in &mut waiting {
        tasks.futex_waits += 1;
        (futex.key, futex.sequence) = (to, tasks.futex_waits);
    }
    waiting.len()
}

/// Applies the operation of `FUTEX_WAKE_OP` to a word, and returns the result of the comparison with its old value.
pub(crate) fn apply_wake_op(
    memory: Memory,
    address: Ptr<i32>,
    operation: u32,
) -> Result<bool, Errno> {
    let before = memory.read(address)?;
    // `oparg` and `cmparg` are signed 12-bit fields.
    let mut argument = (operation as i32) << 8 >> 20;
    let compared = (operation as i32) << 20 >> 20;
    if operation >> 28 & 8 != 0 {
        argument = 1 << (argument & 31);
    }
    let after = match operation >> 28 & 7 {
        0 => argument,
        1 => before.wrapping_add(argument),
        2 => before | argument,
        3 => before & !argument,
        4 => before ^ argument,
        _ => return Err(Errno(libc::ENOSYS)),
    };
    memory.write(address, &after)?;
    Ok(match operation >> 24 & 15 {
        0 => before == compared,
        1 => before != compared,
        2 => before < compared,
        3 => before <= compared,
        4 => before > compared,
        _ => before >= compared,
    })
}

/// Takes a priority-inheritance futex, or returns the value of its word that the caller must wait on. Priorities have no
/// effect, so there is nothing to inherit.
pub(crate) fn lock_pi(
    tasks: &Tasks,
    address: Ptr<u32>,
    may_wait: bool,
) -> Result<Option<u32>, Errno> {
    let word = tasks.memory().read(address)?;
    let (caller, owner) = (tasks.thread().virtual_tid, (word & OWNER) as i32);
    if owner == 0 {
        tasks.memory().write(address, &(word | caller as u32))?;
        return Ok(None);
    }
    if tasks.thread_by_tid(owner)?.virtual_tid == caller {
        return Err(Errno(libc::EDEADLK));
    }
    if !may_wait {
        return Err(Errno(libc::EAGAIN));
    }
    tasks.memory().write(address, &(word | WAITERS))?;
    Ok(Some(word | WAITERS))
}

pub(crate) fn unlock_pi(tasks: &mut Tasks, key: FutexKey) -> Result<(), Errno> {
    let address = Ptr::<u32>::new(key.address);
    if tasks.memory().read(address)? & OWNER != tasks.thread().virtual_tid as u32 {
        return Err(Errno(libc::EPERM));
    }
    tasks.memory().write(address, &hand_over(tasks, key))
}

/// Wakes the first thread that waits for a priority-inheritance futex. Returns the word that makes it the owner, or 0.
fn hand_over(tasks: &mut Tasks, key: FutexKey) -> u32 {
    let waiting = tasks.threads.iter_mut().filter_map(|thread| match thread.state {
        ThreadState::Blocked(_, Wait { on: On::Futex(futex), .. })
            if futex.awaits_ownership() && futex.key.matches(key) =>
        {
            Some((futex.sequence, thread))
        }
        _ => None,
    });
    waiting.min_by_key(|(turn, _)| *turn).map_or(0, |(_, thread)| {
        thread.unblock(0);
        thread.virtual_tid as u32 | WAITERS
    })
}

/// Marks the robust futexes that a dying thread holds, and wakes a waiter of each (the kernel's
/// `robust-futex-ABI.rst`). A list that is damaged is followed as far as it goes.
pub(crate) fn release_robust(tasks: &mut Tasks, index: usize) -> Option<()> {
    let Thread { process, virtual_tid, robust_list: head, .. } = tasks.threads[index];
    let memory = Memory::of(process);
    let read = |address| memory.read_optional(Ptr::<u64>::new(address)).ok()?;
    let field = |offset| head.wrapping_add(offset as u64);
    // The lowest bit of a link marks priority inheritance.
    let link = |address| read(address).map(|link| link & !1);
    let entries = std::iter::successors(Some(link(head)?), |entry| link(*entry));
    let mut entries: Vec<u64> =
        entries.take_while(|entry| *entry != head).take(MAX_ROBUST_FUTEXES).collect();
    // The entry of a lock that is being taken or released.
    let pending = link(field(offset_of!(robust_list_head, list_op_pending)));
    entries.extend(pending.filter(|entry| *entry != 0));
    for entry in entries {
        let address = entry.wrapping_add(read(field(offset_of!(robust_list_head, futex_offset)))?);
        let word: u32 = memory.read(Ptr::new(address)).ok()?;
        let key = FutexKey { process, address, may_be_shared: true };
        if word & OWNER == virtual_tid as u32 {
            let released = word & WAITERS | OWNER_DIED | hand_over(tasks, key);
            memory.write(Ptr::new(address), &released).ok()?;
        } else if word != 0 {
            continue;
        }
        wake(tasks, key, BITSET_MATCH_ANY, 1);
    }
    Some(())
}
