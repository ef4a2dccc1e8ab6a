//! Black-box tests of the broker and the clients, over the simulated network.
//!
//! | module | contents |
//! |---|---|
//! | `broker` | raw requests to real brokers, by API and subsystem |
//! | `client` | the clients against a scripted mock broker, and against real brokers |
//!
//! They are a separate package to shorten the build: they only link the broker, whereas unit tests would compile it a
//! second time. `cargo test -p retrial-kafka-tests groups` runs the tests with `groups` in their name.

#![cfg(test)]

mod broker;
mod client;
