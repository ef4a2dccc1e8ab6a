//! Checks servers.

use retrial_plan::{Plan, ServerKind, ServerPlan};

use super::{cursor::Cursor, programs};
use crate::problem::Findings;

/// The settings that Retrial chooses itself, because it connects to the server.
const RESERVED: [&str; 4] = ["port", "listen_addresses", "data_directory", "bind"];

/// Those of MySQL, where Retrial also reads the binary log. A hyphen in a name is the same as an underscore.
const RESERVED_IN_MYSQL: [&str; 14] = [
    "datadir",
    "socket",
    "bind_address",
    "skip_networking",
    "log_bin",
    "skip_log_bin",
    "sync_binlog",
    "binlog_format",
    "binlog_row_image",
    "binlog_row_metadata",
    "binlog_checksum",
    "binlog_do_db",
    "binlog_ignore_db",
    "log_bin_compress",
];

pub(super) fn server(name: &str, plan: &Plan, at: Cursor<'_>, found: &mut Findings) {
    let server = &plan.servers[name];
    match (server.kind, &server.program) {
        (None, None) => {
            found
                .add(at.header, "a server needs a `kind` or a `program`")
                .help("write kind = \"postgres\" or kind = \"redis\", or `program` and `port`");
        }
        (Some(_), Some(_)) => {
            found.add(at.entry("program"), "a server has a `kind` or a `program`, not both");
        }
        (None, Some(program)) => {
            programs::command(program, at, found);
            if server.port.is_none() {
                found
                    .add(at.header, "a server with a `program` needs a `port`")
                    .help("its clients start once that port accepts connections");
            }
        }
        (Some(_), None) => {}
    }
    if server.port == Some(0) {
        found.add(at.value("port"), "`port` cannot be 0: expected a number from 1 to 65535");
    }
    keys_of_kind(server, at, found);
}

/// Reports the keys that do not apply to this kind of server.
fn keys_of_kind(server: &ServerPlan, at: Cursor<'_>, found: &mut Findings) {
    for template in server.copies.keys().filter(|template| !template.contains("{pass+")) {
        found
            .add(
                at.inner("copies").entry(template),
                format!("`{template}` is the same for every copy"),
            )
            .help("put {pass+1} into it, as in the records");
    }
    for key in ["init", "copies", "user", "database"] {
        if !server.kind.is_some_and(ServerKind::is_sql) && at.table.get(key).is_some() {
            found.add(
                at.entry(key),
                format!("`{key}` applies only to kind = \"postgres\" or \"mysql\""),
            );
        }
    }
    for (key, name) in [("user", server.user()), ("database", server.database())] {
        let is_plain = |it: char| it.is_ascii_alphanumeric() || "_-".contains(it);
        if name.is_empty() || name.len() > 63 || !name.chars().all(is_plain) {
            found
                .add(at.value(key), format!("`{name}` is not a valid name"))
                .help("use 1 to 63 letters, digits, `_` and `-`");
        }
    }
    if server.kind.is_none() && !server.config.is_empty() {
        found
            .add(at.entry("config"), "`config` applies only to a server with a `kind`")
            .help("pass settings in `program` or `env`");
    }
    for name in server.config.keys().filter(|name| RESERVED.contains(&name.as_str())) {
        found
            .add(at.inner("config").entry(name), format!("Retrial sets `{name}` itself"))
            .help("the server's own `port` and `names` change its address");
    }
    for name in server.config.keys().filter(|_| server.kind == Some(ServerKind::Mysql)) {
        if RESERVED_IN_MYSQL.contains(&&*name.replace('-', "_")) {
            found
                .add(at.inner("config").entry(name), format!("Retrial sets `{name}` itself"))
                .help("remove it: Retrial connects to the server, and reads its binary log");
        }
    }
}
