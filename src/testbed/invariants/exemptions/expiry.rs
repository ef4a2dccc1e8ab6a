//! Determines whether a broker may legitimately have expired records or producer state.

use retrial_history::{EventId, LogChange};
use retrial_model::{Append, Model};
use retrial_plan::Exemption;
use retrial_types::TopicPartition;

/// Returns the exemption of a leader that has appended the `late` batch, although `fence` had a later epoch of its producer.
pub(crate) fn of_unfenced(
    model: &Model<'_>,
    partition: &TopicPartition,
    [fence, late]: [Append; 2],
) -> Option<Exemption> {
    if !may_expire(model, partition, [fence, late]) {
        None
    } else if model.history.setup.apache_kafka {
        Some(Exemption::NotObservable)
    } else {
        has_lost_state(model, partition, [fence, late]).then_some(Exemption::ProducerStateExpired)
    }
}

/// Returns the exemption of a leader that has appended a batch at the event `late`, although the previous batch of its producer
/// should have fenced it.
pub fn of_unfenced_append(
    model: &Model<'_>,
    partition: &TopicPartition,
    late: EventId,
) -> Option<Exemption> {
    let late = Append::of(model.history.event(late))?;
    let mut earlier =
        model.events_of_partition(partition, ..late.event).rev().filter_map(Append::of);
    let fence = earlier.find(|append| append.producer == late.producer)?;
    of_unfenced(model, partition, [fence, late])
}

/// True if the broker that appended `late` has lost the producer's state since it got `fence`, or never got that.
fn has_lost_state(
    model: &Model<'_>,
    partition: &TopicPartition,
    [fence, late]: [Append; 2],
) -> bool {
    let leader = &model.history.event(late.event).node;
    let lifetime = model.partitions.at(partition, late.event).created();
    let events = model.events_of_partition(partition, lifetime..late.event).rev();
    let mut changes =
        events.filter(|event| event.node == *leader).filter_map(|event| event.kind.log());
    let is_lost = changes.find_map(|(_, change)| match change {
        LogChange::ProducerExpired { producer_id } => {
            (*producer_id == late.producer).then_some(true)
        }
        // A snapshot is loaded without its expired producers.
        LogChange::ProducersRebuilt { producers, .. } => {
            producers.iter().all(|known| known.id != late.producer).then_some(true)
        }
        other => other.batch().filter(|batch| batch.base == fence.batch.base).map(|_| false),
    });
    is_lost.unwrap_or(true)
}

/// True if Kafka permits a leader to lack the producer's state by then. Otherwise its loss is a bug, and excuses nothing.
fn may_expire(model: &Model<'_>, partition: &TopicPartition, appends: [Append; 2]) -> bool {
    let [fence, late] = appends.map(|append| model.history.event(append.event));
    let topic = model.history.setup.topics.get(&partition.topic.0);
    // Half of the expiration time is enough, because expiry is based on record timestamps.
    was_cleaned(model, partition, late.id)
        || topic.is_some_and(|topic| topic.has_chosen_timestamps)
        || model.partitions.at(partition, late.id).created() > fence.id
        || u128::from(late.at - fence.at) + model.clock_skew(partition, late.id).as_nanos()
            >= model.history.setup.producer_id_expiration.as_nanos() / 2
}

/// True if a replica of the partition was compacted before the event.
pub(super) fn was_cleaned(model: &Model<'_>, partition: &TopicPartition, before: EventId) -> bool {
    model
        .cleanings
        .iter()
        .any(|event| event.id < before && event.kind.partition() == Some(partition))
}
