//! A directory of the real file system, with positional reads and writes.
//!
//! Reads and writes use the kernel's page cache and block only for a system call. Syncs wait for the device, so they
//! run on tokio's blocking threads.

use std::io::{self, ErrorKind};
use std::{fs, os::unix::fs::FileExt, path::PathBuf, sync::Arc};

use retrial_env::{BoxFuture, Disk, File, OpenMode, Space};
#[cfg(any(target_os = "linux", target_os = "android"))]
use {
    retrial_env::Stream,
    std::task::{Context, Poll},
    tokio::{io::Interest, net::TcpStream},
};

use super::open_files::{FileHandle, OpenFiles};

/// The lock file that guards the directory against concurrent use; Kafka uses the same name. Hidden from directory
/// listings.
const LOCK: &str = ".lock";

pub(super) struct RealDisk {
    root: PathBuf,
    files: Arc<OpenFiles>,
    _lock: fs::File,
}

impl RealDisk {
    /// Opens and locks the directory, keeping at most `open_files` descriptors open. Fails with `ResourceBusy` if
    /// another process, or another disk in this process, holds the lock.
    pub(crate) fn new(root: PathBuf, open_files: usize) -> io::Result<Self> {
        fs::create_dir_all(&root)?;
        let root = std::path::absolute(root)?;
        let lock = fs::OpenOptions::new().create(true).append(true).open(root.join(LOCK))?;
        match lock.try_lock() {
            Ok(()) => {
                let files = Arc::new(OpenFiles::new(root.clone(), open_files));
                Ok(RealDisk { root, files, _lock: lock })
            }
            Err(fs::TryLockError::WouldBlock) => {
                let message = "it is in use: another process or broker holds its .lock";
                Err(io::Error::new(ErrorKind::ResourceBusy, message))
            }
            Err(fs::TryLockError::Error(error)) => Err(error),
        }
    }

    /// Resolves a path against the data directory.
    fn resolve(&self, path: &str) -> io::Result<PathBuf> {
        match path {
            "" => Ok(self.root.clone()),
            path => validate_path(path).map(|path| self.root.join(path)),
        }
    }
}

/// Rejects the data directory itself, and any path that could escape from it.
fn validate_path(path: &str) -> io::Result<&str> {
    if path.split('/').any(|part| matches!(part, "" | "." | "..")) {
        return Err(io::Error::new(ErrorKind::InvalidInput, format!("{path}: invalid path")));
    }
    Ok(path)
}

impl Disk for RealDisk {
    fn location(&self) -> String {
        self.root.display().to_string()
    }

    fn space(&self) -> io::Result<Option<Space>> {
        let volume = rustix::fs::statvfs(&self.root)?;
        Ok(Some(Space {
            total: volume.f_blocks.saturating_mul(volume.f_frsize),
            free: volume.f_bavail.saturating_mul(volume.f_frsize),
        }))
    }

    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let is_writable = mode != OpenMode::Read;
        let mut options = fs::OpenOptions::new();
        options.read(true).write(is_writable);
        options.create(matches!(mode, OpenMode::Create | OpenMode::Truncate));
        options.truncate(mode == OpenMode::Truncate);
        Ok(Arc::new(RealFile(self.files.open(validate_path(path)?, &options, is_writable)?)))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.files.rename(validate_path(from)?, validate_path(to)?)
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.files.remove(validate_path(path)?, |path| match fs::symlink_metadata(path)?.is_dir() {
            true => fs::remove_dir_all(path),
            false => fs::remove_file(path),
        })
    }

    fn create_dir(&self, path: &str) -> io::Result<()> {
        fs::create_dir_all(self.resolve(path)?)
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(self.resolve(path)?)? {
            let name = entry?.file_name().into_string();
            // Names that are not UTF-8 are skipped, because no node creates them.
            names.extend(name.ok().filter(|name| !path.is_empty() || name != LOCK));
        }
        names.sort();
        Ok(names)
    }

    fn sync_dir(&self, path: &str) -> BoxFuture<'static, io::Result<()>> {
        let directory = self.resolve(path).and_then(|path| self.files.open_dir(&path));
        Box::pin(async move {
            let directory = directory?;
            blocking(move || directory.sync_all()).await
        })
    }
}

struct RealFile(FileHandle);

impl File for RealFile {
    fn read_at(&self, position: u64, buf: &mut [u8]) -> io::Result<usize> {
        let file = self.0.get()?;
        let mut read = 0;
        while read < buf.len() {
            match file.read_at(&mut buf[read..], position + read as u64) {
                Ok(0) => break,
                Ok(bytes) => read += bytes,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(read)
    }

    #[cfg(any(target_os = "linux", target_os = "android"))]
    fn poll_send(
        &self,
        context: &mut Context<'_>,
        stream: &mut Stream,
        position: u64,
        len: usize,
    ) -> Option<Poll<io::Result<usize>>> {
        let stream = (**stream).as_any().downcast_mut::<TcpStream>()?;
        let file = match self.0.get() {
            Ok(file) => file,
            Err(error) => return Some(Poll::Ready(Err(error))),
        };
        loop {
            match stream.poll_write_ready(context) {
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(error)) => return Some(Poll::Ready(Err(error))),
                Poll::Pending => return Some(Poll::Pending),
            }
            let sent = stream.try_io(Interest::WRITABLE, || {
                Ok(rustix::fs::sendfile(&*stream, &*file, Some(&mut { position }), len)?)
            });
            match sent {
                // The socket buffer is full. The next `poll_write_ready` returns `Pending`.
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                sent => return Some(Poll::Ready(sent)),
            }
        }
    }

    fn write_at(&self, position: u64, data: &[u8]) -> io::Result<()> {
        self.0.get()?.write_all_at(data, position)
    }

    fn len(&self) -> u64 {
        // This fails only if another program removed the file.
        self.0.len().unwrap_or(0)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.get()?.set_len(len)
    }

    fn sync(&self) -> BoxFuture<'static, io::Result<()>> {
        let file = self.0.get();
        // fdatasync also syncs the length, the only metadata needed.
        Box::pin(blocking(move || file?.sync_data()))
    }
}

async fn blocking(work: impl FnOnce() -> io::Result<()> + Send + 'static) -> io::Result<()> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(io::Error::other(error)))
}
