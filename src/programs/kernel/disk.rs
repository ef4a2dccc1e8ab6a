//! Keeps a machine's real files in step with its simulated disk.
//!
//! A program reads its real files, which stand for the page cache. Every change is also made on the simulated disk,
//! which decides what a sync costs, which write fails, and what a power loss destroys. The next start then makes the
//! real files equal to what has survived.
//!
//! | module | contents |
//! |---|---|
//! | [`writes`] | changes of contents, which this process makes for the program; syncs; shared mappings |
//! | [`names`] | changes of directories, which pass through and are examined afterwards |
//! | [`restore`] | the start after a power loss |
//!
//! The simulated disk holds only what the program has touched. Anything else is *adopted* just before its first change,
//! and counts as durable.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

mod names;
mod restore;
mod writes;

use std::{
    collections::{BTreeSet, VecDeque},
    ffi::OsString,
    fs::{self, File, Permissions},
    io::{self, Read as _},
    ops::Range,
    os::unix::{
        ffi::{OsStrExt as _, OsStringExt as _},
        fs::{FileExt as _, MetadataExt as _, PermissionsExt as _},
    },
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_env::BoxFuture;
use retrial_sim::{Inode, Volume};

use crate::{
    Program,
    errno::Errno,
    files::link_to,
    limits::{MAX_DIRECTORY_BYTES, MAX_FILE_BYTES},
    machine_disk::{MachineDisk, Mounted},
    paths::Paths,
    reporter::Reporter,
    sandbox::{Sandbox, clear_memory_file_systems},
    streams::CHUNK_BYTES,
};

pub(crate) use self::writes::DiskFile;

/// The unit in which real and simulated contents are compared.
const PAGE: usize = 4096;

impl MachineDisk {
    /// Empties what is only in memory, if the machine has lost its power. Precedes [`Sandbox::start`].
    pub(crate) fn boot(&self, program: &Program) -> io::Result<()> {
        let mut state = self.state.lock();
        state.stores = vec![program.directory.clone(), program.files.private.clone()];
        if state.stale.is_some() { clear_memory_file_systems(program) } else { Ok(()) }
    }

    /// Attaches the disk to the file system of a program that has not run yet, and restores that after a power loss.
    pub(crate) fn mount(&self, sandbox: &Arc<Sandbox>) -> io::Result<Disk> {
        let mut directories = sandbox.disk_directories();
        let roots = match &self.mount_point {
            Some(point) => {
                directories.next().map(|it| (it.join(point), String::new())).into_iter().collect()
            }
            None => {
                directories.zip(0..).map(|(it, index)| (it.into(), format!("{index}"))).collect()
            }
        };
        let files = Files { volume: self.volume.clone(), sandbox: Arc::clone(sandbox), roots };
        let files = Arc::new(files);
        let mut state = self.state.lock();
        state.files = Some(Arc::<Files>::downgrade(&files));
        if let Some(stale) = state.stale.take() {
            files.restore(&stale, &std::mem::take(&mut state.replaced)).map_err(|error| {
                io::Error::other(format!(
                    "its files cannot be restored after the power loss: {error}"
                ))
            })?;
        }
        Ok(Disk {
            machine: self.clone(),
            files,
            pending: None,
            unnamed: VecDeque::new(),
            syncs: Vec::new(),
        })
    }
}

/// What a call will have done if it succeeds. Paths are disk paths.
enum Change {
    Create(String),
    Link(String, Inode),
    Truncate(String, Inode),
    Remove(String),
    Rename(String, String),
    /// With the host's inode number at the first path, before the call.
    Exchange(String, String, u64),
}

/// A sync that is under way.
pub(crate) type Syncing = BoxFuture<'static, io::Result<()>>;

/// A thread that waits for the disk. No signal handler interrupts it.
struct SyncWait {
    virtual_tid: i32,
    syncing: Syncing,
    /// The result of its call, unless the sync fails.
    result: i64,
}

/// The disk of a running program.
pub(crate) struct Disk {
    machine: MachineDisk,
    files: Arc<Files>,
    /// The change that the call which is being passed through may make.
    pending: Option<Change>,
    /// The most recently used files that have no name. The handle keeps the host from reusing the inode number.
    unnamed: VecDeque<(File, Inode)>,
    syncs: Vec<SyncWait>,
}

/// The disk, as the current thread reaches it through its paths and descriptors.
pub(crate) struct DiskAccess<'a> {
    pub disk: &'a mut Disk,
    pub paths: Paths<'a>,
    pub reporter: &'a mut Reporter,
}

impl Disk {
    /// Returns the free bytes of the file system with this canonical machine path; `None` if it is not on the disk.
    pub fn free(&self, path: &Path) -> Option<u64> {
        self.files.disk_path(path).map(|_| self.files.volume.free(MAX_DIRECTORY_BYTES))
    }
}

/// A program's files, both real and simulated. Methods take a *disk path*, which is relative to the simulated disk.
struct Files {
    volume: Volume,
    sandbox: Arc<Sandbox>,
    /// The machine paths of the directories that are on the disk, each with its disk path.
    roots: Vec<(PathBuf, String)>,
}

impl Files {
    /// Converts a canonical machine path; `None` if it is not on the disk. Each byte becomes one character.
    fn disk_path(&self, path: &Path) -> Option<String> {
        let mut roots = self.roots.iter().filter(|_| self.sandbox.is_writable(path));
        let (root, rest) =
            roots.find_map(|(at, root)| Some((root, path.strip_prefix(at).ok()?)))?;
        let rest = rest.as_os_str().as_bytes();
        let mut converted = root.clone();
        if !root.is_empty() && !rest.is_empty() {
            converted.push('/');
        }
        converted.extend(rest.iter().copied().map(char::from));
        Some(converted)
    }

    /// Returns the machine path of the directory in [`Self::roots`] that has this disk path, and the rest of the path.
    fn split(&self, path: &str) -> io::Result<(&Path, PathBuf)> {
        let mut roots = self.roots.iter();
        let found =
            roots.find_map(|(at, root)| Some((at, Path::new(path).strip_prefix(root).ok()?)));
        let (root, rest) = found.ok_or(io::ErrorKind::NotFound)?;
        let bytes = rest.to_string_lossy().chars().map(|byte| byte as u8).collect();
        Ok((root, OsString::from_vec(bytes).into()))
    }

    /// Opens a real file with `O_PATH`, without following any link.
    fn open(&self, path: &str) -> io::Result<File> {
        let (root, rest) = self.split(path)?;
        let path = root.join(rest);
        self.sandbox.copy_up(&path)?;
        let opened = self.sandbox.open(&path);
        opened.map_err(|Errno(error)| io::Error::from_raw_os_error(error))
    }

    /// Returns the metadata of a real file; `None` if there is none.
    fn status(&self, path: &str) -> Option<fs::Metadata> {
        self.open(path).ok()?.metadata().ok()
    }

    /// Returns the simulated inode of a real file, which it adopts if necessary.
    fn inode(&self, path: &str) -> io::Result<Inode> {
        if let Some(known) = self.volume.lookup(path) {
            return Ok(known);
        }
        let inode = self.new_inode(&self.open(path)?)?;
        self.adopt_parents(path)?;
        self.volume.adopt(path, &inode)?;
        Ok(inode)
    }

    /// Adopts the directories that lead to a real file.
    fn adopt_parents(&self, path: &str) -> io::Result<()> {
        let parents = path.match_indices('/').map(|(end, _)| &path[..end]);
        let mut missing = parents.filter(|parent| self.volume.lookup(parent).is_none());
        missing.try_for_each(|parent| self.volume.adopt(parent, &self.volume.new_directory()))
    }

    /// Returns a simulated inode that is durably equal to a real one. A symbolic link's content is its target.
    fn new_inode(&self, real: &File) -> io::Result<Inode> {
        let found = real.metadata()?;
        let mut content = Vec::new();
        if found.is_dir() {
            return Ok(self.volume.new_directory());
        } else if found.len() > MAX_FILE_BYTES {
            return Err(io::Error::from_raw_os_error(libc::EFBIG));
        } else if found.is_symlink() {
            content = rustix::fs::readlinkat(real, "", content)?.into_bytes();
        } else if found.is_file() && found.len() > 0 {
            reopen(real, false)?.read_to_end(&mut content)?;
        }
        Ok(self.volume.new_file(content))
    }

    /// Copies to the simulated disk those pages in a range of a real file that differ there.
    fn copy(&self, real: &File, inode: &Inode, range: Range<u64>) -> io::Result<()> {
        compare(&reopen(real, false)?, inode, range, |position, page, _| {
            self.volume.write_at(inode, position, page);
            Ok(())
        })
    }
}

impl Mounted for Files {
    fn copy_mapped(&self, mapped: &BTreeSet<u64>) -> io::Result<()> {
        if mapped.is_empty() {
            return Ok(());
        }
        let mut entries = self.volume.entries();
        entries.retain(|entry| mapped.contains(&entry.inode.id()));
        entries.iter().try_for_each(|entry| {
            self.copy(&self.open(&entry.path)?, &entry.inode, 0..MAX_FILE_BYTES)
        })
    }
}

/// Calls `differs` with the position, the real bytes and the simulated bytes of each page in the range that differs.
/// The two files have the same length.
fn compare(
    real: &File,
    inode: &Inode,
    range: Range<u64>,
    mut differs: impl FnMut(u64, &[u8], &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let end = range.end.min(inode.size());
    for start in (range.start..end).step_by(CHUNK_BYTES) {
        let length = (end - start).min(CHUNK_BYTES as u64) as usize;
        let (mut actual, mut simulated) = (vec![0; length], vec![0; length]);
        real.read_exact_at(&mut actual, start)?;
        inode.read_at(start, &mut simulated);
        let pages = actual.chunks(PAGE).zip(simulated.chunks(PAGE));
        for (position, (actual, simulated)) in (start..).step_by(PAGE).zip(pages) {
            if actual != simulated {
                differs(position, actual, simulated)?;
            }
        }
    }
    Ok(())
}

/// Opens a regular file again, for reading or for writing.
fn reopen(file: &File, writes: bool) -> io::Result<File> {
    as_owner(file, || File::options().read(!writes).write(writes).open(link_to(file)))
}

/// Does something to a file or directory of the program, even if its permissions forbid that.
fn as_owner<T>(file: &File, act: impl Fn() -> io::Result<T>) -> io::Result<T> {
    match act() {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            let mode = file.metadata()?.mode();
            fs::set_permissions(link_to(file), Permissions::from_mode(mode | libc::S_IRWXU))?;
            let result = act();
            fs::set_permissions(link_to(file), Permissions::from_mode(mode))?;
            result
        }
        result => result,
    }
}
