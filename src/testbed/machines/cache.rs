//! Keeps what takes long to prepare in the user's cache directory, by the hash of all that it depends on.
#![allow(clippy::disallowed_methods, reason = "the cache consists of real files")]

use std::{
    collections::BTreeMap,
    fs,
    hash::{DefaultHasher, Hash, Hasher as _},
    io,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::{Duration, SystemTime},
};

/// How many entries of one kind are kept, and how long one is kept in any case, since a trial may be using it.
const MAX_ENTRIES: usize = 8;
const IN_USE: Duration = Duration::from_secs(3600);

/// The file in an entry that marks it as complete. Its time is that of the last use.
const USED: &str = "used";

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
pub fn cached_directory(name: &str) -> io::Result<(PathBuf, fs::File)> {
    let of_user = std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let given = std::env::var_os("XDG_CACHE_HOME").and_then(|path| std::path::absolute(path).ok());
    let cache = given.or(of_user).ok_or_else(|| io::Error::other("HOME is not set"))?;
    let directory = cache.join("retrial").join(name);
    fs::create_dir_all(&directory)?;
    let lock = fs::File::create(directory.join("lock"))?;
    lock.lock()?;
    Ok((directory, lock))
}

/// Returns the entry of this kind with this key. If it is missing, `make` fills its empty directory.
///
/// # Errors
/// Fails if the cache cannot be written, or if `make` fails or has failed before in this process.
pub fn cached(
    kind: &str,
    key: impl Hash,
    make: impl FnOnce(&Path) -> Result<(), CacheError>,
) -> Result<PathBuf, CacheError> {
    let (cache, _lock) = cached_directory(kind)?;
    let entry = cache.join(name_of(key));
    let failures = || FAILURES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(why) = failures().get(&entry) {
        return Err(CacheError::Failed(why.clone()));
    }
    if !entry.join(USED).exists() {
        evict(&cache);
        // An interrupted attempt may have left one.
        let _ = retrial_kernel::remove_tree(&entry);
        fs::create_dir(&entry)?;
        if let Err(error) = make(&entry) {
            let _ = retrial_kernel::remove_tree(&entry);
            if let CacheError::Failed(why) = &error {
                failures().insert(entry, why.clone());
            }
            return Err(error);
        }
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
    let entry = Some(cache.join(name_of(key))).filter(|entry| entry.join(USED).exists())?;
    let result = read(&entry);
    let _ = if result.is_some() { mark_as_used(&entry) } else { fs::remove_file(entry.join(USED)) };
    result
}

fn name_of(key: impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    // Another build of Retrial may make it differently.
    (key, version_of(&std::env::current_exe().unwrap_or_default())).hash(&mut hasher);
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
