//! Corruption of logs on disk, and consumers that are blocked by it.

use retrial_history::{Event, LogChange, NodeName};
use retrial_types::{Offset, TopicPartition};

use crate::model::Model;

/// The error of a consumer whose next batch has a wrong checksum.
const CORRUPT: &str = "CorruptRecordException";

/// Returns the first corruption at or before the offset of a partition's log, on this machine if one is given.
pub fn damage_before<'a>(
    model: &Model<'a>,
    partition: &TopicPartition,
    offset: Offset,
    node: Option<&NodeName>,
) -> Option<&'a Event> {
    model.damages.iter().copied().find(|event| {
        matches!(event.kind.log(), Some((at, LogChange::Damaged { base, .. }))
            if at == partition && *base <= offset)
            && node.is_none_or(|node| event.node == *node)
    })
}

/// True if this event is a consumer's error on a corrupt batch.
pub fn is_stopped_by_damage(event: &Event) -> bool {
    event.kind.is_error(CORRUPT)
}
