//! Finds what a broker, a coordinator or a client library did wrong by itself.
//!
//! All other causes are settings, faults and programs. Without this room a bug of Kafka would be blamed on one of them: a
//! poll that leaves records out looks like a program that commits too early. So a mistake comes first. It is the cause of
//! each later violation in its partition or group.
//!
//! | file | finds |
//! |---|---|
//! | `judge` | the verdict of `protocol-kept`, and the mistake behind a violation |
//! | `answers` | writes that are confirmed too early, or whose outcome is told wrongly |
//! | `assignments` | generations that leave a partition out, and records that a share group gives up too early |
//! | `copies` | records that one replica of a compacted log lacks, although nothing has replaced them |
//! | `fencing` | records behind the end of their transaction, and those of a producer that was replaced |
//! | `loading` | generations, commits and ends of transactions that a new coordinator does not know |
//! | `markers` | records whose marker is gone from a compacted log |
//! | `members` | partitions, commits and offsets that outlive their membership, their generation or their topic |
//! | `reads` | polls that return what a consumer must not see, or leave out what it must |
//! | `remains` | what is wrong at the end, and has no other cause |
//! | `stuck` | members that never get the next record of their partition, and producers that never send again |

mod answers;
mod assignments;
mod copies;
mod fencing;
mod judge;
mod loading;
mod markers;
mod members;
mod mistake;
mod reads;
mod remains;
mod stuck;
mod watermarks;

pub(super) use judge::{or_mistake, protocol_kept};
pub(super) use mistake::Checked;
pub(super) use reads::above_high_watermark;
