//! A virtual time stamp counter, on x86-64.
//!
//! `PR_SET_TSC` makes `rdtsc` and `rdtscp` raise `SIGSEGV` (prctl(2)). Hermit catches that as a tracer and Shadow in a
//! preloaded library. Here a handler in the shared pages does, so a reading needs no context switch. It is installed at
//! execve(2), and the supervisor must keep the program from replacing or blocking it.
//!
//! For any other `SIGSEGV` the handler asks the supervisor for the program's own action, with an rt_sigaction(2) that
//! [`is_fault_query`] recognises, and carries that out.

use crate::{Syscall, pages::PAGE};

/// The offset of the handler in the shared pages.
pub(crate) const HANDLER: usize = PAGE + PAGE / 8;

/// True if the time stamp counter is virtual on this architecture.
pub const HAS_VIRTUAL_TSC: bool = cfg!(target_arch = "x86_64");

/// The unused fifth argument of the handler's rt_sigaction(2).
const QUERY: u32 = 0x7e71_5e67;

/// True if this rt_sigaction(2) reads the action of `SIGSEGV` in order to deliver one.
pub fn is_fault_query(call: &Syscall) -> bool {
    call.arguments[1] == 0 && call.arguments[4] == u64::from(QUERY)
}

/// Returns the kernel's `struct sigaction` for the handler, in a process that has the shared pages at this address.
/// Goroutines have no room for a signal frame, so it runs on the alternate stack if there is one.
pub(crate) fn action(pages: u64) -> [u64; 4] {
    /// Required on x86-64, although the handler never returns to it.
    const SA_RESTORER: i32 = 0x0400_0000;
    let flags = libc::SA_SIGINFO | libc::SA_ONSTACK | libc::SA_NODEFER | SA_RESTORER;
    [pages + HANDLER as u64, flags as u64, 0, 0]
}

/// Returns the offset of a register in `ucontext_t`.
#[cfg(target_arch = "x86_64")]
const fn saved(register: i32) -> usize {
    std::mem::offset_of!(libc::ucontext_t, uc_mcontext) + 8 * register as usize
}

// void handler(int signal, siginfo_t *info, ucontext_t *context)
#[cfg(target_arch = "x86_64")]
core::arch::global_asm!(
    ".pushsection .text.retrial_tsc, \"ax\", @progbits",
    ".globl retrial_tsc_begin, retrial_tsc_end",
    "retrial_tsc_begin:",
    "    cmp dword ptr [rsi + {code}], {by_kernel}",
    "    jne .Lother_fault",
    "    cmp qword ptr [rdx + {trap}], 13", // A general protection fault.
    "    jne .Lother_fault",
    "    mov rcx, [rdx + {rip}]",
    "    cmp byte ptr [rcx], 0x0f",
    "    jne .Lother_fault",
    "    cmp byte ptr [rcx + 1], 0x31", // rdtsc
    "    je .Lcount",
    "    cmp byte ptr [rcx + 1], 0x01",
    "    jne .Lother_fault",
    "    cmp byte ptr [rcx + 2], 0xf9", // rdtscp, which also returns the number of the CPU
    "    jne .Lother_fault",
    "    mov qword ptr [rdx + {rcx}], 0",
    "    inc rcx",
    // The counter runs at 2 GHz, as /proc/cpuinfo says. Each reading adds some cycles, so that a loop that spins on it
    // ends, but leaves the clock alone: the dynamic linker reads it while the parent of a vfork(2) is already running.
    ".Lcount:",
    "    add rcx, 2",
    "    mov [rdx + {rip}], rcx",
    "    lea r8, [rip + retrial_tsc_begin - {handler}]",
    "    mov eax, 200",
    "    lock xadd [r8 + {cycles}], rax",
    "    mov rcx, [r8 + {monotonic}]",
    "    lea rax, [rax + 2 * rcx]",
    "    mov ecx, eax",
    "    shr rax, 32",
    "    mov [rdx + {rax}], rcx",
    "    mov [rdx + {rdx}], rax",
    ".Lresume:",
    "    add rsp, 8",
    "    mov r9d, {mark}",
    "    mov eax, {sigreturn}",
    "    syscall",
    // The return from the signal restores all registers, so any may be used.
    ".Lother_fault:",
    "    mov r12, rsi",
    "    mov r13, rdx",
    "    xor esi, esi",
    "    lea rdx, [rsp - 32]", // In the red zone: handler, flags, restorer, mask.
    "    mov r10d, 8",
    "    mov r8d, {query}",
    "    xor r9d, r9d",
    "    mov eax, {sigaction}",
    "    syscall",
    "    mov r14, [rsp - 32]",
    "    cmp r14, 1",
    "    jbe .Lno_handler",
    "    mov rax, [rsp - 16]",
    "    mov [rsp], rax",
    "    btr qword ptr [rsp - 8], {segv} - 1",
    "    mov edi, {block}",
    "    lea rsi, [rsp - 8]",
    "    xor edx, edx",
    "    mov r9d, {mark}",
    "    mov eax, {sigprocmask}",
    "    syscall",
    "    mov edi, {segv}",
    "    mov rsi, r12",
    "    mov rdx, r13",
    "    xor r9d, r9d",
    "    jmp r14",
    // The flags are still those of the comparison with SIG_IGN, which applies only to a signal that was sent.
    ".Lno_handler:",
    "    jb .Lfatal",
    "    cmp dword ptr [r12 + {code}], 0",
    "    jle .Lresume",
    // A fault kills the process if its signal is blocked.
    ".Lfatal:",
    "    bts qword ptr [r13 + {mask}], {segv} - 1",
    "    lea rax, [rip + .Lfault_again]",
    "    mov [r13 + {rip}], rax",
    "    jmp .Lresume",
    ".Lfault_again:",
    "    hlt",
    "retrial_tsc_end:",
    ".popsection",
    handler = const HANDLER,
    monotonic = const 8 * crate::pages::Slot::Monotonic as usize,
    cycles = const 8 * crate::pages::Slot::Cycles as usize,
    mark = const crate::filter::MARK,
    query = const QUERY,
    code = const std::mem::offset_of!(libc::siginfo_t, si_code),
    by_kernel = const libc::SI_KERNEL,
    mask = const std::mem::offset_of!(libc::ucontext_t, uc_sigmask),
    trap = const saved(libc::REG_TRAPNO),
    rip = const saved(libc::REG_RIP),
    rax = const saved(libc::REG_RAX),
    rcx = const saved(libc::REG_RCX),
    rdx = const saved(libc::REG_RDX),
    segv = const libc::SIGSEGV,
    block = const libc::SIG_BLOCK,
    sigaction = const libc::SYS_rt_sigaction,
    sigprocmask = const libc::SYS_rt_sigprocmask,
    sigreturn = const libc::SYS_rt_sigreturn,
);

/// The handler's machine code, to be copied to the shared pages.
#[cfg(target_arch = "x86_64")]
pub(crate) fn code() -> &'static [u8] {
    unsafe extern "C" {
        static retrial_tsc_begin: u8;
        static retrial_tsc_end: u8;
    }
    let begin = &raw const retrial_tsc_begin;
    let length = &raw const retrial_tsc_end as usize - begin as usize;
    // SAFETY: the two labels enclose the code above, which is part of this program's own text and never changes.
    unsafe { std::slice::from_raw_parts(begin, length) }
}

#[cfg(not(target_arch = "x86_64"))]
pub(crate) fn code() -> &'static [u8] {
    &[]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_handler_fits_between_the_clocks_and_the_fast_path() {
        assert!(PAGE + crate::clock::code().len() <= HANDLER);
        assert!(HANDLER + code().len() <= crate::fast_path::FAST_PATH);
    }
}
