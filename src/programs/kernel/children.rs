//! The family of processes: parents and orphans, groups and sessions (credentials(7)), the sending of signals,
//! stops and wait(2).
//!
//! All of it is virtual. On the host, every process is a child of the supervisor and stays in one process group, so
//! none can avoid being killed at the end.

use retrial_trap::{ExitStatus, Pid, Supervisor};

use crate::{
    abi::{process::Change, signal::Siginfo},
    errno::Errno,
    tasks::{Family, INIT_PID, Process, Tasks},
};

/// The children that a wait is for.
#[derive(Clone, Copy)]
pub(crate) enum Awaited {
    Any,
    Process(i32),
    Group(i32),
}

/// What a wait has found: a child's virtual pid, its change, and the CPU time of it and its children.
type Found = (i32, Change, u64);

impl Tasks {
    pub fn process_or_caller(&self, pid: i32) -> Result<&Process, Errno> {
        if pid == 0 { Ok(self.process()) } else { self.process_by_pid(pid) }
    }

    fn parent_of(&self, process: &Process) -> Option<&Process> {
        self.processes.iter().find(|parent| Some(parent.id) == process.parent)
    }

    /// Returns the virtual pid of the caller's parent.
    pub fn parent_pid(&self) -> i32 {
        self.parent_of(self.process()).map_or(INIT_PID, |parent| parent.virtual_pid)
    }

    pub fn set_group(&mut self, pid: i32, group: i32) -> Result<(), Errno> {
        if group < 0 {
            return Err(Errno(libc::EINVAL));
        }
        let (caller, target) = (self.process(), self.process_or_caller(pid)?);
        let session = caller.family.session;
        let group = if group == 0 { target.virtual_pid } else { group };
        let is_child = target.parent == Some(caller.id);
        if !is_child && target.id != caller.id {
            return Err(Errno(libc::ESRCH));
        }
        if is_child && target.family.session == session && target.family.has_called_execve {
            return Err(Errno(libc::EACCES));
        }
        let mut families = self.processes.iter().map(|process| &process.family);
        let may_join = group == target.virtual_pid
            || families.any(|family| family.group == group && family.session == session);
        if target.family.session != session || session == target.virtual_pid || !may_join {
            return Err(Errno(libc::EPERM));
        }
        if let Some(target) = self.find_process(target.id) {
            target.family.group = group;
        }
        Ok(())
    }

    pub fn create_session(&mut self) -> Result<i32, Errno> {
        let pid = self.process().virtual_pid;
        if self.processes.iter().any(|process| process.family.group == pid) {
            return Err(Errno(libc::EPERM));
        }
        let family = &mut self.process_mut().family;
        (family.group, family.session) = (pid, pid);
        Ok(pid)
    }

    fn members(&self, group: i32) -> impl Iterator<Item = &Process> {
        self.processes.iter().filter(move |one| one.family.group == group && !one.is_zombie)
    }

    /// True if no member of the group has a parent in another group of the same session.
    pub fn is_orphaned(&self, group: i32) -> bool {
        !self.members(group).any(|member| {
            self.parent_of(member).is_some_and(|Process { family, .. }| {
                family.group != group && family.session == member.family.session
            })
        })
    }

    /// Returns the groups that have a stopped member, and a shell that could continue it.
    pub fn stopped_jobs(&self) -> Vec<i32> {
        let stopped = self.processes.iter().filter(|process| process.family.is_stopped);
        let groups = stopped.map(|process| process.family.group);
        groups.filter(|group| !self.is_orphaned(*group)).collect()
    }

    fn set_stopped(&mut self, id: Pid, is_stopped: bool) {
        for thread in self.threads.iter_mut().filter(|thread| thread.process == id) {
            thread.is_stopped = is_stopped;
        }
        if let Some(process) = self.find_process(id) {
            process.family.is_stopped = is_stopped;
        }
    }

    /// Queues a signal for a process, or for one of its threads. A zombie ignores it.
    pub fn send_signal(
        &mut self,
        process: Pid,
        thread: Option<Pid>,
        info: Siginfo,
    ) -> Result<(), Errno> {
        let signal = info.signal;
        if signal == libc::SIGCONT {
            self.continue_process(process);
        }
        let target = self.find_process(process).filter(|target| !target.is_zombie);
        let Some(signals) = target.map(|target| &mut target.signals) else { return Ok(()) };
        // For sigtimedwait(2) and signalfd(2).
        self.needs_retry |= signals.queue(thread, info)?;
        Ok(())
    }

    /// Sends a signal to the calling thread, as the kernel does with `SIGPIPE`.
    pub fn signal_caller(&mut self, signal: i32) -> Result<(), Errno> {
        let info = Siginfo::sent(signal, libc::SI_USER, self.process().virtual_pid);
        self.send_signal(self.thread().process, Some(self.thread().id), info)
    }

    /// Sends a process a signal from outside of its machine, as kill(1) does to a container.
    pub fn signal_process(&mut self, process: Pid, signal: i32) -> Result<(), Errno> {
        self.send_signal(process, None, Siginfo::sent(signal, libc::SI_USER, 0))
    }

    /// Sends `SIGHUP` and `SIGCONT` to those of the [`Self::stopped_jobs`] that an exit has orphaned (exit(3)).
    pub fn hang_up(&mut self, mut jobs: Vec<i32>) {
        jobs.retain(|group| self.is_orphaned(*group));
        let members = jobs.iter().flat_map(|group| self.members(*group));
        for member in members.map(|member| member.id).collect::<Vec<_>>() {
            for signal in [libc::SIGHUP, libc::SIGCONT] {
                self.raise(member, Siginfo::of_kernel(signal));
            }
        }
    }

    /// Sends a signal that is lost if the process's queue is full.
    fn raise(&mut self, process: Pid, info: Siginfo) {
        let _ = self.send_signal(process, None, info);
    }

    /// Stops a process: its threads get no turn, and their calls do not proceed.
    pub fn stop_process(&mut self, id: Pid, signal: i32) {
        self.set_stopped(id, true);
        self.announce(id, Change::Stopped(signal));
    }

    fn continue_process(&mut self, id: Pid) {
        if self.find_process(id).is_some_and(|process| process.family.is_stopped) {
            self.set_stopped(id, false);
            self.announce(id, Change::Continued);
        }
    }

    /// Tells a process's parent of a change. Returns true if it is a zombie that nobody will wait for.
    fn announce(&mut self, id: Pid, change: Change) -> bool {
        self.needs_retry = true;
        let cpu_time = self.cpu_time_of(id);
        let Some(child) = self.find_process(id) else { return false };
        child.family.change = Some(change);
        let is_exit = matches!(change, Change::Exited(_));
        let signal = if is_exit { child.family.exit_signal } else { Some(libc::SIGCHLD) };
        let (pid, parent) = (child.virtual_pid, child.parent);
        let parent = parent.and_then(|parent| self.find_process(parent));
        let parent = parent.map(|parent| (parent.id, parent.signals.actions));
        let is_ordinary = signal == Some(libc::SIGCHLD);
        if let (Some((parent, actions)), Some(signal)) = (parent, signal)
            && !(is_ordinary && actions.is_deaf_to(change))
        {
            self.raise(parent, Siginfo::of_child(signal, pid, change, cpu_time));
        }
        is_exit && parent.is_none_or(|(_, actions)| is_ordinary && actions.discards_zombies())
    }

    /// Tells a process's parent of its exit, or reaps it.
    pub fn announce_exit(&mut self, supervisor: &mut Supervisor, id: Pid, status: ExitStatus) {
        if self.announce(id, Change::Exited(status)) {
            self.reap(supervisor, id);
        }
    }

    /// Gives the children of a process that has exited to the nearest ancestor that adopts orphans, or to init.
    pub fn reparent_children(&mut self, supervisor: &mut Supervisor, id: Pid) {
        let process = self.processes.iter().find(|process| process.id == id);
        let pid = process.map_or(INIT_PID, |process| process.virtual_pid);
        let mut ancestors = std::iter::successors(process, |one| self.parent_of(one)).skip(1);
        let adopter = ancestors.find(|one| one.family.adopts_orphans).map(|one| one.id);
        while let Some(child) = self.processes.iter_mut().find(|one| one.parent == Some(id)) {
            child.parent = adopter;
            child.family.exit_signal = Some(libc::SIGCHLD);
            let Family { change, parent_death_signal, .. } = child.family;
            let child = child.id;
            match (change, parent_death_signal) {
                (Some(Change::Exited(status)), _) => self.announce_exit(supervisor, child, status),
                (_, Some(signal)) => self.raise(child, Siginfo::sent(signal, libc::SI_USER, pid)),
                _ => {}
            }
        }
    }

    fn reap(&mut self, supervisor: &mut Supervisor, id: Pid) {
        supervisor.reap(id);
        self.processes.retain(|process| process.id != id);
    }

    /// Takes a change that the options of waitid(2) ask for; `None` if the awaited children have none.
    pub fn take_change(
        &mut self,
        supervisor: &mut Supervisor,
        awaited: Awaited,
        options: i32,
    ) -> Result<Option<Found>, Errno> {
        let parent = self.thread().process;
        let children = self.processes.iter_mut().filter(|child| {
            let is_clone = child.family.exit_signal != Some(libc::SIGCHLD);
            child.parent == Some(parent)
                && (options & libc::__WALL != 0 || is_clone == (options & libc::__WCLONE != 0))
                && (options & libc::WEXITED != 0 || !child.is_zombie)
                && match awaited {
                    Awaited::Any => true,
                    Awaited::Process(pid) => child.virtual_pid == pid,
                    Awaited::Group(group) => child.family.group == group,
                }
        });
        let mut children = children.peekable();
        children.peek().ok_or(Errno(libc::ECHILD))?;
        let found = children.find_map(|child| {
            let change = child.family.change.filter(|change| change.encode().0 & options != 0)?;
            Some((child, change))
        });
        let Some((child, change)) = found else { return Ok(None) };
        let consumes = options & libc::WNOWAIT == 0;
        child.family.change.take_if(|_| consumes);
        let (id, pid, is_zombie) = (child.id, child.virtual_pid, child.is_zombie);
        let cpu_time = child.family.children_cpu_time + self.cpu_time_of(id);
        if consumes && is_zombie {
            self.process_mut().family.children_cpu_time += cpu_time;
            self.reap(supervisor, id);
        }
        Ok(Some((pid, change, cpu_time)))
    }
}
