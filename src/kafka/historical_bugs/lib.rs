//! The historical bugs that a scenario can bring back with `[historical-bugs]`, and other behaviour that differs
//! between Kafka releases.
//!
//! Each one is an enum in the policy of the component that it affects, such as `ReplicaPolicy`. This crate
//! combines the policies into [`HistoricalBugs`] and gives them names. The scenario loader, `retrial explain` and the
//! reference all read the same list, [`switches`].
//!
//! | Module | Contents |
//! |---|---|
//! | `bugs` | [`HistoricalBugs`], and [`Switch`], which describes one key |
//! | `controller`, `group`, `log`, `quorum`, `replica`, `transaction` | the policies |
//! | `table` | every key with its values, releases, KIP or JIRA issue, and consequences |
//! | `names` | conversion to and from the keys and values of scenario files |

#![allow(missing_docs, reason = "`table` describes the values of the switches")]

mod bugs;
pub mod controller;
pub mod group;
pub mod log;
mod names;
pub mod quorum;
pub mod replica;
mod table;
#[cfg(test)]
mod tests;
pub mod transaction;

pub use bugs::{HistoricalBugs, Switch};
#[cfg(test)]
pub(crate) use names::HistoricalBugError;
pub use names::{find, switches};
