//! Checks what a rebalance does to members: which partitions they give up, what they get back, and what they may commit.

use retrial_history::{
    ClientEvent, ClusterEvent, Event, EventId, EventKind, GroupChange, NodeName, OffsetReach,
    Outcome, PartitionChange, RemovalReason, TrialEvent,
};
use retrial_plan::Cause;
use retrial_types::{SortedMap, TopicPartition};

use super::causes::{shown, withdrawal};
use super::holdings::{Holding, changes_holdings, ends_holding, holdings};
use super::index::Index;
use super::verdict::{Breaches, Verdict, Violation};

/// Checks that no member gives up a partition that its coordinator leaves with it, only to get it back.
pub(super) fn only_moved_partitions_stop(index: &Index<'_>, group: &str) -> Verdict {
    let mut examined = 0;
    let mut breaches = Breaches::new();
    let all = holdings(index, &index.history.events, group);
    for (partition, holdings) in &all {
        for pair in holdings.windows(2) {
            examined += 1;
            let Some(revoked) = needless_end(index, group, partition, [pair[0], pair[1]]) else {
                continue;
            };
            let member = &revoked.node;
            let is_kept = |it: &Holding<'_>| {
                it.began.node == *member
                    && it.began.id < revoked.id
                    && it.ended.is_none_or(|ended| ended.id > revoked.id)
            };
            let keeps_any = all.values().flatten().any(is_kept);
            let cause = if keeps_any { Cause::Unexplained } else { Cause::EagerRebalance };
            let back = pair[1].began;
            breaches.add((member, cause), None, || {
                let time = (back.at - revoked.at) / 1_000_000;
                let what = format!("{member} stopped {partition} for {time}ms although it kept it");
                Violation::new("needless-stop", what, cause)
                    .with([shown(index, revoked)])
                    .because(back.id, format!("{member} got {partition} back"))
            });
        }
    }
    Verdict::of(index, examined, breaches.into_violations(), "no member gave up a partition")
}

/// Returns the revocation between two holdings, if the member stayed in its group and the partition was still its own.
fn needless_end<'a>(
    index: &Index<'_>,
    group: &str,
    partition: &TopicPartition,
    [earlier, later]: [Holding<'a>; 2],
) -> Option<&'a Event> {
    let ended = earlier.ended.filter(|ended| ended.node == later.began.node)?;
    if !matches!(ended.kind.client(), Some(ClientEvent::Revoked { .. })) {
        return None;
    }
    let (before, after) = index.history.events.split_at(ended.id.0 as usize);
    let mut between = after.iter().take_while(|event| event.id < later.began.id);
    if between.any(|it| it.node == ended.node && (it.kind.is_stop() || withdrawal(it).is_some())) {
        return None;
    }
    let owners = before.iter().rev().find_map(|event| index.decided(event, group)?.owners())?;
    owners.iter().any(|(owned, owner)| owned == partition && *owner == ended.node).then_some(ended)
}

/// Checks that a commit fails if its member sent it for a partition that a member of a later generation had got.
pub(super) fn losers_cannot_commit(index: &Index<'_>, group: &str) -> Verdict {
    let mut examined = 0;
    let mut violations = Vec::new();
    // The generation in which each member has a partition, and the event by which another one got it afterwards.
    let mut claims: SortedMap<(&TopicPartition, &NodeName), (i32, Option<&Event>)> =
        SortedMap::new();
    // The commits without an outcome, each with a partition that its member had lost.
    let mut open: Vec<(&NodeName, &[OffsetReach], Option<Loss<'_>>)> = Vec::new();
    for event in &index.history.events {
        // A group without members accepts any client's commits.
        if matches!(index.decided(event, group), Some(GroupChange::Generation { members, .. }) if members.is_empty())
        {
            claims.clear();
            open.clear();
        }
        let node = &event.node;
        if index.group_of(node) != Some(group) {
            continue;
        }
        if changes_holdings(event) {
            claims.retain(|(partition, of), _| *of != node || !ends_holding(event, partition));
        }
        match event.kind.client() {
            Some(ClientEvent::Joined { generation, partitions }) => {
                for ((partition, _), (claimed, winner)) in claims.iter_mut() {
                    if *claimed < *generation && partitions.contains(partition) {
                        winner.get_or_insert(event);
                    }
                }
                claims.extend(partitions.iter().map(|it| ((it, node), (*generation, None))));
            }
            Some(ClientEvent::CommitInvoked { offsets, .. }) => {
                let loss = offsets.iter().find_map(|OffsetReach { partition, .. }| {
                    let winner = claims.get(&(partition, node))?.1?;
                    Some(Loss { partition, winner, sent: event.id })
                });
                open.push((node, offsets, loss));
            }
            Some(ClientEvent::CommitEnded { offsets, outcome, .. }) => {
                let place = open.iter().position(|(of, sent, _)| *of == node && sent == offsets);
                let loss = place.and_then(|place| open.remove(place).2);
                examined += 1;
                violations
                    .extend(loss.filter(|_| *outcome == Outcome::Ok).map(|it| it.breach(event)));
            }
            _ if event.kind.is_stop() => open.retain(|(of, ..)| *of != node),
            _ => {}
        }
    }
    Verdict::of(index, examined, violations, "no member tried to commit")
}

/// A commit for a partition that another member had got.
struct Loss<'a> {
    partition: &'a TopicPartition,
    winner: &'a Event,
    sent: EventId,
}

impl Loss<'_> {
    fn breach(&self, accepted: &Event) -> Violation {
        let Loss { partition, winner, sent } = self;
        let loser = &accepted.node;
        let what = format!("{loser} committed for {partition}, which {} had", winner.node);
        Violation::new("zombie-commit", what, Cause::Unexplained)
            .because(winner.id, format!("{} got {partition}", winner.node))
            .because(*sent, format!("{loser} sent its commit"))
            .because(accepted.id, "the commit was accepted")
    }
}

/// Checks the restarts of static members in a group that has no other reason to rebalance.
pub(super) fn static_members_keep_partitions(index: &Index<'_>, group: &str) -> Verdict {
    let events = &index.history.events;
    let statics = index.history.setup.groups.get(group).map(|group| &group.instance_ids);
    let mut examined = 0;
    let mut violations = Vec::new();
    for stop in events.iter().filter(|event| event.kind.is_stop()) {
        if !statics.is_some_and(|statics| statics.contains_key(&stop.node)) {
            continue;
        }
        let Some((before, after)) = undisturbed_restart(index, group, stop) else { continue };
        examined += 1;
        if before.kind != after.kind {
            let member = &stop.node;
            let what = format!("{member} did not get its assignment back after its restart");
            let violation = Violation::new("static-rebalance", what, Cause::Unexplained);
            violations.push(violation.with([before, stop, after].map(|it| shown(index, it))));
        }
    }
    let nothing = "no static member started again within its session while its group was stable";
    Verdict::of(index, examined, violations, nothing)
}

/// Returns the member's last join before its stop and the first one after it. `None` if anything but this restart may
/// have changed the group since the first of them.
fn undisturbed_restart<'a>(
    index: &Index<'a>,
    group: &str,
    stop: &Event,
) -> Option<(&'a Event, &'a Event)> {
    let events = &index.history.events;
    let is_join = |event: &&Event| {
        event.node == stop.node && matches!(event.kind.client(), Some(ClientEvent::Joined { .. }))
    };
    let (earlier, later) = events.split_at(stop.id.0 as usize);
    let before = earlier.iter().rfind(is_join)?;
    let after = later.iter().find(is_join)?;
    let settled = earlier.iter().rev().find_map(|event| match index.decided(event, group)? {
        GroupChange::Generation { generation, .. } => Some((event.id, *generation)),
        _ => None,
    });
    let (since, generation) = settled?;
    if !matches!(before.kind.client(), Some(ClientEvent::Joined { generation: own, .. }) if *own == generation)
    {
        return None;
    }
    // A rolling deploy reaches this member some time after its step.
    let mut process =
        earlier.iter().rev().take_while(|it| it.node != stop.node || !it.kind.is_stop());
    if process.any(|event| is_deploy(index, group, event)) {
        return None;
    }
    // The moments at which the coordinator heard of this member.
    let mut own = None;
    for event in &events[since.0.min(before.id.0) as usize..after.id.0 as usize] {
        let disturbs = match index.decided(event, group) {
            Some(
                GroupChange::MemberJoined { client, .. }
                | GroupChange::MemberLeft { client, reason: RemovalReason::Left(_), .. },
            ) if *client == stop.node && event.id > since => {
                own = Some(event.at);
                false
            }
            Some(GroupChange::RebalanceStarted { .. }) => own != Some(event.at),
            Some(
                GroupChange::MemberJoined { .. }
                | GroupChange::MemberLeft { .. }
                | GroupChange::Loaded { .. },
            ) => true,
            // The logs of Apache Kafka do not show why a group rebalances.
            Some(GroupChange::Generation { .. }) => {
                index.history.setup.apache_kafka && event.id > since
            }
            _ => changes_group(index, group, event),
        };
        if disturbs {
            return None;
        }
    }
    Some((before, after))
}

/// True if the event changes the topics of the group, or the settings of a member.
fn changes_group(index: &Index<'_>, group: &str, event: &Event) -> bool {
    match &event.kind {
        EventKind::Partition { partition, change: PartitionChange::Created { .. } } => {
            index.topics_of(group).contains(&partition.topic.0)
        }
        EventKind::Cluster(ClusterEvent::TopicDeleted { topic }) => {
            index.topics_of(group).contains(topic)
        }
        _ => is_deploy(index, group, event),
    }
}

/// True for a step that gives members of the group other settings.
fn is_deploy(index: &Index<'_>, group: &str, event: &Event) -> bool {
    let Some(TrialEvent::Step { step, .. }) = event.kind.trial() else { return false };
    index.history.setup.groups.get(group).is_some_and(|it| it.reconfigured_by.contains(step))
}
