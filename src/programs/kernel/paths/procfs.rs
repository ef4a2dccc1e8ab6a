//! The emulated files and links in `/proc/self` (proc(5)).
#![allow(clippy::disallowed_methods, reason = "some files in `/proc` are made from the host's")]

use std::{
    fs,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use retrial_trap::Pid;
use rustix::fs::OFlags;

use super::{PROC_SELF, Paths};
use crate::{
    abi::USER,
    abi::arguments::Fd,
    errno::Errno,
    hardware::is_missing,
    objects::{Object, Objects, OpenFile},
    sandbox::{HOST_PROC, Sandbox},
    signals::Actions,
};

/// Removes the device and inode numbers from a line of `/proc/PID/maps`.
fn anonymous_mapping(line: &str, sandbox: &Sandbox) -> String {
    let fields: Vec<&str> = line.splitn(6, ' ').collect();
    let name = fields.get(5).map_or("", |name| name.trim_start());
    let name = sandbox.machine_path(name.into());
    format!("{} 00:00 0 {}\n", fields[..fields.len().min(3)].join(" "), name.display())
}

/// Returns what `/proc/self/fd` shows for a virtual descriptor.
fn object_name(file: &OpenFile) -> String {
    let inode = file.inode;
    let name = match file.object {
        Object::Output(_) | Object::Pipe(_) => return format!("pipe:[{inode}]"),
        Object::Socket(_) => return format!("socket:[{inode}]"),
        Object::Random => "/dev/urandom",
        Object::Eventfd(_) => "anon_inode:[eventfd]",
        Object::Timerfd(_) => "anon_inode:[timerfd]",
        Object::Epoll(_) => "anon_inode:[eventpoll]",
        Object::Inotify(_) => "anon_inode:inotify",
        _ => "anon_inode:[file]",
    };
    name.into()
}

impl Paths<'_> {
    /// Emulates a file in `/proc/self`. The real ones leak host state, such as the number of bytes that missed the page
    /// cache.
    pub fn proc_file(&self, file: &str) -> String {
        let number = self.tasks.process().virtual_pid;
        let parent = self.tasks.parent_pid();
        let real = || {
            let bytes = fs::read(format!("/proc/{}/{file}", self.tasks.process().id));
            String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
        };
        match file {
            "io" => "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\n\
                     cancelled_write_bytes: 0\n"
                .into(),
            "stat" => format!("{number} (program) R {parent}{}\n", " 0".repeat(48)),
            "statm" => "0 0 0 0 0 0 0\n".into(),
            "status" => {
                let ids = format!("\t{USER}").repeat(4);
                let threads =
                    self.tasks.threads.iter().filter(|it| it.process == self.tasks.process().id);
                let Actions { ignored, caught, .. } = self.tasks.process().signals.actions;
                format!(
                    "Name:\tprogram\nPid:\t{number}\nPPid:\t{parent}\nUid:{ids}\nGid:{ids}\nVmRSS:\t0 kB\n\
                     Threads:\t{}\nSigIgn:\t{ignored:016x}\nSigCgt:\t{caught:016x}\n",
                    threads.count()
                )
            }
            "maps" => {
                let scratch = format!("{:x}-", retrial_trap::SCRATCH.start);
                real()
                    .lines()
                    .filter(|it| !it.starts_with(&scratch))
                    .map(|it| anonymous_mapping(it, self.sandbox))
                    .collect()
            }
            _ => real(),
        }
    }

    /// Returns the host's id of the caller's thread whose name is at this canonical machine path, which
    /// pthread_setname_np(3) writes to.
    pub fn thread_named_by(&self, path: &Path) -> Option<Pid> {
        let id = path.to_str()?.strip_prefix("/proc/self/task/")?.strip_suffix("/comm")?;
        let thread = self.tasks.thread_by_tid(id.parse().ok()?).ok()?;
        (thread.process == self.tasks.thread().process).then_some(thread.id)
    }

    /// Opens `/proc/self` or a directory in it with `O_PATH`, in the machine's own mount.
    pub fn proc_directory(&self, path: &Path) -> Option<fs::File> {
        let own = Path::new(HOST_PROC).join(self.tasks.process().id.to_string());
        let rest = path.strip_prefix(PROC_SELF).unwrap_or(path);
        self.sandbox.open_with(&own.join(rest), OFlags::DIRECTORY).ok()
    }

    /// Returns the target of the link at a canonical path in `/proc`, which the program has `named`.
    pub fn read_proc_link(
        &self,
        path: &Path,
        named: &Path,
        objects: &Objects,
    ) -> Result<PathBuf, Errno> {
        let process = self.tasks.process();
        let (pid, tid) = (process.virtual_pid, self.tasks.thread().virtual_tid);
        let number =
            path.strip_prefix("/proc/self/fd").ok().and_then(|it| it.to_str()?.parse().ok());
        let fd = number.map(|number: u64| Fd(number as i32));
        Ok(match (named.file_name().and_then(|name| name.to_str()), fd) {
            _ if is_missing(path) => return Err(Errno(libc::ENOENT)),
            (Some("self"), _) => pid.to_string().into(),
            (Some("thread-self"), _) => format!("{pid}/task/{tid}").into(),
            (_, Some(fd)) if !self.is_host_fd(fd) => {
                let descriptor = process.descriptors.get(fd).ok_or(Errno(libc::ENOENT))?;
                object_name(&objects[descriptor.object]).into()
            }
            _ => {
                self.open_place(path)?;
                self.without_host_numbers(self.link_target(path).ok_or(Errno(libc::EINVAL))?)
            }
        })
    }

    /// Replaces the host's ids in the path of an open file, or the inode number that names an `O_TMPFILE`.
    fn without_host_numbers(&self, path: PathBuf) -> PathBuf {
        let path = self.with_virtual_ids(path);
        let name = path.file_name().unwrap_or_default().as_bytes();
        if name.starts_with(b"#") && name.ends_with(b" (deleted)") {
            return path.with_file_name("#0 (deleted)");
        }
        path
    }
}
