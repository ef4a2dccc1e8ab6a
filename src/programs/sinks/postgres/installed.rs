//! Finds the installed PostgreSQL, and builds its command line.
#![allow(clippy::disallowed_methods, reason = "servers are installed on the host")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use retrial_plan::{Command, ServerPlan};

use crate::{installed::find_executable, relational::template::DATA};

/// The directories in which packages install a version of PostgreSQL that is not in `PATH`, each with the prefix of
/// the version's directory: Debian's, and those of the PostgreSQL project for Red Hat.
const VERSIONED: [(&str, &str); 2] = [("/usr/lib/postgresql", ""), ("/usr", "pgsql-")];

/// Settings that make a trial cheaper. None changes the result of a statement.
const POSTGRES_SETTINGS: [&str; 5] = [
    "listen_addresses=*",
    "unix_socket_directories=/tmp",
    "shared_buffers=16MB",
    "autovacuum=off",
    "jit=off",
];

/// Runs PostgreSQL as its container image does: SIGTERM requests a fast shutdown, which does not wait for clients. A
/// power loss may have left a torn lock file.
const POSTGRES_SCRIPT: &str = r#"[ ! -e data/postmaster.pid ] || rm data/postmaster.pid
"$@" & trap 'kill -INT $!; wait $!; exit' TERM; wait $!"#;

/// Returns the port on which PostgreSQL itself listens, behind the relay.
pub(super) fn internal_port(server: &ServerPlan) -> u16 {
    if server.port() == 15432 { 15433 } else { 15432 }
}

/// Returns the server's executable.
///
/// # Errors
/// Says how to install it, if it is missing.
pub(crate) fn find() -> Result<PathBuf, String> {
    let found = find_executable("PostgreSQL", "postgres", "postgresql", newest_postgres())?;
    // Its tools are beside the real file.
    Ok(found.canonicalize().unwrap_or(found))
}

fn newest_postgres() -> Option<PathBuf> {
    let versions = VERSIONED.iter().flat_map(|(parent, prefix)| {
        fs::read_dir(parent).into_iter().flatten().flatten().filter_map(move |entry| {
            let version: u32 = entry.file_name().to_str()?.strip_prefix(prefix)?.parse().ok()?;
            let directory = entry.path().join("bin");
            directory.join("postgres").is_file().then_some((version, directory))
        })
    });
    versions.max().map(|(_, directory)| directory)
}

pub(super) fn command(executable: &Path, server: &ServerPlan) -> Command {
    let executable = executable.display().to_string();
    let port = internal_port(server).to_string();
    let start = ["sh", "-c", POSTGRES_SCRIPT, "sh", &executable, "-D", DATA, "-p", &port];
    let given = server.config.iter().map(|(name, value)| format!("{name}={value}"));
    let settings = POSTGRES_SETTINGS.map(String::from).into_iter().chain(given);
    let settings = settings.flat_map(|setting| ["-c".to_owned(), setting]);
    start.map(String::from).into_iter().chain(settings).collect()
}
