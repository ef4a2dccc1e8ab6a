//! Finds protocol violations by a broker, a coordinator or a simulated client.
//!
//! | module | finds |
//! |---|---|
//! | `assignments` | generations that omit a partition, and records that a share group archives too early |
//! | `commits` | committed offsets that change without a commit, and commits by clients that are not members |
//! | `copies` | records missing from one replica of a compacted log, although nothing has superseded them |
//! | `fencing` | records after the end of their transaction, and records of a replaced producer |
//! | `hangs` | clients that have work left when the trial stalls |
//! | `loading` | generations and transaction ends that a new coordinator fails to load |
//! | `markers` | records whose marker is missing from a compacted log |
//! | `members` | partitions, commits and offsets that outlive their membership, their generation or their topic |
//! | `outcomes` | transactions that never end, or whose outcome differs from the one reported to the application |
//! | `reads` | polls that return records that a consumer must not see, or omit records that it must |
//! | `responses` | writes that are acknowledged too early, or whose outcome is reported wrongly |
//! | `shares` | records that a share group locks twice, delivers after their acknowledgement, or never delivers |
//! | `stuck` | partitions without an owner, owners that never get the next record, and producers that never send again |
//! | `writes` | acknowledged records that are gone, although no replica has lost them |
//!
//! `check` runs them all, and `violation` defines their result.

mod assignments;
mod check;
mod commits;
mod copies;
mod fencing;
mod hangs;
mod loading;
mod markers;
mod members;
mod outcomes;
mod reads;
mod responses;
mod shares;
mod stuck;
mod violation;
mod writes;

pub(crate) use check::Protocol;
pub use hangs::rejected_marker;
pub use reads::above_high_watermark;
pub use writes::deleted_too_early;
