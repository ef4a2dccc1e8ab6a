//! The host's directories behind the machines of a trial. They are private, and outlive it only if they are saved.
#![allow(clippy::disallowed_methods, reason = "a real program has real files")]

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, Permissions},
    hash::{DefaultHasher, Hash, Hasher as _},
    io::{self, Write as _},
    os::unix::{
        fs::{DirBuilderExt as _, PermissionsExt as _},
        process::CommandExt as _,
    },
    path::{Path, PathBuf},
    process::{Child, Stdio},
    sync::{Arc, Once},
};

use retrial_kernel::{
    Dependencies, HostError, MachineFiles, Program, Repeatability, has_namespaces, host_command,
    remove_tree,
};
use retrial_plan::Plan;

use crate::{
    cache::{cached, host_time, read_cached},
    copy::copy_layer,
};

/// What a machine inherits of another's private directory: what is on its disk, and the kernel's notes on those files.
const INHERITED: [&str; 6] = ["tmp", "home", "var-tmp", "copied", "stubs", "mtimes"];

/// The kind of the cache's entries with the directories of a trial, and their further files.
const SAVED: &str = "setup";
const MANIFEST: &str = "manifest";
const NOTE: &str = "note";

/// The prefixes of a machine's working directory and of its private one.
const WORK: &str = "work-";
const SYSTEM: &str = "system-";

/// Removes a directory if standard input ends without a line, that is, if this process dies. Programs may still be
/// writing to it at first, and may have made parts of it read-only.
const JANITOR: &str = r#"read -r line && exit
for try in 1 2 3; do chmod -R u+rwx "$1"; rm -rf "$1" && exit; sleep 1; done"#;

/// The limit on names that are tried for a trial's directory.
const MAX_ATTEMPTS: u32 = 10_000;

/// The directory of a machine in which Retrial makes a runtime write files. Those are not the program's outputs.
pub const OWN_FILES: &str = "/run/retrial-runtime";

/// Returns the host's directory behind [`OWN_FILES`].
pub(crate) fn own_files_of(program: &Program) -> PathBuf {
    program.files.private.join(OWN_FILES.trim_start_matches('/'))
}

/// Checks that this host can run programs in virtual time. Warns on standard error, once, if their runs may not repeat.
///
/// # Errors
/// Fails with what the host lacks.
pub fn check_host() -> Result<(), HostError> {
    const RANDOM_ADDRESSES: &str = "warning: this container forbids personality(2), so a seed may not repeat exactly; \
                                    `docker run --security-opt seccomp=unconfined` allows it";
    static WARNING: Once = Once::new();
    if retrial_kernel::check_host()? == Repeatability::RandomAddresses {
        WARNING.call_once(|| drop(writeln!(io::stderr(), "{RANDOM_ADDRESSES}")));
    }
    Ok(())
}

/// Why a trial has no directories for its programs.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum DirectoriesError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("the programs can have no folder: {0}")]
    Create(io::Error),
}

/// The directories of one trial, which are removed on drop or when this process is killed.
#[derive(Debug)]
pub struct TrialDirectories {
    trial: PathBuf,
    janitor: Child,
    /// By machine, the earlier trial and the machine in it whose files it begins with.
    origins: BTreeMap<String, (Arc<TrialDirectories>, String)>,
    /// Set if they are to be saved.
    dependencies: Option<Dependencies>,
}

impl TrialDirectories {
    /// Creates a trial's directory in the temporary directory.
    ///
    /// # Errors
    /// Fails if it cannot be created, or if this host cannot run its programs.
    pub fn new(plan: &Plan, seed: u64) -> Result<Self, DirectoriesError> {
        check_host()?;
        Self::create(plan, seed).map_err(DirectoriesError::Create)
    }

    fn create(plan: &Plan, seed: u64) -> io::Result<Self> {
        // In case a program sees the path, it is the same for the same trial, unless that is taken.
        let anywhere = Plan { folder: String::new(), name: String::new(), ..plan.clone() };
        let mut content = DefaultHasher::new();
        (format!("{anywhere:?}"), seed).hash(&mut content);
        let temporary = std::env::temp_dir().canonicalize()?;
        for attempt in 0..MAX_ATTEMPTS {
            let trial = temporary.join(format!("retrial-{:016x}-{attempt:04}", content.finish()));
            match DirBuilder::new().mode(0o700).create(&trial) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
                created => created?,
            }
            let janitor = spawn_janitor(&trial).inspect_err(|_| drop(fs::remove_dir(&trial)))?;
            return Ok(TrialDirectories {
                trial,
                janitor,
                origins: BTreeMap::new(),
                dependencies: None,
            });
        }
        Err(io::ErrorKind::AlreadyExists.into())
    }

    /// Lets a machine begin with the files that `origin` has left in a trial that has ended, also after a wipe.
    pub fn inherit(&mut self, machine: &str, earlier: &Arc<TrialDirectories>, origin: &str) {
        self.origins.insert(machine.into(), (Arc::clone(earlier), origin.into()));
    }

    /// Returns the paths of a machine's working directory and of its private one.
    fn paths(&self, machine: &str) -> [PathBuf; 2] {
        // No two names give the same directory, and none leads out of the trial's.
        let name = machine.replace('+', "+2B").replace('/', "+2F");
        [WORK, SYSTEM].map(|prefix| self.trial.join(format!("{prefix}{name}")))
    }

    /// Returns the directory that stores a machine's working directory, and the rest of its file system. Both are
    /// empty at first unless it inherits them, and persist across restarts of the machine.
    pub fn of_machine(&self, machine: &str) -> io::Result<(PathBuf, MachineFiles)> {
        let [directory, private] = self.paths(machine);
        if let Some((earlier, origin)) = self.origins.get(machine).filter(|_| !directory.exists()) {
            let [work, system] = earlier.paths(origin);
            copy_inherited(&system, &private)?;
            // A restart must not take a partial copy for a whole one.
            copy_layer(&work, &directory).inspect_err(|_| drop(remove_tree(&directory)))?;
        } else if !directory.exists() {
            fs::create_dir(&directory)?;
            fs::set_permissions(&directory, Permissions::from_mode(0o755))?;
        }
        let dependencies = self.dependencies.clone();
        Ok((directory, MachineFiles { dependencies, ..MachineFiles::new(private).inheriting() }))
    }

    /// Records the host's files that its machines use, so that it can be saved.
    #[must_use]
    pub fn recording(mut self) -> Self {
        self.dependencies = Some(Dependencies::new(host_time()));
        self
    }

    /// Keeps the files of its stopped machines in the user's cache, with a note. `key` must have all else that they depend on.
    /// A failure costs only the time to make them again, so it is not reported.
    pub fn save(&self, key: impl Hash, note: &str) {
        let Some(manifest) = self.dependencies.as_ref().and_then(Dependencies::manifest) else {
            return tracing::debug!(
                "not cached: its files are not all known, or have just changed"
            );
        };
        let saved = cached(SAVED, with_host(key), |entry| {
            // They may have secrets.
            fs::set_permissions(entry, Permissions::from_mode(0o700))?;
            copy_machines(&self.trial, entry)?;
            fs::write(entry.join(MANIFEST), manifest)?;
            Ok(fs::write(entry.join(NOTE), note)?)
        });
        tracing::debug!(?saved);
    }

    /// Returns a copy of the directories that were saved with this key, and their note; `None` unless all of the host's files
    /// that their machines have used are as they were.
    pub fn restore(plan: &Plan, seed: u64, key: impl Hash) -> Option<(Self, String)> {
        let directories = Self::new(plan, seed).ok()?;
        let note = read_cached(SAVED, with_host(key), |entry| {
            Dependencies::are_unchanged(&fs::read(entry.join(MANIFEST)).ok()?).then_some(())?;
            copy_machines(entry, &directories.trial).ok()?;
            fs::read_to_string(entry.join(NOTE)).ok()
        })?;
        Some((directories, note))
    }
}

/// Adds what machines get from this process, and what decides how their files are stored.
fn with_host(key: impl Hash) -> impl Hash {
    let variables = MachineFiles::new(PathBuf::new()).inheriting().inherited;
    (key, variables, std::env::current_dir().ok(), std::env::temp_dir(), has_namespaces())
}

fn copy_machines(from: &Path, to: &Path) -> io::Result<()> {
    fs::read_dir(from)?.try_for_each(|entry| {
        let name = entry?.file_name();
        match name.as_encoded_bytes() {
            own if own.starts_with(WORK.as_bytes()) => {
                copy_layer(&from.join(&name), &to.join(&name))
            }
            own if own.starts_with(SYSTEM.as_bytes()) => {
                copy_inherited(&from.join(&name), &to.join(&name))
            }
            _ => Ok(()),
        }
    })
}

fn copy_inherited(from: &Path, to: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(to)?;
    let mut names = INHERITED.iter().filter(|name| from.join(name).exists());
    names.try_for_each(|name| copy_layer(&from.join(name), &to.join(name)))
}

fn spawn_janitor(directory: &Path) -> io::Result<Child> {
    host_command("/bin/sh")
        .args(["-c", JANITOR, "retrial-janitor"])
        .arg(directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // Ctrl-C in a terminal must not reach it.
        .process_group(0)
        .spawn()
}

impl Drop for TrialDirectories {
    fn drop(&mut self) {
        // Unless it is dismissed, the janitor removes what is left.
        if let Some(mut input) = self.janitor.stdin.take()
            && remove_tree(&self.trial).is_ok()
        {
            let _ = input.write_all(b"\n");
        }
        let _ = self.janitor.wait();
    }
}
