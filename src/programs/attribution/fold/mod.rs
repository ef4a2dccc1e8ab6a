//! Applies the rule to each event of a history, and returns the events that follow from it.

mod doubts;
mod inputs;
mod outputs;
mod patches;
mod pipeline;
mod questions;
mod retried;
mod review;
mod subject;
mod trial;

pub use patches::{Patches, Unmatched};
pub use review::Awaited;
pub use subject::Derived;
pub use trial::Attribution;
