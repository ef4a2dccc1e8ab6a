//! sendfile(2), splice(2) and copy_file_range(2), which move data between two descriptors.
//!
//! All look at the source, write what fits, and only then consume that much, so a call that blocks has no effect.

use crate::{
    abi::arguments::{Fd, Ptr},
    descriptors::ObjectId,
    errno::Errno,
    kernel::Kernel,
    limits::MAX_FILE_BYTES,
    objects::Object,
    splice::FileEnd,
    streams::{CHUNK_BYTES, Direction},
    wait::{Outcome, SyscallResult},
};

/// The source or the destination.
enum End {
    Virtual(ObjectId),
    File(FileEnd),
}

impl Kernel {
    pub(super) fn sendfile(
        &mut self,
        to: Fd,
        from: Fd,
        offset: Ptr<u64>,
        length: usize,
    ) -> SyscallResult {
        if self.is_host_fd(to) && self.is_host_fd(from) && self.writable_disk_file(to)?.is_none() {
            return Ok(Outcome::PassThrough);
        }
        let (from, to) = (self.end(from, offset)?, self.end(to, Ptr::NULL)?);
        if matches!(from, End::Virtual(_)) {
            return Err(Errno(libc::EINVAL));
        }
        self.move_all(from, to, length)
    }

    /// Intercepted only for a simulated disk.
    pub(super) fn copy_file_range(
        &mut self,
        from: Fd,
        from_offset: Ptr<u64>,
        to: Fd,
        to_offset: Ptr<u64>,
        length: u64,
        flags: u32,
    ) -> SyscallResult {
        if self.writable_disk_file(to)?.is_none() {
            return Ok(Outcome::PassThrough);
        }
        let (from, to) = (self.end(from, from_offset)?, self.end(to, to_offset)?);
        let (End::File(source), End::File(target), 0) = (&from, &to, flags) else {
            return Err(Errno(libc::EINVAL));
        };
        let length = source.check_copy(target, length)?;
        self.move_all(from, to, length)
    }

    pub(super) fn splice(
        &mut self,
        from: Fd,
        from_offset: Ptr<u64>,
        to: Fd,
        to_offset: Ptr<u64>,
        length: usize,
        flags: u32,
    ) -> SyscallResult {
        let (mut from, mut to) = (self.end(from, from_offset)?, self.end(to, to_offset)?);
        let is_same =
            matches!((&from, &to), (End::Virtual(one), End::Virtual(other)) if one == other);
        if is_same || !(self.is_pipe(&from) || self.is_pipe(&to)) {
            return Err(Errno(libc::EINVAL));
        }
        match self.move_once(&mut from, &mut to, length)? {
            Ok(moved) => self.finish_move(&to, moved),
            // The flag applies to the pipe only.
            Err((object, _))
                if flags & libc::SPLICE_F_NONBLOCK != 0
                    && self.objects.socket(object).is_none() =>
            {
                Err(Errno(libc::EAGAIN))
            }
            Err((object, direction)) => self.wait_for(object, direction, 0, 0),
        }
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
            if done >= MAX_FILE_BYTES as usize || self.reporter.excess().is_some() {
                break;
            }
        }
        self.finish_move(&to, done)
    }

    fn finish_move(&mut self, to: &End, moved: usize) -> SyscallResult {
        let End::File(end) = to else { return Ok(Outcome::Return(moved as i64)) };
        match self.writable_disk_file(end.fd)? {
            Some(file) => self.finish_write(&file, moved as i64),
            None => Ok(Outcome::Return(moved as i64)),
        }
    }

    fn is_pipe(&self, end: &End) -> bool {
        let End::Virtual(object) = end else { return false };
        matches!(self.objects[*object].object, Object::Pipe(_) | Object::Output(_))
    }

    fn end(&self, fd: Fd, offset: Ptr<u64>) -> Result<End, Errno> {
        if !self.is_host_fd(fd) {
            let object = self.object(fd)?;
            return match self.objects[object].object {
                _ if !offset.is_null() => Err(Errno(libc::ESPIPE)),
                Object::Pipe(_) | Object::Socket(_) | Object::Output(_) => Ok(End::Virtual(object)),
                _ => Err(Errno(libc::EINVAL)),
            };
        }
        let file = self.paths().duplicate_from_program(fd).ok_or(Errno(libc::EBADF))?;
        Ok(End::File(FileEnd::new(fd, file.into(), offset, self.memory())?))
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
            End::Virtual(object) => {
                match self.try_read(*object, length, true, |_: &[u8]| Ok(()))? {
                    Some(bytes) => bytes,
                    None => return Ok(Err((*object, Direction::Read))),
                }
            }
            End::File(end) => end.read(length)?,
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
            End::Virtual(object) => {
                drop(self.try_read(*object, moved, false, |_: &[u8]| Ok(()))?)
            }
            End::File(end) => end.advance(moved, self.memory())?,
        }
        Ok(Ok(moved))
    }

    /// Writes on the program's behalf, subject to its simulated disk and its limit on the size of a file.
    fn write_to_file(&mut self, end: &mut FileEnd, bytes: &[u8]) -> Result<usize, Errno> {
        let position = end.check_write(bytes.len())?;
        self.note_write(end.fd, position..position + bytes.len() as u64);
        let written = match self.writable_disk_file(end.fd)? {
            Some(file) => file.write_at(bytes, position)?,
            None => end.write(bytes)?,
        };
        end.advance(written, self.memory())?;
        Ok(written)
    }
}
