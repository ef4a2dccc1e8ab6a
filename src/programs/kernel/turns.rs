//! Examines the machine's files between the turns of threads: checks their size, and shows them to a [`FileObserver`].
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_env::Lock;
use retrial_trap::Supervisor;

use crate::{
    FileCall, FileChange, FileObserver, FileWrites, Files, Observer,
    abi::arguments::Fd,
    calls,
    errno::Errno,
    files::{self, link_to},
    inotify::Instances,
    limits::{MAX_DIRECTORY_BYTES, Stop},
    paths::Paths,
    sandbox::Sandbox,
    tasks::{Tasks, ThreadState},
};

/// The limit on [`FileChanges::writers`].
const MAX_WRITERS: usize = 1024;

/// The changes that the observer has not been shown yet, by the paths that it uses.
pub(crate) struct FileChanges {
    observer: Arc<dyn FileObserver>,
    pub written: BTreeMap<PathBuf, FileWrites>,
    /// The rename that the last call may have made.
    pub renaming: Option<(PathBuf, PathBuf)>,
    /// The file that was written last, unless another has changed since.
    pub last: Option<PathBuf>,
    /// For some files, the link in the host's `/proc` through which they were last found open. It saves a search.
    writers: Lock<BTreeMap<PathBuf, PathBuf>>,
}

impl FileChanges {
    pub fn new(observer: Arc<dyn FileObserver>) -> Self {
        let (written, writers) = Default::default();
        FileChanges { observer, written, renaming: None, last: None, writers }
    }
}

/// [`FileChanges`], with what it takes to note and show them.
pub(crate) struct Observation<'a> {
    pub changes: &'a mut FileChanges,
    pub sandbox: &'a Sandbox,
    pub tasks: &'a mut Tasks,
    pub supervisor: &'a Supervisor,
    pub inotify: &'a mut Instances,
    pub observer: &'a dyn Observer,
}

impl Observation<'_> {
    /// The program's permissions do not bind the observer.
    pub fn paths(&self) -> Paths<'_> {
        let Observation { sandbox, tasks, supervisor, .. } = self;
        Paths { sandbox, tasks, supervisor, checks_search: false }
    }

    /// Must be called before the program has run.
    pub fn show_first_files(&mut self) {
        self.show_files(|observer, files| observer.on_start(files));
    }

    /// Must be called when the current thread's turn has ended, before its next call is handled. Returns that thread if
    /// the call is a write.
    pub fn show_turn(&mut self) -> Option<i32> {
        let (thread, call) =
            self.tasks.threads.get(self.tasks.current).map_or((0, FileCall::None), |thread| {
                let call = match &thread.state {
                    ThreadState::Intercepted(call) => calls::on_file(call.number)
                        .filter(|_| self.paths().is_host_fd(Fd(call.arguments[0] as i32))),
                    _ => None,
                };
                (thread.virtual_tid, call.unwrap_or(FileCall::None))
            });
        self.show_changes();
        self.show_files(|observer, files| observer.on_turn(files, thread, call));
        (call == FileCall::BeforeWrite).then_some(thread)
    }

    /// Must be called when the calls after a turn have been handled, with the result of [`Self::show_turn`].
    pub fn show_write(&mut self, writer: Option<i32>) {
        if writer.is_some() || !self.changes.written.is_empty() {
            let current = self.tasks.threads.get(self.tasks.current).map(|it| it.virtual_tid);
            let thread = writer.or(current).unwrap_or(0);
            self.show_changes();
            self.show_files(|observer, files| observer.on_turn(files, thread, FileCall::Writing));
        }
    }

    /// Must be called before the current thread makes a call for which [`Self::next_change`] has a result.
    pub fn show_before(&mut self, call: FileCall) {
        let thread = self.tasks.threads.get(self.tasks.current).map_or(0, |it| it.virtual_tid);
        self.show_changes();
        self.show_files(|observer, files| observer.on_turn(files, thread, call));
    }

    /// Shows all changes. The calls that made them must have returned.
    pub fn show_changes(&mut self) {
        self.show_rename();
        for (path, writes) in std::mem::take(&mut self.changes.written) {
            let change = FileChange::Written(&writes);
            self.show_files(|observer, files| observer.on_change(files, &path, change));
        }
    }

    pub fn show_rename(&mut self) {
        if let Some((from, to)) = self.changes.renaming.take()
            && self.sandbox.open_own(&from).is_err()
        {
            let change = FileChange::Renamed(&to);
            self.show_files(|observer, files| observer.on_change(files, &from, change));
        }
    }

    pub fn show_files(&mut self, show: impl FnOnce(&dyn FileObserver, &dyn Files)) {
        if self.observer.is_alive() {
            // The program must not hear of what the observer does.
            self.tasks.needs_retry |= self.inotify.take_events(true);
            show(&*self.changes.observer, self);
            self.tasks.needs_retry |= self.inotify.take_events(false);
        }
    }
}

impl Sandbox {
    /// Stops a program that has written too much.
    pub fn check_directory_size(&self) -> Result<(), Stop> {
        match self.host_directories().map(files::directory_size).sum() {
            0..=MAX_DIRECTORY_BYTES => Ok(()),
            _ => Err(Stop::Limit("it wrote more than 2 GiB into its folder".into())),
        }
    }

    /// Converts a canonical machine path to the one that an observer uses; `None` if the program cannot write there.
    pub fn to_observed(&self, path: &Path) -> Option<PathBuf> {
        let directory = self.disk_directories().next().filter(|_| self.is_writable(path))?;
        Some(path.strip_prefix(directory).unwrap_or(path).into())
    }

    /// The inverse of [`Self::to_observed`].
    fn to_machine(&self, path: &Path) -> PathBuf {
        self.disk_directories().next().unwrap_or(path).join(path)
    }

    /// Opens a file of the machine's own with `O_PATH`, by the path that an observer uses.
    pub fn open_own(&self, path: &Path) -> io::Result<File> {
        let path = self.to_machine(path);
        if path.iter().any(|name| name == "..") || !self.is_writable(&path) {
            return Err(io::Error::other("the program cannot write there"));
        }
        self.open_with(&path, rustix::fs::OFlags::empty()).map_err(|Errno(error)| match error {
            libc::ELOOP => io::Error::other("its path has a symbolic link"),
            _ => io::Error::from_raw_os_error(error),
        })
    }
}

impl Files for Observation<'_> {
    fn is_open(&self, path: &Path) -> bool {
        let path = self.sandbox.to_machine(path);
        // The permissions of such a link show how its file is open.
        let writes = |link: &PathBuf| {
            self.sandbox.path_of(link).is_ok_and(|it| it == path)
                && link.symlink_metadata().is_ok_and(|it| it.mode() & libc::S_IWUSR != 0)
        };
        let mut writers = self.changes.writers.lock();
        let running = self.tasks.processes.iter().filter(|it| !it.is_zombie);
        let links = running.flat_map(|it| files::descriptors_of(it.id)).map(|(_, link)| link);
        let Some(link) = writers.remove(&path).into_iter().chain(links).find(writes) else {
            return false;
        };
        if writers.len() == MAX_WRITERS {
            writers.clear();
        }
        writers.insert(path, link);
        true
    }

    fn read(&self, path: &Path) -> io::Result<File> {
        let handle = self.sandbox.open_own(path)?;
        // Opening a FIFO would block.
        if !handle.metadata()?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        File::open(link_to(&handle))
    }
}
