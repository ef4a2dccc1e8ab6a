//! Lists the acknowledged records that a group must do: all that were in its topics' logs when it began to read, or
//! later.
//!
//! A record that retention or an operator deletes before the group reads it is still owed: the group lost it. Not owed
//! are records that Kafka lost, which another guarantee reports, superseded values of a key on a compacted topic, and
//! records of transactions that were not committed.

use retrial_history::EventId;
use retrial_types::{Offset, TopicPartition};

use crate::compaction::{has_old_value, tombstone_removal};
use crate::timelines::Incarnation;
use crate::{model::Model, records::Acked};

/// A record that a group must do.
#[derive(Clone, Copy)]
#[allow(missing_docs)]
pub struct Owed<'i, 'a> {
    pub acked: &'i Acked<'a>,
    /// The deletion of the record, by retention or an operator.
    pub deleted: Option<EventId>,
}

/// Returns the records that the group must do.
pub fn to_group<'i, 'a>(
    model: &'i Model<'a>,
    group: &'i str,
) -> impl Iterator<Item = Owed<'i, 'a>> {
    in_topics(model, group).filter_map(move |acked| owed(model, group, acked))
}

/// Returns the acknowledged records of the group's topics. A reader has only the partitions that it assigned to itself,
/// from its first position on.
fn in_topics<'i, 'a>(model: &'i Model<'a>, group: &'i str) -> impl Iterator<Item = &'i Acked<'a>> {
    let topics = model.topics_of(group);
    let is_reader = model.history.setup.groups.get(group).is_some_and(|it| it.reader);
    let in_topics = model.acked.iter().filter(|acked| topics.contains(&acked.partition.topic.0));
    in_topics.filter(move |acked| {
        if !is_reader {
            return true;
        }
        let incarnation = model.incarnations.at(acked.partition, acked.event);
        let first = model.first_position(group, acked.partition, incarnation);
        first.is_some_and(|first| acked.offset >= first)
    })
}

/// Says how many records were deleted before the group began to read; `None` for none.
pub fn said_deleted_before(model: &Model<'_>, group: &str) -> Option<String> {
    // Most trials delete nothing and need no look at each record.
    if !model.incarnations.have_deletions() {
        return None;
    }
    let gone = in_topics(model, group).filter(|acked| {
        acked.offset >= Offset(0) && !model.is_superseded(acked) && !model.is_in_log(acked)
    });
    let deletions = gone.filter_map(|acked| {
        model.incarnations.at(acked.partition, acked.event).deletion_of(acked.offset)
    });
    let all = deletions.count();
    let owed = to_group(model, group).filter(|owed| owed.deleted.is_some()).count();
    match all - owed {
        0 => None,
        1 => Some(format!("1 record was deleted before {group} began")),
        count => Some(format!("{count} records were deleted before {group} began")),
    }
}

fn owed<'i, 'a>(model: &Model<'a>, group: &str, acked: &'i Acked<'a>) -> Option<Owed<'i, 'a>> {
    if model.is_superseded(acked) {
        return None;
    }
    if let Some(removed) = tombstone_removal(model, acked).filter(|_| !model.is_in_log(acked)) {
        // A group that never had the key misses nothing.
        let owed = Owed { acked, deleted: Some(removed) };
        return has_old_value(model, group, acked).then_some(owed);
    }
    if model.is_in_log(acked) {
        let counts = model.fates.counts(acked.partition, acked.offset);
        return counts.then_some(Owed { acked, deleted: None });
    }
    let incarnation = model.incarnations.at(acked.partition, acked.event);
    let deleted = incarnation.deletion_of(acked.offset)?;
    let began = beginning(model, group, acked.partition, incarnation)?;
    (acked.offset >= began).then_some(Owed { acked, deleted: Some(deleted) })
}

/// Returns the start of the log when the group first took up a position in the partition. A group that begins at the
/// end of the log passes over the records before it.
pub fn beginning(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
    incarnation: &Incarnation,
) -> Option<Offset> {
    let loads = model.share_loads.get(&(group, partition)).into_iter().flatten().copied();
    let first = model.positions_in(group, partition, incarnation).chain(loads).next()?;
    Some(incarnation.start_at(first.id))
}
