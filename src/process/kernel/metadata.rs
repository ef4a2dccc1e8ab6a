//! File metadata: stat(2), statfs(2) and getdents(2).
//!
//! A program's files are real, so their timestamps, inode numbers and directory order would differ between runs. This
//! module substitutes deterministic ones. Files outside the working directory do not change and keep their metadata.

use std::{
    collections::{BTreeMap, VecDeque},
    ffi::{OsStr, OsString},
    fs, io,
    mem::offset_of,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::{
            ffi::{OsStrExt as _, OsStringExt as _},
            fs::MetadataExt as _,
        },
    },
    path::{Path, PathBuf},
    sync::LazyLock,
    time::{Duration, UNIX_EPOCH},
};

use retrial_trap::{ExternalFiles, Supervisor, Syscall};
use rustix::{
    fs::{AtFlags, CWD, Dir, FileType, Mode, OFlags, SeekFrom, Timespec, Timestamps, major, minor},
    process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open},
};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    descriptors::Object,
    errno::Errno,
    files::descriptor_at,
    hardware::EMULATED_PREFIXES,
    kernel::{Kernel, MAX_DIRECTORY_BYTES, Outcome},
    time::SECOND,
};

const BLOCK: u64 = 4096;

/// A write sets both mtime and ctime to real time. If they are at least this many seconds apart, mtime is already
/// virtual.
const VIRTUAL_MTIME_GAP: i64 = 24 * 60 * 60;

/// How many recent files are kept open, and how many are checked for writes when time advances.
const RECENT_FILES: usize = 16;

/// The granularity of modification times, in nanoseconds.
const MTIME_GRANULARITY: u64 = SECOND / 10;

/// The directory offset after the last entry. Every file system accepts offsets up to this.
const END_OF_DIRECTORY: u64 = 1 << 40;

/// How many seconds older than the working directory a file must be to count as external. The margin allows for the
/// real clock being set back.
const EXTERNAL_AGE_MARGIN: u64 = 10;

/// The user and the group that own all of a program's files.
pub(crate) static OWNER: LazyLock<(u32, u32)> =
    LazyLock::new(|| (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw()));

/// Tells the fast path which files need no virtualisation: those outside the working directory, which includes any file
/// that has not changed since that directory was created.
pub(crate) fn configure_external_files(
    supervisor: &Supervisor,
    directory: &Path,
) -> io::Result<()> {
    let except = [&EMULATED_PREFIXES.map(Path::new)[..], &[directory]].concat();
    let made = birth_time(&fs::metadata(directory)?).unwrap_or_default();
    let before = made.as_secs().saturating_sub(EXTERNAL_AGE_MARGIN);
    supervisor.set_external(&ExternalFiles { except: &except, before })
}

/// Returns a file's birth time on the real clock; `None` if its file system does not record it.
fn birth_time(real: &fs::Metadata) -> Option<Duration> {
    real.created().ok()?.duration_since(UNIX_EPOCH).ok()
}

/// A file named as in fstatat(2): by descriptor, path and flags.
#[derive(Clone, Copy)]
pub(crate) struct FileRef {
    /// The file itself, or the directory that `path` is relative to (`dirfd`).
    pub descriptor: u64,
    /// The address of the path; 0 for none.
    pub path: u64,
    pub flags: u64,
}

impl FileRef {
    /// For the `*at` calls, whose first arguments are `dirfd` and a path.
    pub fn at(call: &Syscall, flags: u64) -> FileRef {
        FileRef { descriptor: call.arguments[0], path: call.arguments[1], flags }
    }

    pub fn descriptor(descriptor: u64) -> FileRef {
        FileRef { descriptor, path: 0, flags: libc::AT_EMPTY_PATH as u64 }
    }

    pub fn path(path: u64, flags: i32) -> FileRef {
        FileRef { descriptor: libc::AT_FDCWD as u64, path, flags: flags as u64 }
    }
}

/// The fields of `struct stat` that are emulated.
#[derive(Default)]
struct Status {
    mode: u32,
    size: u64,
    device: u64,
    inode: u64,
    links: u32,
    /// The modification time, on the machine's wall clock.
    mtime: Timespec,
}

/// The bytes of a C struct.
struct Structure(Vec<u8>);

impl Structure {
    fn of<T>() -> Structure {
        Structure(vec![0; size_of::<T>()])
    }

    fn set<const N: usize>(&mut self, offset: usize, field: [u8; N]) {
        self.0[offset..offset + N].copy_from_slice(&field);
    }
}

impl Status {
    fn to_stat(&self) -> Structure {
        use libc::stat;
        let mut all = Structure::of::<stat>();
        all.set(offset_of!(stat, st_mode), self.mode.to_ne_bytes());
        all.set(offset_of!(stat, st_size), self.size.to_ne_bytes());
        all.set(offset_of!(stat, st_ino), self.inode.to_ne_bytes());
        all.set(offset_of!(stat, st_dev), self.device.to_ne_bytes());
        all.set(offset_of!(stat, st_nlink), self.links.to_ne_bytes());
        all.set(offset_of!(stat, st_uid), OWNER.0.to_ne_bytes());
        all.set(offset_of!(stat, st_gid), OWNER.1.to_ne_bytes());
        all.set(offset_of!(stat, st_blksize), (BLOCK as u32).to_ne_bytes());
        all.set(offset_of!(stat, st_blocks), self.size.div_ceil(512).to_ne_bytes());
        for time in
            [offset_of!(stat, st_atime), offset_of!(stat, st_mtime), offset_of!(stat, st_ctime)]
        {
            all.set(time, self.mtime.tv_sec.to_ne_bytes());
            all.set(time + 8, self.mtime.tv_nsec.to_ne_bytes());
        }
        all
    }

    fn to_statx(&self) -> Structure {
        use libc::statx;
        let mut all = Structure::of::<statx>();
        all.set(offset_of!(statx, stx_mask), libc::STATX_BASIC_STATS.to_ne_bytes());
        all.set(offset_of!(statx, stx_mode), (self.mode as u16).to_ne_bytes());
        all.set(offset_of!(statx, stx_size), self.size.to_ne_bytes());
        all.set(offset_of!(statx, stx_ino), self.inode.to_ne_bytes());
        all.set(offset_of!(statx, stx_dev_major), major(self.device).to_ne_bytes());
        all.set(offset_of!(statx, stx_dev_minor), minor(self.device).to_ne_bytes());
        all.set(offset_of!(statx, stx_nlink), self.links.to_ne_bytes());
        all.set(offset_of!(statx, stx_uid), OWNER.0.to_ne_bytes());
        all.set(offset_of!(statx, stx_gid), OWNER.1.to_ne_bytes());
        all.set(offset_of!(statx, stx_blksize), (BLOCK as u32).to_ne_bytes());
        all.set(offset_of!(statx, stx_blocks), self.size.div_ceil(512).to_ne_bytes());
        for time in [
            offset_of!(statx, stx_atime),
            offset_of!(statx, stx_mtime),
            offset_of!(statx, stx_ctime),
        ] {
            all.set(time, self.mtime.tv_sec.to_ne_bytes());
            all.set(time + 8, (self.mtime.tv_nsec as u32).to_ne_bytes());
        }
        all
    }
}

/// A file in the working directory.
struct OwnFile {
    handle: fs::File,
    path: PathBuf,
}

/// The virtual inode numbers and timestamps of the files in the working directory.
#[derive(Default)]
pub(crate) struct OwnFiles {
    /// Virtual inode numbers, by host inode number and birth time.
    inodes: BTreeMap<(u64, Option<Duration>), u64>,
    /// How many inodes have been numbered from each path.
    uses: BTreeMap<PathBuf, u64>,
    /// The most recently numbered files. Keeping them open stops the host from reusing an inode with the same birth
    /// time.
    newest: VecDeque<fs::File>,
    /// The files most recently opened for writing.
    written: VecDeque<PathBuf>,
    /// When those were last timestamped, on the machine's clock.
    stamped_at: u64,
}

impl OwnFiles {
    /// Returns a file's virtual inode number, derived from the first path at which it was seen. The host's number
    /// depends on unrelated activity.
    fn assign_inode(&mut self, file: OwnFile, real: &fs::Metadata) -> u64 {
        *self.inodes.entry((real.ino(), birth_time(real))).or_insert_with(|| {
            let first = first_inode(&file.path);
            let uses = self.uses.entry(file.path).or_default();
            *uses += 1;
            self.newest.truncate(RECENT_FILES - 1);
            self.newest.push_front(file.handle);
            first + *uses - 1
        })
    }
}

fn first_inode(path: &Path) -> u64 {
    xxh3_64(path.as_os_str().as_bytes()) % END_OF_DIRECTORY + 1
}

/// Returns a file's virtual mtime. A file written since the last check is first stamped with `now`.
fn stamp_mtime(path: &Path, real: &fs::Metadata, now: u64) -> Result<Timespec, Errno> {
    if (real.ctime() - real.mtime()).abs() >= VIRTUAL_MTIME_GAP {
        return Ok(Timespec { tv_sec: real.mtime(), tv_nsec: real.mtime_nsec() });
    }
    let now = Timespec { tv_sec: (now / SECOND) as i64, tv_nsec: (now % SECOND) as i64 };
    let times = Timestamps { last_access: now, last_modification: now };
    rustix::fs::utimensat(CWD, path, &times, AtFlags::empty())?;
    Ok(now)
}

/// Returns the directory offset of a name: a hash, so that it is stable while other entries come and go.
fn position(name: &[u8]) -> u64 {
    match name {
        b"." => 0,
        b".." => 1,
        _ => xxh3_64(name) % (END_OF_DIRECTORY - 2) + 2,
    }
}

/// Returns the `/proc/self/fd` link for one of this process's descriptors.
fn link_to(handle: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", handle.as_raw_fd()).into()
}

impl Kernel {
    /// The stat(2) family: writes a `struct stat` to `address`.
    pub fn stat(&mut self, target: FileRef, address: u64) -> Result<Outcome, Errno> {
        let Some(status) = self.status(target)? else { return Ok(Outcome::PassThrough) };
        self.write_bytes(address, &status.to_stat().0)?;
        Ok(Outcome::Return(0))
    }

    pub fn statx(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [_, _, flags, _, address, _] = call.arguments;
        let Some(status) = self.status(FileRef::at(call, flags))? else {
            return Ok(Outcome::PassThrough);
        };
        self.write_bytes(address, &status.to_statx().0)?;
        Ok(Outcome::Return(0))
    }

    /// statfs(2). The working directory appears as an ext4 file system that is always empty.
    pub fn statfs(&mut self, target: FileRef, address: u64) -> Result<Outcome, Errno> {
        let (target, path) = self.resolve(target)?;
        if self.own_file(target, &path)?.is_none() {
            return Ok(Outcome::PassThrough);
        }
        let kind = libc::EXT4_SUPER_MAGIC as u64;
        let blocks = MAX_DIRECTORY_BYTES / BLOCK;
        let longest_name = 255;
        let numbers =
            [kind, BLOCK, blocks, blocks, blocks, blocks, blocks, 0, longest_name, BLOCK, 0];
        self.write_words(address, &numbers)?;
        Ok(Outcome::Return(0))
    }

    /// chmod(2), chown(2) and utimensat(2). Landlock does not cover these, so they fail here with `EPERM` outside the
    /// working directory.
    pub fn change_metadata(&mut self, target: FileRef) -> Result<Outcome, Errno> {
        let (target, path) = self.resolve(target)?;
        self.own_file(target, &path)?.ok_or(Errno(libc::EPERM))?;
        Ok(Outcome::PassThrough)
    }

    /// Records that the program is opening a file for writing.
    pub fn track_written_file(&mut self, directory: u64, path: &Path) {
        let Ok(start) = fs::read_link(self.proc_link(directory)) else { return };
        let path = start.join(path);
        if path.starts_with(&self.directory) {
            let written = &mut self.own_files.written;
            written.retain(|known| *known != path);
            written.truncate(RECENT_FILES - 1);
            written.push_front(path);
        }
    }

    /// Stamps recently written files with the time at which the program last ran. Call it before the clock advances.
    pub fn stamp_written_files(&mut self) {
        let world = self.env.clock.now().as_nanos();
        if world < self.own_files.stamped_at + MTIME_GRANULARITY {
            return;
        }
        self.own_files.stamped_at = world;
        let now = self.wall_time();
        // A symbolic link may point outside the working directory. Deleted files are skipped.
        for path in self.own_files.written.iter().filter_map(|path| path.canonicalize().ok()) {
            if let Some(real) =
                fs::metadata(&path).ok().filter(|_| path.starts_with(&self.directory))
            {
                let _ = stamp_mtime(&path, &real, now);
            }
        }
    }

    /// Returns a file's virtual metadata; `None` if the call can be passed through.
    fn status(&mut self, target: FileRef) -> Result<Option<Status>, Errno> {
        let (target, path) = self.resolve(target)?;
        if target.descriptor as i32 >= 0 && !self.is_host_fd(target.descriptor) {
            return self.status_of_object(target.descriptor).map(Some);
        }
        let Some(file) = self.own_file(target, &path)? else { return Ok(None) };
        let real = file.handle.metadata()?;
        // The size and link count of a directory depend on the host's file system.
        Ok(Some(Status {
            mode: real.mode(),
            size: if real.is_dir() { BLOCK } else { real.size() },
            links: if real.is_dir() { 1 } else { real.nlink() as u32 },
            device: real.dev(),
            mtime: stamp_mtime(&link_to(&file.handle), &real, self.wall_time())?,
            inode: self.own_files.assign_inode(file, &real),
        }))
    }

    fn status_of_object(&mut self, descriptor: u64) -> Result<Status, Errno> {
        let object = self.object(descriptor)?;
        let (mode, size) = match &self.opened(object).object {
            Object::Text(text) => (libc::S_IFREG | 0o444, text.content.len()),
            Object::Random => (libc::S_IFCHR | 0o666, 0),
            Object::Socket(_) => (libc::S_IFSOCK | 0o777, 0),
            _ => (libc::S_IFIFO | 0o600, 0),
        };
        Ok(Status { mode, size: size as u64, links: 1, ..Status::default() })
    }

    /// Reads a call's path argument; empty if it has none.
    pub fn path(&self, target: FileRef) -> Result<PathBuf, Errno> {
        let path = if target.path == 0 { Vec::new() } else { self.read_path(target.path)? };
        Ok(OsString::from_vec(path).into())
    }

    /// Reads a call's path argument, and turns a path such as `/proc/self/fd/3` into its descriptor.
    fn resolve(&self, target: FileRef) -> Result<(FileRef, PathBuf), Errno> {
        let path = self.path(target)?;
        let follows = target.flags as i32 & libc::AT_SYMLINK_NOFOLLOW == 0;
        Ok(match descriptor_at(&path).filter(|_| follows) {
            Some(descriptor) => (FileRef::descriptor(descriptor), PathBuf::new()),
            None => (target, path),
        })
    }

    /// Returns the `/proc` link for one of the program's descriptors, or for `AT_FDCWD`.
    fn proc_link(&self, descriptor: u64) -> PathBuf {
        let process = self.process().id;
        match descriptor as i32 {
            libc::AT_FDCWD => format!("/proc/{process}/cwd").into(),
            descriptor => format!("/proc/{process}/fd/{descriptor}").into(),
        }
    }

    /// Opens what the program finds at a path with `O_PATH`; `None` unless that is where it may write.
    pub fn open_own_file(&self, path: &Path) -> Result<Option<fs::File>, Errno> {
        Ok(self.own_file(FileRef::path(0, 0), path)?.map(|file| file.handle))
    }

    /// Opens a file with `O_PATH`; `None` if it is outside the working directory.
    fn own_file(&self, target: FileRef, path: &Path) -> Result<Option<OwnFile>, Errno> {
        if path.is_absolute() && !path.starts_with(&self.directory) {
            return Ok(None);
        }
        let mut found = self.proc_link(target.descriptor);
        let mut flags = OFlags::PATH | OFlags::CLOEXEC;
        if path.as_os_str().is_empty() {
            let is_meant = target.path == 0 || target.flags as i32 & libc::AT_EMPTY_PATH != 0;
            if !is_meant || !fs::read_link(&found).is_ok_and(|it| it.starts_with(&self.directory)) {
                return Ok(None);
            }
        } else {
            found.push(path);
            flags.set(OFlags::NOFOLLOW, target.flags as i32 & libc::AT_SYMLINK_NOFOLLOW != 0);
        }
        let handle = fs::File::from(rustix::fs::open(found, flags, Mode::empty())?);
        let path = fs::read_link(link_to(&handle))?;
        Ok(path.starts_with(&self.directory).then_some(OwnFile { handle, path }))
    }

    /// getdents64(2): lists a directory in an order that depends only on the names.
    pub fn getdents(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [descriptor, address, capacity, ..] = call.arguments;
        // A container may forbid pidfd_getfd(2).
        let Some(directory) = self.duplicate_from_program(descriptor) else {
            return Ok(Outcome::PassThrough);
        };
        let path = fs::read_link(link_to(&directory))?;
        if path.starts_with("/proc") {
            return Ok(Outcome::PassThrough);
        }
        let from = rustix::fs::tell(&directory)?;
        if from >= END_OF_DIRECTORY {
            return Ok(Outcome::Return(0));
        }
        let mut entries = Vec::new();
        for entry in Dir::read_from(&directory)? {
            let entry = entry?;
            entries.push((position(entry.file_name().to_bytes()), entry));
        }
        entries.retain(|(position, _)| *position >= from);
        entries.sort_by_key(|(position, _)| *position);
        let mut bytes = Vec::new();
        let mut next = END_OF_DIRECTORY;
        for (position, entry) in entries {
            let name = entry.file_name().to_bytes();
            let is_own = path.starts_with(&self.directory);
            let inode =
                if is_own { first_inode(&path.join(OsStr::from_bytes(name))) } else { entry.ino() };
            let record = directory_entry(name, inode, entry.file_type(), position + 1);
            if bytes.len() + record.len() > capacity as usize {
                next = position;
                break;
            }
            bytes.extend(record);
        }
        if bytes.is_empty() && next != END_OF_DIRECTORY {
            return Err(Errno(libc::EINVAL));
        }
        self.write_bytes(address, &bytes)?;
        rustix::fs::seek(&directory, SeekFrom::Start(next))?;
        Ok(Outcome::Return(bytes.len() as i64))
    }

    /// Duplicates one of the program's descriptors into this process (pidfd_getfd(2)). Both share the file offset.
    pub fn duplicate_from_program(&self, descriptor: u64) -> Option<OwnedFd> {
        let process = pidfd_open(Pid::from_raw(self.process().id)?, PidfdFlags::empty()).ok()?;
        pidfd_getfd(process, descriptor as i32, PidfdGetfdFlags::empty()).ok()
    }
}

/// Encodes a `struct linux_dirent64`. `next` is the offset after it (`d_off`).
fn directory_entry(name: &[u8], inode: u64, kind: FileType, next: u64) -> Vec<u8> {
    use libc::dirent64;
    let start = offset_of!(dirent64, d_name);
    let length = (start + name.len() + 1).next_multiple_of(8);
    let kind = match kind {
        FileType::Unknown => libc::DT_UNKNOWN,
        known => (known.as_raw_mode() >> 12) as u8,
    };
    let mut entry = Structure(vec![0; length]);
    entry.set(offset_of!(dirent64, d_ino), inode.to_ne_bytes());
    entry.set(offset_of!(dirent64, d_off), next.to_ne_bytes());
    entry.set(offset_of!(dirent64, d_reclen), (length as u16).to_ne_bytes());
    entry.set(offset_of!(dirent64, d_type), [kind]);
    entry.0[start..start + name.len()].copy_from_slice(name);
    entry.0
}
