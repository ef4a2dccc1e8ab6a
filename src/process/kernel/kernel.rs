//! The scheduler: the processes and threads of a program, and which thread runs next.

use std::{
    future::Future,
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use rand::{Rng as _, RngExt as _};
use rand_chacha::ChaCha8Rng;
use retrial_env::{BoxFuture, Env};
use retrial_trap::{
    ClockPage, ExitStatus, Launch, MAX_CLOCK_SPIN, Notification, Supervisor, Syscall,
};

use crate::{
    FileObserver, Hosts, Observer, Output, OutputLimit, Program, Reaper, Termination, Writer,
    abi::arguments::Fd,
    calls,
    descriptors::ObjectId,
    disk::{Disk, SyncWait},
    errno::Errno,
    fifos::Fifos,
    file_changes::FileChanges,
    inotify::Instances,
    ipc::Ipc,
    limits::{FREE_CALLS, MAX_FILE_BYTES, Stop},
    locks::Locks,
    memory::Memory,
    metadata::OwnFiles,
    noop::may_be_noop,
    numbers::{self, Numbers},
    objects::Objects,
    policy::Reported,
    sandbox::Sandbox,
    sockets::Sockets,
    strace::Strace,
    tasks::{Process, Tasks, Thread, ThreadState},
    time::{LocalClock, SYSCALL_COST},
    turns::Writers,
    wait::{On, Outcome},
    watchdog::Watchdog,
};

/// The size of the working directory is checked once in this many calls.
const CALLS_BETWEEN_SIZE_CHECKS: u64 = 200_000;

/// The simulated kernel of one program: handles its system calls in the time of its machine. As a future, it completes
/// when the program exits.
pub(crate) struct Kernel {
    pub env: Env,
    pub host: String,
    pub hosts: Arc<Hosts>,
    pub observer: Arc<dyn Observer>,
    pub file_observer: Option<Arc<dyn FileObserver>>,
    pub file_changes: FileChanges,
    pub writers: Writers,
    pub supervisor: Supervisor,
    /// Started with the first child process. Until then, `PR_SET_PDEATHSIG` is enough to kill the program when this
    /// process dies.
    pub reaper: Option<Reaper>,
    pub tasks: Tasks,
    /// The number of futex waits so far, which orders the waiters.
    pub waits: u64,
    pub sockets: Sockets,
    pub clock: LocalClock,
    pub objects: Objects,
    pub fifos: Fifos,
    pub locks: Locks,
    pub inotify: Instances,
    /// The call that is being handled, through which placeholders are installed.
    pub call: Option<Syscall>,
    /// Wakes this future.
    pub waker: Waker,
    pub disk: Option<Disk>,
    pub syncs: Vec<SyncWait>,
    /// The source of the program's random bytes.
    pub random: ChaCha8Rng,
    /// Picks the next thread to run.
    schedule: ChaCha8Rng,
    pause: Option<BoxFuture<'static, ()>>,
    shutdown_signal: Option<BoxFuture<'static, ()>>,
    is_shutting_down: bool,
    /// When all blocked calls were last retried. A timerfd that had expired by then is no reason to wake.
    retried_at: u64,
    /// Identifies the last deadlock that was reported.
    pub deadlocked_at: Option<u64>,
    exit: Option<ExitStatus>,
    pub sandbox: Arc<Sandbox>,
    pub ipc: Ipc,
    pub own_files: OwnFiles,
    pub reported: Reported,
    /// `None` unless the observer traces the program.
    pub strace: Option<Strace>,
    printed: OutputLimit,
    calls: u64,
    /// [`Program::timer_slack`], in nanoseconds.
    timer_slack: Option<u64>,
    /// [`Observer::runs_on_after_wake`].
    runs_on_after_wake: bool,
}

/// Reported if address space layout randomisation cannot be disabled, which Docker's default profile forbids.
const ASLR_WARNING: &str = "has other addresses in each run, because this container forbids the system call \
                               personality (docker run --security-opt seccomp=unconfined allows it)";

impl Kernel {
    /// Starts the program.
    pub fn start(
        env: Env,
        program: &Program,
        names: Arc<Hosts>,
        observer: Arc<dyn Observer>,
        shutdown_signal: BoxFuture<'static, ()>,
    ) -> io::Result<Kernel> {
        let mut arguments = vec![program.file.clone().into_os_string()];
        arguments.extend(program.arguments.iter().map(Into::into));
        let file_observer = observer.file_observer();
        let filter = calls::filter(program.disk.is_some(), file_observer.is_some());
        program.disk.iter().try_for_each(|disk| disk.boot(program))?;
        let (supervisor, sandbox) = Sandbox::start(program, &names.hosts_file(None), |confined| {
            Supervisor::start(&Launch {
                program: confined.file,
                arguments: &arguments,
                environment: &confined.program.environment,
                root: confined.root,
                directory: confined.directory,
                writable: confined.writable,
                max_file_bytes: MAX_FILE_BYTES,
                filter: &filter,
            })
        })?;
        let sandbox = Arc::new(sandbox);
        if !supervisor.is_aslr_disabled() {
            observer.on_escape(ASLR_WARNING);
        }
        let first = supervisor.first();
        Ok(Kernel {
            host: program.host.clone(),
            hosts: names,
            strace: observer.traces().then(Strace::default),
            file_observer,
            file_changes: FileChanges::default(),
            writers: Writers::default(),
            runs_on_after_wake: observer.runs_on_after_wake(),
            observer,
            supervisor,
            reaper: None,
            tasks: Tasks::new(first),
            waits: 0,
            sockets: Sockets::default(),
            clock: LocalClock::new(env.clock.as_ref()),
            objects: Objects::new(),
            fifos: Fifos::default(),
            locks: Locks::default(),
            inotify: Instances::default(),
            call: None,
            waker: Waker::noop().clone(),
            disk: program.disk.as_ref().map(|disk| disk.mount(&sandbox)).transpose()?,
            syncs: Vec::new(),
            random: env.rng.stream("program/random"),
            schedule: env.rng.stream("program/threads"),
            env,
            pause: None,
            shutdown_signal: Some(shutdown_signal),
            is_shutting_down: false,
            retried_at: 0,
            deadlocked_at: None,
            exit: None,
            sandbox,
            ipc: Ipc::default(),
            own_files: OwnFiles::default(),
            reported: Reported::default(),
            printed: OutputLimit::default(),
            calls: 0,
            timer_slack: program.timer_slack.map(|it| it.as_nanos().try_into().unwrap_or(u64::MAX)),
        })
    }

    pub fn thread(&self) -> &Thread {
        self.tasks.thread()
    }

    pub fn thread_mut(&mut self) -> &mut Thread {
        self.tasks.thread_mut()
    }

    pub fn process(&self) -> &Process {
        self.tasks.process()
    }

    pub fn process_mut(&mut self) -> &mut Process {
        self.tasks.process_mut()
    }

    pub fn memory(&self) -> Memory {
        self.tasks.memory()
    }

    pub fn call(&self) -> Result<&Syscall, Errno> {
        self.call.as_ref().ok_or(Errno(libc::ESRCH))
    }

    pub fn numbers(&self) -> Numbers<'_> {
        let process = self.process();
        Numbers {
            supervisor: &self.supervisor,
            process: process.id,
            descriptors: &process.descriptors,
        }
    }

    /// Looks up a virtual descriptor; `EBADF` if it is not open.
    pub fn object(&self, fd: Fd) -> Result<ObjectId, Errno> {
        Ok(self.process().descriptors.get(fd).ok_or(Errno(libc::EBADF))?.object)
    }

    pub fn is_host_fd(&self, fd: Fd) -> bool {
        self.numbers().is_host(fd)
    }

    pub fn is_open_on_host(&self, fd: Fd) -> bool {
        self.numbers().is_open_on_host(fd)
    }

    /// Returns this future's waker, to be registered with whatever a thread blocks on.
    pub fn waker(&self) -> Waker {
        self.waker.clone()
    }

    /// Runs the program until it exits or all of its threads are blocked.
    fn run_until_blocked(&mut self) -> Result<Poll<Termination>, Stop> {
        loop {
            let has_run = self.wait_until_stopped()?;
            let writer = has_run.then(|| self.show_turn()).flatten();
            if let Some(exit) = self.exit {
                return Ok(Poll::Ready(self.termination(exit)));
            }
            if !self.observer.is_alive() {
                // The machine has stopped and will drop this future shortly.
                return Ok(Poll::Pending);
            }
            self.handle_new_calls();
            self.show_write(writer);
            if let Some(excess) = self.printed.excess() {
                return Err(Stop::Limit(excess));
            }
            self.calls += 1;
            if self.calls.is_multiple_of(CALLS_BETWEEN_SIZE_CHECKS) {
                self.check_directory_size()?;
            }
            self.poll_shutdown()?;
            self.expire_timers();
            if let Some(time) = self.clock.is_ahead(self.env.clock.as_ref()) {
                if self.pause_until(time).is_pending() {
                    return Ok(Poll::Pending);
                }
                continue;
            }
            self.retry_blocked_calls();
            if self.route_signals() {
                continue;
            }
            match self.pick_runnable() {
                // Its next change of a directory would reach a disk that has already lost its power.
                Some(_) if self.disk.is_some() && !self.observer.is_alive() => {}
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
        while self.exit.is_none() && self.is_running() {
            has_run = true;
            let notification = numbers::next_notification(&mut self.supervisor, &self.tasks)?;
            if let Some(Notification::Syscall(call)) = &notification
                && self.pass_transparently(call)?
            {
                transparent_calls += 1;
                if transparent_calls.is_multiple_of(CALLS_BETWEEN_SIZE_CHECKS) {
                    self.check_running(&mut watchdog)?;
                }
                continue;
            }
            if notification.is_some() {
                self.charge_noop_calls();
            }
            match notification {
                Some(Notification::Syscall(call)) if self.keeps_turn(&call) => {
                    self.handle_free_call(&call)?
                }
                Some(Notification::Syscall(call)) => self.on_syscall(call)?,
                Some(Notification::Exited(process)) => self.on_process_exit(process)?,
                None => self.check_running(&mut watchdog)?,
            }
        }
        self.after_pass_through()?;
        if has_run && self.exit.is_none() {
            self.read_clocks();
        }
        Ok(has_run)
    }

    /// Checks the limits on a turn that is taking long.
    fn check_running(&mut self, watchdog: &mut Watchdog) -> Result<(), Stop> {
        let running = self.tasks.threads.iter().find(|it| matches!(it.state, ThreadState::Running));
        let running = running.map(|it| (it.process, it.id));
        watchdog.check(running).map_err(Stop::Limit)?;
        if running.is_none() {
            self.forget_failed_clone();
        }
        self.check_directory_size()
    }

    /// True if this is a free call within the turn's budget, so that its thread continues without rescheduling.
    fn keeps_turn(&self, call: &Syscall) -> bool {
        self.supervisor.free_calls() > 0
            && calls::is_free(call.number)
            && !self.may_unblock_signal(call)
    }

    fn handle_free_call(&mut self, call: &Syscall) -> io::Result<()> {
        self.after_pass_through()?;
        let left = self.supervisor.free_calls().saturating_sub(1);
        self.supervisor.set_free_calls(left);
        if left == 0 {
            self.clock.now += FREE_CALLS * SYSCALL_COST;
        }
        self.supervisor.patch_call_site(self.thread().process, call);
        self.trace(call);
        let outcome = self.dispatch(call).map(|outcome| self.through_disk(call, outcome));
        self.allow_noop_calls();
        match outcome {
            Ok(Outcome::Return(value)) => self.supervisor.complete(call, value),
            Err(Errno(error)) => self.supervisor.complete(call, -i64::from(error)),
            Ok(Outcome::PassThrough) => self.supervisor.pass_through(call),
            // The open of a FIFO.
            Ok(Outcome::Block(wait)) => {
                self.thread_mut().state = ThreadState::Blocked(*call, wait);
                Ok(())
            }
            Ok(other) => unreachable!("a free call cannot have the outcome {other:?}"),
        }
    }

    fn is_running(&self) -> bool {
        !self.tasks.pending_clones.is_empty()
            || self.tasks.threads.iter().any(|thread| matches!(thread.state, ThreadState::Running))
    }

    fn on_syscall(&mut self, call: Syscall) -> Result<(), Errno> {
        if !self.tasks.threads.iter().any(|thread| thread.id == call.thread) {
            self.on_new_thread(call.thread)?;
        }
        let caller = self.tasks.threads.iter_mut().find(|thread| thread.id == call.thread);
        if let Some(caller) = caller {
            caller.state = ThreadState::Intercepted(call);
        }
        if self.tasks.new_thread.is_some() && !self.is_running() {
            self.translate_new_thread();
        }
        Ok(())
    }

    /// Advances the local clock by the time that the program's vDSO clock reads and its call have taken.
    fn read_clocks(&mut self) {
        let reached = LocalClock::from_program(self.supervisor.clock());
        let passed = self.clock.charge_call(reached);
        if let Some(thread) = self.tasks.threads.get_mut(self.tasks.current) {
            thread.cpu_time += passed;
            if passed > MAX_CLOCK_SPIN {
                self.clock.spinner = Some(thread.id);
            }
        }
    }

    /// True once the program has exceeded the limits on its output, so that it will be stopped.
    pub fn has_printed_too_much(&self) -> bool {
        self.printed.excess().is_some()
    }

    /// Forwards the program's output to the observer.
    pub fn print(&mut self, output: Output, bytes: &[u8]) {
        self.printed.add(bytes);
        let by = Writer { process: self.process().virtual_pid, thread: self.thread().virtual_tid };
        self.observer.on_output(by, output, bytes);
    }

    /// Handles all new calls in thread order. After a clone there are two, and their arrival order is not
    /// deterministic.
    fn handle_new_calls(&mut self) {
        for index in 0..self.tasks.threads.len() {
            if let ThreadState::Intercepted(call) = self.tasks.threads[index].state {
                if may_be_noop(&call) {
                    self.supervisor.patch_call_site(self.tasks.threads[index].process, &call);
                }
                self.tasks.threads[index].called_at = self.clock.now;
                self.tasks.current = index;
                self.trace(&call);
                self.handle_call(index, call);
            }
        }
    }

    pub fn handle_call(&mut self, index: usize, call: Syscall) {
        self.tasks.current = index;
        let state = match self.dispatch(&call) {
            Ok(Outcome::Block(wait)) => ThreadState::Blocked(call, wait),
            Ok(outcome) => ThreadState::Runnable(call, outcome),
            Err(Errno(error)) => ThreadState::Runnable(call, Outcome::Return(-i64::from(error))),
        };
        tracing::trace!(
            at = self.clock.now,
            thread = self.tasks.threads[index].virtual_tid,
            call = calls::name(call.number),
            arguments = ?call.arguments,
            ?state,
        );
        self.tasks.threads[index].state = state;
        if let Some(slack) = self.timer_slack {
            self.tasks.threads[index].apply_slack(&call, self.clock.now, slack);
        }
    }

    /// Times out expired waits, and retries blocked calls that may now complete.
    fn retry_blocked_calls(&mut self) {
        let now = self.clock.now;
        let needs_retry = std::mem::take(&mut self.tasks.needs_retry);
        if needs_retry {
            self.retried_at = now;
        }
        for index in 0..self.tasks.threads.len() {
            let thread = &mut self.tasks.threads[index];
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
                self.handle_call(index, call);
                self.tasks.threads[index].previous_wait = None;
            }
            if has_timed_out {
                self.tasks.threads[index].unblock(wait.timeout_result);
            }
        }
    }

    /// Checks, just before a thread is resumed, that the lock which it is about to take is still free. If another has
    /// taken it meanwhile, the thread blocks again, and the result is true.
    fn has_lost_lock(&mut self, index: usize) -> bool {
        let ThreadState::Runnable(call, Outcome::PassThrough) = self.tasks.threads[index].state
        else {
            return false;
        };
        if i64::from(call.number) != libc::SYS_fcntl || call.arguments[1] as i32 != libc::F_SETLKW {
            return false;
        }
        self.handle_call(index, call);
        matches!(self.tasks.threads[index].state, ThreadState::Blocked(..))
    }

    /// Picks a runnable thread at random.
    fn pick_runnable(&mut self) -> Option<usize> {
        let threads = self.tasks.threads.iter().enumerate();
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
        self.tasks.current = index;
        let thread = &mut self.tasks.threads[index];
        let ThreadState::Runnable(call, outcome) =
            std::mem::replace(&mut thread.state, ThreadState::Running)
        else {
            unreachable!("only a runnable thread is scheduled");
        };
        self.supervisor.set_clock(self.clock_page());
        // After any other outcome two threads may run at once, and which of them calls first is not deterministic.
        let runs_alone = matches!(outcome, Outcome::Return(_) | Outcome::PassThrough);
        self.supervisor.set_free_calls(if runs_alone { FREE_CALLS } else { 0 });
        self.supervisor.set_pid(self.process().virtual_pid);
        self.allow_noop_calls();
        match self.through_disk(&call, outcome) {
            Outcome::Return(value) => self.respond(&call, Some(value))?,
            Outcome::PassThrough => self.respond(&call, None)?,
            Outcome::Clone(pending) => self.run_clone(pending, &call)?,
            Outcome::Execve => self.execve(&call)?,
            Outcome::SharedMemory => self.run_shm(&call)?,
            Outcome::ExitThread => self.exit_thread(&call)?,
            Outcome::ExitGroup => self.exit_group(&call)?,
            Outcome::Block(_) => unreachable!("a blocked thread is not runnable"),
        }
        Ok(())
    }

    /// Returns the current state of the program's clocks.
    pub fn clock_page(&self) -> ClockPage {
        self.clock.page(
            self.env.clock.as_ref(),
            self.tasks.threads.get(self.tasks.current).map(|it| it.id),
        )
    }

    /// Waits for the earliest deadline or for network activity.
    fn idle(&mut self) -> Poll<()> {
        if self.tasks.needs_retry {
            return Poll::Ready(());
        }
        let now = self.clock.now;
        self.clock.spinner = None;
        self.observer
            .on_idle(&mut self.tasks.threads.iter().filter_map(|thread| thread.timer(now)));
        let deadline = self.next_deadline();
        if deadline.is_none() {
            self.check_deadlock();
        }
        // Each blocked call registered the waker when it was handled.
        self.pause_until(deadline.unwrap_or(u64::MAX))
    }

    /// Returns the earliest deadline of any wait or timer.
    pub fn next_deadline(&self) -> Option<u64> {
        let deadlines = self.tasks.threads.iter().filter_map(|thread| match &thread.state {
            ThreadState::Blocked(_, wait) if !thread.is_stopped => wait.deadline,
            _ => None,
        });
        let timers = self.tasks.processes.iter().flat_map(|process| process.timers.deadlines());
        deadlines.chain(self.objects.next_timer(self.retried_at)).chain(timers).min()
    }

    /// Yields to the simulation until `time` on the machine's clock.
    fn pause_until(&mut self, time: u64) -> Poll<()> {
        self.clock.catch_up(self.env.clock.as_ref());
        if self.env.clock.now().as_nanos() >= time {
            self.pause = None;
            self.tasks.needs_retry = true;
            return Poll::Ready(());
        }
        let deadline = retrial_env::Instant::from_nanos(time);
        let mut pause = self.env.clock.sleep_until(deadline);
        let result = pause.as_mut().poll(&mut Context::from_waker(&self.waker));
        self.pause = Some(pause);
        if result.is_ready() {
            self.clock.catch_up(self.env.clock.as_ref());
        }
        result
    }

    /// Sends `SIGTERM` once the machine has requested a shutdown.
    fn poll_shutdown(&mut self) -> Result<(), Errno> {
        let Some(shutdown_signal) = &mut self.shutdown_signal else { return Ok(()) };
        if shutdown_signal.as_mut().poll(&mut Context::from_waker(&self.waker)).is_ready() {
            self.shutdown_signal = None;
            self.is_shutting_down = true;
            self.signal_process(self.supervisor.first(), libc::SIGTERM)?;
        }
        Ok(())
    }

    /// Records the program's exit status.
    pub fn set_exit_status(&mut self, exit: ExitStatus) {
        self.exit = Some(exit);
    }

    /// Returns `length` bytes from the program's random stream.
    pub fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        self.random.fill_bytes(&mut bytes);
        bytes
    }
}

impl Future for Kernel {
    type Output = Termination;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Termination> {
        let kernel = self.get_mut();
        kernel.waker = context.waker().clone();
        // Whatever woke this future may have made a descriptor ready.
        kernel.tasks.needs_retry = true;
        kernel.stamp_written_files();
        kernel.clock.catch_up(kernel.env.clock.as_ref());
        kernel.run_until_blocked().unwrap_or_else(|stop| {
            Poll::Ready(Termination::Failed(match stop {
                Stop::Limit(sentence) => sentence,
                Stop::Host(Errno(error)) => io::Error::from_raw_os_error(error).to_string(),
            }))
        })
    }
}
