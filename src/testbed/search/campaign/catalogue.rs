//! Enables historical bugs of Kafka in generated trials, to measure how often random faults trigger their anomalies.
//!
//! An entry has a campaign, a change that restores the bug in its plans, and the guarantees that the anomaly violates.
//! Without the change, the plans must meet all of their expectations.

use proptest::{collection::vec, prelude::*};
use retrial_plan::{Guarantee, LoopStep, OnError, Plan};
use retrial_verdicts::CoverageGoal::{self, *};

use super::edge_cases::{CROWDED_TRANSACTIONS, MAINTENANCE_WITH_CRASHES, UNCLEAN};
use super::late::{FORGOTTEN_PRODUCER, LATE_BATCH, LATE_END, LATE_MEMBER, LATE_PRODUCER};
use super::members::{
    BUSY_MEMBERS, COOPERATIVE_MEMBERS, DYING_MEMBERS, IDLE_MEMBERS, STORING_MEMBERS,
    TRUNCATED_MEMBERS,
};
use super::small_clusters::{Setting, plans};
use super::snapshots::SNAPSHOTS;
use super::stress::STRESS_CAMPAIGNS;
use super::{
    actors::config, blank::set, definition::Campaign, delivery::DELIVERY, nemeses::Nemesis,
    pipelines::TRANSACTIONS,
};
use super::{groups::GROUPS, maintenance::MAINTENANCE, queues::QUEUES, replication::REPLICATION};

/// An entry of the catalogue of bugs and hazards.
#[derive(Clone, Copy)]
#[allow(missing_docs)]
pub struct Entry {
    /// Its number in the catalogue, with a letter if a targeted nemesis is added.
    pub number: &'static str,
    pub name: &'static str,
    pub campaign: &'static Campaign,
    /// Restores the bug.
    pub restore: fn(&mut Plan),
    /// The anomaly violates one of these guarantees.
    pub violates: &'static [Guarantee],
}

macro_rules! campaigns {
    ($($name:ident $word:literal $claim:literal $setting:expr, $nemesis:expr, $must_reach:expr;)+) => {
        $(#[doc = $claim]
        pub const $name: Campaign = Campaign {
            name: $word,
            claim: $claim,
            strategy: || with_nemesis(plans($setting), $nemesis),
            must_reach: $must_reach,
        };)+
    };
}

campaigns! {
    CRASHES "replication-small"
        "acknowledged records survive and replicas agree, under crashes, reassignments and network partitions"
        Setting::Crashes, None, MOVES;
    CRASHES_ISOLATED "replication-isolated-follower"
        "acknowledged records survive and replicas agree, while a follower is cut off from the controller during leader changes"
        Setting::Crashes, Some(Nemesis::IsolatedFollower), MOVES;
    CRASHES_ELECTED "replication-elected"
        "acknowledged records survive and replicas agree, while new leaders crash before they respond to their followers"
        Setting::Crashes, Some(Nemesis::Elected), MOVES;
    CRASHES_ISR_RESPONSE "replication-isr-response"
        "acknowledged records survive and replicas agree, under crashes while an AlterPartition response is delayed"
        Setting::Crashes, Some(Nemesis::IsrChangeResponse), MOVES;
    CRASHES_ISR_REQUEST "replication-isr-request"
        "acknowledged records survive and replicas agree, when a follower loses its disk while an AlterPartition request is delayed"
        Setting::Links, Some(Nemesis::IsrChangeRequest), WIPED;
    ONE_POWER_LOSS "disks"
        "acknowledged records survive the power loss of one broker, together with reassignments and network partitions"
        Setting::OnePowerLoss, None, POWER;
    POWER_LOSS_OF_ALL "disks-all"
        "with an fsync per record, acknowledged records survive the power loss of all brokers"
        Setting::PowerLossOfAll, None, POWER;
    UNSYNCED "disks-unsynced"
        "replicas and controllers agree on what remains after all brokers lose power with nothing synced"
        Setting::Unsynced, None, POWER;
    SYNCED_TRUNCATED "disks-truncated"
        "with an fsync per record, nothing is lost when a follower loses power just after truncating its log"
        Setting::Synced, Some(Nemesis::Truncated), TRUNCATION_AND_POWER;
    QUORUM "quorum"
        "no committed metadata is lost, under crashes and power losses"
        Setting::Quorum { voters: 3 }, None, CONTROLLERS;
    QUORUM_5 "quorum-figure-8"
        "no committed metadata is lost when five voters crash in turn after their election (figure 8 of the Raft paper)"
        Setting::Quorum { voters: 5 }, Some(Nemesis::Figure8), CONTROLLERS;
    PRODUCERS "producers"
        "each send is appended once and in order, under connection faults and leader changes"
        Setting::Producers, None, SENDS;
    NEW_PARTITIONS "new-partitions"
        "the first record sent to a new partition is appended first, however late the leader learns of the partition"
        Setting::NewPartitions, None, &[BatchRetried, AppendRejected];
}

/// Coverage goals that some trial with these faults must reach.
const MOVES: &[CoverageGoal] =
    &[LeaderMoved, IsrShrunk, IsrExpanded, BrokerFenced, ReplicaTruncated];
const POWER: &[CoverageGoal] =
    &[LeaderMoved, IsrShrunk, IsrExpanded, PowerLost, RecoveryLostRecords];
const WIPED: &[CoverageGoal] = &[LeaderMoved, IsrExpanded, DiskWiped];
const TRUNCATION_AND_POWER: &[CoverageGoal] =
    &[LeaderMoved, IsrExpanded, ReplicaTruncated, PowerLost];
const CONTROLLERS: &[CoverageGoal] = &[ControllerMoved, LeaderMoved, PowerLost, BrokerFenced];
const SENDS: &[CoverageGoal] = &[BatchRetried, RetryWasDuplicate, LeaderMoved];

/// Adds the nemesis to half of the plans. Defaults are safe, except for a producer's first batch (entry 28): Kafka 4.1
/// accepts it with any sequence, and 4.5 does in a log that others wrote to.
fn with_nemesis(plans: BoxedStrategy<Plan>, nemesis: Option<Nemesis>) -> BoxedStrategy<Plan> {
    let few = match nemesis {
        Some(nemesis) => vec(nemesis.steps(), 0..=1).boxed(),
        None => Just(Vec::new()).boxed(),
    };
    (plans, few)
        .prop_map(|(mut plan, steps)| {
            plan.steps.extend(steps.into_iter().flatten());
            set(&mut plan, "first-sequence-on-empty-state", "zero");
            plan
        })
        .boxed()
}

/// Restores the behaviour as shipped: a follower does not wait until its truncation is synced.
fn epochs_torn(plan: &mut Plan) {
    set(plan, "epoch-checkpoint-fsync", "off");
    set(plan, "truncation-fsync", "off");
}

fn of_producers(plan: &mut Plan, settings: &[(&str, &str)]) {
    for producer in plan.producers.values_mut() {
        producer.config.extend(config(settings));
    }
}

fn of_cluster(plan: &mut Plan, settings: &[(&str, &str)]) {
    plan.cluster.config.extend(config(settings));
}

const LOST: &[Guarantee] = &[Guarantee::AckedRecordsSurvive];
const DIFFER: &[Guarantee] = &[Guarantee::ReplicasAgree];
const LOST_OR_DIFFER: &[Guarantee] = &[Guarantee::AckedRecordsSurvive, Guarantee::ReplicasAgree];
const TORN_OR_HANGING: &[Guarantee] = &[
    Guarantee::TransactionsAtomic,
    Guarantee::NoHangingTransaction,
    Guarantee::LastStableOffsetAdvances,
];
const SKIPPED: &[Guarantee] = &[Guarantee::ProcessedAtLeastOnce];
const METADATA: &[Guarantee] = &[Guarantee::QuorumAgrees];

macro_rules! entries {
    ($($number:literal $name:literal $campaign:ident, $breaks:expr, $past:expr;)+) => {
        vec![$(Entry {
            number: $number,
            name: $name,
            campaign: &$campaign,
            restore: $past,
            violates: $breaks,
        }),+]
    };
}

/// Returns the campaigns that a hunt runs by default. The others add one fault pattern to the plans of these.
pub fn general_campaigns() -> Vec<&'static Campaign> {
    let others = [
        &DELIVERY,
        &REPLICATION,
        &TRANSACTIONS,
        &MAINTENANCE,
        &GROUPS,
        &QUEUES,
        &CROWDED_TRANSACTIONS,
        &MAINTENANCE_WITH_CRASHES,
        &UNCLEAN,
        &SNAPSHOTS,
        &CRASHES,
        &SYNCED_TRUNCATED,
        &QUORUM_5,
        &COOPERATIVE_MEMBERS,
    ];
    [STRESS_CAMPAIGNS, &others].concat()
}

/// Returns every campaign: the general ones, and then the others.
pub fn campaigns() -> Vec<&'static Campaign> {
    let mut all = general_campaigns();
    all.push(&UNSYNCED);
    for entry in entries() {
        if all.iter().all(|known| known.name != entry.campaign.name) {
            all.push(entry.campaign);
        }
    }
    all
}

/// Returns every entry that has a campaign, in the catalogue's order.
pub fn entries() -> Vec<Entry> {
    entries! {
        "1" "acks1-failover" CRASHES, LOST, |plan| of_producers(plan, &[("acks", "1"), ("enable.idempotence", "false")]);
        "2" "unclean-election" CRASHES, LOST, |plan| of_cluster(plan, &[("unclean.leader.election.enable", "true"), ("min.insync.replicas", "1")]);
        "3" "hw-truncation-loss" CRASHES, LOST, |plan| set(plan, "truncation", "high-watermark");
        "4" "hw-truncation-divergence" CRASHES, DIFFER, |plan| set(plan, "truncation", "high-watermark");
        "5" "fast-failover-divergence" CRASHES, DIFFER, |plan| set(plan, "truncation", "leader-epoch-kip101");
        "6" "zombie-follower-fetch" CRASHES, LOST_OR_DIFFER, zombie;
        "6n" "zombie-follower-fetch" CRASHES_ISOLATED, LOST_OR_DIFFER, zombie;
        "8" "isr-join-below-epoch-start" CRASHES, LOST, |plan| set(plan, "isr-join-gate", "high-watermark");
        "8n" "isr-join-below-epoch-start" CRASHES_ELECTED, LOST, |plan| set(plan, "isr-join-gate", "high-watermark");
        "9" "hw-ignores-pending-isr" CRASHES, LOST, |plan| set(plan, "high-watermark-over", "committed-isr");
        "9n" "hw-ignores-pending-isr" CRASHES_ISR_RESPONSE, LOST, |plan| set(plan, "high-watermark-over", "committed-isr");
        "10" "diverging-fetch-advances-hw" CRASHES, LOST, |plan| set(plan, "diverging-fetch", "counts-as-progress");
        "12" "stale-broker-epoch-isr" CRASHES, LOST, |plan| set(plan, "alter-partition-broker-epoch", "off");
        "12n" "stale-broker-epoch-isr" CRASHES_ISR_REQUEST, LOST, |plan| set(plan, "alter-partition-broker-epoch", "off");
        "13" "uncommitted-read-on-demotion" CRASHES, DIFFER, |plan| set(plan, "follower-applies", "high-watermark-then-truncate");
        "15" "last-replica-standing" ONE_POWER_LOSS, LOST, |plan| set(plan, "eligible-leaders", "off");
        "16" "power-loss-all-isr" POWER_LOSS_OF_ALL, LOST, never_flushed;
        "18" "epoch-checkpoint-torn" ONE_POWER_LOSS, LOST_OR_DIFFER, epochs_torn;
        "18n" "epoch-checkpoint-torn" SYNCED_TRUNCATED, LOST_OR_DIFFER, epochs_torn;
        "19" "raft-ack-before-fsync" QUORUM, METADATA, |plan| set(plan, "quorum-flush", "never");
        "20" "raft-commit-before-epoch-record" QUORUM, METADATA, |plan| set(plan, "commit-rule", "epoch-start");
        "20n" "raft-commit-before-epoch-record" QUORUM_5, METADATA, |plan| set(plan, "commit-rule", "epoch-start");
        "20m" "raft-commit-before-epoch-record" QUORUM_5, METADATA, |plan| set(plan, "commit-rule", "any-epoch");
        "24" "retry-duplicates" PRODUCERS, &[Guarantee::NoDuplicateAppend], |plan| of_producers(plan, &[("enable.idempotence", "false")]);
        "25" "inflight-reorder" PRODUCERS, &[Guarantee::PartitionOrder], |plan| of_producers(plan, &[("enable.idempotence", "false")]);
        "27" "dedup-window-of-one" PRODUCERS, &[Guarantee::NoDuplicateAppend, Guarantee::PartitionOrder], |plan| set(plan, "duplicate-window", "last-batch");
        "28" "first-batch-gap" NEW_PARTITIONS, &[Guarantee::PartitionOrder], |plan| set(plan, "first-sequence-on-empty-state", "any");
        "30" "producer-state-forgotten" TRANSACTIONS, TORN_OR_HANGING, forgotten;
        "30n" "producer-state-forgotten" FORGOTTEN_PRODUCER, TORN_OR_HANGING, forgotten;
        "32" "txn-timeout-unfenced" TRANSACTIONS, TORN_OR_HANGING, unfenced;
        "32n" "txn-timeout-unfenced" LATE_PRODUCER, TORN_OR_HANGING, unfenced;
        "33" "late-produce-hanging-txn" TRANSACTIONS, TORN_OR_HANGING, unverified;
        "33n" "late-produce-hanging-txn" LATE_BATCH, TORN_OR_HANGING, unverified;
        "34" "late-endtxn-wrong-txn" TRANSACTIONS, TORN_OR_HANGING, before_4;
        "34n" "late-endtxn-wrong-txn" LATE_END, TORN_OR_HANGING, before_4;
        "35" "pending-offset-reread" TRANSACTIONS, &[Guarantee::EffectExactlyOnce], |plan| set(plan, "offset-fetch", "last-stable");
        "35n" "pending-offset-reread" LATE_MEMBER, &[Guarantee::EffectExactlyOnce], |plan| set(plan, "offset-fetch", "last-stable");
        "36" "abort-without-rewind" TRANSACTIONS, &[Guarantee::EffectExactlyOnce], |plan| plan.groups.values_mut().filter(|group| group.producer.is_some()).for_each(|group| group.app.on_error = OnError::AbortWithoutRewind);
        "38" "zombie-consumer-two-owners" DELIVERY, &[Guarantee::PositionsFollowCommits], |plan| set(plan, "commit-fencing", "off");
        "39" "sticky-stale-ownership" COOPERATIVE_MEMBERS, &[Guarantee::OneOwner], |plan| set(plan, "owned-partitions", "max-generation-only");
        "41" "rebalance-never-completes" DYING_MEMBERS, &[Guarantee::GroupSettles, Guarantee::LagDrains], without_timers;
        "42" "autocommit-outruns-work" BUSY_MEMBERS, SKIPPED, |plan| plan.groups[0].app.steps = vec![LoopStep::Poll, LoopStep::HandOff];
        "43" "stale-offset-rewind" STORING_MEMBERS, &[Guarantee::LagDrains], |plan| set(plan, "late-stored-offsets", "kept");
        "45" "offsets-expired-under-live-group" IDLE_MEMBERS, &[Guarantee::PositionsFollowCommits], |plan| set(plan, "offset-expiry", "from-commit");
        "46" "reset-latest-skips" DELIVERY, SKIPPED, |plan| plan.groups.values_mut().for_each(|group| group.config.extend(config(&[("auto.offset.reset", "latest")])));
        "47" "silent-truncation-skip" TRUNCATED_MEMBERS, &[Guarantee::NoSkip], |plan| set(plan, "truncation-detection", "off");
    }
}

/// Restores a coordinator without a timer for a member that dies while it waits for its first generation.
fn without_timers(plan: &mut Plan) {
    set(plan, "first-session", "with-request");
    set(plan, "sync-timer", "none");
}

fn never_flushed(plan: &mut Plan) {
    plan.cluster.config.retain(|name, _| name != "log.flush.interval.messages");
}

/// Restores the protocol in which a producer keeps its epoch.
fn before_4(plan: &mut Plan) {
    set(plan, "transaction-version", "1");
}

/// Restores a coordinator that aborts a transaction after its timeout without bumping the producer epoch.
fn unfenced(plan: &mut Plan) {
    before_4(plan);
    set(plan, "transaction-timeout-abort", "same-epoch");
}

/// Restores leaders that append a transactional batch without verifying with the coordinator that the transaction is
/// open.
fn unverified(plan: &mut Plan) {
    before_4(plan);
    set(plan, "transaction-verification", "off");
}

/// Also shortens retention, because a leader forgets a producer only once its records are deleted.
fn forgotten(plan: &mut Plan) {
    unverified(plan);
    set(plan, "producer-state-retention", "with-records");
    set(plan, "first-sequence-on-empty-state", "any");
    let soon = [("log.retention.check.interval.ms", "300"), ("log.initial.task.delay.ms", "100")];
    of_cluster(plan, &soon);
    for topic in plan.topics.values_mut() {
        topic.config.extend(config(&[("retention.ms", "1000")]));
    }
}

/// Also restores the truncation protocol of that time, without which fetches that lack an epoch do no visible harm.
fn zombie(plan: &mut Plan) {
    set(plan, "fetch-epoch-check", "off");
    set(plan, "truncation", "leader-epoch-kip279");
}
