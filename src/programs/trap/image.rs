//! Patches a process after execve(2): its vDSO clocks, its time stamp counter, its `AT_RANDOM` bytes, and on ARM the
//! features of its processor.

use std::{io, ops::Range, ptr};

use object::{Object, ObjectSymbol, read::elf::ElfFile64};

use crate::{
    Pid, clock,
    filter::{MARK, PAGES_FLAGS},
    memory,
    pages::PAGE,
    registers::{Registers, SYSTEM_CALL, ptrace},
    tsc,
};

/// An upper bound on the size of `argv`, `envp` and the auxiliary vector, without the strings.
const STACK_BYTES: usize = 256 << 10;

/// An upper bound on the size of the vDSO.
const VDSO_BYTES: usize = 64 << 10;

const KILLED: &str = "the program was killed while it was being traced";

/// An entry of the auxiliary vector (getauxval(3)).
struct AuxvEntry {
    kind: u64,
    value: u64,
    /// The address of the value.
    address: u64,
}

/// `AT_HWCAP2`, `AT_HWCAP3` and `AT_HWCAP4`.
const LATER_HWCAPS: [u64; 3] = [26, 29, 30];

/// The bits of `AT_HWCAP` that a program sees on ARM: fp, asimd, aes, pmull, sha1, sha2, crc32, atomics, fphp, asimdhp,
/// asimdrdm, lrcpc, dcpop and asimddp. Apple's processors and Neoverse have them all, so libraries choose the same code
/// on each. Among those left out are `cpuid`, which invites reading the model from `MIDR_EL1`, and `rng`, for `RNDR`.
const ARM_HWCAP: u64 = 0x11_97fb;

/// `PR_PAC_SET_ENABLED_KEYS`, and the four keys that sign pointers.
const SET_ENABLED_KEYS: u64 = 60;
const POINTER_KEYS: u64 = 0xf;

/// Prepares a process that is stopped before its first instruction. Maps the [`Pages`](crate::pages::Pages) from its
/// descriptor `shared`, which is then closed, and returns their address. `random` replaces the `AT_RANDOM` bytes, from
/// which libraries derive seeds.
pub(crate) fn prepare(process: Pid, shared: i32, random: [u8; 16]) -> io::Result<u64> {
    let before = Registers::read(process)?;
    let auxv = auxv(process, before.stack())?;
    let value_of = |kind| auxv.iter().find(|it| it.kind == kind).map(|it| it.value);
    if let Some(address) = value_of(libc::AT_RANDOM) {
        memory::write(process, address, &random)?;
    }
    let protection = libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC;
    let length = 2 * PAGE as u64;
    let arguments = [0, length, protection as u64, PAGES_FLAGS.into(), shared as u64, 0];
    let pages = inject_syscall(process, &before, libc::SYS_mmap, arguments)?;
    close(process, shared)?;
    if tsc::HAS_VIRTUAL_TSC {
        let action = tsc::action(pages).map(u64::to_ne_bytes);
        // Below the stack pointer, where the program has nothing yet.
        let address = before.stack() - size_of_val(&action) as u64;
        memory::write(process, address, action.as_flattened())?;
        let arguments = [libc::SIGSEGV as u64, address, 0, 8, 0, MARK.into()];
        inject_syscall(process, &before, libc::SYS_rt_sigaction, arguments)?;
    }
    if cfg!(target_arch = "aarch64") {
        hide_arm_features(process, &before, &auxv)?;
    }
    if let Some(vdso) = value_of(libc::AT_SYSINFO_EHDR) {
        replace_clocks(process, vdso, pages + PAGE as u64)?;
    }
    before.write(process)?;
    Ok(pages)
}

fn hide_arm_features(process: Pid, before: &Registers, auxv: &[AuxvEntry]) -> io::Result<()> {
    for entry in auxv {
        if entry.kind == libc::AT_HWCAP {
            memory::write(process, entry.address, &(entry.value & ARM_HWCAP).to_ne_bytes())?;
        } else if LATER_HWCAPS.contains(&entry.kind) {
            memory::write(process, entry.address, &[0; 8])?;
        }
    }
    // Compiled code signs its return addresses without asking, and each execve(2) draws new keys. That would leave
    // random bits all over the stack.
    let arguments = [SET_ENABLED_KEYS, POINTER_KEYS, 0, 0, 0, 0];
    match inject_syscall(process, before, libc::SYS_prctl, arguments) {
        // The processor has no pointer authentication.
        Err(error) if error.raw_os_error() == Some(libc::EINVAL) => Ok(()),
        result => result.map(drop),
    }
}

/// Makes a stopped process close a descriptor.
fn close(process: Pid, descriptor: i32) -> io::Result<()> {
    let before = Registers::read(process)?;
    inject_syscall(process, &before, libc::SYS_close, [descriptor as u64, 0, 0, 0, 0, 0])?;
    before.write(process)
}

fn auxv(process: Pid, stack: u64) -> io::Result<Vec<AuxvEntry>> {
    let mut bytes = vec![0; STACK_BYTES];
    let length = memory::read(process, stack, &mut bytes)?;
    let (words, _) = bytes[..length].as_chunks::<8>();
    let mut words = words.iter().map(|word| u64::from_ne_bytes(*word)).zip((stack..).step_by(8));
    // The initial stack holds `argc`, `argv`, a null, `envp`, a null, and the auxiliary vector.
    let (arguments, _) = words.next().unwrap_or_default();
    let mut words = words.skip(arguments as usize + 1).skip_while(|(word, _)| *word != 0).skip(1);
    let mut found = Vec::new();
    while let (Some((kind, _)), Some((value, address))) = (words.next(), words.next())
        && kind != libc::AT_NULL
    {
        found.push(AuxvEntry { kind, value, address });
    }
    Ok(found)
}

/// Injects a system call into a stopped process and returns its result. The caller must restore the registers `before`.
fn inject_syscall(
    process: Pid,
    before: &Registers,
    number: i64,
    arguments: [u64; 6],
) -> io::Result<u64> {
    let at = before.instruction();
    let mut original = [0; SYSTEM_CALL.len()];
    memory::read(process, at, &mut original)?;
    poke(process, at, SYSTEM_CALL)?;
    let mut calling = before.clone();
    calling.set_call(number, arguments);
    calling.write(process)?;
    ptrace(libc::PTRACE_SINGLESTEP, process, 0, 0)?;
    wait_for_stop(process)?;
    let result = Registers::read(process)?.result();
    poke(process, at, &original)?;
    if (-4095..0).contains(&result) {
        return Err(io::Error::from_raw_os_error(-result as i32));
    }
    Ok(result as u64)
}

/// Overwrites the vDSO's functions with jumps to those of [`clock`], which are mapped at `code`.
fn replace_clocks(process: Pid, vdso: u64, code: u64) -> io::Result<()> {
    let mut bytes = vec![0; VDSO_BYTES];
    let length = memory::read(process, vdso, &mut bytes)?;
    let file: ElfFile64 = ElfFile64::parse(&bytes[..length]).map_err(io::Error::other)?;
    for symbol in file.dynamic_symbols() {
        let Some(function) = symbol.name().ok().and_then(clock::replacement) else { continue };
        let start = vdso + symbol.address();
        poke(process, start, &jump(start..start + symbol.size(), code + function)?)?;
    }
    Ok(())
}

/// Returns the instructions that make a function jump to an address. They clobber only caller-saved registers.
#[cfg(target_arch = "x86_64")]
fn jump(_function: Range<u64>, address: u64) -> io::Result<Vec<u8>> {
    // movabs rax, address; jmp rax
    Ok([&[0x48, 0xb8][..], &address.to_le_bytes(), &[0xff, 0xe0]].concat())
}

/// The jump is relative, because a function may be a mere tail call, with the next one right behind it.
#[cfg(target_arch = "aarch64")]
fn jump(function: Range<u64>, address: u64) -> io::Result<Vec<u8>> {
    const BTI_C: u32 = 0xd503_245f;
    const B: u32 = 0x1400_0000;
    // With branch target identification, a call must land on `bti c`. No function is then a single instruction.
    let mut code = if function.end - function.start > 4 { vec![BTI_C] } else { Vec::new() };
    let distance = address.wrapping_sub(function.start) as i64 / 4 - code.len() as i64;
    if distance.abs() >= 1 << 25 {
        return Err(io::Error::other("no memory is free within 128 MiB of the vDSO"));
    }
    code.push(B | distance as u32 & ((1 << 26) - 1));
    Ok(code.into_iter().flat_map(u32::to_le_bytes).collect())
}

/// Writes to a traced process's memory even if it is read-only, as code is.
fn poke(process: Pid, address: u64, bytes: &[u8]) -> io::Result<()> {
    for (index, part) in bytes.chunks(8).enumerate() {
        let at = address + 8 * index as u64;
        let mut word = [0; 8];
        memory::read(process, at, &mut word)?;
        word[..part.len()].copy_from_slice(part);
        ptrace(libc::PTRACE_POKEDATA, process, at as usize, usize::from_ne_bytes(word))?;
    }
    Ok(())
}

/// Waits for a traced thread to stop, and returns its waitpid(2) status.
pub(crate) fn wait_for_stop(thread: Pid) -> io::Result<i32> {
    let mut status = 0;
    // SAFETY: the kernel writes the status into a live variable.
    let waited = unsafe { libc::waitpid(thread, &raw mut status, libc::__WALL) };
    match waited {
        -1 => Err(io::Error::last_os_error()),
        _ if libc::WIFSTOPPED(status) => Ok(status),
        _ => Err(io::Error::other(KILLED)),
    }
}

/// Like [`wait_for_stop`], for a thread in execve(2) that is not its process's first. If the call succeeds, the thread
/// takes the id of the process, and a blocking wait for either id might never return.
pub(crate) fn wait_for_exec(thread: Pid, process: Pid) -> io::Result<i32> {
    loop {
        for id in [thread, process] {
            let mut status = 0;
            // SAFETY: the kernel writes the status into a live variable.
            match unsafe { libc::waitpid(id, &raw mut status, libc::__WALL | libc::WNOHANG) } {
                -1 if id == process => return Err(io::Error::last_os_error()),
                // SAFETY: the call has no arguments.
                -1 | 0 => _ = unsafe { libc::sched_yield() },
                _ if libc::WIFSTOPPED(status) => return Ok(status),
                _ => return Err(io::Error::other(KILLED)),
            }
        }
    }
}

/// Detaches from a traced thread, which resumes.
pub(crate) fn detach(thread: Pid) -> io::Result<()> {
    ptrace(libc::PTRACE_DETACH, thread, 0, ptr::null::<u8>() as usize)
}
