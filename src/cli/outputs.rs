//! Checks and creates the output files that the command line names.
//!
//! A forgotten argument is enough to name the wrong file: `run --junit *.toml` takes the first scenario as the report.
//! Which files a program reads cannot be known. So a file with contents is replaced only if it begins as Retrial begins that
//! very kind of file.

use std::path::{self, Path, PathBuf};
use std::{fs, os::unix::fs::MetadataExt};

use anyhow::{Context, bail};

use super::{scenarios, secrets};

/// The number of bytes that show what a file is.
const HEAD_BYTES: usize = 256;

/// A kind of file that Retrial writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind<'t> {
    Trace,
    Junit,
    Page,
    Manual,
    /// A file that has the [`header`] of this command.
    Toml(&'t str),
}

impl<'t> Kind<'t> {
    fn of(text: &'t str) -> Option<Self> {
        let head = retrial_plan::truncated(text, HEAD_BYTES);
        let signatures = [
            (Kind::Trace, r#"{"retrial-trace":"#, ""),
            (Kind::Junit, "<?xml", r#"<testsuites name="retrial""#),
            (Kind::Page, "<!doctype html>", r#"name="generator" content="Retrial""#),
            (Kind::Manual, ".", "Retrial Manual"),
        ];
        let command = head.split('`').nth(1).and_then(|it| it.strip_prefix("retrial "));
        let signed = signatures.iter().find(|it| head.starts_with(it.1) && head.contains(it.2));
        signed.map(|it| it.0).or(command.filter(|it| head.starts_with(&header(it))).map(Kind::Toml))
    }
}

/// Returns the first line of a TOML file that this command may replace.
pub(super) fn header(command: &str) -> String {
    format!("# Written by `retrial {command}`, which may overwrite it.\n")
}

/// Checks the files of reports, each given with its flag, without touching them.
///
/// # Errors
/// Fails if one is an input, is given for two flags, or exists and is not an earlier report of its flag.
pub(super) fn check(reports: &[(&str, Option<&Path>)], inputs: &[PathBuf]) -> anyhow::Result<()> {
    let given = reports.iter().filter_map(|(flag, file)| Some((*flag, (*file)?)));
    let given: Vec<(&str, &Path)> = given.collect();
    for (index, &(flag, file)) in given.iter().enumerate() {
        check_is_no_input(flag, file, inputs)?;
        if let Some((other, _)) = given[..index].iter().find(|(_, other)| is_same(file, other)) {
            bail!("{other} and {flag} would both write {}", file.display());
        }
        let kind = match flag {
            "--trace" => Some(Kind::Trace),
            "--junit" => Some(Kind::Junit),
            "--html" => Some(Kind::Page),
            _ => None,
        };
        check_is_replaceable(file, kind).context(flag.to_owned())?;
    }
    Ok(())
}

/// Fails if the file has contents that are not of this kind.
pub(super) fn check_is_replaceable(file: &Path, kind: Option<Kind>) -> anyhow::Result<()> {
    // The shell may have redirected a stream to a regular file.
    let is_stream = ["/dev/stdout", "/dev/stderr"].map(Path::new).contains(&file);
    if is_stream || !fs::metadata(file).is_ok_and(|it| it.is_file() && it.len() > 0) {
        return Ok(());
    }
    let head = retrial_scenario::read_head(file, HEAD_BYTES as u64)?;
    if kind.is_none() || Kind::of(&String::from_utf8_lossy(&head)) != kind {
        bail!(
            "{} is not overwritten, because it is not an earlier result of this kind\n  \
             = help: choose another path, or remove the file",
            file.display()
        );
    }
    Ok(())
}

/// Fails if the output `file` of `flag` is one of the `inputs`, under any name.
pub(super) fn check_is_no_input(flag: &str, file: &Path, inputs: &[PathBuf]) -> anyhow::Result<()> {
    match inputs.iter().find(|input| is_same(file, input)) {
        Some(input) => {
            bail!("{flag} {} would overwrite the input {}", file.display(), input.display())
        }
        None => Ok(()),
    }
}

/// Writes a file without secrets, and first creates its directory if that is missing.
///
/// # Errors
/// Fails if that would replace anything but a file of the same kind as `text`.
pub(super) fn write(file: &Path, text: &str) -> anyhow::Result<()> {
    prepare(file, Kind::of(text))?;
    scenarios::write(file, &secrets::mask_file(text))
}

fn prepare(file: &Path, kind: Option<Kind>) -> anyhow::Result<()> {
    // This comes first, because `new/../app.py` exists only once `new` does.
    if let Some(dir) = file.parent() {
        fs::create_dir_all(dir).with_context(|| format!("failed to create {}", dir.display()))?;
    }
    check_is_replaceable(file, kind)
}

/// Fails if a file of this kind could not be written. What an earlier run has left there stays until it is replaced.
#[allow(clippy::disallowed_methods, reason = "the user's files, outside any trial")]
pub(super) fn check_is_writable(file: &Path, kind: Kind) -> anyhow::Result<()> {
    prepare(file, Some(kind))?;
    let probe = match fs::metadata(file) {
        // Opening a pipe would wait for its reader, and closing it would end that.
        Ok(found) if !found.is_file() && !found.is_dir() => return Ok(()),
        Ok(_) => fs::File::options().write(true).open(file),
        Err(_) => tempfile::tempfile_in(file.with_file_name(".")),
    };
    probe.map(drop).with_context(|| format!("failed to write {}", file.display()))
}

/// True if both paths name one regular file, which need not exist yet. Devices such as `/dev/null` can be shared.
fn is_same(one: &Path, other: &Path) -> bool {
    match (fs::metadata(one), fs::metadata(other)) {
        (Ok(one), Ok(other)) => {
            one.is_file() && (one.dev(), one.ino()) == (other.dev(), other.ino())
        }
        _ => path::absolute(one).is_ok_and(|one| path::absolute(other).is_ok_and(|it| it == one)),
    }
}
