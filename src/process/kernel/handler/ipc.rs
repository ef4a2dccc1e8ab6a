//! The calls of System V IPC.

use retrial_trap::Syscall;
use syscalls::Sysno;

use crate::{
    abi::{
        arguments::Ptr,
        ipc::{MsqidDs, Sembuf},
        time::{SECOND, Timespec},
    },
    errno::Errno,
    ipc::{Caller, Ipc},
    kernel::Kernel,
    wait::{Outcome, SyscallResult},
};

impl Kernel {
    fn unix_seconds(&self) -> u64 {
        self.wall_time() / SECOND
    }

    fn ipc_call(&mut self) -> (&mut Ipc, Caller<'_>) {
        let (memory, pid, now) = (self.memory(), self.process().virtual_pid, self.unix_seconds());
        (&mut self.ipc, Caller { tasks: &mut self.tasks, memory, pid, now })
    }

    pub(super) fn semget(&mut self, key: i32, count: u32, flags: i32) -> SyscallResult {
        self.ipc.sets.open(key, count as usize, flags, self.unix_seconds())
    }

    pub(super) fn semop(&mut self, id: i32, operations: Ptr<Sembuf>, count: u32) -> SyscallResult {
        self.semtimedop(id, operations, count, Ptr::NULL)
    }

    pub(super) fn semtimedop(
        &mut self,
        id: i32,
        operations: Ptr<Sembuf>,
        count: u32,
        timeout: Ptr<Timespec>,
    ) -> SyscallResult {
        let start = self.clock.now;
        let (ipc, mut caller) = self.ipc_call();
        ipc.sets.operate(&mut caller, id, operations, count, timeout, start)
    }

    pub(super) fn semctl(
        &mut self,
        id: i32,
        index: u32,
        command: i32,
        argument: u64,
    ) -> SyscallResult {
        let sandbox = self.sandbox.clone();
        let (ipc, mut caller) = self.ipc_call();
        ipc.sets.control(&mut caller, id, index as usize, command, argument, || sandbox.user())
    }

    pub(super) fn msgget(&mut self, key: i32, flags: i32) -> SyscallResult {
        self.ipc.queues.open(key, flags, self.unix_seconds())
    }

    pub(super) fn msgsnd(
        &mut self,
        id: i32,
        message: Ptr<i64>,
        length: u64,
        flags: i32,
    ) -> SyscallResult {
        let (ipc, mut caller) = self.ipc_call();
        ipc.queues.send(&mut caller, id, message, length, flags)
    }

    pub(super) fn msgrcv(
        &mut self,
        id: i32,
        message: Ptr<i64>,
        capacity: u64,
        wanted: i64,
        flags: i32,
    ) -> SyscallResult {
        let (ipc, mut caller) = self.ipc_call();
        ipc.queues.receive(&mut caller, id, message, capacity, wanted, flags)
    }

    pub(super) fn msgctl(&mut self, id: i32, command: i32, status: Ptr<MsqidDs>) -> SyscallResult {
        let sandbox = self.sandbox.clone();
        let (ipc, mut caller) = self.ipc_call();
        ipc.queues.control(&mut caller, id, command, status, || sandbox.user())
    }

    /// Refuses the calls that would reach the host's segments.
    pub(super) fn screen_shm(&mut self, name: Sysno) -> SyscallResult {
        if !self.sandbox.has_namespaces() {
            return Err(self
                .reporter
                .unsupported(format!("{name} without user namespaces"), libc::ENOSYS));
        }
        Ok(Outcome::SharedMemory)
    }

    /// Huge pages would depend on the host's memory.
    pub(super) fn shmget(&mut self, _key: i32, _size: usize, flags: i32) -> SyscallResult {
        let on_host = self.screen_shm(Sysno::shmget)?;
        if flags & libc::SHM_HUGETLB != 0 { Err(Errno(libc::EPERM)) } else { Ok(on_host) }
    }

    pub(super) fn shmctl(&mut self, _id: i32, command: i32) -> SyscallResult {
        let on_host = self.screen_shm(Sysno::shmctl)?;
        match command {
            libc::IPC_STAT | libc::IPC_SET | libc::IPC_RMID => Ok(on_host),
            libc::SHM_LOCK | libc::SHM_UNLOCK => Ok(Outcome::Return(0)),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    /// Runs a call that [`Self::screen_shm`] has accepted.
    pub fn run_shm(&mut self, call: &Syscall) -> Result<(), Errno> {
        self.supervisor.restart_with(call, call.arguments)?;
        let mut result = self.supervisor.wait_for_result(call.thread)?;
        let (ipc, caller) = self.ipc_call();
        if result >= 0 && ipc.segments.record(&caller, call, result).is_err() {
            result = -i64::from(libc::EFAULT);
        }
        Ok(self.supervisor.return_from(call.thread, result)?)
    }
}
