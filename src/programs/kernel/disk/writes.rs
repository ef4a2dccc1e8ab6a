//! Calls that change the contents of a file on the disk, or make them durable.
//!
//! This process makes each change itself, through a duplicate of the program's descriptor, so it knows the result.
//! Stores through a shared mapping are invisible. They are found by comparison, when the file is synced and before a
//! power loss.

use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{self, Seek as _, SeekFrom},
    ops::Range,
    os::unix::{
        ffi::OsStrExt as _,
        fs::{FileExt as _, MetadataExt as _},
    },
    sync::Arc,
    task::{Context, Poll, Waker},
};

use retrial_sim::Inode;
use retrial_trap::Pid;
use rustix::fs::{FallocateFlags, Mode, OFlags};

use super::{Disk, DiskAccess, Files, PAGE, SyncWait, Syncing};
use crate::{
    Observer,
    abi::arguments::Fd,
    errno::Errno,
    files::{self, is_unnamed, link_to},
    limits::{MAX_DIRECTORY_BYTES, MAX_FILE_BYTES},
    machine_disk::Mounted as _,
    memory::{Iovec, Memory, without_first},
    streams::MAX_TRANSFER_BYTES,
    tasks::Tasks,
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The limit on [`Disk::unnamed`]. A file that has been dropped from it is adopted again.
const MAX_UNNAMED: usize = 16;

/// An open file or directory on the disk. Methods `announce` the range that they are about to change.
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
    pub fn is_writable(&self) -> bool {
        self.flags.intersects(OFlags::WRONLY | OFlags::RDWR)
    }

    /// True with `O_SYNC` or `O_DSYNC`.
    pub fn is_synchronous(&self) -> bool {
        self.flags.bits() as i32 & libc::O_DSYNC != 0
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

    /// write(2) and its relatives; `None` if it is left to the host. `offset` is that of pwrite(2).
    pub fn write(
        &mut self,
        memory: Memory,
        iovecs: &[Iovec],
        length: usize,
        offset: Option<u64>,
        announce: impl FnOnce(Range<u64>),
    ) -> Result<Option<usize>, Errno> {
        let position = match offset {
            Some(offset) if i64::try_from(offset).is_err() => return Err(Errno(libc::EINVAL)),
            _ if self.flags.contains(OFlags::APPEND) => self.inode.size(),
            Some(offset) => offset,
            None => self.real.stream_position()?,
        };
        let length = length.min(MAX_FILE_BYTES.saturating_sub(position) as usize);
        // The host writes nothing either, and raises `SIGXFSZ` at the limit.
        if length == 0 {
            return Ok(None);
        }
        announce(position..position + length as u64);
        let mut done = 0;
        while done < length {
            let wanted = (length - done).min(MAX_TRANSFER_BYTES);
            let bytes = memory.gather(&without_first(iovecs, done), wanted);
            match bytes.and_then(|bytes| Ok(self.write_at(&bytes, position + done as u64)?)) {
                Err(error) if done == 0 => return Err(error),
                Ok(0) | Err(_) => break,
                Ok(written) => done += written,
            }
        }
        if offset.is_none() {
            self.real.seek(SeekFrom::Start(position + done as u64))?;
        }
        Ok(Some(done))
    }

    pub fn truncate(&self, length: u64, announce: impl FnOnce(Range<u64>)) -> io::Result<()> {
        self.admit(0, 0)?;
        announce(length..u64::MAX);
        self.real.set_len(length)?;
        self.files.volume.set_len(&self.inode, length);
        Ok(())
    }

    /// fallocate(2). As on btrfs, ranges can be neither inserted nor collapsed.
    pub fn allocate(
        &self,
        mode: u32,
        start: u64,
        length: u64,
        announce: impl FnOnce(Range<u64>),
    ) -> Result<(), Errno> {
        let (mode, end) = (FallocateFlags::from_bits_retain(mode), start + length);
        let zeroes = FallocateFlags::PUNCH_HOLE | FallocateFlags::ZERO_RANGE;
        if !(zeroes | FallocateFlags::KEEP_SIZE).contains(mode) {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        let needed = if mode.contains(FallocateFlags::PUNCH_HOLE) { 0 } else { length };
        if needed > 0 && end > MAX_FILE_BYTES {
            return Err(Errno(libc::EFBIG));
        }
        if self.admit(start, needed)? < needed {
            return Err(Errno(libc::ENOSPC));
        }
        announce(start..end);
        rustix::fs::fallocate(&self.real, mode, start, length)?;
        let DiskFile { files, real, inode, .. } = self;
        files.volume.set_len(inode, real.metadata()?.len());
        if mode.intersects(zeroes) {
            files.copy(real, inode, start..end)?;
        }
        // A simulated file takes the space up to its last written byte.
        let mut last = [0];
        if needed > 0 && inode.read_at(end - 1, &mut last) == 1 {
            files.volume.write_at(inode, end - 1, &last);
        }
        Ok(())
    }

    pub fn sync(&self, observer: &dyn Observer) -> Result<Syncing, Errno> {
        let on_success = observer.on_fsync(&self.path);
        if !observer.is_alive() {
            return Err(Errno(libc::EIO));
        }
        let syncing = self.files.volume.sync(&self.inode, &self.path);
        let reported = async move {
            syncing.await?;
            on_success.into_iter().for_each(|report| report());
            Ok(())
        };
        Ok(Box::pin(reported))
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

    /// Records that a file may change unobserved from now on.
    pub fn on_shared_mapping(&self, file: &DiskFile) {
        self.machine.state.lock().mapped.insert(file.inode.id());
    }

    /// Like [`DiskFile::sync`], but includes the stores through shared mappings.
    pub fn fsync(&self, file: &DiskFile, observer: &dyn Observer) -> Result<Syncing, Errno> {
        if self.machine.state.lock().mapped.contains(&file.inode.id()) {
            self.files.copy(&file.real, &file.inode, 0..MAX_FILE_BYTES)?;
        }
        file.sync(observer)
    }

    /// msync(2) with `MS_SYNC`; `None` if it is left to the host. Stores outside of its range stay unsynced.
    pub fn sync_mappings(
        &self,
        process: Pid,
        start: u64,
        length: u64,
        flags: i32,
    ) -> io::Result<Option<Syncing>> {
        let is_valid =
            flags & !libc::MS_INVALIDATE == libc::MS_SYNC && start.is_multiple_of(PAGE as u64);
        let end = start.checked_add(length).and_then(|it| it.checked_next_multiple_of(PAGE as u64));
        let Some(end) = end.filter(|_| is_valid) else {
            return Ok(None);
        };
        let files = &self.files;
        let mut syncs = Vec::new();
        for mapping in files::shared_mappings(process) {
            let (from, to) = (start.max(mapping.addresses.start), end.min(mapping.addresses.end));
            let path = files
                .disk_path(&files.sandbox.machine_path(OsStr::from_bytes(&mapping.path).into()));
            let Some(path) = path.filter(|_| from < to) else { continue };
            // A file without a name cannot survive.
            let Ok(real) = files.open(&path) else { continue };
            let inode = files.inode(&path)?;
            let first = mapping.offset.saturating_add(from - mapping.addresses.start);
            files.copy(&real, &inode, first..first.saturating_add(to - from))?;
            syncs.push(files.volume.sync(&inode, &path));
        }
        if syncs.is_empty() {
            return Ok(None);
        }
        let all = async move {
            for syncing in syncs {
                syncing.await?;
            }
            Ok(())
        };
        Ok(Some(Box::pin(all)))
    }

    /// sync(2), and syncfs(2), which `reports_errors`.
    pub fn sync_all(&self, reports_errors: bool) -> io::Result<Syncing> {
        self.files.copy_mapped(&self.machine.state.lock().mapped)?;
        let syncing = self.files.volume.sync_all();
        let ended = async move {
            syncing.await.or_else(|it| if reports_errors { Err(it) } else { Ok(()) })
        };
        Ok(Box::pin(ended))
    }

    /// Blocks the current call until a sync has ended.
    pub fn wait(
        &mut self,
        tasks: &Tasks,
        waker: &Waker,
        mut syncing: Syncing,
        result: i64,
    ) -> SyscallResult {
        match syncing.as_mut().poll(&mut Context::from_waker(waker)) {
            Poll::Ready(ended) => Ok(ended.map(|()| Outcome::Return(result))?),
            Poll::Pending => {
                let threads = &tasks.threads;
                self.syncs
                    .retain(|wait| threads.iter().any(|it| it.virtual_tid == wait.virtual_tid));
                self.syncs.push(SyncWait {
                    virtual_tid: tasks.thread().virtual_tid,
                    syncing,
                    result,
                });
                Ok(Outcome::Block(Wait { on: On::Io, deadline: None, timeout_result: 0 }))
            }
        }
    }

    /// Continues the current call if it waits for the disk, instead of dispatching it again.
    pub fn continue_sync(&mut self, tasks: &Tasks, waker: &Waker) -> Option<SyscallResult> {
        let thread = tasks.thread();
        let is_own = |wait: &SyncWait| wait.virtual_tid == thread.virtual_tid;
        let index = thread.previous_wait.as_ref().and(self.syncs.iter().position(is_own))?;
        let SyncWait { syncing, result, .. } = self.syncs.swap_remove(index);
        Some(self.wait(tasks, waker, syncing, result))
    }

    pub fn is_syncing(&self, virtual_tid: i32) -> bool {
        self.syncs.iter().any(|wait| wait.virtual_tid == virtual_tid)
    }
}

impl DiskAccess<'_> {
    /// Returns the file behind a descriptor; `None` unless it is a regular file or a directory on the disk.
    pub fn file(&mut self, fd: Fd) -> Result<Option<DiskFile>, Errno> {
        let disk = &mut *self.disk;
        if !self.paths.is_host_fd(fd) {
            return Ok(None);
        }
        let Ok(link) = self.paths.sandbox.path_of(&self.paths.proc_link(fd)) else {
            return Ok(None);
        };
        let Some(path) = disk.files.disk_path(&link) else { return Ok(None) };
        let real = File::from(self.paths.duplicate_from_program(fd).ok_or(Errno(libc::EIO))?);
        // A step may have stopped the machine while its other calls are still being handled.
        if !self.reporter.observer.is_alive() {
            return Err(Errno(libc::EIO));
        }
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
}
