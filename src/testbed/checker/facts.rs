//! Measures facts: numbers that are counted at the end or when a step fired.

use std::sync::Arc;

use retrial_history::{
    ClientEvent, ClusterEvent, Event, EventId, EventKind, GroupChange, History, LogChange, Outcome,
    PartitionChange, ProgramEvent, TrialEvent,
};
use retrial_plan::{FactKind, Plan, Span};
use retrial_types::{Offset, SortedSet, TopicPartition};

use super::{holdings, index::Index, leadership};

/// Returns the last event until `wait` after the step of that id fired.
pub(super) fn moment(plan: &Plan, history: &History, id: &str, wait: Span) -> Option<EventId> {
    let index = plan.steps.iter().position(|step| step.id.as_deref() == Some(id))?;
    let step = history.events.iter().find(
        |event| matches!(event.kind.trial(), Some(TrialEvent::Step { step, .. }) if *step == index),
    )?;
    if wait == Span::default() {
        return Some(step.id);
    }
    let until = step.at + u64::try_from(wait.0.as_nanos()).unwrap_or(u64::MAX);
    let after = history.events.partition_point(|event| event.at <= until);
    history.events.get(after.checked_sub(1)?).map(|event| event.id)
}

/// Returns the fact's value over the events up to `upto` (all of them if `None`). `Err` says why there is none.
pub(super) fn measure(
    index: &Index<'_>,
    fact: FactKind,
    of: &str,
    name: Option<&str>,
    upto: Option<EventId>,
) -> Result<i64, String> {
    use FactKind::*;
    let all = &index.history.events;
    let events = upto.map_or(&all[..], |upto| &all[..=upto.0 as usize]);
    // Without a heal, the logs are not read back.
    let is_read_back = upto.is_none() && !index.logs.is_empty();
    let actor = of.split(' ').next().unwrap_or(of);
    if let (Processed | Standstill, Some(hidden)) = (fact, index.hidden_work(actor)) {
        return Err(hidden);
    }
    match fact {
        Partitions => partitions(index, events, of),
        LogStart | LogEnd if is_read_back => bound(index, fact, of),
        LogStart | LogEnd => bound_then(events, fact, of),
        Committed | Lag if is_read_back => committed(index, fact, of),
        Committed | Lag => committed_then(events, fact, of),
        Standstill => standstill(events, of),
        Unowned | Overlap | Moves => holdings::measure(index, events, fact, of),
        Generation => last_generation(events, of),
        Records => records(index, of, events),
        IdleMembers => idle_members(events, of),
        Owner => owner(index, events, of),
        Owned => owned(index, events, of),
        Rebalances | Error | Acked | Delivered | Processed | Batches | Deduplicated | Retries
        | SentToFollower => {
            let all: u64 = events.iter().map(|event| counted(event, fact, of, name)).sum();
            Ok(i64::try_from(all).unwrap_or(i64::MAX))
        }
        Leader | Epoch | Isr | Hw | Elections | Leads | Replicas => {
            leadership::measure(events, fact, of)
        }
    }
}

/// Returns the number of partitions that the controller has created for the topic, or that it has in the plan.
fn partitions(index: &Index<'_>, events: &[Event], of: &str) -> Result<i64, String> {
    let planned = index.history.setup.topics.get(of).map(|topic| i64::from(topic.partitions));
    let mut created = None;
    for event in events {
        if let Some((partition, PartitionChange::Created { .. })) = event.kind.partition_change()
            && partition.topic.as_str() == of
        {
            created = Some(created.unwrap_or(0) + 1);
        }
        if let Some(ClusterEvent::TopicDeleted { topic }) = event.kind.cluster()
            && **topic == *of
        {
            created = Some(0)
        }
    }
    created.or(planned).ok_or(format!("no topic {of}"))
}

/// Returns how much the event adds to the count.
fn counted(event: &Event, fact: FactKind, of: &str, name: Option<&str>) -> u64 {
    use EventKind::{Client, Group, Log, Program};
    let of_node = is_actor(&event.node, of);
    let it_is = match (fact, &event.kind) {
        (FactKind::Delivered, Program(ProgramEvent::Polled { records })) if of_node => {
            return records.len() as u64;
        }
        (
            FactKind::Rebalances,
            Group { group, change: GroupChange::Generation { members, .. } },
        ) => &**group == of && !members.is_empty(),
        (FactKind::Error, _) => of_node && is_error(event, name),
        (FactKind::Acked, Program(ProgramEvent::SendEnded { outcome: Outcome::Ok, .. }))
        | (FactKind::Processed, Program(ProgramEvent::Processed { .. }))
        | (FactKind::SentToFollower, Client(ClientEvent::ReadsFrom { .. })) => of_node,
        (FactKind::Batches, Log { partition, change: LogChange::Appended { .. } })
        | (FactKind::Deduplicated, Log { partition, change: LogChange::Deduplicated { .. } }) => {
            Index::is_of(partition, of)
        }
        (FactKind::Retries, Client(ClientEvent::BatchRetried { error, .. })) => {
            of_node && name.is_none_or(|name| *error.name == *name)
        }
        _ => false,
    };
    u64::from(it_is)
}

/// Returns the start or end of a partition's log, as it was read back.
fn bound(index: &Index<'_>, fact: FactKind, of: &str) -> Result<i64, String> {
    let log = partition_of(of).and_then(|partition| index.logs.get(&partition));
    let log = log.ok_or(format!("the log of {of} was not read back"))?;
    Ok(if fact == FactKind::LogStart { log.start.0 } else { log.end.0 })
}

/// Returns a group's last commit of a partition, or its lag: `billing orders-0`.
fn committed(index: &Index<'_>, fact: FactKind, of: &str) -> Result<i64, String> {
    let (group, partition) = of.split_once(' ').ok_or("expected GROUP PARTITION")?;
    let partition = partition_of(partition).ok_or("expected GROUP PARTITION")?;
    let committed = index.last_commit(group, &partition);
    if fact == FactKind::Committed {
        return committed.map(|offset| offset.0).ok_or("nothing is committed".into());
    }
    let log = index.logs.get(&partition).ok_or("the log was not read back")?;
    Ok(log.end - committed.unwrap_or(Offset(0)))
}

/// Returns the start or end of a partition's log at the last of the events, as its leaders reported it.
fn bound_then(events: &[Event], fact: FactKind, of: &str) -> Result<i64, String> {
    let changes = events.iter().rev().filter_map(|event| event.kind.log());
    let mut changes = changes.filter(|(partition, _)| Index::is_of(partition, of));
    let told = changes.find_map(|(_, change)| match (fact, change) {
        (FactKind::LogStart, LogChange::StartMoved { offset }) => Some(offset.0),
        (FactKind::LogEnd, LogChange::Appended { base_offset, records, .. }) => {
            Some(base_offset.0 + i64::from(*records))
        }
        _ => None,
    });
    Ok(told.unwrap_or(0))
}

/// Returns the group's last accepted commit at the last of the events, or its lag.
fn committed_then(events: &[Event], fact: FactKind, of: &str) -> Result<i64, String> {
    let (group, partition) = of.split_once(' ').ok_or("expected GROUP PARTITION")?;
    let committed = events.iter().rev().find_map(|event| match event.kind.group() {
        Some((named, GroupChange::OffsetsCommitted { offsets, .. })) if &**named == group => {
            offsets.iter().find(|reach| Index::is_of(&reach.partition, partition))
        }
        _ => None,
    });
    let committed = committed.map(|reach| reach.offset.0);
    if fact == FactKind::Committed {
        return committed.ok_or("nothing was committed yet".into());
    }
    let start = bound_then(events, FactKind::LogStart, partition)?;
    Ok(bound_then(events, FactKind::LogEnd, partition)? - committed.unwrap_or(start))
}

/// Returns the longest time between two records that a group or member processed, in milliseconds. `of` may name a
/// partition as well: `billing orders-0`.
fn standstill(events: &[Event], of: &str) -> Result<i64, String> {
    let (actor, only) = of.split_once(' ').map_or((of, None), |(actor, it)| (actor, Some(it)));
    let own = events.iter().filter(|event| is_actor(&event.node, actor));
    let processed = own.filter(|event| {
        matches!(event.kind.program(), Some(ProgramEvent::Processed { partition, .. })
            if only.is_none_or(|only| Index::is_of(partition, only)))
    });
    let times: Vec<u64> = processed.map(|event| event.at).collect();
    let longest = times.windows(2).map(|pair| pair[1] - pair[0]).max();
    let longest = longest.ok_or(format!("{of} processed fewer than two records"))?;
    Ok(i64::try_from(longest / 1_000_000).unwrap_or(i64::MAX))
}

fn last_generation(events: &[Event], of: &str) -> Result<i64, String> {
    let last = events.iter().rev().find_map(|event| match event.kind.group() {
        Some((group, GroupChange::Generation { generation, .. })) if &**group == of => {
            Some(*generation)
        }
        _ => None,
    });
    last.map(i64::from).ok_or(format!("{of} never formed"))
}

/// True if the machine is that actor, or a member of that group.
fn is_actor(node: &str, of: &str) -> bool {
    node == of || node.strip_prefix(of).is_some_and(|rest| rest.starts_with('/'))
}

fn partition_of(text: &str) -> Option<TopicPartition> {
    TopicPartition::try_from(text.to_owned()).ok()
}

/// True if the event is an error of that Java name, or a send that ended with it.
fn is_error(event: &Event, name: Option<&str>) -> bool {
    let error = match &event.kind {
        EventKind::Client(ClientEvent::Error { name, .. }) => name,
        EventKind::Program(ProgramEvent::SendEnded {
            outcome: Outcome::Failed { error } | Outcome::Unknown { error },
            ..
        }) => &error.name,
        _ => return false,
    };
    name.is_none_or(|name| &**error == name)
}

/// Returns the number of records in a topic or partition: from the final log, or from appends before the end.
fn records(index: &Index<'_>, of: &str, events: &[Event]) -> Result<i64, String> {
    if events.len() == index.history.events.len() && !index.logs.is_empty() {
        let logs = index.logs.iter().filter(|(partition, _)| Index::is_of(partition, of));
        return Ok(logs.map(|(_, log)| log.records.len() as i64).sum());
    }
    let appended = events.iter().map(|event| match event.kind.log() {
        Some((partition, LogChange::Appended { records, .. })) if Index::is_of(partition, of) => {
            i64::from(*records)
        }
        _ => 0,
    });
    Ok(appended.sum())
}

/// The members of a group's last generation, and the owner of each partition.
type LastGeneration<'a> = (&'a [Arc<str>], &'a [(TopicPartition, Arc<str>)]);

fn last_assignment<'a>(events: &'a [Event], of: &str) -> Result<LastGeneration<'a>, String> {
    let last = events.iter().rev().find_map(|event| match event.kind.group() {
        Some((group, GroupChange::Generation { members, owners, .. })) if &**group == of => {
            Some((members.as_slice(), owners.as_slice()))
        }
        _ => None,
    });
    last.ok_or(format!("{of} never formed"))
}

/// Returns the number of members without a partition in the group's last generation.
fn idle_members(events: &[Event], of: &str) -> Result<i64, String> {
    let (members, owners) = last_assignment(events, of)?;
    let busy: SortedSet<_> = owners.iter().map(|(_, owner)| owner).collect();
    let idle = members.iter().filter(|member| !busy.contains(member)).count();
    Ok(i64::try_from(idle).unwrap_or(i64::MAX))
}

/// Returns the number of the member that owns a partition, counted from 1: `billing orders-0`. 0 means that no member owns it.
fn owner(index: &Index<'_>, events: &[Event], of: &str) -> Result<i64, String> {
    let (group, partition) = of.split_once(' ').ok_or("expected GROUP PARTITION")?;
    let (_, owners) = last_assignment(events, group)?;
    let Some((_, owner)) = owners.iter().find(|(owned, _)| Index::is_of(owned, partition)) else {
        return Ok(0);
    };
    let members = index.history.setup.groups.get(group).map_or(&[][..], |group| &group.members);
    let place = members.iter().position(|member| member == owner);
    let place = place.ok_or(format!("{owner} owns {partition}, and is no member of the plan"))?;
    Ok(i64::try_from(place + 1).unwrap_or(i64::MAX))
}

/// Returns how many partitions a member owns.
fn owned(index: &Index<'_>, events: &[Event], of: &str) -> Result<i64, String> {
    let group = index.group_of(of).ok_or(format!("{of} is in no group"))?;
    let (_, owners) = last_assignment(events, group)?;
    let owned = owners.iter().filter(|(_, owner)| **owner == *of).count();
    Ok(i64::try_from(owned).unwrap_or(i64::MAX))
}
