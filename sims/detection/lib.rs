//! Plants bugs into a copy of the project, and measures how soon `retrial hunt` finds each. See `README.md` beside it.
//!
//! | file | job |
//! |---|---|
//! | `bugs/` | the bugs: for each its story, the code that is there, and the wrong code |
//! | `bug` | reads them, and writes one into the text of a source file |
//! | `switch` | turns one bug of the copy on |
//! | `copy` | makes and builds the copy |
//! | `program` | runs one seed with the copy's program |
//! | `search` | runs the seeds of a hunt, until a bug shows |
//! | `measure` | does that for each bug that the command line names |
//! | `table` | words the results, and compares them with those in `results/` |

// This crate runs no trial: it reads files, and starts processes.
#![allow(clippy::disallowed_methods)]

mod bug;
mod copy;
mod measure;
mod program;
mod search;
#[allow(dead_code, reason = "the copy calls its functions")]
mod switch;
mod table;
#[cfg(test)]
mod tests;

pub use measure::run_benchmark;
