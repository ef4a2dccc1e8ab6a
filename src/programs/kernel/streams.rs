//! The simple objects that can be read and written, and what all transfers have in common.

use std::collections::VecDeque;

use crate::{
    errno::Errno,
    polling::{IN, OUT, Readiness},
};

/// The most bytes that one read transfers, and the largest datagram.
pub(crate) const MAX_TRANSFER_BYTES: usize = 1 << 20;

/// How many bytes of a long write are copied at a time.
pub(crate) const CHUNK_BYTES: usize = 128 << 10;

/// What a blocked call wants to do with an object.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Direction {
    Read,
    Write,
}

/// Hands the bytes of a read to its caller, or fails with `EFAULT`.
pub(crate) trait CopyOut: FnOnce(&[u8]) -> Result<(), Errno> {}

impl<F: FnOnce(&[u8]) -> Result<(), Errno>> CopyOut for F {}

/// Copies the first `length` bytes of a queue.
pub(crate) fn copy_front(from: &VecDeque<u8>, length: usize, into: &mut Vec<u8>) {
    let (front, back) = from.as_slices();
    let first = length.min(front.len());
    into.extend_from_slice(&front[..first]);
    into.extend_from_slice(&back[..length - first]);
}

pub(crate) struct Text {
    pub content: String,
    position: usize,
}

impl Text {
    pub fn new(content: String) -> Self {
        Text { content, position: 0 }
    }

    pub fn readable(&self) -> usize {
        self.content.len() - self.position
    }

    pub fn read(&mut self, limit: usize, copy_out: impl CopyOut) -> Result<Vec<u8>, Errno> {
        let bytes = &self.content.as_bytes()[self.position..][..limit.min(self.readable())];
        copy_out(bytes)?;
        self.position += bytes.len();
        Ok(bytes.to_vec())
    }

    /// Moves to this position, or to the end if that is before it. Returns the previous position.
    pub fn set_position(&mut self, position: usize) -> usize {
        std::mem::replace(&mut self.position, position.min(self.content.len()))
    }

    pub fn seek(&mut self, offset: i64, whence: i32) -> Result<usize, Errno> {
        let from = match whence {
            libc::SEEK_SET => 0,
            libc::SEEK_CUR => self.position,
            libc::SEEK_END => self.content.len(),
            _ => return Err(Errno(libc::EINVAL)),
        };
        let to = from.checked_add_signed(offset as isize).ok_or(Errno(libc::EINVAL))?;
        self.set_position(to);
        Ok(to)
    }
}

pub(crate) struct Eventfd {
    value: u64,
    /// `EFD_SEMAPHORE`: a read decrements the counter instead of resetting it.
    is_semaphore: bool,
    /// The numbers of reads and of writes, for edge-triggered epoll.
    reads: u64,
    writes: u64,
}

impl Eventfd {
    pub fn new(value: u32, is_semaphore: bool) -> Self {
        Eventfd { value: value.into(), is_semaphore, reads: 0, writes: 0 }
    }

    /// `None` if the read would block.
    pub fn read(&mut self) -> Option<u64> {
        let taken = if self.is_semaphore { self.value.min(1) } else { self.value };
        self.value -= taken;
        self.reads += u64::from(taken > 0);
        (taken > 0).then_some(taken)
    }

    /// `None` if the write would block.
    pub fn write(&mut self, bytes: &[u8]) -> Result<Option<usize>, Errno> {
        let number = u64::from_ne_bytes(*bytes.first_chunk().ok_or(Errno(libc::EINVAL))?);
        if number == u64::MAX {
            return Err(Errno(libc::EINVAL));
        }
        Ok(self.value.checked_add(number).filter(|sum| *sum < u64::MAX).map(|sum| {
            self.value = sum;
            self.writes += 1;
            size_of::<u64>()
        }))
    }

    /// A write is an edge only for those who want to read, and a read only for those who want to write.
    pub fn readiness(&self, wanted: u32) -> Readiness {
        let readable = if self.value > 0 { IN } else { 0 };
        let writable = if self.value < u64::MAX - 1 { OUT } else { 0 };
        let edges = |events, count| if wanted & events == 0 { 0 } else { count };
        let edge = edges(IN, self.writes) + edges(OUT, self.reads);
        Readiness { events: readable | writable, edge }
    }
}
