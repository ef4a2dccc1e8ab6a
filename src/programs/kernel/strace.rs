//! Describes a program's system calls and the files that it loads, if the observer asks for that.
//!
//! When two runs differ, these say where and why. Calls that the fast path may handle are left out, because whether it
//! does depends on the host.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    fs,
    io::Read as _,
    mem::offset_of,
    path::Path,
    sync::Arc,
};

use retrial_trap::{Pid, Syscall};
use syscalls::Sysno;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use crate::{
    Observer,
    abi::{arguments::Ptr, socket::Msghdr, time::SECOND},
    calls::{self, may_be_noop},
    memory::{Iovec, Memory},
    sandbox::Sandbox,
    streams::MAX_TRANSFER_BYTES,
    tasks::{Tasks, Thread},
};

/// How much of the data of a write is shown. A hash stands for all of it.
const SHOWN_BYTES: usize = 32;

/// The most files that are hashed for one program, and the most bytes of each.
const MAX_FILES: usize = 5_000;
const MAX_FILE_BYTES: u64 = 1 << 30;

/// The state of a program's tracing.
pub(crate) struct Strace {
    sandbox: Arc<Sandbox>,
    observer: Arc<dyn Observer>,
    /// False until the first execve(2). Up to then the process is a copy of the supervisor, with its addresses.
    has_started: bool,
    /// The number of calls of each process since its last execve(2).
    calls: BTreeMap<Pid, u64>,
    /// The files that have been reported, or that the program has written.
    files: BTreeSet<String>,
}

impl Strace {
    pub fn new(sandbox: Arc<Sandbox>, observer: Arc<dyn Observer>) -> Self {
        Strace {
            sandbox,
            observer,
            has_started: false,
            calls: BTreeMap::new(),
            files: BTreeSet::new(),
        }
    }

    /// Reports a call of a thread, before it is handled.
    pub fn trace(&mut self, thread: &Thread, call: &Syscall, now: u64) {
        let Some(name) = Sysno::new(call.number as usize) else {
            return;
        };
        if !self.has_started {
            self.has_started = name == Sysno::execve;
            return;
        }
        let [first, second, third, ..] = call.arguments;
        match name {
            Sysno::openat if first as i32 == libc::AT_FDCWD => {
                self.trace_open(thread.process, Ptr::new(second), third)
            }
            #[cfg(target_arch = "x86_64")]
            Sysno::open => self.trace_open(thread.process, Ptr::new(first), second),
            _ if calls::is_free(call.number) || may_be_noop(call) => {}
            _ => {
                self.observer.on_system_call(&describe(thread, name, call, now));
                self.sample_mappings(thread.process, name);
            }
        }
    }

    /// Reports a file of the working directory that is opened before the program has written it: a script, a jar or a
    /// configuration that came with the scenario.
    fn trace_open(&mut self, process: Pid, path: Ptr<u8>, flags: u64) {
        let path = Memory::of(process).read_path(path);
        let Some(path) = path.ok().and_then(|it| String::from_utf8(it).ok()) else {
            return;
        };
        let directory = format!("/proc/{process}/cwd");
        let Ok(visible) = self.sandbox.path_of(directory.as_ref()) else { return };
        let full = visible.join(path);
        let Some(path) = full.strip_prefix(&visible).ok().and_then(Path::to_str) else { return };
        let is_input = flags as i32 & libc::O_ACCMODE == libc::O_RDONLY;
        let file = format!("{directory}/{path}");
        self.trace_file(path, is_input.then_some(&file));
    }

    /// Looks for new libraries before a process loses them, and at intervals that double, in case a signal kills it.
    fn sample_mappings(&mut self, process: Pid, name: Sysno) {
        let calls = self.calls.entry(process).or_default();
        *calls += 1;
        let is_due = calls.is_power_of_two();
        let is_last = matches!(name, Sysno::exit_group | Sysno::execve | Sysno::execveat);
        if is_last {
            self.calls.remove(&process);
        }
        if is_due || is_last {
            self.trace_mappings(process);
        }
    }

    /// Reports the files whose code a process has mapped.
    fn trace_mappings(&mut self, process: Pid) {
        let maps = fs::read_to_string(format!("/proc/{process}/maps")).unwrap_or_default();
        // `7f20a000-7f20b000 r-xp 00026000 fe:00 42    /usr/lib/libc.so.6`
        for line in maps.lines().filter(|line| line.contains(" r-xp ")) {
            if let Some(path) = line.find('/').map(|start| &line[start..]) {
                let name = self.sandbox.machine_path(path.into());
                self.trace_file(
                    &name.to_string_lossy(),
                    Some(&format!("/proc/{process}/root{path}")),
                );
            }
        }
    }

    /// Reports the content of `file` under the name `path`, unless that was seen before.
    fn trace_file(&mut self, path: &str, file: Option<&String>) {
        if self.files.len() < MAX_FILES
            && self.files.insert(path.to_owned())
            && let Some(hash) = file.and_then(|file| content_hash(file))
        {
            self.observer.on_load(path, hash);
        }
    }

    /// Reports the libraries of the processes that are about to be killed with their machine.
    pub fn trace_last_mappings(&mut self, tasks: &Tasks) {
        for process in std::mem::take(&mut self.calls).into_keys() {
            if tasks.threads.iter().any(|thread| thread.process == process) {
                self.trace_mappings(process);
            }
        }
    }
}

/// Returns the hash of a regular file.
fn content_hash(file: &str) -> Option<u64> {
    // Opening a FIFO would block.
    fs::metadata(file).ok().filter(fs::Metadata::is_file)?;
    let mut file = fs::File::open(file).ok()?.take(MAX_FILE_BYTES);
    let mut hash = Xxh3::new();
    let mut buffer = vec![0; 1 << 16];
    loop {
        match file.read(&mut buffer).ok()? {
            0 => return Some(hash.digest()),
            length => hash.update(&buffer[..length]),
        }
    }
}

/// Returns how many arguments of a call are shown: at most three, and none that it lacks. The registers of those hold
/// whatever the program computed last.
fn arity(name: Sysno) -> usize {
    match name.name() {
        "sched_yield" | "getppid" | "getpgrp" | "setsid" | "fork" | "vfork" | "pause" | "sync"
        | "inotify_init" | "rt_sigreturn" => 0,
        "close" | "dup" | "exit" | "exit_group" | "uname" | "sysinfo" | "times" | "time"
        | "alarm" | "pipe" | "eventfd" | "epoll_create" | "epoll_create1" | "inotify_init1"
        | "fsync" | "fdatasync" | "set_tid_address" | "getpgid" | "getsid" | "prctl" => 1,
        "clock_gettime" | "clock_getres" | "gettimeofday" | "nanosleep" | "getrusage" | "kill"
        | "tkill" | "dup2" | "pipe2" | "eventfd2" | "listen" | "shutdown" | "fcntl" | "ioctl"
        | "clone" | "clone3" | "set_robust_list" | "timerfd_create" | "timerfd_gettime"
        | "statfs" | "fstatfs" | "fchmod" | "chmod" | "flock" | "ftruncate" | "setpgid"
        | "getpriority" | "sched_getparam" | "rt_sigsuspend" | "arch_prctl" => 2,
        _ => 3,
    }
}

/// Returns `1.204500000s thread 100 write(1, 0x4052a0, 3) "hi\n" #9a3f0c11`.
fn describe(thread: &Thread, name: Sysno, call: &Syscall, now: u64) -> String {
    let shown = call.arguments[..arity(name)].iter().map(|argument| match *argument {
        small @ ..0x1_0000 => small.to_string(),
        large => format!("{large:#x}"),
    });
    let mut text = format!(
        "{}.{:09}s thread {} {name}({})",
        now / SECOND,
        now % SECOND,
        thread.virtual_tid,
        shown.collect::<Vec<_>>().join(", ")
    );
    if let Some(data) = written_data(Memory::of(thread.process), name, call) {
        let start = data[..data.len().min(SHOWN_BYTES)].escape_ascii();
        let _ = write!(text, " \"{start}\" #{:08x}", xxh3_64(&data) as u32);
    }
    text
}

/// Returns the bytes that a call sends; `None` if it sends none, or cannot.
fn written_data(memory: Memory, name: Sysno, call: &Syscall) -> Option<Vec<u8>> {
    let [_, address, length, ..] = call.arguments;
    let iovecs = match name {
        Sysno::write | Sysno::pwrite64 | Sysno::sendto => {
            vec![Iovec { address, length: length as usize }]
        }
        Sysno::writev | Sysno::pwritev => memory.read_iovecs(Ptr::new(address), length).ok()?,
        Sysno::sendmsg => {
            let length = offset_of!(Msghdr, msg_control);
            let header: Msghdr = memory.read_prefix(Ptr::new(address), length).ok()?;
            memory.read_iovecs(header.msg_iov.cast(), header.msg_iovlen as u64).ok()?
        }
        _ => return None,
    };
    memory.gather(&iovecs, MAX_TRANSFER_BYTES).ok()
}
