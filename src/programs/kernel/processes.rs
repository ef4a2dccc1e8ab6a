//! The life cycle of threads and processes: clone(2), execve(2) and exit(2).

use retrial_trap::{Pid, Syscall};

use crate::{
    abi::arguments::Ptr,
    errno::Errno,
    files, signals,
    tasks::{Process, Tasks, Thread, ThreadState},
    wait::{Outcome, PendingClone, SyscallResult},
};

/// The limits on threads and zombies together, and on living processes. Beyond them, clone(2) fails with `EAGAIN`.
const MAX_THREADS: usize = 4_000;
const MAX_PROCESSES: usize = 256;

impl PendingClone {
    pub fn has(&self, flag: i32) -> bool {
        self.flags & flag as u32 as u64 != 0
    }

    fn thread(&self, id: Pid, process: Pid, now: u64) -> Thread {
        Thread {
            clear_child_tid: if self.has(libc::CLONE_CHILD_CLEARTID) {
                self.child_tid
            } else {
                Ptr::NULL
            },
            started_at: now,
            priority: self.priority,
            ..Thread::new(id, self.virtual_tid, process)
        }
    }
}

impl Tasks {
    pub fn prepare_clone(
        &mut self,
        flags: u64,
        parent_tid: Ptr<i32>,
        child_tid: Ptr<i32>,
    ) -> SyscallResult {
        let Thread { process: parent, priority, .. } = *self.thread();
        let virtual_tid = self.next_virtual_tid;
        let priority = priority.inherited();
        let pending = PendingClone { virtual_tid, flags, parent, priority, parent_tid, child_tid };
        let has = |flag| pending.has(flag);
        let is_thread = has(libc::CLONE_THREAD);
        if is_thread && has(libc::CLONE_VFORK | libc::CLONE_PIDFD)
            || has(libc::CLONE_PIDFD) && has(libc::CLONE_PARENT_SETTID)
        {
            return Err(Errno(libc::EINVAL));
        }
        let zombies = self.processes.iter().filter(|process| process.is_zombie).count();
        let living = self.processes.len() - zombies;
        if self.threads.len() + zombies >= MAX_THREADS || !is_thread && living >= MAX_PROCESSES {
            return Err(Errno(libc::EAGAIN));
        }
        self.next_virtual_tid = virtual_tid.checked_add(1).ok_or(Errno(libc::EAGAIN))?;
        Ok(Outcome::Clone(pending))
    }

    pub fn is_running(&self) -> bool {
        !self.pending_clones.is_empty()
            || self.threads.iter().any(|thread| matches!(thread.state, ThreadState::Running))
    }

    pub fn on_syscall(&mut self, call: Syscall, now: u64) -> Result<(), Errno> {
        if !self.threads.iter().any(|thread| thread.id == call.thread) {
            self.on_new_thread(call.thread, now)?;
        }
        let caller = self.threads.iter_mut().find(|thread| thread.id == call.thread);
        if let Some(caller) = caller {
            caller.state = ThreadState::Intercepted(call);
        }
        if self.new_thread.is_some() && !self.is_running() {
            self.translate_new_thread();
        }
        Ok(())
    }

    /// Registers a cloned thread when it makes its first call.
    fn on_new_thread(&mut self, id: Pid, now: u64) -> Result<(), Errno> {
        let pending = self.pending_clones.pop().ok_or(Errno(libc::ESRCH))?;
        // Overwrite the ids that the host kernel stored with the virtual one.
        for (flag, address) in [
            (libc::CLONE_PARENT_SETTID, pending.parent_tid),
            (libc::CLONE_CHILD_SETTID, pending.child_tid),
        ] {
            if pending.has(flag) {
                let _ = self.memory().write(address, &pending.virtual_tid);
            }
        }
        self.threads.push(pending.thread(id, pending.parent, now));
        self.new_thread = Some((id, pending.virtual_tid));
        Ok(())
    }

    /// Replaces the host's id of a new thread in its creator's first call. pthread_create(3) applies an explicit policy
    /// or affinity at once, and may have read the id before it was overwritten.
    fn translate_new_thread(&mut self) {
        let Some((host, virtual_tid)) = self.new_thread.take() else { return };
        if let Some(creator) = self.threads.get_mut(self.current)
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
        let Some(&PendingClone { parent, .. }) = self.pending_clones.last() else { return };
        let is_known = |id| id == parent || self.threads.iter().any(|thread| thread.id == id);
        if files::threads_of(parent).all(is_known) {
            self.pending_clones.clear();
        }
    }

    /// Forgets the threads of a process that `is_gone` selects by their ids.
    pub fn remove_threads(&mut self, process: Pid, is_gone: impl Fn(Pid) -> bool) {
        let Some(owner) = self.processes.iter_mut().find(|one| one.id == process) else {
            return;
        };
        for thread in self.threads.extract_if(.., |one| one.process == process && is_gone(one.id)) {
            owner.ending.cpu_time += thread.cpu_time;
            owner.signals.on_thread_gone(thread.id, None);
            owner.timers.on_thread_gone(thread.id);
        }
    }

    /// Ends the vfork(2) that created this process, if its parent is still suspended.
    pub fn resume_vfork_parent(&mut self, child: Pid, pid: i32) {
        for thread in &mut self.threads {
            if let ThreadState::Vforked(call, awaited) = thread.state
                && awaited == child
            {
                thread.state = ThreadState::Runnable(call, Outcome::Return(pid.into()));
            }
        }
    }

    /// Registers a child of the current process.
    pub fn add_child(&mut self, pending: &PendingClone, id: Pid, now: u64) {
        let exit_signal = signals::number(pending.flags as i32 & libc::CSIGNAL).ok().flatten();
        let parent = self.process();
        let child = Process {
            virtual_pid: pending.virtual_tid,
            parent: Some(parent.id),
            descriptors: parent.descriptors.clone(),
            family: parent.family.of_child(exit_signal),
            signals: parent.signals.inherited(),
            timers: parent.timers.inherited(id),
            ..Process::first(id)
        };
        self.processes.push(child);
        self.threads.push(pending.thread(id, id, now));
    }

    /// Resets a process in which this thread has called execve(2).
    pub fn on_exec(&mut self, id: Pid, caller: Pid) {
        self.remove_threads(id, |thread| thread != caller);
        self.current = self.threads.iter().position(|thread| thread.process == id).unwrap_or(0);
        let process = self.process_mut();
        process.family.on_exec();
        process.signals.actions.on_exec();
        process.signals.on_thread_gone(caller, Some(id));
        process.timers.on_exec(&mut process.signals);
        // Whichever thread called, it is now the process's first.
        let pid = process.virtual_pid;
        let thread = self.thread_mut();
        (thread.id, thread.virtual_tid) = (id, pid);
        (thread.clear_child_tid, thread.robust_list) = (Ptr::NULL, 0);
        self.resume_vfork_parent(id, pid);
    }
}
