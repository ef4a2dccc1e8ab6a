//! futex(2), the primitive below the locks and condition variables of all language runtimes.

use retrial_trap::Syscall;

use crate::{
    errno::Errno,
    files,
    kernel::Kernel,
    memory::Iovec,
    tasks::{Thread, ThreadState},
    time::{ClockId, nanoseconds},
    wait::{Futex, FutexKey, On, Outcome, SyscallResult, Wait},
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
const BITSET_MATCH_ANY: u32 = u32::MAX;

/// The mask of a wait for a priority-inheritance futex, which no ordinary wake matches.
const AWAITS_OWNERSHIP: u32 = 0;

/// `FUTEX_LOCK_PI2`.
const LOCK_PI2: i32 = 13;

/// The size of `struct robust_list_head`, and the most entries that Linux follows (`ROBUST_LIST_LIMIT`).
const ROBUST_HEAD_BYTES: u64 = 24;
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

impl Kernel {
    /// set_robust_list(2). The host must not have the list: its words hold virtual thread ids.
    pub fn set_robust_list(&mut self, call: &Syscall) -> SyscallResult {
        if call.arguments[1] != ROBUST_HEAD_BYTES {
            return Err(Errno(libc::EINVAL));
        }
        self.thread_mut().robust_list = call.arguments[0];
        Ok(Outcome::Return(0))
    }

    pub fn get_robust_list(&mut self, call: &Syscall) -> SyscallResult {
        let [id, head, size, ..] = call.arguments;
        let id = if id as i32 == 0 { self.thread().virtual_tid } else { id as i32 };
        self.write_words(head, &[self.tasks.thread_by_tid(id)?.robust_list])?;
        self.write_words(size, &[ROBUST_HEAD_BYTES])?;
        Ok(Outcome::Return(0))
    }

    /// Marks the robust futexes that a dying thread holds, and wakes a waiter of each (the kernel's
    /// `robust-futex-ABI.rst`). A list that is damaged is followed as far as it goes.
    pub fn release_robust_futexes(&mut self, index: usize) -> Option<()> {
        let Thread { process, virtual_tid, robust_list: head, .. } = self.tasks.threads[index];
        // The lowest bit of a link marks priority inheritance.
        let link = |address| self.read_word_of(process, address).map(|link| link & !1);
        let entries = std::iter::successors(Some(link(head)?), |entry| link(*entry));
        let mut entries: Vec<u64> =
            entries.take_while(|entry| *entry != head).take(MAX_ROBUST_FUTEXES).collect();
        // The entry of a lock that is being taken or released.
        entries.extend(link(head.wrapping_add(16)).filter(|entry| *entry != 0));
        for entry in entries {
            let address = entry.wrapping_add(self.read_word_of(process, head.wrapping_add(8))?);
            let mut word = [0; 4];
            retrial_trap::memory::read(process, address, &mut word).ok()?;
            let word = u32::from_ne_bytes(word);
            let key = FutexKey { process, address, may_be_shared: true };
            if word & OWNER == virtual_tid as u32 {
                let released = word & WAITERS | OWNER_DIED | self.hand_over(key);
                retrial_trap::memory::write(process, address, &released.to_ne_bytes()).ok()?;
            } else if word != 0 {
                continue;
            }
            self.futex_wake(key, BITSET_MATCH_ANY, 1);
        }
        Some(())
    }

    pub fn futex(&mut self, call: &Syscall) -> SyscallResult {
        let [address, operation, value, timeout, second, third] = call.arguments;
        let operation = operation as i32;
        let count = value as i32 as usize;
        let key = self.key(address, operation);
        let number = match operation & libc::FUTEX_CMD_MASK {
            _ if address % 4 != 0 => return Err(Errno(libc::EINVAL)),
            libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET if third as u32 == 0 => {
                return Err(Errno(libc::EINVAL));
            }
            libc::FUTEX_WAIT => return self.futex_wait(call, key, BITSET_MATCH_ANY),
            libc::FUTEX_WAIT_BITSET => return self.futex_wait(call, key, third as u32),
            libc::FUTEX_WAKE => self.futex_wake(key, BITSET_MATCH_ANY, count),
            libc::FUTEX_WAKE_BITSET => self.futex_wake(key, third as u32, count),
            libc::FUTEX_REQUEUE => {
                let woken = self.futex_wake(key, BITSET_MATCH_ANY, count);
                woken
                    + self.futex_requeue(key, self.key(second, operation), timeout as i32 as usize)
            }
            libc::FUTEX_CMP_REQUEUE => {
                if self.read_int(address)? != third as i32 {
                    return Err(Errno(libc::EAGAIN));
                }
                let woken = self.futex_wake(key, BITSET_MATCH_ANY, count);
                woken
                    + self.futex_requeue(key, self.key(second, operation), timeout as i32 as usize)
            }
            libc::FUTEX_WAKE_OP => {
                let also = self.apply_wake_op(second, third as u32)?;
                let woken = self.futex_wake(key, BITSET_MATCH_ANY, count);
                let others = if also { timeout as i32 as usize } else { 0 };
                woken + self.futex_wake(self.key(second, operation), BITSET_MATCH_ANY, others)
            }
            libc::FUTEX_LOCK_PI | LOCK_PI2 | libc::FUTEX_TRYLOCK_PI => {
                return self.lock_pi(call, key);
            }
            libc::FUTEX_UNLOCK_PI => {
                if self.read_int(address)? as u32 & OWNER != self.thread().virtual_tid as u32 {
                    return Err(Errno(libc::EPERM));
                }
                let next = self.hand_over(key);
                self.write_int(address, next as i32)?;
                0
            }
            // Such as requeueing to a priority-inheritance futex, which neither glibc nor musl uses.
            other => {
                return Err(self.unsupported(format!("futex with operation {other}"), libc::ENOSYS));
            }
        };
        Ok(Outcome::Return(number as i64))
    }

    /// Takes a priority-inheritance futex. Priorities have no effect, so there is nothing to inherit.
    fn lock_pi(&mut self, call: &Syscall, key: FutexKey) -> SyscallResult {
        let word = self.read_int(key.address)? as u32;
        let (caller, owner) = (self.thread().virtual_tid, (word & OWNER) as i32);
        if owner == 0 {
            self.write_int(key.address, word as i32 | caller)?;
            return Ok(Outcome::Return(0));
        }
        if self.tasks.thread_by_tid(owner)?.virtual_tid == caller {
            return Err(Errno(libc::EDEADLK));
        }
        if call.arguments[1] as i32 & libc::FUTEX_CMD_MASK == libc::FUTEX_TRYLOCK_PI {
            return Err(Errno(libc::EAGAIN));
        }
        let contended = (word | WAITERS) as i32;
        self.write_int(key.address, contended)?;
        let mut wait = *call;
        wait.arguments[2] = contended as u64;
        self.futex_wait(&wait, key, AWAITS_OWNERSHIP)
    }

    /// Wakes the first thread that waits for a priority-inheritance futex. Returns the word that makes it the owner, or 0.
    fn hand_over(&mut self, key: FutexKey) -> u32 {
        let waiting = self.tasks.threads.iter_mut().filter_map(|thread| match thread.state {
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

    /// Identifies the futex word at an address of the current thread.
    fn key(&self, address: u64, operation: i32) -> FutexKey {
        let may_be_shared = operation & libc::FUTEX_PRIVATE_FLAG == 0;
        FutexKey { process: self.thread().process, address, may_be_shared }
    }

    /// Reads a futex word and the timeout of a wait on it, in nanoseconds; `None` for a null pointer.
    fn read_wait(&self, address: u64, timeout: u64) -> Result<(i32, Option<u64>), Errno> {
        if timeout == 0 {
            return Ok((self.read_int(address)?, None));
        }
        let parts = [Iovec { address: timeout, length: 16 }, Iovec { address, length: 4 }];
        let bytes = self.gather(&parts, usize::MAX)?;
        let (&[seconds, fraction], &[a, b, c, d]) = bytes.as_chunks::<8>() else {
            return Err(Errno(libc::EFAULT));
        };
        let time = nanoseconds([seconds, fraction].map(u64::from_ne_bytes), 1)?;
        Ok((i32::from_ne_bytes([a, b, c, d]), Some(time)))
    }

    /// `FUTEX_WAIT`, whose timeout is relative, and the other waits, whose timeouts are absolute.
    fn futex_wait(&mut self, call: &Syscall, key: FutexKey, bits: u32) -> SyscallResult {
        let [address, operation, expected, timeout, ..] = call.arguments;
        let operation = operation as i32;
        let (word, time) = self.read_wait(address, timeout)?;
        if word != expected as i32 {
            return Err(Errno(libc::EAGAIN));
        }
        let is_wall = operation & libc::FUTEX_CLOCK_REALTIME != 0
            || operation & libc::FUTEX_CMD_MASK == libc::FUTEX_LOCK_PI;
        let clock = if is_wall { ClockId::Wall } else { ClockId::Monotonic };
        let deadline = time.map(|time| match operation & libc::FUTEX_CMD_MASK {
            libc::FUTEX_WAIT => self.clock.now.saturating_add(time),
            _ => self.to_env_time(clock, time),
        });
        self.waits += 1;
        let futex = Futex { key, bitset: bits, sequence: self.waits };
        let timeout_result = -i64::from(libc::ETIMEDOUT);
        Ok(Outcome::Block(Wait { on: On::Futex(futex), deadline, timeout_result }))
    }

    /// Wakes up to `count` waiters in FIFO order, and returns how many it woke.
    pub fn futex_wake(&mut self, key: FutexKey, bits: u32, count: usize) -> usize {
        let mut waiting: Vec<(u64, &mut Thread)> = Vec::new();
        for thread in &mut self.tasks.threads {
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

    /// Moves up to `count` waiters to another futex word.
    fn futex_requeue(&mut self, from: FutexKey, to: FutexKey, count: usize) -> usize {
        let futexes = self.tasks.threads.iter_mut().filter_map(|thread| match &mut thread.state {
            ThreadState::Blocked(_, Wait { on: On::Futex(futex), .. }) => Some(futex),
            _ => None,
        });
        let here = futexes.filter(|futex| futex.key.matches(from));
        here.take(count).map(|futex| futex.key = to).count()
    }

    /// Applies the operation of `FUTEX_WAKE_OP` to a word, and returns the result of the comparison with its old value.
    fn apply_wake_op(&mut self, address: u64, operation: u32) -> Result<bool, Errno> {
        let before = self.read_int(address)?;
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
        self.write_int(address, after)?;
        Ok(match operation >> 24 & 15 {
            0 => before == compared,
            1 => before != compared,
            2 => before < compared,
            3 => before <= compared,
            4 => before > compared,
            _ => before >= compared,
        })
    }
}
