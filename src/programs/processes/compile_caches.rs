//! The caches in which Python and Node.js keep compiled modules: `PYTHONPYCACHEPREFIX`, and `NODE_COMPILE_CACHE` since 22.1.
//!
//! One start writes them, and later ones get them read-only. Node.js compares the content of a source with its entry. Python
//! compares only its size and its time in seconds, so its cache is for sources that no machine writes, and for one command.
#![allow(clippy::disallowed_methods, reason = "a real program has real files")]

use std::{ffi::OsString, fs, io, path::Path};

use retrial_kernel::Program;

use crate::directories::{OWN_FILES, own_files_of};

/// The variable that names the cache of each runtime, and the name of its directory.
const CACHES: [(&str, &str); 2] =
    [("PYTHONPYCACHEPREFIX", "python"), ("NODE_COMPILE_CACHE", "node")];

/// Where later starts have those directories.
const ATTACHED: &str = "/retrial/compiled";

/// Node.js writes its cache when it exits, and a serial run ends with a kill.
const FLUSH: &str = "setInterval(() => require('module').flushCompileCache?.(), 20000).unref();";

/// Creates [`OWN_FILES`], and makes a program write its caches there, except for one that its own environment names.
pub(crate) fn record(program: &mut Program) -> io::Result<()> {
    if !has_variable(program, CACHES[0].0) {
        // Images set this to keep bytecode out of the project, which the prefix does too.
        program.environment.retain(|(name, _)| name != "PYTHONDONTWRITEBYTECODE");
    }
    let variables =
        CACHES.map(|(variable, name)| (variable.into(), format!("{OWN_FILES}/{name}").into()));
    program.add_missing_variables(variables.into());
    preload_in_node(program, "flush.cjs", FLUSH)
}

/// Creates [`OWN_FILES`] with a script of this name, which Node.js runs before the program. A machine can have only one.
///
/// # Errors
/// Fails if the machine's directory cannot be written.
pub fn preload_in_node(program: &mut Program, name: &str, script: &str) -> io::Result<()> {
    let directory = own_files_of(program);
    // At a restart, it may be a link that the program has made to a directory of the host.
    if directory.symlink_metadata().is_err() {
        fs::create_dir_all(&directory)?;
        fs::write(directory.join(name), script)?;
    }
    let preload = OsString::from(format!(" --require {OWN_FILES}/{name}"));
    match program.environment.iter_mut().find(|(name, _)| name == "NODE_OPTIONS") {
        Some((_, options)) => options.push(preload),
        None => program.environment.push(("NODE_OPTIONS".into(), preload)),
    }
    Ok(())
}

/// Removes Python's cache if the program has written a module, since another member may write other content at the same time.
pub(crate) fn discard_unsafe(program: &Program) -> io::Result<()> {
    let cache = own_files_of(program).join(CACHES[0].1);
    let has_module = has_written_module(&program.directory, program.files.source.as_deref(), 0)
        || program.files.own_directories().any(|tree| has_written_module(&tree, None, 0));
    let is_plain = |path: &Path| path.symlink_metadata().is_ok_and(|found| found.is_dir());
    match has_module && is_plain(&own_files_of(program)) && is_plain(&cache) {
        true => retrial_kernel::remove_tree(&cache),
        false => Ok(()),
    }
}

/// True if a tree has a `.py` file that `original` lacks. A host without overlays copies the originals there.
fn has_written_module(tree: &Path, original: Option<&Path>, depth: u32) -> bool {
    const MAX_DEPTH: u32 = 100;
    fs::read_dir(tree).into_iter().flatten().flatten().any(|entry| {
        let (path, original) = (entry.path(), original.map(|base| base.join(entry.file_name())));
        let is_copy = || {
            let target = fs::read_link(&path).ok();
            original.as_ref().is_some_and(|original| match target {
                Some(target) => target == *original || fs::read_link(original).ok() == Some(target),
                None => path.is_file() && fs::read(original).ok() == fs::read(&path).ok(),
            })
        };
        match entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            true => depth >= MAX_DEPTH || has_written_module(&path, original.as_deref(), depth + 1),
            false => path.extension().is_some_and(|extension| extension == "py") && !is_copy(),
        }
    })
}

/// Gives a program the caches that an earlier one has written. With an empty prefix, Python would compile even its library.
pub(crate) fn attach(program: &mut Program, earlier: &Program) {
    for (variable, name) in CACHES {
        let (path, host) = (format!("{ATTACHED}/{name}"), own_files_of(earlier).join(name));
        if host.symlink_metadata().is_ok_and(|found| found.is_dir())
            && !has_variable(program, variable)
        {
            program.environment.push((variable.into(), path.as_str().into()));
            program.files.attached.push((path.into(), host));
        }
    }
}

fn has_variable(program: &Program, wanted: &str) -> bool {
    program.environment.iter().any(|(name, _)| name == wanted)
}
