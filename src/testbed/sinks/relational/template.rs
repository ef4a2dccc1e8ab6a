//! Prepares a server's data directory once, and keeps it in the user's cache.
//!
//! Its installer and the scenario's `init` run in a simulation of their own with a fixed seed. So the result is the same on
//! every host, and can be made by root, for whom `initdb` refuses to run.
#![allow(clippy::disallowed_methods, reason = "a data directory consists of real files")]

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    thread,
    time::{Duration, SystemTime},
};

use retrial_kernel::{Hosts, MachineFiles, Program, copy_tree};
use retrial_machines::{java::cached_directory, run_command};
use retrial_plan::ServerPlan;
use retrial_sim::{World, WorldOptions};

/// A server's data directory, below its working directory.
pub(crate) const DATA: &str = "data";

/// How many data directories the cache keeps, and how long one is kept in any case, since a trial may be using it.
const MAX_CACHED: usize = 8;
const IN_USE: Duration = Duration::from_secs(3600);

/// The limit in virtual time for `init`.
const LIMIT: Duration = Duration::from_secs(600);

/// The file in a cached directory that marks it as complete. Its time is that of the last use.
const USED: &str = "used";

/// The directories that this process has failed to prepare, so that a sweep tries only once.
static FAILURES: Mutex<BTreeMap<PathBuf, String>> = Mutex::new(BTreeMap::new());

/// How one kind of server makes its data directory.
pub(crate) struct Recipe {
    /// The directory in the cache.
    pub name: &'static str,
    /// A shell script. Its arguments are the server's executable, the user, the database, the quoted options, and the
    /// names of the files in the directory `init`.
    pub script: &'static str,
    /// The name and the text of each further file that it reads.
    pub files: &'static [(&'static str, &'static str)],
}

/// Returns a prepared data directory. `folder` is the scenario's.
///
/// # Errors
/// Fails if `init` cannot be read, or if it or the script fails.
pub(crate) fn prepare(
    recipe: &Recipe,
    executable: &Path,
    server: &ServerPlan,
    folder: &Path,
) -> Result<PathBuf, String> {
    let (scripts, mut options) = (crate::migrations::scripts(folder, server)?, String::new());
    let mut environment = vec![(OsString::from("TZ"), OsString::from("UTC"))];
    if !scripts.is_empty() {
        // A script may depend on them: a replication slot needs wal_level=logical.
        options = server.config.iter().map(|(name, value)| option(name, value)).collect();
        environment.extend(server.env.iter().map(|(name, value)| (name.into(), value.into())));
    }
    let mut key = DefaultHasher::new();
    (server.user(), server.database(), &scripts, &options, &environment).hash(&mut key);
    // Another build of Retrial may simulate the script differently.
    for file in [executable.to_owned(), std::env::current_exe().unwrap_or_default()] {
        (fs::metadata(&file).ok().map(|it| (it.len(), it.modified().ok())), file).hash(&mut key);
    }
    let no_cache = |error: io::Error| format!("its data cannot be cached: {error}");
    let (cache, _lock) = cached_directory(recipe.name).map_err(no_cache)?;
    let directory = cache.join(format!("{:016x}", key.finish()));
    let mut failures = FAILURES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(why) = failures.get(&directory) {
        return Err(why.clone());
    }
    if !directory.join(USED).exists() {
        evict(&cache);
        let work = write_scripts(recipe, &directory, &scripts).map_err(no_cache)?;
        let mut arguments = ["-ec", recipe.script, "sh"].map(String::from).to_vec();
        arguments.push(executable.display().to_string());
        arguments.extend([server.user(), server.database(), &options].map(String::from));
        arguments.extend(scripts.into_iter().map(|(name, _)| name));
        let private = directory.join("system");
        let ran = simulate(Program {
            file: "/bin/sh".into(),
            arguments,
            environment,
            directory: work,
            files: MachineFiles::new(private.clone()).inheriting(),
            host: "setup".into(),
            disk: None,
            timer_slack: None,
        });
        let _ = fs::remove_dir_all(if ran.is_ok() { &private } else { &directory });
        if let Err(why) = ran {
            let why = format!("its database could not be prepared: {why}");
            failures.insert(directory, why.clone());
            return Err(why);
        }
    }
    fs::write(directory.join(USED), "").map_err(no_cache)?;
    Ok(directory.join("work").join(DATA))
}

/// Copies a prepared data directory into a machine's working directory, unless that has one.
pub(crate) fn install(template: &Path, directory: &Path) -> io::Result<()> {
    let data = directory.join(DATA);
    if data.symlink_metadata().is_ok() { Ok(()) } else { copy_tree(template, &data) }
}

/// Returns the option for a setting, quoted for a shell.
fn option(name: &str, value: &str) -> String {
    format!(" '--{}'", format!("{name}={value}").replace('\'', r"'\''"))
}

/// Creates an empty working directory with the scripts in `init`, and returns it.
fn write_scripts(
    recipe: &Recipe,
    directory: &Path,
    scripts: &[(String, Vec<u8>)],
) -> io::Result<PathBuf> {
    // An interrupted attempt may have left one.
    let _ = fs::remove_dir_all(directory);
    let work = directory.join("work");
    fs::create_dir_all(work.join("init"))?;
    recipe.files.iter().try_for_each(|(name, text)| fs::write(work.join(name), text))?;
    scripts.iter().try_for_each(|(name, text)| fs::write(work.join("init").join(name), text))?;
    Ok(work)
}

/// Removes the least recently used directories, to make room for one more.
fn evict(cache: &Path) {
    let entries = fs::read_dir(cache).into_iter().flatten().flatten().map(|entry| entry.path());
    let used = |path: &Path| fs::metadata(path.join(USED)).and_then(|it| it.modified()).ok();
    let mut all: Vec<_> = entries.filter(|it| it.is_dir()).map(|it| (used(&it), it)).collect();
    all.sort();
    for (used, directory) in all.iter().rev().skip(MAX_CACHED - 1) {
        if used.is_none_or(|used| used + IN_USE < SystemTime::now()) {
            let _ = fs::remove_dir_all(directory);
        }
    }
}

/// Runs a program to its end, alone in a new simulation.
fn simulate(program: Program) -> Result<(), String> {
    let run = async move |world: World| {
        run_command(&world, program, Hosts::default(), LIMIT, |env| env).await.map(drop)
    };
    let ran =
        thread::scope(|scope| scope.spawn(|| World::run(0, WorldOptions::default(), run)).join());
    ran.unwrap_or_else(|panic| std::panic::resume_unwind(panic)).map_err(|it| it.to_string())?
}
