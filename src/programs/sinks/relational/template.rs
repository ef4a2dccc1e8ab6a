//! Prepares a server's data directory once, and keeps it in the user's cache.
//!
//! Its installer and the scenario's `init` run in a simulation of their own with a fixed seed. So the result is the same on
//! every host, and can be made by root, for whom `initdb` refuses to run.
#![allow(clippy::disallowed_methods, reason = "a data directory consists of real files")]

use std::{
    ffi::OsString,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use retrial_kernel::{MachineFiles, Program, copy_tree};
use retrial_plan::{Plan, ServerPlan};
use retrial_processes::{CacheError, cached, simulate, version_of};

/// A server's data directory, below its working directory.
pub(crate) const DATA: &str = "data";

/// The limit in virtual time for `init`.
const LIMIT: Duration = Duration::from_secs(600);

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

/// Returns a prepared data directory.
///
/// # Errors
/// Fails if `init` cannot be read, or if it or the script fails.
pub(crate) fn prepare(
    recipe: &Recipe,
    executable: &Path,
    server: &ServerPlan,
    plan: &Plan,
) -> Result<PathBuf, String> {
    let (mut scripts, mut options) =
        (crate::migrations::scripts(Path::new(&plan.folder), server)?, String::new());
    if plan.setup.commands.is_empty() {
        let copies = crate::copies::scripts(server).enumerate();
        scripts.extend(copies.map(|(index, script)| {
            (format!("retrial-copies-{index}{}", crate::migrations::UP), script.into_bytes())
        }));
    }
    let mut environment = vec![(OsString::from("TZ"), OsString::from("UTC"))];
    if !scripts.is_empty() {
        // A script may depend on them: a replication slot needs wal_level=logical.
        options = server.config.iter().map(|(name, value)| option(name, value)).collect();
        environment.extend(server.env.iter().map(|(name, value)| (name.into(), value.into())));
    }
    let key = (
        server.user(),
        server.database(),
        &scripts,
        &options,
        &environment,
        version_of(executable),
    );
    let make = |entry: &Path| {
        let mut arguments = ["-ec", recipe.script, "sh"].map(String::from).to_vec();
        arguments.push(executable.display().to_string());
        arguments.extend([server.user(), server.database(), &options].map(String::from));
        arguments.extend(scripts.iter().map(|(name, _)| name.clone()));
        let private = entry.join("system");
        let program = Program {
            file: "/bin/sh".into(),
            arguments,
            environment: environment.clone(),
            directory: write_scripts(recipe, entry, &scripts)?,
            files: MachineFiles::new(private.clone()).inheriting(),
            host: "setup".into(),
            disk: None,
            timer_slack: None,
        };
        simulate(program, LIMIT).map_err(CacheError::Failed)?;
        let _ = fs::remove_dir_all(private);
        Ok(())
    };
    let entry = cached(recipe.name, key, make)
        .map_err(|error| format!("its database could not be prepared: {error}"))?;
    Ok(entry.join("work").join(DATA))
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
    let work = directory.join("work");
    fs::create_dir_all(work.join("init"))?;
    recipe.files.iter().try_for_each(|(name, text)| fs::write(work.join(name), text))?;
    scripts.iter().try_for_each(|(name, text)| fs::write(work.join("init").join(name), text))?;
    Ok(work)
}
