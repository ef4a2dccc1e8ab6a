//! Process groups and sessions, wait(2) and pidfds.

use retrial_trap::Pid;

use crate::{
    abi::{
        arguments::{Fd, Ptr},
        process::Change,
        signal::{PaddedSiginfo, Siginfo},
        time::Rusage,
    },
    children::Awaited,
    errno::Errno,
    kernel::Kernel,
    objects::Object,
    polling::Readiness,
    tasks::{Family, INIT_PID},
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The options of wait4(2) and waitid(2) that choose among kinds of children, and those that choose changes.
const KINDS: i32 = libc::__WALL | libc::__WCLONE | libc::__WNOTHREAD;
const CHANGES: i32 = libc::WEXITED | libc::WSTOPPED | libc::WCONTINUED;

impl Kernel {
    pub(super) fn getppid(&mut self) -> SyscallResult {
        Ok(Outcome::Return(self.tasks.parent_pid().into()))
    }

    pub(super) fn getpgid(&mut self, pid: i32) -> SyscallResult {
        Ok(Outcome::Return(self.tasks.process_or_caller(pid)?.family.group.into()))
    }

    pub(super) fn getsid(&mut self, pid: i32) -> SyscallResult {
        Ok(Outcome::Return(self.tasks.process_or_caller(pid)?.family.session.into()))
    }

    pub(super) fn setpgid(&mut self, pid: i32, group: i32) -> SyscallResult {
        self.tasks.set_group(pid, group)?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn setsid(&mut self) -> SyscallResult {
        Ok(Outcome::Return(self.tasks.create_session()?.into()))
    }

    pub(super) fn wait4(
        &mut self,
        child: i32,
        status: Ptr<i32>,
        options: i32,
        usage: Ptr<Rusage>,
    ) -> SyscallResult {
        if options & !(libc::WNOHANG | libc::WUNTRACED | libc::WCONTINUED | KINDS) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let awaited = match child {
            -1 => Awaited::Any,
            0 => Awaited::Group(self.process().family.group),
            pid @ 1.. => Awaited::Process(pid),
            group => Awaited::Group(group.checked_neg().ok_or(Errno(libc::ESRCH))?),
        };
        let Some((pid, change, cpu_time)) =
            self.tasks.take_change(&mut self.supervisor, awaited, options | libc::WEXITED)?
        else {
            return Ok(wait_for_child(options));
        };
        self.memory().write_optional(status, &change.encode().1)?;
        self.memory().write_optional(usage, &Rusage::of(cpu_time))?;
        Ok(Outcome::Return(pid.into()))
    }

    pub(super) fn waitid(
        &mut self,
        kind: u32,
        id: i32,
        info: Ptr<PaddedSiginfo>,
        options: i32,
        usage: Ptr<Rusage>,
    ) -> SyscallResult {
        let is_valid = options & !(libc::WNOHANG | libc::WNOWAIT | CHANGES | KINDS) == 0;
        let (awaited, is_nonblocking) = match (kind, id) {
            _ if !is_valid || options & CHANGES == 0 => return Err(Errno(libc::EINVAL)),
            (libc::P_ALL, _) => (Awaited::Any, false),
            (libc::P_PID, pid @ 1..) => (Awaited::Process(pid), false),
            (libc::P_PGID, 0) => (Awaited::Group(self.process().family.group), false),
            (libc::P_PGID, group @ 1..) => (Awaited::Group(group), false),
            (libc::P_PIDFD, 0..) => {
                let (pid, is_nonblocking) = self.pidfd(Fd(id))?;
                (Awaited::Process(pid), is_nonblocking)
            }
            _ => return Err(Errno(libc::EINVAL)),
        };
        let Some((pid, change, cpu_time)) =
            self.tasks.take_change(&mut self.supervisor, awaited, options)?
        else {
            if options & libc::WNOHANG != 0 {
                self.memory().write_optional(info, &PaddedSiginfo::default())?;
            } else if is_nonblocking {
                return Err(Errno(libc::EAGAIN));
            }
            return Ok(wait_for_child(options));
        };
        let news = Siginfo::of_child(libc::SIGCHLD, pid, change, 0);
        self.memory().write_optional(info, &news.padded())?;
        self.memory().write_optional(usage, &Rusage::of(cpu_time))?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn pidfd_open(&mut self, pid: i32, flags: i32) -> SyscallResult {
        if pid <= 0 || flags & !libc::O_NONBLOCK != 0 {
            return Err(Errno(libc::EINVAL));
        }
        self.tasks.process_by_pid(pid)?;
        self.open_object(Object::Pidfd(pid), flags | libc::O_CLOEXEC)
    }

    /// Returns the virtual pid that a pidfd refers to, and whether the pidfd is non-blocking.
    pub fn pidfd(&mut self, fd: Fd) -> Result<(i32, bool), Errno> {
        let object = self.object(fd)?;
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

    /// Sends `SIGHUP` and `SIGCONT` to those of the stopped jobs that an exit has orphaned (exit(3)).
    pub fn hang_up(&mut self, mut jobs: Vec<i32>) {
        jobs.retain(|group| self.tasks.is_orphaned(*group));
        let members = jobs.iter().flat_map(|group| self.tasks.members(*group));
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
        self.tasks.set_stopped(id, true);
        self.announce(id, Change::Stopped(signal));
    }

    pub fn continue_process(&mut self, id: Pid) {
        if self.tasks.find_process(id).is_some_and(|process| process.family.is_stopped) {
            self.tasks.set_stopped(id, false);
            self.announce(id, Change::Continued);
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
            self.tasks.reap(&mut self.supervisor, id);
        }
    }

    /// Gives the children of a process that has exited to the nearest ancestor that adopts orphans, or to init.
    pub fn reparent_children(&mut self, id: Pid) {
        let process = self.tasks.processes.iter().find(|process| process.id == id);
        let pid = process.map_or(INIT_PID, |process| process.virtual_pid);
        let mut ancestors = std::iter::successors(process, |one| self.tasks.parent_of(one)).skip(1);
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
}

fn wait_for_child(options: i32) -> Outcome {
    if options & libc::WNOHANG != 0 {
        return Outcome::Return(0);
    }
    Outcome::Block(Wait { on: On::Child, deadline: None, timeout_result: 0 })
}
