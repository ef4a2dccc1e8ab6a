//! Historical bugs of replication. Each schedule violates an invariant under the old policy and none under the current
//! one, where the logs also converge. Numbers refer to `scenarios/historical`.

use super::*;
use crate::{
    AlterResponseMatch, FetchBrokerEpoch, FetchEpochCheck, HighWatermarkOver, IsrJoinGate,
    MissedEpochs,
};

const LACKS: &str = "may lead and lacks what was committed";
const OTHER: &str = "below its high watermark is not what was committed";

/// Checks that the schedule's first violation under the old policy is `violation`, and that there is none under the new
/// one.
#[track_caller]
fn only_under(old: Setup, new: Setup, schedule: &str, violation: &str) {
    let broken = run(old, schedule).violations;
    let first = broken.first().map_or("", String::as_str);
    assert!(first.contains(violation), "under {:?}: {broken:?}", old.policy);
    let World { violations, .. } = run(new, schedule);
    assert!(violations.is_empty(), "under {:?}: {violations:?}", new.policy);
}

#[track_caller]
fn never_under(policy: ReplicaPolicy, schedule: &str) {
    let World { violations, .. } = run(Setup { policy, ..Setup::default() }, schedule);
    assert!(violations.is_empty(), "{violations:?}");
}

#[track_caller]
fn only_under_policy(policy: ReplicaPolicy, schedule: &str, violation: &str) {
    let old = Setup { policy, ..Setup::default() };
    only_under(old, Setup::default(), schedule, violation);
}

/// 3: the record is committed, but b1 does not know that when another leader is elected.
#[test]
fn truncating_to_ones_own_high_watermark_loses_records() {
    let policy = ReplicaPolicy { truncation: Truncation::HighWatermark, ..Default::default() };
    let schedule = "
        produce b0
        fetch b1 b2
        send b2
        take b2
        send b1
        take b1
        elect b2
        see b1
        ";
    only_under_policy(policy, schedule, LACKS);
}

/// 3 (KAFKA-1647): b2 knew that the record was committed, but starts without its checkpoint. It may still lead.
#[test]
fn truncating_to_a_forgotten_high_watermark_loses_what_was_known() {
    let policy = ReplicaPolicy { truncation: Truncation::HighWatermark, ..Default::default() };
    let schedule = |checkpoint: &str| {
        format!(
            "
        produce b0
        fetch b1 b2
        fetch b1 b2
        fetch b2
        {checkpoint}
        fence b1
        kill b2
        restart b2
        unfence b2
        see b2
        fence b0
        see b2
        "
        )
    };
    only_under_policy(policy, &schedule(""), LACKS);
    never_under(policy, &schedule("checkpoint b2"));
}

/// 4: b0's high watermark is past the point where its log diverges from the new leader's.
#[test]
fn truncating_to_ones_own_high_watermark_keeps_too_much() {
    let policy = ReplicaPolicy { truncation: Truncation::HighWatermark, ..Default::default() };
    let two = |policy| Setup { policy, elr: Elr::Off, min_isr: 1, brokers: 2 };
    let schedule = "
        produce b0
        fetch b1
        fetch b1
        produce b0
        fetch b1
        fetch b1
        checkpoint b0
        sync b0
        lose-power b1 1
        kill b0
        fence b0
        restart b1
        unfence b1
        see b1
        produce b1
        restart b0
        unfence b0
        see b0
        fetch b0
        ";
    let old = run(two(policy), schedule);
    let new = run(two(ReplicaPolicy::default()), schedule);
    // Both lost power, so the second record is lost under either policy. But the logs must not differ.
    let log = |world: &World, id: usize| super::show::log(&world.nodes[id].log).replace(" |", "");
    assert_ne!(log(&old, 0), log(&old, 1));
    let agrees = |world: &World| log(world, 1).starts_with(&log(world, 0));
    assert!(!agrees(&old) && agrees(&new), "{} - {}", log(&new, 0), log(&new, 1));
}

/// 5: b0 is elected again before it learns of epoch 1, and b2 has a record of that epoch.
#[test]
fn an_end_offset_without_its_epoch_lets_logs_diverge() {
    let policy = ReplicaPolicy { truncation: Truncation::LeaderEpochKip101, ..Default::default() };
    let schedule = "
        produce b0 acks=1
        elect b2
        see b2
        produce b2 acks=1
        elect b0
        see b0 b1 b2
        fetch b2
        produce b0
        fetch b1 b2
        fetch b1 b2
        fetch b1 b2
        fetch b1 b2
        ";
    only_under_policy(policy, schedule, LACKS);
    let kip_279 = ReplicaPolicy { truncation: Truncation::LeaderEpochKip279, ..Default::default() };
    never_under(kip_279, schedule);
}

/// 6: b2 misses epoch 1 and fetches from b0, which has truncated records that b2 still has.
#[test]
fn a_follower_of_an_old_epoch_diverges() {
    let policy = ReplicaPolicy {
        fetch_epoch_check: FetchEpochCheck::Off,
        truncation: Truncation::LeaderEpochKip279,
        ..Default::default()
    };
    let fixed = ReplicaPolicy { fetch_epoch_check: FetchEpochCheck::Kip320, ..policy };
    let schedule = "
        produce b0 acks=1
        fetch b2
        fence b2
        elect b1
        see b1 b0
        produce b1 acks=1
        fetch b0
        fetch b0
        fetch b0
        produce b1 acks=1
        fetch b0
        fetch b0
        elect b0
        see b0 b1
        unfence b2
        produce b0
        fetch b2
        fetch b1
        fetch b1
        fetch b1
        fetch b2
        fetch b2
        alter
        altered
        ";
    only_under(
        Setup { policy, ..Setup::default() },
        Setup { policy: fixed, ..Setup::default() },
        schedule,
        OTHER,
    );
}

/// 8: b1 reaches the high watermark that b2 inherited, but not the records committed before b2 led.
#[test]
fn a_laggard_that_reaches_a_stale_high_watermark_joins() {
    let policy = ReplicaPolicy { isr_join_gate: IsrJoinGate::HighWatermark, ..Default::default() };
    let schedule = "
        fence b1
        see b0 b1 b2
        unfence b1
        see b0 b1 b2
        produce b0
        fetch b2
        send b2
        take b2
        kill b0
        fence b0
        see b1 b2
        send b1
        take b1
        alter
        ";
    only_under_policy(policy, schedule, LACKS);
}

/// 9: the controller has already added b2 to the ISR, and b0 commits without it.
#[test]
fn a_high_watermark_over_the_old_isr_alone_loses_records() {
    let high_watermark_over = HighWatermarkOver::CommittedIsr;
    let policy = ReplicaPolicy { high_watermark_over, ..Default::default() };
    let schedule = "
        fence b2
        see b0 b1 b2
        unfence b2
        see b0 b1 b2
        fetch b2
        alter
        produce b0
        fetch b1
        fetch b1
        ";
    only_under_policy(policy, schedule, LACKS);
}

/// A variant of 9 (KAFKA-12686): the leader mistakes the response to the shrink for the response to the expansion.
#[test]
fn a_response_to_an_older_request_shrinks_the_isr() {
    let alter_response_match = AlterResponseMatch::Loose;
    let policy = ReplicaPolicy { alter_response_match, ..Default::default() };
    let schedule = "
        produce b0
        fetch b1
        fetch b1
        tick 25000
        fetch b1
        tick 20000
        fetch b1
        alter
        see b0
        fetch b2
        fetch b2
        alter
        altered
        tick 31000
        fetch b1
        produce b0
        fetch b1
        fetch b1
        ";
    only_under_policy(policy, schedule, LACKS);
}

/// 10: b1 fetches at offset 1 with another record at 0, and counts as having the leader's record.
#[test]
fn counting_a_diverging_fetch_commits_unreplicated_records() {
    let policy =
        ReplicaPolicy { diverging_fetch: DivergingFetch::CountsAsProgress, ..Default::default() };
    let schedule = "
        produce b0
        fetch b1
        kill b0
        elect b2
        fence b0
        see b1 b2
        send b1
        take b1
        produce b2
        ";
    only_under_policy(policy, schedule, LACKS);
}

/// 12: b2 caught up, was wiped and came back. A request for its previous incarnation adds it to the ISR.
#[test]
fn an_isr_without_broker_epochs_admits_a_wiped_broker() {
    let policy = ReplicaPolicy { fetch_broker_epoch: FetchBrokerEpoch::Off, ..Default::default() };
    let schedule = "
        fence b2
        see b0 b1 b2
        produce b0
        fetch b1
        fetch b1
        unfence b2
        see b0 b1 b2
        fetch b2
        fetch b2
        wipe b2
        restart b2
        unfence b2
        alter
        ";
    only_under_policy(policy, schedule, LACKS);
}

/// 13: b0 learns that offset 0 is committed, but has another record there, which it must still truncate.
#[test]
fn a_high_watermark_before_truncation_exposes_divergent_records() {
    let follower_applies = FollowerApplies::HighWatermarkThenTruncate;
    let policy = ReplicaPolicy { follower_applies, ..Default::default() };
    let schedule = "
        produce b0 acks=1
        elect b1
        see b1 b2
        produce b1
        fence b0
        see b1
        fetch b2
        fetch b2
        see b0
        fetch b0
        ";
    only_under_policy(policy, schedule, OTHER);
}

/// 15: the last member of the ISR loses its log and is elected as the only member.
#[test]
fn the_last_replica_standing_takes_the_log_with_it() {
    let elr = |elr| Setup { elr, ..Setup::default() };
    let schedule = "
        produce b0
        fetch b1 b2
        fetch b1 b2
        fence b1
        fence b2
        lose-power b0 0
        restart b0
        unfence b0
        ";
    only_under(elr(Elr::Off), elr(Elr::On), schedule, LACKS);
}

/// 15, the leader's part: with `min.insync.replicas=2`, a record on one broker is not committed.
#[test]
fn a_high_watermark_under_min_isr_commits_too_little() {
    let policy = ReplicaPolicy { under_min_isr: UnderMinIsr::Advances, ..Default::default() };
    let schedule = "
        fence b1
        fence b2
        see b0
        produce b0 acks=1
        ";
    only_under_policy(policy, schedule, LACKS);
}

/// Not in `scenarios/historical`; the simulation found it. b0 leads again without knowing b2's epoch. b1 still follows
/// b2, and counts as having records that it then truncates.
#[test]
fn a_missed_epoch_resets_the_state_of_followers() {
    let policy = ReplicaPolicy { missed_epochs: MissedEpochs::Trusted, ..Default::default() };
    let schedule = "
        produce b0
        fetch b1
        send b1
        take b1
        elect b2
        see b1
        fence b2
        see b0
        see b2
        ";
    only_under_policy(policy, schedule, "");
}
