//! Habits that do no harm once, and make code slow to read when they spread. Tests are not counted.

use super::{Source, source};

const MOST_NAMED_CLOSURES: usize = 200;
/// More are a sign that parts hold what their `Context` has.
const MOST_ARC_CLONES_IN_THE_BROKER: usize = 89;
const LEAST_PERCENT_WITH_DOCS: usize = 90;

/// Returns the lines of all files in the folder that are no tests, without their indentation.
fn lines<'s>(sources: &'s [Source], folder: &str) -> Vec<&'s str> {
    let files = sources.iter().filter(|source| source.is_in(folder) && !source.is_test());
    files.flat_map(Source::lines_outside_tests).map(|(_, line)| line.trim_start()).collect()
}

fn named_closures(lines: &[&str]) -> usize {
    let values = lines.windows(2).filter_map(|pair| {
        let (_, value) = pair[0].strip_prefix("let ")?.split_once(" =")?;
        Some(if value.is_empty() { pair[1] } else { value.trim_start() })
    });
    values.filter(|value| value.trim_start_matches("move ").starts_with('|')).count()
}

fn arc_clones(lines: &[&str]) -> usize {
    lines.iter().map(|line| line.matches("Arc::clone(").count()).sum()
}

/// Counts all `pub` items except fields. The compiler sees only those that a crate exports.
fn percent_with_docs(lines: &[&str]) -> usize {
    let kinds = ["fn", "async", "const", "static", "struct", "enum", "trait", "type"];
    let lines = lines.iter().filter(|line| !line.starts_with("#[") && !line.ends_with(")]"));
    let lines: Vec<_> = lines.collect();
    let items = lines.windows(2).filter(|pair| {
        let kind = pair[1].strip_prefix("pub ").and_then(|rest| rest.split(' ').next());
        kind.is_some_and(|kind| kinds.contains(&kind))
    });
    100 * items.clone().filter(|pair| pair[0].starts_with("///")).count() / items.count()
}

#[test]
fn counts_stay_within_their_bounds() {
    let sources = source::all();
    let all = lines(&sources, "src");
    let closures = named_closures(&all);
    assert!(closures <= MOST_NAMED_CLOSURES, "{closures} closures are bound to a name");
    let clones = arc_clones(&lines(&sources, "src/kafka/broker"));
    assert!(clones <= MOST_ARC_CLONES_IN_THE_BROKER, "the broker clones an Arc {clones} times");
    let percent = percent_with_docs(&all);
    assert!(percent >= LEAST_PERCENT_WITH_DOCS, "{percent} % of the public items have a doc line");
}

#[test]
fn habits_are_counted_outside_of_tests() {
    let text = "\
/// Has docs.
#[inline]
pub fn a() {
    let one = |x| Arc::clone(x);
    let two =
        move || 2;
    let either = b || c;
}
pub struct B;
#[cfg(test)]
mod tests {
    let three = |x| Arc::clone(x);
}";
    let sources = [Source::new("src/a.rs", text), Source::new("src/tests.rs", text)];
    let lines = lines(&sources, "src");
    assert_eq!(named_closures(&lines), 2);
    assert_eq!(arc_clones(&lines), 1);
    assert_eq!(percent_with_docs(&lines), 50);
}
