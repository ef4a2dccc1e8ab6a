//! Detects a stalled trial: its programs may be busy, but they make no progress.
//!
//! Progress is a step that fires, a new partition, the first acknowledgement of a producer's record, or an offset that
//! a member or group had not reached before. A handler that keeps failing on the same record makes no progress, and
//! neither does a program that cannot start.

use std::{sync::Arc, time::Duration};

use retrial_env::Instant;
use retrial_history::{
    Event, EventKind, GroupChange, MachineEvent, Outcome, PartitionChange, PartitionOffset,
    ProgramEvent, TrialEvent,
};
use retrial_plan::Plan;
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::remainder;

/// The time that a cluster may need to serve clients again after its last change.
const SLACK: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Advance {
    /// The virtual time of the last progress, in nanoseconds.
    last: u64,
    /// Like `last`, but excluding phase changes and including the end of a fault.
    last_change: u64,
    /// The number of each producer's latest acknowledged record.
    acked: SortedMap<Arc<str>, u64>,
    /// How far each member has processed a partition, and each group has committed it.
    furthest: SortedMap<Arc<str>, SortedMap<TopicPartition, Offset>>,
}

impl Advance {
    pub(crate) fn of(plan: &Plan) -> Self {
        let acked = plan.producers.keys().map(|name| (name.as_str().into(), 0)).collect();
        Advance { acked, ..Advance::default() }
    }

    pub(crate) fn apply(&mut self, event: &Event) {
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

    /// Records that the heal phase has ended a fault.
    pub(crate) fn on_healed(&mut self, now: Instant) {
        self.last_change = now.as_nanos();
    }

    /// Returns the time of the last progress or of the last end of a fault.
    pub(crate) fn last_change(&self) -> Instant {
        Instant::from_nanos(self.last_change)
    }

    fn advance_to(&mut self, who: &Arc<str>, partition: &TopicPartition, offset: Offset) -> bool {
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

/// How long a trial may go without progress.
pub(super) struct StallTimeout {
    /// The last time at which the plan schedules anything.
    scheduled: Instant,
    /// The longest pause of the plan's own programs and faults.
    pause: Duration,
    /// The longest time for which Kafka's timeouts may block them.
    wait: Duration,
}

impl StallTimeout {
    pub(crate) fn of(plan: &Plan) -> Self {
        let members =
            plan.groups.iter().filter_map(|(name, group)| group.client_configs(name).ok());
        // A group may wait for a member's session to expire, and then for all others to rejoin. A member may not learn
        // of a new topic until its metadata expires.
        let groups = members.flatten().map(|member| {
            let rebalance = member.session_timeout + member.max_poll_interval;
            rebalance.max(member.common.metadata_max_age)
        });
        let producers = plan.producers.iter().filter_map(|(name, it)| it.client_config(name).ok());
        let sends = producers.map(|producer| producer.delivery_timeout.max(producer.max_block));
        let waits = groups.chain(sends).chain([remainder::transaction_wait(plan)]);
        StallTimeout {
            scheduled: Instant::default() + plan.schedule_end(),
            pause: plan.longest_pause() + SLACK,
            wait: waits.max().unwrap_or_default(),
        }
    }

    /// True if the trial has stalled, given that its last progress was at `last`.
    pub(crate) fn is_over(&self, last: Instant, now: Instant) -> bool {
        now > last.max(self.scheduled) + self.pause + self.wait
    }

    /// True if the progress at `last` is recent enough that more can be expected.
    pub(crate) fn is_fresh(&self, last: Instant, now: Instant) -> bool {
        now <= last + self.pause
    }
}
