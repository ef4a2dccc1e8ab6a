//! Tells when a trial stands still: its programs may be busy, but nothing new comes of it.
//!
//! New are a step, a partition, a record of a producer that is acknowledged for the first time, and an offset that a member
//! or a group had not reached before. A handler that fails on the same record again and again brings nothing new, and
//! neither does a program that cannot start.

use std::{sync::Arc, time::Duration};

use retrial_env::Instant;
use retrial_history::{
    Event, EventKind, GroupChange, MachineEvent, OffsetReach, Outcome, PartitionChange,
    ProgramEvent, TrialEvent,
};
use retrial_plan::Plan;
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::remainder;

/// Time in which a cluster answers clients again after its last change.
const SLACK: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Advance {
    /// Virtual time of the last event that was new, in nanoseconds.
    last: u64,
    /// The same without the start of a phase, and with the end of a fault.
    last_change: u64,
    /// The number of the last record that each producer's program has got into a log.
    acked: SortedMap<Arc<str>, u64>,
    /// How far each member has processed a partition, and each group has committed it.
    furthest: SortedMap<Arc<str>, SortedMap<TopicPartition, Offset>>,
}

impl Advance {
    pub(crate) fn of(plan: &Plan) -> Self {
        let acked = plan.producers.keys().map(|name| (name.as_str().into(), 0)).collect();
        Advance { acked, ..Advance::default() }
    }

    pub(crate) fn take(&mut self, event: &Event) {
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
                self.is_further(&event.node, partition, *offset + 1)
            }
            EventKind::Group { group, change: GroupChange::OffsetsCommitted { offsets, .. } } => {
                let mut is_new = false;
                for OffsetReach { partition, offset } in offsets {
                    is_new |= self.is_further(group, partition, *offset);
                }
                is_new
            }
            // The limit of deliveries bounds them.
            EventKind::Group { change: GroupChange::Settled { .. }, .. } => true,
            _ => false,
        };
        if is_new {
            self.last = event.at;
        }
        let is_phase = matches!(event.kind.trial(), Some(TrialEvent::Phase { .. }));
        let ends_fault = matches!(
            event.kind.machine(),
            Some(MachineEvent::Healed { .. } | MachineEvent::Resumed)
        );
        if (is_new && !is_phase) || ends_fault {
            self.last_change = event.at;
        }
    }

    /// Notes that the heal has ended a fault.
    pub(crate) fn healed(&mut self, now: Instant) {
        self.last_change = now.as_nanos();
    }

    /// Returns when something new last happened, or a fault ended.
    pub(crate) fn last_change(&self) -> Instant {
        Instant::from_nanos(self.last_change)
    }

    fn is_further(&mut self, who: &Arc<str>, partition: &TopicPartition, offset: Offset) -> bool {
        let own = self.furthest.entry(Arc::clone(who)).or_default();
        let furthest = own.entry(partition.clone()).or_default();
        let is_further = offset > *furthest;
        *furthest = offset.max(*furthest);
        is_further
    }

    pub(crate) fn last(&self) -> Instant {
        Instant::default() + Duration::from_nanos(self.last)
    }
}

/// How long a trial is given to bring something new.
pub(super) struct Patience {
    /// By then, everything that the plan has a time for has happened.
    scheduled: Instant,
    /// The longest pause of the plan's own programs and faults.
    pause: Duration,
    /// The longest time for which Kafka's settings may hold them up.
    wait: Duration,
}

impl Patience {
    pub(crate) fn of(plan: &Plan) -> Self {
        let members =
            plan.groups.iter().filter_map(|(name, group)| group.client_configs(name).ok());
        // A group may wait until the session of a member ends, and then until all others have joined. A member may learn
        // of a new topic as late as its metadata gets old.
        let groups = members.flatten().map(|member| {
            let rebalance = member.session_timeout + member.max_poll_interval;
            rebalance.max(member.common.metadata_max_age)
        });
        let producers = plan.producers.iter().filter_map(|(name, it)| it.client_config(name).ok());
        let sends = producers.map(|producer| producer.delivery_timeout.max(producer.max_block));
        let waits = groups.chain(sends).chain([remainder::patience(plan)]);
        Patience {
            scheduled: Instant::default() + plan.last_moment(),
            pause: plan.longest_pause() + SLACK,
            wait: waits.max().unwrap_or_default(),
        }
    }

    /// True if nothing new will come any more after `last`.
    pub(crate) fn is_over(&self, last: Instant, now: Instant) -> bool {
        now > last.max(self.scheduled) + self.pause + self.wait
    }

    /// True if `last` is so near that the next will come as well.
    pub(crate) fn is_fresh(&self, last: Instant, now: Instant) -> bool {
        now <= last + self.pause
    }
}
