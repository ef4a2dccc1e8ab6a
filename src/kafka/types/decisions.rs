//! Notes which decisions of the brokers and clients a trial has come to.
//!
//! A campaign cannot find a bug in code that none of its trials runs. So a decision that matters names itself with
//! [`reached!`](crate::reached), and the tests fail if no campaign gets there. Decisions are no part of a trial's history:
//! no checker sees them, and naming one moves no digest.

use std::cell::{Cell, RefCell};

use crate::{SortedMap, SortedSet};

thread_local! {
    static IS_NOTING: Cell<bool> = const { Cell::new(false) };
    /// The names by their address, which is quicker to compare.
    static NOTED: RefCell<SortedMap<usize, &'static str>> = RefCell::default();
}

/// Names the branch that the code has just taken: `reached!("leader: refuses a fetch of an older epoch")`. With a
/// condition in front, it counts only if that holds. Outside of trials it tests one flag and evaluates nothing.
///
/// The name is the component, a colon, and what it does.
#[macro_export]
macro_rules! reached {
    ($name:literal) => {
        $crate::reached!(true, $name)
    };
    ($condition:expr, $name:literal) => {
        if $crate::Decisions::are_noted() && $condition {
            $crate::Decisions::note($name);
        }
    };
}

/// The names of the decisions that were reached.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Decisions(pub SortedSet<&'static str>);

impl Decisions {
    /// Runs `work`, and returns the decisions that it reached on this thread.
    pub fn during<T>(work: impl FnOnce() -> T) -> (T, Decisions) {
        IS_NOTING.set(true);
        let result = work();
        IS_NOTING.set(false);
        (result, Decisions(NOTED.take().values().copied().collect()))
    }

    /// True within [`Decisions::during`].
    #[inline]
    pub fn are_noted() -> bool {
        IS_NOTING.get()
    }

    /// Notes a decision whose name comes from a table. All others use [`reached!`](crate::reached).
    #[cold]
    pub fn note(name: &'static str) {
        NOTED.with_borrow_mut(|noted| noted.insert(name.as_ptr().addr(), name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(number: u32) {
        reached!("test: decides");
        reached!(number > 1, "test: sees a large number");
    }

    #[test]
    fn a_decision_counts_once_and_only_while_decisions_are_noted() {
        decide(2);
        let ((), decisions) = Decisions::during(|| (0..2).for_each(decide));
        assert_eq!(Vec::from_iter(decisions.0), ["test: decides"]);
        let ((), decisions) = Decisions::during(|| decide(2));
        assert_eq!(decisions.0.len(), 2);
    }
}
