//! The part of clone(2), execve(2) and exit(2) that runs in the turn of the caller. It involves the host and most
//! subsystems.

use retrial_trap::{ExitStatus, Pid, Syscall};

use crate::{
    errno::Errno,
    futex,
    kernel::Kernel,
    objects::Object,
    reaper::Reaper,
    signals::Mask,
    tasks::{Thread, ThreadState},
    translation,
    wait::{FutexKey, Outcome, PendingClone},
};

impl Kernel {
    /// Runs the clone in the host kernel. A new thread runs beside its creator until both have made a call. A new
    /// process runs alone, and its parent gets its result in a later turn.
    pub fn run_clone(&mut self, pending: PendingClone, call: &Syscall) -> Result<(), Errno> {
        if pending.has(libc::CLONE_THREAD) {
            self.supervisor.pass_through(call)?;
            self.tasks.pending_clones.push(pending);
            return Ok(());
        }
        if self.reaper.is_none() {
            self.reaper = Some(Reaper::spawn(self.supervisor.first() as u32)?);
        }
        let pid = pending.virtual_tid;
        let mut arguments =
            if i64::from(call.number) == libc::SYS_clone { call.arguments } else { [0; 6] };
        let emulated = libc::CLONE_PIDFD | libc::CLONE_PARENT_SETTID | libc::CLONE_CHILD_SETTID;
        arguments[0] = pending.flags & !(emulated as u64);
        let store =
            pending.has(libc::CLONE_CHILD_SETTID).then_some((pending.child_tid.address(), pid));
        let (child, call) = (self.supervisor.spawn(call, arguments, store.as_slice())?, *call);
        // The placeholder of a pidfd goes through the call in which the parent waits.
        self.tasks.call = Some(call);
        self.thread_mut().state = match child {
            Ok(child) => {
                self.add_process(&pending, child);
                if pending.has(libc::CLONE_VFORK) {
                    ThreadState::Vforked(call, child)
                } else {
                    ThreadState::Runnable(call, Outcome::Return(pid.into()))
                }
            }
            Err(error) => ThreadState::Runnable(call, Outcome::Return((-error).into())),
        };
        Ok(())
    }

    fn add_process(&mut self, pending: &PendingClone, id: Pid) {
        let pid = pending.virtual_tid;
        self.objects.inherit(&self.tasks.process().descriptors);
        self.tasks.add_child(pending, id, self.clock.now);
        let for_parent = if pending.has(libc::CLONE_PIDFD) {
            match self.open_object(Object::Pidfd(pid), libc::O_CLOEXEC) {
                Ok(Outcome::Return(descriptor)) => Some(descriptor as i32),
                _ => Some(-1),
            }
        } else {
            pending.has(libc::CLONE_PARENT_SETTID).then_some(pid)
        };
        if let Some(number) = for_parent {
            // Linux ignores a bad address too.
            let _ = self.memory().write(pending.parent_tid, &number);
        }
    }

    /// execve(2). On success the process loses its other threads, its handlers and its close-on-exec descriptors.
    pub fn execve(&mut self, call: &Syscall) -> Result<(), Errno> {
        let id = self.thread().process;
        let seeds = self.machine.random_bytes(16).try_into().expect("16 bytes were requested");
        self.thread_mut().mask = Mask::default();
        let exec = match translation::exec(self.paths(), call) {
            Ok(exec) => exec,
            Err(Errno(error)) => return Ok(self.supervisor.complete(call, -i64::from(error))?),
        };
        match self.supervisor.execve(call, &exec, id, seeds).map_err(Errno::from) {
            Ok(true) => {}
            Ok(false) => return Ok(()),
            // The old image is gone, and the new one cannot run: its file is truncated, or it has no room.
            Err(Errno(libc::EFAULT | libc::ENOMEM | libc::ESRCH)) => {
                self.kill_process(id, ExitStatus::Signal(libc::SIGSEGV));
                return Ok(());
            }
            Err(error) => return Err(error),
        }
        let closed = self.process_mut().descriptors.close_on_exec();
        self.release_all(closed);
        if self.sandbox.records_dependencies() {
            self.paths().depend_on_mappings();
        }
        self.tasks.on_exec(id, call.thread);
        Ok(())
    }

    /// exit(2): terminates the thread and wakes a thread that joins it.
    pub fn exit_thread(&mut self, call: &Syscall) -> Result<(), Errno> {
        let Thread { id, process, clear_child_tid, .. } = *self.thread();
        if self.tasks.threads.iter().filter(|thread| thread.process == process).count() == 1 {
            self.kill_process(process, ExitStatus::Code(call.arguments[0] as i32 & 0xff));
            return Ok(());
        }
        let current = self.tasks.current;
        futex::release_robust(&mut self.tasks, current);
        if id != process {
            self.supervisor.pass_through(call)?;
            if !clear_child_tid.is_null() {
                self.supervisor.wait_for_thread_exit(process, clear_child_tid.address());
            }
        } else if !clear_child_tid.is_null() {
            // The first thread stays in its call on the host, where the pid gives access to the memory and descriptors
            // of the process only while that thread lives.
            let _ = self.memory().write(clear_child_tid, &0);
        }
        if !clear_child_tid.is_null() {
            let key = FutexKey { process, address: clear_child_tid.address(), may_be_shared: true };
            futex::wake(&mut self.tasks, key, futex::BITSET_MATCH_ANY, 1);
        }
        self.tasks.remove_threads(process, |thread| thread == id);
        Ok(())
    }

    /// exit_group(2).
    pub fn exit_group(&mut self, call: &Syscall) -> Result<(), Errno> {
        self.before_exit(self.thread().process);
        Ok(self.supervisor.pass_through(call)?)
    }

    /// Ends a process, with this status for its parent.
    pub(super) fn kill_process(&mut self, id: Pid, status: ExitStatus) {
        self.before_exit(id);
        if let Some(process) = self.tasks.find_process(id) {
            process.ending.status = Some(status);
        }
        self.supervisor.kill(id);
    }

    /// Marks the threads of a process as running, so that the scheduler waits for its exit.
    fn before_exit(&mut self, process: Pid) {
        let is_alone = self.tasks.processes.len() == 1;
        for thread in self.tasks.threads.iter_mut().filter(|thread| thread.process == process) {
            thread.state = ThreadState::Running;
        }
        for index in 0..self.tasks.threads.len() {
            if !is_alone && self.tasks.threads[index].process == process {
                futex::release_robust(&mut self.tasks, index);
            }
        }
    }

    /// Returns the program's exit status, if this is its initial process.
    pub fn on_process_exit(&mut self, id: Pid) -> Result<Option<ExitStatus>, Errno> {
        let status = self.supervisor.exit_status(id)?;
        let jobs = self.tasks.stopped_jobs();
        self.tasks.pending_clones.retain(|pending| pending.parent != id);
        self.tasks.remove_threads(id, |_| true);
        let Some(process) = self.tasks.find_process(id) else { return Ok(None) };
        let (status, pid) = (process.ending.status.unwrap_or(status), process.virtual_pid);
        process.is_zombie = true;
        process.family.is_stopped = false;
        (process.signals, process.timers) = Default::default();
        let closed = process.descriptors.close_all();
        self.release_all(closed);
        if id == self.supervisor.first() {
            return Ok(Some(status));
        }
        self.ipc.sets.undo(&mut self.tasks, pid);
        self.tasks.resume_vfork_parent(id, pid);
        self.tasks.reparent_children(&mut self.supervisor, id);
        self.tasks.hang_up(jobs);
        self.tasks.announce_exit(&mut self.supervisor, id, status);
        Ok(None)
    }
}
