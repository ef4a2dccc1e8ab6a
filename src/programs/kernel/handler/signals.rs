//! The system calls that send signals, set their actions and wait for them.

use std::{fs::OpenOptions, mem::offset_of, os::unix::fs::FileExt as _};

use retrial_trap::{ExitStatus, HAS_VIRTUAL_TSC, Pid};

use crate::{
    abi::{
        arguments::{Fd, Ptr},
        signal::{PaddedSiginfo, Sigaction, Siginfo, Sigset},
        time::Timespec,
    },
    errno::Errno,
    kernel::Kernel,
    objects::Object,
    routing,
    signals::{Effect, RESERVED, UNCATCHABLE, bit, number},
    tasks::INIT_PID,
    wait::{On, Outcome, SyscallResult, Wait},
};

impl Kernel {
    /// Acts on the pending signals that a thread can take. Returns true if it has stopped a process, or has killed one,
    /// whose exit must be awaited before anything else happens.
    pub fn route_signals(&mut self) -> bool {
        (0..self.tasks.processes.len()).any(|index| {
            let id = self.tasks.processes[index].id;
            let is_syncing = |tid| self.fs.disk.as_ref().is_some_and(|it| it.is_syncing(tid));
            match routing::route(&mut self.tasks, index, self.clock.now, is_syncing) {
                Some((Effect::Stop, signal)) => self.tasks.stop_process(id, signal),
                Some((_, signal)) => self.kill_process(id, ExitStatus::Signal(signal)),
                None => return false,
            }
            true
        })
    }

    fn read_set(&self, set: Ptr<Sigset>, size: usize) -> Result<u64, Errno> {
        if size != size_of::<Sigset>() {
            return Err(Errno(libc::EINVAL));
        }
        Ok(self.memory().read(set)? & !UNCATCHABLE)
    }

    /// rt_sigaction(2): records the action, which the host then sets unless the signal is [`RESERVED`].
    pub(super) fn rt_sigaction(
        &mut self,
        signal: i32,
        action: Ptr<Sigaction>,
        old: Ptr<Sigaction>,
        size: usize,
        is_fault: bool,
    ) -> SyscallResult {
        let signal = number(signal)?.ok_or(Errno(libc::EINVAL))?;
        if size != size_of::<Sigset>() || bit(signal) & UNCATCHABLE != 0 {
            return Ok(Outcome::PassThrough);
        }
        let new = self.memory().read_optional(action)?;
        let process = self.process_mut();
        if let Some(new) = new {
            process.signals.set_action(signal, new);
            process.timers.on_listened_for(signal);
        }
        if bit(signal) & RESERVED != 0 {
            let before = process.signals.actions.exchange_on_fault(new, is_fault);
            self.memory().write_optional(old, &before)?;
            return Ok(Outcome::Return(0));
        }
        if let Some(new) = new {
            self.leave_reserved_open(action.field(offset_of!(Sigaction, sa_mask)), new.sa_mask);
        }
        Ok(Outcome::PassThrough)
    }

    /// rt_sigprocmask(2), which the host carries out.
    pub(super) fn rt_sigprocmask(&mut self, how: i32, set: Ptr<Sigset>) -> SyscallResult {
        if HAS_VIRTUAL_TSC
            && how != libc::SIG_UNBLOCK
            && let Ok(Some(mask)) = self.memory().read_optional(set)
        {
            self.leave_reserved_open(set, mask);
        }
        Ok(Outcome::PassThrough)
    }

    /// Removes the reserved signals from the mask at this address, before the host reads it. Restarting the call with a
    /// copy would cost ten times as much, and libc blocks all signals around the creation of each thread.
    #[allow(clippy::disallowed_methods, reason = "the memory of a process is a file of the host")]
    fn leave_reserved_open(&self, set: Ptr<Sigset>, mask: Sigset) {
        let open = mask & !RESERVED;
        if mask & RESERVED != 0 && self.memory().write(set, &open).is_err() {
            // The set is a constant. This write gives the process a private copy of its page.
            let file = format!("/proc/{}/mem", self.thread().id);
            let memory = OpenOptions::new().write(true).open(file);
            let _ =
                memory.and_then(|memory| memory.write_all_at(&open.to_ne_bytes(), set.address()));
        }
    }

    /// rt_sigreturn(2), which restores the mask from before the handler.
    pub(super) fn rt_sigreturn(&mut self) -> Outcome {
        self.thread_mut().mask.on_handler_return();
        Outcome::PassThrough
    }

    pub(super) fn rt_sigpending(&mut self, result: Ptr<u8>, size: usize) -> SyscallResult {
        let current = self.tasks.current;
        let mask = routing::mask_of(&mut self.tasks, current);
        let set = self.process().signals.pending_for(self.thread().id) & mask;
        let bytes = set.to_ne_bytes();
        self.memory().write_bytes(result, bytes.get(..size).ok_or(Errno(libc::EINVAL))?)?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn rt_sigtimedwait(
        &mut self,
        set: Ptr<Sigset>,
        info: Ptr<PaddedSiginfo>,
        timeout: Ptr<Timespec>,
        size: usize,
    ) -> SyscallResult {
        let set = self.read_set(set, size)?;
        let deadline = match &self.thread().previous_wait {
            Some(earlier) => earlier.deadline,
            None => self.deadline(timeout)?,
        };
        let Some(taken) = routing::take_signal(&mut self.tasks, set) else {
            let timeout_result = -i64::from(libc::EAGAIN);
            return Ok(Outcome::Block(Wait { on: On::Signal, deadline, timeout_result }));
        };
        self.memory().write_optional(info, &taken.padded())?;
        Ok(Outcome::Return(taken.signal.into()))
    }

    pub(super) fn rt_sigsuspend(&mut self, set: Ptr<Sigset>, size: usize) -> SyscallResult {
        self.read_set(set, size)?;
        Ok(self.pause())
    }

    /// pause(2).
    pub fn pause(&self) -> Outcome {
        Outcome::Block(Wait { on: On::Signal, deadline: None, timeout_result: 0 })
    }

    pub(super) fn kill(&mut self, target: i32, signal: i32) -> SyscallResult {
        let caller = self.process();
        let info = Siginfo::sent(0, libc::SI_USER, caller.virtual_pid);
        if target > 0 {
            return self.send_for_caller(self.signalled_process(target)?, None, signal, info);
        }
        let targets = self.tasks.processes.iter().filter(|process| match target {
            0 => process.family.group == caller.family.group,
            -1 => process.id != caller.id,
            _ => -process.family.group == target,
        });
        let targets: Vec<Pid> = targets.map(|process| process.id).collect();
        let mut outcome = Err(Errno(libc::ESRCH));
        for process in targets {
            outcome = outcome.or(self.send_for_caller(process, None, signal, info));
        }
        // Every failure but that of a bad number is as if there were no target.
        number(signal).and(outcome)
    }

    /// Returns the process that a pid names. Linux also accepts the id of any of its threads.
    fn signalled_process(&self, target: i32) -> Result<Pid, Errno> {
        let thread = self.tasks.thread_by_tid(target).ok();
        let process = self.tasks.process_by_pid(target).map(|process| process.id);
        let missing = if target == INIT_PID { libc::EPERM } else { libc::ESRCH };
        process.ok().or(thread.map(|thread| thread.process)).ok_or(Errno(missing))
    }

    /// Sends the signal that a call names, with the rest of `info`.
    fn send_for_caller(
        &mut self,
        process: Pid,
        thread: Option<Pid>,
        signal: i32,
        mut info: Siginfo,
    ) -> SyscallResult {
        if let Some(signal) = number(signal)? {
            info.signal = signal;
            self.tasks.send_signal(process, thread, info)?;
        }
        Ok(Outcome::Return(0))
    }

    pub(super) fn tkill(&mut self, thread: i32, signal: i32) -> SyscallResult {
        self.signal_thread(None, thread, signal, None)
    }

    pub(super) fn tgkill(&mut self, process: i32, thread: i32, signal: i32) -> SyscallResult {
        self.signal_thread(Some(process), thread, signal, None)
    }

    pub(super) fn rt_tgsigqueueinfo(
        &mut self,
        process: i32,
        thread: i32,
        signal: i32,
        info: Ptr<Siginfo>,
    ) -> SyscallResult {
        self.signal_thread(Some(process), thread, signal, Some(info))
    }

    fn signal_thread(
        &mut self,
        process: Option<i32>,
        thread: i32,
        signal: i32,
        info: Option<Ptr<Siginfo>>,
    ) -> SyscallResult {
        if thread <= 0 || process.is_some_and(|pid| pid <= 0) {
            return Err(Errno(libc::EINVAL));
        }
        let info = match info {
            Some(address) => self.supplied_siginfo(address, thread)?,
            None => Siginfo::sent(0, libc::SI_TKILL, self.process().virtual_pid),
        };
        let process = process.map(|pid| self.tasks.process_by_pid(pid)).transpose()?;
        let target = self.tasks.threads.iter().find(|one| {
            one.virtual_tid == thread && process.is_none_or(|process| process.id == one.process)
        });
        let target = target.ok_or(Errno(libc::ESRCH))?;
        self.send_for_caller(target.process, Some(target.id), signal, info)
    }

    /// Reads a sender's `siginfo_t`. Only towards itself may a thread pretend to be the kernel or kill(2).
    fn supplied_siginfo(&self, address: Ptr<Siginfo>, target: i32) -> Result<Siginfo, Errno> {
        let info = Siginfo { padding: 0, ..self.memory().read(address)? };
        let pretends = info.code >= 0 || info.code == libc::SI_TKILL;
        if pretends && target != self.thread().virtual_tid {
            return Err(Errno(libc::EPERM));
        }
        Ok(info)
    }

    pub(super) fn rt_sigqueueinfo(
        &mut self,
        target: i32,
        signal: i32,
        info: Ptr<Siginfo>,
    ) -> SyscallResult {
        let info = self.supplied_siginfo(info, target)?;
        self.send_for_caller(self.signalled_process(target)?, None, signal, info)
    }

    pub(super) fn pidfd_send_signal(
        &mut self,
        fd: Fd,
        signal: i32,
        info: Ptr<Siginfo>,
        flags: u32,
    ) -> SyscallResult {
        if flags != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let target = match self.paths().process_of_directory(fd) {
            Some(process) => process.virtual_pid,
            None => self.pidfd(fd)?.0,
        };
        let info = match info.non_null() {
            None => Siginfo::sent(0, libc::SI_USER, self.process().virtual_pid),
            Some(address) => self.supplied_siginfo(address, target)?,
        };
        self.send_for_caller(self.tasks.process_by_pid(target)?.id, None, signal, info)
    }

    pub(super) fn signalfd4(
        &mut self,
        fd: Fd,
        set: Ptr<Sigset>,
        size: usize,
        flags: i32,
    ) -> SyscallResult {
        let set = self.read_set(set, size)?;
        if flags & !(libc::SFD_CLOEXEC | libc::SFD_NONBLOCK) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        if fd.0 == -1 {
            return self.open_object(Object::Signalfd(set), flags);
        }
        if self.is_host_fd(fd) {
            return Err(Errno(libc::EINVAL));
        }
        let object = self.object(fd)?;
        let Object::Signalfd(accepted) = &mut self.objects[object].object else {
            return Err(Errno(libc::EINVAL));
        };
        *accepted = set;
        self.tasks.needs_retry = true;
        Ok(Outcome::Return(fd.0.into()))
    }
}
