//! The calls that read and change the metadata and the names of files.

use std::{mem::offset_of, path::PathBuf};

use retrial_trap::Syscall;
use rustix::fs::SeekFrom;
use zerocopy::IntoBytes as _;

#[cfg(target_arch = "x86_64")]
use crate::abi::{
    file::Utimbuf,
    time::{MICROSECOND, Timeval},
};
use crate::{
    abi::{
        arguments::{Fd, Ptr},
        file::{FileRef, Stat, Statfs, Statx},
        operands::PathCall,
        time::Timespec,
    },
    errno::Errno,
    kernel::Kernel,
    metadata::{Status, file_system},
    paths::Found,
    wait::{Outcome, SyscallResult},
};

impl Kernel {
    pub(super) fn fstat(&mut self, fd: Fd, buffer: Ptr<Stat>) -> SyscallResult {
        self.fstatat(fd, Ptr::NULL, buffer, libc::AT_EMPTY_PATH)
    }

    pub(super) fn fstatat(
        &mut self,
        directory: Fd,
        path: Ptr<u8>,
        buffer: Ptr<Stat>,
        flags: i32,
    ) -> SyscallResult {
        let status = self.status(FileRef::at(directory, path, flags))?;
        self.memory().write(buffer, &status.to_stat())?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn statx(
        &mut self,
        directory: Fd,
        path: Ptr<u8>,
        flags: i32,
        _mask: u32,
        buffer: Ptr<Statx>,
    ) -> SyscallResult {
        let status = self.status(FileRef::at(directory, path, flags))?;
        self.memory().write(buffer, &status.to_statx())?;
        Ok(Outcome::Return(0))
    }

    fn status(&mut self, target: FileRef) -> Result<Status, Errno> {
        match self.paths().find(target)? {
            Found::File(file) => self.metadata().status_of_file(file),
            Found::Object(fd) => Ok(Status::of_object(&self.objects[self.object(fd)?])),
        }
    }

    pub(super) fn statfs(&mut self, path: Ptr<u8>, buffer: Ptr<Statfs>) -> SyscallResult {
        self.write_statfs(FileRef::path(path, 0), buffer)
    }

    pub(super) fn fstatfs(&mut self, fd: Fd, buffer: Ptr<Statfs>) -> SyscallResult {
        self.write_statfs(FileRef::descriptor(fd), buffer)
    }

    fn write_statfs(&self, target: FileRef, buffer: Ptr<Statfs>) -> SyscallResult {
        let path = match self.paths().find(target)? {
            Found::File(file) => file.path,
            Found::Object(_) => PathBuf::from("/dev"),
        };
        let free = self.fs.disk.as_ref().and_then(|it| it.free(&path));
        let found = file_system(&self.sandbox, &path, free);
        self.memory()
            .write_bytes(buffer.cast(), &found.as_bytes()[..offset_of!(Statfs, f_spare)])?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn getdents64(&mut self, fd: Fd, buffer: Ptr<u8>, capacity: usize) -> SyscallResult {
        let Some(directory) = self.paths().duplicate_from_program(fd) else {
            return Ok(Outcome::PassThrough);
        };
        let Some((bytes, next)) = self.metadata().list(&directory, capacity)? else {
            return Ok(Outcome::Return(0));
        };
        self.memory().write_bytes(buffer, &bytes)?;
        rustix::fs::seek(&directory, SeekFrom::Start(next))?;
        Ok(Outcome::Return(bytes.len() as i64))
    }

    /// mkdir(2), unlink(2), rename(2) and their kin.
    pub(super) fn change_names(&mut self, call: &Syscall) -> SyscallResult {
        if self.sandbox.records_dependencies() {
            crate::translation::depend_on_emptiness(self.paths(), call);
        }
        PathCall::of(call).map_or(Ok(()), |call| self.metadata().before_change(call))?;
        Ok(Outcome::PassThrough)
    }

    /// Also removexattr(2), as for the next two.
    pub(super) fn setxattr(&mut self, path: Ptr<u8>) -> SyscallResult {
        self.change_metadata(FileRef::path(path, 0))
    }

    pub(super) fn lsetxattr(&mut self, path: Ptr<u8>) -> SyscallResult {
        self.change_metadata(FileRef::path(path, libc::AT_SYMLINK_NOFOLLOW))
    }

    pub(super) fn fsetxattr(&mut self, fd: Fd) -> SyscallResult {
        self.change_metadata(FileRef::descriptor(fd))
    }

    /// A change that needs no record, such as that of an extended attribute.
    fn change_metadata(&mut self, target: FileRef) -> SyscallResult {
        self.metadata().file_to_change(target).map(|_| Outcome::PassThrough)
    }

    pub(super) fn fchmod(&mut self, fd: Fd, mode: u32) -> SyscallResult {
        self.fchmodat2(fd, Ptr::NULL, mode, libc::AT_EMPTY_PATH)
    }

    pub(super) fn fchmodat(&mut self, directory: Fd, path: Ptr<u8>, mode: u32) -> SyscallResult {
        self.fchmodat2(directory, path, mode, 0)
    }

    pub(super) fn fchmodat2(
        &mut self,
        directory: Fd,
        path: Ptr<u8>,
        mode: u32,
        flags: i32,
    ) -> SyscallResult {
        let target = FileRef::at(directory, path, flags);
        if let Found::Object(fd) = self.paths().find(target)? {
            let object = self.object(fd)?;
            self.objects[object].permissions = Some(mode & 0o7777);
            return Ok(Outcome::Return(0));
        }
        self.metadata().before_chmod(target)?;
        Ok(Outcome::PassThrough)
    }

    pub(super) fn fchown(&mut self, fd: Fd, user: u64, group: u64) -> SyscallResult {
        self.fchownat(fd, Ptr::NULL, user, group, libc::AT_EMPTY_PATH)
    }

    pub(super) fn fchownat(
        &mut self,
        directory: Fd,
        path: Ptr<u8>,
        user: u64,
        group: u64,
        flags: i32,
    ) -> SyscallResult {
        let target = FileRef::at(directory, path, flags);
        if let Found::File(_) = self.paths().find(target)? {
            self.metadata().file_to_change(target)?;
        }
        Self::keep_ids(&[user, group])
    }

    pub(super) fn utimensat(
        &mut self,
        directory: Fd,
        path: Ptr<u8>,
        times: Ptr<[Timespec; 2]>,
        flags: i32,
    ) -> SyscallResult {
        let times = self.memory().read_optional(times)?;
        self.metadata().before_utimensat(FileRef::at(directory, path, flags), times)?;
        Ok(Outcome::PassThrough)
    }

    #[cfg(target_arch = "x86_64")]
    pub(super) fn futimesat(
        &mut self,
        directory: Fd,
        path: Ptr<u8>,
        times: Ptr<[Timeval; 2]>,
    ) -> SyscallResult {
        let convert = |time: Timeval| Timespec {
            tv_sec: time.tv_sec,
            tv_nsec: ((time.tv_usec as u64).min(1_000_000) * MICROSECOND) as i64,
        };
        let times = self.memory().read_optional(times)?.map(|both| both.map(convert));
        self.metadata().before_utimensat(FileRef::at(directory, path, 0), times)?;
        Ok(Outcome::PassThrough)
    }

    #[cfg(target_arch = "x86_64")]
    pub(super) fn utime(&mut self, path: Ptr<u8>, times: Ptr<Utimbuf>) -> SyscallResult {
        let convert = |tv_sec| Timespec { tv_sec, tv_nsec: 0 };
        let times =
            self.memory().read_optional(times)?.map(|it| [it.actime, it.modtime].map(convert));
        self.metadata().before_utimensat(FileRef::path(path, 0), times)?;
        Ok(Outcome::PassThrough)
    }
}
