//! The scheduler: the processes and threads of a program, and which thread runs next.

use std::{
    future::Future,
    io,
    path::PathBuf,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use rand::{Rng as _, RngExt as _};
use rand_chacha::ChaCha8Rng;
use retrial_env::{BoxFuture, Env};
use retrial_trap::{Call, ClockPage, Exit, Happening, Launch, Pid, Supervisor};

use crate::{
    Ending, Names, Observer, Output, Printed, Program, Warden, Writer, calls,
    descriptors::{Descriptors, Objects},
    errno::Errno,
    files,
    futex::Futex,
    processes::{Birth, FIRST_NUMBER},
    quiet::may_be_quiet,
    signals::Alarm,
    status::{self, OwnFiles},
    time::{CALL, LocalClock},
    watchdog::{LOOK_EVERY, Patience},
};

/// The limit on the size of a file, in bytes (`RLIMIT_FSIZE`).
const LARGEST_FILE: u64 = 1 << 30;

/// The limit on the size of the working directory, in bytes.
pub(crate) const LARGEST_FOLDER: u64 = 2 << 30;

/// The size of the working directory is checked once in this many calls.
const CALLS_BETWEEN_LOOKS: u64 = 200_000;

/// The budget of free calls per turn. It is finite so that a thread that polls for a file lets time advance and other
/// threads run.
pub(crate) const FREE_CALLS: u64 = 1_000;

/// The outcome of a system call handler.
#[derive(Clone, Debug)]
pub(crate) enum Reply {
    /// Return this value, or a negated error number.
    Value(i64),
    /// Pass the call through to the host kernel.
    Run,
    /// Pass the call through; it creates a thread or process.
    Bear(Birth),
    /// Reap this child and return its exit status.
    Bury(Pid),
    /// Pass `execve` through and prepare the new image.
    Load,
    /// Terminate the thread (`exit`).
    Leave,
    /// Terminate the process (`exit_group`).
    Exit,
    /// Block the thread. The call is dispatched again whenever it may be able to complete.
    Wait(Wait),
}

/// What a blocked thread is waiting for.
#[derive(Clone, Debug)]
pub(crate) struct Wait {
    pub on: On,
    /// The timeout, in nanoseconds on the machine's clock.
    pub deadline: Option<u64>,
    /// The call's result if it times out.
    pub late: i64,
}

/// The event that wakes a blocked thread before its deadline.
#[derive(Clone, Debug)]
pub(crate) enum On {
    /// None: the thread sleeps until its deadline.
    Time,
    /// A futex wake.
    Futex(Futex),
    /// A change in the readiness of any descriptor.
    News,
    /// The exit of a child process.
    Child,
    /// A signal.
    Signal,
}

#[derive(Debug)]
pub(crate) enum ThreadState {
    /// Executing user code or a passed-through call.
    Running,
    /// Stopped in an intercepted call that has not been handled yet.
    Called(Call),
    /// Runnable: its call has been handled, and it waits for its turn.
    Ready(Call, Reply),
    Waiting(Call, Wait),
    /// Suspended by vfork(2) until this child execs or exits.
    Lent(Pid),
}

#[derive(Debug)]
pub(crate) struct Thread {
    /// The host's thread id.
    pub id: Pid,
    /// The virtual thread id, which the program sees.
    pub number: i32,
    pub process: Pid,
    pub state: ThreadState,
    /// The `clear_child_tid` address, which the kernel zeroes when the thread exits; 0 if there is none.
    pub clears: u64,
    /// Its virtual CPU time, in nanoseconds.
    pub busy: u64,
    /// The time of its last call, in nanoseconds on the machine's clock.
    pub called_at: u64,
    /// When it was created, on the same clock.
    pub started_at: u64,
    /// The previous wait, set while a blocked call is dispatched again, so that the call keeps its deadline.
    pub earlier: Option<Wait>,
    /// The `pollfd` array of its last poll(2), cached while it is blocked.
    pub polled: Vec<u8>,
}

impl Thread {
    /// Makes a blocked thread runnable, with this result for its call.
    pub fn end_wait(&mut self, result: i64) {
        if let ThreadState::Waiting(call, _) = self.state {
            self.state = ThreadState::Ready(call, Reply::Value(result));
        }
    }
}

pub(crate) struct Process {
    pub id: Pid,
    pub number: i32,
    pub parent: Option<Pid>,
    pub descriptors: Descriptors,
    /// True for a zombie: it has exited but has not been reaped.
    pub has_ended: bool,
}

/// The simulated kernel of one program: handles its system calls in the time of its machine. As a future, it completes
/// when the program exits.
pub(crate) struct Kernel {
    pub env: Env,
    pub host: String,
    pub names: Arc<Names>,
    pub observer: Arc<dyn Observer>,
    pub supervisor: Supervisor,
    /// Started with the first child process. Until then, `PR_SET_PDEATHSIG` is enough to kill the program when this
    /// process dies.
    pub warden: Option<Warden>,
    /// In order of creation.
    pub processes: Vec<Process>,
    pub threads: Vec<Thread>,
    /// The index of the current thread, whose call is being handled.
    turn: usize,
    /// Threads and processes that have been cloned but have not made a call yet.
    pub births: Vec<Birth>,
    pub next_number: i32,
    /// The number of futex waits so far, which orders the waiters.
    pub waits: u64,
    /// The last connection number and ephemeral port that were allocated.
    pub connections: u64,
    pub ports: u16,
    pub clock: LocalClock,
    pub objects: Objects,
    /// True if blocked calls must be retried because something they may wait for has changed.
    pub news: bool,
    /// Wakes this future.
    waker: Waker,
    /// Syncs in progress on the simulated disk, by thread.
    pub syncs: Vec<(Pid, BoxFuture<'static, io::Result<()>>)>,
    /// The source of the program's random bytes.
    pub random: ChaCha8Rng,
    /// Picks the next thread to run.
    schedule: ChaCha8Rng,
    pause: Option<BoxFuture<'static, ()>>,
    farewell: Option<BoxFuture<'static, ()>>,
    was_asked_to_end: bool,
    pub alarms: Vec<Alarm>,
    exit: Option<Exit>,
    /// The canonical path of the working directory, where the program may write.
    pub folder: PathBuf,
    pub own_files: OwnFiles,
    printed: Printed,
    calls: u64,
}

/// Why a program cannot continue.
#[derive(Debug)]
pub(crate) enum Stop {
    /// It exceeded a limit. The message is a sentence that begins with "it".
    Limit(String),
    /// A call to the host kernel failed.
    System(Errno),
}

impl From<Errno> for Stop {
    fn from(error: Errno) -> Self {
        Stop::System(error)
    }
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Stop::System(error.into())
    }
}

/// Reported if address space layout randomisation cannot be disabled, which Docker's default profile forbids.
const OTHER_ADDRESSES: &str = "has other addresses in each run, because this container forbids the system call \
                               personality (docker run --security-opt seccomp=unconfined allows it)";

impl Kernel {
    /// Starts the program.
    pub fn start(
        env: Env,
        program: &Program,
        names: Arc<Names>,
        observer: Arc<dyn Observer>,
        farewell: BoxFuture<'static, ()>,
    ) -> io::Result<Kernel> {
        let file = program.path()?;
        let mut arguments = vec![program.file.clone().into_os_string()];
        arguments.extend(program.arguments.iter().map(Into::into));
        let filter = calls::filter(program.has_disk);
        files::make_folder_of_jvms();
        let writable = files::writable(&program.directory);
        let launch = Launch {
            program: &file,
            arguments: &arguments,
            environment: &program.environment,
            directory: &program.directory,
            writable: &writable,
            largest_file: LARGEST_FILE,
            filter: &filter,
        };
        let supervisor = Supervisor::start(&launch)?;
        let folder = program.directory.canonicalize()?;
        status::tell_of_foreign_files(&supervisor, &folder)?;
        if !supervisor.has_same_addresses() {
            observer.escaped(OTHER_ADDRESSES);
        }
        let first = supervisor.first();
        let process = Process {
            id: first,
            number: FIRST_NUMBER,
            parent: None,
            descriptors: Descriptors::standard(),
            has_ended: false,
        };
        let thread = Thread {
            id: first,
            number: FIRST_NUMBER,
            process: first,
            state: ThreadState::Running,
            clears: 0,
            busy: 0,
            called_at: 0,
            started_at: 0,
            earlier: None,
            polled: Vec::new(),
        };
        Ok(Kernel {
            host: program.host.clone(),
            names,
            observer,
            supervisor,
            warden: None,
            processes: vec![process],
            threads: vec![thread],
            turn: 0,
            births: Vec::new(),
            next_number: FIRST_NUMBER + 1,
            waits: 0,
            connections: 0,
            ports: 0,
            clock: LocalClock::new(env.clock.as_ref()),
            objects: Objects::new(),
            news: false,
            waker: Waker::noop().clone(),
            syncs: Vec::new(),
            random: env.rng.stream("program/random"),
            schedule: env.rng.stream("program/threads"),
            env,
            pause: None,
            farewell: Some(farewell),
            was_asked_to_end: false,
            alarms: Vec::new(),
            exit: None,
            folder,
            own_files: OwnFiles::default(),
            printed: Printed::default(),
            calls: 0,
        })
    }

    pub fn thread(&self) -> &Thread {
        &self.threads[self.turn]
    }

    pub fn thread_mut(&mut self) -> &mut Thread {
        &mut self.threads[self.turn]
    }

    pub fn process(&self) -> &Process {
        let process = self.thread().process;
        let found = self.processes.iter().find(|one| one.id == process);
        found.expect("a process outlives its threads")
    }

    pub fn process_mut(&mut self) -> &mut Process {
        let process = self.thread().process;
        let found = self.processes.iter_mut().find(|one| one.id == process);
        found.expect("a process outlives its threads")
    }

    /// Returns this future's waker, to be registered with whatever a thread blocks on.
    pub fn waker(&self) -> Waker {
        self.waker.clone()
    }

    /// Runs the program until it exits or all of its threads are blocked.
    fn work(&mut self) -> Result<Poll<Ending>, Stop> {
        loop {
            self.settle()?;
            if let Some(exit) = self.exit {
                return Ok(Poll::Ready(self.ending(exit)));
            }
            if !self.observer.is_alive() {
                // The machine has stopped and will drop this future shortly.
                return Ok(Poll::Pending);
            }
            self.answer_calls();
            if let Some(excess) = self.printed.excess() {
                return Err(Stop::Limit(excess));
            }
            self.calls += 1;
            if self.calls.is_multiple_of(CALLS_BETWEEN_LOOKS) {
                self.look_at_folder()?;
            }
            self.look_at_farewell()?;
            self.ring()?;
            if let Some(time) = self.clock.is_ahead(self.env.clock.as_ref()) {
                if self.pause_until(time).is_pending() {
                    return Ok(Poll::Pending);
                }
                continue;
            }
            self.end_waits();
            match self.choose() {
                Some(thread) => self.resume(thread)?,
                None => {
                    if self.idle().is_pending() {
                        return Ok(Poll::Pending);
                    }
                }
            }
        }
    }

    fn ending(&self, exit: Exit) -> Ending {
        match exit {
            Exit::Signal(libc::SIGTERM) if self.was_asked_to_end => Ending::Asked,
            Exit::Signal(libc::SIGXFSZ) => {
                Ending::Failed("it wrote more than 1 GiB into one file".into())
            }
            Exit::Signal(signal) => Ending::Killed(signal),
            Exit::Code(_) if self.was_asked_to_end => Ending::Asked,
            Exit::Code(code) => Ending::Exited(code),
        }
    }

    /// Blocks, in real time, until every thread has stopped in an intercepted call.
    fn settle(&mut self) -> Result<(), Stop> {
        let mut patience = Patience::default();
        let mut has_run = false;
        while self.exit.is_none() && self.is_running() {
            has_run = true;
            let happening = self.supervisor.next(LOOK_EVERY)?;
            if happening.is_some() {
                self.note_quiet_calls();
            }
            match happening {
                Some(Happening::Called(call)) if self.keeps_turn(&call) => {
                    self.answer_at_once(&call)?
                }
                Some(Happening::Called(call)) => self.called(call)?,
                Some(Happening::Ended(process)) => self.process_ended(process)?,
                None => {
                    let running =
                        self.threads.iter().find(|it| matches!(it.state, ThreadState::Running));
                    patience.check(running.map(|it| (it.process, it.id))).map_err(Stop::Limit)?;
                    self.look_at_folder()?;
                }
            }
        }
        if has_run && self.exit.is_none() {
            self.read_clocks();
        }
        Ok(())
    }

    /// True if this is a free call within the turn's budget, so that its thread continues without rescheduling.
    fn keeps_turn(&self, call: &Call) -> bool {
        self.supervisor.free_calls() > 0 && calls::is_free(call.number)
    }

    fn answer_at_once(&mut self, call: &Call) -> io::Result<()> {
        let left = self.supervisor.free_calls().saturating_sub(1);
        self.supervisor.set_free_calls(left);
        if left == 0 {
            self.clock.now += FREE_CALLS * CALL;
        }
        self.supervisor.shorten(self.thread().process, call);
        let reply = self.answer(call);
        self.allow_quiet_calls();
        match reply {
            Ok(Reply::Value(value)) => self.supervisor.answer(call, value),
            Err(Errno(error)) => self.supervisor.answer(call, -i64::from(error)),
            Ok(Reply::Run) => self.supervisor.let_run(call),
            Ok(other) => unreachable!("a free call cannot have the outcome {other:?}"),
        }
    }

    fn is_running(&self) -> bool {
        !self.births.is_empty()
            || self.threads.iter().any(|thread| matches!(thread.state, ThreadState::Running))
    }

    fn called(&mut self, call: Call) -> Result<(), Errno> {
        if !self.threads.iter().any(|thread| thread.id == call.thread) {
            self.born(call.thread)?;
        }
        let caller = self.threads.iter_mut().find(|thread| thread.id == call.thread);
        if let Some(caller) = caller {
            caller.state = ThreadState::Called(call);
        }
        Ok(())
    }

    /// Matches an unknown thread id with a pending clone and registers the new thread.
    fn born(&mut self, id: Pid) -> Result<(), Errno> {
        let mut births = self.births.iter();
        let place = births.position(|birth| birth.id.is_none_or(|known| known == id));
        let birth = self.births.remove(place.ok_or(Errno(libc::ESRCH))?);
        self.bring_up(birth, id)
    }

    /// Advances the local clock by the time that the program's vDSO clock reads and its call have taken.
    fn read_clocks(&mut self) {
        let reached = LocalClock::from_program(self.supervisor.clock());
        let passed = self.clock.worked_until(reached);
        if let Some(thread) = self.threads.get_mut(self.turn) {
            thread.busy += passed;
        }
    }

    fn look_at_folder(&self) -> Result<(), Stop> {
        match files::size_of(&self.folder) {
            0..=LARGEST_FOLDER => Ok(()),
            _ => Err(Stop::Limit("it wrote more than 2 GiB into its folder".into())),
        }
    }

    /// Forwards the program's output to the observer.
    pub fn print(&mut self, output: Output, bytes: &[u8]) {
        self.printed.add(bytes);
        let by = Writer { process: self.process().number, thread: self.thread().number };
        self.observer.printed(by, output, bytes);
    }

    /// Handles all new calls in thread order. After a clone there are two, and their arrival order is not
    /// deterministic.
    fn answer_calls(&mut self) {
        for index in 0..self.threads.len() {
            if let ThreadState::Called(call) = self.threads[index].state {
                if may_be_quiet(&call) {
                    self.supervisor.shorten(self.threads[index].process, &call);
                }
                self.threads[index].called_at = self.clock.now;
                self.answer_call(index, call);
            }
        }
    }

    fn answer_call(&mut self, index: usize, call: Call) {
        self.turn = index;
        let state = match self.answer(&call) {
            Ok(Reply::Wait(wait)) => ThreadState::Waiting(call, wait),
            Ok(reply) => ThreadState::Ready(call, reply),
            Err(Errno(error)) => ThreadState::Ready(call, Reply::Value(-i64::from(error))),
        };
        tracing::trace!(
            at = self.clock.now,
            thread = self.threads[index].number,
            call = calls::name(call.number),
            arguments = ?call.arguments,
            ?state,
        );
        self.threads[index].state = state;
    }

    /// Times out expired waits, and retries blocked calls that may now complete.
    fn end_waits(&mut self) {
        let now = self.clock.now;
        let news = std::mem::take(&mut self.news);
        for index in 0..self.threads.len() {
            let thread = &mut self.threads[index];
            let ThreadState::Waiting(call, wait) = &thread.state else { continue };
            let call = *call;
            let wait = wait.clone();
            let is_late = wait.deadline.is_some_and(|deadline| deadline <= now);
            if matches!(wait.on, On::News | On::Child) && (news || is_late) {
                thread.earlier = Some(wait.clone());
                self.answer_call(index, call);
                self.threads[index].earlier = None;
            }
            if is_late {
                self.threads[index].end_wait(wait.late);
            }
        }
    }

    /// Picks a runnable thread at random.
    fn choose(&mut self) -> Option<usize> {
        let threads = self.threads.iter().enumerate();
        let ready = threads.filter(|(_, thread)| matches!(thread.state, ThreadState::Ready(..)));
        let ready: Vec<usize> = ready.map(|(index, _)| index).collect();
        match ready.len() {
            0 => None,
            1 => Some(ready[0]),
            count => Some(ready[self.schedule.random_range(0..count as u32) as usize]),
        }
    }

    /// Resumes a runnable thread by completing its call.
    fn resume(&mut self, index: usize) -> Result<(), Errno> {
        self.turn = index;
        let thread = &mut self.threads[index];
        let ThreadState::Ready(call, reply) =
            std::mem::replace(&mut thread.state, ThreadState::Running)
        else {
            unreachable!("only a runnable thread is scheduled");
        };
        self.supervisor.set_clock(self.clock_page());
        // After any other outcome two threads may run at once, and which of them calls first is not deterministic.
        let runs_alone = matches!(reply, Reply::Value(_) | Reply::Run);
        self.supervisor.set_free_calls(if runs_alone { FREE_CALLS } else { 0 });
        self.supervisor.set_process_number(self.process().number);
        self.allow_quiet_calls();
        match reply {
            Reply::Value(value) => self.supervisor.answer(&call, value)?,
            Reply::Run => self.supervisor.let_run(&call)?,
            Reply::Bear(birth) => self.bear(birth, &call)?,
            Reply::Bury(child) => self.bury(child, &call)?,
            Reply::Load => self.load(&call)?,
            Reply::Leave => self.leave(&call)?,
            Reply::Exit => self.supervisor.let_run(&call)?,
            Reply::Wait(_) => unreachable!("a blocked thread is not runnable"),
        }
        Ok(())
    }

    /// Returns the current state of the program's clocks.
    pub fn clock_page(&self) -> ClockPage {
        self.clock.page(self.env.clock.as_ref())
    }

    /// Waits for the earliest deadline or for network activity.
    fn idle(&mut self) -> Poll<()> {
        if self.news {
            return Poll::Ready(());
        }
        let now = self.clock.now;
        self.observer.idles(&mut self.threads.iter().filter_map(|thread| thread.timer(now)));
        // Each blocked call registered the waker when it was handled.
        self.pause_until(self.next_deadline().unwrap_or(u64::MAX))
    }

    /// Returns the earliest deadline of any wait, timerfd or alarm.
    pub fn next_deadline(&self) -> Option<u64> {
        let deadlines = self.threads.iter().filter_map(|thread| match &thread.state {
            ThreadState::Waiting(_, wait) => wait.deadline,
            _ => None,
        });
        let alarms = self.alarms.iter().map(|alarm| alarm.deadline);
        deadlines.chain(self.objects.next_timer()).chain(alarms).min()
    }

    /// Yields to the simulation until `time` on the machine's clock.
    fn pause_until(&mut self, time: u64) -> Poll<()> {
        self.clock.catch_up(self.env.clock.as_ref());
        if self.env.clock.now().as_nanos() >= time {
            self.pause = None;
            self.news = true;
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
    fn look_at_farewell(&mut self) -> Result<(), Errno> {
        let Some(farewell) = &mut self.farewell else { return Ok(()) };
        if farewell.as_mut().poll(&mut Context::from_waker(&self.waker)).is_ready() {
            self.farewell = None;
            self.was_asked_to_end = true;
            self.signal_process(self.supervisor.first(), libc::SIGTERM)?;
        }
        Ok(())
    }

    /// Records the program's exit status.
    pub fn end(&mut self, exit: Exit) {
        self.exit = Some(exit);
    }

    /// Returns `length` bytes from the program's random stream.
    pub fn draw(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        self.random.fill_bytes(&mut bytes);
        bytes
    }
}

impl Future for Kernel {
    type Output = Ending;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Ending> {
        let kernel = self.get_mut();
        kernel.waker = context.waker().clone();
        // Whatever woke this future may have made a descriptor ready.
        kernel.news = true;
        kernel.date_written_files();
        kernel.clock.catch_up(kernel.env.clock.as_ref());
        kernel.work().unwrap_or_else(|stop| {
            Poll::Ready(Ending::Failed(match stop {
                Stop::Limit(sentence) => sentence,
                Stop::System(Errno(error)) => io::Error::from_raw_os_error(error).to_string(),
            }))
        })
    }
}
