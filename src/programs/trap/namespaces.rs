//! Gives a new process its own user, mount and IPC namespaces (namespaces(7)), and a root directory of its own.
//!
//! As in bubblewrap, the root is a tmpfs that is assembled from bind mounts. It needs no privileges, and vanishes with
//! the last process that uses it.

use std::{
    ffi::{CStr, CString, OsString},
    io,
    os::unix::ffi::{OsStrExt as _, OsStringExt as _},
    path::{Path, PathBuf},
    ptr,
};

use crate::ffi::{c_string, check};

/// One step in building a [`Root`]. Paths are those that the program will see, unless they are the host's.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Step {
    /// Creates a directory.
    Directory(PathBuf),
    /// Creates a file with this content. A script is executable.
    File(PathBuf, Vec<u8>),
    /// Creates a symbolic link.
    Symlink { path: PathBuf, target: PathBuf },
    /// Mounts a file or directory of the host, with all mounts below it, on an existing one.
    Bind { host: PathBuf, path: PathBuf },
    /// Mounts a writable overlay of the host's directories `lower`, the topmost first. Changes go to the host's directory
    /// `upper`; `work` is an empty directory beside it.
    Overlay { lower: Vec<PathBuf>, upper: PathBuf, work: PathBuf, path: PathBuf },
    /// Mounts the read-only union of the directory `own` and the host's directory `host`.
    Union { own: PathBuf, host: PathBuf, path: PathBuf },
    /// Makes a mount read-only, with all mounts that are below it so far.
    ReadOnly(PathBuf),
}

/// The file system and the user that a program sees.
#[derive(Clone, Debug)]
pub struct Root {
    /// A directory of the host on which the root is assembled. The host never sees the mounts.
    pub stage: PathBuf,
    /// The steps that fill the root, in order.
    pub steps: Vec<Step>,
    /// The user and group id under which the caller's own ids appear.
    pub user: u32,
}

/// A [`Root`] as C strings, because the child of a fork must not allocate. Paths are relative to the stage.
pub(crate) struct PreparedRoot {
    stage: CString,
    uid_map: String,
    gid_map: String,
    actions: Vec<Action>,
}

enum Action {
    Directory(CString),
    File(CString, Vec<u8>),
    Symlink { path: CString, target: CString },
    Bind { host: CString, path: CString },
    Overlay { options: CString, path: CString },
    ReadOnly(CString),
}

/// The error number of a failed set-up, and the index of the [`Step`] if one failed.
pub(crate) type Failure = (i32, Option<usize>);

/// Returns a path relative to the stage.
fn staged(path: &Path) -> PathBuf {
    Path::new(".").join(path.strip_prefix("/").unwrap_or(path))
}

/// Builds the options of an overlay from alternating literal texts and paths. `xino` gives all of its files one
/// device number.
fn overlay_options(parts: &[(&str, &Path)], rest: &str) -> io::Result<CString> {
    let mut options = Vec::new();
    for (text, path) in parts {
        options.extend(text.bytes());
        for byte in path.as_os_str().as_bytes() {
            if b",:\\".contains(byte) {
                options.push(b'\\');
            }
            options.push(*byte);
        }
    }
    options.extend(",userxattr,index=off,xino=on".bytes().chain(rest.bytes()));
    c_string(&OsString::from_vec(options))
}

impl Step {
    /// Returns the permissions of a [`Step::File`].
    pub fn file_mode(content: &[u8]) -> u32 {
        if content.starts_with(b"#!") { 0o755 } else { 0o644 }
    }

    fn prepare(&self) -> io::Result<Action> {
        let own = |path: &Path| c_string(staged(path).as_os_str());
        Ok(match self {
            Step::Directory(path) => Action::Directory(own(path)?),
            Step::File(path, content) => Action::File(own(path)?, content.clone()),
            Step::Symlink { path, target } => {
                Action::Symlink { path: own(path)?, target: c_string(target.as_os_str())? }
            }
            Step::Bind { host, path } => {
                Action::Bind { host: c_string(host.as_os_str())?, path: own(path)? }
            }
            Step::Overlay { lower, upper, work, path } => {
                let prefixes = std::iter::once("lowerdir=").chain(std::iter::repeat(":"));
                let mut parts: Vec<_> = prefixes.zip(lower.iter().map(PathBuf::as_path)).collect();
                parts.extend([(",upperdir=", &**upper), (",workdir=", work)]);
                // Without `volatile`, unmounting syncs the whole file system of the host.
                Action::Overlay { options: overlay_options(&parts, ",volatile")?, path: own(path)? }
            }
            Step::Union { own: layer, host, path } => {
                let options = overlay_options(&[("lowerdir=", &staged(layer)), (":", host)], "")?;
                Action::Overlay { options, path: own(path)? }
            }
            Step::ReadOnly(path) => Action::ReadOnly(own(path)?),
        })
    }
}

impl Root {
    pub(crate) fn prepare(&self) -> io::Result<PreparedRoot> {
        Ok(PreparedRoot {
            stage: c_string(self.stage.as_os_str())?,
            uid_map: format!("{} {} 1", self.user, rustix::process::geteuid().as_raw()),
            gid_map: format!("{} {} 1", self.user, rustix::process::getegid().as_raw()),
            actions: self.steps.iter().map(Step::prepare).collect::<io::Result<_>>()?,
        })
    }

    /// Builds the root in a child process that exits at once.
    ///
    /// # Errors
    /// Fails if the host forbids it. Ubuntu's AppArmor allows the namespaces, but nothing in them.
    pub fn probe(&self) -> io::Result<()> {
        let prepared = self.prepare()?;
        let mut status = 0;
        // SAFETY: the child makes only system calls, on memory that was prepared beforehand.
        unsafe {
            let child = libc::fork();
            if child == 0 {
                libc::_exit(prepared.enter().map_or_else(|(error, _)| error, |()| 0));
            }
            if child == -1 || libc::waitpid(child, &raw mut status, 0) == -1 {
                return Err(io::Error::last_os_error());
            }
        }
        match libc::WIFEXITED(status).then(|| libc::WEXITSTATUS(status)) {
            Some(0) => Ok(()),
            error => Err(io::Error::from_raw_os_error(error.unwrap_or(libc::EPERM))),
        }
    }
}

impl PreparedRoot {
    /// Moves the calling process, which must have only one thread, into new namespaces and into this root.
    pub fn enter(&self) -> Result<(), Failure> {
        self.unshare().map_err(|error| (error, None))?;
        for (index, action) in self.actions.iter().enumerate() {
            action.run().map_err(|error| (error, Some(index)))?;
        }
        // Unlike pivot_root(2) this needs no unmount, which waits for an RCU grace period. The host's tree is out of
        // reach all the same: execve(2) drops the capabilities, and a chrooted process cannot create a user namespace.
        mount(c".", c"/", c"", libc::MS_MOVE, c"")
            // SAFETY: the argument is a C string.
            .and_then(|()| check(unsafe { libc::chroot(c".".as_ptr()) }))
            .map_err(|error| (error, None))
    }

    fn unshare(&self) -> Result<(), i32> {
        let namespaces = libc::CLONE_NEWUSER | libc::CLONE_NEWNS | libc::CLONE_NEWIPC;
        // SAFETY: the call takes no pointers.
        check(unsafe { libc::unshare(namespaces) })?;
        write(c"/proc/self/setgroups", b"deny", 0)?;
        write(c"/proc/self/uid_map", self.uid_map.as_bytes(), 0)?;
        write(c"/proc/self/gid_map", self.gid_map.as_bytes(), 0)?;
        mount(c"", c"/", c"", libc::MS_REC | libc::MS_PRIVATE, c"")?;
        mount(c"tmpfs", &self.stage, c"tmpfs", libc::MS_NOSUID, c"mode=755")?;
        // SAFETY: the argument is a C string.
        check(unsafe { libc::chdir(self.stage.as_ptr()) })
    }
}

impl Action {
    fn run(&self) -> Result<(), i32> {
        match self {
            // SAFETY: the argument is a C string.
            Action::Directory(path) => check(unsafe { libc::mkdir(path.as_ptr(), 0o755) }),
            Action::File(path, content) => write(path, content, libc::O_CREAT | libc::O_EXCL),
            Action::Symlink { path, target } => {
                // SAFETY: the arguments are C strings.
                check(unsafe { libc::symlink(target.as_ptr(), path.as_ptr()) })
            }
            Action::Bind { host, path } => {
                mount(host, path, c"", libc::MS_BIND | libc::MS_REC, c"")
            }
            Action::Overlay { options, path } => mount(c"overlay", path, c"overlay", 0, options),
            Action::ReadOnly(path) => {
                // `struct mount_attr`: the attributes to set come first.
                let attributes: [u64; 4] = [libc::MOUNT_ATTR_RDONLY, 0, 0, 0];
                // SAFETY: the kernel reads a C string, and an array of the given size.
                check(unsafe {
                    libc::syscall(
                        libc::SYS_mount_setattr,
                        libc::AT_FDCWD,
                        path.as_ptr(),
                        libc::AT_RECURSIVE,
                        ptr::from_ref(&attributes),
                        size_of_val(&attributes),
                    ) as libc::c_int
                })
            }
        }
    }
}

fn mount(from: &CStr, to: &CStr, kind: &CStr, flags: u64, options: &CStr) -> Result<(), i32> {
    // SAFETY: the arguments are C strings.
    check(unsafe {
        libc::mount(from.as_ptr(), to.as_ptr(), kind.as_ptr(), flags, options.as_ptr().cast())
    })
}

fn write(path: &CStr, content: &[u8], flags: libc::c_int) -> Result<(), i32> {
    let mode = Step::file_mode(content);
    // SAFETY: the kernel reads a C string and a live slice, and only the new descriptor is closed.
    unsafe {
        let file = libc::open(path.as_ptr(), libc::O_WRONLY | flags, mode);
        check(file)?;
        check(libc::write(file, content.as_ptr().cast(), content.len()) as libc::c_int)?;
        check(libc::close(file))
    }
}
