//! Keeps what takes long to prepare in the user's cache directory, by the hash of all that it depends on.
//!
//! Each entry has a checksum of its files. One that does not match, as after a full disk or a clean-up, is made again.
#![allow(clippy::disallowed_methods, reason = "the cache consists of real files")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    hash::{DefaultHasher, Hash, Hasher as _},
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::{Duration, SystemTime},
};

use xxhash_rust::xxh3::Xxh3;

/// How many entries of one kind are kept, and how long one is kept in any case, since a trial may be using it.
const MAX_ENTRIES: usize = 8;
const IN_USE: Duration = Duration::from_secs(3600);

/// The file in an entry whose time is that of its last use.
const USED: &str = "used";
/// The file in an entry that has the checksum of the others. It is written last.
const CHECKSUM: &str = "checksum";

/// The entries that this process has verified, so that a sweep reads each only once.
static INTACT: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// The entries that this process has failed to make, so that a sweep tries only once.
static FAILURES: Mutex<BTreeMap<PathBuf, String>> = Mutex::new(BTreeMap::new());

/// Why the cache has no such entry.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum CacheError {
    #[error("the cache cannot be written ({0}). Set XDG_CACHE_HOME to a directory that can")]
    Io(#[from] io::Error),
    #[error("{0}")]
    Failed(String),
}

/// Creates and locks a directory in the user's cache. Other processes block until the returned file is closed.
fn cached_directory(name: &str) -> io::Result<(PathBuf, fs::File)> {
    let of_user = std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let given = std::env::var_os("XDG_CACHE_HOME").and_then(|path| std::path::absolute(path).ok());
    let cache = given.or(of_user).ok_or_else(|| io::Error::other("HOME is not set"))?;
    let directory = cache.join("retrial").join(name);
    fs::create_dir_all(&directory)?;
    let lock = fs::File::create(directory.join("lock"))?;
    lock.lock()?;
    Ok((directory, lock))
}

/// Returns the entry of this kind with this key. If it is missing or damaged, `make` fills its empty directory.
///
/// # Errors
/// Fails if the cache cannot be written, or if `make` fails or has failed before in this process.
pub fn cached(
    kind: &str,
    key: impl Hash,
    make: impl FnOnce(&Path) -> Result<(), CacheError>,
) -> Result<PathBuf, CacheError> {
    cached_across_builds(kind, with_build(key), make)
}

/// Like [`cached`], for an entry that all builds of Retrial share.
///
/// # Errors
/// Fails as [`cached`] does.
pub fn cached_across_builds(
    kind: &str,
    key: impl Hash,
    make: impl FnOnce(&Path) -> Result<(), CacheError>,
) -> Result<PathBuf, CacheError> {
    let (cache, _lock) = cached_directory(kind)?;
    entry_in(&cache, key, make)
}

fn entry_in(
    cache: &Path,
    key: impl Hash,
    make: impl FnOnce(&Path) -> Result<(), CacheError>,
) -> Result<PathBuf, CacheError> {
    let entry = cache.join(name_of(key));
    let failures = || FAILURES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(why) = failures().get(&entry) {
        return Err(CacheError::Failed(why.clone()));
    }
    if !is_intact(&entry) {
        evict(cache);
        let _ = retrial_kernel::remove_tree(&entry);
        fs::create_dir(&entry)?;
        if let Err(error) = make(&entry) {
            let _ = retrial_kernel::remove_tree(&entry);
            if let CacheError::Failed(why) = &error {
                failures().insert(entry, why.clone());
            }
            return Err(error);
        }
        fs::write(entry.join(CHECKSUM), checksum(&entry))?;
    }
    mark_as_used(&entry)?;
    Ok(entry)
}

/// Reads the entry of this kind with this key, if there is one. If `read` returns `None`, the entry is stale: it is not read
/// again, and its files go with the next save or eviction.
pub(crate) fn read_cached<T>(
    kind: &str,
    key: impl Hash,
    read: impl FnOnce(&Path) -> Option<T>,
) -> Option<T> {
    let (cache, _lock) = cached_directory(kind).ok()?;
    let entry = Some(cache.join(name_of(with_build(key)))).filter(|entry| is_intact(entry))?;
    let result = read(&entry);
    let _ =
        if result.is_some() { mark_as_used(&entry) } else { fs::remove_file(entry.join(CHECKSUM)) };
    result
}

fn is_intact(entry: &Path) -> bool {
    let intact = || INTACT.lock().unwrap_or_else(PoisonError::into_inner);
    let Ok(expected) = fs::read_to_string(entry.join(CHECKSUM)) else { return false };
    let is_known = intact().contains(entry);
    let is_intact = is_known || expected == checksum(entry);
    intact().extend(is_intact.then(|| entry.to_owned()));
    is_intact
}

/// Returns a hash of the names, modes and contents in an entry.
fn checksum(entry: &Path) -> String {
    let children = |directory: &Path| {
        let all = fs::read_dir(directory).into_iter().flatten().flatten();
        all.map(|child| child.path()).collect::<BTreeSet<_>>()
    };
    let (mut hasher, mut left) = (DefaultHasher::new(), children(entry));
    left.retain(|path| !path.ends_with(USED) && !path.ends_with(CHECKSUM));
    while let Some(path) = left.pop_first() {
        let Ok(found) = path.symlink_metadata() else { continue };
        (path.strip_prefix(entry).ok(), found.mode()).hash(&mut hasher);
        if found.is_dir() {
            left.extend(children(&path));
        } else if found.is_file() {
            hash_of_file(&path).ok().hash(&mut hasher);
        } else {
            fs::read_link(&path).ok().hash(&mut hasher);
        }
    }
    format!("{:016x}", hasher.finish())
}

/// Returns the hash of a file's content.
pub(crate) fn hash_of_file(file: &Path) -> io::Result<u128> {
    let (mut file, mut hasher, mut buffer) = (fs::File::open(file)?, Xxh3::new(), vec![0; 1 << 16]);
    while let read @ 1.. = file.read(&mut buffer)? {
        hasher.update(&buffer[..read]);
    }
    Ok(hasher.digest128())
}

/// Adds this build of Retrial to a key, since another may make the entry differently.
fn with_build(key: impl Hash) -> impl Hash {
    (key, version_of(&std::env::current_exe().unwrap_or_default()))
}

fn name_of(key: impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

/// Keeps an entry from being evicted for the next hour.
pub(crate) fn mark_as_used(entry: &Path) -> io::Result<()> {
    fs::write(entry.join(USED), "")
}

/// Returns the host's time since the Unix epoch, for a comparison with the times of its files.
pub(crate) fn host_time() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// Returns what changes if an installed file is replaced.
pub fn version_of(file: &Path) -> impl Hash + use<> {
    (fs::metadata(file).ok().map(|found| (found.len(), found.modified().ok())), file.to_owned())
}

/// Removes the least recently used entries, to make room for one more.
fn evict(cache: &Path) {
    let entries = fs::read_dir(cache).into_iter().flatten().flatten().map(|entry| entry.path());
    let used = |path: &Path| fs::metadata(path.join(USED)).and_then(|found| found.modified()).ok();
    let mut all: Vec<_> =
        entries.filter(|path| path.is_dir()).map(|path| (used(&path), path)).collect();
    all.sort();
    for (used, entry) in all.iter().rev().skip(MAX_ENTRIES - 1) {
        if used.is_none_or(|used| used + IN_USE < SystemTime::now()) {
            let _ = retrial_kernel::remove_tree(entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    /// True if an entry is made again after this has happened to it.
    fn is_made_again(change: impl FnOnce(&Path) -> io::Result<()>) -> bool {
        let (cache, mut made) = (tempfile::tempdir().unwrap(), 0);
        let mut make = |entry: &Path| {
            made += 1;
            fs::create_dir_all(entry.join("data/empty"))?;
            symlink("data", entry.join("link"))?;
            Ok(fs::write(entry.join("data/rows"), "abc")?)
        };
        change(&entry_in(cache.path(), "key", &mut make).unwrap()).unwrap();
        let entry = entry_in(cache.path(), "key", &mut make).unwrap();
        assert_eq!(fs::read_to_string(entry.join("link/rows")).unwrap(), "abc");
        made == 2
    }

    #[test]
    fn an_entry_is_made_again_if_and_only_if_it_is_damaged() {
        assert!(!is_made_again(mark_as_used));
        for (file, text) in
            [("data/rows", ""), ("data/rows", "abd"), ("data/used", ""), (CHECKSUM, "")]
        {
            assert!(is_made_again(|entry| fs::write(entry.join(file), text)), "{file}");
        }
        for path in ["data/rows", "data/empty", "link", CHECKSUM] {
            assert!(
                is_made_again(|entry| retrial_kernel::remove_tree(&entry.join(path))),
                "{path}"
            );
        }
        let unreadable = fs::Permissions::from_mode(0o200);
        assert!(is_made_again(|entry| fs::set_permissions(entry.join("data/rows"), unreadable)));
    }
}
