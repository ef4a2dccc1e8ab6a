//! Each served API has one handler file, whose first line states the API and the versions that it accepts.

use super::{Source, Violation, assert_none, source};

const DIRECTORY: &str = "src/kafka/broker/api/";
/// Files in that directory that are not handlers.
const OTHERS: [&str; 11] = [
    "mod",
    "call",
    "config_resources",
    "current_leader",
    "nodes",
    "operations",
    "prelude",
    "response",
    "services",
    "shares",
    "table",
];

/// `OffsetFetch` -> `offset_fetch`.
fn file_name(api: &str) -> String {
    let mut name = String::new();
    for (index, letter) in api.chars().enumerate() {
        if index > 0 && letter.is_uppercase() {
            name.push('_');
        }
        name.extend(letter.to_lowercase());
    }
    name
}

/// Returns the text between the first `start` and the next `end`.
fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    let rest = text.split_once(start)?.1;
    Some(rest.split_once(end)?.0.trim())
}

fn handler_rule(source: &Source) -> Vec<Violation> {
    let name = source.path.trim_start_matches(DIRECTORY).trim_end_matches(".rs");
    let opening = between(&source.text, "//! ", ":").unwrap_or_default();
    let Some((api, versions)) = opening.split_once(", ") else {
        return vec![source.violation(1, "a handler's first line must state its API and versions")];
    };
    let min = between(&source.text, "VersionRange { min: ", ",").unwrap_or_default();
    let max = between(&source.text, ", max: ", " }").unwrap_or_default();
    let range = if min == max { min.to_owned() } else { format!("{min} to {max}") };
    let mut violations = Vec::new();
    if file_name(api) != name {
        violations.push(
            source.violation(1, &format!("the handler of {api} belongs in {}", file_name(api))),
        );
    }
    if versions != range {
        violations
            .push(source.violation(1, &format!("documents versions {versions}, accepts {range}")));
    }
    violations
}

#[test]
fn every_served_api_has_one_handler_file_that_states_its_versions() {
    let files: Vec<_> =
        source::all().into_iter().filter(|file| file.path.starts_with(DIRECTORY)).collect();
    let stem = |file: &Source| file.path[DIRECTORY.len()..].trim_end_matches(".rs").to_owned();
    let handlers = || files.iter().filter(|file| !OTHERS.contains(&&*stem(file)));
    assert_none(&handlers().flat_map(handler_rule).collect::<Vec<_>>());
    let table = files.iter().find(|file| stem(file) == "table").expect("the table is there");
    let rows =
        table.lines_outside_tests().filter_map(|(_, line)| between(line, "api(ApiKey::", ","));
    let mut served: Vec<_> = rows.map(file_name).collect();
    served.sort();
    let named: Vec<_> = handlers().map(stem).collect();
    assert_eq!(named, served);
}

#[test]
fn a_wrong_handler_heading_is_detected() {
    let path = format!("{DIRECTORY}offset_fetch.rs");
    let text = |opening: &str| {
        format!(
            "//! {opening}: x\nconst VERSIONS: VersionRange = VersionRange {{ min: 1, max: 9 }};"
        )
    };
    let violations = |opening: &str| handler_rule(&Source::new(&path, &text(opening))).len();
    assert_eq!(violations("OffsetFetch, 1 to 9"), 0);
    assert_eq!(violations("OffsetFetch, 1 to 8"), 1);
    assert_eq!(violations("OffsetCommit, 1 to 9"), 1);
    assert_eq!(violations("Offsets"), 1);
}
