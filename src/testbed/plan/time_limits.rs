//! Time limits that are derived from the durations in a plan.

use std::time::Duration;

use super::{
    Action, App, CommitEvery, End, LoopStep, Plan, ProducerPlan, Span, SpanRange, Start, Trigger,
};

/// The allowance for everything whose duration the plan does not state. With Kafka's defaults a member may wait 305 s
/// for its group to form, and several such waits may follow each other.
const TIME_TO_SETTLE: Duration = Duration::from_secs(3600);

/// The default of `run.idle-timeout`. It exceeds `max.poll.interval.ms` and `metadata.max.age.ms` (five minutes each)
/// and kafka-python's request timeout (305 s).
const IDLE_TIMEOUT: Duration = Duration::from_secs(360);

impl Plan {
    /// Returns how long the trial waits for a real program while there is no progress.
    pub fn idle_timeout(&self) -> Duration {
        self.run
            .idle_timeout
            .map_or(IDLE_TIMEOUT, |timeout| timeout.0)
            .max(self.output_delay().saturating_mul(2))
    }

    /// Returns the trial's limit in virtual time: `run.limit`, or by default an hour more than the plan's own schedule.
    pub fn limit(&self) -> Span {
        let spare = TIME_TO_SETTLE.saturating_add(self.run.idle_timeout.unwrap_or_default().0);
        let spare = spare.saturating_add(times(crate::GIVES_UP_WITHIN, self.milestones() as u64));
        let spare = spare.saturating_add(times(self.output_delay(), 4 + self.milestones() as u64));
        let ends = self.steps.iter().filter_map(|step| step.action.end());
        let spare = ends.fold(spare, |spare, (lasts, _)| spare.saturating_add(lasts.0));
        self.run.limit.unwrap_or_else(|| Span(self.schedule_end().saturating_add(spare)))
    }

    /// Returns the end of the plan's schedule: the time by which every timed step is due and every producer has sent
    /// its records.
    pub fn schedule_end(&self) -> Duration {
        let end = match self.run.end {
            End::At(end) => end.0,
            End::Quiescent => Duration::ZERO,
        };
        let producers = self.producers.values().map(|it| starts(&it.start) + it.longest_load());
        let groups = self.groups.values().map(|group| starts(&group.start));
        let readers = self.readers.values().map(|reader| starts(&reader.start));
        let callers = self
            .callers
            .values()
            .map(|it| starts(&it.start).saturating_add(times(it.every.max.0, it.requests)));
        let chaos = self.chaos.iter().map(|chaos| chaos.window().1.0 + chaos.duration().max.0);
        let mut waits = Duration::ZERO;
        let mut steps = Duration::ZERO;
        for step in &self.steps {
            match &step.trigger {
                Trigger::At(at) => steps = steps.max(at.0),
                Trigger::After { wait, .. } => waits = waits.saturating_add(wait.0),
                Trigger::When { .. } | Trigger::On { .. } => {}
            }
        }
        let moments = producers.chain(groups).chain(readers).chain(callers).chain(chaos);
        moments.fold(end.max(steps), Duration::max).saturating_add(waits)
    }

    /// Returns the longest time for which the plan's applications and faults can legitimately show no progress. This
    /// includes a consumer that has lost its offsets and reprocesses all records.
    pub fn longest_pause(&self) -> Duration {
        let records: u64 = self.producers.values().map(|producer| producer.records).sum();
        let producers = self.producers.values().flat_map(|producer| {
            [Some(producer.interval().max.0), producer.app.restart_after.map(|time| time.0)]
        });
        let groups = self.groups.values().map(|group| &group.app);
        let apps = groups.chain(self.readers.values().map(|reader| &reader.app));
        let members = self.groups.values().flat_map(|group| &group.members);
        let grace_period =
            members.chain(self.producers.keys()).filter_map(|it| self.grace_period(it)).max();
        let faults = self.steps.iter().map(|step| match step.action {
            Action::Stall { lasts, .. }
            | Action::FailCalls { lasts, .. }
            | Action::DelayCommit { lasts, .. }
            | Action::FailLookups { lasts, .. } => Some(lasts.0),
            Action::Stop { .. } | Action::Deploy { .. } => grace_period,
            _ => step.action.end().map(|(lasts, _)| lasts.0),
        });
        let chaos = self.chaos.iter().map(|chaos| Some(chaos.every.max.0 + chaos.duration().max.0));
        let pauses = apps.flat_map(|app| app.pauses(records));
        let all = producers.chain(pauses).chain(faults).chain(chaos);
        all.flatten().max().unwrap_or_default()
    }
}

impl ProducerPlan {
    /// Returns the interval between sends.
    pub fn interval(&self) -> SpanRange {
        self.every.unwrap_or_default()
    }

    /// Returns the minimum time needed to send all records at the configured interval.
    pub fn shortest_load(&self) -> Duration {
        times(self.interval().min.0, self.records.saturating_sub(1))
    }

    fn longest_load(&self) -> Duration {
        times(self.interval().max.0, self.records.saturating_sub(1))
    }
}

impl App {
    /// Returns the step with which the loop commits, if it does so at an interval of time.
    pub fn timed_commit(&self) -> Option<LoopStep> {
        let is_commit = |step: &LoopStep| matches!(step, LoopStep::Commit | LoopStep::CommitAsync);
        let step = self.steps.iter().copied().find(is_commit);
        step.filter(|_| matches!(self.commit_every, Some(CommitEvery::Time(_))))
    }

    fn pauses(&self, records: u64) -> [Option<Duration>; 3] {
        let processes_all = times(self.process.max.0, records);
        let commits = match self.commit_every {
            Some(CommitEvery::Time(time)) => Some(time.0),
            _ => None,
        };
        [Some(processes_all), commits, self.restart_after.map(|time| time.0)]
    }
}

fn times(length: Duration, count: u64) -> Duration {
    length.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX))
}

fn starts(start: &Start) -> Duration {
    match start {
        Start::At(at) => at.0,
        Start::When { .. } | Start::ByStep => Duration::ZERO,
    }
}
