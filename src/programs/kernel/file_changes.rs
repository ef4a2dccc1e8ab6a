//! Notes which of the machine's own files a program changes, and where, for its [`FileObserver`](crate::FileObserver).
//!
//! Writes are intercepted for that. Without a simulated disk they are *transparent*: they pass through at once, take no
//! virtual time and do not end the turn. So a run is the same with and without an observer, and a program that writes no
//! file pays nothing. The results of calls are not visible here, so a change says only what may have changed.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{io, ops::Range, path::PathBuf};

use retrial_trap::{Pid, Syscall};
use syscalls::Sysno;

use crate::{
    FileCall, FileChange, FileWrites,
    abi::{arguments::Fd, file::Named, operands::PathCall},
    calls::{self, WRITES},
    descriptors::FIRST_VIRTUAL_FD,
    files::{self, is_unnamed},
    paths::Place,
    turns::Observation,
};

/// The limit on the written files that are pending, and on the ranges of each. When it is reached, they are shown.
const MAX_PENDING: usize = 4096;

const WHOLE: Range<u64> = 0..u64::MAX;
const NOTHING: Range<u64> = 0..0;

impl Observation<'_> {
    /// Passes a call through if only the observer needs it intercepted. Returns false for any other call.
    pub fn pass_transparently(&mut self, call: &Syscall) -> io::Result<bool> {
        let Some(name) = Sysno::new(call.number as usize) else { return Ok(false) };
        let number = call.arguments[0] as i32;
        let lowest = match name {
            Sysno::mmap | Sysno::copy_file_range => None,
            Sysno::ftruncate | Sysno::fallocate => Some(0),
            _ if WRITES.contains(&name) => Some(libc::STDERR_FILENO + 1),
            _ => return Ok(false),
        };
        // After a clone, the caller need not be the current thread.
        let caller = self.tasks.threads.iter().find(|it| it.id == call.thread).map(|it| it.process);
        let Some(process) = self.tasks.processes.iter().find(|it| Some(it.id) == caller) else {
            return Ok(false);
        };
        if lowest.is_some_and(|lowest| {
            !(lowest..FIRST_VIRTUAL_FD).contains(&number)
                || process.descriptors.get(Fd(number)).is_some()
        }) {
            return Ok(false);
        }
        self.note_descriptor_call(process.id, name, call);
        self.supervisor.pass_through(call).map(|()| true)
    }

    /// Returns what a call of the current thread does, if it may change another file than the last.
    pub fn next_change(&self, call: &Syscall) -> Option<FileCall> {
        if calls::on_file(call.number) == Some(FileCall::BeforeWrite) {
            let fd =
                Some(Fd(call.arguments[0] as i32)).filter(|fd| self.paths().is_host_fd(*fd))?;
            let path = self.observed_descriptor(self.tasks.process().id, fd)?;
            return (Some(path) != self.changes.last).then_some(FileCall::Switching);
        }
        match PathCall::of(call)? {
            PathCall::Open(_, flags) if flags & (libc::O_CREAT | libc::O_TRUNC) == 0 => None,
            _ => Some(FileCall::Naming),
        }
    }

    /// Must be called just before a call of the current thread passes through.
    pub fn note_pass_through(&mut self, call: &Syscall) {
        let Some(name) = Sysno::new(call.number as usize) else { return };
        self.show_rename();
        let Some(on_path) = PathCall::of(call) else {
            return self.note_descriptor_call(self.tasks.process().id, name, call);
        };
        match on_path {
            PathCall::Open(named, flags) => self.note_open(named, flags),
            PathCall::Truncate(named, length) => self.note_name(named, true, length..u64::MAX),
            PathCall::Unlink(named) | PathCall::Link(_, named, _) | PathCall::Symlink(named) => {
                self.note_name(named, false, WHOLE);
            }
            PathCall::Rename(one, other, flags) if flags & libc::RENAME_EXCHANGE != 0 => {
                let both = [one, other].map(|it| self.prepare(it, false));
                let both = both.into_iter().flatten().map(|path| (path, FileWrites::whole()));
                self.changes.written.extend(both);
            }
            PathCall::Rename(from, to, _) => self.note_rename(from, to),
            PathCall::Make(_) | PathCall::Rmdir(_) => {}
        }
    }

    fn note_descriptor_call(&mut self, process: Pid, name: Sysno, call: &Syscall) {
        let [first, second, third, fourth, fifth, _] = call.arguments;
        let fd = Fd(first as i32);
        let mut write = |offset: Option<u64>, length: u64| {
            self.note_descriptor(process, fd, |position, appends| {
                let start = offset.unwrap_or(position);
                if appends { NOTHING } else { start..start.saturating_add(length) }
            });
        };
        // Where the length is not an argument, the rest of the file counts as written.
        let rest = u64::MAX / 2;
        match name {
            Sysno::write => write(None, third),
            Sysno::pwrite64 => write(Some(fourth), third),
            Sysno::writev | Sysno::sendfile => write(None, rest),
            Sysno::pwritev | Sysno::pwritev2 => write((fourth as i64 >= 0).then_some(fourth), rest),
            Sysno::ftruncate => self.note_descriptor(process, fd, |_, _| second..u64::MAX),
            Sysno::fallocate => self.note_descriptor(process, fd, |_, _| third..rest),
            Sysno::copy_file_range => {
                self.note_descriptor(process, Fd(third as i32), |position, _| {
                    if fourth == 0 { position..rest } else { 0..rest }
                })
            }
            Sysno::mmap
                if third as i32 & libc::PROT_WRITE != 0
                    && fourth as i32 & libc::MAP_ANONYMOUS == 0 =>
            {
                if let Some(path) = self.observed_descriptor(process, Fd(fifth as i32)) {
                    self.note(path, NOTHING).is_mapped = true;
                }
            }
            _ => {}
        }
    }

    fn observed_descriptor(&self, process: Pid, fd: Fd) -> Option<PathBuf> {
        let path = self.sandbox.path_of(&files::proc_link(process, fd)).ok()?;
        self.sandbox.to_observed(&path).filter(|_| !is_unnamed(&path))
    }

    /// `range` is given the descriptor's offset, and whether it appends.
    pub fn note_descriptor(
        &mut self,
        process: Pid,
        fd: Fd,
        range: impl FnOnce(u64, bool) -> Range<u64>,
    ) {
        let Some(path) = self.observed_descriptor(process, fd) else { return };
        let Some((position, flags)) = files::offset_and_flags(process, fd) else { return };
        let appends = flags & libc::O_APPEND != 0;
        self.changes.last = Some(path.clone());
        self.note(path, range(position, appends)).appends |= appends;
    }

    fn note_open(&mut self, named: Named, flags: i32) {
        let not_for_reading =
            libc::O_WRONLY | libc::O_TRUNC | libc::O_APPEND | libc::O_DIRECTORY | libc::O_PATH;
        if flags & not_for_reading == 0
            && let Some(Place::Path(path)) = self.paths().place(named, true)
            && let Some(path) = self.sandbox.to_observed(&path)
        {
            self.show_files(|observer, files| observer.on_change(files, &path, FileChange::Read));
        }
        if flags & libc::O_TRUNC != 0 {
            self.note_name(named, true, WHOLE);
        } else if flags & (libc::O_WRONLY | libc::O_RDWR | libc::O_CREAT) != 0 {
            self.note_name(named, true, NOTHING);
        }
    }

    fn note_name(&mut self, named: Named, follows: bool, range: Range<u64>) {
        if let Some(path) = self.prepare(named, follows) {
            self.note(path, range);
        }
    }

    fn note_rename(&mut self, from: Named, to: Named) {
        self.show_changes();
        let paths = self.prepare(from, false).zip(self.prepare(to, false));
        self.changes.renaming = paths.filter(|(from, _)| self.sandbox.open_own(from).is_ok());
    }

    /// Resolves the name of a file that is about to change, and lets the observer see it first.
    fn prepare(&mut self, named: Named, follows: bool) -> Option<PathBuf> {
        let path = match self.paths().place(named, follows)? {
            Place::Path(path) => self.sandbox.to_observed(&path)?,
            Place::Descriptor(number) => {
                self.observed_descriptor(self.tasks.process().id, number)?
            }
        };
        self.changes.last.take_if(|last| *last != path);
        if !self.changes.written.contains_key(&path) {
            self.show_files(|observer, files| {
                observer.on_change(files, &path, FileChange::Imminent)
            });
        }
        Some(path)
    }

    fn note(&mut self, path: PathBuf, range: Range<u64>) -> &mut FileWrites {
        self.show_rename();
        let written = &self.changes.written;
        // What is about to be discarded was an output all the same.
        let is_due = |it: &FileWrites| range == WHOLE || it.ranges.len() >= MAX_PENDING;
        if written.len() >= MAX_PENDING || written.get(&path).is_some_and(is_due) {
            self.show_changes();
        }
        let writes = self.changes.written.entry(path).or_default();
        match writes.ranges.last_mut() {
            _ if range.is_empty() => {}
            Some(last)
                if (last.start..=last.end).contains(&range.start) && range.end < u64::MAX =>
            {
                last.end = last.end.max(range.end);
            }
            _ => writes.ranges.push(range),
        }
        writes
    }
}
