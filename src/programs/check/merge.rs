//! Merges the reports of the shards of a check.
//!
//! Each shard has judged its own rounds, so merging decides nothing again: every result is the worst of any shard.

use retrial_harness::report::{
    Cell, CheckReport, Claim, Conclusion, Coverage, Delivery, Finding, Matrix, Output, Row,
    Severity, Shard, Status, Symptom, VERSION,
};
use retrial_report::count;

use crate::{
    coverage::OF_OTHER_SHARDS,
    matrix::IN_OTHER_SHARDS,
    report::{
        BUDGET_SPENT, NO_KILL, NOT_KILLED, UNDETERMINED, extent_of_violation, headline_suffix,
    },
    space::Fault,
};

/// Why reports are not those of one whole check.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum MergeError {
    #[error("{0} is not the report of a shard, from this version of Retrial")]
    NoShard(String),
    #[error(
        "{0} and {1} are of different checks. All shards need the same scenario, programs, flags and version of Retrial"
    )]
    Different(String, String),
    #[error("{1} and {2} are both of shard {0}")]
    Twice(u64, String, String),
    #[error("shard {index}/{count} is missing, so its faults were not tried")]
    Missing { index: u64, count: u64 },
}

/// Returns the report of a whole check, given that of each shard with the name of its file.
///
/// # Errors
/// Fails unless they are all shards of one check, each once.
pub fn merge(mut reports: Vec<(String, CheckReport)>) -> Result<CheckReport, MergeError> {
    reports.sort_by_key(|(_, report)| report.shard.as_ref().map(|shard| shard.index));
    require_whole(&reports)?;
    let all: Vec<_> = reports.into_iter().map(|(_, report)| report).collect();
    let mut merged =
        CheckReport { shard: None, page: None, coverage: coverage(&all), ..all[0].clone() };
    merged.claims = by_key(all.iter().flat_map(|report| &report.claims), |claim| &claim.name)
        .map(|same| claim(&same))
        .collect();
    merged.outputs =
        by_key(all.iter().flat_map(|report| &report.outputs), |output| (&output.of, &output.name))
            .map(|same| output(&same, all.len()))
            .collect();
    merged.findings = findings(&all, &merged.claims);
    merged.matrix = matrix(&all, &merged.findings);
    merged.questions = by_key(all.iter().flat_map(|report| &report.questions), |question| {
        (&question.of, &question.answer)
    })
    .map(|same| same[0].clone())
    .collect();
    merged.notes = distinct(all.iter().flat_map(|report| &report.notes));
    merged.warnings = distinct(all.iter().flat_map(|report| &report.warnings));
    let is_killed = merged
        .matrix
        .rows
        .iter()
        .any(|row| row.faults == [Fault::Kill.entry().id] && row.tried > 0);
    for (index, claim) in merged.claims.iter_mut().enumerate() {
        let own = merged
            .findings
            .iter()
            .filter(|finding| finding.claim == Some(index) && finding.status == claim.status);
        let (under, seen_with) = blame(own.clone());
        let limit = if claim.symptom == Symptom::Duplicate && !is_killed { NOT_KILLED } else { "" };
        let accepted = if claim.severity == Some(Severity::Accepted) { " (accepted)" } else { "" };
        match claim.status {
            Status::Holds => claim.extent = format!("in {}{limit}", count(claim.held, "round")),
            Status::Violated if own.count() > 0 => {
                claim.extent = extent_of_violation(&under, &seen_with) + accepted
            }
            _ => {}
        }
    }
    let ended = |result| all.iter().find(|report| report.result == result);
    merged.result = ended(Conclusion::Fail)
        .or(ended(Conclusion::Interrupted))
        .map_or(Conclusion::Pass, |report| report.result);
    let unfinished = all
        .iter()
        .find(|report| report.result == merged.result && report.headline.contains(BUDGET_SPENT));
    merged.headline =
        headline(&merged, unfinished.or(ended(merged.result)).expect("some shard has that result"));
    Ok(merged)
}

/// `reports` are in the order of their shards.
fn require_whole(reports: &[(String, CheckReport)]) -> Result<(), MergeError> {
    let shards = reports.iter().map(|(file, report)| {
        report
            .shard
            .as_ref()
            .filter(|_| is_plausible(report))
            .ok_or_else(|| MergeError::NoShard(file.clone()))
    });
    let shards: Vec<&Shard> = shards.collect::<Result<_, _>>()?;
    let reference = shards.iter().find_map(|shard| shard.reference.as_ref());
    for ((file, _), (at, shard)) in reports.iter().zip(shards.iter().enumerate()).skip(1) {
        let before = reports[at - 1].0.clone();
        if (shard.count, &shard.check) != (shards[0].count, &shards[0].check)
            || shard.reference.as_ref().is_some_and(|own| Some(own) != reference)
        {
            return Err(MergeError::Different(before, file.clone()));
        } else if shard.index == shards[at - 1].index {
            return Err(MergeError::Twice(shard.index, before, file.clone()));
        }
    }
    let count = shards.first().map_or(1, |shard| shard.count.max(1));
    let missing = (0..count)
        .find(|index| shards.get(*index as usize).is_none_or(|shard| shard.index != *index));
    missing.map_or(Ok(()), |index| Err(MergeError::Missing { index, count }))
}

/// True if a report has this format, and numbers that can be added.
fn is_plausible(report: &CheckReport) -> bool {
    let Coverage { faults, pairs, random, .. } = report.coverage;
    let numbers = report
        .claims
        .iter()
        .map(|claim| claim.held)
        .chain(report.findings.iter().map(|finding| finding.rounds));
    let mut numbers = numbers.chain(report.matrix.rows.iter().map(|row| row.tried)).chain([
        faults.tried,
        pairs.planned,
        pairs.tried,
        random,
    ]);
    report.version == VERSION && numbers.all(|number| u32::try_from(number).is_ok())
}

/// Groups the items with equal keys, in the order of the first of each.
fn by_key<T: Copy, K: PartialEq>(
    items: impl Iterator<Item = T>,
    key: impl Fn(T) -> K,
) -> impl Iterator<Item = Vec<T>> {
    let mut groups: Vec<Vec<T>> = Vec::new();
    for item in items {
        match groups.iter_mut().find(|group| key(group[0]) == key(item)) {
            Some(group) => group.push(item),
            None => groups.push(vec![item]),
        }
    }
    groups.into_iter()
}

fn distinct<'i, T: Clone + PartialEq + 'i>(items: impl Iterator<Item = &'i T>) -> Vec<T> {
    by_key(items, |item| item).map(|same| same[0].clone()).collect()
}

fn claim(same: &[&Claim]) -> Claim {
    let worst = same.iter().rev().max_by_key(|claim| claim.status).expect("a group is not empty");
    let severity = same.iter().filter_map(|claim| claim.severity).max();
    Claim { severity, held: same.iter().map(|claim| claim.held).sum(), ..Claim::clone(worst) }
}

fn output(same: &[&Output], shards: usize) -> Output {
    use Delivery::*;
    let has = |verdict| same.iter().any(|output| output.verdict == verdict);
    // Without that note, a shard has seen a duplicate, or could not rule one out.
    let may_repeat = same.iter().any(|output| {
        output.verdict == AtLeastOnce && !output.notes.iter().any(|note| note == NO_KILL)
    });
    let worst = [LostAndDuplicated, Lost, Diverted, NotJudged, Unknown]
        .into_iter()
        .find(|verdict| has(*verdict));
    let worst = worst
        .map(|verdict| if verdict == Lost && may_repeat { LostAndDuplicated } else { verdict });
    let verdict = worst.unwrap_or(match () {
        // A shard that lacks it was stopped before its first round.
        () if same.len() < shards && !has(BestEffort) => Unknown,
        () if may_repeat => AtLeastOnce,
        () if has(ExactlyOnce) => ExactlyOnce,
        () => same[0].verdict,
    });
    let mut notes = distinct(same.iter().flat_map(|output| &output.notes));
    notes.retain(|note| note != NO_KILL || (verdict == AtLeastOnce && !may_repeat));
    Output { verdict, notes, ..same[0].clone() }
}

fn is_same(one: &Finding, other: &Finding) -> bool {
    (&one.title, one.severity) == (&other.title, other.severity)
}

/// Returns the faults that any of these findings blames, and the others that they were seen with.
fn blame<'f>(all: impl Iterator<Item = &'f Finding> + Clone) -> (Vec<String>, Vec<String>) {
    let under = all.clone().flat_map(|finding| &finding.under);
    let under = distinct(under.filter(|faults| *faults != UNDETERMINED));
    let seen_with = all.flat_map(|finding| &finding.seen_with);
    let seen_with = distinct(seen_with.filter(|faults| !under.contains(faults)));
    (under, seen_with)
}

fn findings(all: &[CheckReport], claims: &[Claim]) -> Vec<Finding> {
    let own =
        all.iter().flat_map(|report| report.findings.iter().map(move |finding| (report, finding)));
    let merged = by_key(own, |(_, finding)| (&finding.title, finding.severity)).map(|same| {
        // The example is a trial that has isolated its fault, if any shard has one.
        let isolated = same.iter().find(|(_, finding)| finding.under != [UNDETERMINED]);
        let (report, first) = *isolated.unwrap_or(&same[0]);
        let (under, seen_with) = blame(same.iter().map(|(_, finding)| *finding));
        let name = first.claim.and_then(|index| report.claims.get(index)).map(|claim| &claim.name);
        Finding {
            claim: claims.iter().position(|claim| Some(&claim.name) == name),
            under: if under.is_empty() { first.under.clone() } else { under },
            seen_with,
            rounds: same.iter().map(|(_, finding)| finding.rounds).sum(),
            ..first.clone()
        }
    });
    let mut merged: Vec<_> = merged.collect();
    merged.sort_by_key(|finding| std::cmp::Reverse((finding.severity, finding.status)));
    merged
}

fn matrix(all: &[CheckReport], findings: &[Finding]) -> Matrix {
    let columns = distinct(all.iter().flat_map(|report| &report.matrix.columns));
    let rows =
        all.iter().flat_map(|report| report.matrix.rows.iter().map(move |row| (report, row)));
    let rows = by_key(rows, |(_, row)| &row.faults).map(|same| {
        let cells = columns.iter().map(|column| {
            let own = same.iter().filter_map(|(report, row)| {
                Some((
                    report,
                    row.cells.get(report.matrix.columns.iter().position(|own| own == column)?)?,
                ))
            });
            let shown = own.clone().flat_map(|(report, cell)| {
                cell.findings.iter().filter_map(|index| report.findings.get(*index))
            });
            Cell {
                status: own.map(|(_, cell)| cell.status).max().unwrap_or(Status::NotChecked),
                findings: (0..findings.len())
                    .filter(|index| shown.clone().any(|own| is_same(own, &findings[*index])))
                    .collect(),
            }
        });
        let tried = same.iter().map(|(_, row)| row.tried).sum();
        let planned = same.iter().map(|(_, row)| row.planned).fold(tried, usize::max);
        // A shard that was stopped early has planned nothing.
        let reasons = same
            .iter()
            .filter(|(_, row)| row.planned > 0 || planned == 0)
            .filter_map(|(_, row)| row.untried.clone());
        let untried = reasons
            .min_by_key(|reason| reason == IN_OTHER_SHARDS)
            .filter(|reason| reason != IN_OTHER_SHARDS || tried < planned);
        let untried =
            untried.map(|reason| reason.replace(IN_OTHER_SHARDS, "its shard could not inject it"));
        Row { planned, tried, untried, cells: cells.collect(), ..same[0].1.clone() }
    });
    Matrix { rows: rows.collect(), columns }
}

fn coverage(all: &[CheckReport]) -> Coverage {
    let mut merged = Coverage::default();
    for Coverage { faults, pairs, random, .. } in all.iter().map(|report| &report.coverage) {
        merged.faults.planned = merged.faults.planned.max(faults.planned);
        merged.faults.tried += faults.tried;
        merged.pairs.planned += pairs.planned;
        merged.pairs.tried += pairs.tried;
        merged.random += random;
    }
    merged.points = distinct(all.iter().flat_map(|report| &report.coverage.points));
    merged.untried = distinct(
        all.iter()
            .flat_map(|report| &report.coverage.untried)
            .filter(|gap| *gap != OF_OTHER_SHARDS),
    );
    merged
}

/// `worst` is a shard with the same result.
fn headline(merged: &CheckReport, worst: &CheckReport) -> String {
    let tried = format!(
        "{} of {}",
        merged.coverage.faults.tried,
        count(merged.coverage.faults.planned, "fault")
    );
    let has = |severity| merged.findings.iter().find(|finding| finding.severity == severity);
    let text = match (merged.result, has(Severity::Failure)) {
        (Conclusion::Fail, Some(failure)) => failure.title.clone(),
        (Conclusion::Fail, None) => return worst.headline.clone(),
        (Conclusion::Interrupted, Some(failure)) => format!("after {tried}: {}", failure.title),
        (Conclusion::Interrupted, None) => format!("after {tried}"),
        (Conclusion::Pass, _) if worst.headline.contains(BUDGET_SPENT) => {
            format!("no new finding under {tried}{BUDGET_SPENT}")
        }
        (Conclusion::Pass, _) if has(Severity::Accepted).is_some() => {
            format!("no new finding under {tried}")
        }
        (Conclusion::Pass, _) => format!("all required claims held under {tried}"),
    };
    text + &headline_suffix(merged.result, &merged.findings, &merged.outputs)
}
