//! Creates a program's further processes as children of the supervisor (`CLONE_PARENT`).
//!
//! The host then sends the program no `SIGCHLD` and has no child for it to wait for, so the family of processes that
//! the program sees is entirely the supervisor's to define. No process becomes an orphan of the host either.

use std::io;

use crate::{
    Pid, Supervisor, Syscall,
    image::{detach, wait_for_stop},
    inject::{Injected, SYSCALL_STOP, is_cancelled},
    launch::open_pidfd,
    memory,
    registers::{Registers, ptrace},
};

impl Supervisor {
    /// Runs clone(2) with these arguments in place of a call to clone(2), fork(2) or vfork(2). `CLONE_VFORK` is ignored:
    /// the parent is suspended in any case. Before the child runs, the `int` at each address of `stores` is set in its
    /// memory. Returns the new process, which is running, or the host's error number. The parent still waits in its call.
    ///
    /// # Errors
    /// Fails if the thread cannot be traced, for example because it has died.
    pub fn spawn(
        &mut self,
        call: &Syscall,
        mut arguments: [u64; 6],
        stores: &[(u64, i32)],
    ) -> io::Result<Result<Pid, i32>> {
        let thread = call.thread;
        let without = (libc::CLONE_VFORK | libc::CLONE_UNTRACED | libc::CSIGNAL) as u64;
        arguments[0] = arguments[0] & !without | (libc::CLONE_PARENT | libc::SIGCHLD) as u64;
        let tracee = self.trace(call, libc::PTRACE_O_TRACEFORK)?;
        tracee.start(&Injected::new(libc::SYS_clone, arguments))?;
        let child = if libc::WSTOPSIG(wait_for_stop(thread)?) == SYSCALL_STOP {
            Err(-Registers::read(thread)?.result() as i32)
        } else {
            let mut child: libc::c_ulong = 0;
            ptrace(libc::PTRACE_GETEVENTMSG, thread, 0, &raw mut child as usize)?;
            ptrace(libc::PTRACE_SYSCALL, thread, 0, 0)?;
            wait_for_stop(thread)?;
            Ok(child as Pid)
        };
        let restored = tracee.restore();
        if let Ok(child) = child {
            self.processes.insert(child, open_pidfd(child)?);
            start(child, call, stores)?;
        }
        restored?;
        if child.is_err_and(|error| is_cancelled(-i64::from(error))) {
            return self.spawn(call, arguments, stores);
        }
        Ok(child)
    }
}

/// Lets a new process run.
fn start(child: Pid, call: &Syscall, stores: &[(u64, i32)]) -> io::Result<()> {
    wait_for_stop(child)?;
    // A system call preserves these registers, and glibc's vfork keeps its return address in one.
    let mut registers = Registers::read(child)?;
    registers.set_arguments(call.arguments);
    registers.set_result(0);
    registers.write(child)?;
    for (address, number) in stores {
        // Linux ignores a bad address too.
        let _ = memory::write(child, *address, &number.to_ne_bytes());
    }
    detach(child)
}
