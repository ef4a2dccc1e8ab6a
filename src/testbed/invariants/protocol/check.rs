//! Runs the checks, and then applies the exemptions that concern all of them.

use retrial_model::{END, Model};
use retrial_plan::{Cause, Exemption};

use super::violation::{ProtocolViolation, ProtocolViolations};
use super::{
    assignments, commits, copies, fencing, hangs, loading, markers, members, outcomes, reads,
    responses, shares, stuck, writes,
};
use crate::exemptions::{Losses, is_historical};
use crate::replicas::Replicas;

type Check = fn(&Model<'_>, &mut ProtocolViolations);

/// The checks of a broker's individual actions, which no loss of records exempts. They need the internal state of our
/// own brokers.
const OF_SINGLE_EVENTS: [Check; 3] = [responses::check, assignments::check, reads::committed_only];

/// The other checks that need this state: every high watermark, and all that coordinators load and decide.
const OF_BROKER_STATE: [Check; 8] = [
    reads::check,
    copies::check,
    shares::of_locks,
    loading::check,
    commits::of_loads,
    members::check,
    fencing::check,
    stuck::of_producers,
];

/// The checks that need only the logs, and so also apply to Apache Kafka.
const OF_LOGS: [Check; 2] = [markers::check, writes::check];

/// The protocol violations, including exempted ones.
pub(crate) struct Protocol {
    pub examined: u64,
    /// Violations that individual events show.
    pub in_events: Vec<ProtocolViolation>,
    /// Violations that the final state shows.
    pub at_end: Vec<ProtocolViolation>,
    pub hangs: Vec<ProtocolViolation>,
    /// One exemption for each check that did not run.
    pub skipped: Vec<Exemption>,
}

impl Protocol {
    pub(crate) fn of<'a>(model: &Model<'a>, replicas: &Replicas<'a>) -> Self {
        let [mut moments, mut events, mut end, mut stalls] = <[ProtocolViolations; 4]>::default();
        let mut skipped = Vec::new();
        OF_LOGS.iter().for_each(|check| check(model, &mut events));
        hangs::check(model, &mut stalls);
        writes::at_end(model, replicas, &mut end);
        if model.history.setup.apache_kafka {
            skipped =
                vec![Exemption::NotObservable; OF_SINGLE_EVENTS.len() + OF_BROKER_STATE.len()];
        } else {
            OF_SINGLE_EVENTS.iter().for_each(|check| check(model, &mut moments));
            OF_BROKER_STATE.iter().for_each(|check| check(model, &mut events));
            commits::at_end(model, &mut end);
            outcomes::check(model, &mut end);
            shares::at_end(model, &mut end);
            stuck::of_groups(model, &mut end);
            hangs::of_markers(model, &stalls, &mut end);
            hangs::of_decisions(model, replicas, &mut end);
        }
        let losses = Losses::of(model, replicas);
        let missed: Vec<ProtocolViolation> = events.of_kind(Cause::MarkerMissed).cloned().collect();
        let dated = events
            .all
            .iter_mut()
            .map(|found| (found.violation.why.last().map_or(END, |last| last.event), found));
        for (until, found) in
            dated.chain(end.all.iter_mut().chain(&mut stalls.all).map(|found| (END, found)))
        {
            let loss = losses.covering(found.group.as_deref(), &found.violation, until).next();
            let follows = missed.iter().any(|marker| found.may_follow_from_missed(marker));
            found.exempt_by(loss).exempt_if(follows, Exemption::MarkerMissed);
        }
        events.all.append(&mut moments.all);
        for found in [&mut events, &mut end, &mut stalls].into_iter().flat_map(|it| &mut it.all) {
            let applies = is_historical(&model.history.setup, found.violation.cause);
            found.exempt_if(applies, Exemption::HistoricalBug);
        }
        Protocol {
            examined: moments.examined + events.examined,
            in_events: events.all,
            at_end: end.all,
            hangs: stalls.all,
            skipped,
        }
    }
}
