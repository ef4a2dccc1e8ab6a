//! Reads the variables and the command lines of a Compose file, for discovery and for the references that it writes.

use std::path::{Path, PathBuf};

use retrial_plan::{Command, Environment};
use serde_yaml_ng::Value;

use crate::env_file::{interpolate, read, read_env};

/// A Compose file, with the variables that are interpolated in it.
pub struct ComposeFile {
    /// Its `services`, with merge keys applied.
    pub services: Value,
    /// Its paths are relative to this.
    pub directory: PathBuf,
    variables: Environment,
    /// Those of the variables that it mentions.
    pub(crate) interpolated: Environment,
}

/// Applies each `<<`, the innermost first. `apply_merge` alone leaves those of a mapping that is itself merged.
fn merge(value: &mut Value) -> Result<(), serde_yaml_ng::Error> {
    match value {
        Value::Mapping(mapping) => mapping.values_mut().try_for_each(merge)?,
        Value::Sequence(items) => items.iter_mut().try_for_each(merge)?,
        _ => {}
    }
    value.apply_merge()
}

impl ComposeFile {
    /// The variables are those of the `.env` beside it, of `env_files` and of `given`. Later ones take precedence.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if there are no services.
    pub fn read(path: &Path, env_files: &[PathBuf], given: &Environment) -> Result<Self, String> {
        let (file, text) = (path.display(), read(path)?);
        let invalid = |error| format!("{file}: {error}");
        let mut yaml: Value = serde_yaml_ng::from_str(&text).map_err(invalid)?;
        merge(&mut yaml).map_err(invalid)?;
        yaml["services"].as_mapping().ok_or_else(|| format!("{file} has no `services`"))?;
        let directory = path.parent().unwrap_or(Path::new("")).to_owned();
        let mut variables = read_env(&directory.join(".env")).unwrap_or_default();
        for env_file in env_files {
            variables.extend(read_env(env_file)?);
        }
        variables.extend(given.clone());
        let mentions = text.split('$').skip(1).filter_map(|rest| {
            let mut words = rest
                .trim_start_matches('{')
                .split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
            variables.get_key_value(words.next()?)
        });
        let interpolated = mentions.map(|(name, value)| (name.clone(), value.clone())).collect();
        variables.entry("PWD".into()).or_insert_with(|| ".".into());
        Ok(ComposeFile { services: yaml["services"].clone(), directory, variables, interpolated })
    }

    /// Returns the items of a list, or a single value.
    pub fn items(value: &Value) -> &[Value] {
        value.as_sequence().map_or(std::slice::from_ref(value), |items| items)
    }

    /// Returns a scalar, with its variables interpolated.
    pub fn text(&self, value: &Value) -> Option<String> {
        match value {
            Value::String(text) => Some(interpolate(text, &self.variables)),
            Value::Number(number) => Some(number.to_string()),
            Value::Bool(flag) => Some(flag.to_string()),
            _ => None,
        }
    }

    /// Returns the directory from which a service is built.
    pub fn context(&self, service: &Value) -> PathBuf {
        let build = &service["build"];
        self.directory.join(self.text(build).or(self.text(&build["context"])).unwrap_or(".".into()))
    }

    /// Returns the `environment` of a service. A name without a value passes that variable on, if it is set.
    pub fn environment(&self, service: &Value) -> Environment {
        let given = &service["environment"];
        let mapped = given.as_mapping().into_iter().flatten();
        let mapped = mapped.filter_map(|(name, value)| Some((self.text(name)?, self.text(value))));
        let listed = Self::items(given).iter().filter_map(|item| self.text(item)).map(|item| {
            match item.split_once('=') {
                Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
                None => (item, None),
            }
        });
        let all = mapped.chain(listed).filter_map(|(name, value)| {
            value.or_else(|| self.variables.get(&name).cloned()).map(|value| (name, value))
        });
        all.collect()
    }

    /// Returns the words of a service's `entrypoint` and `command`.
    ///
    /// # Errors
    /// Fails if one has an open quote.
    pub fn command(&self, service: &Value) -> Result<Command, &'static str> {
        let mut words = Vec::new();
        for part in [&service["entrypoint"], &service["command"]] {
            for text in Self::items(part).iter().filter_map(|item| self.text(item)) {
                match part.is_string() {
                    true => {
                        words.extend(shlex::split(&text).ok_or("its `command` has an open quote")?)
                    }
                    false => words.push(text),
                }
            }
        }
        Ok(words)
    }
}
