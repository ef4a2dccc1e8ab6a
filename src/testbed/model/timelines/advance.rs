//! When a trial last made progress.
//!
//! Progress is a step that fires, a new partition, the first acknowledgement of a producer's record, or an offset that
//! a member or group had not reached before. A handler that keeps failing on the same record makes no progress, and
//! neither does a program that cannot start.

use std::sync::Arc;

use retrial_env::Instant;
use retrial_history::{
    Event, EventKind, GroupChange, MachineEvent, Outcome, PartitionChange, PartitionOffset,
    ProgramEvent, Setup, TrialEvent,
};
use retrial_types::{Offset, SortedMap, TopicPartition};

/// How far a trial has come.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Advance {
    /// The time of the last progress.
    pub last: Instant,
    /// Like `last`, but excluding phase changes and including the end of a fault.
    pub last_change: Instant,
    /// When a coordinator last loaded a group. That is no progress, but it restarts the session timeout of each member.
    pub last_group_load: Instant,
    /// The number of each producer's latest acknowledged record.
    acked: SortedMap<Arc<str>, u64>,
    /// How far each member has processed a partition, and each group has committed it.
    furthest: SortedMap<Arc<str>, SortedMap<TopicPartition, Offset>>,
}

impl Advance {
    pub(super) fn new(setup: &Setup) -> Self {
        // A member sends its outputs under new numbers when it repeats its work.
        let is_member = |name| setup.groups.values().any(|group| group.members.contains(name));
        let producers = setup.producers.keys().filter(|name| !is_member(name));
        Advance { acked: producers.map(|name| (name.clone(), 0)).collect(), ..Advance::default() }
    }

    pub(super) fn apply(&mut self, event: &Event) {
        let is_new = match &event.kind {
            EventKind::Trial(TrialEvent::Phase { .. } | TrialEvent::Step { .. })
            | EventKind::Partition { change: PartitionChange::Created { .. }, .. } => true,
            EventKind::Program(ProgramEvent::SendEnded {
                record, outcome: Outcome::Ok, ..
            }) => {
                let acked = self.acked.get_mut(&record.producer);
                acked.is_some_and(|last| {
                    std::mem::replace(last, record.number.max(*last)) < record.number
                })
            }
            EventKind::Program(ProgramEvent::Processed { partition, offset, .. }) => {
                self.advance_to(&event.node, partition, *offset + 1)
            }
            EventKind::Group { group, change: GroupChange::OffsetsCommitted { offsets, .. } } => {
                let mut is_new = false;
                for PartitionOffset { partition, offset } in offsets {
                    is_new |= self.advance_to(group, partition, *offset);
                }
                is_new
            }
            // The delivery count limit bounds these events.
            EventKind::Group { change: GroupChange::Settled { .. }, .. } => true,
            EventKind::Group { change: GroupChange::Loaded { .. }, .. } => {
                self.last_group_load = Instant::from_nanos(event.at);
                false
            }
            _ => false,
        };
        if is_new {
            self.last = Instant::from_nanos(event.at);
        }
        let is_phase = matches!(event.kind.trial(), Some(TrialEvent::Phase { .. }));
        let ends_fault = matches!(
            event.kind.machine(),
            Some(MachineEvent::Healed { .. } | MachineEvent::Resumed)
        );
        if (is_new && !is_phase) || ends_fault {
            self.last_change = Instant::from_nanos(event.at);
        }
    }

    fn advance_to(&mut self, who: &Arc<str>, partition: &TopicPartition, offset: Offset) -> bool {
        let own = self.furthest.entry(Arc::clone(who)).or_default();
        let furthest = own.entry(partition.clone()).or_default();
        let is_further = offset > *furthest;
        *furthest = offset.max(*furthest);
        is_further
    }
}
