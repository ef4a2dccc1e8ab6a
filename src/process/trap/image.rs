//! Patches a process after execve(2): its vDSO clocks, its time stamp counter and its `AT_RANDOM` bytes.

use std::{io, ptr};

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

/// The values of `AT_SYSINFO_EHDR` and `AT_RANDOM` in the auxiliary vector (getauxval(3)).
struct Auxv {
    vdso: Option<u64>,
    random: Option<u64>,
}

/// Prepares a process that is stopped before its first instruction. Maps the [`Pages`](crate::pages::Pages) from its
/// descriptor `shared`, which is then closed, and returns their address. `random` replaces the `AT_RANDOM` bytes, from
/// which libraries derive seeds.
pub(crate) fn prepare(process: Pid, shared: i32, random: [u8; 16]) -> io::Result<u64> {
    let before = Registers::read(process)?;
    let auxv = auxv(process, before.stack())?;
    if let Some(address) = auxv.random {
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
    if let Some(vdso) = auxv.vdso {
        replace_clocks(process, vdso, pages + PAGE as u64)?;
    }
    before.write(process)?;
    Ok(pages)
}

/// Makes a stopped process close a descriptor.
fn close(process: Pid, descriptor: i32) -> io::Result<()> {
    let before = Registers::read(process)?;
    inject_syscall(process, &before, libc::SYS_close, [descriptor as u64, 0, 0, 0, 0, 0])?;
    before.write(process)
}

fn auxv(process: Pid, stack: u64) -> io::Result<Auxv> {
    let mut bytes = vec![0; STACK_BYTES];
    let length = memory::read(process, stack, &mut bytes)?;
    let (words, _) = bytes[..length].as_chunks::<8>();
    let mut words = words.iter().map(|word| u64::from_ne_bytes(*word));
    // The initial stack holds `argc`, `argv`, a null, `envp`, a null, and the auxiliary vector.
    let arguments = words.next().unwrap_or_default();
    let mut words = words.skip(arguments as usize + 1).skip_while(|word| *word != 0).skip(1);
    let mut found = Auxv { vdso: None, random: None };
    while let (Some(kind), Some(value)) = (words.next(), words.next()) {
        match kind {
            libc::AT_NULL => break,
            libc::AT_SYSINFO_EHDR => found.vdso = Some(value),
            libc::AT_RANDOM => found.random = Some(value),
            _ => {}
        }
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
        poke(process, vdso + symbol.address(), &jump_to(code + function))?;
    }
    Ok(())
}

/// Returns the instructions for an absolute jump. They clobber only caller-saved registers.
#[cfg(target_arch = "x86_64")]
fn jump_to(address: u64) -> [u8; 12] {
    // movabs rax, address; jmp rax
    let mut code = [0x48, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xe0];
    code[2..10].copy_from_slice(&address.to_le_bytes());
    code
}

#[cfg(target_arch = "aarch64")]
fn jump_to(address: u64) -> [u8; 16] {
    // ldr x16, #8; br x16; the address
    let mut code = [0x50, 0, 0, 0x58, 0, 0x02, 0x1f, 0xd6, 0, 0, 0, 0, 0, 0, 0, 0];
    code[8..].copy_from_slice(&address.to_le_bytes());
    code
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
