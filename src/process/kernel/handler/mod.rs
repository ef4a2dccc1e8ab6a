//! The handlers of system calls, and the table that dispatches to them.
//!
//! A handler is named after its call, and takes the arguments of the man page. It copies them in, calls the subsystems,
//! and copies the results out.

mod children;
mod descriptors;
mod futex;
mod inotify;
mod invoke;
mod ipc;
mod life_cycle;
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
mod untyped;

use retrial_trap::{Syscall, is_fault_query};
use syscalls::Sysno;

use crate::{
    abi::arguments::Fd,
    calls::{self, FSTATAT, ON_A_FILE, ON_NAMES},
    errno::Errno,
    kernel::Kernel,
    metadata::FileRef,
    policy::{FCNTLS, IOCTLS},
    tasks::ThreadState,
    wait::{Outcome, SyscallResult},
};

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
    pub(crate) fn dispatch(&mut self, call: &Syscall) -> SyscallResult {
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
            Sysno::futex => self.invoke(Self::futex, call),
            Sysno::clock_gettime => self.invoke(Self::clock_gettime, call),
            Sysno::clock_getres => self.invoke(Self::clock_getres, call),
            Sysno::gettimeofday => self.invoke(Self::gettimeofday, call),
            Sysno::nanosleep => self.invoke(Self::nanosleep, call),
            Sysno::clock_nanosleep => self.invoke(Self::clock_nanosleep, call),
            Sysno::times => self.invoke(Self::times, call),
            Sysno::getrusage => self.invoke(Self::getrusage, call),
            Sysno::sched_yield => self.invoke(Self::sched_yield, call),
            Sysno::sched_getaffinity => self.sched_getaffinity(call),
            Sysno::sched_setaffinity => self.invoke(Self::sched_setaffinity, call),
            Sysno::getcpu => self.getcpu(call),
            Sysno::getrandom => self.getrandom(call),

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
            Sysno::shmat | Sysno::shmdt => self.screen_shm(name),

            Sysno::uname => self.uname(call),
            Sysno::getgroups => self.getgroups(call),
            Sysno::sysinfo => self.sysinfo(call),
            Sysno::openat => self.open(FileRef::at(call, call.arguments[2])),

            Sysno::flock => self.invoke(Self::flock, call),
            Sysno::ftruncate if self.is_host_fd(Fd(call.arguments[0] as i32)) => {
                self.ftruncate(call)
            }
            Sysno::fallocate if self.is_host_fd(Fd(call.arguments[0] as i32)) => {
                self.fallocate(call)
            }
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
            Sysno::fsync | Sysno::fdatasync => self.fsync(call),
            Sysno::sync | Sysno::syncfs => self.sync_all(name == Sysno::syncfs),
            Sysno::copy_file_range => self.invoke(Self::copy_file_range, call),
            Sysno::mmap => self.mmap(call),
            Sysno::msync => self.msync(call),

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
            _ if ON_NAMES.contains(&name) => self.change_names(name, call),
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
        let [first, second, third, fourth, ..] = call.arguments;
        let link = FileRef::path(first, libc::AT_SYMLINK_NOFOLLOW);
        match name {
            Sysno::execveat => Ok(Outcome::Execve),
            Sysno::prctl => self.invoke(Self::prctl, call),
            Sysno::personality => Err(Errno(libc::EPERM)),
            Sysno::prlimit64 => self.find_task(first as i32).and(Err(Errno(libc::EPERM))),
            Sysno::setuid | Sysno::setgid => self.pass_own_ids(&[first]),
            Sysno::setreuid | Sysno::setregid => self.pass_own_ids(&[first, second]),
            Sysno::setresuid | Sysno::setresgid => self.pass_own_ids(&[first, second, third]),
            Sysno::capget => self.invoke(Self::capget, call),
            // All of a machine's I/O has the default priority.
            Sysno::ioprio_get | Sysno::ioprio_set => Ok(Outcome::Return(0)),

            Sysno::setxattr | Sysno::removexattr => self.change_metadata(FileRef::path(first, 0)),
            Sysno::lsetxattr | Sysno::lremovexattr => self.change_metadata(link),
            Sysno::fsetxattr | Sysno::fremovexattr => {
                self.change_metadata(FileRef::descriptor(first))
            }
            Sysno::fchmodat2 => self.chmod(FileRef::at(call, fourth), third),
            Sysno::mknodat => self.mknod(name, call, third),
            Sysno::preadv2 => self.vectored(call, Sysno::readv, Sysno::preadv),
            Sysno::pwritev2 => self.vectored(call, Sysno::writev, Sysno::pwritev),
            // As for a file that cannot be spliced. Callers then read and write.
            Sysno::tee | Sysno::vmsplice => Err(Errno(libc::EINVAL)),
            // These are intercepted only for virtual descriptors, none of which is a regular file.
            Sysno::ftruncate | Sysno::readahead => {
                self.object(Fd(first as i32)).and(Err(Errno(libc::EINVAL)))
            }
            Sysno::fallocate | Sysno::sync_file_range => {
                self.object(Fd(first as i32)).and(Err(Errno(libc::ESPIPE)))
            }

            #[cfg(target_arch = "x86_64")]
            Sysno::utime | Sysno::utimes => {
                self.utimes(FileRef::path(first, 0), second, name == Sysno::utimes)
            }
            #[cfg(target_arch = "x86_64")]
            Sysno::futimesat => self.utimes(FileRef::at(call, 0), third, true),
            #[cfg(target_arch = "x86_64")]
            Sysno::mknod => self.mknod(name, call, second),
            // As on a processor without shadow stacks, AMX and CPUID faulting.
            #[cfg(target_arch = "x86_64")]
            Sysno::arch_prctl => Err(Errno(libc::EINVAL)),
            _ => Err(self.unknown(call)),
        }
    }

    /// Refuses the arguments with which a handler must not pass a call through.
    fn screen(&mut self, name: Sysno, call: &Syscall) -> Result<(), Errno> {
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
            _ => Ok(()),
        }
    }

    /// Reports a call that has neither a rule nor a handler, and returns `ENOSYS`.
    fn unknown(&mut self, call: &Syscall) -> Errno {
        self.unsupported(calls::name(call.number), libc::ENOSYS)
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
    fn mknod(&mut self, name: Sysno, call: &Syscall, mode: u64) -> SyscallResult {
        match mode as u32 & libc::S_IFMT {
            libc::S_IFCHR | libc::S_IFBLK => Err(Errno(libc::EPERM)),
            _ => self.change_names(name, call),
        }
    }
}
