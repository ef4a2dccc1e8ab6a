//! Locks on the files that a machine shares with the host and with other machines: all that it cannot write to.
//!
//! A real lock on such a file would delay them, and theirs would change the run. So a private memfd is locked instead.
//! Each owner of locks has an open file description of it, and the host kernel decides what conflicts. Closes are not
//! intercepted, so the owners that have closed the file are looked for before each operation on it.

use std::{
    fs::{self, File},
    os::fd::{AsFd as _, AsRawFd as _},
    sync::Arc,
};

use retrial_trap::{FileLock, Pid};
use rustix::fs::{FlockOperation, MemfdFlags, OFlags, fcntl_getfl, fcntl_setfl};

use super::{Identity, absolute, check_access, descriptors_for, identity, record_locks};
use crate::{
    errno::Errno,
    files,
    kernel::Kernel,
    metadata::link_to,
    wait::{Outcome, SyscallResult},
};

/// The limit on stand-ins, each of which takes descriptors of this process. Beyond it, locking fails with `ENOLCK`.
const MAX_STAND_INS: usize = 128;

/// The stand-ins of a machine.
#[derive(Default)]
pub(crate) struct StandIns {
    list: Vec<StandIn>,
    /// True once the program has been reported to take real locks.
    has_escaped: bool,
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

impl Kernel {
    /// Returns a duplicate of a descriptor if its file needs a stand-in.
    pub(super) fn shared_file(&mut self, number: u64) -> Option<File> {
        fs::read_link(self.proc_link(number)).ok().filter(|path| !self.sandbox.is_own(path))?;
        let file = self.duplicate_from_program(number).map(File::from);
        if file.is_none() && !std::mem::replace(&mut self.files.stand_ins.has_escaped, true) {
            self.observer
                .on_escape("locks a file of the host, because this container forbids pidfd_getfd");
        }
        // The host refuses to lock through `O_PATH`.
        file.filter(|file| fcntl_getfl(file).is_ok_and(|flags| !flags.contains(OFlags::PATH)))
    }

    /// flock(2) on a shared file.
    pub(super) fn flock_stand_in(&mut self, file: File, operation: i32) -> SyscallResult {
        let at_once = match operation & !libc::LOCK_NB {
            libc::LOCK_SH => FlockOperation::NonBlockingLockShared,
            libc::LOCK_EX => FlockOperation::NonBlockingLockExclusive,
            libc::LOCK_UN => FlockOperation::Unlock,
            _ => return Err(Errno(libc::EINVAL)),
        };
        let attempt = rustix::fs::flock(self.stand_in(file, false)?, at_once);
        if operation & libc::LOCK_NB == 0 {
            return self.return_or_wait(attempt.map_err(Into::into));
        }
        Ok(attempt.map(|()| Outcome::Return(0))?)
    }

    /// The lock commands of fcntl(2) on a shared file.
    pub(super) fn lock_stand_in(
        &mut self,
        file: File,
        command: i32,
        address: u64,
    ) -> SyscallResult {
        let is_of_process = matches!(command, libc::F_GETLK | libc::F_SETLK | libc::F_SETLKW);
        let is_query = matches!(command, libc::F_GETLK | libc::F_OFD_GETLK);
        let mut wanted = absolute(&file, self.read_lock(address)?)?;
        if is_of_process {
            wanted.process = 0;
        }
        if !is_query {
            check_access(&file, wanted)?;
        }
        let file_id = identity(&file.metadata()?);
        let description = self.stand_in(file, is_of_process)?;
        if is_query {
            let held = wanted.conflict_of_description(description.as_fd())?;
            self.write_lock(
                address,
                held.map(|held| self.with_holder(file_id, &description, held)),
            )?;
            return Ok(Outcome::Return(0));
        }
        let attempt = wanted.set_on_description(description.as_fd());
        if matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW) {
            return self.return_or_wait(attempt);
        }
        Ok(attempt.map(|()| Outcome::Return(0))?)
    }

    /// Adds the process that holds a lock which conflicts with one of `asker`, if it is a process's.
    fn with_holder(&self, file: Identity, asker: &Arc<File>, held: FileLock) -> FileLock {
        let all = self.files.stand_ins.list.iter();
        let mut others = all.filter(|it| it.file == file && !Arc::ptr_eq(&it.description, asker));
        let holder = others.find_map(|it| {
            let Owner::Process(process) = it.owner else { return None };
            let locks = record_locks(std::process::id() as Pid, it.description.as_raw_fd() as u64);
            let is_same = |it: &FileLock| (it.start, it.length) == (held.start, held.length);
            locks.iter().any(is_same).then_some(process)
        });
        FileLock { process: holder.unwrap_or(held.process), ..held }
    }

    /// Returns the description that holds the locks of the calling process on this file, or those of `file` itself.
    fn stand_in(&mut self, file: File, is_of_process: bool) -> Result<Arc<File>, Errno> {
        let (caller, file_id) = (self.thread().process, identity(&file.metadata()?));
        let is_full = self.files.stand_ins.list.len() == MAX_STAND_INS;
        let processes = &self.tasks.processes;
        let list = &mut self.files.stand_ins.list;
        list.retain(|it| {
            it.file != file_id && !is_full
                || processes.iter().any(|process| {
                    let numbers = descriptors_for(process.id, it.file);
                    let mut open = numbers.filter_map(|it| files::duplicate(process.id, it));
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
