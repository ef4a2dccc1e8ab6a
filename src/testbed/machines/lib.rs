//! The machines of a trial, and what is needed to run brokers and real processes on them.
//!
//! | module | contents |
//! |---|---|
//! | `machines` | starts, stops and pauses the programs of machines |
//! | `brokers`, `observe`, `contents` | Retrial's own brokers, their events, and the logs on their disks |
//! | `archive` | every appended batch, and what each compaction removed |
//! | `directories`, `copy`, `network` | the files and the host names that real processes see |
//! | `command`, `printed` | runs a short command; splits output into lines |
//! | `tuning`, `compile_caches` | makes the starts of programs cheaper |
//! | `java`, `jvm_options` | builds Java code, and tunes a JVM |
//! | `cache` | keeps prepared files between commands |
//! | `failures` | failing calls and lookups, and delayed commits |
//! | `spans` | samples durations |

mod archive;
mod brokers;
mod cache;
mod command;
mod compile_caches;
mod contents;
mod copy;
mod directories;
mod failures;
pub mod java;
mod jvm_options;
mod machines;
mod network;
mod observe;
mod printed;
mod spans;
mod tuning;

pub use archive::is_internal;
pub use brokers::{BROKER_PORT, Placement, add_brokers, bootstrap};
pub use cache::{CacheError, cached, cached_across_builds, version_of};
pub use command::{CommandOutput, run_command, simulate};
pub use compile_caches::preload_in_node;
pub use contents::{
    Segments, StoredBatch, contents, contents_and_transactions, segments, stored_batch,
    transactions,
};
pub use directories::{DirectoriesError, OWN_FILES, TrialDirectories, check_host};
pub use jvm_options::add_jvm_option;
pub use machines::{Archive, Deployment, Exit, Machines, Order, Program, Status};
pub use network::with_host_names;
pub use printed::{Lines, StderrTail, Writers, failure, shortened};
pub use spans::sample;
pub use tuning::{StartCaches, Tuning};
