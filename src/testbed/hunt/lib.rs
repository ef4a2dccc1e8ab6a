//! Searches many seeds for anomalies, and cuts a find down to its smallest plan.
//!
//! | file | job |
//! |---|---|
//! | `anomaly` | says what a trial has found, and when two finds are the same |
//! | `ground` | gives the plans of a hunt: those of a campaign, or of a file |
//! | `onto_events` | moves a fault of a plan onto an event of its own first run |
//! | `rare` | chooses the plans that came somewhere rare, which are varied again |
//! | `search` | runs seeds on several threads |
//! | `summary` | sums them up, in a form that can be continued and merged |
//! | `shrink`, `smaller` | try smaller plans, and keep those with the same anomaly |
//! | `futures` | finds the moment after which the anomaly can hardly be avoided |
//!
//! No result depends on the number of threads, or on how the seeds were split among machines.

mod anomaly;
mod futures;
mod ground;
mod onto_events;
mod rare;
mod search;
mod shrink;
mod smaller;
mod summary;
#[cfg(test)]
mod tests;

pub use anomaly::{Anomaly, Find, finds};
pub use futures::{Curve, futures};
pub use ground::Ground;
pub use search::{Hunt, Shard};
pub use shrink::{Shrunk, shrink};
pub use summary::{FoundAnomaly, Summary};
