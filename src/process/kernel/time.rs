//! Clocks and sleeps. All times are in nanoseconds.
//!
//! The real duration of a computation is not reproducible, so each system call and clock read has a fixed virtual cost
//! instead. These costs put the machine's local clock ahead of the simulation until the simulation catches up.

use std::time::Duration;

use retrial_env::Clock;
use retrial_trap::{ClockPage, Pid, Syscall};

use crate::{
    Timer,
    abi::time::{MICROSECOND, SECOND, TICK},
    errno::Errno,
    kernel::Kernel,
    tasks::{Thread, ThreadState},
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The virtual cost of a system call, including the computation before it.
pub(crate) const SYSCALL_COST: u64 = 5_000;

/// The virtual cost of a clock read.
const CLOCK_READ_COST: u64 = 100;

/// How far the local clock may run ahead of the simulation.
const MAX_LEAD: u64 = 100_000;

/// A program that makes this many calls without blocking is busy-waiting, and its calls become more expensive.
/// Otherwise a loop that polls for a deadline would need a huge number of calls per virtual second.
const BUSY_LOOP_CALLS: u64 = 25 * CALLS_PER_STEP;

/// From then on, the cost rises by [`SYSCALL_COST`] once in this many calls.
const CALLS_PER_STEP: u64 = 4_000;

/// The maximum cost of a call in a busy loop, as a multiple of [`SYSCALL_COST`].
const MAX_COST_FACTOR: u64 = 20;

/// Linux's default timer slack, by which a sleep may be extended (prctl(2)). Go's monitor thread repeatedly sleeps for
/// 20 µs, and without the slack would wake three times as often as on Linux.
pub(crate) const TIMER_SLACK: u64 = 50_000;

/// The machine's uptime when the simulation starts. Programs treat a monotonic time near zero as "never".
const UPTIME: u64 = 864_000_000_000_000;

/// The resolution of the `*_COARSE` clocks, as in a kernel with `CONFIG_HZ=250`.
const COARSE_RESOLUTION: u64 = 4_000_000;

/// What a `clockid_t` measures.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ClockId {
    Wall,
    Monotonic,
    /// The CPU time of the process or thread with this id of the host.
    Process(Pid),
    Thread(Pid),
}

impl ClockId {
    pub fn is_cpu_time(self) -> bool {
        matches!(self, ClockId::Process(_) | ClockId::Thread(_))
    }
}

/// Converts seconds and a fraction in this unit to nanoseconds; `EINVAL` if either is out of range.
pub(crate) fn nanoseconds([seconds, fraction]: [u64; 2], unit: u64) -> Result<u64, Errno> {
    if fraction >= SECOND / unit || seconds as i64 <= -1 {
        return Err(Errno(libc::EINVAL));
    }
    Ok(seconds.saturating_mul(SECOND).saturating_add(fraction * unit))
}

/// The time that a program has reached, which may be slightly ahead of the simulation.
pub(crate) struct LocalClock {
    /// Nanoseconds on the clock of `env`.
    pub now: u64,
    /// The number of calls since the program last blocked.
    calls: u64,
    /// The thread that has last used up a turn by reading the clock, unless the program has been idle since. Its reads
    /// cost as much as calls: an interpreter would otherwise compute for minutes to pass a virtual second.
    pub spinner: Option<Pid>,
}

impl LocalClock {
    pub fn new(clock: &dyn Clock) -> Self {
        LocalClock { now: clock.now().as_nanos(), calls: 0, spinner: None }
    }

    /// Converts from the program's monotonic clock to the `env` clock.
    pub fn from_program(time: u64) -> u64 {
        time.saturating_sub(UPTIME)
    }

    /// Converts from the `env` clock to the program's monotonic clock.
    pub fn for_program(time: u64) -> u64 {
        time + UPTIME
    }

    /// Returns the cost of the next call.
    pub fn call_time(&self) -> u64 {
        let steps = (self.calls + 1).saturating_sub(BUSY_LOOP_CALLS) / CALLS_PER_STEP;
        SYSCALL_COST * (steps + 1).min(MAX_COST_FACTOR)
    }

    /// Returns the time up to which the cost per call is constant and the simulation need not catch up.
    pub fn steady_until(&self, clock: &dyn Clock) -> u64 {
        let alike = CALLS_PER_STEP - (self.calls + 1) % CALLS_PER_STEP;
        (self.now + alike * self.call_time()).min(clock.now().as_nanos() + MAX_LEAD)
    }

    /// Advances to `reached`, where the program's clock reads have left its clock, and charges one call. Returns the
    /// elapsed time.
    pub fn charge_call(&mut self, reached: u64) -> u64 {
        self.charge_calls(self.now.max(reached) + self.call_time(), 1)
    }

    /// Accounts for `calls` calls, the last of which ended at `ended`. Returns the elapsed time.
    pub fn charge_calls(&mut self, ended: u64, calls: u64) -> u64 {
        let passed = ended.saturating_sub(self.now);
        self.calls += calls;
        self.now += passed;
        passed
    }

    /// Returns the time that the simulation must catch up to, if the local clock is more than [`MAX_LEAD`] ahead.
    pub fn is_ahead(&self, clock: &dyn Clock) -> Option<u64> {
        (self.now > clock.now().as_nanos() + MAX_LEAD).then_some(self.now)
    }

    /// Advances to the simulation's time if that is later, and returns the local time.
    pub fn catch_up(&mut self, clock: &dyn Clock) -> u64 {
        let world = clock.now().as_nanos();
        // The simulation overshoots by nanoseconds even when it only catches up with a program that has not blocked.
        if world > self.now + SYSCALL_COST {
            self.calls = 0;
        }
        self.now = self.now.max(world);
        self.now
    }

    /// Returns the state of the program's clocks during a thread's turn, for the shared page.
    pub fn page(&self, clock: &dyn Clock, thread: Option<Pid>) -> ClockPage {
        let spins = self.spinner.is_some() && self.spinner == thread;
        ClockPage {
            monotonic: Self::for_program(self.now),
            wall_offset: self.wall_offset(clock),
            step: if spins { SYSCALL_COST } else { CLOCK_READ_COST },
        }
    }

    fn wall_offset(&self, clock: &dyn Clock) -> u64 {
        let wall = clock.wall_time().0 - (clock.now().as_nanos() / 1_000_000) as i64;
        (wall as u64).wrapping_mul(1_000_000).wrapping_sub(UPTIME)
    }
}

impl Thread {
    /// Returns the thread's pending timeout. Timeouts of event loops are excluded: they do not reveal what is
    /// scheduled.
    pub fn timer(&self, now: u64) -> Option<Timer> {
        let ThreadState::Blocked(call, wait) = &self.state else { return None };
        // Before version 3.11, Python sleeps with a `select` on no descriptors.
        let selects_nothing =
            i64::from(call.number) == libc::SYS_pselect6 && call.arguments[0] == 0;
        let is_sleep = matches!(wait.on, On::Time) || selects_nothing;
        let deadline = wait.deadline.filter(|_| is_sleep || matches!(wait.on, On::Futex(_)))?;
        Some(Timer {
            thread_age: Duration::from_nanos(now.saturating_sub(self.started_at)),
            elapsed: Duration::from_nanos(now.saturating_sub(self.called_at)),
            remaining: Duration::from_nanos(deadline.saturating_sub(now)),
            is_sleep,
        })
    }
}

impl Kernel {
    /// Decodes a `clockid_t` of the caller (clock_gettime(2)).
    fn clock_id(&self, clock: u64) -> Result<ClockId, Errno> {
        let caller = self.thread();
        let found = match clock as i32 {
            libc::CLOCK_REALTIME
            | libc::CLOCK_REALTIME_COARSE
            | libc::CLOCK_REALTIME_ALARM
            | libc::CLOCK_TAI => Some(ClockId::Wall),
            libc::CLOCK_MONOTONIC
            | libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_BOOTTIME
            | libc::CLOCK_BOOTTIME_ALARM => Some(ClockId::Monotonic),
            libc::CLOCK_PROCESS_CPUTIME_ID => Some(ClockId::Process(caller.process)),
            libc::CLOCK_THREAD_CPUTIME_ID => Some(ClockId::Thread(caller.id)),
            // A negative id holds the complement of a pid, a bit for threads, and two bits for the kind of CPU time. The
            // fourth kind is a descriptor's clock.
            clock @ ..0 if clock & 3 != 3 => match (!(clock >> 3), clock & 4 != 0) {
                (0, false) => Some(ClockId::Process(caller.process)),
                (0, true) => Some(ClockId::Thread(caller.id)),
                (pid, false) => {
                    self.tasks.process_by_pid(pid).ok().map(|it| ClockId::Process(it.id))
                }
                (tid, true) => {
                    let mut own =
                        self.tasks.threads.iter().filter(|it| it.process == caller.process);
                    own.find(|it| it.virtual_tid == tid).map(|it| ClockId::Thread(it.id))
                }
            },
            _ => None,
        };
        found.ok_or(Errno(libc::EINVAL))
    }

    /// Decodes a `clockid_t` for a timer or a sleep, which not every clock supports.
    pub fn clock_for_timer(&self, clock: u64) -> Result<ClockId, Errno> {
        match clock as i32 {
            libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_REALTIME_COARSE => Err(Errno(libc::EOPNOTSUPP)),
            libc::CLOCK_REALTIME_ALARM | libc::CLOCK_BOOTTIME_ALARM => Err(Errno(libc::EPERM)),
            _ => self.clock_id(clock),
        }
    }

    /// Returns the time on one of the program's clocks, in nanoseconds.
    pub fn time_on(&self, clock: ClockId) -> u64 {
        match clock {
            ClockId::Wall => {
                let page = self.clock_page();
                page.monotonic.wrapping_add(page.wall_offset)
            }
            ClockId::Monotonic => LocalClock::for_program(self.clock.now),
            ClockId::Process(id) => self.tasks.cpu_time_of(id),
            ClockId::Thread(id) => {
                self.tasks.threads.iter().find(|thread| thread.id == id).map_or(0, |it| it.cpu_time)
            }
        }
    }

    /// Returns the time on the machine's wall clock, in nanoseconds.
    pub fn wall_time(&self) -> u64 {
        self.time_on(ClockId::Wall)
    }

    pub fn clock_gettime(&mut self, call: &Syscall) -> SyscallResult {
        let time = self.time_on(self.clock_id(call.arguments[0])?);
        self.write_time(call.arguments[1], time)?;
        Ok(Outcome::Return(0))
    }

    pub fn clock_getres(&mut self, call: &Syscall) -> SyscallResult {
        let [clock, address, ..] = call.arguments;
        self.clock_id(clock)?;
        let is_coarse =
            matches!(clock as i32, libc::CLOCK_REALTIME_COARSE | libc::CLOCK_MONOTONIC_COARSE);
        if address != 0 {
            self.write_time(address, if is_coarse { COARSE_RESOLUTION } else { 1 })?;
        }
        Ok(Outcome::Return(0))
    }

    pub fn gettimeofday(&mut self, call: &Syscall) -> SyscallResult {
        let time = self.wall_time();
        let [address, zone, ..] = call.arguments;
        if address != 0 {
            self.write_words(address, &[time / SECOND, time % SECOND / MICROSECOND])?;
        }
        if zone != 0 {
            self.write_words(zone, &[0])?;
        }
        Ok(Outcome::Return(0))
    }

    #[cfg(target_arch = "x86_64")]
    pub fn time(&mut self, call: &Syscall) -> SyscallResult {
        let seconds = self.wall_time() / SECOND;
        if call.arguments[0] != 0 {
            self.write_words(call.arguments[0], &[seconds])?;
        }
        Ok(Outcome::Return(seconds as i64))
    }

    /// times(2).
    pub fn times(&mut self, call: &Syscall) -> SyscallResult {
        if call.arguments[0] != 0 {
            let own = self.tasks.cpu_time_of(self.thread().process);
            let children = self.process().family.children_cpu_time;
            self.write_words(call.arguments[0], &[own / TICK, 0, children / TICK, 0])?;
        }
        Ok(Outcome::Return((self.clock_page().monotonic / TICK) as i64))
    }

    pub fn getrusage(&mut self, call: &Syscall) -> SyscallResult {
        let busy = match call.arguments[0] as i32 {
            libc::RUSAGE_SELF => self.tasks.cpu_time_of(self.thread().process),
            libc::RUSAGE_THREAD => self.thread().cpu_time,
            libc::RUSAGE_CHILDREN => self.process().family.children_cpu_time,
            _ => return Err(Errno(libc::EINVAL)),
        };
        self.write_usage(call.arguments[1], busy)?;
        Ok(Outcome::Return(0))
    }

    /// Writes a `struct rusage` with this CPU time. The other fields are zero, since they would depend on the host.
    pub fn write_usage(&self, address: u64, busy: u64) -> Result<(), Errno> {
        let mut usage = [0; 18];
        usage[0] = busy / SECOND;
        usage[1] = busy % SECOND / MICROSECOND;
        self.write_words(address, &usage)
    }

    /// nanosleep(2), which Go uses, with timer slack. glibc uses `clock_nanosleep`, which gets none; Linux allows both.
    pub fn nanosleep(&mut self, call: &Syscall) -> SyscallResult {
        let time = self.read_time(call.arguments[0])?.saturating_add(TIMER_SLACK);
        Ok(self.sleep_until(self.clock.now.saturating_add(time)))
    }

    pub fn clock_nanosleep(&mut self, call: &Syscall) -> SyscallResult {
        let [clock, flags, time, _, _, _] = call.arguments;
        let clock = self.clock_for_timer(clock)?;
        let time = self.read_time(time)?;
        match clock {
            ClockId::Thread(id) if id == self.thread().id => return Err(Errno(libc::EINVAL)),
            _ if clock.is_cpu_time() => {
                let what = "clock_nanosleep on a CPU-time clock".to_owned();
                return Err(self.unsupported(what, libc::EOPNOTSUPP));
            }
            _ => {}
        }
        let deadline = if flags as i32 & libc::TIMER_ABSTIME != 0 {
            self.to_env_time(clock, time)
        } else {
            self.clock.now.saturating_add(time)
        };
        Ok(self.sleep_until(deadline))
    }

    /// Returns how much of a call's timeout is left, without any slack.
    pub fn sleep_left(&self, call: &Syscall, deadline: u64) -> u64 {
        let slack = if i64::from(call.number) == libc::SYS_nanosleep { TIMER_SLACK } else { 0 };
        deadline.saturating_sub(self.clock.now).saturating_sub(slack)
    }

    fn sleep_until(&self, deadline: u64) -> Outcome {
        Outcome::Block(Wait { on: On::Time, deadline: Some(deadline), timeout_result: 0 })
    }

    /// Converts an absolute time on one of the program's clocks to the `env` clock.
    pub fn to_env_time(&self, clock: ClockId, time: u64) -> u64 {
        let left = time.saturating_sub(self.time_on(clock));
        self.clock.now.saturating_add(left)
    }

    /// Reads a relative `struct timespec` and returns its deadline; `None` (no timeout) for a null pointer.
    pub fn deadline(&self, address: u64) -> Result<Option<u64>, Errno> {
        if address == 0 {
            return Ok(None);
        }
        Ok(Some(self.clock.now.saturating_add(self.read_time(address)?)))
    }

    /// Returns the deadline for a timeout in milliseconds; `None` (no timeout) if it is negative.
    pub fn deadline_in(&self, milliseconds: u64) -> Option<u64> {
        let milliseconds = u64::try_from(milliseconds as i32).ok()?;
        Some(self.clock.now + milliseconds * 1_000_000)
    }

    /// Reads a `struct timespec`, as nanoseconds.
    pub fn read_time(&self, address: u64) -> Result<u64, Errno> {
        self.read_time_in(address, 1)
    }

    /// Reads seconds and a fraction in this unit, as nanoseconds. With [`MICROSECOND`] that is a `struct timeval`.
    pub fn read_time_in(&self, address: u64, unit: u64) -> Result<u64, Errno> {
        nanoseconds(self.read_words(address)?, unit)
    }

    pub fn write_time(&self, address: u64, time: u64) -> Result<(), Errno> {
        self.write_words(address, &[time / SECOND, time % SECOND])
    }
}
