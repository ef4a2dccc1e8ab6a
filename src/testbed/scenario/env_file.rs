//! Reads env files, and interpolates variables, as Compose does.
#![allow(clippy::disallowed_methods, reason = "files are read before any trial")]

use std::{fs::File, io::Read as _, path::Path};

use retrial_plan::Environment;

/// The size limit of a file, and of all values of a plan.
pub(crate) const MAX_FILE_BYTES: u64 = 4 << 20;

/// Reads a text file. A program can read any of those itself, but not Retrial's `/proc/self/environ`, whose size is 0.
pub(crate) fn read(file: &Path) -> Result<String, String> {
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
pub(crate) fn read_env(file: &Path) -> Result<Environment, String> {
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
pub(crate) fn interpolate(text: &str, env: &Environment) -> String {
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
