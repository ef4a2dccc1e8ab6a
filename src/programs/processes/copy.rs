//! Copies the files that a stopped machine has left, so that another finds them as if it had been restarted.
#![allow(clippy::disallowed_methods, reason = "a real program has real files")]

use std::{
    fs, io,
    os::unix::fs::{FileTypeExt as _, MetadataExt as _, symlink},
    path::Path,
};

use rustix::fs::{AtFlags, CWD, FileType, Mode, Timespec, Timestamps, XattrFlags};

/// The attribute with which an overlay marks a directory that was removed and created again.
const OPAQUE: &str = "user.overlay.opaque";

/// The limit on the nesting of directories.
const MAX_DEPTH: u32 = 100;

/// Copies a tree with its modes and times, which may be the upper layer of an overlay. Follows no link, and omits sockets
/// and FIFOs.
pub(crate) fn copy_layer(from: &Path, to: &Path) -> io::Result<()> {
    copy(from, to, MAX_DEPTH)
}

fn copy(from: &Path, to: &Path, depth: u32) -> io::Result<()> {
    let found = from.symlink_metadata()?;
    if found.is_dir() {
        let too_deep = || io::Error::other(format!("more than {MAX_DEPTH} directories are nested"));
        let depth = depth.checked_sub(1).ok_or_else(too_deep)?;
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name), depth)?;
        }
        let mut value = [0_u8];
        if rustix::fs::getxattr(from, OPAQUE, &mut value[..]).is_ok() {
            rustix::fs::setxattr(to, OPAQUE, &value, XattrFlags::empty())?;
        }
        fs::set_permissions(to, found.permissions())?;
    } else if found.is_file() {
        fs::copy(from, to)?;
    } else if found.is_symlink() {
        symlink(fs::read_link(from)?, to)?;
    } else if found.file_type().is_char_device() {
        // A whiteout, which hides a file of the source. It is the only device that needs no privileges.
        rustix::fs::mknodat(CWD, to, FileType::CharacterDevice, Mode::empty(), 0)?;
    } else {
        return Ok(());
    }
    let time = Timespec { tv_sec: found.mtime(), tv_nsec: found.mtime_nsec() };
    let times = Timestamps { last_access: time, last_modification: time };
    rustix::fs::utimensat(CWD, to, &times, AtFlags::SYMLINK_NOFOLLOW)?;
    Ok(())
}
