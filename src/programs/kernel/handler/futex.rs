//! futex(2), and the lists of robust futexes.

use linux_raw_sys::general::robust_list_head;
use zerocopy::FromBytes as _;

use crate::{
    abi::{arguments::Ptr, time::Timespec},
    errno::Errno,
    futex::{self, AWAITS_OWNERSHIP, BITSET_MATCH_ANY},
    kernel::Kernel,
    memory::{Iovec, Memory},
    time::ClockId,
    wait::{FutexKey, Outcome, SyscallResult},
};

/// Reads a futex word and the timeout of a wait on it, in nanoseconds; `None` for a null pointer.
fn read_wait(
    memory: Memory,
    word: Ptr<u32>,
    timeout: Ptr<Timespec>,
) -> Result<(u32, Option<u64>), Errno> {
    if timeout.is_null() {
        return Ok((memory.read(word)?, None));
    }
    let parts = [
        Iovec { address: timeout.address(), length: size_of::<Timespec>() },
        Iovec { address: word.address(), length: size_of::<u32>() },
    ];
    let bytes = memory.gather(&parts, usize::MAX)?;
    let (time, word) = Timespec::read_from_prefix(&bytes).or(Err(Errno(libc::EFAULT)))?;
    Ok((u32::read_from_bytes(word).or(Err(Errno(libc::EFAULT)))?, Some(time.to_nanos()?)))
}

impl Kernel {
    /// set_robust_list(2). The host must not have the list: its words hold virtual thread ids.
    pub(super) fn set_robust_list(&mut self, head: u64, size: usize) -> SyscallResult {
        if size != size_of::<robust_list_head>() {
            return Err(Errno(libc::EINVAL));
        }
        self.thread_mut().robust_list = head;
        Ok(Outcome::Return(0))
    }

    pub(super) fn get_robust_list(
        &mut self,
        id: i32,
        head: Ptr<u64>,
        size: Ptr<usize>,
    ) -> SyscallResult {
        let id = if id == 0 { self.thread().virtual_tid } else { id };
        self.memory().write(head, &self.tasks.thread_by_tid(id)?.robust_list)?;
        self.memory().write(size, &size_of::<robust_list_head>())?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn futex(
        &mut self,
        word: Ptr<u32>,
        operation: i32,
        value: u32,
        timeout: Ptr<Timespec>,
        second: Ptr<i32>,
        third: u32,
    ) -> SyscallResult {
        // The operations on two words have a second count in place of the timeout.
        let (count, second_count) = (value as i32 as usize, timeout.address() as i32 as usize);
        let may_be_shared = operation & libc::FUTEX_PRIVATE_FLAG == 0;
        let key =
            FutexKey { process: self.thread().process, address: word.address(), may_be_shared };
        let second_key = FutexKey { address: second.address(), ..key };
        let (tasks, command) = (&mut self.tasks, operation & libc::FUTEX_CMD_MASK);
        let number = match command {
            _ if !key.address.is_multiple_of(4) => return Err(Errno(libc::EINVAL)),
            libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET if third == 0 => {
                return Err(Errno(libc::EINVAL));
            }
            libc::FUTEX_WAIT => {
                return self.futex_wait(key, operation, value, timeout, BITSET_MATCH_ANY);
            }
            libc::FUTEX_WAIT_BITSET => {
                return self.futex_wait(key, operation, value, timeout, third);
            }
            libc::FUTEX_WAKE => futex::wake(tasks, key, BITSET_MATCH_ANY, count),
            libc::FUTEX_WAKE_BITSET => futex::wake(tasks, key, third, count),
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                if command == libc::FUTEX_CMP_REQUEUE && tasks.memory().read(word)? != third {
                    return Err(Errno(libc::EAGAIN));
                }
                let woken = futex::wake(tasks, key, BITSET_MATCH_ANY, count);
                woken + futex::requeue(tasks, key, second_key, second_count)
            }
            libc::FUTEX_WAKE_OP => {
                let also = futex::apply_wake_op(tasks.memory(), second, third)?;
                let woken = futex::wake(tasks, key, BITSET_MATCH_ANY, count);
                let others = if also { second_count } else { 0 };
                woken + futex::wake(tasks, second_key, BITSET_MATCH_ANY, others)
            }
            libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 | libc::FUTEX_TRYLOCK_PI => {
                let may_wait = command != libc::FUTEX_TRYLOCK_PI;
                if let Some(contended) = futex::lock_pi(tasks, word, may_wait)? {
                    return self.futex_wait(key, operation, contended, timeout, AWAITS_OWNERSHIP);
                }
                0
            }
            libc::FUTEX_UNLOCK_PI => futex::unlock_pi(tasks, key).map(|()| 0)?,
            // Such as requeueing to a priority-inheritance futex, which neither glibc nor musl uses.
            other => {
                return Err(self
                    .reporter
                    .unsupported(format!("futex with operation {other}"), libc::ENOSYS));
            }
        };
        Ok(Outcome::Return(number as i64))
    }

    /// `FUTEX_WAIT`, whose timeout is relative, and the other waits, whose timeouts are absolute.
    fn futex_wait(
        &mut self,
        key: FutexKey,
        operation: i32,
        expected: u32,
        timeout: Ptr<Timespec>,
        bits: u32,
    ) -> SyscallResult {
        let (word, time) = read_wait(self.memory(), Ptr::new(key.address), timeout)?;
        if word != expected {
            return Err(Errno(libc::EAGAIN));
        }
        let is_wall = operation & libc::FUTEX_CLOCK_REALTIME != 0
            || operation & libc::FUTEX_CMD_MASK == libc::FUTEX_LOCK_PI;
        let clock = if is_wall { ClockId::Wall } else { ClockId::Monotonic };
        let deadline = time.map(|time| match operation & libc::FUTEX_CMD_MASK {
            libc::FUTEX_WAIT => self.clock.now.saturating_add(time),
            _ => self.clocks().to_env_time(clock, time),
        });
        Ok(futex::wait(&mut self.tasks, key, bits, deadline))
    }
}
