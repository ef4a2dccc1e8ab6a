//! sendfile(2) and splice(2), which move data between two descriptors.
//!
//! Both look at the source, write what fits, and only then consume that much, so a call that blocks has no effect.

use std::{
    fs::File,
    io::{Seek as _, SeekFrom},
    os::unix::fs::FileExt as _,
};

use retrial_trap::Syscall;
use rustix::fs::OFlags;

use crate::{
    descriptors::{Object, ObjectId},
    errno::Errno,
    kernel::{Kernel, MAX_FILE_BYTES, Outcome},
    streams::{CHUNK_BYTES, Direction},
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
    pub fn sendfile(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [to, from, offset, length, ..] = call.arguments;
        if self.is_host_fd(to) && self.is_host_fd(from) {
            return self.write_file(call, (length as usize).min(CHUNK_BYTES));
        }
        let (mut from, mut to) = (self.end(from, offset)?, self.end(to, 0)?);
        if matches!(from, End::Virtual(_)) {
            return Err(Errno(libc::EINVAL));
        }
        let mut done = self.transferred();
        // Unlike splice(2), it blocks until everything is written.
        loop {
            match self.move_once(call, &mut from, &mut to, (length as usize).saturating_sub(done)) {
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
        Ok(Outcome::Return(done as i64))
    }

    pub fn splice(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [from, from_offset, to, to_offset, length, flags] = call.arguments;
        let (mut from, mut to) = (self.end(from, from_offset)?, self.end(to, to_offset)?);
        let is_same =
            matches!((&from, &to), (End::Virtual(one), End::Virtual(other)) if one == other);
        if is_same || !(self.is_pipe(&from) || self.is_pipe(&to)) {
            return Err(Errno(libc::EINVAL));
        }
        match self.move_once(call, &mut from, &mut to, length as usize)? {
            Ok(moved) => Ok(Outcome::Return(moved as i64)),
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
        call: &Syscall,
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
            End::File(end) => self.write_to_file(call, end, &bytes)?,
        };
        match from {
            End::Virtual(object) => drop(self.try_read(*object, moved, false)?),
            End::File(end) => self.advance(end, moved)?,
        }
        Ok(Ok(moved))
    }

    /// Writes on the program's behalf, subject to its simulated disk and its limit on the size of a file.
    fn write_to_file(
        &mut self,
        call: &Syscall,
        end: &mut FileEnd,
        bytes: &[u8],
    ) -> Result<usize, Errno> {
        if rustix::fs::fcntl_getfl(&end.file)?.contains(OFlags::APPEND) {
            return Err(Errno(libc::EINVAL));
        }
        if end.position + bytes.len() as u64 > MAX_FILE_BYTES {
            return Err(Errno(libc::EFBIG));
        }
        let mut as_write = *call;
        as_write.number = libc::SYS_pwrite64 as u32;
        as_write.arguments = [end.number, 0, bytes.len() as u64, end.position, 0, 0];
        self.write_file(&as_write, bytes.len())?;
        let written = end.file.write_at(bytes, end.position)?;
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
