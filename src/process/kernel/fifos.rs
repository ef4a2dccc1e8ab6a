//! Named pipes (fifo(7)). The host holds the name; opening it gives an end of a virtual pipe.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::{FileTypeExt as _, MetadataExt as _},
    sync::{Arc, Weak},
};

use retrial_env::Lock;
use retrial_trap::Pid;

use crate::{
    descriptors::{Object, PipeBuffer, PipeEnd},
    errno::Errno,
    kernel::Kernel,
    tasks::ThreadState,
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The named pipes that are open.
#[derive(Default)]
pub(crate) struct Fifos {
    /// By device and inode. A buffer is discarded with its last end.
    open: BTreeMap<(u64, u64), Fifo>,
    waiting: Vec<Opening>,
}

#[derive(Default)]
struct Fifo {
    buffer: Weak<Lock<PipeBuffer>>,
    /// How often it has been opened for reading, and for writing. A blocked open returns once the other count has
    /// changed, even if that end is closed again by then.
    opens: [u64; 2],
}

/// An open(2) that waits for the other end. It already counts as a reader or writer.
struct Opening {
    thread: Pid,
    file: (u64, u64),
    end: PipeEnd,
    partners: u64,
}

impl Fifos {
    /// Returns how often the other end has been opened.
    fn partners(&self, file: (u64, u64), end: &PipeEnd) -> u64 {
        self.open.get(&file).map_or(0, |fifo| fifo.opens[usize::from(end.incoming.is_some())])
    }

    /// Adds an end; `ENXIO` for a writer that would have to wait and must not.
    fn join(&mut self, file: (u64, u64), flags: i32) -> Result<PipeEnd, Errno> {
        let reads = flags & libc::O_ACCMODE != libc::O_WRONLY;
        let writes = flags & libc::O_ACCMODE != libc::O_RDONLY;
        self.open.retain(|_, fifo| fifo.buffer.strong_count() > 0);
        let fifo = self.open.entry(file).or_default();
        let shared = fifo.buffer.upgrade().unwrap_or_else(|| {
            Arc::new(Lock::new(PipeBuffer { awaits_writer: true, ..PipeBuffer::default() }))
        });
        fifo.buffer = Arc::downgrade(&shared);
        let mut buffer = shared.lock();
        if !reads && buffer.readers == 0 && flags & libc::O_NONBLOCK != 0 {
            return Err(Errno(libc::ENXIO));
        }
        fifo.opens[0] += u64::from(reads);
        fifo.opens[1] += u64::from(writes);
        buffer.readers += usize::from(reads);
        buffer.writers += usize::from(writes);
        buffer.awaits_writer &= !writes;
        buffer.is_read_closed = buffer.readers == 0;
        buffer.is_write_closed = buffer.writers == 0;
        drop(buffer);
        Ok(PipeEnd::new(&shared, reads, writes))
    }
}

/// True if an open(2) of the file with this metadata opens a FIFO.
pub(crate) fn opens_fifo(found: &fs::Metadata, flags: u64) -> bool {
    flags as i32 & (libc::O_PATH | libc::O_DIRECTORY | libc::O_EXCL) == 0
        && found.file_type().is_fifo()
}

impl Kernel {
    /// Opens the FIFO with this metadata. Unless `flags` have `O_NONBLOCK`, waits until its other end is open too.
    pub fn open_fifo(&mut self, found: &fs::Metadata, flags: u64) -> SyscallResult {
        let thread = self.thread().id;
        let fifos = &mut self.files.fifos;
        let opening = match fifos.waiting.iter().position(|opening| opening.thread == thread) {
            Some(index) => fifos.waiting.swap_remove(index),
            None => {
                let needed = match flags as i32 & libc::O_ACCMODE {
                    libc::O_RDONLY => libc::S_IRUSR,
                    libc::O_WRONLY => libc::S_IWUSR,
                    _ => libc::S_IRUSR | libc::S_IWUSR,
                };
                if found.mode() & needed != needed {
                    return Err(Errno(libc::EACCES));
                }
                let file = (found.dev(), found.ino());
                let end = fifos.join(file, flags as i32)?;
                self.tasks.needs_retry = true;
                Opening { thread, file, partners: fifos.partners(file, &end), end }
            }
        };
        let Opening { end, file, partners, .. } = &opening;
        let is_alone = end.incoming.as_ref().is_some_and(|buffer| buffer.lock().is_write_closed)
            || end.outgoing.as_ref().is_some_and(|buffer| buffer.lock().is_read_closed);
        let may_wait = flags as i32 & libc::O_NONBLOCK == 0;
        if may_wait && is_alone && fifos.partners(*file, end) == *partners {
            fifos.waiting.push(opening);
            return Ok(Outcome::Block(Wait { on: On::Io, deadline: None, timeout_result: 0 }));
        }
        self.open_object(Object::Pipe(opening.end), flags)
    }

    /// Withdraws the opens that a signal has ended. `caller` is making a new call.
    pub fn abandon_fifo_opens(&mut self, caller: Pid) {
        let waiting = &mut self.files.fifos.waiting;
        let before = waiting.len();
        waiting.retain(|opening| {
            let thread = self.tasks.threads.iter().find(|thread| thread.id == opening.thread);
            thread.is_some_and(|it| it.id != caller && matches!(it.state, ThreadState::Blocked(..)))
        });
        self.tasks.needs_retry |= waiting.len() < before;
    }
}
