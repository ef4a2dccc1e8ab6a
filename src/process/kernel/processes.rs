//! The life cycle of threads and processes: clone(2), execve(2) and exit(2).

use retrial_trap::{ExitStatus, Pid, Spawned, Syscall};

use crate::{
    Reaper,
    abi::process::Change,
    errno::Errno,
    files,
    kernel::Kernel,
    objects::Object,
    signals::{self, Mask},
    tasks::{Process, Thread, ThreadState},
    wait::{FutexKey, Outcome, PendingClone, SyscallResult},
};

/// The limits on threads and zombies together, and on living processes. Beyond them, clone(2) fails with `EAGAIN`.
const MAX_THREADS: usize = 4_000;
const MAX_PROCESSES: usize = 256;

impl PendingClone {
    fn has(&self, flag: i32) -> bool {
        self.flags & flag as u32 as u64 != 0
    }

    fn thread(&self, id: Pid, process: Pid, now: u64) -> Thread {
        Thread {
            clear_child_tid: if self.has(libc::CLONE_CHILD_CLEARTID) { self.child_tid } else { 0 },
            started_at: now,
            priority: self.priority,
            ..Thread::new(id, self.virtual_tid, process)
        }
    }
}

impl Kernel {
    /// set_tid_address(2). Only an initial thread calls it; the others get their address from clone(2).
    pub fn set_tid_address(&mut self, call: &Syscall) -> SyscallResult {
        let thread = self.thread_mut();
        if thread.id == thread.process {
            thread.clear_child_tid = call.arguments[0];
        }
        Ok(Outcome::Return(thread.virtual_tid.into()))
    }

    /// clone(2). On x86-64 the `child_tid` argument precedes `tls`; on ARM it follows.
    pub fn clone_process(&mut self, call: &Syscall) -> SyscallResult {
        let [flags, _stack, parent_tid, fourth, fifth, _] = call.arguments;
        let child_number = if cfg!(target_arch = "x86_64") { fourth } else { fifth };
        self.prepare_clone(flags & u64::from(u32::MAX), parent_tid, child_number)
    }

    /// clone3(2), for threads. For a process it fails as in a container, and libraries fall back to clone(2), whose
    /// arguments can be changed. The first fields of `struct clone_args` are `flags`, `pidfd`, `child_tid` and
    /// `parent_tid`.
    pub fn clone3(&mut self, call: &Syscall) -> SyscallResult {
        let [flags, _pidfd, child_tid, parent_tid] = self.read_words(call.arguments[0])?;
        if flags & libc::CLONE_THREAD as u64 == 0 {
            return Err(Errno(libc::ENOSYS));
        }
        self.prepare_clone(flags, parent_tid, child_tid)
    }

    #[cfg(target_arch = "x86_64")]
    pub fn fork(&mut self, is_vfork: bool) -> SyscallResult {
        let shares = if is_vfork { libc::CLONE_VFORK | libc::CLONE_VM } else { 0 };
        self.prepare_clone((shares | libc::SIGCHLD) as u64, 0, 0)
    }

    fn prepare_clone(&mut self, flags: u64, parent_tid: u64, child_tid: u64) -> SyscallResult {
        let Thread { process: parent, priority, .. } = *self.thread();
        let virtual_tid = self.tasks.next_virtual_tid;
        let priority = priority.inherited();
        let pending = PendingClone { virtual_tid, flags, parent, priority, parent_tid, child_tid };
        let has = |flag| pending.has(flag);
        let is_thread = has(libc::CLONE_THREAD);
        if is_thread && has(libc::CLONE_VFORK | libc::CLONE_PIDFD)
            || has(libc::CLONE_PIDFD) && has(libc::CLONE_PARENT_SETTID)
        {
            return Err(Errno(libc::EINVAL));
        }
        let zombies = self.tasks.processes.iter().filter(|process| process.is_zombie).count();
        let living = self.tasks.processes.len() - zombies;
        if self.tasks.threads.len() + zombies >= MAX_THREADS
            || !is_thread && living >= MAX_PROCESSES
        {
            return Err(Errno(libc::EAGAIN));
        }
        self.tasks.next_virtual_tid = virtual_tid.checked_add(1).ok_or(Errno(libc::EAGAIN))?;
        Ok(Outcome::Clone(pending))
    }

    /// Runs the clone in the host kernel. A new thread runs beside its creator until both have made a call. A new
    /// process runs alone, and its parent gets its result in a later turn.
    pub fn run_clone(&mut self, pending: PendingClone, call: &Syscall) -> Result<(), Errno> {
        if pending.has(libc::CLONE_THREAD) {
            self.supervisor.pass_through(call)?;
            self.tasks.pending_clones.push(pending);
            return Ok(());
        }
        if self.reaper.is_none() {
            self.reaper = Some(Reaper::spawn(self.supervisor.first() as u32, &[])?);
        }
        let pid = pending.virtual_tid;
        let mut arguments =
            if i64::from(call.number) == libc::SYS_clone { call.arguments } else { [0; 6] };
        let emulated = libc::CLONE_PIDFD | libc::CLONE_PARENT_SETTID | libc::CLONE_CHILD_SETTID;
        arguments[0] = pending.flags & !(emulated as u64);
        let store = pending.has(libc::CLONE_CHILD_SETTID).then_some((pending.child_tid, pid));
        let Spawned { child, call } = self.supervisor.spawn(call, arguments, store.as_slice())?;
        // The placeholder of a pidfd goes through the call in which the parent waits now.
        self.call = Some(call);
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
        let exit_signal = signals::number(pending.flags & libc::CSIGNAL as u64).ok().flatten();
        let parent = self.process();
        let child = Process {
            virtual_pid: pid,
            parent: Some(parent.id),
            descriptors: parent.descriptors.clone(),
            family: parent.family.of_child(exit_signal),
            signals: parent.signals.inherited(),
            timers: parent.timers.inherited(id),
            ..Process::first(id)
        };
        self.objects.inherit(&child.descriptors);
        self.tasks.processes.push(child);
        self.tasks.threads.push(pending.thread(id, id, self.clock.now));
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
            let _ = self.write_int(pending.parent_tid, number);
        }
    }

    /// Registers a cloned thread when it makes its first call.
    pub fn on_new_thread(&mut self, id: Pid) -> Result<(), Errno> {
        let pending = self.tasks.pending_clones.pop().ok_or(Errno(libc::ESRCH))?;
        // Overwrite the ids that the host kernel stored with the virtual one.
        for (flag, address) in [
            (libc::CLONE_PARENT_SETTID, pending.parent_tid),
            (libc::CLONE_CHILD_SETTID, pending.child_tid),
        ] {
            if pending.has(flag) {
                let _ = self.write_int(address, pending.virtual_tid);
            }
        }
        self.tasks.threads.push(pending.thread(id, pending.parent, self.clock.now));
        self.tasks.new_thread = Some((id, pending.virtual_tid));
        Ok(())
    }

    /// Replaces the host's id of a new thread in its creator's first call. pthread_create(3) applies an explicit policy
    /// or affinity at once, and may have read the id before it was overwritten.
    pub fn translate_new_thread(&mut self) {
        let Some((host, virtual_tid)) = self.tasks.new_thread.take() else { return };
        if let Some(creator) = self.tasks.threads.get_mut(self.tasks.current)
            && let ThreadState::Intercepted(call) = &mut creator.state
            && matches!(
                call.number.into(),
                libc::SYS_sched_setaffinity | libc::SYS_sched_setscheduler
            )
            && call.arguments[0] as Pid == host
        {
            call.arguments[0] = virtual_tid as u64;
        }
    }

    /// Stops waiting for a thread that the host has refused to create. Called when no thread is known to be running.
    pub fn forget_failed_clone(&mut self) {
        let Some(&PendingClone { parent, .. }) = self.tasks.pending_clones.last() else { return };
        let is_known = |id| id == parent || self.tasks.threads.iter().any(|thread| thread.id == id);
        if files::threads_of(parent).all(is_known) {
            self.tasks.pending_clones.clear();
        }
    }

    /// execve(2). On success the process loses its other threads, its handlers and its close-on-exec descriptors.
    pub fn execve(&mut self, call: &Syscall) -> Result<(), Errno> {
        let id = self.thread().process;
        let seeds = self.random_bytes(16).try_into().expect("16 bytes were requested");
        self.thread_mut().mask = Mask::default();
        match self.supervisor.execve(call, id, seeds).map_err(Errno::from) {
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
        self.remove_threads(id, |thread| thread != call.thread);
        self.tasks.current =
            self.tasks.threads.iter().position(|thread| thread.process == id).unwrap_or(0);
        let process = self.process_mut();
        process.family.on_exec();
        process.signals.actions.on_exec();
        process.signals.on_thread_gone(call.thread, Some(id));
        process.timers.on_exec(&mut process.signals);
        // Whichever thread called, it is now the process's first.
        let pid = process.virtual_pid;
        let thread = self.thread_mut();
        (thread.id, thread.virtual_tid) = (id, pid);
        (thread.clear_child_tid, thread.robust_list) = (0, 0);
        self.resume_vfork_parent(id, pid);
        Ok(())
    }

    /// Forgets the threads of a process that `is_gone` selects by their ids.
    fn remove_threads(&mut self, process: Pid, is_gone: impl Fn(Pid) -> bool) {
        let Some(owner) = self.tasks.processes.iter_mut().find(|one| one.id == process) else {
            return;
        };
        for thread in
            self.tasks.threads.extract_if(.., |one| one.process == process && is_gone(one.id))
        {
            owner.ending.cpu_time += thread.cpu_time;
            owner.signals.on_thread_gone(thread.id, None);
            owner.timers.on_thread_gone(thread.id);
        }
    }

    /// Ends the vfork(2) that created this process, if its parent is still suspended.
    fn resume_vfork_parent(&mut self, child: Pid, pid: i32) {
        for thread in &mut self.tasks.threads {
            if let ThreadState::Vforked(call, awaited) = thread.state
                && awaited == child
            {
                thread.state = ThreadState::Runnable(call, Outcome::Return(pid.into()));
            }
        }
    }

    /// exit(2): terminates the thread and wakes a thread that joins it.
    pub fn exit_thread(&mut self, call: &Syscall) -> Result<(), Errno> {
        let Thread { id, process, clear_child_tid, .. } = *self.thread();
        if self.tasks.threads.iter().filter(|thread| thread.process == process).count() == 1 {
            self.kill_process(process, ExitStatus::Code(call.arguments[0] as i32 & 0xff));
            return Ok(());
        }
        self.release_robust_futexes(self.tasks.current);
        if id != process {
            self.supervisor.pass_through(call)?;
            if clear_child_tid != 0 {
                self.supervisor.wait_for_thread_exit(process, clear_child_tid);
            }
        } else if clear_child_tid != 0 {
            // The first thread stays in its call on the host, where the pid gives access to the memory and descriptors
            // of the process only while that thread lives.
            let _ = self.write_int(clear_child_tid, 0);
        }
        if clear_child_tid != 0 {
            let key = FutexKey { process, address: clear_child_tid, may_be_shared: true };
            self.futex_wake(key, u32::MAX, 1);
        }
        self.remove_threads(process, |thread| thread == id);
        Ok(())
    }

    /// exit_group(2).
    pub fn exit_group(&mut self, call: &Syscall) -> Result<(), Errno> {
        self.before_exit(self.thread().process);
        Ok(self.supervisor.pass_through(call)?)
    }

    /// Ends a process, with this status for its parent.
    pub fn kill_process(&mut self, id: Pid, status: ExitStatus) {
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
                self.release_robust_futexes(index);
            }
        }
    }

    pub fn on_process_exit(&mut self, id: Pid) -> Result<(), Errno> {
        let status = self.supervisor.exit_status(id)?;
        let jobs = self.stopped_jobs();
        self.tasks.pending_clones.retain(|pending| pending.parent != id);
        self.remove_threads(id, |_| true);
        let Some(process) = self.tasks.find_process(id) else { return Ok(()) };
        let (status, pid) = (process.ending.status.unwrap_or(status), process.virtual_pid);
        process.is_zombie = true;
        process.family.is_stopped = false;
        (process.signals, process.timers) = Default::default();
        let closed = process.descriptors.close_all();
        self.release_all(closed);
        if id == self.supervisor.first() {
            self.set_exit_status(status);
            return Ok(());
        }
        self.undo_semaphores(pid);
        self.resume_vfork_parent(id, pid);
        self.reparent_children(id);
        self.hang_up(jobs);
        self.announce(id, Change::Exited(status));
        Ok(())
    }
}
