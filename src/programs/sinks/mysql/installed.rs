//! Finds the installed MariaDB, prepares its data directory, and builds its command line.

use std::path::{Path, PathBuf};

use retrial_plan::{Command, ServerPlan};

use crate::{installed::find_executable, relational::template::Recipe};

pub(super) const RECIPE: Recipe = Recipe {
    name: "mysql",
    script: include_str!("prepare.sh"),
    files: &[("my.cnf", include_str!("my.cnf"))],
};

/// MariaDB would resolve a relative data directory against its installation.
const SCRIPT: &str = r#"exec "$0" --defaults-file=data/retrial.cnf --datadir="$PWD/data" "$@""#;

/// With these, a transaction is in the log, with all columns, before it commits. Recovery verifies the checksums, so it
/// stops at the same event as `binlog` does.
const CAPTURE: [&str; 7] = [
    "--log-bin=binlog",
    "--sync-binlog=1",
    "--binlog-format=row",
    "--binlog-row-image=full",
    "--binlog-row-metadata=full",
    "--binlog-checksum=crc32",
    "--master-verify-checksum",
];

/// Returns the port on which MariaDB itself listens, behind the relay.
pub(super) fn internal_port(server: &ServerPlan) -> u16 {
    if server.port() == 13306 { 13307 } else { 13306 }
}

/// Returns the server's executable.
///
/// # Errors
/// Says how to install it, if it is missing.
pub(super) fn find() -> Result<PathBuf, String> {
    // The usual advice does not apply, since conda-forge's server is Oracle's.
    find_executable("MariaDB", "mariadbd", "mariadb-server", Some("/usr/sbin".into())).map_err(|_| {
        "MariaDB is not installed: no directory of PATH has `mariadbd`. Install it with `apt install mariadb-server`".into()
    })
}

pub(super) fn command(executable: &Path, server: &ServerPlan) -> Command {
    let port = format!("--port={}", internal_port(server));
    let start = ["sh", "-c", SCRIPT, &executable.display().to_string(), &port].map(String::from);
    let given = server.config.iter().map(|(name, value)| format!("--{name}={value}"));
    start.into_iter().chain(given).chain(CAPTURE.map(String::from)).collect()
}
