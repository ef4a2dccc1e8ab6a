//! Tests that a verdict that holds names the faults that happened, and no others.

use retrial_plan::Guarantee;

use super::{history_of, verdict};
use crate::{Verdict, faults::FaultModel};

/// Returns the faults under which the records survive, if these lines come before the end.
fn under(lines: &str) -> String {
    let lines = format!("shop acks 0..1\n{lines}\nlog 0..1");
    match verdict(Guarantee::AckedRecordsSurvive, "shop", &lines) {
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
    assert_eq!(under("shop crashes\n billing/2 crashes"), "under 2 client crashes");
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
        FaultModel::of(&retrial_model::Model::of(&history), None).to_string()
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
        FaultModel::of(&retrial_model::Model::of(&history), None).to_string(),
        "under lost packets"
    );
}
