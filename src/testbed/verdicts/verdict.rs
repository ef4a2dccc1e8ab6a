//! Defines verdicts, and formats their basis.

use std::sync::Arc;

use retrial_guarantees::{Exclusion, Unknown};
use retrial_history::{ProgramEvent, TrialEvent, cut_off_reason};
use retrial_invariants::{Violation, ranges};
use retrial_model::{HiddenWork, MissingFinalState};
use retrial_plan::{Cause, Exemption, Guarantee, RecordAt};
use retrial_types::{SortedMap, SortedSet};

use crate::faults::FaultModel;

/// The result of checking one guarantee. Unknown never counts as holds.
#[derive(Clone, PartialEq, Debug)]
pub enum Verdict {
    /// No anomaly was found.
    Holds {
        /// The number of items that were checked, never 0.
        examined: u64,
        /// The name of an item, in the singular: `record`, `commit`.
        unit: &'static str,
        /// The number of records that were sent, and about which it says nothing. It is 0 unless it is a guarantee of each record.
        uncovered: u64,
        /// The faults that the guarantee survived.
        under: FaultModel,
        /// The number of excluded items, by exemption.
        excluded: SortedMap<Exemption, u64>,
        /// The record and the event of each. Empty for the guarantees about the cluster's internal state.
        exclusions: Vec<Exclusion>,
        /// A limit of the observation on which the verdict rests.
        caveat: Option<&'static str>,
    },
    /// It was violated at least once.
    Violated {
        /// Never empty.
        violations: Vec<Violation>,
        /// The number of excluded items, by exemption.
        excluded: SortedMap<Exemption, u64>,
    },
    /// There was nothing to check, or not enough is known.
    Unknown {
        /// Ends with the remedy, if there is one.
        reason: Arc<str>,
        /// True if there was something to check, but the result could not be determined.
        is_open: bool,
        /// True if it holds once the questions of its trial are answered with yes.
        is_asked: bool,
    },
}

/// The caveat of a verdict that rests on printed lines, if the program was killed.
pub(crate) const HIDDEN_BY_KILL: &str =
    "effects are printed lines, and a kill can hide those still in a buffer";

pub(crate) const DECLARATION_HIDDEN_BY_KILL: &str =
    "items are declared in printed lines, and a kill can hide those still in a buffer";

pub(crate) const ONLY_TOTALS: &str =
    "some outputs are judged by their number or final value, where later work can hide a loss";

/// The caveat of `writes-accepted` for a real program under faults.
pub(crate) const HIDDEN_IN_CLIENT: &str =
    "records that the client library drops before sending them cannot be observed";

impl Verdict {
    /// Returns the verdict on two sets of records together, which is the worse one. A set with nothing to check has no say.
    pub(crate) fn and(mut self, other: Verdict) -> Verdict {
        let rank = |verdict: &Verdict| match verdict {
            Verdict::Unknown { is_open: false, .. } => 0,
            Verdict::Holds { .. } => 1,
            Verdict::Unknown { is_asked: true, .. } => 2,
            Verdict::Unknown { .. } => 3,
            Verdict::Violated { .. } => 4,
        };
        if rank(&other) > rank(&self) {
            return other.and(self);
        }
        if let Verdict::Holds { excluded, .. } | Verdict::Violated { excluded, .. } = &mut self
            && let Verdict::Holds { excluded: more, .. } | Verdict::Violated { excluded: more, .. } =
                &other
        {
            more.iter()
                .for_each(|(exemption, count)| *excluded.entry(*exemption).or_default() += count);
        }
        match (&mut self, other) {
            (Verdict::Violated { violations, .. }, Verdict::Violated { violations: more, .. }) => {
                violations.extend(more)
            }
            (
                Verdict::Holds { examined, uncovered, exclusions, .. },
                Verdict::Holds { examined: more, uncovered: others, exclusions: further, .. },
            ) => {
                *examined += more;
                *uncovered += others;
                exclusions.extend(further);
            }
            _ => {}
        }
        self
    }

    /// Returns `holds: 12 records checked under 1 broker crash`, `violated: orders-0@2..4 (retry-duplicate)` or
    /// `unknown: ...`.
    pub(crate) fn describe(&self) -> String {
        match self {
            Verdict::Holds { examined, uncovered, unit, under, excluded, caveat, .. } => {
                let plural = if *examined == 1 { "" } else { "s" };
                let basis = format!("holds: {examined} {unit}{plural} checked {under}");
                let uncovered = match uncovered {
                    0 => None,
                    1 => Some("1 sent record not covered".to_owned()),
                    _ => Some(format!("{uncovered} sent records not covered")),
                };
                let parts = [basis].into_iter().chain(uncovered).chain(describe_excluded(excluded));
                parts.chain(caveat.map(str::to_owned)).collect::<Vec<_>>().join("; ")
            }
            Verdict::Unknown { reason, .. } => format!("unknown: {reason}"),
            Verdict::Violated { violations, excluded } => {
                let causes: SortedSet<Cause> = violations.iter().map(|it| it.cause).collect();
                let causes: Vec<_> = causes.into_iter().map(|cause| cause.to_string()).collect();
                let records: Vec<_> = records_of(violations).into_iter().collect();
                let places =
                    records.chunk_by(|one, next| one.partition == next.partition).map(|records| {
                        format!(
                            "{}@{}",
                            records[0].partition,
                            ranges(records.iter().map(|it| it.offset.0))
                        )
                    });
                let what = match records.is_empty() {
                    true => violations[0].what.to_string(),
                    false => places.collect::<Vec<_>>().join(", "),
                };
                let verdict = format!("violated: {what} ({})", causes.join(", "));
                [verdict]
                    .into_iter()
                    .chain(describe_excluded(excluded))
                    .collect::<Vec<_>>()
                    .join("; ")
            }
        }
    }
}

/// Returns the records that the violations concern.
pub(crate) fn records_of(violations: &[Violation]) -> SortedSet<&RecordAt> {
    violations.iter().flat_map(|violation| &violation.records).collect()
}

/// Returns `8 excluded (superseded-by-compaction)` for each exemption.
fn describe_excluded(excluded: &SortedMap<Exemption, u64>) -> impl Iterator<Item = String> {
    excluded.iter().map(|(exemption, count)| format!("{count} excluded ({exemption})"))
}

/// Returns the name of the items that a guarantee examines, and the reason to report if the trial had none.
pub(crate) fn subject_matter(guarantee: Guarantee) -> (&'static str, &'static str) {
    use Guarantee::*;
    match guarantee {
        ProcessedAtMostOnce | EffectAtMostOnce => ("record", "no record was processed"),
        ProcessedInOrder => ("record", "no two records of one partition were processed"),
        ProcessedAtLeastOnce
        | ProcessedExactlyOnce
        | EffectAtLeastOnce
        | EffectExactlyOnce
        | SurvivingRecordsProcessed => ("record", "no acked record is in the group's topics"),
        EffectsInKeyOrder => ("effect", "no key has two records"),
        NoDuplicateAppend => ("record", "no record is in the log"),
        PartitionOrder => ("record", "no producer has two records in one partition"),
        KeyOrder => ("record", "no key has two records. Let keys repeat, as in key = \"k{i%5}\""),
        TopicOrder => ("record", "no two records of one producer were delivered"),
        MonotonicPolls | NoSkip | CommittedReadsStable | OneLockHolder => {
            ("record", "no record was delivered")
        }
        AckedRecordsSurvive | AcknowledgedIsFinal => ("record", "no record was acknowledged"),
        NoCommitPassesUnprocessed => ("commit", "nothing was committed"),
        PositionsFollowCommits => ("offset", "the group set no position and committed nothing"),
        OffsetsAgree => ("offset", "no client saw an offset"),
        OneOwner => ("assignment", "no partition was assigned"),
        ZombiesCannotCommit => ("commit", "no member tried to commit"),
        OnlyMovedPartitionsStop => ("reassignment", "no rebalance found a partition with an owner"),
        StaticMembersKeepPartitions => ("restart", "no static member restarted"),
        LagDrains => ("partition", "no record is in the group's topics"),
        KeepsWorking => ("round", "no step waited until the trial was quiescent"),
        GroupSettles => ("group", "the group was never formed"),
        WritesAccepted => ("record", "nothing was sent"),
        TransactionsAtomic => ("transaction", "no transaction wrote a record"),
        ReadCommitted => ("record", "the group got no record of a transaction"),
        TransactionsInOrder => {
            ("record", "no two transactions of a producer wrote to one partition")
        }
        NoHangingTransaction => ("append", "no log holds a transaction"),
        LastStableOffsetAdvances => ("partition", "no log holds a transaction"),
        NoReadCycle => ("transaction pair", "no transaction got a record of another"),
        NoWriteCycle => ("transaction pair", "no two transactions wrote to one partition"),
        ReplicasAgree => ("state", "no follower exposed a record as committed"),
        QuorumAgrees => ("state", "no controller was elected"),
        ClusterHeals => ("partition", "no partition has replicas"),
        ProtocolConformance => ("operation", "no operation that it examines was observed"),
    }
}

/// Returns the verdict for a guarantee of `of` that is unknown.
pub(crate) fn unknown(
    guarantee: Guarantee,
    of: &str,
    why: Unknown<'_>,
    excluded: &SortedMap<Exemption, u64>,
) -> Verdict {
    use Exemption::{DeletedBeforeStart, DeletedByPolicy};
    let is_open = match why {
        Unknown::NothingToCheck
        | Unknown::NotApplicable
        | Unknown::NoEffect
        | Unknown::NoGroup
        | Unknown::OnlyTotals => false,
        Unknown::AllExcluded => {
            [DeletedBeforeStart, DeletedByPolicy].iter().any(|it| excluded.contains_key(it))
        }
        _ => true,
    };
    let reason = match why {
        Unknown::NothingToCheck => subject_matter(guarantee).1.to_owned(),
        Unknown::AllExcluded => {
            let all = describe_excluded(excluded).collect::<Vec<_>>().join(", ");
            let remedy = match excluded.contains_key(&Exemption::AcksZero) {
                true => ". Set acks=all, so that a broker acknowledges each record",
                false => "",
            };
            format!("nothing is left to check: {all}{remedy}")
        }
        Unknown::NotApplicable
            if matches!(guarantee, Guarantee::OneLockHolder | Guarantee::AcknowledgedIsFinal) =>
        {
            format!("{of} is not a share group")
        }
        Unknown::NotApplicable => {
            format!("{of} is a share group, which has no positions, commits or owners")
        }
        Unknown::NoEffect => "the application has no observable effect".to_owned(),
        Unknown::NoGroup => format!("{of} reads without a group, so it commits nothing"),
        Unknown::RebalanceNotShown => {
            "a member is outside the group, and Apache Kafka does not show whether it is rebalancing".to_owned()
        }
        Unknown::NoEnd(MissingFinalState::Limit(what)) => {
            format!("the trial did not finish: {what}. Raise `run.limit`")
        }
        Unknown::NoEnd(MissingFinalState::Crashed) => "the trial crashed".to_owned(),
        Unknown::NoEnd(MissingFinalState::NotReadBack) => "the logs were not read back".to_owned(),
        Unknown::Leaderless(partition) => format!(
            "{partition} could not be read at the end: no replica may lead it without an unclean \
             election"
        ),
        Unknown::Asked(question) => question.to_string(),
        Unknown::NoSuchOutput(setup) => format!(
            "`output` must be one of the judged outputs of {of}: {}",
            setup.judged_outputs(of).join(", ")
        ),
        Unknown::OnlyTotals => {
            "some outputs belong to no single record. Use the guarantees on effects".to_owned()
        }
        Unknown::HiddenWork(hidden) => describe_hidden(of, hidden),
        Unknown::Uncertain(event) => describe_hidden(of, HiddenWork::Uncertain(event)),
        Unknown::EqualRecords([(one, at), (other, again)]) => format!(
            "{one}@{at} and {other}@{again} are equal and come from different processes, \
             producers or transactions of one machine, so a resend cannot be distinguished from a \
             new record. Put a unique id into each record's value or headers, and set `unique = \
             true` for the program"
        ),
        Unknown::Overtaken((partition, offset)) => format!(
            "{of} went on without finishing {partition}@{offset}, and compaction removed that \
             record before it was delivered again. Raise `min.compaction.lag.ms` to see whether \
             it was skipped"
        ),
        Unknown::CutOff(event) | Unknown::SetupFailed(event) => match event.kind.trial() {
            Some(TrialEvent::CutOff { client, what, key }) => cut_off_reason(client, what, key),
            Some(TrialEvent::SetupFailed { client, .. }) => {
                format!("{client} is not set up correctly")
            }
            _ => unreachable!("the model keeps only such events"),
        },
    };
    Verdict::Unknown { reason: reason.into(), is_open, is_asked: matches!(why, Unknown::Asked(_)) }
}

/// Explains why the history does not show which records a group processed.
pub(crate) fn describe_hidden(group: &str, hidden: HiddenWork<'_>) -> String {
    match hidden {
        HiddenWork::NoEffect => {
            format!(
                "the program of {group} does not show its work. Expect a guarantee on its effects, or set `effect`"
            )
        }
        HiddenWork::NoContract(why) => why.to_owned(),
        HiddenWork::Uncertain(event) => match event.kind.program() {
            Some(ProgramEvent::Uncertain { reason, .. }) => reason.to_string(),
            _ => unreachable!("the model keeps only such events"),
        },
        HiddenWork::NothingMatched => format!(
            "{group} has committed records, and did nothing that its `effect` describes. Compare it with `retrial run --logs`"
        ),
    }
}
