//! Receives the intercepted calls of a program and its descendants, and responds to them (seccomp_unotify(2)).

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    os::fd::{AsRawFd, BorrowedFd, OwnedFd},
    thread,
    time::Duration,
};

use rustix::process::{PidfdGetfdFlags, pidfd_getfd};

use crate::{
    ClockPage, Launch, NoopCalls, NoopConditions, Pid, Syscall, clock,
    fast_path::{CallSite, ExternalFiles, FastPaths},
    filter::DIVERTED,
    image,
    launch::{Launched, kill, open_pidfd, wait_for_exit},
    memory,
    own_tsc::{release_tsc, trap_own_tsc},
    pages::{PAGE, Pages, Slot},
    placeholder::{Placeholder, link},
    registers::ptrace,
    tsc,
};

/// An event in a supervised program.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Notification {
    /// A thread has made an intercepted call.
    Syscall(Syscall),
    /// A process has exited.
    Exited(Pid),
}

/// How a process terminated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExitStatus {
    /// It exited with this code.
    Code(i32),
    /// It was killed by this signal.
    Signal(i32),
}

/// Intercepts the system calls of a program. Dropping it kills all of the program's processes.
///
/// Unless noted otherwise, an error is that of the underlying call to the host kernel.
#[derive(Debug)]
pub struct Supervisor {
    first: Pid,
    pub(crate) listener: OwnedFd,
    is_aslr_disabled: bool,
    processes: BTreeMap<Pid, OwnedFd>,
    /// Calls that arrived while waiting for a specific thread.
    queued: VecDeque<Syscall>,
    /// Signals that ptrace suppressed while a call was being restarted, and that must be resent.
    pub(crate) deferred_signals: Vec<(Pid, i32)>,
    /// The processes that have exited and have not been reaped, so that the host does not reuse their pids.
    zombies: Vec<Pid>,
    first_virtual_fd: i32,
    pub(crate) placeholder: Placeholder,
    pages: Pages,
    fast_paths: FastPaths,
    _output: OwnedFd,
}

impl Supervisor {
    /// Starts a program. Its first intercepted call is its own `execve`; see [`Supervisor::execve`].
    ///
    /// # Errors
    /// Fails on kernels before Linux 5.19, or if a container forbids seccomp notifications.
    pub fn start(launch: &Launch) -> io::Result<Self> {
        let pages = Pages::new()?;
        let placeholder = Placeholder::new()?;
        pages.write(PAGE, clock::code())?;
        pages.write(tsc::HANDLER, tsc::code())?;
        let Launched { process, listener, is_aslr_disabled, pidfd: handle, output } =
            launch.start()?;
        let processes = BTreeMap::from([(process, handle)]);
        enable_sync_wake_up(&listener);
        Ok(Supervisor {
            first: process,
            listener,
            is_aslr_disabled,
            processes,
            queued: VecDeque::new(),
            deferred_signals: Vec::new(),
            zombies: Vec::new(),
            first_virtual_fd: launch.filter.first_virtual_fd as i32,
            placeholder,
            pages,
            fast_paths: FastPaths::default(),
            _output: output,
        })
    }

    /// Returns the pid of the initial process.
    pub fn first(&self) -> Pid {
        self.first
    }

    /// False if address space layout randomisation could not be disabled.
    pub fn is_aslr_disabled(&self) -> bool {
        self.is_aslr_disabled
    }

    /// Waits for the next intercepted call or process exit. Returns `None` after `max_wait` of real time.
    ///
    /// From then on the calling thread traps `rdtsc`; see [`release_tsc`].
    pub fn next(&mut self, max_wait: Duration) -> io::Result<Option<Notification>> {
        if let Some(call) = self.queued.pop_front() {
            return Ok(Some(Notification::Syscall(call)));
        }
        trap_own_tsc();
        let watched = std::iter::once(&self.listener).chain(self.processes.values());
        let mut watched: Vec<_> = watched.map(pollfd).collect();
        loop {
            let timeout = i32::try_from(max_wait.as_millis()).unwrap_or(i32::MAX);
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
                    return Ok(Some(Notification::Syscall(call)));
                }
                continue;
            }
            // The listener hangs up shortly before the last process exits. poll(2) ignores a negative descriptor.
            if watched[0].revents & libc::POLLHUP != 0 {
                watched[0].fd = -1;
            }
            let ended = watched[1..].iter().position(|process| process.revents != 0);
            let ended = ended.and_then(|index| self.processes.keys().nth(index).copied());
            if let Some(process) = ended {
                self.processes.remove(&process);
                self.zombies.push(process);
                self.fast_paths.on_exit(process);
                return Ok(Some(Notification::Exited(process)));
            }
        }
    }

    /// Waits for the imminent call of one thread, and queues those of others.
    pub(crate) fn receive_from(&mut self, thread: Pid) -> io::Result<Syscall> {
        loop {
            match self.receive()? {
                Some(call) if call.thread == thread => return Ok(call),
                Some(call) => self.queued.push_back(call),
                None => {}
            }
        }
    }

    /// Receives a call; `None` if its thread was killed meanwhile.
    fn receive(&self) -> io::Result<Option<Syscall>> {
        // SAFETY: all fields are integers, and the kernel requires the struct to be zeroed.
        let mut notification: libc::seccomp_notif = unsafe { std::mem::zeroed() };
        let request = libc::SECCOMP_IOCTL_NOTIF_RECV;
        // SAFETY: the pointer is to a live struct of the type that this ioctl writes.
        let result =
            unsafe { libc::ioctl(self.listener.as_raw_fd(), request, &raw mut notification) };
        if result == 0 {
            let first = &mut notification.data.args[0];
            if *first >> 32 == u64::from(DIVERTED) {
                *first = u64::from(*first as u32);
            }
            return Ok(Some(Syscall {
                thread: notification.pid as Pid,
                number: notification.data.nr as u32,
                arguments: notification.data.args,
                return_address: notification.data.instruction_pointer,
                id: notification.id,
            }));
        }
        let error = io::Error::last_os_error();
        match error.raw_os_error() {
            Some(libc::ENOENT | libc::EINTR) => Ok(None),
            _ => Err(error),
        }
    }

    /// Completes a call with a result or a negated error number. Does nothing if its thread has died.
    pub fn complete(&self, call: &Syscall, result: i64) -> io::Result<()> {
        let is_error = (-4095..0).contains(&result);
        let (value, error) = if is_error { (0, result as i32) } else { (result, 0) };
        self.respond(call, libc::seccomp_notif_resp { id: call.id, val: value, error, flags: 0 })
    }

    /// Passes a call through to the kernel (`SECCOMP_USER_NOTIF_FLAG_CONTINUE`).
    pub fn pass_through(&self, call: &Syscall) -> io::Result<()> {
        let flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32;
        self.respond(call, libc::seccomp_notif_resp { id: call.id, val: 0, error: 0, flags })
    }

    fn respond(&self, call: &Syscall, mut response: libc::seccomp_notif_resp) -> io::Result<()> {
        let request = libc::SECCOMP_IOCTL_NOTIF_SEND;
        // SAFETY: the pointer is to a live struct of the type that this ioctl reads.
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

    /// Passes an `execve` through and prepares the new image: its clocks follow [`Self::set_clock`], and `random`
    /// becomes its `AT_RANDOM` bytes. Returns false if the call failed, in which case the old program continues.
    pub fn execve(&mut self, call: &Syscall, process: Pid, random: [u8; 16]) -> io::Result<bool> {
        // The shared pages cross `execve` in a descriptor whose `close` the filter allows.
        let spare = (3..self.first_virtual_fd).find(|number| !self.is_open(process, *number));
        let Some(spare) =
            spare.filter(|it| self.add_fd(call, self.pages.memory(), Some(*it), false).is_ok())
        else {
            return self.complete(call, -i64::from(libc::EMFILE)).map(|()| false);
        };
        let options = libc::PTRACE_O_TRACEEXEC as usize;
        ptrace(libc::PTRACE_SEIZE, call.thread, 0, options)?;
        // Stop the thread after the call, even if it fails.
        ptrace(libc::PTRACE_INTERRUPT, call.thread, 0, 0)?;
        self.pass_through(call)?;
        let status = if call.thread == process {
            image::wait_for_stop(process)?
        } else {
            image::wait_for_exec(call.thread, process)?
        };
        if status >> 16 != libc::PTRACE_EVENT_EXEC {
            image::close(call.thread, spare)?;
            image::detach(call.thread)?;
            return Ok(false);
        }
        // The exec stop is inside the call. Registers can be changed only at the next stop, before the first
        // instruction.
        ptrace(libc::PTRACE_INTERRUPT, process, 0, 0)?;
        ptrace(libc::PTRACE_CONT, process, 0, 0)?;
        image::wait_for_stop(process)?;
        let pages = image::prepare(process, spare, random)?;
        self.fast_paths.on_exec(process, pages);
        image::detach(process)?;
        Ok(true)
    }

    /// Installs a descriptor in the caller under the lowest free number, and returns that number.
    pub fn install_fd(
        &self,
        call: &Syscall,
        descriptor: BorrowedFd,
        closes_on_exec: bool,
    ) -> io::Result<i32> {
        self.add_fd(call, descriptor, None, closes_on_exec)
    }

    /// Installs a descriptor in the caller under `number`, or else the lowest free one, and returns its number.
    pub(crate) fn add_fd(
        &self,
        call: &Syscall,
        descriptor: BorrowedFd,
        number: Option<i32>,
        closes_on_exec: bool,
    ) -> io::Result<i32> {
        let mut given = libc::seccomp_notif_addfd {
            id: call.id,
            flags: if number.is_some() { libc::SECCOMP_ADDFD_FLAG_SETFD as u32 } else { 0 },
            srcfd: descriptor.as_raw_fd() as u32,
            newfd: number.unwrap_or(0) as u32,
            newfd_flags: if closes_on_exec { libc::O_CLOEXEC as u32 } else { 0 },
        };
        let request = libc::SECCOMP_IOCTL_NOTIF_ADDFD;
        // SAFETY: the pointer is to a live struct of the type that this ioctl reads.
        let number = unsafe { libc::ioctl(self.listener.as_raw_fd(), request, &raw mut given) };
        if number < 0 { Err(io::Error::last_os_error()) } else { Ok(number) }
    }

    /// True if a process has a descriptor with this number.
    pub fn is_open(&self, process: Pid, number: i32) -> bool {
        // A failed lookup in procfs costs more than an interception. A container may forbid pidfd_getfd(2), however.
        let copy = |pidfd| pidfd_getfd(pidfd, number, PidfdGetfdFlags::empty());
        !matches!(self.processes.get(&process).map(copy), Some(Err(rustix::io::Errno::BADF)))
            && link(process, number).is_some()
    }

    /// Starts watching a new process, so that [`Self::next`] reports its exit.
    pub(crate) fn watch(&mut self, process: Pid) -> io::Result<()> {
        self.processes.insert(process, open_pidfd(process)?);
        Ok(())
    }

    /// Returns the status of a process whose exit [`Self::next`] has reported. It stays a zombie until [`Self::reap`].
    pub fn exit_status(&self, process: Pid) -> io::Result<ExitStatus> {
        // SAFETY: all fields are integers.
        let mut info: libc::siginfo_t = unsafe { std::mem::zeroed() };
        let options = libc::WEXITED | libc::WNOWAIT;
        // SAFETY: the kernel writes into a live variable.
        if unsafe { libc::waitid(libc::P_PID, process as libc::id_t, &raw mut info, options) } == -1
        {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: waitid(2) fills in the fields of `SIGCHLD`.
        let status = unsafe { info.si_status() };
        let has_exited = info.si_code == libc::CLD_EXITED;
        Ok(if has_exited { ExitStatus::Code(status) } else { ExitStatus::Signal(status) })
    }

    /// Reaps a process whose exit [`Self::next`] has reported.
    pub fn reap(&mut self, process: Pid) {
        self.zombies.extract_if(.., |zombie| *zombie == process).for_each(wait_for_exit);
    }

    /// Kills a process. [`Self::next`] reports its exit.
    pub fn kill(&self, process: Pid) {
        self.processes.get(&process).into_iter().for_each(kill);
    }

    /// Returns the program's monotonic time in nanoseconds, including the cost of its clock reads.
    pub fn clock(&self) -> u64 {
        self.pages.get(Slot::Monotonic)
    }

    /// Sets the clocks of all processes.
    pub fn set_clock(&self, clock: ClockPage) {
        self.pages.set(Slot::Monotonic, clock.monotonic);
        self.pages.set(Slot::WallOffset, clock.wall_offset);
        self.pages.set(Slot::Step, clock.step);
        self.pages.set(Slot::ReadsUntil, clock.monotonic + clock::MAX_CLOCK_SPIN);
    }

    /// Installs the fast path and defines the files that it may handle. Must precede [`Self::patch_call_site`].
    pub fn set_external(&self, external: &ExternalFiles) -> io::Result<()> {
        FastPaths::install(&self.pages, external)
    }

    /// Patches the site of this call to use the fast path, if possible. No thread of the process may be running.
    pub fn patch_call_site(&mut self, process: Pid, call: &Syscall) {
        self.fast_paths.patch(
            &self.pages,
            process,
            CallSite { return_address: call.return_address, number: call.number },
        );
    }

    /// False as long as no call site has been patched, as in a Go program.
    pub fn has_fast_path(&self) -> bool {
        self.fast_paths.is_used()
    }

    /// Returns the remaining budget of free calls, which take no virtual time. The fast path uses one for each call
    /// that it handles, but never the last.
    pub fn free_calls(&self) -> u64 {
        self.pages.get(Slot::FreeCalls)
    }

    /// Sets the budget of free calls. It must be 0 while more than one thread is running.
    pub fn set_free_calls(&self, calls: u64) {
        self.pages.set(Slot::FreeCalls, calls);
    }

    /// Sets the fast path's result for `getpid`.
    pub fn set_pid(&self, number: i32) {
        self.pages.set(Slot::Process, number as u64);
    }

    /// Lets the fast path handle the next thread's no-op calls while it has free calls left. `None` disables that.
    pub fn set_noop(&self, conditions: Option<NoopConditions>) {
        NoopConditions::write(conditions, &self.pages);
    }

    /// Returns the no-op calls that the fast path has handled since this was last called.
    pub fn take_noop_calls(&self) -> Option<NoopCalls> {
        NoopCalls::take(&self.pages)
    }

    /// Spins until an exiting thread is gone, which is when the kernel zeroes its `clear_child_tid` word at `address`.
    pub fn wait_for_thread_exit(&self, process: Pid, address: u64) {
        let mut number = [1; 4];
        while memory::read(process, address, &mut number).is_ok() && number != [0; 4] {
            thread::yield_now();
        }
    }
}

/// `SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP`: program and supervisor alternate, so each wakes the other on its own CPU.
const SYNC_WAKE_UP: libc::c_ulong = 1;

/// Requests cheaper context switches. Kernels before 6.6 reject the flag, which is harmless.
fn enable_sync_wake_up(listener: &OwnedFd) {
    let request = libc::SECCOMP_IOCTL_NOTIF_SET_FLAGS;
    // SAFETY: the argument is an integer.
    unsafe { libc::ioctl(listener.as_raw_fd(), request, SYNC_WAKE_UP) };
}

fn pollfd(descriptor: &OwnedFd) -> libc::pollfd {
    libc::pollfd { fd: descriptor.as_raw_fd(), events: libc::POLLIN, revents: 0 }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.processes.values().for_each(kill);
        self.processes.keys().chain(&self.zombies).copied().for_each(wait_for_exit);
        release_tsc();
    }
}
