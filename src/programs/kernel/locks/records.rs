//! Record locks: their ranges, and which of them the host kernel holds.

use std::{
    fs,
    mem::offset_of,
    os::{fd::AsFd as _, unix::fs::MetadataExt as _},
};

use retrial_trap::{FileLock, Pid};
use zerocopy::IntoBytes as _;

use crate::{
    abi::arguments::Fd,
    abi::{arguments::Ptr, lock::Flock},
    errno::Errno,
    files,
    tasks::Tasks,
};

/// The `l_pid` of a lock that an open file description holds.
pub(super) const NO_PROCESS: Pid = -1;

/// Returns a lock that keeps the calling process from taking this one.
pub(super) fn conflict(
    tasks: &Tasks,
    file: &fs::File,
    wanted: FileLock,
) -> Result<Option<FileLock>, Errno> {
    let caller = tasks.thread().process;
    let first = wanted.conflict(file.as_fd())?;
    if first.is_none_or(|held| held.process != caller) {
        return Ok(first);
    }
    // The host names only one lock, and the caller's own may hide others.
    let file_id = identity(&file.metadata()?);
    let (start, end) = bounds(absolute(file, wanted)?);
    let mut all = tasks.processes.iter().flat_map(|process| {
        let numbers = descriptors_for(process.id, file_id);
        numbers.flat_map(|number| record_locks(process.id, number))
    });
    Ok(all.find(|held| {
        let (held_start, held_end) = bounds(*held);
        let is_exclusive = [held.kind, wanted.kind].contains(&(libc::F_WRLCK as i16));
        held.process != caller && is_exclusive && held_start < end && start < held_end
    }))
}

pub(super) fn read_lock(tasks: &Tasks, address: Ptr<Flock>) -> Result<FileLock, Errno> {
    let Flock { l_type, l_whence, l_start, l_len, l_pid, .. } = tasks.memory().read(address)?;
    Ok(FileLock { kind: l_type, whence: l_whence, start: l_start, length: l_len, process: l_pid })
}

/// Stores the result of `F_GETLK`, with the virtual pid of the holder.
pub(super) fn write_lock(
    tasks: &Tasks,
    address: Ptr<Flock>,
    lock: Option<FileLock>,
) -> Result<(), Errno> {
    let memory = tasks.memory();
    let Some(FileLock { kind: l_type, whence: l_whence, start, length, process }) = lock else {
        return memory.write(address.field(offset_of!(Flock, l_type)), &(libc::F_UNLCK as i16));
    };
    let holder = tasks.processes.iter().find(|known| known.id == process);
    // A process outside the machine has the pid 0, as for a process in another PID namespace.
    let process = holder.map_or(process.min(0), |holder| holder.virtual_pid);
    let lock = Flock { l_type, l_whence, l_start: start, l_len: length, ..Flock::default() };
    memory.write_bytes(address.cast(), &lock.as_bytes()[..offset_of!(Flock, l_pid)])?;
    memory.write(address.field(offset_of!(Flock, l_pid)), &process)
}

/// Fails with `EBADF` unless the file is open in the mode that this lock needs.
pub(super) fn check_access(file: &fs::File, wanted: FileLock) -> Result<(), Errno> {
    match (i32::from(wanted.kind), rustix::fs::fcntl_getfl(file)?.bits() as i32 & libc::O_ACCMODE) {
        (libc::F_RDLCK, libc::O_WRONLY) | (libc::F_WRLCK, libc::O_RDONLY) => {
            Err(Errno(libc::EBADF))
        }
        _ => Ok(()),
    }
}

/// Returns the same lock with a start that is relative to the beginning of the file.
pub(super) fn absolute(file: &fs::File, lock: FileLock) -> Result<FileLock, Errno> {
    let base = match i32::from(lock.whence) {
        libc::SEEK_CUR => rustix::fs::tell(file)?,
        libc::SEEK_END => file.metadata()?.len(),
        _ => return Ok(lock),
    };
    let start = lock.start.saturating_add_unsigned(base);
    Ok(FileLock { start, whence: libc::SEEK_SET as i16, ..lock })
}

/// Returns the first byte of a lock with an absolute start, and the byte after its last.
fn bounds(lock: FileLock) -> (i64, i64) {
    let other = lock.start.saturating_add(lock.length);
    match lock.length {
        0 => (lock.start, i64::MAX),
        ..0 => (other, lock.start),
        _ => (lock.start, other),
    }
}

/// The host's device and inode number of a file.
pub(super) type Identity = (u64, u64);

pub(super) fn identity(found: &fs::Metadata) -> Identity {
    (found.dev(), found.ino())
}

/// Returns the descriptors that a process has for a file.
pub(super) fn descriptors_for(process: Pid, file: Identity) -> impl Iterator<Item = Fd> {
    files::descriptors_of(process).filter_map(move |(number, link)| {
        fs::metadata(link).is_ok_and(|found| identity(&found) == file).then_some(number)
    })
}

/// Returns the record locks that a process holds through a descriptor (proc_pid_fdinfo(5)).
pub(super) fn record_locks(process: Pid, Fd(descriptor): Fd) -> Vec<FileLock> {
    let text = fs::read_to_string(format!("/proc/{process}/fdinfo/{descriptor}"));
    text.unwrap_or_default().lines().filter_map(|line| parse_lock(line, process)).collect()
}

/// Parses `lock: 1: POSIX ADVISORY WRITE 359 00:13:11691 0 EOF`.
fn parse_lock(line: &str, process: Pid) -> Option<FileLock> {
    let fields: Vec<&str> = line.strip_prefix("lock:")?.split_ascii_whitespace().collect();
    let [_, class, _, kind, _, _, start, last] = fields[..] else { return None };
    let process = match class {
        "POSIX" => process,
        "OFDLCK" => NO_PROCESS,
        _ => return None,
    };
    let kind = if kind == "WRITE" { libc::F_WRLCK } else { libc::F_RDLCK } as i16;
    let start: i64 = start.parse().ok()?;
    let length = last.parse::<i64>().map_or(0, |last| (last - start).saturating_add(1));
    Some(FileLock { kind, whence: libc::SEEK_SET as i16, start, length, process })
}
