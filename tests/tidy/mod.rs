//! Architectural rules that the compiler cannot check: the determinism fence, and import cycles.
//!
//! Each rule is a function from source files to violations, and has a test that shows it detecting one.

mod cycles;
mod fence;
mod source;

use source::Source;

/// A violation of a rule, formatted as `src/a.rs:12: reason`.
type Violation = String;

fn assert_none(violations: &[Violation]) {
    assert!(violations.is_empty(), "\n{}\n", violations.join("\n"));
}

/// Applies a rule to every Rust file of the project.
fn check_all_files(rule: impl Fn(&Source) -> Vec<Violation>) -> Vec<Violation> {
    source::all().iter().flat_map(rule).collect()
}
