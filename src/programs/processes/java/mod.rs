//! Java support for trials: build tools, cheaper starts, and an agent that forces thread switches.
#![allow(clippy::disallowed_methods, reason = "jars are real files, and are prepared in real time")]

mod agent;
mod jars;
mod tools;
mod tuning;

pub use agent::{AgentError, switch_threads};
pub use tools::{JARS, compile, download, run};
pub(crate) use tuning::{Layout, add_options, attach_archive, dump_archive, layouts, list_classes};
