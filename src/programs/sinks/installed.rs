//! Finds and prepares the servers that are installed on the host.
#![allow(clippy::disallowed_methods, reason = "servers are installed on the host")]

use std::{env, path::PathBuf};

use retrial_plan::{Plan, ServerKind, ServerPlan};
use retrial_types::SortedMap;

use crate::sink::SetupError;

/// Returns the result of `prepare` for each server of a kind, by name.
pub(crate) fn prepare_each<T>(
    plan: &Plan,
    kind: ServerKind,
    prepare: impl Fn(&ServerPlan) -> Result<T, String>,
) -> Result<SortedMap<String, T>, SetupError> {
    let servers = plan.servers.iter().filter(|(_, server)| server.kind == Some(kind));
    let prepared = servers.map(|(name, server)| {
        prepare(server).map(|it| (name.clone(), it)).map_err(|why| (name.as_str().into(), why))
    });
    prepared.collect()
}

/// Returns a product's executable in `PATH`, or else in the directory `fallback`. A link is not followed, because a
/// program's behaviour may depend on its name.
///
/// # Errors
/// Says how to install its package, if it is missing.
pub(crate) fn find_executable(
    product: &str,
    file: &str,
    package: &str,
    fallback: Option<PathBuf>,
) -> Result<PathBuf, String> {
    let path = env::var_os("PATH").unwrap_or_default();
    let directories = env::split_paths(&path).chain(fallback);
    let mut candidates = directories.filter_map(|it| Some(it.canonicalize().ok()?.join(file)));
    candidates.find(|it| it.is_file()).ok_or_else(|| {
        format!(
            "{product} is not installed: no directory of PATH has `{file}`. Install it with `apt install {package}`, or \
             with `conda install -c conda-forge {package}`"
        )
    })
}
