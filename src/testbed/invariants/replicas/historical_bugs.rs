//! Lists the invariants that each historical bug is known to violate, and those that cannot be checked on Apache Kafka.

use retrial_history::Setup;
use retrial_plan::Exemption;

use super::invariant::Invariant::{self, *};

/// The invariants that fail when replicas lose committed records, or diverge.
const OF_CONTENT: &[Invariant] =
    &[CommittedStays, ReplicasAgree, HighWatermarkWithinIsr, FollowersKeepCommitted, Heals];

/// The invariants that Apache Kafka's logs and requests show completely. Its high watermarks, syncs and ISRs show only in some
/// responses.
const OBSERVABLE: [Invariant; 3] = [OneLeaderPerEpoch, OneVotePerEpoch, ReassignmentWaits];

/// Returns the exemption that the trial's version of Kafka gives to this invariant, in the metadata log or in another partition.
pub(super) fn exemption(
    setup: &Setup,
    invariant: Invariant,
    is_metadata: bool,
) -> Option<Exemption> {
    if setup.apache_kafka {
        return (!OBSERVABLE.contains(&invariant)).then_some(Exemption::NotObservable);
    }
    let mut bugs = setup.historical_bugs.iter();
    let is_known = bugs.any(|it| known_for(it, is_metadata).concat().contains(&invariant));
    is_known.then_some(Exemption::HistoricalBug)
}

fn known_for(bug: &str, is_metadata: bool) -> &'static [&'static [Invariant]] {
    match bug {
        "epoch-checkpoint-fsync" | "segment-dir-fsync" | "truncation-fsync" => {
            &[OF_CONTENT, &[SyncedStays, FollowerSyncs, NoGap, ProducersFollowLog]]
        }
        // The controllers may continue from different metadata than the brokers have applied.
        "quorum-flush" | "commit-rule" if is_metadata => &[OF_CONTENT, &[SyncedStays]],
        _ if is_metadata => &[],
        "fetch-epoch-check" | "isr-join-gate" | "high-watermark-over" => &[OF_CONTENT],
        "diverging-fetch" | "fetch-broker-epoch" | "under-min-isr" => &[OF_CONTENT],
        "missed-epochs" | "high-watermark-checkpoint" | "eligible-leaders" => &[OF_CONTENT],
        "alter-partition-broker-epoch" | "directory-check" | "broker-epoch-check" => &[OF_CONTENT],
        // No release synced a truncation.
        "truncation" | "follower-applies" => &[OF_CONTENT, &[FollowerSyncs]],
        "alter-response-match" => &[OF_CONTENT, &[IsrByController, IsrByLeader]],
        "stale-broker-epoch" => &[&[Heals]],
        "producer-state-retention" => &[&[ProducersFollowLog]],
        _ => &[],
    }
}
