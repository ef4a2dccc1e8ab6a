//! Diagnoses dead, silent or idle members that block their group.

use retrial_history::{Event, GroupChange, ProgramEvent, RemovalReason, TrialEvent};
use retrial_invariants::{Evidence, Reason, at};
use retrial_model::{MachineState, machine_of};
use retrial_plan::Cause;
use retrial_types::TopicPartition;

use super::evidence::evidence_of;
use crate::diagnosis::case::Case;

/// Checks whether a member died before its first assignment, and was never removed.
pub(super) fn dead_member(case: &Case<'_>, group: &str) -> Option<Reason> {
    let statics = &case.history.setup.groups.get(group)?.instance_ids;
    let mut changes = case.group_changes(group, ..);
    let load = changes.rfind(|(_, it)| matches!(it, GroupChange::Loaded { .. }));
    // A static member that returns replaces its former member id.
    let kept = case.groups.get(group)?.memberships.iter().filter(|it| {
        it.left.is_none()
            && load.is_none_or(|(load, _)| load.id < it.joined)
            && !statics.contains_key(&it.client)
    });
    let deaths = kept.filter_map(|member| {
        let stop = case.stop_after(&member.client, member.joined)?;
        let mut meanwhile = case.group_changes(group, member.joined..stop);
        (!meanwhile.any(|(_, it)| matches!(it, GroupChange::Generation { .. }))).then_some(stop)
    });
    let died = case.history.event(deaths.min()?);
    let says = format!("{} stopped while joining, and was never removed from the group", died.node);
    Some(Reason::new(Cause::DeadMemberKept, [Evidence::new(died.id, says)]))
}

/// Checks whether a static member has stopped and its session has not expired by the end. It keeps its partitions until
/// then.
pub(super) fn absent_static_member(case: &Case<'_>, group: &str) -> Option<Reason> {
    let history = case.history;
    let statics = history.setup.groups.get(group)?.instance_ids.keys();
    let mut absent = statics.filter(|member| !case.is_running(member));
    let (stop, _) = absent.find_map(|member| case.stops(member).next_back())?;
    let stop = history.event(stop);
    let is_kept =
        u128::from(case.last_event()?.at - stop.at) < history.setup.longest_session.as_nanos();
    let says = format!("{} stopped, and stays a static member until its session ends", stop.node);
    is_kept.then(|| Reason::new(Cause::DeadMemberKept, [Evidence::new(stop.id, says)]))
}

/// Checks whether a coordinator removed a running program for its missing heartbeats, and the program never joined again.
pub(super) fn silent_member(case: &Case<'_>, group: &str) -> Option<Reason> {
    let log = case.group(group);
    log.coordinator_events.iter().rev().find_map(|removal| {
        let GroupChange::MemberLeft { client, reason: RemovalReason::SessionTimeout, .. } =
            case.decided(removal, group)?
        else {
            return None;
        };
        let joined = log.joins.iter().rfind(|join| join.event.node == *client)?.event;
        let is_silent = case.is_program(client)
            && joined.id < removal.id
            && case.stop_after(client, joined.id).is_none()
            && case.machines.get(client)?.now() == Some(&MachineState::Up)
            && !log.withdrawals.iter().any(|it| it.node == *client && it.id > joined.id);
        let says = format!(
            "{} removed {client}, which runs but sends no heartbeats, and never joins again",
            removal.node
        );
        is_silent.then(|| {
            Reason::new(
                Cause::HeartbeatsStopped,
                [evidence_of(case, joined), Evidence::new(removal.id, says)],
            )
        })
    })
}

/// Checks whether a running program has left its group for good, so that nobody owns the partition.
pub(super) fn departed_member(
    case: &Case<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<Reason> {
    let ownerships = case.group(group).ownerships.get(partition)?;
    departure(case, group, |member| {
        ownerships.iter().all(|owner| owner.ended.is_some() || *owner.began.node == *member)
    })
}

/// Checks whether one of these members is a running program that has left its group for good.
fn departure(case: &Case<'_>, group: &str, is_wanted: impl Fn(&str) -> bool) -> Option<Reason> {
    let log = case.group(group);
    let left = log.withdrawals.iter().rfind(|left| {
        is_wanted(&left.node)
            && case.is_program(&left.node)
            && case.stop_after(&left.node, left.id).is_none()
            && !log.joins.iter().any(|join| join.event.node == left.node && join.event.id > left.id)
    })?;
    let says = format!("{} left the group; it still runs, but never joins again", left.node);
    let receipt = case.last_receipt(&left.node).map(|it| evidence_of(case, case.history.event(it)));
    Some(Reason::new(
        Cause::StoppedPolling,
        receipt.into_iter().chain([Evidence::new(left.id, says)]),
    ))
}

/// Checks whether a running program owns the partition, and has stopped fetching it or has never received any of its records.
pub(super) fn idle_owner(
    case: &Case<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<Reason> {
    let log = case.group(group);
    let assigned = log.ownerships.get(partition)?.iter().rfind(|it| it.ended.is_none())?.began;
    if let Some(pause) = pause_of(case, &assigned.node, partition) {
        return Some(Reason::new(Cause::PartitionPaused, [pause]));
    }
    let mut polls = log.polls.iter().filter(|poll| poll.id > assigned.id);
    let has_received =
        polls.any(|poll| poll.kind.polled().iter().any(|it| it.partition == *partition));
    let says = format!("{} was assigned {partition}, and never read it", assigned.node);
    (case.is_program(&assigned.node) && !has_received)
        .then(|| Reason::new(Cause::PartitionPaused, [Evidence::new(assigned.id, says)]))
}

/// Returns evidence that the owner of a partition no longer fetches it.
fn pause_of(case: &Case<'_>, owner: &str, partition: &TopicPartition) -> Option<Evidence> {
    case.events_on(machine_of(owner), ..).find_map(|event| match event.kind.program()? {
        ProgramEvent::Paused { partition: own, since } if own == partition => {
            let seconds = (event.at - since) / 1_000_000_000;
            let says =
                format!("{owner} has paused {partition}: it has not fetched it for {seconds} s");
            Some(Evidence::new(event.id, says))
        }
        _ => None,
    })
}

/// Checks whether the owner of the partition has hung with a record of it: it has finished no later one, and has sent nothing
/// to a peer or a topic in the second half of its stall, as it would if it kept retrying.
pub(super) fn blocked_owner(
    case: &Case<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<Reason> {
    let ownerships = case.group(group).ownerships.get(partition)?;
    let owner = &ownerships.iter().rfind(|ownership| ownership.ended.is_none())?.began.node;
    let (hang, _) = case.hangs.iter().find(|(hang, _)| *hang.node == *machine_of(owner))?;
    let entries = case.consumption.group(group)?.get(partition)?.iter().rev();
    let entries = entries.filter_map(|(offset, entries)| Some((offset, entries.last()?)));
    let (offset, entry) = entries
        .take_while(|(offset, entry)| {
            entry.processed.is_empty() && !case.has_passed(group, partition, **offset)
        })
        .last()?;
    let poll = case.history.event(*entry.delivered.last()?);
    // The work on the fresh input that follows a milestone is no retry.
    let milestone = case
        .events_on("trial", poll.id..hang.id)
        .rfind(|event| matches!(event.kind.trial(), Some(TrialEvent::Milestone { .. })));
    let stalled = milestone.unwrap_or(poll).at;
    let is_active = case.events_on(&hang.node, poll.id..).any(|event| {
        use ProgramEvent::{PeerRequested, Sent};
        matches!(event.kind.program(), Some(PeerRequested { .. } | Sent { .. }))
            && event.at > stalled.midpoint(hang.at)
    });
    let is_in_hand = poll.node == *owner && case.stop_after(&hang.node, poll.id).is_none();
    let failure = case.failed.get(&(group, partition, *offset));
    let failure = failure.map(|failure| evidence_of(case, case.history.event(*failure)));
    let says = format!("{owner} received {}, and never finished it", at(partition, *offset));
    let pause = pause_of(case, owner, partition);
    let cause = if pause.is_some() { Cause::PartitionPaused } else { Cause::HandlerBlocked };
    let why = failure.into_iter().chain([Evidence::new(poll.id, says)]).chain(pause);
    (is_in_hand && !is_active && case.hidden_work(group).is_none()).then(|| Reason::new(cause, why))
}

/// Returns why a real program has stopped working at this event. `of` is its group, if it has one.
pub(crate) fn why_hung(case: &Case<'_>, of: &str, hang: &Event) -> Reason {
    let is_own = |reason: &Reason| {
        reason.why.iter().any(|link| case.history.event(link.event).node == hang.node)
    };
    let of_member = || {
        let partitions = case.group(of).ownerships.keys();
        let blocked = partitions.filter_map(|partition| blocked_owner(case, of, partition));
        let departed = departure(case, of, |member| *member == *hang.node);
        departed.into_iter().chain(silent_member(case, of)).chain(blocked).find(is_own)
    };
    case.runs_programs(of).then(of_member).flatten().unwrap_or(Cause::Unexplained.into())
}
