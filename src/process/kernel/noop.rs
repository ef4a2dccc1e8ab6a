//! No-op calls, which only advance the clock: `gettid`, and a `FUTEX_WAKE` without waiters.
//!
//! glibc makes such a wake after every wait on a condition variable, and a JVM calls `gettid` constantly. The fast path
//! in `trap` handles them only while this crate would resume the same thread anyway, so a run is identical with and
//! without the fast path.

use retrial_trap::{NoopCalls, NoopConditions, Syscall};
use syscalls::Sysno;

use crate::{
    kernel::Kernel,
    limits::FREE_CALLS,
    tasks::{Process, ThreadState},
    time::LocalClock,
    wait::On,
};

/// True if this call site may make no-op calls.
pub(crate) fn may_be_noop(call: &Syscall) -> bool {
    let wakes = call.arguments[1] as i32 == libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
    let number = call.number as i32;
    number == Sysno::gettid.id() || number == Sysno::futex.id() && wakes
}

impl Kernel {
    /// Sets the time up to which the fast path may handle no-op calls: while no other thread can become runnable.
    pub fn allow_noop_calls(&self) {
        if !self.supervisor.has_fast_path() {
            return;
        }
        let awaited =
            self.awaited().filter(|_| !self.tasks.needs_retry && self.observer.is_alive());
        // Events of inotify are collected only in intercepted calls.
        let awaited = awaited.filter(|_| self.inotify.is_empty());
        let is_quiet =
            |process: &Process| process.signals.is_empty() && !process.timers.has_other_deadlines();
        let awaited = awaited.filter(|_| self.tasks.processes.iter().all(is_quiet));
        let conditions = awaited.as_deref().map(|awaited| {
            let steady = self.clock.steady_until(self.env.clock.as_ref());
            let undisturbed = self.next_deadline().unwrap_or(u64::MAX);
            NoopConditions {
                until: LocalClock::for_program(steady.min(undisturbed)),
                call_time: self.clock.call_time(),
                thread: self.thread().virtual_tid,
                free_calls: FREE_CALLS,
                awaited,
            }
        });
        self.supervisor.set_noop(conditions);
    }

    /// Returns the futex addresses that other threads wait on; `None` if any other thread is not blocked.
    fn awaited(&self) -> Option<Vec<u64>> {
        let mut addresses = Vec::with_capacity(self.tasks.threads.len());
        for thread in self.tasks.threads.iter().filter(|thread| thread.id != self.thread().id) {
            let ThreadState::Blocked(_, wait) = &thread.state else { return None };
            if let On::Futex(futex) = wait.on {
                addresses.push(futex.key.address);
            }
        }
        Some(addresses)
    }

    /// Accounts for the calls that the fast path handled as if they had been intercepted.
    pub fn charge_noop_calls(&mut self) {
        if let Some(NoopCalls { count, ended }) = self.supervisor.take_noop_calls() {
            let passed = self.clock.charge_calls(LocalClock::from_program(ended), count);
            self.thread_mut().cpu_time += passed;
        }
    }
}
