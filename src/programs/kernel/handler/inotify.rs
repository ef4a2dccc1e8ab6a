//! The calls of inotify(7).

use std::sync::Arc;

use retrial_env::Lock;

use crate::{
    abi::{
        arguments::{Fd, Ptr},
        file::FileRef,
    },
    errno::Errno,
    inotify::{Inotify, READS},
    kernel::Kernel,
    objects::Object,
    paths::Found,
    wait::{Outcome, SyscallResult},
};

impl Kernel {
    pub(super) fn inotify_init1(&mut self, flags: i32) -> SyscallResult {
        if flags & !(libc::IN_CLOEXEC | libc::IN_NONBLOCK) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let instance = self.fs.inotify.create()?;
        self.open_object(Object::Inotify(instance), flags)
    }

    pub(super) fn inotify_add_watch(&mut self, fd: Fd, path: Ptr<u8>, mask: u32) -> SyscallResult {
        let instance = self.inotify_at(fd)?;
        if mask & libc::IN_ALL_EVENTS == 0 {
            return Err(Errno(libc::EINVAL));
        }
        let flags = if mask & libc::IN_DONT_FOLLOW == 0 { 0 } else { libc::AT_SYMLINK_NOFOLLOW };
        let target = FileRef::path(path, flags);
        let Found::File(mut file) = self.paths().find(target)? else {
            return Err(Errno(libc::EINVAL));
        };
        if self.sandbox.is_in_source(&file.path) {
            // The program's changes will go to the copy.
            self.metadata().copy_up(&file.path)?;
            file.handle = self.sandbox.open(&file.path)?;
        }
        let real = file.handle.metadata()?;
        if mask & libc::IN_ONLYDIR != 0 && !real.is_dir() {
            return Err(Errno(libc::ENOTDIR));
        }
        if mask & READS != 0 {
            self.reporter
                .unsupported("inotify_add_watch for reads and opens".to_owned(), libc::EINVAL);
        }
        let is_own = self.sandbox.is_own(&file.path);
        let number = instance.lock().add_watch(
            &file.handle,
            &real,
            is_own,
            mask,
            &*self.reporter.observer,
        )?;
        Ok(Outcome::Return(number.into()))
    }

    pub(super) fn inotify_rm_watch(&mut self, fd: Fd, watch: i32) -> SyscallResult {
        self.inotify_at(fd)?.lock().remove_watch(watch)?;
        self.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    fn inotify_at(&self, fd: Fd) -> Result<Arc<Lock<Inotify>>, Errno> {
        let object = self.object(fd)?;
        match &self.objects[object].object {
            Object::Inotify(instance) => Ok(Arc::clone(instance)),
            _ => Err(Errno(libc::EINVAL)),
        }
    }
}
