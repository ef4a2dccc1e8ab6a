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

use retrial_trap::{Call, Foreign, Supervisor};
use rustix::{
    fs::{AtFlags, CWD, Dir, FileType, Mode, OFlags, SeekFrom, Timespec, Timestamps, major, minor},
    process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open},
};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    computer::MADE_UP,
    descriptors::Object,
    errno::Errno,
    files::descriptor_at,
    kernel::{Kernel, LARGEST_FOLDER, Reply},
    time::SECOND,
};

const BLOCK: u64 = 4096;

/// A write sets both mtime and ctime to real time. If they are at least this many seconds apart, mtime is already
/// virtual.
const NEAR: i64 = 24 * 60 * 60;

/// How many recent files are kept open, and how many are checked for writes when time advances.
const FEW: usize = 16;

/// The granularity of modification times, in nanoseconds.
const DATE_EVERY: u64 = SECOND / 10;

/// The directory offset after the last entry. Every file system accepts offsets up to this.
const END: u64 = 1 << 40;

/// How many seconds older than the working directory a file must be to count as external. The margin allows for the
/// real clock being set back.
const OLDER: u64 = 10;

/// The user and the group that own all of a program's files.
static OWNER: LazyLock<(u32, u32)> =
    LazyLock::new(|| (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw()));

/// Tells the fast path which files need no virtualisation: those outside the working directory, which includes any file
/// that has not changed since that directory was created.
pub(crate) fn tell_of_foreign_files(supervisor: &Supervisor, folder: &Path) -> io::Result<()> {
    let except = [&MADE_UP.map(Path::new)[..], &[folder]].concat();
    let made = birth(&fs::metadata(folder)?).unwrap_or_default();
    let before = made.as_secs().saturating_sub(OLDER);
    supervisor.set_foreign(&Foreign { except: &except, before })
}

/// Returns a file's birth time on the real clock; `None` if its file system does not record it.
fn birth(real: &fs::Metadata) -> Option<Duration> {
    real.created().ok()?.duration_since(UNIX_EPOCH).ok()
}

/// A file named as in fstatat(2): by descriptor, path and flags.
#[derive(Clone, Copy)]
pub(crate) struct Asked {
    /// The file itself, or the directory that `path` is relative to (`dirfd`).
    pub descriptor: u64,
    /// The address of the path; 0 for none.
    pub path: u64,
    pub flags: u64,
}

impl Asked {
    /// For the `*at` calls, whose first arguments are `dirfd` and a path.
    pub fn at(call: &Call, flags: u64) -> Asked {
        Asked { descriptor: call.arguments[0], path: call.arguments[1], flags }
    }

    pub fn descriptor(descriptor: u64) -> Asked {
        Asked { descriptor, path: 0, flags: libc::AT_EMPTY_PATH as u64 }
    }

    pub fn path(path: u64, flags: i32) -> Asked {
        Asked { descriptor: libc::AT_FDCWD as u64, path, flags: flags as u64 }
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
    changed: Timespec,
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
            all.set(time, self.changed.tv_sec.to_ne_bytes());
            all.set(time + 8, self.changed.tv_nsec.to_ne_bytes());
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
            all.set(time, self.changed.tv_sec.to_ne_bytes());
            all.set(time + 8, (self.changed.tv_nsec as u32).to_ne_bytes());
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
    numbers: BTreeMap<(u64, Option<Duration>), u64>,
    /// How many inodes have been numbered from each path.
    uses: BTreeMap<PathBuf, u64>,
    /// The most recently numbered files. Keeping them open stops the host from reusing an inode with the same birth
    /// time.
    newest: VecDeque<fs::File>,
    /// The files most recently opened for writing.
    written: VecDeque<PathBuf>,
    /// When those were last timestamped, on the machine's clock.
    dated: u64,
}

impl OwnFiles {
    /// Returns a file's virtual inode number, derived from the first path at which it was seen. The host's number
    /// depends on unrelated activity.
    fn number(&mut self, file: OwnFile, real: &fs::Metadata) -> u64 {
        *self.numbers.entry((real.ino(), birth(real))).or_insert_with(|| {
            let first = first_number(&file.path);
            let uses = self.uses.entry(file.path).or_default();
            *uses += 1;
            self.newest.truncate(FEW - 1);
            self.newest.push_front(file.handle);
            first + *uses - 1
        })
    }
}

fn first_number(path: &Path) -> u64 {
    xxh3_64(path.as_os_str().as_bytes()) % END + 1
}

/// Returns a file's virtual mtime. A file written since the last check is first stamped with `now`.
fn date(path: &Path, real: &fs::Metadata, now: u64) -> Result<Timespec, Errno> {
    if (real.ctime() - real.mtime()).abs() >= NEAR {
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
        _ => xxh3_64(name) % (END - 2) + 2,
    }
}

/// Returns the `/proc/self/fd` link for one of this process's descriptors.
fn link_to(handle: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", handle.as_raw_fd()).into()
}

impl Kernel {
    /// The stat(2) family: writes a `struct stat` to `address`.
    pub fn stat(&mut self, asked: Asked, address: u64) -> Result<Reply, Errno> {
        let Some(status) = self.status(asked)? else { return Ok(Reply::Run) };
        self.write_bytes(address, &status.to_stat().0)?;
        Ok(Reply::Value(0))
    }

    pub fn statx(&mut self, call: &Call) -> Result<Reply, Errno> {
        let [_, _, flags, _, address, _] = call.arguments;
        let Some(status) = self.status(Asked::at(call, flags))? else {
            return Ok(Reply::Run);
        };
        self.write_bytes(address, &status.to_statx().0)?;
        Ok(Reply::Value(0))
    }

    /// statfs(2). The working directory appears as an ext4 file system that is always empty.
    pub fn statfs(&mut self, asked: Asked, address: u64) -> Result<Reply, Errno> {
        let (asked, path) = self.resolve(asked)?;
        if self.own_file(asked, &path)?.is_none() {
            return Ok(Reply::Run);
        }
        let kind = libc::EXT4_SUPER_MAGIC as u64;
        let blocks = LARGEST_FOLDER / BLOCK;
        let longest_name = 255;
        let numbers =
            [kind, BLOCK, blocks, blocks, blocks, blocks, blocks, 0, longest_name, BLOCK, 0];
        self.write_numbers(address, &numbers)?;
        Ok(Reply::Value(0))
    }

    /// chmod(2), chown(2) and utimensat(2). Landlock does not cover these, so they fail here with `EPERM` outside the
    /// working directory.
    pub fn change_status(&mut self, asked: Asked) -> Result<Reply, Errno> {
        let (asked, path) = self.resolve(asked)?;
        self.own_file(asked, &path)?.ok_or(Errno(libc::EPERM))?;
        Ok(Reply::Run)
    }

    /// Records that the program is opening a file for writing.
    pub fn may_write(&mut self, folder: u64, path: &Path) {
        let Ok(start) = fs::read_link(self.start_of(folder)) else { return };
        let path = start.join(path);
        if path.starts_with(&self.folder) {
            let written = &mut self.own_files.written;
            written.retain(|known| *known != path);
            written.truncate(FEW - 1);
            written.push_front(path);
        }
    }

    /// Stamps recently written files with the time at which the program last ran. Call it before the clock advances.
    pub fn date_written_files(&mut self) {
        let world = self.env.clock.now().as_nanos();
        if world < self.own_files.dated + DATE_EVERY {
            return;
        }
        self.own_files.dated = world;
        let now = self.wall_time();
        // A symbolic link may point outside the working directory. Deleted files are skipped.
        for path in self.own_files.written.iter().filter_map(|path| path.canonicalize().ok()) {
            if let Some(real) = fs::metadata(&path).ok().filter(|_| path.starts_with(&self.folder))
            {
                let _ = date(&path, &real, now);
            }
        }
    }

    /// Returns a file's virtual metadata; `None` if the call can be passed through.
    fn status(&mut self, asked: Asked) -> Result<Option<Status>, Errno> {
        let (asked, path) = self.resolve(asked)?;
        if asked.descriptor as i32 >= 0 && !self.is_of_system(asked.descriptor) {
            return self.status_of_object(asked.descriptor).map(Some);
        }
        let Some(file) = self.own_file(asked, &path)? else { return Ok(None) };
        let real = file.handle.metadata()?;
        // The size and link count of a directory depend on the host's file system.
        Ok(Some(Status {
            mode: real.mode(),
            size: if real.is_dir() { BLOCK } else { real.size() },
            links: if real.is_dir() { 1 } else { real.nlink() as u32 },
            device: real.dev(),
            changed: date(&link_to(&file.handle), &real, self.wall_time())?,
            inode: self.own_files.number(file, &real),
        }))
    }

    fn status_of_object(&mut self, descriptor: u64) -> Result<Status, Errno> {
        let object = self.object(descriptor)?;
        let (mode, size) = match &self.opened(object).object {
            Object::Text(text) => (libc::S_IFREG | 0o444, text.content.len()),
            Object::Random => (libc::S_IFCHR | 0o666, 0),
            Object::Tcp(_) | Object::Udp(_) => (libc::S_IFSOCK | 0o777, 0),
            Object::End(end) if end.is_socket => (libc::S_IFSOCK | 0o777, 0),
            _ => (libc::S_IFIFO | 0o600, 0),
        };
        Ok(Status { mode, size: size as u64, links: 1, ..Status::default() })
    }

    /// Reads a call's path argument; empty if it has none.
    pub fn path(&self, asked: Asked) -> Result<PathBuf, Errno> {
        let path = if asked.path == 0 { Vec::new() } else { self.read_path(asked.path)? };
        Ok(OsString::from_vec(path).into())
    }

    /// Reads a call's path argument, and turns a path such as `/proc/self/fd/3` into its descriptor.
    fn resolve(&self, asked: Asked) -> Result<(Asked, PathBuf), Errno> {
        let path = self.path(asked)?;
        let follows = asked.flags as i32 & libc::AT_SYMLINK_NOFOLLOW == 0;
        Ok(match descriptor_at(&path).filter(|_| follows) {
            Some(descriptor) => (Asked::descriptor(descriptor), PathBuf::new()),
            None => (asked, path),
        })
    }

    /// Returns the `/proc` link for one of the program's descriptors, or for `AT_FDCWD`.
    fn start_of(&self, descriptor: u64) -> PathBuf {
        let process = self.process().id;
        match descriptor as i32 {
            libc::AT_FDCWD => format!("/proc/{process}/cwd").into(),
            descriptor => format!("/proc/{process}/fd/{descriptor}").into(),
        }
    }

    /// Opens a file with `O_PATH`; `None` if it is outside the working directory.
    fn own_file(&self, asked: Asked, path: &Path) -> Result<Option<OwnFile>, Errno> {
        if path.is_absolute() && !path.starts_with(&self.folder) {
            return Ok(None);
        }
        let mut found = self.start_of(asked.descriptor);
        let mut flags = OFlags::PATH | OFlags::CLOEXEC;
        if path.as_os_str().is_empty() {
            let is_meant = asked.path == 0 || asked.flags as i32 & libc::AT_EMPTY_PATH != 0;
            if !is_meant || !fs::read_link(&found).is_ok_and(|it| it.starts_with(&self.folder)) {
                return Ok(None);
            }
        } else {
            found.push(path);
            flags.set(OFlags::NOFOLLOW, asked.flags as i32 & libc::AT_SYMLINK_NOFOLLOW != 0);
        }
        let handle = fs::File::from(rustix::fs::open(found, flags, Mode::empty())?);
        let path = fs::read_link(link_to(&handle))?;
        Ok(path.starts_with(&self.folder).then_some(OwnFile { handle, path }))
    }

    /// getdents64(2): lists a directory in an order that depends only on the names.
    pub fn getdents(&mut self, call: &Call) -> Result<Reply, Errno> {
        let [descriptor, address, room, ..] = call.arguments;
        // A container may forbid pidfd_getfd(2).
        let Some(folder) = self.share(descriptor) else { return Ok(Reply::Run) };
        let path = fs::read_link(link_to(&folder))?;
        if path.starts_with("/proc") {
            return Ok(Reply::Run);
        }
        let from = rustix::fs::tell(&folder)?;
        if from >= END {
            return Ok(Reply::Value(0));
        }
        let mut entries = Vec::new();
        for entry in Dir::read_from(&folder)? {
            let entry = entry?;
            entries.push((position(entry.file_name().to_bytes()), entry));
        }
        entries.retain(|(position, _)| *position >= from);
        entries.sort_by_key(|(position, _)| *position);
        let mut bytes = Vec::new();
        let mut next = END;
        for (position, entry) in entries {
            let name = entry.file_name().to_bytes();
            let is_own = path.starts_with(&self.folder);
            let inode = if is_own {
                first_number(&path.join(OsStr::from_bytes(name)))
            } else {
                entry.ino()
            };
            let record = directory_entry(name, inode, entry.file_type(), position + 1);
            if bytes.len() + record.len() > room as usize {
                next = position;
                break;
            }
            bytes.extend(record);
        }
        if bytes.is_empty() && next != END {
            return Err(Errno(libc::EINVAL));
        }
        self.write_bytes(address, &bytes)?;
        rustix::fs::seek(&folder, SeekFrom::Start(next))?;
        Ok(Reply::Value(bytes.len() as i64))
    }

    /// Duplicates one of the program's descriptors into this process (pidfd_getfd(2)). Both share the file offset.
    fn share(&self, descriptor: u64) -> Option<OwnedFd> {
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
