//! Receives the held calls of a program and of all processes that it starts, and answers them.

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd},
    thread,
    time::Duration,
};

use crate::{
    ClockPage, Launch, Pid, Quiet, QuietCalls, clock, image,
    launch::{Launched, handle_of, kill, open_null},
    memory,
    pages::{Number, PAGE, Pages},
    registers::ptrace,
    shortcut::{Foreign, Shortcuts, Site},
};

/// A system call that waits for its answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Call {
    /// The thread that makes it.
    pub thread: Pid,
    /// Its number on this processor.
    pub number: u32,
    /// The arguments as the kernel gets them.
    pub arguments: [u64; 6],
    /// The address behind its instruction.
    behind: u64,
    id: u64,
}

/// A step of a program.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Happening {
    /// A thread waits for the answer to a call.
    Called(Call),
    /// A process has ended.
    Ended(Pid),
}

/// How the first process ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Exit {
    /// With this exit code.
    Code(i32),
    /// By this signal.
    Signal(i32),
}

/// Holds the system calls of a program. Dropping it kills all of the program's processes.
#[derive(Debug)]
pub struct Supervisor {
    first: Pid,
    listener: OwnedFd,
    has_same_addresses: bool,
    processes: BTreeMap<Pid, OwnedFd>,
    /// Calls that came while another one was waited for.
    early: VecDeque<Call>,
    /// Signals that came while a thread was led to a call, and have to be sent again.
    pub(crate) late_signals: Vec<(Pid, i32)>,
    has_reaped: bool,
    /// The last descriptor that is not held, for what a process needs while it loads a program.
    spare: i32,
    pages: Pages,
    shortcuts: Shortcuts,
    _output: OwnedFd,
}

impl Supervisor {
    /// Starts a program. Its first call is the `execve` of itself, see [`Supervisor::load`].
    ///
    /// # Errors
    /// Fails if the kernel lacks what is needed (Linux 5.19) or forbids it.
    pub fn start(launch: &Launch) -> io::Result<Self> {
        let pages = Pages::new()?;
        pages.write(PAGE, clock::code())?;
        let Launched { process, listener, has_same_addresses, handle, output } = launch.start()?;
        let processes = BTreeMap::from([(process, handle)]);
        wake_here(&listener);
        Ok(Supervisor {
            first: process,
            listener,
            has_same_addresses,
            processes,
            early: VecDeque::new(),
            late_signals: Vec::new(),
            has_reaped: false,
            spare: launch.filter.first_kept as i32 - 1,
            pages,
            shortcuts: Shortcuts::default(),
            _output: output,
        })
    }

    /// Returns the program's first process.
    pub fn first(&self) -> Pid {
        self.first
    }

    /// False if the kernel was not allowed to place the program's memory at the same addresses in each run.
    pub fn has_same_addresses(&self) -> bool {
        self.has_same_addresses
    }

    /// Waits for the next call of any thread, or the end of a process. Returns `None` if neither comes within
    /// `patience`.
    pub fn next(&mut self, patience: Duration) -> io::Result<Option<Happening>> {
        if let Some(call) = self.early.pop_front() {
            return Ok(Some(Happening::Called(call)));
        }
        let mut watched = vec![polled(&self.listener)];
        watched.extend(self.processes.values().map(polled));
        loop {
            let timeout = i32::try_from(patience.as_millis()).unwrap_or(i32::MAX);
            // SAFETY: the kernel changes only the elements of a live vector.
            let ready = unsafe { libc::poll(watched.as_mut_ptr(), watched.len() as u64, timeout) };
            if ready == -1 {
                let error = io::Error::last_os_error();
                if error.kind() == io::ErrorKind::Interrupted {
                    continue;
                }
                return Err(error);
            }
            if ready == 0 {
                return Ok(None);
            }
            if watched[0].revents & libc::POLLIN != 0 {
                if let Some(call) = self.receive()? {
                    return Ok(Some(Happening::Called(call)));
                }
                continue;
            }
            // The listener hangs up a while before the last process has ended. `poll` skips a negative descriptor.
            if watched[0].revents & libc::POLLHUP != 0 {
                watched[0].fd = -1;
            }
            let ended = watched[1..].iter().position(|process| process.revents != 0);
            let ended = ended.and_then(|index| self.processes.keys().nth(index).copied());
            if let Some(process) = ended {
                if process != self.first {
                    self.processes.remove(&process);
                }
                self.shortcuts.ended(process);
                return Ok(Some(Happening::Ended(process)));
            }
        }
    }

    /// Waits for the next call of one thread, which is about to make it.
    pub(crate) fn receive_from(&mut self, thread: Pid) -> io::Result<Call> {
        loop {
            match self.receive()? {
                Some(call) if call.thread == thread => return Ok(call),
                Some(call) => self.early.push_back(call),
                None => {}
            }
        }
    }

    /// Receives a call; `None` if its thread was killed meanwhile.
    fn receive(&self) -> io::Result<Option<Call>> {
        // SAFETY: all of its fields are numbers, and the kernel wants zeros.
        let mut held: libc::seccomp_notif = unsafe { std::mem::zeroed() };
        let request = libc::SECCOMP_IOCTL_NOTIF_RECV;
        // SAFETY: the kernel writes into a live structure of its own type.
        let result = unsafe { libc::ioctl(self.listener.as_raw_fd(), request, &raw mut held) };
        if result == 0 {
            return Ok(Some(Call {
                thread: held.pid as Pid,
                number: held.data.nr as u32,
                arguments: held.data.args,
                behind: held.data.instruction_pointer,
                id: held.id,
            }));
        }
        let error = io::Error::last_os_error();
        match error.raw_os_error() {
            Some(libc::ENOENT | libc::EINTR) => Ok(None),
            _ => Err(error),
        }
    }

    /// Answers a call: with its result, or with a negative error number. Does nothing if its thread has died.
    pub fn answer(&self, call: &Call, result: i64) -> io::Result<()> {
        let is_error = (-4095..0).contains(&result);
        let (value, error) = if is_error { (0, result as i32) } else { (result, 0) };
        self.respond(call, libc::seccomp_notif_resp { id: call.id, val: value, error, flags: 0 })
    }

    /// Lets the kernel carry out a call.
    pub fn let_run(&self, call: &Call) -> io::Result<()> {
        let flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32;
        self.respond(call, libc::seccomp_notif_resp { id: call.id, val: 0, error: 0, flags })
    }

    fn respond(&self, call: &Call, mut response: libc::seccomp_notif_resp) -> io::Result<()> {
        let request = libc::SECCOMP_IOCTL_NOTIF_SEND;
        // SAFETY: the kernel reads a live structure of its own type.
        let result = unsafe { libc::ioctl(self.listener.as_raw_fd(), request, &raw mut response) };
        if result == 0 {
            return Ok(());
        }
        let error = io::Error::last_os_error();
        if call.id == response.id && error.raw_os_error() == Some(libc::ENOENT) {
            return Ok(());
        }
        Err(error)
    }

    /// Lets a process carry out its `execve` call, and prepares the new program: its clocks show what [`Self::set_clock`]
    /// says, and its libraries make their seeds from `random`. Returns false if the call failed; the old program then goes
    /// on.
    pub fn load(&mut self, call: &Call, process: Pid, random: [u8; 16]) -> io::Result<bool> {
        self.give(call, self.pages.memory(), self.spare)?;
        let options = libc::PTRACE_O_TRACEEXEC as usize;
        ptrace(libc::PTRACE_SEIZE, call.thread, 0, options)?;
        // The thread stops when the call is over, even if it failed.
        ptrace(libc::PTRACE_INTERRUPT, call.thread, 0, 0)?;
        self.let_run(call)?;
        let status = image::wait_for_stop(call.thread)?;
        if status >> 16 != libc::PTRACE_EVENT_EXEC {
            image::close(call.thread, self.spare)?;
            image::detach(call.thread)?;
            return Ok(false);
        }
        // It has stopped within the call. Its registers can be changed at the next stop, before its first instruction.
        ptrace(libc::PTRACE_INTERRUPT, process, 0, 0)?;
        ptrace(libc::PTRACE_CONT, process, 0, 0)?;
        image::wait_for_stop(process)?;
        let pages = image::prepare(process, self.spare, random)?;
        self.shortcuts.loaded(process, pages);
        image::detach(process)?;
        Ok(true)
    }

    /// Keeps the kernel from giving the caller's files this number, because the supervisor keeps that descriptor.
    pub fn reserve(&self, call: &Call, number: i32) -> io::Result<()> {
        self.give(call, open_null()?.as_fd(), number)
    }

    /// Gives the caller a descriptor under this number, which it keeps when it loads a program.
    fn give(&self, call: &Call, descriptor: BorrowedFd, number: i32) -> io::Result<()> {
        let mut given = libc::seccomp_notif_addfd {
            id: call.id,
            flags: libc::SECCOMP_ADDFD_FLAG_SETFD as u32,
            srcfd: descriptor.as_raw_fd() as u32,
            newfd: number as u32,
            newfd_flags: 0,
        };
        let request = libc::SECCOMP_IOCTL_NOTIF_ADDFD;
        // SAFETY: the kernel reads a live structure of its own type.
        let number = unsafe { libc::ioctl(self.listener.as_raw_fd(), request, &raw mut given) };
        if number < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    /// Notices the end of a process that the program has started.
    pub fn watch(&mut self, process: Pid) -> io::Result<()> {
        self.processes.insert(process, handle_of(process)?);
        Ok(())
    }

    /// Returns how the first process ended; `None` while it runs.
    pub fn exit(&mut self) -> io::Result<Option<Exit>> {
        let mut status = 0;
        // SAFETY: the kernel writes the status into a live variable.
        let waited = unsafe { libc::waitpid(self.first, &raw mut status, libc::WNOHANG) };
        match waited {
            -1 => Err(io::Error::last_os_error()),
            0 => Ok(None),
            _ => {
                self.has_reaped = true;
                self.processes.remove(&self.first);
                Ok(Some(if libc::WIFSIGNALED(status) {
                    Exit::Signal(libc::WTERMSIG(status))
                } else {
                    Exit::Code(libc::WEXITSTATUS(status))
                }))
            }
        }
    }

    /// Sends a signal to one thread. It takes effect when the thread's present call is answered.
    pub fn signal(&self, process: Pid, thread: Pid, signal: i32) -> io::Result<()> {
        // SAFETY: no memory is involved.
        let result = unsafe { libc::syscall(libc::SYS_tgkill, process, thread, signal) };
        if result == -1 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    /// Sends a signal to a process. One of its threads takes it when its present call is answered.
    pub fn signal_process(&self, process: Pid, signal: i32) -> io::Result<()> {
        // SAFETY: no memory is involved.
        let result = unsafe { libc::kill(process, signal) };
        if result == -1 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    /// Reads up to `into.len()` bytes of a process's memory, and returns their number: fewer only before a page that is
    /// not there.
    pub fn read(&self, process: Pid, address: u64, into: &mut [u8]) -> io::Result<usize> {
        memory::read(process, address, into)
    }

    /// Writes all bytes into a process's memory, or fails.
    pub fn write(&self, process: Pid, address: u64, bytes: &[u8]) -> io::Result<()> {
        memory::write(process, address, bytes)
    }

    /// Returns the time that the program has reached by reading its clocks.
    pub fn clock(&self) -> u64 {
        self.pages.get(Number::Monotonic)
    }

    /// Sets the clocks of all processes.
    pub fn set_clock(&self, clock: ClockPage) {
        self.pages.set(Number::Monotonic, clock.monotonic);
        self.pages.set(Number::WallAhead, clock.wall_ahead);
        self.pages.set(Number::Step, clock.step);
        self.pages.set(Number::ReadsUntil, clock.monotonic + clock::MOST_READINGS * clock.step);
    }

    /// Says which files the shortcut may look at. Comes before [`Self::shorten`].
    pub fn set_foreign(&self, foreign: &Foreign) -> io::Result<()> {
        Shortcuts::install(&self.pages, foreign)
    }

    /// Lets the code that has made this call take the shortcut from now on, where that is possible. No thread of the
    /// process may be running.
    pub fn shorten(&mut self, process: Pid, call: &Call) {
        self.shortcuts.add(&self.pages, process, Site { behind: call.behind, number: call.number });
    }

    /// Returns how many free calls are left. The shortcut takes one for each call that it answers, but never the last.
    pub fn free_calls(&self) -> u64 {
        self.pages.get(Number::FreeCalls)
    }

    /// Sets that number. It must be 0 while more than one thread runs.
    pub fn set_free_calls(&self, calls: u64) {
        self.pages.set(Number::FreeCalls, calls);
    }

    /// Sets the shortcut's answer to `getpid`.
    pub fn set_process_number(&self, number: i32) {
        self.pages.set(Number::Process, number as u64);
    }

    /// Lets the thread that goes on answer its quiet calls itself, while it has free calls. `None` forbids it.
    pub fn set_quiet(&self, terms: Option<Quiet>) {
        Quiet::write(terms, &self.pages);
    }

    /// Returns the quiet calls that were not held since the last look.
    pub fn take_quiet_calls(&self) -> Option<QuietCalls> {
        QuietCalls::take(&self.pages)
    }

    /// Waits until an ended thread has left: the kernel then clears the number at this address.
    pub fn wait_for_departure(&self, process: Pid, address: u64) {
        let mut number = [1; 4];
        while memory::read(process, address, &mut number).is_ok() && number != [0; 4] {
            thread::yield_now();
        }
    }
}

/// `SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP`: program and supervisor take turns, so each wakes the other on its own processor.
const WAKE_HERE: libc::c_ulong = 1;

/// Asks for cheaper switches. A kernel before 6.6 does not know them, and goes on as it is.
fn wake_here(listener: &OwnedFd) {
    let request = libc::SECCOMP_IOCTL_NOTIF_SET_FLAGS;
    // SAFETY: the argument is a number.
    unsafe { libc::ioctl(listener.as_raw_fd(), request, WAKE_HERE) };
}

fn polled(descriptor: &OwnedFd) -> libc::pollfd {
    libc::pollfd { fd: descriptor.as_raw_fd(), events: libc::POLLIN, revents: 0 }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.processes.values().for_each(kill);
        if !self.has_reaped {
            // SAFETY: no memory is involved. The process was killed, so this returns at once.
            unsafe { libc::waitpid(self.first, std::ptr::null_mut(), 0) };
        }
    }
}
