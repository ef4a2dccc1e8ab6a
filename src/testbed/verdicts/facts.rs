//! Measures facts: numbers that are counted at the end or when a step fired.

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, GroupChange, LogChange, Outcome, ProgramEvent,
    TrialEvent,
};
use retrial_model::{Assignment, END, Model, PartitionTimeline};
use retrial_plan::{FactKind, Plan, Reference, Span, Subject};
use retrial_types::{Offset, SortedSet, TopicPartition, node_id};

use crate::verdict::describe_hidden;

/// Returns the last event up to `wait` after the step with this id fired.
pub(super) fn moment(plan: &Plan, model: &Model<'_>, id: &str, wait: Span) -> Option<EventId> {
    let index = plan.steps.iter().position(|step| step.id.as_deref() == Some(id))?;
    let step = model.steps.iter().find(
        |event| matches!(event.kind.trial(), Some(TrialEvent::Step { step, .. }) if *step == index),
    )?;
    if wait == Span::default() {
        return Some(step.id);
    }
    let until = step.at + u64::try_from(wait.0.as_nanos()).unwrap_or(u64::MAX);
    model.event_at(until).map(|event| event.id)
}

/// The model at one moment.
struct Moment<'a> {
    model: &'a Model<'a>,
    /// The last event that counts.
    at: EventId,
    /// True at the end of a trial whose logs were read back.
    is_read_back: bool,
}

/// Returns the fact's value just after the event `upto`, or at the end. `Err` says why there is none.
pub(super) fn measure(
    model: &Model<'_>,
    fact: FactKind,
    subject: &str,
    name: Option<&str>,
    upto: Option<EventId>,
) -> Result<i64, String> {
    use FactKind::*;
    let moment = Moment {
        model,
        at: upto.unwrap_or(END),
        is_read_back: upto.is_none() && !model.logs.is_empty(),
    };
    let of = Reference::parse(subject).name;
    let (actor, partition) = of.split_once(' ').map_or((of, None), |(actor, it)| (actor, Some(it)));
    if let (Processed | LongestStall, Some(hidden)) = (fact, model.hidden_work(actor)) {
        return Err(describe_hidden(model.group_of(actor).unwrap_or(actor), hidden));
    }
    match fact {
        Partitions => moment.partitions(of),
        LogStart => Ok(moment.bounds(&partition_of(Some(of))?)?.0.0),
        LogEnd => Ok(moment.bounds(&partition_of(Some(of))?)?.1.0),
        Committed | Lag => moment.committed(fact, actor, &partition_of(partition)?),
        LongestStall => longest_stall(&moment, actor, partition),
        Unowned | Overlap | Moves => moment.ownership_changes(fact, actor, partition),
        Generation | IdleMembers | Owner | Owned => moment.of_assignment(fact, actor, partition),
        Records if moment.is_read_back => {
            let logs = model
                .logs
                .iter()
                .filter(|(partition, _)| Model::matches_partition(partition, subject));
            Ok(logs.map(|(_, log)| log.records.len() as i64).sum())
        }
        Records | Rebalances | Error | Acked | Delivered | Processed | Batches | Deduplicated
        | Retries | SentToFollower => {
            let all: u64 =
                model.classify(moment.at, |event| counted(event, fact, subject, name)).sum();
            Ok(i64::try_from(all).unwrap_or(i64::MAX))
        }
        Elections => Ok(moment.elections(subject)),
        Leader | Epoch | Isr | Hw => moment.of_partition(fact, &partition_of(Some(of))?),
        Leads => {
            Ok(moment.count_partitions(|it| it.leader_at(moment.at).is_some_and(|it| **it == *of)))
        }
        Replicas => Ok(moment.count_partitions(|it| {
            it.assigned.at(moment.at).into_iter().flatten().any(|it| **it == *of)
        })),
    }
}

fn partition_of(text: Option<&str>) -> Result<TopicPartition, String> {
    let partition = text.and_then(|text| TopicPartition::try_from(text.to_owned()).ok());
    partition.ok_or_else(|| "expected a partition, like orders-0".to_owned())
}

impl Moment<'_> {
    /// Returns the number of partitions that the controller has created for the topic, or that it has in the plan.
    fn partitions(&self, topic: &str) -> Result<i64, String> {
        let timelines = &self.model.partitions;
        let mut all = timelines.all().filter(|(it, _)| it.topic.as_str() == topic);
        if all.any(|(_, it)| it.assigned.at(self.at).is_some()) {
            let existing = timelines.existing(self.at).into_iter();
            return Ok(existing.filter(|(it, _)| it.topic.as_str() == topic).count() as i64);
        }
        let planned =
            self.model.history.setup.topics.get(topic).ok_or(format!("no topic {topic}"))?;
        Ok(i64::from(planned.partitions))
    }

    /// Counts the partitions for which this is true, without those of internal topics.
    fn count_partitions(&self, counts: impl Fn(&PartitionTimeline) -> bool) -> i64 {
        let existing = self.model.partitions.existing(self.at).into_iter();
        existing.filter(|(id, it)| !id.topic.as_str().starts_with("__") && counts(it)).count()
            as i64
    }

    /// Returns the start and the end of a log: as it was read back, or as its leaders reported them.
    fn bounds(&self, partition: &TopicPartition) -> Result<(Offset, Offset), String> {
        if self.is_read_back {
            let log = self.model.logs.get(partition);
            return log
                .map(|log| (log.start, log.end))
                .ok_or(format!("the log of {partition} was not read back"));
        }
        let log = self.model.partitions.at(partition, self.at);
        Ok((log.start_at(self.at), log.appended.at(self.at).copied().unwrap_or_default()))
    }

    /// Returns a group's last commit of a partition, or its lag.
    fn committed(
        &self,
        fact: FactKind,
        group: &str,
        partition: &TopicPartition,
    ) -> Result<i64, String> {
        let committed = match self.is_read_back {
            true => self.model.last_commit(group, partition),
            false => {
                let commits = self.model.groups.get(group).and_then(|it| it.commits.get(partition));
                commits.and_then(|it| it.at(self.at)).map(|commit| commit.offset)
            }
        };
        if fact == FactKind::Committed {
            return committed.map(|offset| offset.0).ok_or("nothing is committed".into());
        }
        let (start, end) = self.bounds(partition)?;
        Ok(end - committed.unwrap_or(start))
    }

    fn elections(&self, of: &str) -> i64 {
        let partitions =
            self.model.partitions.all().filter(|(it, _)| Model::matches_partition(it, of));
        let changes = partitions.flat_map(|(_, it)| it.leaders.until(self.at).windows(2));
        changes
            .filter(|pair| pair[1].1.leader.is_some() && pair[1].1.leader != pair[0].1.leader)
            .count() as i64
    }

    /// Returns what the controller last decided for a partition, or its leader's high watermark.
    fn of_partition(&self, fact: FactKind, id: &TopicPartition) -> Result<i64, String> {
        let partition = self.model.partitions.at(id, self.at);
        let elected = partition
            .leaders
            .at(self.at)
            .ok_or(format!("the controller reported nothing about {id}"))?;
        let leader = elected.leader.as_ref();
        Ok(match fact {
            FactKind::Leader => leader.and_then(|it| node_id(it)).map_or(-1, |id| i64::from(id.0)),
            FactKind::Epoch => i64::from(elected.epoch),
            FactKind::Isr => partition.isr.at(self.at).map_or(0, Vec::len) as i64,
            _ => {
                let log = leader.and_then(|leader| partition.logs.get(leader));
                log.and_then(|log| log.high_watermark.at(self.at)).map_or(0, |offset| offset.0)
            }
        })
    }

    /// Measures the last complete assignment of a group, or of a member's group.
    fn of_assignment(
        &self,
        fact: FactKind,
        of: &str,
        partition: Option<&str>,
    ) -> Result<i64, String> {
        let group = self.model.group_of(of).unwrap_or(of);
        let all = self.model.groups.get(group).map_or(&[][..], |it| it.assignments.until(self.at));
        let (_, Assignment { generation, members, owners, .. }) =
            all.iter().rfind(|(_, it)| it.is_complete).ok_or(format!("{group} never formed"))?;
        Ok(match fact {
            FactKind::Generation => i64::from(*generation),
            FactKind::Owned => owners.iter().filter(|(_, owner)| **owner == *of).count() as i64,
            FactKind::IdleMembers => {
                let busy: SortedSet<_> = owners.iter().map(|(_, owner)| owner).collect();
                members.iter().filter(|member| !busy.contains(member)).count() as i64
            }
            _ => {
                let partition = partition_of(partition)?;
                let Some((_, owner)) = owners.iter().find(|(it, _)| *it == partition) else {
                    return Ok(0);
                };
                let mut planned = self
                    .model
                    .history
                    .setup
                    .groups
                    .get(group)
                    .into_iter()
                    .flat_map(|it| &it.members);
                let place = planned.position(|member| member == owner);
                place.ok_or(format!("{owner} owns {partition}, and is not a member in the plan"))?
                    as i64
                    + 1
            }
        })
    }

    /// Measures `unowned`, `overlap` or `moves` of a group, or of one of its partitions.
    fn ownership_changes(
        &self,
        fact: FactKind,
        group: &str,
        only: Option<&str>,
    ) -> Result<i64, String> {
        let mut all = self.model.group(group).ownerships.until(self.at);
        all.retain(|partition, _| {
            only.is_none_or(|only| Model::matches_partition(partition, only))
        });
        let last = match self.at {
            END => self.model.last_event(),
            at => Some(self.model.history.event(at)),
        };
        let Some(last) = last.filter(|_| !all.is_empty()) else {
            return Err(format!("no member got a partition of {group}"));
        };
        let mut moves = 0;
        let mut unowned = 0;
        let mut overlap = 0;
        for ownerships in all.values() {
            // The latest end of an ownership so far.
            let mut until = 0;
            for [earlier, later] in ownerships.windows(2).map(|pair| [pair[0], pair[1]]) {
                until = earlier.ended.unwrap_or(last).at.max(until);
                moves += u64::from(earlier.began.node != later.began.node);
                unowned = later.began.at.saturating_sub(until).max(unowned);
                let shared = until.min(later.ended.unwrap_or(last).at);
                overlap = shared.saturating_sub(later.began.at).max(overlap);
            }
        }
        let value = match fact {
            FactKind::Unowned => unowned / 1_000_000,
            FactKind::Overlap => overlap / 1_000_000,
            _ => moves,
        };
        Ok(i64::try_from(value).unwrap_or(i64::MAX))
    }
}

/// Returns how much the event adds to the count.
fn counted(event: &Event, fact: FactKind, of: &str, name: Option<&str>) -> u64 {
    use EventKind::{Client, Group, Log, Program};
    let of_node = is_actor(&event.node, of);
    let it_is = match (fact, &event.kind) {
        (FactKind::Delivered, Program(ProgramEvent::Polled { records })) if of_node => {
            return records.len() as u64;
        }
        (FactKind::Records, Log { partition, change: LogChange::Appended { records, .. } })
            if Model::matches_partition(partition, of) =>
        {
            return u64::from(*records);
        }
        (
            FactKind::Rebalances,
            Group { group, change: GroupChange::Generation { members, .. } },
        ) => **group == *Reference::parse(of).name && !members.is_empty(),
        (FactKind::Error, _) => of_node && is_error(event, name),
        (FactKind::Acked, Program(ProgramEvent::SendEnded { outcome: Outcome::Ok, .. }))
        | (FactKind::Processed, Program(ProgramEvent::Processed { .. }))
        | (FactKind::SentToFollower, Client(ClientEvent::ReadsFrom { .. })) => of_node,
        (FactKind::Batches, Log { partition, change: LogChange::Appended { .. } })
        | (FactKind::Deduplicated, Log { partition, change: LogChange::Deduplicated { .. } }) => {
            Model::matches_partition(partition, of)
        }
        (FactKind::Retries, Client(ClientEvent::BatchRetried { error, .. })) => {
            of_node && name.is_none_or(|name| *error.name == *name)
        }
        _ => false,
    };
    u64::from(it_is)
}

/// Returns the longest time between two records that a group or member processed, in milliseconds.
fn longest_stall(moment: &Moment<'_>, actor: &str, only: Option<&str>) -> Result<i64, String> {
    let Moment { model, at, .. } = *moment;
    let seen = model.history.setup.groups.keys().flat_map(|it| model.consumption.seen_by(it));
    let seen =
        seen.filter(|it| only.is_none_or(|only| Model::matches_partition(it.partition, only)));
    let done = seen.flat_map(|it| &it.entry.processed).map(|done| model.history.event(*done));
    let own = done.filter(|event| event.id <= at && is_actor(&event.node, actor));
    let mut times: Vec<u64> = own.map(|event| event.at).collect();
    times.sort_unstable();
    let longest = times.windows(2).map(|pair| pair[1] - pair[0]).max();
    let longest = longest.ok_or(format!("{actor} processed fewer than two records"))?;
    Ok(i64::try_from(longest / 1_000_000).unwrap_or(i64::MAX))
}

/// True if the machine is that actor, or a member of that group.
fn is_actor(node: &str, of: &str) -> bool {
    let of = Reference::parse(of);
    of.as_machine() == Some(node)
        || node.split_once('/').is_some_and(|(group, _)| of.as_kind(Subject::Group) == Some(group))
}

/// True if the event is an error with this Java exception name, or a send that ended with it.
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
