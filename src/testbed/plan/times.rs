//! The times in a plan, and how long its trial may take because of them.

use std::time::Duration;

use super::{Action, App, CommitEvery, End, Plan, ProducerPlan, Span, Start, Trigger};

/// The time that a trial has for everything without a time of its own. With Kafka's defaults a member may wait 305 s until
/// its group is complete, and several such waits may follow each other.
const TIME_TO_SETTLE: Duration = Duration::from_secs(3600);

/// The default of `run.idle-timeout`. `max.poll.interval.ms` and `metadata.max.age.ms` are five minutes, and kafka-python's
/// requests time out after 305 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(360);

/// The same in real time, where a person waits.
const IDLE_TIMEOUT_IN_REAL_TIME: Duration = Duration::from_secs(60);

impl Plan {
    /// Returns how long the trial waits for a real program while nothing makes progress.
    pub fn idle_timeout(&self) -> Duration {
        let default = if self.run.real_time { IDLE_TIMEOUT_IN_REAL_TIME } else { IDLE_TIMEOUT };
        self.run.idle_timeout.map_or(default, |timeout| timeout.0)
    }

    /// Returns the longest virtual time of the trial. Without `run.limit`, that is an hour more than the plan itself
    /// takes.
    pub fn limit(&self) -> Span {
        let spare = TIME_TO_SETTLE.saturating_add(self.run.idle_timeout.unwrap_or_default().0);
        self.run.limit.unwrap_or_else(|| Span(self.last_moment().saturating_add(spare)))
    }

    /// Returns the last moment that the plan names. By then every step is due, and every producer has sent its records.
    pub fn last_moment(&self) -> Duration {
        let end = match self.run.end {
            End::At(end) => end.0,
            End::Quiescent => Duration::ZERO,
        };
        let producers = self.producers.values().map(|it| starts(&it.start) + it.longest_load());
        let groups = self.groups.values().map(|group| starts(&group.start));
        let readers = self.readers.values().map(|reader| starts(&reader.start));
        let chaos = self.chaos.iter().map(|chaos| chaos.until.0 + chaos.lasts.max.0);
        let mut waits = Duration::ZERO;
        let mut steps = Duration::ZERO;
        for step in &self.steps {
            match &step.trigger {
                Trigger::At(at) => steps = steps.max(at.0),
                Trigger::After { wait, .. } => waits = waits.saturating_add(wait.0),
                Trigger::When { .. } => {}
            }
        }
        let moments = producers.chain(groups).chain(readers).chain(chaos);
        moments.fold(end.max(steps), Duration::max).saturating_add(waits)
    }

    /// Returns the longest time for which nothing new may come of the plan's programs and faults, although they go on. A
    /// consumer that has lost its progress first processes all records again.
    pub fn longest_pause(&self) -> Duration {
        let records: u64 = self.producers.values().map(|producer| producer.records).sum();
        let producers = self.producers.values().flat_map(|producer| {
            [Some(producer.every.max.0), producer.app.restart_after.map(|time| time.0)]
        });
        let groups = self.groups.values().map(|group| &group.app);
        let apps = groups.chain(self.readers.values().map(|reader| &reader.app));
        let faults = self.steps.iter().map(|step| match step.action {
            Action::Stall { lasts, .. } => Some(lasts.0),
            _ => step.action.end().map(|(lasts, _)| lasts.0),
        });
        let chaos = self.chaos.iter().map(|chaos| Some(chaos.every.max.0 + chaos.lasts.max.0));
        let pauses = apps.flat_map(|app| app.pauses(records));
        let all = producers.chain(pauses).chain(faults).chain(chaos);
        all.flatten().max().unwrap_or_default()
    }
}

impl ProducerPlan {
    /// Returns the time that it takes to send all records at its pace, if nothing is in its way.
    pub fn shortest_load(&self) -> Duration {
        times(self.every.min.0, self.records.saturating_sub(1))
    }

    fn longest_load(&self) -> Duration {
        times(self.every.max.0, self.records.saturating_sub(1))
    }
}

impl App {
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
