//! Shows a Python virtual environment, and a `node_modules` outside the project, as if they had been installed at fixed
//! paths.
//!
//! The length of any path that a program reads moves its heap, and addresses seed random choices, such as librdkafka's of
//! a broker. So the host's path is replaced wherever a program would meet it: in its command and its variables, in the
//! files to which installers write it, and in [`bytecode`](super::bytecode).

use std::{
    collections::BTreeSet,
    ffi::{OsStr, OsString},
    fs,
    io::Read as _,
    path::{Component, Path, PathBuf},
};

use super::mounts::Mount;

pub(super) const VENV: &str = "/retrial/venv";

/// Its parent is not above the working directory, so Node.js finds it only where it would on the host.
pub(super) const NODE_MODULES: &str = "/retrial/node/node_modules";

/// Larger files are not rewritten.
const MAX_TEXT_BYTES: u64 = 64 << 10;

/// A directory of installed packages.
pub(super) struct Packages {
    /// The path by which the caller reaches it.
    pub named: PathBuf,
    /// Its fixed path, and its canonical one on the host.
    pub mount: Mount,
}

impl Packages {
    fn new(named: &Path, path: &str) -> Option<Packages> {
        let mount = Mount { path: path.into(), host: named.canonicalize().ok()? };
        Some(Packages { named: named.into(), mount })
    }

    /// Returns the virtual environment that has this directory of commands, unless it would not work at another path.
    pub fn venv(bin: &Path) -> Option<Packages> {
        let named = bin.parent().filter(|it| it.join("pyvenv.cfg").exists())?;
        let is_tied = ["python", "python3"].iter().any(|name| leads_out(&bin.join(name), 1));
        Packages::new(named, VENV).filter(|_| !is_tied)
    }

    /// Returns this `node_modules`, unless it would not work at another path: its packages may need those in a parent's,
    /// or be links into a workspace.
    pub fn node_modules(named: &Path) -> Option<Packages> {
        let found = Packages::new(named, NODE_MODULES)?;
        let host = &found.mount.host;
        let is_tied = !host.ends_with("node_modules")
            || host.ancestors().skip(2).any(|parent| parent.join("node_modules").exists())
            || has_link_out(host, 0);
        (!is_tied).then_some(found)
    }

    /// Returns both of the host's paths, each with the fixed one.
    pub fn aliases(&self) -> [Mount; 2] {
        [Mount { path: self.mount.path.clone(), host: self.named.clone() }, self.mount.clone()]
    }
}

fn entries(directory: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}

/// True for a link that leads up more than `depth` levels.
fn leads_out(link: &Path, depth: usize) -> bool {
    fs::read_link(link).is_ok_and(|it| it.components().nth(depth) == Some(Component::ParentDir))
}

/// True if a package, or one in a scope, is a relative link to a place outside `node_modules`.
fn has_link_out(directory: &Path, depth: usize) -> bool {
    entries(directory).any(|entry| {
        if entry.file_type().is_ok_and(|kind| kind.is_symlink()) {
            return leads_out(&entry.path(), depth);
        }
        entry.file_name().as_encoded_bytes().starts_with(b"@")
            && has_link_out(&entry.path(), depth + 1)
    })
}

/// Replaces the host's paths in a text by those of the first mount that has them.
pub(super) fn relocate(text: &str, mounts: &[Mount]) -> String {
    let is_in_name = |it: char| it.is_alphanumeric() || "._-+@~".contains(it);
    let (mut done, mut rest) = (String::new(), text);
    while let Some(slash) = rest.find('/') {
        done.push_str(&rest[..slash]);
        let moved = mounts.iter().filter(|_| !done.ends_with(is_in_name)).find_map(|mount| {
            let after = rest[slash..].strip_prefix(mount.host.to_str()?)?;
            (!after.starts_with(is_in_name)).then_some((mount.path.to_str()?, after))
        });
        let (path, after) = moved.unwrap_or(("/", &rest[slash + 1..]));
        done.push_str(path);
        rest = after;
    }
    done + rest
}

/// Like [`relocate`], but leaves alone what is not UTF-8.
pub(super) fn relocate_os(text: &OsStr, mounts: &[Mount]) -> OsString {
    text.to_str().map_or_else(|| text.into(), |text| relocate(text, mounts).into())
}

/// Returns the files of a virtual environment to which installers write paths, relative to it, with the content that a
/// machine sees. Of its scripts, only those among `commands` are included. `project` is where editable installs lead.
pub(super) fn rewritten_files(
    venv: &Packages,
    commands: &BTreeSet<&str>,
    project: &[Mount],
) -> Vec<(PathBuf, String)> {
    let root = &venv.mount.host;
    let own = venv.aliases();
    let all = [&own, project].concat();
    let sites = entries(&root.join("lib")).map(|it| it.path().join("site-packages"));
    let directories = [root.clone(), root.join("bin")].into_iter().chain(sites);
    let files = directories.flat_map(|it| entries(&it)).filter_map(|entry| {
        entry.file_type().ok().filter(fs::FileType::is_file)?;
        let (path, name) = (entry.path(), entry.file_name().into_string().ok()?);
        let within = path.strip_prefix(root).ok()?;
        let text = if name == "pyvenv.cfg" {
            // These only record how and where it was created.
            let is_kept = |it: &&str| !it.starts_with("command") && !it.starts_with("prompt");
            read_text(&path)?.split_inclusive('\n').filter(is_kept).collect()
        } else if within.starts_with("bin") && commands.contains(&*name) {
            with_plain_shebang(relocate(&read_text(&path)?, &own))
        } else if path.extension().is_some_and(|it| it == "pth") || is_editable_finder(&name) {
            relocate(&read_text(&path)?, &all)
        } else {
            return None;
        };
        Some((within.into(), text))
    });
    files.collect()
}

/// True for the modules in which setuptools and the library `editables` map packages to their sources.
pub(super) fn is_editable_finder(name: &str) -> bool {
    name.starts_with("__editable__") || name.starts_with("_editable_impl_")
}

fn read_text(path: &Path) -> Option<String> {
    let mut text = String::new();
    let length = fs::File::open(path).ok()?.take(MAX_TEXT_BYTES).read_to_string(&mut text).ok()?;
    (length as u64 != MAX_TEXT_BYTES).then_some(text)
}

/// Undoes the detour through a shell that pip and uv take if the interpreter's path is long or has a space.
fn with_plain_shebang(script: String) -> String {
    let plain = script.strip_prefix("#!/bin/sh\n'''exec' ").and_then(|rest| {
        let (interpreter, code) = rest.split_once(" \"$0\" \"$@\"\n' '''")?;
        let interpreter = interpreter.trim_matches(['"', '\'']);
        (interpreter.starts_with(VENV) && !interpreter.contains(' '))
            .then(|| format!("#!{interpreter}{code}"))
    });
    plain.unwrap_or(script)
}
