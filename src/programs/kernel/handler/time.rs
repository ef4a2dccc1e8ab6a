//! The calls that read clocks, and sleeps.

use crate::{
    abi::{
        arguments::Ptr,
        time::{Rusage, TICK, Timespec, Timeval, Timezone, Tms},
    },
    errno::Errno,
    kernel::Kernel,
    time::{ClockId, TIMER_SLACK},
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The resolution of the `*_COARSE` clocks, as in a kernel with `CONFIG_HZ=250`.
const COARSE_RESOLUTION: u64 = 4_000_000;

fn sleep_until(deadline: u64) -> Outcome {
    Outcome::Block(Wait { on: On::Time, deadline: Some(deadline), timeout_result: 0 })
}

impl Kernel {
    /// Returns the time on the machine's wall clock, in nanoseconds.
    pub(super) fn wall_time(&self) -> u64 {
        self.clocks().time_on(ClockId::Wall)
    }

    /// Reads a relative `struct timespec` and returns its deadline; `None` (no timeout) for a null pointer.
    pub fn deadline(&self, timeout: Ptr<Timespec>) -> Result<Option<u64>, Errno> {
        let Some(timeout) = self.memory().read_optional(timeout)? else { return Ok(None) };
        Ok(Some(self.clock.now.saturating_add(timeout.to_nanos()?)))
    }

    pub(super) fn clock_gettime(&mut self, clock: i32, result: Ptr<Timespec>) -> SyscallResult {
        let time = self.clocks().time_on(self.clocks().decode(clock)?);
        self.memory().write(result, &Timespec::from_nanos(time))?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn clock_getres(&mut self, clock: i32, result: Ptr<Timespec>) -> SyscallResult {
        self.clocks().decode(clock)?;
        let is_coarse = matches!(clock, libc::CLOCK_REALTIME_COARSE | libc::CLOCK_MONOTONIC_COARSE);
        let resolution = if is_coarse { COARSE_RESOLUTION } else { 1 };
        self.memory().write_optional(result, &Timespec::from_nanos(resolution))?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn gettimeofday(
        &mut self,
        time: Ptr<Timeval>,
        zone: Ptr<Timezone>,
    ) -> SyscallResult {
        self.memory().write_optional(time, &Timeval::from_nanos(self.wall_time()))?;
        self.memory().write_optional(zone, &Timezone::default())?;
        Ok(Outcome::Return(0))
    }

    #[cfg(target_arch = "x86_64")]
    pub(super) fn time(&mut self, result: Ptr<i64>) -> SyscallResult {
        let seconds = Timespec::from_nanos(self.wall_time()).tv_sec;
        self.memory().write_optional(result, &seconds)?;
        Ok(Outcome::Return(seconds))
    }

    /// times(2).
    pub(super) fn times(&mut self, result: Ptr<Tms>) -> SyscallResult {
        let tms_utime = self.tasks.cpu_time_of(self.thread().process) / TICK;
        let tms_cutime = self.process().family.children_cpu_time / TICK;
        self.memory().write_optional(result, &Tms { tms_utime, tms_cutime, ..Tms::default() })?;
        Ok(Outcome::Return((self.clocks().time_on(ClockId::Monotonic) / TICK) as i64))
    }

    pub(super) fn getrusage(&mut self, who: i32, usage: Ptr<Rusage>) -> SyscallResult {
        let busy = match who {
            libc::RUSAGE_SELF => self.tasks.cpu_time_of(self.thread().process),
            libc::RUSAGE_THREAD => self.thread().cpu_time,
            libc::RUSAGE_CHILDREN => self.process().family.children_cpu_time,
            _ => return Err(Errno(libc::EINVAL)),
        };
        self.memory().write(usage, &Rusage::of(busy))?;
        Ok(Outcome::Return(0))
    }

    /// nanosleep(2), which Go uses, with timer slack. glibc uses `clock_nanosleep`, which gets none; Linux allows both.
    pub(super) fn nanosleep(&mut self, time: Ptr<Timespec>) -> SyscallResult {
        let time = self.memory().read(time)?.to_nanos()?.saturating_add(TIMER_SLACK);
        Ok(sleep_until(self.clock.now.saturating_add(time)))
    }

    pub(super) fn clock_nanosleep(
        &mut self,
        clock: i32,
        flags: i32,
        time: Ptr<Timespec>,
    ) -> SyscallResult {
        let clock = self.clocks().decode_for_timer(clock)?;
        let time = self.memory().read(time)?.to_nanos()?;
        match clock {
            ClockId::Thread(id) if id == self.thread().id => return Err(Errno(libc::EINVAL)),
            _ if clock.is_cpu_time() => {
                let what = "clock_nanosleep on a CPU-time clock".to_owned();
                return Err(self.reporter.unsupported(what, libc::EOPNOTSUPP));
            }
            _ => {}
        }
        let deadline = if flags & libc::TIMER_ABSTIME != 0 {
            self.clocks().to_env_time(clock, time)
        } else {
            self.clock.now.saturating_add(time)
        };
        Ok(sleep_until(deadline))
    }
}
