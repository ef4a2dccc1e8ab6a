//! Resolves `${env:NAME}` and `${file:PATH:NAME}`, which are written as for Kafka's configuration providers (KIP-297, KIP-887).
//! `${compose:PATH:SERVICE:NAME}` is a variable of a service, and `${compose:PATH:SERVICE}` at the end of a command line its command.
//!
//! Loading leaves them alone, so a scenario can be validated without its secrets. A scenario may come from anybody, so
//! `env` is what the command line gives, and never Retrial's own environment.

use std::path::{Path, PathBuf};

use indexmap::{IndexMap, IndexSet};
use retrial_plan::{Command, Environment, Plan, Resolved};

use crate::compose::{self, ComposeFiles, ComposeProject};
use crate::env_file::read_all;
use crate::interpolation::{Interpolation, MAX_BYTES};

/// The values to which references resolve.
#[derive(Default)]
pub struct Variables {
    /// The values of `--env`, which take precedence over those of files.
    given: Environment,
    env_files: IndexMap<Vec<PathBuf>, Result<Environment, String>>,
    projects: IndexMap<ComposeFiles, Result<ComposeProject, String>>,
    /// It knows the variables to which those files refer.
    interpolation: Interpolation,
    /// The name and the value of each reference that has been resolved.
    resolved: IndexSet<(String, String)>,
    /// The names that had no value, by the reason.
    missing: IndexMap<String, IndexSet<String>>,
    bytes: u64,
}

/// Where a value comes from, unless the command line has it.
enum Source<'s> {
    CommandLine,
    /// The paths of env files, separated by colons.
    EnvFiles(&'s str),
    Compose {
        paths: &'s str,
        service: &'s str,
    },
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

    /// Returns the name and the value of each variable that has been read. A name may show that a part of another value is secret.
    pub fn used(&self) -> impl Iterator<Item = &(String, String)> {
        self.resolved.union(&self.interpolation.used)
    }

    /// Returns the names that files have referred to, and that had no value and no default.
    pub fn unset(&self) -> impl Iterator<Item = &String> {
        self.interpolation.unset.iter()
    }

    /// Returns the variables of env files, each with its reference as its value.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or is invalid.
    pub fn references(&mut self, files: &[PathBuf]) -> Result<Environment, String> {
        let paths = Vec::from_iter(files.iter().map(|file| file.display().to_string()));
        if let Some(path) = paths.iter().find(|path| path.contains([':', '}'])) {
            return Err(format!("{path}: a scenario cannot refer to a path with `:` or `}}`"));
        }
        let (names, paths) = (self.env_files(files.to_vec())?.keys(), paths.join(":"));
        Ok(names.map(|name| (name.clone(), format!("${{file:{paths}:{name}}}"))).collect())
    }

    fn env_files(&mut self, files: Vec<PathBuf>) -> Result<&Environment, String> {
        let read = |files: &Vec<_>| read_all(files, &[&self.given], &mut self.interpolation);
        self.env_files.entry(files).or_insert_with_key(read).as_ref().map_err(String::clone)
    }

    /// Returns the services of a Compose project.
    ///
    /// # Errors
    /// Names the file and the line that cannot be read.
    pub fn compose(&mut self, files: ComposeFiles) -> Result<&ComposeProject, String> {
        let read = |files: &_| compose::read(files, &self.given, &mut self.interpolation);
        self.projects.entry(files).or_insert_with_key(read).as_ref().map_err(String::clone)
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
        let files = ComposeFiles::of_reference(paths, directory);
        let service = self.compose(files.clone())?.get(name).filter(|it| !it.words().is_empty());
        let service = service.ok_or_else(|| format!("{files} has no `command` for {name}"))?;
        let words = service.words();
        let context = service.build.as_ref().map_or(directory, |it| &it.context).to_owned();
        // An argument may be a secret, and the flag before it then says so. The name of a script is none.
        let arguments = words.windows(2).filter(|pair| !context.join(&pair[1]).exists());
        self.resolved.extend(arguments.map(|pair| (pair[0].clone(), pair[1].clone())));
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
        let interpolated = self.interpolation.used.iter();
        for (name, value) in interpolated.filter(|(name, _)| self.given.contains_key(name)) {
            let written = Variables::reference(name);
            resolved.push(Resolved { name: name.clone(), written, value: value.clone() });
        }
        plan.resolved.extend(resolved);
        let scenario = &plan.name;
        if self.bytes > MAX_BYTES {
            return Err(format!("the variables of {scenario} exceed {MAX_BYTES} bytes"));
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

    /// True if a resolved plan depends on this variable of the command line.
    pub fn is_used(name: &str, plan: &Plan) -> bool {
        plan.resolved.iter().any(|it| it.written.contains(&format!(":{name}}}")))
    }

    /// Gives all programs of a resolved plan those of these variables of the command line to which it does not refer.
    pub fn pass_to_programs(&mut self, names: &[String], plan: &mut Plan) {
        for name in names {
            if Variables::is_used(name, plan) {
                continue;
            }
            let value = self.value(Source::CommandLine, name, Path::new(""));
            let groups =
                plan.groups.values_mut().filter(|it| it.is_program()).map(|it| &mut it.env);
            let producers = plan.producers.values_mut().filter(|it| it.is_program());
            let setup = Some(&mut plan.setup).filter(|setup| !setup.commands.is_empty());
            for env in
                groups.chain(producers.map(|it| &mut it.env)).chain(setup.map(|it| &mut it.env))
            {
                env.insert(name.clone(), value.clone());
                let (name, written) = (name.clone(), Variables::reference(name));
                plan.resolved.push(Resolved { name, written, value: value.clone() });
            }
        }
    }

    fn expand(&mut self, text: &str, directory: &Path) -> String {
        let mut parts = text.split("${");
        let mut done = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let reference = part.split_once('}').and_then(|(inside, rest)| {
                let (source, name) = match inside.split_once(':')? {
                    ("env", name) => (Source::CommandLine, name),
                    ("file", place) => place
                        .rsplit_once(':')
                        .map(|(paths, name)| (Source::EnvFiles(paths), name))?,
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
                Some((source, name, rest)) if self.bytes <= MAX_BYTES => {
                    self.value(source, name, directory) + rest
                }
                _ => format!("${{{part}"),
            };
        }
        done
    }

    fn value(&mut self, source: Source<'_>, name: &str, directory: &Path) -> String {
        let unreadable = |why: String| format!("{why}\n  = help: correct that, or ");
        let found = match (self.given.get(name), source) {
            (Some(value), _) => Ok(value.clone()),
            (None, Source::CommandLine) => Err(String::new()),
            (None, Source::EnvFiles(paths)) => {
                let env = self.env_files(paths.split(':').map(|it| directory.join(it)).collect());
                let unset = || format!("set them in {paths}, or ");
                env.map_err(unreadable).and_then(|env| env.get(name).cloned().ok_or_else(unset))
            }
            (None, Source::Compose { paths, service }) => {
                let files = ComposeFiles::of_reference(paths, directory);
                let value = self.compose(files).and_then(|project| match project.get(service) {
                    Some(service) => Ok(service.environment.as_ref()?.get(name).cloned()),
                    None => Ok(None),
                });
                let unset = || format!("set them for {service} in {paths}, or ");
                value.map_err(unreadable).and_then(|value| value.ok_or_else(unset))
            }
        };
        match found {
            Ok(value) => {
                self.bytes += value.len() as u64;
                self.resolved.insert((name.to_owned(), value.clone()));
                value
            }
            Err(why) => {
                self.missing.entry(why).or_default().insert(name.to_owned());
                String::new()
            }
        }
    }
}
