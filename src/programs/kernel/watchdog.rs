//! Detects a program that has stopped making intercepted calls, and would block the simulation forever.

use std::time::Duration;

use retrial_trap::Pid;

use crate::{calls, files};

/// How often the watchdog checks a program that makes no calls, in real time.
pub(crate) const WATCHDOG_INTERVAL: Duration = Duration::from_secs(1);

/// A thread that is blocked in the host kernel for this many checks is considered deadlocked: it waits for a thread
/// that cannot be scheduled before it yields.
const MAX_BLOCKED_CHECKS: u32 = 3;

/// The limit on CPU time between two intercepted calls. The whole simulation waits meanwhile. Ordinary work can take
/// more than 10 s, such as repeated garbage collections of a large heap.
const MAX_TURN_CPU_TIME: Duration = Duration::from_secs(30);

/// The limit on the real time of a passed-through call, such as a read from a slow disk.
const MAX_CALL_TIME: Duration = Duration::from_secs(60);

/// The state of the watchdog during one turn. Checked every [`WATCHDOG_INTERVAL`] of real time.
#[derive(Default)]
pub(crate) struct Watchdog {
    checks: u32,
    /// The number of consecutive checks that found the running thread blocked in the host kernel.
    blocked_checks: u32,
    /// The program's CPU time at the first check.
    cpu_time: Option<Duration>,
}

impl Watchdog {
    /// Checks the running thread, given by its process and thread id. The error says which limit it has exceeded.
    pub fn check(&mut self, running: Option<(Pid, Pid)>) -> Result<(), String> {
        let computed = running.map_or(Duration::ZERO, |(process, _)| files::cpu_time(process));
        let since = *self.cpu_time.get_or_insert(computed);
        self.checks += 1;
        let call = running.and_then(|(process, thread)| files::blocked_in(process, thread));
        self.blocked_checks = if call.is_some() { self.blocked_checks + 1 } else { 0 };
        if let Some(call) = call.filter(|_| self.blocked_checks == MAX_BLOCKED_CHECKS) {
            let name = calls::name(call);
            return Err(format!(
                "it waits in the system call {name} for something that is not simulated, such as a named pipe of the host"
            ));
        }
        let is_stuck =
            computed - since < WATCHDOG_INTERVAL && self.checks * WATCHDOG_INTERVAL > MAX_CALL_TIME;
        if is_stuck || computed - since > MAX_TURN_CPU_TIME {
            return Err("it computed for 30 s, or waited for a minute, without a system call that is simulated".into());
        }
        Ok(())
    }
}
