//! Paces the simulated producers of a serial run: one record at a time, each once the programs are done with the last.

use std::{sync::Arc, time::Duration};

use retrial_env::{Clock, Instant, Lock};
use retrial_model::Timelines;
use retrial_plan::{GroupPlan, Plan};

use super::Progress;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long the first record waits for all members to find their positions.
const STARTS_WITHIN: Duration = Duration::from_secs(90);
/// A member that starts at the end of its partitions finds all of them within this time of the first.
const HEAD_START: Duration = Duration::from_secs(3);
/// How long a record waits for the one before it to be received.
const ARRIVES_WITHIN: Duration = Duration::from_secs(10);
/// A program that never falls silent gets the next record after this many times [`Schedule::silence`].
const MAX_SILENCES: u32 = 8;

/// When the records of a serial run are sent.
pub struct Schedule {
    /// The producer and the number of each record.
    pub order: Vec<(String, u64)>,
    /// How long the programs run without input before the first record.
    pub delay: Duration,
    /// How long the programs must have written nothing before the next record. With zero, no record waits.
    pub silence: Duration,
    /// How long the trial goes on after the last record, for outputs that wait for a timer.
    pub tail: Duration,
}

impl Schedule {
    /// Returns the longest time that it can take.
    pub fn longest(&self) -> Duration {
        let each = ARRIVES_WITHIN + MAX_SILENCES * self.silence;
        STARTS_WITHIN + self.delay + each * self.order.len() as u32 + self.tail
    }
}

/// Tells each producer when to send which record.
pub(crate) struct Pacer {
    plan: Arc<Plan>,
    pub schedule: Schedule,
    progress: Arc<Progress>,
    /// The number of records that have had their turn.
    done: Lock<usize>,
}

impl Pacer {
    pub fn new(plan: &Arc<Plan>, schedule: Schedule, progress: &Arc<Progress>) -> Self {
        Pacer {
            plan: Arc::clone(plan),
            schedule,
            progress: Arc::clone(progress),
            done: Lock::default(),
        }
    }

    /// Waits for the producer's next turn, and returns the number of its record; `None` if it has sent all.
    pub(super) async fn begin_turn(&self, producer: &str, clock: &dyn Clock) -> Option<u64> {
        let done = *self.done.lock();
        let mut rest = self.schedule.order.iter().enumerate().skip(done);
        let (turn, (_, number)) = rest.find(|(_, it)| it.0 == producer)?;
        self.wait(clock, self.schedule.longest(), |_, _| *self.done.lock() == turn).await;
        if turn == 0 {
            let mut consumers = Vec::new();
            for group in self.plan.groups.values().filter(|group| group.is_program()) {
                for member in &group.members {
                    let additional = group
                        .additional_groups
                        .keys()
                        .map(|name| GroupPlan::client_in(member, name));
                    consumers.extend(additional.chain([member.clone()]));
                }
            }
            self.wait(clock, STARTS_WITHIN, |timelines, _| {
                consumers.iter().all(|name| {
                    timelines
                        .consumers
                        .get(&**name)
                        .is_some_and(|consumer| !consumer.positions.is_empty())
                })
            })
            .await;
        }
        if turn == 0 {
            clock.sleep_until(clock.now() + HEAD_START + self.schedule.delay).await;
        }
        let part = |turn: usize| self.plan.predecessors(&self.schedule.order[turn].0).count();
        if self.schedule.silence.is_zero() && turn > 0 && part(turn) > part(turn - 1) {
            let sent = clock.now();
            let is_silent = |timelines: &Timelines, now| {
                now >= timelines.work.last_output.max(sent) + HEAD_START
            };
            self.wait(clock, self.schedule.longest() / MAX_SILENCES, is_silent).await;
        }
        Some(*number)
    }

    /// Waits until the programs are done with the record that was sent to this topic at this time.
    pub(super) async fn end_turn(&self, topic: &String, sent: Instant, clock: &dyn Clock) {
        let Schedule { silence, .. } = &self.schedule;
        let is_read = self
            .plan
            .groups
            .values()
            .any(|group| group.is_program() && self.plan.inputs_of(group).contains(topic));
        if is_read && !silence.is_zero() {
            self.wait(clock, ARRIVES_WITHIN, |it, _| it.work.last_input >= sent).await;
            let is_silent =
                |it: &Timelines, now| now >= it.work.last_input.max(it.work.last_output) + *silence;
            self.wait(clock, MAX_SILENCES * *silence, is_silent).await;
        }
        *self.done.lock() += 1;
    }

    async fn wait(
        &self,
        clock: &dyn Clock,
        limit: Duration,
        is_over: impl Fn(&Timelines, Instant) -> bool,
    ) {
        let deadline = clock.now() + limit;
        while clock.now() < deadline && !self.progress.with_timelines(|it| is_over(it, clock.now()))
        {
            clock.sleep_until(clock.now() + POLL_INTERVAL).await;
        }
    }
}
