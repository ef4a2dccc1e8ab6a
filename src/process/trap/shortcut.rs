//! Lets a process answer its most frequent calls itself, which saves two switches between processes for each.
//!
//! An interpreter looks at thousands of files when it starts. The filter cannot read a path, so it holds all of these
//! calls, although the supervisor only lets most of them run. So the supervisor changes the code that has made such a
//! call: the instruction before it, which loads the call's number, becomes a jump to the shortcut. The shortcut carries out
//! a call about a [`Foreign`] file, with a mark that the filter lets through, and it answers `getpid`. With any other call
//! it returns to the program's own instruction, which is held as always.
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
    /// The call of each entry. Processes share them.
    entries: Vec<Site>,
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
        assert!(EXCEPTIONS + list.len() < PAGE, "a page has room for 15 exceptions");
        pages.set(Number::ForeignBefore, foreign.before);
        pages.write(EXCEPTIONS, &list)?;
        pages.write(SHORTCUT, code())
    }

    /// Lets a call take the shortcut from now on, where that is possible.
    pub fn add(&mut self, pages: &Pages, process: Pid, site: Site) -> Option<()> {
        let number = i64::from(site.number);
        let is_known = ON_FILES.contains(&number) || number == libc::SYS_getpid;
        let loaded = self.processes.get_mut(&process)?;
        if !(cfg!(target_arch = "x86_64") && is_known && loaded.seen.insert(site.behind)) {
            return None;
        }
        let load = [&[LOAD][..], &site.number.to_le_bytes()].concat();
        let at = site.behind - SYSTEM_CALL.len() as u64 - INSTRUCTION_BYTES;
        let mut found = [0; INSTRUCTION_BYTES as usize];
        memory::read(process, at, &mut found).ok().filter(|_| *load == found)?;
        let known = self.entries.iter().position(|entry| *entry == site);
        let index = known.unwrap_or(self.entries.len());
        let entry = Some(ENTRIES + index * ENTRY_BYTES).filter(|entry| *entry < 2 * PAGE)?;
        let to_entry = jump(at, loaded.pages + entry as u64)?;
        if known.is_none() {
            // mov eax, number; movabs rcx, behind; jmp shortcut. A system call changes rcx anyway.
            let mut code = [&load[..], &[0x48, 0xb9], &site.behind.to_le_bytes()].concat();
            code.extend(jump((entry + code.len()) as u64, SHORTCUT as u64)?);
            pages.write(entry, &code).ok()?;
            self.entries.push(site);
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
    "    cmp eax, {getpid}",
    "    jne .Lby_path",
    "    mov rax, [r8 + {process}]",
    "    jmp .Ldone",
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
    mark = const crate::filter::MARK,
    call_bytes = const SYSTEM_CALL.len(),
    fstat = const libc::SYS_fstat,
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
