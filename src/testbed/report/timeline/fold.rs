//! Shortens a long timeline to one page: similar lines are merged, and a loop shows only its first iterations.

use std::collections::VecDeque;

use retrial_history::NodeName;
use retrial_types::{SortedMap, SortedSet};

use super::super::Report;
use super::line::{TimelineEntry, Weight};

/// The number of rows that a timeline should fit into.
const PAGE: usize = 56;
/// Lines of one machine that differ only in their numbers and lie within this time, in nanoseconds, are treated as one
/// event on many partitions.
const BURST_WINDOW: u64 = 100_000_000;
/// Groups of up to this many lines are not merged.
const FEW: usize = 3;

/// A line's machine, and its text without the numbers.
type Shape = (NodeName, String);

fn shape(line: &TimelineEntry) -> Shape {
    let text = format!("{} {}", line.word, line.text);
    let words = text.split(|letter: char| !letter.is_alphabetic()).filter(|word| !word.is_empty());
    let mut words: Vec<&str> = words.collect();
    // Lists of partitions differ in length.
    words.dedup();
    (line.node.clone(), words.join(" "))
}

/// Merges the lines in which one machine does the same thing to many partitions at once.
pub(super) fn merge_bursts(lines: Vec<TimelineEntry>) -> Vec<TimelineEntry> {
    let mut bursts: Vec<Vec<usize>> = Vec::new();
    let mut last_of: SortedMap<Shape, usize> = SortedMap::new();
    for (index, line) in lines.iter().enumerate() {
        if line.say.is_some() || line.step.is_some() || line.weight == Weight::Silent {
            continue;
        }
        let shape = shape(line);
        let open = last_of.get(&shape).filter(|burst| {
            let first = &lines[bursts[**burst][0]];
            line.at.saturating_sub(first.at) < BURST_WINDOW
        });
        match open {
            Some(&burst) => bursts[burst].push(index),
            None => {
                last_of.insert(shape, bursts.len());
                bursts.push(vec![index]);
            }
        }
    }
    let mut lines: Vec<Option<TimelineEntry>> = lines.into_iter().map(Some).collect();
    for burst in bursts.iter().filter(|burst| burst.len() > FEW) {
        for &index in &burst[1..] {
            lines[index] = None;
        }
        if let Some(first) = &mut lines[burst[0]] {
            first.text.push_str(&format!(", and {} more like it", burst.len() - 1));
        }
    }
    lines.into_iter().flatten().collect()
}

/// Decides which lines are shown: all of them, unless they exceed the page. `height` returns the number of rows of a
/// line.
pub(super) fn choose(
    report: &Report,
    lines: &[TimelineEntry],
    height: &dyn Fn(&TimelineEntry) -> usize,
) -> Vec<bool> {
    let evidence = evidence(report, lines);
    let mut seen: SortedSet<Shape> = SortedSet::new();
    let mut shown = vec![false; lines.len()];
    let mut rest = VecDeque::new();
    let mut space = PAGE;
    for (index, line) in lines.iter().enumerate() {
        let is_new = seen.insert(shape(line));
        let is_needed = match line.weight {
            Weight::Silent => continue,
            Weight::Last => true,
            // The first iteration of a loop is enough to show what happens.
            Weight::Notable => is_new || line.say.is_some() || evidence.contains(&index),
            Weight::Routine => evidence.contains(&index),
        };
        if is_needed {
            shown[index] = true;
            space = space.saturating_sub(height(line));
        } else {
            rest.push_back(index);
        }
    }
    // Fill the remaining rows alternately from the start and the end, which are more informative than the middle.
    let mut from_start = true;
    while let Some(index) = if from_start { rest.pop_front() } else { rest.pop_back() } {
        let Some(left) = space.checked_sub(height(&lines[index])) else { break };
        shown[index] = true;
        space = left;
        from_start = !from_start;
    }
    shown
}

/// Returns the indices of the lines that contain the evidence of violations.
fn evidence(report: &Report, lines: &[TimelineEntry]) -> SortedSet<usize> {
    let violated = report.entries.iter().filter_map(|entry| entry.violations().first());
    let mut found = SortedSet::new();
    for link in violated.flat_map(|violation| &violation.why) {
        let node = &report.trial.history.event(link.event).node;
        let visible = lines.iter().enumerate().take_while(|(_, line)| line.first <= link.event);
        let last = visible.filter(|(_, line)| line.node == *node).last();
        found.extend(last.map(|(index, _)| index));
    }
    found
}
