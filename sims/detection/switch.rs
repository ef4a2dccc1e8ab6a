//! The switch of the planted bugs. It becomes the module `planted` of `retrial-types`, in the copy alone.
//!
//! `RETRIAL_PLANTED=NAME` turns one bug on. Each trial tells on standard error which places it has reached, also those of
//! bugs that are off. A trial that reaches no place of a bug is the same trial with that bug.

use std::{cell::RefCell, sync::LazyLock};

/// The variable that names the bug.
pub const VARIABLE: &str = "RETRIAL_PLANTED";
/// The start of the line that names a reached place.
pub const REACHED: &str = "reached the place of ";

static CHOSEN: LazyLock<String> = LazyLock::new(|| std::env::var(VARIABLE).unwrap_or_default());

thread_local! {
    /// Each trial has a thread of its own.
    static TOLD: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
}

/// True if this bug is on.
pub fn strikes(name: &'static str) -> bool {
    TOLD.with_borrow_mut(|told| {
        if !told.contains(&name) {
            told.push(name);
            eprintln!("{REACHED}{name}");
        }
    });
    *CHOSEN == name
}

/// Returns `wrong` if this bug is on, else `right`.
pub fn choose<T: PartialEq>(name: &'static str, right: T, wrong: T) -> T {
    if right != wrong && strikes(name) { wrong } else { right }
}
