//! Mutation testing: inserts mutants into a copy of the project, and measures how soon `retrial hunt` finds each. See
//! `README.md` in this directory.
//!
//! | file | purpose |
//! |---|---|
//! | `bugs/` | the mutants: for each a description, the original code and the mutated code |
//! | `mutant` | reads them, and inserts them into the text of a source file |
//! | `switch` | enables one mutant at run time |
//! | `copy` | creates and builds the copy |
//! | `program` | runs one seed with the copy's binary |
//! | `search` | runs the seeds of a hunt until a mutant is detected |
//! | `measure` | does that for each mutant named on the command line |
//! | `table` | formats the results, and compares them with those in `results/` |

// This crate runs no trial: it reads files, and starts processes.
#![allow(clippy::disallowed_methods)]

mod copy;
mod measure;
mod mutant;
mod program;
mod search;
#[allow(dead_code, reason = "the copy calls its functions")]
mod switch;
mod table;
#[cfg(test)]
mod tests;

pub use measure::run_benchmark;
