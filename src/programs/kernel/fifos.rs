//! Named pipes (fifo(7)). The host holds the name; opening it gives an end of a virtual pipe.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::{FileTypeExt as _, MetadataExt as _},
};

use retrial_trap::Pid;

use crate::{
    errno::Errno,
    pipes::{Fifo, PipeEnd},
    tasks::{Tasks, ThreadState},
};

/// The named pipes that are open.
#[derive(Default)]
pub(crate) struct Fifos {
    /// By device and inode. A buffer is discarded with its last end.
    open: BTreeMap<(u64, u64), Fifo>,
    waiting: Vec<Opening>,
}

/// An open(2) that waits for the other end. It already counts as a reader or writer.
struct Opening {
    thread: Pid,
    file: (u64, u64),
    end: PipeEnd,
    partners: u64,
}

/// True if an open(2) of the file with this metadata opens a FIFO.
pub(crate) fn opens_fifo(found: &fs::Metadata, flags: i32) -> bool {
    flags & (libc::O_PATH | libc::O_DIRECTORY | libc::O_EXCL) == 0 && found.file_type().is_fifo()
}

impl Fifos {
    /// Returns how often the other end has been opened.
    fn partners(&self, file: (u64, u64), end: &PipeEnd) -> u64 {
        self.open.get(&file).map_or(0, |fifo| fifo.partners(end))
    }

    /// Opens the FIFO with this metadata. Unless `flags` have `O_NONBLOCK`, returns `None` until its other end is open too.
    pub fn open(
        &mut self,
        tasks: &mut Tasks,
        found: &fs::Metadata,
        flags: i32,
    ) -> Result<Option<PipeEnd>, Errno> {
        let thread = tasks.thread().id;
        let opening = match self.waiting.iter().position(|opening| opening.thread == thread) {
            Some(index) => self.waiting.swap_remove(index),
            None => {
                let needed = match flags & libc::O_ACCMODE {
                    libc::O_RDONLY => libc::S_IRUSR,
                    libc::O_WRONLY => libc::S_IWUSR,
                    _ => libc::S_IRUSR | libc::S_IWUSR,
                };
                if found.mode() & needed != needed {
                    return Err(Errno(libc::EACCES));
                }
                let file = (found.dev(), found.ino());
                self.open.retain(|_, fifo| fifo.is_open());
                let end = self.open.entry(file).or_default().join(flags)?;
                tasks.needs_retry = true;
                Opening { thread, file, partners: self.partners(file, &end), end }
            }
        };
        let Opening { end, file, partners, .. } = &opening;
        let may_wait = flags & libc::O_NONBLOCK == 0;
        if may_wait && end.is_alone() && self.partners(*file, end) == *partners {
            self.waiting.push(opening);
            return Ok(None);
        }
        Ok(Some(opening.end))
    }

    /// Withdraws the opens that a signal has ended. `caller` is making a new call.
    pub fn abandon_opens(&mut self, tasks: &mut Tasks, caller: Pid) {
        let waiting = &mut self.waiting;
        let before = waiting.len();
        waiting.retain(|opening| {
            let thread = tasks.threads.iter().find(|thread| thread.id == opening.thread);
            thread.is_some_and(|it| it.id != caller && matches!(it.state, ThreadState::Blocked(..)))
        });
        tasks.needs_retry |= waiting.len() < before;
    }
}
