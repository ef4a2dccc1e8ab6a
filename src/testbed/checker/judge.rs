//! Judges a plan's expectations by a history.

use retrial_history::{History, TrialEvent};
use retrial_invariants::{Broken, Invariants};
use retrial_plan::{
    Cause, Comparison, Expectation, ExpectedVerdict, Guarantee, Plan, RecordAt, Subject,
};
use retrial_types::SortedSet;

use super::replication;
use super::verdict::{Verdict, Violation, ranges};
use super::{
    agreement, causes::or_earlier_loss, commits, delivery::Ledger, effects, facts, index::Index,
    liveness, order, owners, polls, positions, rebalances, survival, transactions, writes,
};

/// The result of one expectation.
#[derive(Clone, PartialEq, Debug)]
pub struct Judgement {
    /// Index in the plan's expectations.
    pub expectation: usize,
    /// True if the verdict, the records, the count and the cause are as expected. Unknown is never met.
    pub met: bool,
    /// Set if the expectation is about a guarantee.
    pub verdict: Option<Verdict>,
    /// The result in one line of the report: `violated: orders-0@2, @3, @4`, `10`.
    pub actual: String,
}

/// Returns one judgement for each expectation of the plan.
pub fn judge(plan: &Plan, history: &History) -> Vec<Judgement> {
    judge_all(plan, history).judgements
}

/// Everything that a trial is judged by.
#[derive(Default)]
pub struct Judged {
    /// One per expectation of the plan.
    pub judgements: Vec<Judgement>,
    /// The first invariant that broke without an excuse.
    pub broken: Option<Broken>,
    /// The condition that never came, if the trial stood still for no reason.
    pub hangs: Option<String>,
}

/// Judges the plan's expectations, the invariants, and whether the trial hung.
pub fn judge_all(plan: &Plan, history: &History) -> Judged {
    if plan.expectations.is_empty() && !has_stood_still(history) {
        let broken = Invariants::of(history).broken();
        return Judged { broken, ..Judged::default() };
    }
    let index = Index::of(history);
    Judged {
        judgements: expectations(plan, history, &index),
        broken: index.invariants.broken(),
        hangs: index.invariants.hangs(&index),
    }
}

fn has_stood_still(history: &History) -> bool {
    let mut events = history.events.iter();
    events.any(|event| matches!(event.kind.trial(), Some(TrialEvent::StoodStill { .. })))
}

/// The verdict of a guarantee on a group, topic or producer, without an expectation.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct Finding {
    pub guarantee: Guarantee,
    pub of: String,
    pub verdict: Verdict,
    /// As in [`Judgement::actual`].
    pub actual: String,
}

/// Returns the verdict of every guarantee on the plan's groups, readers, topics, producers and cluster, except where
/// there was nothing to judge.
pub fn survey(plan: &Plan, history: &History) -> Vec<Finding> {
    let index = Index::of(history);
    let mut findings = Vec::new();
    for guarantee in Guarantee::ALL.iter().copied() {
        // Each of these only combines two others.
        if matches!(guarantee, Guarantee::ProcessedExactlyOnce | Guarantee::EffectExactlyOnce) {
            continue;
        }
        for of in subjects_of(plan, guarantee) {
            let verdict = check(&index, guarantee, &of);
            if !matches!(verdict, Verdict::Unknown { is_open: false, .. }) {
                let actual = describe(&verdict);
                findings.push(Finding { guarantee, of, verdict, actual });
            }
        }
    }
    findings
}

/// Returns the names of all that the guarantee can be about in this plan.
fn subjects_of(plan: &Plan, guarantee: Guarantee) -> Vec<String> {
    match guarantee.subjects()[0] {
        Subject::Group if guarantee.subjects().contains(&Subject::Reader) => {
            // A reader that uses the offsets of a group does a part of the group's work.
            let readers = plan.readers.iter().filter(|(_, reader)| {
                reader.group_id.as_ref().is_none_or(|group| !plan.groups.contains_key(group))
            });
            plan.groups.keys().chain(readers.map(|(name, _)| name)).cloned().collect()
        }
        Subject::Group => plan.groups.keys().cloned().collect(),
        Subject::Topic => plan.topics.keys().cloned().collect(),
        Subject::Producer => plan.producers.keys().cloned().collect(),
        _ => vec!["cluster".to_owned()],
    }
}

fn expectations(plan: &Plan, history: &History, index: &Index<'_>) -> Vec<Judgement> {
    let all = plan.expectations.iter().enumerate();
    let judgements = all.map(|(number, expectation)| match expectation {
        Expectation::Guarantee {
            guarantee, of, verdict, records, count, causes, except, ..
        } => {
            let seen = check(index, *guarantee, of);
            let met = match (&seen, verdict) {
                (Verdict::Holds { .. }, ExpectedVerdict::Holds) => true,
                (Verdict::Violated { violations }, ExpectedVerdict::Holds) => {
                    violations.iter().all(|violation| {
                        except.iter().any(|it| index.invariants.covers(index, *it, of, violation))
                    })
                }
                (Verdict::Violated { violations }, ExpectedVerdict::Violated) => {
                    concerns(violations, records.as_deref())
                        && count.as_ref().is_none_or(|count| compare(count, concerned(violations)))
                        && has_causes(violations, causes)
                }
                _ => false,
            };
            let actual = describe(&seen);
            Judgement { expectation: number, met, verdict: Some(seen), actual }
        }
        Expectation::Fact { fact, of, name, is, after, wait, .. } => {
            let upto = after.as_deref().map(|step| facts::moment(plan, history, step, *wait));
            let seen = match upto {
                Some(None) => Err("the step did not fire".to_owned()),
                upto => facts::measure(index, *fact, of, name.as_deref(), upto.flatten()),
            };
            let met = seen.as_ref().is_ok_and(|seen| compare(is, *seen));
            let actual = seen.map_or_else(|unknown| unknown, |seen| seen.to_string());
            Judgement { expectation: number, met, verdict: None, actual }
        }
    });
    judgements.collect()
}

/// Judges one guarantee of one group, topic, partition or producer.
pub fn check(index: &Index<'_>, guarantee: Guarantee, of: &str) -> Verdict {
    match (judge_rest(index, guarantee, of), index.leaderless(of)) {
        (Verdict::Holds { .. } | Verdict::Unknown { .. }, Some(partition))
            if !matches!(guarantee, Guarantee::WritesAccepted | Guarantee::ProtocolKept) =>
        {
            let why = "no replica may lead it without an unclean election";
            Verdict::unknown(format!("{partition} could not be read at the end: {why}"))
        }
        (Verdict::Violated { violations }, _) if guarantee != Guarantee::ProtocolKept => {
            let violations = violations.into_iter().map(|it| or_earlier_loss(index, it));
            let violations = violations.map(|it| or_protocol_violation(index, of, it)).collect();
            Verdict::Violated { violations }
        }
        (verdict, _) => verdict,
    }
}

/// Gives a violation the protocol violation that came before it as its cause.
fn or_protocol_violation(index: &Index<'_>, of: &str, violation: Violation) -> Violation {
    let Some(root) = index.invariants.root_of(index, of, &violation) else { return violation };
    let mut more = root.why.clone();
    more.retain(|evidence| violation.why.iter().all(|known| known.event != evidence.event));
    Violation { cause: root.cause, ..violation }.with(more)
}

/// True if the guarantee asks on which records a program has worked.
fn is_about_work(guarantee: Guarantee) -> bool {
    use Guarantee::*;
    matches!(guarantee, ProcessedAtMostOnce | ProcessedAtLeastOnce | ProcessedExactlyOnce)
        || matches!(guarantee, EffectAtMostOnce | EffectAtLeastOnce | EffectExactlyOnce)
        || guarantee == NoCommitPassesUnprocessed
}

/// Judges one guarantee by the partitions that could be read at the end.
fn judge_rest(index: &Index<'_>, guarantee: Guarantee, of: &str) -> Verdict {
    // These need the logs at the end of the trial.
    let at_end = |judge: fn(&Index<'_>, &str) -> Verdict| match index.no_end() {
        Some(reason) => Verdict::unknown(reason),
        None => judge(index, of),
    };
    if let Some(hidden) = index.hidden_work(of).filter(|_| is_about_work(guarantee)) {
        return Verdict::unknown(hidden);
    }
    if let Some(verdict) = super::shares::judge(index, guarantee, of) {
        return verdict;
    }
    match guarantee {
        Guarantee::ProcessedAtMostOnce => Ledger::processed(index, of).at_most_once(),
        Guarantee::ProcessedAtLeastOnce => at_end(|i, of| Ledger::processed(i, of).at_least_once()),
        Guarantee::ProcessedExactlyOnce => {
            let at_least_once = judge_rest(index, Guarantee::ProcessedAtLeastOnce, of);
            at_least_once.and(judge_rest(index, Guarantee::ProcessedAtMostOnce, of))
        }
        Guarantee::EffectAtMostOnce => effects::at_most_once(index, of),
        Guarantee::EffectAtLeastOnce => at_end(effects::at_least_once),
        Guarantee::EffectExactlyOnce => {
            let at_least_once = judge_rest(index, Guarantee::EffectAtLeastOnce, of);
            at_least_once.and(judge_rest(index, Guarantee::EffectAtMostOnce, of))
        }
        Guarantee::PartitionOrder => at_end(order::per_partition),
        Guarantee::KeyOrder => at_end(order::per_key),
        Guarantee::TopicOrder => order::per_topic(index, of),
        Guarantee::NoDuplicateAppend => at_end(survival::no_duplicate_append),
        Guarantee::AckedRecordsSurvive => at_end(survival::acked_records),
        Guarantee::NoCommitPassesUnprocessed => at_end(commits::none_passes_unprocessed),
        Guarantee::PositionsFollowCommits => positions::follow_commits(index, of),
        Guarantee::OffsetsAgree => agreement::offsets_agree(index, of),
        Guarantee::MonotonePolls => polls::rise(index, of),
        Guarantee::OneOwner => owners::one_per_generation(index, of),
        Guarantee::LosersCannotCommit => rebalances::losers_cannot_commit(index, of),
        Guarantee::OnlyMovedPartitionsStop => rebalances::only_moved_partitions_stop(index, of),
        Guarantee::StaticMembersKeepPartitions => {
            rebalances::static_members_keep_partitions(index, of)
        }
        Guarantee::NoSkip => at_end(polls::none_skipped),
        Guarantee::LagDrains => at_end(liveness::lag_drains),
        Guarantee::GroupSettles => liveness::group_settles(index, of),
        Guarantee::ReplicasAgree => replication::replicas_agree(index, of),
        Guarantee::CommittedReadsStable => at_end(replication::committed_reads_stable),
        Guarantee::WritesAccepted => writes::accepted(index, of),
        Guarantee::QuorumAgrees => replication::quorum_agrees(index),
        Guarantee::ClusterHeals => at_end(replication::heals),
        Guarantee::TransactionsAtomic => at_end(transactions::whole_or_not_at_all),
        Guarantee::ReadCommitted => at_end(transactions::only_committed),
        Guarantee::TransactionsInOrder => at_end(transactions::one_after_the_other),
        Guarantee::NoHangingTransaction => at_end(transactions::none_left_open),
        Guarantee::LastStableOffsetAdvances => at_end(transactions::last_stable_offset_advances),
        Guarantee::NoReadCycle => transactions::no_read_cycle(index),
        Guarantee::NoWriteCycle => at_end(|index, _| transactions::no_write_cycle(index)),
        Guarantee::ProtocolKept => replication::protocol_kept(index),
        Guarantee::OneHolder | Guarantee::AcknowledgedIsFinal | Guarantee::ProcessedInOrder => {
            unreachable!("`shares` has judged it")
        }
    }
}

fn all_records(violations: &[Violation]) -> SortedSet<&RecordAt> {
    violations.iter().flat_map(|violation| &violation.records).collect()
}

/// True if the violations concern exactly the wanted records, or if none are given.
fn concerns(violations: &[Violation], wanted: Option<&[RecordAt]>) -> bool {
    wanted.is_none_or(|wanted| all_records(violations) == wanted.iter().collect())
}

/// True if the violations have exactly the wanted causes, or if none are given.
fn has_causes(violations: &[Violation], wanted: &[Cause]) -> bool {
    let seen: SortedSet<Cause> = violations.iter().map(|violation| violation.cause).collect();
    wanted.is_empty() || seen == wanted.iter().copied().collect()
}

/// Returns how many records the violations concern, or the number of violations if they concern none.
fn concerned(violations: &[Violation]) -> i64 {
    let records = all_records(violations).len();
    i64::try_from(if records == 0 { violations.len() } else { records }).unwrap_or(i64::MAX)
}

fn compare(wanted: &Comparison, seen: i64) -> bool {
    match wanted {
        Comparison::Equal(value) => seen == *value,
        Comparison::AtLeast(value) => seen >= *value,
        Comparison::AtMost(value) => seen <= *value,
        Comparison::MoreThan(value) => seen > *value,
        Comparison::LessThan(value) => seen < *value,
    }
}

/// Returns `holds under broker crashes (12 examined)`, `violated: orders-0@2..4 (retry-duplicate)` or `unknown: ...`.
fn describe(verdict: &Verdict) -> String {
    match verdict {
        Verdict::Holds { examined, under, besides } => {
            let besides = besides.as_ref().map_or(String::new(), |besides| format!("; {besides}"));
            format!("holds {under} ({examined} examined{besides})")
        }
        Verdict::Unknown { reason, .. } => format!("unknown: {reason}"),
        Verdict::Violated { violations } => {
            let causes: SortedSet<Cause> = violations.iter().map(|v| v.cause).collect();
            let causes: Vec<_> = causes.into_iter().map(|cause| cause.to_string()).collect();
            let records = places(violations);
            let what = if records.is_empty() {
                violations.first().map_or(String::new(), |violation| violation.what.to_string())
            } else {
                records
            };
            format!("violated: {what} ({})", causes.join(", "))
        }
    }
}

/// Returns `orders-0@2..4, orders-1@0`.
fn places(violations: &[Violation]) -> String {
    let records: Vec<_> = all_records(violations).into_iter().collect();
    let texts = records.chunk_by(|one, next| one.partition == next.partition).map(|records| {
        format!("{}@{}", records[0].partition, ranges(records.iter().map(|it| it.offset.0)))
    });
    texts.collect::<Vec<_>>().join(", ")
}
