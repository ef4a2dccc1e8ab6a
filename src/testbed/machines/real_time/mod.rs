//! Real-time mode: virtual time is paced by the wall clock, and programs are ordinary processes.
//!
//! It is for containers and for programs that the simulated kernel cannot run. The cluster is still simulated, with its
//! disks and links, so all faults and steps work. Programs reach it through loopback ports. Runs are not reproducible,
//! because the host schedules the processes.

mod addresses;
mod connection;
mod container;
mod handle;
mod pace;
mod process;

pub use container::starts_container;
pub(crate) use handle::Handle;
pub use pace::{keep_pace, wall_time};
pub use process::run;
