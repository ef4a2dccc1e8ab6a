//! Reads env files as Compose does. dotenvy has another syntax, and would expand the variables of Retrial's own environment.

use std::path::{Path, PathBuf};

use retrial_plan::Environment;

use crate::interpolation::{Interpolation, MAX_BYTES, Scope};
use crate::user_files::{NotText, decode_lossy, read_whole};

/// The syntax of an env file.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    Compose,
    /// That of `docker run --env-file`: no quotes, escapes or variables.
    Raw,
}

/// Reads a file that a scenario refers to. A program can read any of those itself, but not Retrial's `/proc/self/environ`,
/// whose size is 0.
pub(crate) fn read_referenced(file: &Path) -> Result<Vec<u8>, String> {
    match file.metadata().ok().filter(|found| found.is_file()).map(|found| found.len()) {
        Some(0) => Ok(Vec::new()),
        Some(_) => read_whole(file, MAX_BYTES, "a Compose file or an env file")
            .map_err(|it| it.to_string()),
        None => Err(format!("{} is not a file", file.display())),
    }
}

/// Returns the variables of several files. A later one can refer to those of an earlier one, and overrides them.
pub(crate) fn read_all(
    files: &[PathBuf],
    scope: Scope<'_>,
    interpolation: &mut Interpolation,
) -> Result<Environment, String> {
    let mut env = Environment::new();
    for file in files {
        read_into(&mut env, file, Format::Compose, scope, interpolation)?;
    }
    Ok(env)
}

/// Adds the variables of a file. A name without a value takes that of the scope, if it has one.
pub(crate) fn read_into(
    env: &mut Environment,
    file: &Path,
    format: Format,
    scope: Scope<'_>,
    interpolation: &mut Interpolation,
) -> Result<(), String> {
    // A comment may have any encoding.
    let text = decode_lossy(&read_referenced(file)?);
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let start = text.len() - rest.len();
        let line = || 1 + text[..start].matches('\n').count();
        let located = |why: String| format!("{}:{}: {why}", file.display(), line());
        let (first_line, next_lines) = rest.split_once('\n').unwrap_or((rest, ""));
        if first_line.starts_with('#') {
            rest = next_lines.trim_start();
            continue;
        }
        let not_text = || NotText { file: file.into(), line: line() }.to_string();
        let is_text = |text: &str| !text.contains(['\0', char::REPLACEMENT_CHARACTER]);
        let (name, value, after) = match format {
            Format::Compose => assignment(rest),
            Format::Raw => {
                raw_assignment(first_line).map(|(name, value)| (name, value, next_lines))
            }
        }
        .map_err(|why| if is_text(first_line) { located(why) } else { not_text() })?;
        let scope = [scope, &[&*env]].concat();
        let value = match value {
            Value::Inherited => interpolation.get(name, &scope),
            Value::Literal(text) => Some(text),
            Value::Template(text) => Some(interpolation.expand(&text, &scope).map_err(located)?),
        };
        if !value.as_deref().is_none_or(is_text) {
            return Err(not_text());
        }
        // Compose accepts a line without a name, such as a rule of `=`.
        env.extend(value.filter(|_| !name.is_empty()).map(|value| (name.to_owned(), value)));
        rest = after.trim_start();
    }
    Ok(())
}

enum Value {
    Inherited,
    Literal(String),
    Template(String),
}

fn raw_assignment(line: &str) -> Result<(&str, Value), String> {
    let line = line.strip_suffix('\r').unwrap_or(line);
    let (name, value) = match line.split_once('=') {
        Some((name, value)) => (name, Value::Literal(value.to_owned())),
        None => (line, Value::Inherited),
    };
    match name.is_empty() || name.contains([' ', '\t']) {
        true => Err("expected NAME=VALUE, without spaces in the name".into()),
        false => Ok((name, value)),
    }
}

/// Returns the name and the value with which a text begins, and the text after them.
fn assignment(text: &str) -> Result<(&str, Value, &str), String> {
    let is_blank = |letter: char| letter.is_whitespace() && letter != '\n';
    let exported = text.strip_prefix("export").filter(|rest| rest.starts_with(is_blank));
    let text = exported.map_or(text, |rest| rest.trim_start_matches(is_blank));
    let (name, rest) = text.split_at(text.find(['=', ':', '\n']).unwrap_or(text.len()));
    let name = name.trim_end();
    if !name.chars().all(|it| it.is_alphanumeric() || "_.-[]".contains(it)) {
        return Err(
            "expected NAME=VALUE, with letters, digits, `_`, `.` and `-` in the name".into()
        );
    }
    let Some(rest) = rest.strip_prefix(['=', ':']) else {
        return Ok((name, Value::Inherited, rest));
    };
    let rest = rest.trim_start_matches(is_blank);
    let Some(quote) = rest.chars().next().filter(|first| "'\"".contains(*first)) else {
        let (line, rest) = rest.split_once('\n').unwrap_or((rest, ""));
        let value = line.split_once(" #").map_or(line, |(value, _)| value);
        return Ok((name, Value::Template(value.trim_end().to_owned()), rest));
    };
    let (mut value, mut letters) = (String::new(), rest[1..].chars());
    loop {
        match letters.next().ok_or("the quote is not closed")? {
            letter if letter == quote => break,
            '\\' => match letters.next() {
                Some(letter) if letter == quote => value.push(quote),
                other => value.extend(['\\'].into_iter().chain(other)),
            },
            letter => value.push(letter),
        }
    }
    let value =
        if quote == '"' { Value::Template(unescape(&value)) } else { Value::Literal(value) };
    Ok((name, value, letters.as_str()))
}

/// Replaces the escapes of a value in double quotes. The result is still to be interpolated.
fn unescape(mut text: &str) -> String {
    const ESCAPES: [(char, &str); 10] = [
        ('a', "\x07"),
        ('b', "\x08"),
        ('f', "\x0c"),
        ('n', "\n"),
        ('r', "\r"),
        ('t', "\t"),
        ('v', "\x0b"),
        ('$', "$$"),
        ('"', "\""),
        ('\\', "\\"),
    ];
    let mut done = String::new();
    while let Some((before, after)) = text.split_once('\\') {
        done += before;
        let octal = after.strip_prefix('0').and_then(|digits| digits.get(..3));
        let octal = octal.filter(|digits| !digits.starts_with('+'));
        text = if let Some((_, meaning)) = ESCAPES.iter().find(|it| after.starts_with(it.0)) {
            done += meaning;
            &after[1..]
        } else if let Some(Ok(code)) = octal.map(|digits| u8::from_str_radix(digits, 8)) {
            done.push(code.into());
            &after[4..]
        } else {
            // Compose also drops the 0 of an octal escape that is invalid.
            done.push('\\');
            after.strip_prefix('0').unwrap_or(after)
        };
    }
    done + text
}
