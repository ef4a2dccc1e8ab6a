//! Finds what a broker, a coordinator or a simulated client did wrong by itself.
//!
//! | file | finds |
//! |---|---|
//! | `assignments` | generations that leave a partition out, and records that a share group archives too early |
//! | `commits` | committed offsets that change without a commit, and commits of clients that are no members |
//! | `copies` | records that one replica of a compacted log lacks, although nothing has replaced them |
//! | `fencing` | records after the end of their transaction, and those of a producer that was replaced |
//! | `hangs` | clients that have work left when the trial stalls |
//! | `loading` | generations and ends of transactions that a new coordinator does not know |
//! | `markers` | records whose marker is gone from a compacted log |
//! | `members` | partitions, commits and offsets that outlive their membership, their generation or their topic |
//! | `outcomes` | transactions that never end, or end otherwise than their application was told |
//! | `reads` | polls that return what a consumer must not see, or leave out what it must |
//! | `responses` | writes that are acknowledged too early, or whose outcome is reported wrongly |
//! | `shares` | records that a share group locks twice, delivers after their acknowledgement, or never |
//! | `stuck` | partitions without an owner, owners that never get the next record, and producers that never send again |
//! | `writes` | acknowledged records that are gone, although no replica has lost them |

mod assignments;
mod check;
mod commits;
mod copies;
mod fencing;
mod finding;
mod hangs;
mod loading;
mod markers;
mod members;
mod outcomes;
mod reads;
mod responses;
mod shares;
mod stuck;
mod watermarks;
mod writes;

pub(crate) use check::Protocol;
pub use hangs::refused_marker;
pub use reads::above_high_watermark;
pub use writes::deleted_too_early;
