//! The family of processes: parents and orphans, groups and sessions (credentials(7)), stops, wait(2) and pidfds.
//!
//! All of it is virtual. On the host, every process is a child of the supervisor and stays in one process group, so
//! none can avoid being killed at the end.

use retrial_trap::{Pid, Syscall};

use crate::{
    abi::{arguments::Fd, process::Change},
    errno::Errno,
    kernel::Kernel,
    objects::Object,
    polling::Readiness,
    signals::{self, Siginfo},
    tasks::{FIRST_PID, INIT_PID, Process},
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The options of wait4(2) and waitid(2) that choose among kinds of children, and those that choose changes.
const KINDS: i32 = libc::__WALL | libc::__WCLONE | libc::__WNOTHREAD;
const CHANGES: i32 = libc::WEXITED | libc::WSTOPPED | libc::WCONTINUED;

/// A process's place among the others. Groups and sessions are named by virtual pids.
#[derive(Debug)]
pub(crate) struct Family {
    pub group: i32,
    session: i32,
    pub is_stopped: bool,
    /// The latest change that no wait has reported.
    change: Option<Change>,
    /// The signal that its exit sends to its parent.
    exit_signal: Option<i32>,
    has_called_execve: bool,
    /// `PR_SET_PDEATHSIG` and `PR_SET_CHILD_SUBREAPER` (prctl(2)).
    parent_death_signal: Option<i32>,
    adopts_orphans: bool,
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

/// The children that a wait is for.
#[derive(Clone, Copy)]
enum Awaited {
    Any,
    Process(i32),
    Group(i32),
}

/// What a wait has found: a child's virtual pid, its change, and the CPU time of it and its children.
type Found = (i32, Change, u64);

impl Kernel {
    fn process_or_caller(&self, pid: u64) -> Result<&Process, Errno> {
        if pid as i32 == 0 { Ok(self.process()) } else { self.tasks.process_by_pid(pid as i32) }
    }

    fn parent_of(&self, process: &Process) -> Option<&Process> {
        self.tasks.processes.iter().find(|parent| Some(parent.id) == process.parent)
    }

    pub fn getppid(&self) -> i64 {
        self.parent_of(self.process()).map_or(INIT_PID, |parent| parent.virtual_pid).into()
    }

    pub fn getpgid(&self, pid: u64) -> SyscallResult {
        Ok(Outcome::Return(self.process_or_caller(pid)?.family.group.into()))
    }

    pub fn getsid(&self, pid: u64) -> SyscallResult {
        Ok(Outcome::Return(self.process_or_caller(pid)?.family.session.into()))
    }

    pub fn setpgid(&mut self, call: &Syscall) -> SyscallResult {
        let group = call.arguments[1] as i32;
        if group < 0 {
            return Err(Errno(libc::EINVAL));
        }
        let (caller, target) = (self.process(), self.process_or_caller(call.arguments[0])?);
        let session = caller.family.session;
        let group = if group == 0 { target.virtual_pid } else { group };
        let is_child = target.parent == Some(caller.id);
        if !is_child && target.id != caller.id {
            return Err(Errno(libc::ESRCH));
        }
        if is_child && target.family.session == session && target.family.has_called_execve {
            return Err(Errno(libc::EACCES));
        }
        let mut families = self.tasks.processes.iter().map(|process| &process.family);
        let may_join = group == target.virtual_pid
            || families.any(|family| family.group == group && family.session == session);
        if target.family.session != session || session == target.virtual_pid || !may_join {
            return Err(Errno(libc::EPERM));
        }
        if let Some(target) = self.tasks.find_process(target.id) {
            target.family.group = group;
        }
        Ok(Outcome::Return(0))
    }

    pub fn setsid(&mut self) -> SyscallResult {
        let pid = self.process().virtual_pid;
        if self.tasks.processes.iter().any(|process| process.family.group == pid) {
            return Err(Errno(libc::EPERM));
        }
        let family = &mut self.process_mut().family;
        (family.group, family.session) = (pid, pid);
        Ok(Outcome::Return(pid.into()))
    }

    /// The options of prctl(2) about parents and orphans.
    pub fn prctl_family(&mut self, call: &Syscall) -> SyscallResult {
        let [option, argument, ..] = call.arguments;
        let family = &mut self.process_mut().family;
        match option as i32 {
            libc::PR_SET_PDEATHSIG => family.parent_death_signal = signals::number(argument)?,
            libc::PR_SET_CHILD_SUBREAPER => family.adopts_orphans = argument != 0,
            libc::PR_GET_PDEATHSIG => {
                let signal = family.parent_death_signal.unwrap_or(0);
                self.write_int(argument, signal)?;
            }
            _ => {
                let adopts_orphans = family.adopts_orphans;
                self.write_int(argument, adopts_orphans.into())?;
            }
        }
        Ok(Outcome::Return(0))
    }

    fn members(&self, group: i32) -> impl Iterator<Item = &Process> {
        self.tasks.processes.iter().filter(move |one| one.family.group == group && !one.is_zombie)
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
        let stopped = self.tasks.processes.iter().filter(|process| process.family.is_stopped);
        let groups = stopped.map(|process| process.family.group);
        groups.filter(|group| !self.is_orphaned(*group)).collect()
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

    pub fn continue_process(&mut self, id: Pid) {
        if self.tasks.find_process(id).is_some_and(|process| process.family.is_stopped) {
            self.set_stopped(id, false);
            self.announce(id, Change::Continued);
        }
    }

    fn set_stopped(&mut self, id: Pid, is_stopped: bool) {
        for thread in self.tasks.threads.iter_mut().filter(|thread| thread.process == id) {
            thread.is_stopped = is_stopped;
        }
        if let Some(process) = self.tasks.find_process(id) {
            process.family.is_stopped = is_stopped;
        }
    }

    /// Tells a process's parent of a change. A zombie that nobody will wait for is reaped.
    pub fn announce(&mut self, id: Pid, change: Change) {
        self.tasks.needs_retry = true;
        let cpu_time = self.tasks.cpu_time_of(id);
        let Some(child) = self.tasks.find_process(id) else { return };
        child.family.change = Some(change);
        let is_exit = matches!(change, Change::Exited(_));
        let signal = if is_exit { child.family.exit_signal } else { Some(libc::SIGCHLD) };
        let (pid, parent) = (child.virtual_pid, child.parent);
        let parent = parent.and_then(|parent| self.tasks.find_process(parent));
        let parent = parent.map(|parent| (parent.id, parent.signals.actions));
        let is_ordinary = signal == Some(libc::SIGCHLD);
        if let (Some((parent, actions)), Some(signal)) = (parent, signal)
            && !(is_ordinary && actions.is_deaf_to(change))
        {
            self.raise(parent, Siginfo::of_child(signal, pid, change, cpu_time));
        }
        if is_exit && parent.is_none_or(|(_, actions)| is_ordinary && actions.discards_zombies()) {
            self.reap(id);
        }
    }

    /// Gives the children of a process that has exited to the nearest ancestor that adopts orphans, or to init.
    pub fn reparent_children(&mut self, id: Pid) {
        let process = self.tasks.processes.iter().find(|process| process.id == id);
        let pid = process.map_or(INIT_PID, |process| process.virtual_pid);
        let mut ancestors = std::iter::successors(process, |one| self.parent_of(one)).skip(1);
        let adopter = ancestors.find(|one| one.family.adopts_orphans).map(|one| one.id);
        while let Some(child) = self.tasks.processes.iter_mut().find(|one| one.parent == Some(id)) {
            child.parent = adopter;
            child.family.exit_signal = Some(libc::SIGCHLD);
            let Family { change, parent_death_signal, .. } = child.family;
            let child = child.id;
            match (change, parent_death_signal) {
                (Some(exit @ Change::Exited(_)), _) => self.announce(child, exit),
                (_, Some(signal)) => self.raise(child, Siginfo::sent(signal, libc::SI_USER, pid)),
                _ => {}
            }
        }
    }

    fn reap(&mut self, id: Pid) {
        self.supervisor.reap(id);
        self.tasks.processes.retain(|process| process.id != id);
    }

    pub fn wait4(&mut self, call: &Syscall) -> SyscallResult {
        let [child, status, options, usage, ..] = call.arguments;
        let options = options as i32;
        if options & !(libc::WNOHANG | libc::WUNTRACED | libc::WCONTINUED | KINDS) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let awaited = match child as i32 {
            -1 => Awaited::Any,
            0 => Awaited::Group(self.process().family.group),
            pid @ 1.. => Awaited::Process(pid),
            group => Awaited::Group(group.checked_neg().ok_or(Errno(libc::ESRCH))?),
        };
        let Some((pid, change, cpu_time)) = self.find_change(awaited, options | libc::WEXITED)?
        else {
            return Ok(wait_for_child(options));
        };
        if status != 0 {
            self.write_int(status, change.encode().1)?;
        }
        if usage != 0 {
            self.write_usage(usage, cpu_time)?;
        }
        Ok(Outcome::Return(pid.into()))
    }

    pub fn waitid(&mut self, call: &Syscall) -> SyscallResult {
        let [kind, id, info, options, usage, _] = call.arguments;
        let options = options as i32;
        let is_valid = options & !(libc::WNOHANG | libc::WNOWAIT | CHANGES | KINDS) == 0;
        let (awaited, is_nonblocking) = match (kind as u32, id as i32) {
            _ if !is_valid || options & CHANGES == 0 => return Err(Errno(libc::EINVAL)),
            (libc::P_ALL, _) => (Awaited::Any, false),
            (libc::P_PID, pid @ 1..) => (Awaited::Process(pid), false),
            (libc::P_PGID, 0) => (Awaited::Group(self.process().family.group), false),
            (libc::P_PGID, group @ 1..) => (Awaited::Group(group), false),
            (libc::P_PIDFD, 0..) => {
                let (pid, is_nonblocking) = self.pidfd(id)?;
                (Awaited::Process(pid), is_nonblocking)
            }
            _ => return Err(Errno(libc::EINVAL)),
        };
        let Some((pid, change, cpu_time)) = self.find_change(awaited, options)? else {
            if options & libc::WNOHANG != 0 {
                self.write_siginfo(info, Siginfo::default())?;
            } else if is_nonblocking {
                return Err(Errno(libc::EAGAIN));
            }
            return Ok(wait_for_child(options));
        };
        self.write_siginfo(info, Siginfo::of_child(libc::SIGCHLD, pid, change, 0))?;
        if usage != 0 {
            self.write_usage(usage, cpu_time)?;
        }
        Ok(Outcome::Return(0))
    }

    /// Takes a change that the options of waitid(2) ask for; `None` if the awaited children have none.
    fn find_change(&mut self, awaited: Awaited, options: i32) -> Result<Option<Found>, Errno> {
        let parent = self.thread().process;
        let children = self.tasks.processes.iter_mut().filter(|child| {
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
        let cpu_time = child.family.children_cpu_time + self.tasks.cpu_time_of(id);
        if consumes && is_zombie {
            self.process_mut().family.children_cpu_time += cpu_time;
            self.reap(id);
        }
        Ok(Some((pid, change, cpu_time)))
    }

    pub fn pidfd_open(&mut self, call: &Syscall) -> SyscallResult {
        let (pid, flags) = (call.arguments[0] as i32, call.arguments[1] as i32);
        if pid <= 0 || flags & !libc::O_NONBLOCK != 0 {
            return Err(Errno(libc::EINVAL));
        }
        self.tasks.process_by_pid(pid)?;
        self.open_object(Object::Pidfd(pid), flags | libc::O_CLOEXEC)
    }

    /// Returns the virtual pid that a pidfd refers to, and whether the pidfd is non-blocking.
    pub fn pidfd(&mut self, descriptor: u64) -> Result<(i32, bool), Errno> {
        let object = self.object(Fd(descriptor as i32))?;
        let opened = &self.objects[object];
        match opened.object {
            Object::Pidfd(pid) => Ok((pid, opened.is_nonblocking)),
            _ => Err(Errno(libc::EBADF)),
        }
    }

    /// A pidfd is readable once its process has exited.
    pub fn pidfd_readiness(&self, pid: i32) -> Readiness {
        let is_alive = self.tasks.process_by_pid(pid).is_ok_and(|process| !process.is_zombie);
        Readiness { events: if is_alive { 0 } else { libc::EPOLLIN as u32 }, edge: 0 }
    }
}

fn wait_for_child(options: i32) -> Outcome {
    if options & libc::WNOHANG != 0 {
        return Outcome::Return(0);
    }
    Outcome::Block(Wait { on: On::Child, deadline: None, timeout_result: 0 })
}
