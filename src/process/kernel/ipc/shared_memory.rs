//! Shared memory: shmget(2), shmop(2) and shmctl(2). The host runs these calls, and the times and pids that it reports
//! are then replaced.

use std::collections::BTreeMap;

use retrial_trap::Syscall;
use syscalls::Sysno;

use super::{MAX_OBJECTS, PERMISSIONS_BYTES, pids};
use crate::{
    errno::Errno,
    kernel::Kernel,
    wait::{Outcome, SyscallResult},
};

/// What `IPC_STAT` reports of a segment. Times are Unix seconds.
#[derive(Default)]
struct Segment {
    attached: u64,
    detached: u64,
    changed: u64,
    creator: i32,
    last_user: i32,
}

/// The segments of a program. Beyond [`MAX_OBJECTS`] the oldest are forgotten, and report zeros.
#[derive(Default)]
pub(super) struct Segments {
    by_id: BTreeMap<i32, Segment>,
    /// The segment that was last attached at each address.
    by_address: BTreeMap<u64, i32>,
}

impl Kernel {
    /// Refuses the calls that would reach the host's segments, or depend on its memory.
    pub(super) fn screen_shm(&mut self, name: Sysno, call: &Syscall) -> SyscallResult {
        if !self.sandbox.has_namespaces() {
            return Err(self.unsupported(format!("{name} without user namespaces"), libc::ENOSYS));
        }
        let [_, command, flags, ..] = call.arguments.map(|argument| argument as i32);
        match (name, command) {
            (Sysno::shmget, _) if flags & libc::SHM_HUGETLB != 0 => Err(Errno(libc::EPERM)),
            (Sysno::shmctl, libc::SHM_LOCK | libc::SHM_UNLOCK) => Ok(Outcome::Return(0)),
            (Sysno::shmctl, other)
                if ![libc::IPC_STAT, libc::IPC_SET, libc::IPC_RMID].contains(&other) =>
            {
                Err(Errno(libc::EINVAL))
            }
            _ => Ok(Outcome::SharedMemory),
        }
    }

    /// Runs a call that [`Self::screen_shm`] has accepted.
    pub fn run_shm(&mut self, call: &Syscall) -> Result<(), Errno> {
        self.supervisor.restart_with(call, call.arguments)?;
        let mut result = self.supervisor.wait_for_result(call.thread)?;
        if result >= 0 && self.record_shm(call, result).is_err() {
            result = -i64::from(libc::EFAULT);
        }
        Ok(self.supervisor.return_from(call.thread, result)?)
    }

    fn record_shm(&mut self, call: &Syscall, result: i64) -> Result<(), Errno> {
        let (pid, now) = (self.process().virtual_pid, self.unix_seconds());
        let [first, command, address, ..] = call.arguments;
        let Segments { by_id, by_address } = &mut self.ipc.segments;
        if by_id.len() > MAX_OBJECTS {
            by_id.pop_first();
        }
        if by_address.len() > MAX_OBJECTS {
            by_address.pop_last();
        }
        match (i64::from(call.number), command as i32) {
            (libc::SYS_shmget, _) => {
                let created = Segment { changed: now, creator: pid, ..Segment::default() };
                by_id.entry(result as i32).or_insert(created);
            }
            (libc::SYS_shmat, _) => {
                by_address.insert(result as u64, first as i32);
                let segment = by_id.entry(first as i32).or_default();
                (segment.attached, segment.last_user) = (now, pid);
            }
            (libc::SYS_shmdt, _) => {
                if let Some(segment) = by_address.get(&first).and_then(|id| by_id.get_mut(id)) {
                    (segment.detached, segment.last_user) = (now, pid);
                }
            }
            (_, libc::IPC_SET) => by_id.entry(first as i32).or_default().changed = now,
            (_, libc::IPC_STAT) => {
                let it = by_id.entry(first as i32).or_default();
                let words = [it.attached, it.detached, it.changed, pids(it.creator, it.last_user)];
                // They follow `shm_perm` and `shm_segsz`.
                self.write_words(address + PERMISSIONS_BYTES + 8, &words)?;
            }
            _ => {}
        }
        Ok(())
    }
}
