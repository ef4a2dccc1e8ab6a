//! Coverage points: records which notable branches of brokers and clients a trial has hit.
//!
//! A campaign cannot find a bug in code that none of its trials executes. Important branches are therefore marked with
//! [`reached!`](crate::reached), and the tests fail if no campaign hits one. Coverage points are not part of a trial's
//! history: the checker does not see them, and adding one changes no digest.

use std::cell::{Cell, RefCell};

use crate::{SortedMap, SortedSet};

thread_local! {
    static IS_RECORDING: Cell<bool> = const { Cell::new(false) };
    /// The names, keyed by address, which is faster to compare than the text.
    static HIT: RefCell<SortedMap<usize, &'static str>> = RefCell::default();
}

/// Marks a coverage point: `reached!("follower: truncates its log")`. With a condition as the first argument, the point
/// is hit only if that is true. Outside trials it checks one flag and does not evaluate the condition.
///
/// The name has the form `component: what it does`.
#[macro_export]
macro_rules! reached {
    ($name:literal) => {
        $crate::reached!(true, $name)
    };
    ($condition:expr, $name:literal) => {
        if $crate::CoveragePoints::is_recording() && $condition {
            $crate::CoveragePoints::hit($name);
        }
    };
}

/// The names of the coverage points that were hit.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CoveragePoints(pub SortedSet<&'static str>);

impl CoveragePoints {
    /// Runs `work`, and returns its result with the coverage points that it hit on this thread.
    pub fn during<T>(work: impl FnOnce() -> T) -> (T, CoveragePoints) {
        IS_RECORDING.set(true);
        let result = work();
        IS_RECORDING.set(false);
        (result, CoveragePoints(HIT.take().values().copied().collect()))
    }

    /// True within [`CoveragePoints::during`].
    #[inline]
    pub fn is_recording() -> bool {
        IS_RECORDING.get()
    }

    /// Records a coverage point whose name is not a literal. Otherwise use [`reached!`](crate::reached).
    #[cold]
    pub fn hit(name: &'static str) {
        HIT.with_borrow_mut(|points| points.insert(name.as_ptr().addr(), name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn branch(number: u32) {
        reached!("test: decides");
        reached!(number > 1, "test: sees a large number");
    }

    #[test]
    fn a_coverage_point_counts_once_and_only_while_recording() {
        branch(2);
        let ((), decisions) = CoveragePoints::during(|| (0..2).for_each(branch));
        assert_eq!(Vec::from_iter(decisions.0), ["test: decides"]);
        let ((), decisions) = CoveragePoints::during(|| branch(2));
        assert_eq!(decisions.0.len(), 2);
    }
}
