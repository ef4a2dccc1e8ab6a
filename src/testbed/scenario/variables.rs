//! Resolves `${env:NAME}` and `${file:PATH:NAME}`, which are written as for Kafka's configuration providers (KIP-297, KIP-887).
//!
//! Loading leaves them alone, so a scenario can be validated without its secrets. A scenario may come from anybody, so
//! `env` is what the command line gives, and never Retrial's own environment.
#![allow(clippy::disallowed_methods, reason = "files are read before any trial")]

use std::{
    fs::File,
    io::Read as _,
    path::{Path, PathBuf},
};

use indexmap::{IndexMap, IndexSet};
use retrial_plan::{Environment, Plan, Resolved};

/// The size limit of a file, and of all values of a plan.
const MAX_FILE_BYTES: u64 = 4 << 20;

/// The values to which references resolve.
#[derive(Default)]
pub struct Variables {
    /// The values of `--env`, which take precedence over those of files.
    given: Environment,
    files: IndexMap<PathBuf, Result<Environment, String>>,
    /// The name and the value of each reference that has been resolved.
    pub used: IndexSet<(String, String)>,
    /// The names that had no value, by the reason.
    missing: IndexMap<String, IndexSet<String>>,
    bytes: u64,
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
            let reference =
                part.split_once('}').and_then(|(inside, rest)| match inside.split_once(':')? {
                    ("env", name) => Some((None, name, rest)),
                    ("file", place) => place
                        .split_once(':')
                        .map(|(file, name)| (Some(directory.join(file)), name, rest)),
                    _ => None,
                });
            done += &match reference {
                Some((file, name, rest)) if self.bytes <= MAX_FILE_BYTES => {
                    self.value(file, name) + rest
                }
                _ => format!("${{{part}"),
            };
        }
        done
    }

    fn value(&mut self, file: Option<PathBuf>, name: &str) -> String {
        let found = match (self.given.get(name), file) {
            (Some(value), _) => Ok(value),
            (None, None) => Err(String::new()),
            (None, Some(file)) => {
                match self.files.entry(file.clone()).or_insert_with(|| read_env(&file)) {
                    Ok(env) => {
                        env.get(name).ok_or_else(|| format!("set them in {}, or ", file.display()))
                    }
                    Err(why) => Err(format!("{why}. Provide it, or ")),
                }
            }
        };
        match found {
            Ok(value) => {
                self.bytes += value.len() as u64;
                self.used.insert((name.to_owned(), value.clone()));
                value.clone()
            }
            Err(why) => {
                self.missing.entry(why).or_default().insert(name.to_owned());
                String::new()
            }
        }
    }
}

/// Reads a text file. A program can read any of those itself, but not Retrial's `/proc/self/environ`, whose size is 0.
fn read(file: &Path) -> Result<String, String> {
    let (mut bytes, name) = (Vec::new(), file.display());
    let found = file.metadata().ok().filter(|it| it.is_file());
    let size = found.ok_or_else(|| format!("{name} is not a file"))?.len().min(MAX_FILE_BYTES);
    let read = File::open(file).and_then(|it| it.take(size).read_to_end(&mut bytes));
    read.map_err(|error| format!("{name}: {error}"))?;
    if bytes.contains(&0) {
        return Err(format!("{name} is not a text file in UTF-8"));
    }
    Ok(String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned())
}

/// Reads a file of `NAME=VALUE` lines as Compose does. dotenvy would expand the variables of Retrial's own environment, and
/// rejects a space in a value without quotes.
fn read_env(file: &Path) -> Result<Environment, String> {
    let (text, mut env) = (read(file)?, Environment::new());
    let mut lines = text.lines().map(str::trim).zip(1..);
    while let Some((line, number)) = lines.find(|(it, _)| !it.is_empty() && !it.starts_with('#')) {
        let error = |what| format!("{}:{number}: {what}", file.display());
        let (name, value) = line
            .trim_start_matches("export ")
            .split_once('=')
            .ok_or_else(|| error("expected NAME=VALUE"))?;
        let value = match value.trim_start().split_at_checked(1) {
            Some((quote @ ("\"" | "'"), rest)) => {
                let mut rest = rest.to_owned();
                let end = loop {
                    match rest.match_indices(quote).find(|(at, _)| !rest[..*at].ends_with('\\')) {
                        Some((end, _)) => break end,
                        None => {
                            rest = rest
                                + "\n"
                                + lines.next().ok_or_else(|| error("the quote is not closed"))?.0
                        }
                    }
                };
                let inner = rest[..end].replace(&format!("\\{quote}"), quote);
                if quote == "'" { inner } else { interpolate(&inner.replace("\\n", "\n"), &env) }
            }
            _ => interpolate(value.split(" #").next().unwrap_or(value).trim(), &env),
        };
        env.insert(name.trim().to_owned(), value);
    }
    Ok(env)
}

/// Expands `$NAME`, `${NAME}`, `${NAME:-default}` and `${NAME:+other}`, as the Compose Specification defines them.
pub fn interpolate(text: &str, env: &Environment) -> String {
    let is_name = |it: char| it.is_ascii_alphanumeric() || it == '_';
    // Each open brace has its own buffer, so that defaults can nest.
    let (mut outer, mut done, mut rest) = (Vec::new(), String::new(), text);
    while let Some(next) = rest.chars().next() {
        rest = &rest[next.len_utf8()..];
        match next {
            '$' if rest.starts_with('{') => {
                outer.push(std::mem::take(&mut done));
                rest = &rest[1..];
            }
            '$' if rest.starts_with(|it: char| is_name(it) && !it.is_ascii_digit()) => {
                let name;
                (name, rest) = rest.split_at(rest.find(|it| !is_name(it)).unwrap_or(rest.len()));
                done += env.get(name).map_or("", |it| it);
            }
            '$' => {
                done.push('$');
                rest = rest.strip_prefix('$').unwrap_or(rest);
            }
            '}' if !outer.is_empty() => {
                let (name, operator) =
                    done.split_at(done.find(|it| !is_name(it)).unwrap_or(done.len()));
                let value =
                    env.get(name).filter(|it| !(it.is_empty() && operator.starts_with(':')));
                let value = match (value, operator.trim_start_matches(':').split_at_checked(1)) {
                    (None, Some(("-", other))) | (Some(_), Some(("+", other))) => other,
                    (value, _) => value.map_or("", |it| it),
                };
                done = outer.pop().unwrap_or_default() + value;
            }
            _ => done.push(next),
        }
        if done.len() as u64 > MAX_FILE_BYTES {
            break;
        }
    }
    outer.push(done);
    outer.join("${")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_expand_as_in_compose() {
        let env = [("A", "a"), ("E", "")].map(|(name, it)| (name.to_owned(), it.to_owned())).into();
        let text = "$A/${B:-${A}x}/${E:-d}/${E-d}/${A:+p}/$$A/$2/{}/${A";
        assert_eq!(interpolate(text, &env), "a/ax/d//p/$A/$2/{}/${A");
    }
}
