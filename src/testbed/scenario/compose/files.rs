//! Which files make up a Compose project, and how a scenario refers to them.

use std::path::{Path, PathBuf};

use retrial_plan::Environment;

use super::merge::resolved;
use crate::env_file::{read_all, read_referenced};
use crate::interpolation::Interpolation;
use crate::user_files::decode_lossy;

/// The names that Compose looks for, in its order.
const NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

/// The files of a Compose project.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ComposeFiles {
    /// At least one. A later one overrides the earlier ones, and all paths are relative to the first.
    pub files: Vec<PathBuf>,
    /// Their variables take precedence over those of `.env`, as those of a shell would.
    pub env_files: Vec<PathBuf>,
}

impl ComposeFiles {
    /// Returns the files that `docker compose` would use in a directory: those of `COMPOSE_FILE`, or else those with its
    /// default names.
    ///
    /// # Errors
    /// Fails if an env file is invalid.
    pub fn find(
        directory: &Path,
        env_files: &[PathBuf],
        given: &Environment,
    ) -> Result<Option<Self>, String> {
        const VARIABLE: &str = "COMPOSE_FILE";
        // In a project without Compose, this file may have the syntax of another tool.
        let dot_env = Some(directory.join(".env")).filter(|file| {
            read_referenced(file).is_ok_and(|bytes| decode_lossy(&bytes).contains(VARIABLE))
        });
        let with_dot_env = [dot_env.as_slice(), env_files].concat();
        let mut variables = read_all(&with_dot_env, &[given], &mut Interpolation::default())?;
        variables.extend(given.clone());
        if let Some(paths) = variables.get(VARIABLE) {
            let separator = variables.get("COMPOSE_PATH_SEPARATOR").filter(|it| !it.is_empty());
            let paths = paths.split(separator.map_or(":", String::as_str));
            let files = paths.map(|path| resolved(directory, path)).collect();
            return Ok(Some(ComposeFiles { files, env_files: with_dot_env }));
        }
        Ok(first_in(directory, NAMES).map(|file| ComposeFiles {
            files: [file].into_iter().chain(first_in(directory, OVERRIDES)).collect(),
            env_files: env_files.to_vec(),
        }))
    }

    /// Returns the override file that Compose would have added, if it had found the files by itself.
    pub fn unused_override(&self) -> Option<PathBuf> {
        let has_default_name = NAMES.iter().any(|name| self.files[0].ends_with(name));
        let found = first_in(self.directory(), OVERRIDES).filter(|_| has_default_name);
        found.filter(|file| !self.files.iter().any(|own| own.file_name() == file.file_name()))
    }

    pub(super) fn directory(&self) -> &Path {
        self.files[0].parent().unwrap_or(Path::new(""))
    }

    /// Returns the `PATH` of the references to them: all paths, separated by commas.
    ///
    /// # Errors
    /// Fails if that could not be read back.
    pub fn reference(&self) -> Result<String, String> {
        let paths = self.files.iter().chain(&self.env_files);
        let paths = Vec::from_iter(paths.map(|path| path.display().to_string()));
        if let Some(path) = paths.iter().find(|path| path.contains([':', ',', '}'])) {
            return Err(format!("{path}: a scenario cannot refer to a path with `:`, `,` or `}}`"));
        }
        let paths = paths.join(",");
        match Self::of_reference(&paths, Path::new("")) == *self {
            true => Ok(paths),
            false => Err(format!(
                "{paths}: Compose files must end in .yaml or .yml, and env files must not"
            )),
        }
    }

    pub(crate) fn of_reference(paths: &str, directory: &Path) -> Self {
        let mut files = Vec::from_iter(paths.split(',').map(|path| directory.join(path)));
        let is_yaml =
            |path: &PathBuf| path.extension().is_some_and(|it| it == "yaml" || it == "yml");
        let env_files = files.extract_if(1.., |path| !is_yaml(path)).collect();
        ComposeFiles { files, env_files }
    }
}

impl std::fmt::Display for ComposeFiles {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names = self.files.iter().map(|file| file.display().to_string());
        out.write_str(&Vec::from_iter(names).join(" and "))
    }
}

fn first_in(directory: &Path, names: [&str; 4]) -> Option<PathBuf> {
    names.iter().map(|name| directory.join(name)).find(|file| file.is_file())
}
