//! The command line: parses arguments, reads files, calls the testbed, prints the results and returns an exit code.
//!
//! The testbed crates run, check and format everything. This crate adds what they must not touch: files, the terminal,
//! signals, wall-clock time and threads. Results go to standard output; progress and errors go to standard error.
//!
//! | module | contents |
//! |---|---|
//! | `dispatch` | the entry point, which dispatches to a command |
//! | `args`, `address`, `help` | the clap definitions; examples, exit codes and environment variables for `--help` |
//! | `programs`, `no_programs` | what the other commands need of real programs, with and without the feature `programs` |
//! | `separator` | the hint for a program without `--` |
//! | `exit` | exit codes |
//! | `check` | `check` and `merge`: the search for faults that a program does not survive |
//! | `review`, `patch` | `review`: writes the patches of a check into its contract |
//! | `run`, `sweep`, `junit` | `run`: one scenario in full, or many trials in parallel; `--junit` |
//! | `hunt`, `journal` | `hunt`, and the checkpoint from which it resumes |
//! | `shrink` | `shrink`: reduces a failing trial |
//! | `replay`, `compare` | commands that compare two runs |
//! | `play`, `book`, `page` | the playground, and HTML pages |
//! | `exercise`, `controls` | judges an exercise, for `run` and `play`; the settings that a student may change |
//! | `list`, `lint`, `explain`, `manual` | commands that run no trial, including `schema`, `completions` and `man` |
//! | `consent`, `variables`, `secrets` | what the command line allows and gives a scenario; masking of what looks secret |
//! | `lessons`, `narration`, `translations` | the lessons that come with the binary; how far their texts apply to a trial; their Chinese texts |
//! | `serve` | the broker on real sockets and disks |
//! | `scenarios`, `outputs` | finds and loads scenario files; keeps reports from overwriting them |
//! | `results` | the output directory |
//! | `streams`, `progress`, `logging`, `interrupt` | output, progress bars, `RETRIAL_LOG` and Ctrl-C |

#![cfg_attr(not(feature = "programs"), allow(dead_code, reason = "parts of it serve only `check`"))]

mod address;
mod args;
mod book;
#[cfg(feature = "programs")]
mod check;
mod compare;
mod consent;
#[cfg(feature = "programs")]
mod contract;
mod controls;
mod dispatch;
mod exercise;
mod exit;
mod explain;
mod help;
mod hunt;
mod interrupt;
mod journal;
mod junit;
mod lessons;
mod lint;
mod list;
mod logging;
mod manual;
mod narration;
mod outputs;
mod page;
mod patch;
mod play;
#[cfg_attr(not(feature = "programs"), path = "no_programs.rs")]
mod programs;
mod progress;
mod replay;
mod results;
mod review;
mod run;
#[cfg(feature = "programs")]
mod sarif;
mod scenarios;
mod secrets;
mod separator;
mod serve;
mod shrink;
mod streams;
mod sweep;
#[cfg(test)]
mod tests;
mod translations;
mod variables;
#[cfg(feature = "programs")]
mod worker;

pub use args::command;
pub use dispatch::main;
pub use exit::Exit;
pub use help::{ENVIRONMENT, EXIT_CODES, SERVE_EXIT_CODES};
#[cfg(feature = "programs")]
pub use retrial_check::Fault;
