//! Logging to standard error, filtered by `RETRIAL_LOG` (the syntax of `tracing_subscriber::EnvFilter`).
//!
//! Targets are module paths, which start with the crate name: `retrial_broker=debug`. Lines have no timestamp, because
//! wall-clock time means nothing inside a simulation. A message from simulated code names its trial, node and task.

use std::io;

use anstream::{AutoStream, ColorChoice};
use tracing_subscriber::EnvFilter;

/// Installs a subscriber if `RETRIAL_LOG` is set. Without one, logging costs nothing.
pub(super) fn start() {
    #[allow(clippy::disallowed_methods, reason = "a setting of the program, not of a trial")]
    let filter = std::env::var("RETRIAL_LOG");
    if let Ok(filter) = filter {
        start_with(&filter, true);
    }
}

/// Logs warnings, as `serve` does by default. Has no effect if [`start`] has installed a subscriber.
pub(super) fn start_warnings() {
    start_with("warn", false);
}

fn start_with(filter: &str, names_threads: bool) {
    let has_colour = AutoStream::choice(&io::stderr()) != ColorChoice::Never;
    // madsim's spans, which name the node, have the level `error`; its own messages are noise. A later directive for
    // the same target replaces this one.
    let filter = format!("madsim=error,{filter}");
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new(filter))
        .with_writer(io::stderr)
        // A trial's thread is named after its scenario and seed. A span could not say so: madsim's have no parent.
        .with_thread_names(names_threads)
        .with_ansi(has_colour)
        .without_time();
    // This fails only if a subscriber is already installed.
    let _ = subscriber.try_init();
}
