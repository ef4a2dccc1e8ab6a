//! Architecture-specific access to the registers of a traced thread.

use std::{io, mem::MaybeUninit};

use crate::Pid;

/// Calls `ptrace` for a thread that this thread traces.
pub(crate) fn ptrace(
    request: libc::c_uint,
    thread: Pid,
    address: usize,
    data: usize,
) -> io::Result<()> {
    // SAFETY: `address` and `data` are numbers, or come from a caller that passes live memory of the right type.
    let result = unsafe { libc::ptrace(request as _, thread, address, data) };
    if result == -1 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// `NT_PRSTATUS`: the general registers.
const NT_PRSTATUS: usize = 1;

/// The machine code of the system call instruction.
#[cfg(target_arch = "x86_64")]
pub(crate) const SYSTEM_CALL: &[u8] = &[0x0f, 0x05];
#[cfg(target_arch = "aarch64")]
pub(crate) const SYSTEM_CALL: &[u8] = &[0x01, 0x00, 0x00, 0xd4];

/// The general registers of a thread that a tracer has stopped.
#[derive(Clone)]
pub(crate) struct Registers(libc::user_regs_struct);

impl Registers {
    pub fn read(thread: Pid) -> io::Result<Self> {
        let mut registers = MaybeUninit::<libc::user_regs_struct>::zeroed();
        let mut vector = libc::iovec {
            iov_base: registers.as_mut_ptr().cast(),
            iov_len: size_of::<libc::user_regs_struct>(),
        };
        ptrace(libc::PTRACE_GETREGSET, thread, NT_PRSTATUS, &raw mut vector as usize)?;
        // SAFETY: the kernel has filled it, and any bytes are valid numbers.
        Ok(Registers(unsafe { registers.assume_init() }))
    }

    pub fn write(&self, thread: Pid) -> io::Result<()> {
        let mut copy = self.0;
        let mut vector = libc::iovec {
            iov_base: (&raw mut copy).cast(),
            iov_len: size_of::<libc::user_regs_struct>(),
        };
        ptrace(libc::PTRACE_SETREGSET, thread, NT_PRSTATUS, &raw mut vector as usize)
    }
}

#[cfg(target_arch = "x86_64")]
impl Registers {
    pub fn stack(&self) -> u64 {
        self.0.rsp
    }

    pub fn instruction(&self) -> u64 {
        self.0.rip
    }

    /// Moves to the system call instruction that ends at this address.
    pub fn rewind(&mut self, return_address: u64) {
        self.0.rip = return_address - SYSTEM_CALL.len() as u64;
    }

    /// At the first instruction of a signal handler: the address of its `ucontext_t`, which follows the return address.
    pub fn signal_context(&self) -> u64 {
        self.0.rsp.wrapping_add(8)
    }

    /// Sets up the registers so that executing [`SYSTEM_CALL`] makes this call.
    pub fn set_call(&mut self, number: i64, arguments: [u64; 6]) {
        self.0.rax = number as u64;
        // Keeps the kernel from restarting an interrupted call.
        self.0.orig_rax = u64::MAX;
        self.set_arguments(arguments);
    }

    pub fn set_arguments(&mut self, arguments: [u64; 6]) {
        [self.0.rdi, self.0.rsi, self.0.rdx, self.0.r10, self.0.r8, self.0.r9] = arguments;
    }

    pub fn result(&self) -> i64 {
        self.0.rax as i64
    }

    pub fn set_result(&mut self, result: i64) {
        self.0.rax = result as u64;
    }

    /// Moves to the first instruction of a function with one argument. `stack` is aligned to 16 bytes.
    pub fn enter(&mut self, function: u64, argument: u64, stack: u64) {
        self.set_call(0, [argument, 0, 0, 0, 0, 0]);
        // A call has pushed its return address.
        (self.0.rip, self.0.rsp) = (function, stack - 8);
    }
}

#[cfg(target_arch = "aarch64")]
impl Registers {
    pub fn stack(&self) -> u64 {
        self.0.sp
    }

    pub fn instruction(&self) -> u64 {
        self.0.pc
    }

    /// Moves to the system call instruction that ends at this address.
    pub fn rewind(&mut self, return_address: u64) {
        self.0.pc = return_address - SYSTEM_CALL.len() as u64;
    }

    /// At the first instruction of a signal handler: the address of its `ucontext_t`, which follows the `siginfo_t`.
    pub fn signal_context(&self) -> u64 {
        self.0.sp.wrapping_add(size_of::<libc::siginfo_t>() as u64)
    }

    /// Sets up the registers so that executing [`SYSTEM_CALL`] makes this call.
    pub fn set_call(&mut self, number: i64, arguments: [u64; 6]) {
        self.0.regs[8] = number as u64;
        self.set_arguments(arguments);
    }

    pub fn set_arguments(&mut self, arguments: [u64; 6]) {
        self.0.regs[..6].copy_from_slice(&arguments);
    }

    pub fn result(&self) -> i64 {
        self.0.regs[0] as i64
    }

    pub fn set_result(&mut self, result: i64) {
        self.0.regs[0] = result as u64;
    }

    /// Moves to the first instruction of a function with one argument. `stack` is aligned to 16 bytes.
    pub fn enter(&mut self, function: u64, argument: u64, stack: u64) {
        (self.0.pc, self.0.regs[0], self.0.sp) = (function, argument, stack);
    }
}
