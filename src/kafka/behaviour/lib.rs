//! The historical bugs that a scenario can bring back with `[historical-bugs]`, and other behaviour that differs
//! between Kafka releases.
//!
//! Each one is an enum next to the code that it affects, grouped into policies such as `ReplicaPolicy`. This crate
//! combines the policies into [`Behaviour`] and gives them names. The scenario loader, `retrial explain` and the
//! reference all read the same list, [`switches`].
//!
//! | Module | Contents |
//! |---|---|
//! | `behaviour` | [`Behaviour`], and [`Switch`], which describes one key |
//! | `table` | every key with its values, releases, KIP or JIRA issue, and consequences |
//! | `file` | conversion to and from the keys and values of scenario files |

mod behaviour;
mod file;
mod table;
#[cfg(test)]
mod tests;

pub use behaviour::{Behaviour, Switch};
#[cfg(test)]
pub(crate) use file::BehaviourError;
pub use file::{find, switches};
