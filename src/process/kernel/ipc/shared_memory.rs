//! Shared memory: shmget(2), shmop(2) and shmctl(2). The host runs these calls, and the times and pids that it reports
//! are then replaced.

use std::{collections::BTreeMap, mem::offset_of};

use retrial_trap::Syscall;
use zerocopy::IntoBytes as _;

use super::table::{Caller, MAX_OBJECTS};
use crate::{
    abi::{arguments::Ptr, ipc::ShmidDs},
    errno::Errno,
};

/// The segments of a program. Beyond [`MAX_OBJECTS`] the oldest are forgotten, and report zeros.
#[derive(Default)]
pub(crate) struct Segments {
    /// Only the times and pids are kept.
    by_id: BTreeMap<i32, ShmidDs>,
    /// The segment that was last attached at each address.
    by_address: BTreeMap<u64, i32>,
}

impl Segments {
    /// Takes note of a call that has succeeded on the host, and corrects what it has reported.
    pub fn record(
        &mut self,
        caller: &Caller<'_>,
        call: &Syscall,
        result: i64,
    ) -> Result<(), Errno> {
        let Caller { memory, pid, now, .. } = *caller;
        let [first, command, address, ..] = call.arguments;
        let Segments { by_id, by_address } = self;
        if by_id.len() > MAX_OBJECTS {
            by_id.pop_first();
        }
        if by_address.len() > MAX_OBJECTS {
            by_address.pop_last();
        }
        match (i64::from(call.number), command as i32) {
            (libc::SYS_shmget, _) => {
                let created = ShmidDs { shm_ctime: now, shm_cpid: pid, ..ShmidDs::default() };
                by_id.entry(result as i32).or_insert(created);
            }
            (libc::SYS_shmat, _) => {
                by_address.insert(result as u64, first as i32);
                let segment = by_id.entry(first as i32).or_default();
                (segment.shm_atime, segment.shm_lpid) = (now, pid);
            }
            (libc::SYS_shmdt, _) => {
                if let Some(segment) = by_address.get(&first).and_then(|id| by_id.get_mut(id)) {
                    (segment.shm_dtime, segment.shm_lpid) = (now, pid);
                }
            }
            (_, libc::IPC_SET) => by_id.entry(first as i32).or_default().shm_ctime = now,
            (_, libc::IPC_STAT) => {
                let status = by_id.entry(first as i32).or_default().as_bytes();
                let kept = offset_of!(ShmidDs, shm_atime)..offset_of!(ShmidDs, shm_nattch);
                memory
                    .write_bytes(Ptr::<ShmidDs>::new(address).field(kept.start), &status[kept])?;
            }
            _ => {}
        }
        Ok(())
    }
}
