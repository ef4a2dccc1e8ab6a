//! Copies a process with all of its threads, as rr does for its checkpoints.
//!
//! fork(2) copies only the calling thread. So all threads are stopped with ptrace(2), the first is made to fork, and the
//! child to clone a thread for each of the others. They get the saved registers, and repeat the call in which their
//! originals wait.
//!
//! A copy shares the seccomp listener, the open file descriptions and the shared mappings of its template. So only one
//! may exist at a time, and [`Supervisor::discard`] undoes what it has done to them.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    fs::{self, File},
    io::{self, Seek as _, SeekFrom},
    ops::Range,
    os::{
        fd::AsRawFd as _,
        unix::fs::{FileExt as _, MetadataExt as _},
    },
    ptr,
};

use rustix::{
    fs::{OFlags, SealFlags, fcntl_get_seals, fcntl_getfl, fcntl_setfl},
    process::{PidfdGetfdFlags, pidfd_getfd},
};

use crate::{
    Pid, Supervisor, Syscall,
    image::{detach, wait_for_stop},
    launch::open_pidfd,
    memory,
    registers::{Registers, SYSTEM_CALL, ptrace},
    restart::{ERESTARTNOINTR, SYSCALL_STOP},
};

/// The limit on the shared memory of a process, and on each file without a name, in bytes. They are saved whole.
const MAX_SAVED_BYTES: u64 = 64 << 20;

/// `NT_X86_XSTATE`: the floating-point and vector registers, and an upper bound on their size.
const NT_X86_XSTATE: usize = 0x202;
const XSTATE_BYTES: usize = 16 << 10;

/// The flags in `/proc/PID/smaps` with which fork(2) does not copy a mapping, and the advice that clears and sets each.
const FORK_FLAGS: [(&str, [i32; 2]); 2] = [
    ("dc", [libc::MADV_DOFORK, libc::MADV_DONTFORK]),
    ("wf", [libc::MADV_KEEPONFORK, libc::MADV_WIPEONFORK]),
];

/// The memory for an argument of an injected call: a `stack_t`, or the name of a thread.
type Buffer = [u8; 24];

/// A process whose threads are stopped, so that it can be copied.
///
/// After any error, the state of its threads is undefined and this process must exit, which kills them.
pub struct Template {
    /// The first is the leader.
    threads: Vec<Saved>,
    unforked: Vec<(Range<u64>, [i32; 2])>,
    /// The addresses and contents of the shared mappings that it could write to.
    shared: Vec<(u64, Vec<u8>)>,
    files: Vec<Description>,
}

/// What fork(2) and clone(2) do not copy of a thread.
struct Saved {
    id: Pid,
    /// With these it repeats its call.
    registers: Registers,
    vector_registers: Vec<u8>,
    signal_mask: u64,
    signal_stack: Buffer,
    name: Buffer,
    clear_child_tid: u64,
}

/// An open file description.
struct Description {
    file: File,
    offset: Option<u64>,
    flags: OFlags,
    seals: Option<SealFlags>,
    /// The content of a file without a name, such as a memfd.
    content: Option<Vec<u8>>,
}

impl Supervisor {
    /// Stops the program's only process. `threads` has the call in which each thread waits, and its `clear_child_tid`
    /// address, the leader first. Those calls can no longer be completed.
    ///
    /// # Errors
    /// Fails if the process cannot be copied. The message is a clause that says why.
    pub fn freeze(&mut self, threads: &[(Syscall, u64)]) -> io::Result<Template> {
        if !cfg!(target_arch = "x86_64") {
            return Err(io::Error::other("processes can be copied only on x86-64"));
        }
        let process = self.first();
        let mut template = Template {
            threads: Vec::new(),
            unforked: Vec::new(),
            shared: Vec::new(),
            files: descriptions(process)?,
        };
        template.save_mappings(process)?;
        for (call, clear_child_tid) in threads {
            template.threads.push(self.stop_thread(call, *clear_child_tid)?);
        }
        self.advise(&template, process, false)?;
        Ok(template)
    }

    fn stop_thread(&mut self, call: &Syscall, clear_child_tid: u64) -> io::Result<Saved> {
        let id = call.thread;
        let options = libc::PTRACE_O_TRACESYSGOOD
            | libc::PTRACE_O_TRACEFORK
            | libc::PTRACE_O_TRACECLONE
            | libc::PTRACE_O_EXITKILL;
        ptrace(libc::PTRACE_SEIZE, id, 0, options as usize)?;
        ptrace(libc::PTRACE_INTERRUPT, id, 0, 0)?;
        self.complete(call, ERESTARTNOINTR)?;
        wait_for_stop(id)?;
        let registers = Registers::read(id)?;
        // The supervisor may have translated the arguments in `call`.
        let original = Syscall { arguments: registers.arguments(), ..*call };
        let registers = registers.repeating(&original);
        let mut instruction = [0; SYSTEM_CALL.len()];
        memory::read(id, registers.instruction(), &mut instruction)?;
        if instruction != SYSTEM_CALL {
            return Err(io::Error::other("it has overwritten the code in which a thread waits"));
        }
        let mut vector_registers = vec![0; XSTATE_BYTES];
        let length = transfer_xstate(libc::PTRACE_GETREGSET, id, &mut vector_registers)?;
        vector_registers.truncate(length);
        let mut signal_mask = 0_u64;
        ptrace(libc::PTRACE_GETSIGMASK, id, size_of::<u64>(), &raw mut signal_mask as usize)?;
        let stack = registers.stack();
        let mut query = |number, arguments: &[u64]| {
            self.inject_with_buffer(id, &registers, number, arguments, Buffer::default())
        };
        let signal_stack = query(libc::SYS_sigaltstack, &[0, stack])?;
        let name = query(libc::SYS_prctl, &[libc::PR_GET_NAME as u64, stack])?;
        Ok(Saved {
            id,
            registers,
            vector_registers,
            signal_mask,
            signal_stack,
            name,
            clear_child_tid,
        })
    }

    /// Makes a copy, which is a child of the calling thread. Returns the call in which each of its threads waits, in the
    /// order of [`Self::freeze`].
    pub fn copy(&mut self, template: &Template) -> io::Result<Vec<Syscall>> {
        let leader = &template.threads[0];
        let at = &leader.registers;
        let flags = (libc::CLONE_PARENT | libc::SIGCHLD) as u64;
        let process = self.inject(leader.id, at, libc::SYS_clone, &[flags])? as Pid;
        wait_for_stop(process)?;
        let death = [libc::PR_SET_PDEATHSIG as u64, libc::SIGKILL as u64];
        self.inject(process, at, libc::SYS_prctl, &death)?;
        self.inject(process, at, libc::SYS_setsid, &[])?;
        self.advise(template, process, true)?;
        let mut ids = vec![process];
        for saved in &template.threads[1..] {
            let flags = libc::CLONE_VM
                | libc::CLONE_FS
                | libc::CLONE_FILES
                | libc::CLONE_SIGHAND
                | libc::CLONE_THREAD
                | libc::CLONE_SYSVSEM
                | libc::CLONE_CHILD_CLEARTID;
            let arguments = [flags as u64, 0, 0, saved.clear_child_tid];
            let id = self.inject(process, at, libc::SYS_clone, &arguments)? as Pid;
            wait_for_stop(id)?;
            let (at, stack) = (&saved.registers, saved.registers.stack());
            self.inject_with_buffer(id, at, libc::SYS_sigaltstack, &[stack], saved.signal_stack())?;
            let rename = [libc::PR_SET_NAME as u64, stack];
            self.inject_with_buffer(id, at, libc::SYS_prctl, &rename, saved.name)?;
            ptrace(
                libc::PTRACE_SETSIGMASK,
                id,
                size_of::<u64>(),
                &raw const saved.signal_mask as usize,
            )?;
            transfer_xstate(libc::PTRACE_SETREGSET, id, &mut saved.vector_registers.clone())?;
            ids.push(id);
        }
        ids.into_iter().zip(&template.threads).map(|(id, saved)| self.repeat(id, saved)).collect()
    }

    /// Supervises a copy in place of its template. This is for a forked child of the process that has made the copy.
    pub fn adopt(&mut self, copy: Pid) -> io::Result<()> {
        self.replace_first(copy, open_pidfd(copy)?);
        Ok(())
    }

    /// Kills a copy with its descendants, and restores what it has shared with the template.
    pub fn discard(&mut self, template: &Template, copy: Pid) -> io::Result<()> {
        // SAFETY: the status pointer may be null. The copy has not been reaped, so the process group is still its own.
        unsafe {
            libc::kill(-copy, libc::SIGKILL);
            while libc::waitpid(-copy, ptr::null_mut(), 0) > 0 {}
        }
        for (address, content) in &template.shared {
            let mut current = vec![0; content.len()];
            memory::read(self.first(), *address, &mut current)?;
            if current != *content {
                memory::write(self.first(), *address, content)
                    .map_err(|_| io::Error::other("it changes shared memory that was read-only"))?;
            }
        }
        template.files.iter().try_for_each(Description::restore)
    }

    /// Lets the template continue. Returns the calls of its threads, which replace those given to [`Self::freeze`].
    pub fn thaw(&mut self, template: &Template) -> io::Result<Vec<Syscall>> {
        self.advise(template, self.first(), true)?;
        template.threads.iter().map(|saved| self.repeat(saved.id, saved)).collect()
    }

    /// Lets a stopped thread make the saved call, and waits for it.
    fn repeat(&mut self, thread: Pid, saved: &Saved) -> io::Result<Syscall> {
        saved.registers.write(thread)?;
        detach(thread)?;
        self.receive_from(thread)
    }

    /// Sets or clears the [`FORK_FLAGS`] that the template had.
    fn advise(&mut self, template: &Template, process: Pid, is_set: bool) -> io::Result<()> {
        for (range, advice) in &template.unforked {
            let arguments =
                [range.start, range.end - range.start, advice[usize::from(is_set)] as u64];
            self.inject(process, &template.threads[0].registers, libc::SYS_madvise, &arguments)?;
        }
        Ok(())
    }

    /// Like [`Self::inject`], with `buffer` at the stack pointer meanwhile. Returns what the call has left in it.
    fn inject_with_buffer(
        &mut self,
        thread: Pid,
        at: &Registers,
        number: i64,
        arguments: &[u64],
        mut buffer: Buffer,
    ) -> io::Result<Buffer> {
        let mut before = Buffer::default();
        memory::read(thread, at.stack(), &mut before)?;
        memory::write(thread, at.stack(), &buffer)?;
        self.inject(thread, at, number, arguments)?;
        memory::read(thread, at.stack(), &mut buffer)?;
        memory::write(thread, at.stack(), &before)?;
        Ok(buffer)
    }

    /// Makes a stopped thread run a call, at the instruction of `at`. The call passes through if the filter intercepts it.
    fn inject(
        &mut self,
        thread: Pid,
        at: &Registers,
        number: i64,
        arguments: &[u64],
    ) -> io::Result<u64> {
        let mut all = [0; 6];
        all[..arguments.len()].copy_from_slice(arguments);
        let mut registers = at.clone();
        registers.set_call(number, all);
        registers.write(thread)?;
        // One stop at the entry of the call, and one at its exit.
        let mut stops = 0;
        while stops < 2 {
            ptrace(libc::PTRACE_SYSCALL, thread, 0, 0)?;
            let status =
                if stops == 0 { wait_for_stop(thread)? } else { self.pass_until_stop(thread)? };
            if libc::WSTOPSIG(status) == SYSCALL_STOP {
                stops += 1;
            } else if status >> 16 == 0 {
                return Err(io::Error::other("a signal arrived while it was being copied"));
            }
        }
        match Registers::read(thread)?.result() {
            error @ -4095..0 => Err(io::Error::from_raw_os_error(-error as i32)),
            result => Ok(result as u64),
        }
    }

    /// Like [`wait_for_stop`], and passes the thread's call through meanwhile. No other thread may be running.
    fn pass_until_stop(&mut self, thread: Pid) -> io::Result<i32> {
        loop {
            let mut status = 0;
            // SAFETY: the kernel writes the status into a live variable.
            match unsafe { libc::waitpid(thread, &raw mut status, libc::__WALL | libc::WNOHANG) } {
                0 => {}
                -1 => return Err(io::Error::last_os_error()),
                _ if libc::WIFSTOPPED(status) => return Ok(status),
                _ => return Err(io::Error::other("it was killed while it was being copied")),
            }
            if self.has_call() {
                let call = self.receive_from(thread)?;
                self.pass_through(&call)?;
                return wait_for_stop(thread);
            }
            std::thread::yield_now();
        }
    }
}

impl Saved {
    /// Returns the argument of sigaltstack(2) that recreates the stack. `SS_ONSTACK` only reports that it is in use.
    fn signal_stack(&self) -> Buffer {
        let mut stack = self.signal_stack;
        stack[std::mem::offset_of!(libc::stack_t, ss_flags)] &= !(libc::SS_ONSTACK as u8);
        stack
    }
}

/// Reads or writes the vector registers of a stopped thread. Returns their size.
fn transfer_xstate(request: libc::c_uint, thread: Pid, bytes: &mut [u8]) -> io::Result<usize> {
    let mut vector = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    ptrace(request, thread, NT_X86_XSTATE, &raw mut vector as usize)?;
    Ok(vector.iov_len)
}

impl Template {
    /// Finds the mappings that fork(2) would share or omit (proc_pid_smaps(5)).
    fn save_mappings(&mut self, process: Pid) -> io::Result<()> {
        let text = fs::read(format!("/proc/{process}/smaps"))?;
        let (mut range, mut saved) = (0..0, 0);
        for line in String::from_utf8_lossy(&text).lines() {
            let Some(flags) = line.strip_prefix("VmFlags:") else {
                range = addresses(line).unwrap_or(range);
                continue;
            };
            let has = |flag| flags.split(' ').any(|it| it == flag);
            let unforked = FORK_FLAGS.iter().filter(|(flag, _)| has(*flag));
            self.unforked.extend(unforked.map(|(_, advice)| (range.clone(), *advice)));
            if has("sh") && has("mw") {
                saved += range.end - range.start;
                if saved > MAX_SAVED_BYTES {
                    return Err(io::Error::other("it has more than 64 MiB of shared memory"));
                }
                let mut content = vec![0; (range.end - range.start) as usize];
                let length = memory::read(process, range.start, &mut content)?;
                content.truncate(length);
                self.shared.push((range.start, content));
            }
        }
        Ok(())
    }
}

/// Parses the addresses in the first line of a mapping: `7f20a000-7f20b000 rw-s ...`.
fn addresses(line: &str) -> Option<Range<u64>> {
    let (start, end) = line.split(' ').next()?.split_once('-')?;
    Some(u64::from_str_radix(start, 16).ok()?..u64::from_str_radix(end, 16).ok()?)
}

/// Saves the open files and directories of a process.
fn descriptions(process: Pid) -> io::Result<Vec<Description>> {
    let pidfd = open_pidfd(process)?;
    let mut all = Vec::new();
    for entry in fs::read_dir(format!("/proc/{process}/fd"))? {
        let Some(number) = entry?.file_name().to_str().and_then(|it| it.parse().ok()) else {
            continue;
        };
        let file = File::from(pidfd_getfd(&pidfd, number, PidfdGetfdFlags::empty())?);
        let metadata = file.metadata()?;
        if !metadata.is_file() && !metadata.is_dir() {
            continue;
        }
        let content = if metadata.is_file() && metadata.nlink() == 0 {
            if metadata.len() > MAX_SAVED_BYTES {
                return Err(io::Error::other("it has a deleted file of more than 64 MiB open"));
            }
            Some(fs::read(own_link(&file, "fd"))?)
        } else {
            None
        };
        let (offset, flags) = ((&file).stream_position().ok(), fcntl_getfl(&file)?);
        // It would outlive the copy that holds it.
        if fs::read_to_string(own_link(&file, "fdinfo"))?.contains("\nlock:") {
            return Err(io::Error::other("it holds a file lock"));
        }
        let seals = fcntl_get_seals(&file).ok();
        all.push(Description { file, offset, flags, seals, content });
    }
    Ok(all)
}

fn own_link(file: &File, directory: &str) -> String {
    format!("/proc/self/{directory}/{}", file.as_raw_fd())
}

impl Description {
    fn restore(&self) -> io::Result<()> {
        if fcntl_get_seals(&self.file).ok() != self.seals {
            return Err(io::Error::other("it seals a file"));
        }
        let link = own_link(&self.file, "fd");
        if let Some(content) = &self.content
            && fs::read(&link)? != *content
        {
            let file = File::options().write(true).open(link)?;
            file.write_all_at(content, 0)?;
            file.set_len(content.len() as u64)?;
        }
        if let Some(offset) = self.offset {
            (&self.file).seek(SeekFrom::Start(offset))?;
        }
        if fcntl_getfl(&self.file)? != self.flags {
            fcntl_setfl(&self.file, self.flags)?;
        }
        Ok(())
    }
}

/// Forks this process. Returns the child's pid in the parent, and `None` in the child.
///
/// The child has only the calling thread. It deadlocks if it needs a lock that another thread held, so the others should
/// be idle. It leaves the terminal's session, and is killed when the calling thread ends.
///
/// # Errors
/// Fails if the host refuses another process.
pub fn fork() -> io::Result<Option<Pid>> {
    // SAFETY: the calls take no pointers. The child can reach what other threads were changing only through their locks.
    unsafe {
        let parent = libc::getpid();
        match libc::fork() {
            -1 => Err(io::Error::last_os_error()),
            0 => {
                libc::setsid();
                libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
                if libc::getppid() != parent {
                    libc::_exit(1);
                }
                Ok(None)
            }
            child => Ok(Some(child)),
        }
    }
}
