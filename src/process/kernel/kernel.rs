//! The state of the simulated kernel: its subsystems, and how a program starts.

use std::{io, sync::Arc, task::Waker};

use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use retrial_env::Env;
use retrial_trap::{ClockPage, Launch, Supervisor, Syscall};

use crate::{
    Hosts, Observer, Output, OutputLimit, Program, Reaper, Writer,
    abi::arguments::Fd,
    calls,
    descriptors::ObjectId,
    disk::Disk,
    errno::Errno,
    fifos::Fifos,
    inotify::Instances,
    ipc::Ipc,
    limits::MAX_FILE_BYTES,
    locks::Locks,
    memory::Memory,
    metadata::{Metadata, OwnFiles},
    numbers::Numbers,
    objects::Objects,
    paths::Paths,
    policy::Reported,
    sandbox::Sandbox,
    sockets::Sockets,
    tasks::{Process, Tasks, Thread, ThreadState},
    time::LocalClock,
    turns::{FileChanges, Observation},
};

/// The simulated kernel of one program: handles its system calls in the time of its machine.
pub(crate) struct Kernel {
    pub env: Env,
    pub host: String,
    pub hosts: Arc<Hosts>,
    pub observer: Arc<dyn Observer>,
    /// `None` without a file observer.
    pub file_changes: Option<FileChanges>,
    pub supervisor: Supervisor,
    /// Started with the first child process. Until then, `PR_SET_PDEATHSIG` is enough to kill the program when this
    /// process dies.
    pub reaper: Option<Reaper>,
    pub tasks: Tasks,
    pub sockets: Sockets,
    pub clock: LocalClock,
    pub objects: Objects,
    pub fifos: Fifos,
    pub locks: Locks,
    pub inotify: Instances,
    /// The call that is being handled, through which placeholders are installed.
    pub call: Option<Syscall>,
    /// Wakes the scheduler.
    pub waker: Waker,
    pub disk: Option<Disk>,
    /// The source of the program's random bytes.
    pub random: ChaCha8Rng,
    pub sandbox: Arc<Sandbox>,
    pub ipc: Ipc,
    pub own_files: OwnFiles,
    pub reported: Reported,
    pub printed: OutputLimit,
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
            file_changes: file_observer.map(FileChanges::new),
            observer,
            supervisor,
            reaper: None,
            tasks: Tasks::new(first, program.timer_slack),
            sockets: Sockets::default(),
            clock: LocalClock::new(env.clock.as_ref()),
            objects: Objects::new(),
            fifos: Fifos::default(),
            locks: Locks::default(),
            inotify: Instances::default(),
            call: None,
            waker: Waker::noop().clone(),
            disk: program.disk.as_ref().map(|disk| disk.mount(&sandbox)).transpose()?,
            random: env.rng.stream("program/random"),
            env,
            sandbox,
            ipc: Ipc::default(),
            own_files: OwnFiles::default(),
            reported: Reported::default(),
            printed: OutputLimit::default(),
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

    pub fn paths(&self) -> Paths<'_> {
        let Kernel { sandbox, tasks, supervisor, own_files, .. } = self;
        Paths { sandbox, tasks, supervisor, checks_search: own_files.checks_search() }
    }

    pub fn metadata(&mut self) -> Metadata<'_> {
        let Kernel { own_files, sandbox, tasks, supervisor, inotify, clock, env, reported, .. } =
            self;
        let observer = &*self.observer;
        Metadata { own_files, sandbox, tasks, supervisor, inotify, clock, env, observer, reported }
    }

    /// Calls `act` if the program has a file observer.
    pub fn observe_files<T>(&mut self, act: impl FnOnce(&mut Observation) -> T) -> Option<T> {
        let Kernel { sandbox, tasks, supervisor, inotify, .. } = self;
        let (changes, observer) = (self.file_changes.as_mut()?, &*self.observer);
        Some(act(&mut Observation { changes, sandbox, tasks, supervisor, inotify, observer }))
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

    /// See [`Reported::unsupported`].
    pub fn unsupported(&mut self, what: String, error: i32) -> Errno {
        self.reported.unsupported(&*self.observer, what, error)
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

    /// Returns the current state of the program's clocks.
    pub fn clock_page(&self) -> ClockPage {
        self.clock.page(
            self.env.clock.as_ref(),
            self.tasks.threads.get(self.tasks.current).map(|it| it.id),
        )
    }

    /// Returns the earliest deadline of any wait or timer.
    pub fn next_deadline(&self) -> Option<u64> {
        let deadlines = self.tasks.threads.iter().filter_map(|thread| match &thread.state {
            ThreadState::Blocked(_, wait) if !thread.is_stopped => wait.deadline,
            _ => None,
        });
        let timers = self.tasks.processes.iter().flat_map(|process| process.timers.deadlines());
        deadlines.chain(self.objects.next_timer(self.tasks.retried_at)).chain(timers).min()
    }

    /// Returns `length` bytes from the program's random stream.
    pub fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        self.random.fill_bytes(&mut bytes);
        bytes
    }
}
