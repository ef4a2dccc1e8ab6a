//! Passes each kind of anomaly to the module that describes it.

use retrial_guarantees::{Anomalies, Place};
use retrial_history::RecordId;
use retrial_invariants::{GroupedViolations, Violation};
use retrial_model::{Acked, SeenRecord};
use retrial_types::{SortedMap, SortedSet};

use super::{delivery, groups, logs, outputs, reads, requests, shares, transactions, writes};
use crate::diagnosis::{case::Case, causes::ShareCase};

pub(crate) fn describe<'a>(
    case: &Case<'a>,
    of: &'a str,
    all: &'a [Anomalies<'a>],
) -> Vec<Violation> {
    let mut violations = Vec::new();
    // The records that Kafka did not accept share a violation for each cause, however they failed.
    let mut rejected = GroupedViolations::new();
    for anomalies in all {
        match anomalies {
            Anomalies::SendFailed(all) => writes::failed(case, of, all, &mut rejected),
            Anomalies::NeverAppended(all) => writes::never_appended(case, all, &mut rejected),
            Anomalies::NeverSent(all) => writes::never_sent(all, &mut rejected),
            Anomalies::AbortedUnrequested(all) => writes::aborted(case, of, all, &mut rejected),
            _ => violations.extend(identified(of_one_kind(case, of, anomalies), anomalies)),
        }
    }
    violations.extend(rejected.into_violations());
    violations
}

/// Gives each violation the identities of the harmed records at its places.
fn identified(mut violations: Vec<Violation>, anomalies: &Anomalies<'_>) -> Vec<Violation> {
    let mut by_place: SortedMap<Place<'_>, Vec<&RecordId>> = SortedMap::new();
    for (place, record) in harmed(anomalies) {
        by_place.entry(place).or_default().push(record);
    }
    for Violation { records, identities, .. } in &mut violations {
        for place in SortedSet::from_iter(&*records) {
            let there = by_place.get(&(&place.partition, place.offset)).into_iter().flatten();
            identities.extend(there.map(|record| ((*record).clone(), Some(place.clone()))));
        }
    }
    violations
}

/// Returns the records that were lost or repeated, with their places.
fn harmed<'a>(anomalies: &'a Anomalies<'a>) -> Vec<(Place<'a>, &'a RecordId)> {
    use Anomalies::*;
    let acked = |it: &Acked<'a>| ((it.partition, it.offset), it.record);
    let seen = |it: &SeenRecord<'a>| Some(((it.partition, it.offset), it.entry.record.as_ref()?));
    match anomalies {
        Unprocessed(all) => all.iter().map(|it| acked(it.record.acked)).collect(),
        LostWrite(all) => all.iter().map(|it| acked(it.acked)).collect(),
        DeletedEarly(all) => all.iter().map(|it| acked(it.acked)).collect(),
        Repeated(all) => all.iter().filter_map(|it| seen(&it.record)).collect(),
        CopyRepeated(all) => all.iter().filter_map(|it| seen(&it.copies[1].0)).collect(),
        DuplicateAppend(all) => all.iter().map(|it| (it.again.place(), it.again.id)).collect(),
        _ => Vec::new(),
    }
}

fn of_one_kind<'a>(case: &Case<'a>, of: &'a str, anomalies: &'a Anomalies<'a>) -> Vec<Violation> {
    use Anomalies::*;
    if let Some(share) = ShareCase::of(case, of)
        && let Some(violations) = shares::describe(&share, anomalies)
    {
        return violations;
    }
    match anomalies {
        Unprocessed(all) => delivery::unprocessed(case, of, all),
        Repeated(all) => delivery::repeated(case, of, all),
        CopyRepeated(all) => delivery::copies_repeated(case, of, all),
        CommitAhead(all) => {
            all.iter().flat_map(|it| delivery::commit_ahead(case, of, it)).collect()
        }
        RequestLost(all) => requests::lost(case, of, all),
        RequestRepeated(all) => requests::repeated(case, of, all),
        RequestOvertaken(all) => requests::overtaken(all),
        Deviated(all) => outputs::deviated(case, of, all),
        OutputsSplit(all) => outputs::split(of, all),
        DoneOutOfOrder(all) => reads::done_out_of_order(case, of, all),
        DeliveredOutOfOrder(all) => reads::delivered_out_of_order(case, all),
        Rewound(all) => all.iter().map(|it| reads::rewound(case, it)).collect(),
        Skipped(all) => all.iter().map(reads::skipped).collect(),
        StartedPast(all) => reads::started_past(case, of, all),
        StayedPast(all) => reads::stayed_past(case, of, all),
        OffsetReused(all) => reads::offsets_reused(case, all),
        ReadVanished(all) => reads::vanished(case, all),
        ForeignCommit(all) => all.iter().map(|it| groups::foreign_commit(of, it)).collect(),
        CommitLost(all) => all.iter().map(|it| groups::commit_lost(case, it)).collect(),
        Lagging(all) => all.iter().map(|it| groups::lagging(case, of, it)).collect(),
        Hung(all) => all.iter().map(|hang| groups::hung(case, of, hang)).collect(),
        Unsettled(all) => all.iter().map(|it| groups::unsettled(case, of, it)).collect(),
        AssignedTwice(all) => all.iter().map(groups::assigned_twice).collect(),
        OwnedTwice(all) => all.iter().map(|it| groups::owned_twice(case, of, it)).collect(),
        RevokedLate(all) => groups::revoked_late(all),
        ZombieCommit(all) => all.iter().map(groups::zombie_commit).collect(),
        NeedlessRevocation(all) => groups::needless_revocations(case, of, all),
        StaticRebalance(all) => all.iter().map(|it| groups::static_rebalance(case, it)).collect(),
        LostWrite(all) => logs::lost(case, all),
        DeletedEarly(all) => logs::deleted_early(case, all),
        DuplicateAppend(all) => logs::duplicates(case, all),
        AppendedOutOfOrder(all) => logs::out_of_order(case, all),
        SequenceGap(all) => logs::gaps(all),
        KeySplit(all) => logs::split_keys(case, all),
        NotStarted(all) => all.iter().map(|it| writes::not_started(case, it)).collect(),
        CommittedWithFailure(all) => all.iter().map(transactions::with_failure).collect(),
        Torn(all) => all.iter().map(|it| transactions::torn(case, it)).collect(),
        AbortedButVisible(all) => {
            all.iter().map(|it| transactions::aborted_counts(case, it)).collect()
        }
        DirtyRead(all) => transactions::dirty_reads(case, of, all),
        TransactionOvertaken(all) => transactions::overtaken(case, all),
        Hanging(all) => transactions::hanging(case, all),
        StuckStableOffset(all) => all.iter().map(|it| transactions::stuck(case, it)).collect(),
        Cycle(all) => all.iter().map(transactions::cycle).collect(),
        SendFailed(_) | NeverAppended(_) | NeverSent(_) | AbortedUnrequested(_) => {
            unreachable!("`describe` has them")
        }
        LockedTwice(_) | Redelivered(_) => unreachable!("only share groups have locks"),
    }
}
