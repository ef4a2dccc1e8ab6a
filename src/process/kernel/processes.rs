//! The life cycle of threads and processes: clone(2), execve(2), exit(2) and wait(2).

use retrial_trap::{Pid, Syscall};

use crate::{
    Reaper,
    errno::Errno,
    futex::FutexKey,
    kernel::{Kernel, On, Outcome, Process, Thread, ThreadState, Wait},
};

/// The virtual pid of the initial process. Its threads and children get the following ids.
pub(crate) const FIRST_PID: i32 = 100;

/// The limits on threads and processes. Beyond them, clone(2) fails with `EAGAIN`.
const MAX_THREADS: usize = 4_000;
const MAX_PROCESSES: usize = 100;

/// The offset of `si_pid` in `siginfo_t`.
const SI_PID_OFFSET: u64 = 16;

/// A thread or process that is being cloned and has not made its first call.
#[derive(Clone, Debug)]
pub(crate) struct PendingClone {
    /// The host's id, if it is known yet.
    pub id: Option<Pid>,
    /// The virtual id, which the program sees.
    virtual_tid: i32,
    /// The `CLONE_*` flags.
    flags: u64,
    parent: Pid,
    /// The thread that called clone(2).
    caller: Pid,
    /// The `parent_tid` and `child_tid` pointers of clone(2).
    parent_tid: u64,
    child_tid: u64,
}

impl PendingClone {
    fn has(&self, flag: i32) -> bool {
        self.flags & flag as u32 as u64 != 0
    }
}

impl Kernel {
    pub fn getppid(&self) -> i64 {
        let parent = self.process().parent;
        let parent = self.processes.iter().find(|process| Some(process.id) == parent);
        parent.map_or(1, |parent| parent.virtual_pid.into())
    }

    /// set_tid_address(2): returns the thread id. The address is ignored, because initial threads are not joined.
    pub fn set_tid_address(&mut self, _call: &Syscall) -> Result<Outcome, Errno> {
        Ok(Outcome::Return(self.thread().virtual_tid.into()))
    }

    /// clone(2). On x86-64 the `child_tid` argument precedes `tls`; on ARM it follows.
    pub fn clone_process(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [flags, _stack, parent_tid, fourth, fifth, _] = call.arguments;
        let child_number = if cfg!(target_arch = "x86_64") { fourth } else { fifth };
        self.prepare_clone(flags, parent_tid, child_number)
    }

    /// clone3(2). The first fields of `struct clone_args` are `flags`, `pidfd`, `child_tid` and `parent_tid`.
    pub fn clone3(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [flags, _pidfd, child_tid, parent_tid] = self.read_words(call.arguments[0])?;
        self.prepare_clone(flags, parent_tid, child_tid)
    }

    #[cfg(target_arch = "x86_64")]
    pub fn fork(&mut self, is_vfork: bool) -> Result<Outcome, Errno> {
        let vfork_flags = (libc::CLONE_VFORK | libc::CLONE_VM) as u64;
        self.prepare_clone(if is_vfork { vfork_flags } else { 0 }, 0, 0)
    }

    fn prepare_clone(
        &mut self,
        flags: u64,
        parent_tid: u64,
        child_tid: u64,
    ) -> Result<Outcome, Errno> {
        let is_process = flags & libc::CLONE_THREAD as u64 == 0;
        let living = self.processes.iter().filter(|process| !process.is_zombie).count();
        if self.threads.len() >= MAX_THREADS || is_process && living >= MAX_PROCESSES {
            return Err(Errno(libc::EAGAIN));
        }
        let caller = self.thread();
        let parent = caller.process;
        let caller = caller.id;
        let number = self.next_virtual_tid;
        self.next_virtual_tid += 1;
        Ok(Outcome::Clone(PendingClone {
            id: None,
            virtual_tid: number,
            flags,
            parent,
            caller,
            parent_tid,
            child_tid,
        }))
    }

    /// Runs the clone in the host kernel. For a new process, the parent's result is replaced by the virtual pid.
    pub fn run_clone(&mut self, mut pending: PendingClone, call: &Syscall) -> Result<(), Errno> {
        if pending.has(libc::CLONE_THREAD) {
            self.supervisor.pass_through(call)?;
            self.pending_clones.push(pending);
            return Ok(());
        }
        self.supervisor.restart_with(call, call.arguments)?;
        // With `CLONE_VFORK` the parent blocks until the child execs or exits.
        if !pending.has(libc::CLONE_VFORK) {
            let id = self.supervisor.wait_for_result(call.thread)?;
            if id < 0 {
                self.supervisor.return_from(call.thread, id)?;
                return Ok(());
            }
            pending.id = Some(id as Pid);
            self.supervisor.return_from(call.thread, pending.virtual_tid.into())?;
        }
        self.pending_clones.push(pending);
        Ok(())
    }

    /// Registers a cloned thread or process when it makes its first call.
    pub fn finish_clone(&mut self, pending: PendingClone, id: Pid) -> Result<(), Errno> {
        let number = pending.virtual_tid;
        let process = if pending.has(libc::CLONE_THREAD) { pending.parent } else { id };
        if process == id {
            self.add_process(&pending, id, number)?;
        }
        // Overwrite the ids that the host kernel stored with the virtual one.
        for (flag, process, address) in [
            (libc::CLONE_PARENT_SETTID, pending.parent, pending.parent_tid),
            (libc::CLONE_CHILD_SETTID, process, pending.child_tid),
        ] {
            if pending.has(flag) {
                self.supervisor.write(process, address, &number.to_ne_bytes())?;
            }
        }
        let clear_child_tid =
            if pending.has(libc::CLONE_CHILD_CLEARTID) { pending.child_tid } else { 0 };
        self.threads.push(Thread {
            id,
            virtual_tid: number,
            process,
            state: ThreadState::Running,
            clear_child_tid,
            cpu_time: 0,
            called_at: 0,
            started_at: self.clock.now,
            previous_wait: None,
            polled: Vec::new(),
        });
        if pending.has(libc::CLONE_VFORK) {
            self.set_state(pending.caller, ThreadState::Vforked(id));
        }
        Ok(())
    }

    fn add_process(&mut self, pending: &PendingClone, id: Pid, number: i32) -> Result<(), Errno> {
        self.supervisor.watch(id)?;
        if self.reaper.is_none() {
            self.reaper = Some(Reaper::spawn(self.supervisor.first() as u32, &[])?);
        }
        let parent = self.processes.iter().find(|process| process.id == pending.parent);
        let parent = parent.ok_or(Errno(libc::ESRCH))?;
        let descriptors = parent.descriptors.clone();
        self.objects.inherit(&descriptors);
        self.processes.push(Process {
            id,
            virtual_pid: number,
            parent: Some(pending.parent),
            descriptors,
            is_zombie: false,
        });
        Ok(())
    }

    fn set_state(&mut self, thread: Pid, state: ThreadState) {
        if let Some(thread) = self.threads.iter_mut().find(|one| one.id == thread) {
            thread.state = state;
        }
    }

    /// execve(2). On success the process loses its other threads and its close-on-exec descriptors.
    pub fn execve(&mut self, call: &Syscall) -> Result<(), Errno> {
        let process = self.thread().process;
        let seeds = self.random_bytes(16).try_into().expect("16 bytes were requested");
        if !self.supervisor.execve(call, process, seeds)? {
            return Ok(());
        }
        let closed = self.process_mut().descriptors.close_on_exec();
        self.release_all(closed);
        self.threads.retain(|thread| thread.process != process || thread.id == call.thread);
        self.resume_vfork_parent(process)
    }

    /// Resumes the parent that vfork(2) suspended for this process, if any.
    fn resume_vfork_parent(&mut self, process: Pid) -> Result<(), Errno> {
        let child = self.processes.iter().find(|one| one.id == process);
        let Some(number) = child.map(|child| child.virtual_pid.into()) else { return Ok(()) };
        for thread in &mut self.threads {
            if matches!(thread.state, ThreadState::Vforked(to) if to == process) {
                // It is still the child's turn, even if a signal has killed it.
                self.supervisor.set_free_calls(0);
                self.supervisor.wait_for_result(thread.id)?;
                self.supervisor.return_from(thread.id, number)?;
                thread.state = ThreadState::Running;
            }
        }
        Ok(())
    }

    /// exit(2): terminates the thread and wakes a thread that joins it.
    pub fn exit_thread(&mut self, call: &Syscall) -> Result<(), Errno> {
        let Thread { process, clear_child_tid, .. } = *self.thread();
        self.supervisor.pass_through(call)?;
        let is_last = self.threads.iter().filter(|thread| thread.process == process).count() == 1;
        if is_last {
            // The process exits with its last thread, and the supervisor reports that separately.
            return Ok(());
        }
        if clear_child_tid != 0 {
            self.supervisor.wait_for_thread_exit(process, clear_child_tid);
            self.futex_wake(
                FutexKey { process, address: clear_child_tid, may_be_shared: true },
                u32::MAX,
                1,
            );
        }
        self.threads.retain(|thread| thread.id != call.thread);
        Ok(())
    }

    pub fn on_process_exit(&mut self, id: Pid) -> Result<(), Errno> {
        self.threads.retain(|thread| thread.process != id);
        self.resume_vfork_parent(id)?;
        let Some(process) = self.processes.iter_mut().find(|process| process.id == id) else {
            return Ok(());
        };
        process.is_zombie = true;
        let parent = process.parent;
        let closed = process.descriptors.close_all();
        self.release_all(closed);
        self.needs_retry = true;
        match parent {
            None => {
                let exit = self.supervisor.try_wait()?.ok_or(Errno(libc::ECHILD))?;
                self.set_exit_status(exit);
            }
            Some(parent) => self.interrupt(parent, libc::SIGCHLD),
        }
        Ok(())
    }

    pub fn wait4(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [child, _, options, _, _, _] = call.arguments;
        self.wait_for_child(child as i32, options as i32)
    }

    pub fn waitid(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [kind, child, siginfo, options, _, _] = call.arguments;
        let child = if kind as u32 == libc::P_PID { child as i32 } else { -1 };
        let outcome = self.wait_for_child(child, options as i32)?;
        if matches!(outcome, Outcome::Return(0)) && siginfo != 0 {
            self.write_int(siginfo + SI_PID_OFFSET, 0)?;
        }
        Ok(outcome)
    }

    /// Waits for the child with this virtual pid to exit, or for any child if `child` is not positive.
    fn wait_for_child(&mut self, child: i32, options: i32) -> Result<Outcome, Errno> {
        let parent = self.thread().process;
        let mut has_child = false;
        for process in &self.processes {
            if process.parent == Some(parent) && (child <= 0 || process.virtual_pid == child) {
                if process.is_zombie {
                    return Ok(Outcome::Reap(process.id));
                }
                has_child = true;
            }
        }
        if !has_child {
            return Err(Errno(libc::ECHILD));
        }
        if options & libc::WNOHANG != 0 {
            return Ok(Outcome::Return(0));
        }
        Ok(Outcome::Block(Wait { on: On::Child, deadline: None, timeout_result: 0 }))
    }

    /// Reaps a child in the host kernel, translating between its virtual and host pid.
    pub fn reap(&mut self, child: Pid, call: &Syscall) -> Result<(), Errno> {
        let ended =
            self.processes.iter().position(|one| one.id == child).ok_or(Errno(libc::ECHILD))?;
        let number = self.processes[ended].virtual_pid;
        let mut arguments = call.arguments;
        let is_waitid = i64::from(call.number) == libc::SYS_waitid;
        if is_waitid {
            arguments[0] = libc::P_PID.into();
        }
        arguments[usize::from(is_waitid)] = child as u64;
        self.supervisor.restart_with(call, arguments)?;
        let result = self.supervisor.wait_for_result(call.thread)?;
        let [_, _, siginfo, options, ..] = call.arguments;
        if is_waitid && siginfo != 0 {
            self.write_int(siginfo + SI_PID_OFFSET, number)?;
        }
        let result = if result > 0 { number.into() } else { result };
        self.supervisor.return_from(call.thread, result)?;
        if !is_waitid || options as i32 & libc::WNOWAIT == 0 {
            self.processes.remove(ended);
        }
        Ok(())
    }
}
