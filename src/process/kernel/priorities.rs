//! Nice values and scheduling policies (sched(7)). They are remembered, within the rights of an ordinary user, and have
//! no effect on which thread runs.

use retrial_trap::Syscall;

use crate::{
    abi::time::MICROSECOND,
    errno::Errno,
    kernel::Kernel,
    tasks::{INIT_PID, ThreadState},
    wait::{Outcome, SyscallResult},
};

/// getpriority(2) returns this minus the nice value, so that its result is never negative.
const NICE_BIAS: i32 = 20;

/// The size of the first version of `struct sched_attr`.
const ATTRIBUTES_BYTES: u64 = 48;

/// The time slice that sched_rr_get_interval(2) reports, in nanoseconds.
const TIME_SLICE: u64 = 4_000_000;

/// A thread that has yielded this often without another call is busy-waiting.
const BUSY_YIELDS: u64 = 1_000;

/// The most that a yield of such a thread takes, in nanoseconds.
const MAX_YIELD_TIME: u64 = 10_000_000;

/// The scheduling attributes of a thread. The default is `SCHED_OTHER` with a nice value of 0.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Priority {
    nice: i32,
    policy: i32,
    /// `SCHED_RESET_ON_FORK`. It has nothing to reset, because an ordinary user can raise no priority.
    resets_on_fork: bool,
    /// How often it has yielded without another call, and its CPU time when it last did.
    yields: (u64, u64),
}

impl Priority {
    /// Returns the attributes of a new thread or process.
    pub fn inherited(self) -> Self {
        Priority { resets_on_fork: false, yields: (0, 0), ..self }
    }

    /// Changes the policy. `level` is the static priority, which only the real-time policies have.
    fn set_policy(&mut self, policy: i32, level: i32, resets_on_fork: bool) -> Result<(), Errno> {
        match (policy, level) {
            (libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE, 0) => {}
            (libc::SCHED_FIFO | libc::SCHED_RR, 1..=99) | (libc::SCHED_DEADLINE, 0) => {
                return Err(Errno(libc::EPERM));
            }
            _ => return Err(Errno(libc::EINVAL)),
        }
        let leaves_idle = self.policy == libc::SCHED_IDLE && policy != libc::SCHED_IDLE;
        if leaves_idle || self.resets_on_fork && !resets_on_fork {
            return Err(Errno(libc::EPERM));
        }
        (self.policy, self.resets_on_fork) = (policy, resets_on_fork);
        Ok(())
    }
}

impl Kernel {
    /// Returns the attributes of the thread with this virtual id, or with 0, of the caller.
    pub fn priority_of(&mut self, id: u64) -> Result<Priority, Errno> {
        if id as i32 == INIT_PID { Ok(Priority::default()) } else { self.priority(id).copied() }
    }

    /// Like [`Self::priority_of`], for a change. Init belongs to root.
    fn priority(&mut self, id: u64) -> Result<&mut Priority, Errno> {
        let id = match id as i32 {
            ..0 => return Err(Errno(libc::EINVAL)),
            INIT_PID => return Err(Errno(libc::EPERM)),
            0 => self.thread().virtual_tid,
            id => id,
        };
        let thread = self.tasks.threads.iter_mut().find(|thread| thread.virtual_tid == id);
        Ok(&mut thread.ok_or(Errno(libc::ESRCH))?.priority)
    }

    /// Returns the attributes of the threads that `which` and `who` of setpriority(2) select.
    fn priorities(&mut self, call: &Syscall) -> Result<Vec<&mut Priority>, Errno> {
        const PROCESS: i32 = 0;
        const GROUP: i32 = 1;
        const USER: i32 = 2;
        let [which, who, ..] = call.arguments;
        let group = match (which as i32, who as i32) {
            (PROCESS, ..0) => return Err(Errno(libc::ESRCH)),
            (PROCESS, _) => return Ok(vec![self.priority(who)?]),
            (GROUP, 0) => Some(self.process().family.group),
            (GROUP, group) => Some(group),
            (USER, 0 | crate::signals::USER) => None,
            (USER, _) => return Err(Errno(libc::ESRCH)),
            _ => return Err(Errno(libc::EINVAL)),
        };
        let selected = self.tasks.threads.iter_mut().filter(|thread| {
            let mut all = self.tasks.processes.iter();
            all.any(|one| one.id == thread.process && group.is_none_or(|it| it == one.family.group))
        });
        let selected: Vec<_> = selected.map(|thread| &mut thread.priority).collect();
        if selected.is_empty() { Err(Errno(libc::ESRCH)) } else { Ok(selected) }
    }

    /// sched_yield(2). While all threads that can run only yield, each yield takes a microsecond longer than the last.
    /// A minute of that would otherwise take minutes of real time.
    pub fn sched_yield(&mut self) -> Outcome {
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
        Outcome::Return(0)
    }

    pub fn getpriority(&mut self, call: &Syscall) -> SyscallResult {
        if let [0, INIT_PID, ..] = call.arguments.map(|it| it as i32) {
            return Ok(Outcome::Return(NICE_BIAS.into()));
        }
        let lowest = self.priorities(call)?.iter().map(|priority| priority.nice).min();
        Ok(Outcome::Return((NICE_BIAS - lowest.unwrap_or(0)).into()))
    }

    pub fn setpriority(&mut self, call: &Syscall) -> SyscallResult {
        let nice = (call.arguments[2] as i32).clamp(-NICE_BIAS, NICE_BIAS - 1);
        let mut outcome = Ok(Outcome::Return(0));
        for priority in self.priorities(call)? {
            if nice < priority.nice {
                outcome = Err(Errno(libc::EACCES));
            } else {
                priority.nice = nice;
            }
        }
        outcome
    }

    pub fn sched_getscheduler(&mut self, call: &Syscall) -> SyscallResult {
        let Priority { policy, resets_on_fork, .. } = self.priority_of(call.arguments[0])?;
        let flag = if resets_on_fork { libc::SCHED_RESET_ON_FORK } else { 0 };
        Ok(Outcome::Return((policy | flag).into()))
    }

    pub fn sched_setscheduler(&mut self, call: &Syscall) -> SyscallResult {
        self.set_scheduler(call.arguments[0], Some(call.arguments[1]), call.arguments[2])
    }

    pub fn sched_setparam(&mut self, call: &Syscall) -> SyscallResult {
        self.set_scheduler(call.arguments[0], None, call.arguments[1])
    }

    fn set_scheduler(
        &mut self,
        thread: u64,
        policy: Option<u64>,
        parameters: u64,
    ) -> SyscallResult {
        let level = self.read_int(not_null(parameters)?)?;
        let priority = self.priority(thread)?;
        let (policy, resets_on_fork) = match policy.map(|policy| policy as i32) {
            Some(it) => (it & !libc::SCHED_RESET_ON_FORK, it & libc::SCHED_RESET_ON_FORK != 0),
            None => (priority.policy, priority.resets_on_fork),
        };
        priority.set_policy(policy, level, resets_on_fork)?;
        Ok(Outcome::Return(0))
    }

    pub fn sched_getparam(&mut self, call: &Syscall) -> SyscallResult {
        self.priority_of(call.arguments[0])?;
        self.write_int(not_null(call.arguments[1])?, 0)?;
        Ok(Outcome::Return(0))
    }

    /// sched_setattr(2). `struct sched_attr` begins with the size and policy; the flags; the nice value and priority.
    pub fn sched_setattr(&mut self, call: &Syscall) -> SyscallResult {
        let [head, flags, levels] = self.read_words(not_null(call.arguments[1])?)?;
        let nice = (levels as i32).clamp(-NICE_BIAS, NICE_BIAS - 1);
        let priority = self.priority(call.arguments[0])?;
        if nice < priority.nice {
            return Err(Errno(libc::EPERM));
        }
        let resets_on_fork = flags & libc::SCHED_FLAG_RESET_ON_FORK as u64 != 0;
        priority.set_policy((head >> 32) as i32, (levels >> 32) as i32, resets_on_fork)?;
        priority.nice = nice;
        Ok(Outcome::Return(0))
    }

    pub fn sched_getattr(&mut self, call: &Syscall) -> SyscallResult {
        let [thread, address, size, ..] = call.arguments;
        if u64::from(size as u32) < ATTRIBUTES_BYTES {
            return Err(Errno(libc::EINVAL));
        }
        let Priority { nice, policy, resets_on_fork, .. } = self.priority_of(thread)?;
        let head = ATTRIBUTES_BYTES | (policy as u64) << 32;
        self.write_words(not_null(address)?, &[head, resets_on_fork.into(), nice as u64, 0, 0, 0])?;
        Ok(Outcome::Return(0))
    }

    pub fn sched_rr_get_interval(&mut self, call: &Syscall) -> SyscallResult {
        self.priority_of(call.arguments[0])?;
        self.write_time(call.arguments[1], TIME_SLICE)?;
        Ok(Outcome::Return(0))
    }

    /// sched_setaffinity(2): the mask must include the machine's only CPU.
    pub fn sched_setaffinity(&mut self, call: &Syscall) -> SyscallResult {
        let [thread, size, mask, ..] = call.arguments;
        let first = self.read_bytes(mask, (size as u32).min(1) as usize)?;
        self.priority(thread).map_err(|_| Errno(libc::ESRCH))?;
        match first.first() {
            Some(cpus) if cpus & 1 == 1 => Ok(Outcome::Return(0)),
            _ => Err(Errno(libc::EINVAL)),
        }
    }
}

fn not_null(address: u64) -> Result<u64, Errno> {
    if address == 0 { Err(Errno(libc::EINVAL)) } else { Ok(address) }
}
