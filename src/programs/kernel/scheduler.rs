//! The run loop: waits for the end of a turn, has its call handled, and picks the thread that runs next.

mod inspect;

use std::{
    future::Future,
    io,
    pin::Pin,
    task::{Context, Poll},
};

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use retrial_env::BoxFuture;
use retrial_trap::{ExitStatus, MAX_CLOCK_SPIN, Notification, Pid, Syscall};

use crate::{
    Termination,
    calls::{self, may_be_noop},
    deadlock::Deadlocks,
    errno::Errno,
    kernel::Kernel,
    limits::{FREE_CALLS, Stop},
    noop, numbers, routing,
    strace::Strace,
    tasks::{Thread, ThreadState},
    time::{LocalClock, SYSCALL_COST},
    wait::{On, Outcome},
    watchdog::Watchdog,
};

/// The size of the working directory is checked once in this many calls.
const CALLS_BETWEEN_SIZE_CHECKS: u64 = 200_000;

/// The progress of [`crate::Observer::inspection_signal`].
enum Inspection {
    Unwanted,
    Awaited(BoxFuture<'static, ()>),
    /// With the thread in whose call it became due, if any.
    Due(Option<Pid>),
    Done,
}

/// Runs a program. As a future, it completes when the program exits.
pub(crate) struct Scheduler {
    kernel: Kernel,
    deadlocks: Deadlocks,
    /// Picks the next thread to run.
    schedule: ChaCha8Rng,
    pause: Option<BoxFuture<'static, ()>>,
    shutdown_signal: Option<BoxFuture<'static, ()>>,
    is_shutting_down: bool,
    inspection: Inspection,
    exit: Option<ExitStatus>,
    /// `None` unless the observer traces the program.
    strace: Option<Strace>,
    calls: u64,
    /// True if no other thread runs during the current turn.
    runs_alone: bool,
    /// [`crate::Observer::runs_on_after_wake`].
    runs_on_after_wake: bool,
}

impl Scheduler {
    pub fn new(mut kernel: Kernel, shutdown_signal: BoxFuture<'static, ()>) -> Self {
        kernel.observe_files(|it| it.show_first_files());
        Scheduler {
            deadlocks: Deadlocks::default(),
            schedule: kernel.machine.env.rng.stream("program/threads"),
            pause: None,
            shutdown_signal: Some(shutdown_signal),
            is_shutting_down: false,
            inspection: kernel
                .reporter
                .observer
                .inspection_signal()
                .map_or(Inspection::Unwanted, Inspection::Awaited),
            exit: None,
            strace: kernel
                .reporter
                .observer
                .traces()
                .then(|| Strace::new(kernel.sandbox.clone(), kernel.reporter.observer.clone())),
            calls: 0,
            runs_alone: false,
            runs_on_after_wake: kernel.reporter.observer.runs_on_after_wake(),
            kernel,
        }
    }

    /// Runs the program until it exits or all of its threads are blocked.
    fn run_until_blocked(&mut self) -> Result<Poll<Termination>, Stop> {
        loop {
            let has_run = self.wait_until_stopped()?;
            let writer = has_run.then(|| self.kernel.observe_files(|it| it.show_turn())?).flatten();
            if let Some(exit) = self.exit {
                return Ok(Poll::Ready(self.termination(exit)));
            }
            if !self.kernel.reporter.observer.is_alive() {
                // The machine has stopped and will drop this future shortly.
                return Ok(Poll::Pending);
            }
            self.poll_inspection(None);
            self.handle_new_calls();
            if let Inspection::Due(caller) = self.inspection {
                self.inspection = Inspection::Done;
                let dumps = self.inspect(caller);
                self.kernel.reporter.observer.on_stacks(dumps);
                return Ok(Poll::Pending);
            }
            self.kernel.observe_files(|it| it.show_write(writer));
            if let Some(excess) = self.kernel.reporter.excess() {
                return Err(Stop::Limit(excess));
            }
            self.calls += 1;
            if self.calls.is_multiple_of(CALLS_BETWEEN_SIZE_CHECKS) {
                self.kernel.sandbox.check_directory_size()?;
            }
            self.poll_shutdown()?;
            self.kernel.expire_timers();
            if let Some(time) = self.kernel.clock.is_ahead(self.kernel.machine.env.clock.as_ref()) {
                if self.pause_until(time).is_pending() {
                    return Ok(Poll::Pending);
                }
                continue;
            }
            self.retry_blocked_calls();
            if self.kernel.route_signals() {
                continue;
            }
            match self.pick_runnable() {
                // Its next change of a directory would reach a disk that has already lost its power.
                Some(_)
                    if self.kernel.fs.disk.is_some()
                        && !self.kernel.reporter.observer.is_alive() => {}
                Some(thread) if self.has_lost_lock(thread) => {}
                Some(thread) => self.resume(thread)?,
                None => {
                    if self.idle().is_pending() {
                        return Ok(Poll::Pending);
                    }
                }
            }
        }
    }

    fn termination(&self, exit: ExitStatus) -> Termination {
        match exit {
            ExitStatus::Signal(libc::SIGTERM) if self.is_shutting_down => Termination::ShutDown,
            ExitStatus::Signal(libc::SIGXFSZ) => {
                Termination::Failed("it wrote more than 1 GiB into one file".into())
            }
            ExitStatus::Signal(signal) => Termination::Killed(signal),
            ExitStatus::Code(_) if self.is_shutting_down => Termination::ShutDown,
            ExitStatus::Code(code) => Termination::Exited(code),
        }
    }

    /// Blocks, in real time, until every thread has stopped in an intercepted call. Returns false if none was running.
    fn wait_until_stopped(&mut self) -> Result<bool, Stop> {
        let mut watchdog = Watchdog::default();
        let mut has_run = false;
        let mut transparent_calls = 0_u64;
        while self.exit.is_none() && self.kernel.tasks.is_running() {
            has_run = true;
            let notification =
                numbers::next_notification(&mut self.kernel.supervisor, &self.kernel.tasks)?;
            if let Some(Notification::Syscall(call)) = &notification
                && self.stops_before(call)?
            {
                self.kernel.tasks.on_syscall(*call, self.kernel.clock.now)?;
                continue;
            }
            if let Some(Notification::Syscall(call)) = &notification
                && self.kernel.pass_transparently(call)?
            {
                transparent_calls += 1;
                if transparent_calls.is_multiple_of(CALLS_BETWEEN_SIZE_CHECKS) {
                    self.check_running(&mut watchdog)?;
                }
                continue;
            }
            if notification.is_some() {
                noop::charge_calls(&mut self.kernel);
            }
            match notification {
                Some(Notification::Syscall(call)) if self.keeps_turn(&call) => {
                    self.handle_free_call(&call)?
                }
                Some(Notification::Syscall(call)) => {
                    self.kernel.tasks.on_syscall(call, self.kernel.clock.now)?
                }
                Some(Notification::Exited(process)) => {
                    self.exit = self.kernel.on_process_exit(process)?
                }
                None => self.check_running(&mut watchdog)?,
            }
        }
        self.kernel.after_pass_through()?;
        if has_run && self.exit.is_none() {
            self.read_clocks();
        }
        Ok(has_run)
    }

    /// Shows the files before a call that changes another one, since a turn may have many of those. Returns true if a step has
    /// stopped the machine at what was shown, so that the call must not take effect.
    fn stops_before(&mut self, call: &Syscall) -> io::Result<bool> {
        let change =
            self.runs_alone.then(|| self.kernel.observe_files(|it| it.next_change(call))?);
        let Some(change) = change.flatten() else { return Ok(false) };
        self.kernel.after_pass_through()?;
        self.kernel.observe_files(|it| it.show_before(change));
        Ok(!self.kernel.reporter.observer.is_alive())
    }

    /// Checks the limits on a turn that is taking long.
    fn check_running(&mut self, watchdog: &mut Watchdog) -> Result<(), Stop> {
        let kernel = &mut self.kernel;
        let running =
            kernel.tasks.threads.iter().find(|it| matches!(it.state, ThreadState::Running));
        let running = running.map(|it| (it.process, it.id));
        watchdog.check(running).map_err(Stop::Limit)?;
        if running.is_none() {
            kernel.tasks.forget_failed_clone();
        }
        kernel.sandbox.check_directory_size()
    }

    /// True if this is a free call within the turn's budget, so that its thread continues without rescheduling.
    fn keeps_turn(&self, call: &Syscall) -> bool {
        self.kernel.supervisor.free_calls() > 0
            && calls::is_free(call.number)
            && !routing::may_unblock_signal(&self.kernel.tasks, call)
    }

    fn handle_free_call(&mut self, call: &Syscall) -> io::Result<()> {
        self.kernel.after_pass_through()?;
        let left = self.kernel.supervisor.free_calls().saturating_sub(1);
        self.kernel.supervisor.set_free_calls(left);
        if left == 0 {
            self.kernel.clock.now += FREE_CALLS * SYSCALL_COST;
        }
        self.kernel.supervisor.patch_call_site(self.kernel.thread().process, call);
        self.trace(call);
        let outcome =
            self.kernel.dispatch(call).map(|outcome| self.kernel.take_effect(call, outcome));
        noop::allow_calls(&self.kernel);
        match outcome {
            Ok(Outcome::Return(value)) => self.kernel.supervisor.complete(call, value),
            Err(Errno(error)) => self.kernel.supervisor.complete(call, -i64::from(error)),
            Ok(Outcome::PassThrough) => self.kernel.supervisor.pass_through(call),
            // The open of a FIFO.
            Ok(Outcome::Block(wait)) => {
                self.kernel.thread_mut().state = ThreadState::Blocked(*call, wait);
                Ok(())
            }
            Ok(other) => unreachable!("a free call cannot have the outcome {other:?}"),
        }
    }

    /// Advances the local clock by the time that the program's vDSO clock reads and its call have taken.
    fn read_clocks(&mut self) {
        let kernel = &mut self.kernel;
        let reached = LocalClock::from_program(kernel.supervisor.clock());
        let passed = kernel.clock.charge_call(reached);
        if let Some(thread) = kernel.tasks.threads.get_mut(kernel.tasks.current) {
            thread.cpu_time += passed;
            if passed > MAX_CLOCK_SPIN {
                kernel.clock.spinner = Some(thread.id);
            }
        }
    }

    /// Handles all new calls in thread order. After a clone there are two, and their arrival order is not
    /// deterministic.
    fn handle_new_calls(&mut self) {
        for index in 0..self.kernel.tasks.threads.len() {
            if let ThreadState::Intercepted(call) = self.kernel.tasks.threads[index].state {
                if may_be_noop(&call) {
                    self.kernel
                        .supervisor
                        .patch_call_site(self.kernel.tasks.threads[index].process, &call);
                }
                self.kernel.tasks.threads[index].called_at = self.kernel.clock.now;
                self.kernel.tasks.current = index;
                self.trace(&call);
                self.kernel.handle_call(index, call);
                self.poll_inspection(Some(call.thread));
            }
        }
    }

    /// `caller` is the only thread that has done anything since the last poll, if there is one.
    fn poll_inspection(&mut self, caller: Option<Pid>) {
        if let Inspection::Awaited(signal) = &mut self.inspection
            && signal.as_mut().poll(&mut Context::from_waker(&self.kernel.machine.waker)).is_ready()
        {
            self.inspection = Inspection::Due(caller);
        }
    }

    /// Times out expired waits, and retries blocked calls that may now complete.
    fn retry_blocked_calls(&mut self) {
        let kernel = &mut self.kernel;
        let now = kernel.clock.now;
        let needs_retry = std::mem::take(&mut kernel.tasks.needs_retry);
        if needs_retry {
            kernel.tasks.retried_at = now;
        }
        for index in 0..kernel.tasks.threads.len() {
            let thread = &mut kernel.tasks.threads[index];
            let ThreadState::Blocked(call, wait) = &thread.state else { continue };
            if thread.is_stopped {
                continue;
            }
            let call = *call;
            let wait = wait.clone();
            let has_timed_out = wait.deadline.is_some_and(|deadline| deadline <= now);
            if matches!(wait.on, On::Io | On::Child | On::Signal) && (needs_retry || has_timed_out)
            {
                thread.previous_wait = Some(wait.clone());
                kernel.handle_call(index, call);
                kernel.tasks.threads[index].previous_wait = None;
            }
            if has_timed_out {
                kernel.tasks.threads[index].unblock(wait.timeout_result);
            }
        }
    }

    /// Checks, just before a thread is resumed, that the lock which it is about to take is still free. If another has
    /// taken it meanwhile, the thread blocks again, and the result is true.
    fn has_lost_lock(&mut self, index: usize) -> bool {
        let ThreadState::Runnable(call, Outcome::PassThrough) =
            self.kernel.tasks.threads[index].state
        else {
            return false;
        };
        if i64::from(call.number) != libc::SYS_fcntl || call.arguments[1] as i32 != libc::F_SETLKW {
            return false;
        }
        self.kernel.handle_call(index, call);
        matches!(self.kernel.tasks.threads[index].state, ThreadState::Blocked(..))
    }

    /// Picks a runnable thread at random.
    fn pick_runnable(&mut self) -> Option<usize> {
        let threads = self.kernel.tasks.threads.iter().enumerate();
        let mut ready = threads.filter(|(_, thread)| {
            matches!(thread.state, ThreadState::Runnable(..)) && !thread.is_stopped
        });
        let is_wake =
            |call: &Syscall| i64::from(call.number) == libc::SYS_futex && may_be_noop(call);
        let has_woken =
            |it: &Thread| matches!(&it.state, ThreadState::Runnable(call, _) if is_wake(call));
        if self.runs_on_after_wake
            && let Some((index, _)) = ready.clone().find(|it| has_woken(it.1))
        {
            return Some(index);
        }
        let place = match ready.clone().count() {
            0 | 1 => 0,
            count => self.schedule.random_range(0..count as u32) as usize,
        };
        ready.nth(place).map(|(index, _)| index)
    }

    /// Resumes a runnable thread by completing its call.
    fn resume(&mut self, index: usize) -> Result<(), Errno> {
        let kernel = &mut self.kernel;
        kernel.tasks.current = index;
        let thread = &mut kernel.tasks.threads[index];
        let ThreadState::Runnable(call, outcome) =
            std::mem::replace(&mut thread.state, ThreadState::Running)
        else {
            unreachable!("only a runnable thread is scheduled");
        };
        kernel.supervisor.set_clock(kernel.clock_page());
        // After any other outcome two threads may run at once, and which of them calls first is not deterministic.
        self.runs_alone = matches!(outcome, Outcome::Return(_) | Outcome::PassThrough);
        kernel.supervisor.set_free_calls(if self.runs_alone { FREE_CALLS } else { 0 });
        kernel.supervisor.set_pid(kernel.process().virtual_pid);
        noop::allow_calls(kernel);
        match kernel.take_effect(&call, outcome) {
            Outcome::Return(value) => {
                routing::respond(&mut kernel.tasks, &mut kernel.supervisor, &call, Some(value))?
            }
            Outcome::PassThrough => {
                routing::respond(&mut kernel.tasks, &mut kernel.supervisor, &call, None)?
            }
            Outcome::Clone(pending) => kernel.run_clone(pending, &call)?,
            Outcome::Execve => kernel.execve(&call)?,
            Outcome::ExitThread => kernel.exit_thread(&call)?,
            Outcome::ExitGroup => kernel.exit_group(&call)?,
            Outcome::Block(_) => unreachable!("a blocked thread is not runnable"),
        }
        Ok(())
    }

    /// Waits for the earliest deadline or for network activity.
    fn idle(&mut self) -> Poll<()> {
        if self.kernel.tasks.needs_retry {
            return Poll::Ready(());
        }
        let now = self.kernel.clock.now;
        self.kernel.clock.spinner = None;
        self.kernel
            .reporter
            .observer
            .on_idle(&mut self.kernel.tasks.threads.iter().filter_map(|thread| thread.timer(now)));
        let deadline = self.kernel.next_deadline();
        if deadline.is_none()
            && let Some(message) = self.deadlocks.check(&self.kernel.tasks, &self.kernel.objects)
        {
            self.kernel.reporter.observer.on_deadlock(&message);
        }
        // Each blocked call registered the waker when it was handled.
        self.pause_until(deadline.unwrap_or(u64::MAX))
    }

    /// Yields to the simulation until `time` on the machine's clock.
    fn pause_until(&mut self, time: u64) -> Poll<()> {
        self.kernel.clock.catch_up(self.kernel.machine.env.clock.as_ref());
        if self.kernel.machine.env.clock.now().as_nanos() >= time {
            self.pause = None;
            self.kernel.tasks.needs_retry = true;
            return Poll::Ready(());
        }
        let deadline = retrial_env::Instant::from_nanos(time);
        let mut pause = self.kernel.machine.env.clock.sleep_until(deadline);
        let result = pause.as_mut().poll(&mut Context::from_waker(&self.kernel.machine.waker));
        self.pause = Some(pause);
        if result.is_ready() {
            self.kernel.clock.catch_up(self.kernel.machine.env.clock.as_ref());
        }
        result
    }

    /// Sends `SIGTERM` once the machine has requested a shutdown.
    fn poll_shutdown(&mut self) -> Result<(), Errno> {
        let Some(shutdown_signal) = &mut self.shutdown_signal else { return Ok(()) };
        if shutdown_signal
            .as_mut()
            .poll(&mut Context::from_waker(&self.kernel.machine.waker))
            .is_ready()
        {
            self.shutdown_signal = None;
            self.is_shutting_down = true;
            self.kernel.tasks.signal_process(self.kernel.supervisor.first(), libc::SIGTERM)?;
        }
        Ok(())
    }

    fn trace(&mut self, call: &Syscall) {
        if let Some(strace) = &mut self.strace {
            strace.trace(self.kernel.thread(), call, self.kernel.clock.now);
        }
    }
}

impl Future for Scheduler {
    type Output = Termination;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Termination> {
        if matches!(self.inspection, Inspection::Done) {
            return Poll::Pending;
        }
        let kernel = &mut self.kernel;
        kernel.machine.waker = context.waker().clone();
        // Whatever woke this future may have made a descriptor ready.
        kernel.tasks.needs_retry = true;
        kernel.metadata().stamp_written_files();
        kernel.clock.catch_up(kernel.machine.env.clock.as_ref());
        self.run_until_blocked().unwrap_or_else(|stop| {
            Poll::Ready(Termination::Failed(match stop {
                Stop::Limit(sentence) => sentence,
                Stop::Host(Errno(error)) => io::Error::from_raw_os_error(error).to_string(),
            }))
        })
    }
}

impl Drop for Scheduler {
    fn drop(&mut self) {
        if let Some(strace) = &mut self.strace {
            strace.trace_last_mappings(&self.kernel.tasks);
        }
        self.kernel.metadata().stamp_last_writes();
    }
}
