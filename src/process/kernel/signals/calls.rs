//! The system calls that send signals, set their actions and wait for them.

use retrial_trap::{Pid, Syscall};

use super::{Effect, Siginfo, UNCATCHABLE, bit, faults::RESERVED, info::INFO_BYTES, number};
use crate::{
    abi::arguments::Fd,
    errno::Errno,
    kernel::Kernel,
    objects::Object,
    polling::Readiness,
    tasks::{INIT_PID, Process},
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The size of the kernel's `sigset_t`, in bytes.
const SET_BYTES: u64 = 8;

impl Kernel {
    fn read_set(&self, address: u64, size: u64) -> Result<u64, Errno> {
        if size != SET_BYTES {
            return Err(Errno(libc::EINVAL));
        }
        let [set] = self.read_words(address)?;
        Ok(set & !UNCATCHABLE)
    }

    /// rt_sigaction(2): records the action, which the host then sets.
    pub fn rt_sigaction(&mut self, call: &Syscall) -> SyscallResult {
        let [signal, action, _, size, ..] = call.arguments;
        let signal = number(signal)?.ok_or(Errno(libc::EINVAL))?;
        let is_reserved = bit(signal) & RESERVED != 0;
        if is_reserved && action == 0 && size == SET_BYTES {
            return self.exchange_fault_action(call, None);
        }
        if action == 0 || size != SET_BYTES || bit(signal) & UNCATCHABLE != 0 {
            return Ok(Outcome::PassThrough);
        }
        let new @ [handler, flags, _restorer, mask] = self.read_words(action)?;
        let Process { signals, timers, .. } = self.process_mut();
        let actions = &mut signals.actions;
        for (set, has) in [
            (&mut actions.caught, handler > libc::SIG_IGN as u64),
            (&mut actions.ignored, handler == libc::SIG_IGN as u64),
            (&mut actions.caught_once, flags as i32 & libc::SA_RESETHAND != 0),
        ] {
            *set = *set & !bit(signal) | if has { bit(signal) } else { 0 };
        }
        if signal == libc::SIGCHLD {
            actions.child_flags = flags as i32;
        }
        if actions.effect(signal) == Effect::Nothing {
            signals.discard(bit(signal));
        }
        timers.on_listened_for(signal);
        if is_reserved {
            return self.exchange_fault_action(call, Some(new));
        }
        self.leave_reserved_open(action + 3 * SET_BYTES, mask);
        Ok(Outcome::PassThrough)
    }

    /// rt_sigreturn(2), which restores the mask from before the handler.
    pub fn rt_sigreturn(&mut self) -> Outcome {
        self.thread_mut().mask.on_handler_return();
        Outcome::PassThrough
    }

    /// True for a return from a handler that may unblock a signal, so that it is no free call.
    pub fn may_unblock_signal(&self, call: &Syscall) -> bool {
        i64::from(call.number) == libc::SYS_rt_sigreturn && !self.process().signals.is_empty()
    }

    pub fn rt_sigpending(&mut self, call: &Syscall) -> SyscallResult {
        let [address, size, ..] = call.arguments;
        let set =
            self.process().signals.pending_for(self.thread().id) & self.mask_of(self.tasks.current);
        let bytes = set.to_ne_bytes();
        self.write_bytes(address, bytes.get(..size as usize).ok_or(Errno(libc::EINVAL))?)?;
        Ok(Outcome::Return(0))
    }

    pub fn rt_sigtimedwait(&mut self, call: &Syscall) -> SyscallResult {
        let [set, info, timeout, size, ..] = call.arguments;
        let set = self.read_set(set, size)?;
        let deadline = match &self.thread().previous_wait {
            Some(earlier) => earlier.deadline,
            None => self.deadline(timeout)?,
        };
        let Some(taken) = self.take_signal(set) else {
            let timeout_result = -i64::from(libc::EAGAIN);
            return Ok(Outcome::Block(Wait { on: On::Signal, deadline, timeout_result }));
        };
        self.write_siginfo(info, taken)?;
        Ok(Outcome::Return(taken.signal.into()))
    }

    pub fn rt_sigsuspend(&mut self, call: &Syscall) -> SyscallResult {
        self.read_set(call.arguments[0], call.arguments[1])?;
        Ok(self.pause())
    }

    /// pause(2).
    pub fn pause(&self) -> Outcome {
        Outcome::Block(Wait { on: On::Signal, deadline: None, timeout_result: 0 })
    }

    pub fn kill(&mut self, call: &Syscall) -> SyscallResult {
        let [target, signal, ..] = call.arguments;
        let caller = self.process();
        let info = Siginfo::sent(0, libc::SI_USER, caller.virtual_pid);
        let target = target as i32;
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
        signal: u64,
        mut info: Siginfo,
    ) -> SyscallResult {
        if let Some(signal) = number(signal)? {
            info.signal = signal;
            self.send_signal(process, thread, info)?;
        }
        Ok(Outcome::Return(0))
    }

    pub fn tkill(&mut self, call: &Syscall) -> SyscallResult {
        self.signal_thread(None, [call.arguments[0], call.arguments[1]], None)
    }

    /// tgkill(2), and with the address of a `siginfo_t`, rt_tgsigqueueinfo(2).
    pub fn tgkill(&mut self, call: &Syscall, info: Option<u64>) -> SyscallResult {
        let [process, thread, signal, ..] = call.arguments;
        self.signal_thread(Some(process), [thread, signal], info)
    }

    fn signal_thread(
        &mut self,
        process: Option<u64>,
        [thread, signal]: [u64; 2],
        info: Option<u64>,
    ) -> SyscallResult {
        let (process, thread) = (process.map(|pid| pid as i32), thread as i32);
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
    fn supplied_siginfo(&self, address: u64, target: i32) -> Result<Siginfo, Errno> {
        let info = self.read_siginfo(address)?;
        let pretends = info.code >= 0 || info.code == libc::SI_TKILL;
        if pretends && target != self.thread().virtual_tid {
            return Err(Errno(libc::EPERM));
        }
        Ok(info)
    }

    pub fn rt_sigqueueinfo(&mut self, call: &Syscall) -> SyscallResult {
        let [target, signal, info, ..] = call.arguments;
        let info = self.supplied_siginfo(info, target as i32)?;
        self.send_for_caller(self.signalled_process(target as i32)?, None, signal, info)
    }

    pub fn pidfd_send_signal(&mut self, call: &Syscall) -> SyscallResult {
        let [descriptor, signal, info, flags, ..] = call.arguments;
        if flags as u32 != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let target = match self.process_of_directory(descriptor) {
            Some(process) => process.virtual_pid,
            None => self.pidfd(descriptor)?.0,
        };
        let info = match info {
            0 => Siginfo::sent(0, libc::SI_USER, self.process().virtual_pid),
            address => self.supplied_siginfo(address, target)?,
        };
        self.send_for_caller(self.tasks.process_by_pid(target)?.id, None, signal, info)
    }

    /// signalfd(2) and signalfd4(2).
    pub fn signalfd(&mut self, call: &Syscall, flags: u64) -> SyscallResult {
        let [descriptor, set, size, ..] = call.arguments;
        let set = self.read_set(set, size)?;
        if flags as i32 & !(libc::SFD_CLOEXEC | libc::SFD_NONBLOCK) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        if descriptor as i32 == -1 {
            return self.open_object(Object::Signalfd(set), flags as i32);
        }
        if self.is_host_fd(Fd(descriptor as i32)) {
            return Err(Errno(libc::EINVAL));
        }
        let object = self.object(Fd(descriptor as i32))?;
        let Object::Signalfd(accepted) = &mut self.objects[object].object else {
            return Err(Errno(libc::EINVAL));
        };
        *accepted = set;
        self.tasks.needs_retry = true;
        Ok(Outcome::Return((descriptor as i32).into()))
    }

    /// Reads up to `limit` bytes from a signalfd for this set; `None` if the read would block.
    pub fn read_signalfd(&mut self, set: u64, limit: usize) -> Result<Option<Vec<u8>>, Errno> {
        if limit < INFO_BYTES {
            return Err(Errno(libc::EINVAL));
        }
        let taken = std::iter::from_fn(|| self.take_signal(set)).take(limit / INFO_BYTES);
        let bytes: Vec<u8> = taken.flat_map(Siginfo::for_signalfd).collect();
        Ok((!bytes.is_empty()).then_some(bytes))
    }

    /// A signalfd shows the signals of whichever thread polls it.
    pub fn signalfd_readiness(&self, set: u64) -> Readiness {
        let signals = &self.process().signals;
        let is_ready = signals.pending_for(self.thread().id) & set != 0;
        Readiness { events: if is_ready { libc::EPOLLIN as u32 } else { 0 }, edge: signals.queued }
    }
}
