//! The state of the simulated kernel: its subsystems, and how a program starts.

use std::{io, sync::Arc};

use retrial_env::Env;
use retrial_trap::{ClockPage, Launch, Supervisor, Syscall};

use crate::{
    Hosts, Observer, Program,
    abi::arguments::Fd,
    calls,
    clocks::Clocks,
    descriptors::ObjectId,
    disk::Disk,
    errno::Errno,
    fifos::Fifos,
    host::check_host,
    inotify::Instances,
    ipc::Ipc,
    limits::MAX_FILE_BYTES,
    locks::Locks,
    machine::Machine,
    memory::Memory,
    metadata::{Metadata, OwnFiles},
    numbers::Numbers,
    objects::Objects,
    paths::Paths,
    reaper::Reaper,
    reporter::Reporter,
    sandbox::Sandbox,
    sockets::{Sockets, Stack},
    tasks::{Process, Tasks, Thread, ThreadState},
    time::LocalClock,
    turns::{FileChanges, Observation},
};

/// The simulated kernel of one program: handles its system calls in the time of its machine.
///
/// The fields are dropped in order: the program is killed before its connections and files are released.
pub(crate) struct Kernel {
    pub machine: Machine,
    pub reporter: Reporter,
    pub supervisor: Supervisor,
    /// Started with the first child process. Until then, `PR_SET_PDEATHSIG` is enough to kill the program when this
    /// process dies.
    pub reaper: Option<Reaper>,
    pub tasks: Tasks,
    pub sockets: Sockets,
    pub clock: LocalClock,
    pub objects: Objects,
    pub fs: FileSystem,
    pub sandbox: Arc<Sandbox>,
    pub ipc: Ipc,
}

/// What the simulation adds to the real files of the [`Sandbox`].
#[derive(Default)]
pub(crate) struct FileSystem {
    /// `None` without a file observer.
    pub changes: Option<FileChanges>,
    pub fifos: Fifos,
    pub locks: Locks,
    pub inotify: Instances,
    pub disk: Option<Disk>,
    pub own_files: OwnFiles,
}

impl Kernel {
    /// Starts the program.
    pub fn start(
        env: Env,
        program: &Program,
        names: Arc<Hosts>,
        observer: Arc<dyn Observer>,
    ) -> io::Result<Kernel> {
        let file_observer = observer.file_observer();
        check_host().map_err(io::Error::other)?;
        program.disk.iter().try_for_each(|disk| disk.boot(program))?;
        let (supervisor, sandbox) = Sandbox::start(program, &names.hosts_file(None), |confined| {
            let mut arguments = vec![confined.program.file.clone().into_os_string()];
            arguments.extend(confined.program.arguments.iter().map(Into::into));
            Supervisor::start(&Launch {
                program: confined.file,
                arguments: &arguments,
                environment: &confined.program.environment,
                root: confined.root,
                directory: confined.directory,
                writable: confined.writable,
                max_file_bytes: MAX_FILE_BYTES,
                filter: &calls::filter(
                    program.disk.is_some(),
                    file_observer.is_some(),
                    confined.root.is_some(),
                ),
            })
        })?;
        let sandbox = Arc::new(sandbox);
        let first = supervisor.first();
        Ok(Kernel {
            reporter: Reporter::new(observer),
            supervisor,
            reaper: None,
            tasks: Tasks::new(first, program.timer_slack),
            sockets: Sockets::default(),
            clock: LocalClock::new(env.clock.as_ref()),
            objects: Objects::new(),
            fs: FileSystem {
                changes: file_observer.map(FileChanges::new),
                disk: program.disk.as_ref().map(|disk| disk.mount(&sandbox)).transpose()?,
                ..FileSystem::default()
            },
            machine: Machine::new(env, program.host.clone(), names),
            sandbox,
            ipc: Ipc::default(),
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
        self.tasks.call.as_ref().ok_or(Errno(libc::ESRCH))
    }

    pub fn numbers(&self) -> Numbers<'_> {
        let process = self.process();
        Numbers {
            supervisor: &self.supervisor,
            process: process.id,
            descriptors: &process.descriptors,
        }
    }

    pub fn clocks(&self) -> Clocks<'_> {
        Clocks { local: &self.clock, machine: self.machine.env.clock.as_ref(), tasks: &self.tasks }
    }

    pub fn net(&mut self) -> Stack<'_> {
        Stack {
            sockets: &mut self.sockets,
            host: &self.machine.host,
            hosts: &self.machine.hosts,
            network: &*self.machine.env.network,
            observer: &*self.reporter.observer,
            waker: &self.machine.waker,
            needs_retry: &mut self.tasks.needs_retry,
        }
    }

    pub fn paths(&self) -> Paths<'_> {
        let Kernel { sandbox, tasks, supervisor, fs, .. } = self;
        Paths { sandbox, tasks, supervisor, checks_search: fs.own_files.checks_search() }
    }

    pub fn locks(&mut self) -> (&mut Locks, Paths<'_>) {
        let Kernel { sandbox, tasks, supervisor, fs, .. } = self;
        (
            &mut fs.locks,
            Paths { sandbox, tasks, supervisor, checks_search: fs.own_files.checks_search() },
        )
    }

    pub fn metadata(&mut self) -> Metadata<'_> {
        let Kernel { sandbox, tasks, supervisor, clock, reporter, .. } = self;
        let (FileSystem { own_files, inotify, .. }, env) = (&mut self.fs, &self.machine.env);
        Metadata { own_files, sandbox, tasks, supervisor, inotify, clock, env, reporter }
    }

    /// Calls `act` if the program has a file observer.
    pub fn observe_files<T>(&mut self, act: impl FnOnce(&mut Observation) -> T) -> Option<T> {
        let Kernel { sandbox, tasks, supervisor, fs: FileSystem { changes, inotify, .. }, .. } =
            self;
        let (changes, observer) = (changes.as_mut()?, &*self.reporter.observer);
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

    /// Returns the current state of the program's clocks.
    pub fn clock_page(&self) -> ClockPage {
        self.clock.page(
            self.machine.env.clock.as_ref(),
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
}
