//! Describes anomalies as violations. Anomalies with the same cause and the same chain of events share one.

mod delivery;
mod dispatch;
mod groups;
mod logs;
mod outputs;
mod reads;
mod requests;
mod shares;
mod transactions;
mod writes;

pub(crate) use dispatch::describe;
