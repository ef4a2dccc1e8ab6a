//! Turns anomalies into violations, and looks for an earlier root cause of each.

use retrial_guarantees::Anomalies;
use retrial_invariants::{Invariants, Violation};
use retrial_model::Model;

use crate::{case::Case, causes, violations};

/// Describes anomalies of the group, topic, partition or producer `of`. Each one is part of a returned violation.
pub fn explain<'a>(
    model: &'a Model<'a>,
    invariants: &'a Invariants<'a>,
    of: &'a str,
    anomalies: &'a [Anomalies<'a>],
) -> Vec<Violation> {
    let violations = violations::describe(&Case { model, invariants }, of, anomalies);
    violations.into_iter().map(|it| with_root_cause(model, invariants, of, it)).collect()
}

/// Attributes a violation to an earlier loss of committed records or an earlier protocol violation, if there is one.
pub fn with_root_cause<'a>(
    model: &'a Model<'a>,
    invariants: &'a Invariants<'a>,
    of: &str,
    violation: Violation,
) -> Violation {
    let violation = causes::or_earlier_loss(&Case { model, invariants }, violation);
    let Some(root) = invariants.root_of(model, of, &violation) else { return violation };
    let mut more = root.why.clone();
    more.retain(|evidence| violation.why.iter().all(|known| known.event != evidence.event));
    Violation { cause: root.cause, ..violation }.with(more)
}
