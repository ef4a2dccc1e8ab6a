//! The structs of the calls on files, and the ways in which those name a file.

use std::mem::offset_of;

use linux_raw_sys::general;
use rustix::fs::FileType;
use zerocopy::IntoBytes as _;

use super::{
    arguments::{Fd, Ptr},
    layout::layout,
    time::Timespec,
};

pub(crate) const AT_FDCWD: Fd = Fd(libc::AT_FDCWD);

/// Says that [`Statfs::f_flags`] is filled in.
pub(crate) const ST_VALID: u64 = 0x20;

#[cfg(target_arch = "x86_64")]
layout! {
    struct Stat = general::stat {
        st_dev: u64,
        st_ino: u64,
        st_nlink: u64,
        st_mode: u32,
        st_uid: u32,
        st_gid: u32,
        __pad0: u32,
        st_rdev: u64,
        st_size: u64,
        st_blksize: u64,
        st_blocks: u64,
        st_atime: Timespec,
        st_mtime: Timespec,
        st_ctime: Timespec,
        __unused: [u64; 3],
    }

    struct Utimbuf = libc::utimbuf {
        actime: i64,
        modtime: i64,
    }
}

#[cfg(target_arch = "aarch64")]
layout! {
    struct Stat = general::stat {
        st_dev: u64,
        st_ino: u64,
        st_mode: u32,
        st_nlink: u32,
        st_uid: u32,
        st_gid: u32,
        st_rdev: u64,
        __pad1: u64,
        st_size: u64,
        st_blksize: u32,
        __pad2: u32,
        st_blocks: u64,
        st_atime: Timespec,
        st_mtime: Timespec,
        st_ctime: Timespec,
        __unused: [u32; 2] = __unused4,
    }
}

layout! {
    struct StatxTimestamp = general::statx_timestamp {
        tv_sec: i64,
        tv_nsec: u32,
        __reserved: i32,
    }

    struct Statx = general::statx {
        stx_mask: u32,
        stx_blksize: u32,
        stx_attributes: u64,
        stx_nlink: u32,
        stx_uid: u32,
        stx_gid: u32,
        stx_mode: u16,
        __spare0: u16,
        stx_ino: u64,
        stx_size: u64,
        stx_blocks: u64,
        stx_attributes_mask: u64,
        stx_atime: StatxTimestamp,
        stx_btime: StatxTimestamp,
        stx_ctime: StatxTimestamp,
        stx_mtime: StatxTimestamp,
        stx_rdev_major: u32,
        stx_rdev_minor: u32,
        stx_dev_major: u32,
        stx_dev_minor: u32,
        extensions: [u64; 14] = stx_mnt_id,
    }

    struct Statfs = general::statfs {
        f_type: u64,
        f_bsize: u64,
        f_blocks: u64,
        f_bfree: u64,
        f_bavail: u64,
        f_files: u64,
        f_ffree: u64,
        f_fsid: u64,
        f_namelen: u64,
        f_frsize: u64,
        f_flags: u64,
        f_spare: [u64; 4],
    }

    struct Dirent64 = general::linux_dirent64 {
        d_ino: u64,
        d_off: u64,
        d_reclen: u16,
        d_type: u8,
        d_name: [u8; 5],
    }
}

/// Encodes a `struct linux_dirent64`. `next` is the offset after it (`d_off`).
pub(crate) fn directory_entry(name: &[u8], inode: u64, kind: FileType, next: u64) -> Vec<u8> {
    let start = offset_of!(Dirent64, d_name);
    let length = (start + name.len() + 1).next_multiple_of(8);
    let kind = match kind {
        FileType::Unknown => libc::DT_UNKNOWN,
        known => (known.as_raw_mode() >> 12) as u8,
    };
    let header = Dirent64 {
        d_ino: inode,
        d_off: next,
        d_reclen: length as u16,
        d_type: kind,
        d_name: [0; 5],
    };
    let mut entry = vec![0; length];
    entry[..size_of::<Dirent64>()].copy_from_slice(header.as_bytes());
    entry[start..start + name.len()].copy_from_slice(name);
    entry
}

/// A file named as in fstatat(2): by descriptor, path and flags.
#[derive(Clone, Copy)]
pub(crate) struct FileRef {
    /// The file itself, or the directory that `path` is relative to (`dirfd`).
    pub descriptor: Fd,
    /// Null for none.
    pub path: Ptr<u8>,
    pub flags: i32,
}

impl FileRef {
    pub fn at(descriptor: Fd, path: Ptr<u8>, flags: i32) -> FileRef {
        FileRef { descriptor, path, flags }
    }

    pub fn descriptor(descriptor: Fd) -> FileRef {
        FileRef::at(descriptor, Ptr::NULL, libc::AT_EMPTY_PATH)
    }

    pub fn path(path: Ptr<u8>, flags: i32) -> FileRef {
        FileRef::at(AT_FDCWD, path, flags)
    }
}

/// A `dirfd` and the address of a path.
pub(crate) type Named = (Fd, Ptr<u8>);
