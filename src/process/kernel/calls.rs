//! The system call table: which calls pass through to the host kernel, and which handler emulates each of the others.

use retrial_trap::{Filter, Rule, Syscall};
use syscalls::Sysno;

use crate::{
    FileCall,
    errno::Errno,
    kernel::{Kernel, Outcome},
    metadata::FileRef,
    policy,
};

/// The preferred numbers of virtual descriptors, which this crate emulates, start here; see [`crate::numbers`]. The
/// value leaves room below `FD_SETSIZE` (1024), the limit of select(2).
pub(crate) const FIRST_VIRTUAL_FD: i32 = 600;

/// Builds the rules of the seccomp filter. A call that is in no list is intercepted, and fails with `ENOSYS` if it has
/// no handler; see [`policy`]. With `has_disk`, so is every call that changes a file or makes it durable. With
/// `has_file_observer`, so is every call that changes one; see [`crate::file_changes`].
pub(crate) fn filter(has_disk: bool, has_file_observer: bool) -> Filter {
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
    Sysno::getxattr,
    Sysno::lgetxattr,
    Sysno::fgetxattr,
    Sysno::listxattr,
    Sysno::llistxattr,
    Sysno::flistxattr,
    // The caller's credentials, which its user namespace fixes and `PR_SET_NO_NEW_PRIVS` keeps it from raising.
    Sysno::getuid,
    Sysno::geteuid,
    Sysno::getgid,
    Sysno::getegid,
    Sysno::getresuid,
    Sysno::getresgid,
    Sysno::setfsuid,
    Sysno::setfsgid,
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

/// Changes of files by their names. They never block, and Landlock and the read-only mounts confine them, so they are
/// passed through. Modification times and a simulated disk take note of them on the way.
const ON_NAMES: &[Sysno] = &[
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
const FSTATAT: Sysno = Sysno::newfstatat;
#[cfg(target_arch = "aarch64")]
const FSTATAT: Sysno = Sysno::fstatat;

/// Intercepted only if the first argument is a virtual descriptor.
const ON_A_FILE: &[Sysno] = &[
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

impl Kernel {
    /// Dispatches a system call of the current thread to its handler. A blocked call is dispatched again whenever it
    /// may be able to complete.
    #[allow(clippy::too_many_lines, reason = "a table: one line for each call")]
    pub(crate) fn dispatch(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let Some(name) = Sysno::new(call.number as usize) else { return Err(self.unknown(call)) };
        self.begin_call(call);
        if let Some(outcome) = self.continue_sync() {
            return outcome;
        }
        self.screen(name, call)?;
        #[cfg(target_arch = "x86_64")]
        if let Some(outcome) = self.dispatch_legacy(name, call) {
            return outcome;
        }
        match name {
            Sysno::futex => self.futex(call),
            Sysno::clock_gettime => self.clock_gettime(call),
            Sysno::clock_getres => self.clock_getres(call),
            Sysno::gettimeofday => self.gettimeofday(call),
            Sysno::nanosleep => self.nanosleep(call),
            Sysno::clock_nanosleep => self.clock_nanosleep(call),
            Sysno::times => self.times(call),
            Sysno::getrusage => self.getrusage(call),
            Sysno::sched_yield => Ok(self.sched_yield()),
            Sysno::sched_getaffinity => self.sched_getaffinity(call),
            Sysno::sched_setaffinity => self.sched_setaffinity(call),
            Sysno::getcpu => self.getcpu(call),
            Sysno::getrandom => self.getrandom(call),

            Sysno::getpid => Ok(Outcome::Return(self.process().virtual_pid.into())),
            Sysno::gettid => Ok(Outcome::Return(self.thread().virtual_tid.into())),
            Sysno::getppid => Ok(Outcome::Return(self.getppid())),
            Sysno::set_tid_address => self.set_tid_address(call),
            // These are a new thread's first calls. Intercepting them stops it from running concurrently with its
            // creator.
            Sysno::rt_sigprocmask => Ok(self.rt_sigprocmask(call)),
            Sysno::set_robust_list => self.set_robust_list(call),
            Sysno::get_robust_list => self.get_robust_list(call),
            Sysno::rseq => Err(Errno(libc::ENOSYS)),
            Sysno::clone => self.clone_process(call),
            Sysno::clone3 => self.clone3(call),
            Sysno::execve => Ok(Outcome::Execve),
            Sysno::exit => Ok(Outcome::ExitThread),
            Sysno::exit_group => Ok(Outcome::ExitGroup),
            Sysno::wait4 => self.wait4(call),
            Sysno::waitid => self.waitid(call),
            Sysno::pidfd_open => self.pidfd_open(call),
            Sysno::getpgid => self.getpgid(call.arguments[0]),
            Sysno::getsid => self.getsid(call.arguments[0]),
            Sysno::setpgid => self.setpgid(call),
            Sysno::setsid => self.setsid(),
            Sysno::getpriority => self.getpriority(call),
            Sysno::setpriority => self.setpriority(call),
            Sysno::sched_getscheduler => self.sched_getscheduler(call),
            Sysno::sched_setscheduler => self.sched_setscheduler(call),
            Sysno::sched_getparam => self.sched_getparam(call),
            Sysno::sched_setparam => self.sched_setparam(call),
            Sysno::sched_getattr => self.sched_getattr(call),
            Sysno::sched_setattr => self.sched_setattr(call),
            Sysno::sched_rr_get_interval => self.sched_rr_get_interval(call),

            Sysno::kill => self.kill(call),
            Sysno::tkill => self.tkill(call),
            Sysno::tgkill => self.tgkill(call, None),
            Sysno::rt_tgsigqueueinfo => self.tgkill(call, Some(call.arguments[3])),
            Sysno::rt_sigqueueinfo => self.rt_sigqueueinfo(call),
            Sysno::pidfd_send_signal => self.pidfd_send_signal(call),
            Sysno::rt_sigaction => self.rt_sigaction(call),
            Sysno::rt_sigreturn => Ok(self.rt_sigreturn()),
            Sysno::rt_sigpending => self.rt_sigpending(call),
            Sysno::rt_sigtimedwait => self.rt_sigtimedwait(call),
            Sysno::rt_sigsuspend => self.rt_sigsuspend(call),
            Sysno::signalfd4 => self.signalfd(call, call.arguments[3]),
            Sysno::setitimer => self.setitimer(call),
            Sysno::getitimer => self.getitimer(call),
            Sysno::timer_create => self.timer_create(call),
            Sysno::timer_settime => self.timer_settime(call),
            Sysno::timer_gettime => self.timer_gettime(call),
            Sysno::timer_getoverrun => self.timer_getoverrun(call),
            Sysno::timer_delete => self.timer_delete(call),

            Sysno::uname => self.uname(call),
            Sysno::getgroups => self.getgroups(call),
            Sysno::sysinfo => self.sysinfo(call),
            Sysno::openat => self.open(FileRef::at(call, call.arguments[2])),

            Sysno::flock if self.is_host_fd(call.arguments[0]) => self.flock(call),
            Sysno::ftruncate if self.is_host_fd(call.arguments[0]) => self.ftruncate(call),
            Sysno::fallocate if self.is_host_fd(call.arguments[0]) => self.fallocate(call),
            _ if ON_A_FILE.contains(&name) && self.is_host_fd(call.arguments[0]) => {
                Ok(Outcome::PassThrough)
            }
            Sysno::prlimit64 if call.arguments[1] as u32 == libc::RLIMIT_NOFILE => {
                self.prlimit_open_files(call)
            }
            Sysno::prlimit64 if call.arguments[1] as u32 == libc::RLIMIT_CPU => {
                self.cpu_limit(call.arguments[0], call.arguments[2], call.arguments[3])
            }
            Sysno::getrlimit => self.cpu_limit(0, 0, call.arguments[1]),
            Sysno::setrlimit => self.cpu_limit(0, call.arguments[1], 0),
            Sysno::read | Sysno::readv => self.read(call),
            Sysno::pread64 | Sysno::preadv => self.pread(call),
            Sysno::write | Sysno::writev | Sysno::pwrite64 | Sysno::pwritev => self.write(call),
            Sysno::close => self.close(call),
            Sysno::close_range => self.close_range(call),
            Sysno::dup => self.dup(call),
            Sysno::dup3 => self.dup3(call),
            Sysno::fcntl => self.fcntl(call),
            Sysno::ioctl => self.ioctl(call),
            Sysno::fstat => self.stat(FileRef::descriptor(call.arguments[0]), call.arguments[1]),
            FSTATAT => self.stat(FileRef::at(call, call.arguments[3]), call.arguments[2]),
            Sysno::readlinkat => self.readlink(FileRef::at(call, 0), &call.arguments[2..]),
            Sysno::faccessat => self.access(FileRef::at(call, 0), call.arguments[2]),
            Sysno::faccessat2 => {
                self.access(FileRef::at(call, call.arguments[3]), call.arguments[2])
            }
            Sysno::chdir => self.chdir(call),
            Sysno::getcwd => self.getcwd(call),
            Sysno::statx => self.statx(call),
            Sysno::statfs => self.statfs(FileRef::path(call.arguments[0], 0), call.arguments[1]),
            Sysno::fstatfs => {
                self.statfs(FileRef::descriptor(call.arguments[0]), call.arguments[1])
            }
            Sysno::fchmod => self.chmod(FileRef::descriptor(call.arguments[0]), call.arguments[1]),
            Sysno::fchmodat => self.chmod(FileRef::at(call, 0), call.arguments[2]),
            Sysno::fchown => {
                self.chown(FileRef::descriptor(call.arguments[0]), &call.arguments[1..])
            }
            Sysno::fchownat => {
                self.chown(FileRef::at(call, call.arguments[4]), &call.arguments[2..])
            }
            Sysno::utimensat => self.utimensat(call),
            Sysno::getdents64 => self.getdents(call),
            Sysno::lseek => self.lseek(call),
            Sysno::pipe2 => self.pipe(call, call.arguments[1]),
            Sysno::eventfd2 => self.eventfd(call, call.arguments[1]),
            Sysno::timerfd_create => self.timerfd_create(call),
            Sysno::timerfd_settime => self.timerfd_settime(call),
            Sysno::timerfd_gettime => self.timerfd_gettime(call),
            Sysno::inotify_init1 => self.inotify_init(call.arguments[0]),
            Sysno::inotify_add_watch => self.inotify_add_watch(call),
            Sysno::inotify_rm_watch => self.inotify_rm_watch(call),
            Sysno::sendfile => self.sendfile(call),
            Sysno::fsync | Sysno::fdatasync => self.fsync(call),
            Sysno::sync | Sysno::syncfs => self.sync_all(name == Sysno::syncfs),
            Sysno::copy_file_range => self.copy_file_range(call),
            Sysno::mmap => self.mmap(call),
            Sysno::msync => self.msync(call),

            Sysno::epoll_create1 => self.epoll_create(call.arguments[0]),
            Sysno::epoll_ctl => self.epoll_ctl(call),
            Sysno::epoll_pwait => self.epoll_wait(call),
            Sysno::epoll_pwait2 => self.epoll_pwait2(call),
            Sysno::ppoll => self.ppoll(call),
            Sysno::pselect6 => self.pselect(call),

            Sysno::socket => self.socket(call),
            Sysno::socketpair => self.socketpair(call),
            Sysno::bind => self.bind(call),
            Sysno::listen => self.listen(call),
            Sysno::accept => self.accept(call, 0),
            Sysno::accept4 => self.accept(call, call.arguments[3]),
            Sysno::connect => self.connect(call),
            Sysno::getsockname => self.getsockname(call),
            Sysno::getpeername => self.getpeername(call),
            Sysno::getsockopt => self.getsockopt(call),
            Sysno::setsockopt => self.setsockopt(call),
            Sysno::shutdown => self.shutdown(call),
            Sysno::sendto => self.sendto(call),
            Sysno::recvfrom => self.recvfrom(call),
            Sysno::sendmsg => self.sendmsg(call),
            Sysno::recvmsg => self.recvmsg(call),
            Sysno::sendmmsg => self.sendmmsg(call),
            Sysno::recvmmsg => self.recvmmsg(call),
            Sysno::splice => self.splice(call),
            _ if ON_NAMES.contains(&name) => self.change_names(name, call),
            _ => self.dispatch_ipc(name, call).unwrap_or_else(|| self.dispatch_rare(name, call)),
        }
    }

    /// Dispatches the legacy calls that x86-64 has and newer architectures lack.
    #[cfg(target_arch = "x86_64")]
    fn dispatch_legacy(&mut self, name: Sysno, call: &Syscall) -> Option<Result<Outcome, Errno>> {
        Some(match name {
            Sysno::time => self.time(call),
            Sysno::fork | Sysno::vfork => self.fork(name == Sysno::vfork),
            Sysno::getpgrp => self.getpgid(0),
            Sysno::alarm => self.alarm(call),
            Sysno::pause => Ok(self.pause()),
            Sysno::signalfd => self.signalfd(call, 0),
            Sysno::open => self.open(FileRef::path(call.arguments[0], call.arguments[1] as i32)),
            Sysno::stat => self.stat(FileRef::path(call.arguments[0], 0), call.arguments[1]),
            Sysno::readlink => {
                self.readlink(FileRef::path(call.arguments[0], 0), &call.arguments[1..])
            }
            Sysno::lstat => {
                let link = FileRef::path(call.arguments[0], libc::AT_SYMLINK_NOFOLLOW);
                self.stat(link, call.arguments[1])
            }
            Sysno::access => self.access(FileRef::path(call.arguments[0], 0), call.arguments[1]),
            Sysno::chmod => self.chmod(FileRef::path(call.arguments[0], 0), call.arguments[1]),
            Sysno::chown => self.chown(FileRef::path(call.arguments[0], 0), &call.arguments[1..]),
            Sysno::lchown => {
                let link = FileRef::path(call.arguments[0], libc::AT_SYMLINK_NOFOLLOW);
                self.chown(link, &call.arguments[1..])
            }
            Sysno::creat => {
                self.open(FileRef::path(call.arguments[0], libc::O_WRONLY | libc::O_CREAT))
            }
            Sysno::dup2 => self.dup2(call, 0),
            Sysno::pipe => self.pipe(call, 0),
            Sysno::eventfd => self.eventfd(call, 0),
            Sysno::inotify_init => self.inotify_init(0),
            Sysno::epoll_create if call.arguments[0] as i32 <= 0 => Err(Errno(libc::EINVAL)),
            Sysno::epoll_create => self.epoll_create(0),
            Sysno::epoll_wait => self.epoll_wait(call),
            Sysno::poll => self.poll(call),
            Sysno::select => self.select(call),
            _ => return None,
        })
    }
}
