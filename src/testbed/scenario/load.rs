//! Turns a file's text and the `--set` arguments into a scenario.

use std::{ops::RangeInclusive, path::Path, sync::Arc};

use retrial_plan::Plan;

use super::form::{Game, Prediction, VERSION};
use super::problem::{Findings, Place, Problems, Source};
use super::renamed::{Uses, Warning};
use super::stages::plan;
use super::tree::{self, Entry, Table, Value};
use super::variants::{self, Variant};

/// The content of one file: a plan, its description and its variants.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct Scenario {
    /// The `file` argument of [`Scenario::load`].
    pub file: String,
    pub title: String,
    pub summary: Option<String>,
    /// The sentence to remember, printed after the run.
    pub takeaway: Option<String>,
    /// Terms that the scenario explains.
    pub teaches: Vec<String>,
    /// Common beliefs that the scenario disproves.
    pub refutes: Vec<String>,
    pub predict: Option<Prediction>,
    pub game: Option<Game>,
    /// The seeds of a sweep. A single run uses the plan's own seed.
    pub seeds: RangeInclusive<u64>,
    pub plan: Arc<Plan>,
    pub variants: Vec<Variant>,
    /// The deprecated spellings that the file and the overrides use.
    pub warnings: Vec<Warning>,
}

impl Scenario {
    /// The largest size of a scenario file.
    pub const MAX_BYTES: usize = 1 << 20;

    /// Reads the scenario `name` from `text`, whose origin messages show as `file`. `overrides` are `--set` arguments:
    /// a dotted key, and a TOML value or plain text, such as `producers.shop.config.acks=all`.
    ///
    /// # Errors
    /// Returns every mistake in the text and in the arguments, with its place.
    pub fn load(
        name: &str,
        file: &str,
        text: &str,
        overrides: &[String],
    ) -> Result<Scenario, Problems> {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut sources = vec![Source { shown: file.to_owned(), text: text.to_owned() }];
        let sets = overrides
            .iter()
            .map(|set| Source { shown: Source::OVERRIDE.into(), text: set.clone() });
        sources.extend(sets);
        load(name, &mut sources).map_err(|found| Problems::new(sources, found))
    }

    /// Reads a scenario from a file's bytes, which must be UTF-8.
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
                // The lossy text equals the file up to its first wrong byte.
                let valid = error.valid_up_to().min(text.len());
                let start = (0..=valid).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
                let place = Place { source: 0, start, end: start };
                let mut found = Findings::default();
                found
                    .add(place, "the file is not UTF-8 from here on")
                    .help("save it as UTF-8; a byte-order mark and either line end are fine");
                Err(Problems::new(vec![Source { shown: file.to_owned(), text }], found))
            }
        }
    }
}

fn load(name: &str, sources: &mut [Source]) -> Result<Scenario, Findings> {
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
    let mut sets = overrides(sources, &mut found);
    let mut deprecated = Uses::default();
    for tree in sets.iter_mut().chain([&mut root]) {
        deprecated.respell(tree);
    }
    variants::lay_checked(&mut root, &sets, &mut found);
    let base = plan(root.clone(), name, &mut found);
    let mut variants = variants::all(&root, &sets, name, &mut found);
    let Some((mut plan, about)) = base.filter(|_| found.problems.is_empty()) else {
        return Err(found);
    };
    let folder = folder(&sources[0].shown);
    let plans = variants.iter_mut().map(|variant| Arc::make_mut(&mut variant.plan));
    for plan in plans.chain([&mut plan]).filter(|plan| plan.has_programs()) {
        plan.folder.clone_from(&folder);
    }
    let seed = plan.run.seed;
    Ok(Scenario {
        file: sources[0].shown.clone(),
        title: plan.title.clone(),
        summary: about.summary,
        takeaway: about.takeaway,
        teaches: about.teaches,
        refutes: about.refutes,
        predict: about.predict,
        game: about.game,
        seeds: about.seeds.map_or(seed..=seed, |seeds| seeds.0),
        plan: Arc::new(plan),
        variants,
        warnings: deprecated.into_warnings(sources),
    })
}

/// Returns the folder of a file, where its programs are.
fn folder(file: &str) -> String {
    let folder = Path::new(file).parent().filter(|folder| !folder.as_os_str().is_empty());
    folder.unwrap_or(Path::new(".")).to_string_lossy().into_owned()
}

/// Checks the format's version. Loading stops at another version, because its keys may have other meanings.
fn has_known_version(root: &Table, start: Place, found: &mut Findings) -> bool {
    let Some(Entry { node, .. }) = root.get("scenario") else {
        let message = "this is not a scenario: it does not begin with `scenario = 1`";
        found.add(start, message).help("write `scenario = 1` in the first line");
        return false;
    };
    match &node.value {
        Value::Integer(version) if *version == VERSION => return true,
        Value::Integer(version) => {
            let message =
                format!("this build reads version {VERSION} of the format, not {version}");
            found.add(node.place, message);
        }
        other => found.wrong_kind(node.place, "the format's version, 1", other),
    }
    false
}

/// Parses the `--set` arguments. A value that is not valid TOML becomes text.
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
