//! Calls that change the contents of a file on the disk, or make them durable.
//!
//! This process makes each change itself, through a duplicate of the program's descriptor, so it knows the result.
//! Stores through a shared mapping are invisible. They are found by comparison, when the file is synced and before a
//! power loss.

use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{self, Seek as _, SeekFrom},
    os::unix::{
        ffi::OsStrExt as _,
        fs::{FileExt as _, MetadataExt as _},
    },
    path::Path,
    sync::Arc,
    task::{Context, Poll},
};

use retrial_env::BoxFuture;
use retrial_sim::Inode;
use retrial_trap::Syscall;
use rustix::fs::{FallocateFlags, Mode, OFlags};

use super::{Disk, Files, PAGE};
use crate::{
    abi::arguments::Fd,
    errno::Errno,
    files::{self, is_unnamed, link_to},
    kernel::Kernel,
    limits::{MAX_DIRECTORY_BYTES, MAX_FILE_BYTES},
    memory::{Iovec, total_length, without_first},
    streams::MAX_TRANSFER_BYTES,
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The limit on [`Disk::unnamed`]. A file that has been dropped from it is adopted again.
const MAX_UNNAMED: usize = 16;

type Syncing = BoxFuture<'static, io::Result<()>>;

/// A thread that waits for the disk. No signal handler interrupts it.
pub(crate) struct SyncWait {
    pub virtual_tid: i32,
    syncing: Syncing,
    /// The result of its call, unless the sync fails.
    result: i64,
}

/// An open file or directory on the disk.
pub(crate) struct DiskFile {
    files: Arc<Files>,
    /// Shares its offset and flags with the program's descriptor.
    real: File,
    flags: OFlags,
    pub(super) inode: Inode,
    /// Its disk path, which ends in ` (deleted)` if it has been removed.
    path: String,
}

impl DiskFile {
    /// False if the host refuses every write.
    fn is_writable(&self) -> bool {
        self.flags.intersects(OFlags::WRONLY | OFlags::RDWR)
    }

    fn admit(&self, position: u64, length: u64) -> io::Result<u64> {
        self.files.volume.admit(&self.inode, position, length, MAX_DIRECTORY_BYTES)
    }

    /// Writes as many bytes as the disk accepts, and returns how many.
    pub fn write_at(&self, bytes: &[u8], position: u64) -> io::Result<usize> {
        let fitting = &bytes[..self.admit(position, bytes.len() as u64)? as usize];
        let written = if !self.flags.contains(OFlags::DIRECT) {
            self.real.write_at(fitting, position)?
        } else if fitting.len() < bytes.len() {
            return Err(io::ErrorKind::StorageFull.into());
        } else {
            let mut buffer = vec![0; bytes.len() + PAGE];
            let start = buffer.as_ptr().align_offset(PAGE);
            let aligned = &mut buffer[start..start + bytes.len()];
            aligned.copy_from_slice(bytes);
            self.real.write_at(aligned, position)?
        };
        self.files.volume.write_at(&self.inode, position, &bytes[..written]);
        Ok(written)
    }
}

impl Disk {
    /// Returns the inode of an open file whose name has been removed, or that never had one.
    fn unnamed_inode(&mut self, real: &File) -> io::Result<Inode> {
        let found = real.metadata()?;
        let is_same =
            |other: fs::Metadata| (other.dev(), other.ino()) == (found.dev(), found.ino());
        let known = self.unnamed.iter().position(|(file, _)| file.metadata().is_ok_and(is_same));
        let (handle, inode) = match known.and_then(|index| self.unnamed.remove(index)) {
            Some(known) => known,
            None => {
                let entries = (found.nlink() > 0).then(|| self.files.volume.entries());
                let mut entries = entries.into_iter().flatten();
                let linked = entries.find(|it| self.files.status(&it.path).is_some_and(is_same));
                let inode = linked.map_or_else(|| self.files.new_inode(real), |it| Ok(it.inode))?;
                // The duplicate would keep the program's locks alive.
                let flags = OFlags::PATH | OFlags::CLOEXEC;
                (rustix::fs::open(link_to(real), flags, Mode::empty())?.into(), inode)
            }
        };
        self.unnamed.truncate(MAX_UNNAMED - 1);
        self.unnamed.push_front((handle, inode.clone()));
        Ok(inode)
    }
}

impl Kernel {
    /// Returns the file behind a descriptor; `None` unless it is a regular file or a directory on the disk.
    pub fn disk_file(&mut self, number: u64) -> Result<Option<DiskFile>, Errno> {
        let Some(disk) = self.disk.as_ref().filter(|_| self.is_host_fd(Fd(number as i32))) else {
            return Ok(None);
        };
        let Ok(link) = fs::read_link(self.paths().proc_link(Fd(number as i32))) else {
            return Ok(None);
        };
        let Some(path) = disk.files.disk_path(&link) else { return Ok(None) };
        let Some(real) = self.paths().duplicate_from_program(Fd(number as i32)).map(File::from)
        else {
            let what = "write to a simulated disk, where pidfd_getfd is forbidden";
            return Err(self.unsupported(what.to_owned(), libc::EIO));
        };
        // A step may have stopped the machine while its other calls are still being handled.
        let Some(disk) = self.disk.as_mut().filter(|_| self.observer.is_alive()) else {
            return Err(Errno(libc::EIO));
        };
        let (found, flags) = (real.metadata()?, rustix::fs::fcntl_getfl(&real)?);
        if !(found.is_file() || found.is_dir()) || flags.contains(OFlags::PATH) {
            return Ok(None);
        }
        let inode = match is_unnamed(&link) && disk.files.status(&path).is_none() {
            true => disk.unnamed_inode(&real)?,
            false => disk.files.inode(&path)?,
        };
        Ok(Some(DiskFile { files: Arc::clone(&disk.files), real, flags, inode, path }))
    }

    /// Like [`Self::disk_file`], but also `None` if the descriptor is not open for writing.
    pub fn writable_disk_file(&mut self, number: u64) -> Result<Option<DiskFile>, Errno> {
        Ok(self.disk_file(number)?.filter(DiskFile::is_writable))
    }

    /// write(2) and its relatives on a descriptor of the host. `offset` is that of pwrite(2).
    pub fn write_file(
        &mut self,
        number: u64,
        iovecs: &[Iovec],
        offset: Option<u64>,
    ) -> SyscallResult {
        let length = total_length(iovecs)?;
        let Some(mut file) = self.writable_disk_file(number)? else {
            return Ok(Outcome::PassThrough);
        };
        let position = match offset {
            Some(offset) if i64::try_from(offset).is_err() => return Err(Errno(libc::EINVAL)),
            _ if file.flags.contains(OFlags::APPEND) => file.inode.size(),
            Some(offset) => offset,
            None => file.real.stream_position()?,
        };
        let length = length.min(MAX_FILE_BYTES.saturating_sub(position) as usize);
        // The host writes nothing either, and raises `SIGXFSZ` at the limit.
        if length == 0 {
            return Ok(Outcome::PassThrough);
        }
        self.note_write(number, position..position + length as u64);
        let mut done = 0;
        while done < length {
            let wanted = (length - done).min(MAX_TRANSFER_BYTES);
            let bytes = self.gather(&without_first(iovecs, done), wanted);
            match bytes.and_then(|bytes| Ok(file.write_at(&bytes, position + done as u64)?)) {
                Err(error) if done == 0 => return Err(error),
                Ok(0) | Err(_) => break,
                Ok(written) => done += written,
            }
        }
        if offset.is_none() {
            file.real.seek(SeekFrom::Start(position + done as u64))?;
        }
        self.finish_write(&file, done as i64)
    }

    /// Completes a call that has written `result` bytes: at once, or after a sync for `O_SYNC` and `O_DSYNC`.
    pub fn finish_write(&mut self, file: &DiskFile, result: i64) -> SyscallResult {
        match file.flags.bits() as i32 & libc::O_DSYNC {
            0 => Ok(Outcome::Return(result)),
            _ => self.sync_file(file, result),
        }
    }

    /// ftruncate(2) on a descriptor of the host.
    pub fn ftruncate(&mut self, call: &Syscall) -> SyscallResult {
        let [number, length, ..] = call.arguments;
        let file = self.writable_disk_file(number)?.filter(|_| length <= MAX_FILE_BYTES);
        let Some(file) = file else { return Ok(Outcome::PassThrough) };
        file.admit(0, 0)?;
        self.note_write(number, length..u64::MAX);
        file.real.set_len(length)?;
        file.files.volume.set_len(&file.inode, length);
        Ok(Outcome::Return(0))
    }

    /// fallocate(2) on a descriptor of the host. As on btrfs, ranges can be neither inserted nor collapsed.
    pub fn fallocate(&mut self, call: &Syscall) -> SyscallResult {
        let [number, mode, start, length, ..] = call.arguments;
        let is_valid = start as i64 >= 0 && length as i64 > 0;
        let Some(file) = self.writable_disk_file(number)?.filter(|_| is_valid) else {
            return Ok(Outcome::PassThrough);
        };
        let (mode, end) = (FallocateFlags::from_bits_retain(mode as u32), start + length);
        let zeroes = FallocateFlags::PUNCH_HOLE | FallocateFlags::ZERO_RANGE;
        if !(zeroes | FallocateFlags::KEEP_SIZE).contains(mode) {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        let needed = if mode.contains(FallocateFlags::PUNCH_HOLE) { 0 } else { length };
        if needed > 0 && end > MAX_FILE_BYTES {
            return Err(Errno(libc::EFBIG));
        }
        if file.admit(start, needed)? < needed {
            return Err(Errno(libc::ENOSPC));
        }
        self.note_write(number, start..end);
        rustix::fs::fallocate(&file.real, mode, start, length)?;
        let DiskFile { files, real, inode, .. } = &file;
        files.volume.set_len(inode, real.metadata()?.len());
        if mode.intersects(zeroes) {
            files.copy(real, inode, start..end)?;
        }
        // A simulated file takes the space up to its last written byte.
        let mut last = [0];
        if needed > 0 && inode.read_at(end - 1, &mut last) == 1 {
            files.volume.write_at(inode, end - 1, &last);
        }
        Ok(Outcome::Return(0))
    }

    /// mmap(2) with `MAP_SHARED`. The protection does not matter, because mprotect(2) can change it.
    pub fn mmap(&mut self, call: &Syscall) -> SyscallResult {
        let [_, _, _, flags, number, _] = call.arguments;
        if flags as i32 & libc::MAP_ANONYMOUS == 0
            && let Some(file) = self.writable_disk_file(number)?
            && let Some(disk) = &self.disk
        {
            disk.machine.state.lock().mapped.insert(file.inode.id());
        }
        Ok(Outcome::PassThrough)
    }

    /// msync(2) with `MS_SYNC`. Stores outside of its range stay unsynced.
    pub fn msync(&mut self, call: &Syscall) -> SyscallResult {
        let [start, length, flags, ..] = call.arguments;
        let is_valid = flags as i32 & !libc::MS_INVALIDATE == libc::MS_SYNC
            && start.is_multiple_of(PAGE as u64);
        let end = start.checked_add(length).and_then(|it| it.checked_next_multiple_of(PAGE as u64));
        let (Some(Disk { files, .. }), Some(end), true) = (&self.disk, end, is_valid) else {
            return Ok(Outcome::PassThrough);
        };
        let mut syncs = Vec::new();
        for mapping in files::shared_mappings(self.process().id) {
            let (from, to) = (start.max(mapping.addresses.start), end.min(mapping.addresses.end));
            let path = files.disk_path(Path::new(OsStr::from_bytes(&mapping.path)));
            let Some(path) = path.filter(|_| from < to) else { continue };
            // A file without a name cannot survive.
            let Ok(real) = files.open(&path) else { continue };
            let inode = files.inode(&path)?;
            let first = mapping.offset.saturating_add(from - mapping.addresses.start);
            files.copy(&real, &inode, first..first.saturating_add(to - from))?;
            syncs.push(files.volume.sync(&inode, &path));
        }
        if syncs.is_empty() {
            return Ok(Outcome::PassThrough);
        }
        let all = async move {
            for syncing in syncs {
                syncing.await?;
            }
            Ok(())
        };
        self.wait_for_disk(Box::pin(all), 0)
    }

    /// fsync(2) and fdatasync(2).
    pub fn fsync(&mut self, call: &Syscall) -> SyscallResult {
        let number = call.arguments[0];
        if !self.is_host_fd(Fd(number as i32)) {
            return Err(Errno(libc::EINVAL));
        }
        let Some(file) = self.disk_file(number)? else { return Ok(Outcome::PassThrough) };
        let disk = self.disk.as_ref();
        if disk.is_some_and(|it| it.machine.state.lock().mapped.contains(&file.inode.id())) {
            file.files.copy(&file.real, &file.inode, 0..MAX_FILE_BYTES)?;
        }
        self.sync_file(&file, 0)
    }

    fn sync_file(&mut self, file: &DiskFile, result: i64) -> SyscallResult {
        let on_success = self.observer.on_fsync(&file.path);
        if !self.observer.is_alive() {
            return Err(Errno(libc::EIO));
        }
        let syncing = file.files.volume.sync(&file.inode, &file.path);
        let reported = async move {
            syncing.await?;
            on_success.into_iter().for_each(|report| report());
            Ok(())
        };
        self.wait_for_disk(Box::pin(reported), result)
    }

    /// sync(2), and syncfs(2), which `reports_errors`. The host's disks are not the machine's.
    pub fn sync_all(&mut self, reports_errors: bool) -> SyscallResult {
        let Some(disk) = &self.disk else { return Ok(Outcome::Return(0)) };
        disk.machine.copy_mapped(&disk.files)?;
        let syncing = disk.files.volume.sync_all();
        let ended = async move {
            syncing.await.or_else(|it| if reports_errors { Err(it) } else { Ok(()) })
        };
        self.wait_for_disk(Box::pin(ended), 0)
    }

    /// Blocks the current call until a sync has ended.
    fn wait_for_disk(&mut self, mut syncing: Syncing, result: i64) -> SyscallResult {
        match syncing.as_mut().poll(&mut Context::from_waker(&self.waker())) {
            Poll::Ready(ended) => Ok(ended.map(|()| Outcome::Return(result))?),
            Poll::Pending => {
                let threads = &self.tasks.threads;
                self.syncs
                    .retain(|wait| threads.iter().any(|it| it.virtual_tid == wait.virtual_tid));
                self.syncs.push(SyncWait {
                    virtual_tid: self.thread().virtual_tid,
                    syncing,
                    result,
                });
                Ok(Outcome::Block(Wait { on: On::Io, deadline: None, timeout_result: 0 }))
            }
        }
    }

    /// Continues the current call if it waits for the disk, instead of dispatching it again.
    pub fn continue_sync(&mut self) -> Option<SyscallResult> {
        let thread = self.thread();
        let is_own = |wait: &SyncWait| wait.virtual_tid == thread.virtual_tid;
        let index = thread.previous_wait.as_ref().and(self.syncs.iter().position(is_own))?;
        let SyncWait { syncing, result, .. } = self.syncs.swap_remove(index);
        Some(self.wait_for_disk(syncing, result))
    }
}
