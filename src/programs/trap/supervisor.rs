//! Receives the intercepted calls of a program and its descendants, and responds to them (seccomp_unotify(2)).

use std::{
    collections::BTreeMap,
    io,
    os::fd::{BorrowedFd, OwnedFd},
    thread,
    time::Duration,
};

use rustix::process::{PidfdGetfdFlags, pidfd_getfd};

use crate::{
    ClockPage, Launch, NoopCalls, NoopConditions, Pid, Syscall, clock,
    fast_path::{CallSite, ExternalFiles, FastPaths},
    filter::Instruction,
    image,
    inject::{Injected, Tracee, is_cancelled},
    launch::{Features, Launched, kill, wait_for_exit},
    listener::{Listener, pollfd},
    memory,
    own_tsc::{release_tsc, trap_own_tsc},
    pages::{PAGE, Pages, Slot},
    placeholder::{Placeholder, link},
    registers::{Registers, ptrace},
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
    pub(crate) listener: Listener,
    filter: Vec<Instruction>,
    pub(crate) features: Features,
    pub(crate) processes: BTreeMap<Pid, OwnedFd>,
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
    /// Fails on kernels before Linux 5.11, or if a container forbids seccomp notifications.
    pub fn start(launch: &Launch) -> io::Result<Self> {
        let pages = Pages::new()?;
        let placeholder = Placeholder::new()?;
        pages.write(PAGE, clock::code())?;
        pages.write(tsc::HANDLER, tsc::code())?;
        let filter = launch.filter.compile();
        let Launched { process, listener, features, pidfd: handle, output } =
            launch.start(&filter)?;
        let processes = BTreeMap::from([(process, handle)]);
        Ok(Supervisor {
            first: process,
            listener: Listener::new(listener),
            filter,
            features,
            processes,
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
        self.features.is_aslr_disabled
    }

    /// Waits for the next intercepted call or process exit. Returns `None` after `max_wait` of real time.
    ///
    /// From then on the calling thread traps `rdtsc`; see [`release_tsc`].
    pub fn next(&mut self, max_wait: Duration) -> io::Result<Option<Notification>> {
        if let Some(call) = self.listener.next_queued() {
            return Ok(Some(Notification::Syscall(call)));
        }
        trap_own_tsc();
        let watched = std::iter::once(&self.listener.descriptor).chain(self.processes.values());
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
                if let Some(call) = self.listener.receive()? {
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
                self.listener.forget_process(process);
                self.fast_paths.on_exit(process);
                return Ok(Some(Notification::Exited(process)));
            }
        }
    }

    /// Completes a call with a result or a negated error number. Does nothing if its thread has died.
    pub fn complete(&self, call: &Syscall, result: i64) -> io::Result<()> {
        self.listener.respond(call, Some(result))
    }

    /// Passes a call through to the kernel (`SECCOMP_USER_NOTIF_FLAG_CONTINUE`).
    pub fn pass_through(&self, call: &Syscall) -> io::Result<()> {
        self.listener.respond(call, None)
    }

    /// Makes the thread that waits in `call` run another, which must neither block nor raise a signal. Returns its
    /// result or negated error number. The thread still waits afterwards.
    pub fn inject(&self, call: &Syscall, other: &Injected) -> io::Result<i64> {
        let tracee = self.trace(call, 0)?;
        let result = tracee.run(other);
        tracee.restore().and(result)
    }

    pub(crate) fn trace(&self, call: &Syscall, options: i32) -> io::Result<Tracee<'_>> {
        Tracee::stop(&self.listener, &self.filter, call, options)
    }

    /// Runs `exec` in place of a call to execve(2), and prepares the new image: its clocks follow [`Self::set_clock`],
    /// and `random` becomes its `AT_RANDOM` bytes. Returns false if the call failed, in which case the old program
    /// continues.
    pub fn execve(
        &mut self,
        call: &Syscall,
        exec: &Injected,
        process: Pid,
        random: [u8; 16],
    ) -> io::Result<bool> {
        // The shared pages cross `execve` in a descriptor whose `close` the filter allows.
        let spare = (3..self.first_virtual_fd).find(|number| !self.is_open(process, *number));
        let Some(spare) = spare
            .filter(|it| self.listener.add_fd(call, self.pages.memory(), Some(*it), false).is_ok())
        else {
            return self.complete(call, -i64::from(libc::EMFILE)).map(|()| false);
        };
        let tracee = self.trace(call, libc::PTRACE_O_TRACEEXEC)?;
        tracee.start(exec)?;
        let status = if call.thread == process {
            image::wait_for_stop(process)?
        } else {
            image::wait_for_exec(call.thread, process)?
        };
        if status >> 16 != libc::PTRACE_EVENT_EXEC {
            let error = Registers::read(call.thread)?.result();
            tracee.close(spare)?;
            tracee.restore()?;
            if is_cancelled(error) {
                return self.execve(call, exec, process, random);
            }
            return self.complete(call, error).map(|()| false);
        }
        self.listener.forget_process(process);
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
        self.listener.add_fd(call, descriptor, None, closes_on_exec)
    }

    /// True if a process has a descriptor with this number.
    pub fn is_open(&self, process: Pid, number: i32) -> bool {
        // A failed lookup in procfs costs more than an interception. A container may forbid pidfd_getfd(2), however.
        let copy = |pidfd| pidfd_getfd(pidfd, number, PidfdGetfdFlags::empty());
        !matches!(self.processes.get(&process).map(copy), Some(Err(rustix::io::Errno::BADF)))
            && link(process, number).is_some()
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

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.processes.values().for_each(kill);
        self.processes.keys().chain(&self.zombies).copied().for_each(wait_for_exit);
        release_tsc();
    }
}
