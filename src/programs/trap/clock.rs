//! Replacements for the clock functions of the vDSO (vdso(7)).
//!
//! They read the shared page that precedes their own: the monotonic time, the wall clock's offset from it, and the cost
//! of a read. Each read advances the clock by that cost, so that a loop that spins until a deadline terminates.

/// Once the reads of one turn have cost this many nanoseconds, `clock_gettime` makes a real system call so that other
/// threads get a turn. A Java thread whose timed wait has just been signalled spins on the clock until the signaller
/// proceeds (`awaitNanos`).
pub const MAX_CLOCK_SPIN: u64 = 1_000_000;

/// The state of a program's clocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ClockPage {
    /// The monotonic clock, in nanoseconds. Each reading adds `step` before it returns.
    pub monotonic: u64,
    /// The wall clock minus the monotonic clock, in nanoseconds.
    pub wall_offset: u64,
    /// The virtual cost of one read, in nanoseconds.
    pub step: u64,
}

#[cfg(target_arch = "x86_64")]
core::arch::global_asm!(
    ".pushsection .text.retrial_clock, \"ax\", @progbits",
    ".globl retrial_clock_begin, retrial_clock_end, retrial_clock_gettime, retrial_gettimeofday",
    ".globl retrial_time, retrial_getcpu, retrial_getrandom, retrial_clock_getres",
    ".balign 16",
    "retrial_clock_begin:",
    // int clock_gettime(clockid_t clock, struct timespec *time)
    "retrial_clock_gettime:",
    "    lea r8, [rip + retrial_clock_begin - 4096]",
    "    mov rax, [r8]",
    "    cmp rax, [r8 + 24]",
    "    ja 3f",
    "    cmp edi, 11",
    "    ja 3f",
    "    mov eax, 1",
    "    mov ecx, edi",
    "    shl eax, cl",
    "    xor r9d, r9d",
    "    test eax, 0xd2", // MONOTONIC, MONOTONIC_RAW, MONOTONIC_COARSE, BOOTTIME
    "    jnz 2f",
    "    test eax, 0x821", // REALTIME, REALTIME_COARSE, TAI
    "    jz 3f",
    "    mov r9, [r8 + 8]",
    "2:  mov rax, [r8 + 16]",
    "    add rax, [r8]",
    "    mov [r8], rax",
    "    add rax, r9",
    "    xor edx, edx",
    "    mov ecx, 1000000000",
    "    div rcx",
    "    mov [rsi], rax",
    "    mov [rsi + 8], rdx",
    "    xor eax, eax",
    "    ret",
    "3:  mov eax, 228",
    "    syscall",
    "    ret",
    // int gettimeofday(struct timeval *time, struct timezone *zone)
    ".balign 16",
    "retrial_gettimeofday:",
    "    test rdi, rdi",
    "    jz 2f",
    "    lea r8, [rip + retrial_clock_begin - 4096]",
    "    mov rax, [r8 + 16]",
    "    add rax, [r8]",
    "    mov [r8], rax",
    "    add rax, [r8 + 8]",
    "    xor edx, edx",
    "    mov ecx, 1000000000",
    "    div rcx",
    "    mov [rdi], rax",
    "    mov rax, rdx",
    "    xor edx, edx",
    "    mov ecx, 1000",
    "    div rcx",
    "    mov [rdi + 8], rax",
    "2:  test rsi, rsi",
    "    jz 3f",
    "    mov qword ptr [rsi], 0",
    "3:  xor eax, eax",
    "    ret",
    // time_t time(time_t *time)
    ".balign 16",
    "retrial_time:",
    "    lea r8, [rip + retrial_clock_begin - 4096]",
    "    mov rax, [r8 + 16]",
    "    add rax, [r8]",
    "    mov [r8], rax",
    "    add rax, [r8 + 8]",
    "    xor edx, edx",
    "    mov ecx, 1000000000",
    "    div rcx",
    "    test rdi, rdi",
    "    jz 2f",
    "    mov [rdi], rax",
    "2:  ret",
    // int getcpu(unsigned *cpu, unsigned *node, void *unused)
    ".balign 16",
    "retrial_getcpu:",
    "    test rdi, rdi",
    "    jz 2f",
    "    mov dword ptr [rdi], 0",
    "2:  test rsi, rsi",
    "    jz 3f",
    "    mov dword ptr [rsi], 0",
    "3:  xor eax, eax",
    "    ret",
    // ssize_t getrandom(..): returns -ENOSYS, so that the program falls back to the system call.
    ".balign 16",
    "retrial_getrandom:",
    "    mov rax, -38",
    "    ret",
    // int clock_getres(clockid_t clock, struct timespec *resolution): makes the system call.
    ".balign 16",
    "retrial_clock_getres:",
    "    mov eax, 229",
    "    syscall",
    "    ret",
    "retrial_clock_end:",
    ".popsection",
);

#[cfg(target_arch = "aarch64")]
core::arch::global_asm!(
    ".pushsection .text.retrial_clock, \"ax\", @progbits",
    ".globl retrial_clock_begin, retrial_clock_end, retrial_clock_gettime, retrial_gettimeofday",
    ".globl retrial_time, retrial_getcpu, retrial_getrandom, retrial_clock_getres",
    ".balign 16",
    "retrial_clock_begin:",
    // int clock_gettime(clockid_t clock, struct timespec *time)
    "retrial_clock_gettime:",
    "    adr x8, retrial_clock_begin",
    "    sub x8, x8, #4096",
    "    ldr x11, [x8, #24]",
    "    ldr x12, [x8]",
    "    cmp x12, x11",
    "    b.hi 3f",
    "    cmp w0, #11",
    "    b.hi 3f",
    "    mov w9, #1",
    "    lsl w9, w9, w0",
    "    mov x10, #0",
    "    mov w11, #0xd2", // MONOTONIC, MONOTONIC_RAW, MONOTONIC_COARSE, BOOTTIME
    "    tst w9, w11",
    "    b.ne 2f",
    "    mov w11, #0x821", // REALTIME, REALTIME_COARSE, TAI
    "    tst w9, w11",
    "    b.eq 3f",
    "    ldr x10, [x8, #8]",
    "2:  ldr x11, [x8, #16]",
    "    ldr x12, [x8]",
    "    add x12, x12, x11",
    "    str x12, [x8]",
    "    add x12, x12, x10",
    "    mov x13, #0xca00",
    "    movk x13, #0x3b9a, lsl #16", // 1,000,000,000
    "    udiv x14, x12, x13",
    "    msub x15, x14, x13, x12",
    "    str x14, [x1]",
    "    str x15, [x1, #8]",
    "    mov x0, #0",
    "    ret",
    "3:  mov x8, #113",
    "    svc #0",
    "    ret",
    // int gettimeofday(struct timeval *time, struct timezone *zone)
    ".balign 16",
    "retrial_gettimeofday:",
    "    cbz x0, 2f",
    "    adr x8, retrial_clock_begin",
    "    sub x8, x8, #4096",
    "    ldr x11, [x8, #16]",
    "    ldr x12, [x8]",
    "    add x12, x12, x11",
    "    str x12, [x8]",
    "    ldr x10, [x8, #8]",
    "    add x12, x12, x10",
    "    mov x13, #0xca00",
    "    movk x13, #0x3b9a, lsl #16",
    "    udiv x14, x12, x13",
    "    msub x15, x14, x13, x12",
    "    mov x13, #1000",
    "    udiv x15, x15, x13",
    "    str x14, [x0]",
    "    str x15, [x0, #8]",
    "2:  cbz x1, 3f",
    "    str xzr, [x1]",
    "3:  mov x0, #0",
    "    ret",
    // ARM's vDSO has neither time() nor getcpu().
    "retrial_time:",
    "retrial_getcpu:",
    // ssize_t getrandom(..): returns -ENOSYS, so that the program falls back to the system call.
    ".balign 16",
    "retrial_getrandom:",
    "    mov x0, #-38",
    "    ret",
    // int clock_getres(clockid_t clock, struct timespec *resolution): makes the system call.
    ".balign 16",
    "retrial_clock_getres:",
    "    mov x8, #114",
    "    svc #0",
    "    ret",
    "retrial_clock_end:",
    ".popsection",
);

unsafe extern "C" {
    static retrial_clock_begin: u8;
    static retrial_clock_gettime: u8;
    static retrial_gettimeofday: u8;
    static retrial_time: u8;
    static retrial_getcpu: u8;
    static retrial_getrandom: u8;
    static retrial_clock_getres: u8;
    static retrial_clock_end: u8;
}

/// The functions as position-independent machine code.
pub(crate) fn code() -> &'static [u8] {
    let begin = &raw const retrial_clock_begin;
    let length = &raw const retrial_clock_end as usize - begin as usize;
    // SAFETY: the two labels enclose the functions above, which are part of this program's own text and never change.
    unsafe { std::slice::from_raw_parts(begin, length) }
}

/// Returns the offset in [`code`] of the replacement for a vDSO symbol; `None` if the original can stay.
pub(crate) fn replacement(name: &str) -> Option<u64> {
    let function = match name {
        "__vdso_clock_gettime" | "__kernel_clock_gettime" => &raw const retrial_clock_gettime,
        "__vdso_gettimeofday" | "__kernel_gettimeofday" => &raw const retrial_gettimeofday,
        "__vdso_clock_getres" | "__kernel_clock_getres" => &raw const retrial_clock_getres,
        "__vdso_time" => &raw const retrial_time,
        "__vdso_getcpu" => &raw const retrial_getcpu,
        "__vdso_getrandom" | "__kernel_getrandom" => &raw const retrial_getrandom,
        _ => return None,
    };
    Some((function as usize - &raw const retrial_clock_begin as usize) as u64)
}
