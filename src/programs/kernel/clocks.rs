//! The clocks that a program can name, including the CPU time of its threads. All times are in nanoseconds.

use std::time::Duration;

use retrial_env::Clock;

use crate::{
    Timer,
    errno::Errno,
    tasks::{Tasks, Thread, ThreadState},
    time::{ClockId, LocalClock},
    wait::On,
};

/// The clocks as the current thread sees them.
#[derive(Clone, Copy)]
pub(crate) struct Clocks<'a> {
    pub local: &'a LocalClock,
    pub machine: &'a dyn Clock,
    pub tasks: &'a Tasks,
}

impl Clocks<'_> {
    /// Decodes a `clockid_t` of the caller (clock_gettime(2)).
    pub fn decode(self, clock: i32) -> Result<ClockId, Errno> {
        let caller = self.tasks.thread();
        let found = match clock {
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
    pub fn decode_for_timer(self, clock: i32) -> Result<ClockId, Errno> {
        match clock {
            libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_REALTIME_COARSE => Err(Errno(libc::EOPNOTSUPP)),
            libc::CLOCK_REALTIME_ALARM | libc::CLOCK_BOOTTIME_ALARM => Err(Errno(libc::EPERM)),
            _ => self.decode(clock),
        }
    }

    /// Returns the time on one of the program's clocks, in nanoseconds.
    pub fn time_on(self, clock: ClockId) -> u64 {
        match clock {
            ClockId::Wall => {
                let page = self.local.page(self.machine, None);
                page.monotonic.wrapping_add(page.wall_offset)
            }
            ClockId::Monotonic => LocalClock::for_program(self.local.now),
            ClockId::Process(id) => self.tasks.cpu_time_of(id),
            ClockId::Thread(id) => {
                self.tasks.threads.iter().find(|thread| thread.id == id).map_or(0, |it| it.cpu_time)
            }
        }
    }

    /// Returns the time that the countdown of a timer on this clock is compared with.
    pub fn timer_time(self, clock: ClockId) -> u64 {
        if clock.is_cpu_time() { self.time_on(clock) } else { self.local.now }
    }

    /// Converts an absolute time on one of the program's clocks to the `env` clock.
    pub fn to_env_time(self, clock: ClockId, time: u64) -> u64 {
        let left = time.saturating_sub(self.time_on(clock));
        self.local.now.saturating_add(left)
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
