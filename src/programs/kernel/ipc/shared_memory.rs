//! Shared memory: shmget(2), shmop(2) and shmctl(2). A segment is a memfd, which the caller is made to map.
//!
//! Attachments are not recorded: fork(2), execve(2) and munmap(2) change them, and the host lists them anyway.

use std::{
    fs::File,
    os::{fd::AsFd as _, unix::fs::MetadataExt as _},
};

use retrial_trap::Injected;
use rustix::fs::{MemfdFlags, memfd_create};

use super::table::{Caller, READ, Table, WRITE, read_mode};
use crate::{
    abi::{arguments::Ptr, ipc::ShmidDs},
    errno::Errno,
    files::{SharedMapping, shared_mappings},
    tasks::Tasks,
    wait::{Outcome, SyscallResult},
};

/// `SHMMNI`. It is low because each segment takes a descriptor of this process.
const MAX_SEGMENTS: usize = 128;

/// `SHMMAX`: the memory of a machine.
const MAX_BYTES: u64 = 4 << 30;

/// `SHMLBA`.
const ALIGNMENT: u64 = 4096;

/// `SHM_DEST` in the mode: the segment ends with its last attachment.
const REMOVED: u32 = 0o1000;

pub(crate) struct Segment {
    memory: File,
    inode: u64,
    /// Its size, pids and times of use.
    status: ShmidDs,
}

impl Segment {
    fn is_behind(&self, mapping: &SharedMapping) -> bool {
        mapping.inode == self.inode && mapping.path.starts_with(b"/memfd:SYSV")
    }

    fn attachments(&self, tasks: &Tasks) -> usize {
        let running = tasks.processes.iter().filter(|process| !process.is_zombie);
        running
            .flat_map(|process| shared_mappings(process.id))
            .filter(|it| self.is_behind(it))
            .count()
    }
}

impl Table<Segment> {
    fn destroy_unused(&mut self, tasks: &Tasks) {
        self.entries.retain(|_, it| it.mode & REMOVED == 0 || it.object.attachments(tasks) > 0);
    }

    /// shmget(2).
    pub fn open(&mut self, caller: &Caller<'_>, key: i32, size: u64, flags: i32) -> SyscallResult {
        self.destroy_unused(caller.tasks);
        let is_full = self.entries.len() == MAX_SEGMENTS;
        let id = self.get(key, flags, caller.now, || {
            match size {
                // Huge pages would depend on the host's memory.
                _ if flags & libc::SHM_HUGETLB != 0 => return Err(Errno(libc::EPERM)),
                _ if is_full => return Err(Errno(libc::ENOSPC)),
                1..=MAX_BYTES => {}
                _ => return Err(Errno(libc::EINVAL)),
            }
            let memory = File::from(memfd_create("SYSV", MemfdFlags::CLOEXEC)?);
            memory.set_len(size)?;
            let status = ShmidDs { shm_segsz: size, shm_cpid: caller.pid, ..ShmidDs::default() };
            Ok(Segment { inode: memory.metadata()?.ino(), memory, status })
        })?;
        let fits = size <= self.access(id, 0)?.object.status.shm_segsz;
        if fits { Ok(Outcome::Return(id.into())) } else { Err(Errno(libc::EINVAL)) }
    }

    /// shmat(2).
    pub fn attach(
        &mut self,
        caller: &Caller<'_>,
        id: i32,
        address: u64,
        flags: i32,
    ) -> SyscallResult {
        let (supervisor, call) = (caller.supervisor, &caller.tasks.call.ok_or(Errno(libc::ESRCH))?);
        self.destroy_unused(caller.tasks);
        let has = |flag| flags & flag != 0;
        let (access, mut protection) = match has(libc::SHM_RDONLY) {
            true => (READ, libc::PROT_READ),
            false => (READ | WRITE, libc::PROT_READ | libc::PROT_WRITE),
        };
        if has(libc::SHM_EXEC) {
            protection |= libc::PROT_EXEC;
        }
        let segment = &mut self.access(id, access)?.object;
        let address = if has(libc::SHM_RND) { address - address % ALIGNMENT } else { address };
        let placement = match (address, has(libc::SHM_REMAP)) {
            (0, true) => return Err(Errno(libc::EINVAL)),
            (0, false) => 0,
            (_, true) => libc::MAP_FIXED,
            (_, false) => libc::MAP_FIXED_NOREPLACE,
        };
        let fd = supervisor.install_fd(call, segment.memory.as_fd(), true)? as u64;
        let (size, flags) = (segment.status.shm_segsz, (libc::MAP_SHARED | placement) as u64);
        let mapped = supervisor.inject(
            call,
            &Injected::new(libc::SYS_mmap, [address, size, protection as u64, flags, fd, 0]),
        )?;
        supervisor.inject(call, &Injected::new(libc::SYS_close, [fd, 0, 0, 0, 0, 0]))?;
        if mapped == -i64::from(libc::EEXIST) {
            return Err(Errno(libc::EINVAL));
        } else if mapped >= 0 {
            (segment.status.shm_atime, segment.status.shm_lpid) = (caller.now, caller.pid);
        }
        Ok(Outcome::Return(mapped))
    }

    /// shmdt(2).
    pub fn detach(&mut self, caller: &Caller<'_>, address: u64) -> SyscallResult {
        let (supervisor, call) = (caller.supervisor, &caller.tasks.call.ok_or(Errno(libc::ESRCH))?);
        let mut result = Err(Errno(libc::EINVAL));
        // mprotect(2) and munmap(2) may have split the attachment.
        let mut parts = shared_mappings(caller.tasks.process().id);
        parts.retain(|it| it.addresses.start.wrapping_sub(it.offset) == address);
        for part in parts {
            let Some(entry) = self.entries.values_mut().find(|it| it.object.is_behind(&part))
            else {
                continue;
            };
            (entry.object.status.shm_dtime, entry.object.status.shm_lpid) =
                (caller.now, caller.pid);
            let arguments =
                [part.addresses.start, part.addresses.end - part.addresses.start, 0, 0, 0, 0];
            result = Ok(Outcome::Return(
                supervisor.inject(call, &Injected::new(libc::SYS_munmap, arguments))?,
            ));
        }
        result
    }

    /// shmctl(2).
    pub fn control(
        &mut self,
        caller: &Caller<'_>,
        id: i32,
        command: i32,
        buffer: Ptr<ShmidDs>,
    ) -> SyscallResult {
        self.destroy_unused(caller.tasks);
        let entry = self.access(id, if command == libc::IPC_STAT { READ } else { 0 })?;
        match command {
            libc::IPC_STAT => {
                let shm_nattch = entry.object.attachments(caller.tasks) as u64;
                let (shm_perm, shm_ctime) = (entry.permissions(), entry.changed);
                caller.memory.write(
                    buffer,
                    &ShmidDs { shm_perm, shm_ctime, shm_nattch, ..entry.object.status },
                )?;
            }
            libc::IPC_SET => {
                entry.mode = entry.mode & REMOVED | read_mode(caller.memory, buffer.cast())?;
                entry.changed = caller.now;
            }
            libc::IPC_RMID => (entry.key, entry.mode) = (libc::IPC_PRIVATE, entry.mode | REMOVED),
            libc::SHM_LOCK | libc::SHM_UNLOCK => {}
            _ => return Err(Errno(libc::EINVAL)),
        }
        Ok(Outcome::Return(0))
    }
}
