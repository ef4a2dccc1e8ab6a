//! The calls that change a real file or make it durable, and what the disk and the file observer do around the others.

use std::{io, ops::Range};

use retrial_trap::Syscall;

use crate::{
    abi::arguments::{Fd, Ptr},
    disk::{Disk, DiskAccess, DiskFile, Syncing},
    errno::Errno,
    kernel::Kernel,
    limits::MAX_FILE_BYTES,
    memory::{Iovec, total_length},
    paths::Paths,
    translation,
    wait::{Outcome, SyscallResult},
};

impl Kernel {
    /// No virtual descriptor is a regular file.
    pub(super) fn ftruncate(&mut self, fd: Fd, length: u64) -> SyscallResult {
        if !self.is_host_fd(fd) {
            return self.object(fd).and(Err(Errno(libc::EINVAL)));
        }
        let file = self.writable_disk_file(fd)?.filter(|_| length <= MAX_FILE_BYTES);
        let Some(file) = file else { return Ok(Outcome::PassThrough) };
        file.truncate(length, |range| self.note_write(fd, range))?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn fallocate(
        &mut self,
        fd: Fd,
        mode: u32,
        start: i64,
        length: i64,
    ) -> SyscallResult {
        if !self.is_host_fd(fd) {
            return self.object(fd).and(Err(Errno(libc::ESPIPE)));
        }
        let file = self.writable_disk_file(fd)?.filter(|_| start >= 0 && length > 0);
        let Some(file) = file else { return Ok(Outcome::PassThrough) };
        file.allocate(mode, start as u64, length as u64, |range| self.note_write(fd, range))?;
        Ok(Outcome::Return(0))
    }

    /// With `MAP_SHARED`. The protection does not matter, because mprotect(2) can change it.
    pub(super) fn mmap(
        &mut self,
        _start: Ptr<u8>,
        _length: u64,
        _protection: i32,
        flags: i32,
        fd: Fd,
    ) -> SyscallResult {
        if flags & libc::MAP_ANONYMOUS == 0
            && let Some(file) = self.writable_disk_file(fd)?
            && let Some(disk) = &self.fs.disk
        {
            disk.on_shared_mapping(&file);
        }
        Ok(Outcome::PassThrough)
    }

    pub(super) fn msync(&mut self, start: Ptr<u8>, length: u64, flags: i32) -> SyscallResult {
        let Some(disk) = &self.fs.disk else { return Ok(Outcome::PassThrough) };
        let syncing = disk.sync_mappings(self.process().id, start.address(), length, flags)?;
        syncing.map_or(Ok(Outcome::PassThrough), |syncing| self.wait_for_disk(syncing, 0))
    }

    /// Also fdatasync(2).
    pub(super) fn fsync(&mut self, fd: Fd) -> SyscallResult {
        if !self.is_host_fd(fd) {
            return Err(Errno(libc::EINVAL));
        }
        let (Some(file), Some(disk)) = (self.disk_file(fd)?, &self.fs.disk) else {
            return Ok(Outcome::PassThrough);
        };
        self.wait_for_disk(disk.fsync(&file, &*self.reporter.observer)?, 0)
    }

    /// sync(2), and syncfs(2), which `reports_errors`. The host's disks are not the machine's.
    pub(super) fn sync_all(&mut self, reports_errors: bool) -> SyscallResult {
        let Some(disk) = &self.fs.disk else { return Ok(Outcome::Return(0)) };
        self.wait_for_disk(disk.sync_all(reports_errors)?, 0)
    }

    /// write(2) and its relatives on a descriptor of the host. `offset` is that of pwrite(2).
    pub(super) fn write_file(
        &mut self,
        fd: Fd,
        iovecs: &[Iovec],
        offset: Option<u64>,
    ) -> SyscallResult {
        let length = total_length(iovecs)?;
        let Some(mut file) = self.writable_disk_file(fd)? else { return Ok(Outcome::PassThrough) };
        let done =
            file.write(self.memory(), iovecs, length, offset, |it| self.note_write(fd, it))?;
        done.map_or(Ok(Outcome::PassThrough), |done| self.finish_write(&file, done as i64))
    }

    /// Completes a call that has written `result` bytes: at once, or after a sync for `O_SYNC` and `O_DSYNC`.
    pub(super) fn finish_write(&mut self, file: &DiskFile, result: i64) -> SyscallResult {
        if !file.is_synchronous() {
            return Ok(Outcome::Return(result));
        }
        self.wait_for_disk(file.sync(&*self.reporter.observer)?, result)
    }

    fn wait_for_disk(&mut self, syncing: Syncing, result: i64) -> SyscallResult {
        let disk = self.fs.disk.as_mut().expect("only a disk starts a sync");
        disk.wait(&self.tasks, &self.machine.waker, syncing, result)
    }

    pub(super) fn continue_sync(&mut self) -> Option<SyscallResult> {
        self.fs.disk.as_mut()?.continue_sync(&self.tasks, &self.machine.waker)
    }

    fn disk_access(&mut self) -> Option<DiskAccess<'_>> {
        let Kernel { sandbox, tasks, supervisor, fs, reporter, .. } = self;
        let paths =
            Paths { sandbox, tasks, supervisor, checks_search: fs.own_files.checks_search() };
        Some(DiskAccess { disk: fs.disk.as_mut()?, paths, reporter })
    }

    fn disk_file(&mut self, fd: Fd) -> Result<Option<DiskFile>, Errno> {
        self.disk_access().map_or(Ok(None), |mut disk| disk.file(fd))
    }

    /// Returns the file behind a descriptor; `None` unless it is on the disk and open for writing.
    pub(super) fn writable_disk_file(&mut self, fd: Fd) -> Result<Option<DiskFile>, Errno> {
        Ok(self.disk_file(fd)?.filter(DiskFile::is_writable))
    }

    /// Must be called just before this process changes a range of a file for the current thread.
    pub(super) fn note_write(&mut self, fd: Fd, range: Range<u64>) {
        self.observe_files(|it| it.note_descriptor(it.tasks.process().id, fd, |_, _| range));
    }

    /// Passes a call through if only the file observer needs it intercepted. Returns false for any other call.
    pub fn pass_transparently(&mut self, call: &Syscall) -> io::Result<bool> {
        if let Some(answer) = translation::answer(self.paths(), call) {
            match answer {
                Ok(Outcome::Return(value)) => self.supervisor.complete(call, value)?,
                Ok(_) => self.supervisor.pass_through(call)?,
                Err(Errno(error)) => self.supervisor.complete(call, -i64::from(error))?,
            }
            return Ok(true);
        }
        if self.fs.disk.is_some() {
            return Ok(false);
        }
        self.observe_files(|it| it.pass_transparently(call)).unwrap_or(Ok(false))
    }

    /// Prepares for an outcome that takes effect now. Returns it, or the result of a call that cannot pass as it is.
    pub fn take_effect(&mut self, call: &Syscall, outcome: Outcome) -> Outcome {
        if matches!(outcome, Outcome::PassThrough) {
            if let Some(mut disk) = self.disk_access()
                && let Err(Errno(error)) = disk.before_pass_through(call)
            {
                return Outcome::Return(-i64::from(error));
            }
            self.observe_files(|it| it.note_pass_through(call));
            return translation::pass_through(self.paths(), call)
                .unwrap_or_else(|Errno(error)| Outcome::Return(-i64::from(error)));
        }
        outcome
    }

    pub fn after_pass_through(&mut self) -> io::Result<()> {
        self.fs.disk.as_mut().map_or(Ok(()), Disk::after_pass_through)
    }
}
