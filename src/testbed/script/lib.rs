//! A small text language for writing histories, used by the tests of the crates that read them.
//!
//! [`history_of`] parses a script. Each module lists the lines that it accepts:
//!
//! | module | lines about |
//! |---|---|
//! | `script` | the setup, producers, consumers, groups, faults and the final logs |
//! | `replicas` | leaders, ISRs, replicas' logs and the metadata quorum |
//! | `transactions` | transactional producers, coordinators and markers |
//! | `shares` | share groups (KIP-932) |
//! | `programs` | the effects of real programs |

// A malformed line is a bug in the test that wrote it, so parsing panics.
#![allow(clippy::unwrap_used)]

mod programs;
mod replicas;
mod script;
mod shares;
mod transactions;

pub use script::history_of;
