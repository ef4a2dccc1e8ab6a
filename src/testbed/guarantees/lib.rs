//! The guarantees, as pure functions of the [`Model`](retrial_model::Model). This crate alone decides their verdicts.
//!
//! The doc comment of each function is its specification: what it *examines*, what it *excludes* under which
//! [`Exemption`](retrial_plan::Exemption), and what it does *not check*. A function returns a [`Check`] with the
//! anomalies as plain data. It formats no messages, diagnoses no causes and has no timeouts of its own.
//!
//! | module | contents |
//! |---|---|
//! | `dispatch` | the entry point, [`check()`], and the preconditions for a verdict |
//! | `check`, `anomalies` | the result types |
//! | `required` | which records a group must process |
//! | `order` | which item overtook another |
//! | `delivery` | `processed-*`, `effect-*`, `surviving-records-processed` |
//! | `commits` | `no-commit-passes-unprocessed` |
//! | `work_order` | `effects-in-key-order`, `processed-in-order`, `topic-order` |
//! | `reads` | `monotonic-polls`, `offsets-agree`, `committed-reads-stable` |
//! | `skips` | `no-skip` |
//! | `progress` | `positions-follow-commits`, `lag-drains`, `group-settles` |
//! | `ownership` | `one-owner`, `zombies-cannot-commit`, `only-moved-partitions-stop`, `static-members-keep-partitions` |
//! | `logs` | `acked-records-survive`, `no-duplicate-append`, `partition-order`, `key-order` |
//! | `writes` | `writes-accepted` |
//! | `transactions` | `transactions-*`, `read-committed`, `no-hanging-transaction`, `last-stable-offset-advances`, cycles |
//! | `requests` | `effect-at-least-once`, `effect-at-most-once` |
//! | `shares` | `one-lock-holder`, `acknowledged-is-final` |
//!
//! The four guarantees about the cluster's internal state (`replicas-agree`, `quorum-agrees`, `cluster-heals`,
//! `protocol-conformance`) are views of the broker's invariants, which are in `retrial-invariants`.

mod anomalies;
mod check;
mod commits;
mod delivery;
mod dispatch;
mod logs;
mod order;
mod outputs;
mod ownership;
mod progress;
mod reads;
mod requests;
mod required;
mod shares;
mod skips;
mod transactions;
mod uncovered;
mod work_order;
mod writes;

pub use anomalies::*;
pub use check::{Check, Exclusion, Status, Unknown};
pub use dispatch::check;
pub use required::required_records;
pub use uncovered::uncovered;
