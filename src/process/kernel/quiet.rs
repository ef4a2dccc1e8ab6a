//! Quiet calls: `gettid`, and a `FUTEX_WAKE` that finds no waiting thread.
//!
//! glibc makes such a wake after each wait for a condition, and a JVM asks for the number of its thread all the time. The
//! shortcut of `trap` answers them as long as this crate would only move the clock, and let the same thread go on. So a
//! run is the same with and without the shortcut.

use retrial_trap::{Call, Quiet, QuietCalls};
use syscalls::Sysno;

use crate::{
    kernel::{FREE_CALLS, Kernel, On, ThreadState},
    time::LocalClock,
};

/// True if the code that makes this call may make quiet ones.
pub(crate) fn may_be_quiet(call: &Call) -> bool {
    let wakes = call.arguments[1] as i32 == libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
    let number = call.number as i32;
    number == Sysno::gettid.id() || number == Sysno::futex.id() && wakes
}

impl Kernel {
    /// Tells the shortcut how long the thread that has the turn is the only one that can run.
    pub fn allow_quiet_calls(&self) {
        let awaited = self.awaited().filter(|_| !self.news && self.observer.is_alive());
        let terms = awaited.as_deref().map(|awaited| {
            let steady = self.clock.steady_until(self.env.clock.as_ref());
            let undisturbed = self.next_deadline().unwrap_or(u64::MAX);
            Quiet {
                until: LocalClock::for_program(steady.min(undisturbed)),
                call_time: self.clock.call_time(),
                thread: self.thread().number,
                free_calls: FREE_CALLS,
                awaited,
            }
        });
        self.supervisor.set_quiet(terms);
    }

    /// Returns the addresses of the futexes at which the other threads wait; `None` if one of them does not wait.
    fn awaited(&self) -> Option<Vec<u64>> {
        let mut addresses = Vec::new();
        for thread in self.threads.iter().filter(|thread| thread.id != self.thread().id) {
            let ThreadState::Waiting(_, wait) = &thread.state else { return None };
            if let On::Futex(futex) = wait.on {
                addresses.push(futex.place.address);
            }
        }
        Some(addresses)
    }

    /// Counts the calls that the shortcut has answered as if they had been held.
    pub fn note_quiet_calls(&mut self) {
        if let Some(QuietCalls { count, ended }) = self.supervisor.take_quiet_calls() {
            let passed = self.clock.called_until(LocalClock::from_program(ended), count);
            self.thread_mut().busy += passed;
        }
    }
}
