//! Counts what a check has tried against the space, and says what it has not.

use std::{ops::Range, time::Duration};

use retrial_harness::report::{self, Share};
use retrial_history::{EventId, ProgramEvent, TrialEvent};
use retrial_plan::{EventName, GIVES_UP_WITHIN, Span};
use retrial_types::SortedMap;
use retrial_verdicts::Trial;

use crate::faults::statuses;
use crate::options::Options;
use crate::rounds::Round;
use crate::space::{Fault, Length};
use crate::stage::Stage;

pub(crate) const OF_OTHER_SHARDS: &str = "the faults of other shards";

/// What a check has tried.
#[derive(Clone, Default, Debug)]
pub(crate) struct Coverage {
    pub points: Vec<String>,
    /// The faults that apply to the programs.
    pub faults: SortedMap<Fault, Share>,
    pub pairs: Share,
    pub random: usize,
    /// The single faults and pairs that could not be injected.
    pub missed: Vec<Round>,
    /// The long faults that were left out, because the same fault fails the check when it is short.
    pub implied: Vec<Fault>,
    /// What else was not tried, as noun phrases.
    pub gaps: Vec<String>,
}

impl Coverage {
    /// Notes what the input of a stage leaves out. `unpaced` says why it is not sent in rounds.
    pub fn add_input(&mut self, stage: &Stage, unpaced: Option<&str>) {
        self.gaps.extend(
            unpaced.map(|why| format!("other loads, each fault at each call of the last record, and fresh input after each fault ({why})")),
        );
        if !stage.unreached.is_empty() {
            self.gaps.push(format!(
                "fresh input in {} (too few keys belong there)",
                stage.unreached.join(", ")
            ));
        }
        if stage.plan.run.paced && stage.has_totals() {
            let records = crate::stage::RECORDS;
            self.gaps.push(format!("aborted records, a rewind, and a backlog of more than {records} (a total is not known for those)"));
        }
        if stage.has_totals() {
            let what = if stage.depends_on_unusual() { "outputs" } else { "totals" };
            self.gaps.push(format!("{what} after unusual records (their share is not known)"));
        }
        if stage.is_stateful() {
            self.gaps.push(
                "duplicate and rejected records (later outputs of their key are not known)".into(),
            );
        }
    }

    pub fn singles(&self) -> Share {
        let sum = |of: fn(&Share) -> usize| self.faults.values().map(of).sum();
        Share { planned: sum(|it| it.planned), tried: sum(|it| it.tried) }
    }

    fn untried(&self, options: &Options) -> Vec<String> {
        let missed =
            self.missed.iter().map(|round| format!("{}, which did not fire", round.describe()));
        let others = [
            (options.shard.count > 1, OF_OTHER_SHARDS),
            (!self.implied.is_empty(), "the longer forms of faults that have a finding"),
            (self.pairs.planned > options.pairs, "further pairs (--pairs)"),
            (true, "further timings and combinations (--for)"),
        ];
        self.gaps
            .iter()
            .cloned()
            .chain(missed)
            .chain(others.into_iter().filter(|it| it.0).map(|it| it.1.to_owned()))
            .collect()
    }

    pub fn report(&self, options: &Options) -> report::Coverage {
        report::Coverage {
            points: self.points.clone(),
            faults: self.singles(),
            pairs: self.pairs,
            random: self.random,
            untried: self.untried(options),
        }
    }
}

/// Returns what a round's first fault has not reached in these events of its trial, which begin with the fault.
pub(crate) fn untested(
    stage: &Stage,
    round: &Round,
    trial: &Trial,
    events: Range<EventId>,
) -> Option<String> {
    let fault = round.faults.first()?;
    let (began, point) = (trial.history.event(events.start).at, &fault.point);
    let later = trial.history.events.iter().skip(events.start.0 as usize);
    let mut later = later.take_while(|event| event.id < events.end);
    match fault.length {
        Length::Patience => {
            let gave_up = TrialEvent::Milestone { name: EventName::GaveUp };
            let end = later.find(|event| event.kind.trial() == Some(&gave_up))?;
            (Duration::from_nanos(end.at - began) >= GIVES_UP_WITHIN).then(|| {
                let (actor, limit) = (&point.kind.actor, Span(GIVES_UP_WITHIN));
                format!("what {actor} does when it gives up (it still had work after an outage of {limit})")
            })
        }
        Length::EachStatus => {
            let failed = later.filter(|event| {
                Some(&*event.node) == point.peer.as_deref()
                    && matches!(
                        event.kind.program(),
                        Some(ProgramEvent::Called { has_worked: false, .. })
                    )
            });
            let left = statuses(stage).iter().skip(failed.count()).map(u16::to_string);
            let left = Vec::from_iter(left).join(", ");
            (!left.is_empty())
                .then(|| format!("status {left} ({point}: too few requests in a row)"))
        }
        _ => None,
    }
}
