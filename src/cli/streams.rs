//! The standard streams of a command, which tests replace with buffers.

use std::io::{self, BufRead, IsTerminal, Write};

use retrial_report::{Look, Signs};

/// Where the streams lead.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Audience {
    /// The process's own streams, with progress bars and signals.
    Process,
    /// In-memory buffers of a test.
    Caller,
}

pub(super) struct Streams<'a> {
    /// The result.
    pub out: &'a mut (dyn Write + Send),
    /// Progress and errors.
    pub err: &'a mut (dyn Write + Send),
    pub input: &'a mut (dyn BufRead + Send),
    pub audience: Audience,
    width: usize,
    pub signs: Signs,
}

impl<'a> Streams<'a> {
    pub(crate) fn new(
        out: &'a mut (dyn Write + Send),
        err: &'a mut (dyn Write + Send),
        input: &'a mut (dyn BufRead + Send),
        audience: Audience,
    ) -> Self {
        let width = match audience {
            Audience::Process => terminal_width(),
            Audience::Caller => Look::DEFAULT_WIDTH,
        };
        Streams { out, err, input, audience, width, signs: Signs::Unicode }
    }

    pub(crate) fn look(&self) -> Look {
        Look::new(self.width, self.signs)
    }

    /// True if a progress bar would be visible.
    pub(crate) fn bar_is_seen(&self) -> bool {
        self.audience == Audience::Process && io::stderr().is_terminal()
    }

    pub(crate) fn print(&mut self, text: &str) -> io::Result<()> {
        self.out.write_all(text.as_bytes())
    }

    pub(crate) fn complain(&mut self, text: &str) -> io::Result<()> {
        self.err.write_all(text.as_bytes())
    }
}

fn terminal_width() -> usize {
    let width = terminal_size::terminal_size_of(io::stdout());
    // Longer lines are hard to read.
    width.map_or(Look::DEFAULT_WIDTH, |(width, _)| usize::from(width.0).min(200))
}
