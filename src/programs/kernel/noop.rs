//! No-op calls, which only advance the clock: `gettid`, and a `FUTEX_WAKE` without waiters.
//!
//! glibc makes such a wake after every wait on a condition variable, and a JVM calls `gettid` constantly. The fast path
//! in `trap` handles them only while this crate would resume the same thread anyway, so a run is identical with and
//! without the fast path.

use retrial_trap::{NoopCalls, NoopConditions};

use crate::{
    kernel::Kernel,
    limits::FREE_CALLS,
    tasks::{Process, ThreadState},
    time::LocalClock,
    wait::On,
};

/// Sets the time up to which the fast path may handle no-op calls: while no other thread can become runnable.
pub(crate) fn allow_calls(kernel: &Kernel) {
    if !kernel.supervisor.has_fast_path() {
        return;
    }
    let awaited = awaited(kernel)
        .filter(|_| !kernel.tasks.needs_retry && kernel.reporter.observer.is_alive());
    // Events of inotify are collected only in intercepted calls.
    let awaited = awaited.filter(|_| kernel.fs.inotify.is_empty());
    let is_quiet =
        |process: &Process| process.signals.is_empty() && !process.timers.has_other_deadlines();
    let awaited = awaited.filter(|_| kernel.tasks.processes.iter().all(is_quiet));
    let conditions = awaited.as_deref().map(|awaited| {
        let steady = kernel.clock.steady_until(kernel.machine.env.clock.as_ref());
        let undisturbed = kernel.next_deadline().unwrap_or(u64::MAX);
        NoopConditions {
            until: LocalClock::for_program(steady.min(undisturbed)),
            call_time: kernel.clock.call_time(),
            thread: kernel.thread().virtual_tid,
            free_calls: FREE_CALLS,
            awaited,
        }
    });
    kernel.supervisor.set_noop(conditions);
}

/// Returns the futex addresses that other threads wait on; `None` if any other thread is not blocked.
fn awaited(kernel: &Kernel) -> Option<Vec<u64>> {
    let mut addresses = Vec::with_capacity(kernel.tasks.threads.len());
    for thread in kernel.tasks.threads.iter().filter(|thread| thread.id != kernel.thread().id) {
        let ThreadState::Blocked(_, wait) = &thread.state else { return None };
        if let On::Futex(futex) = wait.on {
            addresses.push(futex.key.address);
        }
    }
    Some(addresses)
}

/// Accounts for the calls that the fast path handled as if they had been intercepted.
pub(crate) fn charge_calls(kernel: &mut Kernel) {
    if let Some(NoopCalls { count, ended }) = kernel.supervisor.take_noop_calls() {
        let passed = kernel.clock.charge_calls(LocalClock::from_program(ended), count);
        kernel.thread_mut().cpu_time += passed;
    }
}
