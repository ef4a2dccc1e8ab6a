//! The processes and threads of a program, and whose turn it is.

use std::{
    future::Future,
    io,
    path::PathBuf,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
    time::Duration,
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
};

/// The size to which a program may write a file.
const LARGEST_FILE: u64 = 1 << 30;

/// The most that a program may write into its folder.
pub(crate) const LARGEST_FOLDER: u64 = 2 << 30;

/// After so many calls its folder is looked at.
const CALLS_BETWEEN_LOOKS: u64 = 200_000;

/// How many free calls a thread may make in one turn. One that waits for a file must let time pass, and the others run.
pub(crate) const FREE_CALLS: u64 = 1_000;

/// How often a computing program is looked at, in real time.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// A thread that sleeps for so many looks waits for another one, which cannot run before it.
const LOOKS_AT_A_SLEEPER: u32 = 3;

/// The CPU time that a program may take between two calls. One that needs more would hold up its whole world.
const LONGEST_TURN: Duration = Duration::from_secs(10);

/// How long a thread may sit in a call that runs as always, such as reading a slow disk.
const LONGEST_CALL: Duration = Duration::from_secs(60);

/// The next thing that happens to a thread after a call.
#[derive(Clone, Debug)]
pub(crate) enum Reply {
    /// It goes on with this result, or with a negative error number.
    Value(i64),
    /// The system carries the call out.
    Run,
    /// The same, and a thread or process is born.
    Bear(Birth),
    /// It learns how this child has ended.
    Bury(Pid),
    /// The system loads another program.
    Load,
    /// The thread ends.
    Leave,
    /// The process ends.
    Exit,
    /// The thread waits. Its call is answered again when its wait may be over.
    Wait(Wait),
}

/// Why a thread waits.
#[derive(Clone, Debug)]
pub(crate) struct Wait {
    pub on: On,
    /// When it stops waiting, on this machine's clock.
    pub deadline: Option<u64>,
    /// The result of its call at the deadline.
    pub late: i64,
}

/// The event that a thread waits for, apart from its deadline.
#[derive(Clone, Debug)]
pub(crate) enum On {
    /// Only time.
    Time,
    /// Another thread wakes it.
    Futex(Futex),
    /// Anything that a descriptor can tell.
    News,
    /// The end of a child process.
    Child,
    /// A signal.
    Signal,
}

#[derive(Debug)]
pub(crate) enum ThreadState {
    /// It runs, in the program or in the system.
    Running,
    /// It has made a call that is not answered yet.
    Called(Call),
    /// It can go on when its turn comes.
    Ready(Call, Reply),
    Waiting(Call, Wait),
    /// It goes on when this child process has loaded its program or has ended (`vfork`).
    Lent(Pid),
}

#[derive(Debug)]
pub(crate) struct Thread {
    /// The system's number.
    pub id: Pid,
    /// The number that the program sees.
    pub number: i32,
    pub process: Pid,
    pub state: ThreadState,
    /// Where the kernel clears the thread's number when it has ended; 0 for nowhere.
    pub clears: u64,
    /// How long it has run, in nanoseconds.
    pub busy: u64,
    /// When it made its last call, on this machine's clock.
    pub called_at: u64,
    /// When it was created, on the same clock.
    pub started_at: u64,
    /// Why it waits so far, while its call is answered again.
    pub earlier: Option<Wait>,
    /// The list of its last `poll`, which is not read again while it waits.
    pub polled: Vec<u8>,
}

impl Thread {
    /// Lets a waiting thread go on with this result.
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
    /// True if it has ended, and its parent has not asked for it yet.
    pub has_ended: bool,
}

/// How long a program has not made a call, in real time. Looked at once in [`LOOK_EVERY`].
#[derive(Default)]
struct Patience {
    looks: u32,
    /// At how many of the last looks its thread slept in a call that is not held.
    asleep: u32,
    /// The CPU time of the program at the first look.
    computed: Option<Duration>,
}

impl Patience {
    fn check(&mut self, threads: &[Thread]) -> Result<(), Stop> {
        let busy = threads.iter().find(|thread| matches!(thread.state, ThreadState::Running));
        let computed = busy.map_or(Duration::ZERO, |thread| files::cpu_time(thread.process));
        let since = *self.computed.get_or_insert(computed);
        self.looks += 1;
        let call = busy.and_then(|thread| files::sleeps_in(thread.process, thread.id));
        self.asleep = if call.is_some() { self.asleep + 1 } else { 0 };
        if let Some(call) = call.filter(|_| self.asleep == LOOKS_AT_A_SLEEPER) {
            let name = calls::name(call);
            return Err(Stop::Limit(format!(
                "it waits in the system call {name}, for a lock on a file or for a named pipe. These are not simulated"
            )));
        }
        let is_stuck = computed - since < LOOK_EVERY && self.looks * LOOK_EVERY > LONGEST_CALL;
        if is_stuck || computed - since > LONGEST_TURN {
            return Err(Stop::Limit("it computed for 10 s, or waited for a minute, without a system call that is simulated".into()));
        }
        Ok(())
    }
}

/// The system calls of one program, answered in the time of its machine. As a future, it completes when the program ends.
pub(crate) struct Kernel {
    pub env: Env,
    pub host: String,
    pub names: Arc<Names>,
    pub observer: Arc<dyn Observer>,
    pub supervisor: Supervisor,
    /// There from the first child on. The system itself ends the first process with this one.
    pub warden: Option<Warden>,
    /// In the order in which they began.
    pub processes: Vec<Process>,
    pub threads: Vec<Thread>,
    /// The thread whose call is answered now.
    turn: usize,
    /// Threads and processes that were started and have not made a call yet.
    pub births: Vec<Birth>,
    pub next_number: i32,
    /// How often a thread has waited for another one.
    pub waits: u64,
    /// How many connections and ports the program has had.
    pub connections: u64,
    pub ports: u16,
    pub clock: LocalClock,
    pub objects: Objects,
    /// True if something changed that a waiting thread may wait for.
    pub news: bool,
    /// Wakes this future.
    waker: Waker,
    /// The syncs of a simulated disk that threads wait for.
    pub syncs: Vec<(Pid, BoxFuture<'static, io::Result<()>>)>,
    /// The numbers that the program draws.
    pub random: ChaCha8Rng,
    /// Decides whose turn it is.
    schedule: ChaCha8Rng,
    pause: Option<BoxFuture<'static, ()>>,
    farewell: Option<BoxFuture<'static, ()>>,
    was_asked_to_end: bool,
    pub alarms: Vec<Alarm>,
    exit: Option<Exit>,
    /// Where the program may write, without links in the path.
    pub folder: PathBuf,
    pub own_files: OwnFiles,
    printed: Printed,
    calls: u64,
}

/// Why a program cannot go on.
#[derive(Debug)]
pub(crate) enum Stop {
    /// It broke a limit. The sentence begins with "it".
    Limit(String),
    /// The system failed.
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

/// Docker forbids it by default.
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
        found.expect("a thread's process lives as long as it")
    }

    pub fn process_mut(&mut self) -> &mut Process {
        let process = self.thread().process;
        let found = self.processes.iter_mut().find(|one| one.id == process);
        found.expect("a thread's process lives as long as it")
    }

    /// Returns the waker of this future, for what a thread may wait for.
    pub fn waker(&self) -> Waker {
        self.waker.clone()
    }

    /// Runs the program until all of its threads wait.
    fn work(&mut self) -> Result<Poll<Ending>, Stop> {
        loop {
            self.settle()?;
            if let Some(exit) = self.exit {
                return Ok(Poll::Ready(self.ending(exit)));
            }
            if !self.observer.is_alive() {
                // The machine has stopped, and drops this future soon.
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

    /// Waits, in real time, until no thread runs any more.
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
                    patience.check(&self.threads)?;
                    self.look_at_folder()?;
                }
            }
        }
        if has_run && self.exit.is_none() {
            self.read_clocks();
        }
        Ok(())
    }

    /// True if the call takes no time, and its thread goes on.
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
            Ok(other) => unreachable!("a free call is answered with {other:?}"),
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

    /// Takes the thread or process that was started and has not been seen yet.
    fn born(&mut self, id: Pid) -> Result<(), Errno> {
        let mut births = self.births.iter();
        let place = births.position(|birth| birth.id.is_none_or(|known| known == id));
        let birth = self.births.remove(place.ok_or(Errno(libc::ESRCH))?);
        self.bring_up(birth, id)
    }

    /// Notes what time the program has reached by looking at its clocks.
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

    /// Passes on what the program prints.
    pub fn print(&mut self, output: Output, bytes: &[u8]) {
        self.printed.add(bytes);
        let by = Writer { process: self.process().number, thread: self.thread().number };
        self.observer.printed(by, output, bytes);
    }

    /// Answers all new calls, in the order of the threads. After a birth there are two, and the order in which they came
    /// is chance.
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

    /// Ends the waits whose time has come, and asks again where something may have changed.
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

    /// Draws the thread that goes on.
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

    /// Lets a thread go on.
    fn resume(&mut self, index: usize) -> Result<(), Errno> {
        self.turn = index;
        let thread = &mut self.threads[index];
        let ThreadState::Ready(call, reply) =
            std::mem::replace(&mut thread.state, ThreadState::Running)
        else {
            unreachable!("only a ready thread is chosen");
        };
        self.supervisor.set_clock(self.clock_page());
        // After the other replies two threads may run, and which one calls first is chance.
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
            Reply::Wait(_) => unreachable!("a waiting thread is not ready"),
        }
        Ok(())
    }

    /// Returns what the program's clocks show now.
    pub fn clock_page(&self) -> ClockPage {
        self.clock.page(self.env.clock.as_ref())
    }

    /// Waits until the first deadline, or for the network.
    fn idle(&mut self) -> Poll<()> {
        if self.news {
            return Poll::Ready(());
        }
        let now = self.clock.now;
        self.observer.idles(&mut self.threads.iter().filter_map(|thread| thread.timer(now)));
        // Everything that a thread waits for has registered the waker when its call was answered.
        self.pause_until(self.next_deadline().unwrap_or(u64::MAX))
    }

    /// Returns when the next wait, timer or alarm ends.
    pub fn next_deadline(&self) -> Option<u64> {
        let deadlines = self.threads.iter().filter_map(|thread| match &thread.state {
            ThreadState::Waiting(_, wait) => wait.deadline,
            _ => None,
        });
        let alarms = self.alarms.iter().map(|alarm| alarm.deadline);
        deadlines.chain(self.objects.next_timer()).chain(alarms).min()
    }

    /// Lets the world's time go on until `time` on this machine's clock.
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

    /// Asks the program to end if its machine wants that.
    fn look_at_farewell(&mut self) -> Result<(), Errno> {
        let Some(farewell) = &mut self.farewell else { return Ok(()) };
        if farewell.as_mut().poll(&mut Context::from_waker(&self.waker)).is_ready() {
            self.farewell = None;
            self.was_asked_to_end = true;
            self.signal_process(self.supervisor.first(), libc::SIGTERM)?;
        }
        Ok(())
    }

    /// Notes how the program has ended.
    pub fn end(&mut self, exit: Exit) {
        self.exit = Some(exit);
    }

    /// Fills a part of the program's memory with random bytes.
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
        // The source of the wake-up may have news.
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
