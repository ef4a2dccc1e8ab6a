//! The handlers of system calls, and the table that dispatches to them.
//!
//! A handler is named after its call, and takes the arguments of the man page. It copies them in, calls the subsystems,
//! and copies the results out.

mod children;
mod descriptors;
mod disk;
mod futex;
mod hardware;
mod inotify;
mod invoke;
mod ipc;
mod life_cycle;
mod metadata;
mod paths;
mod polling;
mod process;
mod sched;
mod signals;
mod socket;
mod socket_messages;
mod splice;
mod streams;
mod time;
mod timers;

use retrial_trap::{Syscall, is_fault_query};
use syscalls::Sysno;

use crate::{
    abi::arguments::Fd,
    calls::{self, FSTATAT, ON_A_FILE, ON_NAMES},
    errno::Errno,
    kernel::Kernel,
    tasks::ThreadState,
    translation,
    wait::{Outcome, SyscallResult},
};

#[cfg(target_arch = "x86_64")]
use crate::abi::file::AT_FDCWD;

impl Kernel {
    /// Dispatches the call of a thread, which becomes runnable or blocked.
    pub fn handle_call(&mut self, index: usize, call: Syscall) {
        self.tasks.current = index;
        let mut outcome =
            self.dispatch(&call).unwrap_or_else(|Errno(error)| Outcome::Return(-i64::from(error)));
        let (now, thread) = (self.clock.now, &mut self.tasks.threads[index]);
        tracing::trace!(
            at = now,
            thread = thread.virtual_tid,
            call = calls::name(call.number),
            arguments = ?call.arguments,
            ?outcome,
        );
        if let Some(slack) = self.tasks.timer_slack {
            let is_retry = thread.previous_wait.is_some();
            thread.ticks.apply_slack(&call, &mut outcome, is_retry, now, thread.cpu_time, slack);
        }
        thread.state = match outcome {
            Outcome::Block(wait) => ThreadState::Blocked(call, wait),
            outcome => ThreadState::Runnable(call, outcome),
        };
    }

    /// Dispatches a system call of the current thread to its handler. A blocked call is dispatched again whenever it
    /// may be able to complete.
    #[allow(clippy::too_many_lines, reason = "a table: one line for each call")]
    pub fn dispatch(&mut self, call: &Syscall) -> SyscallResult {
        let Some(name) = Sysno::new(call.number as usize) else { return Err(self.unknown(call)) };
        self.begin_call(call);
        if self.sandbox.mounts.is_some() {
            translation::files_to_copy(self.paths(), call)
                .iter()
                .try_for_each(|path| self.metadata().copy_up(path))?;
        }
        if let Some(outcome) = self.continue_sync() {
            return outcome;
        }
        #[cfg(target_arch = "x86_64")]
        if let Some(outcome) = self.dispatch_legacy(name, call) {
            return outcome;
        }
        match name {
            Sysno::futex => self.invoke(Self::futex, call),
            Sysno::clock_gettime => self.invoke(Self::clock_gettime, call),
            Sysno::clock_getres => self.invoke(Self::clock_getres, call),
            Sysno::gettimeofday => self.invoke(Self::gettimeofday, call),
            Sysno::nanosleep => self.invoke(Self::nanosleep, call),
            Sysno::clock_nanosleep => self.invoke(Self::clock_nanosleep, call),
            Sysno::times => self.invoke(Self::times, call),
            Sysno::getrusage => self.invoke(Self::getrusage, call),
            Sysno::sched_yield => self.invoke(Self::sched_yield, call),
            Sysno::sched_getaffinity => self.invoke(Self::sched_getaffinity, call),
            Sysno::sched_setaffinity => self.invoke(Self::sched_setaffinity, call),
            Sysno::getcpu => self.invoke(Self::getcpu, call),
            Sysno::getrandom => self.invoke(Self::getrandom, call),

            Sysno::getpid => self.invoke(Self::getpid, call),
            Sysno::gettid => self.invoke(Self::gettid, call),
            Sysno::getppid => self.invoke(Self::getppid, call),
            Sysno::set_tid_address => self.invoke(Self::set_tid_address, call),
            // These are a new thread's first calls. Intercepting them stops it from running concurrently with its
            // creator.
            Sysno::rt_sigprocmask => self.invoke(Self::rt_sigprocmask, call),
            Sysno::set_robust_list => self.invoke(Self::set_robust_list, call),
            Sysno::get_robust_list => self.invoke(Self::get_robust_list, call),
            Sysno::rseq => Err(Errno(libc::ENOSYS)),
            Sysno::clone => self.invoke(Self::clone, call),
            Sysno::clone3 => self.invoke(Self::clone3, call),
            Sysno::execve => Ok(Outcome::Execve),
            Sysno::exit => Ok(Outcome::ExitThread),
            Sysno::exit_group => Ok(Outcome::ExitGroup),
            Sysno::wait4 => self.invoke(Self::wait4, call),
            Sysno::waitid => self.invoke(Self::waitid, call),
            Sysno::pidfd_open => self.invoke(Self::pidfd_open, call),
            Sysno::getpgid => self.invoke(Self::getpgid, call),
            Sysno::getsid => self.invoke(Self::getsid, call),
            Sysno::setpgid => self.invoke(Self::setpgid, call),
            Sysno::setsid => self.invoke(Self::setsid, call),
            Sysno::getpriority => self.invoke(Self::getpriority, call),
            Sysno::setpriority => self.invoke(Self::setpriority, call),
            Sysno::sched_getscheduler => self.invoke(Self::sched_getscheduler, call),
            Sysno::sched_setscheduler => self.invoke(Self::sched_setscheduler, call),
            Sysno::sched_getparam => self.invoke(Self::sched_getparam, call),
            Sysno::sched_setparam => self.invoke(Self::sched_setparam, call),
            Sysno::sched_getattr => self.invoke(Self::sched_getattr, call),
            Sysno::sched_setattr => self.invoke(Self::sched_setattr, call),
            Sysno::sched_rr_get_interval => self.invoke(Self::sched_rr_get_interval, call),

            Sysno::kill => self.invoke(Self::kill, call),
            Sysno::tkill => self.invoke(Self::tkill, call),
            Sysno::tgkill => self.invoke(Self::tgkill, call),
            Sysno::rt_tgsigqueueinfo => self.invoke(Self::rt_tgsigqueueinfo, call),
            Sysno::rt_sigqueueinfo => self.invoke(Self::rt_sigqueueinfo, call),
            Sysno::pidfd_send_signal => self.invoke(Self::pidfd_send_signal, call),
            Sysno::rt_sigaction => self.invoke(
                |it: &mut Self, signal, new, old, size| {
                    it.rt_sigaction(signal, new, old, size, is_fault_query(call))
                },
                call,
            ),
            Sysno::rt_sigreturn => Ok(self.rt_sigreturn()),
            Sysno::rt_sigpending => self.invoke(Self::rt_sigpending, call),
            Sysno::rt_sigtimedwait => self.invoke(Self::rt_sigtimedwait, call),
            Sysno::rt_sigsuspend => self.invoke(Self::rt_sigsuspend, call),
            Sysno::signalfd4 => self.invoke(Self::signalfd4, call),
            Sysno::setitimer => self.invoke(Self::setitimer, call),
            Sysno::getitimer => self.invoke(Self::getitimer, call),
            Sysno::timer_create => self.invoke(Self::timer_create, call),
            Sysno::timer_settime => self.invoke(Self::timer_settime, call),
            Sysno::timer_gettime => self.invoke(Self::timer_gettime, call),
            Sysno::timer_getoverrun => self.invoke(Self::timer_getoverrun, call),
            Sysno::timer_delete => self.invoke(Self::timer_delete, call),

            Sysno::semget => self.invoke(Self::semget, call),
            Sysno::semop => self.invoke(Self::semop, call),
            Sysno::semtimedop => self.invoke(Self::semtimedop, call),
            Sysno::semctl => self.invoke(Self::semctl, call),
            Sysno::msgget => self.invoke(Self::msgget, call),
            Sysno::msgsnd => self.invoke(Self::msgsnd, call),
            Sysno::msgrcv => self.invoke(Self::msgrcv, call),
            Sysno::msgctl => self.invoke(Self::msgctl, call),
            Sysno::shmget => self.invoke(Self::shmget, call),
            Sysno::shmctl => self.invoke(Self::shmctl, call),
            Sysno::shmat => self.invoke(Self::shmat, call),
            Sysno::shmdt => self.invoke(Self::shmdt, call),

            Sysno::uname => self.invoke(Self::uname, call),
            Sysno::getgroups => self.invoke(Self::getgroups, call),
            Sysno::sysinfo => self.invoke(Self::sysinfo, call),
            Sysno::openat => self.invoke(Self::openat, call),

            Sysno::flock => self.invoke(Self::flock, call),
            Sysno::ftruncate => self.invoke(Self::ftruncate, call),
            Sysno::fallocate => self.invoke(Self::fallocate, call),
            _ if ON_A_FILE.contains(&name) && self.is_host_fd(Fd(call.arguments[0] as i32)) => {
                Ok(Outcome::PassThrough)
            }
            Sysno::prlimit64 if call.arguments[1] as u32 == libc::RLIMIT_NOFILE => {
                self.invoke(Self::prlimit_open_files, call)
            }
            Sysno::prlimit64 if call.arguments[1] as u32 == libc::RLIMIT_CPU => {
                self.invoke(Self::prlimit_cpu, call)
            }
            Sysno::getrlimit => self.invoke(Self::getrlimit, call),
            Sysno::setrlimit => self.invoke(Self::setrlimit, call),
            Sysno::read => self.invoke(Self::read, call),
            Sysno::readv => self.invoke(Self::readv, call),
            Sysno::pread64 => self.invoke(Self::pread64, call),
            Sysno::preadv => self.invoke(Self::preadv, call),
            Sysno::write => self.invoke(Self::write, call),
            Sysno::writev => self.invoke(Self::writev, call),
            Sysno::pwrite64 => self.invoke(Self::pwrite64, call),
            Sysno::pwritev => self.invoke(Self::pwritev, call),
            Sysno::close => self.invoke(Self::close, call),
            Sysno::close_range => self.invoke(Self::close_range, call),
            Sysno::dup => self.invoke(Self::dup, call),
            Sysno::dup3 => self.invoke(Self::dup3, call),
            Sysno::fcntl => self.invoke(Self::fcntl, call),
            Sysno::ioctl => self.invoke(Self::ioctl, call),
            Sysno::fstat => self.invoke(Self::fstat, call),
            FSTATAT => self.invoke(Self::fstatat, call),
            Sysno::readlinkat => self.invoke(Self::readlinkat, call),
            Sysno::faccessat => self.invoke(Self::faccessat, call),
            Sysno::faccessat2 => self.invoke(Self::faccessat2, call),
            Sysno::chdir => self.invoke(Self::chdir, call),
            Sysno::getcwd => self.invoke(Self::getcwd, call),
            Sysno::statx => self.invoke(Self::statx, call),
            Sysno::statfs => self.invoke(Self::statfs, call),
            Sysno::fstatfs => self.invoke(Self::fstatfs, call),
            Sysno::fchmod => self.invoke(Self::fchmod, call),
            Sysno::fchmodat => self.invoke(Self::fchmodat, call),
            Sysno::fchown => self.invoke(Self::fchown, call),
            Sysno::fchownat => self.invoke(Self::fchownat, call),
            Sysno::utimensat => self.invoke(Self::utimensat, call),
            Sysno::getdents64 => self.invoke(Self::getdents64, call),
            Sysno::lseek => self.invoke(Self::lseek, call),
            Sysno::pipe2 => self.invoke(Self::pipe2, call),
            Sysno::eventfd2 => self.invoke(Self::eventfd2, call),
            Sysno::timerfd_create => self.invoke(Self::timerfd_create, call),
            Sysno::timerfd_settime => self.invoke(Self::timerfd_settime, call),
            Sysno::timerfd_gettime => self.invoke(Self::timerfd_gettime, call),
            Sysno::inotify_init1 => self.invoke(Self::inotify_init1, call),
            Sysno::inotify_add_watch => self.invoke(Self::inotify_add_watch, call),
            Sysno::inotify_rm_watch => self.invoke(Self::inotify_rm_watch, call),
            Sysno::sendfile => self.invoke(Self::sendfile, call),
            Sysno::fsync | Sysno::fdatasync => self.invoke(Self::fsync, call),
            Sysno::sync | Sysno::syncfs => self.sync_all(name == Sysno::syncfs),
            Sysno::copy_file_range => self.invoke(Self::copy_file_range, call),
            Sysno::mmap => self.invoke(Self::mmap, call),
            Sysno::msync => self.invoke(Self::msync, call),

            Sysno::epoll_create1 => self.invoke(Self::epoll_create1, call),
            Sysno::epoll_ctl => self.invoke(Self::epoll_ctl, call),
            Sysno::epoll_pwait => self.invoke(Self::epoll_pwait, call),
            Sysno::epoll_pwait2 => self.invoke(Self::epoll_pwait2, call),
            Sysno::ppoll => self.invoke(Self::ppoll, call),
            Sysno::pselect6 => self.invoke(Self::pselect6, call),

            Sysno::socket => self.invoke(Self::socket, call),
            Sysno::socketpair => self.invoke(Self::socketpair, call),
            Sysno::bind => self.invoke(Self::bind, call),
            Sysno::listen => self.invoke(Self::listen, call),
            Sysno::accept => self.invoke(Self::accept, call),
            Sysno::accept4 => self.invoke(Self::accept4, call),
            Sysno::connect => self.invoke(Self::connect, call),
            Sysno::getsockname => self.invoke(Self::getsockname, call),
            Sysno::getpeername => self.invoke(Self::getpeername, call),
            Sysno::getsockopt => self.invoke(Self::getsockopt, call),
            Sysno::setsockopt => self.invoke(Self::setsockopt, call),
            Sysno::shutdown => self.invoke(Self::shutdown, call),
            Sysno::sendto => self.invoke(Self::sendto, call),
            Sysno::recvfrom => self.invoke(Self::recvfrom, call),
            Sysno::sendmsg => self.invoke(Self::sendmsg, call),
            Sysno::recvmsg => self.invoke(Self::recvmsg, call),
            Sysno::sendmmsg => self.invoke(Self::sendmmsg, call),
            Sysno::recvmmsg => self.invoke(Self::recvmmsg, call),
            Sysno::splice => self.invoke(Self::splice, call),
            _ if ON_NAMES.contains(&name) => self.change_names(call),
            _ => self.dispatch_rare(name, call),
        }
    }

    /// Dispatches the legacy calls that x86-64 has and newer architectures lack.
    #[cfg(target_arch = "x86_64")]
    fn dispatch_legacy(&mut self, name: Sysno, call: &Syscall) -> Option<SyscallResult> {
        Some(match name {
            Sysno::time => self.invoke(Self::time, call),
            Sysno::fork | Sysno::vfork => self.fork(name == Sysno::vfork),
            Sysno::getpgrp => self.getpgid(0),
            Sysno::alarm => self.invoke(Self::alarm, call),
            Sysno::pause => Ok(self.pause()),
            Sysno::signalfd => {
                self.invoke(|it: &mut Self, fd, set, size| it.signalfd4(fd, set, size, 0), call)
            }
            Sysno::open => {
                self.invoke(|it: &mut Self, path, flags| it.openat(AT_FDCWD, path, flags), call)
            }
            Sysno::stat => {
                self.invoke(|it: &mut Self, path, to| it.fstatat(AT_FDCWD, path, to, 0), call)
            }
            Sysno::readlink => self.invoke(
                |it: &mut Self, path, to, size| it.readlinkat(AT_FDCWD, path, to, size),
                call,
            ),
            Sysno::lstat => self.invoke(
                |it: &mut Self, path, to| it.fstatat(AT_FDCWD, path, to, libc::AT_SYMLINK_NOFOLLOW),
                call,
            ),
            Sysno::access => {
                self.invoke(|it: &mut Self, path, mode| it.faccessat(AT_FDCWD, path, mode), call)
            }
            Sysno::chmod => {
                self.invoke(|it: &mut Self, path, mode| it.fchmodat(AT_FDCWD, path, mode), call)
            }
            Sysno::chown => self.invoke(
                |it: &mut Self, path, uid, gid| it.fchownat(AT_FDCWD, path, uid, gid, 0),
                call,
            ),
            Sysno::lchown => self.invoke(
                |it: &mut Self, path, uid, gid| {
                    it.fchownat(AT_FDCWD, path, uid, gid, libc::AT_SYMLINK_NOFOLLOW)
                },
                call,
            ),
            Sysno::creat => self.invoke(
                |it: &mut Self, path| it.openat(AT_FDCWD, path, libc::O_WRONLY | libc::O_CREAT),
                call,
            ),
            Sysno::dup2 => self.invoke(|it: &mut Self, from, to| it.dup2(from, to, 0), call),
            Sysno::pipe => self.invoke(|it: &mut Self, fds| it.pipe2(fds, 0), call),
            Sysno::eventfd => self.invoke(|it: &mut Self, value| it.eventfd2(value, 0), call),
            Sysno::inotify_init => self.inotify_init1(0),
            Sysno::epoll_create => self.invoke(Self::epoll_create, call),
            Sysno::epoll_wait => self.invoke(Self::epoll_pwait, call),
            Sysno::poll => self.invoke(Self::poll, call),
            Sysno::select => self.invoke(Self::select, call),
            _ => return None,
        })
    }

    /// Handles the calls that the table does not dispatch: rare ones that need little or no state.
    fn dispatch_rare(&mut self, name: Sysno, call: &Syscall) -> SyscallResult {
        let [first, second, third, ..] = call.arguments;
        match name {
            Sysno::execveat => Ok(Outcome::Execve),
            Sysno::prctl => self.invoke(Self::prctl, call),
            Sysno::personality => Err(Errno(libc::EPERM)),
            Sysno::prlimit64 => self.find_task(first as i32).and(Err(Errno(libc::EPERM))),
            Sysno::setuid | Sysno::setgid => Self::keep_ids(&[first]),
            Sysno::setreuid | Sysno::setregid => Self::keep_ids(&[first, second]),
            Sysno::setresuid | Sysno::setresgid => Self::keep_ids(&[first, second, third]),
            Sysno::capget => self.invoke(Self::capget, call),
            // All of a machine's I/O has the default priority.
            Sysno::ioprio_get | Sysno::ioprio_set => Ok(Outcome::Return(0)),

            Sysno::setxattr | Sysno::removexattr => self.invoke(Self::setxattr, call),
            Sysno::lsetxattr | Sysno::lremovexattr => self.invoke(Self::lsetxattr, call),
            Sysno::fsetxattr | Sysno::fremovexattr => self.invoke(Self::fsetxattr, call),
            Sysno::fchmodat2 => self.invoke(Self::fchmodat2, call),
            Sysno::mknodat => self.mknod(call, third),
            Sysno::preadv2 => self.vectored(call, Sysno::readv, Sysno::preadv),
            Sysno::pwritev2 => self.vectored(call, Sysno::writev, Sysno::pwritev),
            // As for a file that cannot be spliced. Callers then read and write.
            Sysno::tee | Sysno::vmsplice => Err(Errno(libc::EINVAL)),
            // These are intercepted only for virtual descriptors, none of which is a regular file.
            Sysno::readahead => self.object(Fd(first as i32)).and(Err(Errno(libc::EINVAL))),
            Sysno::sync_file_range => self.object(Fd(first as i32)).and(Err(Errno(libc::ESPIPE))),

            #[cfg(target_arch = "x86_64")]
            Sysno::utime => self.invoke(Self::utime, call),
            #[cfg(target_arch = "x86_64")]
            Sysno::utimes => {
                self.invoke(|it: &mut Self, path, times| it.futimesat(AT_FDCWD, path, times), call)
            }
            #[cfg(target_arch = "x86_64")]
            Sysno::futimesat => self.invoke(Self::futimesat, call),
            #[cfg(target_arch = "x86_64")]
            Sysno::mknod => self.mknod(call, second),
            // As on a processor without shadow stacks, AMX and CPUID faulting.
            #[cfg(target_arch = "x86_64")]
            Sysno::arch_prctl => Err(Errno(libc::EINVAL)),
            _ => Err(self.unknown(call)),
        }
    }

    /// Reports a call that has neither a rule nor a handler, and returns `ENOSYS`.
    fn unknown(&mut self, call: &Syscall) -> Errno {
        self.reporter.unsupported(calls::name(call.number), libc::ENOSYS)
    }

    /// preadv2(2) and pwritev2(2), as the older call with or without an offset. Their flags are not supported: they
    /// depend on the host's page cache, or would bypass the simulated disk.
    fn vectored(&mut self, call: &Syscall, plain: Sysno, at: Sysno) -> SyscallResult {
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
    fn mknod(&mut self, call: &Syscall, mode: u64) -> SyscallResult {
        match mode as u32 & libc::S_IFMT {
            libc::S_IFCHR | libc::S_IFBLK => Err(Errno(libc::EPERM)),
            _ => self.change_names(call),
        }
    }
}
