//! The standard streams of a command, which tests replace with buffers.

use std::io::{self, IsTerminal, Write};

use retrial_report::{Charset, Layout};

use super::consent::Consent;

/// Where the streams lead.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Destination {
    /// The process's own streams, with progress bars and signals.
    Process,
    /// In-memory buffers of a test.
    Buffers,
}

pub(super) struct Streams<'a> {
    /// The result.
    pub out: &'a mut (dyn Write + Send),
    /// Progress and errors.
    pub err: &'a mut (dyn Write + Send),
    pub destination: Destination,
    width: usize,
    pub charset: Charset,
    /// What the scenarios of this command may do.
    pub consent: Consent,
    /// The text of `--version`. It has the commit, because two commits of one version may give different trials.
    pub build: &'static str,
}

impl<'a> Streams<'a> {
    pub(crate) fn new(
        out: &'a mut (dyn Write + Send),
        err: &'a mut (dyn Write + Send),
        destination: Destination,
    ) -> Self {
        let width = match destination {
            Destination::Process => terminal_width(),
            Destination::Buffers => Layout::DEFAULT_WIDTH,
        };
        Streams {
            out,
            err,
            destination,
            width,
            charset: Charset::Unicode,
            consent: Consent::default(),
            build: env!("CARGO_PKG_VERSION"),
        }
    }

    pub(crate) fn layout(&self) -> Layout {
        Layout::new(self.width, self.charset)
    }

    /// True if a progress bar would be visible.
    pub(crate) fn is_interactive(&self) -> bool {
        self.destination == Destination::Process && io::stderr().is_terminal()
    }

    pub(crate) fn print(&mut self, text: &str) -> io::Result<()> {
        self.out.write_all(self.consent.given.for_terminal(text).as_bytes()).map_err(of_output)
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.out.flush().map_err(of_output).and_then(|()| self.err.flush())
    }

    pub(crate) fn eprint(&mut self, text: &str) -> io::Result<()> {
        self.err.write_all(self.consent.given.for_terminal(text).as_bytes())
    }
}

/// Names standard output in its error, because that may be a file on a full disk.
fn of_output(error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("failed to write to standard output: {error}"))
}

fn terminal_width() -> usize {
    let width = terminal_size::terminal_size_of(io::stdout());
    // Longer lines are hard to read.
    width.map_or(Layout::DEFAULT_WIDTH, |(width, _)| usize::from(width.0).min(200))
}
