//! Keeps `SIGSEGV` for the virtual time stamp counter, whose handler in `trap` must always receive it.
//!
//! The program's own action is therefore only recorded, and that handler carries it out. The signal cannot be blocked,
//! which changes little: Linux kills a process that faults while it is.
#![allow(clippy::disallowed_methods, reason = "the memory of a process is a file of the host")]

use std::{fs::OpenOptions, os::unix::fs::FileExt as _};

use retrial_trap::{HAS_VIRTUAL_TSC, Syscall, is_fault_query};

use super::bit;
use crate::{
    kernel::Kernel,
    wait::{Outcome, SyscallResult},
};

/// The signals that the host's mask never has.
pub(super) const RESERVED: u64 = if HAS_VIRTUAL_TSC { bit(libc::SIGSEGV) } else { 0 };

impl Kernel {
    /// Completes an rt_sigaction(2) for `SIGSEGV` without the host. `new` is the kernel's `struct sigaction`.
    pub(super) fn exchange_fault_action(
        &mut self,
        call: &Syscall,
        new: Option<[u64; 4]>,
    ) -> SyscallResult {
        let actions = &mut self.process_mut().signals.actions;
        let old = actions.on_fault;
        actions.on_fault = new.unwrap_or(old);
        if is_fault_query(call) && old[1] as i32 & libc::SA_RESETHAND != 0 {
            actions.on_fault[0] = libc::SIG_DFL as u64;
            actions.caught &= !RESERVED;
        }
        if call.arguments[2] != 0 {
            self.write_words(call.arguments[2], &old)?;
        }
        Ok(Outcome::Return(0))
    }

    /// rt_sigprocmask(2), which the host carries out.
    pub fn rt_sigprocmask(&mut self, call: &Syscall) -> Outcome {
        let [how, set, ..] = call.arguments;
        if HAS_VIRTUAL_TSC
            && how as i32 != libc::SIG_UNBLOCK
            && set != 0
            && let Ok([mask]) = self.read_words(set)
        {
            self.leave_reserved_open(set, mask);
        }
        Outcome::PassThrough
    }

    /// Removes the reserved signals from the mask at this address, before the host reads it. Restarting the call with a
    /// copy would cost ten times as much, and libc blocks all signals around the creation of each thread.
    pub(super) fn leave_reserved_open(&self, address: u64, mask: u64) {
        let open = (mask & !RESERVED).to_ne_bytes();
        if mask & RESERVED != 0 && self.write_bytes(address, &open).is_err() {
            // The set is a constant. This write gives the process a private copy of its page.
            let file = format!("/proc/{}/mem", self.thread().id);
            let memory = OpenOptions::new().write(true).open(file);
            let _ = memory.and_then(|memory| memory.write_all_at(&open, address));
        }
    }
}
