//! Locks on the files that a machine shares with the host and with other machines: all that it cannot write to.
//!
//! A real lock on such a file would delay them, and theirs would change the run. So a private memfd is locked instead.
//! Each owner of locks has an open file description of it, and the host kernel decides what conflicts. Closes are not
//! intercepted, so the owners that have closed the file are looked for before each operation on it.

use std::{fs::File, os::fd::AsRawFd as _, sync::Arc};

use retrial_trap::{FileLock, Pid};
use rustix::fs::{MemfdFlags, OFlags, fcntl_getfl, fcntl_setfl};

use super::records::{Identity, descriptors_for, identity, record_locks};
use crate::{abi::arguments::Fd, errno::Errno, files::link_to, paths::Paths};

/// The limit on stand-ins, each of which takes descriptors of this process. Beyond it, locking fails with `ENOLCK`.
const MAX_STAND_INS: usize = 128;

/// The stand-ins of a machine.
#[derive(Default)]
pub(super) struct StandIns {
    list: Vec<StandIn>,
}

struct StandIn {
    file: Identity,
    owner: Owner,
    description: Arc<File>,
}

enum Owner {
    /// A duplicate of one of the program's descriptors.
    Description(File),
    Process(Pid),
}

impl Owner {
    /// True if this descriptor of this process keeps the owner's locks alive.
    fn has(&self, process: Pid, file: &File) -> bool {
        match self {
            Owner::Description(own) => is_same_description(own, file).unwrap_or(false),
            Owner::Process(own) => *own == process,
        }
    }
}

/// Tells by whether both see a change of a status flag, because not every kernel has kcmp(2). No thread of the program
/// may be running.
fn is_same_description(one: &File, other: &File) -> rustix::io::Result<bool> {
    let (flags, before) = (fcntl_getfl(one)?, fcntl_getfl(other)?);
    fcntl_setfl(one, flags ^ OFlags::NONBLOCK)?;
    let after = fcntl_getfl(other);
    fcntl_setfl(one, flags)?;
    Ok(after? != before)
}

impl StandIns {
    /// Returns a duplicate of a descriptor if its file needs a stand-in.
    pub fn shared_file(paths: Paths, fd: Fd) -> Option<File> {
        let is_shared = !paths.sandbox.stores(&paths.proc_link(fd));
        let file = is_shared.then(|| paths.duplicate_from_program(fd))?.map(File::from);
        // The host refuses to lock through `O_PATH`.
        file.filter(|file| fcntl_getfl(file).is_ok_and(|flags| !flags.contains(OFlags::PATH)))
    }

    /// Adds the process that holds a lock which conflicts with one of `asker`, if it is a process's.
    pub fn with_holder(&self, file: Identity, asker: &Arc<File>, held: FileLock) -> FileLock {
        let all = self.list.iter();
        let mut others = all.filter(|it| it.file == file && !Arc::ptr_eq(&it.description, asker));
        let holder = others.find_map(|it| {
            let Owner::Process(process) = it.owner else { return None };
            let locks = record_locks(std::process::id() as Pid, Fd(it.description.as_raw_fd()));
            let is_same = |it: &FileLock| (it.start, it.length) == (held.start, held.length);
            locks.iter().any(is_same).then_some(process)
        });
        FileLock { process: holder.unwrap_or(held.process), ..held }
    }

    /// Returns the description that holds the locks of the calling process on this file, or those of `file` itself.
    pub fn description(
        &mut self,
        Paths { tasks, supervisor, .. }: Paths,
        file: File,
        is_of_process: bool,
    ) -> Result<Arc<File>, Errno> {
        let (caller, file_id) = (tasks.thread().process, identity(&file.metadata()?));
        let is_full = self.list.len() == MAX_STAND_INS;
        let list = &mut self.list;
        list.retain(|it| {
            it.file != file_id && !is_full
                || tasks.processes.iter().any(|process| {
                    let numbers = descriptors_for(process.id, it.file);
                    let mut open = numbers.filter_map(|it| supervisor.duplicate(process.id, it.0));
                    open.any(|open| it.owner.has(process.id, &open.into()))
                })
        });
        let of_file = || list.iter().filter(|it| it.file == file_id);
        let mut of_kind =
            of_file().filter(|it| matches!(it.owner, Owner::Process(_)) == is_of_process);
        if let Some(known) = of_kind.find(|it| it.owner.has(caller, &file)) {
            return Ok(Arc::clone(&known.description));
        }
        let description = Arc::new(match of_file().next() {
            _ if list.len() == MAX_STAND_INS => return Err(Errno(libc::ENOLCK)),
            Some(other) => {
                File::options().read(true).write(true).open(link_to(&other.description))?
            }
            None => rustix::fs::memfd_create("locks", MemfdFlags::CLOEXEC)?.into(),
        });
        let owner = if is_of_process { Owner::Process(caller) } else { Owner::Description(file) };
        list.push(StandIn { file: file_id, owner, description: Arc::clone(&description) });
        Ok(description)
    }
}
