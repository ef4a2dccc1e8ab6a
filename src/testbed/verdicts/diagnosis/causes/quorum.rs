//! Finds out whether the controllers had lost their majority.

use retrial_history::{Event, EventId, FaultKind, MachineEvent};
use retrial_invariants::Evidence;
use retrial_model::{MachineState, Model};
use retrial_types::TopicPartition;

use crate::diagnosis::case::Case;

/// Returns the fault that cost the controllers their majority, if the partition had a running replica at the event, and so
/// lacked only their decision.
pub(super) fn lost_quorum(
    case: &Case<'_>,
    partition: &TopicPartition,
    at: EventId,
) -> Option<Evidence> {
    let voters = &case.history.setup.voters;
    let last_change = |node: &str| case.machines.get(node)?.until(at).last();
    let is_up = |node: &str| last_change(node).is_some_and(|(_, it)| *it == MachineState::Up);
    let cuts: Vec<_> = case.faults.iter().filter(|it| cuts_voters(case, it, at)).collect();
    let are_linked = |one: &str, other: &str| {
        !cuts.iter().any(|cut| *cut.node == *one && Model::peer_in_fault(cut) == Some(other))
    };
    let has_majority = |voter: &str| {
        let reaches =
            |other: &str| is_up(other) && are_linked(voter, other) && are_linked(other, voter);
        is_up(voter) && 2 * voters.iter().filter(|other| reaches(other)).count() > voters.len()
    };
    let has_replica = case.partitions.at(partition, at).replicas().iter().any(|node| is_up(node));
    if !has_replica || voters.iter().any(|voter| has_majority(voter)) {
        return None;
    }
    let down = voters.iter().filter(|voter| !is_up(voter)).filter_map(|voter| last_change(voter));
    let fault = down.map(|(event, _)| *event).chain(cuts.iter().map(|cut| cut.id)).max()?;
    let says = format!("the controller quorum ({}) lost its majority", voters.join(", "));
    Some(Evidence::new(fault, says))
}

/// True if the fault keeps one voter from reaching another at the event.
fn cuts_voters(case: &Case<'_>, fault: &Event, at: EventId) -> bool {
    use FaultKind::{Hold, NetworkPartition};
    let is_voter = |node: &str| case.history.setup.voters.iter().any(|voter| **voter == *node);
    matches!(fault.kind.machine(), Some(MachineEvent::Fault { fault: NetworkPartition | Hold, .. }))
        && is_voter(&fault.node)
        && Model::peer_in_fault(fault).is_some_and(is_voter)
        && (fault.id..case.end_of_fault(fault)).contains(&at)
}
