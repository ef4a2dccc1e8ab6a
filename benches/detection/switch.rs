//! The run-time switch for mutants. In the copy only, it becomes the module `mutants` of `retrial-types`.
//!
//! `RETRIAL_MUTANT=NAME` enables one mutant. Each trial prints to stderr which mutants it has reached, including
//! disabled ones. A trial that does not reach a mutant is identical with that mutant enabled.

use std::{cell::RefCell, sync::LazyLock};

/// The environment variable that names the enabled mutant.
pub const VARIABLE: &str = "RETRIAL_MUTANT";
/// The prefix of the line that names a reached mutant.
pub const REACHED: &str = "reached the mutant ";

static CHOSEN: LazyLock<String> = LazyLock::new(|| std::env::var(VARIABLE).unwrap_or_default());

thread_local! {
    /// Each trial has a thread of its own.
    static REPORTED: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
}

/// Reports the mutant as reached, and returns true if it is enabled.
pub fn is_enabled(name: &'static str) -> bool {
    REPORTED.with_borrow_mut(|reported| {
        if !reported.contains(&name) {
            reported.push(name);
            eprintln!("{REACHED}{name}");
        }
    });
    *CHOSEN == name
}

/// Returns `wrong` if this mutant is enabled, and otherwise `right`.
pub fn choose<T: PartialEq>(name: &'static str, right: T, wrong: T) -> T {
    if right != wrong && is_enabled(name) { wrong } else { right }
}
