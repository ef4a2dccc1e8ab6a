//! Records that compaction may remove: values that a later record of their key replaces, records of aborted
//! transactions, and tombstones after `delete.retention.ms`.

use std::time::Duration;

use retrial_history::{Event, EventId, LogChange};

use crate::{model::Model, records::Acked};

/// True if compaction may have removed the record.
pub fn may_remove(model: &Model<'_>, acked: &Acked<'_>) -> bool {
    model.is_superseded(acked)
        || tombstone_removal(model, acked).is_some()
        || is_cleaned_abort(model, acked)
}

/// True if the record's transaction may be aborted, and a compaction has covered its offset.
fn is_cleaned_abort(model: &Model<'_>, acked: &Acked<'_>) -> bool {
    model.transactions.may_be_aborted(acked.record)
        && model.cleanings.iter().any(|event| covers(event, acked))
}

/// If the record is a tombstone, returns the first compaction that could remove it. `delete.retention.ms` starts with
/// the first compaction that covers the tombstone.
pub fn tombstone_removal(model: &Model<'_>, acked: &Acked<'_>) -> Option<EventId> {
    let setup = &model.history.setup;
    let is_tombstone = setup.producers.get(&acked.record.producer)?.tombstones;
    let stays = setup.topics.get(&acked.partition.topic.0)?.tombstone_retention?;
    if !is_tombstone {
        return None;
    }
    let mut covering = model.cleanings.iter().filter(|event| covers(event, acked));
    let first = covering.next()?;
    let ends = Duration::from_nanos(first.at) + stays;
    covering.find(|event| Duration::from_nanos(event.at) >= ends).map(|event| event.id)
}

/// True if the event is a compaction that covered the record's offset.
pub fn covers(event: &Event, acked: &Acked<'_>) -> bool {
    matches!(event.kind.log(), Some((partition, LogChange::Cleaned { upto }))
if event.id > acked.event && partition == acked.partition && *upto > acked.offset)
}

/// True if the group has processed an earlier record with the same key, whose value it must now delete.
pub fn has_old_value(model: &Model<'_>, group: &str, tombstone: &Acked<'_>) -> bool {
    let Some(key) = model.key_of(tombstone.record) else { return false };
    model.acked.iter().any(|acked| {
        acked.partition == tombstone.partition
            && acked.offset < tombstone.offset
            && model.key_of(acked.record) == Some(key)
            && model
                .consumption
                .entry(group, acked.partition, acked.offset, Some(acked.record))
                .is_some_and(|entry| !entry.processed.is_empty())
    })
}
