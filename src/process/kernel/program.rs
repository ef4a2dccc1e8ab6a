//! A program to run, and what others learn of it.

use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use retrial_env::{Address, BoxFuture};

/// Counts a program's output. Each line becomes an event, so lines have a limit, too.
#[derive(Default)]
pub struct Printed {
    bytes: usize,
    lines: usize,
}

impl Printed {
    /// Counts these bytes.
    pub fn add(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len();
        self.lines += bytes.iter().filter(|byte| **byte == b'\n').count();
    }

    /// Returns the sentence with which the program ends, if it has printed too much.
    pub fn excess(&self) -> Option<String> {
        let is_too_much = self.bytes > 16 << 20 || self.lines > 200_000;
        is_too_much.then(|| "it printed more than 16 MiB or 200,000 lines".to_owned())
    }
}

/// A program that a machine runs.
#[derive(Clone, Debug)]
pub struct Program {
    /// The file to execute: a path, or a name that is looked up in `PATH`.
    pub file: PathBuf,
    /// Its arguments, without its own name.
    pub arguments: Vec<String>,
    /// The whole environment.
    pub environment: Vec<(OsString, OsString)>,
    /// The working directory, where it may write.
    pub directory: PathBuf,
    /// The name of its machine.
    pub host: String,
    /// True if the observer has a disk that takes part in the program's writes and syncs, see [`Observer::refuses`] and
    /// [`Observer::synced`].
    pub has_disk: bool,
}

/// How a program ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Ending {
    /// With this exit code.
    Exited(i32),
    /// By this signal, such as 11 for a bad address.
    Killed(i32),
    /// It ended because it was asked to.
    Asked,
    /// It could not be run, or not any longer. A sentence says why.
    Failed(String),
}

/// One of a program's output streams.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Output {
    /// Standard output.
    Normal,
    /// Standard error.
    Error,
}

/// The thread that prints, by the numbers that the program sees. They are 0 if it is not known.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[allow(missing_docs)]
pub struct Writer {
    pub process: i32,
    pub thread: i32,
}

/// A thread that waits with a timeout, and not for a descriptor.
#[derive(Clone, Copy, Debug)]
pub struct Timer {
    /// How long it has existed.
    pub thread_age: Duration,
    /// How long it has waited.
    pub elapsed: Duration,
    /// The time until its timeout.
    pub remaining: Duration,
    /// True if it waits only for the time to pass, and false if another thread can wake it.
    pub is_sleep: bool,
}

/// Learns what a program does. Each method is called at the moment when it happens.
pub trait Observer: Send + Sync {
    /// False if the machine has stopped. The program then does nothing more.
    fn is_alive(&self) -> bool;

    /// The program printed these bytes.
    fn printed(&self, by: Writer, output: Output, bytes: &[u8]);

    /// The program opened a connection, whose number is new.
    fn connected(&self, connection: u64, to: &Address);

    /// The program accepted a connection. Returns true if the observer wants to learn what goes over it.
    fn accepted(&self, _connection: u64, _from: &Address) -> bool {
        false
    }

    /// The program is about to send something on this connection.
    fn sends(&self, _connection: u64) {}

    /// The program sent these bytes.
    fn sent(&self, connection: u64, bytes: &[u8]);

    /// The program received these bytes.
    fn received(&self, connection: u64, bytes: &[u8]);

    /// The program writes so many bytes into one of its files. Returns the error if a simulated disk does not take them.
    fn refuses(&self, _file: &Path, _length: usize) -> Option<io::Error> {
        None
    }

    /// The program syncs one of its files. Returns how a simulated disk does that, if the file is on one.
    fn synced(&self, _file: &Path) -> Option<BoxFuture<'static, io::Result<()>>> {
        None
    }

    /// The program closed the connection, or learnt that it is broken.
    fn disconnected(&self, connection: u64);

    /// The program looked up a name that does not exist, or connected to an address and port that no machine has.
    fn unreachable(&self, _host: &str, _port: Option<u16>) {}

    /// All threads of the program wait, some of them on these timers.
    fn idles(&self, _timers: &mut dyn Iterator<Item = Timer>) {}

    /// The run may not be repeatable. The sentence that says why begins with the program.
    fn escaped(&self, how: &str);
}
