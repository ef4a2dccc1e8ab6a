//! Resolves `${env:NAME}` and `${file:PATH:NAME}`, which are written as for Kafka's configuration providers (KIP-297, KIP-887).
//! `${compose:PATH:SERVICE:NAME}` is a variable of a service, and `${compose:PATH:SERVICE}` at the end of a command line its command.
//!
//! Loading leaves them alone, so a scenario can be validated without its secrets. A scenario may come from anybody, so
//! `env` is what the command line gives, and never Retrial's own environment.

use std::path::{Path, PathBuf};

use indexmap::{IndexMap, IndexSet};
use retrial_plan::{Command, Environment, Plan, Resolved};

use crate::compose::ComposeFile;
use crate::env_file::{MAX_FILE_BYTES, read_env};

/// The values to which references resolve.
#[derive(Default)]
pub struct Variables {
    /// The values of `--env`, which take precedence over those of files.
    given: Environment,
    files: IndexMap<PathBuf, Result<Environment, String>>,
    /// By their paths, each followed by those of its env files.
    compose_files: IndexMap<Vec<PathBuf>, Result<ComposeFile, String>>,
    /// The name and the value of each reference that has been resolved.
    pub used: IndexSet<(String, String)>,
    /// The names that had no value, by the reason.
    missing: IndexMap<String, IndexSet<String>>,
    bytes: u64,
}

/// Where a value comes from, unless the command line has it.
enum Source<'s> {
    CommandLine,
    EnvFile(&'s str),
    Compose { paths: &'s str, service: &'s str },
}

impl Variables {
    /// Starts with the values of the command line.
    pub fn new(given: &Environment) -> Self {
        Variables { given: given.clone(), ..Variables::default() }
    }

    /// Returns the reference to a value of the command line.
    pub fn reference(name: &str) -> String {
        format!("${{env:{name}}}")
    }

    /// Returns the variables of a file of `NAME=VALUE` lines, each with its reference as its value.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or has another line.
    pub fn references(file: &Path) -> Result<Environment, String> {
        let path = file.display().to_string();
        if path.contains([':', '}']) {
            return Err(format!("{path}: a scenario cannot refer to a path with `:` or `}}`"));
        }
        Ok(read_env(file)?
            .into_keys()
            .map(|it| (it.clone(), format!("${{file:{path}:{it}}}")))
            .collect())
    }

    /// Returns the `PATH` of the references to a Compose file. The files of `--env-file` follow it, after commas.
    ///
    /// # Errors
    /// Fails if a path has one of the separators.
    pub fn compose_path(file: &Path, env_files: &[PathBuf]) -> Result<String, String> {
        let paths = [file].into_iter().chain(env_files.iter().map(PathBuf::as_path));
        let paths = Vec::from_iter(paths.map(|path| path.display().to_string()));
        match paths.iter().find(|path| path.contains([':', ',', '}'])) {
            Some(path) => {
                Err(format!("{path}: a scenario cannot refer to a path with `:`, `,` or `}}`"))
            }
            None => Ok(paths.join(",")),
        }
    }

    /// Returns a command line with the words of a Compose service in place of its reference.
    ///
    /// # Errors
    /// Fails if that service has no command.
    pub fn command(&mut self, command: &Command, directory: &Path) -> Result<Command, String> {
        let reference = command.split_last().and_then(|(last, before)| {
            Some((last.strip_prefix("${compose:")?.strip_suffix('}')?.split_once(':')?, before))
        });
        let Some(((paths, name), before)) = reference else { return Ok(command.clone()) };
        let file = self.compose(paths, directory)?;
        let (words, context) =
            (file.command(&file.services[name])?, file.context(&file.services[name]));
        words.first().ok_or_else(|| format!("{paths} has no `command` for {name}"))?;
        // An argument may be a secret, and the flag before it then says so. The name of a script is none.
        let arguments = words.windows(2).filter(|pair| !context.join(&pair[1]).exists());
        self.used.extend(arguments.map(|pair| (pair[0].clone(), pair[1].clone())));
        Ok([before, &words].concat())
    }

    /// Returns the variables with their values, which are empty if missing. Paths are relative to the current directory.
    pub fn values(&mut self, env: &Environment) -> Environment {
        env.iter().map(|(name, it)| (name.clone(), self.expand(it, Path::new("")))).collect()
    }

    /// Replaces the references of a plan. [`Plan::with_references`] undoes that.
    ///
    /// # Errors
    /// Names all variables that have no value, with the flags that would give them one.
    pub fn resolve(&mut self, plan: &mut Plan) -> Result<(), String> {
        let (directory, mut resolved) = (PathBuf::from(&plan.folder), Vec::new());
        for (name, text) in plan.variables_mut() {
            let value = self.expand(text, &directory);
            if value != *text {
                let written = std::mem::replace(text, value.clone());
                resolved.push(Resolved { name: name.clone(), written, value });
            }
        }
        for command in plan.commands_mut() {
            let words = self.command(command, &directory)?;
            if words != *command {
                let written = command.pop().unwrap_or_default();
                let value = words[command.len()..].join("\0");
                resolved.push(Resolved { name: String::new(), written, value });
                *command = words;
            }
        }
        // These have an effect too, although the scenario does not name them.
        let interpolated =
            self.compose_files.values().flatten().flat_map(|file| &file.interpolated);
        for (name, value) in interpolated.filter(|(name, _)| self.given.contains_key(*name)) {
            let written = Variables::reference(name);
            resolved.push(Resolved { name: name.clone(), written, value: value.clone() });
        }
        plan.resolved.extend(resolved);
        let scenario = &plan.name;
        if self.bytes > MAX_FILE_BYTES {
            return Err(format!("the variables of {scenario} exceed {MAX_FILE_BYTES} bytes"));
        }
        let mut headers = plan.callers.values().flat_map(|it| &it.headers);
        if let Some((name, _)) = headers.find(|it| it.1.0.contains(['\r', '\n'])) {
            return Err(format!("the header {name} of {scenario} must be a single line"));
        }
        if self.missing.is_empty() {
            return Ok(());
        }
        let mut error = format!("{scenario} refers to variables that have no value");
        for (why, names) in &self.missing {
            let flags: String = names.iter().map(|it| format!(" --env {it}=VALUE")).collect();
            error += &format!("\n  = help: {why}pass{flags}");
        }
        Err(error + "\n  = note: without =VALUE, --env takes the value from your environment")
    }

    fn expand(&mut self, text: &str, directory: &Path) -> String {
        let mut parts = text.split("${");
        let mut done = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let reference = part.split_once('}').and_then(|(inside, rest)| {
                let (source, name) = match inside.split_once(':')? {
                    ("env", name) => (Source::CommandLine, name),
                    ("file", place) => {
                        place.split_once(':').map(|(file, name)| (Source::EnvFile(file), name))?
                    }
                    ("compose", place) => {
                        let (paths, variable) = place.split_once(':')?;
                        let (service, name) = variable.split_once(':')?;
                        (Source::Compose { paths, service }, name)
                    }
                    _ => return None,
                };
                Some((source, name, rest))
            });
            done += &match reference {
                Some((source, name, rest)) if self.bytes <= MAX_FILE_BYTES => {
                    self.value(source, name, directory) + rest
                }
                _ => format!("${{{part}"),
            };
        }
        done
    }

    fn compose(&mut self, paths: &str, directory: &Path) -> Result<&ComposeFile, String> {
        let paths = Vec::from_iter(paths.split(',').map(|path| directory.join(path)));
        let file = self
            .compose_files
            .entry(paths)
            .or_insert_with_key(|paths| ComposeFile::read(&paths[0], &paths[1..], &self.given));
        let file = file.as_ref().map_err(String::clone)?;
        // Their names may show that a part of a value is secret.
        self.used.extend(file.interpolated.clone());
        Ok(file)
    }

    fn value(&mut self, source: Source<'_>, name: &str, directory: &Path) -> String {
        let unreadable = |why: &String| format!("{why}. Provide it, or ");
        let found = match (self.given.get(name), source) {
            (Some(value), _) => Ok(value.clone()),
            (None, Source::CommandLine) => Err(String::new()),
            (None, Source::EnvFile(file)) => {
                let file = directory.join(file);
                let env = self.files.entry(file.clone()).or_insert_with(|| read_env(&file));
                let unset = || format!("set them in {}, or ", file.display());
                env.as_ref()
                    .map_err(unreadable)
                    .and_then(|env| env.get(name).cloned().ok_or_else(unset))
            }
            (None, Source::Compose { paths, service }) => {
                let unset = || format!("set them for {service} in {paths}, or ");
                self.compose(paths, directory).map_err(|why| unreadable(&why)).and_then(|file| {
                    file.environment(&file.services[service]).swap_remove(name).ok_or_else(unset)
                })
            }
        };
        match found {
            Ok(value) => {
                self.bytes += value.len() as u64;
                self.used.insert((name.to_owned(), value.clone()));
                value
            }
            Err(why) => {
                self.missing.entry(why).or_default().insert(name.to_owned());
                String::new()
            }
        }
    }
}
