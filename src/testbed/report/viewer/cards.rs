//! The cards above the playground's picture: the delivery semantics that a trial has shown.

use retrial_plan::Guarantee::{self, *};

use crate::selection::{Report, ReportedVerdict};
use crate::summary::repeats_only_work;

/// A property of the whole trial, in plain words.
pub(super) struct Card {
    pub name: String,
    /// `holds`, `violated` or `unknown`
    pub verdict: &'static str,
    pub meaning: &'static str,
}

/// Returns a card for losses, one for duplicates and one for order. If they show no violation but the trial has one, a fourth has it.
pub(super) fn cards(report: &Report) -> Vec<Card> {
    // The entries begin with the violated ones, and end with those that hold.
    let worst = |guarantees: &[Guarantee]| {
        report.entries.iter().find(|entry| guarantees.contains(&entry.guarantee))
    };
    let losses = card(
        "at least once",
        worst(&[AckedRecordsSurvive, ProcessedAtLeastOnce, EffectAtLeastOnce]),
        ["no acknowledged record is lost", "records are lost"],
    );
    let results = worst(&[NoDuplicateAppend, EffectAtMostOnce]);
    let has_each_result_once =
        losses.verdict == "holds" && results.is_some_and(ReportedVerdict::holds);
    let duplicates = if repeats_only_work(report) && has_each_result_once {
        card("exactly once", results, ["work is repeated, but no result", ""])
    } else {
        let entry = worst(&[NoDuplicateAppend, ProcessedAtMostOnce, EffectAtMostOnce]);
        card("at most once", entry, ["no record is repeated", "records are repeated"])
    };
    let order = worst(&[PartitionOrder, KeyOrder, EffectsInKeyOrder, ProcessedInOrder, TopicOrder]);
    let reordered = match order.map(|entry| entry.guarantee) {
        Some(TopicOrder) => "across partitions",
        _ => "records are reordered",
    };
    let order = card("in order", order, ["per partition and key", reordered]);
    let mut cards = vec![losses, duplicates, order];
    if cards.iter().all(|card| card.verdict != "violated") {
        let mut others = report.violations().map(|(entry, _)| entry);
        let other = others.find(|entry| entry.guarantee != ProcessedAtMostOnce);
        cards.extend(other.map(|entry| card(&entry.guarantee.to_string(), other, ["", ""])));
    }
    cards
}

/// Without an entry there was nothing to check.
fn card(name: &str, entry: Option<&ReportedVerdict>, [holds, violated]: [&'static str; 2]) -> Card {
    let (verdict, meaning) = match entry {
        Some(entry) if entry.holds() => ("holds", holds),
        Some(entry) if !entry.is_unknown() => ("violated", violated),
        _ => ("unknown", "this run does not show it"),
    };
    Card { name: name.to_owned(), verdict, meaning }
}
