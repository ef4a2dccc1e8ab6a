//! Runs an intercepted call with different arguments, and replaces its result.
//!
//! seccomp_unotify(2) can only supply a result or continue a call unchanged. So the thread is stopped with ptrace(2)
//! and made to restart the call, at which point its registers can be modified.

use std::io;

use crate::{
    Pid, Supervisor, Syscall,
    image::{detach, wait_for_stop},
    registers::Registers,
    registers::ptrace,
};

/// `ERESTARTNOINTR`, which is internal to the kernel: the call is restarted after the ptrace stop.
const ERESTARTNOINTR: i64 = -513;

/// The stop signal of a syscall-stop under `PTRACE_O_TRACESYSGOOD`.
pub(crate) const SYSCALL_STOP: i32 = libc::SIGTRAP | 0x80;

impl Supervisor {
    /// Runs a call in the kernel with different arguments. Its thread stays traced until [`Self::return_from`].
    ///
    /// # Errors
    /// Fails if the thread cannot be traced, for example because it has died.
    pub fn restart_with(&mut self, call: &Syscall, arguments: [u64; 6]) -> io::Result<()> {
        self.restart_as(call, call.number.into(), arguments, 0).map(drop)
    }

    /// Like [`Self::restart_with`], with further `PTRACE_O_*` options. Only on x86-64 may `number` be another call's.
    /// Returns the registers with which the thread entered its own call.
    pub(crate) fn restart_as(
        &mut self,
        call: &Syscall,
        number: i64,
        arguments: [u64; 6],
        options: i32,
    ) -> io::Result<Registers> {
        let thread = call.thread;
        ptrace(libc::PTRACE_SEIZE, thread, 0, (libc::PTRACE_O_TRACESYSGOOD | options) as usize)?;
        ptrace(libc::PTRACE_INTERRUPT, thread, 0, 0)?;
        self.complete(call, ERESTARTNOINTR)?;
        wait_for_stop(thread)?;
        self.resume_until_syscall(thread)?;
        let before = Registers::read(thread)?;
        let mut registers = before.clone();
        registers.replace_call(number, arguments);
        registers.write(thread)?;
        ptrace(libc::PTRACE_SYSCALL, thread, 0, 0)?;
        // The filter intercepts the restarted call too.
        let again = self.receive_from(thread)?;
        self.pass_through(&again)?;
        Ok(before)
    }

    /// Resumes a stopped thread until its next syscall-enter-stop. Signals that arrive meanwhile are deferred until
    /// [`Self::return_from`], because their handlers would make calls too.
    fn resume_until_syscall(&mut self, thread: Pid) -> io::Result<()> {
        loop {
            ptrace(libc::PTRACE_SYSCALL, thread, 0, 0)?;
            let signal = libc::WSTOPSIG(wait_for_stop(thread)?);
            if signal == SYSCALL_STOP {
                return Ok(());
            }
            self.deferred_signals.push((thread, signal));
        }
    }

    /// Waits for a call started by [`Self::restart_with`] to finish, and returns its result or negated error number.
    pub fn wait_for_result(&self, thread: Pid) -> io::Result<i64> {
        wait_for_stop(thread)?;
        Ok(Registers::read(thread)?.result())
    }

    /// Sets the result of a call started by [`Self::restart_with`], resends deferred signals, and detaches.
    pub fn return_from(&mut self, thread: Pid, result: i64) -> io::Result<()> {
        let mut registers = Registers::read(thread)?;
        registers.set_result(result);
        registers.write(thread)?;
        self.detach_after_restart(thread)
    }

    /// Resends deferred signals, and detaches.
    pub(crate) fn detach_after_restart(&mut self, thread: Pid) -> io::Result<()> {
        for (_, signal) in self.deferred_signals.extract_if(.., |(to, _)| *to == thread) {
            // SAFETY: the call takes no pointers. The signal is delivered when the stopped thread resumes.
            unsafe { libc::syscall(libc::SYS_tkill, thread, signal) };
        }
        detach(thread)
    }
}
