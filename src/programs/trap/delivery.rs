//! Delivers signals at the end of an intercepted call, with a `siginfo_t` of the supervisor's choice.
//!
//! Only the kernel may claim that a signal comes from kill(2) or from a child, and it would name the host's pids. A
//! tracer may replace the `siginfo_t` (ptrace(2), "Signal-delivery-stop"), so the thread is traced for a moment.

use std::io;

use crate::{
    Pid, Supervisor, Syscall,
    image::{detach, wait_for_stop},
    memory,
    registers::{Registers, ptrace},
};

/// The fields of a `siginfo_t` that the kernel keeps, as words. The first is the signal number and `si_errno`.
pub type RawSiginfo = [u64; 6];

/// `PTRACE_GETSIGMASK` and `PTRACE_SETSIGMASK`.
const GET_MASK: libc::c_uint = 0x420a;
const SET_MASK: libc::c_uint = 0x420b;

/// A thread whose call has ended, and that is stopped before its next instruction.
#[derive(Debug)]
#[must_use = "the thread stays stopped until it is released"]
pub struct Held {
    process: Pid,
    thread: Pid,
    /// Signals that the call itself raised, such as `SIGXFSZ`. They are sent again on release.
    deferred: Vec<i32>,
}

impl Supervisor {
    /// Completes a call with a result, or passes it through if there is none, and holds its thread. The result may be
    /// one of the kernel's `ERESTART*` codes.
    ///
    /// # Errors
    /// This and the methods of its result fail if the thread cannot be traced, for example because it has died.
    pub fn hold(&self, call: &Syscall, process: Pid, result: Option<i64>) -> io::Result<Held> {
        if self.features.has_killable_waits {
            ptrace(libc::PTRACE_SEIZE, call.thread, 0, 0)?;
            ptrace(libc::PTRACE_INTERRUPT, call.thread, 0, 0)?;
            self.listener.respond(call, result)?;
        } else {
            // The interrupt would cancel the call, so it has to follow the call's end.
            self.trace(call, 0)?.restore_traced()?;
            self.listener.respond(call, result)?;
            wait_for_stop(call.thread)?;
            ptrace(libc::PTRACE_INTERRUPT, call.thread, 0, 0)?;
            ptrace(libc::PTRACE_CONT, call.thread, 0, 0)?;
        }
        wait_for_stop(call.thread)?;
        Ok(Held { process, thread: call.thread, deferred: Vec::new() })
    }

    /// Ends a call, and stops its thread before its next instruction, so that a debugger can attach to it.
    ///
    /// # Errors
    /// Fails if the thread has died.
    pub fn suspend(&self, call: &Syscall, process: Pid) -> io::Result<()> {
        let call = self.listener.latest(call)?;
        tgkill(process, call.thread, libc::SIGSTOP)?;
        // Before Linux 5.19 the signal has ended the call already.
        self.listener.send(call.id, Some(-i64::from(libc::EINTR))).map(drop)
    }
}

impl Held {
    /// Returns the thread's signal mask.
    pub fn mask(&self) -> io::Result<u64> {
        let mut mask = 0_u64;
        ptrace(GET_MASK, self.thread, size_of::<u64>(), &raw mut mask as usize)?;
        Ok(mask)
    }

    /// Sets the thread's signal mask.
    pub fn set_mask(&self, mask: u64) -> io::Result<()> {
        ptrace(SET_MASK, self.thread, size_of::<u64>(), &raw const mask as usize)
    }

    /// Delivers a signal that has a handler and is not blocked. The thread is held again at the handler's first
    /// instruction. With `mask_afterwards`, the handler's return sets that mask instead of the present one.
    pub fn enter_handler(
        &mut self,
        info: RawSiginfo,
        mask_afterwards: Option<u64>,
    ) -> io::Result<()> {
        let signal = self.stop_at_delivery(info)?;
        ptrace(libc::PTRACE_INTERRUPT, self.thread, 0, 0)?;
        ptrace(libc::PTRACE_CONT, self.thread, 0, signal as usize)?;
        wait_for_stop(self.thread)?;
        if let Some(mask) = mask_afterwards {
            let context = Registers::read(self.thread)?.signal_context();
            let saved = context + std::mem::offset_of!(libc::ucontext_t, uc_sigmask) as u64;
            // If the stack has no room for the frame, the kernel is about to raise `SIGSEGV`.
            let _ = memory::write(self.process, saved, &mask.to_ne_bytes());
        }
        Ok(())
    }

    /// Lets the thread call a function that never returns, with an empty C string.
    pub fn call(self, function: u64) -> io::Result<()> {
        // It exceeds the red zone, in which the interrupted function may have data.
        const MARGIN: u64 = 256;
        let mut registers = Registers::read(self.thread)?;
        let stack = registers.stack().saturating_sub(MARGIN) & !15;
        memory::write(self.process, stack, &[0])?;
        registers.enter(function, stack, stack);
        registers.write(self.thread)?;
        self.release(None)
    }

    /// Lets the thread continue, with the delivery of a last signal that is not blocked.
    pub fn release(mut self, last: Option<RawSiginfo>) -> io::Result<()> {
        let signal = last.map(|info| self.stop_at_delivery(info)).transpose()?;
        self.deferred.iter().try_for_each(|signal| self.send(*signal))?;
        match signal {
            Some(signal) => ptrace(libc::PTRACE_DETACH, self.thread, 0, signal as usize),
            None => detach(self.thread),
        }
    }

    /// Advances to the signal-delivery-stop of a new signal, replaces its `siginfo_t`, and returns its number.
    fn stop_at_delivery(&mut self, info: RawSiginfo) -> io::Result<i32> {
        let signal = info[0] as i32;
        self.send(signal)?;
        loop {
            ptrace(libc::PTRACE_CONT, self.thread, 0, 0)?;
            let status = wait_for_stop(self.thread)?;
            match libc::WSTOPSIG(status) {
                // `SIGCONT` first notifies the tracer, which looks like `SIGTRAP`.
                _ if status >> 16 == libc::PTRACE_EVENT_STOP => {}
                stopped_by if stopped_by == signal => break,
                other => self.deferred.push(other),
            }
        }
        let mut whole = [0_u64; size_of::<libc::siginfo_t>() / 8];
        whole[..info.len()].copy_from_slice(&info);
        ptrace(libc::PTRACE_SETSIGINFO, self.thread, 0, &raw const whole as usize)?;
        Ok(signal)
    }

    fn send(&self, signal: i32) -> io::Result<()> {
        tgkill(self.process, self.thread, signal)
    }
}

fn tgkill(process: Pid, thread: Pid, signal: i32) -> io::Result<()> {
    // SAFETY: the call takes no pointers.
    let result = unsafe { libc::syscall(libc::SYS_tgkill, process, thread, signal) };
    if result == -1 { Err(io::Error::last_os_error()) } else { Ok(()) }
}
