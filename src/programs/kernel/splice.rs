//! A file of the host as an end of sendfile(2), splice(2) or copy_file_range(2).

use std::{
    fs::File,
    io::{Seek as _, SeekFrom},
    os::unix::fs::{FileExt as _, MetadataExt as _},
};

use rustix::fs::OFlags;

use crate::{
    abi::arguments::{Fd, Ptr},
    errno::Errno,
    limits::MAX_FILE_BYTES,
    memory::Memory,
};

pub(crate) struct FileEnd {
    pub fd: Fd,
    /// Shares its offset with the program's descriptor.
    file: File,
    /// The address of the offset to use and update instead; null for none.
    offset: Ptr<u64>,
    position: u64,
}

impl FileEnd {
    /// `file` is a duplicate of the program's `fd`.
    pub fn new(fd: Fd, mut file: File, offset: Ptr<u64>, memory: Memory) -> Result<Self, Errno> {
        let position =
            if offset.is_null() { file.stream_position()? } else { memory.read(offset)? };
        i64::try_from(position).map_err(|_| Errno(libc::EINVAL))?;
        Ok(FileEnd { fd, file, offset, position })
    }

    /// Checks a copy_file_range(2) from this file, and returns how many bytes it copies.
    pub fn check_copy(&self, target: &FileEnd, length: u64) -> Result<usize, Errno> {
        if rustix::fs::fcntl_getfl(&target.file)?.contains(OFlags::APPEND) {
            return Err(Errno(libc::EBADF));
        }
        let (read, written) = (self.file.metadata()?, target.file.metadata()?);
        let length = length.min(read.len().saturating_sub(self.position));
        let is_same = (read.dev(), read.ino()) == (written.dev(), written.ino());
        if !read.is_file() || is_same && self.position.abs_diff(target.position) < length {
            return Err(Errno(libc::EINVAL));
        }
        Ok(length as usize)
    }

    /// Checks a write of `length` bytes, and returns where it starts.
    pub fn check_write(&self, length: usize) -> Result<u64, Errno> {
        if rustix::fs::fcntl_getfl(&self.file)?.contains(OFlags::APPEND) {
            return Err(Errno(libc::EINVAL));
        }
        if self.position + length as u64 > MAX_FILE_BYTES {
            return Err(Errno(libc::EFBIG));
        }
        Ok(self.position)
    }

    /// Reads without advancing.
    pub fn read(&self, length: usize) -> Result<Vec<u8>, Errno> {
        let mut bytes = vec![0; length];
        let read = self.file.read_at(&mut bytes, self.position)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    /// Writes without advancing.
    pub fn write(&self, bytes: &[u8]) -> Result<usize, Errno> {
        Ok(self.file.write_at(bytes, self.position)?)
    }

    pub fn advance(&mut self, bytes: usize, memory: Memory) -> Result<(), Errno> {
        self.position += bytes as u64;
        if !self.offset.is_null() {
            return memory.write(self.offset, &self.position);
        }
        self.file.seek(SeekFrom::Start(self.position))?;
        Ok(())
    }
}
