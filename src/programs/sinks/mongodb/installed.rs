//! Finds `mongod`, and builds its command line.

use std::{collections::BTreeMap, path::Path, sync::OnceLock};

use retrial_kernel::host_command;
use retrial_plan::{Command, ServerPlan};

use crate::installed::find_executable;

const INSTALL: &str = "Install it with `conda install -c conda-forge mongodb=8.3`";

const TESTED_VERSION: (u32, u32) = (8, 3);
/// The last version with the legacy opcodes, which old drivers such as mgo need.
const LEGACY_VERSION: (u32, u32) = (5, 0);

/// While a member becomes the primary, its oplog writer spins without a system call, so no other thread would get a turn.
/// This fail point makes it sleep now and then.
pub(super) const FAIL_POINT: &str = "rsSyncApplyStop";

/// The defaults depend on the host's memory and disk. The relay has to read the messages. The log describes the host, which
/// must not reach the digest.
const OPTIONS: [(&str, &str); 10] = [
    ("dbpath", "."),
    ("bind_ip", "0.0.0.0"),
    ("logpath", "/dev/null"),
    ("logappend", "true"),
    ("nounixsocket", "true"),
    // The default comes from `rdseed`, which cannot be simulated.
    ("initializerShuffleSeed", "1"),
    ("quiet", "true"),
    ("oplogSize", "990"),
    ("wiredTigerCacheSizeGB", "1"),
    ("networkMessageCompressors", "disabled"),
];

/// Every thread that polls costs real time, and so would 200 MB of preallocated journal.
const ENGINE: &str =
    "log=(file_max=1MB,prealloc=false),eviction=(threads_min=1,threads_max=1),session_max=2000";
/// Waking several workers of a recovery could block, and so let one of them spin. The legacy version has none.
const RECOVERY: &str = ",rollback_to_stable=(threads=1)";
const PARAMETERS: [&str; 4] = [
    "enableTestCommands=true",
    "diagnosticDataCollectionEnabled=false",
    "enableFlowControl=false",
    "writePeriodicNoops=false",
];

/// These only save time, and a later version that lacks one would refuse to start.
const TUNED_ENGINE: &str = ",prefetch=(available=false)";
const TUNED_PARAMETERS: [&str; 4] = [
    "spillWiredTigerEngineConfig=prefetch=(available=false)",
    "throughputProbingConcurrencyAdjustmentIntervalMillis=600000",
    "tcmallocEnableBackgroundThread=false",
    "cachePressureQueryPeriodMilliseconds=0",
];

/// Returns the port on which `mongod` itself listens.
pub(super) fn internal_port(server: &ServerPlan) -> u16 {
    if server.port() == 27117 { 27118 } else { 27117 }
}

pub(super) fn replica_set(server: &ServerPlan) -> &str {
    server.config.get("replSet").map_or("rs0", String::as_str)
}

pub(super) fn command(server: &ServerPlan) -> Result<Command, String> {
    static VERSION: OnceLock<Option<(u32, u32)>> = OnceLock::new();
    // Debian has no package.
    let file = find_executable("MongoDB", "mongod", "mongodb", None).map_err(|_| {
        format!("MongoDB is not installed: no directory of PATH has `mongod`. {INSTALL}")
    })?;
    let version = VERSION
        .get_or_init(|| version(&file))
        .filter(|it| *it >= TESTED_VERSION || *it == LEGACY_VERSION);
    let version = version.ok_or_else(|| {
        format!("`mongod --version` does not show MongoDB 5.0, or 8.3 or later. {INSTALL}")
    })?;
    let is_tuned = version == TESTED_VERSION;
    let recovery = if version == LEGACY_VERSION { "" } else { RECOVERY };
    let engine = [ENGINE, recovery, if is_tuned { TUNED_ENGINE } else { "" }].concat();
    let port = internal_port(server).to_string();
    let mut options = BTreeMap::from(OPTIONS);
    options.extend([
        ("port", &*port),
        ("replSet", replica_set(server)),
        ("wiredTigerEngineConfigString", &*engine),
    ]);
    if version == LEGACY_VERSION {
        options.remove("initializerShuffleSeed");
    }
    for (name, value) in &server.config {
        if ["auth", "keyFile", "bind_ip", "dbpath", "fork", "networkMessageCompressors"]
            .contains(&name.as_str())
        {
            return Err(format!("Retrial sets `{name}` itself. Remove it from `config`"));
        }
        options.insert(name, value);
    }
    if options["logpath"] == "false" {
        options.remove("logappend");
    }
    let mut command = vec![file.display().to_string()];
    command.extend(options.into_iter().filter_map(|(name, value)| match value {
        "true" => Some(format!("--{name}")),
        "false" => None,
        _ => Some(format!("--{name}={value}")),
    }));
    let fail_point = format!("failpoint.{FAIL_POINT}={{mode:{{activationProbability:0.3}}}}");
    let mut parameters = vec![&*fail_point];
    parameters.extend(PARAMETERS);
    if is_tuned {
        parameters.extend(TUNED_PARAMETERS);
    }
    command.extend(parameters.iter().map(|it| format!("--setParameter={it}")));
    Ok(command)
}

fn version(file: &Path) -> Option<(u32, u32)> {
    let output = host_command(file).arg("--version").output().ok()?;
    let mut numbers = str::from_utf8(&output.stdout).ok()?.split_once("db version v")?.1.split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}
