//! Makes a thread that waits in an intercepted call run other calls.
//!
//! seccomp_unotify(2) can only supply a result or continue a call unchanged. So the thread is stopped with ptrace(2),
//! and sent through its system call instruction with other registers. At the end it makes its own call again, and waits
//! as before.

use std::{io, ops::Range};

use crate::{
    Syscall,
    filter::{Instruction, intercepts},
    image::{detach, wait_for_stop},
    listener::Listener,
    memory,
    registers::{Registers, ptrace},
};

/// `ERESTARTNOINTR`, which is internal to the kernel: the call is restarted after the ptrace stop.
const ERESTARTNOINTR: i64 = -513;

/// The stop signal of a syscall-stop under `PTRACE_O_TRACESYSGOOD`.
pub(crate) const SYSCALL_STOP: i32 = libc::SIGTRAP | 0x80;

/// The addresses at which a process gets the data of an injected call. They are mapped on first use. Linux allocates
/// nothing near them, even in an address space of 39 bits, so no other mapping moves.
pub const SCRATCH: Range<u64> = 0x3e_7e00_0000..0x3e_7e40_0000;

/// The first bytes of [`SCRATCH`], which tell it from a mapping of the program's.
const SIGNATURE: [u8; 8] = *b"retrial\0";

/// A call to inject.
#[derive(Clone, Debug)]
pub struct Injected {
    number: i64,
    /// Its registers.
    pub arguments: [u64; 6],
    data: Vec<u8>,
}

impl Injected {
    /// A call whose arguments refer only to the program's memory so far.
    pub fn new(number: i64, arguments: [u64; 6]) -> Self {
        Injected { number, arguments, data: Vec::new() }
    }

    /// Returns the address at which the call will find these bytes, followed by a NUL.
    pub fn place(&mut self, bytes: &[u8]) -> u64 {
        let address = SCRATCH.start + (SIGNATURE.len() + self.data.len()) as u64;
        self.data.extend(bytes);
        self.data.resize((self.data.len() + 1).next_multiple_of(8), 0);
        address
    }
}

impl From<&Syscall> for Injected {
    fn from(call: &Syscall) -> Self {
        Injected::new(call.number.into(), call.arguments)
    }
}

/// A thread that has been taken out of its call.
pub(crate) struct Tracee<'a> {
    listener: &'a Listener,
    filter: &'a [Instruction],
    call: Syscall,
    registers: Registers,
}

impl<'a> Tracee<'a> {
    /// Stops the thread of a call, with further `PTRACE_O_*` options.
    pub fn stop(
        listener: &'a Listener,
        filter: &'a [Instruction],
        call: &Syscall,
        options: i32,
    ) -> io::Result<Self> {
        let call = listener.latest(call)?;
        ptrace(
            libc::PTRACE_SEIZE,
            call.thread,
            0,
            (libc::PTRACE_O_TRACESYSGOOD | options) as usize,
        )?;
        ptrace(libc::PTRACE_INTERRUPT, call.thread, 0, 0)?;
        // Before Linux 5.19 the interrupt may have ended the wait already, to the same effect.
        listener.send(call.id, Some(ERESTARTNOINTR))?;
        wait_for_stop(call.thread)?;
        Ok(Tracee { listener, filter, call, registers: Registers::read(call.thread)? })
    }

    /// Runs a call, and returns its result or negated error number.
    pub fn run(&self, call: &Injected) -> io::Result<i64> {
        loop {
            self.start(call)?;
            wait_for_stop(self.call.thread)?;
            let result = Registers::read(self.call.thread)?.result();
            if !is_cancelled(result) {
                return Ok(result);
            }
        }
    }

    pub fn close(&self, descriptor: i32) -> io::Result<()> {
        self.run(&Injected::new(libc::SYS_close, [descriptor as u64, 0, 0, 0, 0, 0])).map(drop)
    }

    /// Starts a call. The thread stops next at an event of that call, or at its end.
    pub fn start(&self, call: &Injected) -> io::Result<()> {
        if !call.data.is_empty() {
            self.write_scratch(&call.data)?;
        }
        loop {
            self.enter(call)?;
            if !intercepts(self.filter, call.number as u32, call.arguments) {
                return Ok(());
            }
            // Stopping or freezing the thread cancels a call that waits for its response.
            match self.listener.receive_from(self.call.thread)? {
                Some(waiting) if self.listener.send(waiting.id, None)? => return Ok(()),
                Some(_) => drop(wait_for_stop(self.call.thread)?),
                None => {}
            }
        }
    }

    fn write_scratch(&self, data: &[u8]) -> io::Result<()> {
        let mut found = [0; SIGNATURE.len()];
        if memory::read(self.call.thread, SCRATCH.start, &mut found).is_err() || found != SIGNATURE
        {
            let protection = (libc::PROT_READ | libc::PROT_WRITE) as u64;
            let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE;
            // `MAP_STACK` avoids a huge page, which would have to be cleared.
            let flags = (flags | libc::MAP_NORESERVE | libc::MAP_STACK) as u64;
            let arguments =
                [SCRATCH.start, SCRATCH.end - SCRATCH.start, protection, flags, u64::MAX, 0];
            if let error @ ..0 = self.run(&Injected::new(libc::SYS_mmap, arguments))? {
                return Err(io::Error::from_raw_os_error(-error as i32));
            }
        }
        memory::write(self.call.thread, SCRATCH.start, &[&SIGNATURE, data].concat())
    }

    /// Takes the thread past the syscall-enter-stop of a call.
    fn enter(&self, call: &Injected) -> io::Result<()> {
        self.rewind(call)?;
        // The supervisor delivers all of the program's signals itself, so one that stops the thread here is discarded.
        loop {
            ptrace(libc::PTRACE_SYSCALL, self.call.thread, 0, 0)?;
            match libc::WSTOPSIG(wait_for_stop(self.call.thread)?) {
                SYSCALL_STOP => return ptrace(libc::PTRACE_SYSCALL, self.call.thread, 0, 0),
                // The instruction is gone, as after an execve(2) that failed too late to return.
                libc::SIGSEGV | libc::SIGBUS | libc::SIGILL => {
                    return Err(io::Error::from_raw_os_error(libc::EFAULT));
                }
                _ => {}
            }
        }
    }

    fn rewind(&self, call: &Injected) -> io::Result<()> {
        let mut registers = self.registers.clone();
        registers.set_call(call.number, call.arguments);
        registers.rewind(self.call.return_address);
        registers.write(self.call.thread)
    }

    /// Lets the thread wait in its own call again, and detaches.
    pub fn restore(self) -> io::Result<()> {
        self.rewind(&Injected::from(&self.call))?;
        detach(self.call.thread)?;
        self.listener.renew(self.call.thread).map(drop)
    }

    /// Like [`Self::restore`], but the thread stays traced, and stops at the end of its call.
    pub fn restore_traced(self) -> io::Result<()> {
        loop {
            self.enter(&Injected::from(&self.call))?;
            if self.listener.renew(self.call.thread)? {
                return Ok(());
            }
        }
    }
}

/// True for the result, `ERESTARTSYS` or [`ERESTARTNOINTR`], of a call that a signal has cancelled before it had an effect.
pub(crate) fn is_cancelled(result: i64) -> bool {
    matches!(result, -512 | ERESTARTNOINTR)
}
