//! Keeps virtual time from running ahead of real time.

use std::{thread, time::Duration};

use retrial_env::WallTime;
use retrial_sim::World;
use rustix::time::{ClockId, Timespec, clock_gettime};

/// How often the two clocks are compared. A message to or from a real process may be delayed by this much.
pub const TICK: Duration = Duration::from_millis(1);

/// Slows the simulation down to real time; never returns.
pub async fn keep_pace(world: World) {
    let began = real_time(ClockId::Monotonic);
    loop {
        world.sleep(TICK).await;
        let passed = Duration::from_nanos(world.now().as_nanos());
        let ahead = passed.saturating_sub(real_time(ClockId::Monotonic) - began);
        #[allow(clippy::disallowed_methods, reason = "this must block the whole simulation")]
        thread::sleep(ahead);
    }
}

/// Returns the host's wall-clock time.
pub fn wall_time() -> WallTime {
    WallTime(real_time(ClockId::Realtime).as_millis() as i64)
}

/// Reads a real clock. Inside a simulation, the clocks of `std` return virtual time.
fn real_time(clock: ClockId) -> Duration {
    let Timespec { tv_sec, tv_nsec } = clock_gettime(clock);
    Duration::new(tv_sec.unsigned_abs(), u32::try_from(tv_nsec).unwrap_or(0))
}
