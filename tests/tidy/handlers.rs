//! Each served API has one handler file, whose first line states the API and the versions that it accepts.

use super::{Breach, Source, assert_none, source};

const FOLDER: &str = "src/kafka/broker/api/";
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

fn handler_rule(source: &Source) -> Vec<Breach> {
    let name = source.path.trim_start_matches(FOLDER).trim_end_matches(".rs");
    let opening = between(&source.text, "//! ", ":").unwrap_or_default();
    let Some((api, versions)) = opening.split_once(", ") else {
        return vec![source.breach(1, "a handler's first line must state its API and versions")];
    };
    let min = between(&source.text, "VersionRange { min: ", ",").unwrap_or_default();
    let max = between(&source.text, ", max: ", " }").unwrap_or_default();
    let range = if min == max { min.to_owned() } else { format!("{min} to {max}") };
    let mut breaches = Vec::new();
    if file_name(api) != name {
        breaches
            .push(source.breach(1, &format!("the handler of {api} belongs in {}", file_name(api))));
    }
    if versions != range {
        breaches.push(source.breach(1, &format!("documents versions {versions}, accepts {range}")));
    }
    breaches
}

#[test]
fn every_served_api_has_one_handler_file_that_tells_its_versions() {
    let files: Vec<_> =
        source::all().into_iter().filter(|file| file.path.starts_with(FOLDER)).collect();
    let stem = |file: &Source| file.path[FOLDER.len()..].trim_end_matches(".rs").to_owned();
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
fn a_breach_of_the_rule_of_handlers_is_seen() {
    let path = format!("{FOLDER}offset_fetch.rs");
    let text = |opening: &str| {
        format!(
            "//! {opening}: x\nconst VERSIONS: VersionRange = VersionRange {{ min: 1, max: 9 }};"
        )
    };
    let breaches = |opening: &str| handler_rule(&Source::new(&path, &text(opening))).len();
    assert_eq!(breaches("OffsetFetch, 1 to 9"), 0);
    assert_eq!(breaches("OffsetFetch, 1 to 8"), 1);
    assert_eq!(breaches("OffsetCommit, 1 to 9"), 1);
    assert_eq!(breaches("Offsets"), 1);
}
