//! Summarises a trial in plain language: `14 orders were lost.`

use retrial_plan::{Guarantee, RecordAt, Subject};
use retrial_types::{SortedMap, SortedSet};
use retrial_verdicts::{TrialEnd, Violation};

use super::selection::{Report, ReportedVerdict};

/// The guarantees whose violations are described by what happened to the records.
const HARMS: [(&[Guarantee], &str); 4] = [
    (
        &[
            Guarantee::ProcessedAtLeastOnce,
            Guarantee::EffectAtLeastOnce,
            Guarantee::AckedRecordsSurvive,
        ],
        "lost",
    ),
    (&[Guarantee::ProcessedAtMostOnce], "processed twice"),
    (&[Guarantee::EffectAtMostOnce], "applied twice"),
    (&[Guarantee::NoDuplicateAppend], "written twice"),
];

/// Returns the result of a trial in one or a few sentences, the most important first.
pub fn summarise(report: &Report) -> Vec<String> {
    let Report { trial, entries, .. } = report;
    let mut sentences = Vec::new();
    match &trial.end {
        TrialEnd::Finished => {}
        TrialEnd::Crashed { node, .. } if trial.has_users_panic() => {
            sentences.push(format!("Your code panicked on {node}."));
        }
        TrialEnd::Crashed { .. } | TrialEnd::Broken(_) => {
            sentences.push("The trial hit a bug in Kafka or in Retrial.".to_owned());
        }
        TrialEnd::SetupFailed { .. } => {
            return vec!["The set-up failed, so nothing was tested.".to_owned()];
        }
        TrialEnd::NoProgress { .. } => sentences.push("The trial did not finish.".to_owned()),
    }
    sentences.extend(violated(report));
    sentences.extend(unknown(entries));
    if sentences.is_empty() {
        sentences.push(match entries.len() {
            0 if trial.plan.final_states().next().is_some() => {
                "No guarantee had anything to check.".to_owned()
            }
            0 => "There was nothing to check.".to_owned(),
            1 => "The only checked guarantee held.".to_owned(),
            count => format!("All {count} checked guarantees held."),
        });
    }
    if !trial.unfired.is_empty() {
        sentences.push("A step never fired, so it was not tested.".to_owned());
    } else if !report.passed() && trial.end == TrialEnd::Finished {
        sentences.push("That is not the expected result.".to_owned());
    }
    sentences
}

/// Describes what happened to the affected records, or else the first violated guarantee. What the scenario does not allow comes
/// before what it tolerates.
fn violated(report: &Report) -> Vec<String> {
    let is_unmet =
        |entry: &ReportedVerdict| entry.expectation_result(&report.trial).is_some_and(|it| !it.met);
    let has_harm = |entry: &ReportedVerdict| {
        matches!(entry.guarantee, Guarantee::ProcessedExactlyOnce | Guarantee::EffectExactlyOnce)
            || HARMS.iter().any(|(guarantees, _)| guarantees.contains(&entry.guarantee))
    };
    let named = report.entries.iter().filter(|entry| {
        let is_stalled = |it: &Violation| !it.records.is_empty() && it.stalled == it.records;
        let is_of_requests = entry.guarantee.subjects().contains(&Subject::Caller)
            && entry.violations().iter().any(|it| it.records.is_empty());
        (is_of_requests || (is_unmet(entry) && !has_harm(entry)))
            && !entry.violations().iter().all(is_stalled)
    });
    let mut sentences = Vec::from_iter(named.map(in_words));
    let mut harms = HARMS;
    harms.sort_by_key(|(guarantees, _)| {
        !report.entries.iter().any(|entry| guarantees.contains(&entry.guarantee) && is_unmet(entry))
    });
    for (guarantees, harm) in harms {
        let harmed = report.violations().filter(|(entry, _)| guarantees.contains(&entry.guarantee));
        let [gone, stalled] = harmed_records(harmed.map(|(_, violation)| violation));
        for (records, harm) in [(gone, harm), (stalled, "stalled in the log")] {
            sentences
                .extend((!records.is_empty()).then(|| format!("{} {harm}.", subject(&records))));
        }
    }
    if repeats_only_work(report) {
        sentences.push("No effect was duplicated.".to_owned());
    }
    if let Some((entry, _)) = report.violations().next().filter(|_| sentences.is_empty()) {
        sentences.push(in_words(entry));
    }
    sentences
}

/// What tells one record from another.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Identity<'a> {
    /// Its producer and its number, whichever attempt has sent it.
    Sent(&'a str, u64),
    /// The place of a record that has no id.
    At(&'a RecordAt),
}

/// The topic of each record.
type Harmed<'a> = SortedMap<Identity<'a>, &'a str>;

/// Returns the records of the violations: those that do not wait in the log, and those that do.
fn harmed_records<'a>(violations: impl Iterator<Item = &'a Violation>) -> [Harmed<'a>; 2] {
    let mut all = [Harmed::new(), Harmed::new()];
    for violation in violations {
        let stalled = SortedSet::from_iter(&violation.stalled);
        let known = violation.identities.iter().filter_map(|(record, place)| {
            Some((Identity::Sent(&record.producer, record.number), place.as_ref()?))
        });
        let places = SortedSet::from_iter(known.clone().map(|(_, place)| place));
        let unknown = violation.records.iter().filter(|place| !places.contains(place));
        for (identity, place) in known.chain(unknown.map(|place| (Identity::At(place), place))) {
            all[usize::from(stalled.contains(&place))]
                .insert(identity, place.partition.topic.as_str());
        }
    }
    all
}

/// True if records were processed twice, but only by groups whose effects were not duplicated.
pub(crate) fn repeats_only_work(report: &Report) -> bool {
    let mut repeating = report.entries.iter().filter(|entry| {
        entry.guarantee == Guarantee::ProcessedAtMostOnce && !entry.violations().is_empty()
    });
    repeating.clone().count() > 0 && repeating.all(|it| has_single_effects(report, &it.of))
}

/// Returns the number of records whose sends have failed; `None` if that is not all that went wrong.
fn failed_sends(violations: &[Violation]) -> Option<usize> {
    let records = violations.iter().flat_map(|violation| &violation.identities);
    let records =
        SortedSet::from_iter(records.map(|(record, _)| (&record.producer, record.number)));
    violations.iter().all(|violation| !violation.identities.is_empty()).then(|| records.len())
}

fn in_words(entry @ ReportedVerdict { guarantee, of, .. }: &ReportedVerdict) -> String {
    match guarantee {
        Guarantee::PartitionOrder => format!("Records of {of} were written out of order."),
        Guarantee::KeyOrder => {
            format!("Records of {of} with the same key did not keep their order.")
        }
        Guarantee::EffectsInKeyOrder => {
            format!("Records with the same key were processed out of order by {of}.")
        }
        Guarantee::EffectAtLeastOnce => format!("Work of {of} was lost."),
        Guarantee::EffectAtMostOnce => format!("Work of {of} took effect twice."),
        Guarantee::EffectExactlyOnce => format!("Work of {of} did not take effect exactly once."),
        Guarantee::OnlyMovedPartitionsStop => {
            format!("A rebalance of {of} stopped partitions that did not move.")
        }
        Guarantee::TopicOrder => format!("Records reached {of} out of order."),
        Guarantee::WritesAccepted => match failed_sends(entry.violations()) {
            Some(1) => format!("One send of {of} was not acknowledged."),
            Some(count) => format!("{count} sends of {of} were not acknowledged."),
            None => format!("Not every write of {of} succeeded."),
        },
        Guarantee::ReadCommitted => format!("Uncommitted records reached {of}."),
        Guarantee::NoCommitPassesUnprocessed => {
            format!("A commit of {of} covered records that were not processed yet.")
        }
        _ => format!("The guarantee {guarantee} was violated for {of}."),
    }
}

fn has_single_effects(report: &Report, group: &str) -> bool {
    let mut holding = report.entries.iter().filter(|entry| entry.holds());
    holding.any(|entry| entry.guarantee == Guarantee::EffectAtMostOnce && entry.of == group)
}

/// Returns `14 orders were`, `One of the orders was` or `3 records of audit-log were`.
fn subject(records: &Harmed<'_>) -> String {
    let topics: SortedSet<&str> = records.values().copied().collect();
    let Some(topic) = topics.first().filter(|_| topics.len() == 1) else {
        return format!("{} records were", records.len());
    };
    let is_plural = topic.bytes().all(|letter| letter.is_ascii_lowercase())
        && topic.ends_with('s')
        && !["ss", "us", "is"].iter().any(|ending| topic.ends_with(ending));
    match (records.len(), is_plural) {
        (1, true) => format!("One of the {topic} was"),
        (1, false) => format!("One record of {topic} was"),
        (count, true) => format!("{count} {topic} were"),
        (count, false) => format!("{count} records of {topic} were"),
    }
}

/// Describes the unknown verdicts, if there are any.
fn unknown(entries: &[ReportedVerdict]) -> Option<String> {
    let unknown: Vec<&ReportedVerdict> =
        entries.iter().filter(|entry| entry.is_unknown()).collect();
    let [lost, twice] = [Guarantee::ProcessedAtLeastOnce, Guarantee::ProcessedAtMostOnce]
        .map(|guarantee| unknown.iter().find(|it| it.guarantee == guarantee).map(|it| &it.of));
    Some(match (lost, twice, &unknown[..]) {
        (_, _, []) => return None,
        (Some(group), Some(same), _) if group == same => {
            format!("It is unknown whether {group} lost or repeated records.")
        }
        (Some(group), ..) => format!("It is unknown whether {group} lost records."),
        (_, Some(group), _) => format!("It is unknown whether {group} repeated records."),
        (_, _, [one]) => format!("It is unknown whether {} held for {}.", one.guarantee, one.of),
        (_, _, all) => format!("It is unknown whether {} of the guarantees held.", all.len()),
    })
}
