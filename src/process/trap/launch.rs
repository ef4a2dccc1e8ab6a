//! Forks a child, sandboxes it, installs the seccomp filter and executes the program.

use std::{
    ffi::{CString, OsStr, OsString},
    io,
    mem::MaybeUninit,
    os::{
        fd::{AsRawFd, BorrowedFd, OwnedFd, RawFd},
        unix::{ffi::OsStrExt, net::UnixStream},
    },
    path::{Path, PathBuf},
    ptr,
};

use landlock::{
    ABI, AccessFs, CompatLevel, Compatible, PathBeneath, PathFd, Ruleset, RulesetAttr,
    RulesetCreatedAttr, RulesetError,
};
use rustix::{
    net::{
        RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
        SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
    },
    process::{PidfdFlags, Signal, pidfd_open, pidfd_send_signal},
};

use crate::{
    Filter, Pid,
    filter::{Instruction, REPORT},
};

/// Disables address space layout randomisation (personality(2)).
const SAME_ADDRESSES: libc::c_ulong = libc::ADDR_NO_RANDOMIZE as libc::c_ulong;

/// `RLIMIT_STACK`. It is fixed because the kernel derives the address space layout from it.
const STACK_BYTES: u64 = 8 << 20;

/// A program to start, and its limits.
#[derive(Clone, Debug)]
pub struct Launch<'a> {
    /// The file to execute.
    pub program: &'a Path,
    /// `argv`, including the program's name.
    pub arguments: &'a [OsString],
    /// The complete environment. Nothing is inherited.
    pub environment: &'a [(OsString, OsString)],
    /// The working directory.
    pub directory: &'a Path,
    /// The only directories and files that the program may write to. Enforced if the kernel has Landlock (Linux 5.13).
    pub writable: &'a [PathBuf],
    /// The limit on the size of a file, in bytes (`RLIMIT_FSIZE`).
    pub largest_file: u64,
    /// Selects the system calls to intercept.
    pub filter: &'a Filter,
}

/// The parent's handles for a started program.
pub(crate) struct Launched {
    pub process: Pid,
    /// The seccomp notification descriptor.
    pub listener: OwnedFd,
    /// False if address space layout randomisation could not be disabled.
    pub has_same_addresses: bool,
    pub handle: OwnedFd,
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
    rights: Option<OwnedFd>,
    filter: Vec<Instruction>,
    open_files: u64,
    largest_file: u64,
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

fn text(text: &OsStr) -> io::Result<CString> {
    CString::new(text.as_bytes()).map_err(io::Error::from)
}

impl Launch<'_> {
    /// Starts the process. Its first intercepted call is the `execve` of the program.
    pub(crate) fn start(&self) -> io::Result<Launched> {
        let (output, program_output) = io::pipe()?;
        let (answer, report) = UnixStream::pair()?;
        let arguments: io::Result<_> = self.arguments.iter().map(|one| text(one)).collect();
        let environment = self.environment.iter().map(|(name, value)| {
            let mut pair = name.clone();
            pair.push("=");
            pair.push(value);
            text(&pair)
        });
        let prepared = Prepared {
            program: text(self.program.as_os_str())?,
            arguments: Pointers::new(arguments?),
            environment: Pointers::new(environment.collect::<io::Result<_>>()?),
            directory: text(self.directory.as_os_str())?,
            input: open_null()?,
            output: program_output.into(),
            report,
            rights: rights(self.writable).map_err(io::Error::other)?,
            filter: self.filter.compile(),
            open_files: u64::from(self.filter.first_kept),
            largest_file: self.largest_file,
        };
        // SAFETY: the child calls only async-signal-safe functions, as required after `fork` in a multithreaded
        // program: system calls, on memory that was prepared beforehand.
        let process = match unsafe { libc::fork() } {
            -1 => return Err(io::Error::last_os_error()),
            // SAFETY: this is the child, and everything was prepared before.
            0 => unsafe { prepared.become_program() },
            process => process,
        };
        let handle = handle_of(process)?;
        drop(prepared);
        let (listener, has_same_addresses) =
            take_listener(&answer).inspect_err(|_| kill(&handle))?;
        Ok(Launched { process, listener, has_same_addresses, handle, output: output.into() })
    }
}

/// Builds a Landlock ruleset that allows writes only below these paths; `None` if the kernel lacks Landlock.
fn rights(writable: &[PathBuf]) -> Result<Option<OwnedFd>, RulesetError> {
    let writes = AccessFs::from_write(ABI::V3);
    let mut rules = Ruleset::default()
        .set_compatibility(CompatLevel::BestEffort)
        .handle_access(writes)?
        .create()?;
    for path in writable {
        // A path that does not exist cannot be written either.
        let Ok(opened) = PathFd::new(path) else { continue };
        let allowed = if path.is_dir() { writes } else { writes & AccessFs::from_file(ABI::V3) };
        rules = rules.add_rule(PathBeneath::new(opened, allowed))?;
    }
    Ok(rules.into())
}

/// Converts a result of -1 to the current `errno`.
fn check(result: libc::c_int) -> Result<(), i32> {
    // SAFETY: the pointer is to this thread's `errno`.
    if result == -1 { Err(unsafe { *libc::__errno_location() }) } else { Ok(()) }
}

impl Prepared {
    /// Installs the filter and executes the program.
    ///
    /// # Safety
    /// Must be called only in the child of a `fork`.
    unsafe fn become_program(&self) -> ! {
        // SAFETY: all pointers are to memory of `self`, and all calls are system calls.
        unsafe {
            let has_same_addresses = match self.set_up() {
                Ok(has_same_addresses) => has_same_addresses,
                Err(error) => {
                    tell(self.report.as_raw_fd(), -error, None);
                    libc::_exit(127);
                }
            };
            // The filter allows `sendmsg` only on this descriptor.
            libc::dup3(self.report.as_raw_fd(), REPORT, libc::O_CLOEXEC);
            let mut filter = libc::sock_fprog {
                len: self.filter.len() as u16,
                filter: self.filter.as_ptr().cast_mut(),
            };
            // `WAIT_KILLABLE_RECV` keeps signals from interrupting an intercepted call: the supervisor decides that.
            let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER
                | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
                // Older kernels otherwise enable a slow speculation mitigation for filtered processes.
                | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
            let filter = &raw mut filter;
            let mode = libc::SECCOMP_SET_MODE_FILTER;
            let listener = libc::syscall(libc::SYS_seccomp, mode, flags, filter);
            if listener < 0 {
                tell(REPORT, -*libc::__errno_location(), None);
                libc::_exit(127);
            }
            tell(REPORT, i32::from(has_same_addresses), Some(listener as RawFd));
            let arguments = &self.arguments.list;
            let environment = &self.environment.list;
            libc::execve(self.program.as_ptr(), arguments.as_ptr(), environment.as_ptr());
            libc::_exit(127)
        }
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
            for (resource, limit) in [
                (libc::RLIMIT_STACK, STACK_BYTES),
                (libc::RLIMIT_NOFILE, self.open_files),
                (libc::RLIMIT_FSIZE, self.largest_file),
                (libc::RLIMIT_CORE, 0),
            ] {
                let limit = libc::rlimit { rlim_cur: limit, rlim_max: limit };
                check(libc::setrlimit(resource, &limit))?;
            }
            // The Rust runtime ignores `SIGPIPE`, and the program would inherit that.
            libc::signal(libc::SIGPIPE, libc::SIG_DFL);
            let mut none: libc::sigset_t = std::mem::zeroed();
            libc::sigemptyset(&raw mut none);
            check(libc::sigprocmask(libc::SIG_SETMASK, &none, ptr::null_mut()))?;
            check(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))?;
            if let Some(rights) = &self.rights {
                let call = libc::SYS_landlock_restrict_self;
                check(libc::syscall(call, rights.as_raw_fd(), 0) as libc::c_int)?;
            }
            Ok(libc::personality(SAME_ADDRESSES) != -1)
        }
    }
}

/// Sends the parent a status and optionally a descriptor. If that fails, the parent sees the socket close.
///
/// # Safety
/// Both descriptors must be open.
unsafe fn tell(report: RawFd, number: i32, descriptor: Option<RawFd>) {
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
    let _ = sendmsg(report, &[io::IoSlice::new(&number)], &mut control, SendFlags::empty());
}

#[allow(clippy::disallowed_methods, reason = "a real program's stdin is the real /dev/null")]
pub(crate) fn open_null() -> io::Result<OwnedFd> {
    Ok(std::fs::File::open("/dev/null")?.into())
}

/// Receives the child's seccomp listener, and whether address space layout randomisation is disabled.
fn take_listener(answer: &UnixStream) -> io::Result<(OwnedFd, bool)> {
    let mut number = [0; 4];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let flags = RecvFlags::CMSG_CLOEXEC;
    let received = recvmsg(answer, &mut [io::IoSliceMut::new(&mut number)], &mut control, flags)?;
    let number = i32::from_ne_bytes(number);
    if received.bytes != 4 {
        return Err(io::Error::other("the child exited before it could execute the program"));
    }
    if number < 0 {
        let error = io::Error::from_raw_os_error(-number);
        let needed = "Linux 5.19, and a container that allows it";
        return Err(io::Error::other(format!(
            "its system calls cannot be intercepted ({error}): this needs {needed}"
        )));
    }
    let descriptors = control.drain().filter_map(|message| match message {
        RecvAncillaryMessage::ScmRights(descriptors) => Some(descriptors),
        _ => None,
    });
    let listener = descriptors.flatten().next();
    let listener = listener.ok_or_else(|| io::Error::other("the new process sent no listener"))?;
    Ok((listener, number == 1))
}

/// Opens a pidfd, which refers to the process even if its pid is reused (pidfd_open(2)).
pub(crate) fn handle_of(process: Pid) -> io::Result<OwnedFd> {
    let process = rustix::process::Pid::from_raw(process);
    let process = process.ok_or_else(|| io::Error::other("0 is not a valid pid"))?;
    Ok(pidfd_open(process, PidfdFlags::empty())?)
}

/// Sends `SIGKILL`. Does nothing if the process has already exited.
pub(crate) fn kill(process: &OwnedFd) {
    let _ = pidfd_send_signal(process, Signal::KILL);
}
