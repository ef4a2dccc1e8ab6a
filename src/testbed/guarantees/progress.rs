//! Guarantees about a group's committed offsets, and about its progress to the end of the log.

use retrial_history::{ClientEvent, Event, EventId, GroupChange, OUT_OF_RANGE, PositionReason};
use retrial_model::{Fate, LostCommit, Model, StoredRecord};
use retrial_plan::Exemption;
use retrial_types::{Offset, TopicPartition};

use crate::anomalies::{CommitLost, ForeignCommit, Lagging, Unsettled};
use crate::check::{Check, Exclusion, Unknown};
use crate::required::offset_of;

/// `positions-follow-commits`: each member starts at the group's last accepted commit, and only members commit.
///
/// *Examines* each position that a member gets from its coordinator or from `auto.offset.reset`. It must be the commit
/// that was in effect when the member joined, or one accepted since. It also examines each accepted commit, whose
/// client must be a member.
///
/// *Excludes* `application-seek`, `offset-out-of-range`, `commit-in-doubt` and `empty-group`.
///
/// *Does not check* positions after a log truncation, which are set according to KIP-320.
pub(crate) fn positions_follow_commits<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let mut check = Check::default();
    let mut foreign = Vec::new();
    for write in &model.group(group).offset_writes {
        let subject = if write.members.is_empty() {
            Err(Exclusion::at(Exemption::EmptyGroup, write.event.id))
        } else {
            Ok(write)
        };
        let write = check
            .examine(subject)
            .filter(|it| it.members.iter().all(|member| **member != *it.client));
        foreign.extend(write.map(|write| ForeignCommit { write }));
    }
    let of_group = model.positions.iter().filter(|((name, _), _)| *name == group);
    let mut positions: Vec<&Event> = of_group.flat_map(|(_, events)| events).copied().collect();
    positions.sort_by_key(|event| event.id);
    let mut lost = Vec::new();
    for event in positions {
        if let Some(ClientEvent::PositionSet { partition, offset, why }) = event.kind.client()
            && !matches!(why, PositionReason::LogTruncated | PositionReason::Unhandled)
        {
            lost.extend(
                check
                    .examine(missed_commit(model, group, event, (partition, *offset), *why))
                    .flatten(),
            );
        }
    }
    check.with(foreign).with(lost)
}

/// Returns the commit at which the member should have started, if it did not.
fn missed_commit<'a>(
    model: &'a Model<'a>,
    group: &'a str,
    position: &'a Event,
    (partition, offset): (&'a TopicPartition, Offset),
    why: PositionReason,
) -> Result<Option<CommitLost<'a>>, Exclusion> {
    let requested = model.joined_or_started(group, &position.node, position.id);
    let mut errors =
        model.group(group).errors.iter().filter(|it| (requested..position.id).contains(&it.id));
    if why == PositionReason::Seek {
        return Err(Exclusion::at(Exemption::ApplicationSeek, position.id));
    }
    if why.is_reset()
        && let Some(error) =
            errors.rfind(|error| error.node == position.node && error.kind.is_error(OUT_OF_RANGE))
    {
        return Err(Exclusion::at(Exemption::OffsetOutOfRange, error.id));
    }
    // The commits since the member could have fetched its offset, and the last one before that.
    let mut current: Vec<(EventId, Offset)> = Vec::new();
    for commit in model.accepted_commits(group, partition, position.id).rev() {
        current.push(commit);
        if commit.0 <= requested {
            break;
        }
    }
    let Some((accepted, last)) = current.first().copied() else { return Ok(None) };
    let is_right = match why {
        PositionReason::Committed => current.iter().any(|(_, upto)| *upto == offset),
        _ => current.iter().all(|(event, _)| *event > requested),
    };
    if is_right {
        return Ok(None);
    }
    if why == PositionReason::Committed
        && let Some(commit) = model.commit_in_doubt(group, (partition, offset), position.id)
    {
        return Err(Exclusion::at(Exemption::CommitInDoubt, commit));
    }
    Ok(Some(CommitLost {
        group,
        commit: (partition, last),
        accepted,
        found: (Some(offset), position),
    }))
}

/// Returns the accepted commits for a topic or partition that a coordinator did not load, or did not return at the end.
pub(crate) fn lost_commits<'a>(
    model: &'a Model<'a>,
    of: &str,
    check: &mut Check<'a>,
) -> Vec<CommitLost<'a>> {
    let mut lost: Vec<CommitLost<'_>> = Vec::new();
    let is_wanted = |partition: &_| Model::matches_partition(partition, of);
    for commit in model.commits_lost_at_end(is_wanted).chain(model.commits_lost_at_loads(is_wanted))
    {
        let LostCommit { group, partition, accepted: (accepted, last), found, in_doubt } = commit;
        let commit = (partition, last);
        if let Some(other) = in_doubt {
            check.exclude(Exclusion::at(Exemption::CommitInDoubt, other));
        } else if !lost.iter().any(|known| (known.accepted, known.commit) == (accepted, commit)) {
            lost.push(CommitLost { group, commit, accepted, found });
        }
    }
    lost
}

/// `lag-drains`: after all faults have ended, the group has committed every readable record of its topics.
///
/// *Examines* the final log of each partition that has had a record. For a group without a commit, its progress is the offset at which it
/// last started. For a share group it is the first record that is not accepted, rejected or archived. If the trial
/// stopped waiting for the group, any remaining lag makes the verdict unknown.
///
/// *Does not check* that the records were processed, or how long it took.
pub(crate) fn lag_drains<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    Check::at_end(model, || {
        if reads_alone(model, group) {
            return Check::unknown(Unknown::NoGroup);
        }
        let mut check = Check::default();
        let mut lagging = Vec::new();
        let topics = model.topics_of(group);
        for (partition, log) in model.logs.iter().filter(|(it, _)| topics.contains(&it.topic.0)) {
            check.checked += u64::from(log.end > Offset(0));
            let reached = reached(model, group, partition).unwrap_or_default();
            let mut left = log.between(reached, log.end).iter().map(|record| record.offset);
            let next = left.find(|offset| model.may_read(group, partition, *offset));
            lagging.extend(next.map(|next| Lagging { next: (partition, next), reached }));
        }
        check.with_unfinished(model, group, lagging)
    })
}

/// True if a real program has received records, and has neither joined its group nor committed anything.
fn reads_alone(model: &Model<'_>, group: &str) -> bool {
    use GroupChange::{MemberJoined, OffsetsCommitted};
    let mut decisions =
        model.group(group).coordinator_events.iter().filter_map(|event| event.kind.group());
    model.runs_programs(group)
        && model.consumption.group(group).is_some()
        && !decisions
            .any(|(_, change)| matches!(change, MemberJoined { .. } | OffsetsCommitted { .. }))
}

/// True if the record is in the final log, and the group would come to it if it went on.
pub(crate) fn waits_in_log(model: &Model<'_>, group: &str, record: &StoredRecord<'_>) -> bool {
    let (partition, offset) = record.place();
    record.fate == Fate::Present
        && reached(model, group, partition) <= Some(offset)
        && (model.shares.contains_key(group) || !model.has_passed(group, partition, offset))
}

fn reached(model: &Model<'_>, group: &str, partition: &TopicPartition) -> Option<Offset> {
    if model.shares.contains_key(group) {
        return model.share_start(group, partition);
    }
    model.last_commit(group, partition).or_else(|| {
        let start =
            model.positions_in(group, partition, model.partitions.last(partition)).last()?;
        offset_of(start)
    })
}

/// `group-settles`: after all faults have ended, the group is `Stable`, or has no members.
///
/// *Examines* the group's final state. *Does not check* that every partition has an owner: `lag-drains` shows that.
pub(crate) fn group_settles<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let mut check = Check::default();
    let Some((event, state)) = model.final_states.get(group).copied() else {
        return check.or_unknown(model.missing_final_state().map(Unknown::NoEnd));
    };
    check.checked = 1;
    match state {
        "Stable" | "Empty" | "Dead" => check,
        "Unknown" => Check::unknown(Unknown::RebalanceNotShown),
        _ => check.with_unfinished(model, group, vec![Unsettled { state, event }]),
    }
}

/// `keeps-working`: no real program stops working, even if another takes over.
///
/// *Examines* the programs whenever a step waits for `quiescent`. One has stopped working if, after `run.idle-timeout` without
/// a fault and without progress, it keeps exiting with an error, or runs and is not in its group, or has not gone on with one
/// of its partitions, or is a producer that has not exited. With `run.paced`, a producer need not exit, and a program
/// must not refuse all requests of a caller for that long. The verdict is unknown if the only sign is a total that lacks some
/// work, and the group commits no offsets.
///
/// *Does not check* a program that has exited without an error, or one with a thread that sleeps for longer than that timeout.
pub(crate) fn keeps_working<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let members = model.history.setup.groups.get(of).map_or(&[][..], |it| &it.members);
    let own = model.hangs.iter().filter(|(it, _)| *it.node == *of || members.contains(&it.node));
    let hung: Vec<_> = own.map(|&(event, how)| crate::anomalies::Hung { event, how }).collect();
    let mut check = Check::default();
    check.checked = model.quiescences + hung.len() as u64;
    check.with(hung)
}
