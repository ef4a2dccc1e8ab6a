//! What a real process needs on a simulated machine.
//!
//! | module | contents |
//! |---|---|
//! | `directories`, `copy`, `network` | the files and the host names that real processes see |
//! | `command`, `printed` | runs a short command; splits output into lines |
//! | `tuning`, `compile_caches` | makes the starts of programs cheaper |
//! | `java`, `jvm_options` | builds Java code, and tunes a JVM |
//! | `cache` | keeps prepared files between commands |
//! | `disk` | puts real files on a simulated disk |
//!
//! With `run.tune-runtimes`, the first serial run records what its programs load, and later trials start with caches of that.
//! `run.thread-switches` loads a Java agent, which lets the seed put a thread to sleep before a `synchronized` block or a call into
//! `java.util.concurrent`.

mod cache;
mod command;
mod compile_caches;
mod copy;
mod directories;
mod disk;
pub mod java;
mod jvm_options;
mod network;
mod printed;
mod tuning;

pub use cache::{CacheError, cached, cached_across_builds, version_of};
pub use command::{CommandOutput, run_command, simulate};
pub use compile_caches::preload_in_node;
pub use directories::{DirectoriesError, OWN_FILES, TrialDirectories, check_host};
pub use disk::{mount_disk, mounted_disk, set_log_directory};
pub use jvm_options::add_jvm_option;
pub use network::with_host_names;
pub use printed::{Lines, StderrTail, Writers, failure, shortened};
pub use tuning::{StartCaches, Tuning};
