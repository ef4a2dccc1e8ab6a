//! The command line: arguments, exit codes, and whole commands through `main_from`.

mod arguments;
mod bad_input;
pub(crate) mod commands;
mod exits;
mod hints;
mod hunts;
mod junit;
mod lessons;
mod manual;
mod numbers;
mod outputs;
mod programs;
mod review;
mod variables;
