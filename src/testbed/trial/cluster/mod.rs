//! Runs the machines of a trial, and writes their brokers' events into the history.

mod brokers;
mod contents;
mod machines;
mod observe;

pub(crate) use brokers::{BROKER_PORT, Placement, add_brokers, bootstrap};
pub(crate) use contents::{
    Segments, StoredBatch, contents, contents_and_transactions, segments, stored_batch,
    transactions,
};
pub(crate) use machines::{Deployment, Exit, Failing, Machines, Program, Status};
