//! Java support for trials: build tools, and an agent that forces thread switches.
#![allow(clippy::disallowed_methods, reason = "jars are real files, and are prepared in real time")]

mod agent;
mod tools;

pub use agent::{AgentError, switch_threads};
pub use tools::{JARS, cached_directory, compile, download, run};
