//! Files of the scenario that another user or group owns. They belong to the machine's user all the same.
//!
//! An overlay cannot copy up what its user namespace has no ids for. So such directories are covered by copies in a
//! layer of their own (see `sandbox`), and such a file is replaced by a copy when the program is about to change it.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{fs, io, os::unix::fs::symlink, path::Path};

use rustix::fs::AtFlags;

use super::{Metadata, real_mtime, times::set_times};
use crate::{
    errno::Errno,
    files::{descriptors_of, link_to},
    limits::MAX_FILE_BYTES,
    sandbox::is_foreign,
};

/// The size up to which an emulated overlay copies a file even for a reader.
const MAX_EAGER_BYTES: u64 = 1 << 20;

/// The start of the name of a copy until it is complete.
const INCOMPLETE: &str = ".retrial-copy";

impl Metadata<'_> {
    /// Makes the file at this canonical machine path the machine's own, if it is another user's. Nothing that the program
    /// can see of it changes.
    pub(super) fn take_over(&mut self, path: &Path, real: &fs::Metadata) {
        if !is_foreign(real) || !self.is_original(path, real) {
            return;
        }
        if self.sandbox.mounts.is_some() {
            return self.copy_up(path).unwrap_or_else(|_| self.report_foreign(path));
        }
        let sandbox = self.sandbox;
        let copied = self.without_file_events(|| {
            let source = sandbox.source_path(path).ok_or(Errno(libc::ENOENT))?;
            let directory = sandbox.open(path.parent().unwrap_or(path))?;
            let (before, link) = (real_mtime(&directory.metadata()?), link_to(&directory));
            // The program may have put anything at that name, such as a link to a file of the host.
            let mut names = (0_u64..).map(|number| link.join(format!("{INCOMPLETE}-{number}")));
            let copy = names
                .find(|it| it.symlink_metadata().is_err())
                .expect("the numbers do not run out");
            if real.is_symlink() {
                symlink(fs::read_link(source)?, &copy)?;
            } else if real.is_file() && real.len() <= MAX_FILE_BYTES {
                let mut created = fs::File::create_new(&copy)?;
                io::copy(&mut fs::File::open(source)?, &mut created)?;
                created.set_permissions(real.permissions())?;
            } else {
                return Err(Errno(libc::EPERM));
            }
            set_times(&copy, real_mtime(real), AtFlags::SYMLINK_NOFOLLOW)?;
            fs::rename(copy, link.join(path.file_name().unwrap_or_default()))?;
            set_times(&link, before, AtFlags::empty())
        });
        if copied.is_err() {
            self.report_foreign(path);
        }
    }

    /// Copies a file of the source where an overlay is emulated. The program does not hear of it.
    pub fn copy_up(&mut self, path: &Path) -> io::Result<()> {
        let sandbox = self.sandbox;
        let is_same = |link: &Path| sandbox.path_of(link).is_ok_and(|it| it == path);
        let mut links = self.tasks.processes.iter().flat_map(|it| descriptors_of(it.id));
        if sandbox.is_in_source(path) && links.any(|(_, link)| is_same(&link)) {
            let what = format!(
                "a change of {} that its open descriptors see, on a host without user namespaces",
                path.display()
            );
            self.reporter.unsupported(what, libc::ENOTSUP);
        }
        self.without_file_events(|| sandbox.copy_up(path))
    }

    /// Copies a file of the source that is being opened, so that the descriptor sees later changes and meets later locks.
    /// Large files and packages would cost too much; [`Self::copy_up`] reports it if that comes to matter.
    pub(super) fn copy_for_reader(&mut self, path: &Path, found: &fs::Metadata) {
        let sandbox = self.sandbox;
        if sandbox.is_in_source(path)
            && sandbox.is_writable(path)
            && found.len() <= MAX_EAGER_BYTES
            && !path.iter().any(|name| name == "node_modules" || name == "site-packages")
        {
            // If this fails, the original can still be read.
            let _ = self.without_file_events(|| sandbox.copy_up(path));
        }
    }

    /// Reports it if the program is about to change a directory that no copy covers.
    pub(super) fn check_owner_of(&mut self, directory: &Path) {
        if self.sandbox.has_foreign_directories()
            && self.sandbox.is_in_overlay(directory)
            && self
                .sandbox
                .open(directory)
                .is_ok_and(|it| it.metadata().is_ok_and(|it| is_foreign(&it)))
        {
            self.report_foreign(directory);
        }
    }

    fn report_foreign(&mut self, path: &Path) {
        self.reporter.unsupported(
            format!("access to {}, which another user owns", path.display()),
            libc::EACCES,
        );
    }
}
