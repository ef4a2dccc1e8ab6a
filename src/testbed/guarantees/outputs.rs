//! The one family of guarantees on effects, for groups, callers and inputs, and for all of their outputs or one.

use retrial_history::{Deviation, OutputSetup, ProgramEvent, Treatment};
use retrial_model::Model;
use retrial_plan::Guarantee;

use crate::{
    anomalies::{Deviated, Measure},
    check::{Check, Status, Unknown},
    delivery, requests, work_order,
};

/// `processed-exactly-once`, `effect-exactly-once`: both [`delivery::at_least_once`] and [`delivery::at_most_once`].
pub(crate) fn check<'a>(
    model: &'a Model<'a>,
    guarantee: Guarantee,
    of: &'a str,
    output: Option<&'a str>,
) -> Option<Check<'a>> {
    use Guarantee::*;
    let measure = match guarantee {
        ProcessedAtLeastOnce | ProcessedAtMostOnce | ProcessedExactlyOnce => Measure::Processing,
        _ => Measure::Effects,
    };
    let is_caller = model.history.setup.callers.contains_key(of);
    let checked = |how| {
        let check = match (how, is_caller) {
            (Deviation::Shortfall, true) => requests::at_least_once(model, of, output),
            (Deviation::Shortfall, false) => delivery::at_least_once(model, of, measure, output),
            (Deviation::Excess, true) => requests::at_most_once(model, of, output),
            (Deviation::Excess, false) => delivery::at_most_once(model, of, measure, output),
            (Deviation::Stale, true) => requests::in_key_order(model, of, output),
            (Deviation::Stale, false) => work_order::effects_in_key_order(model, of, output),
            (Deviation::Unexpected, _) => Check::default(),
        };
        with_totals(model, check, of, output, how)
    };
    if output.is_some_and(|it| !model.history.setup.judged_outputs(of).contains(&it)) {
        return Some(Check::unknown(Unknown::NoSuchOutput(&model.history.setup)));
    }
    let kinds = Deviation::violating(guarantee);
    let check = kinds.iter().map(|how| checked(*how)).reduce(Check::and)?;
    // A question is all that stands between this verdict and "holds", so that its answer settles it.
    let mut questions = model.questions.iter().filter(|_| check.status() == Status::Holds);
    let owner = model.history.setup.main_group(of);
    let question =
        questions.find(|it| *it.of == *owner && kinds.iter().any(|how| it.concerns(*how, output)));
    let question = question.map(|it| Unknown::Asked(it));
    Some(check.or_unknown(question))
}

/// Adds what the comparison of numbers and final values has found at the end.
fn with_totals<'a>(
    model: &'a Model<'a>,
    mut check: Check<'a>,
    of: &'a str,
    output: Option<&'a str>,
    wanted: Deviation,
) -> Check<'a> {
    let Some(contract) = model.contract(of) else { return check };
    let is_caller = model.requests.callers.contains_key(of);
    let events = if is_caller { model.events_on(of, ..) } else { model.events_of_members(of, ..) };
    let found = events.filter_map(|event| match event.kind.program()? {
        ProgramEvent::Deviated { output: name, how, what }
            if *how == wanted && output.is_none_or(|it| *it == **name) =>
        {
            Some(Deviated { event, output: name, how: wanted, what })
        }
        _ => None,
    });
    let has_totals = contract.select(output).any(|it| {
        matches!(it.treatment, Treatment::Judged { has_totals: true, is_state, .. } if is_state || wanted != Deviation::Stale)
    });
    if has_totals {
        let accepted = model.requests.of(of).filter(|it| it.accepted.is_some()).count();
        let inputs = if is_caller { accepted } else { model.consumption.works(of).len() };
        check.checked = check.checked.max(inputs as u64);
        // A total does not show to which records it is due.
        check.covered = None;
    }
    // Such an output would be right without the records, so it is no evidence.
    let is_unchanged = |output: &OutputSetup| {
        matches!(output.treatment, Treatment::Judged { is_unchanged: true, .. })
    };
    if output.is_some() && contract.select(output).any(is_unchanged) {
        check.checked = 0;
    }
    let at_end = || Check::default().with_unfinished(model, of, found.collect());
    check.and(Check::at_end(model, at_end))
}
