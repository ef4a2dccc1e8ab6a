//! Which system calls pass through to the host kernel, and which are intercepted for [`crate::handler`].

use retrial_trap::{Filter, Rule, Syscall};
use syscalls::Sysno;

use crate::{FileCall, descriptors::FIRST_VIRTUAL_FD, policy};

/// Builds the rules of the seccomp filter. A call that is in no list is intercepted, and fails with `ENOSYS` if it has
/// no handler; see [`policy`]. With `has_disk`, so is every call that changes a file or makes it durable. With
/// `has_file_observer`, so is every call that changes one; see [`crate::file_changes`].
pub(crate) fn filter(has_disk: bool, has_file_observer: bool, has_namespaces: bool) -> Filter {
    let mut rules: Vec<_> =
        policy::GUARDS.iter().map(|(call, rule)| (call.id() as u32, *rule)).collect();
    // The other commands concern locks, or need the state of a virtual descriptor.
    rules.push((Sysno::fcntl.id() as u32, Rule::InterceptUnless(1, &[libc::F_GETFD as u32])));
    if has_disk || has_file_observer {
        rules.extend(OTHER_WRITES.iter().map(|(call, rule)| (call.id() as u32, *rule)));
    } else {
        rules
            .extend(WRITES.iter().map(|call| (call.id() as u32, Rule::InterceptVirtualOrStdio(0))));
    }
    if has_disk {
        // sync_file_range(2) is left out, because it makes nothing durable.
        rules.push((Sysno::msync.id() as u32, Rule::InterceptIfSet(2, libc::MS_SYNC as u32)));
    } else {
        rules.extend(SYNCS.iter().map(|call| (call.id() as u32, Rule::InterceptVirtual(0))));
    }
    for (calls, rule) in [
        (PASS_THROUGH, Rule::Allow),
        (ON_NAMESPACES, if has_namespaces { Rule::Allow } else { Rule::Intercept }),
        (ON_A_DESCRIPTOR, Rule::InterceptVirtualOrStdio(0)),
        (ON_A_FILE, Rule::InterceptVirtual(0)),
        (UNSUPPORTED, Rule::Errno(libc::ENOSYS as u16)),
        (policy::OPTIONAL, Rule::Errno(libc::ENOSYS as u16)),
        (policy::PRIVILEGED, Rule::Errno(libc::EPERM as u16)),
        #[cfg(target_arch = "x86_64")]
        (PASS_THROUGH_ON_X86, Rule::Allow),
    ] {
        rules.extend(calls.iter().map(|call| (call.id() as u32, rule)));
    }
    Filter { rules, first_virtual_fd: FIRST_VIRTUAL_FD as u32 }
}

/// Passed through, for the reason above each group. [`policy::GUARDS`] limits the arguments of some.
const PASS_THROUGH: &[Sysno] = &[
    // The caller's own memory. Its layout repeats because address space layout randomisation is off.
    Sysno::mmap,
    Sysno::munmap,
    Sysno::mprotect,
    Sysno::mremap,
    Sysno::madvise,
    Sysno::fadvise64,
    Sysno::brk,
    Sysno::msync,
    Sysno::mincore,
    Sysno::mlock,
    Sysno::mlock2,
    Sysno::munlock,
    Sysno::mlockall,
    Sysno::munlockall,
    Sysno::membarrier,
    Sysno::memfd_create,
    // The caller's own attributes, which no call here can take from the host or show to another process.
    Sysno::rt_sigaction,
    Sysno::sigaltstack,
    Sysno::prctl,
    Sysno::personality,
    Sysno::fchdir,
    Sysno::umask,
    Sysno::copy_file_range,
    // Attributes of files, which are only read.
    Sysno::fgetxattr,
    Sysno::flistxattr,
    // The caller's credentials, which `PR_SET_NO_NEW_PRIVS` keeps it from raising.
    Sysno::setgroups,
    Sysno::capset,
    // Constants of Linux, and the caller's own limits.
    Sysno::sched_get_priority_max,
    Sysno::sched_get_priority_min,
    Sysno::prlimit64,
    Sysno::getrlimit,
    Sysno::setrlimit,
    Sysno::restart_syscall,
];

#[cfg(target_arch = "x86_64")]
const PASS_THROUGH_ON_X86: &[Sysno] = &[Sysno::arch_prctl];

/// These only read attributes of files and the ids of the user. The host has the right answer if the program has its own
/// namespaces; otherwise see [`crate::translation`].
pub(crate) const ON_NAMESPACES: &[Sysno] = &[
    Sysno::getxattr,
    Sysno::lgetxattr,
    Sysno::listxattr,
    Sysno::llistxattr,
    Sysno::getuid,
    Sysno::geteuid,
    Sysno::getgid,
    Sysno::getegid,
    Sysno::getresuid,
    Sysno::getresgid,
    Sysno::setfsuid,
    Sysno::setfsgid,
];

/// Changes of files by their names. They never block, and Landlock and the read-only mounts confine them, so they are
/// passed through. Modification times and a simulated disk take note of them on the way.
pub(crate) const ON_NAMES: &[Sysno] = &[
    Sysno::truncate,
    Sysno::mkdirat,
    Sysno::unlinkat,
    Sysno::renameat,
    Sysno::renameat2,
    Sysno::linkat,
    Sysno::symlinkat,
    #[cfg(target_arch = "x86_64")]
    Sysno::mkdir,
    #[cfg(target_arch = "x86_64")]
    Sysno::rmdir,
    #[cfg(target_arch = "x86_64")]
    Sysno::unlink,
    #[cfg(target_arch = "x86_64")]
    Sysno::rename,
    #[cfg(target_arch = "x86_64")]
    Sysno::link,
    #[cfg(target_arch = "x86_64")]
    Sysno::symlink,
];

/// What changes an open file, besides [`WRITES`].
const OTHER_WRITES: &[(Sysno, Rule)] = &[
    (Sysno::ftruncate, Rule::Intercept),
    (Sysno::fallocate, Rule::Intercept),
    (Sysno::copy_file_range, Rule::Intercept),
    (Sysno::mmap, Rule::InterceptIfSet(3, libc::MAP_SHARED as u32)),
];

/// Intercepted if the first argument is a virtual descriptor or a standard stream.
const ON_A_DESCRIPTOR: &[Sysno] = &[Sysno::read, Sysno::readv, Sysno::close, Sysno::fcntl];

/// fstatat(2), whose name depends on the architecture.
#[cfg(target_arch = "x86_64")]
pub(crate) const FSTATAT: Sysno = Sysno::newfstatat;
#[cfg(target_arch = "aarch64")]
pub(crate) const FSTATAT: Sysno = Sysno::fstatat;

/// Intercepted only if the first argument is a virtual descriptor.
pub(crate) const ON_A_FILE: &[Sysno] = &[
    Sysno::lseek,
    Sysno::pread64,
    Sysno::preadv,
    Sysno::ftruncate,
    Sysno::fallocate,
    Sysno::readahead,
    Sysno::sync_file_range,
];

/// Free calls: they block only to open a FIFO, take no virtual time and do not end the thread's turn, so the fast path in `trap` may
/// handle them in the process itself. An interpreter makes thousands of them at start-up.
const FREE: &[Sysno] = &[
    Sysno::getpid,
    Sysno::rt_sigaction,
    Sysno::rt_sigreturn,
    Sysno::openat,
    FSTATAT,
    Sysno::fstat,
    Sysno::statx,
    Sysno::getdents64,
    Sysno::readlinkat,
    Sysno::faccessat,
    Sysno::faccessat2,
    Sysno::chdir,
    Sysno::getcwd,
    #[cfg(target_arch = "x86_64")]
    Sysno::access,
    #[cfg(target_arch = "x86_64")]
    Sysno::readlink,
    #[cfg(target_arch = "x86_64")]
    Sysno::stat,
    #[cfg(target_arch = "x86_64")]
    Sysno::lstat,
];

pub(crate) fn is_free(number: u32) -> bool {
    FREE.iter().chain(ON_NAMES).any(|call| call.id() as u32 == number)
}

/// The last two apply only to regular files.
pub(crate) const WRITES: &[Sysno] = &[Sysno::write, Sysno::writev, Sysno::pwrite64, Sysno::pwritev];
const SYNCS: &[Sysno] = &[Sysno::fsync, Sysno::fdatasync];

/// Returns what a call does to the file in its first argument; `None` unless it is a part of writing one.
pub(crate) fn on_file(number: u32) -> Option<FileCall> {
    match Sysno::new(number as usize)? {
        call if SYNCS.contains(&call) => Some(FileCall::Syncing),
        Sysno::ioctl | Sysno::fcntl | Sysno::fchmod | Sysno::fchown => Some(FileCall::Control),
        Sysno::ftruncate | Sysno::fallocate => Some(FileCall::BeforeWrite),
        call => WRITES.contains(&call).then_some(FileCall::BeforeWrite),
    }
}

/// These fail with `ENOSYS`. They cannot be emulated in virtual time, and programs can do without them.
const UNSUPPORTED: &[Sysno] = &[
    Sysno::io_uring_setup,
    Sysno::io_uring_enter,
    Sysno::io_uring_register,
    Sysno::perf_event_open,
    Sysno::userfaultfd,
    Sysno::bpf,
    Sysno::openat2,
];

/// Returns the name of a call, for messages.
pub(crate) fn name(number: u32) -> String {
    Sysno::new(number as usize).map_or_else(|| number.to_string(), |call| call.name().to_owned())
}

/// True if this call site may make no-op calls; see [`crate::noop`].
pub(crate) fn may_be_noop(call: &Syscall) -> bool {
    let wakes = call.arguments[1] as i32 == libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
    let number = call.number as i32;
    number == Sysno::gettid.id() || number == Sysno::futex.id() && wakes
}
