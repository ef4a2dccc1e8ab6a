//! The machines of a trial, and Retrial's own brokers on them.
//!
//! | module | contents |
//! |---|---|
//! | `machines` | starts, stops and pauses the programs of machines |
//! | `brokers`, `observe`, `contents` | Retrial's own brokers, their events, and the logs on their disks |
//! | `archive` | every appended batch, and what each compaction removed |
//! | `failures` | failing calls and lookups, and delayed commits |
//! | `spans` | samples durations |

mod archive;
mod brokers;
mod contents;
mod failures;
mod machines;
mod observe;
mod spans;
mod stored;

pub use archive::is_internal;
pub use brokers::{BROKER_PORT, Placement, add_brokers, bootstrap};
pub use contents::{
    Segments, StoredBatch, contents, contents_and_transactions, segments, stored_batch,
    transactions,
};
pub use machines::{Archive, Deployment, Exit, Machines, Order, Program, RealFiles, Status};
pub use spans::sample;
pub use stored::Stored;
