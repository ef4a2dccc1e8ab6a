//! Guesses the names of topics from a project's files.
//!
//! kafka-go looks a topic up in the list of all, so one that is missing never appears in a request. Such a program gets
//! every topic that its project mentions, and keeps those that it uses.
#![allow(clippy::disallowed_methods, reason = "these are the user's files")]

use std::{collections::VecDeque, fs, path::PathBuf};

use retrial_types::SortedMap;

use super::project::read;

const MAX_NAMES: usize = 100;
const MAX_ENTRIES: usize = 5_000;
const SOURCES: [&str; 5] = ["go", "py", "js", "ts", "java"];
const SETTINGS: [&str; 9] =
    ["yaml", "yml", "toml", "env", "ini", "properties", "json", "conf", "sh"];
const DEPENDENCIES: [&str; 4] = ["node_modules", "vendor", "target", "site-packages"];

/// Returns the likeliest names in these settings, and in the files in and below the current directory.
pub(super) fn mentioned(settings: &str) -> Vec<String> {
    let mut found = SortedMap::new();
    collect(settings, false, &mut found);
    let (mut queue, mut seen) = (VecDeque::from([PathBuf::from(".")]), 0);
    while let Some(directory) = queue.pop_front().filter(|_| seen < MAX_ENTRIES) {
        let mut entries: Vec<_> = fs::read_dir(directory).into_iter().flatten().flatten().collect();
        entries.sort_by_key(fs::DirEntry::file_name);
        seen += entries.len();
        for entry in entries {
            let name = entry.file_name().to_string_lossy().into_owned();
            let kind = name.rsplit_once('.').map_or("", |it| it.1);
            if entry.file_type().is_ok_and(|it| it.is_dir()) {
                queue.extend(
                    (!name.starts_with('.') && !DEPENDENCIES.contains(&&*name))
                        .then(|| entry.path()),
                );
            } else if (SOURCES.contains(&kind) || SETTINGS.contains(&kind))
                && !name.contains("_test.")
            {
                let text = read(&entry.path())
                    .ok()
                    .filter(|it| !it.lines().any(|it| it == "scenario = 1"));
                collect(&text.unwrap_or_default(), SOURCES.contains(&kind), &mut found);
            }
        }
    }
    let mut all: Vec<_> = found.into_iter().collect();
    all.sort_by_key(|it| it.1);
    all.into_iter().take(MAX_NAMES).map(|it| it.0).collect()
}

/// Adds the values on and after each line that is about topics, with their least distance from such a line.
fn collect(text: &str, is_source: bool, found: &mut SortedMap<String, usize>) {
    const MAX_DISTANCE: usize = 10;
    let mut distance = MAX_DISTANCE;
    for line in text.lines() {
        let lower = line.to_lowercase();
        let is_about = ["topic", "dlq", "letter", "writer(", "producer(", "publish"]
            .iter()
            .any(|it| lower.contains(it));
        distance = if is_about { 0 } else { distance + 1 };
        let quoted = line.split(['"', '\'']).skip(1).step_by(2);
        let rest = line.trim().split_once([':', '=', ' ']).filter(|_| !is_source);
        for name in quoted
            .chain(rest.into_iter().flat_map(|it| it.1.split([' ', ',', '='])))
            .filter(|_| distance < MAX_DISTANCE)
        {
            let is_legal = name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
            if is_legal && (3..100).contains(&name.len()) && name.starts_with(char::is_alphabetic) {
                let known = found.entry(name.to_owned()).or_insert(distance);
                *known = distance.min(*known);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_values_near_the_word_topic() {
        let mut found = SortedMap::new();
        collect("host: far\ntopics:\n  paid_events: paid-events\n", false, &mut found);
        collect("writer := open(\"not a name\", Topic: \"orders.dlq\")", true, &mut found);
        assert_eq!(found.keys().collect::<Vec<_>>(), ["orders.dlq", "paid-events"]);
    }
}
