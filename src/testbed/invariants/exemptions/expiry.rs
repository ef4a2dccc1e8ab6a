//! Determines whether a broker may legitimately have expired records or producer state.

use retrial_history::EventId;
use retrial_model::Model;
use retrial_types::TopicPartition;

/// True if the partition's leader may have expired the state of a producer that has been idle there for `idle`
/// nanoseconds at the event.
pub fn may_forget_producer(
    model: &Model<'_>,
    partition: &TopicPartition,
    idle: u64,
    at: EventId,
) -> bool {
    // Half of the expiration time is enough, because expiry is based on record timestamps.
    let topic = model.history.setup.topics.get(&partition.topic.0);
    was_cleaned(model, partition, at)
        || topic.is_some_and(|it| it.has_chosen_timestamps)
        || model.partitions.is_recreated(partition, model.partitions.at(partition, at))
        || u128::from(idle) + model.clock_skew(partition, at).as_nanos()
            >= model.history.setup.producer_id_expiration.as_nanos() / 2
}

/// True if a replica of the partition was compacted before the event.
pub(super) fn was_cleaned(model: &Model<'_>, partition: &TopicPartition, before: EventId) -> bool {
    model
        .cleanings
        .iter()
        .any(|event| event.id < before && event.kind.partition() == Some(partition))
}
