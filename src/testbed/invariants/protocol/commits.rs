//! Checks that a group's committed offset is the last one that a coordinator accepted, and that only members commit.
//!
//! The offset is checked whenever it is observable: when a coordinator loads it, when a member starts from it, and at
//! the end.

use retrial_history::{ClientEvent, Event, EventId, GroupChange, OUT_OF_RANGE, PositionReason};
use retrial_model::{A_MINUTE, Model, OffsetWrite};
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, TopicPartition};

use super::violation::{ProtocolViolation, ProtocolViolations};
use crate::violation::{Violation, at};

/// One partition of one group.
type Key<'a> = (&'a str, &'a TopicPartition);

/// Checks what coordinators load.
pub(super) fn of_loads(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for commit in
        model.commits_lost_at_loads(|_| true).iter().filter(|commit| commit.in_doubt.is_none())
    {
        let (offset, load) = commit.found;
        let coordinator = load.kind.group().map_or("its coordinator", |_| &load.node);
        let says = format!("{coordinator} loaded {}", format_offset(offset));
        lost(model, (commit.group, commit.partition), commit.accepted, (load.id, says), violations);
    }
}

/// Checks which clients commit, where members start, and the final committed offsets.
pub(super) fn at_end(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for group in model.history.setup.groups.keys() {
        for write in &model.group(group).offset_writes {
            of_committer(model, group, write, violations);
        }
    }
    for (key, positions) in &model.positions {
        for position in positions {
            of_position(model, *key, position, violations);
        }
    }
    for commit in model.commits_lost_at_end(|_| true).filter(|commit| commit.in_doubt.is_none()) {
        let (offset, end) = commit.found;
        let says = format!("{} is left", format_offset(offset));
        lost(model, (commit.group, commit.partition), commit.accepted, (end.id, says), violations)
            .since(commit.accepted.0);
    }
}

fn of_committer(
    model: &Model<'_>,
    group: &str,
    write: &OffsetWrite<'_>,
    violations: &mut ProtocolViolations,
) {
    let OffsetWrite { event, client, members } = *write;
    // A group without members accepts any client's commits, because tools and `assign()` need it.
    if members.is_empty() || members.iter().any(|member| **member == *client) {
        return;
    }
    // Committing these offsets in a transaction also publishes everything that the zombie wrote after its removal.
    let is_pending = matches!(event.kind.group(), Some((_, GroupChange::OffsetsPending { .. })));
    let removal = model.group_changes(group, ..event.id).rfind(|(_, change)| {
        matches!(change, GroupChange::MemberLeft { client: left, .. } if is_pending && **left == *client)
    });
    let what = format!("{group} accepted a commit of {client}, which is not a member");
    let violation = Violation::new("foreign-commit", what, Cause::UnfencedCommit)
        .because(event.id, format!("{} accepted it", event.node));
    // A real client may send the offsets of a transaction without its generation, as before KIP-447.
    violations
        .add(Some(group), violation)
        .since(removal.map_or(event.id, |(it, _)| it.id))
        .exempt_if_real(model, group);
}

fn of_position(
    model: &Model<'_>,
    key: Key<'_>,
    event: &Event,
    violations: &mut ProtocolViolations,
) {
    let Some(ClientEvent::PositionSet { offset, why, .. }) = event.kind.client() else { return };
    if *why != PositionReason::Committed && !why.is_reset() {
        return;
    }
    // The consumer fetched the committed offset after it got its partitions.
    let (group, partition) = key;
    let requested = model.joined_or_started(group, &event.node, event.id);
    let mut since = model.events_on(&event.node, requested..event.id);
    if why.is_reset() && since.any(|it| it.kind.is_error(OUT_OF_RANGE)) {
        return;
    }
    let accepted: Vec<_> = model.accepted_commits(group, partition, event.id).collect();
    let before = accepted.partition_point(|(commit, _)| *commit <= requested);
    let current = &accepted[before.saturating_sub(1)..];
    let Some(last) = current.last() else { return };
    let is_right = match why.is_reset() {
        true => before == 0,
        false => {
            current.iter().any(|(_, upto)| upto == offset)
                || model.commit_in_doubt(group, (partition, *offset), event.id).is_some()
        }
    };
    if !is_right {
        let says = format!("{} started at {offset} ({why})", event.node);
        lost(model, key, *last, (event.id, says), violations).exempt_if_real(model, group);
    }
}

fn format_offset(offset: Option<Offset>) -> String {
    offset.map_or_else(|| "none".into(), |offset| offset.to_string())
}

/// Reports a commit that was no longer in effect at `then`.
fn lost<'f>(
    model: &Model<'_>,
    (group, partition): Key<'_>,
    (since, last): (EventId, Offset),
    (then, says): (EventId, String),
    violations: &'f mut ProtocolViolations,
) -> &'f mut ProtocolViolation {
    let is_removed = model.offset_removal(group, partition, since..then).is_some();
    // A coordinator may execute an operator's request and die before reporting it. The operator retries for a minute.
    let accepted = model.history.event(since).at;
    let is_requested =
        model.offset_deletions(group).any(|step| step.id < then && step.at + A_MINUTE > accepted);
    let what = format!("{group} committed offset {last} of {partition}, but {says}");
    let violation = Violation::new("lost-commit", what, Cause::WrongCommittedOffset)
        .because(since, format!("{group}'s commit of offset {last} was accepted"))
        .because(then, says)
        .of([at(partition, last)]);
    violations
        .add(Some(group), violation)
        .exempt_if(is_removed || is_requested, Exemption::OffsetsRemoved)
        .exempt_if(model.last_move_of(group, then).is_some(), Exemption::OffsetsTopicGrown)
}
