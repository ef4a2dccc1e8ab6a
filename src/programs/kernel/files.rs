//! Reads the state of real processes from the host's `/proc` (proc(5)).
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    fs,
    io::Read as _,
    ops::Range,
    os::{fd::AsRawFd, unix::ffi::OsStrExt as _},
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use retrial_trap::Pid;

use crate::abi::arguments::Fd;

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

/// A mapping with `MAP_SHARED`.
pub(crate) struct SharedMapping {
    pub addresses: Range<u64>,
    /// The host's inode number, the offset of the first address in that file, and its machine path.
    pub inode: u64,
    pub offset: u64,
    pub path: Vec<u8>,
}

pub(crate) fn shared_mappings(process: Pid) -> Vec<SharedMapping> {
    let maps = fs::read(format!("/proc/{process}/maps")).unwrap_or_default();
    // `7f20a000-7f20b000 rw-s 00000000 00:1b 42    /dev/shm/queue`
    let mappings = maps.split(|byte| *byte == b'\n').filter_map(|line| {
        let mut fields = line.splitn(6, |byte| *byte == b' ');
        let mut next = || std::str::from_utf8(fields.next()?).ok();
        let hex = |number| u64::from_str_radix(number, 16).ok();
        let (start, end) = next()?.split_once('-')?;
        next().filter(|permissions| permissions.ends_with('s'))?;
        let offset = hex(next()?)?;
        let inode = next().and(next())?.parse().ok()?;
        let path = fields.next().unwrap_or_default().trim_ascii_start().to_vec();
        Some(SharedMapping { addresses: hex(start)?..hex(end)?, inode, offset, path })
    });
    mappings.collect()
}

/// Returns the inode and file offset that back an address; `None` unless it is in a shared mapping.
pub(crate) fn shared_memory(process: Pid, address: u64) -> Option<(u64, u64)> {
    let found = shared_mappings(process).into_iter().find(|it| it.addresses.contains(&address))?;
    Some((found.inode, found.offset + (address - found.addresses.start)))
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

/// Returns the host's `/proc` links for the descriptors of a process, with their numbers.
pub(crate) fn descriptors_of(process: Pid) -> impl Iterator<Item = (Fd, PathBuf)> {
    let entries = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((Fd(entry.file_name().to_str()?.parse().ok()?), entry.path())))
}

/// Returns the file offset and the status flags of a descriptor of a process.
pub(crate) fn offset_and_flags(process: Pid, fd: Fd) -> Option<(u64, i32)> {
    let mut file = fs::File::open(format!("/proc/{process}/fdinfo/{}", fd.0)).ok()?;
    let mut start = [0; 64];
    let length = file.read(&mut start).ok()?;
    // `pos: 12 flags: 0102001`
    let mut words = std::str::from_utf8(&start[..length]).ok()?.split_ascii_whitespace();
    Some((words.nth(1)?.parse().ok()?, i32::from_str_radix(words.nth(1)?, 8).ok()?))
}

/// Returns the host's `/proc` link for a descriptor of a process, or for its working directory.
pub(crate) fn proc_link(process: Pid, fd: Fd) -> PathBuf {
    match fd.0 {
        libc::AT_FDCWD => format!("/proc/{process}/cwd").into(),
        number => format!("/proc/{process}/fd/{number}").into(),
    }
}

/// Returns a file's birth time on the real clock; `None` if its file system does not record it.
pub(crate) fn birth_time(real: &fs::Metadata) -> Option<Duration> {
    real.created().ok()?.duration_since(UNIX_EPOCH).ok()
}

/// Returns the `/proc/self/fd` link for one of this process's descriptors.
pub(crate) fn link_to(handle: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", handle.as_raw_fd()).into()
}

/// True for a file that has no name, such as a memfd or one that was opened with `O_TMPFILE`.
pub(crate) fn is_unnamed(path: &Path) -> bool {
    path.as_os_str().as_bytes().ends_with(b" (deleted)")
}
