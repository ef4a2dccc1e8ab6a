//! Maps each guarantee to its function, and detects histories from which its verdict cannot be determined.

use retrial_history::Uncertainty;
use retrial_model::Model;
use retrial_plan::Guarantee;

use crate::check::{Check, Unknown};
use crate::{
    commits, delivery, logs, outputs, ownership, progress, reads, shares, skips, transactions,
    work_order, writes,
};

/// Checks one guarantee for a group, reader, topic, partition or producer. Returns `None` for the guarantees that are
/// views of the invariants.
///
/// After a setup failure the verdict is unknown. A guarantee cannot hold if a partition of its subject could not be
/// read back.
pub fn check<'a>(
    model: &'a Model<'a>,
    guarantee: Guarantee,
    of: &'a str,
    output: Option<&'a str>,
) -> Option<Check<'a>> {
    let function = function_of(guarantee);
    if function.is_none() && !guarantee.depends_on_processing() {
        return None;
    }
    if let Some(unknown) = precondition(model, guarantee, of) {
        return Some(Check::unknown(unknown));
    }
    let unread = match guarantee {
        Guarantee::WritesAccepted => None,
        _ if guarantee.applies_to_topics() => model.leaderless(of),
        _ => model.leaderless_of_client(of),
    };
    // For these guarantees an uncertainty cannot produce a false anomaly, but it can hide a real one.
    let uncertain = match guarantee {
        Guarantee::MonotonicPolls | Guarantee::NoSkip | Guarantee::PositionsFollowCommits => {
            model.uncertainty(of, Uncertainty::Positions)
        }
        Guarantee::WritesAccepted => model.uncertainty(of, Uncertainty::Drops),
        Guarantee::KeepsWorking => model.uncertainty(of, Uncertainty::Progress),
        _ => None,
    };
    let check = function
        .map(|it| it(model, of))
        .or_else(|| outputs::check(model, guarantee, of, output))?;
    Some(check.or_unknown(unread.map(Unknown::Leaderless).or(uncertain.map(Unknown::Uncertain))))
}

type Function = for<'a> fn(&'a Model<'a>, &'a str) -> Check<'a>;

fn function_of(guarantee: Guarantee) -> Option<Function> {
    use Guarantee::*;
    Some(match guarantee {
        // `outputs` checks these.
        ProcessedAtMostOnce | ProcessedAtLeastOnce | ProcessedExactlyOnce | EffectAtMostOnce
        | EffectAtLeastOnce | EffectExactlyOnce | EffectsInKeyOrder => return None,
        SurvivingRecordsProcessed => delivery::surviving_records_processed,
        NoCommitPassesUnprocessed => commits::no_commit_passes_unprocessed,
        ProcessedInOrder => work_order::processed_in_order,
        TopicOrder => work_order::topic_order,
        MonotonicPolls => reads::monotonic_polls,
        NoSkip => skips::no_skip,
        OffsetsAgree => reads::offsets_agree,
        CommittedReadsStable => reads::committed_reads_stable,
        PositionsFollowCommits => progress::positions_follow_commits,
        LagDrains => progress::lag_drains,
        GroupSettles => progress::group_settles,
        KeepsWorking => progress::keeps_working,
        OneOwner => ownership::one_owner,
        ZombiesCannotCommit => ownership::zombies_cannot_commit,
        OnlyMovedPartitionsStop => ownership::only_moved_partitions_stop,
        StaticMembersKeepPartitions => ownership::static_members_keep_partitions,
        AckedRecordsSurvive => logs::acked_records_survive,
        NoDuplicateAppend => logs::no_duplicate_append,
        PartitionOrder => logs::partition_order,
        KeyOrder => logs::key_order,
        WritesAccepted => writes::writes_accepted,
        TransactionsAtomic => transactions::transactions_atomic,
        ReadCommitted => transactions::read_committed,
        TransactionsInOrder => transactions::transactions_in_order,
        NoHangingTransaction => transactions::no_hanging_transaction,
        LastStableOffsetAdvances => transactions::last_stable_offset_advances,
        NoReadCycle => |model, _| transactions::no_read_cycle(model),
        NoWriteCycle => |model, _| transactions::no_write_cycle(model),
        OneLockHolder => shares::one_lock_holder,
        AcknowledgedIsFinal => shares::acknowledged_is_final,
        ReplicasAgree | QuorumAgrees | ClusterHeals | ProtocolConformance => return None,
    })
}

/// Returns why the history cannot show whether the guarantee holds.
fn precondition<'a>(model: &'a Model<'a>, guarantee: Guarantee, of: &str) -> Option<Unknown<'a>> {
    use Guarantee::*;
    let needs_offsets = matches!(guarantee, TopicOrder | NoCommitPassesUnprocessed | NoSkip)
        || matches!(guarantee, PositionsFollowCommits | MonotonicPolls | GroupSettles | OneOwner)
        || matches!(guarantee, ZombiesCannotCommit | OnlyMovedPartitionsStop)
        || guarantee == StaticMembersKeepPartitions;
    let is_share = model.shares.contains_key(of);
    if (needs_offsets && is_share)
        || (matches!(guarantee, OneLockHolder | AcknowledgedIsFinal) && !is_share)
    {
        return Some(Unknown::NotApplicable);
    }
    if let Some(failure) = model.setup_failure {
        return Some(Unknown::SetupFailed(failure));
    }
    match guarantee {
        NoDuplicateAppend | PartitionOrder | KeyOrder if model.has_uncertainties() => {
            let producers = model.history.setup.producers.keys();
            let mut writers = producers.filter(|producer| model.writes_to(producer, of));
            writers.find_map(|it| model.uncertainty(it, Uncertainty::Sends)).map(Unknown::Uncertain)
        }
        ProcessedAtMostOnce
        | ProcessedExactlyOnce
        | ProcessedInOrder
        | SurvivingRecordsProcessed
        | NoCommitPassesUnprocessed
        | MonotonicPolls
            if model.contract(of).is_some_and(|it| it.has_totals() || it.has_unjudged()) =>
        {
            Some(Unknown::OnlyTotals)
        }
        _ if guarantee.depends_on_processing() => model.hidden_work(of).map(Unknown::HiddenWork),
        _ => None,
    }
}
