//! Lets a process answer its most frequent calls itself, which saves two switches between processes for each.
//!
//! An interpreter looks at thousands of files when it starts. The filter cannot read a path, so it holds all of these
//! calls, although the supervisor only lets most of them run. So the supervisor changes the code that has made such a
//! call: the instruction before it, which loads the call's number, becomes a jump to the shortcut. The shortcut carries out
//! a call about a [`Foreign`] file, with a mark that the filter lets through, and it answers `getpid` and the
//! [`quiet`](crate::quiet) calls. With any other call it returns to the program's own instruction, which is held as always.
//!
//! A program gets the same answers without the shortcut, only later. That is so on ARM, for code of another form or far
//! from the shared pages, and where the kernel forbids the change.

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
    pages::{NUMBERS, Number, PAGE, Pages},
    registers::SYSTEM_CALL,
};

/// Places in the shared pages: the list of [`Foreign::except`], the shortcut, and an entry to it for each changed call.
const EXCEPTIONS: usize = 8 * NUMBERS;
const SHORTCUT: usize = PAGE + PAGE / 4;
const ENTRIES: usize = PAGE + PAGE / 2;
const ENTRY_BYTES: usize = 32;

/// A longer beginning of a path is cut, so that more calls are held.
const LONGEST_EXCEPTION: usize = 255;

/// The first bytes of the instructions `mov eax, number` and `jmp distance`. Both have four more.
const LOAD: u8 = 0xb8;
const JUMP: u8 = 0xe9;
const INSTRUCTION_BYTES: u64 = 5;

/// `mov r9, [rsp + 8]`: the instruction before the call in glibc's function `syscall`, which takes any number.
const LOAD_SIXTH: Instruction = [0x4c, 0x8b, 0x4c, 0x24, 0x08];

/// The calls that the shortcut answers without the system.
const ANSWERED: [i64; 3] = [libc::SYS_getpid, libc::SYS_gettid, libc::SYS_futex];

/// An instruction that a jump can replace.
type Instruction = [u8; INSTRUCTION_BYTES as usize];

/// The files about which the supervisor has nothing to say: it would let each call run that opens one or asks for its
/// status.
pub struct Foreign<'a> {
    /// A path is foreign if it begins with `/`, has neither `//` nor `./`, and begins with the bytes of none of these.
    pub except: &'a [&'a Path],
    /// A plain file or folder is also foreign if its status last changed before this second of the real clock.
    pub before: u64,
}

/// A place in a program's code that makes a system call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Site {
    /// The address behind the call's instruction.
    pub behind: u64,
    pub number: u32,
}

/// The code that was changed.
#[derive(Debug, Default)]
pub(crate) struct Shortcuts {
    processes: BTreeMap<Pid, Loaded>,
    /// The address and the instruction that each entry replaces. Processes share them.
    entries: Vec<(u64, Instruction)>,
}

/// A process that has loaded a program. Its children keep the changes, and get no further ones.
#[derive(Debug)]
struct Loaded {
    /// Its address of the shared pages.
    pages: u64,
    /// The calls that were looked at, by the address behind them.
    seen: BTreeSet<u64>,
}

impl Shortcuts {
    pub fn loaded(&mut self, process: Pid, pages: u64) {
        self.processes.insert(process, Loaded { pages, seen: BTreeSet::new() });
    }

    pub fn ended(&mut self, process: Pid) {
        self.processes.remove(&process);
    }

    /// Puts the shortcut into the pages.
    pub fn install(pages: &Pages, foreign: &Foreign) -> io::Result<()> {
        // Each ends with a zero, and an empty one ends the list.
        let mut list = Vec::new();
        for path in foreign.except {
            list.extend(path.as_os_str().as_bytes().iter().take(LONGEST_EXCEPTION));
            list.push(0);
        }
        assert!(EXCEPTIONS + list.len() < PAGE, "a page has room for 11 exceptions");
        pages.set(Number::ForeignBefore, foreign.before);
        pages.write(EXCEPTIONS, &list)?;
        pages.write(SHORTCUT, code())
    }

    /// Lets a call take the shortcut from now on, where that is possible.
    pub fn add(&mut self, pages: &Pages, process: Pid, site: Site) -> Option<()> {
        let number = i64::from(site.number);
        let is_known = ON_FILES.contains(&number) || ANSWERED.contains(&number);
        let loaded = self.processes.get_mut(&process)?;
        if !(cfg!(target_arch = "x86_64") && is_known && loaded.seen.insert(site.behind)) {
            return None;
        }
        let load = [&[LOAD][..], &site.number.to_le_bytes()].concat();
        let at = site.behind - SYSTEM_CALL.len() as u64 - INSTRUCTION_BYTES;
        let mut found = Instruction::default();
        memory::read(process, at, &mut found)
            .ok()
            .filter(|_| *load == found || LOAD_SIXTH == found)?;
        let known = self.entries.iter().position(|entry| *entry == (at, found));
        let index = known.unwrap_or(self.entries.len());
        let entry = Some(ENTRIES + index * ENTRY_BYTES).filter(|entry| *entry < 2 * PAGE)?;
        let to_entry = jump(at, loaded.pages + entry as u64)?;
        if known.is_none() {
            // The instruction; movabs rcx, behind; jmp shortcut. A system call changes rcx anyway.
            let mut code = [&found[..], &[0x48, 0xb9], &site.behind.to_le_bytes()].concat();
            code.extend(jump((entry + code.len()) as u64, SHORTCUT as u64)?);
            pages.write(entry, &code).ok()?;
            self.entries.push((at, found));
        }
        // Through this file the process gets a copy of the page, as for a debugger's breakpoint.
        let memory = OpenOptions::new().write(true).open(format!("/proc/{process}/mem")).ok()?;
        memory.write_all_at(&to_entry, at).ok()
    }
}

/// Returns the instruction that jumps from its own address to another one; `None` if that is too far.
fn jump(from: u64, to: u64) -> Option<Vec<u8>> {
    let distance = i32::try_from(to as i64 - (from + INSTRUCTION_BYTES) as i64).ok()?;
    Some([&[JUMP][..], &distance.to_le_bytes()].concat())
}

// It gets the registers of the call, and in rcx the address behind it. As a system call, it changes rax, rcx and r11.
#[cfg(target_arch = "x86_64")]
core::arch::global_asm!(
    ".pushsection .text.retrial_shortcut, \"ax\", @progbits",
    ".globl retrial_shortcut_begin, retrial_shortcut_end",
    "retrial_shortcut_begin:",
    "    lea rsp, [rsp - 128]", // A function may keep data there.
    "    push rcx",
    "    push rax",
    "    push r9",
    "    push r8",
    "    lea r8, [rip + retrial_shortcut_begin - {shortcut}]",
    "    cmp qword ptr [r8 + {free_calls}], 1",
    "    jbe .Lhold",
    "    cmp eax, {fstat}",
    "    je .Lby_status",
    "    cmp eax, {openat}",
    "    je .Lby_path",
    "    cmp eax, {fstatat}",
    "    je .Lby_path",
    "    cmp eax, {futex}",
    "    je .Lfutex",
    "    mov r11, [r8 + {thread}]",
    "    cmp eax, {gettid}",
    "    je .Lquiet",
    "    cmp eax, {getpid}",
    "    jne .Lhold",
    "    mov rax, [r8 + {process}]",
    "    jmp .Ldone",
    // The address is in rdi. If no thread waits there, r11 counts down to the answer.
    ".Lfutex:",
    "    cmp esi, {wake}",
    "    jne .Lhold",
    "    mov r11, [r8 + {awaited}]",
    ".Lnext_address:",
    "    test r11, r11",
    "    jz .Lquiet",
    "    cmp rdi, [r8 + {awaited} + 8 * r11]",
    "    je .Lhold",
    "    dec r11",
    "    jmp .Lnext_address",
    // The answer is in r11.
    ".Lquiet:",
    "    mov rcx, [r8 + {monotonic}]",
    "    add rcx, [r8 + {call_time}]",
    "    cmp rcx, [r8 + {quiet_until}]",
    "    jae .Lhold",
    "    mov [r8 + {monotonic}], rcx",
    "    mov [r8 + {quiet_ended}], rcx",
    "    inc qword ptr [r8 + {quiet_calls}]",
    "    mov rcx, [r8 + {free_calls_of_turn}]",
    "    mov [r8 + {free_calls}], rcx",
    "    mov [rsp + 16], r11",
    "    jmp .Lreturn",
    // The path is in rsi.
    ".Lby_path:",
    "    cmp edi, {working_directory}",
    "    jne .Lby_status",
    "    test rsi, rsi",
    "    jz .Lhold",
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
    "    je .Lforeign",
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
    ".Lforeign:",
    "    mov r9d, {mark}",
    "    syscall",
    "    jmp .Ldone",
    // Asking changes nothing, so the call can still be held if the answer shows no foreign file.
    ".Lby_status:",
    "    cmp eax, {openat}",
    "    je .Lhold",
    "    mov r9d, {mark}",
    "    syscall",
    "    test rax, rax",
    "    jnz .Lhold",
    "    mov rcx, rdx",
    "    cmp dword ptr [rsp + 16], {fstat}",
    "    cmove rcx, rsi",
    "    test dword ptr [rcx + {mode}], {special}",
    "    jnz .Lhold",
    "    mov rcx, [rcx + {changed}]",
    "    cmp rcx, [r8 + {before}]",
    "    jae .Lhold",
    ".Ldone:",
    "    dec qword ptr [r8 + {free_calls}]",
    "    mov [rsp + 16], rax",
    "    jmp .Lreturn",
    ".Lhold:",
    "    sub qword ptr [rsp + 24], {call_bytes}",
    ".Lreturn:",
    "    pop r8",
    "    pop r9",
    "    pop rax",
    "    pop rcx",
    "    lea rsp, [rsp + 128]",
    "    jmp rcx",
    "retrial_shortcut_end:",
    ".popsection",
    shortcut = const SHORTCUT,
    exceptions = const EXCEPTIONS,
    free_calls = const 8 * Number::FreeCalls as usize,
    process = const 8 * Number::Process as usize,
    before = const 8 * Number::ForeignBefore as usize,
    monotonic = const 8 * Number::Monotonic as usize,
    quiet_until = const 8 * Number::QuietUntil as usize,
    call_time = const 8 * Number::CallTime as usize,
    thread = const 8 * Number::Thread as usize,
    free_calls_of_turn = const 8 * Number::FreeCallsOfTurn as usize,
    quiet_calls = const 8 * Number::QuietCalls as usize,
    quiet_ended = const 8 * Number::QuietEnded as usize,
    awaited = const 8 * Number::Awaited as usize,
    mark = const crate::filter::MARK,
    call_bytes = const SYSTEM_CALL.len(),
    fstat = const libc::SYS_fstat,
    fstatat = const libc::SYS_newfstatat,
    futex = const libc::SYS_futex,
    wake = const libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG,
    gettid = const libc::SYS_gettid,
    getpid = const libc::SYS_getpid,
    openat = const libc::SYS_openat,
    working_directory = const libc::AT_FDCWD,
    mode = const std::mem::offset_of!(libc::stat, st_mode),
    changed = const std::mem::offset_of!(libc::stat, st_ctime),
    // Links and all devices have the second bit, too.
    special = const libc::S_IFIFO | libc::S_IFCHR,
);

/// The shortcut as bytes that run in the shared pages.
#[cfg(target_arch = "x86_64")]
fn code() -> &'static [u8] {
    unsafe extern "C" {
        static retrial_shortcut_begin: u8;
        static retrial_shortcut_end: u8;
    }
    let begin = &raw const retrial_shortcut_begin;
    let length = &raw const retrial_shortcut_end as usize - begin as usize;
    // SAFETY: the two labels enclose the code above, which is part of this program's own text and never changes.
    unsafe { std::slice::from_raw_parts(begin, length) }
}

#[cfg(not(target_arch = "x86_64"))]
fn code() -> &'static [u8] {
    &[]
}
