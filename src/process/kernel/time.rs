//! Clocks and sleeps. All times are in nanoseconds.
//!
//! The real duration of a computation is not reproducible, so each system call and clock read has a fixed virtual cost
//! instead. These costs put the machine's local clock ahead of the simulation until the simulation catches up.

use std::time::Duration;

use retrial_env::Clock;
use retrial_trap::{ClockPage, Syscall};

use crate::{
    Timer,
    errno::Errno,
    kernel::{Kernel, On, Outcome, Thread, ThreadState, Wait},
};

/// The virtual cost of a system call, including the computation before it.
pub(crate) const SYSCALL_COST: u64 = 5_000;

/// The virtual cost of a clock read.
const CLOCK_READ_COST: u64 = 100;

/// How far the local clock may run ahead of the simulation.
const MAX_LEAD: u64 = 100_000;

/// A program that makes this many calls without blocking is busy-waiting, and its calls become more expensive.
/// Otherwise a loop that polls for a deadline would need a huge number of calls per virtual second.
const BUSY_LOOP_CALLS: u64 = 4_000;

/// The maximum cost of a call in a busy loop, as a multiple of [`SYSCALL_COST`].
const MAX_COST_FACTOR: u64 = 20;

/// Linux's default timer slack, by which a sleep may be extended (prctl(2)). Go's monitor thread repeatedly sleeps for
/// 20 µs, and without the slack would wake three times as often as on Linux.
pub(crate) const TIMER_SLACK: u64 = 50_000;

/// The machine's uptime when the simulation starts. Programs treat a monotonic time near zero as "never".
const UPTIME: u64 = 864_000_000_000_000;

pub(crate) const SECOND: u64 = 1_000_000_000;

/// The time that a program has reached, which may be slightly ahead of the simulation.
pub(crate) struct LocalClock {
    /// Nanoseconds on the clock of `env`.
    pub now: u64,
    /// The number of calls since the program last blocked.
    calls: u64,
}

impl LocalClock {
    pub fn new(clock: &dyn Clock) -> Self {
        LocalClock { now: clock.now().as_nanos(), calls: 0 }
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
        SYSCALL_COST * ((self.calls + 1) / BUSY_LOOP_CALLS + 1).min(MAX_COST_FACTOR)
    }

    /// Returns the time up to which the cost per call is constant and the simulation need not catch up.
    pub fn steady_until(&self, clock: &dyn Clock) -> u64 {
        let alike = BUSY_LOOP_CALLS - (self.calls + 1) % BUSY_LOOP_CALLS;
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
        if world > self.now {
            self.now = world;
            self.calls = 0;
        }
        self.now
    }

    /// Returns the state of the program's clocks, for the shared page.
    pub fn page(&self, clock: &dyn Clock) -> ClockPage {
        ClockPage {
            monotonic: Self::for_program(self.now),
            wall_offset: self.wall_offset(clock),
            step: CLOCK_READ_COST,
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
    /// Returns the time on one of the program's clocks, in nanoseconds.
    fn time_on(&self, clock: u64) -> u64 {
        let page = self.clock_page();
        match clock as i32 {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => {
                page.monotonic.wrapping_add(page.wall_offset)
            }
            libc::CLOCK_THREAD_CPUTIME_ID => self.thread().cpu_time,
            libc::CLOCK_MONOTONIC
            | libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_BOOTTIME => page.monotonic,
            // `CLOCK_PROCESS_CPUTIME_ID`, and the negative ids of other CPU-time clocks.
            _ => self.process_cpu_time(),
        }
    }

    /// Returns the time on the machine's wall clock, in nanoseconds.
    pub fn wall_time(&self) -> u64 {
        self.time_on(libc::CLOCK_REALTIME as u64)
    }

    /// Returns the virtual CPU time of the process's threads.
    fn process_cpu_time(&self) -> u64 {
        let process = self.thread().process;
        let threads = self.threads.iter().filter(|thread| thread.process == process);
        threads.map(|thread| thread.cpu_time).sum()
    }

    pub fn clock_gettime(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let time = self.time_on(call.arguments[0]);
        self.write_time(call.arguments[1], time)?;
        Ok(Outcome::Return(0))
    }

    pub fn gettimeofday(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let time = self.wall_time();
        self.write_words(call.arguments[0], &[time / SECOND, time % SECOND / 1000])?;
        Ok(Outcome::Return(0))
    }

    #[cfg(target_arch = "x86_64")]
    pub fn time(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let seconds = self.wall_time() / SECOND;
        if call.arguments[0] != 0 {
            self.write_words(call.arguments[0], &[seconds])?;
        }
        Ok(Outcome::Return(seconds as i64))
    }

    /// times(2), in ticks of 10 ms.
    pub fn times(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let tick = SECOND / 100;
        if call.arguments[0] != 0 {
            let busy = self.process_cpu_time() / tick;
            self.write_words(call.arguments[0], &[busy, 0, 0, 0])?;
        }
        Ok(Outcome::Return((self.clock_page().monotonic / tick) as i64))
    }

    /// getrusage(2): reports virtual CPU time. The other fields are zero, since they would depend on the host.
    pub fn getrusage(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let busy = self.process_cpu_time();
        let mut usage = [0; 18];
        usage[0] = busy / SECOND;
        usage[1] = busy % SECOND / 1000;
        self.write_words(call.arguments[1], &usage)?;
        Ok(Outcome::Return(0))
    }

    /// nanosleep(2), which Go uses, with timer slack. glibc uses `clock_nanosleep`, which gets none; Linux allows both.
    pub fn nanosleep(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let time = self.read_time(call.arguments[0])?.saturating_add(TIMER_SLACK);
        Ok(self.sleep_until(self.clock.now.saturating_add(time)))
    }

    pub fn clock_nanosleep(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [clock, flags, time, _, _, _] = call.arguments;
        let time = self.read_time(time)?;
        let deadline = if flags as i32 & libc::TIMER_ABSTIME != 0 {
            self.to_env_time(clock, time)
        } else {
            self.clock.now.saturating_add(time)
        };
        Ok(self.sleep_until(deadline))
    }

    fn sleep_until(&self, deadline: u64) -> Outcome {
        Outcome::Block(Wait { on: On::Time, deadline: Some(deadline), timeout_result: 0 })
    }

    /// Converts an absolute time on one of the program's clocks to the `env` clock.
    pub fn to_env_time(&self, clock: u64, time: u64) -> u64 {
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
        let [seconds, nanos] = self.read_words(address)?;
        if nanos >= SECOND || seconds as i64 <= -1 {
            return Err(Errno(libc::EINVAL));
        }
        Ok(seconds.saturating_mul(SECOND).saturating_add(nanos))
    }

    pub fn write_time(&self, address: u64, time: u64) -> Result<(), Errno> {
        self.write_words(address, &[time / SECOND, time % SECOND])
    }
}
