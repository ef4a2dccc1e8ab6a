//! The calls of sched(7): nice values, policies and yields.

use std::mem::offset_of;

use crate::{
    abi::{
        arguments::Ptr,
        process::SchedAttr,
        time::{MICROSECOND, Timespec},
    },
    errno::Errno,
    kernel::Kernel,
    priorities::Priority,
    tasks::{INIT_PID, ThreadState},
    wait::{Outcome, SyscallResult},
};

/// getpriority(2) returns this minus the nice value, so that its result is never negative.
const NICE_BIAS: i32 = 20;

/// The time slice that sched_rr_get_interval(2) reports, in nanoseconds.
const TIME_SLICE: u64 = 4_000_000;

/// A thread that has yielded this often without another call is busy-waiting.
const BUSY_YIELDS: u64 = 1_000;

/// The most that a yield of such a thread takes, in nanoseconds.
const MAX_YIELD_TIME: u64 = 10_000_000;

impl Kernel {
    /// sched_yield(2). While all threads that can run only yield, each yield takes a microsecond longer than the last.
    /// A minute of that would otherwise take minutes of real time.
    pub(super) fn sched_yield(&mut self) -> SyscallResult {
        let (two_calls, thread) = (2 * self.clock.call_time(), self.thread_mut());
        let (count, before) = thread.priority.yields;
        let count = if thread.cpu_time - before < two_calls { count + 1 } else { 0 };
        let is_waiting = |index: usize| match &self.tasks.threads[index].state {
            _ if index == self.tasks.current || self.tasks.threads[index].is_stopped => true,
            ThreadState::Blocked(..) | ThreadState::Vforked(..) => true,
            ThreadState::Runnable(call, _) if i64::from(call.number) == libc::SYS_sched_yield => {
                self.tasks.threads[index].priority.yields.0 > BUSY_YIELDS
            }
            _ => false,
        };
        let mut spent = 0;
        if count > BUSY_YIELDS
            && !self.tasks.needs_retry
            && (0..self.tasks.threads.len()).all(is_waiting)
        {
            let quiet = self.next_deadline().unwrap_or(u64::MAX).saturating_sub(self.clock.now);
            spent = ((count - BUSY_YIELDS) * MICROSECOND).min(MAX_YIELD_TIME).min(quiet);
        }
        self.clock.now += spent;
        let thread = self.thread_mut();
        thread.cpu_time += spent;
        thread.priority.yields = (count, thread.cpu_time);
        Ok(Outcome::Return(0))
    }

    pub(super) fn getpriority(&mut self, which: i32, who: i32) -> SyscallResult {
        if (which, who) == (0, INIT_PID) {
            return Ok(Outcome::Return(NICE_BIAS.into()));
        }
        let lowest = self.tasks.priorities(which, who)?.iter().map(|priority| priority.nice).min();
        Ok(Outcome::Return((NICE_BIAS - lowest.unwrap_or(0)).into()))
    }

    pub(super) fn setpriority(&mut self, which: i32, who: i32, nice: i32) -> SyscallResult {
        let nice = nice.clamp(-NICE_BIAS, NICE_BIAS - 1);
        let mut outcome = Ok(Outcome::Return(0));
        for priority in self.tasks.priorities(which, who)? {
            if nice < priority.nice {
                outcome = Err(Errno(libc::EACCES));
            } else {
                priority.nice = nice;
            }
        }
        outcome
    }

    pub(super) fn sched_getscheduler(&mut self, thread: i32) -> SyscallResult {
        let Priority { policy, resets_on_fork, .. } = self.tasks.priority_of(thread)?;
        let flag = if resets_on_fork { libc::SCHED_RESET_ON_FORK } else { 0 };
        Ok(Outcome::Return((policy | flag).into()))
    }

    pub(super) fn sched_setscheduler(
        &mut self,
        thread: i32,
        policy: i32,
        level: Ptr<i32>,
    ) -> SyscallResult {
        self.set_scheduler(thread, Some(policy), level)
    }

    pub(super) fn sched_setparam(&mut self, thread: i32, level: Ptr<i32>) -> SyscallResult {
        self.set_scheduler(thread, None, level)
    }

    fn set_scheduler(
        &mut self,
        thread: i32,
        policy: Option<i32>,
        level: Ptr<i32>,
    ) -> SyscallResult {
        let level = self.memory().read(not_null(level)?)?;
        let priority = self.tasks.priority(thread)?;
        let (policy, resets_on_fork) = match policy {
            Some(it) => (it & !libc::SCHED_RESET_ON_FORK, it & libc::SCHED_RESET_ON_FORK != 0),
            None => (priority.policy, priority.resets_on_fork),
        };
        priority.set_policy(policy, level, resets_on_fork)?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn sched_getparam(&mut self, thread: i32, level: Ptr<i32>) -> SyscallResult {
        self.tasks.priority_of(thread)?;
        self.memory().write(not_null(level)?, &0)?;
        Ok(Outcome::Return(0))
    }

    /// sched_setattr(2). The parameters of `SCHED_DEADLINE` are not read.
    pub(super) fn sched_setattr(&mut self, thread: i32, address: Ptr<SchedAttr>) -> SyscallResult {
        let length = offset_of!(SchedAttr, sched_runtime);
        let new = self.memory().read_prefix(not_null(address)?, length)?;
        let nice = new.sched_nice.clamp(-NICE_BIAS, NICE_BIAS - 1);
        let priority = self.tasks.priority(thread)?;
        if nice < priority.nice {
            return Err(Errno(libc::EPERM));
        }
        let resets_on_fork = new.sched_flags & libc::SCHED_FLAG_RESET_ON_FORK as u64 != 0;
        priority.set_policy(new.sched_policy, new.sched_priority, resets_on_fork)?;
        priority.nice = nice;
        Ok(Outcome::Return(0))
    }

    pub(super) fn sched_getattr(
        &mut self,
        thread: i32,
        address: Ptr<SchedAttr>,
        size: u32,
    ) -> SyscallResult {
        if (size as usize) < size_of::<SchedAttr>() {
            return Err(Errno(libc::EINVAL));
        }
        let Priority { nice, policy, resets_on_fork, .. } = self.tasks.priority_of(thread)?;
        let attributes = SchedAttr {
            size: size_of::<SchedAttr>() as u32,
            sched_policy: policy,
            sched_flags: resets_on_fork.into(),
            sched_nice: nice,
            ..SchedAttr::default()
        };
        self.memory().write(not_null(address)?, &attributes)?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn sched_rr_get_interval(
        &mut self,
        thread: i32,
        interval: Ptr<Timespec>,
    ) -> SyscallResult {
        self.tasks.priority_of(thread)?;
        self.memory().write(interval, &Timespec::from_nanos(TIME_SLICE))?;
        Ok(Outcome::Return(0))
    }

    /// sched_setaffinity(2): the mask must include the machine's only CPU.
    pub(super) fn sched_setaffinity(
        &mut self,
        thread: i32,
        size: u32,
        mask: Ptr<u8>,
    ) -> SyscallResult {
        let first = self.memory().read_bytes(mask, size.min(1) as usize)?;
        self.tasks.priority(thread).map_err(|_| Errno(libc::ESRCH))?;
        match first.first() {
            Some(cpus) if cpus & 1 == 1 => Ok(Outcome::Return(0)),
            _ => Err(Errno(libc::EINVAL)),
        }
    }
}

fn not_null<T>(address: Ptr<T>) -> Result<Ptr<T>, Errno> {
    address.non_null().ok_or(Errno(libc::EINVAL))
}
