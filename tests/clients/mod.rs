//! Tests with other projects' Kafka clients, whose programs run against `retrial serve`.
//!
//! Each folder next to this file has one client's programs. A program takes the broker's address, does one thing that
//! users of that client do, and prints the result. [`snapshots`](self) contain the expected output. To try one:
//! `retrial serve`, then `python tests/clients/kafka_python/producer.py 127.0.0.1:9092`.
//!
//! The clients come from their own package registries, once per target directory. Without Python, Node, kcat or a
//! network, these tests are skipped with a message on one line. With `RETRIAL_CLIENTS=required` they fail instead. Time
//! is real here, but only limits how long a test may wait.

mod broker;
mod by_hand;
pub(crate) mod environment;
mod golden;
mod groups;
mod java;
mod libraries;
pub(crate) mod program;
pub(crate) mod recorder;
mod requests;
mod security;
mod stored;
mod suites;
mod trials;
