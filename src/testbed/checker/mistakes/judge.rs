//! Judges `protocol-kept`, and gives violations their mistake as a cause.

use retrial_history::FaultKind;
use retrial_plan::Cause;

use super::mistake::{Checked, may_have_losses};
use super::{
    answers, assignments, copies, fencing, loading, markers, members, reads, remains, stuck,
};
use crate::{Verdict, Violation, index::Index, survival};

/// Checks that brokers, coordinators and clients made no mistake.
pub(crate) fn protocol_kept(index: &Index<'_>) -> Verdict {
    if let Some(reason) = why_unknown(index) {
        return Verdict::Unknown { reason: reason.into(), is_open: false };
    }
    let checked = in_events(index);
    let at_end = index.stood_still.map(|_| &at_end(index).mistakes);
    let all = checked.mistakes.iter().chain(at_end.into_iter().flatten());
    // The later ones may follow from the first.
    let first = all.filter(|it| !it.is_excused(&checked.mistakes)).min_by_key(|mistake| mistake.at);
    let violations = Vec::from_iter(first.map(|mistake| mistake.violation.clone()));
    Verdict::of(index, checked.examined, violations, "nothing was written or read")
}

fn why_unknown(index: &Index<'_>) -> Option<&'static str> {
    let setup = &index.history.setup;
    if setup.has_past_bugs() {
        Some("a former behaviour of Kafka is switched on")
    } else if setup.apache_kafka || setup.has_programs {
        Some("real programs do not show all of their state")
    } else {
        None
    }
}

fn in_events<'i>(index: &'i Index<'_>) -> &'i Checked {
    index.mistakes.get_or_init(|| {
        let mut checked = Checked::default();
        if why_unknown(index).is_some() {
            // A missed marker shows in the logs alone.
            if !may_have_losses(index) {
                markers::check(index, &mut checked);
            }
            checked.mistakes.retain(|it| it.violation.cause == Cause::MarkerMissed);
            return checked;
        }
        answers::check(index, &mut checked);
        assignments::check(index, &mut checked);
        reads::check(index, &mut checked);
        if may_have_losses(index) {
            return checked;
        }
        copies::check(index, &mut checked);
        remains::of_locks(index, &mut checked);
        loading::check(index, &mut checked);
        members::check(index, &mut checked);
        let producers = index.history.setup.producers.keys();
        for violation in producers.filter_map(|it| stuck::stuck_producer(index, it)) {
            checked.add(None, violation);
        }
        fencing::check(index, &mut checked);
        markers::check(index, &mut checked);
        // Only a wrong clock makes retention come before its time.
        if index.incarnations.have_deletions() && !index.has_fault(FaultKind::MovedClock) {
            for early in survival::deleted_too_early(index, None) {
                checked.add(None, early);
            }
        }
        checked
    })
}

fn at_end<'i>(index: &'i Index<'_>) -> &'i Checked {
    index.remains.get_or_init(|| {
        let mut checked = Checked::default();
        if why_unknown(index).is_none() {
            remains::check(index, &mut checked);
        } else if !index.history.setup.has_past_bugs()
            && index.no_end().is_none()
            && !may_have_losses(index)
        {
            // A real producer that uses a sequence number twice shows on the wire and in the logs.
            for topic in index.history.setup.topics.keys() {
                remains::of_lost_records(index, topic, &mut checked);
            }
            checked.mistakes.retain(|it| it.violation.cause == Cause::TakenForDuplicate);
        }
        checked
    })
}

/// Gives a violation of `of` the first mistake that came before it and concerns it, as its cause.
pub(crate) fn or_mistake(index: &Index<'_>, of: &str, violation: Violation) -> Violation {
    let mistakes = in_events(index).mistakes.iter().chain(&at_end(index).mistakes);
    let related = mistakes.filter(|mistake| {
        (violation.why.is_empty()
            || violation.why.iter().any(|evidence| evidence.event >= mistake.at))
            && mistake.concerns(index, of, &violation)
    });
    let Some(first) = related.min_by_key(|mistake| mistake.at) else { return violation };
    let mut more = first.violation.why.clone();
    more.retain(|evidence| violation.why.iter().all(|known| known.event != evidence.event));
    Violation { cause: first.violation.cause, ..violation }.with(more)
}
