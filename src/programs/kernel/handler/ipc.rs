//! The calls of System V IPC.

use crate::{
    abi::{
        arguments::Ptr,
        ipc::{MsqidDs, Sembuf, ShmidDs},
        time::{SECOND, Timespec},
    },
    ipc::{Caller, Ipc},
    kernel::Kernel,
    wait::SyscallResult,
};

impl Kernel {
    fn unix_seconds(&self) -> u64 {
        self.wall_time() / SECOND
    }

    fn ipc_call(&mut self) -> (&mut Ipc, Caller<'_>) {
        let (memory, pid, now) = (self.memory(), self.process().virtual_pid, self.unix_seconds());
        (
            &mut self.ipc,
            Caller { tasks: &mut self.tasks, supervisor: &self.supervisor, memory, pid, now },
        )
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
        let (ipc, mut caller) = self.ipc_call();
        ipc.sets.control(&mut caller, id, index as usize, command, argument)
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
        let (ipc, mut caller) = self.ipc_call();
        ipc.queues.control(&mut caller, id, command, status)
    }

    pub(super) fn shmget(&mut self, key: i32, size: u64, flags: i32) -> SyscallResult {
        let (ipc, caller) = self.ipc_call();
        ipc.segments.open(&caller, key, size, flags)
    }

    pub(super) fn shmat(&mut self, id: i32, address: u64, flags: i32) -> SyscallResult {
        let (ipc, caller) = self.ipc_call();
        ipc.segments.attach(&caller, id, address, flags)
    }

    pub(super) fn shmdt(&mut self, address: u64) -> SyscallResult {
        let (ipc, caller) = self.ipc_call();
        ipc.segments.detach(&caller, address)
    }

    pub(super) fn shmctl(&mut self, id: i32, command: i32, buffer: Ptr<ShmidDs>) -> SyscallResult {
        let (ipc, caller) = self.ipc_call();
        ipc.segments.control(&caller, id, command, buffer)
    }
}
