//! File metadata: stat(2), statfs(2) and getdents(2).
//!
//! A program's files are real, so their timestamps, inode numbers and directory order would differ between runs. This
//! module substitutes deterministic ones. The host's own files do not change, and keep all but their owner
//! and their access and change times.

mod changes;
mod names;
mod ownership;
mod times;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ffi::{OsStr, OsString},
    fs,
    mem::offset_of,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::{
            ffi::{OsStrExt as _, OsStringExt as _},
            fs::MetadataExt as _,
        },
    },
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use retrial_trap::Syscall;
use rustix::fs::{Dir, FileType, Mode, OFlags, SeekFrom, Timespec, major, makedev, minor};
use xxhash_rust::xxh3::xxh3_64;

use self::times::Writes;
use crate::{
    abi::arguments::Fd,
    errno::Errno,
    files,
    hardware::Content,
    kernel::Kernel,
    limits::MAX_DIRECTORY_BYTES,
    machine_files::BOOT_TIME,
    objects::{Object, OpenFile},
    paths::{PROC_SELF, Place, names_directory},
    sandbox::{Area, Sandbox},
    wait::{Outcome, SyscallResult},
};

const BLOCK: u64 = 4096;

/// How many of the most recently numbered files are kept open.
const RECENT_FILES: usize = 16;

/// The directory offset after the last entry. Every file system but procfs accepts offsets up to this.
const END_OF_DIRECTORY: u64 = 1 << 40;
const END_IN_PROCFS: u64 = 1 << 30;

/// The modification time of the files that a machine starts with.
const AT_BOOT: Timespec = Timespec { tv_sec: BOOT_TIME as i64, tv_nsec: 0 };

/// The major number of a machine's file systems. It is reserved for local use, so no host's file has it.
const MAJOR: u32 = 60;

/// Returns a file's birth time on the real clock; `None` if its file system does not record it.
pub(crate) fn birth_time(real: &fs::Metadata) -> Option<Duration> {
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
    /// The access time, if the program has set it. Reading does not change it, as with `noatime`.
    atime: Option<Timespec>,
    /// When the program has last set the times. The change time is the later of this and the modification time.
    ctime: Option<Timespec>,
    /// The user id and the group id.
    owner: (u32, u32),
    /// The device that a special file represents.
    represents: u64,
    /// The block size, and the number of 512-byte blocks.
    blocks: Option<(u32, u64)>,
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
    /// The metadata of one of the host's own files. The fast path gives the same.
    fn external(real: &fs::Metadata) -> Status {
        Status {
            mode: real.mode(),
            size: real.size(),
            device: real.dev(),
            inode: real.ino(),
            links: real.nlink() as u32,
            mtime: real_mtime(real),
            atime: None,
            ctime: None,
            owner: (0, 0),
            represents: real.rdev(),
            blocks: Some((real.blksize() as u32, real.blocks())),
        }
    }

    fn ctime(&self) -> Timespec {
        self.ctime.map_or(self.mtime, |ctime| ctime.max(self.mtime))
    }

    fn blocks(&self) -> (u32, u64) {
        self.blocks.unwrap_or((BLOCK as u32, self.size.div_ceil(512)))
    }

    fn to_stat(&self) -> Structure {
        use libc::stat;
        let mut all = Structure::of::<stat>();
        all.set(offset_of!(stat, st_mode), self.mode.to_ne_bytes());
        all.set(offset_of!(stat, st_size), self.size.to_ne_bytes());
        all.set(offset_of!(stat, st_ino), self.inode.to_ne_bytes());
        all.set(offset_of!(stat, st_dev), self.device.to_ne_bytes());
        all.set(offset_of!(stat, st_rdev), self.represents.to_ne_bytes());
        all.set(offset_of!(stat, st_nlink), self.links.to_ne_bytes());
        all.set(offset_of!(stat, st_uid), self.owner.0.to_ne_bytes());
        all.set(offset_of!(stat, st_gid), self.owner.1.to_ne_bytes());
        all.set(offset_of!(stat, st_blksize), self.blocks().0.to_ne_bytes());
        all.set(offset_of!(stat, st_blocks), self.blocks().1.to_ne_bytes());
        for (offset, time) in [
            (offset_of!(stat, st_atime), self.atime.unwrap_or(self.mtime)),
            (offset_of!(stat, st_mtime), self.mtime),
            (offset_of!(stat, st_ctime), self.ctime()),
        ] {
            all.set(offset, time.tv_sec.to_ne_bytes());
            all.set(offset + 8, time.tv_nsec.to_ne_bytes());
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
        all.set(offset_of!(statx, stx_rdev_major), major(self.represents).to_ne_bytes());
        all.set(offset_of!(statx, stx_rdev_minor), minor(self.represents).to_ne_bytes());
        all.set(offset_of!(statx, stx_nlink), self.links.to_ne_bytes());
        all.set(offset_of!(statx, stx_uid), self.owner.0.to_ne_bytes());
        all.set(offset_of!(statx, stx_gid), self.owner.1.to_ne_bytes());
        all.set(offset_of!(statx, stx_blksize), self.blocks().0.to_ne_bytes());
        all.set(offset_of!(statx, stx_blocks), self.blocks().1.to_ne_bytes());
        for (offset, time) in [
            (offset_of!(statx, stx_atime), self.atime.unwrap_or(self.mtime)),
            (offset_of!(statx, stx_mtime), self.mtime),
            (offset_of!(statx, stx_ctime), self.ctime()),
        ] {
            all.set(offset, time.tv_sec.to_ne_bytes());
            all.set(offset + 8, (time.tv_nsec as u32).to_ne_bytes());
        }
        all
    }
}

/// A file that a program has named.
pub(crate) struct OwnFile {
    /// Opened with `O_PATH`.
    pub handle: fs::File,
    /// Its canonical machine path.
    pub path: PathBuf,
}

/// What a [`FileRef`] refers to.
pub(crate) enum Found {
    File(OwnFile),
    /// A virtual descriptor.
    Object(u64),
}

/// The virtual inode numbers and timestamps of the files that a machine has written.
#[derive(Default)]
pub(crate) struct OwnFiles {
    /// Virtual inode numbers, by host inode number and birth time.
    inodes: BTreeMap<(u64, Option<Duration>), u64>,
    /// How many inodes have been numbered from each path.
    uses: BTreeMap<PathBuf, u64>,
    /// The most recently numbered files. Keeping them open stops the host from reusing an inode with the same birth
    /// time.
    newest: VecDeque<fs::File>,
    writes: Writes,
    /// The access times that the program has set, and when it did, by virtual inode number.
    set_times: BTreeMap<u64, (Timespec, Timespec)>,
    /// The user's files whose mode the program has set.
    chosen_modes: BTreeSet<PathBuf>,
    /// True if the program may have closed a directory to itself, but this process, being root, can still search it.
    checks_search: bool,
}

impl OwnFiles {
    /// Returns a file's virtual inode number, derived from the first path at which it was seen. The host's number
    /// depends on unrelated activity.
    fn assign_inode(&mut self, file: OwnFile, real: &fs::Metadata, sandbox: &Sandbox) -> u64 {
        let shown = (real.ino(), birth_time(real));
        if let Some(known) = self.inodes.get(&shown) {
            return *known;
        }
        // For a file that it has copied up, an overlay shows now the number of the original and now that of the copy.
        let stored =
            sandbox.is_in_overlay(&file.path).then(|| sandbox.host_path(&file.path)).flatten();
        let stored =
            stored.and_then(|it| it.symlink_metadata().ok()).map_or(shown.0, |it| it.ino());
        let number = *self.inodes.entry((stored, shown.1)).or_insert_with(|| {
            let first = first_inode(&file.path);
            let uses = self.uses.entry(file.path).or_default();
            *uses += 1;
            self.newest.truncate(RECENT_FILES - 1);
            self.newest.push_front(file.handle);
            first + *uses - 1
        });
        *self.inodes.entry(shown).or_insert(number)
    }
}

fn first_inode(path: &Path) -> u64 {
    xxh3_64(path.as_os_str().as_bytes()) % END_OF_DIRECTORY + 1
}

fn real_mtime(real: &fs::Metadata) -> Timespec {
    Timespec { tv_sec: real.mtime(), tv_nsec: real.mtime_nsec() }
}

/// Returns the directory offset of a name: a hash, so that it is stable while other entries come and go.
fn position(name: &[u8], end: u64) -> u64 {
    match name {
        b"." => 0,
        b".." => 1,
        _ => xxh3_64(name) % (end - 2) + 2,
    }
}

/// Returns the `/proc/self/fd` link for one of this process's descriptors.
pub(crate) fn link_to(handle: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", handle.as_raw_fd()).into()
}

/// True for a file that has no name, such as a memfd or one that was opened with `O_TMPFILE`.
pub(crate) fn is_unnamed(path: &Path) -> bool {
    path.as_os_str().as_bytes().ends_with(b" (deleted)")
}

impl Kernel {
    /// The stat(2) family: writes a `struct stat` to `address`.
    pub fn stat(&mut self, target: FileRef, address: u64) -> SyscallResult {
        let status = self.status(target)?;
        self.write_bytes(address, &status.to_stat().0)?;
        Ok(Outcome::Return(0))
    }

    pub fn statx(&mut self, call: &Syscall) -> SyscallResult {
        let [_, _, flags, _, address, _] = call.arguments;
        let status = self.status(FileRef::at(call, flags))?;
        self.write_bytes(address, &status.to_statx().0)?;
        Ok(Outcome::Return(0))
    }

    /// statfs(2). A file system is empty unless its disk is simulated, and those on a disk appear as ext4.
    pub fn statfs(&mut self, target: FileRef, address: u64) -> SyscallResult {
        let path = match self.find(target, &self.path(target)?)? {
            Found::File(file) => file.path,
            Found::Object(_) => PathBuf::from("/dev"),
        };
        let kinds = [
            ("/proc", libc::PROC_SUPER_MAGIC),
            ("/sys", libc::SYSFS_MAGIC),
            ("/dev", libc::TMPFS_MAGIC),
        ];
        let kind = kinds.iter().find(|(top, _)| path.starts_with(top));
        let kind = kind.map_or(libc::EXT4_SUPER_MAGIC, |(_, kind)| *kind) as u64;
        let blocks = MAX_DIRECTORY_BYTES / BLOCK;
        let free = self.disk.as_ref().and_then(|it| it.free(&path)).map_or(blocks, |it| it / BLOCK);
        // The root directory takes a block.
        let free = free.min(blocks - 1);
        let longest_name = 255;
        // `ST_VALID` says that the flags are filled in.
        let flags = 0x20 | if self.sandbox.is_writable(&path) { 0 } else { libc::ST_RDONLY };
        let numbers =
            [kind, BLOCK, blocks, free, free, blocks, blocks, 0, longest_name, BLOCK, flags];
        self.write_words(address, &numbers)?;
        Ok(Outcome::Return(0))
    }

    /// Returns the metadata of the user's file that an overlay had at this path at first.
    fn source_file(&self, path: &Path) -> Option<fs::Metadata> {
        let source = self.sandbox.source_path(path).filter(|_| self.sandbox.is_in_overlay(path))?;
        source.symlink_metadata().ok()
    }

    /// True if an overlay shows the user's file at this path, which the program has not written.
    fn is_original(&self, path: &Path, real: &fs::Metadata) -> bool {
        self.source_file(path).is_some_and(|source| real_mtime(&source) == real_mtime(real))
    }

    /// Returns a file's mode. That of a user's file does not depend on the umask with which it was checked out.
    fn mode_of(&self, path: &Path, area: Area, real: &fs::Metadata) -> u32 {
        let usual = self.sandbox.checkout.usual_mode(real.mode());
        let is_users = || {
            !self.own_files.chosen_modes.contains(path)
                && self.source_file(path).is_some_and(|source| source.mode() == real.mode())
        };
        let differs = usual != real.mode() && !real.is_symlink();
        if differs && (area == Area::Project || is_users()) { usual } else { real.mode() }
    }

    /// Returns a file's virtual metadata.
    fn status(&mut self, target: FileRef) -> Result<Status, Errno> {
        match self.find(target, &self.path(target)?)? {
            Found::File(file) => self.status_of_file(file),
            Found::Object(descriptor) => self.status_of_object(descriptor),
        }
    }

    fn status_of_file(&mut self, mut file: OwnFile) -> Result<Status, Errno> {
        let real = file.handle.metadata()?;
        let mut area = self.sandbox.area(&file.path, real.dev());
        if real.nlink() == 0 && is_unnamed(&file.path) {
            // The name that the host gives it may contain its inode number.
            file.path.set_file_name("(deleted)");
            area = if let Area::Writable(index) = area {
                Area::Writable(index)
            } else {
                Area::Writable(0)
            };
        }
        let minor = match area {
            Area::External => return Ok(Status::external(&real)),
            Area::System => 0,
            Area::Project => 1,
            Area::Writable(index) => 2 + index as u32,
        };
        // The size and link count of a directory depend on the host's file system.
        let mut status = Status {
            mode: self.mode_of(&file.path, area, &real),
            size: if real.is_dir() { BLOCK } else { real.size() },
            links: if real.is_dir() { 1 } else { real.nlink() as u32 },
            device: makedev(MAJOR, minor),
            inode: first_inode(&file.path),
            mtime: AT_BOOT,
            atime: None,
            ctime: None,
            owner: self.sandbox.user(),
            represents: real.rdev(),
            blocks: None,
        };
        if area == Area::System {
            status.owner = if file.path.starts_with(PROC_SELF) { status.owner } else { (0, 0) };
        } else if area == Area::Project || self.is_original(&file.path, &real) {
            // Python would take the bytecode of installed packages for stale.
            if file.path.iter().any(|name| name == "site-packages") {
                status.mtime = real_mtime(&real);
            }
        } else {
            status.mtime = self.virtual_mtime(&file.handle, &real, self.wall_time())?;
            status.inode = self.own_files.assign_inode(file, &real, &self.sandbox);
        }
        (status.atime, status.ctime) = self.own_files.set_times.get(&status.inode).copied().unzip();
        Ok(status)
    }

    fn status_of_object(&mut self, descriptor: u64) -> Result<Status, Errno> {
        let object = self.object(Fd(descriptor as i32))?;
        let OpenFile { object, inode, permissions, .. } = &self.objects[object];
        let (mode, size) = match object {
            Object::Text(text) => (libc::S_IFREG | 0o444, text.content.len()),
            Object::Random => (libc::S_IFCHR | 0o666, 0),
            Object::Socket(_) => (libc::S_IFSOCK | 0o777, 0),
            _ => (libc::S_IFIFO | 0o600, 0),
        };
        Ok(Status {
            mode: permissions.map_or(mode, |it| mode & libc::S_IFMT | it),
            inode: *inode,
            size: size as u64,
            links: 1,
            owner: self.sandbox.user(),
            ..Status::default()
        })
    }

    /// Reads a call's path argument; empty if it has none.
    pub fn path(&self, target: FileRef) -> Result<PathBuf, Errno> {
        let path = if target.path == 0 { Vec::new() } else { self.read_path(target.path)? };
        Ok(OsString::from_vec(path).into())
    }

    /// Looks up the file that a call names. `path` is its path argument.
    pub fn find(&self, target: FileRef, path: &Path) -> Result<Found, Errno> {
        let flags = target.flags as i32;
        let is_meant = target.path == 0 || flags & libc::AT_EMPTY_PATH != 0;
        let (place, opened) = if is_meant && path.as_os_str().is_empty() {
            (Place::Descriptor(target.descriptor), None)
        } else {
            self.look_up(target.descriptor, path, flags & libc::AT_SYMLINK_NOFOLLOW == 0)?
        };
        let file = match place {
            Place::Descriptor(number)
                if number as i32 >= 0 && !self.is_host_fd(Fd(number as i32)) =>
            {
                return Ok(Found::Object(number));
            }
            Place::Descriptor(number) => {
                let missing = if path.as_os_str().is_empty() { libc::EBADF } else { libc::ENOENT };
                let flags = OFlags::PATH | OFlags::CLOEXEC;
                let opened = rustix::fs::open(self.proc_link(number), flags, Mode::empty());
                let handle = fs::File::from(opened.map_err(|_| Errno(missing))?);
                OwnFile { path: self.path_behind(&handle)?, handle }
            }
            Place::Path(path)
                if path.starts_with("/proc") && matches!(self.content(&path), Content::Missing) =>
            {
                return Err(Errno(libc::ENOENT));
            }
            Place::Path(path) if self.own_files.checks_search && self.is_closed(&path) => {
                return Err(Errno(libc::EACCES));
            }
            Place::Path(path) => {
                OwnFile { handle: opened.unwrap_or_else(|| self.open_place(&path))?, path }
            }
        };
        if names_directory(path) && !file.handle.metadata()?.is_dir() {
            return Err(Errno(libc::ENOTDIR));
        }
        Ok(Found::File(file))
    }

    /// True if one of the program's own directories on the way to this path denies it search permission.
    fn is_closed(&self, path: &Path) -> bool {
        let parents = path.ancestors().skip(1).take_while(|it| self.sandbox.is_writable(it));
        let mut found = parents.filter_map(|it| self.sandbox.open(it).ok()?.metadata().ok());
        found.any(|it| it.is_dir() && it.mode() & libc::S_IXUSR == 0)
    }

    /// Returns the canonical machine path of a file that this process has taken from the program.
    fn path_behind(&self, handle: &impl AsRawFd) -> Result<PathBuf, Errno> {
        let path = self.with_virtual_ids(fs::read_link(link_to(handle))?);
        match path.starts_with("/proc").then(|| self.walk(&path, false)) {
            Some(Ok(Place::Path(canonical))) => Ok(canonical),
            _ => Ok(path),
        }
    }

    /// Opens what the program finds at a path with `O_PATH`; `None` unless that is where it may write.
    pub fn open_own_file(&self, path: &Path) -> Result<Option<fs::File>, Errno> {
        Ok(self.own_file(FileRef::path(0, 0), path)?.map(|file| file.handle))
    }

    /// Opens a file with `O_PATH`; `None` if it is outside the directories that the program may write to.
    pub fn own_file(&self, target: FileRef, path: &Path) -> Result<Option<OwnFile>, Errno> {
        let Found::File(file) = self.find(target, path)? else { return Ok(None) };
        Ok(self.sandbox.is_own(&file.path).then_some(file))
    }

    /// getdents64(2): lists a directory in an order that depends only on the names.
    pub fn getdents(&mut self, call: &Syscall) -> SyscallResult {
        let [descriptor, address, capacity, ..] = call.arguments;
        // A container may forbid pidfd_getfd(2).
        let Some(directory) = self.duplicate_from_program(descriptor) else {
            return Ok(Outcome::PassThrough);
        };
        let path = self.path_behind(&directory)?;
        let area = self.sandbox.area(&path, rustix::fs::fstat(&directory)?.st_dev);
        let from = rustix::fs::tell(&directory)?;
        let end = if path.starts_with("/proc") { END_IN_PROCFS } else { END_OF_DIRECTORY };
        if from >= end {
            return Ok(Outcome::Return(0));
        }
        let mut entries = Vec::new();
        for entry in Dir::read_from(&directory)? {
            let entry = entry?;
            let name = entry.file_name().to_bytes();
            let at = position(name, end);
            if at < from {
                continue;
            }
            let whole = normal_entry(&path, name);
            let is_missing =
                area == Area::System && matches!(self.content(&whole), Content::Missing);
            if !is_missing && !self.sandbox.is_hidden(&whole) {
                let inode = if area == Area::External { entry.ino() } else { first_inode(&whole) };
                entries.push((at, inode, entry));
            }
        }
        entries.sort_by_key(|(position, ..)| *position);
        let mut bytes = Vec::new();
        let mut next = end;
        // Only in a directory that the program has changed can a file's number come from another path.
        let is_changed = self.sandbox.host_path(&path).is_some_and(|own| own.exists());
        for (position, inode, entry) in entries {
            let name = entry.file_name().to_bytes();
            let own = is_changed.then(|| self.inode_at(normal_entry(&path, name)).ok());
            let inode = own.flatten().unwrap_or(inode);
            let record = directory_entry(name, inode, entry.file_type(), position + 1);
            if bytes.len() + record.len() > capacity as usize {
                next = position;
                break;
            }
            bytes.extend(record);
        }
        if bytes.is_empty() && next != end {
            return Err(Errno(libc::EINVAL));
        }
        self.write_bytes(address, &bytes)?;
        rustix::fs::seek(&directory, SeekFrom::Start(next))?;
        Ok(Outcome::Return(bytes.len() as i64))
    }

    /// Returns the virtual inode number of the file at a canonical machine path.
    fn inode_at(&mut self, path: PathBuf) -> Result<u64, Errno> {
        Ok(self.status_of_file(OwnFile { handle: self.sandbox.open(&path)?, path })?.inode)
    }

    /// Duplicates one of the program's descriptors into this process (pidfd_getfd(2)). Both share the file offset.
    pub fn duplicate_from_program(&self, descriptor: u64) -> Option<OwnedFd> {
        files::duplicate(self.process().id, descriptor)
    }
}

/// Returns the path of a directory's entry, without `.` or `..`.
fn normal_entry(directory: &Path, name: &[u8]) -> PathBuf {
    match name {
        b"." => directory.into(),
        b".." => directory.parent().unwrap_or(directory).into(),
        name => directory.join(OsStr::from_bytes(name)),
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
