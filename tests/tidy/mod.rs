//! Rules of the project that the compiler does not check: the determinism fence, module docs, sizes, import
//! circles.
//!
//! Each rule is a function from a source file to its violations, and a test shows that it finds one.

mod circles;
mod counts;
mod exports;
mod fence;
mod handlers;
mod language;
mod linted;
mod shape;
mod source;

use source::Source;

/// A place that breaks a rule: `src/a.rs:12: why`.
type Breach = String;

fn assert_none(breaches: &[Breach]) {
    assert!(breaches.is_empty(), "\n{}\n", breaches.join("\n"));
}

/// Applies a rule to every Rust file of the project.
fn everywhere(rule: impl Fn(&Source) -> Vec<Breach>) -> Vec<Breach> {
    source::all().iter().flat_map(rule).collect()
}
