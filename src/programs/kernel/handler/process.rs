//! clone(2), and the ids, options and credentials of a process.

use std::mem::offset_of;

use linux_raw_sys::general::{__user_cap_data_struct, __user_cap_header_struct};

use crate::{
    abi::{USER, arguments::Ptr, process::CloneArgs},
    errno::Errno,
    kernel::Kernel,
    signals,
    time::TIMER_SLACK,
    wait::{Outcome, SyscallResult},
};

/// The flags of clone(2) that create namespaces.
const NAMESPACES: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWCGROUP
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWUSER
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET;

/// The flags of clone(2) that the simulation follows. The others make a sibling or a traced child.
const CLONE_FLAGS: u64 = CLONE_CLEAR_SIGHAND
    | (libc::CLONE_VM
        | libc::CLONE_FS
        | libc::CLONE_FILES
        | libc::CLONE_SIGHAND
        | libc::CLONE_VFORK
        | libc::CLONE_PIDFD
        | libc::CLONE_THREAD
        | libc::CLONE_SYSVSEM
        | libc::CLONE_SETTLS
        | libc::CLONE_PARENT_SETTID
        | libc::CLONE_CHILD_CLEARTID
        | libc::CLONE_CHILD_SETTID
        | libc::CLONE_DETACHED
        | libc::CLONE_UNTRACED) as u64;
const CLONE_CLEAR_SIGHAND: u64 = 1 << 32;

/// The versions of `struct __user_cap_header_struct` (capget(2)). The first has one set of masks, the others two.
const CAPABILITY_VERSIONS: [i32; 3] = [0x1998_0330, 0x2007_1026, 0x2008_0522];

impl Kernel {
    pub(super) fn getpid(&mut self) -> SyscallResult {
        Ok(Outcome::Return(self.process().virtual_pid.into()))
    }

    pub(super) fn gettid(&mut self) -> SyscallResult {
        Ok(Outcome::Return(self.thread().virtual_tid.into()))
    }

    /// set_tid_address(2). Only an initial thread calls it; the others get their address from clone(2).
    pub(super) fn set_tid_address(&mut self, address: Ptr<i32>) -> SyscallResult {
        let thread = self.thread_mut();
        if thread.id == thread.process {
            thread.clear_child_tid = address;
        }
        Ok(Outcome::Return(thread.virtual_tid.into()))
    }

    /// On x86-64 the `child_tid` argument precedes `tls`; on ARM it follows.
    pub fn clone(
        &mut self,
        flags: u32,
        _stack: u64,
        parent_tid: Ptr<i32>,
        fourth: Ptr<i32>,
        fifth: Ptr<i32>,
    ) -> SyscallResult {
        self.screen_clone((flags & !(libc::CSIGNAL as u32)).into())?;
        let child_tid = if cfg!(target_arch = "x86_64") { fourth } else { fifth };
        self.tasks.prepare_clone(flags.into(), parent_tid, child_tid)
    }

    /// clone3(2), for threads. For a process it fails as in a container, and libraries fall back to clone(2), whose
    /// arguments can be changed.
    pub(super) fn clone3(&mut self, address: Ptr<CloneArgs>, size: usize) -> SyscallResult {
        if !(offset_of!(CloneArgs, set_tid)..=size_of::<CloneArgs>()).contains(&size) {
            return Err(Errno(libc::EINVAL));
        }
        let args = self.memory().read_prefix(address, size)?;
        // The fields after the first version choose the child's pid and cgroup on the host.
        if [args.set_tid, args.set_tid_size, args.cgroup] != [0; 3] {
            return Err(Errno(libc::EPERM));
        }
        let is_thread = args.flags & libc::CLONE_THREAD as u64 != 0;
        let max_signal = if is_thread { 0 } else { 64 };
        if args.exit_signal > max_signal || (args.stack == 0) != (args.stack_size == 0) {
            return Err(Errno(libc::EINVAL));
        }
        self.screen_clone(args.flags)?;
        if !is_thread {
            return Err(Errno(libc::ENOSYS));
        }
        self.tasks.prepare_clone(args.flags, args.parent_tid, args.child_tid)
    }

    #[cfg(target_arch = "x86_64")]
    pub(super) fn fork(&mut self, is_vfork: bool) -> SyscallResult {
        let shares = if is_vfork { libc::CLONE_VFORK | libc::CLONE_VM } else { 0 };
        self.tasks.prepare_clone((shares | libc::SIGCHLD) as u64, Ptr::NULL, Ptr::NULL)
    }

    /// Also refuses what the host would: the scheduler waits for the first call of every thread that it lets be cloned.
    fn screen_clone(&mut self, flags: u64) -> Result<(), Errno> {
        let has = |flag: i32| flags & flag as u64 != 0;
        if has(NAMESPACES) {
            return Err(Errno(libc::EPERM));
        }
        let shares_handlers = has(libc::CLONE_SIGHAND);
        if has(libc::CLONE_THREAD) && !shares_handlers
            || shares_handlers && (!has(libc::CLONE_VM) || flags & CLONE_CLEAR_SIGHAND != 0)
        {
            return Err(Errno(libc::EINVAL));
        }
        // Each process has one table of virtual descriptors, and one working directory against which its paths are checked.
        if flags & !CLONE_FLAGS != 0
            || has(libc::CLONE_THREAD) != has(libc::CLONE_FILES)
            || has(libc::CLONE_THREAD) && !has(libc::CLONE_FS)
        {
            return Err(self
                .reporter
                .unsupported(format!("clone with flags {flags:#x}"), libc::EINVAL));
        }
        Ok(())
    }

    /// Fails with `ESRCH` unless this is 0, for the caller, or the id of one of the machine's threads.
    pub(super) fn find_task(&self, id: i32) -> Result<(), Errno> {
        if id == 0 { Ok(()) } else { self.tasks.thread_by_tid(id).map(drop) }
    }

    /// Answers a call that sets user or group ids. An ordinary user may name only their own, which changes nothing.
    pub(super) fn keep_ids(ids: &[u64]) -> SyscallResult {
        let is_own = ids.iter().all(|id| [USER, u32::MAX].contains(&(*id as u32)));
        if is_own { Ok(Outcome::Return(0)) } else { Err(Errno(libc::EPERM)) }
    }

    /// The options of prctl(2) that the filter does not pass through.
    pub(super) fn prctl(&mut self, option: i32, argument: u64) -> SyscallResult {
        let (memory, family) = (self.memory(), &mut self.process_mut().family);
        let result = Ptr::<i32>::new(argument);
        match option {
            libc::PR_SET_PDEATHSIG => {
                family.parent_death_signal = signals::number(argument as i32)?
            }
            libc::PR_GET_PDEATHSIG => {
                memory.write(result, &family.parent_death_signal.unwrap_or(0))?
            }
            libc::PR_SET_CHILD_SUBREAPER => family.adopts_orphans = argument != 0,
            libc::PR_GET_CHILD_SUBREAPER => memory.write(result, &family.adopts_orphans.into())?,
            // The supervisor must keep its access to the process's memory, and no other process has any.
            libc::PR_SET_DUMPABLE | libc::PR_SET_PTRACER => {}
            // A sleep may be as precise as it likes.
            libc::PR_SET_TIMERSLACK => {}
            libc::PR_GET_TIMERSLACK => return Ok(Outcome::Return(TIMER_SLACK as i64)),
            libc::PR_SET_MM | libc::PR_SET_SECUREBITS | libc::PR_SET_TSC => {
                return Err(Errno(libc::EPERM));
            }
            // As in a kernel without seccomp; see `policy::OPTIONAL`.
            libc::PR_SET_SECCOMP => return Err(Errno(libc::EINVAL)),
            _ => {
                return Err(self
                    .reporter
                    .unsupported(format!("prctl with option {option}"), libc::EINVAL));
            }
        }
        Ok(Outcome::Return(0))
    }

    /// capget(2): no process of a machine has any capability.
    pub(super) fn capget(&mut self, header: Ptr<i32>, data: Ptr<u8>) -> SyscallResult {
        let [first, _, latest] = CAPABILITY_VERSIONS;
        let version = self.memory().read(header)?;
        if !CAPABILITY_VERSIONS.contains(&version) {
            self.memory().write(header, &latest)?;
            return if data.is_null() { Ok(Outcome::Return(0)) } else { Err(Errno(libc::EINVAL)) };
        }
        if !data.is_null() {
            let pid = header.field(offset_of!(__user_cap_header_struct, pid));
            self.find_task(self.memory().read(pid)?)?;
            let sets = if version == first { 1 } else { 2 };
            self.memory()
                .write_bytes(data, &vec![0; sets * size_of::<__user_cap_data_struct>()])?;
        }
        Ok(Outcome::Return(0))
    }
}
