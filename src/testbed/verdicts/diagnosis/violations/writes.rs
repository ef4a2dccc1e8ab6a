//! Describes records that Kafka did not accept. One chain of events explains all with the same cause.

use retrial_guarantees::{AbortedUnrequested, NeverAppended, NeverSent, NotStarted, SendFailed};
use retrial_invariants::{Evidence, GroupedViolations, Violation};
use retrial_plan::Cause;
use rustc_hash::FxHashMap as HashMap;

use crate::diagnosis::case::Case;
use crate::diagnosis::causes::{
    failed_sends, why_never_sent, why_not_started, why_send_failed, why_uncommitted,
};

pub(super) fn failed(
    case: &Case<'_>,
    producer: &str,
    all: &[SendFailed<'_>],
    grouped: &mut GroupedViolations<Cause>,
) {
    for failed_send in failed_sends(case, producer) {
        if all.binary_search_by_key(&failed_send.event.id, |it| it.event.id).is_err() {
            continue;
        }
        let reason = why_send_failed(case, &failed_send);
        grouped.add_unplaced(reason.cause, failed_send.record, || {
            let (record, error) = (failed_send.record, failed_send.error);
            let obstacle = failed_send.describe_obstacle(case, reason.cause);
            Violation::new(
                "rejected-write",
                format!("{record} was not acknowledged: {error}"),
                reason,
            )
            .because(failed_send.sent, format!("{record} was sent"))
            .with(obstacle)
            .because(failed_send.event.id, format!("{producer} abandoned the send with {error}"))
        });
    }
}

pub(super) fn never_appended(
    case: &Case<'_>,
    all: &[NeverAppended<'_>],
    grouped: &mut GroupedViolations<Cause>,
) {
    for &NeverAppended { record, event } in all {
        grouped.add_unplaced(Cause::AcksZero, record, || {
            let sent = case.sent(record).map(|it| Evidence::new(it, format!("{record} was sent")));
            let says = format!("{} took it for written, without a response", event.node);
            let what = format!("{record} was sent with acks=0, and no log has had it");
            Violation::new("rejected-write", what, Cause::AcksZero)
                .with(sent)
                .because(event.id, says)
        });
    }
}

pub(super) fn never_sent(all: &[NeverSent<'_>], grouped: &mut GroupedViolations<Cause>) {
    for &NeverSent { record, sent, end } in all {
        grouped.add_unplaced(Cause::NeverSent, record, || {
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
    all: &[AbortedUnrequested<'_>],
    grouped: &mut GroupedViolations<Cause>,
) {
    let rejected =
        failed_sends(case, producer).map(|it| (it.record, why_send_failed(case, &it).cause));
    let rejected: HashMap<_, _> = rejected.collect();
    for AbortedUnrequested { transaction, records } in all {
        let reason = why_uncommitted(case, transaction, &rejected);
        for record in records {
            grouped.add(reason.cause, None, || {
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
