//! The fast path: a process handles its most frequent calls itself, which saves two context switches for each.
//!
//! An interpreter looks up thousands of files at start-up. A seccomp filter cannot read paths, so it intercepts all of
//! those calls, although the supervisor passes most of them through. The supervisor therefore patches the call site:
//! the preceding instruction, which loads the call number, becomes a jump to the fast path. For a [`ExternalFiles`] file, the
//! fast path makes the call with a marker that the filter allows. It also handles `getpid` and the
//! [`noop`](crate::noop) calls. For anything else it jumps back to the original system call instruction, which is
//! intercepted as usual.
//!
//! The fast path affects only speed. It is not used on ARM, for call sites of another form or out of jump range of the
//! shared pages, or where the kernel forbids the patch.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::OpenOptions,
    io,
    os::unix::{ffi::OsStrExt as _, fs::FileExt as _},
    path::Path,
};

use crate::{
    Pid,
    filter::ON_FILES,
    memory,
    pages::{PAGE, Pages, SLOTS, Slot},
    registers::SYSTEM_CALL,
};

/// Offsets in the shared pages: the lists [`ExternalFiles::devices`] and [`ExternalFiles::except`], the fast path's
/// code, and one trampoline per call site.
const DEVICES: usize = 8 * SLOTS;
const MAX_DEVICES: usize = 8;
const EXCEPTIONS: usize = DEVICES + 8 * (MAX_DEVICES + 1);
pub(crate) const FAST_PATH: usize = PAGE + PAGE / 4;
const TRAMPOLINES: usize = PAGE + PAGE / 2;
const TRAMPOLINE_BYTES: usize = 32;

/// Longer prefixes are truncated, which only causes more calls to be intercepted.
const MAX_EXCEPTION_BYTES: usize = 255;

/// The opcodes of `mov eax, imm32` and `jmp rel32`. Both instructions are five bytes long.
const LOAD: u8 = 0xb8;
const JUMP: u8 = 0xe9;
const INSTRUCTION_BYTES: u64 = 5;

/// `mov r9, [rsp + 8]`: the instruction before the call in glibc's generic `syscall` function.
const LOAD_SIXTH: Instruction = [0x4c, 0x8b, 0x4c, 0x24, 0x08];

/// The calls that the fast path handles without entering the kernel.
const EMULATED: [i64; 3] = [libc::SYS_getpid, libc::SYS_gettid, libc::SYS_futex];

/// An instruction that a jump can replace.
type Instruction = [u8; INSTRUCTION_BYTES as usize];

/// Defines the external files: those that need no supervisor. The fast path opens them, and reads their metadata. In
/// that it replaces what differs between users and runs: the owner by root, and all times by the modification time.
pub struct ExternalFiles<'a> {
    /// A path is external if it is absolute, contains neither `//` nor `./`, and has none of these prefixes. It is
    /// opened, or found to be missing, without the supervisor.
    pub except: &'a [&'a Path],
    /// A regular file or directory is external if its ctime is before this real Unix time, in seconds,
    pub before: u64,
    /// and it is on none of these devices. At most eight count.
    pub devices: &'a [u64],
}

/// A call site in a program's code.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CallSite {
    /// The address after the system call instruction.
    pub return_address: u64,
    pub number: u32,
}

/// The patched call sites.
#[derive(Debug, Default)]
pub(crate) struct FastPaths {
    processes: BTreeMap<Pid, Loaded>,
    /// The address and instruction that each trampoline replaces. All processes share the trampolines.
    trampolines: Vec<(u64, Instruction)>,
}

/// A process that has called `execve`. Its forked children inherit its patches and get no further ones.
#[derive(Debug)]
struct Loaded {
    /// The address at which it maps the shared pages.
    pages: u64,
    /// The call sites already examined, by return address.
    seen: BTreeSet<u64>,
}

impl FastPaths {
    pub fn on_exec(&mut self, process: Pid, pages: u64) {
        self.processes.insert(process, Loaded { pages, seen: BTreeSet::new() });
    }

    pub fn on_exit(&mut self, process: Pid) {
        self.processes.remove(&process);
    }

    pub fn is_used(&self) -> bool {
        !self.trampolines.is_empty()
    }

    /// Writes the fast path's code and configuration to the shared pages.
    pub fn install(pages: &Pages, external: &ExternalFiles) -> io::Result<()> {
        // NUL-terminated strings; an empty one ends the list.
        let mut list = Vec::new();
        for path in external.except {
            list.extend(path.as_os_str().as_bytes().iter().take(MAX_EXCEPTION_BYTES));
            list.push(0);
        }
        assert!(EXCEPTIONS + list.len() < PAGE, "the data page holds at most 11 exceptions");
        assert!(FAST_PATH + code().len() <= TRAMPOLINES, "the code ends before the trampolines");
        pages.set(Slot::ExternalBefore, external.before);
        // A zero ends the list.
        let devices = external.devices.iter().take(MAX_DEVICES).flat_map(|it| it.to_ne_bytes());
        pages.write(DEVICES, &devices.collect::<Vec<u8>>())?;
        pages.write(EXCEPTIONS, &list)?;
        pages.write(FAST_PATH, code())
    }

    /// Patches a call site to use the fast path; `None` if that is not possible or was already tried.
    pub fn patch(&mut self, pages: &Pages, process: Pid, site: CallSite) -> Option<()> {
        let number = i64::from(site.number);
        let is_known = ON_FILES.contains(&number) || EMULATED.contains(&number);
        let loaded = self.processes.get_mut(&process)?;
        if !(cfg!(target_arch = "x86_64") && is_known && loaded.seen.insert(site.return_address)) {
            return None;
        }
        let load = [&[LOAD][..], &site.number.to_le_bytes()].concat();
        let at = site.return_address - SYSTEM_CALL.len() as u64 - INSTRUCTION_BYTES;
        let mut found = Instruction::default();
        memory::read(process, at, &mut found)
            .ok()
            .filter(|_| *load == found || LOAD_SIXTH == found)?;
        let known = self.trampolines.iter().position(|entry| *entry == (at, found));
        let index = known.unwrap_or(self.trampolines.len());
        let entry =
            Some(TRAMPOLINES + index * TRAMPOLINE_BYTES).filter(|entry| *entry < 2 * PAGE)?;
        let to_entry = jump(at, loaded.pages + entry as u64)?;
        if known.is_none() {
            // The trampoline: the displaced instruction; movabs rcx, return address; jmp fast path. `syscall` clobbers
            // rcx anyway.
            let mut code = [&found[..], &[0x48, 0xb9], &site.return_address.to_le_bytes()].concat();
            code.extend(jump((entry + code.len()) as u64, FAST_PATH as u64)?);
            pages.write(entry, &code).ok()?;
            self.trampolines.push((at, found));
        }
        // A write through this file gives the process a private copy of the page, as for a debugger's breakpoint.
        let memory = OpenOptions::new().write(true).open(format!("/proc/{process}/mem")).ok()?;
        memory.write_all_at(&to_entry, at).ok()
    }
}

/// Encodes a `jmp rel32` located at `from`; `None` if `to` is out of range.
fn jump(from: u64, to: u64) -> Option<Vec<u8>> {
    let distance = i32::try_from(to as i64 - (from + INSTRUCTION_BYTES) as i64).ok()?;
    Some([&[JUMP][..], &distance.to_le_bytes()].concat())
}

// Entered with the call's registers, and the return address in rcx. Like `syscall`, it clobbers rax, rcx and r11.
#[cfg(target_arch = "x86_64")]
core::arch::global_asm!(
    ".pushsection .text.retrial_fast_path, \"ax\", @progbits",
    ".globl retrial_fast_path_begin, retrial_fast_path_end",
    "retrial_fast_path_begin:",
    "    lea rsp, [rsp - 128]", // Skip the red zone.
    "    push rcx",
    "    push rax",
    "    push r9",
    "    push r8",
    "    lea r8, [rip + retrial_fast_path_begin - {fast_path}]",
    "    cmp qword ptr [r8 + {free_calls}], 1",
    "    jbe .Lintercept",
    "    cmp eax, {fstat}",
    "    je .Lby_status",
    "    cmp eax, {openat}",
    "    je .Lby_path",
    "    cmp eax, {fstatat}",
    "    je .Lby_path",
    "    cmp eax, {readlink}",
    "    je .Lreadlink",
    "    cmp eax, {futex}",
    "    je .Lfutex",
    "    mov r11, [r8 + {thread}]",
    "    cmp eax, {gettid}",
    "    je .Lnoop",
    "    cmp eax, {getpid}",
    "    jne .Lintercept",
    "    mov rax, [r8 + {process}]",
    "    jmp .Ldone",
    // The address is in rdi. If it has no waiter, r11 counts down to 0, which is the result.
    ".Lfutex:",
    "    cmp esi, {wake}",
    "    jne .Lintercept",
    "    mov r11, [r8 + {awaited}]",
    ".Lnext_address:",
    "    test r11, r11",
    "    jz .Lnoop",
    "    cmp rdi, [r8 + {awaited} + 8 * r11]",
    "    je .Lintercept",
    "    dec r11",
    "    jmp .Lnext_address",
    // The result is in r11.
    ".Lnoop:",
    "    mov rcx, [r8 + {monotonic}]",
    "    add rcx, [r8 + {call_time}]",
    "    cmp rcx, [r8 + {noop_until}]",
    "    jae .Lintercept",
    "    mov [r8 + {monotonic}], rcx",
    "    mov [r8 + {noop_ended}], rcx",
    "    inc qword ptr [r8 + {noop_calls}]",
    "    mov rcx, [r8 + {free_calls_of_turn}]",
    "    mov [r8 + {free_calls}], rcx",
    "    mov [rsp + 16], r11",
    "    jmp .Lreturn",
    // Its path is in rdi. The registers are swapped back once the path has been examined.
    ".Lreadlink:",
    "    xchg rdi, rsi",
    "    jmp .Lexamine_path",
    // The path is in rsi.
    ".Lby_path:",
    "    cmp edi, {working_directory}",
    "    jne .Lby_status",
    ".Lexamine_path:",
    "    test rsi, rsi",
    "    jz .Lby_status",
    "    cmp byte ptr [rsi], 0x2f", // "/"
    "    jne .Lby_status",
    "    mov rcx, rsi",
    ".Lnext_pair:",
    "    cmp word ptr [rcx], 0x2f2f", // "//"
    "    je .Lby_status",
    "    cmp word ptr [rcx], 0x2f2e", // "./"
    "    je .Lby_status",
    "    inc rcx",
    "    cmp byte ptr [rcx], 0",
    "    jne .Lnext_pair",
    "    lea r9, [r8 + {exceptions}]",
    ".Lnext_exception:",
    "    cmp byte ptr [r9], 0",
    "    je .Lexternal",
    "    lea rcx, [rsi - 1]",
    ".Lnext_byte:",
    "    mov r11b, [r9]",
    "    test r11b, r11b",
    "    jz .Lby_status",
    "    inc r9",
    "    inc rcx",
    "    cmp r11b, [rcx]",
    "    je .Lnext_byte",
    ".Lrest_of_exception:",
    "    inc r9",
    "    cmp byte ptr [r9 - 1], 0",
    "    jne .Lrest_of_exception",
    "    jmp .Lnext_exception",
    ".Lexternal:",
    "    cmp eax, {readlink}",
    "    jne .Lcall",
    "    xchg rdi, rsi",
    ".Lcall:",
    "    mov r9d, {mark}",
    "    syscall",
    "    cmp dword ptr [rsp + 16], {fstatat}",
    "    jne .Ldone",
    "    test rax, rax",
    "    jnz .Ldone",
    "    jmp .Lcheck_status",
    // A stat has no side effects, so the call can still be intercepted if the file turns out not to be external.
    ".Lby_status:",
    "    cmp eax, {readlink}",
    "    jne .Lnot_readlink",
    "    xchg rdi, rsi",
    "    jmp .Lintercept",
    ".Lnot_readlink:",
    "    cmp eax, {openat}",
    "    je .Lintercept",
    "    mov r9d, {mark}",
    "    syscall",
    "    test rax, rax",
    "    jnz .Lintercept",
    ".Lcheck_status:",
    "    mov rcx, rdx",
    "    cmp dword ptr [rsp + 16], {fstat}",
    "    cmove rcx, rsi",
    "    test dword ptr [rcx + {mode}], {special}",
    "    jnz .Lintercept",
    "    mov r11, [rcx + {changed}]",
    "    cmp r11, [r8 + {before}]",
    "    jae .Lintercept",
    "    lea r9, [r8 + {devices}]",
    ".Lnext_device:",
    "    mov r11, [r9]",
    "    cmp r11, [rcx + {device}]",
    "    je .Lintercept",
    "    add r9, 8",
    "    test r11, r11",
    "    jnz .Lnext_device",
    // The group follows the owner.
    "    mov [rcx + {owner}], r11",
    "    mov r11, [rcx + {modified}]",
    "    mov [rcx + {accessed}], r11",
    "    mov [rcx + {changed}], r11",
    "    mov r11, [rcx + {modified} + 8]",
    "    mov [rcx + {accessed} + 8], r11",
    "    mov [rcx + {changed} + 8], r11",
    ".Ldone:",
    "    dec qword ptr [r8 + {free_calls}]",
    "    mov [rsp + 16], rax",
    "    jmp .Lreturn",
    ".Lintercept:",
    "    sub qword ptr [rsp + 24], {call_bytes}",
    ".Lreturn:",
    "    pop r8",
    "    pop r9",
    "    pop rax",
    "    pop rcx",
    "    lea rsp, [rsp + 128]",
    "    jmp rcx",
    "retrial_fast_path_end:",
    ".popsection",
    fast_path = const FAST_PATH,
    exceptions = const EXCEPTIONS,
    free_calls = const 8 * Slot::FreeCalls as usize,
    process = const 8 * Slot::Process as usize,
    before = const 8 * Slot::ExternalBefore as usize,
    monotonic = const 8 * Slot::Monotonic as usize,
    noop_until = const 8 * Slot::NoopUntil as usize,
    call_time = const 8 * Slot::CallTime as usize,
    thread = const 8 * Slot::Thread as usize,
    free_calls_of_turn = const 8 * Slot::FreeCallsOfTurn as usize,
    noop_calls = const 8 * Slot::NoopCalls as usize,
    noop_ended = const 8 * Slot::NoopEnded as usize,
    awaited = const 8 * Slot::Awaited as usize,
    mark = const crate::filter::MARK,
    call_bytes = const SYSTEM_CALL.len(),
    fstat = const libc::SYS_fstat,
    fstatat = const libc::SYS_newfstatat,
    readlink = const libc::SYS_readlink,
    futex = const libc::SYS_futex,
    wake = const libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG,
    gettid = const libc::SYS_gettid,
    getpid = const libc::SYS_getpid,
    openat = const libc::SYS_openat,
    working_directory = const libc::AT_FDCWD,
    mode = const std::mem::offset_of!(libc::stat, st_mode),
    devices = const DEVICES,
    device = const std::mem::offset_of!(libc::stat, st_dev),
    owner = const std::mem::offset_of!(libc::stat, st_uid),
    accessed = const std::mem::offset_of!(libc::stat, st_atime),
    modified = const std::mem::offset_of!(libc::stat, st_mtime),
    changed = const std::mem::offset_of!(libc::stat, st_ctime),
    // Symbolic links and block devices have the `S_IFCHR` bit too.
    special = const libc::S_IFIFO | libc::S_IFCHR,
);

/// The fast path's machine code, to be copied to the shared pages.
#[cfg(target_arch = "x86_64")]
fn code() -> &'static [u8] {
    unsafe extern "C" {
        static retrial_fast_path_begin: u8;
        static retrial_fast_path_end: u8;
    }
    let begin = &raw const retrial_fast_path_begin;
    let length = &raw const retrial_fast_path_end as usize - begin as usize;
    // SAFETY: the two labels enclose the code above, which is part of this program's own text and never changes.
    unsafe { std::slice::from_raw_parts(begin, length) }
}

#[cfg(not(target_arch = "x86_64"))]
fn code() -> &'static [u8] {
    &[]
}
