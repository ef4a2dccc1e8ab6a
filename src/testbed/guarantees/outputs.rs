//! The one family of guarantees on effects, for groups, callers and inputs, and for all of their outputs or one.

use retrial_history::{Deviation, ProgramEvent, Standing};
use retrial_model::Model;
use retrial_plan::Guarantee;

use crate::{
    anomalies::{Deviated, Measure},
    check::{Check, Unknown},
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
        };
        with_totals(model, check, of, output, how)
    };
    if output.is_some_and(|it| !model.history.setup.judged_outputs(of).contains(&it)) {
        return Some(Check::unknown(Unknown::NoSuchOutput(&model.history.setup)));
    }
    Some(match guarantee {
        ProcessedAtLeastOnce | EffectAtLeastOnce => checked(Deviation::Shortfall),
        ProcessedAtMostOnce | EffectAtMostOnce => checked(Deviation::Excess),
        ProcessedExactlyOnce | EffectExactlyOnce => {
            checked(Deviation::Shortfall).and(checked(Deviation::Excess))
        }
        EffectsInKeyOrder => checked(Deviation::Stale),
        _ => return None,
    })
}

/// Adds what the comparison with the baseline has found at the end. An output that cannot be judged may hide any anomaly.
fn with_totals<'a>(
    model: &'a Model<'a>,
    mut check: Check<'a>,
    group: &'a str,
    output: Option<&'a str>,
    wanted: Deviation,
) -> Check<'a> {
    let Some(baseline) = model.baseline(group) else { return check };
    let found =
        model.events_of_members(group, ..).filter_map(|event| match event.kind.program()? {
            ProgramEvent::Deviated { output: name, how, what }
                if *how == wanted && output.is_none_or(|it| *it == **name) =>
            {
                Some(Deviated { event, output: name, how: wanted, what })
            }
            _ => None,
        });
    let totals = baseline.select(output).filter(|it| {
        matches!(it.standing, Standing::Judged { has_totals: true, is_state, .. } if is_state || wanted != Deviation::Stale)
    });
    if totals.count() > 0 {
        check.checked = check.checked.max(model.consumption.works(group).len() as u64);
    }
    let check = check.or_unknown(baseline.not_judged(output).map(|_| Unknown::NotJudged(baseline)));
    let at_end = || Check::default().with_unfinished(model, group, found.collect());
    check.and(Check::at_end(model, at_end))
}
