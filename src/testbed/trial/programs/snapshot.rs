//! Saves the files of a trial's machines, and undoes later changes where that can be done in place.
//!
//! The machines' mounts refer to these very inodes, so a file cannot be replaced by a copy.
#![allow(clippy::disallowed_methods, reason = "a real program has real files")]

use std::{
    collections::BTreeMap,
    fs::{self, File, Metadata},
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

use retrial_kernel::remove_tree;

use super::directories::WORK;

/// The limits on the size of all files, in bytes, and on their number.
const MAX_BYTES: u64 = 256 << 20;
const MAX_FILES: usize = 10_000;

/// The files below a directory at one time.
pub(crate) struct Snapshot {
    root: PathBuf,
    /// With the content of each regular file.
    entries: BTreeMap<PathBuf, (Metadata, Vec<u8>)>,
}

impl Snapshot {
    /// # Errors
    /// Fails if a file cannot be read, or there are too many.
    pub(super) fn of(root: &Path) -> io::Result<Snapshot> {
        let listed = list(root, |_| true)?;
        if listed.iter().map(|(_, it)| it.len()).sum::<u64>() > MAX_BYTES {
            return Err(io::Error::other("they are larger than 256 MiB"));
        }
        let entries = listed.into_iter().map(|(path, metadata)| {
            let content = if metadata.is_file() { fs::read(&path)? } else { Vec::new() };
            Ok((path, (metadata, content)))
        });
        Ok(Snapshot { root: root.into(), entries: entries.collect::<io::Result<_>>()? })
    }

    /// Removes new files, and restores the contents and modification times of the others.
    ///
    /// # Errors
    /// Fails if a file has been removed, replaced or given another mode, or if a working directory has a new one. That
    /// is the upper layer of a mounted overlay, which would not notice the removal.
    pub(crate) fn restore(&self) -> io::Result<()> {
        let changed = |path: &Path, how| {
            // The first name stands for the machine.
            let name: PathBuf = path.iter().skip(self.root.iter().count() + 1).collect();
            io::Error::other(format!("`{}` has been {how}", name.display()))
        };
        for (path, _) in list(&self.root, |path| self.entries.contains_key(path))? {
            let mut names = path.strip_prefix(&self.root).unwrap_or(&path).iter();
            let is_in_overlay =
                names.next().is_some_and(|it| it.to_string_lossy().starts_with(WORK))
                    && names.next().is_some();
            match self.entries.contains_key(&path) {
                true => {}
                false if is_in_overlay => return Err(changed(&path, "created")),
                false => remove_tree(&path)?,
            }
        }
        for (path, (before, content)) in &self.entries {
            let identity = |it: &Metadata| (it.ino(), it.created().ok(), it.mode());
            let now = path.symlink_metadata().ok().filter(|it| identity(it) == identity(before));
            let now = now.ok_or_else(|| changed(path, "removed or replaced"))?;
            if before.is_file() && fs::read(path)? != *content {
                let file = File::options().write(true).open(path)?;
                file.write_all_at(content, 0)?;
                file.set_len(content.len() as u64)?;
            } else if now.modified()? == before.modified()? || !(now.is_file() || now.is_dir()) {
                continue;
            }
            File::open(path)?.set_modified(before.modified()?)?;
        }
        Ok(())
    }
}

/// Returns everything below `root`, without the contents of directories for which `enters` is false.
fn list(root: &Path, enters: impl Fn(&Path) -> bool) -> io::Result<Vec<(PathBuf, Metadata)>> {
    let (mut all, mut directories) = (Vec::new(), vec![root.to_owned()]);
    while let Some(directory) = directories.pop() {
        // An overlay's scratch directories cannot be listed.
        for entry in fs::read_dir(directory).into_iter().flatten() {
            let (path, metadata) = entry.and_then(|it| Ok((it.path(), it.metadata()?)))?;
            directories.extend((metadata.is_dir() && enters(&path)).then(|| path.clone()));
            all.push((path, metadata));
            if all.len() > MAX_FILES {
                return Err(io::Error::other("there are more than 10,000"));
            }
        }
    }
    Ok(all)
}
