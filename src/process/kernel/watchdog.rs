//! Detects a program that has stopped making intercepted calls, and would block the simulation forever.

use std::time::Duration;

use retrial_trap::Pid;

use crate::{calls, files};

/// How often the watchdog checks a program that makes no calls, in real time.
pub(crate) const LOOK_EVERY: Duration = Duration::from_secs(1);

/// A thread that is blocked in the host kernel for this many checks is considered deadlocked: it waits for a thread
/// that cannot be scheduled before it yields.
const LOOKS_AT_A_SLEEPER: u32 = 3;

/// The limit on CPU time between two intercepted calls. The whole simulation waits meanwhile.
const LONGEST_TURN: Duration = Duration::from_secs(10);

/// The limit on the real time of a passed-through call, such as a read from a slow disk.
const LONGEST_CALL: Duration = Duration::from_secs(60);

/// The state of the watchdog during one turn. Checked every [`LOOK_EVERY`] of real time.
#[derive(Default)]
pub(crate) struct Patience {
    looks: u32,
    /// The number of consecutive checks that found the running thread blocked in the host kernel.
    asleep: u32,
    /// The program's CPU time at the first check.
    computed: Option<Duration>,
}

impl Patience {
    /// Checks the running thread, given by its process and thread id. The error says which limit it has exceeded.
    pub fn check(&mut self, running: Option<(Pid, Pid)>) -> Result<(), String> {
        let computed = running.map_or(Duration::ZERO, |(process, _)| files::cpu_time(process));
        let since = *self.computed.get_or_insert(computed);
        self.looks += 1;
        let call = running.and_then(|(process, thread)| files::sleeps_in(process, thread));
        self.asleep = if call.is_some() { self.asleep + 1 } else { 0 };
        if let Some(call) = call.filter(|_| self.asleep == LOOKS_AT_A_SLEEPER) {
            let name = calls::name(call);
            return Err(format!(
                "it waits in the system call {name}, for a lock on a file or for a named pipe. These are not simulated"
            ));
        }
        let is_stuck = computed - since < LOOK_EVERY && self.looks * LOOK_EVERY > LONGEST_CALL;
        if is_stuck || computed - since > LONGEST_TURN {
            return Err("it computed for 10 s, or waited for a minute, without a system call that is simulated".into());
        }
        Ok(())
    }
}
