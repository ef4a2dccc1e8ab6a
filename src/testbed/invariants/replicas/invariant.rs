//! Defines the invariants, which hold at every moment of a trial, and their violations.

use std::sync::Arc;

use retrial_plan::{Exemption, named};
use retrial_types::TopicPartition;
use serde::Serialize;

use super::divergence::Divergence;
use crate::violation::{Evidence, Violation};

/// A rule of replication or of the quorum.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Invariant {
    /// Two brokers never lead a partition, or the quorum, in the same epoch.
    OneLeaderPerEpoch,
    /// A leader has every record that leaders of earlier epochs have exposed as committed, and exposes the same
    /// records.
    CommittedStays,
    /// Below its high watermark, every replica has the records that leaders have exposed.
    ReplicasAgree,
    /// A leader's high watermark is within the log of every member of the ISR, or of a majority of the quorum.
    HighWatermarkWithinIsr,
    /// A leader's high watermark does not decrease within an epoch.
    HighWatermarkRises,
    /// Leaders use only ISRs that the controller has decided.
    IsrByController,
    /// Only a leader appends producers' records, in an epoch that the controller gave it.
    ServesInEpoch,
    /// After the heal phase every partition has a leader, its full ISR, and equal logs that are all committed.
    Heals,
    /// A follower truncates no record that its leaders have exposed as committed.
    FollowersKeepCommitted,
    /// A voter votes for one candidate in an epoch, unless its disk lost the vote.
    OneVotePerEpoch,
    /// After a recovery or a truncation, a replica's producer state and transactions match its log.
    ProducersFollowLog,
    /// A recovery finds all that the replica had synced, unless its disk lied or was corrupted.
    SyncedStays,
    /// A reassignment removes replicas that are in sync only when the added ones have caught up.
    ReassignmentWaits,
    /// The controller adds a follower to the ISR at most once for each request of a leader.
    IsrByLeader,
    /// A follower syncs a truncation before it appends more, and with `flush.messages=1` also each fetch.
    FollowerSyncs,
    /// A log has no gaps, except where it has been compacted.
    NoGap,
}

impl Invariant {
    /// Every invariant, in the order of the variants.
    pub const ALL: [Invariant; 16] = [
        Invariant::OneLeaderPerEpoch,
        Invariant::CommittedStays,
        Invariant::ReplicasAgree,
        Invariant::HighWatermarkWithinIsr,
        Invariant::HighWatermarkRises,
        Invariant::IsrByController,
        Invariant::ServesInEpoch,
        Invariant::Heals,
        Invariant::FollowersKeepCommitted,
        Invariant::OneVotePerEpoch,
        Invariant::ProducersFollowLog,
        Invariant::SyncedStays,
        Invariant::ReassignmentWaits,
        Invariant::IsrByLeader,
        Invariant::FollowerSyncs,
        Invariant::NoGap,
    ];

    /// Returns the name of a violation of the invariant, which is Jepsen's where there is one.
    pub(super) fn anomaly(self) -> &'static str {
        match self {
            Invariant::OneLeaderPerEpoch => "two-leaders",
            Invariant::CommittedStays => "committed-lost",
            Invariant::ReplicasAgree => "divergent",
            Invariant::HighWatermarkWithinIsr => "high-watermark-too-high",
            Invariant::HighWatermarkRises => "high-watermark-fell",
            Invariant::IsrByController => "isr-not-from-controller",
            Invariant::ServesInEpoch => "stale-leader",
            Invariant::Heals => "not-healed",
            Invariant::FollowersKeepCommitted => "truncated-too-far",
            Invariant::OneVotePerEpoch => "two-votes",
            Invariant::ProducersFollowLog => "wrong-producer-state",
            Invariant::SyncedStays => "synced-lost",
            Invariant::ReassignmentWaits => "moved-too-early",
            Invariant::IsrByLeader => "isr-not-requested",
            Invariant::FollowerSyncs => "fsync-skipped",
            Invariant::NoGap => "gap-in-log",
        }
    }
}

named!(Invariant);

/// A violation of an invariant.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct InvariantViolation {
    pub invariant: Invariant,
    pub partition: TopicPartition,
    pub violation: Violation,
    /// Set if Kafka itself does not maintain the invariant here.
    pub exemption: Option<Exemption>,
}

/// A violation before its cause is known.
pub(super) struct Detected {
    pub invariant: Invariant,
    pub what: Arc<str>,
    /// The first and last affected offset.
    pub offsets: Option<(retrial_types::Offset, retrial_types::Offset)>,
    pub why: Vec<Evidence>,
    /// The records that differ, if the violation is a divergence.
    pub divergence: Option<Divergence>,
    /// The oldest leader epoch of the affected records.
    pub epoch: i32,
}

impl Detected {
    pub(crate) fn new(invariant: Invariant, what: impl Into<Arc<str>>, why: Vec<Evidence>) -> Self {
        Detected {
            invariant,
            what: what.into(),
            offsets: None,
            why,
            divergence: None,
            epoch: i32::MIN,
        }
    }
}
