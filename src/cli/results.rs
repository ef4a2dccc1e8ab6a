//! The output directory, which gets all that a command writes without being given a file name.
//!
//! A manifest lists the files that Retrial wrote there, with their hashes. Only a file that still matches is ever replaced or
//! removed, so `--out` can name any directory, and an edited finding is safe.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{self, Path, PathBuf};

use anyhow::{Context, bail};
use retrial_plan::Plan;
use retrial_report::quoted;
use retrial_scenario::below_current_directory;
use xxhash_rust::xxh3::xxh3_64;

use super::{scenarios, secrets, variables::Given};

/// The default output directory, in the current one.
pub(super) const ROOT: &str = "retrial-out";
/// The report of a check.
pub(super) const JSON: &str = "report.json";
const MANIFEST: &str = ".retrial";

/// A directory that exists and is writable.
pub(super) struct Results(PathBuf);

#[allow(clippy::disallowed_methods, reason = "the user's files, outside any trial")]
impl Results {
    /// Creates the directory that `--out` names.
    pub(super) fn at(directory: &Path) -> anyhow::Result<Results> {
        let results = Results(directory.to_owned());
        fs::create_dir_all(directory)
            .and_then(|()| tempfile::tempfile_in(directory))
            .with_context(|| {
                format!("failed to write to the output directory {}", directory.display())
            })?;
        let ignore = Path::new(ROOT).join(".gitignore");
        if directory.starts_with(ROOT) && !ignore.exists() {
            scenarios::write(&ignore, "*\n")?;
        }
        Ok(results)
    }

    /// Creates `retrial-out/NAME` or, in a read-only checkout, a temporary directory that is kept.
    pub(super) fn named(name: &str) -> anyhow::Result<Results> {
        Results::at(&Path::new(ROOT).join(file_stem(name))).or_else(|_| {
            // The results have the programs' logs, which are not for other users.
            let private = fs::Permissions::from_mode(0o700);
            let temporary =
                tempfile::Builder::new().prefix("retrial-out-").permissions(private).tempdir();
            Results::at(&temporary.context("no directory for the results is writable")?.keep())
        })
    }

    /// Removes what [`Results::named`] has created, as far as it holds nothing else.
    pub(super) fn remove(name: &str, inputs: &[PathBuf]) {
        let results = Results(Path::new(ROOT).join(file_stem(name)));
        results.clear(inputs);
        if fs::remove_dir(&results.0).is_ok() && fs::read_dir(ROOT).is_ok_and(|it| it.count() == 1)
        {
            let _ = fs::remove_file(Path::new(ROOT).join(".gitignore"))
                .and_then(|()| fs::remove_dir(ROOT));
        }
    }

    /// Removes the results of earlier runs, except the inputs of this one.
    pub(super) fn clear(&self, inputs: &[PathBuf]) {
        let inputs: Vec<_> = inputs.iter().map(|it| it.canonicalize().ok()).collect();
        for file in fs::read_dir(&self.0).into_iter().flatten().flatten().map(|it| it.path()) {
            if self.is_own(&file) && !inputs.contains(&file.canonicalize().ok()) {
                // A file that remains is treated as the user's from now on.
                let _ = fs::remove_file(file);
            }
        }
        let _ = fs::remove_file(self.0.join(MANIFEST));
    }

    /// Returns the path for a file with a fixed name.
    ///
    /// # Errors
    /// Fails if a file of the user has that name.
    pub(super) fn path(&self, name: &str) -> anyhow::Result<PathBuf> {
        let file = self.0.join(name);
        if file.symlink_metadata().is_ok() && !self.is_own(&file) {
            bail!(
                "{} is not a result of Retrial, so it is not overwritten\n  = help: remove it, or pass another --out",
                file.display()
            );
        }
        Ok(file)
    }

    /// Returns a path that no file has yet, from the words of a title.
    pub(super) fn new_path(&self, title: &str, extension: &str) -> PathBuf {
        let suffixes = [String::new()].into_iter().chain((2..).map(|it| format!("-{it}")));
        let mut files =
            suffixes.map(|it| self.0.join(format!("{}{it}.{extension}", file_stem(title))));
        files.find(|it| it.symlink_metadata().is_err()).expect("there are numbers without end")
    }

    /// Writes a file whose path comes from this directory, without secrets.
    pub(super) fn write(&self, file: &Path, text: &str) -> anyhow::Result<()> {
        let text = secrets::mask_file(text);
        let manifest = self.manifest() + &entry(file, text.as_bytes()) + "\n";
        // The manifest comes first, or a failure between the two would leave a file that looks like the user's.
        scenarios::write(&self.0.join(MANIFEST), &manifest)?;
        scenarios::write(file, &text)
    }

    /// Without a manifest, every file is the user's.
    fn manifest(&self) -> String {
        fs::read_to_string(self.0.join(MANIFEST)).unwrap_or_default()
    }

    fn is_own(&self, file: &Path) -> bool {
        let manifest = self.manifest();
        // The name comes first, so that no unrelated file is read.
        let mut entries =
            manifest.lines().filter(|it| it.split_once(' ').is_some_and(|it| file.ends_with(it.1)));
        entries.any(|listed| fs::read(file).is_ok_and(|bytes| entry(file, &bytes) == listed))
    }
}

fn entry(file: &Path, bytes: &[u8]) -> String {
    format!("{:016x} {}", xxh3_64(bytes), file.file_name().unwrap_or_default().display())
}

/// Returns the words of a title, joined by hyphens, and short enough for a file name.
pub(super) fn file_stem(title: &str) -> String {
    const MAX_BYTES: usize = 160;
    let words =
        title.split(|it: char| !it.is_alphanumeric() && it != '_').filter(|it| !it.is_empty());
    let stem = words.collect::<Vec<_>>().join("-");
    stem.char_indices().take_while(|it| it.0 < MAX_BYTES).map(|it| it.1).collect()
}

/// The directory of a scenario's programs, for a file that is written somewhere else.
pub(super) struct Programs(Option<PathBuf>);

impl Programs {
    pub(super) fn of(plan: &Plan) -> Programs {
        Programs(plan.has_programs().then(|| plan.folder.clone().into()))
    }

    pub(super) fn here() -> Programs {
        Programs(Some(".".into()))
    }

    /// Adds the key `directory` to a scenario that Retrial has generated.
    pub(super) fn add_to(&self, scenario: &str) -> String {
        let Some(directory) = &self.0 else { return scenario.to_owned() };
        // A JSON string is also a TOML string.
        let directory =
            serde_json::Value::from(below_current_directory(directory).unwrap_or(".".into()));
        let comments = scenario.split_inclusive('\n').take_while(|it| it.starts_with('#'));
        let (comments, keys) = scenario.split_at(comments.map(str::len).sum());
        format!("{comments}directory = {directory}\n{keys}")
    }

    /// Returns the shell command that runs such a file.
    pub(super) fn command(&self, file: &Path, given: &Given) -> String {
        let shown = |path: &Path| quoted(&path.display().to_string()).to_string();
        let flags = if self.0.is_some() { given.flags() } else { String::new() };
        match self.0.as_ref().filter(|it| below_current_directory(it).is_none()) {
            None => format!("retrial run {}{flags}", shown(file)),
            Some(directory) => {
                format!(
                    "env -C {} retrial run {}{flags}",
                    shown(directory),
                    shown(&path::absolute(file).unwrap_or(file.into()))
                )
            }
        }
    }
}
