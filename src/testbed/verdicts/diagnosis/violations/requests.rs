//! Describes requests that were lost or repeated, and names the hop at which that happened.

use retrial_guarantees::{RequestLost, RequestOvertaken, RequestRepeated};
use retrial_history::{EffectSetup, EventId, ProgramEvent};
use retrial_invariants::{Evidence, Reason, Violation, ranges};
use retrial_model::{Request, Trace};
use retrial_plan::Cause;
use retrial_types::SortedMap;

use crate::diagnosis::case::Case;
use crate::diagnosis::causes::{evidence_of, why_not_logged};

/// The most ids of items that one violation lists.
const MAX_IDS: usize = 5;

/// The requests of one caller.
struct Chain<'i, 'a> {
    case: &'i Case<'a>,
    caller: &'i str,
    hops: &'a [EffectSetup],
    /// The number of hops on the way, and the one of the effects after them that is at fault.
    via: usize,
    last: usize,
}

pub(super) fn lost(case: &Case<'_>, caller: &str, all: &[RequestLost<'_>]) -> Vec<Violation> {
    let chain = Chain::new(case, caller, all[0].hop);
    let grouped = group(all.iter().map(|it| (it.request, chain.why_lost(it.request))));
    // An earlier hop may still have the last requests, as a replication slot has for a reader that has failed.
    let is_lost = |request: &&Request| all.iter().any(|lost| lost.request.number == request.number);
    let accepted = case.requests.of(caller).filter(|request| request.accepted.is_some());
    let has_stopped =
        all.len() > 1 && accepted.skip_while(|own| !is_lost(own)).all(|own| is_lost(&own));
    let violations = grouped.map(|(hop, requests, reason)| {
        if reason.cause == Cause::FailedInPart {
            let missing = &chain.hops[hop].name;
            let what = format!("{requests} failed, and took effect except at {missing}");
            return Violation::new("unseen", what, reason);
        }
        let before = hop
            .min(chain.via)
            .checked_sub(1)
            .map(|before| format!(" reached {}, but", chain.hops[before].name));
        let doubt = match has_stopped && (hop, reason.cause) == (chain.last, Cause::LostBetweenHops)
        {
            true => ". No later one did, so they may be waiting for a program that has stopped",
            false => "",
        };
        let what = format!(
            "accepted {requests}{} never reached {}{doubt}",
            before.unwrap_or_default(),
            chain.hops[hop].name
        );
        Violation::new("unseen", what, reason)
    });
    violations.collect()
}

pub(super) fn repeated(
    case: &Case<'_>,
    caller: &str,
    all: &[RequestRepeated<'_>],
) -> Vec<Violation> {
    let chain = Chain::new(case, caller, all[0].hop);
    let grouped = group(all.iter().map(|it| (it.request, chain.why_repeated(it.request))));
    let last = &chain.hops[chain.last].name;
    let violations = grouped.map(|(_, requests, reason)| {
        Violation::new("duplicate", format!("{requests} reached {last} twice"), reason)
    });
    violations.collect()
}

pub(super) fn overtaken(all: &[RequestOvertaken<'_>]) -> Vec<Violation> {
    let RequestOvertaken { key, late, overtaking } = all[0];
    let same = key.map_or("in the same story".to_owned(), |key| format!("with the same key {key}"));
    let what = format!(
        "{} took effect after {}, which came later {same}",
        names(&[late.0]),
        names(&[overtaking.0])
    );
    let why = [overtaking, late].map(|(it, event)| {
        Evidence::new(event, format!("the record of {} was sent", names(&[it])))
    });
    vec![Violation::new("reordered", what, Reason::new(Cause::ReorderedBetweenHops, why))]
}

/// Groups requests by hop and cause. Returns each hop with the names of its requests, and the first request's reason.
fn group<'r>(
    all: impl Iterator<Item = (&'r Request, (usize, Reason))>,
) -> impl Iterator<Item = (usize, String, Reason)> {
    let mut groups = SortedMap::new();
    for (request, (hop, reason)) in all {
        let (requests, _) = groups.entry((hop, reason.cause)).or_insert((Vec::new(), reason));
        requests.push(request);
    }
    groups.into_iter().map(|((hop, _), (requests, reason))| (hop, names(&requests), reason))
}

/// Returns `requests 3..5`, or for the items of an input `items order-3, order-4`.
fn names(requests: &[&Request]) -> String {
    let plural = if requests.len() == 1 { "" } else { "s" };
    let ids: Vec<&str> = requests.iter().filter_map(|it| it.id.as_deref()).take(MAX_IDS).collect();
    match requests.len() - ids.len() {
        0 => format!("item{plural} {}", ids.join(", ")),
        more if !ids.is_empty() => format!("items {} and {more} more", ids.join(", ")),
        _ => format!("request{plural} {}", ranges(requests.iter().map(|it| it.number as i64))),
    }
}

impl<'i, 'a> Chain<'i, 'a> {
    fn new(case: &'i Case<'a>, caller: &'i str, last: usize) -> Self {
        let via = case.requests.callers[caller].effects.start;
        Chain { case, caller, hops: &case.history.setup.callers[caller], via, last }
    }

    /// Returns the hop that follows this one, or the first.
    fn after(&self, hop: Option<usize>) -> usize {
        Some(hop.map_or(0, |it| it + 1)).filter(|it| *it < self.via).unwrap_or(self.last)
    }

    /// Returns the first hop that a lost request did not pass, and why.
    fn why_lost(&self, request: &Request) -> (usize, Reason) {
        // A row on the way may be deleted once it has been passed on.
        let has_passed = |trace: &&Trace| {
            trace.hop < self.via
                && (trace.copies > 0 || self.removal(trace) == Some(Cause::RowDeleted))
        };
        let passed = request.traces.iter().filter(has_passed).max_by_key(|trace| trace.hop);
        let hop = self.after(passed.map(|trace| trace.hop));
        let Some(accepted) = request.accepted else {
            let sent = request.attempts.iter();
            let sent = sent.map(|it| Evidence::new(*it, format!("{} was sent", names(&[request]))));
            let effects = request.traces.iter().filter(|it| it.hop >= self.via && it.copies > 0);
            let why = sent.chain(effects.map(|trace| self.describe(request, trace)));
            return (self.last, Reason::new(Cause::FailedInPart, why));
        };
        let mut why = vec![Evidence::new(accepted, format!("{} was accepted", names(&[request])))];
        why.extend(passed.map(|trace| self.describe(request, trace)));
        let tried = request.traces.iter().rfind(|trace| trace.hop == hop);
        why.extend(tried.map(|trace| self.describe(request, trace)));
        let cause = match tried {
            Some(trace @ Trace { withdrawn: Some(withdrawn), .. }) => {
                let history = self.case.history;
                let removed = history.event(*withdrawn).cause.map(|event| history.event(event));
                why.extend(removed.map(|event| {
                    Evidence::new(event.id, format!("{} no longer had the row", event.node))
                }));
                self.removal(trace).unwrap_or(Cause::RowDeleted)
            }
            _ => match tried.and_then(|trace| why_not_logged(self.case, trace.output.as_ref()?)) {
                Some(reason) => {
                    why.extend(reason.why);
                    match reason.cause {
                        // The request was stored, and it is not known whether the program has given it up.
                        Cause::DeliveryNotChecked if passed.is_some() => Cause::LostBetweenHops,
                        cause => cause,
                    }
                }
                None => {
                    let sent = request.attempts.first().copied().unwrap_or(accepted);
                    why.extend(self.stop_at(hop, |machine| match passed {
                        Some(trace) => self.case.stop_around(machine, trace.event),
                        None => self.case.stop_after(machine, sent),
                    }));
                    let other = passed.or(request.traces.iter().rfind(|trace| trace.copies > 0));
                    why.extend(other.map(|trace| self.describe(request, trace)));
                    other.map_or(Cause::AcceptedTooEarly, |_| Cause::LostBetweenHops)
                }
            },
        };
        (hop, Reason::new(cause, why))
    }

    /// Returns the hop from which on a repeated request exists twice, and why.
    fn why_repeated(&self, request: &Request) -> (usize, Reason) {
        let seen = |hop: usize| {
            let traces = request.traces.iter().filter(move |trace| trace.hop == hop);
            traces.map(|trace| trace.copies + usize::from(trace.withdrawn.is_some())).sum::<usize>()
        };
        let last = self.last;
        let hop = self.after((0..self.via).rfind(|hop| seen(*hop) < 2));
        let shown = [hop, last]
            .into_iter()
            .flat_map(|hop| request.traces.iter().filter(move |trace| trace.hop == hop).take(2));
        let mut why: Vec<_> = shown.map(|trace| self.describe(request, trace)).collect();
        let first = why[0].event;
        // A retry cannot be the cause of effects that all came before it.
        let retry = request
            .attempts
            .get(1)
            .filter(|retry| hop == self.after(None) && why.iter().any(|it| it.event > **retry));
        let cause = match retry {
            Some(retry) => {
                why.push(Evidence::new(*retry, format!("{} sent it again", self.caller)));
                Cause::RequestRetried
            }
            None => {
                let second = why.get(1).map(|it| it.event);
                let stop = self.stop_at(hop, |machine| self.case.stop_after(machine, first));
                why.extend(stop.filter(|stop| Some(stop.event) < second));
                Cause::RepeatedBetweenHops
            }
        };
        (hop, Reason::new(cause, why))
    }

    /// Returns why the row of a trace is gone, if it is.
    fn removal(&self, trace: &Trace) -> Option<Cause> {
        match self.case.history.event(trace.withdrawn?).kind.program()? {
            ProgramEvent::Withdrawn { is_lost: true, .. } => Some(Cause::LostByDatabase),
            _ => Some(Cause::RowDeleted),
        }
    }

    fn describe(&self, request: &Request, trace: &Trace) -> Evidence {
        let Trace { by, hop, event, .. } = trace;
        Evidence::new(
            *event,
            format!("{by} passed {} on to {}", names(&[request]), self.hops[*hop].name),
        )
    }

    /// Returns the earliest stop that `find` gives for a machine that has had this hop's effect for any request.
    fn stop_at(&self, hop: usize, find: impl Fn(&str) -> Option<EventId>) -> Option<Evidence> {
        let traces = self.case.requests.of(self.caller).flat_map(|request| &request.traces);
        let machines = traces.filter(|trace| trace.hop == hop).map(|trace| &trace.by);
        let stop = machines.filter_map(|machine| find(machine)).min()?;
        Some(evidence_of(self.case, self.case.history.event(stop)))
    }
}
