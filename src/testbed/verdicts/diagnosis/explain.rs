//! Turns anomalies into violations, and looks for an earlier root cause of each.

use std::cell::LazyCell;

use retrial_guarantees::Anomalies;
use retrial_invariants::{Invariants, Violation};
use retrial_model::Model;
use retrial_plan::{Reference, Subject};

use crate::diagnosis::context::{context_of, printed_lines};
use crate::diagnosis::{advice::advice_for, case::Case, causes, timeline::timeline_of, violations};

/// Describes anomalies of the group, topic, partition or producer `of`. Each one is part of a returned violation.
pub fn explain<'a>(
    model: &'a Model<'a>,
    invariants: &'a Invariants<'a>,
    of: &'a str,
    anomalies: &'a [Anomalies<'a>],
) -> Vec<Violation> {
    let case = Case::new(model, invariants);
    let lines = LazyCell::new(|| printed_lines(&case));
    let name = Reference::parse(of).as_kind(Subject::Group).unwrap_or(of);
    let violations = violations::describe(&case, of, anomalies).into_iter().map(|violation| {
        let mut violation = with_root_cause(model, invariants, of, violation);
        let is_real = !case.programs_in(name, &violation).is_empty();
        if is_real {
            violation.context = context_of(&case, &lines, name, &violation);
            violation.timeline = timeline_of(&case, name, &violation);
        }
        violation.own_advice = Some(advice_for(&case, name, &violation, is_real));
        violation
    });
    violations.collect()
}

/// Attributes a violation to an earlier loss of committed records or an earlier protocol violation, if there is one.
pub fn with_root_cause<'a>(
    model: &'a Model<'a>,
    invariants: &'a Invariants<'a>,
    of: &str,
    violation: Violation,
) -> Violation {
    let violation = causes::or_earlier_loss(&Case::new(model, invariants), violation);
    let Some(root) = invariants.root_of(model, of, &violation) else { return violation };
    let mut more = root.why.clone();
    more.retain(|evidence| violation.why.iter().all(|known| known.event != evidence.event));
    Violation { cause: root.cause, ..violation }.with(more)
}
