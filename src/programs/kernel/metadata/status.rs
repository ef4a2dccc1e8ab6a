//! What stat(2) and statfs(2) report.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use rustix::fs::{Timespec, major, makedev, minor};

use super::{Metadata, first_inode, real_mtime};
use crate::{
    abi::{
        self, USER,
        file::{ST_VALID, Stat, Statfs, Statx, StatxTimestamp},
    },
    errno::Errno,
    files::is_unnamed,
    limits::MAX_DIRECTORY_BYTES,
    machine_files::BOOT_TIME,
    objects::{Object, OpenFile},
    paths::{OwnFile, PROC_SELF},
    sandbox::{Area, Sandbox},
};

const BLOCK: u64 = 4096;

/// The modification time of the files that a machine starts with.
const AT_BOOT: Timespec = Timespec { tv_sec: BOOT_TIME as i64, tv_nsec: 0 };

/// The major number of a machine's file systems. It is reserved for local use, so no host's file has it.
const MAJOR: u32 = 60;

/// The fields of `struct stat` that are emulated.
#[derive(Default)]
pub(crate) struct Status {
    pub(super) mode: u32,
    size: u64,
    device: u64,
    pub(super) inode: u64,
    links: u32,
    /// The modification time, on the machine's wall clock.
    pub(super) mtime: Timespec,
    /// The access time, if the program has set it. Reading does not change it, as with `noatime`.
    pub(super) atime: Option<Timespec>,
    /// When the program has last set the times. The change time is the later of this and the modification time.
    ctime: Option<Timespec>,
    /// The user id and the group id.
    owner: (u32, u32),
    /// The device that a special file represents.
    represents: u64,
    /// The block size, and the number of 512-byte blocks.
    blocks: Option<(u32, u64)>,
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

    /// The metadata of a virtual descriptor.
    pub fn of_object(file: &OpenFile) -> Status {
        let OpenFile { object, inode, permissions, .. } = file;
        let (mode, size) = match object {
            Object::Text(text) => (libc::S_IFREG | 0o444, text.content.len()),
            Object::Random => (libc::S_IFCHR | 0o666, 0),
            Object::Socket(_) => (libc::S_IFSOCK | 0o777, 0),
            _ => (libc::S_IFIFO | 0o600, 0),
        };
        Status {
            mode: permissions.map_or(mode, |it| mode & libc::S_IFMT | it),
            inode: *inode,
            size: size as u64,
            links: 1,
            owner: (USER, USER),
            ..Status::default()
        }
    }

    /// Returns the times of the last access, modification and change.
    fn times(&self) -> [Timespec; 3] {
        let ctime = self.ctime.map_or(self.mtime, |ctime| ctime.max(self.mtime));
        [self.atime.unwrap_or(self.mtime), self.mtime, ctime]
    }

    fn blocks(&self) -> (u32, u64) {
        self.blocks.unwrap_or((BLOCK as u32, self.size.div_ceil(512)))
    }

    pub fn to_stat(&self) -> Stat {
        let [st_atime, st_mtime, st_ctime] =
            self.times().map(|it| abi::time::Timespec { tv_sec: it.tv_sec, tv_nsec: it.tv_nsec });
        Stat {
            st_dev: self.device,
            st_ino: self.inode,
            st_nlink: self.links as _,
            st_mode: self.mode,
            st_uid: self.owner.0,
            st_gid: self.owner.1,
            st_rdev: self.represents,
            st_size: self.size,
            st_blksize: self.blocks().0 as _,
            st_blocks: self.blocks().1,
            st_atime,
            st_mtime,
            st_ctime,
            ..Stat::default()
        }
    }

    pub fn to_statx(&self) -> Statx {
        let [stx_atime, stx_mtime, stx_ctime] = self.times().map(|it| StatxTimestamp {
            tv_sec: it.tv_sec,
            tv_nsec: it.tv_nsec as u32,
            __reserved: 0,
        });
        Statx {
            stx_mask: libc::STATX_BASIC_STATS,
            stx_blksize: self.blocks().0,
            stx_nlink: self.links,
            stx_uid: self.owner.0,
            stx_gid: self.owner.1,
            stx_mode: self.mode as u16,
            stx_ino: self.inode,
            stx_size: self.size,
            stx_blocks: self.blocks().1,
            stx_atime,
            stx_ctime,
            stx_mtime,
            stx_rdev_major: major(self.represents),
            stx_rdev_minor: minor(self.represents),
            stx_dev_major: major(self.device),
            stx_dev_minor: minor(self.device),
            ..Statx::default()
        }
    }
}

/// Describes the file system with this canonical machine path. It is empty unless a simulated disk has only so many bytes
/// `free`, and those on a disk appear as ext4.
pub(crate) fn file_system(sandbox: &Sandbox, path: &Path, free: Option<u64>) -> Statfs {
    let kinds = [
        ("/proc", libc::PROC_SUPER_MAGIC),
        ("/sys", libc::SYSFS_MAGIC),
        ("/dev", libc::TMPFS_MAGIC),
    ];
    let kind = kinds.iter().find(|(top, _)| path.starts_with(top));
    let kind = kind.map_or(libc::EXT4_SUPER_MAGIC, |(_, kind)| *kind) as u64;
    let blocks = MAX_DIRECTORY_BYTES / BLOCK;
    let free = free.map_or(blocks, |it| it / BLOCK);
    // The root directory takes a block.
    let free = free.min(blocks - 1);
    Statfs {
        f_type: kind,
        f_bsize: BLOCK,
        f_blocks: blocks,
        f_bfree: free,
        f_bavail: free,
        f_files: blocks,
        f_ffree: blocks,
        f_namelen: 255,
        f_frsize: BLOCK,
        f_flags: ST_VALID | if sandbox.is_writable(path) { 0 } else { libc::ST_RDONLY },
        ..Statfs::default()
    }
}

impl Metadata<'_> {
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
    pub fn status_of_file(&mut self, mut file: OwnFile) -> Result<Status, Errno> {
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
            owner: (USER, USER),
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
            status.inode = self.own_files.assign_inode(file, &real, self.sandbox);
        }
        (status.atime, status.ctime) = self.own_files.set_times.get(&status.inode).copied().unzip();
        Ok(status)
    }

    /// Returns the virtual inode number of the file at a canonical machine path.
    pub(super) fn inode_at(&mut self, path: PathBuf) -> Result<u64, Errno> {
        Ok(self.status_of_file(OwnFile { handle: self.sandbox.open(&path)?, path })?.inode)
    }
}
