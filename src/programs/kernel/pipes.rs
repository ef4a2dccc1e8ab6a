//! Pipes (pipe(7)).

use std::{
    collections::VecDeque,
    sync::{Arc, Weak},
};

use retrial_env::Lock;

use crate::{
    errno::Errno,
    polling::{ERROR, HANG_UP, IN, OUT, Readiness},
    streams::{CopyOut, copy_front},
};

/// The default capacity of a pipe in bytes, and the largest that an ordinary user may set (pipe(7)).
pub(crate) const PIPE_BYTES: usize = 64 << 10;
pub(crate) const MAX_PIPE_BYTES: usize = 1 << 20;

/// The buffer of a pipe.
#[derive(Default)]
struct PipeBuffer {
    bytes: VecDeque<u8>,
    /// The capacity that `F_SETPIPE_SZ` has set.
    resized_to: Option<usize>,
    /// True once the write end is closed.
    is_write_closed: bool,
    /// True once the read end is closed.
    is_read_closed: bool,
    /// The number of open read ends and write ends of a FIFO; 0 for a pipe, which has one of each.
    readers: usize,
    writers: usize,
    /// True for a FIFO that has had no writer yet, and therefore does not report a hang-up.
    awaits_writer: bool,
    /// The number of writes, for edge-triggered epoll.
    writes: u64,
    /// The number of reads, for edge-triggered epoll.
    reads: u64,
}

impl PipeBuffer {
    fn capacity(&self) -> usize {
        self.resized_to.unwrap_or(PIPE_BYTES)
    }
}

pub(crate) struct PipeEnd {
    buffer: Arc<Lock<PipeBuffer>>,
    reads: bool,
    writes: bool,
}

impl PipeEnd {
    /// Creates a pipe, and returns its read end and its write end.
    pub fn pair() -> [PipeEnd; 2] {
        let buffer = Arc::default();
        [true, false].map(|reads| PipeEnd { buffer: Arc::clone(&buffer), reads, writes: !reads })
    }

    pub fn access_mode(&self) -> i32 {
        match (self.reads, self.writes) {
            (_, false) => libc::O_RDONLY,
            (false, _) => libc::O_WRONLY,
            _ => libc::O_RDWR,
        }
    }

    /// True if the other end is not open.
    pub fn is_alone(&self) -> bool {
        let buffer = self.buffer.lock();
        self.reads && buffer.is_write_closed || self.writes && buffer.is_read_closed
    }

    /// Returns the number of bytes in the pipe.
    pub fn readable(&self) -> usize {
        self.buffer.lock().bytes.len()
    }

    pub fn capacity(&self) -> usize {
        self.buffer.lock().capacity()
    }

    /// Sets the capacity to the next power of two, and at least a page.
    pub fn resize(&self, wanted: i32) -> Result<(), Errno> {
        let mut buffer = self.buffer.lock();
        let wanted = usize::try_from(wanted).map_err(|_| Errno(libc::EINVAL))?;
        let wanted = wanted.max(libc::PIPE_BUF).next_power_of_two();
        if wanted > MAX_PIPE_BYTES {
            return Err(Errno(libc::EPERM));
        }
        if wanted < buffer.bytes.len() {
            return Err(Errno(libc::EBUSY));
        }
        buffer.resized_to = Some(wanted);
        Ok(())
    }

    /// Reads up to `limit` bytes; `None` if the read would block. The pipe keeps them if `copy_out` fails.
    pub fn read(
        &self,
        limit: usize,
        peeks: bool,
        copy_out: impl CopyOut,
    ) -> Result<Option<Vec<u8>>, Errno> {
        if !self.reads {
            return Err(Errno(libc::EBADF));
        }
        let mut buffer = self.buffer.lock();
        if buffer.bytes.is_empty() {
            return Ok(buffer.is_write_closed.then(Vec::new));
        }
        let length = limit.min(buffer.bytes.len());
        let mut bytes = Vec::new();
        copy_front(&buffer.bytes, length, &mut bytes);
        copy_out(&bytes)?;
        if !peeks {
            buffer.reads += 1;
            buffer.bytes.drain(..length);
        }
        Ok(Some(bytes))
    }

    /// Writes as many bytes as fit; `None` if the pipe is full. Up to `PIPE_BUF` bytes are never split.
    pub fn write(&self, bytes: &[u8]) -> Result<Option<usize>, Errno> {
        if !self.writes {
            return Err(Errno(libc::EBADF));
        }
        let mut buffer = self.buffer.lock();
        if bytes.is_empty() {
            return Ok(Some(0));
        }
        if buffer.is_read_closed {
            return Err(Errno(libc::EPIPE));
        }
        let capacity = buffer.capacity().saturating_sub(buffer.bytes.len()).min(bytes.len());
        if capacity < bytes.len().min(libc::PIPE_BUF) {
            return Ok(None);
        }
        buffer.bytes.extend(&bytes[..capacity]);
        buffer.writes += 1;
        Ok(Some(capacity))
    }

    pub fn readiness(&self) -> Readiness {
        let buffer = self.buffer.lock();
        let mut ready = Readiness::default();
        if self.reads {
            if !buffer.bytes.is_empty() {
                ready.events |= IN;
            }
            if buffer.is_write_closed && !buffer.awaits_writer {
                ready.events |= HANG_UP;
            }
            ready.edge += buffer.writes + u64::from(buffer.is_write_closed);
        }
        if self.writes {
            if buffer.is_read_closed {
                ready.events |= ERROR;
            }
            if buffer.bytes.len() + libc::PIPE_BUF <= buffer.capacity() {
                ready.events |= OUT;
            }
            ready.edge += buffer.reads + u64::from(buffer.is_read_closed);
        }
        ready
    }
}

impl Drop for PipeEnd {
    fn drop(&mut self) {
        let mut buffer = self.buffer.lock();
        if self.reads {
            buffer.readers = buffer.readers.saturating_sub(1);
            buffer.is_read_closed = buffer.readers == 0;
        }
        if self.writes {
            buffer.writers = buffer.writers.saturating_sub(1);
            buffer.is_write_closed = buffer.writers == 0;
        }
    }
}

/// A named pipe, which may have any number of ends.
#[derive(Default)]
pub(crate) struct Fifo {
    buffer: Weak<Lock<PipeBuffer>>,
    /// How often it has been opened for reading, and for writing. A blocked open returns once the other count has
    /// changed, even if that end is closed again by then.
    opens: [u64; 2],
}

impl Fifo {
    pub fn is_open(&self) -> bool {
        self.buffer.strong_count() > 0
    }

    /// Returns how often the other end has been opened.
    pub fn partners(&self, end: &PipeEnd) -> u64 {
        self.opens[usize::from(end.reads)]
    }

    /// Adds an end; `ENXIO` for a writer that would have to wait and must not.
    pub fn join(&mut self, flags: i32) -> Result<PipeEnd, Errno> {
        let reads = flags & libc::O_ACCMODE != libc::O_WRONLY;
        let writes = flags & libc::O_ACCMODE != libc::O_RDONLY;
        let shared = self.buffer.upgrade().unwrap_or_else(|| {
            Arc::new(Lock::new(PipeBuffer { awaits_writer: true, ..PipeBuffer::default() }))
        });
        self.buffer = Arc::downgrade(&shared);
        let mut buffer = shared.lock();
        if !reads && buffer.readers == 0 && flags & libc::O_NONBLOCK != 0 {
            return Err(Errno(libc::ENXIO));
        }
        self.opens[0] += u64::from(reads);
        self.opens[1] += u64::from(writes);
        buffer.readers += usize::from(reads);
        buffer.writers += usize::from(writes);
        buffer.awaits_writer &= !writes;
        buffer.is_read_closed = buffer.readers == 0;
        buffer.is_write_closed = buffer.writers == 0;
        drop(buffer);
        Ok(PipeEnd { buffer: shared, reads, writes })
    }
}
