//! Runs the applications of a trial: producers, group members and readers, each on its own machine.
//!
//! A program makes the calls in its plan's `app` on a client of `kafka/client`, and records every call and its outcome.
//! The order of calls is data, because applications often get it wrong.

mod actors;
mod audit;
mod consume;
mod control;
mod describe;
mod handle;
mod healing;
mod observe;
mod operator;
mod pace;
mod plausible;
mod produce;
mod programs;
mod progress;
mod remainder;
mod sending;
mod serial;
mod stall;
mod stories;
pub mod user;

pub(crate) use actors::Actors;
pub(crate) use audit::{Auditor, FinalState, audit_program};
pub(crate) use control::Control;
pub use produce::header;
pub(crate) use programs::add_clients;
pub use progress::{Account, Progress, RealClients};
pub(crate) use progress::{Simulated, is_harmless};
pub use serial::Schedule;
