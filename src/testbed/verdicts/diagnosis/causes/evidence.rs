//! Formats events as evidence.

use retrial_history::{
    BrokerEvent, ClientEvent, ClusterEvent, Event, EventKind, FaultKind, GroupChange, LogChange,
    Loss, MachineEvent, OUT_OF_RANGE, PROGRAM_FAILED, PartitionChange, PositionReason,
    ProgramEvent, ReplicaChange, TransactionChange, TrialEvent,
};
use retrial_invariants::{Evidence, Reason, ranges};
use retrial_model::{EffectiveOwnership, is_stopped_by_damage, withdrawal};
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use crate::diagnosis::case::Case;

/// Returns the event as evidence, described by [`describe_event`].
pub(crate) fn evidence_of(case: &Case<'_>, event: &Event) -> Evidence {
    Evidence::new(event.id, describe_event(case, event))
}

/// Returns the cause with this event as its only evidence.
pub(super) fn reason(case: &Case<'_>, cause: Cause, event: &Event) -> Reason {
    Reason::new(cause, [evidence_of(case, event)])
}

/// Describes an event in one phrase: `billing/1 crashed`.
pub(crate) fn describe_event(case: &Case<'_>, event: &Event) -> String {
    use TransactionChange::{Decided, MarkerRejected};
    let node = &event.node;
    match &event.kind {
        EventKind::Machine(MachineEvent::Stopped { .. }) => describe_stopped(case, event, ""),
        EventKind::Group { group, change: GroupChange::OffsetsCommitted { client, .. } } => {
            format!("{client} set the offsets of {group}")
        }
        EventKind::Group { group, change: GroupChange::MemberLeft { client, reason, .. } } => {
            format!("{node} removed {client} from {group}: {reason}")
        }
        EventKind::Group { group, change: GroupChange::OffsetsRemoved { .. } } => {
            format!("{node} deleted the committed offsets of {group}")
        }
        EventKind::Group { group, change: GroupChange::Generation { generation, .. } } => {
            format!("{group} got generation {generation}")
        }
        EventKind::Group { group, change: GroupChange::RebalanceStarted { reason } } => {
            let reason = case.with_names(reason);
            format!("{group} began to rebalance: {reason}")
        }
        EventKind::Group { group, change: GroupChange::Reconciling { epoch, .. } } => {
            format!("{group} moved partitions to other members in epoch {epoch}")
        }
        EventKind::Client(ClientEvent::Joined { generation, partitions }) => {
            let owned: Vec<_> = partitions.iter().map(ToString::to_string).collect();
            format!("{node} joined generation {generation} with [{}]", owned.join(", "))
        }
        EventKind::Client(ClientEvent::Revoked { .. }) => format!("{node} revoked its partitions"),
        EventKind::Client(ClientEvent::Lost { .. }) => format!("{node} lost its partitions"),
        EventKind::Client(ClientEvent::LeftGroup { reason }) => {
            format!("{node} left the group: {reason}")
        }
        EventKind::Client(ClientEvent::WentSilent { reason }) => {
            format!("{node} stopped its heartbeats and stayed in the group: {reason}")
        }
        EventKind::Replica { partition, change: ReplicaChange::Leads { start, .. } } => {
            format!("{node} became the leader of {partition}, which ended at {start}")
        }
        EventKind::Log { partition, change: LogChange::Recovered { end, .. } } => {
            format!("{node} came back with {partition} ending at {end}")
        }
        EventKind::Log { partition, change: LogChange::StartMoved { offset } } => {
            format!("{node} deleted the records of {partition} before {offset}")
        }
        EventKind::Partition { partition, change: PartitionChange::Created { .. } } => {
            format!("{partition} was created")
        }
        EventKind::Cluster(ClusterEvent::BrokerRegistered { broker, .. }) => {
            format!("{broker} started again")
        }
        EventKind::Cluster(ClusterEvent::TopicDeleted { topic }) => {
            format!("topic {topic} was deleted")
        }
        EventKind::Broker(BrokerEvent::StorageFailed { error }) => {
            format!("the disk of {node} failed: {error}")
        }
        EventKind::Log { partition, change: LogChange::Damaged { base, last, .. } } => {
            let offsets = ranges(base.0..=last.0);
            format!("bytes of {partition}@{offsets} were corrupted on the disk of {node}")
        }
        EventKind::Client(ClientEvent::PositionSet { partition, offset, why }) => {
            describe_position(case, event, partition, *offset, *why)
        }
        EventKind::Program(ProgramEvent::Polled { .. }) => format!("{node} received records"),
        EventKind::Program(ProgramEvent::ProcessingFailed { partition, offset, error }) => {
            format!("{node} failed on {partition}@{offset}: {error}")
        }
        EventKind::Client(ClientEvent::Error { message, .. }) if is_stopped_by_damage(event) => {
            format!("{node} could not continue reading: {message}")
        }
        EventKind::Client(ClientEvent::Error { name, message }) if &**name == PROGRAM_FAILED => {
            format!("{node} stopped: {message}")
        }
        EventKind::Client(ClientEvent::Error { name, message }) => {
            format!("{node} got {name}: {message}")
        }
        EventKind::Program(ProgramEvent::TransactionEnded { result, .. }) => {
            format!("the transaction of {node} was {result}")
        }
        EventKind::Transaction { transactional_id: id, change: Decided { result, reason } } => {
            format!("{node} {result} the transaction of {id}: {reason}")
        }
        EventKind::Transaction {
            transactional_id,
            change: MarkerRejected { partition, error },
        } => {
            format!("{partition} rejected the marker of {transactional_id} after {error}")
        }
        EventKind::Machine(MachineEvent::Fault { fault, what }) => fault.describe(what),
        EventKind::Machine(MachineEvent::Paused) => format!("{node} was paused"),
        EventKind::Trial(TrialEvent::Step { step, .. }) => format!("step {} fired", step + 1),
        _ => format!("{node}: {:?}", event.kind),
    }
}

/// Describes the end of a process: `billing/1 crashed`, `billing/1 ended after SIGTERM`. `when` is empty or begins with a
/// space. It precedes the program's own message, so that the two cannot be read as one.
pub(crate) fn describe_stopped(case: &Case<'_>, stop: &Event, when: &str) -> String {
    let node = &stop.node;
    let Some(MachineEvent::Stopped { loss }) = stop.kind.machine() else {
        unreachable!("{node} has stopped by this event")
    };
    let is_requested =
        stop.cause.is_some_and(|cause| case.history.event(cause).kind.trial().is_some());
    match failure_of_program(case, stop) {
        Some(failure) => format!("{node} stopped{when}: {failure}"),
        None if *loss == Loss::Nothing && is_requested && case.is_program(node) => {
            format!("{node} ended after SIGTERM{when}")
        }
        None => format!("{node} {}{when}", describe_end(*loss)),
    }
}

/// Returns how a real program ended, if its machine stopped because of that.
fn failure_of_program<'a>(case: &Case<'a>, stop: &Event) -> Option<&'a str> {
    let last = case.events_on(&stop.node, ..stop.id).next_back().filter(|it| it.at == stop.at)?;
    match last.kind.client() {
        Some(ClientEvent::Error { name, message }) if &**name == PROGRAM_FAILED => Some(message),
        _ => None,
    }
}

pub(crate) fn describe_end(loss: Loss) -> &'static str {
    match loss {
        Loss::Process => "crashed",
        Loss::Power => "lost power",
        Loss::Nothing => "ended",
    }
}

/// Returns the last fault in an ownership interval that kept the member from processing or from reaching its
/// coordinator.
pub(super) fn describe_fault(
    case: &Case<'_>,
    ownership: &EffectiveOwnership<'_>,
) -> Option<Evidence> {
    let ended = ownership.ended.filter(|event| {
        matches!(event.kind.group(), Some((_, GroupChange::MemberLeft { .. })))
            || withdrawal(event).is_some()
    })?;
    let faults = case.faults.iter().rev().skip_while(|event| event.id > ended.id);
    let mut while_owned = faults.take_while(|event| event.id > ownership.began.id);
    let fault = while_owned.find(|event| is_affected_by(ownership.member, event))?;
    Some(evidence_of(case, fault))
}

/// True if the fault is a pause of the machine, or one on its handler or its links.
pub(super) fn is_affected_by(node: &str, fault: &Event) -> bool {
    match fault.kind.machine() {
        Some(MachineEvent::Paused) => *fault.node == *node,
        Some(MachineEvent::Fault { fault: FaultKind::Stall, .. }) => *fault.node == *node,
        Some(MachineEvent::Fault { fault: kind, what }) => {
            use FaultKind::{Delay, Hold, LosePackets, NetworkPartition, Throttle};
            let is_link = matches!(kind, NetworkPartition | Hold | Delay | LosePackets | Throttle);
            is_link && what.split(' ').any(|word| word == node)
        }
        _ => false,
    }
}

/// Returns why the group rebalanced, if a rebalance ended the ownership interval.
pub(super) fn describe_rebalance(
    case: &Case<'_>,
    group: &str,
    ownership: &EffectiveOwnership<'_>,
) -> Option<Evidence> {
    let ended =
        ownership.ended.filter(|event| !event.kind.is_stop() && withdrawal(event).is_none())?;
    let mut changes = case.group_changes(group, ownership.began.id..ended.id);
    let (began, _) = changes.rfind(|(_, it)| matches!(it, GroupChange::RebalanceStarted { .. }))?;
    Some(evidence_of(case, began))
}

/// Describes a position: `billing/1 started orders-0 at the committed offset, 5`.
fn describe_position(
    case: &Case<'_>,
    event: &Event,
    partition: &TopicPartition,
    offset: Offset,
    why: PositionReason,
) -> String {
    let node = &event.node;
    let end = match why {
        PositionReason::Committed => {
            return format!("{node} started {partition} at the committed offset, {offset}");
        }
        PositionReason::ResetToEarliest => "start",
        PositionReason::ResetToLatest => "end",
        PositionReason::ResetByDuration => "first record within by_duration",
        PositionReason::Unhandled => {
            return format!("{node} fetched {partition}@{offset} again, which it had not handled");
        }
        PositionReason::Seek if case.is_program(node) => {
            return format!("{node} fetched {partition}@{offset}, which was not its position");
        }
        PositionReason::Seek => return format!("{node} called seek() for {partition}@{offset}"),
        PositionReason::LogTruncated => {
            return format!(
                "{node} went back to {partition}@{offset}, where the log was truncated"
            );
        }
    };
    let timeline = case.partitions.at(partition, event.id);
    let group = case.group_of(node).unwrap_or_default();
    let commits = case.commits_in(group, partition, timeline);
    let committed = commits.take_while(|commit| commit.event < event.id).last();
    let reason = match (committed, out_of_range(case, event, partition)) {
        (Some(commit), _) if commit.upto < timeline.start_at(event.id) => {
            format!("the records at the committed offset, {}, are deleted", commit.upto)
        }
        (_, Some(position)) => format!("offset {position} was out of range"),
        (Some(commit), _) => format!("the committed offset, {}, was not found", commit.upto),
        (None, _) => "there was no committed offset".to_owned(),
    };
    format!("{node} began {partition} at its {end}, {offset}: {reason}")
}

/// Returns the position that a reset replaced, if it was out of range.
fn out_of_range(case: &Case<'_>, reset: &Event, partition: &TopicPartition) -> Option<Offset> {
    let (position, since) = case.position(&reset.node, partition, reset.id)?;
    let mut errors =
        case.group(case.group_of(&reset.node)?).errors.iter().filter(|it| it.node == reset.node);
    errors
        .any(|it| (since..reset.id).contains(&it.id) && it.kind.is_error(OUT_OF_RANGE))
        .then_some(position)
}

/// Returns a message if two members have the same `group.instance.id`. The coordinator then fences the older one.
pub(crate) fn describe_instance(
    case: &Case<'_>,
    group: &str,
    [one, other]: [&str; 2],
) -> Option<String> {
    let ids = &case.history.setup.groups.get(group)?.instance_ids;
    let id = ids.get(one).filter(|id| one != other && ids.get(other) == Some(id))?;
    Some(format!("{one} and {other} have the same group.instance.id, {id}"))
}
