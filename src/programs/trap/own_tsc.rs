//! Lets the supervisor's thread trap `rdtsc` too, which makes intercepted calls cheaper.
//!
//! The trap of [`tsc`](crate::tsc) is a bit in the register CR4. Linux writes that whenever it switches between a thread
//! with the trap and one without, and in a virtual machine each write exits to the hypervisor. That made an intercepted
//! call 40 % more expensive. Between two threads that both have the trap, nothing is written.
//!
//! The supervisor hardly ever reads the counter, since its clocks are virtual. If it does, for example in the vDSO, a
//! handler of `SIGSEGV` lifts the trap and the instruction is repeated. Only the speed depends on any of this.

use std::{
    cell::Cell,
    ffi::{c_int, c_void},
    mem, ptr,
    sync::{Once, OnceLock},
};

use crate::HAS_VIRTUAL_TSC;

thread_local! {
    /// True once this thread has asked for the trap, until it is lifted.
    static IS_TRAPPED: Cell<bool> = const { Cell::new(false) };
}

/// The action of `SIGSEGV` before [`on_fault`], such as Rust's detection of stack overflows.
static PREVIOUS: OnceLock<libc::sigaction> = OnceLock::new();

/// Makes the calling thread trap `rdtsc`, unless it already does.
pub(crate) fn trap_own_tsc() {
    if !HAS_VIRTUAL_TSC || IS_TRAPPED.replace(true) {
        return;
    }
    static HANDLER: Once = Once::new();
    HANDLER.call_once(install_handler);
    // SAFETY: the set is a live variable, for which zeroes are valid.
    unsafe {
        // A fault kills the process if its signal is blocked, and the mask is inherited from the caller.
        let mut fault: libc::sigset_t = mem::zeroed();
        libc::sigaddset(&raw mut fault, libc::SIGSEGV);
        libc::pthread_sigmask(libc::SIG_UNBLOCK, &raw const fault, ptr::null_mut());
        libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV, 0, 0, 0);
    }
}

/// Lets the calling thread read the time stamp counter, until it next waits in a [`Supervisor`](crate::Supervisor).
///
/// While a supervisor exists, this must precede the start of any ordinary process from its thread. That would inherit
/// the trap without the handler, and crash in the dynamic linker.
pub fn release_tsc() {
    if HAS_VIRTUAL_TSC {
        // SAFETY: the call takes no pointers.
        unsafe { libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_ENABLE, 0, 0, 0) };
        IS_TRAPPED.set(false);
    }
}

/// Asks the kernel, because a new thread inherits the trap but not [`IS_TRAPPED`].
fn has_trap() -> bool {
    let mut mode: c_int = 0;
    // SAFETY: the kernel writes into a live variable.
    unsafe { libc::prctl(libc::PR_GET_TSC, &raw mut mode, 0, 0, 0) };
    mode == libc::PR_TSC_SIGSEGV
}

type Handler = extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void);

fn install_handler() {
    // SAFETY: the pointers are to live structs, for which zeroes are valid. The handler is async-signal-safe.
    unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        libc::sigaction(libc::SIGSEGV, ptr::null(), &raw mut action);
        PREVIOUS.get_or_init(|| action);
        action.sa_sigaction = on_fault as Handler as usize;
        action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
        libc::sigaction(libc::SIGSEGV, &raw const action, ptr::null_mut());
    }
}

/// Lifts the trap after a general protection fault. If that had another cause, it recurs and goes to [`PREVIOUS`].
extern "C" fn on_fault(signal: c_int, info: *mut libc::siginfo_t, context: *mut c_void) {
    // SAFETY: with `SA_SIGINFO` the kernel passes a valid `siginfo_t`.
    if unsafe { (*info).si_code } == libc::SI_KERNEL && has_trap() {
        return release_tsc();
    }
    let Some(previous) = PREVIOUS.get() else { return };
    let is_function = ![libc::SIG_DFL, libc::SIG_IGN].contains(&previous.sa_sigaction);
    // SAFETY: `SA_SIGINFO` says that the function has this type, and the action is one that the kernel has returned.
    unsafe {
        if is_function && previous.sa_flags & libc::SA_SIGINFO != 0 {
            mem::transmute::<usize, Handler>(previous.sa_sigaction)(signal, info, context);
        } else {
            libc::sigaction(signal, previous, ptr::null_mut());
        }
    }
}

#[cfg(target_arch = "x86_64")]
#[allow(clippy::disallowed_methods, reason = "the trap is a property of real threads")]
#[cfg(test)]
mod tests {
    use std::{arch::x86_64::_rdtsc, process::Command, thread};

    use super::*;

    fn read_counter() -> u64 {
        // SAFETY: every x86-64 processor has the instruction.
        unsafe { _rdtsc() }
    }

    #[test]
    fn reading_the_counter_lifts_the_trap_of_that_thread() {
        trap_own_tsc();
        let inherited = thread::spawn(|| (read_counter() > 0, has_trap()));
        assert_eq!(inherited.join().unwrap(), (true, false));
        for _ in 0..2 {
            trap_own_tsc();
            assert!(read_counter() > 0 && !has_trap());
        }
    }

    #[test]
    fn a_process_started_after_the_release_has_no_trap() {
        trap_own_tsc();
        assert!(has_trap());
        release_tsc();
        assert!(Command::new("/bin/true").status().unwrap().success());
    }

    #[test]
    fn another_fault_still_kills_the_process() {
        trap_own_tsc();
        let mut status = 0;
        // SAFETY: the child makes only system calls, and runs a privileged instruction.
        unsafe {
            let child = libc::fork();
            if child == 0 {
                libc::prctl(libc::PR_SET_DUMPABLE, 0, 0, 0, 0);
                libc::alarm(60);
                std::arch::asm!("hlt", options(noreturn));
            }
            libc::waitpid(child, &raw mut status, 0);
        }
        assert_eq!(libc::WTERMSIG(status), libc::SIGSEGV);
    }
}
