//! Tests that a verdict that holds names the faults that happened, and no others.

use proptest::prelude::*;
use retrial_plan::Guarantee;

use super::{history_of, verdict};
use crate::{Verdict, faults::FaultModel};

/// Returns the faults under which nothing is processed twice, if these lines come while both members have a record in hand.
fn under(lines: &str) -> String {
    let work = "shop acks 0..1\n billing/1 polls 0\n billing/2 polls 1\n billing/1 processes 0";
    evidence(Guarantee::ProcessedAtMostOnce, "billing", &format!("{work}\n{lines}\nlog 0..1"))
}

fn evidence(guarantee: Guarantee, of: &str, lines: &str) -> String {
    match verdict(guarantee, of, lines) {
        Verdict::Holds { under, .. } => under.to_string(),
        other => panic!("should hold: {other:#?}"),
    }
}

#[test]
fn a_run_in_which_nothing_happened_proves_nothing_about_faults() {
    assert_eq!(under(""), "without faults");
    assert_eq!(under("billing/1 ends\n b1 recovers 2"), "without faults");
}

#[test]
fn crashes_are_classified_by_loss_and_machine() {
    assert_eq!(under("b1 crashes"), "under 1 broker crash");
    assert_eq!(under("b1 loses-power\n b2 loses-power"), "under 2 broker power losses");
    assert_eq!(under("billing/1 crashes\n billing/2 crashes"), "under 2 client crashes");
    let mixed = under("billing/1 loses-power\n b1 crashes\n b1 pauses");
    assert_eq!(mixed, "under 1 broker crash, 1 client power loss, 1 pause");
}

#[test]
fn every_kind_of_fault_has_a_description() {
    for (kind, words) in [
        ("network-partition", "network partitions"),
        ("hold", "held links"),
        ("delay", "slow links"),
        ("reset", "reset connections"),
        ("slow-disk", "slow disks"),
        ("full-disk", "full disks"),
        ("lying-disk", "lying disks"),
        ("wiped-disk", "wiped disks"),
        ("moved-clock", "moved clocks"),
        ("stall", "stalled handlers"),
    ] {
        assert_eq!(
            under(&format!("b1 suffers {kind}\n b2 suffers {kind}")),
            format!("under 2 {words}")
        );
    }
    assert_eq!(under("billing/1 fails-on 0"), "under 1 failing handler");
}

#[test]
fn a_fault_on_several_links_counts_once() {
    let at_once = |kind: &str, steps: [u32; 3]| {
        let mut history = history_of(&format!("b1 suffers {kind}\n").repeat(3));
        let faults = history.events.iter_mut().filter(|it| it.kind.machine().is_some());
        for (event, step) in faults.rev().zip(steps) {
            (event.at, event.cause) = (0, Some(retrial_history::EventId(step)));
        }
        FaultModel::of(&retrial_model::Model::of(&history), Guarantee::ClusterHeals, "cluster")
            .to_string()
    };
    assert_eq!(at_once("network-partition", [0, 0, 0]), "under 1 network partition");
    assert_eq!(at_once("network-partition", [1, 0, 0]), "under 2 network partitions");
    assert_eq!(at_once("full-disk", [0, 0, 0]), "under 3 full disks");
}

#[test]
fn a_network_that_loses_packets_is_part_of_the_model() {
    let mut history = history_of("shop acks 0..1\n log 0..1");
    history.setup.loses_packets = true;
    assert_eq!(
        FaultModel::of(&retrial_model::Model::of(&history), Guarantee::ClusterHeals, "cluster")
            .to_string(),
        "under lost packets"
    );
}

const MISSED: &str = "without faults; 1 fault missed the work";

#[test]
fn a_fault_of_an_unrelated_machine_misses() {
    for fault in ["till crashes", "payments crashes", "shop pauses", "b1 suffers hold b1 -> till"] {
        assert_eq!(under(fault), MISSED, "{fault}");
    }
    assert_eq!(under("b1 suffers hold b1 -> billing/1"), "under 1 held link");
}

#[test]
fn a_stored_record_is_open_only_to_a_loss_of_storage() {
    let after =
        |guarantee, fault| evidence(guarantee, "shop", &format!("shop acks 0\n{fault}\nlog 0"));
    assert_eq!(
        after(Guarantee::AckedRecordsSurvive, "b1 loses-power"),
        "under 1 broker power loss"
    );
    assert_eq!(after(Guarantee::AckedRecordsSurvive, "b1 suffers reset b1 -> b2"), MISSED);
    assert_eq!(after(Guarantee::AckedRecordsSurvive, "shop crashes"), MISSED);
    assert_eq!(after(Guarantee::NoDuplicateAppend, "b1 loses-power"), MISSED);
}

proptest! {
    #[test]
    fn a_fault_counts_only_between_a_poll_and_the_end_of_its_work(
        commits_first in prop::collection::vec(any::<bool>(), 1..5),
        place: prop::sample::Index,
        member in 1..=2,
    ) {
        let mut lines = Vec::new();
        for (offset, commits_first) in commits_first.iter().enumerate() {
            let mut work = [format!("billing/1 processes {offset}"), format!("billing/1 commits {}", offset + 1)];
            work.rotate_left(usize::from(*commits_first));
            lines.extend([format!("shop acks {offset}"), format!("billing/1 polls {offset}")]);
            lines.extend(work);
        }
        let place = place.index(lines.len() + 1);
        lines.insert(place, format!("b1 suffers reset b1 -> billing/{member}"));
        lines.push(format!("log 0..{}", commits_first.len() - 1));
        let expected = if member == 1 && place % 4 >= 2 { "under 1 reset connection" } else { MISSED };
        prop_assert_eq!(evidence(Guarantee::ProcessedAtMostOnce, "billing", &lines.join("\n")), expected);
    }
}
