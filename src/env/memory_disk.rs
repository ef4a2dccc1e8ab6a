//! An in-memory disk for unit tests. It has no latency and survives no crash; tests can corrupt its files directly.

use std::{collections::BTreeMap, io, sync::Arc};

use crate::{BoxFuture, Disk, File, Lock, OpenMode, Space};

type Bytes = Arc<Lock<Vec<u8>>>;

/// An in-memory [`Disk`]: file contents by path, and a list of directories.
#[derive(Clone, Default)]
pub struct MemoryDisk {
    files: Arc<Lock<BTreeMap<String, Bytes>>>,
    directories: Arc<Lock<Vec<String>>>,
    /// While true, every write fails with `StorageFull`.
    pub fail_writes: Arc<Lock<bool>>,
}

struct MemoryFile {
    bytes: Bytes,
    fail: Arc<Lock<bool>>,
}

fn not_found() -> io::Error {
    io::ErrorKind::NotFound.into()
}

impl MemoryDisk {
    /// Modifies a file directly, bypassing the code under test. Panics if the file does not exist.
    pub fn edit(&self, path: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let file = self.files.lock().get(path).cloned().expect("the file exists");
        change(&mut file.lock());
    }

    /// Returns a file's contents. Panics if the file does not exist.
    pub fn bytes(&self, path: &str) -> Vec<u8> {
        let file = self.files.lock().get(path).cloned().expect("the file exists");
        file.lock().clone()
    }

    /// Returns a deep copy of the disk.
    pub fn copy(&self) -> MemoryDisk {
        let copy = MemoryDisk::default();
        for (path, bytes) in self.files.lock().iter() {
            let bytes = Arc::new(Lock::new(bytes.lock().clone()));
            copy.files.lock().insert(path.clone(), bytes);
        }
        *copy.directories.lock() = self.directories.lock().clone();
        copy
    }
}

impl File for MemoryFile {
    fn read_at(&self, position: u64, buf: &mut [u8]) -> io::Result<usize> {
        let bytes = self.bytes.lock();
        let rest = bytes.get(position as usize..).unwrap_or_default();
        let count = rest.len().min(buf.len());
        buf[..count].copy_from_slice(&rest[..count]);
        Ok(count)
    }

    fn write_at(&self, position: u64, data: &[u8]) -> io::Result<()> {
        if *self.fail.lock() {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let mut bytes = self.bytes.lock();
        let end = position as usize + data.len();
        let len = bytes.len().max(end);
        bytes.resize(len, 0);
        bytes[position as usize..end].copy_from_slice(data);
        Ok(())
    }

    fn len(&self) -> u64 {
        self.bytes.lock().len() as u64
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.bytes.lock().resize(len as usize, 0);
        Ok(())
    }

    fn sync(&self) -> BoxFuture<'static, io::Result<()>> {
        Box::pin(std::future::ready(Ok(())))
    }
}

impl Disk for MemoryDisk {
    fn location(&self) -> String {
        "memory".into()
    }

    fn space(&self) -> io::Result<Option<Space>> {
        Ok(None)
    }

    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut files = self.files.lock();
        let create = matches!(mode, OpenMode::Create | OpenMode::Truncate);
        if !create && !files.contains_key(path) {
            return Err(not_found());
        }
        let bytes = files.entry(path.into()).or_default().clone();
        if mode == OpenMode::Truncate {
            bytes.lock().clear();
        }
        Ok(Arc::new(MemoryFile { bytes, fail: self.fail_writes.clone() }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut files = self.files.lock();
        let bytes = files.remove(from).ok_or_else(not_found)?;
        files.insert(to.into(), bytes);
        Ok(())
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.files.lock().remove(path).map(drop).ok_or_else(not_found)
    }

    fn create_dir(&self, path: &str) -> io::Result<()> {
        self.directories.lock().push(path.into());
        Ok(())
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        if !self.directories.lock().iter().any(|known| known == path) {
            return Err(not_found());
        }
        let files = self.files.lock();
        let inside = files.keys().filter_map(|name| name.strip_prefix(path)?.strip_prefix('/'));
        Ok(inside.map(String::from).collect())
    }

    fn sync_dir(&self, _: &str) -> BoxFuture<'static, io::Result<()>> {
        Box::pin(std::future::ready(Ok(())))
    }
}
