//! Reads the mutants from the files in `bugs/`, and inserts them into the text of their source files.

use std::{collections::BTreeMap, fs, ops::Range, path::Path};

use serde::Deserialize;

/// A mutant: a deliberate bug of the kind that real brokers and clients have had.
///
/// Without `when`, `right` and `wrong` are expressions without side effects whose values can be compared, and the
/// mutant counts as reached if they differ. With `when` they may be statements, and the mutant is reached if `when`
/// holds.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mutant {
    /// The key of its table.
    #[serde(skip)]
    pub name: String,
    /// One sentence: which component does what wrongly.
    pub description: String,
    /// The source file, relative to `src/kafka`.
    pub file: String,
    /// An anchor that occurs exactly once in the file. `right` is then the first match at or after its start.
    pub after: Option<String>,
    /// The original code. Line breaks and indentation are ignored.
    pub right: String,
    /// The code that runs in its place.
    pub wrong: String,
    /// A condition without side effects. It must hold whenever `wrong` would behave differently from `right`.
    pub when: Option<String>,
    /// The causes that count as a correct diagnosis.
    #[serde(default)]
    pub causes: Vec<String>,
}

/// Returns the mutants of all files in `dir`, in the order of the files and then of their tables.
///
/// # Errors
/// Names the file that cannot be read, or a name that two mutants have.
pub fn load_mutants(dir: &Path) -> Result<Vec<Mutant>, String> {
    let entries = fs::read_dir(dir).map_err(|error| format!("{}: {error}", dir.display()))?;
    let mut files: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    files.sort();
    let mut mutants: Vec<Mutant> = Vec::new();
    for file in files {
        let text = fs::read_to_string(&file).map_err(|error| error.to_string());
        let tables: BTreeMap<toml::Spanned<String>, Mutant> = text
            .and_then(|text| toml::from_str(&text).map_err(|error| error.to_string()))
            .map_err(|error| format!("{}: {error}", file.display()))?;
        let mut tables = Vec::from_iter(tables);
        tables.sort_by_key(|(name, _)| name.span().start);
        for (name, mutant) in tables {
            let name = name.into_inner();
            if mutants.iter().any(|known| known.name == name) {
                return Err(format!("{}: another mutant is called `{name}`", file.display()));
            }
            mutants.push(Mutant { name, ..mutant });
        }
    }
    Ok(mutants)
}

/// Returns the text of a source file with these mutants inserted, each guarded by the run-time switch.
///
/// # Errors
/// Names a mutant whose code is not in the text, occurs several times, or overlaps that of another mutant.
pub fn mutate(text: &str, mutants: &[&Mutant]) -> Result<String, String> {
    let mut places = Vec::new();
    for mutant in mutants {
        let place = mutant.place(text);
        places.push((
            place.map_err(|why| format!("{}: {} {why}", mutant.name, mutant.file))?,
            mutant,
        ));
    }
    places.sort_by_key(|(place, _)| place.start);
    let mut mutated = String::new();
    let mut done = 0;
    for (place, mutant) in places {
        if place.start < done {
            return Err(format!("{}: its code overlaps with that of another mutant", mutant.name));
        }
        mutated.push_str(&text[done..place.start]);
        mutated.push_str(&mutant.switched(&text[place.clone()]));
        done = place.end;
    }
    Ok(mutated + &text[done..])
}

impl Mutant {
    fn place(&self, text: &str) -> Result<Range<usize>, String> {
        let wanted = self.after.as_ref().unwrap_or(&self.right);
        let found = occurrences(text, wanted);
        let [first] = &found[..] else {
            return Err(format!("has `{wanted}` {} times, not once", found.len()));
        };
        let place = occurrences(text, &self.right).into_iter().find(|it| it.start >= first.start);
        place.ok_or_else(|| format!("has no `{}` after `{wanted}`", self.right))
    }

    fn switched(&self, right: &str) -> String {
        let Mutant { name, wrong, .. } = self;
        match &self.when {
            None => format!("::retrial_types::mutants::choose({name:?}, {right}, {wrong})"),
            Some(when) => format!(
                "if ({when}) && ::retrial_types::mutants::is_enabled({name:?}) {{ {wrong} }} else {{ {right} }}"
            ),
        }
    }
}

/// Returns the ranges at which `wanted` occurs in the text, ignoring white space.
fn occurrences(text: &str, wanted: &str) -> Vec<Range<usize>> {
    let wanted: Vec<u8> = wanted.bytes().filter(|byte| !byte.is_ascii_whitespace()).collect();
    let (offsets, bytes): (Vec<usize>, Vec<u8>) =
        text.bytes().enumerate().filter(|(_, byte)| !byte.is_ascii_whitespace()).unzip();
    if wanted.is_empty() {
        return Vec::new();
    }
    let starts = bytes.windows(wanted.len()).enumerate().filter(|(_, window)| *window == wanted);
    starts.map(|(start, _)| offsets[start]..offsets[start + wanted.len() - 1] + 1).collect()
}
