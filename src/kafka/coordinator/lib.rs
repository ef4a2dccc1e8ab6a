//! Coordinators: state machines that store their state in an internal topic.
//!
//! [`group`] is the classic group coordinator; [`records`] is the format of its records in `__consumer_offsets`.
//! [`transaction`] is the transaction coordinator, and [`share`] has the state of share groups.
//! [`Coordinator`] is what the broker sees of any of them.

mod deadlines;
mod fields;
pub mod group;
mod interface;
mod prelude;
pub mod records;
pub mod share;
#[cfg(test)]
mod tests;
mod topics;
pub mod transaction;

pub use interface::{
    AppendToken, Caller, Content, Coordinator, Effect, Effects, Now, Request, RequestToken,
};
pub use topics::{OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC, is_internal};
