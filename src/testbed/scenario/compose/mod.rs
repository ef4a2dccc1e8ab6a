//! Reads a Compose project as `docker compose config` does, for discovery and for the references that it writes.
//!
//! Retrial's own environment is never read. The variables of the command line take its place.

mod files;
mod keys;
mod loader;
mod merge;
mod parse;
mod scalars;
mod service;
mod yaml;

use indexmap::IndexMap;
use retrial_plan::Environment;

pub use self::files::ComposeFiles;
use self::loader::{Context, Loader, dot_env};
pub use self::service::{Build, ComposeService};
use crate::env_file::read_all;
use crate::interpolation::{Interpolation, Scope};

/// The services of a Compose project, by their names.
pub type ComposeProject = IndexMap<String, ComposeService>;

pub(crate) fn read(
    files: &ComposeFiles,
    given: &Environment,
    interpolation: &mut Interpolation,
) -> Result<ComposeProject, String> {
    let directory = files.directory();
    // A shell would set it. An absolute path would tie the results to this machine.
    let shell = Environment::from([("PWD".into(), ".".into())]);
    let of_files = read_all(&files.env_files, &[given, &shell], interpolation)?;
    let of_project = dot_env(directory, &[given, &of_files, &shell], interpolation)?;
    let scope = [given, &of_files, &of_project, &shell];
    let name =
        [("COMPOSE_PROJECT_NAME".into(), default_name(files, &scope, interpolation)?)].into();
    let scope = &[&scope[..], &[&name]].concat();
    let context = Context { directory, scope, depth: 0 };
    let services = Loader::new(interpolation).project(&files.files, context)?;
    if services.is_empty() {
        return Err(format!("{files} has no `services`"));
    }
    let profiles = interpolation.get("COMPOSE_PROFILES", scope).unwrap_or_default();
    let profiles = Vec::from_iter(profiles.split(',').map(str::trim));
    let services = services.into_iter().map(|(name, service)| {
        Ok((name, ComposeService::read(&service, &profiles, scope, interpolation)?))
    });
    services.collect()
}

/// Returns the last `name` in the files, or else that of their directory, with the characters that Compose allows.
fn default_name(
    files: &ComposeFiles,
    scope: Scope<'_>,
    interpolation: &mut Interpolation,
) -> Result<String, String> {
    let directory = files.directory().join(".").canonicalize().unwrap_or_default();
    let mut name = directory.file_name().unwrap_or_default().to_string_lossy().into_owned();
    for file in &files.files {
        for mut node in parse::documents(file)?.iter().filter_map(|it| it.get("name").cloned()) {
            node.try_map_texts(&mut |text| interpolation.expand(text, scope))?;
            if !node.text()?.is_empty() {
                node.text()?.clone_into(&mut name);
            }
        }
    }
    name.retain(|letter| letter.is_ascii_alphanumeric() || "_-".contains(letter));
    Ok(name.trim_start_matches(['_', '-']).to_lowercase())
}
