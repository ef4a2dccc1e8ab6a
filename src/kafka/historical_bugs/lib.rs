//! The historical bugs that a scenario can bring back with `[historical-bugs]`, and other behaviour that differs
//! between Kafka releases.
//!
//! Each one is an enum next to the code that it affects, grouped into policies such as `ReplicaPolicy`. This crate
//! combines the policies into [`HistoricalBugs`] and gives them names. The scenario loader, `retrial explain` and the
//! reference all read the same list, [`switches`].
//!
//! | Module | Contents |
//! |---|---|
//! | `bugs` | [`HistoricalBugs`], and [`Switch`], which describes one key |
//! | `table` | every key with its values, releases, KIP or JIRA issue, and consequences |
//! | `names` | conversion to and from the keys and values of scenario files |

mod bugs;
mod names;
mod table;
#[cfg(test)]
mod tests;

pub use bugs::{HistoricalBugs, Switch};
#[cfg(test)]
pub(crate) use names::HistoricalBugError;
pub use names::{find, switches};
