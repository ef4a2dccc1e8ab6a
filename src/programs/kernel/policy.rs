//! What keeps the table in [`crate::calls`] closed: limits on arguments, refusals, and the answer to unknown calls.
//!
//! A call reaches the host only if a list in [`crate::calls`] names it or its handler passes it through. Some of those calls
//! are many calls in one, so [`GUARDS`] lists the operations that may pass. Any call that is not mentioned anywhere
//! fails with `ENOSYS`, and is reported.

use retrial_trap::Rule;
use syscalls::Sysno;

/// The requests of ioctl(2) that read or change only the state of the descriptor. Others control terminals, devices and
/// file systems of the host, even through a descriptor that is open for reading.
pub(crate) const IOCTLS: &[u32] =
    &[libc::FIONREAD as u32, libc::FIONBIO as u32, libc::FIOCLEX as u32, libc::FIONCLEX as u32];

/// Requests that fail with `ENOTTY` because no file of a machine is a terminal. isatty(3) makes them for every file
/// that some runtimes open, so the filter answers them itself.
const TERMINAL_QUERIES: &[u32] = &[libc::TCGETS as u32, libc::TIOCGWINSZ as u32];

/// The commands of fcntl(2) that send no signal. `F_SETOWN`, `F_SETLEASE` and `F_NOTIFY` make the host signal a process
/// in real time, and the first takes any pid.
pub(crate) const FCNTLS: &[u32] = &[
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
    // RocksDB gives the lifetime of its files.
    linux_raw_sys::general::F_SET_RW_HINT,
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

/// Rules on arguments, which precede the lists in [`crate::calls`].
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
