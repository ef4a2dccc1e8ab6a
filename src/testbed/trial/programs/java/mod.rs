//! Java support for trials: build tools, JVM options, and an agent that forces thread switches.
#![allow(clippy::disallowed_methods, reason = "jars are real files, and are prepared in real time")]

mod agent;
mod options;
mod tools;

pub use agent::switch_threads;
pub use options::{JAVA_TOOL_OPTIONS, add_jvm_option, is_echo_of_options};
pub use tools::{JARS, cached_directory, compile, download, run};
