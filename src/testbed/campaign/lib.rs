//! Turns a seed into a plan, and many plans into a test of a claim.
//!
//! A campaign draws its plans from a proptest strategy.
//! The drawn settings decide the claim: safe ones must hold on every seed. A campaign also names states that some trial
//! must reach, and fails if none does.

mod actors;
mod blank;
mod catalogue;
mod chores;
mod claims;
mod corners;
mod delivery;
mod draw;
mod faults;
mod free_settings;
mod groups;
mod gusts;
mod late;
mod members;
mod nemeses;
mod pipelines;
mod queues;
mod replication;
mod seekers;
mod small_clusters;
mod snapshots;
mod steps;
mod storms;
mod swarm;
mod upkeep;

pub use catalogue::*;
pub use delivery::DELIVERY;
pub use draw::Campaign;
pub use queues::QUEUES;
pub use replication::REPLICATION;
