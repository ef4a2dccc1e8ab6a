//! The public types: the program to run, how it ended, and the observer of its I/O.

use std::{
    ffi::OsString,
    fs::File,
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use retrial_env::{Address, BoxFuture, Stream};

use crate::MachineDisk;

/// What a machine's file system is made of, besides [`Program::directory`].
#[derive(Clone, Debug)]
pub struct MachineFiles {
    /// The host's directory for the machine's `/tmp`, home and the like. It is created if it is missing, and must not
    /// be inside [`Program::directory`].
    pub private: PathBuf,
    /// The host's directory whose content the working directory starts with. It is never changed.
    pub source: Option<PathBuf>,
    /// The names in the source that a listing of the working directory omits. They can still be opened.
    pub unlisted: Vec<OsString>,
    /// Variables of the caller, such as `PATH`. The program gets as much of them as it needs.
    pub inherited: Vec<(OsString, OsString)>,
    /// Further read-only files, by machine path. One in `/etc` appears only if it replaces a file of the host, and any
    /// other must be in `/retrial`. Without namespaces there are none.
    pub provided: Vec<(String, Vec<u8>)>,
    /// Further read-only directories, each with its machine path in `/retrial` and its path on the host.
    pub attached: Vec<(PathBuf, PathBuf)>,
    /// Records the host's files that the program uses.
    pub dependencies: Option<crate::Dependencies>,
}

/// A program that a machine runs.
#[derive(Clone, Debug)]
pub struct Program {
    /// The file to execute: a path, or a name that is looked up in `PATH`.
    pub file: PathBuf,
    /// Its arguments, without `argv[0]`.
    pub arguments: Vec<String>,
    /// Its environment. It overrides `HOME`, `USER` and [`MachineFiles::inherited`].
    pub environment: Vec<(OsString, OsString)>,
    /// The host's directory that stores what it writes below its working directory.
    pub directory: PathBuf,
    /// The rest of its machine's file system.
    pub files: MachineFiles,
    /// The host name of its machine.
    pub host: String,
    /// The simulated disk behind its files. Without one, writes and syncs are not intercepted, and never fail.
    pub disk: Option<MachineDisk>,
    /// How late an event loop that ticks without work may be woken.
    pub timer_slack: Option<Duration>,
}

/// How a program ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Termination {
    /// It exited with this code.
    Exited(i32),
    /// It was killed by this signal, such as 11 (`SIGSEGV`).
    Killed(i32),
    /// It exited after a shutdown was requested with `SIGTERM`.
    ShutDown,
    /// It could not be started, or exceeded a limit. The message says why.
    Failed(String),
}

/// One of a program's output streams.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Output {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
}

/// The virtual pid and thread id of a writer to stdout or stderr; 0 if unknown.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[allow(missing_docs)]
pub struct Writer {
    pub process: i32,
    pub thread: i32,
}

/// A pending timeout of a thread that is sleeping or blocked on a futex.
#[derive(Clone, Copy, Debug)]
pub struct Timer {
    /// The time since the thread was created.
    pub thread_age: Duration,
    /// The time since it blocked.
    pub elapsed: Duration,
    /// The time until its timeout.
    pub remaining: Duration,
    /// True for a plain sleep, false if another thread can wake it.
    pub is_sleep: bool,
}

/// The files that a program can write, while it is stopped. Paths below its first working directory are relative to that,
/// and no path depends on the host.
pub trait Files {
    /// True if the program has this file open for writing.
    fn is_open(&self, path: &Path) -> bool;

    /// Opens a regular file for reading, without following any symbolic link.
    ///
    /// # Errors
    /// Fails if there is no such file, or if it is not the machine's own.
    fn read(&self, path: &Path) -> io::Result<File>;
}

/// What happens to a file.
#[derive(Clone, Copy, Debug)]
pub enum FileChange<'c> {
    /// It is about to be opened for writing, truncated, renamed, replaced or removed. All of its earlier changes have
    /// been shown. It need not exist.
    Imminent,
    /// It is about to be opened for reading. It need not exist.
    Read,
    /// It may have been created, written, truncated or removed.
    Written(&'c FileWrites),
    /// It has been renamed to this. It may be a directory.
    Renamed(&'c Path),
}

/// How a file may have changed since it was last shown.
#[derive(Clone, Default, Debug)]
pub struct FileWrites {
    /// Its other bytes are the same, unless they are beyond its former end.
    pub ranges: Vec<Range<u64>>,
    /// True if it was written with `O_APPEND`.
    pub appends: bool,
    /// True if it has been mapped for writing, so that it may change at any time without being shown.
    pub is_mapped: bool,
}

impl FileWrites {
    /// Returns the writes that replace a whole file.
    pub fn whole() -> Self {
        FileWrites { ranges: std::iter::once(0..u64::MAX).collect(), ..FileWrites::default() }
    }

    /// True if all of the former content was discarded.
    pub fn is_whole(&self) -> bool {
        self.ranges.contains(&(0..u64::MAX))
    }
}

/// What a thread is doing to a file. Writes and syncs end a turn only on a simulated disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileCall {
    /// Nothing.
    None,
    /// It is about to write to one, or to change its length.
    BeforeWrite,
    /// It is in a write that has not returned yet.
    Writing,
    /// It is in a sync that has not returned yet.
    Syncing,
    /// It is about to read or set the attributes or locks of an open one.
    Control,
    /// It is about to write to another one than the last. Its turn need not have ended.
    Switching,
    /// It is about to create, truncate, rename or remove one. Its turn need not have ended.
    Naming,
}

/// Reads a program's files, unnoticed by the program.
pub trait FileObserver: Send + Sync {
    /// The program has not run yet, and its files have been restored if there was a power loss.
    fn on_start(&self, files: &dyn Files);

    /// Something has happened to a file. The turn may not have ended, so this must not stop the machine.
    fn on_change(&self, files: &dyn Files, path: &Path, change: FileChange<'_>);

    /// The thread with this virtual id has had its turn, has written, or goes on to another file. No other has run since
    /// the last call.
    fn on_turn(&self, files: &dyn Files, thread: i32, call: FileCall);
}

/// What runs the code of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Runtime {
    Python,
    Jvm,
    Go,
    Node,
    /// Any other.
    Native,
}

/// The stacks of one process.
#[derive(Clone, Debug)]
pub struct StackDump {
    /// It decides the format of the text.
    pub runtime: Runtime,
    /// What the runtime has printed, or gdb for native code, or else why nothing has. It is empty for Node.js.
    pub text: Result<String, String>,
    /// The machine path of its executable.
    pub executable: PathBuf,
    /// Its threads.
    pub threads: Vec<DumpedThread>,
    /// The machine paths of [`MachineFiles::source`] and of its parents, nearest first.
    pub directories: Vec<PathBuf>,
}

/// A thread in a [`StackDump`], with each of the ids by which runtimes name it.
#[derive(Clone, Copy, Default, Debug)]
pub struct DumpedThread {
    /// Its virtual thread id.
    pub id: i32,
    /// Its thread id on the host.
    pub host_id: i32,
    /// Its `clear_child_tid` address (set_tid_address(2)).
    pub tid_address: u64,
    /// True if the inspection became due during its system call.
    pub is_caller: bool,
    /// True if it is in futex(2).
    pub is_parked: bool,
}

/// Observes a program's I/O. Each method is called synchronously, when the event happens.
pub trait Observer: Send + Sync {
    /// False once the machine has stopped. The program is then never resumed.
    fn is_alive(&self) -> bool;

    /// The program printed these bytes.
    fn on_output(&self, by: Writer, output: Output, bytes: &[u8]);

    /// The program began to connect. `connection` is a new id, which later calls refer to.
    fn on_connect(&self, connection: u64, to: &Address);

    /// A connection that the program began has reached another machine. Returns the stream that the program uses.
    fn interpose(&self, _connection: u64, stream: Stream) -> Stream {
        stream
    }

    /// The program began to listen on this TCP port.
    fn on_listen(&self, _port: u16) {}

    /// False if a connection to this port of localhost goes to the network while the program does not listen there.
    fn is_local_port(&self, _port: u16) -> bool {
        true
    }

    /// The program accepted a connection. Returns true to observe its traffic.
    fn on_accept(&self, _connection: u64, _from: &Address) -> bool {
        false
    }

    /// The program is about to send something on this connection.
    fn before_send(&self, _connection: u64) {}

    /// The program sent these bytes.
    fn on_send(&self, connection: u64, bytes: &[u8]);

    /// True if a program that reads a large message piece by piece is to receive, for this observer, all that has arrived. It
    /// may act on the first piece, which can be decoded only together with the rest.
    fn looks_ahead(&self, _connection: u64) -> bool {
        false
    }

    /// The program received these bytes.
    fn on_receive(&self, connection: u64, bytes: &[u8]);

    /// The program is about to sync this path of its simulated disk. Returns what to call if that succeeds.
    fn on_fsync(&self, _file: &str) -> Option<Box<dyn FnOnce() + Send>> {
        None
    }

    /// The program closed the connection.
    fn on_disconnect(&self, connection: u64);

    /// True if a thread that wakes another always runs on, because that one would spin until it has.
    fn runs_on_after_wake(&self) -> bool {
        false
    }

    /// True while the names of other machines cannot be resolved.
    fn fails_lookups(&self) -> bool {
        false
    }

    /// The program looked up a name that does not exist, or connected to an address and port that no machine has.
    fn on_unreachable(&self, _host: &str, _port: Option<u16>) {}

    /// All threads of the program are blocked, some of them with these timeouts.
    fn on_idle(&self, _timers: &mut dyn Iterator<Item = Timer>) {}

    /// The program made a system call that is not simulated, and the call failed. `call` is its name, with the operation
    /// if others are simulated. Called once for each.
    fn on_unsupported(&self, _call: &str) {}

    /// No thread of the program can run again, unless it is shut down. `how` completes a sentence whose subject is the
    /// program.
    fn on_deadlock(&self, _how: &str) {}

    /// Returns what reads the program's files. Asked once, when the program starts.
    fn file_observer(&self) -> Option<Arc<dyn FileObserver>> {
        None
    }

    /// True if [`Observer::on_system_call`] and [`Observer::on_load`] are wanted. Asked once, when the program starts.
    fn traces(&self) -> bool {
        false
    }

    /// The program made the system call that this line describes.
    fn on_system_call(&self, _line: &str) {}

    /// The program loaded a binary, a library or a file of its working directory, whose content has this hash.
    fn on_load(&self, _path: &str, _hash: u64) {}

    /// Returns a future that completes when the program is to be asked for its stacks. It does not run on after that. Asked
    /// once, when the program starts.
    fn inspection_signal(&self) -> Option<BoxFuture<'static, ()>> {
        None
    }

    /// These are the stacks of the process in whose system call that future has completed, or else of all processes.
    fn on_stacks(&self, _dumps: Vec<StackDump>) {}

    /// The program escaped the simulation, so the run may not be reproducible. `how` completes a sentence whose subject
    /// is the program.
    fn on_escape(&self, how: &str);
}

/// Whether a seed gives the same run again on this host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Repeatability {
    /// It does.
    Exact,
    /// Only if nothing depends on the program's addresses, whose randomisation cannot be disabled.
    RandomAddresses,
}

/// Why this host cannot run programs in virtual time. The message has the remedy.
#[derive(Clone, Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum HostError {
    #[error(
        "real programs run only on Linux, on x86-64 or ARM. Run Retrial in a Linux container or virtual machine"
    )]
    Platform,
    #[error("this host cannot run programs in virtual time: {0}")]
    Launch(String),
    #[error(
        "this host cannot run programs in virtual time: ptrace(2) fails ({0}). Run Retrial outside of a debugger, with \
         kernel.yama.ptrace_scope at 0 or 1, or in a container with --cap-add SYS_PTRACE"
    )]
    Ptrace(String),
    #[error(
        "this kernel has no Landlock, which confines a program to its machine. Enable it (add landlock to the boot \
         parameter lsm=), or pass --unconfined if you trust the program"
    )]
    Landlock,
}
