//! Host files: how a program's writes and syncs reach the simulated disk.
//!
//! Also reads the state of real processes from the host's `/proc` (proc(5)).
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    fs,
    path::{Path, PathBuf},
    task::{Context, Poll},
    time::Duration,
};

use retrial_trap::{Pid, Syscall};

use crate::{
    errno::Errno,
    kernel::{Kernel, On, Outcome, Wait},
};

/// True if the descriptor is open in the host kernel.
pub(crate) fn is_open(process: Pid, descriptor: u64) -> bool {
    fs::read_link(format!("/proc/{process}/fd/{descriptor}")).is_ok()
}

/// Returns the system call in which a thread is blocked; `None` if it is running or waiting for disk I/O.
pub(crate) fn blocked_in(process: Pid, thread: Pid) -> Option<u32> {
    status_of(process, thread).find("State:\tS")?;
    Some(sleeping_call(process, thread)?.0)
}

/// Returns the number and the arguments of the system call in which a thread sleeps; `None` if it is running.
pub(crate) fn sleeping_call(process: Pid, thread: Pid) -> Option<(u32, [u64; 6])> {
    // `0 0x3 0x7ffd2c 0x400 0x0 0x0 0x0 0x7ffd18 0x7f6e4d`
    let call = fs::read_to_string(format!("/proc/{process}/task/{thread}/syscall")).ok()?;
    let mut fields = call.split(' ');
    let number = fields.next()?.parse().ok()?;
    let mut arguments = [0; 6];
    for argument in &mut arguments {
        *argument = u64::from_str_radix(fields.next()?.strip_prefix("0x")?, 16).ok()?;
    }
    Some((number, arguments))
}

/// Returns the soft and the hard `RLIMIT_NOFILE` of a process.
pub(crate) fn open_files_limit(process: Pid) -> (u64, u64) {
    let limits = fs::read_to_string(format!("/proc/{process}/limits")).unwrap_or_default();
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"));
    let mut numbers = line.unwrap_or_default().split_ascii_whitespace().map(str::parse);
    let mut next = || numbers.next().and_then(Result::ok).unwrap_or(0);
    (next(), next())
}

/// Returns the inode and file offset that back an address; `None` unless it is in a shared mapping.
pub(crate) fn shared_memory(process: Pid, address: u64) -> Option<(u64, u64)> {
    let maps = fs::read_to_string(format!("/proc/{process}/maps")).ok()?;
    // `7f20a000-7f20b000 rw-s 00000000 00:1b 42 /dev/shm/queue`
    maps.lines().find_map(|line| {
        let mut fields = line.split_ascii_whitespace();
        let (start, end) = fields.next()?.split_once('-')?;
        let start = u64::from_str_radix(start, 16).ok()?;
        let end = u64::from_str_radix(end, 16).ok()?;
        let is_here = (start..end).contains(&address);
        let is_shared = fields.next()?.ends_with('s');
        let offset = u64::from_str_radix(fields.next()?, 16).ok()?;
        let file = fields.nth(1)?.parse().ok()?;
        (is_here && is_shared).then(|| (file, offset + (address - start)))
    })
}

/// Returns the CPU time that a process has used; zero if it has exited.
pub(crate) fn cpu_time(process: Pid) -> Duration {
    let text = fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    // `comm` is in parentheses and may contain spaces. `utime` and `stime` are the 12th and 13th fields after it, in
    // ticks of 10 ms.
    let numbers = text.rsplit(')').next().unwrap_or_default().split(' ').skip(12).take(2);
    let ticks: u64 = numbers.filter_map(|number| number.parse::<u64>().ok()).sum();
    Duration::from_millis(10 * ticks)
}

/// Returns the total size of the files below a directory, in bytes. Symbolic links are not followed.
pub(crate) fn directory_size(directory: &Path) -> u64 {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(found) if found.is_dir() => directory_size(&entry.path()),
        Ok(found) if found.is_file() => found.len(),
        _ => 0,
    });
    sizes.sum()
}

fn status_of(process: Pid, thread: Pid) -> String {
    fs::read_to_string(format!("/proc/{process}/task/{thread}/status")).unwrap_or_default()
}

/// Returns the file mode creation mask of a process.
pub(crate) fn umask_of(process: Pid) -> u32 {
    let status = status_of(process, process);
    let mask = status.lines().find_map(|line| line.strip_prefix("Umask:"));
    u32::from_str_radix(mask.unwrap_or_default().trim(), 8).unwrap_or(0o022)
}

/// Returns the signals that a thread blocks.
pub(crate) fn signal_mask(process: Pid, thread: Pid) -> u64 {
    let status = status_of(process, thread);
    let line = status.lines().find_map(|line| line.strip_prefix("SigBlk:"));
    u64::from_str_radix(line.unwrap_or_default().trim(), 16).unwrap_or(0)
}

/// Returns the ids of a process's threads.
pub(crate) fn threads_of(process: Pid) -> impl Iterator<Item = Pid> {
    let entries = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

impl Kernel {
    fn path_of(&self, file: u64) -> Result<PathBuf, Errno> {
        let path = fs::read_link(self.proc_link(file))?;
        Ok(self.sandbox.host_path(&path).unwrap_or(path))
    }

    /// Passes a write to a host file through, unless the simulated disk fails it.
    pub fn write_file(&mut self, call: &Syscall, length: usize) -> Result<Outcome, Errno> {
        let path = self.path_of(call.arguments[0])?;
        match self.observer.before_file_write(&path, length) {
            Some(error) => Err(error.into()),
            None => Ok(Outcome::PassThrough),
        }
    }

    /// fsync(2) and fdatasync(2). If the file is on a simulated disk, blocks until that disk has synced it.
    pub fn fsync(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let file = call.arguments[0];
        if !self.is_host_fd(file) {
            return Err(Errno(libc::EINVAL));
        }
        let begun = self.syncs.iter().position(|(thread, _)| *thread == call.thread);
        let mut syncing = match begun {
            Some(begun) => self.syncs.swap_remove(begun).1,
            None => match self.observer.on_fsync(&self.path_of(file)?) {
                Some(syncing) => syncing,
                None => return Ok(Outcome::PassThrough),
            },
        };
        match syncing.as_mut().poll(&mut Context::from_waker(&self.waker())) {
            Poll::Ready(result) => {
                result?;
                Ok(Outcome::Return(0))
            }
            Poll::Pending => {
                self.syncs.push((call.thread, syncing));
                Ok(Outcome::Block(Wait { on: On::Io, deadline: None, timeout_result: 0 }))
            }
        }
    }
}
