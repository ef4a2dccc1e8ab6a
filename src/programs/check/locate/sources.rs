//! Finds the user's source file of a frame. A frame without one belongs to a library.
#![allow(clippy::disallowed_methods, reason = "the user's files, outside any trial")]

use std::{
    cell::OnceCell,
    env, fs,
    io::Read as _,
    path::{Component, Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use retrial_harness::report::Code;
use retrial_kernel::{Runtime, StackDump};

use crate::locate::stacks::{Frame, Stack};

/// A program can print any path, so only source files are quoted.
#[rustfmt::skip]
const EXTENSIONS: [&str; 20] = [
    "py", "java", "kt", "scala", "groovy", "go", "js", "mjs", "cjs", "ts", "mts", "cts", "rs", "c", "h", "cc", "cpp", "cxx", "hpp", "zig",
];

/// The directories in which package managers keep other people's code.
const LIBRARIES: [&str; 8] = [
    "site-packages",
    "dist-packages",
    "node_modules",
    "vendor",
    "third_party",
    ".cargo",
    ".rustup",
    ".pyenv",
];

/// The limits on a source file in bytes, on a quoted line in characters, and on the entries that a search for sources visits.
const MAX_FILE_BYTES: u64 = 8 << 20;
const MAX_LINE_CHARS: usize = 200;
const MAX_ENTRIES: usize = 100_000;

/// The sources of one process.
pub(crate) struct Sources<'d> {
    /// The program's working directory on the host.
    folder: PathBuf,
    dump: &'d StackDump,
    /// For Go, the directory of its module: as its frames name it, and on this host.
    module: Option<(PathBuf, PathBuf)>,
    tree: OnceCell<Tree>,
}

impl<'d> Sources<'d> {
    pub fn new(folder: &Path, dump: &'d StackDump, stacks: &[Stack]) -> Self {
        let folder = Path::new(".").join(folder).canonicalize().unwrap_or_default();
        let mut frames = stacks.iter().flat_map(|stack| &stack.frames);
        let main = frames.find(|frame| frame.function.starts_with("main."));
        let module = main.and_then(|frame| go_module(&folder, Path::new(&frame.file)));
        Sources { folder, dump, module, tree: OnceCell::new() }
    }

    /// Sets [`Frame::own`] and [`Frame::is_stale`].
    pub fn mark(&self, stacks: &mut [Stack]) {
        for frame in stacks.iter_mut().flat_map(|stack| &mut stack.frames) {
            let Some(file) = self.source_of(frame).filter(|file| is_source(file)) else { continue };
            frame.is_stale = self.built().is_some_and(|built| modified(&file) > Some(built));
            frame.own = quote(frame, &file).filter(|_| !frame.is_stale);
        }
    }

    fn source_of(&self, frame: &Frame) -> Option<PathBuf> {
        let path = Path::new(&frame.file);
        let is_library =
            |path: &Path| path.iter().any(|name| LIBRARIES.iter().any(|own| name == *own));
        match self.dump.runtime {
            Runtime::Python | Runtime::Node if !is_library(path) => self.in_project(path),
            Runtime::Go => {
                let (named, host) = self.module.as_ref()?;
                Some(host.join(path.strip_prefix(named).ok().filter(|rest| !is_library(rest))?))
            }
            Runtime::Jvm => self.class_source(frame),
            Runtime::Native if !is_library(path) && path.starts_with(self.project()) => {
                Some(path.into())
            }
            _ => None,
        }
    }

    /// Returns the host's path for a machine path in the program's directory or near it.
    fn in_project(&self, path: &Path) -> Option<PathBuf> {
        let mut mounts = self.dump.directories.iter().zip(self.folder.ancestors());
        mounts.find_map(|(mount, host)| Some(host.join(path.strip_prefix(mount).ok()?)))
    }

    /// Returns when a compiled program was built, at the latest.
    fn built(&self) -> Option<Duration> {
        let executable = &self.dump.executable;
        match self.dump.runtime {
            Runtime::Go | Runtime::Native => {
                modified(&self.in_project(executable).unwrap_or(executable.clone()))
            }
            Runtime::Jvm => self.tree().compiled,
            Runtime::Python | Runtime::Node => None,
        }
    }

    fn tree(&self) -> &Tree {
        self.tree.get_or_init(|| Tree::of(self.project()))
    }

    /// Returns the folder's repository, or else the folder.
    fn project(&self) -> &Path {
        self.folder.ancestors().find(|parent| parent.join(".git").exists()).unwrap_or(&self.folder)
    }

    /// Returns the only file with the frame's name that declares its package. A JVM knows no path.
    fn class_source(&self, frame: &Frame) -> Option<PathBuf> {
        let (class, _) = frame.function.rsplit_once('.')?;
        let package = class.rsplit_once('.').map(|(package, _)| package);
        let files = self.tree().sources.iter();
        let files = files
            .filter(|file| frame.line.is_some() && file.ends_with(&frame.file))
            .filter(|file| {
                read(file).is_some_and(|text| {
                    let declared =
                        text.lines().find_map(|line| line.trim().strip_prefix("package "));
                    declared.map(|name| name.trim_end_matches(';').trim()) == package
                })
            });
        // The modules of a repository may each have a class of one name.
        let (near, far): (Vec<_>, Vec<_>) = files.partition(|file| file.starts_with(&self.folder));
        match (&near[..], &far[..]) {
            ([only], _) | ([], [only]) => Some((*only).clone()),
            _ => None,
        }
    }
}

/// Returns the directory of the module with this file of the package `main`: as the binary names it, and on this host. The
/// two differ after a build in a container or with `-trimpath`.
fn go_module(folder: &Path, main: &Path) -> Option<(PathBuf, PathBuf)> {
    if main.is_absolute() && main.is_file() {
        let root = main.ancestors().find(|parent| parent.join("go.mod").is_file());
        return root.or(main.parent()).map(|root| (root.into(), root.into()));
    }
    let root = folder.ancestors().find(|parent| parent.join("go.mod").is_file()).unwrap_or(folder);
    let is_root =
        |named: &&Path| main.strip_prefix(named).is_ok_and(|rest| root.join(rest).is_file());
    // An empty one would match the standard library too.
    let named = main.ancestors().filter(|named| named.parent().is_some()).filter(is_root).last()?;
    Some((named.into(), root.into()))
}

fn modified(file: &Path) -> Option<Duration> {
    fs::metadata(file).ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()
}

fn is_source(file: &Path) -> bool {
    file.extension().is_some_and(|extension| EXTENSIONS.iter().any(|own| extension == *own))
}

fn read(file: &Path) -> Option<String> {
    let file = file.canonicalize().ok().filter(|file| is_source(file) && file.is_file())?;
    let mut bytes = Vec::new();
    fs::File::open(file).ok()?.take(MAX_FILE_BYTES).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

fn quote(frame: &Frame, file: &Path) -> Option<Code> {
    let (line, text) = (frame.line?, read(file)?);
    let source = text.lines().nth(usize::try_from(line).ok()?.checked_sub(1)?)?.trim();
    Some(Code {
        file: shown(file),
        line,
        function: frame.function.clone(),
        source: source.replace(char::is_control, " ").chars().take(MAX_LINE_CHARS).collect(),
    })
}

/// The files of a project on the JVM, without those that are hidden or installed.
#[derive(Default)]
struct Tree {
    /// Without those that Maven or Gradle has generated.
    sources: Vec<PathBuf>,
    /// When its newest class or jar was written.
    compiled: Option<Duration>,
}

impl Tree {
    fn of(root: &Path) -> Tree {
        let (mut tree, mut visited) = (Tree::default(), 0);
        let mut directories = vec![(root.to_owned(), false)];
        while let Some((directory, is_built)) = directories.pop().filter(|_| visited < MAX_ENTRIES)
        {
            let builds = ["pom.xml", "build.gradle", "build.gradle.kts"];
            let is_module = builds.iter().any(|name| directory.join(name).exists());
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                visited += 1;
                let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
                if name.starts_with('.') || LIBRARIES.contains(&&*name) {
                    continue;
                } else if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    let is_output = is_module && ["target", "build"].contains(&&*name);
                    directories.push((path, is_built || is_output));
                } else if path.extension().is_some_and(|own| own == "class" || own == "jar") {
                    tree.compiled = tree.compiled.max(modified(&path));
                } else if is_source(&path) && !is_built {
                    tree.sources.push(path);
                }
            }
        }
        tree
    }
}

/// True if there is a source file in or below this directory, other than those of libraries.
pub(crate) fn has_sources(folder: &Path) -> bool {
    !Tree::of(&Path::new(".").join(folder)).sources.is_empty()
}

/// Returns a path relative to the current directory, unless the two have only the root in common.
fn shown(file: &Path) -> String {
    let file = file.canonicalize().unwrap_or_else(|_| file.to_owned());
    let here = env::current_dir().unwrap_or_default();
    let parents = here.ancestors().take_while(|parent| parent.parent().is_some());
    let relative = parents.enumerate().find_map(|(steps, parent)| {
        let up: PathBuf = std::iter::repeat_n(Component::ParentDir, steps).collect();
        Some(up.join(file.strip_prefix(parent).ok()?))
    });
    relative.unwrap_or(file).display().to_string()
}
