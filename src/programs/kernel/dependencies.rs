//! Records which of the host's files a run depends on, so that its result can be cached until one of them changes.
//!
//! A machine's clock, network and random numbers are simulated, and every path that it uses is resolved by this crate. So all
//! else that it gets from the host is metadata that is not hashed here: link counts, and the times of the system's files.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    fs,
    hash::{Hash as _, Hasher as _},
    io::{self, Read as _},
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use retrial_env::Lock;
use xxhash_rust::xxh3::Xxh3;

/// A run that uses more paths is not cached.
const MAX_PATHS: usize = 200_000;

/// What a program has learnt about a path.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Access {
    /// Whether it exists, its mode, and the content of a file.
    Lookup,
    /// Also the names and the types of the entries of a directory.
    Listing,
}

/// The host's paths that some programs have used, whether or not those exist. Clones share them.
#[derive(Clone, Debug)]
pub struct Dependencies {
    began: Duration,
    /// `None` if they may depend on more.
    paths: Arc<Lock<Option<BTreeMap<PathBuf, Access>>>>,
}

impl Dependencies {
    /// Begins to record. `began` is the host's present time, since the Unix epoch.
    pub fn new(began: Duration) -> Self {
        Dependencies { began, paths: Arc::new(Lock::new(Some(BTreeMap::new()))) }
    }

    pub(crate) fn add(&self, path: PathBuf, access: Access) {
        let mut paths = self.paths.lock();
        paths.take_if(|paths| paths.len() >= MAX_PATHS);
        if let Some(paths) = &mut *paths {
            // They decide whether a missing file can be created.
            for parent in path.ancestors().skip(1) {
                if paths.contains_key(parent) {
                    break;
                }
                paths.insert(parent.into(), Access::Lookup);
            }
            let known = paths.entry(path).or_insert(access);
            *known = access.max(*known);
        }
    }

    /// Notes that a program depends on files that it has not named.
    pub(crate) fn give_up(&self) {
        *self.paths.lock() = None;
    }

    /// Returns the paths with a hash of their content, for [`Dependencies::are_unchanged`]. Returns `None` if they are not all
    /// known, or if one has changed since the recording began, since a program may have seen either version.
    pub fn manifest(&self) -> Option<Vec<u8>> {
        let mut entries = Vec::new();
        let paths = self.paths.lock().clone()?;
        for (path, access) in &paths {
            entries.push(if *access == Access::Listing { b'L' } else { b'-' });
            entries.extend(path.as_os_str().as_bytes());
            entries.push(0);
        }
        let hash = hash(&entries);
        let is_stable = paths.iter().all(|(path, access)| !self.has_changed(path, *access));
        is_stable.then(|| [&hash[..], &entries].concat())
    }

    /// True if all paths of a manifest are as they were.
    pub fn are_unchanged(manifest: &[u8]) -> bool {
        manifest.split_first_chunk().is_some_and(|(expected, entries)| hash(entries) == *expected)
    }

    fn has_changed(&self, path: &Path, access: Access) -> bool {
        let is_recent = |found: &fs::Metadata| {
            let since_epoch =
                Duration::new(found.ctime().unsigned_abs(), found.ctime_nsec() as u32);
            since_epoch >= self.began
        };
        let link = path.symlink_metadata().ok().filter(fs::Metadata::is_symlink);
        match path.metadata() {
            _ if link.as_ref().is_some_and(is_recent) => true,
            Ok(found) => (!found.is_dir() || access == Access::Listing) && is_recent(&found),
            // It may have been removed.
            Err(_) => {
                path.parent().and_then(|it| it.metadata().ok()).as_ref().is_some_and(is_recent)
            }
        }
    }
}

/// Hashes the present state of the paths in a manifest. It omits times, so a fresh checkout has the same hash.
fn hash(entries: &[u8]) -> [u8; 16] {
    let (mut hasher, mut buffer) = (Xxh3::new(), vec![0; 1 << 16]);
    for (access, path) in entries.split(|byte| *byte == 0).filter_map(<[u8]>::split_first) {
        let path = Path::new(OsStr::from_bytes(path));
        let found = path.metadata().ok();
        (path, fs::read_link(path).ok(), found.as_ref().map(fs::Metadata::mode)).hash(&mut hasher);
        let read = match found {
            Some(found) if found.is_file() => hash_file(path, &mut hasher, &mut buffer),
            Some(_) if *access == b'L' => fs::read_dir(path).map(|entries| {
                let entries =
                    entries.flatten().map(|entry| (entry.file_name(), entry.file_type().ok()));
                BTreeMap::from_iter(entries).hash(&mut hasher);
            }),
            _ => Ok(()),
        };
        hasher.write_u8(read.is_ok().into());
    }
    hasher.digest128().to_le_bytes()
}

fn hash_file(path: &Path, hasher: &mut Xxh3, buffer: &mut [u8]) -> io::Result<()> {
    let mut file = fs::File::open(path)?;
    loop {
        match file.read(buffer)? {
            0 => return Ok(()),
            length => hasher.update(&buffer[..length]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_notices_each_change_that_a_program_could_see() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        fs::create_dir(path("listed")).unwrap();
        fs::write(path("read"), "one").unwrap();
        let record = |began| {
            let dependencies = Dependencies::new(began);
            for name in ["read", "missing", "gone/file"] {
                dependencies.add(path(name), Access::Lookup);
            }
            dependencies.add(path("listed"), Access::Listing);
            dependencies.manifest()
        };
        assert_eq!(record(Duration::ZERO), None, "they have changed since then");
        for (name, text, is_noticed) in [
            ("other", "", false),
            ("read", "one", false),
            ("read", "two", true),
            ("missing", "", true),
            ("listed/new", "", true),
            ("gone", "", true),
        ] {
            let manifest = record(Duration::MAX).unwrap();
            fs::write(path(name), text).unwrap();
            assert_eq!(Dependencies::are_unchanged(&manifest), !is_noticed, "{name}: {text}");
        }
    }
}
