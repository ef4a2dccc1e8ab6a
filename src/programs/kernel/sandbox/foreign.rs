//! Covers the directories of a source that another user or group owns, so that an overlay can write to them.
//!
//! The copies are empty, and form a layer above the source. They have the modes and times of the originals, so a program
//! cannot tell them apart. For files, see `metadata`.

use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use rustix::process::{getegid, geteuid};

/// The limits on the search below each entry of the source, which may be as large as `node_modules`: on the directories
/// while all are the user's, on the directories otherwise, and on the names that are read.
const MAX_OWN: usize = 32;
const MAX_COVERED: usize = 256;
const MAX_NAMES: usize = 2_000;

/// The only ids that a machine's user namespace knows.
static OWN: LazyLock<(u32, u32)> = LazyLock::new(|| (geteuid().as_raw(), getegid().as_raw()));

/// True if the file has another owner or group than those of this process.
pub(crate) fn is_foreign(found: &Metadata) -> bool {
    (found.uid(), found.gid()) != *OWN
}

/// True if only the privileges of root let this process list the directory. A machine does not have them.
fn needs_privileges(found: &Metadata) -> bool {
    OWN.0 == 0 && found.uid() != 0 && found.mode() & 0o005 != 0o005
}

/// Creates the layer, unless an earlier start of the machine has or no directory needs it. Returns false if a layer
/// does not help, and the source must be copied.
pub(super) fn cover(source: &Path, layer: &Path) -> io::Result<bool> {
    if layer.exists() {
        return Ok(true);
    }
    let tops = fs::read_dir(source)?.filter_map(|entry| as_directory(&entry.ok()?));
    let covered: Vec<_> = tops.flat_map(to_cover).collect();
    if needs_privileges(&fs::metadata(source)?)
        || covered.iter().any(|(_, it)| needs_privileges(it))
    {
        return Ok(false);
    }
    let copy_of = |path: &Path| layer.join(path.strip_prefix(source).unwrap_or(Path::new("")));
    covered.iter().try_for_each(|(path, _)| fs::create_dir_all(copy_of(path)))?;
    for (path, found) in covered.iter().rev() {
        let copy = File::open(copy_of(path))?;
        copy.set_modified(found.modified()?)?;
        copy.set_permissions(found.permissions())?;
    }
    Ok(true)
}

fn as_directory(entry: &fs::DirEntry) -> Option<(PathBuf, Metadata)> {
    entry.file_type().ok().filter(fs::FileType::is_dir)?;
    Some((entry.path(), entry.metadata().ok()?))
}

/// Returns a directory and the nearest below it, each after its parent; nothing if all of them are the user's.
fn to_cover(top: (PathBuf, Metadata)) -> Vec<(PathBuf, Metadata)> {
    let mut has_foreign = is_foreign(&top.1);
    let (mut found, mut next, mut names) = (vec![top], 0, 0);
    'search: while let Some((path, _)) = found.get(next) {
        next += 1;
        for entry in fs::read_dir(path).into_iter().flatten().flatten() {
            names += 1;
            if names > MAX_NAMES || found.len() == if has_foreign { MAX_COVERED } else { MAX_OWN } {
                break 'search;
            }
            if let Some(directory) = as_directory(&entry) {
                has_foreign |= is_foreign(&directory.1);
                found.push(directory);
            }
        }
    }
    if has_foreign { found } else { Vec::new() }
}
