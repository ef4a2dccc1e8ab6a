//! Simulated HTTP services, which real programs call, and callers, which call real programs.
//!
//! A service records each call and whether it executed it. A call by a group member may be the effect by which the
//! group is checked. A service with `real` instead forwards its connections to a real server (`relay`).
//! A Schema Registry is a service whose responses come from `retrial_payloads`.

mod caller;
mod relay;
mod server;

pub(crate) use caller::add_callers;
pub(crate) use server::add_services;
