//! Finds and loads scenario files. All files are validated, and all their problems reported, before any trial runs.

use std::io;
use std::path::{Path, PathBuf};
use std::{fs, sync::Arc};

use anyhow::{Context, anyhow, bail};
use retrial_plan::Plan;
use retrial_report::Origin;
use retrial_scenario::{Problems, Scenario, read_head};

use super::{lessons, streams::Streams};

/// The suffix of scenario files; other files in a directory are ignored.
pub(super) const SUFFIX: &str = ".scenario.toml";

/// The first line of the file that a failed discovery leaves.
pub(super) const DRAFT_HEADER: &str =
    "# A draft by `retrial check`, which overwrites it as long as it has this line.\n";

/// A scenario and its file.
pub(super) struct Loaded {
    pub origin: Origin,
    pub scenario: Scenario,
}

/// Creates or replaces a file, whole or not at all.
pub(super) fn write(file: &Path, text: &str) -> anyhow::Result<()> {
    retrial_scenario::replace_file(file, text.as_bytes())
        .with_context(|| format!("failed to write {}", file.display()))
}

/// Writes a scenario file, unless it could not be loaded again.
pub(super) fn save(file: &Path, text: &str) -> anyhow::Result<()> {
    Scenario::load("scenario", &file.display().to_string(), text, &[])
        .map_err(|problems| anyhow!("\n{problems}"))
        .context("the file is unchanged, because it would be invalid. Keep a contract in tables that begin with [contract")?;
    write(file, text)
}

/// Fails unless a discovered scenario may be written to this file. `help` says what to do if that exists, and is no draft.
pub(super) fn check_new(file: &Path, help: &str) -> anyhow::Result<()> {
    let head = || read_head(file, DRAFT_HEADER.len() as u64);
    if file.exists() && !head().is_ok_and(|head| head == DRAFT_HEADER.as_bytes()) {
        bail!("{}: the file exists, and is not overwritten\n  = help: {help}", file.display());
    }
    if file.parent().is_some_and(|dir| !["", "."].map(Path::new).contains(&dir)) {
        bail!("--write must be in the current directory, because the program runs there");
    }
    Ok(())
}

/// Returns the given files and the scenario files below the given directories, sorted by name in each directory.
pub(super) fn files(paths: &[PathBuf]) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for path in paths {
        if path.is_dir() {
            let before = files.len();
            collect(path, &mut files)?;
            if files.len() == before {
                bail!("no *{SUFFIX} file in {}", path.display());
            }
        } else if lessons::is_directory(path) {
            files.extend(lessons::ALL.iter().map(|it| PathBuf::from(it.name)));
        } else {
            files.push(path.clone());
        }
    }
    Ok(files)
}

fn entries(dir: &Path) -> io::Result<Vec<(PathBuf, fs::FileType)>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        entries.push((entry.path(), entry.file_type()?));
    }
    Ok(entries)
}

fn collect(dir: &Path, files: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    let mut entries = entries(dir).with_context(|| format!("failed to list {}", dir.display()))?;
    entries.sort_by(|(one, _), (two, _)| one.cmp(two));
    for (path, kind) in entries {
        // Symbolic links to directories are not followed, because they may form a cycle.
        // Findings fail by design, so they run only if their directory is named. Those of `cargo test` are in Cargo's target directory.
        let has_findings =
            || path.ends_with(super::results::ROOT) || path.join("CACHEDIR.TAG").exists();
        if kind.is_dir() && !has_findings() {
            collect(&path, files)?;
        } else if !path.is_dir() && path.to_string_lossy().ends_with(SUFFIX) {
            files.push(path);
        }
    }
    Ok(())
}

/// Returns the scenario's name in reports: the file name without its suffix.
pub(super) fn name(file: &Path) -> String {
    let name = file.file_name().unwrap_or(file.as_os_str()).to_string_lossy();
    lessons::find(file).map_or(without_suffix(&name), |it| it.name).to_owned()
}

pub(super) fn without_suffix(file: &str) -> &str {
    file.strip_suffix(SUFFIX).or_else(|| file.strip_suffix(".toml")).unwrap_or(file)
}

/// Reads a scenario file, or the lesson of that name.
pub(super) fn source(file: &Path) -> anyhow::Result<Vec<u8>> {
    if let Some(lesson) = lessons::find(file) {
        return Ok(lesson.text.into());
    }
    if !file.exists()
        && let Some(lesson) = lessons::find(name(file).as_ref())
    {
        bail!(
            "failed to read {}: no such file\n  = help: the lesson that comes with Retrial is named {}",
            file.display(),
            lesson.name
        );
    }
    // One extra byte lets the loader detect that the file is too large.
    Ok(read_head(file, Scenario::MAX_BYTES as u64 + 1)?)
}

/// Loads one file. The outer error is an I/O error; the inner one lists the problems in the file.
pub(super) fn load_one(
    file: &Path,
    overrides: &[String],
) -> anyhow::Result<Result<Scenario, Problems>> {
    let shown = file.display().to_string();
    let bytes = source(file)?;
    Ok(Scenario::load_bytes(&name(file), &shown, &bytes, overrides))
}

/// Loads every file that [`files`] finds. The inner error lists the problems in all of them.
pub(super) fn load(
    paths: &[PathBuf],
    overrides: &[String],
) -> anyhow::Result<Result<Vec<Loaded>, Vec<Problems>>> {
    let mut loaded = Vec::new();
    let mut problems = Vec::new();
    for file in files(paths)? {
        match load_one(&file, overrides)? {
            Ok(scenario) => {
                let variants = scenario.variants.len();
                let file = file.display().to_string();
                let origin =
                    Origin { file, overrides: overrides.to_vec(), variants, env: Vec::new() };
                loaded.push(Loaded { origin, scenario });
            }
            Err(found) => problems.push(found),
        }
    }
    Ok(if problems.is_empty() { Ok(loaded) } else { Err(problems) })
}

/// Prints the problems to standard error, in the style of rustc.
pub(super) fn print_problems(problems: &[Problems], streams: &mut Streams) -> io::Result<()> {
    let texts: Vec<String> = problems.iter().map(Problems::coloured).collect();
    streams.eprint(&texts.join("\n"))
}

/// Returns the plan of a variant, or of the scenario itself.
pub(super) fn plan_of<'s>(
    scenario: &'s Scenario,
    variant: Option<&str>,
) -> anyhow::Result<&'s Arc<Plan>> {
    let Some(id) = variant else { return Ok(&scenario.plan) };
    let found = scenario.variants.iter().find(|variant| variant.id == id);
    Ok(&found.with_context(|| format!("no variant `{id}`"))?.plan)
}

/// Loads the plan of a file or of one of its variants. Problems in the file become the error.
pub(super) fn load_plan(
    file: &Path,
    overrides: &[String],
    variant: Option<&str>,
    streams: &Streams,
) -> anyhow::Result<Arc<Plan>> {
    let scenario = load_one(file, overrides)?.map_err(|problems| anyhow!("\n{problems}"))?;
    let mut plan = Arc::clone(plan_of(&scenario, variant)?);
    streams.consent.admit(&mut plan)?;
    Ok(plan)
}

/// Returns the scenario's summary, or the variant's own description, because the summary may not hold for a variant.
pub(super) fn description<'s>(scenario: &'s Scenario, variant: Option<&str>) -> Option<&'s str> {
    let Some(id) = variant else { return scenario.summary.as_deref() };
    scenario.variants.iter().find(|one| one.id == id)?.say.as_deref()
}
