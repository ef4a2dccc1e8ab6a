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

pub(crate) use actors::Actors;
pub(crate) use audit::{Auditor, FinalState, audit_program};
pub(crate) use control::Control;
pub(crate) use produce::header;
pub use produce::keys_and_partitions;
pub(crate) use programs::add_clients;
pub(crate) use progress::{IDLE_TIMEOUT_KEY, Progress, is_harmless};
pub(crate) use serial::Schedule;
