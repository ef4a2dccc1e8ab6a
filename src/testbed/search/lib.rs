//! Searches many seeds for anomalies, and shrinks each find to a minimal plan.
//!
//! A *find* is an anomaly in one trial. Results depend neither on the number of threads nor on how the seeds are
//! sharded across machines.
//!
//! | module | contents |
//! |---|---|
//! | `anomaly` | extracts the anomalies from a trial |
//! | `search_space` | the search space: the plans of a campaign or of a scenario file |
//! | `search` | runs seeds on several threads, guided by coverage |
//! | `onto_events` | varies a plan by moving a fault onto an event of its first run |
//! | `rare` | selects the plans with rare coverage, which are varied further |
//! | `summary` | the results, in a form that can be resumed and merged |
//! | `shrink`, `reductions` | try smaller plans, and keep those with the same anomaly |

mod anomaly;
pub mod campaign;
mod onto_events;
mod rare;
mod reductions;
mod search;
mod search_space;
mod shrink;
mod summary;
#[cfg(test)]
mod tests;

pub use anomaly::{Anomaly, Find, finds, unexpected};
pub use search::{Hunt, Shard};
pub use search_space::SearchSpace;
pub use shrink::{Shrunk, shrink, shrink_steps};
pub use summary::{FoundAnomaly, Summary};
