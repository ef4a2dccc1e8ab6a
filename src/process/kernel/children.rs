//! The family of processes: parents and orphans, groups and sessions (credentials(7)), stops and wait(2).
//!
//! All of it is virtual. On the host, every process is a child of the supervisor and stays in one process group, so
//! none can avoid being killed at the end.

use retrial_trap::{Pid, Supervisor};

use crate::{
    abi::process::Change,
    errno::Errno,
    tasks::{INIT_PID, Process, Tasks},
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

    pub fn parent_of(&self, process: &Process) -> Option<&Process> {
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

    pub fn members(&self, group: i32) -> impl Iterator<Item = &Process> {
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

    pub fn set_stopped(&mut self, id: Pid, is_stopped: bool) {
        for thread in self.threads.iter_mut().filter(|thread| thread.process == id) {
            thread.is_stopped = is_stopped;
        }
        if let Some(process) = self.find_process(id) {
            process.family.is_stopped = is_stopped;
        }
    }

    pub fn reap(&mut self, supervisor: &mut Supervisor, id: Pid) {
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
