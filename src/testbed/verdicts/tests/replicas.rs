//! Tests the invariants of replication and the quorum, each violated by a hand-written history, and their exemptions.

use retrial_plan::Cause;

use super::{assert_description, check_cases, history_of};
use crate::{Checker, Invariant};
use retrial_invariants::InvariantViolation;

fn violations(lines: &str) -> Vec<InvariantViolation> {
    let history = history_of(lines);
    Checker::of(&history).invariants.replicas.violations().to_vec()
}

/// Returns the violated invariants, each with its cause, and with a `!` if it has no exemption.
fn violated(lines: &str) -> Vec<String> {
    let describe = |violation: &InvariantViolation| {
        let marker = if violation.exemption.is_some() { "" } else { "!" };
        format!("{marker}{} {:?}", violation.invariant, violation.violation.cause)
    };
    violations(lines).iter().map(describe).collect()
}

/// Checks histories that start with `begin`. After `=>` come the violated invariants, in the format of [`violated`].
fn check_histories(begin: &str, cases: &str) {
    let mut history = begin.to_owned();
    for line in cases.lines().filter(|line| !line.trim_start().starts_with('#')) {
        let (lines, broken) = match line.split_once("=>") {
            Some((lines, broken)) => (lines, Some(broken.trim())),
            None => (line, None),
        };
        history.extend([&lines.replace(';', "\n"), "\n"]);
        if let Some(broken) = broken {
            assert_eq!(violated(&history).join(", "), broken, "{history}");
            begin.clone_into(&mut history);
        }
    }
}

/// Three replicas that agree on two records, which are committed.
const BEGIN: &str = "
    c makes b1,b2,b3
    b1 leads 0@0
    b2 follows b1 0
    b3 follows b1 0
    b1 writes 0..1 0
    b2 copies 0..1 0
    b3 copies 0..1 0
    b1 shows 2
    b2 shows 2
    b3 shows 2
    ";

#[test]
fn replicas_keep_their_invariants_or_break_them() {
    check_histories(BEGIN, REPLICAS);
}

#[test]
fn a_replica_knows_of_its_producers_what_its_log_says() {
    let cases = "
        b1 rebuilds 7=3~3 8=1~- 2 =>
        b1 rebuilds 7=0~3 8=1~- 2 => !producers-follow-log Unexplained
        b1 rebuilds 7=3~- 8=1~- 2 => !producers-follow-log Unexplained
        b1 rebuilds 7=3~0 8=1~- 2 => !producers-follow-log Unexplained
        b1 rebuilds 7=3~3 8=1~- => !producers-follow-log Unexplained
        b1 rebuilds 7=3~3 8=1~- 2 4 => !producers-follow-log Unexplained
        # A truncation takes the marker of producer 8 away.
        b1 cuts 5..4; b1 rebuilds 7=3~3 8=1~1 2 =>
        b1 cuts 5..4; b1 rebuilds 7=3~3 8=1~- 2 => !producers-follow-log Unexplained
        b1 cuts 5..3; b1 rebuilds 7=3~- 8=1~1 2 => !producers-follow-log Unexplained
        # Compacted ranges are not compared.
        b1 compacts 3; b1 rebuilds 7=3~3 =>
        # A marker that the replica has had still ends its transaction.
        b1 compacts 5; b1 rebuilds 7=3~3 8=1~1 => !producers-follow-log Unexplained
    ";
    check_histories("c makes b1\n b1 takes 7@0 8@1 7@2:abort 7@3 8@4:commit\n", cases);
}

const REPLICAS: &str = "
    # Leadership moves, uncommitted records are truncated, and the ISR shrinks and grows, all as in Kafka.
    =>
    b1 writes 2 0; c shrinks b2,b3; c elects b2; b2 leads 1@2; b3 follows b2 1; b2 writes 2 1
    b3 copies 2 1; b2 shows 3; b1 follows b2 1; b1 cuts 3..2; b1 syncs 2; b1 copies 2 1; c grows b1,b2,b3
    b2 confirms b1,b2,b3 3; b1 shows 3; b3 shows 3; trial checks =>

    # A follower keeps what is committed.
    b2 cuts 2..1 => !followers-keep-committed Unexplained
    # Its leader may be one of an earlier epoch.
    b1 writes 2 0; b2 copies 2 0; b3 copies 2 0; c elects b3; b3 leads 1@3; b3 shows 3; b2 follows b1 0; b2 cuts 3..2 =>
    # It need not keep what a deposed leader has shown after an unclean election.
    c shrinks b3; c elects b3 unclean; b3 leads 1@2; b1 writes 2 0; b2 copies 2 0; b1 shows 3; b2 cuts 3..2 =>

    # A recovery finds what was synced, unless the disk lied.
    b2 syncs 2; b2 loses-power; b2 boots; b2 recovers 1 => !synced-stays Unexplained
    b2 syncs 2; c assigns b1,b3; c assigns b1,b2,b3; b2 crashes; b2 boots; b2 recovers 0 =>
    b2 lies; b2 syncs 2; b2 loses-power; b2 boots; b2 recovers 1 =>

    # Until a broker learns that a topic was recreated, its log is that of the deleted one.
    c deletes orders; c makes b2,b1; b1 writes 2 0; b1 syncs 3; b1 follows b2 0; b1 crashes; b1 recovers 0 =>
    c deletes orders; c makes b2,b1; b1 follows b2 0; b1 copies 0 0; b1 syncs 1; b1 recovers 0 => !synced-stays Unexplained
    # Nor does its old role erase what is known of the new topic.
    c deletes orders; c makes b2,b1; b2 leads 0@0; b2 writes 0 0; b2 syncs 1; b1 leads 0@2 deleted
    b2 recovers 0 => !synced-stays Unexplained
    # A broker that starts after the recreation must not take its old log for the new one.
    b3 crashes; c deletes orders; c makes b2,b3; b2 leads 0@0; b2 writes 0 0 =7; b3 boots; b3 finds 0..1 0; b3 follows b2 0
    c shrinks b2; b2 confirms b2 1; b2 shows 1; b3 shows 1 => !replicas-agree NotTruncated
    # A single replica reports no role. Its new log begins at offset 0.
    c deletes orders; c makes b1; b1 writes 2 0; b1 syncs 3; b1 crashes; b1 recovers 0 =>
    c deletes orders; c makes b1; b1 writes 0 0; b1 syncs 1; b1 crashes; b1 recovers 0 => !synced-stays Unexplained

    # Only compaction leaves a gap.
    b2 finds 0 0 + 2 0 => !no-gap Unexplained
    b1 compacts 2; b2 finds 0 0 + 2 0 =>
    # A power loss leaves none in a compacted log either.
    compacts-orders; b2 loses-power; b2 boots; b2 finds 0 0 + 2 0 => !no-gap Unexplained
    compacts-orders; b2 crashes; b2 boots; b2 finds 0 0 => !no-gap Unexplained
    # One within a truncation may.
    b1 writes 2..4 0; b2 copies 2..4 0; b2 cuts 5..2; b2 loses-power; b2 finds 0..2 0 + 4 0 =>
    b1 writes 2..4 0; b2 copies 2..4 0; b2 cuts 5..2; b2 finds 0..2 0 + 4 0 => !no-gap Unexplained

    # A follower syncs a truncation before it appends what the same leader has there.
    b2 cuts 2..2; b1 writes 2 0; b2 copies 2 0 =9; b2 cuts 3..2; b2 copies 2 0 => !follower-syncs Unexplained
    b1 writes 2 0; b2 copies 2 0 =9; b2 cuts 3..2; b2 syncs 2; b2 copies 2 0 =>

    # With `flush.messages=1` it also syncs each fetch.
    syncs-each-append; b2 syncs 2; b1 writes 2..3 0; b2 copies 2 0; b2 copies 3 0 => !follower-syncs Unexplained
    syncs-each-append; b2 syncs 2; b1 writes 2..3 0; b2 copies 2 0; b2 syncs 3; b2 copies 3 0 =>

    # A follower may keep another record below its leader's start, because it cannot detect that.
    b1 writes 2 0; b2 copies 2 0 =9; c shrinks b1; b1 shows 3; b2 shows 3 => !replicas-agree Unexplained
    b1 writes 2 0; b2 copies 2 0 =9; c shrinks b1; b1 shows 3; b1 expires 3; b2 shows 3 =>

    # The controller adds a follower to the ISR once for each request.
    c shrinks b1,b2; c grows b1,b2,b3; c shrinks b1,b2; c grows b1,b2,b3 unasked => !isr-by-leader Unexplained

    # A reassignment waits for the added replica. A cancellation does not.
    c assigns b1,b2,b3,b4; c assigns b2,b3,b4 => !reassignment-waits Unexplained
    c assigns b1,b2,b3,b4; c grows b1,b2,b3,b4; c assigns b2,b3,b4 =>
    c assigns b1,b2,b3,b4,b5; c grows b1,b2,b3,b4; c assigns b1,b2,b3 =>

    # The controller has not noticed that the leader's process has ended.
    b1 crashes; b1 boots; trial checks; stuck no answer => !heals Unexplained

    # An unclean election is not the reason why a follower stays behind.
    c shrinks b1; c elects b1 unclean; b1 leads 1@2; trial checks => !heals Unexplained

    # A leader without committed records has lost them.
    b2 recovers 1; c elects b2; b2 leads 1@1 => !committed-stays TruncatedAfterElection
    b2 recovers 1; b2 copies 1 0 =9; c elects b2; b2 leads 1@2 => !committed-stays TruncatedAfterElection
    # The others have the records that were there before.
    b1 recovers 1; b1 writes 1 0 =9
    b1 shows 2 => !committed-stays TruncatedAfterElection, !high-watermark-within-isr Unexplained

    # A leader that learns of its election late need not have the records that later ones committed.
    c elects b2; c elects b3; b3 leads 2@2; b3 writes 2 2; b1 copies 2 2; b2 cuts 2..2
    c shrinks b1,b3; b3 shows 3; b2 leads 1@2 =>

    # With `min.insync.replicas=2`, one replica may lose power, and nothing is lost.
    b2 loses-power; b2 recovers 1; b2 boots
    c elects b2; b2 leads 1@1 => !committed-stays UnflushedPowerLoss
    b3 loses-power; b2 loses-power; b2 recovers 1; b2 boots
    c elects b2; b2 leads 1@1 => committed-stays UnflushedPowerLoss
    b2 crashes; b3 crashes; b2 suffers wiped-disk; b3 suffers wiped-disk
    c elects b2; b2 leads 1@0 => committed-stays WipedDisk
    b3 loses-power; b2 lies; b2 loses-power; b2 recovers 1; b2 boots
    c elects b2; b2 leads 1@1 => committed-stays LyingDisk

    # A replica that has its records again counts as intact.
    b3 loses-power; b3 recovers 1; b3 boots; b3 copies 1 0; b2 loses-power; b2 recovers 1; b2 boots
    c elects b2; b2 leads 1@1 => !committed-stays UnflushedPowerLoss
    b3 loses-power; b3 recovers 0; b3 boots; b3 copies 0 0; b2 loses-power; b2 recovers 1; b2 boots
    c elects b2; b2 leads 1@1 => committed-stays UnflushedPowerLoss

    # Records that it fetched, truncated and fetched again are not a divergence.
    b2 recovers 1; b2 copies 1 5; b2 shows 1; b2 cuts 2..1; b2 syncs 1; b2 copies 1 0; b2 shows 2 =>

    # The high watermark waits for the ISR. The leader may know one that no broker has reported.
    b1 writes 2 0; b2 copies 2 0; b1 shows 3 => !high-watermark-within-isr Unexplained
    c shrinks b1,b2; b1 writes 2 0; b2 copies 2 0; b1 shows 3 =>
    b1 writes 2 0; b2 copies 2 0; b1 confirms b1,b2 1; b1 shows 3 =>
    # The leader still counts a member that lost records in a power loss, because of its fetches before it stopped.
    b1 writes 2 0; b2 copies 2 0; b3 copies 2 0; b3 loses-power; b3 recovers 2; b3 boots; b1 shows 3 =>

    # A leader's high watermark does not fall, but a follower's may.
    b1 shows 1 => !high-watermark-rises Unexplained
    b2 shows 1 =>
    c elects b1; b1 leads 1@2; b1 shows 1 =>

    # The controller decides on the ISR.
    b1 confirms b1,b3 1; c shrinks b1,b2 => !isr-by-controller Unexplained
    c shrinks b1,b2; b1 confirms b1,b3 1 => !isr-by-controller Unexplained
    c shrinks b1,b2; b1 confirms b1,b2 1 =>

    # A broker that takes records leads in an epoch that the controller gave it.
    b2 leads 1@2 => !serves-in-epoch Unexplained
    c elects b3; b2 leads 1@2 => !serves-in-epoch Unexplained
    b1 follows b2 1; b1 writes 2 0 => !serves-in-epoch Unexplained
    b1 writes 2 4 => !serves-in-epoch Unexplained
    b1 crashes; b1 writes 2 0 => !serves-in-epoch Unexplained

    # In the end everything is healed.
    trial checks =>
    c elects nobody; trial checks => !heals Unexplained
    c shrinks b1,b2; trial checks => !heals Unexplained
    b3 recovers 1; trial checks => !heals Unexplained
    b3 recovers 1; b3 copies 1 0 =3; trial checks => !heals Unexplained
    b1 writes 2 0; b2 copies 2 0; b3 copies 2 0; wait 5000; trial checks => !heals Unexplained
    # A replica that has left and returned begins with an empty log, which no event reports.
    c assigns b1,b2; c assigns b1,b2,b3; wait 5000; trial checks => !heals Unexplained
    # The last batch may still be on its way, and those before it may not.
    wait 5000; b1 writes 2 0; trial checks =>
    b1 writes 2 0; wait 5000; b1 writes 3 0; trial checks => !heals Unexplained
    b1 loses-power; b2 loses-power; b3 loses-power; c elects nobody; trial checks => heals UnflushedPowerLoss

    # Truncated records are back, because the truncation was not synced.
    b1 writes 2 0; b2 copies 2 0; b2 cuts 3..2; b2 loses-power; b2 recovers 3; b2 finds 0..2 0; b2 boots
    b3 copies 2 0; b1 shows 3; trial checks =>
    ";

#[test]
fn the_quorum_keeps_its_invariants_or_breaks_them() {
    check_histories("", QUORUM);
}

const QUORUM: &str = "
    # Two brokers never lead in one epoch.
    b1 leads 3@0; b2 leads 3@0 => !one-leader-per-epoch Unexplained
    b1 leads M 3@0; b2 leads M 3@0 => !one-leader-per-epoch Unexplained
    b1 leads 3@0; b2 leads 4@0; b1 leads 3@0 =>

    # A voter keeps its vote over a restart, unless its disk is wiped.
    b1 leads M 1@0; b2 votes b1 2; b2 crashes; b2 votes b3 2 => !one-vote-per-epoch Unexplained
    b1 leads M 1@0; b2 votes b1 2; b2 votes b1 2; b2 votes b3 3 =>
    b1 leads M 1@0; b2 votes b1 2; b2 suffers wiped-disk; b2 votes b3 2 =>
    b1 leads M 1@0; b2 votes b1 2; b2 crashes; b2 resumes-with nobody 2 => !one-vote-per-epoch Unexplained
    b1 leads M 1@0; b2 votes b1 2; b2 crashes; b2 resumes-with b1 1 => !one-vote-per-epoch Unexplained
    b1 leads M 1@0; b2 votes b1 2; b2 resumes-with b1 2; b2 resumes-with nobody 3; b2 lies; b2 resumes-with nobody 2 =>

    # Power losses exempt nothing in the quorum.
    b1 leads M 1@0; b1 writes M 0..2 1; b2 copies M 0..2 1; b1 syncs M 3; b2 syncs M 3; b1 shows M 3
    b2 loses-power; b1 loses-power; b2 recovers __cluster_metadata-0@1; b2 boots
    b2 leads M 2@1 => !synced-stays Unexplained, !committed-stays UnflushedPowerLoss
    b1 leads M 1@0; b1 writes M 0..2 1; b2 copies M 0..2 1; b1 syncs M 3; b2 syncs M 3; b1 shows M 3
    b2 loses-power; b2 suffers wiped-disk; b2 recovers __cluster_metadata-0@1; b2 boots
    b2 leads M 2@1 => committed-stays WipedDisk

    # The high watermark waits for a majority, which has synced the records.
    b1 leads M 1@0; b1 writes M 0 1; b1 shows M 1 => !high-watermark-within-isr Unexplained
    b1 leads M 1@0; b1 writes M 0 1; b3 copies M 0 1; b1 syncs M 1; b3 syncs M 1; b1 shows M 1 =>
    b1 leads M 1@0; b1 writes M 0 1; b3 copies M 0 1; b1 syncs M 1
    b1 shows M 1 => !high-watermark-within-isr Unexplained
    # Records that a majority has lost are not committed, although a leader once counted them so.
    b1 leads M 1@0; b1 writes M 0 1; b3 copies M 0 1; b1 syncs M 1; b3 syncs M 1; b1 shows M 1
    b3 recovers __cluster_metadata-0@0; b1 leads M 2@1
    b1 shows M 1 => !synced-stays Unexplained, !high-watermark-within-isr Unexplained

    # The synced part of a voter's log ends where the log was cut.
    b1 leads M 1@0; b1 writes M 0..2 1; b1 syncs M 3; b2 copies M 0..2 1; b2 syncs M 3; b1 shows M 3 =>
    b1 leads M 1@0; b1 writes M 0..2 1; b1 syncs M 3; b2 copies M 0..2 1; b2 syncs M 3; b2 cuts M 3..1
    b2 copies M 1..2 1; b1 shows M 3 => !high-watermark-within-isr Unexplained
    # Records that a leader once counted as committed need not be synced again.
    b1 leads M 1@0; b1 writes M 0..2 1; b1 syncs M 3; b2 copies M 0..2 1; b2 syncs M 3; b1 shows M 3
    b2 recovers __cluster_metadata-0@1; b2 copies M 1..2 1; b1 leads M 2@3
    b1 shows M 3 => !synced-stays Unexplained
    ";

#[test]
fn a_follower_with_other_records_is_divergent_unless_they_are_compacted() {
    // The leader could count it as a copy of its own record.
    let other = BEGIN.replace("b3 copies 0..1 0", "b3 copies 0 0\n b3 copies 1 0 =7");
    check_histories(
        &other,
        "=> !high-watermark-within-isr Unexplained, !replicas-agree Unexplained",
    );
    check_histories(&other.replace("b3 copies 0 0", "b1 compacts 2\n b3 copies 0 0"), "=>");
}

#[test]
fn an_unclean_election_exempts_its_losses_and_their_consequences() {
    let lines = "
        b2 recovers 1
        c elects b2 unclean
        b2 leads 1@1
        b2 writes 1 1 =5
        b2 shows 2
        b3 shows 2";
    let expected = violated(&format!("{BEGIN}{lines}"));
    assert_eq!(expected[0], "committed-stays UncleanElection");
    assert!(expected.iter().all(|expected| !expected.starts_with('!')), "{expected:?}");
}

/// b2 leads with a different record at offset 2 than b1, and has exposed it as committed.
const DEPOSED: &str = "
    b1 writes 2 0
    c shrinks b2,b3
    c elects b2
    b2 leads 1@2
    b3 follows b2 1
    b2 writes 2 1 =5
    b3 copies 2 1 =5
    b2 shows 3
    b1 follows b2 1
    ";

#[test]
fn a_divergence_names_the_omission_of_the_follower() {
    let cases = "
        b1 parts b2@2; b1 cuts 3..2; b1 syncs 2; b1 copies 2 1 =5; b1 shows 3 =>
        b1 parts b2@2; b1 shows 3; b1 cuts 3..2; b1 syncs 2
        b1 copies 2 1 =5 => !replicas-agree ShownBeforeTruncation
        b1 shows 3; b2 writes 3 1; b3 copies 3 1; b1 copies 3 1; c grows b1,b2,b3; b2 shows 4
        trial checks => !replicas-agree NotTruncated, !heals NotTruncated";
    check_histories(&format!("{BEGIN}{DEPOSED}"), cases);
}

#[test]
fn a_follower_that_misses_epochs_is_stale() {
    let lines = "
        b1 writes 2 0
        b3 copies 2 0
        c shrinks b1,b2
        c elects b2
        b2 leads 1@2
        b1 follows b2 1
        b1 cuts 3..2
        b1 syncs 2
        b2 writes 2 1 =5
        b1 copies 2 1 =5
        b2 shows 3
        c elects b1
        b1 leads 2@3
        b2 follows b1 2
        b1 writes 3 2
        b2 copies 3 2
        b3 copies 3 2
        b3 shows 4";
    let history = history_of(&format!("{BEGIN}{lines}"));
    let violations = Checker::of(&history).invariants.replicas.violations().to_vec();
    let [violation] = &violations[..] else { panic!("{violations:?}") };
    assert_eq!(violation.violation.cause, Cause::StaleFollower);
    let expected = [
        "- b3 follows b1 in epoch 0, and does not know a later one",
        "- b3 has its record at 2",
        "- b1 truncates 3 to 2",
        "- b2 showed orders-0@2 as committed",
        "- b3 takes a record of epoch 2 at 3, after its own",
        "- b3's high watermark rises to 4",
    ];
    assert_description(&violation.violation, &expected);
}

/// Records that a new leader lacked are compared again, also on replicas that exposed them long ago.
#[test]
fn a_replica_that_came_back_with_more_is_compared_again() {
    let lines = "
        b1 crashes
        b2 recovers 1
        c elects b2
        b2 leads 1@1
        b2 writes 1 1 =5
        b2 shows 2
        b1 boots
        b1 follows b2 1
        b1 copies 2 1
        b1 shows 3";
    let expected = violated(&format!("{BEGIN}{lines}"));
    assert_eq!(expected[0], "!committed-stays TruncatedAfterElection");
    assert!(expected.contains(&"!replicas-agree NotTruncated".to_owned()), "{expected:?}");
}

#[test]
fn guarantees_about_replicas_have_their_evidence() {
    check_cases(CASES);
    // The record was never committed.
    let script: Vec<_> = CASES.lines().skip(2).take_while(|line| !line.contains("= ")).collect();
    assert_eq!(violated(&script.join("\n")), [""; 0]);
}

const CASES: &str = "
    # the record that is lost by an election, as in lesson 20
    c makes b1,b2,b3
    c elects b1
    b1 leads 1@0
    b2 follows b1 1
    b3 follows b1 1
    b1 writes 0..3 1
    b2 copies 0..1 1
    b3 copies 0..1 1
    b1 shows 2
    acks-1
    shop acks 0..3
    b1 crashes
    c elects b2
    b2 leads 2@2
    b2 writes 2..3 2
    b1 boots
    b1 follows b2 2
    b1 cuts 4..2
    log 0..1 2=till#0 3=till#1
    = truncated-after-election shop acked-records-survive 0@2 0@3
    - b2, b3 had fetched up to 1
    - shop#2 was acked at orders-0@2
    - b1 stopped
    - b2 is elected: epoch 2 starts at 2
    - offset 2 is taken by another record
    - b1 truncates 4 to 2
    - orders-0@2 holds till#0
    * c elects b2 => c elects b2 unclean
    = unclean-election shop acked-records-survive 0@2 0@3
    A late response is still about the lost record, not about the one that took its place.
    * shop acks 0..3 =>
    * b1 boots => shop acks 0..3; b1 boots
    = truncated-after-election shop acked-records-survive 0@2 0@3
    - ...
    - offset 2 is taken by another record
    - shop#2 was acked at orders-0@2

    # without replicas there is nothing to check
    shop acks 0
    log 0
    = unknown orders replicas-agree
    = unknown cluster quorum-agrees cluster-heals
    = unknown billing committed-reads-stable
    = unknown till writes-accepted
    = holds shop writes-accepted

    # a rejected write has its reason
    shop acks 0
    shop sends shop#1
    shop is-rejected shop#1 NotEnoughReplicasException
    log 0
    = not-enough-replicas shop writes-accepted
    - shop#1 was sent
    - shop abandoned the send with NotEnoughReplicasException

    # a write to a deleted topic cannot be accepted
    c makes b1
    shop sends shop#1
    c deletes orders
    shop is-rejected shop#1 TimeoutException
    = topic-deleted shop writes-accepted
    - ...
    - its topic was deleted";

#[test]
fn every_invariant_has_been_seen_broken_here() {
    let source = include_str!("replicas.rs");
    for invariant in Invariant::ALL {
        assert!(source.contains(&format!("!{invariant} ")), "{invariant}");
    }
}
