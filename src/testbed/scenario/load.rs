//! Loads a scenario from a file's text and the `--set` overrides.

use std::{ops::RangeInclusive, path::Path, sync::Arc};

use retrial_plan::{CodeByName, Plan};

use super::exercise::Exercise;
use super::metadata::{Acceptance, Prediction, VERSION};
use super::problem::{Findings, Place, Problems, Source};
use super::stages::{Origin, plan};
use super::tree::{self, Entry, Table, Value};
use super::variants::{self, Variant};

/// The contents of one file: a plan, its metadata and its variants.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct Scenario {
    /// The `file` argument of [`Scenario::load`].
    pub file: String,
    pub title: String,
    pub summary: Option<String>,
    /// The sentence to remember, printed after the run.
    pub takeaway: Option<String>,
    /// The terms that the scenario teaches.
    pub teaches: Vec<String>,
    /// The common misconceptions that the scenario disproves.
    pub refutes: Vec<String>,
    pub predict: Option<Prediction>,
    pub exercise: Option<Exercise>,
    pub accepted: Vec<Acceptance>,
    /// The seeds of a sweep. A single run uses the plan's own seed.
    pub seeds: RangeInclusive<u64>,
    pub plan: Arc<Plan>,
    pub variants: Vec<Variant>,
}

impl Scenario {
    /// The maximum size of a scenario file, in bytes.
    pub const MAX_BYTES: usize = 1 << 20;

    /// True if it tells a story: it has a question or a conclusion.
    pub fn is_lesson(&self) -> bool {
        self.predict.is_some() || self.takeaway.is_some()
    }

    /// Loads the scenario `name` from `text`. Messages refer to the text as `file`. Each of the `overrides` is a
    /// `--set` argument: a dotted key and a TOML value or bare string, such as `producers.shop.config.acks=all`.
    ///
    /// # Errors
    /// Returns every error in the text and in the overrides, with its location.
    pub fn load(
        name: &str,
        file: &str,
        text: &str,
        overrides: &[String],
    ) -> Result<Scenario, Problems> {
        Scenario::load_with_code(name, file, text, overrides, &CodeByName::new())
    }

    /// Like [`Scenario::load`], for a test of the library. Some faults apply only to clients with code.
    ///
    /// # Errors
    /// Returns the same errors as [`Scenario::load`].
    pub fn load_with_code(
        name: &str,
        file: &str,
        text: &str,
        overrides: &[String],
        code: &CodeByName,
    ) -> Result<Scenario, Problems> {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut sources = vec![Source { shown: file.to_owned(), text: text.to_owned() }];
        let sets = overrides
            .iter()
            .map(|set| Source { shown: Source::OVERRIDE.into(), text: set.clone() });
        sources.extend(sets);
        load(name, &mut sources, code).map_err(|found| Problems::new(sources, found))
    }

    /// Loads a scenario from a file's bytes, which must be UTF-8.
    ///
    /// # Errors
    /// Returns the same errors as [`Scenario::load`].
    pub fn load_bytes(
        name: &str,
        file: &str,
        bytes: &[u8],
        overrides: &[String],
    ) -> Result<Scenario, Problems> {
        match std::str::from_utf8(bytes) {
            Ok(text) => Scenario::load(name, file, text, overrides),
            Err(error) => {
                let text = String::from_utf8_lossy(&bytes[..bytes.len().min(Scenario::MAX_BYTES)])
                    .into_owned();
                // The lossy text is identical to the file up to the first invalid byte.
                let valid = error.valid_up_to().min(text.len());
                let start = (0..=valid).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
                let place = Place { source: 0, start, end: start };
                let mut found = Findings::default();
                found
                    .add(place, "the file is not UTF-8: invalid byte here")
                    .help("save it as UTF-8; a byte-order mark and CRLF line endings are accepted");
                Err(Problems::new(vec![Source { shown: file.to_owned(), text }], found))
            }
        }
    }
}

fn load(name: &str, sources: &mut [Source], code: &CodeByName) -> Result<Scenario, Findings> {
    let mut found = Findings::default();
    let text = &sources[0].text;
    let start = Place { source: 0, start: 0, end: 0 };
    if text.len() > Scenario::MAX_BYTES {
        let most = Scenario::MAX_BYTES;
        let message = format!("the file is too large for a scenario: {most} bytes are allowed");
        sources[0].text.clear();
        found.add(start, message);
        return Err(found);
    }
    let mut root = tree::parse(0, text)?;
    if !has_known_version(&root, start, &mut found) {
        return Err(found);
    }
    let sets = overrides(sources, &mut found);
    variants::merge_checked(&mut root, &sets, &mut found);
    let directory = directory(&root, &sources[0].shown, &mut found);
    let origin = Origin { name, directory: Path::new(&directory), code };
    let base = plan(root.clone(), origin, &mut found);
    let mut variants = variants::all(&root, &sets, origin, &mut found);
    let Some((mut plan, about)) = base.filter(|_| found.problems.is_empty()) else {
        return Err(found);
    };
    let plans = variants.iter_mut().map(|variant| Arc::make_mut(&mut variant.plan));
    for plan in plans.chain([&mut plan]).filter(|plan| plan.has_programs()) {
        plan.folder.clone_from(&directory);
    }
    let seeds = about.seeds.map_or(plan.run.seed..=plan.run.seed, |seeds| seeds.0);
    about.exercise.as_ref().inspect(|exercise| exercise.validate(&root, &seeds, &mut found));
    if !found.problems.is_empty() {
        return Err(found);
    }
    Ok(Scenario {
        file: sources[0].shown.clone(),
        title: plan.title.clone(),
        summary: about.summary,
        takeaway: about.takeaway,
        teaches: about.teaches,
        refutes: about.refutes,
        predict: about.predict,
        exercise: about.exercise,
        accepted: about.accept,
        seeds,
        plan: Arc::new(plan),
        variants,
    })
}

/// Returns the directory of a scenario file, which contains its programs, samples and schemas.
fn directory(root: &Table, file: &str, found: &mut Findings) -> String {
    if let Some(Entry { node, .. }) = root.get("directory")
        && let Value::Text(named) = &node.value
    {
        // A scenario may come from anybody, so only its user can expose a directory to its programs.
        match below_current_directory(Path::new(named)) {
            Some(directory) => return directory,
            None => found
                .add(node.place, format!("there is no directory `{named}` in the current directory"))
                .help("run the command from where the file was written, or remove the key and put the file beside its programs"),
        };
    }
    let directory = Path::new(file).parent().filter(|directory| !directory.as_os_str().is_empty());
    directory.unwrap_or(Path::new(".")).to_string_lossy().into_owned()
}

/// Returns the relative path of a directory, if it is the current one or below it.
pub fn below_current_directory(directory: &Path) -> Option<String> {
    let whole = directory.canonicalize().ok().filter(|it| it.is_dir())?;
    let relative = whole.strip_prefix(Path::new(".").canonicalize().ok()?).ok()?.to_str()?;
    Some(if relative.is_empty() { "." } else { relative }.to_owned())
}

/// Checks the format version. Loading stops on a mismatch, because keys may mean something else in another version.
fn has_known_version(root: &Table, start: Place, found: &mut Findings) -> bool {
    let Some(Entry { node, .. }) = root.get("scenario") else {
        let message = "this is not a scenario: `scenario = 1` is missing";
        found.add(start, message).help("add `scenario = 1` as the first line");
        return false;
    };
    match &node.value {
        Value::Integer(version) if *version == VERSION => return true,
        Value::Integer(version) => {
            let message =
                format!("this build reads version {VERSION} of the format, not {version}");
            found.add(node.place, message);
        }
        other => found.wrong_type(node.place, "the format's version, 1", other),
    }
    false
}

/// Parses the `--set` arguments, which are the sources after the first.
fn overrides(sources: &mut [Source], found: &mut Findings) -> Vec<Table> {
    let mut trees = Vec::new();
    for (index, source) in sources.iter_mut().enumerate().skip(1) {
        match tree::parse_override(index, &source.text) {
            Some((tree, text)) => {
                source.text = text;
                trees.push(tree);
            }
            None => {
                let place = Place { source: index, start: 0, end: source.text.len() };
                found
                    .add(place, "expected a dotted key, `=` and a value")
                    .help("write it like --set producers.shop.config.acks=all");
            }
        }
    }
    trees
}
