//! Process groups and sessions, wait(2) and pidfds.

use crate::{
    abi::{
        arguments::{Fd, Ptr},
        signal::{PaddedSiginfo, Siginfo},
        time::Rusage,
    },
    children::Awaited,
    errno::Errno,
    kernel::Kernel,
    objects::Object,
    polling::Readiness,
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
    pub(super) fn pidfd(&mut self, fd: Fd) -> Result<(i32, bool), Errno> {
        let object = self.object(fd)?;
        let opened = &self.objects[object];
        match opened.object {
            Object::Pidfd(pid) => Ok((pid, opened.is_nonblocking)),
            _ => Err(Errno(libc::EBADF)),
        }
    }

    /// A pidfd is readable once its process has exited.
    pub(super) fn pidfd_readiness(&self, pid: i32) -> Readiness {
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
