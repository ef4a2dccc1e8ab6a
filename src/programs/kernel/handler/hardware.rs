//! The calls that describe the machine, and getrandom(2).

use crate::{
    abi::{
        USER,
        arguments::Ptr,
        system::{Sysinfo, Utsname},
        time::SECOND,
    },
    errno::Errno,
    hardware,
    kernel::Kernel,
    wait::{Outcome, SyscallResult},
};

impl Kernel {
    pub(super) fn uname(&mut self, names: Ptr<Utsname>) -> SyscallResult {
        self.memory().write(names, &hardware::utsname(&self.machine.host))?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn sysinfo(&mut self, info: Ptr<Sysinfo>) -> SyscallResult {
        let uptime = self.clock_page().monotonic / SECOND;
        self.memory().write(info, &hardware::sysinfo(uptime, self.tasks.processes.len() as u16))?;
        Ok(Outcome::Return(0))
    }

    /// The user is only in its own group.
    pub(super) fn getgroups(&mut self, size: i32, list: Ptr<u32>) -> SyscallResult {
        match size {
            ..0 => return Err(Errno(libc::EINVAL)),
            0 => {}
            _ => self.memory().write(list, &USER)?,
        }
        Ok(Outcome::Return(1))
    }

    /// Every machine has one CPU.
    pub(super) fn sched_getaffinity(
        &mut self,
        thread: i32,
        size: usize,
        mask: Ptr<u64>,
    ) -> SyscallResult {
        if size < size_of::<u64>() {
            return Err(Errno(libc::EINVAL));
        }
        self.tasks.priority_of(thread).map_err(|_| Errno(libc::ESRCH))?;
        self.memory().write(mask, &1)?;
        Ok(Outcome::Return(size_of::<u64>() as i64))
    }

    pub(super) fn getcpu(&mut self, cpu: Ptr<u32>, node: Ptr<u32>) -> SyscallResult {
        self.memory().write_optional(cpu, &0)?;
        self.memory().write_optional(node, &0)?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn getrandom(&mut self, buffer: Ptr<u8>, length: usize) -> SyscallResult {
        let bytes = self.machine.random_bytes(length.min(1 << 20));
        self.memory().write_bytes(buffer, &bytes)?;
        Ok(Outcome::Return(bytes.len() as i64))
    }
}
