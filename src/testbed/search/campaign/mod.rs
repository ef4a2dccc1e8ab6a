//! Campaigns: each generates a plan from a seed, and tests a claim with many such plans.
//!
//! A campaign generates its plans with a proptest strategy. The generated settings determine the expectations: the
//! guarantees of safe settings must hold on every seed. A campaign also names coverage goals that some trial must
//! reach, and fails if none does.
//!
//! | module | purpose |
//! |---|---|
//! | `definition` | the [`Campaign`] type |
//! | `catalogue` | the list of all campaigns, and the historical bugs that they must find |
//! | `delivery`, `replication`, `pipelines`, `groups`, `queues`, `maintenance` | one general campaign each |
//! | `edge_cases`, `snapshots` | other campaigns' plans, with settings that reach edge cases |
//! | `stress`, `fault_patterns` | the stress campaigns, and their fault patterns |
//! | `small_clusters`, `members` | small, cheap plans for specific historical bugs |
//! | `nemeses`, `late` | faults that are timed by events |
//! | `swarm`, `free_settings`, `admin_operations` | random settings and admin operations that are added to plans |
//! | `blank`, `actors`, `seekers`, `faults`, `steps`, `claims` | building blocks: clusters, clients, faults and expectations |

mod actors;
mod admin_operations;
mod blank;
mod catalogue;
mod claims;
mod definition;
mod delivery;
mod edge_cases;
mod fault_patterns;
mod faults;
mod free_settings;
mod groups;
mod late;
mod maintenance;
mod members;
mod nemeses;
mod pipelines;
mod queues;
mod replication;
mod seekers;
mod small_clusters;
mod snapshots;
mod steps;
mod stress;
mod swarm;

pub use catalogue::*;
pub use definition::{Campaign, draw};
pub use delivery::DELIVERY;
pub use queues::QUEUES;
pub use replication::REPLICATION;
