//! The simulated network: one-way links between machines, and TCP connections over them.
//!
//! - [`link`]: latency, bandwidth, packet loss, network partitions and held packets.
//! - `connection`: a connection's two byte queues and its segments in flight.
//! - `stream`: a process's socket, as `AsyncRead + AsyncWrite`.
//! - `endpoint`, `timeouts`: a socket's observer, keep-alive and retransmission timeout.
//! - `listener`: ports, backlogs, and one process's `env::Network`.
//! - `messages`: the optional log of all writes.
//! - `fabric`: all hosts, links and connections of a world, and the effects of kills and power losses.
//!
//! Each write is one packet (or two; see [`LinkOptions::split`]) and costs one timer. Packets arrive in order. The
//! state of the link at arrival time decides whether a packet gets through; a blocked packet stays queued at the sender
//! and is retransmitted, as in TCP.
//!
//! Parts of TCP that processes cannot observe, or that take longer than a trial, are not modelled:
//! - ACK packets, so a one-way network partition only stops the data of that direction;
//! - keep-alive, and the retransmission timeout of about 15 minutes (`tcp_retries2`), unless [`Endpoint::set_timeouts`] enables
//!   them. A probe and its response take no time.

mod connection;
mod endpoint;
mod fabric;
pub(crate) mod link;
mod listener;
mod messages;
#[cfg(test)]
mod properties;
mod stream;
#[cfg(test)]
mod tests;
mod timeouts;

pub use endpoint::Endpoint;
pub(super) use fabric::{Fabric, Host};
pub use link::{LinkControl, LinkOptions};
pub(super) use listener::SimNetwork;
pub use messages::Message;
pub use timeouts::{KeepAlive, TcpTimeouts};
