//! Holds a record back until the programs have had the records that it follows.
//!
//! Kafka keeps no order between topics, so any order is legal, and no verdict depends on this. It makes the usual order usual,
//! so that a finding about another one names the fault that has caused it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use retrial_env::{Clock, Instant, Lock, WallTime};
use retrial_machines::Machines;
use retrial_plan::Plan;

use super::Progress;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a record waits for the receipt of the one before it. That outlasts the usual session timeout.
const ARRIVES_WITHIN: Duration = Duration::from_secs(60);
/// The programs are taken to be done with a record after this time without an output, or that long after its receipt.
const SILENCE: Duration = Duration::from_secs(1);
const DONE_WITHIN: Duration = Duration::from_secs(8);

/// What the producers of a plan with `follows` know of each other.
pub(super) struct Stories {
    plan: Arc<Plan>,
    progress: Arc<Progress>,
    /// By producer and number.
    made: Lock<BTreeMap<(Arc<str>, u64), Made>>,
}

/// When a record was made, and the time that it has.
type Made = (Instant, WallTime);

impl Stories {
    /// Returns `None` if no producer follows another.
    pub fn of(plan: &Arc<Plan>, progress: &Arc<Progress>) -> Option<Arc<Self>> {
        let (plan, progress) = (Arc::clone(plan), Arc::clone(progress));
        plan.has_followers().then(|| Arc::new(Stories { plan, progress, made: Lock::default() }))
    }

    /// Waits until a record is due, and returns its time. That leaves out the wait, so that a story stays within the window
    /// of a join.
    pub async fn wait(
        &self,
        producer: &Arc<str>,
        number: u64,
        machines: &Machines,
        clock: &dyn Clock,
    ) -> WallTime {
        let earlier = Vec::from_iter(
            self.plan.predecessors(producer).map(|name| (name.as_str().into(), number)),
        );
        // A step may be about to start a predecessor.
        let mut is_due = earlier.is_empty();
        while !is_due {
            clock.sleep_until(clock.now() + POLL_INTERVAL).await;
            is_due = earlier.iter().all(|record| self.is_past(record, machines, clock.now()));
        }
        let mut made = self.made.lock();
        let before = earlier.iter().find_map(|record| made.get(record));
        let latest = before.map_or(i64::MAX, |(_, time)| time.0 + SILENCE.as_millis() as i64);
        let time = WallTime(clock.wall_time().0.min(latest));
        made.insert((Arc::clone(producer), number), (clock.now(), time));
        time
    }

    fn is_committed(&self, record: &(Arc<str>, u64)) -> bool {
        self.progress.with_timelines(|timelines| {
            timelines.work.receipts.get(record).is_some_and(|(_, delivery)| {
                let commits = timelines
                    .groups
                    .values()
                    .filter_map(|group| group.last_committed(&delivery.partition));
                commits.map(|(_, offset)| offset).min() > Some(delivery.offset)
            })
        })
    }

    fn is_past(&self, record: &(Arc<str>, u64), machines: &Machines, now: Instant) -> bool {
        let Some((made, _)) = self.made.lock().get(record).copied() else {
            return !machines.is_up(&record.0);
        };
        if self.plan.rules_out_lag(&self.plan.producers[&*record.0].topic) {
            // Only a commit keeps a record from being delivered again. The silence begins once all faults have ended.
            return self.is_committed(record)
                || (self.progress.silence(now) >= ARRIVES_WITHIN && now >= made + ARRIVES_WITHIN);
        }
        now >= self.progress.with_timelines(|timelines| match timelines.work.receipts.get(record) {
            Some(&(receipt, _)) => {
                (receipt.max(timelines.work.last_output) + SILENCE).min(receipt + DONE_WITHIN)
            }
            None => made + ARRIVES_WITHIN,
        })
    }
}
