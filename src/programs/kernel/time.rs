//! The local clock of a program. All times are in nanoseconds.
//!
//! The real duration of a computation is not reproducible, so each system call and clock read has a fixed virtual cost
//! instead. These costs put the machine's local clock ahead of the simulation until the simulation catches up.

use retrial_env::Clock;
use retrial_trap::{ClockPage, Pid};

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

    /// Returns the deadline for a timeout in milliseconds; `None` (no timeout) if it is negative.
    pub fn deadline_in(&self, milliseconds: i32) -> Option<u64> {
        let milliseconds = u64::try_from(milliseconds).ok()?;
        Some(self.now + milliseconds * 1_000_000)
    }

    fn wall_offset(&self, clock: &dyn Clock) -> u64 {
        let wall = clock.wall_time().0 - (clock.now().as_nanos() / 1_000_000) as i64;
        (wall as u64).wrapping_mul(1_000_000).wrapping_sub(UPTIME)
    }
}
