//! Tests that a valid history satisfies every guarantee, and that dropping, duplicating or swapping one event violates
//! the corresponding guarantee.

use proptest::prelude::*;

use super::check_line;

/// A group that reads `batches` in turn, as lines that can be edited: a batch has three of them.
#[derive(Clone, Debug)]
struct EditableHistory {
    lines: Vec<String>,
    batches: Vec<(i64, i64)>,
}

/// Lines before the first batch.
const PROLOGUE: usize = 4;

impl EditableHistory {
    fn of(sizes: &[i64]) -> EditableHistory {
        let mut batches = Vec::new();
        let mut next = 0;
        for size in sizes {
            batches.push((next, next + size - 1));
            next += size;
        }
        let mut lines = vec![
            format!("shop acks 0..{}", next - 1),
            "b1 generation 1 billing/1=orders-0 billing/2=".to_owned(),
            "billing/1 joins 1 orders-0".to_owned(),
            "billing/1 starts 0 reset-to-earliest".to_owned(),
        ];
        for (first, last) in &batches {
            lines.push(format!("billing/1 polls {first}..{last}"));
            lines.push(format!("billing/1 processes {first}..{last}"));
            lines.push(format!("billing/1 commits {}", last + 1));
        }
        let offsets: Vec<String> = (0..next).map(|offset| offset.to_string()).collect();
        lines.push(format!("log {}", offsets.join(" ")));
        lines.push(format!("left committed {next}"));
        lines.push("left state Stable".to_owned());
        EditableHistory { lines, batches }
    }

    fn edit_log(&mut self, edit: impl FnOnce(&mut Vec<String>)) {
        let line = self.lines.iter_mut().find(|line| line.starts_with("log")).unwrap();
        let mut words: Vec<String> = line.split_whitespace().skip(1).map(str::to_owned).collect();
        edit(&mut words);
        *line = format!("log {}", words.join(" "));
    }

    /// Checks it against lines such as `violated billing no-skip`.
    fn is(&self, verdicts: &[&str]) {
        verdicts.iter().for_each(|verdict| check_line(verdict, &[], &self.lines.join("\n")));
    }
}

/// Returns a history of at least two batches, and the index of the one to change, never the last.
fn histories() -> impl Strategy<Value = (EditableHistory, usize)> {
    proptest::collection::vec(1..6i64, 2..8)
        .prop_flat_map(|sizes| (Just(EditableHistory::of(&sizes)), 0..sizes.len() - 1))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_valid_history_satisfies_every_guarantee((script, _) in histories()) {
        script.is(&[
            "holds billing processed-at-most-once processed-at-least-once processed-exactly-once",
            "holds billing effect-at-most-once effect-at-least-once effect-exactly-once",
            "holds billing no-commit-passes-unprocessed monotonic-polls one-owner no-skip",
            "holds billing lag-drains group-settles",
            "holds orders partition-order no-duplicate-append offsets-agree",
            "holds shop acked-records-survive",
        ]);
    }

    #[test]
    fn dropping_the_processing_of_a_batch_breaks_at_least_once((mut script, batch) in histories()) {
        script.lines.remove(PROLOGUE + 3 * batch + 1);
        script.is(&[
            "violated billing processed-at-least-once effect-at-least-once",
            "violated billing no-commit-passes-unprocessed",
        ]);
    }

    #[test]
    fn duplicating_the_processing_of_a_batch_breaks_at_most_once((mut script, batch) in histories()) {
        let line = PROLOGUE + 3 * batch + 1;
        script.lines.insert(line, script.lines[line].clone());
        script.is(&["violated billing processed-at-most-once effect-exactly-once"]);
    }

    #[test]
    fn a_commit_moved_before_its_processing_is_ahead((mut script, batch) in histories()) {
        let line = PROLOGUE + 3 * batch;
        script.lines.swap(line + 1, line + 2);
        script.is(&[
            "violated billing no-commit-passes-unprocessed",
            "holds billing processed-exactly-once",
        ]);
    }

    #[test]
    fn dropping_a_poll_is_a_skip_and_swapping_two_is_not_monotonic((script, batch) in histories()) {
        let mut dropped = script.clone();
        dropped.lines.drain(PROLOGUE + 3 * batch..PROLOGUE + 3 * batch + 2);
        dropped.is(&["violated billing no-skip"]);
        let mut swapped = script;
        swapped.lines.swap(PROLOGUE + 3 * batch, PROLOGUE + 3 * batch + 3);
        swapped.is(&["violated billing monotonic-polls"]);
    }

    #[test]
    fn a_record_missing_from_the_log_was_lost((mut script, batch) in histories()) {
        let (first, _) = script.batches[batch];
        script.edit_log(|words| {
            words.remove(first as usize);
        });
        script.is(&["violated shop acked-records-survive"]);
    }

    #[test]
    fn a_record_twice_in_the_log_is_a_duplicate((mut script, batch) in histories()) {
        let (first, _) = script.batches[batch];
        script.edit_log(|words| words.push(format!("{}=shop#{first}", words.len())));
        script.is(&["violated orders no-duplicate-append", "violated billing lag-drains"]);
    }

    #[test]
    fn two_records_in_each_others_place_are_reordered((mut script, batch) in histories()) {
        let (first, last) = (script.batches[batch].0, script.batches[batch + 1].0);
        script.edit_log(|words| {
            words[first as usize] = format!("{first}=shop#{last}");
            words[last as usize] = format!("{last}=shop#{first}");
        });
        script.is(&["violated orders partition-order offsets-agree"]);
    }
}
