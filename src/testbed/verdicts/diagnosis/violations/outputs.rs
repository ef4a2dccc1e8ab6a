//! Describes totals that differ from the serial run, and outputs that do not keep their key.

use retrial_guarantees::{Deviated, OutputsSplit};
use retrial_history::{Deviation, ProgramEvent};
use retrial_invariants::{Evidence, Reason, Violation};
use retrial_plan::Cause;

use crate::diagnosis::{case::Case, causes::why_acked_in_vain};

/// The differences of one output share a violation. No record is known to be behind them, so the evidence has only the
/// last write, unless Kafka lost a record of that output.
pub(super) fn deviated(case: &Case<'_>, group: &str, all: &[Deviated<'_>]) -> Vec<Violation> {
    let violations = all.chunk_by(|a, b| a.output == b.output).map(|same| {
        let Deviated { event, output, how, what } = same[0];
        let is_stale = case.events_on(&event.node, ..).any(|other| {
            matches!(
                other.kind.program(),
                Some(ProgramEvent::Deviated { how: Deviation::Stale, .. })
            ) && other.cause == event.cause
        });
        let (anomaly, cause) = match how {
            Deviation::Shortfall if is_stale => ("unseen", Cause::StaleValue),
            Deviation::Shortfall => ("unseen", Cause::TotalDiffers),
            Deviation::Excess => ("duplicate", Cause::TotalDiffers),
            Deviation::Stale => ("reordered", Cause::StaleValue),
            Deviation::Unexpected => ("unexpected", Cause::OutputDiffers),
        };
        let more = Some(same.len() - 1).filter(|it| *it > 0).map(|it| format!(", and {it} more"));
        let what =
            format!("{output} differs from the serial run: {what}{}", more.unwrap_or_default());
        let writes = case.events_of_members(group, ..).filter_map(|it| it.kind.output());
        let mut lost = writes
            .filter(|it| how == Deviation::Shortfall && *it.destination == *output)
            .filter_map(|it| why_acked_in_vain(case, it.record.as_ref()?));
        if let Some(Reason { cause, why }) = lost.find(|it| it.cause != Cause::Unexplained) {
            return Violation::new(anomaly, what, Reason::new(cause, why));
        }
        let write = event.cause.and_then(|it| {
            Some(Evidence::new(it, case.history.event(it).kind.output()?.to_string()))
        });
        let end = Evidence::new(event.id, format!("the trial ended, and {output} was compared"));
        Violation::new(anomaly, what, Reason::new(cause, write.into_iter().chain([end])))
    });
    violations.collect()
}

pub(super) fn split(group: &str, all: &[OutputsSplit<'_>]) -> Vec<Violation> {
    let OutputsSplit { key, outputs } = all[0];
    let [(one, _), (other, _)] = outputs;
    let (whose, key) =
        key.map_or(("one story".to_owned(), "that story"), |key| (format!("the key {key}"), key));
    let what = format!(
        "{group} sent the outputs of {whose} to {one} and to {other}, so they have no order"
    );
    let why = outputs.map(|(partition, event)| {
        Evidence::new(event, format!("an output of {key} went to {partition}"))
    });
    vec![Violation::new("reordered", what, Reason::new(Cause::KeyNotKept, why))]
}
