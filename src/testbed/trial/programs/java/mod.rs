//! All that trials need of Java: its tools, and an agent that switches threads.
#![allow(clippy::disallowed_methods, reason = "jars are real files, and are prepared in real time")]

mod agent;
mod tools;

pub use agent::switch_threads;
pub use tools::{JARS, bring, cached_folder, compile, run};
