//! Timer slack: wakes an event loop that ticks without work less and less often.
//!
//! KafkaJS sets a timer of one millisecond for as long as it is connected, which is nearly all that it costs to simulate.
//! Linux promises only that a timeout does not expire early. But a program that counts its sleeps must not become much
//! slower, so these rules apply:
//!
//! - Only an epoll wait of at most [`TICK`] is extended, and I/O still ends it at once.
//! - The thread must once have ticked without a break while it opened a connection. So its tick is a background timer,
//!   and not a step of its work.
//! - A tick hides the loop's other timers. Running or setting one reads the clock, so such a turn takes more virtual CPU
//!   time than its neighbours. A wait is no longer than the time since then, so a timer takes at most twice as long.
//! - If short timers follow each other without I/O, the program may be counting them, and each gains at most an eighth.
//! - A long timer that repeats is no work: KafkaJS also looks for expired requests ten times a second.

use retrial_trap::Syscall;

use crate::{abi::time::SECOND, wait::Outcome};

/// The shortest timeout of epoll_wait(2).
const TICK: u64 = SECOND / 1_000;

/// A tick is a background timer if it is unbroken this many times, and spans a connect(2).
const BACKGROUND_TICKS: u32 = 250;

/// A hidden timer is long if the turns before it have been alike for this time.
const LONG_TIMER: u64 = 50 * TICK;

/// After this many short timers in a row, the program may be counting them.
const COUNTED_TIMERS: u32 = 8;

/// What a thread's event loop has done lately. Times are in nanoseconds.
#[derive(Default, Debug)]
pub(crate) struct Ticks {
    /// The number of consecutive waits that were ticks.
    streak: u32,
    /// True if it has opened a connection between two of those.
    has_connected: bool,
    is_background: bool,
    /// The thread's CPU time at its last wait.
    cpu_time: u64,
    /// The CPU time between its last two waits; `None` if there has been I/O since.
    turn: Option<u64>,
    /// Since when all turns have been alike.
    idle_since: u64,
    /// For how long they had been at its last wait.
    idle: u64,
    /// The number of short timers since the last I/O or long timer.
    short_timers: u32,
    /// The length of the turn of the last long timer, and of the last that came twice in a row.
    long_timer: Option<u64>,
    repeating_timer: Option<u64>,
}

impl Ticks {
    /// Must be called when a call has been handled. If that is an idle tick, extends it to at most `slack`.
    pub fn apply_slack(
        &mut self,
        call: &Syscall,
        outcome: &mut Outcome,
        is_retry: bool,
        now: u64,
        cpu_time: u64,
        slack: u64,
    ) {
        self.has_connected |= i64::from(call.number) == libc::SYS_connect && self.streak > 0;
        if !is_epoll_wait(call) {
            return;
        }
        match outcome {
            Outcome::Return(1..) => {
                (self.turn, self.short_timers) = (None, 0);
            }
            Outcome::Block(wait) if !is_retry => {
                let is_tick = wait.deadline.is_some_and(|deadline| deadline <= now + TICK);
                let length = self.on_wait(now, cpu_time, is_tick).min(slack);
                // A turn during which the millisecond changes may take another path, and look like work.
                let end = (now + length + TICK / 2) / TICK * TICK;
                wait.deadline = wait.deadline.map(|deadline| deadline.max(end));
            }
            _ => {}
        }
    }

    /// Notes a new wait, and returns how long it may last whatever its timeout.
    fn on_wait(&mut self, now: u64, cpu_time: u64, is_tick: bool) -> u64 {
        let turn = cpu_time.saturating_sub(std::mem::replace(&mut self.cpu_time, cpu_time));
        if !is_tick {
            (self.streak, self.has_connected, self.turn) = (0, false, None);
            return 0;
        }
        self.streak = self.streak.saturating_add(1);
        self.is_background |= self.has_connected && self.streak >= BACKGROUND_TICKS;
        let previous = self.turn.replace(turn);
        let is_idle = match previous {
            Some(previous) if turn > previous => self.on_timer(turn),
            _ => previous == Some(turn),
        };
        if !is_idle || !self.is_background {
            self.idle_since = now;
        }
        self.idle = now - self.idle_since;
        if self.short_timers < COUNTED_TIMERS { self.idle } else { self.idle / 8 }
    }

    /// Notes a turn in which a hidden timer has run. Returns true if that is a long one which repeats.
    fn on_timer(&mut self, turn: u64) -> bool {
        if self.idle < LONG_TIMER {
            self.short_timers = self.short_timers.saturating_add(1);
            return false;
        }
        self.short_timers = 0;
        if self.long_timer.replace(turn) == Some(turn) {
            self.repeating_timer = Some(turn);
        }
        self.repeating_timer == Some(turn)
    }
}

fn is_epoll_wait(call: &Syscall) -> bool {
    match i64::from(call.number) {
        #[cfg(target_arch = "x86_64")]
        libc::SYS_epoll_wait => true,
        number => number == libc::SYS_epoll_pwait,
    }
}
