//! Tests each exemption on a hand-written history, and on a variant just outside its scope.

use retrial_model::Model;
use retrial_plan::{Cause, Exemption};
use retrial_script::history_of;

use crate::{Invariants, Violation};

/// Three replicas that agree on two committed records.
const REPLICAS: &str =
    "c makes b1,b2,b3; b1 leads 0@0; b2 follows b1 0; b3 follows b1 0; b1 writes 0..1 0;
    b2 copies 0..1 0; b3 copies 0..1 0; b1 shows 2; b2 shows 2; b3 shows 2";
/// A running member, and a record for it.
const MEMBER: &str = "shop acks 0; shop ends; billing/1 boots";
/// The end of a trial that stalls before the group has read that record.
const STALL: &str = "wait 60000; still billing is behind; log 0";
/// A share partition whose state is requested twice. The second request arrives after an acknowledgement.
const INITIALISED: &str = "is-a-share-group; b3 asks-for-state; b3 asks-for-state; b2 resets-state; b1 serves 0 committed; \
    b1 locks 0 billing/1 1; billing/1 is-notified 0 accepted; b2 resets-state; b2 serves 0 committed; b2 locks 0 billing/1 1";

/// A commit that the third coordinator confirms, although neither its decision nor its completion is committed.
const LOADED: &str = "c makes T b1,b2,b3; shop initialises till; shop opens; shop acks 0; b1 writes T 0 0; b2 copies T 0 0; \
    c elects T b2; b2 leads T 1@1; b2 writes T 1 1; b3 copies T 0 0; b3 copies T 1 1; c elects T b3; b3 leads T 2@2; shop ends commit";

/// A plan whose only step deletes the group.
const DELETION: &str = r#"plans={"delete-group":{"group":"billing"}}"#;
/// A record that is deleted a minute early, by a broker whose clock is a minute ahead.
const SKEWED: &str = concat!(
    r#"plans={"skew":{"node":"b1","by":"60s"}}; keeps-a-minute; c makes b1; shop acks 0; "#,
    "step 0 b1 suffers moved-clock; b1 expires 1"
);

/// Each case is an exemption, a history that uses it, and a replacement after which an invariant is violated.
const CASES: &str = "
unclean-election: REPLICAS; b2 recovers 1; c elects b2 unclean; b2 leads 1@1 | b2 unclean => b2
unclean-election: REPLICAS; b2 recovers 1; c elects b2 unclean; b2 leads 1@1; b2 writes 1 1 =5; b2 shows 2;
    b1 cuts 2..1; c elects b1 | c elects b1 => c elects b1; b1 leads 2@1
replicas-lost-data: REPLICAS; b1 loses-power; b2 loses-power; b2 boots; b2 recovers 1; c elects b2; b2 leads 1@1
    | b1 loses-power => b1 crashes
replicas-lost-data: c makes b1; b1 writes 0..1 0; shop acks 0..1; b1 loses-power; billing/1 starts 0 committed;
    billing/1 polls 1; log 0..1 | b1 loses-power => b2 loses-power
damaged-log: REPLICAS; b2 syncs 2; b2 damages 1; b2 crashes; b2 recovers 1 | b2 damages 1 => wait 1
lying-disk: REPLICAS; b2 syncs 2; b2 lies; b2 loses-power; b2 recovers 1 | b2 lies => b3 lies
stale-leader: c makes b1,b2,b3; c elects b2; b2 leads 1@0; b2 writes 0 1; b1 copies 0 1; b3 copies 0 1; b2 shows 1;
    b3 follows b1 0; b3 cuts 1..0 | b3 follows b1 0 => b3 follows b2 1
truncation-undone: REPLICAS; b1 writes 2..4 0; b2 copies 2..4 0; b2 cuts 5..2; b2 loses-power; b2 finds 0..1 0 + 4 0
    | b2 cuts 5..2 => b2 cuts 5..3
last-replica-wiped: REPLICAS; c shrinks b1; b1 crashes; b1 suffers wiped-disk; c elects nobody; trial checks
    | b1 suffers => b2 suffers
recent-append: REPLICAS; b1 writes 2 0; trial checks | trial checks => wait 5000; trial checks
coordinator-state-lost: c makes O b1; b1 writes O 0 0; b1 generation 2 billing/1=orders-0; b1 loses-power;
    b1 loads 1 billing/1 | b1 loses-power => b1 crashes
metadata-lost: b1 leads M 1@0; b1 writes M 0 1; b2 copies M 0 1; b1 syncs M 1; b2 syncs M 1; b1 shows M 1;
    b2 suffers wiped-disk; b2 leads M 2@0; REPLICAS; b2 leads 0@2 | b2 suffers wiped-disk; b2 leads M 2@0 => wait 1
marker-missed: compacts-orders; c makes b1,b2; shop initialises till; shop opens; b1 takes 7@0 7@1:commit;
    b2 copies 0 0; b1 shows 1; shop acks 0; shop ends commit; b1 compacts 2; log 0 end=2; b1 holds orders-0 0 7@0
    | b2 copies 0 0 => b2 copies 0..1 0
clock-skew: SKEWED | step 0 b1 suffers moved-clock; b1 expires 1 => b1 expires 1; step 0 b1 suffers moved-clock
clock-skew: SKEWED | 60s => 30s
clock-skew: SKEWED | 0 b1 suffers => 0 billing/1 suffers
offsets-removed: DELETION; step 0; b1 accepts billing/1 orders-0@1; b2 loads 1 billing/1 | step 0 => step 0; wait 60000
producer-state-expired: shop initialises till; b1 takes 7@0/1 7@1:abort/2; wait 60000; b1 expires-producer 7;
    b1 takes 7@2/1; log 0 2 | wait 60000 => wait 1000
producer-state-expired: shop initialises till; b1 takes 7@0/1 7@1:abort/2; wait 60000; b1 expires-producer 7;
    b1 takes 7@2/1; log 0 2 | b1 expires-producer 7 => b1 expires-producer 8; b2 expires-producer 7
producer-state-expired: shop initialises till; b1 takes 7@0/1; b1 takes 7@1:abort/2; wait 60000; b1 expires-producer 7;
    b1 takes 7@2/1; log 0 2 | b1 takes 7@1:abort/2; wait 60000; b1 expires-producer 7 => b1 expires-producer 7; b1 takes 7@1:abort/2; wait 60000
producer-state-expired: shop initialises till; b1 takes 7@0/1 7@1:abort/2; wait 60000; b1 rebuilds 1;
    b1 takes 7@2/1; log 0 2 | b1 rebuilds 1 => b1 rebuilds 7=0~- 1
late-transaction-request: shop ends; till initialises till; till opens; b1 takes 7@0/1; till acks 0;
    b1 decides till commit requested; b1 takes 7@1:commit/1; till ends abort; till ends; billing/1 ends; still nothing; log 0 end=2;
    b1 holds orders-0 2 7@0 7@1:commit | takes 7@1:commit/1 => takes 7@1:commit/2
outcome-loaded: LOADED | b3 leads T 2@2 => b3 leads T 2@1
outcome-loaded: LOADED | b2 writes T 1 1; b3 copies T 0 0; b3 copies T 1 1; c elects T b3; b3 leads T 2@2 => wait 1
outcome-loaded: LOADED | shop initialises => c makes U b1; shop initialises
deposed-leader: REPLICAS; c elects b2; b2 leads 1@2; billing/1 starts 1 seek; billing/1 errs OffsetOutOfRangeException;
    billing/1 starts 0 reset-to-earliest | b2 leads 1@2 => b2 leads 1@2; b1 follows b2 1
deposed-leader: is-a-share-group; b1 serves 0 committed; b2 serves 0 committed; b2 locks 0 billing/1 1;
    billing/1 is-notified 0 accepted; b1 locks 0 billing/2 1 | b1 locks => b1 serves 0 committed; b1 locks
offsets-removed: b1 accepts billing/1 orders-0@1; b1 forgets orders-0; b2 loads 1 billing/1
    | forgets orders-0 => forgets orders-1
late-share-state-deletion: is-a-share-group; DELETION; MEMBER; step 0; b1 admits billing/1-7 billing/1; STALL
    | step 0 => step 0; wait 60000
late-share-state-initialisation: INITIALISED | accepted; b2 resets-state => accepted; b3 suffers delay
late-share-state-initialisation: INITIALISED | accepted; b2 resets-state => accepted; b2 resets-state orders-1@0
late-share-state-initialisation: INITIALISED | accepted => accepted; b3 asks-for-state
late-share-state-initialisation: INITIALISED | b2 resets-state; b2 serves 0 committed => b2 serves 0 committed; b2 resets-state
late-share-state-initialisation: INITIALISED
    | b1 locks 0 billing/1 1; billing/1 is-notified 0 accepted; b2 resets-state => b2 resets-state; b1 locks 0 billing/1 1;
    billing/1 is-notified 0 accepted
stale-commit: shop acks 0..1; shop ends; billing/1 boots; billing/1 joins 1 orders-0; b1 accepts billing/1 orders-0@1;
    b1 accepts billing/1 orders-0@0; STALL 1 | b1 accepts billing/1 orders-0@0 => wait 1
static-leader-missed-partitions: is-static; b1 generation 1 billing/1=; c makes b1; MEMBER; b1 admits m billing/1;
    billing/1 joins 1; STALL | is-static => wait 1
static-member-skipped-rejoin: is-static; MEMBER; b1 generation 1 billing/1=orders-0; b1 generation 2 billing/1=;
    b1 admits m billing/1; billing/1 joins 2; STALL | is-static => is-static; is-eager
static-member-skipped-rejoin: is-static; MEMBER; b1 generation 1 billing/1=orders-0; b2 loads 2 billing/1;
    b2 admits m billing/1; billing/1 joins 2; STALL
    | 2 billing/1; b2 admits m billing/1; billing/1 joins 2 => 1 billing/1; b2 admits m billing/1; billing/1 joins 1
static-member-skipped-rejoin: is-static; MEMBER; b1 generation 1 billing/1=orders-0; b2 loads 2 billing/1;
    b2 admits m billing/1; billing/1 joins 2; STALL
    | b2 admits m billing/1 => wait 1
assignment-lost: MEMBER; billing/1 joins 1; billing/1 suffers delay; b1 reconciles 2 billing/1=orders-0; STALL
    | suffers delay => suffers delay; wait 10000
pattern-matched-once: matches-once; billing/1 boots; billing/1 joins 1; c makes b1; shop acks 0; shop ends; STALL
    | billing/1 joins 1; c makes b1 => c makes b1; billing/1 joins 1
downgrade-interrupted: on-apache-kafka; MEMBER; billing/1 joins 1; b1 reconciles 1 billing/1= mixed;
    b1 generation 1 billing/1=; b2 loads 1 billing/1; STALL | = mixed => =
downgrade-interrupted: MEMBER; billing/1 joins 1; b1 admits m billing/2; b1 reconciles 1 billing/1= billing/2= mixed;
    b1 removes billing/2; and b1 generation 1 billing/1=; and b1 crashes; b2 loads 1 billing/1; STALL
    | and b1 crashes => b1 crashes
downgrade-interrupted: MEMBER; billing/1 joins 1; b1 admits m billing/2; b1 reconciles 1 billing/1= billing/2= mixed;
    b1 removes billing/2; and b1 generation 1 billing/1=; and b1 crashes; b2 loads 1 billing/1; STALL
    | and b1 generation => and b1 rebalances again; and b1 generation
commit-of-deleted-topic: c makes b1; c deletes orders; c makes b1; shop acks 0..3; shop ends; billing/1 boots;
    billing/1 joins 1 orders-0; billing/1 starts 2 committed; STALL..3 | starts 2 => starts 0
no-leader: c makes O b1,b2; MEMBER; c elects O nobody; STALL | c elects O nobody => wait 1
open-transaction: reads-committed; MEMBER; b1 takes 7@0; shop-is-a-program; billing/1 joins 1 orders-0; STALL 1;
    b1 holds orders-0 0 7@0 | b1 holds orders-0 0 7@0 => wait 1
session-not-expired: has-sessions; MEMBER; billing/1 joins 1; wait 60000; billing/2 crashes; still billing is behind; log 0
    | billing/2 crashes => billing/2 crashes; wait 45000
application-failed: MEMBER; billing/1 joins 1 orders-0; billing/1 starts 0 committed; billing/1 polls 0;
    billing/1 fails-on 0; STALL | billing/1 fails-on 0 => wait 1
application-failed: shop sends shop#0; shop is-rejected shop#0; still shop is behind | shop is-rejected shop#0 => wait 1
application-failed: shop acks 0; shop sends shop#1; shop is-rejected shop#1; still shop is behind
    | still => shop sends shop#2; shop is-acked 1=shop#2; still
application-failed: shop sends shop#0; shop is-rejected shop#0; still shop is behind
    | shop is-rejected shop#0; still shop is behind => still shop is behind; shop is-rejected shop#0
application-failed: shop initialises till; shop opens; shop fails-to commit; shop ends abort; shop opens; shop acks 0;
    still shop is behind | acks 0 => acks 0; shop ends commit
rebalance-loop: MEMBER; billing/1 joins 1; billing/1 joins 2; billing/1 joins 3; billing/1 joins 4; billing/1 joins 5;
    billing/1 joins 6; billing/1 joins 7; billing/1 joins 8; billing/1 joins 9; billing/1 joins 10; STALL | joins 10 => joins 9
real-client: is-a-program; MEMBER; STALL | is-a-program => shop-is-a-program
real-client: is-a-program; MEMBER; c makes b1,b2; b1 shows 1; billing/1 polls 0; STALL | billing/1 polls 0 => billing/1 polls 1
sequence-reused: shop-is-a-program; b1 takes 7@0; shop sends shop#1; b1 recognises 0; shop is-acked 0=shop#1; shop ends;
    billing/1 ends; still nothing; log 0=shop#0 | shop-is-a-program => is-a-program
not-observable: on-apache-kafka; REPLICAS; b1 shows 1 | b1 shows 1 => b2 leads 0@2
historical-bug: with-truncation; REPLICAS; b2 cuts 2..1 | with-truncation => with-commit-fencing
historical-bug: with-commit-fencing; b1 generation 1 billing/1=orders-0; b1 accepts billing/2 orders-0@1; still nothing
    | with-commit-fencing => with-truncation
";

fn lines(history: &str) -> String {
    let parts = [("REPLICAS", REPLICAS), ("MEMBER", MEMBER), ("STALL", STALL), (";", "\n")];
    parts.into_iter().fold(history.to_owned(), |text, (name, part)| text.replace(name, part))
}

/// Returns the first violation without an exemption, and the exemptions that were used.
fn check(history: &str) -> (Option<String>, Vec<String>) {
    let history = history_of(&lines(history));
    let model = Model::of(&history);
    let invariants = Invariants::of(&model);
    let report = invariants.protocol(&model);
    let violation =
        invariants.first_broken().map(|it| it.what).or(report.violation.map(|it| it.what));
    let violation = violation.map(|what| what.to_string()).or_else(|| invariants.hangs(&model));
    (violation, report.exempted.keys().map(Exemption::to_string).collect())
}

#[test]
fn an_exemption_applies_within_its_scope_and_not_outside() {
    let mut wrong = Vec::new();
    for case in CASES
        .trim()
        .replace("\n    ", " ")
        .replace("INITIALISED", INITIALISED)
        .replace("LOADED", LOADED)
        .replace("DELETION", DELETION)
        .replace("SKEWED", SKEWED)
        .lines()
    {
        let (name, rest) = case.split_once(": ").unwrap();
        let (history, twin) = rest.split_once(" | ").unwrap();
        let (old, new) = twin.split_once(" => ").unwrap();
        assert!(history.contains(old), "{case}");
        let (violation, used) = check(history);
        if violation.is_some() || !used.iter().any(|it| it == name) {
            wrong.push(format!("{case}: {violation:?}, {used:?}"));
        }
        if check(&history.replace(old, new)).0.is_none() {
            wrong.push(format!("{case}: the twin has no violation"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn every_exemption_of_the_invariants_has_a_case() {
    let own = Exemption::ALL.iter().skip_while(|it| **it != Exemption::UncleanElection);
    // These cover only violations of guarantees, or need a whole cluster, and have tests of their own.
    let apart = [
        Exemption::OffsetsTopicGrown,
        Exemption::UpgradeDuringRebalance,
        Exemption::BatchRenumbered,
        Exemption::RegistrationInterrupted,
    ];
    for exemption in own.filter(|it| !apart.contains(it)) {
        assert!(CASES.contains(&format!("\n{exemption}: ")), "{exemption}");
    }
}

#[test]
fn a_leader_keeps_the_high_watermark_that_it_had_as_a_follower() {
    // b2 leads with the high watermark of its checkpoint, so only b1 reports that offset 1 is committed again.
    let history = "c makes b1,b2; b1 leads 0@0; b2 follows b1 0; b1 writes 0 0; b1 writes 1 0; b2 copies 0 0; b2 copies 1 0;
        b1 shows 2; b1 recovers 1; c elects b1 unclean; b1 leads 1@1; b1 shows 1;
        c elects b2 unclean; b2 leads 2@2; b1 follows b2 2; b1 copies 1 0; b1 shows 2;
        c elects b1; b1 leads 3@2; b2 follows b1 3; wait 5000; trial checks";
    assert_eq!(check(history).0, None);
    let stuck = check(&history.replace("b1 copies 1 0; b1 shows 2", "b1 copies 1 0")).0.unwrap();
    assert!(stuck.contains("ends at 2 on b1, committed up to 1"), "{stuck}");
}

#[test]
fn an_upgrade_is_covered_only_if_the_group_was_rebalancing() {
    let covers = |history: &str| {
        let history = history_of(&lines(history));
        let last = history.events.last().unwrap().id;
        let violation = Violation::new("two-owners", "", Cause::NotRevoked).because(last, "");
        let exemption = Exemption::UpgradeDuringRebalance;
        let model = Model::of(&history);
        Invariants::of(&model).covers(&model, exemption, "billing", &violation)
    };
    let upgrade = "b1 reconciles 2 billing/2=orders-0 mixed; b1 generation 2 billing/2=orders-0";
    assert!(covers(&format!("b1 rebalances; {upgrade}; billing/2 joins 2 orders-0")));
    assert!(!covers(&format!("{upgrade}; billing/2 joins 2 orders-0")));
    assert!(!covers(&format!("b1 rebalances; {upgrade}; b1 rebalances; billing/2 joins 3")));
}

/// Asserts that the exemption covers the record in the history, and after none of the replacements.
fn assert_covers_only(exemption: Exemption, record: &str, history: &str, twins: &[(&str, &str)]) {
    let covers = |history: &str| {
        let history = history_of(&lines(history));
        let violation = Violation::new("", "", Cause::Unexplained).of([record.parse().unwrap()]);
        let model = Model::of(&history);
        Invariants::of(&model).covers(&model, exemption, "orders", &violation)
    };
    assert!(covers(history));
    for (old, new) in twins {
        assert!(history.contains(old), "{old}");
        assert!(!covers(&history.replace(old, new)), "{old} => {new}");
    }
}

#[test]
fn a_late_batch_is_covered_only_if_the_next_transaction_has_its_partition_and_epoch() {
    let history =
        "shop initialises till; shop opens; shop sends shop#0; shop ends abort; shop opens;
        shop sends shop#1; b1 takes 7@0; b1 takes 7@1; b1 takes 7@2:commit; shop ends commit;
        log 0..1 end=3; b1 holds orders-0 3 7@0 7@1 7@2:commit";
    let twins = [
        ("shop sends shop#1; b1 takes 7@0", "b1 takes 7@0; shop sends shop#1"),
        ("takes 7@2:commit", "takes 7@2:commit/1"),
        ("shop ends abort", "shop ends abort; shop crashes; shop boots; shop initialises till"),
    ];
    assert_covers_only(Exemption::LateTransactionRequest, "orders-0@0", history, &twins);
}

#[test]
fn an_unclean_election_is_covered_only_if_a_replica_was_shut_down_while_it_registered() {
    let history =
        "REPLICAS; c registers b3; b3 ends; b2 recovers 1; c elects b2 unclean; b2 leads 1@1";
    let twins = [
        ("b3 ends", "b3 crashes"),
        ("b3 ends", "c unfences b3; b3 ends"),
        ("b3 ends", "b3 ends; c elects b1"),
        ("c registers b3; b3 ends", "c registers b4; b4 ends"),
    ];
    assert_covers_only(Exemption::RegistrationInterrupted, "orders-0@1", history, &twins);
}

#[test]
fn a_duplicate_is_covered_only_if_a_failure_renumbered_it_and_it_is_not_committed() {
    let history = "shop initialises till; shop opens; shop sends shop#0; shop sends shop#1;
        shop is-rejected orders-0@shop#0 OutOfOrderSequenceException; b1 takes 7@0#1 7@1#2 7@2:abort; shop ends abort;
        log 0=shop#1 1=shop#1 end=3; b1 holds orders-0 3 7@0 7@1 7@2:abort";
    let twins = [
        ("7@1#2", "7@1#1"),
        ("7@1#2", "7@1/1#2"),
        ("OutOfOrderSequenceException", "TimeoutException"),
        ("orders-0@shop#0", "orders-1@shop#0"),
        (":abort", ":commit"),
    ];
    assert_covers_only(Exemption::BatchRenumbered, "orders-0@1", history, &twins);
}
