//! Defines verdicts and their evidence.

use std::sync::Arc;

pub(super) use retrial_invariants::{Breaches, at, ranges};
pub use retrial_invariants::{Evidence, Violation};

use super::{faults::FaultModel, index::Index};

/// The result of judging one guarantee. Unknown never counts as holds.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Verdict {
    /// No breach was found. `examined` is the number of checks, never 0; `under` names the faults of the run.
    Holds {
        examined: u64,
        under: FaultModel,
        /// The records that were left out, as `3 were deleted before billing began`.
        besides: Option<Arc<str>>,
    },
    /// It is broken at least once.
    Violated { violations: Vec<Violation> },
    /// There was nothing to judge, or not enough is known. This never counts as holding.
    Unknown {
        reason: Arc<str>,
        /// True if there was something to judge.
        is_open: bool,
    },
}

impl Verdict {
    /// Returns the verdict of a checker that examined so many things and found these breaches.
    pub(super) fn of(
        index: &Index<'_>,
        examined: u64,
        violations: Vec<Violation>,
        nothing: &str,
    ) -> Self {
        if !violations.is_empty() {
            Verdict::Violated { violations }
        } else if examined == 0 {
            Verdict::Unknown { reason: nothing.into(), is_open: false }
        } else {
            Verdict::Holds { examined, under: index.fault_model.clone(), besides: None }
        }
    }

    pub(super) fn unknown(reason: impl Into<Arc<str>>) -> Self {
        Verdict::Unknown { reason: reason.into(), is_open: true }
    }

    /// Adds what was left out. If that was all, the verdict says so.
    pub(super) fn besides(self, left_out: Option<String>) -> Self {
        let Some(left_out) = left_out else { return self };
        match self {
            Verdict::Holds { examined, under, .. } => {
                Verdict::Holds { examined, under, besides: Some(left_out.into()) }
            }
            Verdict::Unknown { is_open: false, .. } => Verdict::unknown(left_out),
            verdict => verdict,
        }
    }

    /// Returns the verdict that both hold.
    pub(super) fn and(self, other: Verdict) -> Self {
        match (self, other) {
            (Verdict::Violated { violations: mut a }, Verdict::Violated { violations: b }) => {
                a.extend(b);
                Verdict::Violated { violations: a }
            }
            (violated @ Verdict::Violated { .. }, _) | (_, violated @ Verdict::Violated { .. }) => {
                violated
            }
            (unknown @ Verdict::Unknown { .. }, _) | (_, unknown @ Verdict::Unknown { .. }) => {
                unknown
            }
            (
                Verdict::Holds { examined: a, under, besides },
                Verdict::Holds { examined: b, besides: other, .. },
            ) => Verdict::Holds { examined: a.max(b), under, besides: besides.or(other) },
        }
    }
}
