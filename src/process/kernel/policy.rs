//! What keeps the table in [`calls`] closed: limits on arguments, refusals, and the answer to unknown calls.
//!
//! A call reaches the host only if a list in [`calls`] names it or its handler passes it through. Some of those calls
//! are many calls in one, so [`GUARDS`] lists the operations that may pass. Any call that is not mentioned anywhere
//! fails with `ENOSYS`, and is reported.

use std::collections::BTreeSet;

use retrial_trap::{Rule, Syscall};
use syscalls::Sysno;

use crate::{
    abi::arguments::Fd,
    calls,
    errno::Errno,
    kernel::Kernel,
    wait::{Outcome, SyscallResult},
};

/// The most unsupported calls that are reported for one program, which can invent call numbers.
const MAX_REPORTS: usize = 32;

/// The requests of ioctl(2) that read or change only the state of the descriptor. Others control terminals, devices and
/// file systems of the host, even through a descriptor that is open for reading.
const IOCTLS: &[u32] =
    &[libc::FIONREAD as u32, libc::FIONBIO as u32, libc::FIOCLEX as u32, libc::FIONCLEX as u32];

/// Requests that fail with `ENOTTY` because no file of a machine is a terminal. isatty(3) makes them for every file
/// that some runtimes open, so the filter answers them itself.
const TERMINAL_QUERIES: &[u32] = &[libc::TCGETS as u32, libc::TIOCGWINSZ as u32];

/// The commands of fcntl(2) that send no signal. `F_SETOWN`, `F_SETLEASE` and `F_NOTIFY` make the host signal a process
/// in real time, and the first takes any pid.
const FCNTLS: &[u32] = &[
    libc::F_GETFD as u32,
    libc::F_SETFD as u32,
    libc::F_GETFL as u32,
    libc::F_SETFL as u32,
    libc::F_DUPFD as u32,
    libc::F_DUPFD_CLOEXEC as u32,
    libc::F_GETLK as u32,
    libc::F_SETLK as u32,
    libc::F_SETLKW as u32,
    libc::F_OFD_GETLK as u32,
    libc::F_OFD_SETLK as u32,
    libc::F_OFD_SETLKW as u32,
    libc::F_GETOWN as u32,
    libc::F_GETLEASE as u32,
    libc::F_ADD_SEALS as u32,
    libc::F_GET_SEALS as u32,
    libc::F_GETPIPE_SZ as u32,
    libc::F_SETPIPE_SZ as u32,
];

/// The options of prctl(2) that name the caller or its memory, read its own state, or give up privileges.
const PRCTLS: &[u32] = &[
    libc::PR_SET_NAME as u32,
    libc::PR_GET_NAME as u32,
    libc::PR_SET_VMA as u32,
    libc::PR_GET_DUMPABLE as u32,
    libc::PR_GET_KEEPCAPS as u32,
    libc::PR_SET_KEEPCAPS as u32,
    libc::PR_GET_SECUREBITS as u32,
    libc::PR_GET_SECCOMP as u32,
    libc::PR_CAPBSET_READ as u32,
    libc::PR_CAPBSET_DROP as u32,
    libc::PR_CAP_AMBIENT as u32,
    libc::PR_GET_NO_NEW_PRIVS as u32,
    libc::PR_SET_NO_NEW_PRIVS as u32,
    libc::PR_GET_THP_DISABLE as u32,
    libc::PR_SET_THP_DISABLE as u32,
    // `PR_GET_AUXV`.
    0x4155_5856,
    // On ARM: `PR_SVE_SET_VL`, `PR_SVE_GET_VL`, and the controls of pointer authentication and tagged addresses.
    50,
    51,
    54,
    55,
    56,
    60,
    61,
];

/// The arguments of personality(2) that leave address space layout randomisation off: a query, and the current value.
const PERSONALITIES: &[u32] = &[u32::MAX, libc::ADDR_NO_RANDOMIZE as u32];

/// `ARCH_SET_GS`, `ARCH_SET_FS`, `ARCH_GET_FS` and `ARCH_GET_GS`: the addresses of thread-local storage.
#[cfg(target_arch = "x86_64")]
const SEGMENT_BASES: &[u32] = &[0x1001, 0x1002, 0x1003, 0x1004];

/// Rules on arguments, which precede the lists in [`calls`].
pub(crate) const GUARDS: &[(Sysno, Rule)] = &[
    (Sysno::ioctl, Rule::ErrnoIf(1, TERMINAL_QUERIES, libc::ENOTTY as u16)),
    (Sysno::ioctl, Rule::InterceptUnless(1, IOCTLS)),
    (Sysno::fcntl, Rule::InterceptUnless(1, FCNTLS)),
    (Sysno::prctl, Rule::InterceptUnless(0, PRCTLS)),
    // The actions of signals are recorded. A mere query, which interpreters make for each signal, passes.
    (Sysno::rt_sigaction, Rule::InterceptUnless(1, &[0])),
    #[cfg(target_arch = "x86_64")]
    (Sysno::rt_sigaction, Rule::InterceptIf(0, &[libc::SIGSEGV as u32])),
    (Sysno::personality, Rule::InterceptUnless(0, PERSONALITIES)),
    // The host would take a virtual pid for one of its own processes.
    (Sysno::prlimit64, Rule::InterceptUnless(0, &[0])),
    // The host would count its own CPU time.
    (Sysno::prlimit64, Rule::InterceptIf(1, &[libc::RLIMIT_CPU])),
    (Sysno::getrlimit, Rule::InterceptIf(0, &[libc::RLIMIT_CPU])),
    (Sysno::setrlimit, Rule::InterceptIf(0, &[libc::RLIMIT_CPU])),
    #[cfg(target_arch = "x86_64")]
    (Sysno::arch_prctl, Rule::InterceptUnless(0, SEGMENT_BASES)),
];

/// These fail with `EPERM`, as they do for an ordinary user or in a container. They change the host, or other processes.
pub(crate) const PRIVILEGED: &[Sysno] = &[
    Sysno::acct,
    Sysno::chroot,
    Sysno::pivot_root,
    Sysno::mount,
    Sysno::umount2,
    Sysno::mount_setattr,
    Sysno::move_mount,
    Sysno::open_tree,
    Sysno::fsopen,
    Sysno::fsconfig,
    Sysno::fsmount,
    Sysno::fspick,
    Sysno::quotactl,
    Sysno::quotactl_fd,
    Sysno::swapon,
    Sysno::swapoff,
    Sysno::unshare,
    Sysno::setns,
    Sysno::sethostname,
    Sysno::setdomainname,
    Sysno::settimeofday,
    Sysno::clock_settime,
    Sysno::init_module,
    Sysno::finit_module,
    Sysno::delete_module,
    Sysno::kexec_load,
    Sysno::kexec_file_load,
    Sysno::reboot,
    Sysno::syslog,
    Sysno::vhangup,
    Sysno::fanotify_init,
    Sysno::open_by_handle_at,
    Sysno::ptrace,
    Sysno::kcmp,
    Sysno::process_vm_readv,
    Sysno::process_vm_writev,
    #[cfg(target_arch = "x86_64")]
    Sysno::ioperm,
    #[cfg(target_arch = "x86_64")]
    Sysno::iopl,
];

/// These fail with `ENOSYS` and are not reported. Kernels may be built without them or predate them, so libraries probe
/// for them and have another way.
pub(crate) const OPTIONAL: &[Sysno] = &[
    // Asynchronous I/O completes in real time.
    Sysno::io_setup,
    // NUMA nodes and protection keys are properties of the host.
    Sysno::get_mempolicy,
    Sysno::set_mempolicy,
    Sysno::set_mempolicy_home_node,
    Sysno::mbind,
    Sysno::migrate_pages,
    Sysno::move_pages,
    Sysno::pkey_alloc,
    Sysno::pkey_free,
    Sysno::pkey_mprotect,
    // Keys, mounts, file handles and the page cache are state of the host.
    Sysno::add_key,
    Sysno::request_key,
    Sysno::keyctl,
    Sysno::statmount,
    Sysno::listmount,
    Sysno::name_to_handle_at,
    Sysno::cachestat,
    // A program's own sandbox would also bind the calls that the supervisor injects.
    Sysno::seccomp,
    Sysno::landlock_create_ruleset,
    // Newer than the release that uname(2) reports.
    Sysno::mseal,
    Sysno::map_shadow_stack,
    Sysno::getxattrat,
    Sysno::setxattrat,
    Sysno::listxattrat,
    Sysno::removexattrat,
];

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

/// The sizes of the first and the latest version of `struct clone_args`.
const CLONE_ARGS_BYTES: std::ops::RangeInclusive<u64> = 64..=88;

/// The versions of `struct __user_cap_header_struct` (capget(2)). The first has one set of masks, the others two.
const CAPABILITY_VERSIONS: [i32; 3] = [0x1998_0330, 0x2007_1026, 0x2008_0522];

/// The unsupported calls that have been reported.
#[derive(Default)]
pub(crate) struct Reported(BTreeSet<String>);

impl Kernel {
    /// Refuses the arguments with which a handler must not pass a call through.
    pub fn screen(&mut self, name: Sysno, call: &Syscall) -> Result<(), Errno> {
        let [first, second, ..] = call.arguments;
        match name {
            Sysno::ioctl
                if !IOCTLS.contains(&(second as u32)) && self.is_host_fd(Fd(first as i32)) =>
            {
                Err(Errno(if self.is_open_on_host(Fd(first as i32)) {
                    libc::ENOTTY
                } else {
                    libc::EBADF
                }))
            }
            Sysno::fcntl
                if !FCNTLS.contains(&(second as u32)) && self.is_host_fd(Fd(first as i32)) =>
            {
                Err(self.unsupported(format!("fcntl with command {}", second as i32), libc::EINVAL))
            }
            Sysno::clone => self.screen_clone(u64::from(first as u32 & !(libc::CSIGNAL as u32))),
            Sysno::clone3 => self.screen_clone3(first, second),
            _ => Ok(()),
        }
    }

    fn screen_clone3(&mut self, address: u64, size: u64) -> Result<(), Errno> {
        if !CLONE_ARGS_BYTES.contains(&size) {
            return Err(Errno(libc::EINVAL));
        }
        let bytes = self.read_bytes(address, size as usize)?;
        // The fields after the first version choose the child's pid and cgroup on the host.
        if bytes[*CLONE_ARGS_BYTES.start() as usize..].iter().any(|byte| *byte != 0) {
            return Err(Errno(libc::EPERM));
        }
        let [flags, _, _, _, signal, stack, stack_size] = self.read_words(address)?;
        let is_thread = flags & libc::CLONE_THREAD as u64 != 0;
        if signal > if is_thread { 0 } else { 64 } || (stack == 0) != (stack_size == 0) {
            return Err(Errno(libc::EINVAL));
        }
        self.screen_clone(flags)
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
        // Each process has one table of virtual descriptors.
        if flags & !CLONE_FLAGS != 0 || has(libc::CLONE_THREAD) != has(libc::CLONE_FILES) {
            return Err(self.unsupported(format!("clone with flags {flags:#x}"), libc::EINVAL));
        }
        Ok(())
    }

    /// Reports a call that has neither a rule nor a handler, and returns `ENOSYS`.
    pub fn unknown(&mut self, call: &Syscall) -> Errno {
        self.unsupported(calls::name(call.number), libc::ENOSYS)
    }

    /// Reports, once, that Linux has this call or operation and the simulation does not. Returns the error.
    pub fn unsupported(&mut self, what: String, error: i32) -> Errno {
        let Reported(reported) = &mut self.reported;
        if reported.len() < MAX_REPORTS && !reported.contains(&what) {
            self.observer.on_unsupported(&what);
            reported.insert(what);
        }
        Errno(error)
    }

    /// Fails with `ESRCH` unless this is 0, for the caller, or the id of one of the machine's threads.
    pub fn find_task(&self, id: u64) -> Result<(), Errno> {
        let id = id as i32;
        if id == 0 { Ok(()) } else { self.tasks.thread_by_tid(id).map(drop) }
    }

    /// Passes a call through unless it names another user or group than the machine's, which an ordinary user may not.
    /// The host would say `EINVAL`, because the user namespace knows no others.
    pub fn pass_own_ids(&self, ids: &[u64]) -> SyscallResult {
        let (own, _) = self.sandbox.user();
        let is_other = ids.iter().any(|id| ![own, u32::MAX].contains(&(*id as u32)));
        if is_other && self.sandbox.has_namespaces() {
            return Err(Errno(libc::EPERM));
        }
        Ok(Outcome::PassThrough)
    }

    /// The options of prctl(2) that are not in [`PRCTLS`].
    pub fn prctl(&mut self, call: &Syscall) -> SyscallResult {
        match call.arguments[0] as i32 {
            libc::PR_SET_PDEATHSIG
            | libc::PR_GET_PDEATHSIG
            | libc::PR_SET_CHILD_SUBREAPER
            | libc::PR_GET_CHILD_SUBREAPER => self.prctl_family(call),
            // The supervisor must keep its access to the process's memory, and no other process has any.
            libc::PR_SET_DUMPABLE | libc::PR_SET_PTRACER => Ok(Outcome::Return(0)),
            // A sleep may be as precise as it likes.
            libc::PR_SET_TIMERSLACK => Ok(Outcome::Return(0)),
            libc::PR_GET_TIMERSLACK => Ok(Outcome::Return(crate::time::TIMER_SLACK as i64)),
            libc::PR_SET_MM | libc::PR_SET_SECUREBITS | libc::PR_SET_TSC => Err(Errno(libc::EPERM)),
            // As in a kernel without seccomp; see `OPTIONAL`.
            libc::PR_SET_SECCOMP => Err(Errno(libc::EINVAL)),
            option => Err(self.unsupported(format!("prctl with option {option}"), libc::EINVAL)),
        }
    }

    /// capget(2): no process of a machine has any capability.
    pub fn capget(&mut self, header: u64, data: u64) -> SyscallResult {
        let [first, _, latest] = CAPABILITY_VERSIONS;
        let version = self.read_int(header)?;
        if !CAPABILITY_VERSIONS.contains(&version) {
            self.write_int(header, latest)?;
            return if data == 0 { Ok(Outcome::Return(0)) } else { Err(Errno(libc::EINVAL)) };
        }
        if data != 0 {
            self.find_task(self.read_int(header.wrapping_add(4))? as u64)?;
            self.write_bytes(data, &[0; 24][..if version == first { 12 } else { 24 }])?;
        }
        Ok(Outcome::Return(0))
    }

    /// preadv2(2) and pwritev2(2), as the older call with or without an offset. Their flags are not supported: they
    /// depend on the host's page cache, or would bypass the simulated disk.
    pub fn vectored(&mut self, call: &Syscall, plain: Sysno, at: Sysno) -> SyscallResult {
        let [descriptor, _, _, offset, _, flags] = call.arguments;
        if flags as i32 & !libc::RWF_HIPRI != 0 {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        if plain == Sysno::readv && self.is_host_fd(Fd(descriptor as i32)) {
            return Ok(Outcome::PassThrough);
        }
        let mut older = *call;
        older.number = if offset as i64 == -1 { plain } else { at }.id() as u32;
        self.dispatch(&older)
    }

    /// mknod(2). Landlock confines where the file is created, but a device file would open a device of the host.
    pub fn mknod(&mut self, name: Sysno, call: &Syscall, mode: u64) -> SyscallResult {
        match mode as u32 & libc::S_IFMT {
            libc::S_IFCHR | libc::S_IFBLK => Err(Errno(libc::EPERM)),
            _ => self.change_names(name, call),
        }
    }
}
