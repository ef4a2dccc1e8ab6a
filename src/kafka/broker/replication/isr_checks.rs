//! Periodic work for replicated partitions: shrinking the ISRs that this broker leads, sending the changes to the
//! controller, and checkpointing high watermarks. It starts with the first replicated partition.

use crate::prelude::*;
use crate::{
    partition::partition::Partition,
    replication::alter_partition::AlterPartitionTask,
    storage::periodic::{LogUpkeep, PeriodicTask},
};

pub(crate) struct IsrChecks {
    upkeep: Arc<LogUpkeep>,
    /// `None` once the task has been spawned.
    alter_partition: Lock<Option<AlterPartitionTask>>,
    /// The earliest scheduled check.
    scheduled: Lock<Option<Instant>>,
}

impl IsrChecks {
    pub(crate) fn new(upkeep: Arc<LogUpkeep>, alter_partition: AlterPartitionTask) -> Self {
        IsrChecks {
            upkeep,
            alter_partition: Lock::new(Some(alter_partition)),
            scheduled: Lock::default(),
        }
    }

    /// Starts the tasks, if they have not started yet.
    pub(crate) fn start(&self) {
        let task = self.alter_partition.lock().take();
        if let Some(task) = task {
            self.upkeep.logs.context.tasks.spawn("alter-partition", Box::pin(task.run()));
            let interval =
                self.upkeep.logs.context.config.broker.replication.high_watermark_interval;
            let first = self.upkeep.logs.context.now() + interval;
            self.upkeep.schedule(first, PeriodicTask::CheckpointHighWatermarks);
        }
    }

    /// Schedules a check at the leader's next deadline, unless an earlier one is scheduled.
    pub(crate) fn schedule(self: &Arc<Self>, partition: &Partition) {
        let state = partition.lock();
        let next = state.leads().map_or(Instant::FAR_FUTURE, |_| state.replica.next_deadline());
        drop(state);
        let mut scheduled = self.scheduled.lock();
        if next < scheduled.unwrap_or(Instant::FAR_FUTURE) {
            *scheduled = Some(next);
            let checks = Arc::clone(self);
            self.upkeep.logs.context.timers.schedule(next, move || checks.check());
        }
    }

    /// Checks the ISRs of all partitions that this broker leads, with one timer for all of them.
    fn check(self: &Arc<Self>) {
        *self.scheduled.lock() = None;
        for partition in self.upkeep.logs.partitions.all() {
            let mut state = partition.lock();
            if state.replicas < 2 || state.leads().is_none() {
                continue;
            }
            let driven = state.drive(&partition, &[], |replica, context, effects| {
                replica.handle_deadline(context, effects);
            });
            drop(state);
            partition.act(driven);
            self.schedule(&partition);
        }
    }
}
