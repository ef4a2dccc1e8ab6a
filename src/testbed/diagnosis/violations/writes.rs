//! Describes records that Kafka did not accept. One chain of events explains all with the same cause.

use retrial_guarantees::{AbortedUnasked, NeverSent, NotStarted, SendFailed};
use retrial_invariants::{Breaches, Violation};
use retrial_plan::Cause;
use rustc_hash::FxHashMap as HashMap;

use crate::case::Case;
use crate::causes::{
    each_given_up, why_given_up, why_never_sent, why_not_started, why_uncommitted,
};

pub(super) fn failed(
    case: &Case<'_>,
    producer: &str,
    all: &[SendFailed<'_>],
    breaches: &mut Breaches<Cause>,
) {
    each_given_up(case, producer, |record, given_up| {
        if all.binary_search_by_key(&given_up.event.id, |it| it.event.id).is_err() {
            return;
        }
        let reason = why_given_up(case, given_up);
        breaches.add(reason.cause, None, || {
            let error = given_up.error;
            let obstacle = given_up.said_obstacle(case, reason.cause);
            Violation::new(
                "rejected-write",
                format!("{record} was not acknowledged: {error}"),
                reason,
            )
            .because(given_up.sent, format!("{record} was sent"))
            .with(obstacle)
            .because(given_up.event.id, format!("{producer} abandoned the send with {error}"))
        });
    });
}

pub(super) fn never_sent(all: &[NeverSent<'_>], breaches: &mut Breaches<Cause>) {
    for &NeverSent { record, sent, end } in all {
        breaches.add(Cause::NeverSent, None, || {
            Violation::new(
                "rejected-write",
                format!("{record} never left the client"),
                why_never_sent(end),
            )
            .because(sent, format!("the program called send() for {record}"))
        });
    }
}

pub(super) fn aborted(
    case: &Case<'_>,
    producer: &str,
    all: &[AbortedUnasked<'_>],
    breaches: &mut Breaches<Cause>,
) {
    let mut rejected = HashMap::default();
    each_given_up(case, producer, |record, it| {
        _ = rejected.insert(record, why_given_up(case, it).cause)
    });
    for AbortedUnasked { transaction, records } in all {
        let reason = why_uncommitted(case, transaction, &rejected);
        for record in records {
            breaches.add(reason.cause, None, || {
                let what =
                    format!("{record} is in {}, which was not committed", transaction.name());
                Violation::new("rejected-write", what, reason.clone())
            });
        }
    }
}

pub(super) fn not_started(case: &Case<'_>, anomaly: &NotStarted<'_>) -> Violation {
    let NotStarted { event, error } = *anomaly;
    let what = format!("{} could not start sending: {error}", event.node);
    Violation::new("rejected-write", what, why_not_started(case, event, error))
}
