//! The host's files behind a machine's file system, and the copy that stands in for an overlay.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    ffi::OsString,
    fs::{self, Permissions},
    io,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Component, Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use crate::{MachineFiles, Program};

/// When every machine booted, in Unix seconds. It is the modification time of the files that a machine starts with.
pub(crate) const BOOT_TIME: u64 = 1_766_361_600;

/// The home directory on every machine.
pub(crate) const HOME: &str = "/retrial/home";

/// A machine's own directories: the path, the name in its private directory, and the mode.
pub(crate) const PRIVATE: [(&str, &str, u32); 5] = [
    ("/tmp", "tmp", 0o1777),
    (HOME, "home", 0o755),
    ("/dev/shm", "shm", 0o1777),
    ("/var/tmp", "var-tmp", 0o1777),
    ("/run", "run", 0o755),
];

/// How a source was checked out. A machine sees the modes that the umask 022 would have given.
#[derive(Clone, Copy, Default)]
pub(crate) struct Checkout {
    /// The permissions to read and execute that its umask has withheld.
    withheld: u32,
}

impl Checkout {
    /// Infers the umask from the mode of the source itself. So a private file among ordinary ones stays private.
    pub fn of(source: &Path) -> Checkout {
        let found = fs::metadata(source);
        found.map_or_else(
            |_| Checkout::default(),
            |it| Checkout { withheld: !it.permissions().mode() & 0o055 },
        )
    }

    pub fn usual_mode(self, mode: u32) -> u32 {
        let as_for_owner = (mode >> 6 & 0o5) * 0o011;
        mode & !0o022 | as_for_owner & self.withheld
    }
}

/// An entry of the source is copied only if it has at most this many files and bytes. Otherwise it is linked, and is
/// therefore read-only.
const MAX_COPY: Size = Size { files: 200, bytes: 16 << 20 };

/// Variables that a program needs to find its interpreter and libraries, each with the commands that read it. One
/// without commands concerns every program.
pub(crate) const INHERITED_VARIABLES: [(&str, &[&str]); 9] = [
    ("PATH", &[]),
    ("PYTHONPATH", &["python", "pypy", "uv", "poetry"]),
    ("VIRTUAL_ENV", &["uv", "poetry"]),
    ("JAVA_HOME", &["mvn", "gradle"]),
    ("CLASSPATH", &["java"]),
    ("NODE_PATH", &["node", "npm", "npx", "yarn"]),
    ("GEM_PATH", &["ruby", "bundle"]),
    ("LD_LIBRARY_PATH", &[]),
    ("DOTNET_ROOT", &["dotnet"]),
];

impl MachineFiles {
    /// A machine without a source and without inherited variables.
    pub fn new(private: PathBuf) -> Self {
        let (unlisted, inherited, provided, attached, dependencies) = Default::default();
        MachineFiles {
            private,
            source: None,
            unlisted,
            inherited,
            provided,
            attached,
            dependencies,
        }
    }

    /// Returns the host's directories behind those that the machine may write to, other than its working directory.
    pub fn own_directories(&self) -> impl Iterator<Item = PathBuf> {
        PRIVATE.iter().map(|(_, name, _)| self.private.join(name))
    }

    /// Inherits the variables of this process with which programs find their interpreters and libraries.
    #[must_use]
    pub fn inheriting(self) -> Self {
        let variables = INHERITED_VARIABLES.iter();
        let set = variables.filter_map(|(name, _)| Some((name.into(), std::env::var_os(name)?)));
        MachineFiles { inherited: set.collect(), ..self }
    }

    /// The file whose presence says that the source has been copied.
    pub(crate) fn copy_marker(&self) -> PathBuf {
        self.private.join("copied")
    }
}

impl Program {
    /// Adds those of the variables that its environment does not have.
    pub fn add_missing_variables(&mut self, variables: Vec<(OsString, OsString)>) {
        for (name, value) in variables {
            if self.environment.iter().all(|(given, _)| *given != name) {
                self.environment.push((name, value));
            }
        }
    }

    /// Copies the source to the working directory, unless an earlier start of the machine has.
    ///
    /// # Errors
    /// Fails if the source cannot be read, or the copy cannot be written.
    pub(crate) fn copy_source(&self) -> io::Result<()> {
        let marker = self.files.copy_marker();
        let Some(source) = self.files.source.as_ref().filter(|_| !marker.exists()) else {
            return Ok(());
        };
        let checkout = Checkout::of(source);
        for entry in fs::read_dir(source)? {
            let entry = entry?;
            let (from, to) = (entry.path(), self.directory.join(entry.file_name()));
            if to.symlink_metadata().is_ok() {
                continue;
            }
            // A directory that contains the copy would never end.
            let mut allowed = MAX_COPY;
            if !self.directory.starts_with(&from) && allowed.spend_on(&from).is_some() {
                copy(&from, &to, checkout)?;
            } else {
                symlink(from, to)?;
            }
        }
        create_directory(&self.files.private, 0o700)?;
        fs::write(marker, "")
    }
}

#[derive(Clone, Copy)]
struct Size {
    files: u64,
    bytes: u64,
}

impl Size {
    /// Subtracts the size of a tree; `None` if it is larger, or cannot be listed.
    fn spend_on(&mut self, path: &Path) -> Option<()> {
        let found = path.symlink_metadata().ok()?;
        self.files = self.files.checked_sub(1)?;
        if found.is_dir() {
            return fs::read_dir(path).ok()?.try_for_each(|it| self.spend_on(&it.ok()?.path()));
        }
        self.bytes = self.bytes.checked_sub(found.len())?;
        Some(())
    }
}

/// Copies a tree into a machine's directory, as files that the machine had when it booted.
///
/// # Errors
/// Fails if the tree cannot be read, or the copy cannot be written.
pub fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    copy(from, to, Checkout::default())
}

/// Gives a file the modification time of those that a machine had when it booted.
///
/// # Errors
/// Fails if the file cannot be opened or changed.
pub fn backdate(file: &Path) -> io::Result<()> {
    fs::File::open(file)?.set_modified(UNIX_EPOCH + Duration::from_secs(BOOT_TIME))
}

/// Copies a tree. What cannot be copied, such as an unreadable file or a link that leads upwards, is linked.
fn copy(from: &Path, to: &Path, checkout: Checkout) -> io::Result<()> {
    let found = from.symlink_metadata()?;
    if found.is_dir() {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name), checkout)?;
        }
    } else if found.is_file() && fs::File::open(from).is_ok() {
        fs::copy(from, to)?;
    } else {
        let is_downwards = |it: &PathBuf| it.components().all(|it| it != Component::ParentDir);
        let target = fs::read_link(from).ok().filter(is_downwards);
        return symlink(target.as_deref().unwrap_or(from), to);
    }
    backdate(to)?;
    fs::set_permissions(to, Permissions::from_mode(checkout.usual_mode(found.permissions().mode())))
}

/// Creates a directory and its parents if it is missing. Its mode does not depend on the umask.
pub(crate) fn create_directory(path: &Path, mode: u32) -> io::Result<()> {
    if path.symlink_metadata().is_ok() {
        return Ok(());
    }
    fs::create_dir_all(path)?;
    fs::set_permissions(path, Permissions::from_mode(mode))
}

/// The depth up to which a tree is removed by recursion. That of `fs::remove_dir_all` has no limit but the stack.
const MAX_RECURSION: u32 = 32;

fn remove_shallow(directory: &Path, depth: u32) -> io::Result<()> {
    let depth = depth.checked_sub(1).ok_or(io::ErrorKind::DirectoryNotEmpty)?;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            remove_shallow(&entry.path(), depth)?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    fs::remove_dir(directory)
}

/// Removes a file or a tree if it exists, even if a program has made parts of it read-only. Follows no link.
///
/// # Errors
/// Fails if the host refuses a removal.
pub fn remove_tree(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Ok(found) if found.is_dir() => {}
        _ => return fs::remove_file(path),
    }
    if remove_shallow(path, MAX_RECURSION).is_ok() {
        return Ok(());
    }
    // The tree may be deeper than `PATH_MAX`, so each directory moves to the top before it is emptied.
    let open_up = |directory: &Path| fs::set_permissions(directory, Permissions::from_mode(0o700));
    let mut free_names = (0_u64..).map(|number| path.join(number.to_string()));
    open_up(path)?;
    while let Some(entry) = fs::read_dir(path)?.next().transpose()? {
        let top = entry.path();
        if !entry.file_type()?.is_dir() {
            fs::remove_file(top)?;
            continue;
        }
        open_up(&top)?;
        for entry in fs::read_dir(&top)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                open_up(&entry.path())?;
            }
            let name = free_names.find(|name| name.symlink_metadata().is_err());
            fs::rename(entry.path(), name.expect("the numbers do not run out"))?;
        }
        fs::remove_dir(top)?;
    }
    fs::remove_dir(path)
}
