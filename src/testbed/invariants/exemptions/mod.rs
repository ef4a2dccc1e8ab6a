//! Decides from the model where the exemptions apply that several checks share. `retrial_plan::Exemption` lists all
//! exemptions, each with its scope and its source in Kafka.

mod assignments;
mod expiry;
mod historical_bugs;
mod late_batches;
mod losses;
mod stalls;

pub(crate) use assignments::is_in_upgrade;
pub use assignments::unassigned;
pub(crate) use expiry::of_unfenced;
pub use expiry::of_unfenced_append;
pub(crate) use historical_bugs::is_historical;
pub(crate) use late_batches::of_late_batch;
pub(crate) use losses::Losses;
pub use stalls::stale_commit;
pub(crate) use stalls::{of_lag, of_ownership, of_producer, of_settling};
