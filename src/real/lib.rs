//! The production implementation of `retrial-env`, on tokio and `std::fs`.
//!
//! This is the only part of the broker that uses `tokio::{net, time, task}` and `std::{fs, time}` directly. The caller
//! must provide a tokio runtime with time and I/O enabled.
//!
//! | module | contents |
//! |---|---|
//! | `machine` | [`env()`], which assembles the parts below |
//! | `clock`, `tasks` | system clocks, timers and tasks |
//! | `disk`, `open_files` | the data directory, with a bounded cache of file descriptors |
//! | `network` | TCP |
//! | `nodes` | private connections between the nodes of a cluster, in-process or over Unix sockets |
//! | `tls`, `distinguished_name` | TLS listeners, and certificate subjects in Java's format |

mod clock;
mod disk;
mod distinguished_name;
mod machine;
mod network;
mod nodes;
mod open_files;
mod tasks;
#[cfg(test)]
mod tests;
mod tls;

pub use machine::{env, random_seed};
pub use network::BoundNetwork;
pub use nodes::{NodeSockets, ProcessNetwork, node_address};
pub use tls::{ClientAuth, Tls, TlsSettings, TlsVersion};
