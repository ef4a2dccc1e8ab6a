//! The threads and processes of a program.
//!
//! They hold their own part of other subsystems, such as descriptor tables and pending signals. The modules that define
//! those parts therefore do not import this one.

use std::time::Duration;

use retrial_trap::{ExitStatus, Pid, Syscall};

use crate::{
    abi::{arguments::Ptr, poll::Pollfd, process::Change},
    descriptors::Descriptors,
    errno::Errno,
    memory::Memory,
    priorities::Priority,
    signals::{Mask, Signals},
    slack::Ticks,
    timers::Timers,
    wait::{Outcome, PendingClone, Wait},
};

/// The virtual pid of the initial process. Its threads and children get the following ids.
pub(crate) const FIRST_PID: i32 = 100;

/// The pid of the parent of the initial process and of orphans. It exists only as a number.
pub(crate) const INIT_PID: i32 = 1;

#[derive(Debug)]
pub(crate) enum ThreadState {
    /// Executing user code or a passed-through call.
    Running,
    /// Stopped in an intercepted call that has not been handled yet.
    Intercepted(Syscall),
    /// Runnable: its call has been handled, and it waits for its turn.
    Runnable(Syscall, Outcome),
    Blocked(Syscall, Wait),
    /// Suspended by vfork(2) until this child execs or exits.
    Vforked(Syscall, Pid),
}

#[derive(Debug)]
pub(crate) struct Thread {
    /// The host's thread id.
    pub id: Pid,
    /// The virtual thread id, which the program sees.
    pub virtual_tid: i32,
    pub process: Pid,
    pub state: ThreadState,
    /// True while a signal has stopped its process.
    pub is_stopped: bool,
    pub mask: Mask,
    pub priority: Priority,
    /// The head of its list of robust futexes; 0 if there is none.
    pub robust_list: u64,
    /// The `clear_child_tid` address, which the kernel zeroes when the thread exits; null if there is none.
    pub clear_child_tid: Ptr<i32>,
    /// Its virtual CPU time, in nanoseconds.
    pub cpu_time: u64,
    /// The time of its last call, in nanoseconds on the machine's clock.
    pub called_at: u64,
    /// When it was created, on the same clock.
    pub started_at: u64,
    /// The previous wait, set while a blocked call is dispatched again, so that the call keeps its deadline.
    pub previous_wait: Option<Wait>,
    /// The `pollfd` array of its last poll(2), cached while it is blocked.
    pub polled: Vec<Pollfd>,
    pub ticks: Ticks,
}

impl Thread {
    /// Returns a thread that is running.
    pub fn new(id: Pid, virtual_tid: i32, process: Pid) -> Self {
        Thread {
            id,
            virtual_tid,
            process,
            state: ThreadState::Running,
            is_stopped: false,
            mask: Mask::default(),
            priority: Priority::default(),
            robust_list: 0,
            clear_child_tid: Ptr::NULL,
            cpu_time: 0,
            called_at: 0,
            started_at: 0,
            previous_wait: None,
            polled: Vec::new(),
            ticks: Default::default(),
        }
    }

    /// Makes a blocked thread runnable, with this result for its call.
    pub fn unblock(&mut self, result: i64) {
        if let ThreadState::Blocked(call, _) = self.state {
            self.state = ThreadState::Runnable(call, Outcome::Return(result));
        }
    }
}

/// A process's place among the others. Groups and sessions are named by virtual pids.
#[derive(Debug)]
pub(crate) struct Family {
    pub group: i32,
    pub session: i32,
    pub is_stopped: bool,
    /// The latest change that no wait has reported.
    pub change: Option<Change>,
    /// The signal that its exit sends to its parent.
    pub exit_signal: Option<i32>,
    pub has_called_execve: bool,
    /// `PR_SET_PDEATHSIG` and `PR_SET_CHILD_SUBREAPER` (prctl(2)).
    pub parent_death_signal: Option<i32>,
    pub adopts_orphans: bool,
    /// The CPU time of the children that it has waited for and of theirs, in nanoseconds.
    pub children_cpu_time: u64,
}

impl Family {
    /// The first process leads its session, as in a container.
    pub fn first() -> Self {
        Family {
            group: FIRST_PID,
            session: FIRST_PID,
            is_stopped: false,
            change: None,
            exit_signal: None,
            has_called_execve: false,
            parent_death_signal: None,
            adopts_orphans: false,
            children_cpu_time: 0,
        }
    }

    pub fn of_child(&self, exit_signal: Option<i32>) -> Self {
        Family { group: self.group, session: self.session, exit_signal, ..Family::first() }
    }

    pub fn on_exec(&mut self) {
        self.has_called_execve = true;
        self.exit_signal = Some(libc::SIGCHLD);
    }
}

/// How a process ends.
#[derive(Default, Debug)]
pub(crate) struct Ending {
    /// The status that replaces the host's, if the supervisor has killed the process.
    pub status: Option<ExitStatus>,
    /// The CPU time of the threads that have exited, in nanoseconds.
    pub cpu_time: u64,
}

pub(crate) struct Process {
    pub id: Pid,
    pub virtual_pid: i32,
    /// `None` for the initial process and for orphans.
    pub parent: Option<Pid>,
    pub descriptors: Descriptors,
    /// True for a zombie: it has exited but has not been reaped.
    pub is_zombie: bool,
    pub family: Family,
    pub signals: Signals,
    pub timers: Timers,
    pub ending: Ending,
}

impl Process {
    /// Returns the initial process.
    pub fn first(id: Pid) -> Self {
        Process {
            id,
            virtual_pid: FIRST_PID,
            parent: None,
            descriptors: Descriptors::standard(),
            is_zombie: false,
            family: Family::first(),
            signals: Signals::default(),
            timers: Timers::default(),
            ending: Ending::default(),
        }
    }
}

pub(crate) struct Tasks {
    /// In order of creation.
    pub processes: Vec<Process>,
    pub threads: Vec<Thread>,
    /// The index of the current thread, whose call is being handled.
    pub current: usize,
    /// The call that is being handled, through which placeholders are installed.
    pub call: Option<Syscall>,
    /// Threads that have been cloned but have not made a call yet.
    pub pending_clones: Vec<PendingClone>,
    /// The host's and the virtual id of a new thread, until its creator has made a call.
    pub new_thread: Option<(Pid, i32)>,
    pub next_virtual_tid: i32,
    /// True if blocked calls must be retried because something they may wait for has changed.
    pub needs_retry: bool,
    /// The number of futex waits so far, which orders the waiters.
    pub futex_waits: u64,
    /// When all blocked calls were last retried. A timerfd that had expired by then is no reason to wake.
    pub retried_at: u64,
    /// [`crate::Program::timer_slack`], in nanoseconds.
    pub timer_slack: Option<u64>,
}

impl Tasks {
    /// Starts with the initial process, which is running.
    pub fn new(first: Pid, timer_slack: Option<Duration>) -> Self {
        Tasks {
            processes: vec![Process::first(first)],
            threads: vec![Thread::new(first, FIRST_PID, first)],
            current: 0,
            call: None,
            pending_clones: Vec::new(),
            new_thread: None,
            next_virtual_tid: FIRST_PID + 1,
            needs_retry: false,
            futex_waits: 0,
            retried_at: 0,
            timer_slack: timer_slack.map(|it| it.as_nanos().try_into().unwrap_or(u64::MAX)),
        }
    }

    pub fn thread(&self) -> &Thread {
        &self.threads[self.current]
    }

    pub fn thread_mut(&mut self) -> &mut Thread {
        &mut self.threads[self.current]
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

    /// Returns the memory of the current process.
    pub fn memory(&self) -> Memory {
        Memory::of(self.thread().process)
    }

    /// Looks up a process by the host's pid.
    pub fn find_process(&mut self, id: Pid) -> Option<&mut Process> {
        self.processes.iter_mut().find(|process| process.id == id)
    }

    /// Looks up a process, which may be a zombie, by its virtual pid.
    pub fn process_by_pid(&self, pid: i32) -> Result<&Process, Errno> {
        self.processes.iter().find(|process| process.virtual_pid == pid).ok_or(Errno(libc::ESRCH))
    }

    /// Looks up a thread by its virtual id.
    pub fn thread_by_tid(&self, tid: i32) -> Result<&Thread, Errno> {
        self.threads.iter().find(|thread| thread.virtual_tid == tid).ok_or(Errno(libc::ESRCH))
    }

    /// Returns the virtual CPU time of a process's threads, including those that have exited.
    pub fn cpu_time_of(&self, id: Pid) -> u64 {
        let process = self.processes.iter().find(|process| process.id == id);
        let threads = self.threads.iter().filter(|thread| thread.process == id);
        threads.map(|thread| thread.cpu_time).chain(process.map(|it| it.ending.cpu_time)).sum()
    }

    /// Returns the attributes of the thread with this virtual id, or with 0, of the caller.
    pub fn priority_of(&mut self, id: i32) -> Result<Priority, Errno> {
        if id == INIT_PID { Ok(Priority::default()) } else { self.priority(id).copied() }
    }

    /// Like [`Self::priority_of`], for a change. Init belongs to root.
    pub fn priority(&mut self, id: i32) -> Result<&mut Priority, Errno> {
        let id = match id {
            ..0 => return Err(Errno(libc::EINVAL)),
            INIT_PID => return Err(Errno(libc::EPERM)),
            0 => self.thread().virtual_tid,
            id => id,
        };
        let thread = self.threads.iter_mut().find(|thread| thread.virtual_tid == id);
        Ok(&mut thread.ok_or(Errno(libc::ESRCH))?.priority)
    }

    /// Returns the attributes of the threads that `which` and `who` of setpriority(2) select.
    pub fn priorities(&mut self, which: i32, who: i32) -> Result<Vec<&mut Priority>, Errno> {
        const PROCESS: i32 = 0;
        const GROUP: i32 = 1;
        const USER: i32 = 2;

        let group = match (which, who) {
            (PROCESS, ..0) => return Err(Errno(libc::ESRCH)),
            (PROCESS, _) => return Ok(vec![self.priority(who)?]),
            (GROUP, 0) => Some(self.process().family.group),
            (GROUP, group) => Some(group),
            (USER, 0 | crate::abi::signal::USER) => None,
            (USER, _) => return Err(Errno(libc::ESRCH)),
            _ => return Err(Errno(libc::EINVAL)),
        };
        let selected = self.threads.iter_mut().filter(|thread| {
            let mut all = self.processes.iter();
            all.any(|one| one.id == thread.process && group.is_none_or(|it| it == one.family.group))
        });
        let selected: Vec<_> = selected.map(|thread| &mut thread.priority).collect();
        if selected.is_empty() { Err(Errno(libc::ESRCH)) } else { Ok(selected) }
    }
}
