//! A trial in real time: virtual time waits for the clock on the wall, and programs are ordinary processes.
//!
//! Containers, and programs that the simulated kernel cannot run, are tried this way. The cluster stays the simulated one,
//! with its disks and links, so all faults and steps work. A program finds it on ports of the loopback address. Nothing can
//! be repeated exactly, because the processes run as the system lets them.

mod addresses;
mod connection;
mod container;
mod handle;
mod pace;
mod process;

pub use container::starts_container;
pub use handle::Handle;
pub use pace::{keep_pace, wall_time};
pub use process::run;
