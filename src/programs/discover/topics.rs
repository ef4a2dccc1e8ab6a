//! Guesses the names of topics from a project's files.
//!
//! kafka-go looks a topic up in the list of all, so one that is missing never appears in a request. Such a program gets
//! every topic that its project mentions, and keeps those that it uses.

use retrial_types::SortedMap;

use super::project;

const MAX_NAMES: usize = 100;

/// Returns the likeliest names in these settings, and in the files in and below the current directory.
pub(super) fn mentioned(settings: &str) -> Vec<String> {
    let mut found = SortedMap::new();
    collect(settings, false, &mut found);
    for (text, is_source) in project::texts() {
        collect(&text, is_source, &mut found);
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
