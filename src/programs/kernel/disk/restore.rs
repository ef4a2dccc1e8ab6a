//! Makes the real files equal to what has survived a power loss on the simulated disk.
//!
//! It works on the machine's own mounts, so an overlay keeps its own books. Files are moved rather than rewritten, and
//! so keep their permissions, and directories the entries that were never adopted.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    fs::{self, File, Permissions},
    io,
    os::unix::{
        ffi::OsStrExt as _,
        fs::{FileExt as _, PermissionsExt as _, symlink},
    },
    path::{Path, PathBuf},
};

use retrial_sim::{Entry, Inode};
use rustix::fs::{CWD, FileType, Mode};

use super::{Files, as_owner, compare, reopen};
use crate::{files::link_to, machine_files::remove_tree};

/// The prefix of the names under which entries wait, at the top of their file system, for their final place.
const DISPLACED: &str = ".retrial-displaced-";

/// What identifies an entry, wherever its directory is.
fn identity(entry: &Entry) -> (u64, &str, u64) {
    (entry.directory, entry.path.rsplit('/').next().unwrap_or_default(), entry.inode.id())
}

/// Returns the entries that are not among `others`.
fn difference<'a>(entries: &'a [Entry], others: &[Entry]) -> Vec<&'a Entry> {
    let others: BTreeSet<_> = others.iter().map(identity).collect();
    entries.iter().filter(|entry| !others.contains(&identity(entry))).collect()
}

/// A real name, reached without following any link of the program.
struct Name {
    directory: File,
    /// Valid while `directory` is open.
    path: PathBuf,
}

impl Files {
    /// `stale` are the entries before the power loss, and `modes` has those of the inodes that no longer exist.
    pub(super) fn restore(&self, stale: &[Entry], modes: &BTreeMap<u64, u32>) -> io::Result<()> {
        let surviving = self.volume.entries();
        let mut displaced = Vec::new();
        for (index, entry) in difference(stale, &surviving).into_iter().enumerate().rev() {
            let (root, _) = self.split(&entry.path)?;
            let root = self.disk_path(root).ok_or(io::ErrorKind::NotFound)?;
            let aside = Path::new(&root).join(format!("{DISPLACED}{index}"));
            let aside = aside.to_string_lossy().into_owned();
            self.rename(&entry.path, &aside)?;
            displaced.push((entry.inode.id(), aside));
        }
        for entry in difference(&surviving, stale) {
            let id = entry.inode.id();
            match displaced.iter().position(|(moved, _)| *moved == id) {
                Some(index) => self.rename(&displaced.swap_remove(index).1, &entry.path)?,
                None => {
                    self.recreate(entry, *modes.get(&id).unwrap_or(&(libc::S_IFREG | 0o644)))?
                }
            }
        }
        for (_, lost) in displaced {
            let name = self.name(&lost)?;
            as_owner(&name.directory, || remove_tree(&name.path))?;
        }
        surviving
            .iter()
            .try_for_each(|entry| restore_content(&self.open(&entry.path)?, &entry.inode))
    }

    fn name(&self, path: &str) -> io::Result<Name> {
        let directory = self.open(path.rsplit_once('/').map_or("", |(parent, _)| parent))?;
        let (_, rest) = self.split(path)?;
        let path = link_to(&directory).join(rest.file_name().unwrap_or_default());
        Ok(Name { directory, path })
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let moved = self.open(from)?;
        let (from, to) = (self.name(from)?, self.name(to)?);
        // Moving a directory changes its entry `..`.
        let rename = || as_owner(&to.directory, || fs::rename(&from.path, &to.path));
        let rename = || as_owner(&from.directory, rename);
        if moved.metadata()?.is_dir() { as_owner(&moved, rename) } else { rename() }
    }

    /// Creates a file again that a rename had replaced, without its content.
    fn recreate(&self, entry: &Entry, mode: u32) -> io::Result<()> {
        let Name { directory, path } = self.name(&entry.path)?;
        as_owner(&directory, || {
            remove_tree(&path)?;
            match FileType::from_raw_mode(mode) {
                FileType::Symlink => {
                    let mut target = vec![0; entry.inode.size() as usize];
                    entry.inode.read_at(0, &mut target);
                    return symlink(OsStr::from_bytes(&target), &path);
                }
                FileType::Directory => fs::create_dir(&path)?,
                kind => rustix::fs::mknodat(CWD, &path, kind, Mode::empty(), 0)?,
            }
            fs::set_permissions(&path, Permissions::from_mode(mode))
        })
    }
}

/// Writes what differs. The file keeps its modification time.
fn restore_content(real: &File, inode: &Inode) -> io::Result<()> {
    let found = real.metadata()?;
    if !found.is_file() {
        return Ok(());
    }
    let mut writer = None;
    if found.len() != inode.size() {
        writer.insert(reopen(real, true)?).set_len(inode.size())?;
    }
    compare(&reopen(real, false)?, inode, 0..inode.size(), |position, _, page| {
        let file = writer.take().map_or_else(|| reopen(real, true), Ok)?;
        writer.insert(file).write_all_at(page, position)
    })?;
    writer.map_or(Ok(()), |file| file.set_modified(found.modified()?))
}
