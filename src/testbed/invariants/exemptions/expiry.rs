//! Determines whether a broker may legitimately have expired records or producer state.

use retrial_history::{EventId, FaultKind, MachineEvent};
use retrial_model::Model;
use retrial_types::TopicPartition;

/// True if a clock was skewed before the event.
pub(crate) fn is_clock_skewed(model: &Model<'_>, event: EventId) -> bool {
    model.faults.iter().take_while(|fault| fault.id < event).any(|it| {
        matches!(it.kind.machine(), Some(MachineEvent::Fault { fault: FaultKind::MovedClock, .. }))
    })
}

/// True if the partition's leader may have expired the state of a producer that has been idle there for `idle`
/// nanoseconds.
pub fn may_forget_producer(model: &Model<'_>, partition: &TopicPartition, idle: u64) -> bool {
    // Half of the expiration time is enough, because expiry is based on record timestamps.
    model.is_compacted(partition)
        || model.partitions.was_recreated(partition)
        || u128::from(idle) >= model.history.setup.producer_id_expiration.as_nanos() / 2
        || model.has_fault(FaultKind::MovedClock)
}
