//! Forks a child, sandboxes it, installs the seccomp filter and executes the program.

use std::{
    ffi::{CString, OsString},
    io,
    mem::MaybeUninit,
    os::{
        fd::{AsRawFd, BorrowedFd, OwnedFd, RawFd},
        unix::net::UnixStream,
    },
    path::{Path, PathBuf},
    ptr,
};

use rustix::{
    net::{
        RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
        SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
    },
    process::{PidfdFlags, Signal, pidfd_open, pidfd_send_signal},
};

use crate::{
    Filter, Pid, Root,
    confinement::Confinement,
    ffi::{c_string, check},
    filter::{Instruction, REPORT_FD, REPORT_FLAGS},
    namespaces::{Failure, PreparedRoot},
};

/// Disables address space layout randomisation (personality(2)).
const NO_ASLR: libc::c_ulong = libc::ADDR_NO_RANDOMIZE as libc::c_ulong;

/// `RLIMIT_STACK`. It is fixed because the kernel derives the address space layout from it.
const STACK_BYTES: u64 = 8 << 20;

/// `RLIMIT_NPROC`. It is set only in a user namespace, where it does not count the user's other threads.
const MAX_TASKS: u64 = 4096;

/// `_LINUX_CAPABILITY_VERSION_3` (capset(2)).
const CAPABILITY_VERSION: u32 = 0x2008_0522;

/// The highest signal number.
const LAST_SIGNAL: libc::c_int = 64;

/// A failed set-up is reported as `-(errno + STEP * n)`, where `n` counts the steps of the [`Root`] from 1.
const STEP: i32 = 4096;

/// A program to start, and its limits.
#[derive(Clone, Debug)]
pub struct Launch<'a> {
    /// The file to execute.
    pub program: &'a Path,
    /// `argv`, including the program's name.
    pub arguments: &'a [OsString],
    /// The complete environment. Nothing is inherited.
    pub environment: &'a [(OsString, OsString)],
    /// Its file system, to which all other paths refer; `None` for the host's.
    pub root: Option<&'a Root>,
    /// The working directory.
    pub directory: &'a Path,
    /// The only directories and files that the program may write to. Enforced if the kernel has Landlock (Linux 5.13).
    pub writable: &'a [PathBuf],
    /// The limit on the size of a file, in bytes (`RLIMIT_FSIZE`).
    pub max_file_bytes: u64,
    /// Selects the system calls to intercept.
    pub filter: &'a Filter,
}

/// What the host has granted a program.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Features {
    /// Docker forbids disabling address space layout randomisation.
    pub is_aslr_disabled: bool,
    /// From Linux 5.19, only a fatal signal interrupts an intercepted call.
    pub has_killable_waits: bool,
}

/// The parent's handles for a started program.
pub(crate) struct Launched {
    pub process: Pid,
    /// The seccomp notification descriptor.
    pub listener: OwnedFd,
    pub features: Features,
    pub pidfd: OwnedFd,
    /// The read end of the program's stdout and stderr, held so that the pipe stays open. Writes are intercepted and
    /// never reach it.
    pub output: OwnedFd,
}

/// Everything that the child needs, built before the fork because the child must not allocate.
struct Prepared {
    program: CString,
    arguments: Pointers,
    environment: Pointers,
    directory: CString,
    input: OwnedFd,
    output: OwnedFd,
    /// The socket on which the child sends its listener or an error.
    report: UnixStream,
    root: Option<PreparedRoot>,
    confinement: Option<Confinement>,
    filter: Vec<Instruction>,
    max_file_bytes: u64,
}

/// C strings with a null-terminated array of pointers to them, as execve(2) takes.
struct Pointers {
    _texts: Vec<CString>,
    list: Vec<*const libc::c_char>,
}

impl Pointers {
    fn new(texts: Vec<CString>) -> Self {
        let mut list: Vec<_> = texts.iter().map(|text| text.as_ptr()).collect();
        list.push(ptr::null());
        Pointers { _texts: texts, list }
    }
}

impl Launch<'_> {
    /// Starts the process. Its first intercepted call is the `execve` of the program.
    pub(crate) fn start(&self, filter: &[Instruction]) -> io::Result<Launched> {
        let (output, program_output) = io::pipe()?;
        let (socket, report) = UnixStream::pair()?;
        let arguments: io::Result<_> = self.arguments.iter().map(|one| c_string(one)).collect();
        let environment = self.environment.iter().map(|(name, value)| {
            let mut pair = name.clone();
            pair.push("=");
            pair.push(value);
            c_string(&pair)
        });
        let prepared = Prepared {
            program: c_string(self.program.as_os_str())?,
            arguments: Pointers::new(arguments?),
            environment: Pointers::new(environment.collect::<io::Result<_>>()?),
            directory: c_string(self.directory.as_os_str())?,
            input: open_null()?,
            output: program_output.into(),
            report,
            root: self.root.map(Root::prepare).transpose()?,
            confinement: Confinement::new(self.writable)?,
            filter: filter.to_vec(),
            max_file_bytes: self.max_file_bytes,
        };
        // SAFETY: the child calls only async-signal-safe functions, as required after `fork` in a multithreaded
        // program: system calls, on memory that was prepared beforehand.
        let process = match unsafe { libc::fork() } {
            -1 => return Err(io::Error::last_os_error()),
            // SAFETY: this is the child, and everything was prepared before.
            0 => unsafe { prepared.exec() },
            process => process,
        };
        let handle = open_pidfd(process)?;
        drop(prepared);
        let (listener, features) = take_listener(&socket, self.root).inspect_err(|_| {
            kill(&handle);
            wait_for_exit(process);
        })?;
        Ok(Launched { process, listener, features, pidfd: handle, output: output.into() })
    }
}

impl Prepared {
    /// Installs the filter and executes the program.
    ///
    /// # Safety
    /// Must be called only in the child of a `fork`.
    unsafe fn exec(&self) -> ! {
        // SAFETY: all pointers are to memory of `self`, and all calls are system calls.
        unsafe {
            let is_aslr_disabled = match self.enter_root().and_then(|()| self.set_up()) {
                Ok(is_aslr_disabled) => is_aslr_disabled,
                Err(error) => {
                    report_to_parent(self.report.as_raw_fd(), -error, None);
                    libc::_exit(127);
                }
            };
            libc::dup3(self.report.as_raw_fd(), REPORT_FD, libc::O_CLOEXEC);
            let mut filter = libc::sock_fprog {
                len: self.filter.len() as u16,
                filter: self.filter.as_ptr().cast_mut(),
            };
            // Without `SPEC_ALLOW`, older kernels enable a slow speculation mitigation for filtered processes.
            let flags =
                libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
            let killable = flags | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
            let filter = &raw mut filter;
            let mode = libc::SECCOMP_SET_MODE_FILTER;
            let mut listener = libc::syscall(libc::SYS_seccomp, mode, killable, filter);
            let features = i32::from(is_aslr_disabled) | i32::from(listener >= 0) << 1;
            if listener < 0 {
                listener = libc::syscall(libc::SYS_seccomp, mode, flags, filter);
            }
            if listener < 0 {
                report_to_parent(REPORT_FD, -*libc::__errno_location(), None);
                libc::_exit(127);
            }
            report_to_parent(REPORT_FD, features, Some(listener as RawFd));
            let arguments = &self.arguments.list;
            let environment = &self.environment.list;
            libc::execve(self.program.as_ptr(), arguments.as_ptr(), environment.as_ptr());
            libc::_exit(127)
        }
    }

    /// Fixes the umask, and enters the program's namespaces.
    fn enter_root(&self) -> Result<(), i32> {
        // SAFETY: the call takes no pointers.
        unsafe { libc::umask(0o022) };
        let encode = |(error, step): Failure| error + STEP * step.map_or(0, |step| step as i32 + 1);
        self.root.as_ref().map_or(Ok(()), PreparedRoot::enter).map_err(encode)
    }

    /// Sets up the process before the filter is installed, since it would intercept some of these calls. Returns
    /// whether address space layout randomisation was disabled, which Docker forbids by default.
    unsafe fn set_up(&self) -> Result<bool, i32> {
        // SAFETY: all pointers are to live memory, and all calls are system calls.
        unsafe {
            // Terminal signals should reach only the supervisor, and the program should die with it.
            check(libc::setsid())?;
            check(libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL))?;
            check(libc::chdir(self.directory.as_ptr()))?;
            check(libc::dup2(self.input.as_raw_fd(), 0))?;
            check(libc::dup2(self.output.as_raw_fd(), 1))?;
            check(libc::dup2(self.output.as_raw_fd(), 2))?;
            // These depend on the host's memory, or on the caller. A lower hard limit of the host remains.
            for (resource, wanted) in [
                (libc::RLIMIT_CPU, libc::RLIM_INFINITY),
                (libc::RLIMIT_DATA, libc::RLIM_INFINITY),
                (libc::RLIMIT_RSS, libc::RLIM_INFINITY),
                (libc::RLIMIT_AS, libc::RLIM_INFINITY),
                (libc::RLIMIT_LOCKS, libc::RLIM_INFINITY),
                (libc::RLIMIT_RTTIME, libc::RLIM_INFINITY),
                (libc::RLIMIT_NPROC, if self.root.is_some() { MAX_TASKS } else { u64::MAX }),
                (libc::RLIMIT_SIGPENDING, 1024),
                (libc::RLIMIT_MEMLOCK, 64 << 10),
                (libc::RLIMIT_MSGQUEUE, 0),
                (libc::RLIMIT_NICE, 0),
                (libc::RLIMIT_RTPRIO, 0),
            ] {
                let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
                check(libc::getrlimit(resource, &raw mut limit))?;
                limit.rlim_max = limit.rlim_max.min(wanted);
                limit.rlim_cur = limit.rlim_max;
                check(libc::setrlimit(resource, &limit))?;
            }
            for (resource, limit) in [
                (libc::RLIMIT_STACK, STACK_BYTES),
                (libc::RLIMIT_FSIZE, self.max_file_bytes),
                (libc::RLIMIT_CORE, 0),
            ] {
                let limit = libc::rlimit { rlim_cur: limit, rlim_max: limit };
                check(libc::setrlimit(resource, &limit))?;
            }
            let (rlim_cur, rlim_max) = crate::OPEN_FILES;
            check(libc::setrlimit(libc::RLIMIT_NOFILE, &libc::rlimit { rlim_cur, rlim_max }))?;
            // Descriptors and ignored signals survive execve(2). The C library would not reset its own two signals.
            let flags = libc::CLOSE_RANGE_CLOEXEC;
            check(libc::syscall(libc::SYS_close_range, 3, u32::MAX, flags) as libc::c_int)?;
            let default = [0_u64; 4];
            for signal in 1..=LAST_SIGNAL {
                libc::syscall(libc::SYS_rt_sigaction, signal, default.as_ptr(), 0_usize, 8_usize);
            }
            let mut none: libc::sigset_t = std::mem::zeroed();
            libc::sigemptyset(&raw mut none);
            check(libc::sigprocmask(libc::SIG_SETMASK, &none, ptr::null_mut()))?;
            if crate::HAS_VIRTUAL_TSC {
                // Only an emulated kernel, such as gVisor, refuses this. The counter is then the host's.
                libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV, 0, 0, 0);
            }
            check(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))?;
            if let Some(confinement) = &self.confinement {
                confinement.enforce()?;
            }
            // Outside of a user namespace, root's programs would keep its capabilities. `PR_SET_NO_NEW_PRIVS` keeps
            // execve(2) from granting them again.
            let (header, none) = ([CAPABILITY_VERSION, 0], [0_u32; 6]);
            if self.root.is_none() {
                // Even an attempt to grant them clears the personality, so the bounding set goes too. Other users may
                // not change theirs, and need not.
                let mut capability: libc::c_ulong = 0;
                while libc::prctl(libc::PR_CAPBSET_DROP, capability, 0, 0, 0) == 0 {
                    capability += 1;
                }
                check(
                    libc::syscall(libc::SYS_capset, header.as_ptr(), none.as_ptr()) as libc::c_int
                )?;
            }
            Ok(libc::personality(NO_ASLR) != -1)
        }
    }
}

/// Sends the parent a status and optionally a descriptor. If that fails, the parent sees the socket close.
///
/// # Safety
/// Both descriptors must be open.
unsafe fn report_to_parent(report: RawFd, number: i32, descriptor: Option<RawFd>) {
    // SAFETY: the caller guarantees that both are open.
    let (report, descriptor) = unsafe {
        (
            BorrowedFd::borrow_raw(report),
            descriptor.map(|descriptor| [BorrowedFd::borrow_raw(descriptor)]),
        )
    };
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if let Some(descriptor) = &descriptor {
        control.push(SendAncillaryMessage::ScmRights(descriptor));
    }
    let number = number.to_ne_bytes();
    let _ = sendmsg(
        report,
        &[io::IoSlice::new(&number)],
        &mut control,
        SendFlags::from_bits_retain(REPORT_FLAGS),
    );
}

#[allow(clippy::disallowed_methods, reason = "a real program's stdin is the real /dev/null")]
fn open_null() -> io::Result<OwnedFd> {
    Ok(std::fs::File::open("/dev/null")?.into())
}

/// Receives a number, and the descriptor that was sent with it.
pub(crate) fn receive_fd(socket: &UnixStream) -> io::Result<(i32, Option<OwnedFd>)> {
    let mut number = [0; 4];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let flags = RecvFlags::CMSG_CLOEXEC;
    let received = recvmsg(socket, &mut [io::IoSliceMut::new(&mut number)], &mut control, flags)?;
    if received.bytes != 4 {
        return Err(io::Error::other("the child exited before it could execute the program"));
    }
    let descriptor = control.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
        _ => None,
    });
    Ok((i32::from_ne_bytes(number), descriptor))
}

/// Receives the child's seccomp listener.
fn take_listener(socket: &UnixStream, root: Option<&Root>) -> io::Result<(OwnedFd, Features)> {
    let (number, listener) = receive_fd(socket)?;
    if number < 0 {
        let error = io::Error::from_raw_os_error(-number % STEP);
        let step = usize::try_from(-number / STEP - 1).ok();
        if let Some(step) = root.zip(step).and_then(|(root, step)| root.steps.get(step)) {
            return Err(io::Error::other(format!("its root cannot be built: {step:?}: {error}")));
        }
        let needed =
            "Linux 5.15, a container that allows it, and a stack limit (ulimit -Hs) of 8 MiB";
        return Err(io::Error::other(format!(
            "system calls cannot be intercepted ({error}): this needs {needed}"
        )));
    }
    let listener = listener.ok_or_else(|| io::Error::other("the new process sent no listener"))?;
    Ok((
        listener,
        Features { is_aslr_disabled: number & 1 != 0, has_killable_waits: number & 2 != 0 },
    ))
}

/// Opens a pidfd, which refers to the process even if its pid is reused (pidfd_open(2)).
pub(crate) fn open_pidfd(process: Pid) -> io::Result<OwnedFd> {
    let process = rustix::process::Pid::from_raw(process);
    let process = process.ok_or_else(|| io::Error::other("0 is not a valid pid"))?;
    Ok(pidfd_open(process, PidfdFlags::empty())?)
}

/// Sends `SIGKILL`. Does nothing if the process has already exited.
pub(crate) fn kill(process: &OwnedFd) {
    let _ = pidfd_send_signal(process, Signal::KILL);
}

/// Reaps a child that has exited or has been killed.
pub(crate) fn wait_for_exit(process: Pid) {
    // SAFETY: the status pointer may be null.
    unsafe { libc::waitpid(process, ptr::null_mut(), 0) };
}
