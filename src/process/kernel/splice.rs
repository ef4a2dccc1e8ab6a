//! sendfile(2), splice(2) and copy_file_range(2), which move data between two descriptors.
//!
//! All look at the source, write what fits, and only then consume that much, so a call that blocks has no effect.

use std::{
    fs::File,
    io::{Seek as _, SeekFrom},
    os::unix::fs::{FileExt as _, MetadataExt as _},
};

use retrial_trap::Syscall;
use rustix::fs::OFlags;

use crate::{
    descriptors::{Object, ObjectId},
    errno::Errno,
    kernel::Kernel,
    limits::MAX_FILE_BYTES,
    streams::{CHUNK_BYTES, Direction},
    wait::{Outcome, SyscallResult},
};

/// The source or the destination.
enum End {
    Virtual(ObjectId),
    File(FileEnd),
}

struct FileEnd {
    number: u64,
    /// Shares its offset with the program's descriptor.
    file: File,
    /// The address of the offset to use and update instead; 0 for none.
    offset: u64,
    position: u64,
}

impl Kernel {
    pub fn sendfile(&mut self, call: &Syscall) -> SyscallResult {
        let [to, from, offset, length, ..] = call.arguments;
        if self.is_host_fd(to) && self.is_host_fd(from) && self.writable_disk_file(to)?.is_none() {
            return Ok(Outcome::PassThrough);
        }
        let (from, to) = (self.end(from, offset)?, self.end(to, 0)?);
        if matches!(from, End::Virtual(_)) {
            return Err(Errno(libc::EINVAL));
        }
        self.move_all(from, to, length as usize)
    }

    /// Intercepted only for a simulated disk.
    pub fn copy_file_range(&mut self, call: &Syscall) -> SyscallResult {
        let [from, from_offset, to, to_offset, length, flags] = call.arguments;
        if self.writable_disk_file(to)?.is_none() {
            return Ok(Outcome::PassThrough);
        }
        let (from, to) = (self.end(from, from_offset)?, self.end(to, to_offset)?);
        let (End::File(source), End::File(target), 0) = (&from, &to, flags as u32) else {
            return Err(Errno(libc::EINVAL));
        };
        if rustix::fs::fcntl_getfl(&target.file)?.contains(OFlags::APPEND) {
            return Err(Errno(libc::EBADF));
        }
        let (read, written) = (source.file.metadata()?, target.file.metadata()?);
        let length = length.min(read.len().saturating_sub(source.position));
        let is_same = (read.dev(), read.ino()) == (written.dev(), written.ino());
        if !read.is_file() || is_same && source.position.abs_diff(target.position) < length {
            return Err(Errno(libc::EINVAL));
        }
        self.move_all(from, to, length as usize)
    }

    /// Unlike splice(2), this blocks until everything is written.
    fn move_all(&mut self, mut from: End, mut to: End, length: usize) -> SyscallResult {
        let mut done = self.transferred();
        loop {
            match self.move_once(&mut from, &mut to, length.saturating_sub(done)) {
                Ok(Ok(0)) => break,
                Ok(Ok(moved)) => done += moved,
                Ok(Err((object, direction))) => return self.wait_for(object, direction, 0, done),
                Err(error) if done == 0 => return Err(error),
                Err(_) => break,
            }
            // An endless source, such as `/dev/zero`, must not keep this process here.
            if done >= MAX_FILE_BYTES as usize || self.has_printed_too_much() {
                break;
            }
        }
        self.finish_move(&to, done)
    }

    fn finish_move(&mut self, to: &End, moved: usize) -> SyscallResult {
        let End::File(end) = to else { return Ok(Outcome::Return(moved as i64)) };
        match self.writable_disk_file(end.number)? {
            Some(file) => self.finish_write(&file, moved as i64),
            None => Ok(Outcome::Return(moved as i64)),
        }
    }

    pub fn splice(&mut self, call: &Syscall) -> SyscallResult {
        let [from, from_offset, to, to_offset, length, flags] = call.arguments;
        let (mut from, mut to) = (self.end(from, from_offset)?, self.end(to, to_offset)?);
        let is_same =
            matches!((&from, &to), (End::Virtual(one), End::Virtual(other)) if one == other);
        if is_same || !(self.is_pipe(&from) || self.is_pipe(&to)) {
            return Err(Errno(libc::EINVAL));
        }
        match self.move_once(&mut from, &mut to, length as usize)? {
            Ok(moved) => self.finish_move(&to, moved),
            // The flag applies to the pipe only.
            Err((object, _))
                if flags as u32 & libc::SPLICE_F_NONBLOCK != 0
                    && self.as_socket(object).is_none() =>
            {
                Err(Errno(libc::EAGAIN))
            }
            Err((object, direction)) => self.wait_for(object, direction, 0, 0),
        }
    }

    fn is_pipe(&mut self, end: &End) -> bool {
        let End::Virtual(object) = end else { return false };
        matches!(self.opened(*object).object, Object::Pipe(_) | Object::Output(_))
    }

    fn end(&mut self, number: u64, offset: u64) -> Result<End, Errno> {
        if !self.is_host_fd(number) {
            let object = self.object(number)?;
            return match self.opened(object).object {
                _ if offset != 0 => Err(Errno(libc::ESPIPE)),
                Object::Pipe(_) | Object::Socket(_) | Object::Output(_) => Ok(End::Virtual(object)),
                _ => Err(Errno(libc::EINVAL)),
            };
        }
        let mut file = File::from(self.duplicate_from_program(number).ok_or(Errno(libc::EBADF))?);
        let position =
            if offset == 0 { file.stream_position()? } else { self.read_words::<1>(offset)?[0] };
        i64::try_from(position).map_err(|_| Errno(libc::EINVAL))?;
        Ok(End::File(FileEnd { number, file, offset, position }))
    }

    /// Moves up to `length` bytes and returns how many, or else the object to wait for.
    fn move_once(
        &mut self,
        from: &mut End,
        to: &mut End,
        length: usize,
    ) -> Result<Result<usize, (ObjectId, Direction)>, Errno> {
        let length = length.min(CHUNK_BYTES);
        if let End::Virtual(object) = *to
            && self.is_still_full(object)
        {
            return Ok(Err((object, Direction::Write)));
        }
        let bytes = match from {
            _ if length == 0 => Vec::new(),
            End::Virtual(object) => match self.try_read(*object, length, true)? {
                Some(bytes) => bytes,
                None => return Ok(Err((*object, Direction::Read))),
            },
            End::File(end) => {
                let mut bytes = vec![0; length];
                let read = end.file.read_at(&mut bytes, end.position)?;
                bytes.truncate(read);
                bytes
            }
        };
        if bytes.is_empty() {
            return Ok(Ok(0));
        }
        let moved = match to {
            End::Virtual(object) => {
                let written = self.try_write(*object, &bytes);
                match written.or_else(|error| self.fail_write(error, 0))? {
                    Some(written) => written,
                    None => return Ok(Err((*object, Direction::Write))),
                }
            }
            End::File(end) => self.write_to_file(end, &bytes)?,
        };
        match from {
            End::Virtual(object) => drop(self.try_read(*object, moved, false)?),
            End::File(end) => self.advance(end, moved)?,
        }
        Ok(Ok(moved))
    }

    /// Writes on the program's behalf, subject to its simulated disk and its limit on the size of a file.
    fn write_to_file(&mut self, end: &mut FileEnd, bytes: &[u8]) -> Result<usize, Errno> {
        if rustix::fs::fcntl_getfl(&end.file)?.contains(OFlags::APPEND) {
            return Err(Errno(libc::EINVAL));
        }
        if end.position + bytes.len() as u64 > MAX_FILE_BYTES {
            return Err(Errno(libc::EFBIG));
        }
        self.note_write(end.number, end.position..end.position + bytes.len() as u64);
        let written = match self.writable_disk_file(end.number)? {
            Some(file) => file.write_at(bytes, end.position)?,
            None => end.file.write_at(bytes, end.position)?,
        };
        self.advance(end, written)?;
        Ok(written)
    }

    fn advance(&self, end: &mut FileEnd, bytes: usize) -> Result<(), Errno> {
        end.position += bytes as u64;
        if end.offset != 0 {
            return self.write_words(end.offset, &[end.position]);
        }
        end.file.seek(SeekFrom::Start(end.position))?;
        Ok(())
    }
}
