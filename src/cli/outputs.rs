//! Checks and creates the output files that the command line names.
//!
//! A forgotten argument is enough to name the wrong file: `run --junit *.toml` takes the first scenario as the report.

use std::path::{self, Path, PathBuf};
use std::{fs, os::unix::fs::MetadataExt};

use anyhow::{Context, bail};

use super::scenarios;

/// Checks the files of reports, each given with its flag, without touching them.
///
/// # Errors
/// Fails if one is an input, is named like a scenario file, or is given for two flags.
pub(super) fn check(reports: &[(&str, Option<&Path>)], inputs: &[PathBuf]) -> anyhow::Result<()> {
    let given = reports.iter().filter_map(|(flag, file)| Some((*flag, (*file)?)));
    let given: Vec<(&str, &Path)> = given.collect();
    for (index, &(flag, file)) in given.iter().enumerate() {
        check_is_no_input(flag, file, inputs)?;
        let shown = file.display();
        if is_toml(file) || fs::canonicalize(file).is_ok_and(|target| is_toml(&target)) {
            bail!("{flag} {shown}: a .toml file may be a scenario, so it is not overwritten");
        }
        if let Some((other, _)) = given[..index].iter().find(|(_, other)| is_same(file, other)) {
            bail!("{other} and {flag} would both write {shown}");
        }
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

/// Writes a file, and first creates its directory if that is missing.
pub(super) fn write(file: &Path, text: &str) -> anyhow::Result<()> {
    if let Some(dir) = file.parent() {
        fs::create_dir_all(dir).with_context(|| format!("failed to create {}", dir.display()))?;
    }
    scenarios::write(file, text)
}

/// Checks that a file can be written, and removes what an earlier run has left there. No empty file remains, which a
/// program would find in its directory.
pub(super) fn clear(file: &Path) -> anyhow::Result<()> {
    write(file, "")?;
    if fs::symlink_metadata(file).is_ok_and(|found| found.is_file()) {
        // The file may be writable although its directory is not.
        let _ = fs::remove_file(file);
    }
    Ok(())
}

fn is_toml(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("toml"))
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
